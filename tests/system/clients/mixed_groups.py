#!/usr/bin/env python3
"""Runs groups that mix Java, librdkafka, franz-go and Klamm members. These groups share a broker:

  eager        a classic group with range, roundrobin or sticky, by the seed
  cooperative  a classic group with cooperative-sticky
  consumer     a group with group.protocol=consumer (KIP-848)
  upgrade      goes from eager to cooperative in two rolling restarts
  migration    goes from classic to consumer and back, again and again, in rolling restarts

Members join, leave, crash, return, freeze and replace each other. The topic grows, and the broker is killed and
restarted.

Each round performs one or more actions chosen by the seed; the first rounds cover every action once, or two rolling
restarts. After a round, every partition must have an owner and every acknowledged record must be read. A producer sends
throughout. At the end, the members' output is checked against klammtest/invariants.py and the broker's committed
offsets.
"""

import collections
import json
import random
import signal
import sys
import threading
import time

from klammtest import invariants, kafka, stress
from klammtest.broker import KlammBroker, overrides
from klammtest.harness import run_tool
from klammtest.invariants import Partition
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import ROOT, properties_text, wait_until
from klammtest.verifiable import VerifiableClient, clients, committed_offsets, now_ms, start_member

MAKES = ["klamm", "java", "librdkafka", "franz"]
SCENARIOS = ["eager", "cooperative", "consumer", "upgrade", "migration"]
PARTITIONS = 6  # initial count
MOST_PARTITIONS = 9
MAX_MEMBERS = 5  # fewer than the partitions, so that each member gets one
SESSION_MS, HEARTBEAT_MS = 8_000, 1_000  # only a stalled machine loses a live member
REBALANCE_SECONDS = 180  # session expiry and a rebalance take 10 s; the rest allows for slow JVM starts
STARTING = threading.Lock()  # groups start one after another, because each starts a JVM
BROKER_SETTINGS = {
    "group.consumer.session.timeout.ms": SESSION_MS,
    "group.consumer.min.session.timeout.ms": SESSION_MS,
    "group.consumer.heartbeat.interval.ms": HEARTBEAT_MS,
    "group.consumer.min.heartbeat.interval.ms": HEARTBEAT_MS,
}


class Stage(collections.namedtuple("Stage", "protocol assignors with_librdkafka", defaults=[True])):
    """How members are configured between two rolling restarts. The group must select the first assignor."""

    def makes(self):
        """librdkafka has no eager sticky assignor, and refuses a list of eager and cooperative ones."""
        has_librdkafka = self.with_librdkafka and len(self.assignors) == 1 and self.assignors != ["sticky"]
        return [make for make in MAKES if make != "librdkafka" or has_librdkafka]

    def is_eager(self, make):
        """franz-go follows the assignor that the group selects. The others are eager if any of their own is."""
        cooperative = [name == "cooperative-sticky" for name in self.assignors]
        return self.protocol == "classic" and not (any if make == "franz" else all)(cooperative)

    def settings(self):
        common = {"group.protocol": self.protocol, "metadata.max.age.ms": 2000}  # new partitions are seen soon
        if self.protocol == "consumer":
            return common | {"group.remote.assignor": self.assignors[0]}
        timeouts = {"session.timeout.ms": SESSION_MS, "heartbeat.interval.ms": HEARTBEAT_MS}
        return common | timeouts | {"partition.assignment.strategy": ",".join(self.assignors)}


