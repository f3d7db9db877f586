#!/usr/bin/env python3
"""Runs the blocks of one page in order, as a reader would:  run.py PAGE --programs FOLDER

One klamm-broker serves the whole page; a block tagged "broker" starts it, if present. The blocks run in a
folder of their own. In commands, the runner replaces 9092 with the broker's port, the other PORTS with free ports,
and /tmp/ and build/release/bin with this run's folders.
"""

import argparse
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time

from klammtest import peers
from klammtest.broker import KlammBroker
from klammtest.run import BIN, reserve_ports, run

import pages

SECONDS = 60
PORTS = ("9092", "19443", "19093", "29092", "29093", "39092", "39093", "9404", "9308", "8081")


class Failure(Exception):
    pass


class BackgroundProgram:
    """A program that keeps running during the rest of the page."""

    def __init__(self, block, command, **options):
        self.block = block
        self.file = tempfile.TemporaryFile("w+b")
        self.process = subprocess.Popen(command, stdout=self.file, start_new_session=True, **options)

    def printed(self):
        return os.pread(self.file.fileno(), 1 << 20, 0).decode(errors="replace")

    def await_output(self, expected):
        """Waits for the expected output, or for the first line if the page shows no output."""
        deadline = time.monotonic() + SECONDS
        while not (pages.matches(expected, self.printed()) if expected is not None else "\n" in self.printed()):
            if self.process.poll() is not None:
                raise Failure(f"ended with {self.process.returncode} and printed {self.printed()!r}")
            if time.monotonic() > deadline:
                raise Failure(f"printed within {SECONDS} s only {self.printed()!r}")
            time.sleep(0.02)

    def stop(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, 15)
        code = self.process.wait(20)
        self.file.close()
        if code not in (0, -15, 143):
            raise Failure(f"{self.block.place}: ended with {code}")


