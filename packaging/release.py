#!/usr/bin/env python3
"""The parts of ./dev release that need no compiler.

usage: release.py version                  prints the version, which only CMakeLists.txt sets
       release.py check                    says why this checkout cannot be released, if so
       release.py collect OUTPUT FILE...   fills OUTPUT with these packages, the sources, the notes and the checksums

collect needs the packages of dist/requirements.txt.
"""

import contextlib
import hashlib
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[1]
VERSION = re.search(r"project\(klamm VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]


def git(*words):
    return subprocess.run(["git", "-C", ROOT, *words], check=True, stdout=subprocess.PIPE).stdout


def latest_changes():
    """Returns the version and the text of the changelog's first dated section."""
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    version, text = re.search(r"^## (\S+) - \d{4}-\d\d-\d\d\n(.*?)(?=^## |\Z)", changelog, re.M | re.S).groups()
    return version, text.strip()


def obstacles():
    if not (ROOT / ".git").exists() or git("status", "--porcelain"):
        yield "the packages must come from a commit; use a clone without uncommitted changes"
    if latest_changes()[0] != VERSION or "\n## Unreleased" in (ROOT / "CHANGELOG.md").read_text(encoding="utf-8"):
        yield f"the first section of CHANGELOG.md must be '## {VERSION} - YYYY-MM-DD'"
    runs = json.loads((ROOT / "docs" / "bench" / "results.json").read_text())["runs"]
    if [run["versions"]["Klamm"] for run in runs] != [VERSION]:
        yield f"the README's figures must come from one run on version {VERSION}; run ./dev bench"


def make_sdist(output):
    """Packs an export of the commit, so that no ignored or stray file gets in."""
    from scikit_build_core.build import build_sdist

    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), contextlib.redirect_stdout(None):
        subprocess.run(["tar", "-x"], input=git("-c", "tar.umask=022", "archive", "HEAD"), check=True)
        build_sdist(str(output))


def collect(output, packages):
    output.mkdir(parents=True)
    for package in packages:
        shutil.copy(package, output)
    make_sdist(output.resolve())
    notes = re.sub(r"\[([^]]*)\]\((?!http)[^)]*\)", r"\1", latest_changes()[1])  # relative links would be broken
    commit = git("rev-parse", "HEAD").decode().strip()
    (output / "NOTES.md").write_text(f"{notes}\n\nMade from commit {commit}.\n", encoding="utf-8")
    sums = [f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n" for path in sorted(output.iterdir())]
    (output / "SHA256SUMS").write_text("".join(sums))
    for path in sorted(output.iterdir()):
        print(f"{path.stat().st_size / 1e6:5.1f} MB  {path}")


def main(words):
    if words == ["version"]:
        print(VERSION)
    elif words == ["check"]:
        sys.exit("\n".join(f"cannot release: {text}" for text in obstacles()) or 0)
    elif len(words) > 2 and words[0] == "collect":
        collect(pathlib.Path(words[1]), words[2:])
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])
