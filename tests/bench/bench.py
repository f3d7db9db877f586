#!/usr/bin/env python3
"""./dev bench: measures Klamm and every available peer, interleaved in one run.

Writes tables, plots and raw results.
"""
import argparse
import importlib.util
import math
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import time
import traceback

from klammtest.kafka import KafkaCluster
from klammtest.run import ROOT

import cases
import clients
import goals
import machine
import micro
import report
from brokers import Brokers
from latency import Latency
from results import Results
from startup import Startup
from throughput import Context, Throughput, Wrong

DOCS, QUICK_OUT = ROOT / "docs" / "bench", ROOT / "build" / "bench-quick"
IDLE_WAIT = 30


def positive(kind):
    def parse(text):
        number = kind(text)
        if not number > 0:
            raise ValueError
        return number

    parse.__name__ = f"positive {kind.__name__}"  # argparse says "invalid positive int value"
    return parse


def arguments():
    parser = argparse.ArgumentParser(
        prog="./dev bench", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("cases", nargs="*", metavar="CASE", help="case names, name prefixes or globs (default: all)")
    parser.add_argument("--list", action="store_true", help="print the names of the cases that would run")
    parser.add_argument(
        "--rounds", type=positive(int), default=report.ROUNDS, help="rounds of each case (default %(default)s)"
    )
    parser.add_argument(
        "--seconds",
        type=positive(float),
        default=report.SECONDS,
        help="approximate duration of one client's round (default %(default)s)",
    )
    parser.add_argument("--client", action="append", choices=cases.CLIENTS, help="this client only; may be repeated")
    parser.add_argument(
        "--broker",
        action="append",
        choices=[*cases.BROKERS, goals.ON_DISK],
        help="this broker only, even for cases that normally skip it; may be repeated",
    )
    parser.add_argument(
        "--append", action="store_true", help="add rounds to those in the results instead of replacing them"
    )
    parser.add_argument(
        "--quick", action="store_true", help="run a few short cases to check the harness; the figures are meaningless"
    )
    parser.add_argument("--busy-ok", action="store_true", help="measure even if the machine is busy")
    parser.add_argument(
        "--report", action="store_true", help="measure nothing: write tables and plots from the results"
    )
    parser.add_argument("--out", default=DOCS, type=pathlib.Path, help="folder of the results (default docs/bench)")
    parser.add_argument(
        "--bin", default=ROOT / "build" / "release" / "bin", type=pathlib.Path, help="folder of our programs"
    )
    options = parser.parse_args()
    if options.quick:
        options.rounds, options.seconds, options.busy_ok, options.cases = 1, 0.3, True, options.cases or cases.QUICK
        options.out = QUICK_OUT if options.out == DOCS else options.out
    return options


def commit():
    def git(*words):
        return subprocess.run(["git", "-C", ROOT, *words], capture_output=True, text=True, check=False).stdout.strip()

    return (git("rev-parse", "--short=10", "HEAD") or "unknown") + (
        " with changes" if git("status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs/bench") else ""
    )


def replace_section(page, heading, section):
    """Replaces the text from `heading` to the next heading of a Markdown page."""
    page.write_text(re.sub(f"(?ms)^{heading}.*?(?=^## )", lambda _: section, page.read_text()))


def require_idle(busy_ok):
    """Returns the idle CPU share.

    Waits briefly for the machine to become idle, and refuses to measure on a busy one.
    """
    deadline = time.monotonic() + IDLE_WAIT
    while True:
        idle = machine.idle_percent()
        if idle >= machine.IDLE_WANTED or busy_ok:
            return round(idle, 1)
        if time.monotonic() > deadline:
            raise SystemExit(
                f"bench: this machine is busy ({idle:.0f} % idle, {machine.IDLE_WANTED:.0f} % required): "
                "stop other programs, or pass --busy-ok"
            )


class Progress:
    """Prints the current measurement and the time remaining."""

    def __init__(self, steps):
        self.steps, self.done, self.begin = steps, 0, time.monotonic()

    def report(self, text):
        self.done += 1
        left = (time.monotonic() - self.begin) / self.done * (self.steps - self.done)
        print(f"bench: {self.done}/{self.steps}, {left / 60:.0f} min left: {text}", file=sys.stderr, flush=True)


def show(case, client, broker, sample):
    if "rate" in sample:
        return (
            f"{case} {client} on {broker}: {sample['rate'] / 1e6:.2f} M/s, "
            f"client {sample['client_cpu_ns'] or math.nan:.0f} ns, "
            f"broker {sample['broker_cpu_ns']:.0f} ns, {sample['client_memory_mb']:.0f} MB"
        )
    return f"{case} {client} on {broker}: " + ", ".join(
        f"{name} {figure:,.1f}" for name, figure in sample.items() if isinstance(figure, float)
    )


def runner_of(context, case):
    return {"produce": Throughput, "consume": Throughput, "latency": Latency, "startup": Startup, "micro": micro.Micro}[
        case.kind
    ](context, case)


def rounds_of(case, options):
    return max(options.rounds, case.rounds if options.rounds > 2 else 0)


def absences(found, bin_folder):
    """Returns the missing components, each with a reason."""
    absent = {client.name: client.absent for client in found if client.absent}
    if absence_reason := clients.Java().absent:
        absent[KafkaCluster.name] = absence_reason
    if not (bin_folder / micro.PROGRAM).exists():
        absent[micro.PROGRAM] = "not built: it needs Google Benchmark"
    if importlib.util.find_spec("matplotlib") is None:
        absent["matplotlib"] = "no plots"
    return absent


def needs(case, client, broker):
    """Returns the components required to measure a cell."""
    return {client.split()[0], broker, *([micro.PROGRAM] if case.kind == "micro" else [])}


def in_short_form(client, broker):
    """A Java client takes seconds to start, so the short form runs it against one broker only."""
    return not (client.startswith("Java") and broker == "Apache Kafka")


def cells_of(case, options, present):
    requested = options.broker or (case.brokers if options.quick else case.usual)
    brokers = [broker for broker in case.brokers if broker in requested]
    return [
        (client, broker)
        for broker in brokers
        for client in present
        if client.name in case.clients
        and not needs(case, client.name, broker) & set(options.absent)
        and (not options.quick or in_short_form(client.name, broker))
    ]


def report_error(error, text):
    print("bench: " + text, file=sys.stderr)
    if not isinstance(error, Wrong):
        traceback.print_exception(error)


def give_up(context, broker):
    """Discards a broker after a failure, so that the next cells get a fresh one."""
    try:
        context.brokers.release(broker)
    except Exception as error:
        report_error(error, f"{broker} could not be stopped: {error}")


def end_of_case(context, case):
    """Cleans up and returns any errors."""
    try:
        context.end_of_case()
        return []
    except Exception as error:
        report_error(error, f"{case.name}: what it left could not be removed: {error}")
        return [f"{case.name}: what it left could not be removed: {error}"]


def run_case(context, case, options, present, progress):
    """Runs every client and broker in each round, so that machine noise affects them equally. Returns any errors."""
    runner, failed = runner_of(context, case), {}
    cells = cells_of(case, options, present)
    if not cells:
        return []
    for number in range(rounds_of(case, options)):
        for client, broker in cells[number % len(cells) :] + cells[: number % len(cells)]:
            if (client, broker) in failed:
                continue
            idle = (
                0.0 if options.quick else require_idle(options.busy_ok)
            )  # measuring it takes longer than a quick round
            if number == 0 and not options.append:
                context.results.forget(case.name, client.name, broker)
            try:
                sample = runner.round(client, broker)
            except Exception as error:  # one failed cell must not abort an overnight run
                failed[client, broker] = f"{case.name}: {client.name} on {broker}: {error}"
                report_error(error, failed[client, broker])
                give_up(context, broker)
                continue
            context.results.add(case.name, client.name, broker, {**sample, "round": number, "idle": idle})
            progress.report(show(case.name, client.name, broker, sample))
    return list(failed.values())


def measure(options, selected, results):
    found = [
        client for client in clients.all_clients(options.bin) if not options.client or client.name in options.client
    ]
    by_name = {client.name: client for client in found}
    options.absent = absences(found, options.bin)
    for name, why in options.absent.items():
        print(f"bench: {name}: absent ({why})", file=sys.stderr)
    variants = [
        clients.Variant(by_name[base], name, idempotent=idempotent)
        for name, (base, idempotent) in cases.VARIANTS.items()
        if base in by_name
    ]
    present = [client for client in [*found, *variants, clients.NoClient()] if not client.absent]
    results.begin(
        {
            **machine.description(),
            "commit": commit(),
            "date": time.strftime("%Y-%m-%d"),
            "versions": {client.name: client.version() for client in found if not client.absent},
            "absent": options.absent,
            "librdkafka_tuned": True,
        }
    )
    brokers, wrong = Brokers(options.bin / "klamm-broker"), []
    context = Context(brokers, results, clients.Klamm(options.bin), options.seconds, options.quick)
    progress = Progress(sum(rounds_of(case, options) * len(cells_of(case, options, present)) for case in selected))
    try:
        for case in selected:
            wrong += run_case(context, case, options, present, progress) + end_of_case(context, case)
    finally:
        try:
            brokers.close()
        finally:
            context.stack.close()
    return wrong


def what_is_missing(results, selected, out):
    """Checks that the short run produced the page, the plots, and a verified sample for each client and broker.

    Outside CI, optional components that are not installed do not count as missing.
    """
    excused = set() if os.environ.get("CI") else set(results.runs[results.run]["absent"])
    for case in selected:
        for broker in case.brokers:
            for client in (client for client in case.clients if in_short_form(client, broker)):
                if not needs(case, client, broker) & excused and not any(
                    one["verified"] for one in results.of(case.name, client, broker)
                ):
                    yield f"{case.name}: nothing from {client} on {broker}"
    page = (out / "README.md").read_text()
    for case in selected:
        wanted = case.work.get("shown", case.name)
        if wanted not in page and not (case.kind == "micro" and micro.PROGRAM in excused):
            yield f"{wanted} is not in {out}/README.md"
    pictures = list(out.glob("*.png"))
    if (
        "matplotlib" not in excused
        and not pictures
        or not all(picture.read_bytes().startswith(b"\x89PNG") for picture in pictures)
    ):
        yield f"no pictures in {out}"


ENDING = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def terminated(number, _frame):
    """Stops all child processes. Ignores further signals, because timeout(1) sends two."""
    for one in ENDING:
        signal.signal(one, signal.SIG_IGN)
    sys.exit(128 + number)


def end_by_signals():
    """Installs signal handlers, except for signals that are already ignored, as under nohup(1)."""
    for one in ENDING:
        if signal.getsignal(one) != signal.SIG_IGN:
            signal.signal(one, terminated)


def main():
    options = arguments()
    selected = cases.chosen(cases.all_cases(), options.cases)
    if options.list:
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # for `| head`
        print("\n".join(case.name for case in selected))
        return 0
    machine.enter()
    end_by_signals()
    if options.quick:
        shutil.rmtree(options.out, ignore_errors=True)
    results = Results(options.out / "results.json")
    try:
        wrong = [] if options.report else measure(options, selected, results)
    finally:
        report.write(results, options.out)
    if options.quick:
        wrong += what_is_missing(results, selected, options.out)
    for line in wrong:
        print(f"bench: FAILED: {line}", file=sys.stderr)
    return 1 if wrong else 0


if __name__ == "__main__":
    os.chdir(ROOT)
    sys.exit(main())
