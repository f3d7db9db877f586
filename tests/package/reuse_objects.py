#!/usr/bin/env python3
"""A CMAKE_CXX_COMPILER_LAUNCHER that reuses Klamm's objects from an existing build with the same definitions (-D).

Other sources are compiled normally. A missing object is an error, because silently recompiling the library would take
minutes.

usage: reuse_objects.py TREE COMPILER ARGS...
"""

import functools
import json
import os
import pathlib
import re
import shlex
import sys

SOURCE_DIRECTORIES = ("/libclient/", "/broker-ref/")


def klamm_sources(path):
    """Returns tree-independent names for the Klamm sources, generated or not, that this file stands for."""
    paths = [path]
    if pathlib.Path(path).parent.name == "Unity":
        names = re.findall(r'"(.+)"', pathlib.Path(path).read_text())  # generated ones are relative to this file
        paths = [os.path.normpath(f"{path}/../{name}") if name.startswith("..") else "/" + name for name in names]
    return [path[path.rindex(part) :] for path in paths for part in SOURCE_DIRECTORIES if part in path]


def definitions(words):
    """Leaves out the hardening, which only Klamm's own build has."""
    return {word for word in words if word.startswith("-D") and "_FORTIFY_SOURCE" not in word}


@functools.cache
def compiled(tree):
    """Returns {source: (its command, its object file)}. The object of a unity file goes with its first source only."""
    found = {}
    for entry in json.loads(pathlib.Path(tree, "compile_commands.json").read_text()):
        sources = klamm_sources(entry["file"])
        words = shlex.split(entry["command"]) if sources else None
        for position, source in enumerate(sources):
            path = None if position else os.path.join(entry["directory"], words[words.index("-o") + 1])
            found.setdefault(source, (words, path))  # the tests, which come later, compile some sources again
    return found


def objects(tree, sources, command):
    for source in sources:
        words, path = compiled(tree).get(source, (None, None))
        if words is None or definitions(words) != definitions(command):
            sys.exit(f"{tree} did not compile {source} with {' '.join(sorted(definitions(command)))}")
        if path:
            yield path


def main():
    tree, *command = sys.argv[1:]
    if "-c" in command:
        source, target, depends = (command[command.index(option) + 1] for option in ("-c", "-o", "-MF"))
        if sources := klamm_sources(source):
            pathlib.Path(depends).write_text(f"{target}: {source}\n")
            found = list(objects(tree, sources, command))
            command = ["ld", "-r", *found] if found else [command[0], "-x", "c++", "-c", os.devnull]
            command += ["-o", target]
    os.execvp(command[0], command)


if __name__ == "__main__":
    main()
