"""What the clients expect of serializers. klamm.serdes has those that use a schema registry."""
import abc
import concurrent.futures
import dataclasses
from collections.abc import Callable
from typing import Any, Generic, TypeAlias, TypeVar

from ._types import Data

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
        MemoryError and any `retriable` KafkaError do not, and pass through unchanged.
        """


AnySerializer: TypeAlias = Serializer[T] | Callable[[T], Data] | None
AnyDeserializer: TypeAlias = Deserializer[T] | Callable[[bytes], T] | None
