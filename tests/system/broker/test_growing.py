"""The procedures of docs/guide/growing.md under load: one node grows to three, and three nodes restart in turn.

KLAMM_PREVIOUS_BROKER names the klamm-broker that the rolling restart begins with; upgrade.sh sets it.
"""

import json
import os
import re
import shutil

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.harness import SystemTest
from klammtest.load import Load
from klammtest.run import klamm

SETTINGS = "default.replication.factor=3\nmin.insync.replicas=2\n"


class GrowingCluster(KlammCluster):
    """A cluster whose first node starts without a properties file and generates the cluster id."""

    is_plain = True

    def command(self, node):
        words = (
            ["--port", str(self.ports[node]), "--data", self.data(node)] if self.is_plain else [self.config_file(node)]
        )
        return [self.program, *words]


class ProcedureTest(SystemTest):
    def tool(self, name, *words, **options):
        return harness.run_tool(self.quorum.bootstrap, name, *words, **options).stdout

    def consume(self, group, count):
        return harness.consume_lines(self.quorum.bootstrap, "old", count, "--group", group)

    def store_old_data(self):
        """Writes records, a topic setting and a committed offset that no client touches during the procedure."""
        self.lines = harness.real_text(2000).splitlines(keepends=True)
        self.tool("topics", "--create", "--topic", "old", "--config", "retention.ms=123456789")
        self.tool("console-producer", "--topic", "old", data=b"".join(self.lines))
        self.consume("halfway", 1000)

    def check_old_data(self):
        self.assert_same_lines(b"".join(self.lines), self.consume("new", 2000))
        self.assert_same_lines(b"".join(self.lines[1000:]), self.consume("halfway", 1000))
        with self.quorum.connect(2) as wire:
            self.assertEqual(wire.config("old", "retention.ms"), "123456789")

    def roll(self, load):
        for node in self.quorum.nodes:
            self.quorum.stop(node)
            load.await_progress()
            self.quorum.start(node)
            self.quorum.await_in_sync()


class GrowingTest(ProcedureTest):
    def test_grown_cluster_survives_losing_the_first_node(self):
        with GrowingCluster(3, dynamic=True) as self.quorum:
            self.quorum.start(1)
            self.store_old_data()
            with Load(self.quorum, replicas=1) as load:
                load.await_progress()
                self.add_controller_listener()
                self.add_node(2)
                self.add_node(3)
                load.await_progress()
                self.replicate_all()
                self.require_two_replicas(load)
                self.quorum.kill(1)
                shutil.rmtree(self.quorum.data(1))
                load.await_progress()
                print(load.finish())
            self.check_old_data()

    def add_controller_listener(self):
        self.quorum.stop(1)
        self.quorum.is_plain = False
        for node in self.quorum.nodes:
            self.quorum.configure(
                node, f"controller.quorum.bootstrap.servers={self.quorum.controllers.split(',')[0]}\n"
            )
        self.quorum.start(1)
        self.tool("features", "upgrade", "--feature", "kraft.version=1")

    def add_node(self, node):
        cluster_id = re.search(r"cluster.id=(\S+)", (self.quorum.data(1) / "meta.properties").read_text())[1]
        klamm(
            "storage",
            "format",
            f"--cluster-id={cluster_id}",
            "--config",
            self.quorum.config_file(node),
            "--no-initial-controllers",
        )
        self.quorum.start(node)
        self.tool("metadata-quorum", "--command-config", self.quorum.config_file(node), "add-controller")

    def replicate_all(self):
        moves = [
            {"topic": topic, "partition": number, "replicas": [(number + n) % 3 + 1 for n in range(3)]}
            for topic, partitions in self.quorum.topics().items()
            for number, *_ in partitions
        ]
        plan = self.quorum.home / "plan.json"
        plan.write_text(json.dumps({"version": 1, "partitions": moves}))
        reassign = ("reassign-partitions", "--reassignment-json-file", plan)
        self.tool(*reassign, "--execute", "--throttle", 50_000_000)
        self.wait_until(
            lambda: self.tool(*reassign, "--verify").count(b"is completed") == len(moves),
            "all is copied",
            60,
            self.quorum.log_tails,
        )

    def require_two_replicas(self, load):
        for node in self.quorum.nodes:
            self.quorum.configure(node, f"controller.quorum.bootstrap.servers={self.quorum.controllers}\n{SETTINGS}")
        self.roll(load)
        self.tool("features", "upgrade", "--feature", "eligible.leader.replicas.version=1")
        with self.quorum.connect(self.quorum.leader()[0]) as wire:
            self.assertEqual(wire.config("old", "min.insync.replicas"), "2")


class RollingRestartTest(ProcedureTest):
    def test_rolling_restart_loses_no_data(self):
        previous = os.environ.get("KLAMM_PREVIOUS_BROKER")
        with KlammCluster(3, SETTINGS + "offsets.topic.num.partitions=3\n") as self.quorum:
            self.quorum.program = previous or KlammCluster.program
            self.quorum.start()
            self.store_old_data()
            with Load(self.quorum) as load:
                load.await_progress()
                for program in [KlammCluster.program, previous] if previous else [KlammCluster.program]:
                    self.quorum.program = program
                    self.roll(load)
                print(load.finish())
            self.check_old_data()
            self.quorum.await_equal_replicas()


if __name__ == "__main__":
    harness.main()