def stages_of(scenario, seed):
    eager = Stage("classic", [["sticky", "range", "roundrobin"][seed % 3]])
    cooperative = Stage("classic", ["cooperative-sticky"])
    consumer = Stage("consumer", [["range", "uniform"][seed % 2]])
    # librdkafka's cooperative leader puts user data in the assignments, so both brokers refuse to convert its group.
    convertible = cooperative._replace(with_librdkafka=False)
    return {
        "eager": [eager],
        "cooperative": [cooperative],
        "consumer": [consumer],
        "upgrade": [eager, Stage("classic", cooperative.assignors + eager.assignors), cooperative],
        "migration": [[eager, convertible][seed // 2 % 2], consumer],
    }[scenario]


def wait_for(condition, what):
    wait_until(condition, what, REBALANCE_SECONDS)


class GroupError(AssertionError):
    """The group misbehaved."""


class MixedGroup:
    """One group over its whole life. Threading: one thread."""

    def __init__(self, broker, broker_lock, scenario, seed, started):
        """`broker_lock` keeps a tool from running while another group restarts the broker."""
        self.broker, self.broker_lock, self.scenario, self.started = broker, broker_lock, scenario, started
        self.rng = random.Random(f"{scenario} {seed}")
        self.partitions = PARTITIONS
        self.topic = scenario
        self.group = scenario
        self.stages, self.rolls = stages_of(scenario, seed), 0
        self.stage = self.stages[0]
        # With KIP-848, a static member keeps its instance id until it leaves or its session expires.
        self.may_replace = all(stage.protocol == "classic" for stage in self.stages)
        self.members, self.consumers, self.producers = [], [], []
        self.done = collections.Counter()
        self.slowest = 0.0
        self.deck = [self.roll] * (2 * len(MAKES))
        if len(self.stages) == 1:
            self.deck = [self.join, self.leave, self.crash, self.crash_and_return, self.restart, self.replace]
            self.deck += [self.freeze, self.grow, self.restart_broker if scenario == "consumer" else self.join_static]
            self.rng.shuffle(self.deck)

    def start(self):
        self.tool("topics", "--create", "--topic", self.topic, "--partitions", PARTITIONS)
        make = "java" if self.scenario == "eager" else "klamm"
        args = [
            "--throughput",
            15,
            "--repeating-keys",
            29,
            "--command-config",
            self.broker.home / "producer.properties",
        ]
        self.producers.append(VerifiableClient(make, "producer", "producer", self.broker.bootstrap, self.topic, *args))
        self.started += self.producers
        for join in self.rng.sample([self.join_static] + [self.join] * (len(MAKES) - 1), len(MAKES)):
            join()
        self.await_stable()
        self.await_stage()

    def tool(self, name, *args):
        with self.broker_lock:
            return run_tool(self.broker.bootstrap, name, *args).stdout.decode()

    def offsets(self):
        with self.broker_lock:
            return committed_offsets(self.broker.bootstrap, self.group)

    # Actions.

    def join(self, static=None, any_make=False):
        """Prefers a make that the group lacks."""
        absent = [make for make in self.stage.makes() if all(member.make != make for member in self.members)]
        make = self.rng.choice(self.stage.makes() if any_make or not absent else absent)
        name = f"{self.group}-{len(self.consumers)}-{make}" + (f"-{static}" if static else "")
        settings = self.stage.settings() | {"group.id": self.group} | ({"group.instance.id": static} if static else {})
        member = start_member(make, name, self.broker, self.topic, settings)
        member.static, member.stage, member.run.eager = static, self.stage, self.stage.is_eager(make)
        for roster in (self.started, self.members, self.consumers):
            roster.append(member)
        return f"join {name}"

    def join_static(self):
        return self.join(static=f"static{len(self.consumers)}")

    def pick(self):
        return self.rng.choice(self.members)

    def leave(self, member=None):
        member = member or self.pick()
        self.members.remove(member)
        # A member that joined in this round may not handle signals yet.
        wait_for(lambda: member.counts["startup_complete"], f"{member.name} has started")
        code = member.stop(number=self.rng.choice([signal.SIGTERM, signal.SIGINT]))
        if code not in (128 + signal.SIGTERM, 128 + signal.SIGINT):
            raise GroupError(f"{member.name} ended with {code}\n{member.log_text()[-2000:]}")
        return f"leave {member.name}"

    def restart(self, member=None):
        """A static member's successor takes over its partitions."""
        member = member or self.pick()
        wait_for(lambda: member.counts["partitions_assigned"], f"{member.name} is a member")
        words = self.leave(member)
        if member.static and not self.may_replace:
            self.outlast_lost_leave()
        return f"{words}, {self.join(static=member.static)}"

    def outlast_lost_leave(self):
        """A member that closes before it has found the restarted broker cannot leave. Waits for its session to end."""
        with self.broker_lock:
            is_recent = now_ms() - self.broker.restarted_ms < SESSION_MS
        if is_recent:
            time.sleep(SESSION_MS / 1000 + 2)

    def roll(self):
        """Restarts one member with the next stage's settings."""
        if all(member.stage == self.stage for member in self.members):
            self.rolls += 1
            self.stage = self.stages[self.rolls % len(self.stages)]
        return self.restart(next(member for member in self.members if member.stage != self.stage))

    def crash(self, member=None):
        member = member or self.pick()
        self.members.remove(member)
        member.kill()
        return f"crash {member.name}"

    def crash_and_return(self):
        """A static member rejoins, as any make, within its session timeout and keeps its partitions."""
        member = self.pick()
        return f"{self.crash(member)}, {self.join(member.static if self.may_replace else None, any_make=True)}"

    def replace(self):
        """Starts a second process with a static member's instance id. The first is fenced and exits."""
        static = [member for member in self.members if member.static]
        if not static:
            return f"{self.crash()}, {self.join_static()}"
        if not self.may_replace:
            return self.restart(self.rng.choice(static))
        member = self.rng.choice(static)
        # Otherwise it might join second.
        wait_for(lambda: member.counts["partitions_assigned"], f"{member.name} is a member")
        self.members.remove(member)
        words = f"replace {member.name}, {self.join(member.static, any_make=True)}"
        member.run.replaced_by = self.members[-1].name
        member.finish(REBALANCE_SECONDS)
        return words

    def freeze(self):
        """Freezes a member past its session timeout. It resumes while other members read its partitions."""
        member = self.pick()
        member.run.frozen.append(now_ms())
        member.process.send_signal(signal.SIGSTOP)
        time.sleep(SESSION_MS / 1000 + 2)
        member.process.send_signal(signal.SIGCONT)
        return f"freeze {member.name}"

    def grow(self):
        """Adds a partition. The group leader sees it in the metadata and reassigns."""
        if self.partitions < MOST_PARTITIONS:
            self.partitions += 1
            self.tool("topics", "--alter", "--topic", self.topic, "--partitions", self.partitions)
        return f"grow to {self.partitions} partitions"

    def restart_broker(self):
        """Kills and restarts the broker, which reloads the group and its offsets from the log."""
        # Apache Kafka can take longer than a session to start. A static librdkafka member then fails on its own id.
        is_slow = isinstance(self.broker, SmallKafkaCluster)
        fragile = [member for member in self.members if is_slow and member.static and member.make == "librdkafka"]
        for member in fragile:
            self.leave(member)
        with self.broker_lock:
            self.broker.restart(pause=self.rng.choice([0, 0, 1, 3]))
            self.broker.restarted_ms = now_ms()
        for _ in fragile:
            self.join()
        return "kill and start the broker"

    def actions(self):
        if self.deck:
            return [self.deck.pop()]
        if self.scenario == "migration" and self.rng.random() < 0.5:
            return [self.roll]
        few, many = len(self.members) <= 2, len(self.members) >= MAX_MEMBERS
        choice = [self.crash_and_return, self.restart, self.replace, self.freeze] * 2
        choice += [self.join, self.join, self.join_static] * (not many)
        choice += [self.leave, self.leave, self.crash] * (not few)
        choice += [self.restart_broker] * (self.scenario == "consumer")  # the other groups share that broker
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

    def await_stable(self, seconds=REBALANCE_SECONDS):
        """Waits until each partition has one owner, each member owns a partition, and all records acknowledged so far
        are read.
        """
        begin, wanted = time.monotonic(), None
        while True:
            for client in [*self.members, *self.producers]:
                if not client.alive:
                    self.on_exit(client)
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
                shares = {member.name: sorted(numbers) for member, numbers in zip(self.members, held)}
                raise GroupError(
                    f"not settled within {seconds} s: {shares}, "
                    f"acknowledged {wanted}, read {self.reached(self.consumers)}"
                )
            time.sleep(0.02)
        took = time.monotonic() - begin
        self.slowest = max(self.slowest, took)
        return took

    def on_exit(self, client):
        """Restarts a member of another make that has not survived the end of its session.

        A static librdkafka member can fence itself (librdkafka#3437). Java's KIP-848 consumer throws from poll() if it
        was about to fetch its committed offsets.
        """
        log = client.log_text()
        is_fenced = client.make == "librdkafka" and "|SESSTMOUT|" in log and "Static consumer fenced" in log
        is_unknown = client.make == "java" and "UnknownMemberIdException" in log and client.stage.protocol == "consumer"
        # Our broker has no excuse for forgetting a member that was never frozen.
        if not (is_fenced or (is_unknown and (client.run.frozen or isinstance(self.broker, SmallKafkaCluster)))):
            raise GroupError(f"{client.name} ended by itself with {client.process.returncode}\n{log[-3000:]}")
        client.finish()
        self.members.remove(client)
        self.join(static=client.static)

    def await_stage(self):
        """Unless a rolling restart is under way, waits until the broker reports the stage's protocol and assignor."""

        def is_reported():
            state = self.tool("consumer-groups", "--describe", "--state", "--group", self.group)
            listed = self.tool("consumer-groups", "--list", "--type", self.stage.protocol)
            return self.stage.assignors[0] in state.split() and self.group in listed.split()

        if all(member.stage == self.stage for member in self.members):
            wait_for(is_reported, f"the group has reached {self.stage}")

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
        ends = self.offsets()[1]
        wait_for(
            lambda: all(self.reached(self.consumers).get(partition, -1) == end - 1 for partition, end in ends.items()),
            f"the end {ends} is read",
        )
        for member in self.members:
            member.stop()
        committed = self.offsets()[0]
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
        # The members do not repeat a commit that a rebalance has failed.
        failed = {
            (entry["partition"], entry["offset"])
            for consumer in self.consumers
            for event in consumer.run.events
            if event["name"] == "offsets_committed" and not event["success"]
            for entry in event["offsets"]
        }
        if {(partition, end) for partition, end in ends.items() if end > 0} - set(committed.items()) - failed:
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


def run_rounds(group, rounds, report):
    """Runs the rounds and returns a summary line. Raises AssertionError on failure."""
    begin = time.monotonic()
    with STARTING:
        group.start()
    for number in range(1, rounds + 1):
        words = group.one_round()
        took = group.await_stable()
        report(f"round {number}/{rounds}: {words}; {len(group.members)} members, settled in {took:.1f} s")
        group.await_stage()
    if found := group.finish():
        raise GroupError(f"{len(found)} violations:\n" + "\n".join(map(str, found[:20])))
    makes = collections.Counter(consumer.make for consumer in group.consumers)
    actions = ", ".join(f"{count} {name.replace('_', ' ')}" for name, count in sorted(group.done.items()))
    return (
        f"{rounds} rounds ({actions}), members {dict(makes)}, {group.records} records, each read, one owner each; "
        f"slowest settling {group.slowest:.1f} s; {time.monotonic() - begin:.0f} s in all"
    )


def run_scenario(broker, broker_lock, scenario, seed, rounds):
    """Returns whether it passed."""

    def report(line):
        print(f"{scenario} on {broker.name}, seed {seed}: {line}\n", end="", flush=True)

    with clients() as started:
        try:
            report(f"passed: {run_rounds(MixedGroup(broker, broker_lock, scenario, seed, started), rounds, report)}")
        except AssertionError as error:
            folder = ROOT / "build" / "groups" / f"{type(broker).__name__}-{scenario}-{seed}"
            keep_evidence(folder, broker, started)
            hint = stress.repeat_hint(
                "system.clients.mixed_groups", seed, isinstance(broker, SmallKafkaCluster), "--rounds", rounds
            )
            report(f"FAILED: {error}\nall lines and logs are in {folder}\n{hint}")
            return False
    return True


def run_seed(seed, rounds, on_kafka, scenarios=SCENARIOS):
    """Runs the scenarios at the same time on a new broker. Returns whether all passed."""
    lines = properties_text(BROKER_SETTINGS)
    with SmallKafkaCluster(1, lines) if on_kafka else KlammBroker(*overrides(BROKER_SETTINGS)) as broker:
        broker.start()
        broker.restarted_ms = 0
        (broker.home / "producer.properties").write_text("metadata.max.age.ms=2000\n")
        lock = threading.Lock()
        return all(
            stress.run_all(
                lambda scenario: run_scenario(broker, lock, scenario, seed, rounds), scenarios, len(scenarios)
            )
        )


def main():
    parser = stress.argument_parser("system.clients.mixed_groups", __doc__, runs=1, jobs=1, rounds=50)
    parser.add_argument("--only", action="append", choices=SCENARIOS, help="run only this group; may be repeated")
    options = parser.parse_args()
    kafka.jars()  # before several runs would fetch them at once

    def run(seed):
        return run_seed(seed, options.rounds, options.kafka, options.only or SCENARIOS)

    return int(not all(stress.run_all(run, stress.seeds(options), options.jobs)))


if __name__ == "__main__":
    sys.exit(main())
