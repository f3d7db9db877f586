#!/usr/bin/env python3
"""Measures Klamm's higher-level calls beside the loops that an application would write on librdkafka.

A full run takes about a minute. It writes the table of docs/bench/features.md, which describes the method.
"""

import pathlib
import statistics
from typing import Any

from klammtest import peers
from klammtest.run import run

import clients
from brokers import Topic, one_broker
from goals import verdict
from program import Page, Parser, in_turns
from report import number, spread, table

PYTHON_CLIENT = pathlib.Path(__file__).parent / "clients" / "python_client.py"
RECORDS, SIZE, PARTITIONS = 1_000_000, 100, 6
# A case is a mode of bench-klamm and bench-rdkafka, and a method of both classes in python_client.py. Each prints its
# CPU time in ns per record.
CASES = {"table": "load a table", "range": "read a range"}
LIBRDKAFKA_SETTINGS = {"check.crcs": "true", "fetch.queue.backoff.ms": 10}


def commands(folder: pathlib.Path, case: str, topic: Any, count: int) -> dict[str, list[list[object]]]:
    """Returns the commands of Klamm and of its peer, for each language."""
    options = {"bootstrap": topic.broker.bootstrap, "topic": topic.name, "partitions": PARTITIONS, "count": count}
    ours = [*clients.Klamm(folder).command(case), *clients.words(options)]
    theirs = [*clients.Librdkafka(folder).command(case), *clients.words(options, LIBRDKAFKA_SETTINGS)]
    python = ["env", f"PYTHONPATH={folder.parent / 'python'}", peers.pytest(), PYTHON_CLIENT]
    in_python = [[*python, name, case, topic.broker.bootstrap, topic.name, count] for name in ("klamm", "confluent")]
    return {"C++": [ours, theirs], "Python": in_python}


def row(title: str, pair: list[list[object]], rounds: int) -> list[str]:
    ours, theirs = in_turns(rounds, pair, lambda command: float(run(*command, timeout=300).stdout))
    ratio = statistics.median(ours) / statistics.median(theirs)
    return [title, spread(ours), spread(theirs), number(ratio), f"at most 0.50: {verdict(ratio <= 0.5)}"]


def main() -> None:
    parser = Parser("features", __doc__, "--quick", "--busy-ok", "--bin", example="--case table")
    parser.add_number("--rounds", 5, "samples of each client")
    parser.add_filter("--case", list(CASES))
    options = parser.start()
    page = Page("features.md", options)
    rounds, count = (1, 10_000) if options.quick else (options.rounds, RECORDS)
    with one_broker() as broker, Topic(broker, PARTITIONS) as topic:
        filling = {"bootstrap": broker.bootstrap, "topic": topic.name, "count": count, "keys": count, "size": SIZE}
        run(*clients.Klamm(options.bin).command("fill"), *clients.words(filling))
        topic.expect(count)
        rows = [
            row(f"{CASES[case]}, {language}", pair, rounds)
            for case in options.case or CASES
            for language, pair in commands(options.bin, case, topic, count).items()
        ]
    page.publish(table(["CPU per record (ns)", "Klamm", "loop on librdkafka", "ratio", "goal"], rows))


if __name__ == "__main__":
    main()
