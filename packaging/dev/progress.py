#!/usr/bin/env python3
"""Runs Ninja and shows its progress in one line. Warnings and errors pass through.

usage: progress.py LABEL COMMAND...
"""

import os
import pathlib
import re
import subprocess
import sys
import time

TIMES = pathlib.Path(__file__).resolve().parents[2] / "build" / "times.txt"
LOG_INTERVAL = 30  # seconds between progress lines if the output is not a terminal


def duration(seconds):
    seconds = round(seconds)
    return f"{seconds} s" if seconds < 60 else f"{seconds // 60} min {seconds % 60} s"


def record_time(step, seconds):
    """Notes how long a step took, for CI's list of the slowest ones."""
    if os.environ.get("CI"):
        with open(TIMES, "a") as times:
            print(f"{seconds:6.0f} s  {step}", file=times)


class Progress:
    """A status line on standard error. A terminal shows it in place, and a log gets it at intervals."""

    def __init__(self, label):
        self.label, self.on_terminal = label, sys.stderr.isatty()
        self.began = self.logged = time.monotonic()

    def elapsed(self):
        return time.monotonic() - self.began

    def show(self, done, total):
        line = f"dev: {self.label}: {done} of {total}, {duration(self.elapsed())}"
        if self.on_terminal:
            print(f"\r{line}\033[K", end="", file=sys.stderr, flush=True)
        elif time.monotonic() - self.logged >= LOG_INTERVAL:
            self.logged = time.monotonic()
            print(line, file=sys.stderr, flush=True)

    def clear(self):
        if self.on_terminal:
            print("\r\033[K", end="", file=sys.stderr, flush=True)

    def say(self, line):
        self.clear()
        print(line.rstrip("\n"), file=sys.stderr, flush=True)


def start(command, **environment):
    """Starts a command whose output is read line by line."""
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    return subprocess.Popen(command, text=True, errors="replace", env={**os.environ, **environment}, **pipes)


def main(label, *command):
    progress = Progress(label)
    with start(command, NINJA_STATUS="[%f/%t] ") as ninja:
        for line in ninja.stdout:
            if step := re.match(r"\[(\d+)/(\d+)\] ", line):
                progress.show(*step.groups())
            elif not line.startswith(("ninja: no work", "ninja: Entering", "-- ")):
                progress.say(line)
    progress.clear()
    if ninja.returncode == 0 and progress.elapsed() >= LOG_INTERVAL:
        progress.say(f"dev: {label} took {duration(progress.elapsed())}")
        record_time(label, progress.elapsed())
    return ninja.returncode


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
    except KeyboardInterrupt:
        sys.exit(130)
