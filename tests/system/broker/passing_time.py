"""Runs the scenarios of `advance` and `expire-members` on Apache Kafka, with short settings and real waiting.

system.broker.time runs the same scenarios, with the same expectations, on Klamm with long settings and those commands.
"""

import argparse
import contextlib
import re
import signal
import time

from klammtest.kafka import SmallKafkaCluster
from klammtest.run import properties_text, wait_for_value
from klammtest.transactional import Peer
from klammtest.wire import Wire

CLIENTS = {"java": "table", "librdkafka": "confluent-table"}
# One tick as a share of a stage's `limit`. What expires after the limit survives one tick, but not two.
TICK = 0.6


def broker_settings(limit, session):
    return {
        "offsets.retention.minutes": limit // 60_000,
        "producer.id.expiration.ms": limit,
        "transactional.id.expiration.ms": limit,
        "transaction.max.timeout.ms": limit,
        "group.consumer.heartbeat.interval.ms": 500,
        **{f"group.consumer.{bound}session.timeout.ms": session for bound in ("", "min.", "max.")},
    }


class Scenario:
    """Has one name for its topic, producer and group. Each `yield` in a scenario lets one tick pass."""

    def __init__(self, stage, client, peer, name):
        self.stage, self.limit, self.client, self.peer, self.name = stage, stage.limit, client, peer, f"{client}-{name}"

    def create(self, configs=(), *producer_settings, partitions=1):
        with Wire(self.stage.bootstrap) as wire:
            wire.create_topics([self.name], partitions, {"retention.ms": -1, **dict(configs)}.items())
        self.run("open", *producer_settings)

    def create_compacted(self, configs):
        """By default, the first record of each tick rolls the segment, and any rolled segment starts a pass."""
        eager = {"cleanup.policy": "compact", "segment.ms": self.limit // 4, "min.cleanable.dirty.ratio": 0.001}
        self.create(eager | configs)

    def create_transactional(self, **options):
        self.create({}, f"transactional.id={self.name}", f"transaction.timeout.ms={self.limit}", **options)

    def run(self, verb, *words):
        return self.peer.run(" ".join([verb, self.name, *words]))

    def send(self, pairs):
        self.run("send", self.name, pairs)

    def expect(self, seen, expected):
        print(f"{self.name}: {seen}", flush=True)
        assert seen == expected, f"{self.name}: expected {expected}, got {seen}"

    def expect_records(self, pairs, position):
        end, *records = self.run("read", "read_committed")
        self.expect((" ".join(word.split(",")[-1] for word in records), int(end)), (pairs, position))

    def expect_error(self, command, **errors):
        response = self.peer.request(command)
        names = re.findall(r"code=(\w+)|(\w+)Exception", response)
        self.expect("".join(names[-1]) if names else response, errors[self.client])

    def call(self, api, **values):
        """Reads what librdkafka has no call for."""
        with Wire(self.stage.bootstrap) as wire:
            return wire.call(api, 0, **values)


def retention(s):
    s.create({"retention.ms": s.limit, "segment.ms": s.limit // 4})
    s.send("a=1")
    yield
    s.send("b=1")
    s.expect_records("a=1 b=1", 2)
    yield
    s.expect_records("b=1", 2)
    yield
    s.expect_records("", 2)


def segment_roll(s):
    s.create_compacted({"segment.ms": s.limit})
    s.send("a=1 a=2")
    yield
    s.send("a=3")
    yield
    s.expect_records("a=1 a=2 a=3", 3)
    s.send("a=4")
    yield
    s.expect_records("a=3 a=4", 4)


def min_compaction_lag(s, configs=None):
    s.create_compacted(configs or {"min.compaction.lag.ms": s.limit * 3 // 2})
    s.send("a=1 a=2")
    yield
    s.send("b=1")
    yield
    s.expect_records("a=1 a=2 b=1", 3)
    yield
    s.expect_records("a=2 b=1", 3)


def max_compaction_lag(s):
    return min_compaction_lag(s, {"max.compaction.lag.ms": s.limit * 3 // 2, "min.cleanable.dirty.ratio": 1})


def tombstone(s):
    s.create_compacted({"delete.retention.ms": s.limit})
    s.send("a=1 a")
    yield
    s.send("b=1")  # this pass sets the delete horizon
    yield
    s.send("c=1")  # this one comes too early
    yield
    s.expect_records("a b=1 c=1", 4)
    s.send("d=1")
    yield
    s.expect_records("b=1 c=1 d=1", 5)


def producer_id(s):
    s.create({}, "enable.idempotence=true")
    s.send("a=1")
    for producers in (1, 0):
        yield
        response = s.call("DescribeProducers", topics=[dict(name=s.name, partitionIndexes=[0])])
        s.expect(len(response["topics"][0]["partitions"][0]["activeProducers"]), producers)
    s.send("b=1")
    s.expect_records("a=1 b=1", 2)


def committed_offset(s):
    s.create()
    s.run("offset", s.name, "7")
    for offset in ("7", "-1"):
        yield
        s.expect(s.run("committed", s.name), [offset])


def open_transaction(s):
    s.create_transactional()
    s.run("begin")
    s.send("a=1")
    s.peer.run("open plain", f"send plain {s.name} b=1")
    yield
    s.expect_records("", 0)
    yield
    s.expect_records("b=1", 3)
    s.expect_error(f"commit {s.name}", java="InvalidTxnState", librdkafka="_FENCED")


def transactional_id(s):
    s.create_transactional()
    for error in (0, 105):  # TRANSACTIONAL_ID_NOT_FOUND
        yield
        s.expect(s.call("DescribeTransactions", transactionalIds=[s.name])["transactionStates"][0]["errorCode"], error)
    s.run("begin")
    s.expect_error(f"send {s.name} {s.name} a=1", java="InvalidPidMapping", librdkafka="_PURGE_QUEUE")


SCENARIOS = [retention, segment_roll, min_compaction_lag, max_compaction_lag, tombstone]
SCENARIOS += [producer_id, committed_offset, open_transaction, transactional_id]
# The errors for the offsets of an expired member, once its consumer has joined again.
ZOMBIE_ERRORS = {
    "classic": dict(java="CommitFailed", librdkafka="UNKNOWN_MEMBER_ID"),
    "classic-static": dict(java="FencedInstanceId", librdkafka="FENCED_INSTANCE_ID"),
    "consumer": dict(java="CommitFailed", librdkafka="ILLEGAL_GENERATION"),
    "consumer-static": dict(java="CommitFailed", librdkafka="ILLEGAL_GENERATION"),
}


def check_members(stage, client, victim, survivor):
    """In each kind of group, one of two members freezes, loses its partition, and returns."""
    groups = {kind: Scenario(stage, client, victim, kind) for kind in ZOMBIE_ERRORS}

    def await_partitions(count, *peers):
        wait_for_value(lambda: {peer.run(f"poll {s.name}")[0] for s in groups.values() for peer in peers}, {count}, 60)

    for kind, s in groups.items():
        s.create_transactional(partitions=2)
        classic = f"session.timeout.ms={stage.session} heartbeat.interval.ms=200"
        protocol = classic if "classic" in kind else "group.protocol=consumer"
        for name, peer in dict(victim=victim, survivor=survivor).items():
            static = f" group.instance.id={name}" * ("static" in kind)
            peer.run(f"join {s.name} {s.name} client.id={name} {protocol}{static}")
    await_partitions("1", victim, survivor)
    victim.run(*(f"remember {s.name}" for s in groups.values()))
    victim.process.send_signal(signal.SIGSTOP)
    for s in groups.values():
        stage.expire(s.name, "victim")
    await_partitions("2", survivor)
    victim.process.send_signal(signal.SIGCONT)
    await_partitions("1", victim, survivor)
    for kind, s in groups.items():
        s.run("begin")
        s.expect_error(f"offset {s.name} {s.name} 1 {s.name}", **ZOMBIE_ERRORS[kind])


def check_all(stage):
    """Runs the scenarios side by side, so that they share their ticks."""
    with contextlib.ExitStack() as stack:

        def start(client):
            return stack.enter_context(contextlib.closing(Peer(CLIENTS[client], stage.bootstrap)))

        running = []
        for client in CLIENTS:
            victim, peer = start(client), start(client)
            check_members(stage, client, victim, peer)
            victim.process.kill()
            running += [scenario(Scenario(stage, client, peer, scenario.__name__)) for scenario in SCENARIOS]
        while running := [steps for steps in running if next(steps, "done") != "done"]:
            stage.tick()


class RealTime:
    limit, session = 120_000, 10_000
    INTERVALS = [
        "log.retention.check.interval.ms",
        "log.initial.task.delay.ms",
        "log.cleaner.backoff.ms",
        "offsets.retention.check.interval.ms",
        "producer.id.expiration.check.interval.ms",
        "transaction.remove.expired.transaction.cleanup.interval.ms",
    ]

    def __init__(self, bootstrap):
        self.bootstrap = bootstrap

    def tick(self):
        time.sleep(TICK * self.limit / 1000)

    def expire(self, group, client):
        """The session times out by itself."""


if __name__ == "__main__":
    argparse.ArgumentParser("./dev stress system.broker.passing_time", description=__doc__).parse_args()
    settings = broker_settings(RealTime.limit, RealTime.session) | dict.fromkeys(RealTime.INTERVALS, 500)
    with SmallKafkaCluster(1, properties_text(settings)).start() as cluster:
        check_all(RealTime(cluster.bootstrap))
    print("time: Apache Kafka meets every expectation")
