"""Runs one case of python.py or features.py, and prints the CPU time of all threads in ns per record.

usage: python_client.py CLIENT CASE BOOTSTRAP TOPIC COUNT

The Avro cases need the variable REGISTRY_URL.
"""

import asyncio
import datetime
import inspect
import itertools
import os
import pathlib
import sys
import time
import uuid

import confluent_kafka
import confluent_kafka.aio

import klamm
import klamm.testing

client, case, servers, topic = sys.argv[1:5]
count = int(sys.argv[5])
VALUE, WINDOW = b"x" * 100, 10_000
KEYS = [b"key%d" % number for number in range(WINDOW)]
WRITING = {"bootstrap.servers": servers, "enable.idempotence": True}
READING = {"bootstrap.servers": servers, "group.id": str(uuid.uuid4()), "auto.offset.reset": "earliest"}
delivered = 0

if case.endswith("avro"):
    from confluent_kafka.schema_registry import SchemaRegistryClient, avro
    from confluent_kafka.serialization import SerializationContext

    from klamm.serdes import SchemaRegistry
    from klamm.serdes.avro import AvroDeserializer, AvroSerializer

    URL = os.environ["REGISTRY_URL"]
    SCHEMA = (pathlib.Path(__file__).parents[2] / "support" / "peers" / "schemas" / "order.avsc").read_text()
    ORDER = {"item": "green tea", "price": {"cents": 450}, "tags": ["hot", "large"], "note": "no sugar"}


def report(first, second):
    global delivered
    delivered += 1


def all_of(records):
    assert records == count, f"{records} records were read"
    return records


