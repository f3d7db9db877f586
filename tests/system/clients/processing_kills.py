#!/usr/bin/env python3
"""Checks that ParallelConsumer keeps the order per key and loses no record while processors and nodes get kill -9.

Each run has a new cluster of three nodes. Four groups of three processes read one topic: an eager, a cooperative and a
KIP-848 group that retry in memory, and a group with retry topics. Some records fail for a while, always fail, are
rejected or cannot be deserialized. After each fault, every group must commit the records sent so far. At the end,
processing_history.py compares the handlers' events with what Java's consumer reads. The seed chooses the records,
the faults and the buffer sizes. A failed run leaves its logs and data in build/system.clients.processing_kills.
"""

import collections
import contextlib
import itertools
import random
import subprocess
import sys
import threading
import time

from klammtest import stress
from klammtest.broker import KlammCluster
from klammtest.harness import group_rows, run_tool
from klammtest.run import BIN, ROOT, klamm
from klammtest.transactional import KafkaNodes, formatted_cluster
from klammtest.verifiable import ASSIGNOR_CLASSES

import processing_history
from processors import TIMEOUT, Processes, Record, processors

INPUT, DEAD_LETTERS, RETRYING = "input", "input-dlt", "retrying"
PARTITIONS, MEMBERS, KEYS, DELAYS = 6, 3, 40, [200, 400]
PLANS = {":": 84, "k:": 6, "kk:": 4, "kkk:": 2, "r:": 1, "kr:": 1, "garbage": 2}  # percent
SESSION_MS, HEARTBEAT_MS = 3000, 300  # the checks also hold if a busy machine loses a live member
BROKER_SETTINGS = f"""num.partitions={PARTITIONS}
group.consumer.session.timeout.ms={SESSION_MS}
group.consumer.min.session.timeout.ms={SESSION_MS}
group.consumer.heartbeat.interval.ms={HEARTBEAT_MS}
group.consumer.min.heartbeat.interval.ms={HEARTBEAT_MS}
group.share.session.timeout.ms={SESSION_MS}
group.share.min.session.timeout.ms={SESSION_MS}
group.share.heartbeat.interval.ms={HEARTBEAT_MS}
group.share.min.heartbeat.interval.ms={HEARTBEAT_MS}
share.coordinator.state.topic.num.partitions=1
share.coordinator.snapshot.update.records.per.snapshot=20
"""
PROCESS_FAULTS = ["processor", "clean stop"]


def classic(assignor):
    strategy = f"partition.assignment.strategy=org.apache.kafka.clients.consumer.{ASSIGNOR_CLASSES[assignor]}"
    return [strategy, f"session.timeout.ms={SESSION_MS}", f"heartbeat.interval.ms={HEARTBEAT_MS}"]


PROTOCOLS = {
    "eager": classic("range"),
    "cooperative": classic("cooperative-sticky"),
    "kip848": ["group.protocol=consumer"],
}


class Groups:
    """Groups of processes on a cluster, and their faults. A subclass starts them, and checks the outcome."""

    name = None  # in ./dev stress
    led_topics = {}  # for each fault that kills a node: a topic of which that node leads a partition

    def __init__(self, cluster, rng):
        self.cluster, self.rng, self.dead_node, self.groups = cluster, rng, None, []

    def tool(self, name, *args, **options):
        return klamm(name, "-b", self.cluster.bootstrap, *args, **options).stdout.decode().splitlines()

    def end_offsets(self, topic):
        ends = {}

        def has_all():
            lines = self.tool("get-offsets", "--topic", topic, check=False)
            ends.update(map(int, line.split(":")[1:]) for line in lines)
            return len(ends) == PARTITIONS

        self.groups[-1].wait(has_all, f"every partition of {topic} has a leader")
        return ends

    def await_commits(self, groups, topic):
        """Waits until the groups have committed all records that the topic has now."""
        ends = self.end_offsets(topic)

        def has_committed():
            rows = group_rows(self.cluster.bootstrap, group.name, check=False)
            offsets = {int(row[2]): int(row[3]) for row in rows if row[1:2] == [topic] and row[3] != "-"}
            return all(offsets.get(partition, 0) >= end for partition, end in ends.items())

        for group in groups:
            group.wait(has_committed, f"it commits {ends} of {topic}")

    def inject(self, fault):
        """Replaces a process of each group, or kills a node. The node stays down until the next one's turn."""
        if fault in self.led_topics:
            if self.dead_node:
                self.cluster.start(self.dead_node)
            self.cluster.await_in_sync(TIMEOUT)
            self.dead_node = self.rng.choice(self.cluster.topics()[self.led_topics[fault]])[1]
            self.cluster.kill(self.dead_node)
            return
        for group in self.groups:
            (group.kill if fault == "processor" else group.stop)(self.rng.choice(group.running))
            group.start()


