#!/usr/bin/env python3
"""Measures the quick commands against kcat. A full run writes the table of docs/bench/console.md."""
import argparse
import contextlib
import statistics
import subprocess
import sys
import tempfile
import time

from klammtest.broker import KlammBroker
from klammtest.run import BIN, run

import bench
import machine
from goals import verdict
from report import spread, table, times

TOPIC, PARTITIONS = "orders", 6
LINE = b'c%d\t{"id":%d,"item":"green tea","quantity":2,"price":"4.50","note":"leave it at the front door"}\n'
FORMAT = r"%p:%o %T %k %s\n"
OUTPUTS = {"values": ([], []), "`--format`": (["--format", FORMAT], ["-f", FORMAT]), "`--json`": (["--json"], ["-J"])}
# By default, kcat waits 500 ms at the end, and pauses for up to a second whenever 100,000 records are queued.
KCAT_SETTINGS = ["fetch.wait.max.ms=1", "queued.min.messages=10000000", "queued.max.messages.kbytes=2097151"]


@contextlib.contextmanager
def filled_broker(records):
    with KlammBroker(home=tempfile.mkdtemp(prefix="klamm-bench-", dir=machine.data_disk())) as broker:
        with broker.start().connect() as wire:
            wire.create_topics([TOPIC], PARTITIONS)
        for first in range(0, records, 1_000_000):
            lines = b"".join(LINE % (n % 100_000, n) for n in range(first, min(records, first + 1_000_000)))
            run(BIN / "klamm", "send", TOPIC, "-b", broker.bootstrap, "-K", "\t", data=lines)
        yield broker


def seconds_of(command, lines):
    """Times a whole process whose output goes to wc, which must count `lines`."""
    with subprocess.Popen(["wc", "-l"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as counter:
        begin = time.perf_counter()
        subprocess.run(["timeout", "300", *command], stdout=counter.stdin, check=True)
        seconds = time.perf_counter() - begin
        if (counted := int(counter.communicate()[0])) != lines:
            sys.exit(f"bench: {command} printed {counted} lines, not {lines}")
    return seconds


def in_turns(rounds, *runs):
    """Returns the times of each (command, lines)."""
    return zip(*([seconds_of(*one) for one in runs] for _ in range(rounds)))


def tail_rows(quick):
    records, rounds = (50_000, 1) if quick else (10_000_000, 3)
    with filled_broker(records) as broker:
        tail = [BIN / "klamm", "tail", TOPIC, "-b", broker.bootstrap]
        kcat = ["kcat", "-Ceq", "-t", TOPIC, "-b", broker.bootstrap, *(f"-X{setting}" for setting in KCAT_SETTINGS)]
        samples = in_turns(7 * rounds, ([*tail, "-n", "10"], 10), ([*kcat, "-o", "-10"], 10 * PARTITIONS))
        ours, theirs = ([1000 * seconds for seconds in one] for one in samples)
        goal = f"at most 50 ms: {verdict(statistics.median(ours) <= 50)}"
        yield [f"the last 10 of {records:,} records (ms)", spread(ours), spread(theirs), goal]
        for name, (options, flags) in OUTPUTS.items():
            samples = in_turns(rounds, ([*tail, "--from-beginning", *options], records), ([*kcat, *flags], records))
            ours, theirs = ([records / seconds / 1e6 for seconds in one] for one in samples)
            ratio = statistics.median(ours) / statistics.median(theirs)
            goal = f"at least 3×: {times(ratio)}, {verdict(ratio >= 3)}"
            yield [f"streaming, {name} (million records/s)", spread(ours), spread(theirs), goal]


CASES = {"tail": tail_rows}  # each starts its own cluster, and yields rows of the table


def main():
    parser = argparse.ArgumentParser(prog="./dev bench console", description=__doc__)
    parser.add_argument("--case", action="append", choices=CASES, help="measure only this case; may be repeated")
    parser.add_argument("--quick", action="store_true", help="check the harness with few records; implies --busy-ok")
    parser.add_argument("--busy-ok", action="store_true", help="measure on a busy machine")
    options = parser.parse_args()
    bench.end_by_signals()
    conditions = bench.conditions(bench.require_idle(options.busy_ok or options.quick))
    rows = [row for case in options.case or CASES for row in CASES[case](options.quick)]
    heading = "## Results\n\n"
    section = f"{heading}{conditions}.\n\n{table(['case', 'Klamm', 'kcat', 'goal'], rows)}\n"
    print(section)
    if not options.case and not options.quick:
        bench.replace_section(bench.DOCS / "console.md", heading, section)


if __name__ == "__main__":
    main()
