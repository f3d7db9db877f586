#!/usr/bin/env python3
"""Runs the formatters and linters. Also fails on a C++ line over the limit, and on a source that nothing builds.

usage: check_style.py BUILD_TREE | --fix
"""

import json
import pathlib
import re
import subprocess
import sys

from klammtest import peers
from sources import ROOT, files, output_of, scripts

LINE_LIMIT = int(re.search(r"ColumnLimit: (\d+)", (ROOT / ".clang-format").read_text())[1])


def complaints(*command):
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return (done.stdout.strip().splitlines() or [f"{command[0]} failed"]) if done.returncode else []


def unformatted(paths):
    report = "\n".join(complaints(peers.clang_format(), "--dry-run", "--Werror", *paths))
    names = sorted(set(re.findall(r"^(\S+):\d+:\d+: error:", report, re.M)))
    return [f"{path}: is not formatted; run ./dev lint --fix" for path in names] or report.splitlines()


def long_lines(paths):
    for path in paths:
        for number, line in enumerate((ROOT / path).read_text().splitlines(), 1):
            if len(line) > LINE_LIMIT:
                yield f"{path}:{number}: has {len(line)} characters; the limit is {LINE_LIMIT}"


def unbuilt(paths, tree):
    commands = json.loads(output_of(sys.executable, "packaging/dev/unity.py", "commands", tree))
    built = {pathlib.Path(command["file"]).resolve() for command in commands}
    return [f"{path}: no target builds it" for path in paths if ROOT / path not in built]


def main():
    if len(sys.argv) != 2 or sys.argv[1] == "--help":
        sys.exit(__doc__)
    cpp, python, shell = files("*.h", "*.cc"), scripts(".py", "python3"), scripts(".sh", "sh")
    if sys.argv[1] == "--fix":
        output_of(peers.clang_format(), "-i", *cpp)
        output_of(peers.black(), "--quiet", *python)
        return
    problems = [
        *unformatted(cpp),
        *long_lines(cpp),
        *unbuilt(files("*.cc"), pathlib.Path(sys.argv[1]).resolve()),
        *complaints(peers.black(), "--check", *python),
        *complaints(peers.flake8(), *python),
        *complaints("shellcheck", "--format=gcc", "--external-sources", *shell),
    ]
    print(
        *problems,
        f"style: {len(cpp)} C++, {len(python)} Python and {len(shell)} shell files, {len(problems)} problems",
        sep="\n",
    )
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
