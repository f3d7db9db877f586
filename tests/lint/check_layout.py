#!/usr/bin/env python3
"""Checks that a reader can take the code one piece at a time:
- The includes between folders form no cycle. A folder and each of its subfolders count separately.
- The imports between the Python package's modules form no cycle.
- One source file defines the member functions of a class.
"""

import ast
import collections
import graphlib
import pathlib
import re
import sys

import standard_headers

ROOT = pathlib.Path(__file__).resolve().parents[2]
PRODUCT = ["libclient/src", "broker-ref/src", "tools", "bindings/c/src"]
PYTHON = ROOT / "bindings" / "python"
GENERATED_MODULES = {"_c", "_constants", "_native"}  # the build makes them
# This public class has the calls that need the clients in test_kit.cc, so that other static programs do not link them.
MAY_BE_SPREAD = {"klamm::broker::Embedded"}
# A definition starts in the first column. Its name is the first thing that a parenthesis follows.
MEMBER_DEFINITION = re.compile(r"^(?:[\w\[][^\n(=]*?[ *&])?((?:[A-Z]\w*::)+)~?\w+\(", re.M)
NAMESPACE = re.compile(r"^namespace ([\w:]+)", re.M)


def files(folders, *suffixes):
    return sorted(path for folder in folders for path in (ROOT / folder).rglob("*") if path.suffix in suffixes)


def name_of(path):
    return path.resolve().relative_to(ROOT).as_posix()


def cycles(graph):
    """Describes the cycles of a graph, in which graph[a][b] says why a depends on b. Removes an edge of each."""
    while True:
        try:
            graphlib.TopologicalSorter(graph).prepare()
            return
        except graphlib.CycleError as error:
            nodes = error.args[1][::-1]
        reasons = [graph[user][used] for user, used in zip(nodes, nodes[1:])]
        yield "\n  ".join([f"cycle: {' -> '.join(nodes)}", *reasons])
        del graph[nodes[0]][nodes[1]]


def folder_graph():
    graph = collections.defaultdict(dict)
    for path in files(PRODUCT, ".h", ".cc"):
        _, headers = standard_headers.included(path)
        for header in headers:
            user, used = name_of(path.parent), name_of(header.parent)
            if user != used:
                graph[user][used] = f"{name_of(path)} includes {name_of(header)}"
    return graph


def module_file(stem):
    return next((path for path in (stem.with_suffix(".py"), stem / "__init__.py") if path.is_file()), None)


def imported_files(path):
    """Lists the file of each import, also of those in functions. That is None for a module outside the package."""
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Import):
            yield from (module_file(PYTHON.joinpath(*alias.name.split("."))) for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = path.parents[node.level - 1] if node.level else PYTHON
            source = base.joinpath(*(node.module or "").split("."))
            for alias in node.names:
                if alias.name not in GENERATED_MODULES:
                    yield module_file(source / alias.name) or module_file(source)


def module_graph():
    graph = collections.defaultdict(dict)
    for path in files([PYTHON / "klamm"], ".py"):
        for module in filter(None, imported_files(path)):
            graph[name_of(path)][name_of(module)] = f"{path.name} imports {module.name}"
    return graph


def spread_classes():
    sources = collections.defaultdict(set)
    for path in files([*PRODUCT, "tests"], ".cc"):
        text = path.read_text()
        for definition in MEMBER_DEFINITION.finditer(text):
            namespaces = NAMESPACE.findall(text, 0, definition.start())
            if namespaces:
                sources[f"{namespaces[-1]}::{definition[1].rstrip(':')}"].add(name_of(path))
    for name, paths in sorted(sources.items()):
        if len(paths) > 1 and name not in MAY_BE_SPREAD:
            yield f"{name} is spread over {', '.join(sorted(paths))}; join the files, or extract a class"


def main():
    problems = [*cycles(folder_graph()), *cycles(module_graph()), *spread_classes()]
    print("\n".join([*problems, f"layout: {len(problems)} problems"]))
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
