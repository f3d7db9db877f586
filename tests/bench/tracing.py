#!/usr/bin/env python3
"""Measures the CPU time of a traced record beside an untraced one, in C++ and Python.

A full run takes about a minute. It writes the table of docs/bench/tracing.md, which describes the method.
"""
import statistics

from klammtest import peers
from klammtest.run import BIN, run

from brokers import NO_REBALANCE_DELAY, Topic, one_broker
from program import Page, Parser, in_turns
from python import CLIENT, PARTITIONS
from report import number, table

MODES = ("off", "unsampled", "sampled")


def cpp(mode, *workload):
    return run(BIN / "bench-tracing", mode, *workload).stdout


def python(mode, *workload):
    command = ["env", f"PYTHONPATH={BIN.parent / 'python'}", peers.otel_python(), CLIENT, "klamm"]
    cases = ("send", "read_singly" if mode == "off" else "read_traced")
    return b"".join(run(*command, case, *workload, mode).stdout for case in cases)


def rows(broker, title, client, runs, count):
    def costs(mode):
        with Topic(broker, PARTITIONS) as topic:
            printed = client(mode, broker.bootstrap, topic.name, count)
            topic.expect(count)
        return [float(word) for word in printed.split()]

    samples = in_turns(runs, MODES, costs)
    for index, step in enumerate(("send", "read and process")):
        yield [f"{title}, {step}", *(number(statistics.median(one[index] for one in mode)) for mode in samples)]


def main():
    options = Parser("tracing", __doc__, "--quick", "--busy-ok", example="--busy-ok").start()
    page = Page("tracing.md", options)
    runs, many, few = (1, 10_000, 10_000) if options.quick else (3, 300_000, 30_000)
    with one_broker(NO_REBALANCE_DELAY) as broker:
        cells = [*rows(broker, "C++", cpp, runs, many), *rows(broker, "Python", python, runs, few)]
    page.publish(table(["CPU per record (ns)", *MODES], cells))


if __name__ == "__main__":
    main()
