#!/usr/bin/env python3
"""Runs the Python package's tests on an installed wheel, with the oldest and the newest Python from conda-forge."""

import argparse
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import tomllib

from klammtest import peers
from klammtest.run import BIN, ROOT

CONDA = ROOT / "packaging" / "conda"
TESTS = ROOT / "tests" / "integration" / "bindings" / "python"


def requirements():
    """Joins the packages of the tests' usual environments. The last version counts, if they pin different ones."""
    lists = [python().parents[1] / ".complete" for python in (peers.pytest, peers.otel_python, peers.schemas)]
    return {re.match(r"[\w-]+", word)[0]: word for path in lists for word in path.read_text().split()}.values()


def install(wheel, version, work):
    """Returns the Python of a new environment that has the wheel with all its extras."""
    name = f"python-{version}"
    (work / f"{name}.txt").write_text(f"python={version}\n")
    peers.run(CONDA / "create", work / f"{name}.txt")
    peers.run(ROOT / "build" / "env" / name / "bin" / "python3", "-m", "venv", work / name)
    extras = ",".join(tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"])
    python = work / name / "bin" / "python3"
    quick = ["-q", "--disable-pip-version-check", "--no-compile"]
    peers.run(python, "-m", "pip", "install", *quick, f"{wheel}[{extras}]", *requirements())
    return python


def failures(wheel, files, work):
    environment = os.environ | {"PYTHONPATH": str(ROOT / "tests" / "support" / "python")}
    for pins in (
        "dist.txt",
        "dev.txt",
    ):  # `./dev stress package.toolchains.newest update` keeps the second one at the newest Python
        version = re.search(r"^python=(.*)", (CONDA / pins).read_text(), re.M)[1]
        python = install(wheel, version, work)
        for file in files:
            title = f"{file.name} on Python {version}"
            print(title, flush=True)
            command = [python, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-o", "faulthandler_timeout=120", file]
            if subprocess.run(command, cwd=work, env=environment, timeout=600).returncode:
                yield title


def main():
    parser = argparse.ArgumentParser("./dev stress package.wheel_on_pythons", description=__doc__)
    parser.add_argument("--wheel", type=os.path.abspath, metavar="FILE", help="default: a wheel of the release build")
    parser.add_argument("names", nargs="*", metavar="NAME", help="run only test_NAME.py")
    options = parser.parse_args()
    files = [TESTS / f"test_{name}.py" for name in options.names] or sorted(TESTS.glob("test_*.py"))
    with tempfile.TemporaryDirectory(prefix="klamm-wheel-") as folder:
        work = pathlib.Path(folder)
        if not options.wheel:
            peers.run(peers.packers(), ROOT / "packaging" / "dist" / "make_dist.py", BIN.parent, work)
        if failed := list(failures(options.wheel or next(work.glob("*.whl")), files, work)):
            sys.exit("\n".join(f"failed: {title}" for title in failed))
    print(f"{len(files)} test files passed on both versions")


if __name__ == "__main__":
    main()
