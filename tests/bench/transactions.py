#!/usr/bin/env python3
"""Measures transactions of our producer, librdkafka's and Java's in one run, and writes the tables of
docs/bench/transactions.md.

That page describes the method.
"""
import collections
import contextlib
import itertools
import json
import select
import statistics
import subprocess
import sys
import time

from klammtest.run import running, wait_for_value

import cases
import clients
import machine
import payload
from brokers import Brokers, Topic
from program import Page, Parser, progress
from report import spread, table

Load = collections.namedtuple("Load", "ending records")
STREAM, FLUSHED, LARGE, SMALL = LOADS = [
    Load("nothing", 1000),
    Load("flush", 1000),
    Load("commit", 1000),
    Load("commit", 1),
]
WORK = cases.Case("transactions", "", "produce", pinned=True, acks="all")
TURNS = 150  # the length of a run divided by the length of a turn
COMMIT_COLUMNS = {
    "rate": "commits/s",
    "call_p50_us": "commit p50 (µs)",
    "call_p99_us": "commit p99 (µs)",
    "broker_us": "broker CPU per transaction (µs)",
}


class Driver:
    """A client process that lives for the whole run, so that the JVM stays warm.

    It reads lines of TOPIC ENDING RECORDS MILLIS and responds to each with two lines of JSON.
    """

    def __init__(self, client, broker, payload_file, stack):
        self.name, self.broker = client.name, broker
        words = clients.words({"bootstrap": broker.bootstrap, "payload": payload_file}, client.settings(WORK))
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        self.process = stack.enter_context(running(*client.command("transactions"), *words, **pipes))

    def read(self, seconds):
        line = select.select([self.process.stdout], [], [], seconds)[0] and self.process.stdout.readline()
        return json.loads(line) if line else sys.exit(f"bench: {self.name} did not finish its turn")

    def turn(self, load, seconds):
        with Topic(self.broker, 1) as topic:
            before = machine.cluster_cpu(self.broker)
            self.process.stdin.write(
                f"{topic.name} {load.ending} {load.records} {max(1, round(seconds * 1000))}\n".encode()
            )
            sample = self.read(seconds + 120) | self.read(120)
            records = sample["groups"] * load.records
            sample |= {
                "rate": sample["groups"] / sample["seconds"],
                "cpu_ns": sample["cpu"] / records * 1e9,
                "broker_us": (machine.cluster_cpu(self.broker) - before) / sample["groups"] * 1e6,
            }
            groups = sample["groups"] + 1  # the first group is not measured
            expected = groups * (load.records + (load.ending == "commit"))
            wait_for_value(topic.records, expected, state=lambda: f"(the records and markers of {self.name})")
        return sample


def measure(drivers, seconds):
    """Returns {client: {load: [a sample for each round]}}."""
    deadline, turn = time.monotonic() + seconds, seconds / TURNS
    samples = {driver.name: {load: [] for load in LOADS} for driver in drivers}
    cells = list(itertools.product(drivers, LOADS))
    for driver, load in cells:
        driver.turn(load, turn * (6 if driver.name == "Java" else 0.5))
    for number in itertools.count(1):
        begin = time.monotonic()
        for driver, load in cells if number % 2 else reversed(cells):
            samples[driver.name][load].append(driver.turn(load, turn))
        progress(f"finished round {number}")
        if 2 * time.monotonic() - begin > deadline:
            return samples


def figures(samples, field):
    return spread([sample[field] for sample in samples])


def extra_cpu(samples, baseline):
    ratios = [one["cpu_ns"] / base["cpu_ns"] for one, base in zip(samples, baseline) if base["cpu_ns"] > 0]
    return f"{100 * (statistics.median(ratios) - 1):+.0f} %" if ratios else ""


def cpu_table(samples):
    titles, rows = ["transactions", "flushed", "streaming", "transactions over flushed", "over streaming"], []
    for client, of in samples.items():
        costs = [figures(of[load], "cpu_ns") for load in (LARGE, FLUSHED, STREAM)]
        rows.append([client, *costs, extra_cpu(of[LARGE], of[FLUSHED]), extra_cpu(of[LARGE], of[STREAM])])
    return table(["client CPU per record (ns)", *titles], rows)


def commit_table(samples):
    rows = [
        [f"{load.records:,}", client, *(figures(of[load], field) for field in COMMIT_COLUMNS)]
        for load in (SMALL, LARGE)
        for client, of in samples.items()
    ]
    return table(["records per transaction", "client", *COMMIT_COLUMNS.values()], rows)


def main():
    parser = Parser("transactions", __doc__, "--busy-ok", "--bin", example="--kafka --seconds 200")
    parser.add_number("--seconds", 60, "length of the whole run", float)
    parser.add_argument("--kafka", action="store_true", help="measure on Apache Kafka instead of klamm-broker")
    options = parser.start()
    machine.enter()
    found = [clients.Klamm(options.bin), clients.Librdkafka(options.bin, "librdkafka"), clients.Java()]
    for client in found:
        if client.absent:
            sys.exit(f"bench: {client.absent}")
    page = Page("transactions.md", options)
    with contextlib.closing(Brokers(options.bin)) as brokers, contextlib.ExitStack() as stack:
        broker, payload_file = brokers.get(cases.KAFKA if options.kafka else cases.BROKER), brokers.folder / "payload"
        payload.write(payload_file, 100, 4000)
        samples = measure([Driver(client, broker, payload_file, stack) for client in found], options.seconds)
    versions = ", ".join(f"{client.name} {client.version()}" for client in found)
    rounds = f"{len(samples[cases.OURS][LARGE])} rounds of {options.seconds / TURNS:.2f} s"
    conditions = f", data on {machine.disk_of_data()}.\n{versions}. {rounds}"
    page.publish(cpu_table(samples), commit_table(samples), conditions=conditions, heading=f"On {broker.name}")


if __name__ == "__main__":
    main()
