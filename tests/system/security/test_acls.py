"""Tests that klamm-broker enforces ACLs in every handler, during startup, and on forwarded requests."""

import random
import time

from klammtest import harness
from klammtest.messages import NO_ID, parse_response
from klammtest.run import port_in_use, wait_until

from acl_cluster import (
    ALL,
    ALTER,
    CLUSTER,
    CLUSTER_ACTION,
    CLUSTER_DENIED,
    CREATE,
    DELETE,
    DENIALS,
    DENY,
    DESCRIBE,
    EVERY_ACL,
    GROUP,
    PREFIXED,
    READ,
    SPARE_TOPIC,
    TOPIC,
    TOPIC_DENIED,
    WRITE,
    Acl,
    KlammWithAcls,
    errors_in,
)
from acl_requests import OPEN, UNKNOWN_ID, Requests, envelope

UNKNOWN_SERVER_ERROR, UNKNOWN_TOPIC, UNKNOWN_TOPIC_ID = -1, 3, 100
# These responses have no place for the error, or omit what the client may not see. The named list must be empty.
FILTERED = {"ListGroups": "groups", "ListTransactions": "transactionStates", "DescribeLogDirs": "results"}
QUORUM = dict(topics=[dict(topicName="__cluster_metadata", partitions=[{}])])
# Seconds after which a broker responds although it has not applied the change, as when its disk is slow.
MAX_IMAGE_WAIT = 2


def new_topic(name):
    return dict(topics=[dict(name=name, numPartitions=1, replicationFactor=1)])


