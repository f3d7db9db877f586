"""The clients for asyncio. They run on the caller's loop, and have the methods of the blocking ones.

A client may be created outside a loop. Use it only on the loop's thread, except for metrics().
"""
import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from threading import get_ident
from typing import Any

from . import _arguments
from ._admin import AdminBackend
from ._client import AsyncClient, awaiting, plain
from ._consumer import ConsumerBase, ConsumerBackend
from ._native import Record, RecordMetadata, try_send
from ._producer import ProducerBase, ProducerBackend
from ._progress import current_reader
from ._transform import TransformLoop
from ._types import Config, Data, Headers, TokenProvider

__all__ = ["Admin", "Consumer", "Producer", "consume_transform_produce"]
_SENDS_PER_TURN = 250  # a task that only sends must not starve the others


class Admin(AsyncClient[AdminBackend]):
    """Works like klamm.Admin. Many tasks may share it. A cancelled call may still take effect."""

    def __init__(self, config: Config, *, token_provider: TokenProvider | None = None) -> None:
        self._start(AdminBackend(config, token_provider, blocks=False))

    close = awaiting(AdminBackend.close)
    describe_cluster = awaiting(AdminBackend.describe_cluster)
    create_topics = awaiting(AdminBackend.create_topics)
    list_topics = awaiting(AdminBackend.list_topics)
    describe_topics = awaiting(AdminBackend.describe_topics)
    delete_topics = awaiting(AdminBackend.delete_topics)
    create_partitions = awaiting(AdminBackend.create_partitions)
    describe_configs = awaiting(AdminBackend.describe_configs)
    incremental_alter_configs = awaiting(AdminBackend.incremental_alter_configs)
    list_groups = awaiting(AdminBackend.list_groups)
    describe_consumer_groups = awaiting(AdminBackend.describe_consumer_groups)
    describe_classic_groups = awaiting(AdminBackend.describe_classic_groups)
    delete_consumer_groups = awaiting(AdminBackend.delete_consumer_groups)
    remove_members_from_consumer_group = awaiting(AdminBackend.remove_members_from_consumer_group)
    remove_all_members_from_consumer_group = awaiting(AdminBackend.remove_all_members_from_consumer_group)
    list_consumer_group_offsets = awaiting(AdminBackend.list_consumer_group_offsets)
    alter_consumer_group_offsets = awaiting(AdminBackend.alter_consumer_group_offsets)
    delete_consumer_group_offsets = awaiting(AdminBackend.delete_consumer_group_offsets)
    list_offsets = awaiting(AdminBackend.list_offsets)
    delete_records = awaiting(AdminBackend.delete_records)
    create_acls = awaiting(AdminBackend.create_acls)
    describe_acls = awaiting(AdminBackend.describe_acls)
    delete_acls = awaiting(AdminBackend.delete_acls)


