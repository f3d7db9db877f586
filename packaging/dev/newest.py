#!/usr/bin/env python3
"""The steps of ./dev stress package.toolchains.newest.

usage: newest.py sample TREE PREFIX  check the sources of TREE that include a header of the environment PREFIX
       newest.py pin LIST PREFIX     set the versions in LIST to those that PREFIX has
"""

import concurrent.futures
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

from progress import Progress, duration
from unity import PRECOMPILED_HEADER, ROOT, sources_of


def uses_library(source, folders):
    """Returns whether a source, or its own header, includes a library other than fmt, which nearly all use."""
    text = "".join(file.read_text() for file in (source, source.with_suffix(".h")) if file.exists())
    headers = re.findall(r"^#include <(?!fmt/)(.+)>", text, re.M)
    return any((folder / header).is_file() for header in headers for folder in folders)


def sample_commands(tree, prefix):
    """Yields a command and its sources for each unity file that has sources to check. The tests would take too long."""
    folders = [prefix / "include", *prefix.glob("include/python3*")]
    for entry in json.loads((tree / "compile_commands.json").read_text()):
        file = pathlib.Path(entry["file"]).resolve()
        sources = [
            source
            for source in sources_of(file, tree)
            if not (source.is_relative_to(tree) or source.is_relative_to(ROOT / "tests"))
            and uses_library(source, folders)
        ]
        if sources:
            words = shlex.split(PRECOMPILED_HEADER.sub("", entry["command"]))
            language = "c" if file.suffix == ".c" else "c++"
            yield [*words[: words.index("-o")], "-fsyntax-only", "-x", language, "-"], sources


def sample(tree, prefix):
    def check(job):
        text = "".join(f'#include "{source}"\n' for source in job[1])
        return subprocess.run(job[0], cwd=tree, input=text, capture_output=True, text=True)

    jobs, progress, failed = list(sample_commands(tree, prefix)), Progress("checking the sample"), 0
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        for done, result in enumerate(pool.map(check, jobs), 1):
            progress.show(done, len(jobs))
            if result.returncode != 0:
                progress.say(result.stderr)
                failed += 1
    count = sum(len(sources) for _, sources in jobs)
    progress.say(f"dev: {count} sources in {len(jobs)} files, {failed} failed, {duration(progress.elapsed())}")
    return 0 if jobs and not failed else 1


def pin(packages, prefix):
    versions = dict(file.name.rsplit("-", 2)[:2] for file in prefix.glob("conda-meta/*.json"))
    text = re.sub(
        r"^(?!sysroot)([\w.-]+)=.*", lambda line: f"{line[1]}={versions[line[1]]}", packages.read_text(), flags=re.M
    )
    packages.write_text(text)


if __name__ == "__main__":
    verbs = {"sample": sample, "pin": pin}
    if len(sys.argv) != 4 or sys.argv[1] not in verbs:
        sys.exit(__doc__)
    sys.exit(verbs[sys.argv[1]](*(pathlib.Path(path).resolve() for path in sys.argv[2:])))
