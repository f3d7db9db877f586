"""The exceptions. An error that has no class here is a plain KafkaError, whose `name` identifies it."""

from collections.abc import Mapping, Sequence
from typing import Any

from . import _constants, _native
from ._native import ConsumerRecord
from ._types import OffsetAndMetadata, TopicPartition

__all__ = [
    "AuthenticationError",
    "AuthorizationError",
    "BufferExhaustedError",
    "ClosedError",
    "CommitFailedError",
    "ConcurrentModificationError",
    "ConfigError",
    "IllegalArgumentError",
    "IllegalStateError",
    "InvalidOffsetError",
    "InvalidRecordStateError",
    "InvalidTopicError",
    "KafkaError",
    "KafkaTimeoutError",
    "ProducerFencedError",
    "RebalanceInProgressError",
    "RecordDeserializationError",
    "RecordProcessingError",
    "RecordTooLargeError",
    "RegistryAccessError",
    "RegistryUnavailableError",
    "SchemaMismatchError",
    "SerializationError",
    "TopicExistsError",
    "TransactionAbortableError",
    "TransactionAbortedError",
    "UnknownTopicOrPartitionError",
    "WakeupError",
]


class KafkaError(Exception):
    """A failure that the client or a broker has reported. Java throws KafkaException."""

    code: int = _constants.UNKNOWN_SERVER_ERROR
    """Kafka's error code, or one below -1000 for an error of the client."""
    name: str = "UNKNOWN_SERVER_ERROR"
    """The name of the code, such as "TOPIC_ALREADY_EXISTS"."""
    retriable: bool = False
    """Whether repeating the call may succeed."""
    abortable: bool = False
    """Whether the transaction must be aborted. The producer remains usable."""
    fatal: bool = False
    """Whether retrying will not help by itself. Close the client, unless only a TLS handshake or login has failed."""
    results: Mapping[Any, Any] = {}
    """For an admin call on several items: the result of each item that succeeded."""
    errors: Mapping[Any, "KafkaError"] = {}
    """For an admin call on several items: the error of each item that failed."""
    _other_names: tuple[str, ...] = ()


class KafkaTimeoutError(KafkaError, TimeoutError):
    """A call or a record ran out of time. The broker may still have acted on it. Java throws TimeoutException."""

    name = "REQUEST_TIMED_OUT"
    retriable = True


class BufferExhaustedError(KafkaTimeoutError):
    """buffer.memory stayed full for max.block.ms. Java throws BufferExhaustedException."""

    name = "BUFFER_EXHAUSTED"


class ConfigError(KafkaError, ValueError):
    """A setting of a client, topic or broker is not valid. Java throws ConfigException."""

    name = "INVALID_CLIENT_CONFIG"
    _other_names = ("INVALID_CONFIG",)


class IllegalArgumentError(KafkaError, ValueError):
    """An argument is not valid. Java throws IllegalArgumentException."""

    name = "ILLEGAL_ARGUMENT"


class IllegalStateError(KafkaError):
    """The call is not allowed now, and had no effect. Java throws IllegalStateException."""

    name = "ILLEGAL_STATE"


class ClosedError(IllegalStateError):
    """The client is closed. Java throws IllegalStateException."""

    name = "CLOSED"


class ConcurrentModificationError(KafkaError):
    """Another thread or task is using the consumer. Java throws ConcurrentModificationException."""

    name = "CONCURRENT_MODIFICATION"


class WakeupError(KafkaError):
    """Consumer.wakeup() interrupted the call. Java throws WakeupException."""

    name = "WAKEUP"


class AuthenticationError(KafkaError):
    """The login or the TLS handshake failed. Java throws AuthenticationException."""

    name = "SASL_AUTHENTICATION_FAILED"
    _other_names = ("UNSUPPORTED_SASL_MECHANISM", "ILLEGAL_SASL_STATE", "TLS_FAILED")


class AuthorizationError(KafkaError):
    """The user lacks a permission. Java throws AuthorizationException."""

    name = "TOPIC_AUTHORIZATION_FAILED"
    _other_names = (
        "GROUP_AUTHORIZATION_FAILED",
        "CLUSTER_AUTHORIZATION_FAILED",
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    )
    unauthorized_topics: frozenset[str] = frozenset()
    """The topics that a consumer was denied, if the broker has named them."""


class UnknownTopicOrPartitionError(KafkaError):
    """The topic or partition does not exist. Java throws UnknownTopicOrPartitionException."""

    name = "UNKNOWN_TOPIC_OR_PARTITION"


class TopicExistsError(KafkaError):
    """The topic already exists. Java throws TopicExistsException."""

    name = "TOPIC_ALREADY_EXISTS"


class InvalidTopicError(KafkaError):
    """The topic's name is not valid. Java throws InvalidTopicException."""

    name = "INVALID_TOPIC_EXCEPTION"
    invalid_topics: frozenset[str] = frozenset()
    """The invalid names that a consumer has used."""


class RecordTooLargeError(KafkaError):
    """The record exceeds max.request.size or the topic's max.message.bytes. Java throws RecordTooLargeException."""

    name = "MESSAGE_TOO_LARGE"
    _other_names = ("RECORD_LIST_TOO_LARGE",)


class CommitFailedError(KafkaError):
    """The group has given the partitions to another member. Poll to rejoin. Java throws CommitFailedException."""

    name = "COMMIT_FAILED"


