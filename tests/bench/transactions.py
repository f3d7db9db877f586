#!/usr/bin/env python3
"""Measures transactions of our producer, librdkafka's and Java's in one run, and writes the tables of
docs/bench/transactions.md.

That page describes the method.
"""
import argparse
import collections
import contextlib
import itertools
import json
import pathlib
import select
import statistics
import subprocess
import sys
import time

import bench
import cases
import clients
import machine
import payload
from brokers import Brokers, Topic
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


def command_of(client, bootstrap, payload_file):
    pairs = [f"{key}={value}" for key, value in client.settings(WORK).items()]
    if client.name == "Java":
        return [*clients.java_program("TransactionClient"), payload_file, f"bootstrap.servers={bootstrap}", *pairs]
    return [
        *client.command("transactions"),
        "--bootstrap",
        bootstrap,
        "--payload",
        payload_file,
        *(word for pair in pairs for word in ("--set", pair)),
    ]


class Driver:
    """A client process that lives for the whole run, so that the JVM stays warm.

    It reads lines of TOPIC ENDING RECORDS MILLIS and responds to each with two lines of JSON.
    """

    topics = (f"transactions-{number}" for number in itertools.count())

    def __init__(self, client, broker, payload_file, stack):
        self.name, self.broker = client.name, broker
        command = command_of(client, broker.bootstrap, payload_file)
        self.process = stack.enter_context(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        )
        stack.callback(self.process.kill)

    def read(self, seconds):
        line = select.select([self.process.stdout], [], [], seconds)[0] and self.process.stdout.readline()
        return json.loads(line) if line else sys.exit(f"bench: {self.name} did not finish its turn")

    def turn(self, load, seconds):
        with Topic(self.broker, next(self.topics), 1) as topic:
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
            self.await_end_offset(
                topic, (sample["groups"] + 1) * (load.records + (load.ending == "commit"))
            )  # the first group is not measured
        return sample

    def await_end_offset(self, topic, expected):
        deadline = time.monotonic() + 30
        while topic.records() != expected:
            if time.monotonic() > deadline:
                sys.exit(
                    f"bench: {self.name} should have written {expected} records and markers, "
                    f"but the topic has {topic.records()}"
                )
            time.sleep(0.01)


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
        print(f"bench: finished round {number}", file=sys.stderr)
        if 2 * time.monotonic() - begin > deadline:
            return samples


def figures(samples, field):
    return spread([sample[field] for sample in samples])


def extra_cpu(samples, baseline):
    ratios = [one["cpu_ns"] / base["cpu_ns"] for one, base in zip(samples, baseline) if base["cpu_ns"] > 0]
    return f"{100 * (statistics.median(ratios) - 1):+.0f} %" if ratios else ""


def tables(samples):
    cpu = table(
        [
            "client CPU per record (ns)",
            "transactions",
            "flushed",
            "streaming",
            "transactions over flushed",
            "over streaming",
        ],
        (
            [
                client,
                *(figures(of[load], "cpu_ns") for load in (LARGE, FLUSHED, STREAM)),
                extra_cpu(of[LARGE], of[FLUSHED]),
                extra_cpu(of[LARGE], of[STREAM]),
            ]
            for client, of in samples.items()
        ),
    )
    commits = table(
        [
            "records per transaction",
            "client",
            "commits/s",
            "commit p50 (µs)",
            "commit p99 (µs)",
            "broker CPU per transaction (µs)",
        ],
        (
            [
                f"{load.records:,}",
                client,
                *(figures(of[load], field) for field in ("rate", "call_p50_us", "call_p99_us", "broker_us")),
            ]
            for load in (SMALL, LARGE)
            for client, of in samples.items()
        ),
    )
    return f"{cpu}\n{commits}"


def conditions(found, idle, rounds, turn):
    run = machine.description()
    return (
        f"{time.strftime('%Y-%m-%d')}, commit {bench.commit()}: {run['processors']} × {run['model']}, "
        f"{idle:.0f} % idle before the run, "
        f"data on {run['disk']}.\n{', '.join(f'{client.name} {client.version()}' for client in found)}. "
        f"{rounds} rounds of {turn:.2f} s.\n"
    )


def main():
    parser = argparse.ArgumentParser(prog="./dev bench transactions", description=__doc__)
    parser.add_argument(
        "--seconds", type=bench.positive(float), default=60, help="length of the whole run (%(default)s)"
    )
    parser.add_argument("--kafka", action="store_true", help="measure on Apache Kafka instead of klamm-broker")
    parser.add_argument(
        "--busy-ok", action="store_true", help="measure on a busy machine, and leave the page unchanged"
    )
    parser.add_argument(
        "--bin", default=bench.ROOT / "build" / "release" / "bin", type=pathlib.Path, help="folder of our programs"
    )
    options = parser.parse_args()
    machine.enter()
    bench.end_by_signals()
    found = [clients.Klamm(options.bin), clients.Librdkafka(options.bin), clients.Java()]
    for client in found:
        if client.absent:
            sys.exit(f"bench: {client.absent}")
    idle = bench.require_idle(options.busy_ok)
    with contextlib.closing(Brokers(options.bin)) as brokers, contextlib.ExitStack() as stack:
        broker, payload_file = brokers.get(cases.KAFKA if options.kafka else cases.BROKER), brokers.folder / "payload"
        payload.write(payload_file, 100, 4000)
        samples = measure([Driver(client, broker, payload_file, stack) for client in found], options.seconds)
    heading = f"## On {broker.name}\n\n"
    section = (
        f"{heading}{conditions(found, idle, len(samples[cases.OURS][LARGE]), options.seconds / TURNS)}\n"
        f"{tables(samples)}\n"
    )
    print(section)
    if not options.busy_ok:
        bench.replace_section(bench.DOCS / "transactions.md", heading, section)


if __name__ == "__main__":
    main()
