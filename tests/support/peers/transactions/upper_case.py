"""Copies a topic in upper case, exactly once.

usage: upper_case.py BOOTSTRAP INPUT OUTPUT NAME blocking|asyncio [CONSUMER_KEY=VALUE...]
"""

import asyncio
import sys

import klamm

servers, source, target, name, style, *settings = sys.argv[1:]
reading = {
    "bootstrap.servers": servers,
    "group.id": name,
    "group.instance.id": "only",
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "isolation.level": "read_committed",
    "max.poll.records": 50,
    **dict(setting.split("=") for setting in settings),
}
clients, finish = (klamm.aio, asyncio.run) if style == "asyncio" else (klamm, lambda result: result)
consumer = clients.Consumer(reading, [source])
producer = clients.Producer({"bootstrap.servers": servers, "transactional.id": name})


def transform(record):
    return producer.send(target, record.value.upper(), key=record.key)


finish(producer.init_transactions())
finish(clients.consume_transform_produce(consumer, producer, transform))