class BrokerAndController(harness.SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(KlammWithAcls(separate=True)).start().populate()
        cls.alice, cls.root = cls.cluster.user("alice"), cls.cluster.user("root")

    def is_refused(self, role, name, response):
        if name in FILTERED:
            return not response[FILTERED[name]]
        if (role, name) == ("broker", "DescribeCluster"):  # like Metadata, it lists the brokers for everyone
            return response["clusterAuthorizedOperations"] <= 0
        errors = set(errors_in(response)) - {0}
        return errors and errors <= set(DENIALS)

    def test_every_handler_refuses_a_user_without_acls(self):
        """A new API fails here until Requests can build it and its handler checks a permission."""
        self.cluster.set_acls()
        for role in ["broker", "controller"]:
            for name, versions in self.cluster.user("root", role).served().items():
                for version in versions if name not in OPEN else []:
                    with self.subTest(role=role, api=name, version=version):
                        requests = Requests(random.Random(version), version, self.cluster, existing_only=True)
                        response = self.cluster.user("alice", role).call(name, version, **getattr(requests, name)())
                        self.assertTrue(self.is_refused(role, name, response), response)

    def test_DebuggingFetch(self):
        def fetch(replica):
            topics = [dict(topic="a", partitions=[dict(partitionMaxBytes=100)])]
            return errors_in(self.alice.call("Fetch", 12, replicaId=replica, topics=topics))[1]

        self.cluster.set_acls()
        self.assertEqual([fetch(replica) for replica in (-1, -2, -3, 7)], [TOPIC_DENIED] * 4)
        self.cluster.set_acls(Acl(READ, TOPIC, "a"))
        self.assertEqual([fetch(replica) for replica in (-1, -2, 7)], [0, 0, TOPIC_DENIED])

    def test_IdempotentWithoutClusterAcl(self):
        def init(*acls):
            self.cluster.set_acls(*acls)
            return self.alice.call("InitProducerId", 4, transactionalId=None)["errorCode"]

        self.assertEqual(init(Acl(WRITE, TOPIC, "ab")), 0)
        self.assertEqual(init(Acl(READ, TOPIC, "ab")), CLUSTER_DENIED)
        self.assertEqual(init(Acl(WRITE, TOPIC, "ab"), Acl(ALL, TOPIC, "a", PREFIXED, DENY)), CLUSTER_DENIED)

    def test_NoLeaks(self):
        def delete(**topic):
            (result,) = self.alice.call("DeleteTopics", 6, topics=[topic], timeoutMs=10_000)["responses"]
            return result["errorCode"], result["name"], result["topicId"]

        self.cluster.set_acls(Acl(CREATE, TOPIC, "new"), Acl(DESCRIBE, TOPIC, "b"), Acl(DESCRIBE, GROUP, "a"))
        (created,) = self.alice.call("CreateTopics", 7, **new_topic("new"))["topics"]
        hidden = [created[key] for key in ("errorCode", "topicConfigErrorCode", "numPartitions", "configs")]
        self.assertEqual(hidden, [0, TOPIC_DENIED, -1, []])
        ids = self.cluster.ids
        self.assertEqual(delete(topicId=ids["a"]), (TOPIC_DENIED, None, ids["a"]))
        self.assertEqual(delete(topicId=ids["b"]), (TOPIC_DENIED, "b", ids["b"]))
        self.assertEqual(delete(topicId=UNKNOWN_ID), (UNKNOWN_TOPIC_ID, None, UNKNOWN_ID))
        for name in ["a", "missing"]:
            self.assertEqual(delete(name=name), (TOPIC_DENIED, name, NO_ID))
            self.assertEqual(self.alice.produce(name, b""), TOPIC_DENIED)
        offsets = self.alice.call("OffsetFetch", 7, groupId="a", topics=None)
        self.assertEqual([topic["name"] for topic in offsets["topics"]], ["b"])
        self.assertEqual(list(self.alice.metadata()[1]), ["b"])

    def test_a_consumer_group_shows_only_topics_that_the_client_may_describe(self):
        def beat(user, **fields):
            join = dict(groupId="new", memberId="m", rebalanceTimeoutMs=1000, topicPartitions=[])
            return user.call("ConsumerGroupHeartbeat", 1, **join, **fields)

        def assigned(user, names):
            topics = beat(user, subscribedTopicRegex="a|b")["assignment"]["topicPartitions"]
            return {topic["topicId"] for topic in topics} == {self.cluster.ids[name] for name in names}

        def describe():
            return self.alice.call("ConsumerGroupDescribe", 1, groupIds=["new"])["groups"][0]["errorCode"]

        member = [Acl(READ, GROUP, "new"), Acl(DESCRIBE, TOPIC, "b")]
        self.cluster.set_acls(*member)
        self.addCleanup(self.root.call, "DeleteGroups", 2, groupsNames=["new"])
        self.addCleanup(beat, self.root, memberEpoch=-1)
        self.assertEqual(beat(self.alice, subscribedTopicNames=["b", "a"])["errorCode"], TOPIC_DENIED)
        wait_until(lambda: assigned(self.alice, ["b"]), "the pattern's topics")
        self.assertEqual(describe(), 0)
        self.cluster.set_acls(*member, Acl(DESCRIBE, TOPIC, "a"))
        wait_until(lambda: assigned(self.alice, ["a", "b"]), "the topic of the new ACL")
        self.cluster.set_acls(*member)
        self.assertEqual(describe(), TOPIC_DENIED)

    def test_the_controller_decides_by_the_clients_name_and_address(self):
        harness.need_address("127.0.0.2")
        self.cluster.set_acls(Acl(CREATE, TOPIC, "auto", PREFIXED, host="127.0.0.2"), Acl(DESCRIBE, TOPIC, "*"))
        for source, expected in [("127.0.0.1", TOPIC_DENIED), ("127.0.0.2", 0)]:
            client = self.cluster.user("alice", source=source)
            self.assertEqual(errors_in(client.call("CreateTopics", 4, **new_topic("auto1"))), [expected])
            self.assertEqual(
                client.call("Metadata", 12, topics=[dict(name="auto2")])["topics"][0]["errorCode"] == TOPIC_DENIED,
                expected != 0,
            )
        wait_until(lambda: {"auto1", "auto2"} <= set(self.root.metadata()[1]), "both topics exist")

    def test_a_broker_has_a_change_before_it_responds(self):
        def change(user, api, version, is_visible, **request):
            start = time.monotonic()
            response = user.call(api, version, **request)
            self.assertFalse(any(errors_in(response)), response)
            if time.monotonic() - start >= MAX_IMAGE_WAIT:
                wait_until(is_visible, f"the broker catches up with {api}")
            self.assertTrue(is_visible(), api)

        def topics():
            return list(self.alice.metadata()[1])

        self.cluster.set_acls()
        acl = Acl(ALL, TOPIC, SPARE_TOPIC)
        for _ in range(10):
            change(self.root, "CreateAcls", 1, lambda: self.cluster.acls() == {acl}, creations=[acl._asdict()])
            change(self.alice, "DeleteTopics", 1, lambda: not topics(), topicNames=[SPARE_TOPIC], timeoutMs=10_000)
            change(self.alice, "CreateTopics", 2, lambda: topics() == [SPARE_TOPIC], **new_topic(SPARE_TOPIC))
            change(self.root, "DeleteAcls", 1, lambda: not self.cluster.acls(), filters=[EVERY_ACL])
        self.root.delete(SPARE_TOPIC)
        self.cluster.create_topic(SPARE_TOPIC)

    def test_an_envelope_needs_cluster_action_and_is_served_for_its_user(self):
        def send():
            content = envelope("DeleteTopics", 5, dict(topicNames=["missing"], timeoutMs=10_000), user="bob")
            response = self.cluster.user("alice", "controller").call("Envelope", 0, **content)
            return response["errorCode"] or errors_in(parse_response("DeleteTopics", 5, response["responseData"]))

        self.cluster.set_acls(Acl(ALTER, CLUSTER), Acl(ALL, TOPIC, "*", principal="User:*"))
        self.assertEqual(send(), CLUSTER_DENIED)
        self.cluster.set_acls(Acl(CLUSTER_ACTION, CLUSTER), Acl(ALL, TOPIC, "*"))
        self.assertEqual(send(), [TOPIC_DENIED])
        self.cluster.set_acls(Acl(CLUSTER_ACTION, CLUSTER), Acl(DELETE, TOPIC, "*", principal="User:bob"))
        self.assertEqual(send(), [UNKNOWN_TOPIC])


class Startup(harness.SystemTest):
    def test_AclsNotLoaded(self):
        """One voter of three cannot know whether its ACLs are current."""

        def is_denied(user):
            return cluster.user(user, "controller").call("DescribeQuorum", 0, **QUORUM)["errorCode"] == CLUSTER_DENIED

        def is_listening(node):
            try:
                return bool(cluster.user("root", "controller", node=node))
            except ConnectionRefusedError:
                return False

        with KlammWithAcls(3, "allow.everyone.if.no.acl.found=true") as cluster:
            cluster.configure(2, "early.start.listeners=CONTROLLER\n")
            cluster.launch(2)
            wait_until(lambda: port_in_use(cluster.controller_ports[2]), "the early listener opens")
            self.assertFalse(is_listening(2))
            cluster.kill(2)
            cluster.launch(1)
            wait_until(lambda: is_listening(1), "the controller listens")
            self.assertEqual([is_denied("alice"), is_denied("root")], [True, False])
            cluster.start(2, 3)
            cluster.await_ready(1)
            self.assertFalse(is_denied("alice"))
            wait_until(lambda: is_listening(2), "the other listener opens")

    def test_a_controller_that_distrusts_the_broker_fails_its_clients_before_their_timeout(self):
        with KlammWithAcls(separate=True) as cluster:
            cluster.start().set_acls(Acl(ALL, CLUSTER, principal="User:ANONYMOUS"))
            cluster.stop(2)
            cluster.configure(2, "super.users=User:root\n")
            cluster.start(2)
            root = cluster.user("root")
            self.assertEqual(errors_in(root.call("CreateTopics", 7, **new_topic("first"))), [0])
            denial = Acl(CLUSTER_ACTION, CLUSTER, permissionType=DENY, principal="User:ANONYMOUS")
            cluster.disconnect()
            cluster.user("root", "controller").call("CreateAcls", 3, creations=[denial._asdict()])
            response = cluster.user("root").call("CreateTopics", 7, **new_topic("second"))
            self.assertEqual(errors_in(response), [UNKNOWN_SERVER_ERROR])
            line = "denied ClusterAction on cluster 'kafka-cluster' to User:ANONYMOUS from 127.0.0.1"
            wait_until(lambda: line in cluster.log_text(2), "the controller logs the denial")


if __name__ == "__main__":
    harness.main()
