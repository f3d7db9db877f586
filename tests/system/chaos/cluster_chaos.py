#!/usr/bin/env python3
"""Runs three nodes under load while a seeded schedule kills them, freezes them, cuts their links and fills their disks.

A schedule is a series of rounds. In each, up to three overlapping faults hit different nodes. After a round every
partition must get new records. After the last one all replicas must be in sync and equal, and the clients' history must
have no anomaly. The seed fixes the schedule and the clients' settings, but not the timing of the processes.
"""

import argparse
import collections
import json
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from klammtest import kafka, stress
from klammtest.broker import KlammCluster
from klammtest.kafka import KafkaCluster
from klammtest.load import Load
from klammtest.run import sandbox, wait_until
from klammtest.wire import ProtocolError

from machines import Machines

# The timeouts are short so that some faults end before they expire, and others after.
SETTINGS = """min.insync.replicas=2
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=3000
replica.lag.time.max.ms=2500
leader.imbalance.check.interval.seconds=5
offsets.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
log.roll.ms=10000
"""
NAME = "system.chaos.cluster_chaos"
KINDS = ("kill", "freeze", "cut", "isolate", "fill")
PAUSE = 1.5  # seconds between two rounds, recovery included
RUN_LIMIT = 1800

Event = collections.namedtuple("Event", "at kind node begins")


def compacts(seed):
    """The other seeds run without the cleaner, so that all bytes of their internal topics can be compared."""
    return seed % 2 == 0


def schedule(seed, seconds):
    """Returns rounds of events. Times count from the start of the round. No kind of fault repeats until all
    kinds have occurred."""
    rng, rounds, deck = random.Random(seed), [], []
    while seconds > PAUSE:
        events = []
        for position, node in enumerate(rng.sample((1, 2, 3), rng.choice((1, 1, 2, 2, 3)))):
            deck = deck or rng.sample(KINDS, len(KINDS))
            kind, begin = deck.pop(), rng.uniform(0, 3) if position else 0
            end = begin + (rng.uniform(0, 2) if kind == "kill" else rng.uniform(1, 6))
            events += [Event(begin, kind, node, True), Event(end, kind, node, False)]
        rounds.append(sorted(events))
        seconds -= rounds[-1][-1].at + PAUSE
    return rounds


class KlammMachines(Machines, KlammCluster):
    recovery_timeout = 60


class KafkaMachines(Machines, KafkaCluster):
    recovery_timeout = 180

    def command(self, node):
        """Uses light JIT compilation, since each JVM lives only seconds. Each node gets its own session, so that
        busy nodes cannot starve a starting one."""
        return ["setsid", "env", "JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1", *super().command(node)]


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))


