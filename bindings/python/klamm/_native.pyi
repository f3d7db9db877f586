import asyncio
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeAlias, final

from ._types import Headers, TimestampType

# A klamm_partition_t: topic, partition, offset, metadata, leader epoch and timestamp.
_Row: TypeAlias = tuple[str, int, int, str, int | None, int]

version: str
# Addresses of callbacks whose `user` is a Mailbox.
on_delivery: int
on_log: int
# Addresses of callbacks whose `user` is a tuple: a function of one argument, and a list for what it raises.
on_done: int  # passes (rows, the arguments of errors._exception() or None)
on_token: int  # passes the token's address
on_partitions_assigned: int  # these pass (their name, rows)
on_partitions_revoked: int
on_partitions_lost: int

def set_exception_factory(function: Callable[..., Exception], /) -> None:
    """Sets the function that makes a KafkaError from the fields of a klamm_error_t."""

def exception_at(address: int, /) -> Any:
    """Converts a klamm_error_t with that function."""

def rows_at(address: int, /) -> list[_Row]:
    """Converts a klamm_partitions_t."""

def records_at(address: int, /) -> tuple[ConsumerRecord, ...]:
    """Converts a klamm_records_t, from its first record. NULL has none."""

def table_get(table: int, key: bytes | str, /) -> tuple[ConsumerRecord, ...]:
    """Returns a key's record in a klamm_table_t, or none."""

def acknowledge(consumer: int, records: tuple[ConsumerRecord[Any, Any], ...], type: int, /) -> None:
    """Calls klamm_share_consumer_acknowledge() for each record."""

def fork_count() -> int:
    """Returns a number that is one higher in a forked child than in its parent."""

def monotonic() -> float:
    """Like time.monotonic(), but no library replaces it."""

def try_send(
    mailbox: Mailbox | None,
    sender: int | asyncio.Task[Any] | None,
    topic: str,
    value: object,
    key: object,
    headers: Headers,
    partition: int | None,
    timestamp: int | None,
    receiver: Callable[[RecordMetadata, Any], object] | asyncio.Future[RecordMetadata] | tuple[Any, Any] | None,
    /,
) -> bool:
    """Dispatches the mailbox and sends. Returns False if the record has to wait, or after a close or fork."""

@final
class ConsumerRecord[K = bytes, V = bytes]:
    """A consumed record, like Java's ConsumerRecord. It is immutable, and can be compared and pickled.

    The key and the value are bytes, unless the consumer has deserializers.
    """

    def __new__(
        cls,
        topic: str,
        partition: int,
        offset: int,
        key: K | None = None,
        value: V | None = None,
        headers: Iterable[tuple[str, bytes | None]] = (),
        timestamp: int = -1,
        leader_epoch: int | None = None,
        timestamp_type: TimestampType = TimestampType.CREATE_TIME,
        delivery_count: int | None = None,
    ) -> ConsumerRecord[K, V]: ...
    def _with(self, key: object, value: object, /) -> ConsumerRecord[Any, Any]: ...
    @property
    def topic(self) -> str: ...
    @property
    def partition(self) -> int: ...
    @property
    def offset(self) -> int: ...
    @property
    def key(self) -> K | None: ...
    @property
    def value(self) -> V | None:
        """None for a tombstone."""
    @property
    def headers(self) -> list[tuple[str, bytes | None]]:
        """A new list. Names may repeat."""
    @property
    def timestamp(self) -> int:
        """Milliseconds since the Unix epoch."""
    @property
    def leader_epoch(self) -> int | None: ...
    @property
    def timestamp_type(self) -> TimestampType:
        """Whether the producer or the broker set the timestamp."""
    @property
    def delivery_count(self) -> int | None:
        """In a share group, 1 for the first delivery. Otherwise None."""

@final
class RecordMetadata:
    """Where a record was stored, like Java's RecordMetadata. It can be compared and pickled."""

    def __new__(cls, topic: str, partition: int, offset: int, timestamp: int = -1) -> RecordMetadata: ...
    @property
    def topic(self) -> str: ...
    @property
    def partition(self) -> int:
        """-1 if the record failed before it had one."""
    @property
    def offset(self) -> int:
        """-1 with acks=0, or if it is unknown."""
    @property
    def timestamp(self) -> int:
        """Milliseconds since the Unix epoch."""

@final
class ObservedHeaders:
    """Headers to send. The mailbox calls observer(partition, offset, time_ns, error) before the record's receiver.

    The time is that of the result. An observer does not count as a receiver, so flush() still raises the error.
    """

    headers: Headers
    def __new__(cls, headers: Headers, observer: Callable[[int, int, int, Any], None], /) -> ObservedHeaders: ...
    @property
    def is_queued(self) -> bool:
        """Whether the producer has accepted the record, so that the observer will be called."""

