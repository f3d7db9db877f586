#!/usr/bin/env python3
"""Measures what a service meets: batches, an outage, a stop, health checks and many partitions.

A full run takes about three minutes. It writes the table of docs/bench/services.md, which describes the method.
"""

import collections
import contextlib
import os
import statistics
import subprocess
import threading
import time
import timeit
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import confluent_kafka
from klammtest.postgres import Postgres, postgres
from klammtest.run import BIN, ROOT, running

import clients
import klamm
from goals import verdict
from klamm.testing import Cluster
from program import Page, Parser, in_turns
from report import number, spread, table

KEYS, BATCH = 20, 1000
LIBRDKAFKA = {"check.crcs": "true", "fetch.queue.backoff.ms": "10"}
type Row = list[str]


@contextlib.contextmanager
def orders(count: int, partitions: int = 6) -> Iterator[Cluster]:
    """Yields a broker whose topic "orders" has that many records. In six partitions, they have 20 keys."""
    with Cluster() as kafka:
        kafka.create_topic("orders", partitions)
        with klamm.Producer(kafka.client_config()) as producer:
            for index in range(count):
                if partitions == 6:
                    producer.send("orders", str(index), key=f"customer {index % KEYS}")
                else:
                    producer.send("orders", b"x" * 100, partition=index * partitions // count)
        yield kafka


def member(kafka: Cluster) -> dict[str, Any]:
    return {
        "bootstrap.servers": kafka.bootstrap_servers,
        "group.id": str(uuid.uuid4()),
        "auto.offset.reset": "earliest",
    }


def cpu_per_record(work: Callable[[], object], count: int) -> float:
    began = time.process_time()
    work()
    return (time.process_time() - began) / count * 1e9


def cost_row(title: str, samples: list[list[float]]) -> Row:
    ratio = statistics.median(samples[0]) / statistics.median(samples[1])
    return [title, *map(spread, samples), f"{number(ratio)}; at most 0.50: {verdict(ratio <= 0.5)}"]


def store_all(command: list[Any], kafka: Cluster, database: Postgres, count: int) -> tuple[float, float]:
    """Runs a sink until it has stored all records. Returns its rows per second, and its CPU time per row in ns."""
    database.query("TRUNCATE orders; CHECKPOINT")
    with klamm.Consumer(member(kafka)) as consumer:
        ends = consumer.end_offsets([klamm.TopicPartition("orders", index) for index in range(6)])
    with running(*command, stderr=subprocess.DEVNULL) as sink:
        for partition, end in ends.items():
            if end > 0:
                kafka.await_committed("sink", "orders", partition.partition, end, timeout=300)
        sink.terminate()
        usage = os.wait4(sink.pid, 0)[2]
    with klamm.Admin(kafka.client_config()) as admin:
        admin.delete_consumer_groups(["sink"])
    ((rows, seconds),) = database.query("SELECT count(*), extract(epoch FROM max(at) - min(at)) FROM orders")
    assert int(rows) == count, f"{rows} of {count} rows were stored"
    return count / float(seconds), (usage.ru_utime + usage.ru_stime) / count * 1e9


def sink(rounds: int, count: int) -> Iterator[Row]:
    with orders(count) as kafka, postgres() as database:
        database.query((ROOT / "examples/postgres-sink/orders.sql").read_text())
        database.query("ALTER TABLE orders ADD at timestamptz DEFAULT clock_timestamp()")
        words = [kafka.bootstrap_servers, "orders", database.url]
        settings = [f"{key}={value}" for key, value in LIBRDKAFKA.items()]
        loop = [BIN / "bench-postgres-loop", *words, clients.Librdkafka(BIN).library, *settings]
        commands = [[BIN / "postgres-sink", *words], loop]
        samples = in_turns(rounds, commands, lambda command: store_all(command, kafka, database, count))
    rates = [[rate for rate, _ in results] for results in samples]
    ratio = statistics.median(rates[0]) / statistics.median(rates[1])
    goal = f"{number(ratio)}; at least 0.80: {verdict(ratio >= 0.8)}"
    yield ["batches into PostgreSQL, C++: rows per second", *map(spread, rates), goal]
    yield cost_row("the same: CPU per row (ns)", [[cpu for _, cpu in results] for results in samples])


def handle_batches(kafka: Cluster, count: int) -> None:
    consumer, sizes = klamm.ParallelConsumer(member(kafka), concurrency=1), [0]

    def handle(records: list[klamm.ConsumerRecord[bytes, bytes]]) -> None:
        sizes[0] += sum(1 for record in records if record.value)
        if sizes[0] == count:
            consumer.stop()

    consumer.run_batches(["orders"], handle, max_records=BATCH)


def poll_batches(kafka: Cluster, count: int) -> None:
    with klamm.Consumer(member(kafka) | {"enable.auto.commit": False, "max.poll.records": BATCH}, ["orders"]) as client:
        while count:
            count -= sum(1 for record in client.poll(0.1, count=BATCH) if record.value)
            client.commit_async()


def consume_batches(kafka: Cluster, count: int) -> None:
    with confluent_kafka.Consumer(member(kafka) | LIBRDKAFKA | {"enable.auto.commit": False}) as consumer:
        consumer.subscribe(["orders"])
        while count:
            if records := consumer.consume(BATCH, 0.1):
                count -= sum(1 for record in records if record.value())
                consumer.commit(asynchronous=True)


def batches(rounds: int, count: int) -> Iterator[Row]:
    with orders(count) as kafka:
        loops = [handle_batches, poll_batches, consume_batches]
        handled, polled, theirs = in_turns(
            rounds, loops, lambda loop: cpu_per_record(lambda: loop(kafka, count), count)
        )
    yield cost_row("`run_batches()`, Python: CPU per record (ns)", [handled, theirs])
    yield cost_row("`poll(count=1000)`, Python: CPU per record (ns)", [polled, theirs])


def outage(_rounds: int, count: int) -> Iterator[Row]:
    seconds, records = (10, 3000) if count > 10_000 else (1, 100)
    calls = collections.Counter[bool]()
    with orders(records) as kafka:
        consumer = klamm.ParallelConsumer(member(kafka), dead_letter_topic="dead")
        end, last = time.monotonic() + seconds, [0.0]

        def handle(_record: object) -> None:
            last[0] = time.monotonic()
            calls[last[0] >= end] += 1
            if last[0] < end:
                raise ConnectionError("the database is down")

        timer = threading.Timer(2 * seconds + 2, consumer.stop)
        timer.start()
        consumer.run(["orders"], handle)
        dead = len(kafka.values("dead"))
    assert dead + calls[True] == records, calls
    yield [
        f"an outage of {seconds} s: dead letters of {records:,} records",
        str(dead),
        "",
        f"none: {verdict(not dead)}",
    ]
    yield ["the same: failed calls", str(calls[False]), "", ""]
    yield ["the same: seconds from its end to the last record", number(last[0] - end), "", ""]


def stop(_rounds: int, _count: int) -> Iterator[Row]:
    with orders(100) as kafka:
        consumer, times = klamm.ParallelConsumer(member(kafka), concurrency=1), []

        def handle(_record: object) -> None:
            kafka.pause(1)
            times.append(time.monotonic())
            consumer.stop()

        consumer.run(["orders"], handle)
        seconds = time.monotonic() - times[0]
        kafka.resume(1)
    yield ["a stop with a frozen broker: seconds", number(seconds), "", f"at most 20: {verdict(seconds <= 20)}"]


def health(rounds: int, count: int) -> Iterator[Row]:
    with orders(1) as kafka, klamm.Consumer(member(kafka), ["orders"]) as consumer:
        consumer.poll(30)
        samples = timeit.repeat(consumer.health, repeat=rounds, number=count // 10)
    yield ["`health()`, Python: time per call (ns)", spread([each / (count // 10) * 1e9 for each in samples]), "", ""]


def partitions(rounds: int, count: int) -> Iterator[Row]:
    for width in (300, 3000, 10_000) if count > 10_000 else (30,):
        records = 200 * width
        with orders(records, width) as kafka:
            samples = [cpu_per_record(lambda: handle_batches(kafka, records), records) for _ in range(rounds)]
        yield [f"`run_batches()` on {width:,} partitions, Python: CPU per record (ns)", spread(samples), "", ""]


CASES = {case.__name__: case for case in (sink, batches, outage, stop, health, partitions)}


def main() -> None:
    parser = Parser("services", __doc__, "--quick", "--busy-ok", example="--case sink")
    parser.add_number("--rounds", 3, "samples of each client")
    parser.add_filter("--case", list(CASES))
    options = parser.start()
    page = Page("services.md", options)
    rounds, count = (1, 10_000) if options.quick else (options.rounds, 1_000_000)
    rows = [row for case in options.case or CASES for row in CASES[case](rounds, count)]
    page.publish(table(["", "Klamm", "loop on librdkafka", "ratio and goal"], rows))


if __name__ == "__main__":
    main()
