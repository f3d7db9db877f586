#!/usr/bin/env python3
"""Measures the share consumer beside Java's, and klamm-broker's share groups beside Apache Kafka's.

A full run takes about five minutes. It writes the tables of docs/bench/share.md, which describes the method.
"""

import contextlib
import json
import statistics

from klammtest.run import run

import cases
import clients
import machine
from brokers import Brokers, Topic, VerificationError
from program import Page, Parser, in_turns, progress
from report import judged, number, spread, table
from runner import BACKLOG_KEYS, BACKLOG_PRODUCER

RECORDS, SIZE, PARTITIONS = 12_000_000, 100, 6
MILLIS, WARM_UP_MILLIS, BROKER_WARM_UP_MILLIS = 3000, {cases.OURS: 500, cases.JAVA: 8000}, 15_000
KAFKA_HEARTBEAT = {"share.heartbeat.interval.ms": 5000}  # its default, which the tests' broker lowers
BATCH_SIZES = {"16 KiB": BACKLOG_PRODUCER["batch.size"], "1 MB": 1_000_000}
MODES = {"not set": {}, "`batch_optimized`": {"share.acquire.mode": "batch_optimized"}}
COLUMNS = {"rate": "records/s", "cpu_ns": "client CPU per record (ns)", "broker_ns": "broker CPU per record (ns)"}


class Backlog:
    """A full topic, which each sample reads with a new group."""

    def __init__(self, topic, ours, quick, batches):
        self.broker, self.ours, self.scale = topic.broker, ours, 1 / 50 if quick else 1
        self.count, self.batches = round(RECORDS * self.scale), batches
        self.options = {"bootstrap": self.broker.bootstrap, "topic": topic.name, "count": self.count, "size": SIZE}
        producer = BACKLOG_PRODUCER | {"batch.size": BATCH_SIZES[batches]}
        run(*ours.command("fill"), *clients.words(self.options | {"keys": BACKLOG_KEYS}, producer))
        topic.expect(self.count)

    def new_group(self, settings=None):
        group = next(Topic.names)
        self.broker.configure_group(group, {"share.auto.offset.reset": "earliest"} | (settings or {}))
        return group

    def read(self, client, group, warm_up_millis, millis, settings=None):
        window = {"warmup_millis": round(warm_up_millis * self.scale), "millis": round(millis * self.scale)}
        options = self.options | window | {"group": group, "threads": 1}
        command = [*client.command("share"), *clients.words(options, settings)]
        before = machine.cluster_cpu(self.broker)
        result = json.loads(next(line for line in run(*command).stdout.splitlines() if line.startswith(b"{")))
        if result["done"] > self.count:
            raise VerificationError(f"{result['done']} records read, but only {self.count} in the topic")
        return result | {"broker_ns": (machine.cluster_cpu(self.broker) - before) * 1e9 / result["done"]}

    def sample(self, client, mode="not set"):
        result = self.read(client, self.new_group(), WARM_UP_MILLIS[client.name], MILLIS, MODES[mode])
        progress(f"{client.name} on {self.broker.name}: {number(result['rate'])} records/s")
        return result

    def first_records(self, settings=None):
        """Returns the milliseconds that a group's first and second member wait. The first ends without leaving."""
        group = self.new_group(settings)
        return [self.read(self.ours, group, 0, 0)["first_ms"] for _ in range(2)]


def goal_rows(samples, slowest_join):
    def ratio(field, numerators, denominators):
        return statistics.median(a[field] / b[field] for a, b in zip(numerators, denominators) if b[field] > 0)

    ours, java, on_ours, _ = samples
    for title, figure, bound, goal in (
        ("our consumer's rate over Java's, on Apache Kafka", ratio("rate", ours, java), "at least", 1),
        ("our consumer's CPU over Java's, on Apache Kafka", ratio("cpu_ns", ours, java), "at most", 1 / 3),
        (
            "klamm-broker's CPU over Apache Kafka's, with our consumer",
            ratio("broker_ns", on_ours, ours),
            "at most",
            0.5,
        ),
        ("longest wait for a first record on klamm-broker (ms)", slowest_join, "at most", 1000),
    ):
        yield [title, number(figure), judged(figure, bound, goal)]


def figures(samples):
    return [spread([sample[field] for sample in samples]) for field in COLUMNS]


def main():
    parser = Parser("share", __doc__, "--quick", "--busy-ok", "--bin", example="--rounds 1 --busy-ok")
    parser.add_number("--rounds", 3, "samples of each client on each broker")
    options = parser.start()
    machine.enter()
    machine.use_huge_pages(False)  # the internal topics have many small files
    page, ours, rounds = Page("share.md", options), clients.Klamm(options.bin), 1 if options.quick else options.rounds
    with contextlib.closing(Brokers(options.bin)) as brokers, contextlib.ExitStack() as stack:

        def fill(broker, batches):
            return Backlog(stack.enter_context(Topic(brokers.get(broker), PARTITIONS)), ours, options.quick, batches)

        kafka, klamm = fill(cases.KAFKA, "16 KiB"), fill(cases.BROKER, "16 KiB")
        joins = {klamm: [klamm.first_records() for _ in range(rounds)]}
        progress("warming up Apache Kafka")
        for _ in range(2):
            kafka.read(ours, kafka.new_group(), 0, BROKER_WARM_UP_MILLIS)
        joins[kafka] = [kafka.first_records(KAFKA_HEARTBEAT)]
        subjects = [(backlog, client) for backlog in (kafka, klamm) for client in (ours, clients.Java())]
        samples = in_turns(rounds, subjects, lambda subject: Backlog.sample(*subject))
        backlogs = kafka, fill(cases.KAFKA, "1 MB"), klamm, fill(cases.BROKER, "1 MB")
        choices = [(backlog, ours, mode) for backlog in backlogs for mode in MODES]
        mode_samples = in_turns(rounds, choices, lambda choice: Backlog.sample(*choice))
    modes = [
        [backlog.broker.name, backlog.batches, mode, *figures(taken)]
        for (backlog, _, mode), taken in zip(choices, mode_samples)
    ]
    rates = [[backlog.broker.name, client.name, *figures(taken)] for (backlog, client), taken in zip(subjects, samples)]
    waits = [[backlog.broker.name, *map(spread, zip(*taken))] for backlog, taken in joins.items()]
    page.publish(
        table(["broker", "consumer", *COLUMNS.values()], rates),
        table(["broker", "batches", "`share.acquire.mode`", *COLUMNS.values()], modes),
        table(["time to the first record (ms)", "first member", "second member"], waits),
        table(["figure", "result", "goal"], goal_rows(samples, max(map(max, joins[klamm])))),
    )


if __name__ == "__main__":
    main()
