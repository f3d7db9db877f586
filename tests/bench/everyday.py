"""Takes one sample at an everyday rate: Produce requests, CPU and latency of the same window."""

import json
import subprocess

from klammtest.run import running

import machine

WARM_UP_RATE = 10_000  # records per second; at 100, a JIT compiler would need many minutes
WARM_UP_PER_PARTITION = 4  # records; 98 % of the partitions then get at least one
MIN_RECORDS = 200  # in a window of the default length


def options(case, client, seconds):
    warm_up = round(WARM_UP_RATE * seconds * max(0.5, client.warm_up))
    return {
        "rate": case.rate,
        "count": max(1, round(max(case.rate, MIN_RECORDS) * seconds)),
        "warmup": max(warm_up, WARM_UP_PER_PARTITION * case.partitions),
        "warmup-rate": max(WARM_UP_RATE, 2 * case.partitions),
        "pause": 1,
    }


def run(command, cluster):
    """Returns the figures that the program prints, and the Produce requests after its warm-up.

    The program pauses when it has read its warm-up, so no request is in flight while we read the counters.
    """
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with machine.sharp_timers(), running(*command, text=True, errors="replace", **pipes) as process:
        lines, before = [], None
        for line in process.stdout:
            lines.append(line)
            if line == "warm\n":
                before = cluster.produce_requests()
                process.stdin.close()
        process.wait()
    if process.returncode != 0 or before is None:
        raise RuntimeError(f"exit code {process.returncode}: {''.join(lines)[-900:]}")
    return json.loads(next(line for line in lines if line.startswith("{"))), cluster.produce_requests() - before


def sample(result, requests):
    return {
        "requests": 1000 * requests / result["records"],
        "cpu_us": result["cpu_us"],
        "pacing_us": result["pacing_us"],
        "p50_us": result["call_p50_us"],
    }
