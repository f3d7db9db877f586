"""Turns the CPU times of a client's or a JVM's threads into the figures of a sample."""

import collections
import contextlib
import pathlib

PREFIX = "thread "  # of the fields that hold one thread's nanoseconds per record
MIN_SHARE = 0.01  # of the process's time; a thread that has used less is not listed
COMPILERS, COLLECTORS = ("C1 Compiler", "C2 Compiler"), ("GC Thread", "G1 ", "VM Thread")


def client_figures(result: dict) -> dict[str, float]:
    """Takes the output of a client's program. Threads that share a name are numbered, the busiest first."""
    figures, seen = {}, collections.Counter()
    for name, nanos in sorted(result["threads"], key=lambda thread: -thread[1]):
        seen[name] += 1
        if (per_record := nanos / result["records"]) >= MIN_SHARE * result["cpu_ns"]:
            figures[PREFIX + name + f" #{seen[name]}" * (seen[name] > 1)] = per_record
    return {"busiest_ns": max(figures.values())} | figures


def seconds_of(pid: int, names: tuple[str, ...]) -> float:
    """Returns the CPU time of the process's threads whose names start with one of `names`."""
    nanos = 0
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):  # the thread has ended
            if (task / "comm").read_text().startswith(names):
                nanos += int((task / "schedstat").read_text().split()[0])
    return nanos / 1e9
