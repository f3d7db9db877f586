#!/usr/bin/env python3
"""Runs Java and Klamm members in one classic group.

Members join, leave, crash, return, freeze and replace each other. The topic grows, and the broker is killed and
restarted.

Each round performs one or more actions chosen by the seed; the first rounds cover every action once. After a round,
every partition must have an owner and every acknowledged record must be read. A Java and a Klamm producer send
throughout. At the end, the members' output is checked against klammtest/invariants.py and the broker's committed
offsets.
"""
import collections
import json
import random
import signal
import sys
import tempfile
import time

from klammtest import invariants, kafka, stress
from klammtest.broker import KlammBroker
from klammtest.invariants import Partition
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import ROOT, klamm
from klammtest.verifiable import MAKES, VerifiableClient, clients, committed_offsets, now_ms

PARTITIONS = 6  # initial count
MOST_PARTITIONS = 9
MAX_MEMBERS = 5  # fewer than the partitions, so the range assignor gives each member one
STATIC_NAMES = ["static-a", "static-b"]
SESSION_MS = 8_000  # heartbeats are sent every second, so only a stalled machine loses a live member
SETTLE_SECONDS = 180  # session expiry and a rebalance take 10 s; the rest allows for slow JVM starts
RANGE = "org.apache.kafka.clients.consumer.RangeAssignor"
KAFKAS_DEFAULT = RANGE + ",org.apache.kafka.clients.consumer.CooperativeStickyAssignor"


class GroupError(AssertionError):
    """The group misbehaved."""


