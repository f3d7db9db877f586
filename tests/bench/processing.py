#!/usr/bin/env python3
"""Measures ParallelConsumer beside Confluent's Parallel Consumer, both on klamm-broker.

A full run takes under four minutes. It writes the table of docs/bench/processing.md, which describes the method.
"""
import argparse
import contextlib
import itertools
import json
import statistics
import sys
import tempfile
import time
import uuid

from klammtest import peers
from klammtest.broker import KlammBroker, overrides
from klammtest.run import BIN, run

import bench
import clients
import machine
from report import number, table

KEYS = 10_000
BUFFERED_BYTES = 64 << 20  # the default
CONFLUENT_BUFFERS = [0, 1_000, 10_000]  # records; with 0 it adapts the size by itself
CLIENTS = ["klamm", "confluent"]


def words_of(options):
    return [word for name, value in options.items() for word in (f"--{name.replace('_', '-')}", value)]


class Runner:
    def __init__(self, broker, chosen_clients, quick):
        self.broker, self.clients, self.quick = broker, chosen_clients, quick

    @contextlib.contextmanager
    def backlog(self, count, size=100, partitions=1):
        """Fills a new topic. Yields the options for a client that reads it."""
        name = uuid.uuid4().hex
        topic = {"bootstrap": self.broker.bootstrap, "topic": name, "count": count // 100 if self.quick else count}
        with self.broker.connect() as wire:
            wire.create_topics([name], partitions, [("file.delete.delay.ms", "0")])
            run(BIN / "bench-klamm", "fill", *words_of(topic), "--size", size, "--keys", KEYS, timeout=600)
            if wire.end_offsets(name, partitions) != topic["count"]:
                sys.exit("bench: the broker did not store all records")
            yield topic
            wire.delete(name)

    def sample(self, command, **options):
        if self.quick:
            options |= {"warmup_millis": 100, "millis": 300}
        settings = [f"group.id={uuid.uuid4()}", "auto.offset.reset=earliest", "enable.auto.commit=false"]
        words = [*words_of(options), *(word for setting in settings for word in ("--set", setting))]
        lines = run(*command, "process", *words).stdout.splitlines()
        return json.loads(next(line for line in lines if line.startswith(b"{")))  # Java logs here too

    def rates(self, **options):
        """Returns Klamm's median rate and Confluent's best, or None for a client that was not chosen."""
        ours, theirs = [], []
        for buffer in CONFLUENT_BUFFERS[: 1 if self.quick else None]:
            if "klamm" in self.clients:
                ours.append(self.sample([BIN / "bench-klamm"], **options, warmup_millis=500, millis=3000)["rate"])
                note(f"Klamm: {number(ours[-1])} records/s")
            if "confluent" in self.clients:
                program = clients.java_program("ParallelClient", [peers.parallel_consumer()])
                window = {"warmup_millis": 10_000, "millis": 3000, "threads": 1}
                theirs.append(self.sample(program, **options, **window, buffered_records=buffer)["rate"])
                note(f"Confluent, messageBufferSize {buffer}: {number(theirs[-1])} records/s")
        return statistics.median(ours) if ours else None, max(theirs, default=None)


def note(text):
    print(f"bench: {time.strftime('%X')} {text}", file=sys.stderr)


def row(title, ours, theirs, bound, goal):
    cells = ["" if figure is None else number(figure) for figure in (ours, theirs)]
    if ours is None:
        return [title, *cells, ""]
    is_met = ours >= goal if bound == "at least" else ours <= goal
    return [title, *cells, f"{bound} {number(goal)}: {'met' if is_met else '**missed**'}"]


def slow_handler(runner):
    with runner.backlog(1_000_000) as topic:
        rates = runner.rates(**topic, handler_millis=10, concurrency=100)
    yield row("10 ms handler, concurrency 100 (records/s)", *rates, "at least", 9_500)


def empty_handler(runner):
    with runner.backlog(8_000_000) as topic:
        for concurrency in (16, 100):
            title = f"empty handler, concurrency {concurrency}"
            ours, theirs = runner.rates(**topic, handler_millis=0, concurrency=concurrency)
            yield row(f"{title} (records/s)", ours, theirs, "at least", 1_000_000)
            if ours and theirs:
                yield row(f"{title} (times Confluent's rate)", ours / theirs, None, "at least", 3)


def memory(runner):
    if "klamm" not in runner.clients:
        return  # Confluent's buffer has no limit in bytes
    for partitions, (size, handler_millis) in itertools.product((1, 200), ((100, 1), (10_000, 10))):
        with runner.backlog(10 * BUFFERED_BYTES // size, size, partitions) as topic:
            load = {"handler_millis": handler_millis, "concurrency": 64, "millis": 6000}
            peak = runner.sample([BIN / "bench-klamm"], **topic, **load, buffered_bytes=BUFFERED_BYTES)["memory_mb"]
        title = f"peak memory, {partitions} partition{'s' * (partitions > 1)}, {size:,}-byte values (MB)"
        yield row(title, peak, None, "at most", BUFFERED_BYTES / 1e6 + 16)


CASES = {"slow": slow_handler, "empty": empty_handler, "memory": memory}


def main():
    parser = argparse.ArgumentParser(prog="./dev bench processing", description=__doc__)
    parser.add_argument("--case", action="append", choices=CASES, help="measure only this case; may be repeated")
    parser.add_argument("--client", action="append", choices=CLIENTS, help="measure only this client")
    parser.add_argument("--quick", action="store_true", help="check the harness with few records; implies --busy-ok")
    parser.add_argument("--busy-ok", action="store_true", help="measure on a busy machine")
    parser.epilog = "With any option, the page stays unchanged."
    options = parser.parse_args()
    bench.end_by_signals()
    idle, rows = bench.require_idle(options.busy_ok or options.quick), []
    home = tempfile.mkdtemp(prefix="klamm-bench-", dir=machine.data_disk())
    with KlammBroker(*overrides({"group.initial.rebalance.delay.ms": 0}), home=home) as broker:
        runner = Runner(broker.start(), options.client or CLIENTS, options.quick)
        for case in options.case or CASES:
            for cells in CASES[case](runner):
                note(" | ".join(filter(None, cells)))
                rows.append(cells)
    heading = "## Results\n\n"
    section = f"{heading}{bench.conditions(idle)}.\n\n{table(['case', 'Klamm', 'Confluent', 'goal'], rows)}\n"
    print(section)
    if not any(vars(options).values()):
        bench.replace_section(bench.DOCS / "processing.md", heading, section)


if __name__ == "__main__":
    main()
