"""The clients for asyncio. They run on the caller's loop, and have the methods of the blocking ones.

A client may be created outside a loop. Use it only on the loop's thread, except for metrics() and health().
To stop a call that waits, cancel its task.
"""

import asyncio
from asyncio import current_task, get_running_loop
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Any

from . import _arguments, _consumer, _share
from ._admin import AdminBackend
from ._client import AsyncClient, awaiting
from ._clock import monotonic
from ._consumer import ConsumerBase, ConsumerBackend
from ._native import ConsumerRecord, RecordMetadata, try_send
from ._parallel import ParallelBase
from ._producer import ProducerBase, ProducerBackend
from ._range import AsyncRange, Bound
from ._reports import SendFuture
from ._share import ShareBackend, ShareBase
from ._table import AsyncTable
from ._transform import TransformLoop
from ._types import Config, Headers, TokenCallback
from ._types import Data  # noqa: F401 (flake8 does not read the defaults of type parameters)

__all__ = ["Admin", "Consumer", "ParallelConsumer", "Producer", "ShareConsumer", "Table", "consume_transform_produce"]
_SENDS_PER_TURN = 250  # a task that only sends must not starve the others
_SECONDS_PER_TURN = 0.005  # nor one that reads a backlog


class Admin(AsyncClient[AdminBackend]):
    """Works like klamm.Admin. Many tasks may share it. A cancelled call may still take effect."""

    def __init__(self, config: Config, *, oauth_bearer_token_callback: TokenCallback | None = None) -> None:
        self._start(AdminBackend(config, oauth_bearer_token_callback, blocks=False))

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
    describe_share_groups = awaiting(AdminBackend.describe_share_groups)
    list_share_group_offsets = awaiting(AdminBackend.list_share_group_offsets)
    alter_share_group_offsets = awaiting(AdminBackend.alter_share_group_offsets)
    delete_share_group_offsets = awaiting(AdminBackend.delete_share_group_offsets)
    delete_share_groups = awaiting(AdminBackend.delete_share_groups)
    list_offsets = awaiting(AdminBackend.list_offsets)
    delete_records = awaiting(AdminBackend.delete_records)
    create_acls = awaiting(AdminBackend.create_acls)
    describe_acls = awaiting(AdminBackend.describe_acls)
    delete_acls = awaiting(AdminBackend.delete_acls)


class Producer[KeyIn = Data, ValueIn = Data](ProducerBase[KeyIn, ValueIn], AsyncClient[ProducerBackend]):
    """Sends records, like Java's KafkaProducer. It has the arguments and errors of klamm.Producer.

    Many tasks may share it. Each topic's records keep the order in which their sends started.
    """

    _sends_left = _SENDS_PER_TURN

    async def send(
        self,
        topic: str,
        value: ValueIn | None,
        *,
        key: KeyIn | None = None,
        headers: Headers = None,
        partition: int | None = None,
        timestamp: int | None = None,
    ) -> asyncio.Future[RecordMetadata]:
        """Queues a record and returns its future, like Java's send().

        timestamp: in milliseconds since the Unix epoch. The default is now.

        If the record fails, flush() or close() raises its error, unless you have awaited or read the future's result.
        asyncio.gather() reads all results, even those that it does not raise.
        Cancellation never withdraws a queued record.

        Raises KafkaTimeoutError after waiting max.block.ms for metadata, schemas or buffer space, and the exceptions of
        a serializer or the partitioner. The record is not queued then.
        """
        backend = self._backend
        driver = backend._driver
        loop = get_running_loop()
        if not driver or driver.loop is not loop:
            self._use().driver.attach()
        task = current_task(loop)
        future = SendFuture(loop=loop)
        must_queue = backend.waiting and _arguments.instance("topic", topic, str) in backend.waiting
        if must_queue or not try_send(self._mailbox, task, topic, value, key, headers, partition, timestamp, future):
            if backend is not self._use():  # a forked child has another loop
                backend, future = self._backend, SendFuture(loop=self._backend.driver.attach())
                task = current_task()
            record = topic, value, key, headers, partition, timestamp, future
            if waiter := backend.start_send(task, record, was_refused=self._mailbox is not None):
                await backend.wait_and_send(waiter)
        self._sends_left -= 1
        if not self._sends_left:
            self._sends_left = _SENDS_PER_TURN
            await asyncio.sleep(0)
        return future

    async def send_and_wait(
        self,
        topic: str,
        value: ValueIn | None,
        *,
        key: KeyIn | None = None,
        headers: Headers = None,
        partition: int | None = None,
        timestamp: int | None = None,
    ) -> RecordMetadata:
        """Sends a record and returns where it was stored, like Java's send().get(). The arguments are those of send().

        Waits for linger.ms and the broker. Raises the errors of send() and that of the record, such as
        RecordTooLargeError, or KafkaTimeoutError after delivery.timeout.ms.
        """
        return await (await self.send(topic, value, key=key, headers=headers, partition=partition, timestamp=timestamp))

    async def close(self, timeout: float | None = None) -> None:
        """Flushes, aborts an open transaction and closes, like Java's close(). It continues if it is cancelled.

        Records that are left after `timeout` seconds fail with ClosedError; None waits for all.
        Raises the KafkaError of a failed record as flush() does, after it has closed.
        """
        await self._backend.close(timeout)

    partitions_for = awaiting(ProducerBackend.partitions_for)
    flush = awaiting(ProducerBackend.flush)
    init_transactions = awaiting(ProducerBackend.init_transactions)
    send_offsets_to_transaction = awaiting(ProducerBackend.send_offsets_to_transaction)
    commit_transaction = awaiting(ProducerBackend.commit_transaction)
    abort_transaction = awaiting(ProducerBackend.abort_transaction)


