"""Three klamm-brokers elect a controller and share their metadata, whatever happens to the leader.

For a longer run: KLAMM_QUORUM_ROUNDS=100 ./dev test 'system.broker.quorum$'
"""

import contextlib
import json
import os
import random
import re
import resource
import signal
import socket
import threading
import time

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.cluster import CLUSTER_ID
from klammtest.harness import SystemTest
from klammtest.kafka import java_tool
from klammtest.run import wait_until
from klammtest.wire import (
    INVALID_PARTITIONS,
    NOT_SERVED_YET,
    NO_ERROR,
    TOPIC_EXISTS,
    UNKNOWN_TOPIC,
    ProtocolError,
    one_record_batch,
)

ROUNDS = int(os.environ.get("KLAMM_QUORUM_ROUNDS", "6"))
SEED = int(os.environ.get("KLAMM_QUORUM_SEED", str(random.randrange(1_000_000))))
LEADS_WITHIN = 5  # seconds; 0.5 is the goal, but a busy machine must not fail the test


class Topics(threading.Thread):
    """Creates, alters and deletes its own topics on any node, and records the acknowledged changes.

    A request without a response may have been applied, so it is retried until a response arrives.
    """

    def __init__(self, quorum, name, seed):
        super().__init__(daemon=True)
        self.quorum, self.prefix, self.rng = quorum, name, random.Random(seed)
        self.present = {}  # name: (partitions, retention.ms or None)
        self.written = {}  # (name, partition): how many records were acknowledged
        self.deleted, self.errors, self.requests, self.number = set(), [], 0, 0
        self.ends = threading.Event()

    def run(self):
        try:
            while not self.ends.is_set():
                self.step()
                time.sleep(0.005)
        except Exception as error:  # a thread's exception would be lost
            self.errors.append(repr(error))

    def step(self):
        kind = self.rng.choice(["create", "create", "grow", "alter", "delete", "write", "write"])
        if kind == "create" or not self.present:
            topic = f"{self.prefix}-{self.number}"
            self.number += 1
            partitions = self.rng.randint(1, 3)
            self.retry(f"create {topic}", lambda wire: wire.create(topic, partitions), TOPIC_EXISTS)
            self.present[topic] = (partitions, None)
            return
        topic = self.rng.choice(sorted(self.present))
        partitions, retention = self.present[topic]
        if kind == "grow":
            self.retry(f"grow {topic}", lambda wire: wire.add_partitions(topic, partitions + 1), INVALID_PARTITIONS)
            self.present[topic] = (partitions + 1, retention)
        elif kind == "write":
            self.write(topic, self.rng.randrange(partitions))
        elif kind == "alter":
            retention = str(self.rng.randrange(10**9, 10**10))
            self.retry(f"alter {topic}", lambda wire: wire.set_config(topic, "retention.ms", retention), None)
            self.present[topic] = (partitions, retention)
        else:
            self.retry(f"delete {topic}", lambda wire: wire.delete(topic), UNKNOWN_TOPIC)
            del self.present[topic]
            self.deleted.add(topic)

    def write(self, topic, partition):
        """Sends one record without retrying. Its broker may be down."""
        try:
            with self.quorum.connect(self.rng.choice(self.quorum.nodes), 3) as wire:
                leader = dict((number, leader) for number, leader, _, _ in wire.metadata()[1].get(topic, [])).get(
                    partition, -1
                )
            if leader < 0:
                return
            with self.quorum.connect(leader, 3) as wire:
                error = wire.produce(topic, one_record_batch(topic.encode()), partition)
        except (OSError, ProtocolError):
            return
        if error == NO_ERROR:
            self.written[topic, partition] = self.written.get((topic, partition), 0) + 1
        elif error not in NOT_SERVED_YET:
            raise AssertionError(f"produce to {topic}-{partition}: error {error}")

    def retry(self, what, send, done_before):
        """Retries on any node until one responds. The error `done_before` means that an earlier attempt was applied."""
        tries, deadline = 0, time.monotonic() + 60
        while time.monotonic() < deadline:
            try:
                with self.quorum.connect(self.rng.choice(self.quorum.nodes), 3) as wire:
                    self.requests += 1
                    error = send(wire)
            except (OSError, ProtocolError):
                tries += 1
                time.sleep(0.01)
                continue
            if error == NO_ERROR or (error == done_before and tries > 0):
                return
            if error in (7, 41):  # REQUEST_TIMED_OUT, NOT_CONTROLLER: the request may have been applied
                tries += 1
                continue
            # The broker itself retries with the next controller if the previous one failed to respond.
            if error == done_before:
                return
            raise AssertionError(f"{what}: error {error} after {tries} tries")
        raise AssertionError(f"{what}: no response in 60 s")


