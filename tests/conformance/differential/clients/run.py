#!/usr/bin/env python3
"""Runs random programs on Kafka's Java clients and on Klamm's, and compares the result of every step."""

import contextlib
import itertools
import pathlib
import socket
import subprocess
import sys
import threading
import time

from calls import STEP_SECONDS, ProgramStuck
from generator import Generator
from group import EXTRA_REBALANCE
from klammtest import KlammCluster, kafka, stress
from klammtest.run import BIN
from share import HIDDEN_BAD_RECORD, ShareRun
from share_generator import ShareGenerator, is_share_seed

NAME = "conformance.differential.clients"
BROKER_SETTINGS = """auto.create.topics.enable=false
auto.leader.rebalance.enable=false
default.replication.factor=2
offsets.topic.replication.factor=2
offsets.topic.num.partitions=2
transaction.state.log.replication.factor=2
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=2
log.retention.ms=-1
broker.session.timeout.ms=60000
group.consumer.min.heartbeat.interval.ms=100
group.consumer.heartbeat.interval.ms=100
group.consumer.assignment.interval.ms=0
share.coordinator.state.topic.replication.factor=2
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=2
group.share.min.heartbeat.interval.ms=100
group.share.heartbeat.interval.ms=100
group.share.assignment.interval.ms=0
group.share.record.lock.duration.ms=60000
"""
# The rows of docs/deviations.md that programs can see: for each kind of step, pairs of Java's word and Klamm's.
MUST_ABORT = [
    ("!KafkaException", "!TransactionAbortableException"),
    ("!KafkaException", "!CommitFailedException"),
    ("!InvalidProducerEpochException", "!TransactionAbortableException"),
]
DEVIATIONS = {
    "send": MUST_ABORT,
    "send_too_large": [("!RecordTooLargeException", "!TransactionAbortableException")],
    "transact": MUST_ABORT,
    "end_transaction": [
        *MUST_ABORT,
        ("!ProducerFencedException", "!TransactionAbortableException"),
        ("!FencedInstanceIdException", "!TransactionAbortableException"),
    ],
}
# Also deviations, but the rest of the program cannot be compared.
JAVA_RACES = [EXTRA_REBALANCE, HIDDEN_BAD_RECORD]
SHRINK_SECONDS = 60


def generate(seed):
    return (ShareGenerator if is_share_seed(seed) else Generator)(seed).program()


def agree(step, java, klamm):
    java, klamm = java.split(), klamm.split()
    if len(java) != len(klamm) or java[0] == "STUCK:":
        return False
    return all(words[0] == words[1] or words in DEVIATIONS.get(step[0], ()) for words in zip(java, klamm))


class Comparison:
    def __init__(self, cluster, java_port, is_verbose):
        self.cluster, self.java_port, self.is_verbose = cluster, java_port, is_verbose
        self.run_numbers, self.ended_early = itertools.count(1), 0

    @contextlib.contextmanager
    def connect_java(self):
        with socket.create_connection(("127.0.0.1", self.java_port)) as connection:
            yield connection

    @contextlib.contextmanager
    def connect_klamm(self):
        ours, theirs = socket.socketpair()
        with theirs, open(self.cluster.home / "klamm-clients.log", "ab") as log:
            process = subprocess.Popen([BIN / "klamm-interpreter"], stdin=theirs, stdout=theirs, stderr=log)
        with ours, process:
            try:
                yield ours
            finally:
                process.kill()

    def results(self, connect, program):
        with connect() as connection, connection.makefile() as replies:
            connection.settimeout(STEP_SECONDS)

            def channel(line):
                try:
                    connection.sendall(f"{line}\n".encode())
                    reply = replies.readline()
                except OSError as error:
                    raise ProgramStuck(f"{line[:200]}: {error}") from error
                if self.is_verbose:
                    print(f"{connect.__name__.removeprefix('connect_')}: {line[:200]} -> {reply.strip()}")
                if not reply:
                    raise ProgramStuck(f"{line[:200]}: the interpreter crashed")
                return reply

            run = ShareRun(self.cluster, channel, f"run{next(self.run_numbers)}_", is_java=connect == self.connect_java)
            return list(run.results(program))

    def difference(self, program):
        """Returns (step, Java's result, Klamm's result) up to the first difference, or None."""
        klamm = self.results(self.connect_klamm, program)
        rows = list(zip(program, self.results(self.connect_java, program), klamm))
        at = next((at for at, row in enumerate(rows) if not agree(*row)), None)
        if at is None:
            return None
        if any(race in rows[at][1] for race in JAVA_RACES):
            self.ended_early += 1
            return None
        return rows[: at + 1]

    def shrink(self, rows):
        """Removes steps for as long as the same step still differs."""
        deadline, size = time.monotonic() + SHRINK_SECONDS, len(rows)
        while size := size // 2:
            end = len(rows) - 1
            while end > 0 and time.monotonic() < deadline:
                start = max(0, end - size)
                shorter = self.difference([step for step, *_ in rows[:start] + rows[end:]])
                if shorter and shorter[-1][0] == rows[-1][0]:
                    rows = shorter
                end = min(start, len(rows) - 1)
        return rows