class Consumer[K = bytes, V = bytes](ConsumerBase[K, V], AsyncClient[ConsumerBackend]):
    """Reads records, like Java's KafkaConsumer. It has the arguments, errors and rule for commits of klamm.Consumer.

    One task at a time may poll or iterate, while others make other calls. A cancelled poll takes no records.

    commit() without offsets covers the last record, even if another task is still handling it.

    Listeners may be coroutines. A poll waits for them, so do not poll while you hold a lock that they need. A cancelled
    poll waits for up to 10 seconds, and the listener then continues. Until it ends or another poll waits for it,
    commit() waits too and raises its exception, and commit_async() reports RebalanceInProgressError to its callback.
    """

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[K, V]]:
        return self.records()

    def records(self, timeout: float | None = None) -> AsyncIterator[ConsumerRecord[K, V]]:
        return _Records(self, _arguments.seconds("timeout", timeout))

    async def poll(self, timeout: float | None = None, *, count: int | None = None) -> list[ConsumerRecord[K, V]]:
        return await self._backend.reader.poll(_arguments.seconds("timeout", timeout), count)

    def read(
        self,
        topic: str,
        *,
        start: Bound = None,
        end: Bound = None,
        partition: int | None = None,
        timeout: float | None = None,
    ) -> AsyncRange[K, V]:
        return AsyncRange(self._backend.read(topic, start, end, partition, timeout))

    read.__doc__ = _consumer.Consumer.read.__doc__
    records.__doc__, poll.__doc__ = _consumer.Consumer.records.__doc__, _consumer.Consumer.poll.__doc__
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
    def __init__(self, consumer: Consumer[Any, Any], timeout: float) -> None:
        self._consumer, self._timeout = consumer, timeout
        self._ready = consumer._backend.reader.iterate(None)
        self._turn_ends = 0.0

    def __aiter__(self) -> "_Records":
        return self

    async def __anext__(self) -> ConsumerRecord[Any, Any]:
        if monotonic() < self._turn_ends:
            for record in self._ready:  # unlike next(), this is no place for a KeyboardInterrupt
                return record
        reader = self._consumer._backend.reader
        while taken := await reader.take_one(self._timeout):
            self._turn_ends = monotonic() + _SECONDS_PER_TURN
            for record in reader.hand_out(taken):
                return record
        raise StopAsyncIteration


class ShareConsumer[K = bytes, V = bytes](ShareBase[K, V], AsyncClient[ShareBackend]):
    """Works like klamm.ShareConsumer, and has its arguments, errors and rule for accepting records.

    One task at a time may poll or iterate, while others acknowledge and commit. A cancelled poll takes no records.
    """

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[K, V]]:
        return self.records()

    def records(self, timeout: float | None = None) -> AsyncIterator[ConsumerRecord[K, V]]:
        return _ShareRecords(self, timeout)

    async def poll(self, timeout: float | None = None) -> list[ConsumerRecord[K, V]]:
        reader = self._backend.reader
        return reader.hand_out_list(await reader.take(_arguments.seconds("timeout", timeout)))

    records.__doc__, poll.__doc__ = _share.ShareConsumer.records.__doc__, _share.ShareConsumer.poll.__doc__
    commit = awaiting(ShareBackend.commit)
    close = awaiting(ShareBackend.close)


class _ShareRecords(_share.IteratorBase):
    def __aiter__(self) -> "_ShareRecords":
        return self

    async def __anext__(self) -> ConsumerRecord[Any, Any]:
        reader = self.reader
        for record in reader.hand_out(reader.take_ready() or await reader.take_one(self.timeout)):
            return record
        raise StopAsyncIteration


class Table[K = bytes, V = bytes](AsyncTable[K, V]):
    """Works like klamm.Table, and has its arguments and errors. It keeps following while the loop is busy.

    get() and snapshot() are coroutines because a serializer may have to wait for a schema. Nothing else suspends them.
    """


async def consume_transform_produce[K, V](
    consumer: Consumer[K, V],
    producer: Producer[Any, Any],
    transform: Callable[[ConsumerRecord[K, V]], object],
    *,
    max_attempts: int = 10,
) -> None:
    """Like klamm.consume_transform_produce(), but awaits `transform`, and runs until it is cancelled."""
    _arguments.instance("consumer", consumer, Consumer)
    _arguments.instance("producer", producer, Producer)
    await TransformLoop(consumer._use(), producer._use(), transform, max_attempts).run()


class ParallelConsumer(ParallelBase):
    """Works like klamm.ParallelConsumer, but with tasks instead of threads. Any thread may call stop()."""

    _blocks = False

    async def run(
        self, topics: Iterable[str], handler: Callable[[ConsumerRecord[Any, Any]], Awaitable[object]]
    ) -> None:
        """Awaits handler(record) for each record until stop(), like subscribe() and poll() of Confluent's consumer.

        Abandoned handlers are cancelled. Cancelling run() cancels all handlers, waits for them, commits the finished
        records and leaves the group. A second cancellation ends that wait.

        Raises the errors of klamm.ParallelConsumer.run(), and TypeError if the handler does not return an awaitable.
        """
        await self._backend.run(topics, handler)

    async def run_batches(
        self,
        topics: Iterable[str],
        handler: Callable[[list[ConsumerRecord[Any, Any]]], Awaitable[object]],
        *,
        max_records: int = 1000,
        max_wait: float = 0.1,
    ) -> None:
        """Awaits handler(records) for each batch, like the batchSize of Confluent's Parallel Consumer.

        The batches are those of klamm.ParallelConsumer.run_batches(). It stops like run().
        Raises RecordProcessingError and the other errors of run().
        """
        await self._backend.run_batches(topics, handler, max_records, max_wait)