class QuorumTest(SystemTest):
    def test_topics_survive_controller_failures(self):
        """Each round kills, freezes or stops the active controller while topics are created and deleted."""
        self.survive(["kill", "freeze", "stop"], ROUNDS)

    def test_topics_survive_cut_links(self):
        self.survive(["cut"], ROUNDS // 3)

    def test_a_node_votes_while_strangers_hold_all_the_connections_that_they_can(self):
        if not hasattr(resource, "prlimit"):
            self.skipTest("only Linux can lower another process's limits")
        with KlammCluster(3).start() as quorum, contextlib.ExitStack() as strangers:
            leader, epoch = quorum.leader()
            victim, other = set(quorum.nodes) - {leader}
            resource.prlimit(quorum.processes[victim].pid, resource.RLIMIT_NOFILE, (160, 160))
            while "cannot accept connections" not in quorum.log_text(victim):
                strangers.enter_context(socket.create_connection(("127.0.0.1", quorum.ports[victim]), 30))
            quorum.kill(leader)
            state = quorum.data(victim) / "__cluster_metadata-0" / "quorum-state"
            wait_until(lambda: json.loads(state.read_text())["leaderEpoch"] > epoch, "a vote", state=quorum.log_tails)
            strangers.close()
            quorum.leader([victim, other], after=epoch)

    def survive(self, faults, rounds):
        print(f"{rounds} rounds, KLAMM_QUORUM_SEED={SEED}", flush=True)
        rng = random.Random(SEED)
        with KlammCluster(3, relayed="cut" in faults).start() as quorum:
            writers = [Topics(quorum, f"w{n}", SEED + n) for n in range(3)]
            for writer in writers:
                writer.start()
            took = {fault: [] for fault in faults}
            for number in range(rounds):
                time.sleep(rng.uniform(0, 0.3))
                fault = faults[number % len(faults)]
                took[fault].append(self.disturb(quorum, fault, rng))
                self.assertEqual([], [error for writer in writers for error in writer.errors], quorum.log_tails())
            for writer in writers:
                writer.ends.set()
            for writer in writers:
                writer.join(90)
            self.assertEqual([], [error for writer in writers for error in writer.errors], quorum.log_tails())
            for fault, seconds in took.items():
                ordered = sorted(seconds)
                print(
                    f"{fault}: {len(ordered)} times, the next controller leads after "
                    f"{ordered[len(ordered) // 2] * 1000:.0f} ms "
                    f"(median), {ordered[-1] * 1000:.0f} ms (most)",
                    flush=True,
                )
            print(
                f"{sum(writer.requests for writer in writers)} requests, "
                f"{sum(writer.number for writer in writers)} topics created, "
                f"{sum(len(writer.deleted) for writer in writers)} deleted",
                flush=True,
            )
            self.assertLess(max(took.get("kill", [0])), LEADS_WITHIN)
            self.check_all(
                quorum,
                {name: what for writer in writers for name, what in writer.present.items()},
                {place: count for writer in writers for place, count in writer.written.items()},
            )
            self.check_logs(quorum)

    def disturb(self, quorum, fault, rng):
        """Returns how long the quorum had no leader."""
        node, epoch = quorum.leader()
        others = [other for other in quorum.nodes if other != node]
        begin = time.monotonic()
        if fault == "kill":
            quorum.kill(node)
        elif fault == "freeze":
            quorum.signal(node, signal.SIGSTOP)
        elif fault == "cut":
            quorum.cut(node)
        else:
            quorum.signal(node, signal.SIGTERM)
        quorum.leader(others, after=epoch)
        seconds = time.monotonic() - begin
        if fault == "stop":
            quorum.stop(node)
        time.sleep(rng.uniform(0, 0.3))
        if fault == "freeze":
            quorum.signal(node, signal.SIGCONT)
        elif fault == "cut":
            quorum.heal()
        else:
            quorum.start(node)
        return seconds

    def views(self, quorum):
        views = []
        for node in quorum.nodes:
            with quorum.connect(node) as wire:
                views.append(wire.metadata())
        return views

    def check_all(self, quorum, expected, written):
        """Checks that every node reports the acknowledged topics, and that the partitions have their records."""

        def views_agree():
            views = self.views(quorum)
            return (
                all(view == views[0] for view in views)
                and len(views[0][0]) == 3
                and all(leader >= 0 for partitions in views[0][1].values() for _, leader, _, _ in partitions)
            )

        self.wait_until(
            views_agree,
            "all nodes describe the same, and each partition has a leader",
            state=lambda: str(self.views(quorum))[:3000],
        )
        topics = self.views(quorum)[0][1]
        self.assertEqual(
            {name: partitions for name, (partitions, _) in expected.items()},
            {name: len(partitions) for name, partitions in topics.items()},
        )
        wires = {node: quorum.connect(node) for node in quorum.nodes}
        for name, (_, retention) in expected.items():
            if retention is not None:
                self.assertEqual([retention] * 3, [wire.config(name, "retention.ms") for wire in wires.values()], name)
            for partition, leader, _, _ in topics[name]:
                self.assertEqual(
                    wires[leader].produce(name, one_record_batch(name.encode()), partition), 0, f"{name}-{partition}"
                )
        for name, partitions in topics.items():
            for partition, leader, _, _ in partitions:
                error, batches = wires[leader].fetch(name, partition)
                self.assertEqual(error, 0, f"{name}-{partition}")
                # An acknowledgement that got lost is not counted.
                self.assertGreaterEqual(
                    batches.count(name.encode()),
                    1 + written.get((name, partition), 0),
                    f"{name}-{partition}: {batches}",
                )
        for wire in wires.values():
            wire.socket.close()

    def check_logs(self, quorum):
        """Checks that the three metadata logs are byte-identical up to the end of the shortest."""
        quorum.stop()
        logs = [quorum.metadata_log(node) for node in quorum.nodes]
        shortest = min(map(len, logs))
        print(f"metadata logs of {[len(log) for log in logs]} bytes", flush=True)
        self.assertGreater(shortest, 0)
        self.assertTrue(
            all(log[:shortest] == logs[0][:shortest] for log in logs), "the replicas of the metadata log differ"
        )


class KafkaToolsTest(SystemTest):
    """Apache Kafka's tools work on three Klamm nodes as they do on Kafka."""

    def test_tools(self):
        harness.need("java")
        with KlammCluster(3, "metadata.log.max.snapshot.interval.ms=200").start() as quorum:
            with quorum.connect(1) as wire:
                self.assertEqual([wire.create("seen", 3), wire.set_config("seen", "retention.ms", "1234567")], [0, 0])
            leader, epoch = quorum.leader()
            server, controller = ("--bootstrap-server", quorum.bootstrap), (
                "--bootstrap-controller",
                quorum.controllers,
            )
            voters = ", ".join(
                f'{{"id": {node}, "endpoints": ["CONTROLLER://127.0.0.1:{port}"]}}'
                for node, port in quorum.controller_ports.items()
            )
            status = [
                rf"ClusterId: +{CLUSTER_ID}\n",
                rf"LeaderId: +{leader}\n",
                rf"LeaderEpoch: +{epoch}\n",
                r"MaxFollowerLag: +0\n",
                rf"CurrentVoters: +{re.escape(f'[{voters}]')}\n",
                r"CurrentObservers: +\[\]",
            ]
            replication = [
                rf"(?m)^{node}\s+A{{22}}\s+\d+\s+0\s+\d+\s+\d+\s+{'Leader' if node == leader else 'Follower'}"
                for node in quorum.nodes
            ]
            features = [
                r"metadata.version\s+SupportedMinVersion: 4.3-IV0\s+SupportedMaxVersion: 4.4-IV2\s+"
                r"FinalizedVersionLevel: 4.4-IV2"
            ]
            expected = {
                ("kafka-metadata-quorum", *where, "describe", "--status"): status for where in (server, controller)
            }
            expected |= {
                ("kafka-metadata-quorum", *where, "describe", "--replication"): replication
                for where in (server, controller)
            }
            expected |= {("kafka-features", *where, "describe"): features for where in (server, controller)}
            expected |= {
                ("kafka-cluster", "cluster-id", *where): [f"Cluster ID: {CLUSTER_ID}"] for where in (server, controller)
            }
            expected[("kafka-cluster", "list-endpoints", *server)] = [
                rf"(?m)^{node}\s+127.0.0.1\s+{port}\s+null\s+unfenced\s+broker" for node, port in quorum.ports.items()
            ]
            expected[("kafka-cluster", "list-endpoints", *controller)] = [
                rf"(?m)^{node}\s+127.0.0.1\s+{port}\s+null\s+controller"
                for node, port in quorum.controller_ports.items()
            ]
            expected[("kafka-broker-api-versions", *server)] = [
                rf"127.0.0.1:{port} \(id: {node} " for node, port in quorum.ports.items()
            ]
            expected[("kafka-topics", *server, "--describe", "--topic", "seen")] = [
                r"PartitionCount: 3\s+ReplicationFactor: 1\s+Configs: min.insync.replicas=1,retention.ms=1234567",
                *(rf"Leader: {node}\s+Replicas: {node}\s+Isr: {node}" for node in quorum.nodes),
            ]
            self.check(expected)
            quorum.stop()
            self.check_files(quorum, leader)

    def check_files(self, quorum, leader):
        logs = [quorum.data(node) / "__cluster_metadata-0" / f"{0:020}.log" for node in quorum.nodes]
        self.check(
            {
                ("kafka-dump-log", "--cluster-metadata-decoder", "--files", ",".join(map(str, logs))): [
                    r"LeaderChange: .*" + rf'"leaderId":{leader}',
                    "FEATURE_LEVEL_RECORD",
                    "REGISTER_BROKER_RECORD",
                    '"TOPIC_RECORD".*"name":"seen"',
                ],
                ("kafka-dump-log", "--cluster-metadata-decoder", "--files", quorum.snapshots(1)[-1]): [
                    "SnapshotHeader",
                    "REGISTER_CONTROLLER_RECORD",
                    '"CONFIG_RECORD".*1234567',
                    "SnapshotFooter",
                ],
                ("kafka-metadata-shell", "--snapshot", quorum.snapshots(1)[-1], "tree", "/image"): [
                    "seen",
                    "PartitionRegistration",
                    *(rf"BrokerRegistration\(id={node}," for node in quorum.nodes),
                ],
            }
        )

    def check(self, expected):
        """Runs the tools in one shared JVM, except those that would terminate it."""
        alone = [command for command in expected if command[0] in ("kafka-topics", "kafka-metadata-shell")]
        together = [command for command in expected if command not in alone]
        results = dict(zip(together, harness.java_tools(together)))
        for command in alone:
            for _ in range(5):
                done = java_tool(*command, check=False)
                # Kafka's metadata shell may run its command before its loader thread has handed over the image.
                if b"offset -1, epoch -1" not in done.stdout:
                    break
            results[command] = done.returncode, done.stdout.decode(), done.stderr.decode()
        for command, (code, output, errors) in results.items():
            with self.subTest(" ".join(map(str, command))):
                self.assertEqual(code, 0, errors)
                self.assertNotRegex(output + errors, r"Exception|Mismatches|Non-consecutive|Could not")
                for pattern in expected[command]:
                    self.assertRegex(output, pattern)


if __name__ == "__main__":
    harness.main()
