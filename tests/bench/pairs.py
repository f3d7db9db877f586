#!/usr/bin/env python3
"""Compares the client of this build with that of an older build: they take turns to produce and consume 100-byte
records on this build's broker.

Prints the median change over the pairs, and writes no files.
"""
import argparse
import contextlib
import pathlib
import statistics

import bench
import cases
import clients
import goals
import machine
from brokers import Brokers
from report import THROUGHPUT, spread
from throughput import Context, Throughput


def compare(runner, old, new, pairs):
    samples = {old: [], new: []}
    for number in range(pairs):
        for client in (old, new) if number % 2 else (new, old):
            samples[client].append(runner.round(client, goals.HERE))
    for title, field, scale in THROUGHPUT[:2]:
        measured = [
            (before[field], after[field])
            for before, after in zip(samples[old], samples[new])
            if before[field] and after[field]
        ]
        if not measured:
            raise SystemExit("bench: the turns are too short to measure; raise --seconds")
        before, after = (spread(figures, scale) for figures in zip(*measured))
        changes = [100 * (second / first - 1) for first, second in measured]
        print(
            f"{runner.case.kind}, {title}: old {before}, new {after}: {statistics.median(changes):+.1f} %, "
            f"higher in {sum(change > 0 for change in changes)} of {len(changes)} pairs",
            flush=True,
        )


def main():
    parser = argparse.ArgumentParser(prog="./dev bench pairs", description=__doc__)
    parser.add_argument("old", type=pathlib.Path, metavar="FOLDER", help="folder with the older build's program klamm")
    parser.add_argument("--pairs", type=bench.positive(int), default=11, help="default: %(default)s")
    parser.add_argument("--seconds", type=bench.positive(float), default=0.7, help="length of a turn (%(default)s)")
    parser.add_argument("--busy-ok", action="store_true", help="measure on a busy machine")
    parser.add_argument(
        "--bin", default=bench.ROOT / "build" / "release" / "bin", type=pathlib.Path, help="folder of the new programs"
    )
    options = parser.parse_args()
    old, new = clients.Klamm(options.old), clients.Klamm(options.bin)
    if old.absent:
        parser.error(f"{options.old} has no program named klamm")
    old.name += " before"
    machine.enter()
    bench.end_by_signals()
    bench.require_idle(options.busy_ok)
    with contextlib.closing(Brokers(options.bin / "klamm-broker")) as brokers:
        context = Context(brokers, None, new, options.seconds, quick=False)
        with context.stack:
            for case in cases.chosen(cases.all_cases(), [goals.PLAIN, goals.READ]):
                compare(Throughput(context, case), old, new, options.pairs)


if __name__ == "__main__":
    main()
