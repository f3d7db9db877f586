#!/usr/bin/env python3
"""Forms batches: files that include several sources, which then compile as one.

usage: batches.py form TREE [--edits]  write the batches of TREE/batches/sources.txt, and print CMake calls for them
       batches.py update TREE          move the sources that Git reports as edited out of their batches (needs --edits)
       batches.py commands TREE        print a compilation database with one command for each source

Two sources get separate batches if a name in one could clash with, hide or overload a name in the other. This relies on
clang-format, which starts declarations at namespace scope in the first column.

A line of sources.txt has five fields, separated by tabs: the target, the group, the source as the target names it, its
path, and the file to read in its place. Only sources of the same target and group share a batch.

With --edits, batches are smaller, and each has a second file for its edited sources, which is normally empty. An edit
then needs no new run of CMake, and repeated edits compile only the edited source.
"""
import collections
import functools
import json
import math
import os
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
INCLUDE_FOLDERS = [
    ROOT / name
    for name in ("libclient/src", "libclient/include", "broker-ref/src", "broker-ref/include", "tools", "tests")
]
MAX_LINES = 4000  # bounds the compiler's memory, and the time to rebuild after an edit
GENERATED_PER_BATCH = 24
SOURCE_WEIGHT = 100  # in lines; even a short source instantiates templates of its own
MAX_PART_WEIGHT = 4000
PRECOMPILED_HEADER = re.compile(
    r" -Winvalid-pch|(?: -Xclang)? -include(?:-pch)?(?: -Xclang)? (?:\"[^\"]*|\S*)cmake_pch\S*"
)

COMMENT_OR_LITERAL = re.compile(r"""//.*|R"(\w*)\((?s:.*?)\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])'""")
TYPE_OR_MACRO = re.compile(r"^(?:class|struct|enum class|enum|#define) (?:KLAMM_\w+ )?(\w+)(?![\w;:])", re.M)
FUNCTION_OR_VALUE = re.compile(
    r"^(?!namespace [\w:]+ \{|template|class|struct|enum)[\w\[:].*?[ *&](\w+)(?:[({\[;]| =)", re.M
)


class File:
    def __init__(self, path):
        text = path.read_text()
        code = COMMENT_OR_LITERAL.sub("", text)
        self.lines = text.count("\n")
        self.includes = [
            (folder / name).resolve()
            for name in re.findall(r'^#include ["<](.+\.(?:h|inc))[">]', text, re.M)
            for folder in (path.parent, *INCLUDE_FOLDERS)
            if (folder / name).is_file()
        ]
        self.used = set(re.findall(r"(?<![\w.:>])\w+", code))
        self.qualifiers = set(re.findall(r"(?<![\w:])(\w+)::", code))
        self.namespaces = set(
            re.findall(r"^namespace (\w+::\w+::[\w:]+) \{", code, re.M)
        )  # only nested ones hide others
        self.imported = set(re.findall(r"^using ([\w:]+);", code, re.M))
        self.imported |= {
            f"{meaning}::{name}" for name, meaning in re.findall(r"^using (\w+) =\s+([^;]+);", code, re.M)
        }
        self.directives = set(re.findall(r"^using namespace (?!std::|config_ranges)([\w:]+)", code, re.M))
        self.declared = set(TYPE_OR_MACRO.findall(code))
        if path.suffix == ".cc":  # its other functions are declared in headers
            code = "\n".join(re.findall(r"^namespace \{(?s:.*?)^\} *$(?<= )|^(?:static|const|using).*", code, re.M))
        self.declared |= set(FUNCTION_OR_VALUE.findall(re.sub(r"using .*", "", code)))


read = functools.cache(File)


def with_headers(path, found):
    if read(path) not in found:
        found.add(read(path))
        for header in read(path).includes:
            with_headers(header, found)
    return found


def union(files, field):
    return set().union(*(getattr(file, field) for file in files))


def last_parts(names):
    return {name.split("::")[-1] for name in names}


def may_follow(batch, files):
    """Returns whether `files` can be appended to `batch` without changing their meaning."""
    extra, new = batch - files, files - batch

    def added(field):
        return union(extra, field) - union(files, field)

    if added("directives") or last_parts(added("namespaces")) & union(new, "qualifiers"):
        return False
    visible = union(files, "declared") | last_parts(union(files, "imported") | union(files, "namespaces"))
    used = union(new, "used") | last_parts(union(new, "imported"))
    return not (union(extra, "declared") | last_parts(added("imported") | added("namespaces"))) & visible & used


def batch_numbers(sources):
    batches, sizes = [], []
    for source in sources:
        files, lines = with_headers(source, set()), read(source).lines
        number = next(
            (n for n, batch in enumerate(batches) if sizes[n] + lines <= MAX_LINES and may_follow(batch, files)),
            len(batches),
        )
        if number == len(batches):
            batches.append(set())
            sizes.append(0)
        batches[number] |= files
        sizes[number] += lines
        yield number


