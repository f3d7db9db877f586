#!/usr/bin/env python3
"""Runs clang-tidy on these C and C++ files, or else on the new ones. Findings in other files do not count.

usage: check_tidy.py BUILD_TREE [FILE...]

Most of a source's time goes into its headers. So files that the build compiles together are also checked together.
"""

import concurrent.futures
import dataclasses
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

from sources import ROOT, files, only_new, output_of

sys.path.append(str(ROOT / "packaging" / "dev"))
import unity  # noqa: E402

FINDING = re.compile(r"^(?=(?:\S.*:\d+:\d+: )?(?:fatal )?error: )", re.M)


@dataclasses.dataclass(frozen=True)
class Unit:
    """A translation unit of the build."""

    file: str
    directory: str
    command: str


def units_by_source(tree: pathlib.Path) -> dict[pathlib.Path, Unit]:
    units: dict[pathlib.Path, Unit] = {}
    for entry in json.loads((tree / "compile_commands.json").read_text()):
        unit = Unit(entry["file"], entry["directory"], unity.PRECOMPILED_HEADER.sub("", entry["command"]))
        for source in unity.sources_of(unit.file):
            units.setdefault(source, unit)
    return units


def unit_for(path: pathlib.Path, units: dict[pathlib.Path, Unit]) -> Unit:
    """A header, or a source that no target builds, takes the unit of the source with the most similar path."""
    if path in units:
        return units[path]
    sources = [source for source in units if path.suffix in (".h", source.suffix)]
    nearest = units[max(sources, key=lambda other: (len(os.path.commonpath([other, path])), other.stem == path.stem))]
    return nearest if path.suffix == ".h" else dataclasses.replace(nearest, file=str(path))


def flags_of(unit: Unit) -> list[str]:
    compiler, *flags = shlex.split(unit.command)
    # If the build uses GCC, clang-tidy needs help to find its library. With Clang, a later option replaces this one.
    gcc = pathlib.Path(output_of(compiler, "-print-libgcc-file-name").strip()).parent
    return [f"--gcc-install-dir={gcc}", *flags[: flags.index("-o")], "-w"]


def file_of(finding: str, unit: Unit) -> pathlib.Path:
    return pathlib.Path(unit.directory, finding.partition(":")[0]).resolve()


def findings_in(paths: list[pathlib.Path], unit: Unit, joined: pathlib.Path) -> list[str]:
    joined.write_text("".join(f'#include "{path}"  // NOLINT\n' for path in paths))
    options = ["--quiet", f"--config-file={ROOT}/.clang-tidy", "--header-filter=" + "|".join(p.name for p in paths)]
    command = ["clang-tidy-22", *options, str(joined), "--", *flags_of(unit)]
    done = subprocess.run(command, cwd=unit.directory, capture_output=True, text=True)
    findings = FINDING.split(done.stdout)[1:]
    if done.returncode < 0 or (done.returncode and not findings):
        return [f"clang-tidy failed on {joined}:\n{done.stderr}"]
    # clang-tidy also shows a finding in another file, if one of its notes is in ours.
    return [text for text in findings if file_of(text, unit) in paths or "[clang-diagnostic-error]" in text]


def main() -> None:
    if len(sys.argv) < 2 or sys.argv[1] == "--help":
        sys.exit(__doc__)
    tree = pathlib.Path(sys.argv[1]).resolve()
    paths = [(ROOT / name).resolve() for name in sys.argv[2:] or only_new(files("*.h", "*.c", "*.cc"))]
    if wrong := [path for path in paths if path.suffix not in (".h", ".c", ".cc") or not path.is_file()]:
        sys.exit(f"{wrong[0]} is not a C or C++ file")
    units = units_by_source(tree)
    groups: dict[Unit, list[pathlib.Path]] = {}
    for path in dict.fromkeys(paths):
        groups.setdefault(unit_for(path, units), []).append(path)
    (tree / "tidy").mkdir(exist_ok=True)
    # The static analyzer follows the functions of included sources only in a file with this name.
    joined = [tree / "tidy" / f"UnifiedSource{i}{pathlib.Path(unit.file).suffix}" for i, unit in enumerate(groups)]
    with concurrent.futures.ThreadPoolExecutor(os.process_cpu_count()) as pool:
        findings = [text for found in pool.map(findings_in, groups.values(), groups, joined) for text in found]
    print(*findings, f"tidy: {len(paths)} files, {len(findings)} problems", sep="")
    sys.exit(1 if findings else 0)


if __name__ == "__main__":
    main()
