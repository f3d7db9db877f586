#!/usr/bin/env python3
"""Measures three nodes of klamm-broker and of Apache Kafka: startup time, memory per node, and controller failover
after kill -9.
"""
import re
import signal
import statistics
import sys
import time

from klammtest import kafka
from klammtest.broker import KlammCluster
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import BIN, run

import machine
import startup
from program import Parser, in_turns, positive, progress
from report import table

KINDS = KlammCluster, SmallKafkaCluster
GIVE_UP = 60


def leader(bootstrap):
    """Returns the controller's node id according to the brokers, or None if there is no controller."""
    done = run(BIN / "klamm", "metadata-quorum", "--bootstrap-server", bootstrap, "describe", "--status", check=False)
    found = re.search(r"LeaderId:\s+(-?\d+)", done.stdout.decode())
    return int(found[1]) if found and int(found[1]) > 0 else None


def wait_for_leader(bootstrap, but=None):
    deadline = time.monotonic() + GIVE_UP
    while time.monotonic() < deadline:
        if (now := leader(bootstrap)) not in (None, but):
            return now
    sys.exit(f"no controller after {GIVE_UP} s")


def measure(kind):
    with kind(nodes=3) as cluster:  # on a real disk, because startup includes syncing
        ready = startup.ready_ms(cluster)
        first = wait_for_leader(cluster.bootstrap)
        memory = statistics.mean(machine.memory(process.pid, "VmRSS") for process in cluster.processes.values())
        others = ",".join(cluster.address(node) for node in cluster.nodes if node != first)
        cluster.signal(first, signal.SIGKILL)
        killed = time.monotonic()
        wait_for_leader(others, but=first)
        figures = ready, machine.ms_since(killed), memory
    progress("{}: ready {}, next controller {}, {}".format(kind.name, *cells(*figures)))
    return figures


def cells(ready, failover, memory):
    return f"{ready:.0f} ms", f"{failover:.0f} ms", f"{memory:.1f} MB"


def main():
    parser = Parser("quorum", __doc__, example="5")
    parser.add_argument("rounds", nargs="?", type=positive(int), default=3, metavar="ROUNDS", help="(%(default)s)")
    options = parser.start()
    kafka.jars()
    samples = in_turns(options.rounds, KINDS, measure)
    rows = ([kind.name, *cells(*map(statistics.median, zip(*rounds)))] for kind, rounds in zip(KINDS, samples))
    print(table(["three nodes", "ready", "next controller after kill -9", "memory of a node"], rows), end="")


if __name__ == "__main__":
    main()