class MixedGroup:
    """One group over its whole life. Threading: one thread."""

    def __init__(self, broker, seed, started, options):
        self.broker, self.bootstrap, self.started = broker, broker.bootstrap, started
        self.options = ["--command-config", options]
        self.rng = random.Random(seed)
        self.partitions = PARTITIONS
        self.topic = self.group = f"mixed-{seed}"
        self.members, self.consumers, self.producers = [], [], []
        self.done = collections.Counter()
        self.slowest = 0.0
        self.deck = [
            self.join,
            self.join_static,
            self.leave,
            self.crash,
            self.crash_and_return,
            self.replace,
            self.freeze,
            self.grow,
            self.restart_broker,
        ]
        self.rng.shuffle(self.deck)
        klamm(
            "topics",
            "--bootstrap-server",
            self.bootstrap,
            "--create",
            "--topic",
            self.topic,
            "--partitions",
            PARTITIONS,
        )
        for make in MAKES:
            prefix = 1 + len(self.producers)
            self.producers.append(
                self.start(
                    make,
                    "producer",
                    f"{make}-producer",
                    "--throughput",
                    40,
                    "--repeating-keys",
                    29,
                    "--value-prefix",
                    prefix,
                )
            )
        for make in MAKES:
            self.join(make)
        self.settle()

    def start(self, make, role, name, *args):
        client = VerifiableClient(make, role, name, self.bootstrap, self.topic, *args, *self.options)
        self.started.append(client)
        return client

    # Actions.

    def join(self, make=None, static=None):
        make = make or self.rng.choice(MAKES)
        name = f"m{len(self.consumers)}-{make}" + (f"-{static}" if static else "")
        args = [
            "--group-id",
            self.group,
            "--session-timeout",
            SESSION_MS,
            "--verbose",
            "--assignment-strategy",
            self.rng.choice([RANGE, KAFKAS_DEFAULT]),
        ]
        member = self.start(make, "consumer", name, *args, *(["--group-instance-id", static] if static else []))
        member.static = static
        self.members.append(member)
        self.consumers.append(member)
        return f"join {name}"

    def join_static(self):
        free = [name for name in STATIC_NAMES if name not in [member.static for member in self.members]]
        return self.join(static=self.rng.choice(free)) if free else self.join()

    def pick(self):
        member = self.rng.choice(self.members)
        self.members.remove(member)
        return member

    def leave(self):
        member = self.pick()
        # A member that joined in this round may not handle signals yet.
        self.wait_for(lambda: member.counts["startup_complete"], f"{member.name} has started")
        code = member.stop(number=self.rng.choice([signal.SIGTERM, signal.SIGINT]))
        if code not in (128 + signal.SIGTERM, 128 + signal.SIGINT):
            raise GroupError(f"{member.name} ended with {code}\n{member.log_text()[-2000:]}")
        return f"leave {member.name}"

    def crash(self):
        member = self.pick()
        member.kill()
        return f"crash {member.name}"

    def crash_and_return(self, static=None):
        """A static member rejoins (as Java or Klamm) within its session timeout and keeps its partitions."""
        member = self.pick()
        member.kill()
        return f"crash {member.name}, {self.join(static=member.static or static)}"

    def replace(self):
        """Starts a second process with a static member's instance id. The first is fenced and exits."""
        static = [member for member in self.members if member.static]
        if not static:
            return self.crash_and_return(static=STATIC_NAMES[0])
        member = self.rng.choice(static)
        self.wait_for(
            lambda: member.counts["partitions_assigned"], f"{member.name} is a member"
        )  # otherwise it might join second
        self.members.remove(member)
        words = f"replace {member.name}, {self.join(static=member.static)}"
        member.run.replaced_by = self.members[-1].name
        member.finish(SETTLE_SECONDS)
        return words

    def freeze(self):
        """Freezes a member past its session timeout. It resumes while other members read its partitions."""
        member = self.rng.choice(self.members)
        member.run.frozen.append(now_ms())
        member.process.send_signal(signal.SIGSTOP)
        time.sleep(SESSION_MS / 1000 + 2)
        member.process.send_signal(signal.SIGCONT)
        return f"freeze {member.name}"

    def grow(self):
        """Adds a partition. The group leader sees it in the metadata and reassigns."""
        if self.partitions < MOST_PARTITIONS:
            self.partitions += 1
            klamm(
                "topics",
                "--bootstrap-server",
                self.bootstrap,
                "--alter",
                "--topic",
                self.topic,
                "--partitions",
                self.partitions,
            )
        return f"grow to {self.partitions} partitions"

    def restart_broker(self):
        """Kills and restarts the broker, which reloads the group and its offsets from the log."""
        self.broker.restart(pause=self.rng.choice([0, 0, 1, 3]))
        return "kill and start the broker"

    def actions(self):
        if self.deck:
            return [self.deck.pop()]
        few, many = len(self.members) <= 2, len(self.members) >= MAX_MEMBERS
        choice = [self.join, self.join, self.join_static] * (not many) + [self.leave, self.leave, self.crash] * (
            not few
        )
        choice += [self.crash_and_return, self.replace, self.freeze] * 2 + [self.restart_broker]
        choice += [self.grow] * (self.partitions < MOST_PARTITIONS)
        return self.rng.choices(choice, k=self.rng.choice([1, 1, 1, 2, 3]))

    def one_round(self):
        """Runs one round and returns its description."""
        words = []
        for action in self.actions():
            if action in (self.leave, self.crash) and len(self.members) <= 1:
                action = self.join
            if action in (self.join, self.join_static) and len(self.members) >= MAX_MEMBERS:
                action = self.crash
            self.done[action.__name__] += 1
            words.append(action())
        return ", ".join(words)

    # Checks.

    def settle(self, seconds=SETTLE_SECONDS):
        """Waits until each partition has one owner, each member owns a partition, and all records acknowledged so far
        are read.
        """
        begin, wanted = time.monotonic(), None
        while True:
            for client in [*self.members, *self.producers]:
                if not client.alive:
                    raise GroupError(f"{client.name} ended by itself\n{client.log_text()[-3000:]}")
            held = [member.held for member in self.members]  # all alive, see above
            owned = all(held) and sorted(number for numbers in held for number in numbers) == list(
                range(self.partitions)
            )
            if owned:
                wanted = wanted or self.reached(self.producers)
                read = self.reached(self.consumers)
                if all(read.get(partition, -1) >= offset for partition, offset in wanted.items()):
                    break
            if time.monotonic() - begin > seconds:
                raise GroupError(
                    f"not settled within {seconds} s: "
                    f"{ {member.name: sorted(numbers) for member, numbers in zip(self.members, held)} }, "
                    f"acknowledged {wanted}, read {self.reached(self.consumers)}"
                )
            time.sleep(0.02)
        took = time.monotonic() - begin
        self.slowest = max(self.slowest, took)
        return took

    @staticmethod
    def wait_for(condition, what, seconds=SETTLE_SECONDS):
        begin = time.monotonic()
        while not condition():
            if time.monotonic() - begin > seconds:
                raise GroupError(f"not within {seconds} s: {what}")
            time.sleep(0.02)

    @staticmethod
    def reached(some):
        """Returns the highest offset that these clients reported for each partition."""
        highest = {}
        for client in some:
            for partition, offset in dict(client.reached).items():
                highest[partition] = max(highest.get(partition, -1), offset)
        return highest

    def finish(self):
        """Stops all clients and returns the invariant violations."""
        for producer in self.producers:
            producer.stop()
        producers, self.producers = self.producers, []
        ends = committed_offsets(self.bootstrap, self.group)[1]
        self.wait_for(
            lambda: all(self.reached(self.consumers).get(partition, -1) == end - 1 for partition, end in ends.items()),
            f"the end {ends} is read",
        )
        for member in self.members:
            member.stop()
        committed = committed_offsets(self.bootstrap, self.group)[0]
        found = [
            f"{client.name} wrote no JSON: {client.bad_lines[:2]}"
            for client in self.consumers + producers
            if client.bad_lines
        ]
        found += [sentence for producer in producers for sentence in invariants.check_producer(producer.run)]

        def named(offsets):
            return {Partition(self.topic, number): offset for number, offset in offsets.items()}

        found += invariants.check_group([consumer.run for consumer in self.consumers], committed=named(committed))
        found += invariants.check_topic(
            [producer.run for producer in producers], [consumer.run for consumer in self.consumers], named(ends)
        )
        if committed != ends:
            found.append(f"everything was read, but the committed offsets are {committed}, not {ends}")
        self.records = sum(ends.values())
        return found


