#!/usr/bin/env python3
"""Prints a build tree's compilation database with one command for each source, instead of each unity file.

usage: unity.py commands TREE
"""

import json
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PRECOMPILED_HEADER = re.compile(
    r" -Winvalid-pch|(?: -Xclang)? -include(?:-pch)?(?: -Xclang)? (?:\"[^\"]*|\S*)cmake_pch\S*"
)


def sources_of(file):
    """Returns the sources of a unity file, or else the file itself."""
    file = pathlib.Path(file).resolve()
    if file.parent.name != "Unity":
        return [file]
    names = re.findall(r'"(.+)"', file.read_text())
    return [((file.parent if name.startswith("../") else ROOT) / name).resolve() for name in names]


def commands(tree):
    """Returns CMake's database with each unity file replaced by its sources, and without precompiled headers."""
    entries = {}
    for entry in json.loads((tree / "compile_commands.json").read_text()):
        for source in map(str, sources_of(entry["file"])):
            command = PRECOMPILED_HEADER.sub("", entry["command"]).replace(entry["file"], source)
            if "cmake_pch" not in source:
                entries.setdefault(source, {"directory": entry["directory"], "command": command, "file": source})
    return list(entries.values())


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[1] != "commands":
        sys.exit(__doc__)
    json.dump(commands(pathlib.Path(sys.argv[2]).resolve()), sys.stdout, indent=1)
