"""The table. The C library loads and follows the topic, and stores bytes. Serializers run on the caller's thread."""

import asyncio
from collections.abc import Callable
from typing import Any

from . import _arguments, _library, _native, errors
from . import _c as c
from ._client import AsyncClient, Backend, BlockingClient, Client, awaiting, blocking, plain
from ._driver import run
from ._library import Handle
from ._native import ConsumerRecord
from ._serialization import AnyDeserializer, AnySerializer, Decoder, Encoder, WouldBlock
from ._types import Config, TokenCallback


async def _await_schema(backend: Backend, blocked: WouldBlock, is_interrupted: Callable[[], bool]) -> None:
    """Waits for what a serializer needs. The registry's client limits that time."""
    if not backend.blocks:
        backend.driver.attach()
    backend.driver.watch(blocked.future)
    while not (blocked.future.done() or is_interrupted()):
        await backend.driver.until(lambda: blocked.future.done() or is_interrupted() or backend.is_closing)
        if backend.is_closing:
            raise backend.closed_error()


async def decode(
    backend: Backend, decoder: Decoder, record: ConsumerRecord, is_interrupted: Callable[[], bool] = lambda: False
) -> ConsumerRecord[Any, Any] | None:
    """Deserializes a record, and waits for its schemas. Returns None if that wait is interrupted."""
    while not is_interrupted():
        try:
            return decoder(record)
        except WouldBlock as blocked:
            await _await_schema(backend, blocked, is_interrupted)
            if blocked.future.done():
                Decoder.check(record, blocked)
    return None


class TableBackend(Backend):
    kind = "table"

    def __init__(
        self,
        config: Config,
        topic: str,
        reload_after: float,
        key_serializer: AnySerializer[Any],
        deserializers: tuple[AnyDeserializer[Any], AnyDeserializer[Any]],
        token_callback: TokenCallback | None,
        blocks: bool,
    ) -> None:
        self._options = _arguments.text("topic", topic), _arguments.millis("reload_after", reload_after)
        self._topic = topic
        self._encoder = None if key_serializer is None else Encoder(key_serializer, None)
        self._decoder = None if deserializers == (None, None) else Decoder(*deserializers)
        self._value_decoder = None if deserializers[1] is None else Decoder(None, deserializers[1])
        super().__init__(config, token_callback, blocks)

    def options(self) -> tuple[object, ...]:
        return self._options

    def _for_reading(self) -> Handle:
        """Also passes on the library's log lines, because an application that only reads never waits."""
        driver, handle = self.check_usable()
        driver.mailbox.dispatch(False)
        return handle

    async def wait_until_caught_up(self, timeout: float | None = None) -> None:
        """Waits until the table has all records that were acknowledged before this call. Java's clients have no table.

        That includes waiting for the open transactions among them, and for a topic that does not exist yet.
        Raises KafkaTimeoutError with the cause after `timeout` seconds, by default default.api.timeout.ms. Also raises
        the errors of Consumer.poll(), such as AuthorizationError. The table keeps trying after each of them.
        """
        driver, handle = self.check_usable()
        await driver.result(driver.start(c.table_when_caught_up, handle, _arguments.millis("timeout", timeout)))

    def is_ready(self) -> bool:
        """Returns true if reads work, like a running Kafka Streams in Java. Never waits, and never raises."""
        try:
            self.size()
        except errors.KafkaError:
            return False
        return True

    def size(self) -> int:
        return _library.number(c.table_size, self._for_reading())

    async def get(self, key: object, default: Any) -> Any:
        while self._encoder:
            try:
                key = self._encoder(self._topic, None, key, None)[1]
                break
            except WouldBlock as blocked:
                await _await_schema(self, blocked, lambda: False)
                blocked.future.result()
        if not isinstance(key, (bytes, str)):
            raise _arguments.wrong_type("key", "bytes or str, or a value for key_serializer", key)
        handle = self._for_reading()
        for record in _native.table_get(handle.address, key):
            decoded = await decode(self, self._value_decoder, record) if self._value_decoder else record
            assert decoded is not None
            return decoded.value
        return default

    async def snapshot(self) -> list[tuple[Any, Any]]:
        rows = _library.create("records", c.table_snapshot, self._for_reading())
        records: list[Any] = list(_native.records_at(rows.address))
        if self._decoder:
            records = [await decode(self, self._decoder, record) for record in records]
        return [(record.key, record.value) for record in records]

    async def finish(self, timeout: float | None) -> None:
        """Closes the table on another thread, because a frozen broker would hold up the event loop."""
        if not self.blocks:
            with self.closing_step():
                await asyncio.to_thread(c.table_close, self.handle)

    def stop(self, handle: Handle) -> None:
        c.table_close(handle)


