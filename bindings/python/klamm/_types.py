"""The values that the clients take and return."""

import dataclasses
import enum
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, TypeAlias

from . import _constants


class TimestampType(enum.IntEnum):
    """Says whether the producer or the broker has set a record's timestamp, like Java's TimestampType."""

    NO_TIMESTAMP_TYPE = _constants.NO_TIMESTAMP_TYPE
    CREATE_TIME = _constants.CREATE_TIME
    LOG_APPEND_TIME = _constants.LOG_APPEND_TIME


class TopicPartition(NamedTuple):
    """A partition of a topic, like Java's TopicPartition. Calls also accept a plain tuple."""

    topic: str
    partition: int


class OffsetAndMetadata(NamedTuple):
    """The offset of the next record to read, like Java's OffsetAndMetadata. Calls also accept a plain int."""

    offset: int
    metadata: str = ""
    leader_epoch: int | None = None


class OffsetAndTimestamp(NamedTuple):
    """A record's offset, and its timestamp in milliseconds since the Unix epoch, like Java's OffsetAndTimestamp."""

    offset: int
    timestamp: int
    leader_epoch: int | None = None


class Metric(NamedTuple):
    """A metric, named as in Java. Averages and maximums cover about the last minute, or are NaN."""

    group: str
    name: str
    tags: dict[str, str]
    value: float


@dataclasses.dataclass(frozen=True)
class Health:
    """The result of a client's health(). It is true if the client is healthy. Java has no counterpart.

    `problem` is the oldest problem in the words of its warning, or empty if there is none.
    """

    problem: str = ""

    @property
    def is_healthy(self) -> bool:
        """Says whether the client can do its work."""
        return not self.problem

    def __bool__(self) -> bool:
        return self.is_healthy


@dataclasses.dataclass(frozen=True)
class OAuthBearerToken:
    """A token for sasl.mechanism=OAUTHBEARER, like Java's OAuthBearerToken.

    `expires_at` is in seconds, like time.time().
    """

    value: str = dataclasses.field(repr=False)
    expires_at: float
    extensions: Mapping[str, str] = dataclasses.field(default_factory=dict)


Config: TypeAlias = Mapping[str, Any]
Data: TypeAlias = bytes | bytearray | memoryview | str | None
Headers: TypeAlias = Mapping[str, Data] | Sequence[tuple[str, Data]] | None
Partition: TypeAlias = tuple[str, int]
Offsets: TypeAlias = Mapping[Any, int | OffsetAndMetadata]  # Mapping would reject subtypes of Partition as keys
Listener: TypeAlias = Callable[[list[TopicPartition]], object]
Partitioner: TypeAlias = Callable[[str, bytes | None, int], int]
TokenCallback: TypeAlias = Callable[[], OAuthBearerToken]
