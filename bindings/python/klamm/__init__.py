"""A native client for Apache Kafka, with Java's configuration keys and semantics. Timeouts are in seconds.

    with klamm.Producer({"bootstrap.servers": "localhost:9092"}) as producer:
        producer.send("orders", b"tea", key=b"alice")

klamm.aio has the clients for asyncio, klamm.errors the exceptions, klamm.otel tracing, and klamm.testing a cluster for
tests.
"""

from . import aio, errors
from ._admin import Admin
from ._admin_types import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AlterConfigOp,
    AlterConfigOpType,
    ClusterDescription,
    ConfigEntry,
    ConfigResource,
    ConfigResourceType,
    ConfigSource,
    GroupDescription,
    GroupListing,
    MemberDescription,
    NewTopic,
    Node,
    OffsetSpec,
    PatternType,
    ResourceType,
    SharePartitionOffsetInfo,
    TopicDescription,
    TopicPartitionInfo,
)
from ._consumer import Consumer, ConsumerGroupMetadata
from ._handlers import Postpone, Reject, current_attempt
from ._library import to_prometheus
from ._native import Attempt, ConsumerRecord, RecordMetadata
from ._native import version as __version__
from ._parallel import ParallelConsumer
from ._producer import Producer
from ._serialization import Deserializer, SerializationContext, Serializer, WouldBlock
from ._share import AcknowledgeType, ShareConsumer
from ._table import Table
from ._transform import consume_transform_produce
from ._types import (
    Health,
    Metric,
    OAuthBearerToken,
    OffsetAndMetadata,
    OffsetAndTimestamp,
    TimestampType,
    TopicPartition,
)
from .errors import KafkaError

__all__ = [
    "AcknowledgeType",
    "AclBinding",
    "AclBindingFilter",
    "AclOperation",
    "AclPermissionType",
    "Admin",
    "AlterConfigOp",
    "AlterConfigOpType",
    "Attempt",
    "ClusterDescription",
    "ConfigEntry",
    "ConfigResource",
    "ConfigResourceType",
    "ConfigSource",
    "Consumer",
    "ConsumerGroupMetadata",
    "ConsumerRecord",
    "Deserializer",
    "GroupDescription",
    "GroupListing",
    "Health",
    "KafkaError",
    "MemberDescription",
    "Metric",
    "NewTopic",
    "Node",
    "OAuthBearerToken",
    "OffsetAndMetadata",
    "OffsetAndTimestamp",
    "OffsetSpec",
    "ParallelConsumer",
    "PatternType",
    "Postpone",
    "Producer",
    "RecordMetadata",
    "Reject",
    "ResourceType",
    "SerializationContext",
    "Serializer",
    "ShareConsumer",
    "SharePartitionOffsetInfo",
    "Table",
    "TimestampType",
    "TopicDescription",
    "TopicPartition",
    "TopicPartitionInfo",
    "WouldBlock",
    "__version__",
    "aio",
    "consume_transform_produce",
    "current_attempt",
    "errors",
    "to_prometheus",
]
