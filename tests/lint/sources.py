"""Lists the repository's files for the linters. Files that are not committed yet count too."""

import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
# clang-tidy and mypy check the files that were added after this commit, which is release 0.4.
BASELINE = "1d587f02bf60b80ca076cdd833f8697707224837"


def output_of(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def files(*patterns: str) -> list[str]:
    listed = output_of("git", "ls-files", "--cached", "--others", "--exclude-standard", *patterns).splitlines()
    return [path for path in listed if (ROOT / path).exists()]


def scripts(suffix: str, interpreter: str) -> list[str]:
    """Lists the files with this suffix, and those without a suffix whose first line names the interpreter."""
    first_line = re.compile(rb"#!.*%b\n" % interpreter.encode())
    bare = [path for path in files() if not pathlib.Path(path).suffix]
    return files(f"*{suffix}") + [path for path in bare if first_line.match((ROOT / path).read_bytes())]


def only_new(paths: list[str]) -> list[str]:
    """Keeps the files that were added after the baseline. A file that Git counts as renamed is not new."""
    if subprocess.run(["git", "cat-file", "-e", BASELINE], cwd=ROOT).returncode:
        sys.exit(f"this clone lacks the commit that tells new files from old ones; run git fetch origin {BASELINE}")
    added = output_of("git", "diff", "--name-only", "--find-renames", "-l0", "--diff-filter=A", BASELINE)
    untracked = output_of("git", "ls-files", "--others", "--exclude-standard")
    return sorted(set(paths) & set((added + untracked).splitlines()))
