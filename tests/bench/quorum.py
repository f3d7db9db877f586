#!/usr/bin/env python3
"""Measures three nodes of klamm-broker and of Apache Kafka: startup time, memory per node, and controller failover
after kill -9.

usage: quorum.py [ROUNDS]     (3 rounds; build/release/bin must hold klamm and klamm-broker)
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
        if not kind.formats_itself:
            cluster.format()
        began = time.monotonic()
        cluster.start()
        ready = time.monotonic() - began
        first = wait_for_leader(cluster.bootstrap)
        memory = statistics.mean(machine.memory(process.pid, "VmRSS") for process in cluster.processes.values())
        others = ",".join(cluster.address(node) for node in cluster.nodes if node != first)
        cluster.signal(first, signal.SIGKILL)
        killed = time.monotonic()
        wait_for_leader(others, but=first)
        return ready * 1000, (time.monotonic() - killed) * 1000, memory


def main():
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 3
    kafka.jars()
    found = {kind: [] for kind in (KlammCluster, SmallKafkaCluster)}
    for number in range(rounds):
        for kind, figures in found.items():
            figures.append(measure(kind))
            print(
                f"round {number + 1} of {rounds}: {kind.name}: ready {figures[-1][0]:.0f} ms, "
                f"next controller {figures[-1][1]:.0f} ms, {figures[-1][2]:.1f} MB",
                file=sys.stderr,
            )
    print("| three nodes | ready | next controller after kill -9 | memory of a node |\n|---|---|---|---|")
    for kind, figures in found.items():
        ready, failover, memory = (statistics.median(column) for column in zip(*figures))
        print(f"| {kind.name} | {ready:.0f} ms | {failover:.0f} ms | {memory:.1f} MB |")


if __name__ == "__main__":
    main()
