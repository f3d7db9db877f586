#!/usr/bin/env python3
"""Checks a share group of Java and Klamm members while members and nodes get kill -9.

Each run has a new cluster of three nodes. The members accept, release, reject and renew a steady input. The group must
finish every record, and share_history.py checks that it had a reason to, and that no confirmed accept was delivered
again. The seed chooses the faults and the members' settings. A failed run leaves its files in
build/system.clients.share_kills.
"""

import collections
import json
import signal
import sys

from klammtest import stress
from klammtest.run import properties_text
from klammtest.verifiable import command_line

import processing_kills
import share_history
from processing_history import ERRORS
from processors import Processes, read_records

GROUP, JOBS, DEAD_LETTERS = "workers", "jobs", "dlq.jobs"
PATTERN = ["accept", "accept", "release", "accept", "renew", "accept", "reject", "accept", "accept"]
GROUP_SETTINGS = {
    "share.auto.offset.reset": "earliest",
    "share.delivery.count.limit": share_history.DELIVERY_LIMIT,
    "errors.deadletterqueue.topic.name": DEAD_LETTERS,
}
Member = collections.namedtuple("Member", "output pattern")


class Members(Processes):
    """The members of one make. Each has its own output, because an event does not name its member."""

    clean_exit_code = 128 + signal.SIGTERM

    def __init__(self, cluster, make, rng):
        super().__init__(cluster.home, make, None)
        self.cluster, self.rng, self.members, self.pattern = cluster, rng, {}, PATTERN
        if make == "java":
            # After a renewal, Java waits out its poll of 5 s, or never returns a record again (docs/deviations.md).
            self.pattern = [kind.replace("renew", "accept") for kind in PATTERN]

    def start(self):
        self.output = self.cluster.home / f"{self.name}{len(self.members)}.out"
        settings = {
            "share.acquire.mode": self.rng.choice(["batch_optimized", "record_limit"]),
            "max.poll.records": self.rng.choice([10, 500]),
            "fetch.max.wait.ms": 50,
        }
        self.output.with_suffix(".properties").write_text(properties_text(settings))
        mode = self.rng.choice(["sync", "async", "auto"] if self.members else ["sync", "async"])
        options = ["--group-id", GROUP, "--command-config", self.output.with_suffix(".properties")]
        options += ["--acknowledgement-mode", mode, *["--ack-pattern", ",".join(self.pattern)] * (mode != "auto")]
        self.command = command_line(self.name, "share-consumer", self.cluster.bootstrap, JOBS, options)
        self.members[super().start()] = Member(self.output, ["accept"] if mode == "auto" else self.pattern)

    def deliveries(self, process):
        output, pattern = self.members[process]
        events = list(map(json.loads, output.read_text().split("\n")[:-1]))
        return share_history.deliveries_of(output.stem, pattern, events)

    def await_work(self):
        outputs = [self.members[process].output for process in self.running]
        self.wait(lambda: all('"success":true' in output.read_text() for output in outputs), "every member works")


class ShareTrial(processing_kills.Groups):
    name = "system.clients.share_kills"
    led_topics = {
        "leader": JOBS,
        "dead-letter leader": DEAD_LETTERS,
        "coordinator": "__consumer_offsets",
        "share coordinator": "__share_group_state",
    }

    def __init__(self, cluster, stack, rng):
        super().__init__(cluster, rng)
        self.finished = {}  # by partition, the offset below which the group has finished all records
        self.tool("topics", "--create", "--topic", JOBS)
        self.tool("topics", "--create", "--topic", DEAD_LETTERS, "--config=errors.deadletterqueue.group.enable=true")
        cluster.configure_group(GROUP, GROUP_SETTINGS)
        for make in ("java", "klamm"):
            self.groups.append(stack.enter_context(Members(cluster, make, rng)))
            for _ in range(2):
                self.groups[-1].start()
        load = [
            "--throughput",
            30,
            "--repeating-keys",
            processing_kills.KEYS,
        ]  # Apache Kafka must keep up on a busy machine
        feeder = Processes(cluster.home, "feeder", command_line("klamm", "producer", cluster.bootstrap, JOBS, load))
        self.feeder = stack.enter_context(feeder)
        self.feeder.start()

    def start_offsets(self):
        """Asks every live node, because only the coordinator knows them."""
        offsets = {}
        for node in set(self.cluster.nodes) - {self.dead_node}:
            with self.cluster.connect(node, processing_kills.TIMEOUT) as wire:
                [group] = wire.call("DescribeShareGroupOffsets", 0, groups=[dict(groupId=GROUP, topics=None)])["groups"]
            for topic in group["topics"]:
                offsets |= {partition["partitionIndex"]: partition["startOffset"] for partition in topic["partitions"]}
        return offsets

    def await_progress(self):
        """Waits until every member works, and the group has passed the records that the topic has now."""
        for members in self.groups:
            members.await_work()
        ends = self.end_offsets(JOBS)

        def has_passed():
            starts = self.start_offsets()
            return all(starts.get(partition, 0) > end for partition, end in ends.items())

        self.groups[-1].wait(has_passed, f"the start offsets pass {ends}")
        self.finished = ends

    def finish(self):
        self.feeder.kill(*self.feeder.running)
        for members in self.groups:
            for process in list(members.running):
                members.stop(process)

    def verify(self):
        letters = {}
        for letter in read_records(self.cluster, DEAD_LETTERS):
            *record, count = (
                int(dict(letter.headers)[ERRORS + key]) for key in ("partition", "offset", "delivery.count")
            )
            letters[tuple(record)] = count
        assert letters, "there are no dead letters"
        records = [(partition, offset) for partition, end in self.finished.items() for offset in range(end)]
        deliveries = [
            delivery for make in self.groups for process in make.members for delivery in make.deliveries(process)
        ]
        share_history.check(records, deliveries, letters)
        failed = sum(not partition.confirmed for partition in deliveries)
        return (
            f"{len(records)} records, {len(deliveries)} deliveries ({failed} unconfirmed), {len(letters)} dead letters"
        )


if __name__ == "__main__":
    sys.exit(
        processing_kills.main(ShareTrial, stress.argument_parser(ShareTrial.name, __doc__, runs=4, jobs=1, rounds=10))
    )
