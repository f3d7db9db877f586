#!/usr/bin/env python3
"""Measures three nodes of klamm-broker, then three of Apache Kafka, with replication factor 3 and
min.insync.replicas=2. Other broker settings are the defaults, apart from the delays for deleting files and for a
group's first rebalance.

ready       Time from starting the processes on empty folders until all nodes serve clients. Always measured.
records     Records per CPU second of the three brokers together, from Klamm's producer with acks=all to 6 partitions.
            The median of the rounds, after a warm-up.
failover    The longest pause of a default producer, and of a default group member, when the partition's leader gets
            kill -9. The leader is the active controller in one case, and another node in the other.
partitions  Creates topics of 1,000 partitions while a client of each node sends ApiVersions every 2 ms. Then times
            a Metadata request for all topics, and a node's start after a clean stop.
"""

import contextlib
import multiprocessing
import statistics
import struct
import sys
import tempfile
import time

from klammtest import kafka
from klammtest.broker import KlammCluster
from klammtest.kafka import KafkaCluster
from klammtest.run import BIN, klamm, wait_until
from klammtest.verifiable import VerifiableClient, clients, now_ms
from klammtest.wire import Wire

import machine
import startup
from brokers import QUICK_DELETION, Topic, await_served
from machine import ms_since
from program import ComparisonTable, Parser, TimeLimitExceeded, progress, time_limit

SETTINGS = f"min.insync.replicas=2\n{QUICK_DELETION}\ngroup.initial.rebalance.delay.ms=0\n"
RECORD_SIZES = (100, 1000)
WARM_UP_SECONDS = 45  # to warm up Java's JIT compiler; klamm-broker gets one round
PARTITIONS_PER_TOPIC = 1000


def cell(figure):
    return f"{figure:,.0f}"


def create(cluster, topic, *options):
    klamm("topics", "--bootstrap-server", cluster.bootstrap, "--create", "--topic", topic, *options)


def produce(cluster, options, size, warm):
    """Returns records per second of broker CPU time, and records per second of wall time."""
    count = options.megabytes * 10**6 // size
    with Topic(cluster, 6, replicas=3) as topic:
        command = [BIN / "klamm", "producer-perf-test", "--bootstrap-server", cluster.bootstrap, "--topic", topic.name]
        command += ["--num-records", count, "--record-size", size, "--throughput", -1]
        command += ["--command-property", "acks=all", *options.producer]
        machine.use_huge_pages(True)
        before = machine.cluster_cpu(cluster)
        done = machine.run_measured(command, cluster.home, warm=warm)
        used = machine.cluster_cpu(cluster) - before
        machine.use_huge_pages(False)
        topic.expect(count, f"\n{done.errors}")
    return count / used, count / done.seconds


def records(cluster, options):
    warm = machine.WarmMemory(4 * options.megabytes * 10**6)
    warm_until = time.monotonic() + (options.warm_up if isinstance(cluster, KafkaCluster) else 0)
    produce(cluster, options, RECORD_SIZES[0], warm)
    while time.monotonic() < warm_until:
        for size in RECORD_SIZES:
            produce(cluster, options, size, warm)
    for size in RECORD_SIZES:
        per_cpu, per_second = zip(*(produce(cluster, options, size, warm) for _ in range(options.rounds)))
        progress(f"{cluster.name}: rounds of {size:,} bytes: {' '.join(map(cell, per_cpu))}")
        yield f"records of {size:,} bytes per broker CPU second", statistics.median(per_cpu)
        yield f"records of {size:,} bytes per second", statistics.median(per_second)


def longest_pause(client, since):
    times = [
        event["timestamp"]
        for event in client.run.events
        if event["name"] in ("producer_send_success", "records_consumed")
    ]
    return max(later - earlier for earlier, later in zip(times, times[1:]) if later >= since)


def await_progress(cluster, started):
    def positions():
        return [client.reached.get(0, 0) for client in started]

    known = max(positions())
    wait_until(lambda: min(positions()) > known + 100, "the clients continue", 60, cluster.log_tails)


def kill_leader(cluster, leader, case):
    topic = f"failover-{time.monotonic_ns()}"
    create(cluster, topic, "--replica-assignment", ":".join(str((leader + n - 1) % 3 + 1) for n in range(3)))
    defaults = cluster.home / "producer.properties"
    defaults.write_text("retries=2147483647\nenable.idempotence=true\n")  # the tool turns these defaults off
    roles = {
        "producer": ["--throughput", 200, "--command-config", defaults],
        "consumer": ["--group-id", topic, "--verbose", "--enable-autocommit"],
    }
    with clients() as started:
        for role, arguments in roles.items():
            started.append(VerifiableClient("klamm", role, role, cluster.bootstrap, topic, *arguments))
        await_progress(cluster, started)
        killed = now_ms()
        cluster.kill(leader)
        await_progress(cluster, started)
        figures = [(f"failover of {case}, {client.name} (ms)", longest_pause(client, killed)) for client in started]
    cluster.start(leader)
    cluster.await_in_sync()
    return figures


