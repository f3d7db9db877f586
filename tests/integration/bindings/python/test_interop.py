"""Each of four clients writes the same records, and each reads what all have written."""

import asyncio
import contextlib
import uuid

import aiokafka
import confluent_kafka
import pytest

import klamm
from klammtest import harness

PARTITIONS, NULL = 7, b"null"
VALUES = [b"tea", None, b"", "grün".encode()]
HEADERS = [[("a", b"1")], [("a", b"1"), ("b", None), ("a", b""), ("ü", b"2")]]
# Keys of every length modulo 4, with bytes above 127, cover murmur2's branches.
RECORDS = [(f"{'ä' * (n % 5)}{n}".encode(), VALUES[n % 4], HEADERS[n % 3 % 2]) for n in range(60)]
RECORDS += [(None, b"no key", HEADERS[0]), (b"", b"empty key", HEADERS[0])]


def shown(field):
    return NULL if field is None else field


def line(key, value, headers):
    """Formats a record like Kafka's console tools."""
    return b"\t".join(
        [b",".join(name.encode() + b":" + shown(header) for name, header in headers), shown(key), shown(value)]
    )


def placed(partition, *fields):
    return b"Partition:%d\t" % partition + line(*fields)


@pytest.fixture
def servers():
    with contextlib.closing(harness.cluster()) as cluster:
        yield cluster.bootstrap


@pytest.fixture
def topic(servers):
    name = f"python-{uuid.uuid4()}"
    harness.create_served_topic(servers, name, PARTITIONS)
    return name


def group(servers, name):
    return {"bootstrap.servers": servers, "group.id": name, "auto.offset.reset": "earliest"}


async def write_with_all(servers, topic):
    theirs = confluent_kafka.Producer({"bootstrap.servers": servers, "partitioner": "murmur2_random"})
    with klamm.Producer({"bootstrap.servers": servers, "compression.type": "gzip"}) as ours:
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=servers) as third:
            for key, value, headers in RECORDS:
                ours.send(topic, value, key=key, headers=headers)
                theirs.produce(topic, value, key, headers=headers)
                await third.send(topic, value, key, headers=headers)
    assert theirs.flush(60) == 0
    options = [
        f"--reader-property={setting}" for setting in ("parse.key=true", "parse.headers=true", "null.marker=null")
    ]
    harness.produce_lines(servers, topic, b"".join(line(*record) + b"\n" for record in RECORDS), *options, java=True)


async def read_with_all(servers, topic, count):
    async with klamm.aio.Consumer(group(servers, topic), [topic]) as ours:
        async with aiokafka.AIOKafkaConsumer(topic, bootstrap_servers=servers, auto_offset_reset="earliest") as third:
            for records in (aiter(ours), aiter(third)):
                found = [await anext(records) for _ in range(count)]
                yield [placed(record.partition, record.key, record.value, record.headers) for record in found]
    with contextlib.closing(confluent_kafka.Consumer(group(servers, topic + "-2"))) as theirs:
        theirs.subscribe([topic])
        yield [
            placed(record.partition(), record.key(), record.value(), record.headers())
            for record in theirs.consume(count, 60)
        ]
    options = [f"--formatter-property=print.{field}=true" for field in ("partition", "headers", "key")]
    yield harness.consume_lines(servers, topic, count, *options, java=True).splitlines()


async def test_records_headers_nulls_and_partitions_agree(servers, topic):
    await write_with_all(servers, topic)
    ours, *others = [sorted(lines) async for lines in read_with_all(servers, topic, 4 * len(RECORDS))]
    assert others == [ours] * 3
    assert sorted(row.split(b"\t", 1)[1] for row in ours) == sorted(line(*row) for row in RECORDS * 4)
    assert {ours.count(row) for row in ours if not row.endswith(b"no key")} == {4}, "a key is in several partitions"


async def test_three_clients_share_a_group(servers, topic):
    config = group(servers, topic) | {"heartbeat.interval.ms": 200}
    options = {"group_id": topic, "heartbeat_interval_ms": 200}
    async with (
        aiokafka.AIOKafkaConsumer(topic, bootstrap_servers=servers, **options) as third,
        klamm.aio.Consumer(config | {"partition.assignment.strategy": "roundrobin"}, [topic]) as ours,
    ):
        with contextlib.closing(confluent_kafka.Consumer(config)) as theirs:
            theirs.subscribe([topic])
            shares = [[]]
            while not all(shares) or sorted(sum(shares, [])) != list(range(PARTITIONS)):
                await asyncio.gather(ours.poll(0.05), third.getmany(timeout_ms=50))
                theirs.poll(0)
                shares = [[assigned.partition for assigned in client.assignment()] for client in (ours, theirs, third)]
