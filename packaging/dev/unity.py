#!/usr/bin/env python3
"""Works on the unity files that unity.cmake has written in a build tree.

usage: unity.py update TREE    move the sources with uncommitted changes into files of their own, and the others back
       unity.py commands TREE  print a compilation database with one command for each source

After an update, editing a source again compiles only that source, and needs no new run of CMake.
"""

import json
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PRECOMPILED_HEADER = re.compile(
    r" -Winvalid-pch|(?: -Xclang)? -include(?:-pch)?(?: -Xclang)? (?:\"[^\"]*|\S*)cmake_pch\S*"
)


def included(file):
    return re.findall(r'"(.+)"', file.read_text())


def sources_of(file, tree):
    """Returns the sources of a unity file, or else the file itself."""
    file = pathlib.Path(file).resolve()
    if file.parent != tree / "unity":
        return [file]
    return [((file.parent if name.startswith("../") else ROOT) / name).resolve() for name in included(file)]


def edited_files():
    if not shutil.which("git"):
        return set()
    command = ["git", "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all"]
    status = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout  # empty outside a repository
    return {entry[3:] for entry in status.split("\0")}


def write_if_changed(file, names):
    if not file.exists() or included(file) != names:
        file.write_text("".join(f'#include "{name}"\n' for name in names))


def update(tree):
    edited = edited_files()
    for listing in tree.glob("unity/*.txt"):
        names, stem = included(listing), listing.stem
        write_if_changed(listing.with_name(f"{stem}.cc"), [name for name in names if name not in edited])
        write_if_changed(listing.with_name(f"{stem}_edited.cc"), [name for name in names if name in edited])


def commands(tree):
    """Returns CMake's database with each unity file replaced by its sources, and without precompiled headers."""
    entries = {}
    for entry in json.loads((tree / "compile_commands.json").read_text()):
        for source in map(str, sources_of(entry["file"], tree)):
            command = PRECOMPILED_HEADER.sub("", entry["command"]).replace(entry["file"], source)
            if "cmake_pch" not in source:
                entries.setdefault(source, {"directory": entry["directory"], "command": command, "file": source})
    return list(entries.values())


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[1] not in ("update", "commands"):
        sys.exit(__doc__)
    if sys.argv[1] == "update":
        update(pathlib.Path(sys.argv[2]).resolve())
    else:
        json.dump(commands(pathlib.Path(sys.argv[2]).resolve()), sys.stdout, indent=1)
