#!/usr/bin/env python3
"""Compacts the same log on klamm-broker and on Apache Kafka, and writes the table of docs/bench/cleaner.md.

That page describes the method.
"""
import contextlib
import os
import pathlib
import random
import subprocess
import sys
import time

from klammtest.broker import KlammCluster
from klammtest.kafka import KafkaCluster
from klammtest.run import wait_until
from klammtest.transactional import read_topic
from klammtest.wire import check, one_record_batch

import machine
import payload
import startup
from brokers import data_folder
from program import Page, Parser, SideBySide, progress
from report import number

SETTINGS = "log.cleaner.backoff.ms=100\nlog.cleaner.min.cleanable.ratio=0.01\n"
KEY_SIZE, VALUE_SIZE = 10, 190
PROBE_INTERVAL = 0.005  # seconds
WARM_UP_SHARE = 0.1  # of the records and keys
TIMEOUT = 600  # seconds


class Log:
    """A topic with one partition that is filled first and compacted later."""

    def __init__(self, cluster, topic):
        self.cluster, self.topic, self.partition = cluster, topic, f"{topic}-0"

    def fill(self, records, keys):
        with self.cluster.connect() as wire:
            wire.create_topics([self.topic])
        rng, written = random.Random(1), set()
        values = [payload.line(rng, 0, VALUE_SIZE).encode() for _ in range(1000)]
        lines = [b"%0*d\t%b\n" % (KEY_SIZE, key, values[key % len(values)]) for key in range(keys)]
        command = ["kcat", "-P", "-b", self.cluster.bootstrap, "-t", self.topic, "-K", "\t"]
        with subprocess.Popen([*command, "-X", "batch.size=16384"], stdin=subprocess.PIPE) as kcat:
            for first in range(0, records, 10_000):
                chosen = rng.choices(lines, k=min(10_000, records - first))
                written.update(chosen)
                kcat.stdin.write(b"".join(chosen))
        with self.cluster.connect() as wire:
            if (stored := wire.end_offsets(self.topic, 1)) != records:
                sys.exit(f"bench: {records} records were sent, but {self.cluster.name} has {stored}")
            self.keys = len(written)
            self.roll(wire)
        self.records, self.end = records, self.cluster.active_base_offset(1, self.partition)

    def roll(self, wire):
        def has_rolled():
            self.append(wire)
            return self.cluster.active_base_offset(1, self.partition) >= end

        end = wire.end_offsets(self.topic, 1)
        self.configure(wire, "segment.ms", "1")
        wait_until(has_rolled, f"{self.topic} rolls")
        self.configure(wire, "segment.ms", str(7 * 24 * 3600 * 1000))

    def configure(self, wire, key, value):
        check(wire.set_config(self.topic, key, value), f"IncrementalAlterConfigs {self.topic}")

    def append(self, wire):
        check(wire.produce(self.topic, one_record_batch(key=b"probe")), f"Produce {self.topic}")

    def probe(self, wire, is_done):
        """Appends records until is_done(). Returns the longest wait for a response, in ms."""
        begin, longest = time.monotonic(), 0
        while not is_done():
            if time.monotonic() > begin + TIMEOUT:
                sys.exit(f"bench: {self.topic} is not cleaned after {TIMEOUT} s\n{self.cluster.log_tails()}")
            sent = time.monotonic()
            self.append(wire)
            longest = max(longest, machine.ms_since(sent))
            time.sleep(PROBE_INTERVAL)
        return longest

    def probe_for(self, wire, seconds):
        end = time.monotonic() + seconds
        return self.probe(wire, lambda: time.monotonic() > end)

    def clean(self, quiet_seconds):
        """Turns compaction on, and returns the figures."""
        pid = self.cluster.processes[1].pid
        with self.cluster.connect(seconds=TIMEOUT) as wire:
            wire.await_served(self.topic, 1)
            self.probe_for(wire, quiet_seconds)  # a warm-up
            quiet_pause = self.probe_for(wire, quiet_seconds)
            pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets the peak memory
            memory, begin = machine.memory(pid, "VmRSS"), time.monotonic()
            cpu, before = machine.cluster_cpu(self.cluster), thread_cpu(self.cluster)
            self.configure(wire, "cleanup.policy", "compact")
            pause = self.probe(wire, lambda: self.cluster.cleaned_offset(1, self.partition) >= self.end)
        after = thread_cpu(self.cluster)
        return {
            "cleaning: CPU of the process (s)": machine.cluster_cpu(self.cluster) - cpu,
            "cleaning: CPU of its busiest thread (s)": max(after[thread] - before.get(thread, 0) for thread in after),
            "cleaning: elapsed time (s)": time.monotonic() - begin,
            "cleaning: extra memory (MB)": machine.memory(pid) - memory,
            "cleaning: peak memory (MB)": machine.memory(pid),
            "cleaning: a producer's longest pause (ms)": pause,
            "before cleaning: a producer's longest pause (ms)": quiet_pause,
            "after cleaning: threads": len(after),
        }

    def verify(self):
        offsets = read_topic(self.cluster.bootstrap, self.topic, field="%o")
        if (left := sum(int(offset) < self.records for offset in offsets)) != self.keys:
            sys.exit(f"bench: {self.cluster.name} has kept {left} records for {self.keys} keys")


