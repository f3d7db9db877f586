"""Parses the code blocks of a Markdown page and their info strings. docs/guide/README.md explains the rules.

A fence is ```LANGUAGE WORDS...:

    cpp               compiled and run: a whole program if it has main(), a GoogleTest file if it has TEST(), else the
                      body of a function that sees what fragment.h gives it
    c                 a whole program that uses the C library
    python            run with the built package: by pytest if it has a function named test_*, else as a script
    sh, console       run by bash; in console a command begins with "$ ", what follows is what it prints
    text              the previous block's output: "..." matches any text; on its own line, any number of lines
    python NAME       written to the file NAME; python3 then has the package and other Kafka clients
    cpp NAME.cc       written to that file, for the page's own CMake project; so is NAME.h
    cmake NAME        appended to the file NAME
    properties NAME   written to the file NAME
    java, go, js NAME written to the file NAME, in a project that has a Kafka client for that language
    any language      with "not run: REASON", or for cpp "compiled only: REASON"
"""

import dataclasses
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
FENCE = re.compile(r"^```(.*)$")
EXCUSE = re.compile(r"^(.*?)\b(not run|compiled only): (\S.*)$")
FIXTURES = ("producer", "consumer", "admin")
FILES = ("source", "cmake", "properties", "python", "pytest", "java", "go", "js")  # kinds that take a file name
WORDS = {
    "cpp": {*FIXTURES, "background"},
    "c": set(),
    "python": set(),
    "sh": {"background", "broker"},
    "console": set(),
    "text": set(),
}


class PageError(Exception):
    """A page that cannot be run; the message names page and line."""


@dataclasses.dataclass
class Block:
    page: str
    number: int  # 1-based position of the block in its page
    line: int  # line number of the block's first line of code
    language: str
    words: list
    excuse: str  # "", "not run" or "compiled only"
    code: str
    output: str = None  # from the following text block

    @property
    def kind(self):
        if self.language == "python" and re.search(r"^ *def test_", self.code, re.M):
            return "pytest"
        if self.language != "cpp":
            return self.language
        if len(self.words) == 1 and self.words[0].endswith((".cc", ".h")):
            return "source"
        if re.search(r"\bint main\(", self.code):
            return "program"
        return "test" if re.search(r"^TEST(_F)?\(", self.code, re.M) else "fragment"

    @property
    def place(self):
        return f"{self.page}:{self.line}"


def pages():
    """Returns every page whose blocks are run, README.md first."""
    return [
        "README.md",
        "docs/tutorial.md",
        "docs/tutorial-python.md",
        *(path.relative_to(ROOT).as_posix() for path in sorted((ROOT / "docs" / "guide").glob("*.md"))),
    ]


def name_of(page):
    """Returns the page's name in CTest entries and programs, e.g. README or guide_producer."""
    return page.removeprefix("docs/").removesuffix(".md").replace("/", "_")


def blocks_of(page, text=None):
    """Returns a page's blocks in order. Raises PageError for a block that would go unchecked."""
    lines = ((ROOT / page).read_text(encoding="utf-8") if text is None else text).splitlines()
    blocks, at = [], 0
    while at < len(lines):
        fence = FENCE.match(lines[at])
        if not fence:
            if lines[at].startswith("    ") and (at == 0 or not lines[at - 1].strip()):
                raise PageError(f"{page}:{at + 1}: an indented block is not run; use a fence")
            if lines[at].lstrip().startswith("```"):
                raise PageError(f"{page}:{at + 1}: a fence must begin in the first column")
            at += 1
            continue
        end = next((n for n in range(at + 1, len(lines)) if lines[n].startswith("```")), None)
        if end is None:
            raise PageError(f"{page}:{at + 1}: the block has no end")
        code = "\n".join(lines[at + 1 : end]) + "\n"
        add(blocks, checked(Block(page, len(blocks) + 1, at + 2, *info_of(fence[1]), code)))
        at = end + 1
    return blocks


def info_of(info):
    excuse = ""
    if match := EXCUSE.match(info):
        info, excuse = match[1], match[2]
    language, *words = info.split() or [""]
    return language, words, excuse


def checked(block):
    if block.excuse == "not run" or (block.excuse and block.language == "cpp"):
        return block
    if block.kind in FILES and len(block.words) == 1:
        return block
    if block.language not in WORDS:
        raise PageError(
            f"{block.place}: '{block.language}' is not run; give a reason after 'not run:', or use cpp, c, python, "
            "sh, console, text or properties NAME"
        )
    if wrong := set(block.words) - WORDS[block.language]:
        raise PageError(f"{block.place}: {block.language} does not know the word {sorted(wrong)[0]}")
    return block


def add(blocks, block):
    """Appends a block. A text block instead becomes the expected output of the previous block."""
    if block.language == "text" and not block.excuse:
        if (
            not blocks
            or blocks[-1].output is not None
            or blocks[-1].excuse
            or blocks[-1].language not in ("cpp", "c", "python", "sh")
        ):
            raise PageError(f"{block.place}: a text block must follow the program or sh block whose output it shows")
        blocks[-1].output = block.code
    else:
        blocks.append(block)


def matches(expected, printed):
    """Returns whether the output matches. "..." matches any text in a line; alone, it matches any lines."""
    parts = []
    for line in expected.splitlines():
        if line.strip() == "...":
            parts.append(r"(?:[^\n]*\n)*?")
        else:
            line = re.sub(r"^ +\d+ ms  ", "... ms  ", line)  # the times in the explorer's reports vary
            parts.append(r"[^\n]*?".join(re.escape(piece) for piece in line.rstrip().split("...")) + r"[ \t]*\n")
    return (
        re.fullmatch("".join(parts), printed if printed.endswith("\n") or not printed else printed + "\n") is not None
    )