def split_for_edits(numbers, sources):
    """Splits each batch into even parts, because the first edit of a source recompiles the rest of its batch."""
    weights = [read(source).lines + SOURCE_WEIGHT for source in sources]
    totals, done = collections.Counter(), collections.Counter()
    for number, weight in zip(numbers, weights):
        totals[number] += weight
    for number, weight in zip(numbers, weights):
        parts = math.ceil(totals[number] / MAX_PART_WEIGHT)
        yield f"{number}_{done[number] * parts // totals[number]}"
        done[number] += weight


def write_if_changed(path, text):
    if not path.exists() or path.read_text() != text:
        path.write_text(text)


class Batches:
    """The batches of one build tree."""

    def __init__(self, tree):
        self.tree, self.directory = tree, tree / "batches"
        self.state = self.directory / "batches.json"
        self.sources, self.edits, self.edited = {}, False, []  # sources: batch name -> paths

    def load(self):
        if self.state.exists():
            self.sources, self.edits, self.edited = json.loads(self.state.read_text())
        return self

    def files(self, name):
        """Returns {file of the batch: the sources that it includes}."""
        files = {self.directory / f"{name}.cc": [source for source in self.sources[name] if source not in self.edited]}
        if self.edits:
            files[self.directory / f"{name}_edited.cc"] = [
                source for source in self.sources[name] if source in self.edited
            ]
        return files

    def all_files(self):
        return {file: sources for name in self.sources for file, sources in self.files(name).items()}

    def is_generated(self, source):
        return self.tree != ROOT and pathlib.Path(source).is_relative_to(self.tree)

    def save(self):
        """Writes the files. Their paths are relative, so that ccache hits in another clone."""
        self.edited = sorted(edited_files().intersection(sum(self.sources.values(), []))) if self.edits else []
        for file, sources in self.all_files().items():
            names = [
                os.path.relpath(source, self.directory if self.is_generated(source) else ROOT) for source in sources
            ]
            write_if_changed(file, "".join(f'#include "{name}"\n' for name in names))
        self.state.write_text(json.dumps([self.sources, self.edits, self.edited]))


def edited_files():
    if not shutil.which("git"):
        return set()
    command = ["git", "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all"]
    status = subprocess.run(command, cwd=ROOT, capture_output=True, text=True).stdout  # empty outside a repository
    return {str(ROOT / entry[3:]) for entry in status.split("\0") if entry}


def form(batches):
    groups = collections.defaultdict(list)
    for line in (batches.directory / "sources.txt").read_text().splitlines():
        target, group, name, source, original = line.split("\t")
        original = pathlib.Path(original).resolve()
        groups[target, group, batches.is_generated(original)].append((name, os.path.realpath(source), original))
    members = collections.defaultdict(list)
    for (target, group, generated), entries in groups.items():
        if generated:  # the generator avoids clashes
            numbers = [n // GENERATED_PER_BATCH for n in range(len(entries))]
        else:
            originals = [original for _, _, original in entries]
            numbers = list(batch_numbers(originals))
            if batches.edits:
                numbers = split_for_edits(numbers, originals)
        for (name, source, _), number in zip(entries, numbers):
            members[target, f"{target}{group and '_'}{group}_{'generated' * generated}{number}"].append((name, source))
    for (target, batch), entries in members.items():
        if len(entries) > 1:
            names, batches.sources[batch] = map(list, zip(*entries))
            print(f"klamm_use_batches({target} REMOVE {quoted(names)} ADD {quoted(batches.files(batch))})")
    batches.save()


def quoted(paths):
    return " ".join(f"[[{path}]]" for path in paths)


def update(batches):
    before = set(batches.edited)
    if batches.edits:
        batches.save()
    if before - set(
        batches.edited
    ):  # a source that returns to its batch may now clash with it, so let CMake form new ones
        (batches.directory / "sources.txt").touch()


def commands(batches):
    """Returns CMake's compilation database with each batch replaced by its sources, and without precompiled headers."""
    files, entries = batches.all_files(), {}
    for entry in json.loads((batches.tree / "compile_commands.json").read_text()):
        for source in files.get(pathlib.Path(entry["file"]).resolve(), [entry["file"]]):
            command = PRECOMPILED_HEADER.sub("", entry["command"]).replace(entry["file"], source)
            if "cmake_pch" not in source:
                entries.setdefault(source, {"directory": entry["directory"], "command": command, "file": source})
    return list(entries.values())


def main():
    if len(sys.argv) < 3 or sys.argv[1] not in ("form", "update", "commands"):
        sys.exit(__doc__)
    batches = Batches(pathlib.Path(sys.argv[2]).resolve())
    if sys.argv[1] == "form":
        batches.edits = "--edits" in sys.argv
        form(batches)
    elif sys.argv[1] == "update":
        update(batches.load())
    else:
        json.dump(commands(batches.load()), sys.stdout, indent=1)


if __name__ == "__main__":
    main()
