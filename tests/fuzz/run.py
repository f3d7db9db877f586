#!/usr/bin/env python3
"""Runs the fuzz targets of the tree --build DIR, which ./dev sets to build/fuzz.

usage: ./dev stress fuzz [TARGET] [--seconds N] [--jobs N]   look for new inputs, for N seconds in each target
                                                             (default: 600; more for some)
       ./dev stress fuzz --total N                           the same within about N seconds for all targets together
       ./dev stress fuzz --minimise [TARGET]                 save the inputs that add coverage in tests/fuzz/corpus
       run.py --replay TARGET --program P --seeds DIR [--golden DIR]      replay every known input once

The time limit starts after all seeds have been replayed. A target fails if it tries no new input in that time. Seeds
come from fuzz_make_seeds, the committed corpus, and the output of Kafka's classes in $KLAMM_GOLDEN_SEEDS. If Kafka's
seeds are missing, the run prints a warning, or fails if $CI is set.

An input that crashes a target is kept in DIR/fuzz/findings/TARGET; the last lines say how to reproduce it. Inputs
that reached new code are kept in DIR/fuzz/corpus/TARGET and seed the next run.
"""

import argparse
import base64
import concurrent.futures
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import threading

HERE = pathlib.Path(__file__).resolve().parent
LARGEST = 16384  # maximum input size in bytes
MEMORY_MB = 1536  # limit for the whole process, sanitizer included
ALLOCATION_MB = 256  # per allocation; far more than a 16 KiB input should need
INPUT_SECONDS = 20  # a slower input counts as a finding
REPLAY_SECONDS = 300  # time limit for replaying the seeds
MAX_KEPT = 40  # inputs per committed corpus; the merge prefers the smallest
WEIGHT = {"segment": 2, "request": 2, "response": 2}  # more time for the targets that cover the most code
FROM_KAFKA = {"request", "response", "stored", "batch"}


def folders(target, seeds, golden):
    """Returns the input directories, best first."""
    found = [HERE / "corpus" / target]
    found += [pathlib.Path(folder) / target for folder in (seeds, golden) if folder]
    return [str(folder) for folder in found if folder.is_dir() and any(folder.iterdir())]


def golden_folder(target, folder):
    """Returns this target's Kafka seeds. Returns None if it has none, or if they are missing outside CI."""
    if target not in FROM_KAFKA:
        return None
    if folder and pathlib.Path(folder, target).is_dir():
        return folder
    missing = (
        f"fuzz {target}: there are no seeds of Kafka's classes in {folder or '$KLAMM_GOLDEN_SEEDS'}: "
        "./dev test golden makes them"
    )
    if os.environ.get("CI"):
        sys.exit(missing)
    print(missing, flush=True)
    return None


def replay(target, program, seeds, golden):
    golden = golden_folder(target, golden)
    inputs = folders(target, seeds, golden)
    if not inputs:
        sys.exit(f"fuzz {target}: there is nothing to replay")
    run = subprocess.run([program, "-runs=0", f"-max_len={1 << 20}", f"-rss_limit_mb={MEMORY_MB}", *inputs])
    if run.returncode != 0:
        sys.exit(f"fuzz {target}: exit code {run.returncode}; repeat: {program} FILE (named above)")
    print(f"fuzz {target}: {', '.join(inputs)} replayed")


def drive(command, log, seconds):
    """Runs libFuzzer for `seconds` after it has replayed its seeds. Returns its exit code."""
    with (
        open(log, "w", encoding="utf-8", errors="replace") as out,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace") as run,
    ):
        stop = threading.Timer(REPLAY_SECONDS, run.kill)
        stop.start()
        for line in run.stdout:
            out.write(line)
            if re.match(r"#\d+\s+INITED", line):
                stop.cancel()
                stop = threading.Timer(seconds, run.send_signal, [signal.SIGUSR1])  # prints stats and exits
                stop.start()
        stop.cancel()
        return run.wait()


