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
import argparse
import contextlib
import multiprocessing
import signal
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

SETTINGS = (
    "min.insync.replicas=2\nlog.segment.delete.delay.ms=100\nlog.initial.task.delay.ms=100\n"
    "group.initial.rebalance.delay.ms=0\n"
)
RECORD_SIZES = (100, 1000)
WARM_UP_SECONDS = 45  # to warm up Java's JIT compiler; klamm-broker gets one round
PARTITIONS_PER_TOPIC = 1000


def ms_since(begin):
    return (time.monotonic() - begin) * 1000


def topics(cluster, *words):
    klamm("topics", "--bootstrap-server", cluster.bootstrap, *words)


def end_offsets(cluster, topic, partitions):
    """Returns the high watermarks of the partitions that their leaders serve."""
    results = []
    for node in cluster.nodes:
        with cluster.connect(node, 120) as wire:
            results += wire.list_offsets(topic, partitions)
    return [offset for error, offset in results if error == 0]


def create(cluster, topic, partitions):
    topics(cluster, "--create", "--topic", topic, "--partitions", partitions, "--replication-factor", 3)
    wait_until(
        lambda: len(end_offsets(cluster, topic, partitions)) == partitions, f"{topic} is served", 120, cluster.log_tails
    )


def produce(cluster, options, size, warm):
    """Returns records per second of broker CPU time, and records per second of wall time."""
    topic, count = f"speed-{time.monotonic_ns()}", options.megabytes * 10**6 // size
    create(cluster, topic, 6)
    machine.use_huge_pages(True)
    before = machine.cluster_cpu(cluster)
    done = machine.run_measured(
        [
            BIN / "klamm",
            "producer-perf-test",
            "--bootstrap-server",
            cluster.bootstrap,
            "--topic",
            topic,
            "--num-records",
            count,
            "--record-size",
            size,
            "--throughput",
            -1,
            "--command-property",
            "acks=all",
            *options.producer,
        ],
        cluster.home,
        warm=warm,
    )
    used = machine.cluster_cpu(cluster) - before
    machine.use_huge_pages(False)
    if (stored := sum(end_offsets(cluster, topic, 6))) != count:
        raise AssertionError(f"{count} records were sent, {stored} are in the topic\n{done.errors}")
    topics(cluster, "--delete", "--topic", topic)
    wait_until(lambda: not any(cluster.home.glob(f"data*/{topic}*")), f"the files of {topic} are deleted")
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
        print(f"{cluster.name}: rounds of {size:,} bytes:", *(f"{figure:,.0f}" for figure in per_cpu), file=sys.stderr)
        yield f"records of {size:,} bytes per broker CPU second", statistics.median(per_cpu)
        yield f"records of {size:,} bytes per second", statistics.median(per_second)


def longest_pause(client, since):
    times = [
        event["timestamp"]
        for event in client.run.events
        if event["name"] in ("producer_send_success", "records_consumed")
    ]
    return max(later - earlier for earlier, later in zip(times, times[1:]) if later >= since)


def kill_leader(cluster, leader, case):
    topic = f"failover-{time.monotonic_ns()}"
    topics(
        cluster,
        "--create",
        "--topic",
        topic,
        "--replica-assignment",
        ":".join(str((leader + n - 1) % 3 + 1) for n in range(3)),
    )
    defaults = cluster.home / "producer.properties"
    defaults.write_text("retries=2147483647\nenable.idempotence=true\n")  # the tool turns these defaults off
    with clients() as started:

        def await_progress():
            known = max(client.reached.get(0, 0) for client in started) + 100
            wait_until(
                lambda: all(client.reached.get(0, 0) > known for client in started),
                "the clients continue",
                60,
                cluster.log_tails,
            )

        started.append(
            VerifiableClient(
                "klamm",
                "producer",
                "producer",
                cluster.bootstrap,
                topic,
                "--throughput",
                200,
                "--command-config",
                defaults,
            )
        )
        started.append(
            VerifiableClient(
                "klamm",
                "consumer",
                "consumer",
                cluster.bootstrap,
                topic,
                "--group-id",
                topic,
                "--verbose",
                "--enable-autocommit",
            )
        )
        await_progress()
        killed = now_ms()
        cluster.kill(leader)
        await_progress()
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
            create(cluster, f"wide-{first}", min(PARTITIONS_PER_TOPIC, options.partitions - first))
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


def ready(cluster, _):
    if not cluster.formats_itself:
        cluster.format()
    begin = time.monotonic()
    cluster.start()
    yield "ready (ms)", ms_since(begin)


PARTS = {part.__name__: part for part in (records, failover, partitions)}


class OutOfTime(Exception):
    pass


def out_of_time(*_):
    raise OutOfTime


def measure(kind, options, figures):
    with kind(3, SETTINGS + "\n".join(options.broker)) as cluster:
        for part in [ready, *(PARTS[name] for name in PARTS if name in (options.parts or PARTS))]:
            for name, figure in part(cluster, options):
                print(f"{kind.name}: {name}: {figure:,.0f}", file=sys.stderr)
                figures.setdefault(name, []).append(figure)


def print_table(figures, kinds):
    header = ["three nodes", *(kind.name for kind in kinds), *(["ratio"] if len(kinds) == 2 else [])]
    print(f"| {' | '.join(header)} |\n{'|---' * len(header)}|")
    for name, row in figures.items():
        cells = [name, *(f"{figure:,.0f}" for figure in row), *([f"{row[0] / row[1]:.2f}"] if len(row) == 2 else [])]
        print(f"| {' | '.join(cells + ['-'] * (len(header) - len(cells)))} |")


def parse_options():
    parser = argparse.ArgumentParser(
        prog="./dev bench replication", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all")
    parser.add_argument("--ours", action="store_true", help="leave out Apache Kafka")
    parser.add_argument("--rounds", type=int, default=3, help="rounds for each record size (%(default)s)")
    parser.add_argument("--megabytes", type=int, default=200, help="size of a round (%(default)s)")
    parser.add_argument(
        "--warm-up", type=int, default=WARM_UP_SECONDS, metavar="SECONDS", help="for Apache Kafka (%(default)s)"
    )
    parser.add_argument("--partitions", type=int, default=10_000, help="(%(default)s)")
    parser.add_argument(
        "--producer", action="append", default=[], metavar="KEY=VALUE", help="a producer setting for the part 'records'"
    )
    parser.add_argument("--broker", action="append", default=[], metavar="KEY=VALUE", help="a setting for all brokers")
    parser.add_argument(
        "--data", metavar="FOLDER", help="where the brokers store data (default: in memory, if there is room)"
    )
    parser.add_argument(
        "--limit",
        type=int,
        default=235,
        metavar="SECONDS",
        help="stop after this time and print the results so far (%(default)s)",
    )
    options = parser.parse_args()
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
    kinds, figures = [KlammCluster] if options.ours else [KlammCluster, KafkaCluster], {}
    signal.signal(signal.SIGALRM, out_of_time)
    signal.alarm(options.limit)
    try:
        for kind in kinds:
            measure(kind, options, figures)
    except OutOfTime:
        sys.exit(f"stopped after {options.limit} s; raise --limit to measure the rest")
    finally:
        print_table(figures, kinds)


if __name__ == "__main__":
    main()