def report(rows):
    *same, (step, java, klamm) = [(" ".join(map(str, step)), java, klamm) for step, java, klamm in rows]
    lines = [f"  {step}\n      {result}" for step, result, _ in same]
    return "\n".join([*lines, f"  {step}\n      Java:  {java}\n      Klamm: {klamm}"])


@contextlib.contextmanager
def start(options):
    """Starts two brokers and the Java interpreter, and yields a Comparison."""
    kafka.need_java()
    command = kafka.java(pathlib.Path(__file__).with_name("Interpreter.java"), heap="512m")
    with (kafka.SmallKafkaCluster if options.kafka else KlammCluster)(2, BROKER_SETTINGS) as cluster:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        with (
            open(cluster.home / "java-clients.log", "wb") as log,
            subprocess.Popen(command, stderr=log, **pipes) as jvm,
        ):
            cluster.start()
            if not (port := jvm.stdout.readline()):
                sys.exit(f"the Java interpreter did not start:\n{pathlib.Path(log.name).read_text()}")
            yield Comparison(cluster, int(port), options.verbose)


def search(comparison, options):
    """Runs programs until one differs. Returns the number that agree, and the differences by seed."""
    seeds, lock = iter(range(options.seed, options.seed + (options.runs or sys.maxsize))), threading.Lock()
    deadline = time.monotonic() + (float("inf") if options.runs else options.seconds)
    agreed, differences = [], {}

    def work(_):
        while not differences and time.monotonic() < deadline and (seed := next(seeds, None)) is not None:
            rows = comparison.difference(generate(seed))
            with lock:
                if rows:
                    differences[seed] = rows
                    continue
                agreed.append(seed)
                if len(agreed) % 25 == 0:
                    print(f"{NAME}: {len(agreed)} programs agree", flush=True)

    stress.run_all(work, range(options.jobs), options.jobs)
    return len(agreed), differences


def main():
    parser = stress.argument_parser(NAME, __doc__, runs="as many as fit in --seconds", jobs=6)
    parser.add_argument("--seconds", type=stress.positive, default=600, help="time limit without --runs (600)")
    parser.add_argument("--verbose", action="store_true", help="print every call and its result")
    options = parser.parse_args()
    with start(options) as comparison:
        agreed, differences = search(comparison, options)
        print(f"{NAME}: {agreed} programs agree; {comparison.ended_early} ended early at a race in Java")
        if differences:
            seed, rows = min(differences.items())
            print(f"DIFFERENCE in seed {seed}:\n{report(rows)}")
            print(stress.repeat_hint(NAME, seed, options.kafka), "\nshrinking the program", flush=True)
            print(report(comparison.shrink(rows)))
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main())
