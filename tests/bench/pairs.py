#!/usr/bin/env python3
"""Compares the client of this build with that of an older build. They take turns on this build's broker.

Prints a table, and writes no files.
"""
import pathlib
import sys

import bench
import cases
import clients
import goals
import machine
import report
from results import Results

OLD, NEW = "old", "new"


def rows(results, selected):
    for case in selected:
        for field in goals.COMPARED:
            if ratio := results.ratio(case, NEW, OLD, field):
                is_worse = goals.is_better(field, 1 / ratio)
                change = "**worse**" if is_worse else "better" if goals.is_better(field, ratio) else "equal"
                figures = (report.with_unit(results, case, build, field) for build in (OLD, NEW))
                yield [case.title, report.FIELDS[field][0].partition(" (")[0], *figures, report.times(ratio), change]


def main():
    parser = bench.parser_with_rounds("./dev bench pairs", __doc__, rounds=11, minutes=3.5)
    parser.add_argument("old", type=pathlib.Path, metavar="FOLDER", help="has the older build's klamm and bench-klamm")
    parser.add_argument("cases", nargs="*", metavar="CASE", help="default: those with goals, pinned and latency")
    options = parser.parse_args()
    builds = [clients.Klamm(options.old, OLD), clients.Klamm(options.bin, NEW)]
    if builds[0].absent:
        parser.error(f"{options.old} has no program named bench-klamm")
    selected = cases.chosen(options.cases) or [*cases.ROWS, *cases.PINNED, *cases.LATENCY]
    if any(case.subjects != cases.CLIENTS for case in selected):
        parser.error("only the clients' cases can be compared")
    machine.enter()
    bench.end_by_signals()
    results = Results()
    try:
        return bench.exit_code(bench.measure({case: [OLD, NEW] for case in selected}, builds, results, options))
    finally:
        print(report.table(["case", "median", OLD, NEW, "ratio", ""], rows(results, selected)))


if __name__ == "__main__":
    sys.exit(main())