def failover(cluster, _):
    yield from kill_leader(cluster, cluster.leader()[0] % 3 + 1, "a leader")
    yield from kill_leader(cluster, cluster.leader()[0], "leader and controller")


def probe(address, stop, longest):
    with Wire(address, 120) as wire:
        while not stop.wait(0.002):
            begin = time.monotonic()
            wire.api_versions()
            longest.value = max(longest.value, ms_since(begin))


@contextlib.contextmanager
def probes(cluster):
    """Yields the longest response time of each node. Uses processes so that the GIL does not add delay."""
    stop, longest = multiprocessing.Event(), [multiprocessing.Value("d") for _ in cluster.nodes]
    processes = [
        multiprocessing.Process(target=probe, args=(cluster.address(node), stop, value), daemon=True)
        for node, value in zip(cluster.nodes, longest)
    ]
    for process in processes:
        process.start()
    try:
        yield longest
    finally:
        stop.set()
    for process in processes:
        process.join(120)
        if process.exitcode != 0:
            raise AssertionError(f"a node stopped responding to ApiVersions\n{cluster.log_tails()}")


def partitions(cluster, options):
    with probes(cluster) as longest:
        time.sleep(1)
    yield "longest stall of a client on an idle cluster (ms)", max(value.value for value in longest)
    with probes(cluster) as longest:
        begin = time.monotonic()
        for first in range(0, options.partitions, PARTITIONS_PER_TOPIC):
            topic, count = f"wide-{first}", min(PARTITIONS_PER_TOPIC, options.partitions - first)
            create(cluster, topic, "--partitions", count, "--replication-factor", 3)
            await_served(cluster, topic, count)
        created = ms_since(begin)
        time.sleep(1)  # followers begin to fetch
    name = f"{options.partitions:,} partitions"
    yield f"{name}: created and served (ms)", created
    yield f"{name}: longest stall of another client (ms)", max(value.value for value in longest)
    node = cluster.leader()[0] % 3 + 1
    with cluster.connect(node) as wire:
        begin = time.monotonic()
        wire.request(3, 1, struct.pack(">i", -1))
        yield f"{name}: Metadata of all topics (ms)", ms_since(begin)
    cluster.stop(node, seconds=120)
    begin = time.monotonic()
    cluster.start(node)
    yield f"{name}: a node loads them and is ready (ms)", ms_since(begin)


PARTS = {part.__name__: part for part in (records, failover, partitions)}


def measure(kind, options):
    with kind(3, SETTINGS + "\n".join(options.broker)) as cluster:
        yield "ready (ms)", startup.ready_ms(cluster)
        for name, part in PARTS.items():
            if name in (options.parts or PARTS):
                yield from part(cluster, options)


def parse_options():
    parser = Parser("replication", __doc__, example="records --ours --producer linger.ms=20")
    parser.add_number("--rounds", 3, "rounds for each record size")
    parser.add_number("--megabytes", 200, "size of a round")
    parser.add_number("--partitions", 10_000, "for the part 'partitions'")
    add = parser.add_argument
    add("parts", nargs="*", metavar="PART", help="default: all")
    add("--ours", action="store_true", help="leave out Apache Kafka")
    add("--warm-up", type=int, default=WARM_UP_SECONDS, metavar="SECONDS", help="for Apache Kafka (%(default)s)")
    add("--producer", action="append", default=[], metavar="KEY=VALUE", help="a setting for the producer of 'records'")
    add("--broker", action="append", default=[], metavar="KEY=VALUE", help="a setting for all brokers")
    add("--data", metavar="FOLDER", help="where the brokers store data (default: in memory, if there is room)")
    add("--limit", type=int, default=235, metavar="SECONDS", help="then stop and print the results (%(default)s)")
    options = parser.start()
    if set(options.parts) - set(PARTS):
        parser.error(f"the parts are {', '.join(PARTS)}")
    return options


def main():
    options = parse_options()
    if not options.ours:
        kafka.jars()
    machine.enter()
    machine.use_huge_pages(False)
    tempfile.tempdir = options.data or str(machine.data_disk())
    print(
        f"Data on {options.data or machine.disk_of_data()}; the machine was {machine.idle_percent():.0f} % idle.\n",
        flush=True,
    )
    figures = ComparisonTable([KlammCluster] if options.ours else [KlammCluster, KafkaCluster], cell)
    try:
        with time_limit(options.limit):
            figures.fill(lambda kind: measure(kind, options))
    except TimeLimitExceeded:
        sys.exit(f"stopped after {options.limit} s; raise --limit to measure the rest")
    finally:
        print(figures.table("three nodes"), end="")


if __name__ == "__main__":
    main()
