#!/usr/bin/env python3
"""Measures the CPU time of the Python client beside confluent-kafka, both on klamm-broker.

A full run takes about four minutes. It writes the table of docs/bench/python.md, which describes the method.
"""

import contextlib
import pathlib
import re
import statistics
import subprocess

from klammtest import peers
from klammtest.run import BIN, run, running, stop_cleanly
from klammtest.web import read_url

from brokers import NO_REBALANCE_DELAY, Topic, one_broker
from goals import verdict
from program import Page, Parser, in_turns, progress
from report import number, table

CLIENT = pathlib.Path(__file__).parent / "clients" / "python_client.py"
PARTITIONS = 6
CASES = {  # the title, and the fraction of confluent-kafka's cost that is the goal
    "send": ("send", 3),
    "send_callback": ("send with a callback", 3),
    "send_asyncio": ("send with asyncio, awaiting each future", 3),
    "read_batches": ("read in batches", 3),
    "read_singly": ("read singly", 3),
    "read_batches_asyncio": ("read in batches with asyncio", 3),
    "read_singly_asyncio": ("read singly with asyncio", 100),
    "send_avro": ("send dicts as Avro", 1),
    "read_avro": ("read Avro as dicts, in batches", 1),
}


@contextlib.contextmanager
def registry(broker):
    """Starts a schema registry, and yields its URL once it responds."""
    command = [BIN / "klamm", "registry", "--bootstrap-server", broker.bootstrap, "--port", "0"]
    with running(*command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        line = process.stdout.readline().decode()
        url = re.search(r"http://[\w.]+:\d+", line)
        assert url, line
        read_url(f"{url[0]}/subjects")
        yield url[0]
        stop_cleanly(process, "the registry")


def sample(*arguments, url=""):
    python = ["env", f"PYTHONPATH={BIN.parent / 'python'}", f"REGISTRY_URL={url}", peers.pytest()]
    return float(run(*python, CLIENT, *arguments, timeout=300).stdout)


def cost(broker, url, client, case, count):
    is_avro = case.endswith("avro")
    count = min(count, 200_000) if is_avro else count
    with Topic(broker, PARTITIONS) as topic:
        if case.startswith("read"):
            sample("confluent", "send_avro" if is_avro else "send", broker.bootstrap, topic.name, count, url=url)
        result = sample(client, case, broker.bootstrap, topic.name, count, url=url)
        topic.expect(count)
    return result


def row(broker, url, case, runs, count):
    samples = in_turns(runs, ("klamm", "confluent"), lambda client: cost(broker, url, client, case, count))
    ours, theirs = map(statistics.median, samples)
    title, goal = CASES[case]
    is_met = ours * goal <= theirs
    cells = [title, number(ours), number(theirs), f"1/{theirs / ours:.1f}", f"1/{goal}: {verdict(is_met)}"]
    progress(" | ".join(cells))
    return cells


def parallel_paragraph(broker, runs, count):
    with Topic(broker, 1) as topic:
        sample("confluent", "send", broker.bootstrap, topic.name, count)
        rate = statistics.median(sample("klamm", "parallel", broker.bootstrap, topic.name, count) for _ in range(runs))
    return (
        "With a coroutine of 10 ms and a concurrency of 100, `klamm.aio.ParallelConsumer` handles "
        f"{number(rate)} records a second\nfrom one partition, in order per key. "
        f"The limit is 10,000, and the goal is 8,000: {verdict(rate >= 8000)}.\n"
    )


def main():
    parser = Parser("python", __doc__, "--quick", "--busy-ok", example="--case send")
    parser.add_filter("--case", [*CASES, "parallel"])
    options = parser.start()
    page = Page("python.md", options)
    runs, count = (1, 10_000) if options.quick else (3, 1_000_000)
    with one_broker(NO_REBALANCE_DELAY) as broker, registry(broker) as url:
        rows = [row(broker, url, case, runs, count) for case in options.case or CASES if case in CASES]
        has_parallel = not options.case or "parallel" in options.case
        parallel = [parallel_paragraph(broker, runs, min(count, 50_000))] if has_parallel else []
    seconds = [sample("klamm", "cluster", "-", "orders", 0) for _ in range(5 * runs)]
    page.publish(
        table(["CPU per record (ns)", "Klamm", "confluent-kafka", "ratio", "goal"], rows),
        *parallel,
        f"Starting three nodes, creating a topic and stopping them takes {statistics.median(seconds):.2f} s, "
        f"and {max(seconds):.2f} s at worst in {len(seconds)} runs. The goal is 0.5 s.\n",
    )


if __name__ == "__main__":
    main()
