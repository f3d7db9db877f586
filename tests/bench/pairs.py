#!/usr/bin/env python3
"""Compares the client of this build with that of an older build. They take turns on this build's broker.

With --brokers, this build's client takes turns on the two builds' brokers instead. The new one serves metrics, and is
scraped every second. Prints a table, and writes no files.
"""

import functools
import pathlib
import sys

from klammtest.broker import KlammBroker

import bench
import cases
import clients
import goals
import machine
import report
from brokers import ScrapedBroker
from program import Parser
from results import Results
from runner import Runner

OLD, NEW = "old", "new"
BROKER_CASES = [cases.PINNED[0], cases.PINNED[3], cases.PARTITIONS[1], cases.LATENCY[0]]
BROKER_FIELDS = ("rate", "broker_us_per_mb", "p50_us", "p99_us")


class BrokerRunner(Runner):
    """Starts the subject's broker for each sample. Threading: one thread."""

    def __init__(self, old_folder, *args):
        super().__init__(*args)
        self.builds = {OLD: (KlammBroker, old_folder), NEW: (ScrapedBroker, self.bin)}

    def sample(self, case, subject):
        kind, folder = self.builds[subject]
        broker = self.brokers.running[case.broker] = kind(home=self.brokers.folder / subject, start_new_session=True)
        broker.program = folder / "klamm-broker"
        machine.use_huge_pages(False)
        broker.start()
        sample = super().sample(case, subject)
        self.recover(case)
        return sample


def rows(results, selected, fields):
    for case in selected:
        for field in fields:
            if ratio := results.ratio(case, NEW, OLD, field):
                is_worse = goals.is_better(field, 1 / ratio)
                change = "**worse**" if is_worse else "better" if goals.is_better(field, ratio) else "equal"
                figures = (report.with_unit(results, case, build, field) for build in (OLD, NEW))
                yield [case.title, report.FIELDS[field][0].partition(" (")[0], *figures, report.times(ratio), change]


def main():
    parser = Parser("pairs", __doc__, "--busy-ok", "--bin", example="/tmp/old/bin latency")
    bench.add_round_options(parser, rounds=11, minutes=3.5)
    parser.add_argument("old", type=pathlib.Path, metavar="FOLDER", help="has the older build's klamm and bench-klamm")
    parser.add_argument("cases", nargs="*", metavar="CASE", help="default: those with goals, pinned and latency")
    parser.add_argument("--brokers", action="store_true", help="compare the brokers; FOLDER needs only klamm-broker")
    options = parser.start()
    builds = [clients.Klamm(options.bin if options.brokers else options.old, OLD), clients.Klamm(options.bin, NEW)]
    program, runner, fields = "bench-klamm", Runner, goals.COMPARED
    selected = cases.chosen(options.cases) or [*cases.ROWS, *cases.PINNED, *cases.LATENCY]
    if options.brokers:
        program, runner, fields = "klamm-broker", functools.partial(BrokerRunner, options.old), BROKER_FIELDS
        selected = cases.chosen(options.cases) or BROKER_CASES
        if any(case.broker != cases.BROKER for case in selected):
            parser.error("--brokers needs cases without TLS, a long link, an everyday rate or Apache Kafka")
    if not (options.old / program).exists():
        parser.error(f"{options.old} has no program named {program}")
    if not (selected := [case for case in selected if case.subjects[0] == cases.OURS]):
        parser.error("only the clients' cases can be compared")
    machine.enter()
    results = Results()
    try:
        return bench.exit_code(bench.measure(dict.fromkeys(selected, [OLD, NEW]), builds, results, options, runner))
    finally:
        print(report.table(["case", "median", OLD, NEW, "ratio", ""], rows(results, selected, fields)))


if __name__ == "__main__":
    sys.exit(main())