def fuzz(build, target, seconds, golden):
    """Returns the run's report, and the cause of its failure or None."""
    program = build / "bin" / f"fuzz_{target}"
    corpus, findings = build / "fuzz" / "corpus" / target, build / "fuzz" / "findings" / target
    corpus.mkdir(parents=True, exist_ok=True)
    findings.mkdir(parents=True, exist_ok=True)
    seeds = folders(target, build / "tests" / "fuzz" / "seeds", golden)
    options = [
        f"-max_len={LARGEST}",
        f"-rss_limit_mb={MEMORY_MB}",
        f"-malloc_limit_mb={ALLOCATION_MB}",
        f"-timeout={INPUT_SECONDS}",
        f"-artifact_prefix={findings}/",
        "-print_final_stats=1",
        "-reload=0",
    ]
    log = findings / "log.txt"
    seconds *= WEIGHT.get(target, 1)
    code = drive([str(program), *options, str(corpus), *seeds], log, seconds)
    text = log.read_text(errors="replace")
    replayed = int((re.findall(r"#(\d+)\s+INITED", text) or [0])[0])
    tried = int((re.findall(r"stat::number_of_executed_units:\s*(\d+)", text) or [0])[0]) - replayed
    kept = (re.findall(r"stat::new_units_added:\s*(\d+)", text) or ["?"])[0]
    cover = (re.findall(r"cov: (\d+)", text) or ["?"])[-1]
    line = (
        f"fuzz {target}: {replayed} seeds replayed, {max(tried, 0)} new inputs tried in {seconds} s, {kept} kept, "
        f"{cover} edges"
    )
    if code == 0 and tried > 0:
        return line, None
    cause = [f"fuzz {target}: FAILED (exit code {code}, {max(tried, 0)} new inputs); see {log}"]
    cause += re.findall(r"^(?:INFO: Seed|SUMMARY): .*", text, re.MULTILINE)
    if written := re.search(r"Test unit written to (\S+)", text):
        cause.append(f"repeat: {program} {written[1]}")
        # A CI machine's files are gone when its log is read.
        cause.append(f"the input in base64: {base64.b64encode(pathlib.Path(written[1]).read_bytes()).decode()}")
    return "\n".join([*text.splitlines()[-40:], line]), "\n".join(cause)


def minimise(build, target):
    """Merges inputs that cover new edges into the committed corpus, preferring small ones."""
    kept = HERE / "corpus" / target
    with tempfile.TemporaryDirectory(dir=build) as scratch:
        inputs = [str(build / "fuzz" / "corpus" / target), *folders(target, None, None)]
        seeds = folders(target, build / "tests" / "fuzz" / "seeds", None)[-1:]
        program = str(build / "bin" / f"fuzz_{target}")
        base = pathlib.Path(scratch) / "base"
        base.mkdir()
        subprocess.run(
            [program, "-merge=1", f"-max_len={1 << 20}", str(base), *seeds], check=True, stderr=subprocess.DEVNULL
        )
        before = {path.name for path in base.iterdir()}
        subprocess.run([program, "-merge=1", "-max_len=512", str(base), *inputs], check=True, stderr=subprocess.DEVNULL)
        new = sorted(
            (path for path in base.iterdir() if path.name not in before), key=lambda path: path.stat().st_size
        )[:MAX_KEPT]
        kept.mkdir(parents=True, exist_ok=True)
        for path in kept.iterdir():
            if not path.name.startswith("finding-"):
                path.unlink()
        for path in new:
            (kept / path.name[:12]).write_bytes(path.read_bytes())
    print(f"fuzz {target}: {len(new)} inputs kept beyond the seeds")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("target", nargs="?")
    parser.add_argument("--build", type=pathlib.Path)
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--total", type=int, help="seconds for all targets together, instead of --seconds")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1)
    parser.add_argument("--minimise", action="store_true")
    parser.add_argument("--replay")
    parser.add_argument("--program")
    parser.add_argument("--seeds")
    parser.add_argument("--golden")
    given = parser.parse_args()
    if given.replay:
        return replay(given.replay, given.program, given.seeds, os.environ.get("KLAMM_GOLDEN_SEEDS") or given.golden)
    build = given.build.resolve()
    targets = sorted(path.name.removesuffix("_fuzz.cc") for path in HERE.glob("targets/*_fuzz.cc"))
    if given.target:
        if given.target not in targets:
            sys.exit(f"fuzz: there is no target '{given.target}'; there are {', '.join(targets)}")
        targets = [given.target]
    if given.minimise:
        for target in targets:
            minimise(build, target)
        return None
    if given.total:
        given.seconds = max(1, round(given.total * given.jobs / sum(WEIGHT.get(target, 1) for target in targets)))
    golden = {target: golden_folder(target, os.environ.get("KLAMM_GOLDEN_SEEDS")) for target in targets}
    failed = []
    targets.sort(key=lambda target: -WEIGHT.get(target, 1))
    with concurrent.futures.ThreadPoolExecutor(given.jobs) as pool:
        for future in concurrent.futures.as_completed(
            [pool.submit(fuzz, build, target, given.seconds, golden[target]) for target in targets]
        ):
            report, cause = future.result()
            failed += [cause] if cause else []
            print(report, flush=True)
    total = sum(given.seconds * WEIGHT.get(target, 1) for target in targets)
    print(f"fuzz: {len(targets)} targets, {total} s of new inputs in all, {len(failed)} failed", *failed, sep="\n")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