def windows():
    return itertools.repeat(KEYS, count // WINDOW)


class Klamm:
    """A case returns the number of records, and includes creating and closing its client."""

    def send(self):
        with klamm.Producer(WRITING) as producer:
            for keys in windows():
                for key in keys:
                    producer.send(topic, VALUE, key=key)
        return count

    def send_callback(self):
        with klamm.Producer(WRITING) as producer:
            for keys in windows():
                for key in keys:
                    producer.send(topic, VALUE, key=key, on_delivery=report)
        return delivered

    async def send_asyncio(self):
        async with klamm.aio.Producer(WRITING) as producer:
            for keys in windows():
                for future in [await producer.send(topic, VALUE, key=key) for key in keys]:
                    await future
        return count

    def read_batches(self, size=0):
        with klamm.Consumer(READING, [topic]) as consumer:
            while size < 100 * count:
                for record in consumer.poll(1):
                    size += len(record.value)
        return size // 100

    def read_singly(self, size=0, total=100 * count):
        with klamm.Consumer(READING, [topic]) as consumer:
            for record in consumer:
                size += len(record.value)
                if size >= total:
                    return count

    def send_avro(self):
        write = AvroSerializer(SchemaRegistry({"schema.registry.url": URL}), SCHEMA)
        with klamm.Producer(WRITING, value_serializer=write) as producer:
            for keys in windows():
                for key in keys:
                    producer.send(topic, ORDER, key=key)
        return count

    def read_avro(self, done=0):
        read = AvroDeserializer(SchemaRegistry({"schema.registry.url": URL}))
        with klamm.Consumer(READING, [topic], value_deserializer=read) as consumer:
            while done < count:
                done += sum(record.value == ORDER for record in consumer.poll(1))
        return done

    async def read_batches_asyncio(self, size=0):
        async with klamm.aio.Consumer(READING, [topic]) as consumer:
            while size < 100 * count:
                for record in await consumer.poll(1):
                    size += len(record.value)
        return size // 100

    async def read_singly_asyncio(self, size=0, total=100 * count):
        async with klamm.aio.Consumer(READING, [topic]) as consumer:
            async for record in consumer:
                size += len(record.value)
                if size >= total:
                    return count

    def table(self):
        with klamm.Table({"bootstrap.servers": servers}, topic) as table:
            table.wait_until_caught_up()
            return all_of(len(table))

    def range(self):
        with klamm.Consumer({"bootstrap.servers": servers}) as consumer:
            return all_of(sum(1 for record in consumer.read(topic, end=datetime.datetime.now()) if record.value))


class Confluent:
    """Polls the producer once per window, which is cheaper than the usual poll(0) after each record."""

    def send(self, callback=None):
        producer = confluent_kafka.Producer(WRITING)
        for keys in windows():
            if callback:
                for key in keys:
                    producer.produce(topic, VALUE, key, on_delivery=callback)
            else:
                for key in keys:
                    producer.produce(topic, VALUE, key)
            producer.poll(0)
            while len(producer) > 8 * WINDOW:
                producer.poll(0.01)
        return count - producer.flush()

    def send_callback(self):
        self.send(report)
        return delivered

    async def send_asyncio(self):
        async with confluent_kafka.aio.AIOProducer(WRITING) as producer:
            for keys in windows():
                futures = [await producer.produce(topic, VALUE, key) for key in keys]
                await producer.flush()  # nothing else resolves the last futures
                for future in futures:
                    await future
        return count

    def read_batches(self, size=0):
        with confluent_kafka.Consumer(READING) as consumer:
            consumer.subscribe([topic])
            while size < 100 * count:
                for record in consumer.consume(500, 1):
                    size += len(record.value())
        return size // 100

    def read_singly(self, size=0, total=100 * count):
        with confluent_kafka.Consumer(READING) as consumer:
            consumer.subscribe([topic])
            while size < total:
                size += len(consumer.poll().value())
        return count

    async def read_batches_asyncio(self, size=0):
        async with confluent_kafka.aio.AIOConsumer(READING) as consumer:
            await consumer.subscribe([topic])
            while size < 100 * count:
                for record in await consumer.consume(500, 1):
                    size += len(record.value())
        return size // 100

    async def read_singly_asyncio(self, size=0, total=100 * count):
        async with confluent_kafka.aio.AIOConsumer(READING) as consumer:
            await consumer.subscribe([topic])
            while size < total // 10:  # all records would take minutes
                size += len((await consumer.poll(60)).value())
        return size // 100

    def send_avro(self):
        write = avro.AvroSerializer(SchemaRegistryClient({"url": URL}), SCHEMA)
        producer, context = confluent_kafka.Producer(WRITING), SerializationContext(topic, "value")
        for keys in windows():
            for key in keys:
                producer.produce(topic, write(ORDER, context), key)
            producer.poll(0)
            while len(producer) > 8 * WINDOW:
                producer.poll(0.01)
        return count - producer.flush()

    def read_avro(self, done=0):
        read, context = avro.AvroDeserializer(SchemaRegistryClient({"url": URL})), SerializationContext(topic, "value")
        with confluent_kafka.Consumer(READING) as consumer:
            consumer.subscribe([topic])
            while done < count:
                done += sum(read(record.value(), context) == ORDER for record in consumer.consume(500, 1))
        return done

    def batches_to_end(self):
        settings = {"enable.auto.commit": False, "enable.partition.eof": True, "fetch.queue.backoff.ms": 10}
        with confluent_kafka.Consumer(READING | settings | {"check.crcs": True}) as consumer:
            unfinished = set(consumer.list_topics(topic).topics[topic].partitions)
            consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0) for partition in unfinished])
            while unfinished:
                yield consumer.consume(500, 0.1), unfinished

    def table(self):
        table = {}
        for records, unfinished in self.batches_to_end():
            for record in records:
                if record.error():
                    unfinished.remove(record.partition())
                elif (value := record.value()) is None:
                    table.pop(record.key(), None)
                else:
                    table[record.key()] = value
        return all_of(len(table))

    def range(self):
        done = 0
        for records, unfinished in self.batches_to_end():
            for record in records:
                if record.error():
                    unfinished.remove(record.partition())
                elif record.value():
                    done += 1
        return all_of(done)


async def parallel_rate():
    """Returns the records per second of wall time, from the first handler's start to the last one's end."""
    consumer, ends = klamm.aio.ParallelConsumer(READING, concurrency=100), []
    begin = None

    async def handle(record):
        nonlocal begin
        begin = begin or time.monotonic()
        await asyncio.sleep(0.01)
        ends.append(time.monotonic())
        if len(ends) == count:
            consumer.stop()

    await consumer.run([topic], handle)
    return count / (ends[-1] - begin)


def measure():
    if case == "parallel":
        return asyncio.run(parallel_rate())
    if case == "cluster":  # in seconds of wall time
        begin = time.monotonic()
        with klamm.testing.Cluster(nodes=3) as cluster:
            cluster.create_topic(topic)
        return time.monotonic() - begin
    begin = time.process_time_ns()
    records = getattr({"klamm": Klamm, "confluent": Confluent}[client](), case)()
    if inspect.iscoroutine(records):
        records = asyncio.run(records)
    return (time.process_time_ns() - begin) / records


print(measure())
