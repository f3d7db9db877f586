#!/usr/bin/env python3
"""Patches copies of the sources so that each mutant can be switched on at run time.

usage: mutate.py MUTANTS SOURCES OUT
       mutate.py --check MUTANTS SOURCES [MUTANTS SOURCES]...

MUTANTS is a directory of *.mutant files. --check writes nothing; it verifies that every mutant still applies.

A mutant names a source file, the code to replace (-) and its replacement (+). MUTATED is true while the mutant is on:

    # What a user sees.
    file producer/sender.cc
    -  if (late) return;
    +  if (late && !MUTATED) return;

The code to replace must occur exactly once. It is compared by tokens, so spaces, line breaks and comments may differ.
"""

import collections
import functools
import pathlib
import re
import sys

HEAD = """// Written by mutate.py.
#include "sim/core/mutation/mutant.h"
#line 1 "{}"
"""
TABLE = """#include "sim/core/mutation/mutant.h"

namespace klamm::sim {{
const std::vector<Mutant> kMutants = {{
{}}};
}}  // namespace klamm::sim
"""
TOKEN = re.compile(
    r"""(?P<comment> //[^\n]* | /\*.*?\*/ )
      | R"(?P<delimiter>[^\s(]*)\( .*? \)(?P=delimiter)"
      | (?P<string> "(?:\\.|[^"\\\n])*" )
      | \d(?:'?\w)*  # a number may contain digit separators
      | '(?:\\.|[^'\\\n])+'
      | \w+
      | \S""",
    re.VERBOSE | re.DOTALL,
)

Token = collections.namedtuple("Token", "text start end")
Change = collections.namedtuple("Change", "source old new")


class Mismatch(Exception):
    """A mutant does not apply to the source."""


@functools.lru_cache(maxsize=None)
def tokenize(code):
    """Returns the tokens of C++ code. Joins adjacent string literals, because a formatter may split a long one."""
    tokens = []
    for match in TOKEN.finditer(code):
        if match["string"] and tokens and tokens[-1].text.startswith('"'):
            tokens[-1] = Token(tokens[-1].text[:-1] + match[0][1:], tokens[-1].start, match.end())
        elif not match["comment"]:
            tokens.append(Token(match[0], *match.span()))
    return tokens


def replace(code, old, new):
    """Replaces the only occurrence of the tokens of `old`."""
    tokens = tokenize(code)
    texts = [token.text for token in tokens]
    wanted = [token.text for token in tokenize(old)]
    if not wanted:
        raise Mismatch("the lines to replace must contain code, not only comments")
    found = [at for at, text in enumerate(texts) if text == wanted[0] and texts[at:][: len(wanted)] == wanted]
    if len(found) != 1:
        raise Mismatch(f"this code must occur exactly once, but occurs {len(found)} times")
    start, end = tokens[found[0]].start, tokens[found[0] + len(wanted) - 1].end
    # A trailing comment in the replacement would swallow the rest of the source line.
    new_end = max((token.end for token in tokenize(new)), default=0)
    return code[:start] + new[:new_end].lstrip() + code[end:]


def read_mutant(path):
    """Returns the description of a mutant and its changes."""
    description, source, changes = "", None, []
    previous = ""
    for line in filter(None, path.read_text().splitlines()):
        kind, text = line[0], line[1:]
        if kind == "#":
            description = text.strip()
        elif line.startswith("file "):
            source = line.removeprefix("file ")
        elif kind in "-+":
            if kind == "-" and previous != "-":
                changes.append(Change(source, [], []))
            (changes[-1].old if kind == "-" else changes[-1].new).append(text)
        previous = kind
    return description, changes


def apply_all(mutants, sources):
    """Applies the mutants in name order. Returns the patched sources by name, the rows of kMutants and the errors."""
    paths = sorted(mutants.glob("*.mutant"))
    patched, rows = {}, []
    errors = [] if paths else [f"{mutants}: contains no *.mutant file"]
    for number, path in enumerate(paths, 1):
        description, changes = read_mutant(path)
        rows.append(f'    {{"{path.stem}", "{description}"}},\n')
        for change in changes:
            old = "\n".join(change.old)
            new = "\n".join(change.new).replace("MUTATED", f"::klamm::sim::isMutantActive({number})")
            try:
                code = patched.get(change.source) or (sources / change.source).read_text()
                patched[change.source] = replace(code, old, new)
            except (Mismatch, FileNotFoundError) as error:
                errors.append(f"{path} does not apply to {sources / change.source}: {error}:\n{old}")
    return patched, rows, errors


def exit_on_errors(errors):
    if errors:
        sys.exit(
            "\n\n".join(errors + ["Update each of these mutants so that it makes the same mistake in the new code."])
        )


def check(directories):
    results = [apply_all(mutants, sources) for mutants, sources in zip(directories[::2], directories[1::2])]
    exit_on_errors([error for _, _, errors in results for error in errors])
    print(f"all {sum(len(rows) for _, rows, _ in results)} mutants apply")


def write(mutants, sources, out):
    patched, rows, errors = apply_all(mutants, sources)
    exit_on_errors(errors)
    for source, code in patched.items():
        target = (out / source).resolve()
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(HEAD.format(sources / source) + code)
    (out / "names.cc").write_text(TABLE.format("".join(rows)))


def main(arguments):
    paths = [pathlib.Path(argument) for argument in arguments if argument != "--check"]
    if "--check" in arguments and paths and len(paths) % 2 == 0:
        check(paths)
    elif "--check" not in arguments and len(paths) == 3:
        write(*paths)
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])
