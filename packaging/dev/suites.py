#!/usr/bin/env python3
"""Selects and runs the suites that tests/suites.cmake declares. ./dev test calls it.

usage: suites.py plan TREE SELECTOR [PRESET]  print what the selected suites need, then each preset with its targets
       suites.py run TREE SELECTOR [PRESET]   run them; they must have been built
       suites.py check TREE                   fail if a CTest entry belongs to no tier, or if CI leaves out a suite

TREE is a configured build tree. SELECTOR is a tier, "all", or a regular expression for the names of tests. With PRESET,
every suite but the mutants runs in that preset's tree instead of its tier's.
"""

import collections
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

from progress import Progress, duration, record_time, start

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / "build"
PRESET_OF_TIER = {"quick": "debug", "full": "release", "bench": "release", "mutants": "mutants"}
RESULT = re.compile(r" *(\d+)/(\d+) Test +#\d+: (.+?) \.*(?: +|\*\*\*)(\w.*?) +([\d.]+) sec$")
GOOD = {"Passed": "Passed", "Skipped": "Skipped", "Not Run (Disabled)": "Skipped"}
NOT_IN_CTEST = re.compile(r"\\\w|\{\d|\(\?")  # syntax that only Python's regular expressions have
NOISE = re.compile(r" *Start +\d+: |Test project |Internal ctest changing|\d+% tests passed|Total Test time|$")


class Suite:
    def __init__(self, line):
        self.name, self.tier, *lists = line.split("\t")
        self.targets, self.needs, self.requires, self.provides, self.sources = (
            [word for word in words.split(";") if word] for words in lists
        )

    def test_names(self):
        """Yields the names of its tests. For a GoogleTest program it reads the sources, so nothing must be built."""
        if not self.sources:
            yield self.name
        for source in self.sources:
            text = pathlib.Path(source).read_text()
            instances = re.findall(r"^INSTANTIATE_\w+\(\s*(\w+),\s*(\w+)", text, re.M)
            for fixture, case in re.findall(r"^(?:TYPED_)?TEST(?:_[FP])?\(\s*(\w+),\s*(\w+)", text, re.M):
                for prefix in [f"{instance}/" for instance, of in instances if of == fixture] or [""]:
                    yield f"{self.name}.{prefix}{fixture}.{case}"

    def matches(self, selector):
        if is_tier(selector):
            return selector in ("all", self.tier)
        # The name of a parameterized test ends with its parameter, which the sources do not show.
        return any(re.search(selector, name) or selector.startswith(f"{name}/") for name in self.test_names())

    def is_covered_by(self, selector):
        """Returns whether the selector selects all of its tests."""
        if is_tier(selector):
            return self.matches(selector)
        return self.matches(selector) and all(re.search(selector, name) for name in self.test_names())


def is_tier(selector):
    return selector == "all" or selector in PRESET_OF_TIER


def read_suites(tree):
    return [Suite(line) for line in (tree / "suites.txt").read_text().splitlines()]


def select(suites, selector, preset):
    """Returns {preset: the selected suites that run in its tree}."""
    if unsupported := NOT_IN_CTEST.search(selector):
        sys.exit(f"dev: CTest does not understand '{unsupported[0]}', so '{selector}' would leave out tests")
    groups = collections.defaultdict(list)
    for tier, default in PRESET_OF_TIER.items():
        for suite in suites:
            if suite.tier == tier and suite.matches(selector):
                groups[default if tier == "mutants" else preset or default].append(suite)
    if not groups:
        sys.exit(f"dev: no test matches '{selector}'. The suites are: {' '.join(sorted(s.name for s in suites))}")
    return groups


def with_fixtures(selected, suites):
    """Adds the suites that CTest runs first, to set up fixtures."""
    required = {fixture for suite in selected for fixture in suite.requires}
    providers = [suite for suite in suites if suite not in selected and required.intersection(suite.provides)]
    return with_fixtures(selected + providers, suites) if providers else selected


def plan(suites, groups):
    groups = {preset: with_fixtures(selected, suites) for preset, selected in groups.items()}
    print(*sorted({need for selected in groups.values() for suite in selected for need in suite.needs}))
    for preset, selected in groups.items():
        print(preset, *sorted({target for suite in selected for target in suite.targets}))


