#!/usr/bin/env python3
"""Measures the quick commands against kcat, and the web console. A full run writes docs/bench/console.md."""
import contextlib
import statistics
import subprocess
import sys
import time

from klammtest.broker import cluster_tool
from klammtest.run import BIN, run
from klammtest.ui import Console, chromium

import machine
from brokers import one_broker
from goals import verdict
from program import Page, Parser, in_turns
from report import spread, table, times

TOPIC, PARTITIONS = "orders", 6
LINE = b'c%d\t{"id":%d,"item":"green tea","quantity":2,"price":"4.50","note":"leave it at the front door"}\n'
FORMAT = r"%p:%o %T %k %s\n"
OUTPUTS = {"values": ([], []), "`--format`": (["--format", FORMAT], ["-f", FORMAT]), "`--json`": (["--json"], ["-J"])}
# Each page of the web console, and the element that it fills last.
PAGES = {
    "cluster": "td:nth-child(5)",
    "topic?topic=t0": ".replica .number",
    "records?topic=t0": ".records td",
    "groups?group=g": "td:last-child",
}
# By default, kcat waits 500 ms at the end, and pauses for up to a second whenever 100,000 records are queued.
KCAT_SETTINGS = ["fetch.wait.max.ms=1", "queued.min.messages=10000000", "queued.max.messages.kbytes=2097151"]


@contextlib.contextmanager
def filled_broker(records):
    with one_broker() as broker:
        with broker.connect() as wire:
            wire.create_topics([TOPIC], PARTITIONS)
        for first in range(0, records, 1_000_000):
            lines = b"".join(LINE % (n % 100_000, n) for n in range(first, min(records, first + 1_000_000)))
            run(BIN / "klamm", "send", TOPIC, "-b", broker.bootstrap, "-K", "\t", data=lines)
        yield broker


def seconds_of(job):
    """Times the process of a (command, lines). Its output goes to wc, which must count that many lines."""
    command, lines = job
    with subprocess.Popen(["wc", "-l"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as counter:
        begin = time.perf_counter()
        subprocess.run(["timeout", "300", *command], stdout=counter.stdin, check=True)
        seconds = time.perf_counter() - begin
        if (counted := int(counter.communicate()[0])) != lines:
            sys.exit(f"bench: {command} printed {counted} lines, not {lines}")
    return seconds


def tail_rows(quick):
    records, rounds = (50_000, 1) if quick else (10_000_000, 3)
    with filled_broker(records) as broker:
        tail = [BIN / "klamm", "tail", TOPIC, "-b", broker.bootstrap]
        kcat = ["kcat", "-Ceq", "-t", TOPIC, "-b", broker.bootstrap, *(f"-X{setting}" for setting in KCAT_SETTINGS)]
        jobs = ([*tail, "-n", "10"], 10), ([*kcat, "-o", "-10"], 10 * PARTITIONS)
        samples = in_turns(7 * rounds, jobs, seconds_of)
        ours, theirs = ([1000 * seconds for seconds in one] for one in samples)
        goal = f"at most 50 ms: {verdict(statistics.median(ours) <= 50)}"
        yield [f"the last 10 of {records:,} records (ms)", spread(ours), spread(theirs), goal]
        for name, (options, flags) in OUTPUTS.items():
            jobs = ([*tail, "--from-beginning", *options], records), ([*kcat, *flags], records)
            samples = in_turns(rounds, jobs, seconds_of)
            ours, theirs = ([records / seconds / 1e6 for seconds in one] for one in samples)
            ratio = statistics.median(ours) / statistics.median(theirs)
            goal = f"at least 3×: {times(ratio)}, {verdict(ratio >= 3)}"
            yield [f"streaming, {name} (million records/s)", spread(ours), spread(theirs), goal]


def fill_wide(bootstrap, topics, partitions):
    """Gives every partition five records and a committed offset."""
    for topic in (f"t{number}" for number in range(topics)):
        run(BIN / "klamm", "topics", "-b", bootstrap, "--create", "--topic", topic, "--partitions", partitions)
        lines = (b'{"partition":%d,"value":"order %d"}\n' % (n % partitions, n) for n in range(5 * partitions))
        run(BIN / "klamm", "send", topic, "-b", bootstrap, "--json", data=b"".join(lines))
    read = [BIN / "klamm", "console-consumer", "-b", bootstrap, "--include", "t.*", "--from-beginning"]
    run(*read, "--group", "g", "--max-messages", 4 * topics * partitions)


def open_page(tab, console, route):
    """Returns the milliseconds from an empty tab until the page shows its offsets or records."""
    tab.goto(f"{console.url}/logo.svg")
    tab.evaluate("(token) => localStorage.setItem('token', token)", console.token)
    tab.goto(f"{console.url}/#/{route}", wait_until="commit")
    is_shown = "(selector) => /\\d/.test(document.querySelector(selector)?.textContent) && performance.now()"
    return tab.wait_for_function(is_shown, arg=PAGES[route]).json_value()


def peak_megabytes(tab, console, rounds):
    for route in rounds * list(PAGES):
        open_page(tab, console, route)
        assert console.request("/metrics")[0] == 200
    return machine.memory(console.process.pid)


def ui_rows(quick):
    for topics, partitions in [(2, 3)] if quick else [(1000, 10), (1, 10_000)]:
        shape = f"{topics:,} × {partitions:,} partitions"
        with cluster_tool(stderr=subprocess.DEVNULL) as cluster, chromium() as browser:
            bootstrap = cluster["bootstrap"]  # three nodes, whose topics get three replicas
            fill_wide(bootstrap, topics, partitions)
            tab = browser.new_page()
            for route in PAGES:
                samples = []
                for _ in range(1 if quick else 5):
                    with Console("ui", "-b", bootstrap) as console:
                        samples.append(open_page(tab, console, route))
                goal = f"at most 1 s: {verdict(statistics.median(samples) <= 1000)}"
                yield [f"{shape}: the {route.split('?')[0]} page (ms)", spread(samples), "", goal]
            with Console("ui", "-b", bootstrap) as console:
                peak = peak_megabytes(tab, console, 1 if quick else 10)
            yield [f"{shape}: peak memory (MB)", f"{peak:.0f}", "", f"at most 100 MB: {verdict(peak <= 100)}"]


CASES = {"tail": tail_rows, "ui": ui_rows}  # each starts its own cluster, and yields rows of the table


def main():
    parser = Parser("console", __doc__, "--quick", "--busy-ok", example="--case tail")
    parser.add_filter("--case", CASES)
    options = parser.start()
    page = Page("console.md", options)
    rows = [row for case in options.case or CASES for row in CASES[case](options.quick)]
    page.publish(table(["case", "Klamm", "kcat", "goal"], rows))


if __name__ == "__main__":
    main()