def thread_cpu(cluster):
    """Returns {thread id: its CPU seconds} for the broker."""
    pid, seconds = cluster.processes[1].pid, {}
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError):  # it has just ended
            seconds[thread] = machine.process_cpu(f"{pid}/task/{thread}")
    return seconds


def start(cluster, idle_seconds):
    """Starts the broker on an empty folder, and gives it one topic that is not compacted."""
    with startup.first_response(cluster) as (wire, responded):
        cluster.await_ready(1)
        startup.first_acknowledged(wire)
    return {
        "no compacted topic: first response (ms)": responded,
        "no compacted topic: idle memory (MB)": startup.idle_memory(cluster, 2 * idle_seconds),
        "no compacted topic: threads": len(thread_cpu(cluster)),
    }


def measure(kind, options):
    records = options.megabytes * 10**6 // (KEY_SIZE + VALUE_SIZE)
    with kind(1, SETTINGS, home=data_folder(options.data)) as cluster:
        progress(f"{kind.name}: writing {records:,} records")
        idle = start(cluster, options.quiet_seconds)
        logs = [Log(cluster, "measured")]
        logs[0].fill(records, options.keys)
        if kind is KafkaCluster:
            logs.insert(0, Log(cluster, "warm-up"))
            logs[0].fill(*(max(1, int(count * WARM_UP_SHARE)) for count in (records, options.keys)))
        cluster.stop(seconds=TIMEOUT)
        cluster.start()
        progress(f"{kind.name}: cleaning")
        *_, figures = [log.clean(options.quiet_seconds) for log in logs]
        logs[-1].verify()
        yield from (figures | idle).items()


def cell(figure):
    return str(figure) if isinstance(figure, int) else number(figure)


def main():
    parser = Parser("cleaner", __doc__, "--busy-ok", example="--megabytes 100 --keys 50000 --busy-ok")
    parser.add_number("--megabytes", 2000, "size of the log")
    parser.add_number("--keys", 10**6, "number of keys")
    parser.add_number("--quiet-seconds", 3, "length of each phase at rest", float)
    parser.add_argument("--data", default=machine.REAL_DISK, metavar="FOLDER", help="where the brokers store data")
    options = parser.start()
    page, figures = Page("cleaner.md", options), SideBySide([KlammCluster, KafkaCluster], cell)
    figures.fill(lambda kind: measure(kind, options))
    size = f"{options.megabytes:,} MB with {options.keys:,} keys"
    page.publish(figures.table("one node"), conditions=f", data on {machine.file_system(options.data)}.\n{size}")


if __name__ == "__main__":
    main()
