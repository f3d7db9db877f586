#!/usr/bin/env python3
"""Measures Klamm and its peers in one run, and writes the page, plots and figures in docs/bench.

With CASE or --client, measures only those cells and keeps the others.
"""

import collections
import os
import pathlib
import sys
import time

from klammtest.run import ROOT

import cases
import clients
import link
import machine
import report
from program import DOCS, Parser, describe_run, time_limit
from results import Results
from runner import Runner

QUICK_OUT = ROOT / "build" / "bench-quick"
SAMPLE_LIMIT = 240  # seconds, including the start of a broker, for a window of one second
MAX_FAILURES = 2  # of one cell
SLOW_STARTERS, SLOW_EVERY = (cases.JAVA, cases.KAFKA), 2  # a JVM takes part in every second round


def add_round_options(parser, rounds, minutes):
    """Adds the options that measure() needs, apart from --busy-ok and --bin."""
    parser.add_number("--rounds", rounds, "maximum number of rounds")
    parser.add_number("--minutes", minutes, "time limit for all rounds", float)
    parser.add_number("--seconds", 1, "measured time of one sample", float)


def arguments():
    parser = Parser("", __doc__, "--quick", "--busy-ok", "--bin", example="'keys/*' latency --client Klamm")
    add_round_options(parser, rounds=5, minutes=50)
    parser.add_filter("--client", cases.CLIENTS)
    add = parser.add_argument
    add("cases", nargs="*", metavar="CASE", help="case names, name prefixes, globs or 'contested' (default: all)")
    add("--list", action="store_true", help="print the cases that would run")
    add("--report", action="store_true", help="measure nothing: write the page and plots from results.json")
    add("--out", default=DOCS, type=pathlib.Path, help="folder of the results (default docs/bench)")
    options = parser.start()
    if options.quick:
        options.rounds, options.seconds, options.busy_ok = 1, 0.1, True
        options.out = QUICK_OUT if options.out == DOCS else options.out
    return options


class Rounds:
    """Measures every case once per round, until the rounds or the time are used up. Threading: one thread."""

    def __init__(self, runner, results, options):
        self.runner, self.results, self.options = runner, results, options
        self.begin, self.errors, self.failures, self.sampled = time.monotonic(), [], collections.Counter(), set()

    def elapsed(self):
        return time.monotonic() - self.begin

    def log(self, text):
        minutes, seconds = divmod(int(self.elapsed()), 60)
        print(f"bench: {minutes}:{seconds:02} of {self.options.minutes:g} min, {text}", file=sys.stderr, flush=True)

    def attempt(self, name, action):
        """Returns whether the action succeeded. An error is recorded, because it must not end the run."""
        try:
            with time_limit(int(SAMPLE_LIMIT * max(1, self.options.seconds))):
                action()
            return True
        except Exception as error:
            self.errors.append(f"{name}: {type(error).__name__}: {error}")
            self.log(f"FAILED: {self.errors[-1]}")
            return False

    def sample(self, case, subject, number):
        def take():
            sample = self.runner.sample(case, subject)
            self.results.add(case, subject, sample)
            self.sampled.add((case, subject))
            figures = ", ".join(f"{field} {report.number(figure)}" for field, figure in sample.items())
            self.log(f"round {number + 1}: {case.name} {subject}: {figures}")

        if not self.attempt(f"{case.name} {subject}", take):
            self.failures[case, subject] += 1
            self.results.add_failure(case, subject)
            self.attempt(f"{case.name}: stopping the broker", lambda: self.runner.recover(case))

    def is_due(self, case, subject, number):
        rests = subject in SLOW_STARTERS and number % SLOW_EVERY
        rests = rests or case.is_transfer and subject in cases.TRANSFER_PEERS  # one sample lasts a minute
        return not (rests and (case, subject) in self.sampled) and self.failures[case, subject] < MAX_FAILURES

    def run(self, cells):
        """Takes {case: subjects}. A case's subjects run one after another, so that noise affects them equally."""
        for number in range(self.options.rounds):
            for case, subjects in cells.items():
                if self.elapsed() > 60 * self.options.minutes:
                    self.errors += [f"{case.name} and later cases: out of time"] if number == 0 else []
                    return
                due = [subject for subject in subjects if self.is_due(case, subject, number)]
                first = number % max(1, len(due))
                for subject in due[first:] + due[:first]:
                    self.sample(case, subject, number)
                if not self.attempt(f"{case.name}: deleting its topic", self.runner.end_case):
                    self.attempt(f"{case.name}: stopping the broker", lambda: self.runner.recover(case))


def measure(cells, found, results, options, make_runner=Runner):
    """Adds the samples to `results`, and returns the errors."""
    run = describe_run(options.busy_ok) | {"versions": {client.name: client.version() for client in found}}
    if link.is_possible():
        run |= link.tcp_buffers()
    elif any(case.round_trip for case in cells):
        print(f"bench: {report.LINKS_SKIPPED}", file=sys.stderr)
        run["links_skipped"], cells = True, {case: subjects for case, subjects in cells.items() if not case.round_trip}
    results.begin(run)
    rounds = Rounds(make_runner(options.bin, found, options.seconds), results, options)
    try:
        rounds.run(cells)
    finally:
        rounds.attempt("stopping the brokers", rounds.runner.close)
    return rounds.errors


def exit_code(errors):
    for error in errors:
        print(f"bench: FAILED: {error}", file=sys.stderr)
    return 1 if errors else 0


def measure_available(selected, results, options):
    """Skips the peers that are not installed. That is an error only in CI."""
    every = clients.all_clients(options.bin)
    absent = {client.name: client.absent for client in every if client.absent}
    for name, reason in absent.items():
        print(f"bench: skipping {name}: {reason}", file=sys.stderr)
    skipped = set(absent) | ({cases.KAFKA} if cases.JAVA in absent else set())
    if options.client:
        skipped |= {*cases.CLIENTS, *cases.START.subjects, cases.BARE_TCP} - set(options.client)
    cells = {
        case: [subject for subject in case.subjects if subject not in skipped]
        for case in selected
        if case.broker not in cases.KAFKAS or cases.JAVA not in absent
    }
    found = [client for client in every if not client.absent]
    errors = measure(cells, found, results, options)
    return errors + (list(absent.values()) if os.environ.get("CI") else [])


def main():
    options = arguments()
    selected = cases.chosen(options.cases) or (cases.QUICK if options.quick else cases.ALL)
    if options.list:
        print("\n".join(f"{case.name:32}{case.title}" for case in selected))
        return 0
    results = Results(options.out / "results.json", keep=options.report or options.cases or options.client)
    results.keep_only(cases.ALL)
    if options.report:
        if not results.cells:
            sys.exit(f"bench: {results.path} has no results")
        report.write(results, options.out)
        return 0
    machine.enter()
    try:
        return exit_code(measure_available(selected, results, options))
    finally:
        if results.cells:
            report.write(results, options.out)
            for table in report.GOAL_TABLES:
                print(table(results))


if __name__ == "__main__":
    os.chdir(ROOT)
    sys.exit(main())