class ScheduleRunner:
    """Plays one schedule. Each kind of fault is a method that begins or ends it."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.counts = collections.Counter(dict.fromkeys(KINDS, 0))

    def kill(self, node, begins):
        (self.cluster.kill if begins else self.cluster.launch)(node)

    def freeze(self, node, begins):
        self.cluster.signal(node, signal.SIGSTOP if begins else signal.SIGCONT)

    def cut(self, node, begins):
        self.cluster.drop_packets(node, node % 3 + 1, begins)

    def isolate(self, node, begins):
        for other in set(self.cluster.nodes) - {node}:
            self.cluster.drop_packets(node, other, begins)

    def fill(self, node, begins):
        (self.cluster.fill_disk if begins else self.cluster.free_disk)(node)
        if not begins and isinstance(self.cluster, KafkaCluster):  # Kafka never reuses a failed directory
            self.restart_after_full_disk(node)

    def restart_after_full_disk(self, node):
        self.cluster.kill(node)
        self.cluster.launch(node)
        self.counts["restarts after a full disk"] += 1

    def supervise(self):
        """Restarts a node that exited because it had no space for its metadata. Any other exit fails the run."""
        for node, process in self.cluster.processes.items():
            if process.poll() is None:
                continue
            if (
                process.returncode != 1
                or b"No space left" not in self.cluster.log_file(node).read_bytes().splitlines()[-1]
            ):
                raise AssertionError(f"node {node} exited with {process.returncode}\n{self.cluster.log_tails()}")
            self.restart_after_full_disk(node)

    def all_serve(self):
        self.supervise()
        try:
            for node in self.cluster.nodes:
                with self.cluster.connect(node, 1) as wire:
                    if node not in wire.metadata()[0]:
                        return False
        except (OSError, ProtocolError):
            return False
        return True

    def play_round(self, events, load):
        begin = time.monotonic()
        for event in events:
            sleep_until(begin + event.at)
            print(
                time.strftime("%T", time.gmtime()),
                event.kind,
                event.node,
                "begins" if event.begins else "ends",
                file=sys.stderr,
            )
            getattr(self, event.kind)(event.node, event.begins)
            self.counts[event.kind] += event.begins
        load.await_progress(self.cluster.recovery_timeout, self.supervise)
        sleep_until(begin + events[-1].at + PAUSE)
        wait_until(self.all_serve, "all nodes serve clients", self.cluster.recovery_timeout, self.cluster.log_tails)

    def play(self, seed, seconds, mutant):
        with Load(self.cluster.start(), seed, mutant=mutant) as load:
            load.await_progress(self.cluster.recovery_timeout)
            for events in schedule(seed, seconds):
                self.play_round(events, load)
            self.cluster.await_in_sync(self.cluster.recovery_timeout)
            try:
                load.finish()
            finally:
                self.counts.update(load.counts)
        self.cluster.await_equal_replicas(self.cluster.recovery_timeout, compacted=compacts(seed))
        self.supervise()


def run_inside(options):
    """Plays one seed inside its sandbox and prints the counts.

    The disks vanish with the sandbox, so they are copied out on failure.
    """
    tempfile.tempdir = options.inside
    settings = SETTINGS + ("" if compacts(options.seed) else "log.cleaner.threads=0\n")
    cluster = (KafkaMachines if options.kafka else KlammMachines)(3, settings + "\n".join(options.broker))
    player = ScheduleRunner(cluster)
    try:
        player.play(options.seed, options.seconds, options.mutants)
    except Exception:
        for node in cluster.processes:
            cluster.kill(node)
            subprocess.run(["cp", "-r", cluster.data(node), cluster.home / f"data{node}"], check=False)
        raise
    finally:
        print(json.dumps(player.counts))


def describe(counts):
    return ", ".join(f"{count} {name}" for name, count in counts.items())


def run_seed(prefix, seed, options):
    """Returns whether the run passed, and its counts."""
    folder, begin = pathlib.Path(tempfile.mkdtemp(prefix=f"klamm-chaos-{seed}-")), time.monotonic()
    done = subprocess.run(
        [
            "timeout",
            "--foreground",
            "--verbose",
            "--signal=KILL",
            str(RUN_LIMIT + options.seconds),
            *prefix,
            sys.executable,
            "-B",
            *sys.argv,
            "--seed",
            str(seed),
            "--inside",
            folder,
        ],
        capture_output=True,
        text=True,
    )
    counts, passed = json.loads(done.stdout or "{}"), done.returncode == 0
    settings = [f"--broker={setting}" for setting in options.broker]
    hint = stress.repeat_hint(
        NAME, seed, options.kafka, "--seconds", options.seconds, *settings, *["--mutants"] * options.mutants
    )
    result = "good" if passed else f"BAD\n{done.stderr}data and logs: {folder}\n{hint}"
    print(f"seed {seed}: {describe(counts)}; {time.monotonic() - begin:.0f} s: {result}", flush=True)
    if passed:
        shutil.rmtree(folder)
    return passed, counts


def main():
    parser = stress.argument_parser(NAME, __doc__, runs=4, jobs="4; 1 with --kafka")
    parser.add_argument(
        "--seconds", type=int, default=60, help="length of a schedule (%(default)s); slow recoveries add to it"
    )
    parser.add_argument(
        "--mutants",
        action="store_true",
        help="test this test: produce with acks=1, and succeed only if records are lost",
    )
    parser.add_argument("--broker", action="append", default=[], metavar="KEY=VALUE", help="a setting for all brokers")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.inside:
        return run_inside(options)
    if options.kafka:
        kafka.jars()
    prefix, total, failed = sandbox(), collections.Counter(), []
    seeds = stress.seeds(options)
    jobs = options.jobs or (1 if options.kafka else 4)
    for seed, (passed, counts) in zip(seeds, stress.run_all(lambda seed: run_seed(prefix, seed, options), seeds, jobs)):
        total.update(counts)
        failed += [] if passed else [seed]
    print(f"{NAME}: {options.runs} runs from seed {options.seed}: {describe(total)}; failed seeds: {failed or 'none'}")
    succeeded = total["lost"] > 0 if options.mutants else not failed
    return 0 if succeeded else 1


if __name__ == "__main__":
    sys.exit(main())
