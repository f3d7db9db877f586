"""Tests that klamm-broker and Apache Kafka continue each other's consumer groups (KIP-848) from __consumer_offsets."""

from klammtest import harness
from klammtest.kafka import java_tool
from klammtest.messages import embedded
from klammtest.run import klamm, wait_until
from klammtest.transactional import KafkaNodes

SETTINGS = """offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
group.initial.rebalance.delay.ms=0
group.consumer.assignment.interval.ms=0
"""
SUBSCRIPTION = embedded("consumer_protocol_subscription", 0, topics=["t"])
ASSIGNMENT = embedded("consumer_protocol_assignment", 0, assignedPartitions=[dict(topic="t", partitions=range(4))])
KINDS = ["revoking", "static", "pattern", "upgraded", "downgraded", "deleted"]


def normalized(value):
    """Sorts all lists, because the brokers order members and partitions differently."""
    if isinstance(value, dict):
        return {key: normalized(item) for key, item in value.items()}
    return sorted(map(normalized, value), key=repr) if isinstance(value, list) else value


class ConsumerGroupLog(harness.SystemTest):
    def test_each_broker_loads_the_others_groups(self):
        harness.need("java")
        with KafkaNodes(1, SETTINGS) as self.cluster:
            self.cluster.format()
            self.start(kafka=False)
            self.call(
                "CreateTopics", 7, topics=[dict(name="t", numPartitions=4, replicationFactor=1)], timeoutMs=30_000
            )
            for writer, next_is_kafka in [("klamm", True), ("kafka", False)]:
                self.write_groups(writer)
                before = self.describe(writer)
                self.cluster.stop()
                self.start(kafka=next_is_kafka)
                self.assertEqual(self.describe(writer), before)
                self.continue_groups(writer)
            self.cluster.stop()
            dump = ["--offsets-decoder", "--files", *self.cluster.segments(1, "__consumer_offsets-0")]
            self.assertEqual(klamm("dump-log", *dump).stdout, java_tool("kafka-dump-log", *dump).stdout)

    def start(self, kafka):
        self.cluster.kafkas = {1} if kafka else set()
        self.cluster.start()
        self.call = self.enterContext(self.cluster.connect()).call
        wait_until(lambda: self.call("FindCoordinator", 3, key="g")["errorCode"] == 0, "the coordinator")
        wait_until(lambda: self.call("OffsetFetch", 7, groupId="g", topics=None)["errorCode"] == 0, "its groups")

    def beat(self, group, member, epoch=0, owned=(), **fields):
        request = dict(rebalanceTimeoutMs=300_000, subscribedTopicNames=["t"], topicPartitions=list(owned)) | fields
        response = self.call("ConsumerGroupHeartbeat", 1, groupId=group, memberId=member, memberEpoch=epoch, **request)
        self.assertEqual(response["errorCode"], 0, response)
        return response["assignment"] and response["assignment"]["topicPartitions"]

    def join_classic(self, group):
        protocols = [dict(name="range", metadata=SUBSCRIPTION)]
        timeouts = dict(sessionTimeoutMs=300_000, rebalanceTimeoutMs=300_000)
        joined = self.call("JoinGroup", 3, groupId=group, protocolType="consumer", protocols=protocols, **timeouts)
        member = dict(memberId=joined["memberId"])
        self.call(
            "SyncGroup", 3, groupId=group, generationId=1, assignments=[member | dict(assignment=ASSIGNMENT)], **member
        )

    def write_groups(self, prefix):
        revoking, static, pattern, upgraded, downgraded, deleted = (f"{prefix}-{kind}" for kind in KINDS)
        owned = self.beat(revoking, "a", rackId="r", serverAssignor="range")
        self.beat(revoking, "b")
        self.beat(revoking, "a", 2, owned)
        for member in ["a", "b"]:
            self.beat(static, member, instanceId="i")
            self.beat(static, member, -2, instanceId="i")
        wait_until(lambda: self.beat(pattern, "a", subscribedTopicNames=[], subscribedTopicRegex="t+"), "the pattern")
        for group in [upgraded, downgraded]:
            self.join_classic(group)
        for group in [upgraded, downgraded, deleted]:
            self.beat(group, "a")
        for group in [downgraded, deleted]:
            self.beat(group, "a", -1)
        self.call("DeleteGroups", 2, groupsNames=[deleted])

    def describe(self, prefix):
        groups = self.call("ConsumerGroupDescribe", 1, groupIds=[f"{prefix}-{kind}" for kind in KINDS])["groups"]
        self.assertEqual([len(group["members"]) for group in groups], [2, 1, 1, 2, 0, 0])
        return normalized(groups)

    def continue_groups(self, prefix):
        def count(topics):
            return sum(len(topic["partitions"]) for topic in topics)

        self.assertEqual(count(self.beat(f"{prefix}-revoking", "b", 3)), 0)
        self.assertEqual(count(self.beat(f"{prefix}-revoking", "a", 2)), 2)
        self.assertEqual(count(self.beat(f"{prefix}-revoking", "b")), 2)
        self.assertEqual(count(self.beat(f"{prefix}-static", "c", instanceId="i")), 4)
        self.beat(f"{prefix}-upgraded", "a", -1)
        classic = self.call("DescribeGroups", 5, groups=[f"{prefix}-upgraded", f"{prefix}-downgraded"])["groups"]
        self.assertEqual([len(group["members"]) for group in classic], [1, 1])


if __name__ == "__main__":
    harness.main()
