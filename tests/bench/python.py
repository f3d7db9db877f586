#!/usr/bin/env python3
"""Measures the CPU time of the Python client beside confluent-kafka, both on klamm-broker.

A full run takes about three minutes. It writes the table of docs/bench/python.md, which describes the method.
"""
import argparse
import pathlib
import statistics
import sys
import tempfile
import uuid

from klammtest import peers
from klammtest.broker import KlammBroker, overrides
from klammtest.run import BIN, run

import bench
import machine
from report import number, table

CLIENT = pathlib.Path(__file__).parent / "clients" / "python_client.py"
PARTITIONS = 6
CASES = {  # the title, and the fraction of confluent-kafka's cost that is the goal
    "send": ("send", 3),
    "send_callback": ("send with a callback", 3),
    "send_asyncio": ("send with asyncio, awaiting each future", 3),
    "read_batches": ("read in batches", 3),
    "read_singly": ("read singly", 6),
    "read_batches_asyncio": ("read in batches with asyncio", 3),
    "read_singly_asyncio": ("read singly with asyncio", 100),
}


def sample(*arguments):
    python = ["env", f"PYTHONPATH={BIN.parent / 'python'}", peers.pytest()]
    return float(run(*python, CLIENT, *arguments, timeout=300).stdout)


def cost(broker, client, case, count):
    topic = uuid.uuid4().hex
    with broker.connect() as wire:
        wire.create_topics([topic], PARTITIONS, [("file.delete.delay.ms", "0")])
        if case.startswith("read"):
            sample("confluent", "send", broker.bootstrap, topic, count)
        result = sample(client, case, broker.bootstrap, topic, count)
        if wire.end_offsets(topic, PARTITIONS) != count:
            sys.exit("bench: the broker did not store all records")
        wire.delete(topic)
    return result


def row(broker, case, runs, count):
    pairs = [[cost(broker, client, case, count) for client in ("klamm", "confluent")] for _ in range(runs)]
    ours, theirs = map(statistics.median, zip(*pairs))
    title, goal = CASES[case]
    verdict = "met" if ours * goal <= theirs else "**missed**"
    cells = [title, number(ours), number(theirs), f"1/{theirs / ours:.1f}", f"1/{goal}: {verdict}"]
    print("bench:", " | ".join(cells), file=sys.stderr)
    return cells


def main():
    parser = argparse.ArgumentParser(prog="./dev bench python", description=__doc__)
    parser.add_argument("--case", action="append", choices=CASES, help="measure only this case; may be repeated")
    parser.add_argument("--quick", action="store_true", help="check the harness with few records; implies --busy-ok")
    parser.add_argument("--busy-ok", action="store_true", help="measure on a busy machine")
    parser.epilog = "With any option, the page stays unchanged."
    options = parser.parse_args()
    bench.end_by_signals()
    idle = bench.require_idle(options.busy_ok or options.quick)
    runs, count = (1, 10_000) if options.quick else (3, 1_000_000)
    home = tempfile.mkdtemp(prefix="klamm-bench-", dir=machine.data_disk())
    with KlammBroker(*overrides({"group.initial.rebalance.delay.ms": 0}), home=home).start() as broker:
        rows = [row(broker, case, runs, count) for case in options.case or CASES]
    seconds = [sample("klamm", "cluster", "-", "orders", 0) for _ in range(5 * runs)]
    heading = "## Results\n\n"
    section = (
        f"{heading}{bench.conditions(idle)}.\n\n"
        f"{table(['CPU per record (ns)', 'Klamm', 'confluent-kafka', 'ratio', 'goal'], rows)}\n"
        f"Starting three nodes, creating a topic and stopping them takes {statistics.median(seconds):.2f} s, "
        f"and {max(seconds):.2f} s at worst in {len(seconds)} runs. The goal is 0.5 s.\n\n"
    )
    print(section)
    if not any(vars(options).values()):
        bench.replace_section(bench.DOCS / "python.md", heading, section)


if __name__ == "__main__":
    main()