def take_attempt(consumer: int, /) -> Attempt | None:
    """Takes the next attempt from the klamm_parallel_consumer_t at this address, without waiting."""

@final
class Attempt:
    """One call of a ParallelConsumer's handler; see current_attempt()."""

    @property
    def number(self) -> int:
        """1 for a record's first attempt, 2 for its first retry. A rebalance or restart forgets attempts in memory."""
    @property
    def is_abandoned(self) -> bool:
        """Whether the handler's result will be ignored. Another member may already have the record."""
    def _records(self) -> list[ConsumerRecord]: ...
    def _postpone(self, milliseconds: int, /) -> None: ...
    def _may_start(self) -> bool: ...
    def _end(self, verdict: int = -1, exception_type: bytes = b"", reason: bytes = b"", /) -> bool:
        """Returns True if the verdict ends the run. Without one, puts the record back. Only the first call counts."""

@final
class Owner:
    """When it is released, calls the C function at `free` with the pointer at `slot`, except after a fork or at exit."""

    def __new__(cls, free: int, keep: object, /) -> Owner: ...
    @property
    def slot(self) -> int: ...

@final
class Mailbox:
    rounds: int  # counts the outermost calls of dispatch() that have succeeded
    transaction: int  # a send fails if this changes while it runs callbacks
    def __new__(cls, owner: object, pending_lines: list[Any], read_end: int, write_end: int, /) -> Mailbox:
        """dispatch() calls the methods of `owner`; see _reports.py."""
    def attach(self, producer: int, current_sender: Callable[[], int], has_real_threads: bool, /) -> None:
        """Sets the address of the producer that try_send() uses, and those two members of its Failures."""
    def current_sender(self) -> int:
        """Is a faster form of Failures.current_sender()."""
    def detach(self) -> None:
        """Stops using the producer and the read end."""
    def is_in_callback(self) -> bool:
        """Returns whether this thread is inside dispatch()."""
    def dispatch(self, may_nest: bool, /) -> bool:
        """Passes on the log lines and reports. Returns False if another call is doing that."""

@final
class Cursor:
    # The library's positions are past these, but the application does not have them yet.
    taken: tuple[ConsumerRecord, ...]
    unfinished: tuple[ConsumerRecord, ...]
    is_ready: bool  # lets the iterators take records without calling `wait`
    is_interrupted: bool  # overrides that; any thread may set it
    def __new__(cls, consumer: int, mailbox: Mailbox, /) -> Cursor: ...
    def take(self, limit: int, /) -> tuple[ConsumerRecord, ...]:
        """Sets `taken` to the result of klamm_consumer_take(), and returns it."""
    def next_offsets(self) -> list[_Row]:
        """Returns the result of klamm_records_next_offsets() for the last take()."""
    def detach(self) -> None:
        """Stops using the consumer."""
    def iterate[K, V](
        self,
        decode: Callable[[], list[ConsumerRecord[K, V]]] | None,
        wait: Callable[[], list[ConsumerRecord[K, V]]] | None,
        /,
    ) -> Iterator[ConsumerRecord[K, V]]:
        """Each step takes a record, and calls `decode`. Without a result, it calls `wait`, and then stops."""

class Marks:
    indexed: int  # each step of an iterator sets it to 0
    generation: int  # changing it ends the iterators that exist
    @property
    def reached(self) -> int:
        """The number of items that the furthest iterator has returned."""
    @property
    def passed(self) -> int:
        """The number of items after which it was asked for more."""
    @property
    def iterators(self) -> int:
        """The number of iterators that exist and have not ended."""
    def iterate[K, V](self, records: list[ConsumerRecord[K, V]], /) -> Iterator[ConsumerRecord[K, V]]: ...

# Error is KafkaError. This module cannot name it, because errors.py imports ConsumerRecord.
class Sender[Error, KeyIn, ValueIn]:
    _mailbox: Mailbox | None  # with None, or if the record has to wait, send() calls _send()
    def send(
        self,
        topic: str,
        value: ValueIn | None,
        *,
        key: KeyIn | None = None,
        headers: Headers = None,
        partition: int | None = None,
        timestamp: int | None = None,
        on_delivery: Callable[[RecordMetadata, Error | None], object] | None = None,
    ) -> None:
        """Queues a record, like Java's send(). Waits up to max.block.ms for metadata, schemas and buffer space.

        timestamp: in milliseconds since the Unix epoch. The default is now.
        on_delivery: a later send(), poll(), flush() or close() calls it with (metadata, error). Without it, a failure
            is logged, and the next flush() or close() raises it.

        Raises KafkaTimeoutError after max.block.ms, and the exceptions of a serializer or the partitioner. The record
        is not queued then.
        """
