"""Voters join and leave a running quorum, feature levels change, and snapshots replace the log.
Some cases include an Apache Kafka controller."""

import re
import shutil
import subprocess

from klammtest import harness
from klammtest.broker import KlammCluster, MixedCluster
from klammtest.harness import SystemTest
from klammtest.run import BIN, wait_for_value

SHORT_LOG = "metadata.log.max.record.bytes.between.snapshots=1000\nmetadata.max.retention.bytes=1\n"


class VotersTest(SystemTest):
    def use(self, cluster):
        self.quorum, self.topics = self.enterContext(cluster), set()
        return self.quorum

    def start(self, node, *flags):
        self.quorum.format(node, flags=flags)
        self.quorum.start(node)

    def tool(self, name, *words):
        return harness.run_tool(self.quorum.bootstrap, name, *words, check=False)

    def repeat(self, *words):
        """Retries a command. Voter changes are rejected while a node lags or another change is in progress."""
        tries = []
        self.wait_until(
            lambda: tries.append(self.tool(*words)) or tries[-1].returncode == 0,
            f"{words} succeeds",
            120,
            lambda: f"{tries[-1]}\n{self.quorum.log_tails()}",
        )

    def expect_voters(self, *nodes):
        def voters():
            status = self.tool("metadata-quorum", "describe", "--status").stdout.decode().split("CurrentObservers")[0]
            return sorted(re.findall(r'"id": (\d+), "directoryId": "(\S+)",', status))

        expected = [(str(node), self.quorum.directory_id(node)) for node in nodes]
        wait_for_value(voters, expected, 60, self.quorum.log_tails)

    def add(self, node):
        self.repeat("metadata-quorum", "--command-config", self.quorum.config_file(node), "add-controller")

    def remove(self, node):
        self.repeat(
            "metadata-quorum",
            "remove-controller",
            "-i",
            str(node),
            f"--controller-directory-id={self.quorum.directory_id(node)}",
        )

    def create_topics(self, node, count=1):
        """Afterwards the node must know every topic that was ever created."""
        with self.quorum.connect(node) as wire:
            for _ in range(count):
                name = f"topic-{len(self.topics)}"
                self.assertEqual(wire.create(name, 2), 0, self.quorum.log_tails())
                self.topics.add(name)
            self.wait_until(lambda: set(wire.metadata()[1]) == self.topics, f"node {node} knows all topics")

    def test_one_voter_grows_to_three_and_loses_the_first(self):
        quorum = self.use(KlammCluster(3, SHORT_LOG, dynamic=True))
        self.start(1, "--standalone")
        self.create_topics(1, 30)
        for node in (2, 3):
            self.start(node, "--no-initial-controllers")
            self.assertIn("is sending a snapshot", quorum.log_text(node))
            self.add(node)
        self.expect_voters(1, 2, 3)
        self.remove(1)
        self.expect_voters(2, 3)
        self.create_topics(1)
        quorum.kill()
        for node in (2, 3):
            quorum.launch(node)
        quorum.await_ready(3)
        self.create_topics(3)
        self.assertLessEqual(len(quorum.snapshots(1)), 3)
        self.assertFalse((quorum.data(1) / "__cluster_metadata-0" / f"{0:020}.log").exists())

    def test_a_voter_with_a_new_disk_replaces_its_old_entry(self):
        quorum = self.use(KlammCluster(3, "controller.quorum.auto.join.enable=true", dynamic=True))
        for node in quorum.nodes:
            self.start(node, "--standalone" if node == 1 else "--no-initial-controllers")
        self.expect_voters(1, 2, 3)
        self.create_topics(3)
        quorum.kill(1)
        shutil.rmtree(quorum.data(1))
        file = quorum.config_file(
            1
        )  # lists only itself, as a first node's file often does; it must wait for the leader
        file.write_text(file.read_text().replace(quorum.controllers, quorum.controllers.split(",")[0]))
        self.start(1, "--no-initial-controllers")
        self.expect_voters(1, 2, 3)
        self.create_topics(1)

    def test_a_sole_voter_with_other_brokers_can_restart_on_another_port(self):
        quorum = self.use(KlammCluster(3, dynamic=True))
        self.start(1, "--standalone")
        self.start(2, "--no-initial-controllers")
        quorum.kill(1)
        file = quorum.config_file(1)
        file.write_text(file.read_text().replace(f":{quorum.ports[1]},", f":{quorum.ports[3]},"))
        quorum.start(1)
        self.create_topics(2)

    def test_feature_levels_rise_and_static_voters_become_dynamic(self):
        quorum = self.use(KlammCluster(3))
        quorum.format(release="4.3")
        quorum.start()
        self.assertIn(b"FinalizedVersionLevel: 4.3-IV0", self.tool("features", "describe").stdout)
        self.repeat("features", "upgrade", "--metadata", "4.4")
        for words, why in (
            (["downgrade", "--metadata", "4.3"], b"might delete metadata information"),
            (["upgrade", "--feature", "streams.version=1"], b"does not support this feature"),
        ):
            rejected = self.tool("features", *words)
            self.assertIn(why, rejected.stdout + rejected.stderr)
        self.repeat("features", "upgrade", "--feature", "kraft.version=1")
        self.expect_voters(1, 2, 3)
        self.assertIn(b"FinalizedVersionLevel: 4.4-IV2", self.tool("features", "describe").stdout)
        self.remove(3)
        quorum.kill(1, 3)
        quorum.start(1)
        self.expect_voters(1, 2)

    def test_cluster_start_accepts_config_files_without_voters(self):
        quorum = self.use(KlammCluster(3, dynamic=True))
        with subprocess.Popen(
            ["timeout", "120", BIN / "klamm", "cluster", "start", "--config", *map(quorum.config_file, quorum.nodes)],
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        ) as cluster:
            try:
                self.assertEqual([cluster.stdout.readline() for _ in range(4)][-1], f"bootstrap {quorum.bootstrap}\n")
                self.expect_voters(1, 2, 3)
            finally:
                cluster.terminate()

    def test_the_quorum_moves_to_apache_kafka_and_back(self):
        harness.need("java")
        quorum = self.use(MixedCluster(1, SHORT_LOG, controllers=1, dynamic=True))
        self.start(1, "--standalone")
        self.create_topics(1, 30)
        self.start(2, "--no-initial-controllers")  # must start from one of our snapshots
        self.add(2)
        self.remove(1)
        quorum.leader([2])
        self.create_topics(1)
        with quorum.connect(1) as wire:
            self.assertEqual(wire.add_partitions("topic-0", 3), 0)
        self.add(1)
        self.remove(2)
        quorum.leader([1])
        self.expect_voters(1)
        self.create_topics(1)
        self.assertNotRegex(quorum.log_text(2), "Encountered .*fault")


if __name__ == "__main__":
    harness.main()