def ctest_command(preset, selected, selector):
    # Most tests wait more than they compute. Those of the other tiers start JVMs and clusters, so fewer run at once.
    jobs = os.cpu_count() * (3 if preset == "debug" else 2 if all(s.tier == "quick" for s in selected) else 1) + 1
    return [
        *("ctest", "--test-dir", BUILD / preset, "--output-on-failure", "--no-tests=error", "--no-label-summary"),
        *("-j", os.environ.get("CTEST_PARALLEL_LEVEL", str(jobs))),
        *("-L", "|".join(f"^{re.escape(suite.name)}$" for suite in selected)),
        *(() if is_tier(selector) else ("-R", selector)),
    ]


class Results:
    """Follows CTest's output."""

    def __init__(self):
        self.outcomes, self.ok = {}, True

    def add(self, preset, name, outcome, seconds):
        test = f"{name} ({preset})"
        self.outcomes[test] = GOOD.get(outcome, "Failed")
        record_time(test, float(seconds))

    def run(self, preset, command):
        progress, done, total = Progress(f"testing in build/{preset}"), 0, 0
        with open(BUILD / preset / "tests.log", "w", buffering=1) as log, start(command) as ctest:
            for line in ctest.stdout:
                log.write(line)
                if result := RESULT.match(line):
                    self.add(preset, *result.groups()[2:])
                    done, total = result[1], result[2]
                if result and result[4] in GOOD:
                    progress.show(done, total)
                elif not NOISE.match(line):
                    progress.say(line)
        progress.say(f"dev: {progress.label} took {duration(progress.elapsed())}")
        record_time(progress.label, progress.elapsed())
        self.ok &= ctest.returncode == 0

    def report(self):
        count = collections.Counter(self.outcomes.values())
        if not self.ok and not count["Failed"]:
            print("FAILED: CTest could not run; see above")
        print(f"{count['Passed']} passed, {count['Failed']} failed, {count['Skipped']} skipped")


def run(groups, selector):
    results = Results()
    for preset, selected in groups.items():
        results.run(preset, ctest_command(preset, selected, selector))
    results.report()
    return 0 if results.ok else 1


def entries_without_suite(tree, suites):
    """./dev selects CTest entries by their suite's label, so it would never run an entry without one."""
    command = ["ctest", "--test-dir", tree, "--show-only=json-v1"]
    tests = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)["tests"]
    known = {suite.name for suite in suites} | {f"{target}_NOT_BUILT" for suite in suites for target in suite.targets}
    for test in tests:
        properties = {entry["name"]: entry["value"] for entry in test.get("properties", [])}
        if known.isdisjoint([test["name"], *properties.get("LABELS", [])]):
            yield test["name"]


def selectors_of_ci():
    """Yields the selector of each ./dev test in CI. Sanitized trees lack many suites, so only `quick` counts there."""
    for script in "run", "full":
        for arguments in re.findall(r"^ *step \./dev test\b(.*)", (ROOT / ".ci" / script).read_text(), re.M):
            words = shlex.split(re.sub(r"--preset[ =]\w+", "", arguments), comments=True)
            if not words:
                yield "quick"
            elif not re.search(r"--preset[ =](asan|tsan|fuzz)", arguments):
                yield words[0]


def suites_outside_ci(suites):
    selectors = list(selectors_of_ci())
    return [suite.name for suite in suites if not any(map(suite.is_covered_by, selectors))]


def check(tree, suites):
    strays, omitted = list(entries_without_suite(tree, suites)), suites_outside_ci(suites)
    for name in strays:
        print(f"{name} belongs to no tier; declare it with klamm_test or klamm_cases (tests/suites.cmake)")
    for name in omitted:
        print(f"neither .ci/run nor .ci/full runs all of {name} without sanitizers; add it to a part of .ci/full")
    print(f"tiers: {len(suites)} suites, {len(omitted)} outside CI, {len(strays)} entries without a tier")
    return 1 if strays or omitted else 0


def main(verb=None, tree=None, selector=None, preset=None):
    if verb not in ("plan", "run", "check") or not (selector or verb == "check" and tree):
        return __doc__
    suites = read_suites(pathlib.Path(tree))
    if verb == "check":
        return check(tree, suites)
    try:
        groups = select(suites, selector, preset)
    except re.error as error:
        return f"dev: '{selector}' is not a regular expression: {error}"
    return plan(suites, groups) if verb == "plan" else run(groups, selector)


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