class Producer(ProducerBase, AsyncClient[ProducerBackend]):
    """Sends records. Many tasks may share it; each topic's records keep the order in which their sends started."""

    def __init__(self, config: Config, *, token_provider: TokenProvider | None = None) -> None:
        self._start(ProducerBackend(config, token_provider, blocks=False))
        self._sends_left = _SENDS_PER_TURN

    async def send(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers = None,
        partition: int | None = None,
        timestamp: int | None = None,
    ) -> asyncio.Future[RecordMetadata]:
        """Waits up to max.block.ms for metadata and buffer space, queues the record, and returns its future.

        Cancellation never withdraws a queued record. If one fails after its future was cancelled or discarded, that is
        logged, and the next flush() or close() raises the error.
        """
        backend = self._backend
        driver = backend._driver
        loop = driver.loop if driver and driver.thread == get_ident() else None
        if loop is None or not loop.is_running():  # get_running_loop() costs a system call in Python 3.11
            loop = self._use().driver.attach()
        future: asyncio.Future[RecordMetadata] = loop.create_future()
        try:
            must_queue = backend.waiting and _arguments.instance("topic", topic, str) in backend.waiting
            if must_queue or not try_send(backend.mailbox, topic, value, key, headers, partition, timestamp, future):
                future = asyncio.Future()  # a forked child has another loop
                await self._use().wait_and_send((topic, value, key, headers, partition, timestamp, future))
            self._sends_left -= 1
            if not self._sends_left:
                self._sends_left = _SENDS_PER_TURN
                await asyncio.sleep(0)
        except asyncio.CancelledError:
            future.cancel()
            raise
        return future

    async def send_and_wait(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers = None,
        partition: int | None = None,
        timestamp: int | None = None,
    ) -> RecordMetadata:
        """Sends a record and returns where it was stored, or raises its error."""
        return await (await self.send(topic, value, key=key, headers=headers, partition=partition, timestamp=timestamp))

    async def close(self, timeout: float | None = None) -> None:
        """Flushes, aborts an open transaction and closes, even if it is cancelled. After `timeout`, records fail."""
        await self._backend.close(timeout)

    flush = awaiting(ProducerBackend.flush)
    transaction = plain(ProducerBackend.transaction)
    init_transactions = awaiting(ProducerBackend.init_transactions)
    send_offsets_to_transaction = awaiting(ProducerBackend.send_offsets_to_transaction)
    commit_transaction = awaiting(ProducerBackend.commit_transaction)
    abort_transaction = awaiting(ProducerBackend.abort_transaction)


class Consumer(ConsumerBase, AsyncClient[ConsumerBackend]):
    """Reads records. One task at a time may poll or iterate, while others make other calls.

    A cancelled poll takes no records. The records of a task that is cancelled while it handles them are returned again.
    """

    def __aiter__(self) -> AsyncIterator[Record]:
        return self.records()

    def records(self, timeout: float | None = None) -> AsyncIterator[Record]:
        """Returns the records one by one, until none arrives for `timeout` seconds or the consumer is closed."""
        self._backend.check_usable()
        return _Records(self, _arguments.seconds("timeout", timeout))

    def poll(self, timeout: float | None = None) -> Coroutine[Any, Any, list[Record]]:
        """Returns up to max.poll.records records, or an empty list after `timeout` seconds."""
        # The records belong to the caller, although asyncio.wait_for() may run the coroutine on another task.
        return self._poll(_arguments.seconds("timeout", timeout), current_reader())

    _poll = awaiting(ConsumerBackend.poll)
    unsubscribe = awaiting(ConsumerBackend.unsubscribe)
    position = awaiting(ConsumerBackend.position)
    commit = awaiting(ConsumerBackend.commit)
    committed = awaiting(ConsumerBackend.committed)
    beginning_offsets = awaiting(ConsumerBackend.beginning_offsets)
    end_offsets = awaiting(ConsumerBackend.end_offsets)
    offsets_for_times = awaiting(ConsumerBackend.offsets_for_times)
    partitions_for = awaiting(ConsumerBackend.partitions_for)
    close = awaiting(ConsumerBackend.close)


class _Records:
    def __init__(self, consumer: Consumer, timeout: float) -> None:
        self._consumer, self._timeout = consumer, timeout
        self._reader = current_reader()
        self._records = consumer._backend.cursor.iterate(None)
        self._is_filled = False

    def __aiter__(self) -> "_Records":
        return _Records(self._consumer, self._timeout)  # each loop must release its own iterator

    async def __anext__(self) -> Record:
        record = next(self._records, None) if self._is_filled else None
        if record is not None:
            return record
        self._is_filled = False
        if not await self._consumer._backend.refill(self._timeout, self._reader or current_reader()):
            raise StopAsyncIteration
        self._is_filled = True
        return next(self._records)


async def consume_transform_produce(
    consumer: Consumer, producer: Producer, transform: Callable[[Record], object], *, max_attempts: int = 10
) -> None:
    """Like klamm.consume_transform_produce(), but awaits `transform`, and runs until it is cancelled."""
    _arguments.instance("consumer", consumer, Consumer)
    _arguments.instance("producer", producer, Producer)
    await TransformLoop(consumer._use(), producer._use(), transform, max_attempts).run()
