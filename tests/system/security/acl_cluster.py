"""Clusters that enforce ACLs, and the topics, groups and transactions that the tests of ACLs find in them."""

import collections

from klammtest.broker import KlammCluster
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import release_ports, reserve_ports, wait_until
from klammtest.wire import Wire, check, one_record_batch

TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
ANY, MATCH, LITERAL, PREFIXED = 1, 2, 3, 4
DENY, ALLOW = 2, 3
ALL, READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, CLUSTER_ACTION, DESCRIBE_CONFIGS = range(2, 11)
TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, TRANSACTION_DENIED = 29, 30, 31, 53
DENIALS = TOPIC_DENIED, GROUP_DENIED, CLUSTER_DENIED, TRANSACTION_DENIED

USERS = ["alice", "bob", "root"]
NAMES = ["a", "ab", "abc", "b"]  # each is a topic, a group and a transactional id
EMPTY_SHARE_GROUP, BUSY_SHARE_GROUP = "aa", "abe"
SHARE_GROUPS = [EMPTY_SHARE_GROUP, BUSY_SHARE_GROUP]
SPARE_TOPIC = "abd"  # the only one that requests may delete
EVERY_ACL = dict(
    resourceTypeFilter=ANY,
    resourceNameFilter=None,
    patternTypeFilter=ANY,
    principalFilter=None,
    hostFilter=None,
    operation=ANY,
    permissionType=ANY,
)
Acl = collections.namedtuple(
    "Acl",
    "operation resourceType resourceName resourcePatternType permissionType principal host",
    defaults=["kafka-cluster", LITERAL, ALLOW, "User:alice", "*"],
)


