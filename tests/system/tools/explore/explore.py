#!/usr/bin/env python3
"""Runs klamm explore on programs with a known bug, on correct ones, and on Klamm's own examples and loops.

The explorer must find each bug, by the faults that cases.py names. A correct program must have no finding.
"""

import argparse
import json
import os
import pathlib
import sys
import time

from klammtest import stress
from klammtest.run import BIN, run

from cases import all_cases, quoted

STEPS = pathlib.Path(__file__).resolve().with_name("steps.sh")
ROW = "{:28}{:>12}{:>11}{:>9}  {}"
PROGRAMS_AT_A_TIME = 3  # one program's first and last runs leave the processors idle


def explore(case, options):
    """Returns the explorer's report."""
    steps = ["--setup", quoted(STEPS, case.setup), "--check", quoted(STEPS, case.check), "--", STEPS, case.program]
    variables = {"PATH": f"{BIN}:{os.environ['PATH']}", "PYTHONPATH": str(BIN.parent / "python"), "no_proxy": "*"}
    command = [BIN / "klamm", "explore", "--json", *options, *steps]
    done = run(*command, env=os.environ | variables | {"LC_ALL": "C"}, timeout=900, check=False)
    assert done.stdout, f"{case.name}: klamm explore exited with {done.returncode}\n{done.stderr.decode()}"
    return json.loads(done.stdout)


def kinds(findings):
    return {fault.split()[0] for finding in findings for fault in (finding["fault"], *finding["similar"])}


def problems_of(case, report, is_complete):
    """Yields what is wrong with a report. A bug counts as found only if the check saw wrong records."""
    if report["result"] == "unexplored":
        yield f"nothing was explored: {report['error']}"
    hits = [finding for finding in report["findings"] if case.found_by and "WRONG RECORDS" in finding["output"]]
    missed = set(case.found_by.split()) - kinds(hits)
    if missed and (is_complete or not hits):
        yield f"the bug was not found by {', '.join(sorted(missed))}"
    for finding in report["findings"]:
        if finding not in hits:
            repeat = f"to repeat it: ./dev stress system.tools.explore {case.name} --replay {quoted(finding['fault'])}"
            yield "\n".join([finding["summary"], *finding["timeline"], finding["output"], repeat])


def passes(case, options, is_complete):
    began = time.monotonic()
    report = explore(case, options)
    counts = f"{report['failed']} of {report['runs']}", len(report["unreached"]), round(time.monotonic() - began)
    row = ROW.format(case.name, *counts, ", ".join(sorted(kinds(report["findings"]))))
    problems = [f"FAILED: {case.name}: {problem}" for problem in problems_of(case, report, is_complete)]
    print("\n".join([row.rstrip(), *problems]), flush=True)
    return not problems


def main():
    parser = argparse.ArgumentParser(
        "./dev stress system.tools.explore",
        description=__doc__,
        epilog="Other options, such as --all, go to klamm explore.",
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="a program, or the start of several names (all)")
    parser.add_argument("--jobs", type=stress.positive, default=4, metavar="N", help="runs at a time per program (4)")
    parser.add_argument("--sample", action="store_true", help="run the short form, as CI does")
    arguments, others = parser.parse_known_args()
    known = {case.name: case for case in all_cases() if case.sample is not None or not arguments.sample}
    chosen = []
    for name in arguments.names or known:
        matches = [case for case in known.values() if case.name.startswith(name)]
        chosen += matches or parser.error(f"{name} is not one of {', '.join(known)}")

    def run_case(case):
        sample = case.sample.split() if arguments.sample else []
        options = dict.fromkeys(case.options.split() + sample)
        return passes(case, [*options, "--jobs", arguments.jobs, "--repeat", 1, *others], not sample and not others)

    print(ROW.format("program", "failed runs", "unreached", "seconds", "found by"), flush=True)
    passed = sum(stress.run_all(run_case, chosen, PROGRAMS_AT_A_TIME))
    print(f"explore: {passed} of {len(chosen)} programs gave the expected result")
    return int(passed < len(chosen))


if __name__ == "__main__":
    sys.exit(main())