class RebalanceInProgressError(KafkaError):
    """The offsets were not committed, because the group is rebalancing.

    Poll to finish that. Java throws RebalanceInProgressException.
    """

    name = "REBALANCE_IN_PROGRESS"


class InvalidRecordStateError(KafkaError):
    """A share consumer has acknowledged a record that it no longer holds, usually because its lock has expired.

    Java throws InvalidRecordStateException.
    """

    name = "INVALID_RECORD_STATE"


class InvalidOffsetError(KafkaError):
    """A partition has no valid position, and auto.offset.reset is none. Java throws InvalidOffsetException."""

    name = "OFFSET_OUT_OF_RANGE"
    _other_names = ("NO_OFFSET_FOR_PARTITION",)
    partitions: Mapping[TopicPartition, int | None] = {}
    """The partitions that need a seek, each with its invalid position, or None if it has none."""
    divergent_offsets: Mapping[TopicPartition, OffsetAndMetadata] = {}
    """If logs were truncated: where each begins to differ from what was read, as in Java's LogTruncationException."""


class ProducerFencedError(KafkaError):
    """A newer producer has the same transactional.id. Close this one. Java throws ProducerFencedException."""

    name = "PRODUCER_FENCED"


class TransactionAbortableError(KafkaError):
    """The transaction has failed. Abort it; the producer remains usable. Java throws TransactionAbortableException."""

    name = "TRANSACTION_ABORTABLE"


class TransactionAbortedError(KafkaError):
    """The record was dropped, because its transaction has ended. Java throws TransactionAbortedException."""

    name = "TRANSACTION_ABORTED"


class SerializationError(KafkaError):
    """A key or value does not fit its serializer or deserializer. Java throws SerializationException."""

    name = "SERIALIZATION_FAILED"


class RecordDeserializationError(SerializationError):
    """A consumer cannot deserialize a record. The deserializer's exception is the `__cause__`.

    pydantic's ValidationError quotes the record, so it is only the `__context__`, which tracebacks do not print.

    Every poll raises this until you skip the record with consumer.seek(error.topic_partition, error.offset + 1).
    A ShareConsumer releases the record instead, and continues. Java throws RecordDeserializationException.
    """

    topic_partition: TopicPartition
    offset: int
    record: ConsumerRecord
    """The record, with its key and value as bytes."""
    is_key: bool
    """Whether the key has failed, and not the value."""


class SchemaMismatchError(IllegalStateError, TypeError):
    """A record has another type than the deserializer's schema, message or classes. It may be good, so change those.

    A Consumer keeps its position, a ShareConsumer releases the record, and a ParallelConsumer stops. They all set the
    attributes. Java's client has no counterpart.
    """

    topic_partition: TopicPartition
    offset: int
    record: ConsumerRecord
    """The record, with its key and value as bytes."""
    is_key: bool
    """Whether the key has failed, and not the value."""


class RecordProcessingError(KafkaError):
    """A ParallelConsumer's record has failed, and has nowhere to go. The group's offset has not passed it.

    Without a dead_letter_topic, the `__cause__` is the handler's exception or a RecordDeserializationError.
    Java's client has no counterpart.
    """

    name = "PROCESSING_FAILED"
    topic_partition: TopicPartition
    """Where the record is stored, which may be a retry topic."""
    offset: int


class RegistryUnavailableError(KafkaError):
    """The schema registry did not respond, or has failed.

    The record may be good, and a consumer keeps its position. Confluent's Java client throws RestClientException or
    IOException.
    """

    name = "REGISTRY_UNAVAILABLE"
    retriable = True


class RegistryAccessError(KafkaError):
    """The schema registry refuses the login, or its address is wrong.

    A consumer keeps its position. Confluent's Java client throws RestClientException.
    """

    name = "REGISTRY_ACCESS_FAILED"


_CLASSES = {
    name: kind
    for kind in list(globals().values())
    if isinstance(kind, type) and issubclass(kind, KafkaError) and "name" in vars(kind)
    for name in (kind.name, *kind._other_names)
}
for _kind in _CLASSES.values():
    _kind.code = getattr(_constants, _kind.name)


def _add_details(error: KafkaError, rows: Sequence[Any] = (), divergent_rows: Sequence[Any] = ()) -> None:
    if not rows:
        return
    if isinstance(error, AuthorizationError):
        error.unauthorized_topics = frozenset(row[0] for row in rows)
    elif isinstance(error, InvalidTopicError):
        error.invalid_topics = frozenset(row[0] for row in rows)
    elif isinstance(error, InvalidOffsetError):
        error.partitions = {TopicPartition(*row[:2]): row[2] if row[2] >= 0 else None for row in rows}
        error.divergent_offsets = {TopicPartition(*row[:2]): OffsetAndMetadata(*row[2:5]) for row in divergent_rows}


def _exception(
    message: str, code: int, name: str, retriable: int, abortable: int, fatal: int, *details: Sequence[Any]
) -> KafkaError:
    error = _CLASSES.get(name, KafkaError)(message)
    error.code, error.name = code, name
    error.retriable, error.abortable, error.fatal = bool(retriable), bool(abortable), bool(fatal)
    _add_details(error, *details)
    return error


_native.set_exception_factory(_exception)
