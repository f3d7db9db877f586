"""What the clients expect of serializers. klamm.serdes has those that use a schema registry."""

import abc
import concurrent.futures
import dataclasses
from collections.abc import Callable
from typing import Any, Generic, NoReturn, TypeAlias, TypeVar

from . import _arguments, errors
from ._error_text import safe_cause, text_of_error
from ._native import ObservedHeaders, ConsumerRecord
from ._types import Data, TopicPartition

T = TypeVar("T")
T_co = TypeVar("T_co", covariant=True)
T_contra = TypeVar("T_contra", contravariant=True)


@dataclasses.dataclass(slots=True)
class SerializationContext:
    """The record that a key or value belongs to. Java's serializers get the same as separate arguments."""

    topic: str
    is_key: bool = False
    headers: list[tuple[str, Any]] = dataclasses.field(default_factory=list)
    """The record's headers. A serializer may change this list."""
    may_block: bool = True
    """False if the caller can wait for WouldBlock, as all clients do."""


class WouldBlock(Exception):
    """Says that a serializer or deserializer needs something slow first, such as a schema from a registry.

    The client waits for `future`, without blocking its event loop, and then repeats the call. If the future fails, its
    exception counts as that of the call. The client never cancels the future.
    """

    def __init__(self, future: concurrent.futures.Future[Any]) -> None:
        super().__init__(future)
        self.future = future
        self._is_key = False


class Serializer(abc.ABC, Generic[T_contra]):
    """A serializer that needs the topic or the headers, like Java's Serializer. Otherwise a function is enough."""

    @abc.abstractmethod
    def serialize(self, value: T_contra, context: SerializationContext, /) -> Data:
        """Returns the bytes of a key or value other than None. send() raises the exceptions of this method."""


class Deserializer(abc.ABC, Generic[T_co]):
    """A deserializer that needs the topic or the headers, like Java's Deserializer. Otherwise a function is enough."""

    @abc.abstractmethod
    def deserialize(self, data: bytes, context: SerializationContext, /) -> T_co:
        """Returns a key or value other than None.

        An exception marks the record as bad, and the consumer raises RecordDeserializationError. RegistryAccessError,
        MemoryError and any `retriable` KafkaError do not, and pass through unchanged. Nor does SchemaMismatchError,
        to which the consumer adds the record.
        """


AnySerializer: TypeAlias = Serializer[T] | Callable[[T], Data] | None
AnyDeserializer: TypeAlias = Deserializer[T] | Callable[[bytes], T] | None


def _checked(name: str, given: Any, kind: type) -> tuple[Any, bool]:
    """Returns the function to call, and whether it takes a context."""
    if isinstance(given, kind):
        return _arguments.function(name, getattr(given, "serialize" if kind is Serializer else "deserialize")), True
    if isinstance(given, type) and issubclass(given, kind):
        raise TypeError(f"{name} must be an instance of {given.__name__}, not the class")
    _arguments.takes_arguments(name, given, "the key or value")
    return _arguments.function(name, given), False


class Encoder:
    """Runs a producer's serializers."""

    def __init__(self, key_serializer: AnySerializer[Any], value_serializer: AnySerializer[Any]) -> None:
        self._key, self._key_has_context = _checked("key_serializer", key_serializer, Serializer)
        self._value, self._value_has_context = _checked("value_serializer", value_serializer, Serializer)

    def __call__(self, topic: str, value: Any, key: Any, headers: Any) -> tuple[Any, Any, Any]:
        """Returns the value, the key and the headers to send."""
        is_observed = type(headers) is ObservedHeaders
        pairs = headers.headers if is_observed else headers
        if self._key_has_context or self._value_has_context:
            pairs = [] if pairs is None else _pairs_of(pairs)
        if self._key is not None and key is not None:
            context = self._key_has_context and SerializationContext(topic, True, pairs, False)
            key = _as_data("key_serializer", self._key(key, context) if context else self._key(key))
        if self._value is not None and value is not None:
            context = self._value_has_context and SerializationContext(topic, False, pairs, False)
            value = _as_data("value_serializer", self._value(value, context) if context else self._value(value))
        if is_observed:
            headers.headers = pairs
        return value, key, headers if is_observed else pairs


def _pairs_of(headers: Any) -> list[Any]:
    if not isinstance(headers, (list, tuple)) and not hasattr(headers, "items"):
        raise _arguments.wrong_type("headers", "a mapping or a list of pairs", headers)
    return list(headers.items() if hasattr(headers, "items") else headers)


def _as_data(name: str, result: object) -> bytes | str | None:
    if isinstance(result, (bytes, str)) or result is None:
        return result
    if isinstance(result, (bytearray, memoryview)):
        return bytes(result)  # the serializer may reuse its buffer while the record waits
    raise _arguments.wrong_type(f"the result of {name}", "bytes, str or None", result)


class Decoder:
    """Runs a consumer's deserializers."""

    def __init__(self, key_deserializer: AnyDeserializer[Any], value_deserializer: AnyDeserializer[Any]) -> None:
        self._key, self._key_has_context = _checked("key_deserializer", key_deserializer, Deserializer)
        self._value, self._value_has_context = _checked("value_deserializer", value_deserializer, Deserializer)

    def __call__(self, record: ConsumerRecord) -> ConsumerRecord[Any, Any]:
        """Raises WouldBlock, RecordDeserializationError, or an error that does not blame the record."""
        key, value, is_key = record.key, record.value, True
        try:
            if self._key is not None and key is not None:
                context = self._key_has_context and SerializationContext(record.topic, True, record.headers, False)
                key = self._key(key, context) if context else self._key(key)
            is_key = False
            if self._value is not None and value is not None:
                context = self._value_has_context and SerializationContext(record.topic, False, record.headers, False)
                value = self._value(value, context) if context else self._value(value)
        except WouldBlock as blocked:
            blocked._is_key = is_key
            raise
        except Exception as error:
            _raise_for(record, is_key, error)
        return record._with(key, value)

    @staticmethod
    def check(record: ConsumerRecord, blocked: WouldBlock) -> None:
        """Raises the failure of a finished future, as the call would have."""
        if error := blocked.future.exception():
            _raise_for(record, blocked._is_key, error)


def _raise_for(record: ConsumerRecord, is_key: bool, cause: BaseException) -> NoReturn:
    is_retriable = isinstance(cause, errors.KafkaError) and cause.retriable
    if is_retriable or isinstance(cause, (errors.RegistryAccessError, MemoryError)) or not isinstance(cause, Exception):
        raise cause
    place = f"the {'key' if is_key else 'value'} at offset {record.offset} of {record.topic}-{record.partition}"
    error: errors.SchemaMismatchError | errors.RecordDeserializationError
    if isinstance(cause, errors.SchemaMismatchError):
        error = errors.SchemaMismatchError(f"cannot deserialize {place}: {cause}")
    else:
        error = errors.RecordDeserializationError(
            f"cannot deserialize {place}: {type(cause).__name__}: {text_of_error(cause)}"
        )
    error.topic_partition, error.offset = TopicPartition(record.topic, record.partition), record.offset
    error.record, error.is_key = record, is_key
    raise error from safe_cause(cause)