class Trial(Groups):
    """A steady input and the groups that process it. Threading: one thread, except for feed()."""

    name = "system.clients.processing_kills"
    led_topics = {"leader": INPUT, "dead-letter leader": DEAD_LETTERS, "coordinator": "__consumer_offsets"}

    def __init__(self, cluster, stack, rng):
        super().__init__(cluster, rng)
        for topic, kind in ((INPUT, "CreateTime"), (DEAD_LETTERS, "LogAppendTime")):
            setting = f"--config=message.timestamp.type={kind}"
            self.tool("topics", "--create", "--topic", topic, "--partitions", PARTITIONS, setting)
        retrying = [*rng.choice(list(PROTOCOLS.values())), *(f"--retry-topic={delay}" for delay in DELAYS)]
        for name, options in (PROTOCOLS | {RETRYING: retrying}).items():
            # Frequent commits expose a commit that is too early. The small buffer makes partitions pause.
            options = [*options, "auto.commit.interval.ms=50", f"--max-buffered-bytes={rng.choice([50_000, 1 << 26])}"]
            self.groups.append(stack.enter_context(processors(cluster, INPUT, name, *options)))
            for _ in range(MEMBERS):
                self.groups[-1].start()
        command = [BIN / "klamm", "console-producer", "-b", cluster.bootstrap, "--topic", INPUT, "--timeout=0"]
        command += ["--reader-property=parse.key=true", "--message-send-max-retries=10000"]
        feeders = stack.enter_context(Processes(cluster.home, "feeder", command))
        self.feeder, self.fed, self.stopping = feeders.start(stdin=subprocess.PIPE, bufsize=0), 0, threading.Event()
        self.feeding = threading.Thread(target=self.feed, args=[random.Random(rng.random())], daemon=True)
        stack.callback(self.stopping.set)
        self.feeding.start()

    def feed(self, rng):
        while not self.stopping.wait(0.1):
            for plan in rng.choices(list(PLANS), PLANS.values(), k=15):
                self.feeder.stdin.write(f"key{rng.randrange(KEYS)}\t{plan}{self.fed}\n".encode())
                self.fed += 1

    def await_progress(self):
        """Waits until every process has handled a record, so that the next fault interrupts work."""
        self.await_commits(self.groups, INPUT)
        for group in self.groups:
            pids = {process.pid for process in group.running}
            group.wait(lambda: pids <= {event.process for event in group.events()}, "every member works")

    def finish(self):
        self.stopping.set()
        self.feeding.join(TIMEOUT)
        self.feeder.stdin.close()
        assert self.feeder.wait(TIMEOUT) == 0, "the input could not be written"
        self.await_commits(self.groups, INPUT)
        for delay in DELAYS:
            self.await_commits(self.groups[-1:], f"{INPUT}.{RETRYING}.retry-{delay}")
        for group in self.groups:
            for process in list(group.running):
                group.stop(process)

    def read_with_java(self):
        """Returns the dead letters under the names of their groups, and the input under None."""
        count = sum(sum(self.end_offsets(topic).values()) for topic in (INPUT, DEAD_LETTERS))
        fields = ("timestamp", "partition", "offset", "headers", "key")
        options = [f"--formatter-property=print.{field}=true" for field in fields]
        options += ["--include", f"{INPUT}|{DEAD_LETTERS}", "--from-beginning", "--max-messages", count]
        output = run_tool(self.cluster.bootstrap, "console-consumer", *options, java=True).stdout
        records = collections.defaultdict(list)
        for line in output.decode().splitlines():
            *numbers, headers, key, value = line.split("\t")
            timestamp, partition, offset = (int(number.split(":")[1]) for number in numbers)
            pairs = [header.partition(":")[::2] for header in headers.split(",") if ":" in header]
            group = dict(pairs).get(processing_history.ERRORS + "group")
            records[group].append(Record(partition, offset, timestamp, key, value, pairs))
        return records

    def verify(self):
        letters, repeats = self.read_with_java(), 0
        records = letters.pop(None)
        assert len(records) == self.fed, f"Java read {len(records)} of {self.fed} records"
        for group in self.groups:
            events = group.events()
            try:
                processing_history.check_outcomes(records, events, letters[group.name], group.name == RETRYING)
                if group.name == RETRYING:
                    processing_history.check_delays(events, DELAYS)
                else:
                    processing_history.check_order(records, events, letters[group.name])
            except AssertionError as error:
                raise AssertionError(f"{group.name}: {error}") from None
            handled = [processing_history.position(event) for event in events if event.kind == "done"]
            repeats += len(handled) - len(set(handled))
        return f"{self.fed} records for each group, {sum(map(len, letters.values()))} dead letters, {repeats} repeats"


def run_seed(seed, rounds, on_kafka=False, trial_class=Trial):
    """One run on a new cluster. Each round is a list of faults that come together. Returns whether the run passed."""
    kind, begin = KafkaNodes if on_kafka else KlammCluster, time.monotonic()
    title = f"{trial_class.name} on {kind.name}, seed {seed}"
    with formatted_cluster(kind, 3, 2, BROKER_SETTINGS) as cluster:
        try:
            with contextlib.ExitStack() as stack:
                trial = trial_class(cluster.start(), stack, random.Random(seed))
                trial.await_progress()
                for faults in rounds:
                    print(f"{title}: {' and '.join(faults)} after {time.monotonic() - begin:.0f} s", flush=True)
                    for fault in faults:
                        trial.inject(fault)
                    trial.await_progress()
                trial.finish()
                summary = trial.verify()
        except Exception as error:
            kept = ROOT / "build" / trial_class.name / f"{'kafka' if on_kafka else 'klamm'}-{seed}"
            print(f"{title}: FAILED: {type(error).__name__}: {error}\nsee {kept}", flush=True)
            cluster.save_files(kept)
            return False
    print(f"{title}: {summary} ({time.monotonic() - begin:.0f} s)", flush=True)
    return True


def main(trial_class, parser):
    options, led = parser.parse_args(), trial_class.led_topics
    choices = [*([fault] for fault in [*PROCESS_FAULTS, *led]), *itertools.product(led, PROCESS_FAULTS)]

    def passes(seed):
        return run_seed(seed, random.Random(seed).choices(choices, k=options.rounds), options.kafka, trial_class)

    return stress.run_seeds(trial_class.name, options, passes)


if __name__ == "__main__":
    sys.exit(main(Trial, stress.argument_parser(Trial.name, __doc__, runs=6, jobs=2, rounds=12)))
