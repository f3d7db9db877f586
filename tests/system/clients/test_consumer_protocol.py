"""Java, confluent-kafka-python and @platformatic/kafka use group.protocol=consumer (KIP-848) on klamm-broker."""

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import SystemTest
from klammtest.run import wait_until
from klammtest.verifiable import OTHER_MAKES, clients, committed_offsets, start_member
from klammtest.wire import check, one_record_batch

PARTITIONS, RECORDS = 4, 10  # records for each partition in each step


class ConsumerProtocolTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java", "node", OTHER_MAKES["librdkafka"][0])
        cls.broker = cls.enterClassContext(KlammBroker()).start()

    def share_and_hand_over(self, make, subscription=None):
        """One member reads alone, then beside a second one, which then reads alone. No record is read twice."""
        topic, group = make, make
        harness.create_served_topic(self.broker.bootstrap, topic, PARTITIONS)
        settings = {"group.id": group, "group.protocol": "consumer"}
        with clients() as started, self.broker.connect() as wire:

            def wait(condition, what):
                wait_until(condition, what, 120, lambda: "\n".join(member.state() for member in started))

            def is_committed():
                committed, ends = committed_offsets(self.broker.bootstrap, group)
                return len(committed) == PARTITIONS and committed == ends

            def read_with(members):
                shares = [PARTITIONS // len(members)] * len(members)
                wait(lambda: [len(member.held) for member in members] == shares, "the members have equal shares")
                for partition in list(range(PARTITIONS)) * RECORDS:
                    check(wire.produce(topic, one_record_batch(), partition), "Produce")
                wait(is_committed, "all records are committed")

            for number in range(2):
                started.append(start_member(make, f"{make}-{number}", self.broker, subscription or topic, settings))
                read_with(started)
            listed = harness.run_tool(self.broker.bootstrap, "consumer-groups", "--list", "--type", "consumer")
            self.assertIn(group, listed.stdout.decode().split())
            started[0].stop()
            read_with(started[1:])
            started[1].stop()
            counts = [member.counts["record_data"] for member in started]
            self.assertEqual(counts, [PARTITIONS * RECORDS * 3 // 2] * 2)

    def test_java(self):
        self.share_and_hand_over("java")

    def test_confluent_kafka_with_a_pattern_that_the_broker_resolves(self):
        self.share_and_hand_over("librdkafka", "^librd.*")

    def test_platformatic(self):
        self.share_and_hand_over("platformatic")


if __name__ == "__main__":
    harness.main()