class Page:
    def __init__(self, page, programs):
        self.name = pages.name_of(page)
        self.blocks = pages.blocks_of(page)
        self.programs = pathlib.Path(programs)
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="klamm-docs-"))
        self.started = []
        self.environment = dict(os.environ)
        self.ports = dict(zip(PORTS, reserve_ports(len(PORTS))))

    def run(self):
        """Runs the blocks and returns how many ran."""
        own = any("broker" in block.words for block in self.blocks)
        broker = None if own or not self.blocks else KlammBroker().start()
        if broker:
            self.ports["9092"] = broker.port
        (self.folder / "build" / "release").mkdir(parents=True)
        (self.folder / "build" / "release" / "bin").symlink_to(BIN)
        try:
            return sum(self.run_block(block) for block in self.blocks)
        finally:
            with contextlib.ExitStack() as stack:  # a program that has failed must not leave the others running
                stack.callback(shutil.rmtree, self.folder)
                if broker:
                    stack.callback(broker.close)
                for background in self.started:
                    stack.callback(background.stop)

    def run_block(self, block):
        if block.excuse:
            print(f"{block.place}: {block.language} block: {block.excuse}")
            return 0
        begun = time.monotonic()
        try:
            getattr(self, "run_" + block.kind)(block)
        except (Failure, subprocess.TimeoutExpired) as error:
            raise Failure(f"{block.place}: the {block.language} block {error}") from None
        print(f"{block.place}: {block.kind} ran in {time.monotonic() - begun:.2f} s", flush=True)
        return 1

    def run_program(self, block):
        self.command(block, [self.programs / f"docs_{self.name}_{block.number}"])

    run_test = run_c = run_program

    def run_python(self, block):
        if block.words:
            self.environment["PATH"] = f"{pathlib.Path(peers.pytest()).parent}:{self.environment['PATH']}"
            return self.run_properties(block)
        python = peers.otel_python() if "klamm.otel" in block.code else peers.pytest()
        self.expect([python, self.python_file(block)], block.output)

    def run_pytest(self, block):
        pytest = [peers.pytest(), "-m", "pytest", "-q", "-p", "klamm.pytest_plugin", "--strict-markers"]
        self.expect([*pytest, self.python_file(block)], block.output)

    def python_file(self, block):
        """Writes the block to a file whose line numbers are those of the page."""
        file = self.folder / f"block_{block.number}.py"
        file.write_text("\n" * (block.line - 1) + self.here(block.code), encoding="utf-8")
        return file

    def run_fragment(self, block):
        self.command(block, [self.programs / f"docs_{self.name}", str(block.number)])

    def run_sh(self, block):
        self.command(block, ["bash", "-euo", "pipefail", "-c", self.here(block.code)])

    def run_console(self, block):
        for part in re.split(r"^\$ ", block.code, flags=re.M)[1:]:
            lines = part.replace("\\\n", "\\\x00").split("\n", 1)
            self.expect(
                ["bash", "-euo", "pipefail", "-c", self.here(lines[0].replace("\\\x00", "\\\n"))],
                lines[1].replace("\\\x00", "\\\n"),
            )

    def run_properties(self, block):
        file = self.folder / block.words[0]
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(self.here(block.code))

    run_source = run_properties

    def run_cmake(self, block):
        with open(self.folder / block.words[0], "a") as file:
            file.write(block.code)

    def run_java(self, block):
        shutil.copy(peers.junit(), self.folder)
        self.run_properties(block)

    def run_js(self, block):
        if "from 'vitest'" in block.code:
            (self.folder / "node_modules").symlink_to(peers.vitest())  # import ignores NODE_PATH
        elif "require('kafkajs')" in block.code:
            self.environment["NODE_PATH"] = str(peers.kafkajs())
        self.run_properties(block)

    def run_go(self, block):
        for name in ("go.mod", "go.sum"):
            shutil.copy(peers.SOURCES / "franz" / name, self.folder)
        # The page has its own HOME, where Go would fetch and compile everything again.
        self.environment |= json.loads(run("go", "env", "-json", "GOCACHE", "GOMODCACHE", "GOENV").stdout)
        self.environment["CGO_ENABLED"] = "0"  # as for the peers, whose compiled packages are in that cache
        self.run_properties(block)

    def command(self, block, command):
        if {"background", "broker"} & set(block.words):
            self.started.append(BackgroundProgram(block, command, **self.place()))
            self.started[-1].await_output(None if block.output is None else self.here(block.output))
        else:
            self.expect(command, block.output)

    def expect(self, command, output):
        done = subprocess.run(command, capture_output=True, timeout=4 * SECONDS, **self.place())
        printed, errors = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
        if done.returncode != 0:
            raise Failure(f"exited with {done.returncode}\n{printed}{errors}")
        if output is not None and not pages.matches(self.here(output), printed):
            raise Failure(f"printed\n{printed}instead of\n{self.here(output)}{errors}")

    def place(self):
        environment = dict(
            self.environment,
            PATH=f"{BIN}:{self.environment['PATH']}",
            DOCS_SERVERS=f"localhost:{self.ports['9092']}",
            DOCS_REGISTRY=f"http://localhost:{self.ports['8081']}",
            PYTHONPATH=str(BIN.parent / "python"),
            HOME=str(self.folder),
            NO_COLOR="1",  # vitest colours its output even in a pipe
        )
        return {"cwd": self.folder, "env": environment, "stdin": subprocess.DEVNULL}

    def here(self, text):
        return re.sub(rf"\b({'|'.join(PORTS)})\b", lambda match: str(self.ports[match[0]]), text).replace(
            "/tmp/", f"{self.folder}/"
        )


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("page")
    parser.add_argument("--programs", default=BIN.parent / "docs")
    arguments = parser.parse_args()
    try:
        ran = Page(arguments.page, arguments.programs).run()
    except (Failure, pages.PageError) as error:
        sys.exit(str(error))
    print(f"{arguments.page}: {ran} blocks ran")


if __name__ == "__main__":
    main()