def keep_evidence(folder, broker, started):
    """Saves the output and logs of all processes for debugging."""
    folder.mkdir(parents=True, exist_ok=True)
    for client in started:
        (folder / f"{client.name}.jsonl").write_text(
            "".join(json.dumps(event) + "\n" for event in list(client.run.events))
        )
        (folder / f"{client.name}.log").write_text(client.log_text())
    (folder / "broker.log").write_text(broker.log_text())


def run_rounds(broker, rounds, seed, report):
    """Runs the rounds and returns a summary line. Raises AssertionError on failure."""
    begin = time.monotonic()
    with tempfile.NamedTemporaryFile("w", suffix=".properties") as options, clients() as started:
        options.write(
            "metadata.max.age.ms=2000\nheartbeat.interval.ms=1000\n"
        )  # new partitions and rebalances are seen soon
        options.flush()
        try:
            group = MixedGroup(broker, seed, started, options.name)
            for number in range(1, rounds + 1):
                words = group.one_round()
                took = group.settle()
                report(f"round {number}/{rounds}: {words}; {len(group.members)} members, settled in {took:.1f} s")
            found = group.finish()
            if found:
                raise GroupError(f"{len(found)} violations:\n" + "\n".join(map(str, found[:20])))
        except AssertionError as error:
            folder = ROOT / "build" / "groups" / f"{type(broker).__name__}-{seed}"
            keep_evidence(folder, broker, started)
            raise GroupError(f"{error}\nall lines and logs are in {folder}") from None
        makes = collections.Counter(consumer.make for consumer in group.consumers)
    actions = ", ".join(f"{count} {name.replace('_', ' ')}" for name, count in sorted(group.done.items()))
    return (
        f"{rounds} rounds ({actions}), {makes['java']} Java and {makes['klamm']} Klamm members, "
        f"{group.records} records, "
        f"each read, one owner each; slowest settling {group.slowest:.1f} s; {time.monotonic() - begin:.0f} s in all"
    )


def run_seed(seed, rounds, on_kafka):
    """One run on a new broker. Returns whether it passed."""
    with (SmallKafkaCluster() if on_kafka else KlammBroker()).start() as broker:

        def report(line):
            print(f"groups on {broker.name}, seed {seed}: {line}", flush=True)

        try:
            report(f"passed: {run_rounds(broker, rounds, seed, report)}")
        except AssertionError as error:
            report(f"FAILED: {error}\n{stress.repeat_hint('groups', seed, on_kafka, '--rounds', rounds)}")
            return False
    return True


def main():
    parser = stress.argument_parser("groups", __doc__, runs=1, jobs=1)
    parser.add_argument(
        "--rounds", type=stress.positive, default=50, metavar="N", help="rounds in each run (%(default)s)"
    )
    options = parser.parse_args()
    kafka.jars()  # before several runs would fetch them at once
    seeds = range(options.seed, options.seed + options.runs)
    return int(not all(stress.run_all(lambda seed: run_seed(seed, options.rounds, options.kafka), seeds, options.jobs)))


if __name__ == "__main__":
    sys.exit(main())
