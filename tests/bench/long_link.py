#!/usr/bin/env python3
"""Moves backlogs over a long link to three nodes of Apache Kafka, while leaders crash and connections are reset.

An idempotent producer writes a backlog, and a group reads it. Then a transactional producer and a group do the same.
Each client meets the faults once it has opened extra connections. The test fails if a record is lost, repeated or
reordered, or if a client never has extra connections. It needs root, and takes about five minutes.
"""

import argparse
import contextlib
import os
import pathlib
import sys
import time

from klammtest.run import ROOT, skip, wait_until

import link
import machine
from brokers import AtFarEnd, data_folder
from incident import catalog, clients, page
from incident.cluster import INTERNAL_TOPICS, SETTINGS, SPREAD, OperatedCluster
from incident.run import RECOVERY_SECONDS, Run
from program import progress, stop_on_signals

ROUND_TRIP = 20  # milliseconds
# One node leads all partitions, so two cores can fill many connections to it. Node 1 is the coordinator.
LEADER, REPLICAS = 2, [(2, 1, 3), (2, 3, 1)] * 6
USUAL_CONNECTIONS, RESETS = 3, 4  # the connections are those to one broker
# The most records that a fault waits for extra connections. One connection needs 30 s or more for the first.
RECORDS_BEFORE_KILL, RECORDS_BEFORE_RESET = 30_000, 12_000
BACKLOG = 100_000  # records; enough that the faults end before the group has read them all
PRODUCER, MEMBER = "producer", "member-a"
RECORDS = {"size": 10_000, "keys": 6000}  # with smaller records, the programs would be slower than the link


class FarCluster(AtFarEnd, OperatedCluster):
    """Has the default socket buffers of 100 KiB. Replication does not cross the link."""

    def bootstrap_of(self, _route: str) -> str:
        return self.bootstrap


class BacklogRun(Run):
    """Runs the producer, and then the group. The incident is played on each of them."""

    def __init__(self, cluster: FarCluster, incident: catalog.Incident) -> None:
        super().__init__(cluster, incident, [clients.Klamm()], "eager")
        [self.team], self.connections = self.teams, {}

    def play_all(self) -> list[str]:
        """Returns the reasons why the test fails."""
        self.cluster.create_topics(self.topics, REPLICAS, {})
        with self.cluster.link.round_trip(ROUND_TRIP):
            self.incident.play(self, PRODUCER, "acknowledged")
            self.await_records("acknowledged", BACKLOG)
            self.stop([PRODUCER])
            self.recover()
            self.incident.play(self, MEMBER, "read")
            self.await_teams(lambda team: team.is_drained())
            self.stop([MEMBER])
        self.recover()
        self.audit()
        self.cluster.delete_topics(self.topics)
        harm = page.describe_harm(self.team.result(self.begin).harm)
        progress(f"{self.count('stored'):,} records stored; {harm or 'no harm'}")
        few = [name for name, count in self.connections.items() if count <= USUAL_CONNECTIONS]
        return [harm] * bool(harm) + [f"{name} never had extra connections" for name in few]

    def count(self, kind: str) -> int:
        return len(self.team.records[kind])

    def await_records(self, kind: str, count: int) -> None:
        wait_until(lambda: self.count(kind) >= count, f"{count} records are {kind}", 2 * RECOVERY_SECONDS)

    def await_extra_connections(self, name: str, kind: str, records: int) -> int:
        """Returns the most connections to one broker, once they include extra ones or after `records` more events."""
        pid, end, seen = self.team.programs[name].process.pid, self.count(kind) + records, []
        self.await_records(kind, self.count(kind) + 1)

        def is_time() -> bool:
            time.sleep(0.2)  # counting is expensive
            seen.append(self.cluster.link.most_connections(pid))
            return seen[-1] > USUAL_CONNECTIONS or self.count(kind) >= end

        wait_until(is_time, f"{end} records are {kind}", RECOVERY_SECONDS)
        return max(seen)

    def recover(self) -> None:
        self.cluster.start(LEADER)
        self.cluster.await_healthy()


def kill_and_reset(run: BacklogRun, name: str, kind: str) -> None:
    """Starts a program, whose records cause events of this kind. Each fault waits for records, so none comes late."""
    run.start(name)
    run.connections[name] = run.await_extra_connections(name, kind, RECORDS_BEFORE_KILL)
    run.cluster.kill(LEADER)
    progress(f"{name}: killed the leader at {run.connections[name]} connections, and {run.count(kind):,} records")
    wait_until(lambda: all(row[1] != LEADER for row in run.cluster.topics()[run.team.topic]), "a failover", 120)
    for _ in range(RESETS):
        run.await_extra_connections(name, kind, RECORDS_BEFORE_RESET)
        count = run.cluster.link.reset_connections()
        assert count > 0, "no connection was reset: the kernel needs CONFIG_INET_DIAG_DESTROY"
        progress(f"{name}: reset {count} connections at {run.count(kind):,} records")


def incident(name: str, burst: int, options: dict) -> catalog.Incident:
    load = {"rate": 10**6, "burst": burst, "producer_options": RECORDS | options}
    return catalog.Incident(name, name, kill_and_reset, readers=(MEMBER,), **load)


INCIDENTS = [
    incident("idempotent", 100, {}),
    incident("transactional", 10_000, {"producer.transactional.id": "long-link"}),
]


def play(cluster: FarCluster, chosen: catalog.Incident, out: pathlib.Path) -> list[str]:
    progress(chosen.name)
    run = BacklogRun(cluster, chosen)
    try:
        return [f"{chosen.name}: {reason}" for reason in run.play_all()]
    finally:
        run.close(out / f"long-link-{chosen.name}.txt")


def main() -> None:
    parser = argparse.ArgumentParser("./dev bench long_link", description=__doc__)
    parser.add_argument("--case", action="append", choices=[each.name for each in INCIDENTS], help="run only this one")
    timelines = ROOT / "build" / "incidents"
    parser.add_argument("--out", type=pathlib.Path, default=timelines, help="folder of the timelines (build/incidents)")
    options = parser.parse_args()
    machine.enter()
    if not link.is_possible():
        skip("a long link needs root and /dev/net/tun")
    stop_on_signals()
    machine.use_huge_pages(False)
    options.out.mkdir(parents=True, exist_ok=True)
    os.environ["KLAMM_SHORT_LIVED_KAFKA"] = "1"  # the leader restarts often

    progress("starting Apache Kafka")
    with (
        contextlib.closing(link.Link()) as long_link,
        FarCluster(long_link, 3, SETTINGS, home=data_folder()) as cluster,
    ):
        cluster.start().create_topics(INTERNAL_TOPICS, SPREAD[:1], {"cleanup.policy": "compact"})
        chosen = [each for each in INCIDENTS if not options.case or each.name in options.case]
        failures = [reason for each in chosen for reason in play(cluster, each, options.out)]
    sys.exit("\n".join([*failures, f"The timelines are in {options.out}."]) if failures else 0)


if __name__ == "__main__":
    main()
