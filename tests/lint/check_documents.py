#!/usr/bin/env python3
"""Checks the links in all Markdown pages, the paths and names on the design pages, and the size of three pages."""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PRODUCT = ("libclient", "broker-ref", "tools", "bindings")
FOLDERS = (*PRODUCT, "docs", "examples", "packaging", "tests")
FILES = [path for path in (*ROOT.iterdir(), *(p for top in FOLDERS for p in (ROOT / top).rglob("*"))) if path.is_file()]
PATHS = "".join(f"/{path.relative_to(ROOT).as_posix()}/\n" for path in FILES)
SOURCES = (path for path in FILES if path.suffix in (".h", ".cc", ".c", ".def", ".kdef", ".py", ".cmake", ".txt"))
WORDS = {word for path in SOURCES for word in re.findall(r"\w+", path.read_text(errors="replace"))}
PATH = re.compile(r"[a-z][\w-]*(/[\w.-]*)+|\w+\.(h|cc|def|py|cmake|toml)")
NAME = re.compile(r"[A-Za-z]\w*(::\w+)*(\(\))?")
# Generated files, placeholders, and the examples in the rules of style.
NOT_IN_TREE = re.compile(r"^build/|field_versions|NN_|SOURCE_|/(NAME|TARGET)\b|Case$|_case$|_$|synchronization/|^db.h")
MAX_LINES = {"README.md": 140, "docs/STATUS.md": 55, "docs/guide/differences.md": 60}
MAX_BUGS = 25
SCREEN_COLUMNS = 105


def prose_of(page):
    return re.sub(r"^```.*?^```", "", page.read_text(encoding="utf-8"), flags=re.M | re.S)


def anchors_of(page):
    headings = re.findall(r"^#+ (.*)", prose_of(page), re.M)
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings}


def size_problems_of(page):
    name = page.relative_to(ROOT).as_posix()
    lines = page.read_text(encoding="utf-8").splitlines()
    if name in MAX_LINES and len(lines) > MAX_LINES[name]:
        yield f"it has {len(lines)} lines, and the limit is {MAX_LINES[name]}"
    if name != "docs/STATUS.md":
        return
    bugs = [line for line in lines if re.match(r" *(\d+\.|[-*|]) ", line)]
    if len(bugs) > MAX_BUGS:
        yield f"it lists more than {MAX_BUGS} bugs: fix one, or move a true limit to the guide of its feature"
    for number, line in enumerate(lines, 1):
        if len(re.sub(r"\]\([^)]*\)|[\[`*]", "", line)) > SCREEN_COLUMNS:
            yield f"line {number} shows more than {SCREEN_COLUMNS} characters"


def problems_of(page):
    yield from size_problems_of(page)
    prose = prose_of(page)
    for link, anchor in re.findall(r"\]\(([^)#:]*)(?:#([^)]*))?\)", re.sub(r"`[^`\n]*`", "", prose)):
        target = page.parent / link if link else page
        if not target.exists() or (anchor and anchor not in anchors_of(target)):
            yield f"the link to {link}#{anchor} is broken"
    for_contributors = (*PRODUCT, "ARCHITECTURE.md", "CONTRIBUTING.md", "docs/contributing")
    if not any(page.is_relative_to(ROOT / place) for place in for_contributors):
        return
    for quoted in re.findall(r"`([^`\n]+)`", prose):
        if NOT_IN_TREE.search(quoted):
            continue
        if PATH.fullmatch(quoted) and f"/{quoted.rstrip('/')}/" not in PATHS:
            yield f"there is no path {quoted}"
        if NAME.fullmatch(quoted) and not WORDS.issuperset(re.findall(r"\w+", quoted)):
            yield f"no source has the name {quoted}"


problems = [f"{page.relative_to(ROOT)}: {text}" for page in FILES if page.suffix == ".md" for text in problems_of(page)]
sys.exit("\n".join(problems) or 0)
