"""Tests that a cluster without shortcuts returns the errors and takes the time that Apache Kafka does by default."""

import time

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.kafka import KafkaCluster
from klammtest.messages import embedded
from klammtest.run import wait_until

UNKNOWN_TOPIC, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, UNRELEASED_INSTANCE_ID = 3, 14, 15, 111
GROUP_KEY, TRANSACTION_KEY, BROKER_RESOURCE = 0, 1, 4
SMALL_TOPICS = "offsets.topic.num.partitions=1\ntransaction.state.log.num.partitions=1"
DEFAULTS = {"heartbeat.interval.ms": "5000", "min.heartbeat.interval.ms": "5000", "assignment.interval.ms": "1000"}


class ClusterWithoutShortcuts(KlammCluster):
    def command(self, node):
        return [*super().command(node), "--no-shortcuts"]


class Shortcuts(harness.SystemTest):
    def test_klamm_without_shortcuts(self):
        self.check(ClusterWithoutShortcuts)

    def test_apache_kafka(self):
        harness.need("java")
        self.check(KafkaCluster)

    def check(self, kind):
        self.cluster = self.enterContext(kind(3, SMALL_TOPICS)).start()
        self.wire = self.enterContext(self.cluster.connect())
        self.check_first_requests()
        self.check_group_defaults()
        self.check_first_rebalance()
        self.check_static_member()
        self.check_pattern()
        self.check_failover()

    def error_of(self, name, version, /, **fields):
        return self.wire.call(name, version, **fields)["errorCode"]

    def check_first_requests(self):
        for number in range(30):
            [topic] = self.wire.call("Metadata", 4, topics=[dict(name=f"new-{number}")])["topics"]
            self.assertEqual(topic["errorCode"], UNKNOWN_TOPIC)
        wait_until(lambda: self.wire.has_leaders("new-29"), "the topic has been created")

        for key_type in (GROUP_KEY, TRANSACTION_KEY):
            self.assertEqual(self.error_of("FindCoordinator", 3, key="g", keyType=key_type), COORDINATOR_NOT_AVAILABLE)
            wait_until(lambda: self.error_of("FindCoordinator", 3, key="g", keyType=key_type) == 0, "the coordinator")

        self.assertEqual(self.error_of("InitProducerId", 4, transactionalId=None), COORDINATOR_LOAD_IN_PROGRESS)
        wait_until(lambda: self.error_of("InitProducerId", 4, transactionalId=None) == 0, "a producer id")

    def check_group_defaults(self):
        for protocol in ("consumer", "share"):
            found = {key: self.wire.config("1", f"group.{protocol}.{key}", BROKER_RESOURCE) for key in DEFAULTS}
            self.assertEqual(found, DEFAULTS)

    def coordinator(self):
        wire = self.enterContext(self.cluster.connect(self.wire.call("FindCoordinator", 3, key="g")["nodeId"]))
        wait_until(lambda: wire.call("OffsetFetch", 7, groupId="g", topics=None)["errorCode"] == 0, "its groups")
        return wire

    def check_first_rebalance(self):
        protocols = [dict(name="range", metadata=embedded("consumer_protocol_subscription", 0, topics=["t"]))]
        request = dict(groupId="g", sessionTimeoutMs=30_000, rebalanceTimeoutMs=30_000, protocolType="consumer")
        members = [self.coordinator(), self.coordinator()]
        start = time.monotonic()
        members[0].send_request("JoinGroup", 3, protocols=protocols, **request)
        self.assertEqual(members[1].call("JoinGroup", 3, protocols=protocols, **request)["generationId"], 1)
        self.assert_took("the first rebalance", start, 3)

    def check_static_member(self):
        member = dict(groupId="static", memberId="a", instanceId="i", rebalanceTimeoutMs=30_000)
        wire, request = self.coordinator(), member | dict(subscribedTopicNames=["t"], topicPartitions=[])
        errors = [wire.call("ConsumerGroupHeartbeat", 1, **request)["errorCode"] for _ in range(2)]
        self.assertEqual(errors, [0, UNRELEASED_INSTANCE_ID])

    def check_pattern(self):
        wire = self.coordinator()

        def topics():
            """Joins again, because only then does every response have the assignment."""
            request = dict(rebalanceTimeoutMs=30_000, subscribedTopicRegex="match.*", topicPartitions=[])
            response = wire.call("ConsumerGroupHeartbeat", 1, groupId="pattern", memberId="a", **request)
            self.assertEqual((response["errorCode"], response["heartbeatIntervalMs"]), (0, 5000))
            return len(response["assignment"]["topicPartitions"])

        self.wire.create("match-1", 1)
        with self.cluster.connect(self.wire.call("FindCoordinator", 3, key="g")["nodeId"]) as other:
            wait_until(lambda: other.has_leaders("match-1"), "the coordinator knows the topic")
        start = time.monotonic()
        wait_until(lambda: topics() == 1, "the member has the first topic")
        self.wire.create("match-2", 1)
        wait_until(lambda: topics() == 2, "the member has the second topic")
        self.assert_took("a pattern's second search", start, 10)

    def check_failover(self):
        self.wire.create("orders", 3, replicas=3)
        wait_until(lambda: self.wire.has_leaders("orders"), "the topic has leaders")

        def leaders():
            return {leader for _, leader, _, _ in self.wire.metadata("orders")[1]["orders"]}

        self.assertIn(2, leaders())
        start = time.monotonic()
        self.cluster.kill(2)
        wait_until(lambda: 2 not in leaders(), "the dead leader is replaced")
        self.assert_took("the failover", start, 5)  # a session of 9 s began with the last heartbeat

    def assert_took(self, what, start, least):
        seconds = time.monotonic() - start
        print(f"{type(self.cluster).__name__}: {what} took {seconds:.1f} s")
        self.assertGreater(seconds, least - 0.1, what)


if __name__ == "__main__":
    harness.main()