class TableBase[K, V](Client[TableBackend]):
    def __init__(
        self,
        config: Config,
        topic: str,
        *,
        key_serializer: AnySerializer[K] = None,
        key_deserializer: AnyDeserializer[K] = None,
        value_deserializer: AnyDeserializer[V] = None,
        reload_after: float = 3600,
        oauth_bearer_token_callback: TokenCallback | None = None,
    ) -> None:
        """Starts to load the topic, without waiting for a broker. Raises ConfigError for an invalid setting."""
        deserializers, blocks = (key_deserializer, value_deserializer), isinstance(self, BlockingClient)
        self._start(
            TableBackend(
                config, topic, reload_after, key_serializer, deserializers, oauth_bearer_token_callback, blocks
            )
        )

    def __len__(self) -> int:
        return self._backend.size()

    def __bool__(self) -> bool:
        return True  # `if table:` must not raise while it is loading

    is_ready = plain(TableBackend.is_ready)


class Table[K = bytes, V = bytes](TableBase[K, V], BlockingClient[TableBackend]):
    """Holds the latest value of each key of a topic, like a GlobalKTable of Java's Kafka Streams. It is thread-safe.

    It follows the topic on a native thread. A record whose value is None removes its key, and one without a key is
    skipped. len() gives the number of keys. The table stores bytes, and deserializes them on each read.

    config: has a consumer's keys. Those for groups and commits are ignored. The table always reads from the beginning
        with read_committed, and never creates the topic.
    key_serializer: for get(). It must give the same bytes as the producer's. Without it, pass bytes or str.
    key_deserializer, value_deserializer: a function of bytes, or a Deserializer. Only snapshot() needs the first.
    reload_after: if the table has not caught up for this many seconds, as in an outage, it loads the topic again. Keep
        this below half of the topic's delete.retention.ms.

    Reads raise IllegalStateError until the table has caught up once. While the cluster is unreachable, they return the
    last known values. If the topic is deleted, or the consumer fails as with AuthorizationError, they raise that error
    until the table has caught up again. They raise ClosedError after close(), and IllegalStateError in a forked child.
    """

    def get(self, key: K | str, default: V | None = None) -> V | None:
        """Returns a key's value or `default`, like get() of a Java store.

        Raises RecordDeserializationError if the value is bad. It waits only if a serializer needs a schema.
        """
        value: V | None = run(self._backend.get(key, default))
        return value

    def snapshot(self) -> list[tuple[K, V]]:
        """Returns all keys and values as of one moment, in no particular order, like all() of a Java store.

        Raises RecordDeserializationError if a key or value is bad.
        """
        return run(self._backend.snapshot())

    def close(self) -> None:
        """Stops following and frees the records, within a second. The calls that are waiting raise ClosedError."""
        run(self._backend.close())

    wakeup = plain(TableBackend.wakeup)
    wait_until_caught_up = blocking(TableBackend.wait_until_caught_up)


class AsyncTable[K, V](TableBase[K, V], AsyncClient[TableBackend]):
    async def get(self, key: K | str, default: V | None = None) -> V | None:
        value: V | None = await self._backend.get(key, default)
        return value

    async def snapshot(self) -> list[tuple[K, V]]:
        return await self._backend.snapshot()

    async def close(self) -> None:
        await self._backend.close()

    get.__doc__, snapshot.__doc__, close.__doc__ = Table.get.__doc__, Table.snapshot.__doc__, Table.close.__doc__
    wait_until_caught_up = awaiting(TableBackend.wait_until_caught_up)
