"""Does what klamm-processing-peer does, with Python's ParallelConsumer:  parallel.py threads|asyncio

With asyncio, it retries through topics. It prints only the first five words of the event `done`.
"""

import asyncio
import os
import signal
import sys

import klamm


def handle(record):
    letter = record.value[klamm.current_attempt().number - 1 :][:1]
    if letter == b"k" or record.value == b"kkk":
        raise RuntimeError("planned failure")
    if letter == b"r":
        raise klamm.Reject("planned rejection")
    os.write(1, f"done {record.topic} {record.key.decode()} {record.partition} {record.offset}\n".encode())


async def handle_later(record):
    await asyncio.sleep(record.offset * 7 % 20 / 1000)
    handle(record)


config = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "group.id": "billing",
    "auto.offset.reset": "earliest",
    "auto.commit.interval.ms": 20,
    "heartbeat.interval.ms": 200,
}
options = {"dead_letter_topic": "orders-dlt", "value_deserializer": lambda value: value[: value.index(b":")]}
uses_asyncio = sys.argv[1] == "asyncio"
if uses_asyncio:
    consumer = klamm.aio.ParallelConsumer(config, ordering="none", attempts=1, retry_topics=[0.05, 0.1], **options)
else:
    consumer = klamm.ParallelConsumer(config, attempts=3, **options)
signal.signal(signal.SIGTERM, lambda *_: consumer.stop())
if uses_asyncio:
    asyncio.run(consumer.run(["orders"], handle_later))
else:
    consumer.run(["orders"], handle)
