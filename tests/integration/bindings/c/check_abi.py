#!/usr/bin/env python3
"""Compares the ABI of the C library with bindings/c/abi.txt:  check_abi.py LIBRARY [--record]

--record writes additions to that file. It refuses anything that would break a compiled program, unless the soname has
changed. The file ends with a checksum, so that a break cannot be edited in by hand either.

The types come from the headers, because our builds have no debug information for them. The offsets come from the C
compiler, and are those of any 64-bit platform.
"""

import argparse
import hashlib
import pathlib
import re
import sys
import tempfile

from klammtest.run import ROOT, run

sys.path.append(str(ROOT / "bindings" / "python"))
from generate import Headers, class_name, statements  # noqa: E402

HEADERS = ROOT / "bindings" / "c" / "include"
RECORD = ROOT / "bindings" / "c" / "abi.txt"
NOTICE = "# Written by tests/integration/bindings/c/check_abi.py --record. Do not edit; see docs/compatibility.md.\n"


def output_of(*command):
    return run(*command).stdout.decode()


def facts_in(text):
    """Reads lines such as "constant KLAMM_OK: 0"."""
    return dict(line.split(": ", 1) for line in text.splitlines() if not line.startswith("#"))


def as_text(facts):
    body = "".join(f"{name}: {value}\n" for name, value in sorted(facts.items()))
    return f"{NOTICE}{body}# sha256 {hashlib.sha256(body.encode()).hexdigest()}\n"


def layout(folder, structs):
    """Asks the compiler where the fields are. A later field could hide in padding, so there must be none."""
    lines = []
    for struct, fields in structs.items():
        sizes = [f"sizeof((({struct}*)0)->{name})" for _, name in fields]
        lines.append(f'if (sizeof({struct}) != {" + ".join(sizes)}) puts("padding {struct}: add a reserved field");')
        for (kind, name), size in zip(fields, sizes):
            text = f"field {struct}.{name}: {kind}, offset %zu, size %zu\\n"
            lines.append(f'printf("{text}", offsetof({struct}, {name}), {size});')
    with tempfile.TemporaryDirectory() as work:
        source = pathlib.Path(work, "layout.c")
        source.write_text("\n".join(["#include <klamm.h>", "#include <stdio.h>", "int main(void) {", *lines, "}"]))
        run("cc", "-I", folder, source, "-o", source.with_suffix(""))
        return facts_in(output_of(source.with_suffix("")))


def declared(folder):
    """Returns the facts of the headers. Parameters keep their names, so that swapping two of one type shows."""
    paths = sorted(folder.glob("*.h"))
    headers = Headers(paths)  # fails on anything that it does not understand, such as a macro with a value
    facts = {f"constant KLAMM_{name}": value for name, value in headers.constants.items()}
    structs = {}
    for statement in (declaration for path in paths for declaration in statements(path.read_text())):
        statement = re.sub(r"\*(?=\w)", "* ", statement.replace("( ", "("))
        if match := re.fullmatch(r"KLAMM_API (.*) (\w+)(\(.*\))", statement):
            facts[f"function {match[2]}"] = f"{match[3]} -> {match[1]}"
        elif match := re.fullmatch(r"typedef (.*?) ?\(\* (\w+)\)(\(.*\))", statement):
            facts[f"callback {match[2]}"] = f"{match[3]} -> {match[1]}"
        elif match := re.fullmatch(r"typedef struct .*\} (\w+)", statement):
            structs[match[1]] = headers.structs[class_name(match[1])]
    return facts | layout(folder, structs)


def exported(library):
    """Returns the soname, and the version of each symbol."""
    dynamic = output_of("readelf", "-d", library)
    if "NODELETE" not in dynamic:
        sys.exit("dlclose() would unload the code of a name lookup that is still running")
    symbols = re.findall(r"^\w+ [^A] ([^@\n]+)@*(.*)", output_of("nm", "-D", "--defined-only", library), re.M)
    return {"soname": re.search(r"soname: \[(.*)\]", dynamic)[1]} | {f"symbol {name}": node for name, node in symbols}


def named(kind, facts):
    return {name.split()[1] for name in facts if name.startswith(f"{kind} ")}


def mistakes(facts):
    for name in sorted(named("function", facts) ^ named("symbol", facts)):
        yield f"{name} must be both declared in a header and exported by klamm.map"
    for name in sorted(named("padding", facts)):
        yield f"{name} has padding: {facts[f'padding {name}']}"
    errors = (ROOT / "libclient" / "include" / "klamm" / "errors.def").read_text()
    for code, name in re.findall(r'^KLAMM_ERROR(?:_AGAIN)?\((-?\d+), \w+, "(\w+)"', errors, re.M):
        if facts.get(f"constant KLAMM_{'OK' if name == 'NONE' else name}") != code:
            yield f"klamm_errors.h needs KLAMM_{name} = {code}, as in errors.def"


def coming_node():
    """The project keeps the version of its last release until the next one is made."""
    major, minor = re.search(r"project\(klamm VERSION (\d+)\.(\d+)", (ROOT / "CMakeLists.txt").read_text()).groups()
    is_released = f"\n## {major}.{minor}.0 - " in (ROOT / "CHANGELOG.md").read_text()
    return f"KLAMM_{major}.{int(minor) + is_released}"


def breaks(recorded, facts):
    for name, value in recorded.items():
        if facts.get(name) != value:
            yield f"{name} would break compiled programs\n  was: {value}\n  now: {facts.get(name, 'removed')}"
    fields = named("field", recorded)
    for name in sorted(named("field", facts) - fields):
        struct = name.split(".")[0]
        if any(old.startswith(f"{struct}.") for old in fields) and f"{struct}.struct_size" not in fields:
            yield f"{struct} cannot grow, because it has no struct_size"
    node = coming_node()
    for name in sorted(named("symbol", facts) - named("symbol", recorded)):
        if facts[f"symbol {name}"] != node:
            yield f"{name} is new, so it belongs in the node {node} of klamm.map"


def compare(facts, record, may_record):
    """Returns the problems. If there are none, the file `record` has exactly these facts."""
    recorded = facts_in(record.read_text())
    if as_text(recorded) != record.read_text():
        return [f"{record.name} was edited by hand: restore it, and use --record"]
    starts_over = may_record and recorded["soname"] != facts["soname"]
    if problems := [*mistakes(facts), *([] if starts_over else breaks(recorded, facts))]:
        return problems
    if may_record:
        record.write_text(as_text(facts))
        return []
    return [f"{name} is new: run check_abi.py with --record" for name in sorted(facts.keys() - recorded.keys())]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("library")
    parser.add_argument("--record", action="store_true")
    options = parser.parse_args()
    facts = declared(HEADERS) | exported(options.library)
    if problems := compare(facts, RECORD, options.record):
        sys.exit("\n".join(problems))
    counts = (f"{len(named(kind, facts))} {kind}s" for kind in ("function", "callback", "field", "constant"))
    print(f"{facts['soname']} is as recorded: {', '.join(counts)}")


if __name__ == "__main__":
    main()
