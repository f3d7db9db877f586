"""Tests that klamm-broker and Apache Kafka continue each other's consumer groups (KIP-848) and share groups.

The groups are in __consumer_offsets, and the delivery state of share groups is in __share_group_state.
"""

from klammtest import harness
from klammtest.kafka import java_tool
from klammtest.messages import embedded
from klammtest.run import klamm, wait_until
from klammtest.transactional import KafkaNodes
from klammtest.wire import one_record_batch

SETTINGS = """offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
group.initial.rebalance.delay.ms=0
group.consumer.assignment.interval.ms=0
group.share.assignment.interval.ms=0
share.coordinator.state.topic.num.partitions=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.snapshot.update.records.per.snapshot=3
"""
ACCEPT, RELEASE, REJECT = 1, 2, 3
SUBSCRIPTION = embedded("consumer_protocol_subscription", 0, topics=["t"])
ASSIGNMENT = embedded("consumer_protocol_assignment", 0, assignedPartitions=[dict(topic="t", partitions=range(4))])
KINDS = ["revoking", "static", "pattern", "upgraded", "downgraded", "deleted"]
SHARE_KINDS = ["busy", "cleared", "removed"]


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
            with self.cluster.connect() as wire:
                wire.create_topics(["t"], 4)
                self.assertEqual([wire.produce("t", one_record_batch()) for _ in range(10)], [0] * 10)
            self.topic_id = self.call("Metadata", 12, topics=[dict(name="t")])["topics"][0]["topicId"]
            for writer, next_is_kafka in [("klamm", True), ("kafka", False)]:
                self.write_groups(writer)
                self.write_share_groups(writer)
                before = self.describe(writer), self.describe_share_groups(writer)
                self.cluster.stop()
                self.start(kafka=next_is_kafka)
                self.assertEqual((self.describe(writer), self.describe_share_groups(writer)), before)
                self.continue_groups(writer)
                self.continue_share_group(writer)
            self.cluster.stop()
            for decoder, topic in [("offsets", "__consumer_offsets"), ("share-group-state", "__share_group_state")]:
                dump = [f"--{decoder}-decoder", "--files", *self.cluster.segments(1, f"{topic}-0")]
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

    def share_beat(self, group, member, epoch=0):
        request = dict(groupId=group, memberId=member, memberEpoch=epoch, rackId="r", subscribedTopicNames=["t"])
        response = self.call("ShareGroupHeartbeat", 1, **request)
        self.assertEqual(response["errorCode"], 0, response)
        return sum(len(topic["partitions"]) for topic in (response["assignment"] or {}).get("topicPartitions", []))

    def acquire(self, group):
        """Opens a share session. Returns {offset: delivery count}."""
        topics = [dict(topicId=self.topic_id, partitions=[{}])]
        limits = dict(maxWaitMs=20_000, minBytes=1, maxRecords=100, batchSize=100)
        response = self.call("ShareFetch", 2, groupId=group, memberId="a", topics=topics, **limits)
        return {
            offset: acquired["deliveryCount"]
            for acquired in response["responses"][0]["partitions"][0]["acquiredRecords"]
            for offset in range(acquired["firstOffset"], acquired["lastOffset"] + 1)
        }

    def write_share_groups(self, prefix):
        busy, cleared, deleted = (f"{prefix}-{kind}" for kind in SHARE_KINDS)
        for group in [busy, cleared, deleted]:
            topics = [dict(topicName="t", partitions=[dict(startOffset=1)])]
            self.call("AlterShareGroupOffsets", 0, groupId=group, topics=topics)
        self.call("DeleteShareGroupOffsets", 0, groupId=cleared, topics=[dict(topicName="t")])
        self.call("DeleteGroups", 2, groupsNames=[deleted])
        wait_until(lambda: self.share_beat(busy, "a") == 4, "the assignment")
        for member, epoch in [("b", 0), ("c", 0), ("c", -1)]:
            self.share_beat(busy, member, epoch)
        self.assertEqual(self.acquire(busy), dict.fromkeys(range(1, 10), 1))
        # These writes leave both a snapshot and updates.
        outcomes = [(1, 2, ACCEPT), (8, 8, ACCEPT), (4, 5, RELEASE), (6, 6, REJECT), (9, 9, RELEASE)]
        for epoch, (first, last, kind) in enumerate(outcomes, 1):
            ranges = [dict(firstOffset=first, lastOffset=last, acknowledgeTypes=[kind])]
            topics = [dict(topicId=self.topic_id, partitions=[dict(acknowledgementBatches=ranges)])]
            self.call("ShareAcknowledge", 2, groupId=busy, memberId="a", shareSessionEpoch=epoch, topics=topics)

    def describe_share_groups(self, prefix):
        names = [f"{prefix}-{kind}" for kind in SHARE_KINDS]
        groups = self.call("ShareGroupDescribe", 1, groupIds=names)["groups"]
        self.assertEqual([group["groupState"] for group in groups], ["Stable", "Empty", ""])
        for name, expected in zip(names, [(3, 5), (-1, -1), (-1, -1)]):
            request = [dict(groupId=name, topics=[dict(topicName="t", partitions=[0])])]
            found = self.call("DescribeShareGroupOffsets", 1, groups=request)["groups"][0]["topics"][0]["partitions"][0]
            self.assertEqual((found["startOffset"], found["lag"]), expected, name)
        return normalized(groups[:2])

    def continue_share_group(self, prefix):
        counts = self.acquire(f"{prefix}-busy")
        self.assertEqual(sorted(counts), [3, 4, 5, 7, 9])
        self.assertEqual([counts[released] for released in (4, 5, 9)], [2, 2, 2])
        self.assertEqual([self.share_beat(f"{prefix}-busy", member) for member in "ab"], [2, 2])


if __name__ == "__main__":
    harness.main()
