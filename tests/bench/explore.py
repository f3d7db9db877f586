#!/usr/bin/env python3
"""Measures the time that klamm explore adds to each run, and the time that it needs for the guide's example."""

import os
import pathlib
import re
import statistics
import tempfile
import time

from klammtest import peers
from klammtest.run import BIN, ROOT, run

from program import Page, Parser, progress
from report import table

TIMED_SEND = "TIMEFORMAT=%R; { time klamm send orders tea; } 2>&1 | tail -1 >>seconds"
TIMED_SETUP = TIMED_SEND.replace("send orders tea", "topics --create --topic orders")


def timed(*command, **place):
    begin = time.monotonic()
    output = run(*command, timeout=280, **place).stdout.decode()
    return time.monotonic() - begin, output


def added_millis(nodes, fault, runs, place):
    """The setup and the program time themselves, and the rest is the explorer's."""
    own = place["cwd"] / "seconds"
    own.write_text("")
    options = "-n", nodes, "--replay", fault, "--repeat", runs, "--setup", f"bash -c '{TIMED_SETUP}'", "--check=true"
    total, _ = timed("klamm", "explore", *options, "--", "bash", "-c", TIMED_SEND, **place)
    return 1000 * (total - sum(map(float, own.read_text().split()))) / runs


def guide_blocks(language):
    return re.findall(rf"(?s)```{language}\n(.*?)```", (ROOT / "docs/guide/explore.md").read_text())


def with_automatic_commits(service):
    service = service.replace("enable.auto.commit", "enable.auto.offset.store")
    return service.replace("commit(order, asynchronous=False)", "store_offsets(order)")


def explore_service(service, options, ending, place):
    """Returns the seconds for the guide's command."""
    steps, command = guide_blocks("sh")[:2]
    (place["cwd"] / "billing.py").write_text(service)
    seconds, output = timed("sh", "-c", steps + command.replace("explore", f"explore {options}"), **place)
    if not output.endswith(ending):
        raise SystemExit(f"bench: the guide's example printed\n{output}")
    return seconds


def seconds_per_series(service, jobs, place):
    """The service has two series. Subtracts the two runs without a fault, which every exploration has."""
    both = explore_service(service, f"-j {jobs} --fault reject-long,crash-in-hang", "4 runs, 0 failed\n", place)
    return (both - explore_service(service, f"-j {jobs} --replay none --repeat 2", "2 runs, 0 failed\n", place)) / 2


def rows(samples, runs, place):
    def median(title, unit, goal, measure, *arguments):
        progress(title)
        return [title, f"{statistics.median(measure(*arguments, place) for _ in range(samples)):.0f} {unit}", goal]

    for nodes, fault in (3, "lose-response"), (3, "kill-node"), (3, "crash-before"), (1, "lose-response"):
        title = f"added to a run: {fault}, -n {nodes}"
        yield median(title, "ms", "150 ms", added_millis, nodes, f"{fault} Produce#1", runs)
    broken, fixed = guide_blocks("python billing.py")
    for title, service, jobs in [
        ("long faults, per series: the guide's fixed service", fixed, 1),
        ("the same with automatic commits every 5 s", with_automatic_commits(fixed), 1),
        ("the same with --jobs 4", with_automatic_commits(fixed), 4),
    ]:
        yield median(title, "s", "15 s", seconds_per_series, service, jobs)
    for title, goal, jobs in ("the guide's broken service", "30 s + 2 × 15 s", 1), ("the same with --jobs 4", "", 4):
        yield median(title, "s", goal, explore_service, broken, f"-j {jobs}", "3 failed\nexit code 1\n")


def main():
    options = Parser("explore", __doc__, "--quick", "--busy-ok", example="--busy-ok").start()
    path = f"{BIN}:{pathlib.Path(peers.pytest()).parent}:{os.environ['PATH']}"
    page = Page("explore.md", options)
    with tempfile.TemporaryDirectory() as folder:
        place = dict(cwd=pathlib.Path(folder), env=os.environ | {"PATH": path, "LC_ALL": "C"})
        page.publish(table(["case", "time", "goal"], list(rows(*((1, 2) if options.quick else (3, 20)), place))))


if __name__ == "__main__":
    main()
