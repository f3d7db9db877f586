"""What the benchmark programs share: options, progress, repetition, and the page with their results."""

import argparse
import collections
import contextlib
import pathlib
import re
import signal
import subprocess
import sys
import time

from klammtest.run import ROOT

import machine
from report import table

DOCS = ROOT / "docs" / "bench"
IDLE_WAIT = 30  # seconds
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
SHARED_OPTIONS = {
    "--quick": {"action": "store_true", "help": "check the harness with a short run; implies --busy-ok"},
    "--busy-ok": {"action": "store_true", "help": "measure even if the machine is busy"},
    "--bin": {"default": ROOT / "build" / "release" / "bin", "type": pathlib.Path, "help": "folder of our programs"},
}


def positive(kind):
    def parse(text):
        number = kind(text)
        if not number > 0:
            raise ValueError
        return number

    parse.__name__ = f"positive {kind.__name__}"  # argparse says "invalid positive int value"
    return parse


def terminated(number, _frame):
    """Stops all child processes. Ignores further signals, because timeout(1) sends two."""
    for stop_signal in STOP_SIGNALS:
        signal.signal(stop_signal, signal.SIG_IGN)
    sys.exit(128 + number)


def stop_on_signals() -> None:
    """From now on a signal ends the program cleanly, unless it is ignored, as by nohup(1)."""
    for stop_signal in STOP_SIGNALS:
        if signal.getsignal(stop_signal) != signal.SIG_IGN:
            signal.signal(stop_signal, terminated)


class Parser(argparse.ArgumentParser):
    """The command line of `./dev bench NAME`. `shared` names the SHARED_OPTIONS that the program takes."""

    def __init__(self, name, description, *shared, example):
        super().__init__(f"./dev bench {name}".strip(), description=description)
        self.epilog, self.formatter_class = f"example: {self.prog} {example}", argparse.RawDescriptionHelpFormatter
        self.set_defaults(quick=False, case=None, client=None)
        for flag in shared:
            self.add_argument(flag, **SHARED_OPTIONS[flag])

    def add_number(self, flag, default, text, kind=int):
        self.add_argument(flag, type=positive(kind), default=default, help=f"{text} (%(default)s)")

    def add_filter(self, flag, choices):
        self.add_argument(flag, action="append", choices=choices, help="measure only this one; may be repeated")

    def start(self):
        """Returns the options, and calls stop_on_signals()."""
        stop_on_signals()
        return self.parse_args()


def progress(text):
    print(f"bench: {time.strftime('%X')} {text}", file=sys.stderr, flush=True)


class TimeLimitExceeded(Exception):
    pass


@contextlib.contextmanager
def time_limit(seconds):
    def expire(*_):
        raise TimeLimitExceeded(f"not finished after {seconds} s")

    signal.signal(signal.SIGALRM, expire)
    signal.alarm(seconds)
    try:
        yield
    finally:
        signal.alarm(0)


def in_turns(rounds, subjects, sample):
    """Returns the results of sample(subject), as a list for each subject."""
    samples = [[] for _ in subjects]
    for number in range(1, rounds + 1):
        progress(f"round {number} of {rounds}")
        for subject, results in zip(subjects, samples):
            results.append(sample(subject))
    return samples


class ComparisonTable:
    """A table with a column for each kind of cluster. cell(figure) returns the text of a figure."""

    def __init__(self, kinds, cell):
        self.kinds, self.cell, self.figures = kinds, cell, collections.defaultdict(list)

    def fill(self, measure):
        """Runs the generator measure(kind), which yields (row, figure), for one kind after the other."""
        for kind in self.kinds:
            with contextlib.closing(measure(kind)) as rows:
                for row, figure in rows:
                    progress(f"{kind.name}: {row}: {self.cell(figure)}")
                    self.figures[row].append(figure)

    def table(self, title):
        titles, rows = [title, *(kind.name for kind in self.kinds), *["ratio"] * (len(self.kinds) == 2)], []
        for row, figures in self.figures.items():
            cells = [row, *map(self.cell, figures)]
            if len(figures) == 2:
                cells.append(f"{figures[0] / figures[1]:.2f}" if figures[1] > 0 else "")
            rows.append(cells + ["-"] * (len(titles) - len(cells)))
        return table(titles, rows)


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


def describe_run(busy_ok):
    """Waits for an idle machine. Returns when, where and at which commit the run takes place."""

    def git(*words):
        return subprocess.run(["git", "-C", ROOT, *words], capture_output=True, text=True, check=False).stdout.strip()

    commit = git("rev-parse", "--short=10", "HEAD") or "unknown"
    if git("status", "--porcelain", "--untracked-files=no", "--", ".", ":!docs/bench"):
        commit += " with changes"
    return {"idle": require_idle(busy_ok), "date": time.strftime("%Y-%m-%d"), "commit": commit, **machine.description()}


class Page:
    """A page in docs/bench. Create it before the measurement, because it waits for an idle machine."""

    def __init__(self, name, options):
        self.path, self.run = DOCS / name, describe_run(options.busy_ok or options.quick)
        self.is_trial = options.busy_ok or options.quick or options.case or options.client

    def publish(self, *paragraphs):
        """Prints the results. Unless the run was a trial, it also replaces the page's section "Results"."""
        run = "{date}, commit {commit}: {processors} × {model}, {idle:.0f} % idle before the run".format(**self.run)
        section = "\n".join(["## Results\n", f"{run}.\n", *paragraphs, ""])
        print(section)
        if not self.is_trial:
            self.path.write_text(re.sub("(?ms)^## Results\n\n.*?(?=^## )", lambda _: section, self.path.read_text()))
