"""Shared by the tests that run transactions: clusters at a given transaction.version, the peers of
tests/support/peers/transactions, and their checks.
"""

import select
import subprocess
import tempfile

from . import kafka, peers
from .broker import MixedCluster
from .harness import SystemTest, kcat
from .kafka import KafkaCluster
from .run import BIN, ROOT, wait_for_value
from .wire import Wire

SOURCES = ROOT / "tests" / "support" / "peers" / "transactions"
PEER_COMMANDS = {
    "klamm": lambda: [BIN / "klamm-transaction-peer"],
    "java": lambda: kafka.java("JavaPeer", class_path=peers.java_peers()),
    "confluent": lambda: [peers.confluent(), SOURCES / "confluent_peer.py"],
    "aiokafka": lambda: [peers.aiokafka(), SOURCES / "aiokafka_peer.py"],
    "kafkajs": lambda: ["env", f"NODE_PATH={peers.kafkajs()}", "node", SOURCES / "kafkajs_peer.js"],
    "table": lambda: kafka.java("TablePeer", class_path=peers.java_peers()),
    "confluent-table": lambda: [peers.confluent(), SOURCES / "table_peer.py"],
}


class KafkaNodes(MixedCluster):
    """Apache Kafka on folders that klamm-broker can take over."""

    name, jvm = KafkaCluster.name, {"heap": "512m"}  # the tools' JVM options give a faster start

    def __init__(self, *args):
        super().__init__(*args)
        self.kafkas = set(self.nodes)


def formatted_cluster(kind, nodes, version, extra_settings=""):
    """Each internal topic has one partition, so its leader is the coordinator of every group or transaction."""
    majority = nodes // 2 + 1
    settings = f"""default.replication.factor={nodes}
min.insync.replicas={majority}
offsets.topic.num.partitions=1
offsets.topic.replication.factor={nodes}
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor={nodes}
transaction.state.log.min.isr={majority}
transaction.abort.timed.out.transaction.cleanup.interval.ms=500
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=6000
"""
    cluster = kind(nodes, settings + extra_settings)
    cluster.format(flags=[f"--feature=transaction.version={version}"])
    return cluster


def read_topic(bootstrap, topic, isolation="read_committed", field="%s"):
    """Returns the values that kcat reads from all partitions, or another field in kcat's notation."""
    settings = [f"isolation.level={isolation}", "fetch.wait.max.ms=10"]
    return kcat(bootstrap, "-C", "-t", topic, "-e", "-q", "-f", f"{field}\n", settings=settings).decode().splitlines()


class Peer:
    """A running program of tests/support/peers/transactions."""

    def __init__(self, name, bootstrap):
        self.name, self.log = name, tempfile.TemporaryFile("w+")
        self.process = subprocess.Popen(
            [*PEER_COMMANDS[name](), bootstrap],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self.log,
            text=True,
        )

    def request(self, command):
        print(command, file=self.process.stdin, flush=True)
        return (
            self.process.stdout.readline()
            if select.select([self.process.stdout], [], [], 90)[0]
            else "no response within 90 s"
        )

    def run(self, *commands):
        """Runs commands that must succeed, and returns the values in the last response."""
        for command in commands:
            response = self.request(command)
            if not response.startswith("ok"):
                self.log.seek(0)
                raise AssertionError(f"{self.name}: {command}: {response}\n{self.log.read()[-3000:]}")
        return response.split()[1:]

    def close(self):
        with self.process, self.log:
            self.process.kill()


class TransactionTest(SystemTest):
    """Shared checks that run against the single node at `self.bootstrap`."""

    def peer(self, name):
        peer = Peer(name, self.bootstrap)
        self.addCleanup(peer.close)
        return peer

    def create_topics(self, *topics):
        with Wire(self.bootstrap) as wire:
            wire.create_topics(topics)

    def await_committed(self, topic, values):
        """Waits because a commit returns before its markers are written."""
        wait_for_value(lambda: read_topic(self.bootstrap, topic), values)

    def await_offset(self, group, topic, offset):
        with Wire(self.bootstrap) as wire:
            wait_for_value(lambda: wire.committed(group, topic), offset)

    def check_transactions(self, name, writer, reader):
        """Commits, aborts and fences transactions that span two topics and a group.

        `name` is the id, the group and the first topic.
        """
        other = f"{name}-other"
        self.create_topics(name, other)
        writer.run(
            f"init {name}",
            "begin",
            f"send {name} a b",
            f"send {other} x",
            f"offset {name} {name} 1",
            "commit",
            "begin",
            f"send {name} aborted",
            f"send {other} aborted",
            f"offset {name} {name} 2",
            "abort",
            "begin",
            f"send {name} c",
            f"offset {name} {name} 3",
        )
        self.await_committed(name, ["a", "b"])
        self.await_offset(name, name, 1)
        writer.run("commit", "begin", f"send {name} fenced", f"offset {name} {name} 4")
        kcat(self.bootstrap, "-P", "-t", name, "-m", 60, "-X", f"transactional.id={name}", data=b"end\n")
        self.assertRegex(writer.request("commit"), "(?i)^error .*(fenced|epoch)")
        self.assertEqual(reader.run(f"read {name} end"), ["a", "b", "c", "end"])
        self.assertEqual(
            read_topic(self.bootstrap, name, "read_uncommitted"), ["a", "b", "aborted", "c", "fenced", "end"]
        )
        self.await_committed(other, ["x"])
        self.await_offset(name, name, 3)
