#!/usr/bin/env python3
"""Measures ParallelConsumer beside Confluent's Parallel Consumer, both on klamm-broker.

A full run takes under four minutes. It writes the table of docs/bench/processing.md, which describes the method.
"""
import contextlib
import itertools
import json
import statistics
import uuid

from klammtest import peers
from klammtest.run import BIN, run

import clients
from brokers import NO_REBALANCE_DELAY, Topic, one_broker
from program import Page, Parser, progress
from report import judged, number, table

KEYS = 10_000
BUFFERED_BYTES = 64 << 20  # the default
CONFLUENT_BUFFERS = [0, 1_000, 10_000]  # records; with 0 it adapts the size by itself
CLIENTS = ["klamm", "confluent"]


class Runner:
    def __init__(self, broker, chosen_clients, quick):
        self.broker, self.clients, self.quick = broker, chosen_clients, quick

    @contextlib.contextmanager
    def backlog(self, count, size=100, partitions=1):
        """Fills a new topic. Yields the options for a client that reads it."""
        count = count // 100 if self.quick else count
        with Topic(self.broker, partitions) as topic:
            options = {"bootstrap": self.broker.bootstrap, "topic": topic.name, "count": count}
            run(BIN / "bench-klamm", "fill", *clients.words(options), "--size", size, "--keys", KEYS, timeout=600)
            topic.expect(count)
            yield options

    def sample(self, command, **options):
        if self.quick:
            options |= {"warmup_millis": 100, "millis": 300}
        settings = {"group.id": uuid.uuid4(), "auto.offset.reset": "earliest", "enable.auto.commit": "false"}
        lines = run(*command, "process", *clients.words(options, settings)).stdout.splitlines()
        return json.loads(next(line for line in lines if line.startswith(b"{")))  # Java logs here too

    def rates(self, **options):
        """Returns Klamm's median rate and Confluent's best, or None for a client that was not chosen."""
        ours, theirs = [], []
        for buffer in CONFLUENT_BUFFERS[: 1 if self.quick else None]:
            if "klamm" in self.clients:
                ours.append(self.sample([BIN / "bench-klamm"], **options, warmup_millis=500, millis=3000)["rate"])
                progress(f"Klamm: {number(ours[-1])} records/s")
            if "confluent" in self.clients:
                program = clients.java_program("ParallelClient", [peers.parallel_consumer()])
                window = {"warmup_millis": 10_000, "millis": 3000, "threads": 1}
                theirs.append(self.sample(program, **options, **window, buffered_records=buffer)["rate"])
                progress(f"Confluent, messageBufferSize {buffer}: {number(theirs[-1])} records/s")
        return statistics.median(ours) if ours else None, max(theirs, default=None)


def row(title, ours, theirs, bound, goal):
    cells = ["" if figure is None else number(figure) for figure in (ours, theirs)]
    return [title, *cells, "" if ours is None else judged(ours, bound, goal)]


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
    parser = Parser("processing", __doc__, "--quick", "--busy-ok", example="--case empty --client klamm")
    parser.add_filter("--case", CASES)
    parser.add_filter("--client", CLIENTS)
    options = parser.start()
    page, rows = Page("processing.md", options), []
    with one_broker(NO_REBALANCE_DELAY) as broker:
        runner = Runner(broker, options.client or CLIENTS, options.quick)
        for case in options.case or CASES:
            for cells in CASES[case](runner):
                progress(" | ".join(filter(None, cells)))
                rows.append(cells)
    page.publish(table(["case", "Klamm", "Confluent", "goal"], rows))


if __name__ == "__main__":
    main()
