"""Three klamm-brokers replicate a topic under load while one after another is killed, frozen or stopped.

Java's clients and ours must not lose, repeat or reorder a record, and Apache Kafka's tools must find the replicas
equal.

For a longer run: KLAMM_REPLICATION_ROUNDS=60 ./dev test system.broker.replication
"""

import os
import random
import re
import signal
import statistics
import time

from klammtest import harness, kafka
from klammtest.broker import KlammCluster
from klammtest.harness import SystemTest
from klammtest.kafka import java_tool
from klammtest.run import klamm, running
from klammtest.verifiable import MAKES, VerifiableClient, clients

ROUNDS = int(os.environ.get("KLAMM_REPLICATION_ROUNDS", "6"))
FAULTS = ["kill", "kill", "freeze", "kill", "stop", "kill"]
SETTINGS = (
    "min.insync.replicas=2\nbroker.heartbeat.interval.ms=500\nbroker.session.timeout.ms=3000\n"
    "offsets.topic.num.partitions=1\n"
)
TOPIC, OFFSETS = "ledger", "__consumer_offsets"


class ReplicationTest(SystemTest):
    def test_every_acknowledged_record_survives(self):
        harness.need("java")
        with KlammCluster(3, SETTINGS).start() as self.quorum, clients() as self.started:
            server = ("--bootstrap-server", self.quorum.bootstrap)
            klamm("topics", *server, "--create", "--topic", TOPIC, "--partitions", "1", "--replication-factor", "3")
            self.start_clients()
            pauses = [self.disturb(FAULTS[number % len(FAULTS)]) for number in range(ROUNDS)]
            for fault in sorted(set(FAULTS[:ROUNDS])):
                took = [seconds * 1000 for kind, seconds in pauses if kind == fault]
                print(
                    f"{fault}: {len(took)} times, all clients go on after {statistics.median(took):.0f} ms (median), "
                    f"{max(took):.0f} ms (most)"
                )
            self.move_coordinator()
            self.check_records()
            java_tool("kafka-leader-election", *server, "--election-type", "preferred", "--all-topic-partitions")
            self.wait_until(lambda: self.partition()[1] == self.partition()[2][0], "the preferred replica leads")
            self.check_replicas()
            self.check_dumps()

    def start_clients(self):
        retrying = self.quorum.home / "producer.properties"
        retrying.write_text("retries=2147483647\nenable.idempotence=true\n")
        self.producers = [
            VerifiableClient(
                make,
                "producer",
                make,
                self.quorum.bootstrap,
                TOPIC,
                "--throughput",
                300,
                "--value-prefix",
                number,
                "--command-config",
                retrying,
            )
            for number, make in enumerate(MAKES)
        ]
        self.consumers = [
            VerifiableClient(make, "consumer", make, self.quorum.bootstrap, TOPIC, "--group-id", make, "--verbose")
            for make in MAKES
        ]
        self.started += self.producers + self.consumers
        self.await_progress()

    def state(self):
        return "\n".join(client.state() for client in self.started) + self.quorum.log_tails()

    def await_progress(self):
        """Waits until every client is past all records that are currently known or in flight."""
        known = max(client.reached.get(0, 0) for client in self.started) + 30
        self.wait_until(
            lambda: all(client.reached.get(0, 0) > known for client in self.started),
            "all clients go on",
            120,
            self.state,
        )

    def partition(self, node=1, topic=TOPIC):
        return self.quorum.topics(node)[topic][0]

    def disturb(self, fault):
        quorum, leader = self.quorum, self.partition()[1]
        time.sleep(random.uniform(0.3, 0.6))
        begin = time.monotonic()
        if fault == "freeze":
            quorum.signal(leader, signal.SIGSTOP)
            self.wait_until(
                lambda: self.partition(leader % 3 + 1)[1] != leader, "another replica leads", 60, self.state
            )
            quorum.signal(leader, signal.SIGCONT)
        else:
            (quorum.kill if fault == "kill" else quorum.stop)(leader)
        self.await_progress()
        took = time.monotonic() - begin
        if fault != "freeze":
            quorum.start(leader)
        quorum.await_in_sync()
        return fault, took

    def move_coordinator(self):
        """Kills the coordinator of both groups.

        The next one must accept the members' commits; check_records() rules out a rebalance.
        """

        def commits(consumer):
            return sum(event["name"] == "offsets_committed" and event["success"] for event in consumer.run.events)

        coordinator = self.partition(topic=OFFSETS)[1]
        self.quorum.kill(coordinator)
        self.await_progress()
        for consumer in self.consumers:
            before = commits(consumer)
            self.wait_until(
                lambda: commits(consumer) > before + 1, "the next coordinator accepts commits", 60, self.state
            )
        self.quorum.start(coordinator)
        self.quorum.await_in_sync()

    def check_records(self):
        def records(client, name):
            return [(event["offset"], event["value"]) for event in client.run.events if event["name"] == name]

        acknowledged = []
        for number, producer in enumerate(self.producers):
            producer.stop()
            own = sorted(records(producer, "producer_send_success"))
            self.assertTrue([value for _, value in own] == [f"{number}.{i}" for i in range(len(own))], producer.state())
            acknowledged += own
        acknowledged.sort()
        print(f"{len(acknowledged)} records acknowledged")
        for consumer in self.consumers:
            self.wait_until(lambda: consumer.reached[0] >= acknowledged[-1][0], "all is read", 60, self.state)
            consumer.stop()
            self.assertTrue(records(consumer, "record_data") == acknowledged, consumer.state())
            self.assertEqual(
                consumer.counts["partitions_assigned"], 1, "a member keeps its place when its coordinator moves"
            )

    def check_replicas(self):
        report = self.quorum.home / "verification.txt"
        command = kafka.tool(
            "kafka-replica-verification",
            "--broker-list",
            self.quorum.bootstrap,
            "--topics-include",
            TOPIC,
            "--time",
            "-2",
            "--report-interval-ms",
            "200",
        )
        with open(report, "wb") as output, running(*command, stdout=output, stderr=output):
            self.wait_until(
                lambda: "max lag is 0" in report.read_text(), "the replicas are verified", 60, report.read_text
            )
        self.assertNotIn("doesn't match", report.read_text())
        self.quorum.await_equal_replicas()

    def check_dumps(self):
        dumps = harness.java_tools(
            harness.dump_command(self.quorum.segments(node, f"{TOPIC}-0"), "--print-data-log")
            for node in self.quorum.nodes
        )
        self.assertEqual([(code, errors) for code, _, errors in dumps], [(0, "")] * 3)
        first, *others = (re.sub(r"(?m)^Dumping .*\n", "", output) for _, output, _ in dumps)
        self.assertEqual(
            first.count("| offset: "), sum(producer.counts["producer_send_success"] for producer in self.producers)
        )
        self.assertNotIn("isvalid: false", first)
        for other in others:
            self.assert_same_lines(first, other)


if __name__ == "__main__":
    harness.main()
