"""One quorum of klamm-brokers and a controller of Apache Kafka: they elect each other, follow each other and keep the
same log.

Apache Kafka is formatted with level 0 for the features that klamm-broker lacks. kraft.version is 0 because the
voters are static.
"""

import re
import shutil
import time

from klammtest import harness
from klammtest.broker import MixedCluster
from klammtest.harness import SystemTest
from klammtest.kafka import KafkaCluster
from klammtest.run import klamm, wait_for_value
from klammtest.wire import Wire, one_record_batch

THEIRS = 3
SETTINGS = """broker.heartbeat.interval.ms=500
broker.session.timeout.ms=3000
metadata.log.max.record.bytes.between.snapshots=2000
"""


def make_kafka_the_only_controller(quorum):
    for node in quorum.controller_ports:
        quorum.configure(node, f"controller.quorum.voters={THEIRS}@{quorum.controller_address(THEIRS)}\n")
    for node in quorum.nodes:
        quorum.configure(node, f"process.roles=broker\nlisteners=PLAINTEXT://{quorum.address(node)}\n")


class FormattedByKafka(MixedCluster):
    """Has Apache Kafka's default feature levels."""

    storage_tool, format = KafkaCluster.storage_tool, KafkaCluster.format


class MixedQuorumTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java")

    def test_kafka_and_klamm_take_turns_as_leader(self):
        with MixedCluster(2, SETTINGS, controllers=1).start() as quorum:
            self.expected = {}
            self.wait_until(lambda: self.is_followed(quorum), "Apache Kafka follows", 120, quorum.log_tails)
            self.change(quorum, "first")
            leaders = self.lead_in_turn(quorum)
            print(f"leaders in turn: {leaders}", flush=True)
            self.load_snapshot(quorum)
            quorum.stop(seconds=60)
            self.check_logs(quorum)
            self.assertNotRegex(quorum.log_text(THEIRS), "Encountered .*fault")

    def test_moved_and_lost_partitions_return_under_kafkas_controller(self):
        with MixedCluster(2, controllers=1) as quorum:
            kept, retired = quorum.data(1), quorum.data(1).with_name("retired")
            make_kafka_the_only_controller(quorum)
            quorum.configure(1, f"log.dirs={kept},{retired}\n")
            quorum.start(THEIRS, 1, 2)
            with quorum.connect(1) as wire:
                self.assertEqual([wire.create("single", 4), wire.create("copied", 2, replicas=2)], [0, 0])
            quorum.await_in_sync()
            quorum.stop(1)
            quorum.stop(2)
            self.assertEqual([len(list(retired.glob(f"{topic}-*"))) for topic in ("single", "copied")], [1, 1])
            shutil.move(next(retired.glob("single-*")), kept)
            shutil.rmtree(next(kept.glob("copied-*")))  # the other one goes with its log directory
            quorum.configure(1, f"log.dirs={kept}\n")
            quorum.start(1)
            quorum.start(2)
            quorum.await_in_sync(20)

    def test_kafka_and_klamm_replicate_each_other_in_fetch_sessions(self):
        with MixedCluster(2, "replica.fetch.wait.max.ms=20\nmin.insync.replicas=2\n", controllers=1) as cluster:
            make_kafka_the_only_controller(cluster)
            cluster.kafkas.add(2)
            cluster.start(THEIRS, 1, 2)
            with cluster.connect(1) as ours, cluster.connect(2) as theirs:

                def commits(wire, partition):
                    return wire.produce("copied", one_record_batch(b"x"), partition, acks=-1) == 0

                self.assertEqual(ours.create("copied", 6, replicas=2), 0)
                leaders = {}
                for partition in range(6):
                    self.wait_until(lambda: commits(ours, partition) or commits(theirs, partition), "a first write")
                    leaders[partition] = ours if commits(ours, partition) else theirs
                self.assertEqual(len(set(leaders.values())), 2)
                for partition in [*range(6)] * 10:  # each partition is idle between its writes
                    self.assertTrue(commits(leaders[partition], partition), cluster.log_tails())

    def test_brokers_on_kafkas_directories_name_the_feature_to_disable(self):
        with FormattedByKafka(2) as cluster:
            cluster.kafkas = {1, 2}
            cluster.start()
            harness.run_tool(cluster.bootstrap, "topics", "--create", "--topic", "orders", "--replication-factor", 2)
            harness.produce_lines(cluster.bootstrap, "orders", b"tea\n")
            cluster.kill()
            cluster.kafkas = set()
            cluster.launch(1)
            cluster.launch(2)
            advice = r"streams.version=1.*'klamm (features .*)'"
            self.wait_until(lambda: re.search(advice, cluster.log_text()), "the log has advice", 30, cluster.log_tails)
            command = re.search(advice, cluster.log_text())[1]
            klamm(*command.replace("HOST:PORT", cluster.controllers).split())
            cluster.await_ready(1)
            cluster.await_ready(2)
            self.assertEqual(harness.consume_lines(cluster.bootstrap, "orders", 1, "--partition", 0), b"tea\n")

    def is_followed(self, quorum):
        """Returns whether both followers have nearly caught up."""
        with Wire(quorum.controller_address(quorum.leader()[0])) as wire:
            error, _, _, ends = wire.describe_quorum()
        return error == 0 and len(ends) == 3 and min(ends.values()) > max(ends.values()) - 5

    def change(self, quorum, name):
        """Creates and deletes topics through both brokers, and checks that they agree."""
        for node in quorum.nodes:
            topic = f"{name}-{node}"
            with quorum.connect(node) as wire:
                self.assertEqual(
                    [
                        wire.create(topic, 2),
                        wire.add_partitions(topic, 3),
                        wire.set_config(topic, "retention.ms", "1234567"),
                        wire.create(f"{topic}-gone", 1),
                        wire.delete(f"{topic}-gone"),
                    ],
                    [0] * 5,
                    quorum.log_tails(),
                )
            self.expected[topic] = 3

        def views():
            return [
                {topic: len(partitions) for topic, partitions in quorum.topics(node).items()} for node in quorum.nodes
            ]

        wait_for_value(views, [self.expected] * 2)

    def lead_in_turn(self, quorum):
        """Keeps killing the leader until each implementation has followed the other."""
        leaders = [quorum.leader()[0]]
        while len(leaders) < 12:
            node, epoch = quorum.leader()
            quorum.kill(node)
            leaders.append(quorum.leader([other for other in quorum.controller_ports if other != node], after=epoch)[0])
            quorum.start(node)
            self.wait_until(lambda: self.is_followed(quorum), "all follow the new leader", 120, quorum.log_tails)
            self.change(quorum, f"turn{len(leaders)}")
            if THEIRS in leaders[:-1] and leaders[-1] != THEIRS:
                return leaders
        self.fail(f"Apache Kafka and klamm-broker did not take turns: {leaders}")

    def load_snapshot(self, quorum):
        """A node that has lost its folder gets the metadata as a snapshot, if Apache Kafka leads."""
        while quorum.leader()[0] != THEIRS:
            node, epoch = quorum.leader()
            quorum.kill(node)
            quorum.leader([other for other in quorum.controller_ports if other != node], after=epoch)
            quorum.start(node)
        self.wait_until(
            lambda: len(list((quorum.data(THEIRS) / "__cluster_metadata-0").glob("*.checkpoint"))) > 1,
            "Apache Kafka writes a snapshot",
        )
        quorum.kill(1)
        time.sleep(0.1)
        shutil.rmtree(quorum.data(1))
        quorum.start(1)
        self.assertRegex(quorum.log_text(1), f"node {THEIRS} is sending a snapshot")
        self.change(quorum, "after-the-snapshot")

    def check_logs(self, quorum):
        """Compares the logs byte by byte. Node 1 has only the tail."""
        tail, *whole = [quorum.metadata_log(node) for node in quorum.controller_ports]
        shortest = min(map(len, whole))
        print(f"metadata logs of {[len(tail), *map(len, whole)]} bytes", flush=True)
        self.assertEqual(whole[0][:shortest], whole[1][:shortest])
        self.assertTrue(len(tail) > 0 and any(tail[:1000] in log for log in whole))


if __name__ == "__main__":
    harness.main()
