#!/usr/bin/env python3
"""Runs mypy --strict on the Python package, on typed_usage.py, and on the new Python sources other than tests."""

import os
import re
import subprocess
import sys

from klammtest import peers
from sources import ROOT, files, only_new, output_of, scripts

PACKAGE = "bindings/python/klamm"
WORK = ROOT / "build" / "mypy"
TESTS = re.compile(r"^tests/|(^|/)(test_\w+|conftest)\.py$")


def generate_modules() -> None:
    """Writes the package's modules that only a build tree has."""
    (WORK / "klamm").mkdir(parents=True, exist_ok=True)
    output_of(sys.executable, "bindings/python/generate.py", WORK / "klamm", *files("bindings/c/include/*.h"))


def passes(*arguments: str) -> bool:
    environment = {**os.environ, "MYPYPATH": f"{ROOT}/bindings/python:{WORK}", "MYPY_CACHE_DIR": f"{WORK}/cache"}
    command = [str(peers.mypy()), "--strict", "--no-error-summary", *arguments]
    return subprocess.run(command, cwd=ROOT, env=environment).returncode == 0


def main() -> None:
    generate_modules()
    others = [path for path in only_new(scripts(".py", "python3")) if not (TESTS.search(path) or PACKAGE in path)]
    # Each gets its own run, because two scripts may have the same name. The older modules that it imports are silent.
    results = [passes(PACKAGE, "tests/lint/typed_usage.py"), *(passes("--follow-imports=silent", p) for p in others)]
    print(f"types: the package and {len(others)} other files, {results.count(False)} with problems")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