class WithAcls:
    """Gives a Cluster's nodes a second listener for each role, on which USERS log in. On the first, all may do all.

    With `separate`, node 1 is only a broker, and node 2 is the only controller.
    """

    def __init__(self, nodes=1, settings="", separate=False):
        self.separate, self.connections, self.ids = separate, {}, {}
        self.user_ports = reserve_ports(2 * (nodes + separate))
        super().__init__(nodes, settings, controllers=int(separate))

    def user_address(self, node, role):
        return f"127.0.0.1:{self.user_ports[2 * (node - 1) + (role == 'controller')]}"

    def node_settings(self, node, dynamic):
        listeners = []
        if node in self.nodes:
            listeners += [f"PLAINTEXT://{self.address(node)}", f"USERS://{self.user_address(node, 'broker')}"]
        if node not in self.nodes or not self.separate:
            listeners += [f"CONTROLLER://{self.controller_address(node)}"]
            listeners += [f"OPERATORS://{self.user_address(node, 'controller')}"]
        passwords = " ".join(f'user_{user}="{user}-secret"' for user in USERS)
        module = f"org.apache.kafka.common.security.plain.PlainLoginModule required {passwords};"
        roles = f"process.roles={['broker', 'controller'][node - 1]}" if self.separate else ""
        voters = f"controller.quorum.voters=2@{self.controller_address(2)}" if self.separate else ""
        return f"""{super().node_settings(node, dynamic)}
{roles}
{voters}
listeners={",".join(listeners)}
controller.listener.names=CONTROLLER,OPERATORS
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,OPERATORS:SASL_PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.users.plain.sasl.jaas.config={module}
listener.name.operators.plain.sasl.jaas.config={module}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS; User:root
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
group.share.assignment.interval.ms=0
group.share.session.timeout.ms=3600000
group.share.max.session.timeout.ms=3600000
"""

    def user(self, name, role="broker", source="127.0.0.1", node=None):
        """Returns an open connection to the node, or to the first node with this role."""
        node = node or (2 if self.separate and role == "controller" else 1)
        if (key := (name, role, source, node)) not in self.connections:
            self.connections[key] = Wire(self.user_address(node, role), login=(name, f"{name}-secret"), source=source)
        return self.connections[key]

    def disconnect(self):
        while self.connections:
            self.connections.popitem()[1].socket.close()

    def close(self):
        self.disconnect()
        release_ports(self.user_ports)
        super().close()

    def acls(self, role="broker", node=None):
        resources = self.user("root", role, node=node).call("DescribeAcls", 3, **EVERY_ACL)["resources"]
        return {
            Acl(
                **entry,
                resourceType=resource["resourceType"],
                resourceName=resource["resourceName"],
                resourcePatternType=kind,
            )
            for resource in resources
            for kind in [resource["patternType"]]
            for entry in resource["acls"]
        }

    def set_acls(self, *acls):
        """Replaces all ACLs, and waits until both roles enforce the new ones."""
        self.user("root").call("DeleteAcls", 3, filters=[EVERY_ACL])
        for result in self.user("root").call("CreateAcls", 3, creations=[acl._asdict() for acl in acls])["results"]:
            check(result["errorCode"], "CreateAcls")
        self.await_acls(set(acls))

    def await_acls(self, acls):
        for role in ["broker", "controller"]:
            wait_until(lambda: self.acls(role) == acls, f"the {role} has the ACLs", 30, self.log_tails)

    def create_topic(self, name):
        root = self.user("root")
        topic = dict(name=name, numPartitions=1, replicationFactor=1)
        result = root.call("CreateTopics", 7, topics=[topic])["topics"][0]
        check(result["errorCode"], f"CreateTopics {name}")
        self.ids[name] = result["topicId"]

        def has_new_id():
            return root.call("Metadata", 12, topics=[{"topicId": self.ids[name]}])["topics"][0]["errorCode"] == 0

        wait_until(has_new_id, f"the broker knows {name}")
        root.await_served(name, 1)

    def commit_offsets(self):
        topics = [dict(name=name, partitions=[dict(committedOffset=1)]) for name in NAMES]
        for group in NAMES:
            self.retry(lambda root: root.call("OffsetCommit", 7, groupId=group, topics=topics))

    def set_start_offsets(self, group):
        topics = [dict(topicName=name, partitions=[{}]) for name in NAMES]
        self.retry(lambda root: root.call("AlterShareGroupOffsets", 0, groupId=group, topics=topics))

    def retry(self, call):
        """Repeats a request until its coordinator is ready. Returns the response."""
        responses = []

        def succeeds():
            responses.append(call(self.user("root")))
            return not any(errors_in(responses[-1]))

        wait_until(succeeds, "the request succeeds", 60, lambda: responses[-1])
        return responses[-1]

    def populate(self):
        """Gives each of NAMES a record, offsets in all topics, and an open transaction on all topics.

        Both share groups get start offsets in all topics, and one gets a member.
        """
        for name in [*NAMES, SPARE_TOPIC]:
            self.create_topic(name)
            check(self.user("root").produce(name, one_record_batch()), f"Produce {name}")
        for key_type in (0, 1):
            self.retry(lambda root: root.call("FindCoordinator", 3, key="a", keyType=key_type))
        self.commit_offsets()
        for group in SHARE_GROUPS:
            self.set_start_offsets(group)
        member = dict(groupId=BUSY_SHARE_GROUP, memberId="member", subscribedTopicNames=NAMES[:2])
        self.retry(lambda root: root.call("ShareGroupHeartbeat", 1, **member))
        for name in NAMES:
            identity = dict(transactionalId=name, transactionTimeoutMs=900_000)
            producer = self.retry(lambda root: root.call("InitProducerId", 4, **identity))
            added = dict(
                v3AndBelowTransactionalId=name,
                v3AndBelowProducerId=producer["producerId"],
                v3AndBelowProducerEpoch=producer["producerEpoch"],
                v3AndBelowTopics=[dict(name=topic, partitions=[0]) for topic in NAMES],
            )
            self.retry(lambda root: root.call("AddPartitionsToTxn", 3, **added))
        self.ids = {
            topic["name"]: topic["topicId"] for topic in self.user("root").call("Metadata", 12, topics=None)["topics"]
        }
        return self


class KlammWithAcls(WithAcls, KlammCluster):
    pass


class KafkaWithAcls(WithAcls, SmallKafkaCluster):
    pass


def errors_in(value):
    """Returns the error codes at every depth of a response."""
    if isinstance(value, list):
        return [code for item in value for code in errors_in(item)]
    if not isinstance(value, dict):
        return []
    own = [code for name, code in value.items() if name in ("errorCode", "partitionErrorCode")]
    return own + errors_in(list(value.values()))
