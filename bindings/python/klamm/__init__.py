"""A native client for Apache Kafka, with Java's configuration keys and semantics. Timeouts are in seconds.

    with klamm.Producer({"bootstrap.servers": "localhost:9092"}) as producer:
        producer.send("orders", b"tea", key=b"alice")

klamm.aio has the clients for asyncio, klamm.errors the exceptions, and klamm.testing a cluster for tests.
"""
from . import aio, errors
from ._consumer import Consumer, GroupMetadata
from ._native import Record, RecordMetadata
from ._native import version as __version__
from ._producer import Producer
from ._transform import consume_transform_produce
from ._types import Metric, OffsetAndMetadata, OffsetAndTimestamp, Token, TopicPartition
from .errors import KafkaError

__all__ = [
    "Consumer",
    "GroupMetadata",
    "KafkaError",
    "Metric",
    "OffsetAndMetadata",
    "OffsetAndTimestamp",
    "Producer",
    "Record",
    "RecordMetadata",
    "Token",
    "TopicPartition",
    "__version__",
    "aio",
    "consume_transform_produce",
    "errors",
]
