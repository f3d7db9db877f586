"""The exactly-once loop. No transaction is open during a poll, where partitions move, so it needs no listener."""

import contextlib
import functools
import inspect
import itertools
import math
from collections.abc import Awaitable, Callable, Collection
from typing import Any

from . import _arguments, _library, errors
from . import _c as c
from ._clock import monotonic
from ._consumer import Consumer, ConsumerBackend
from ._driver import log, run
from ._native import ConsumerRecord
from ._producer import Producer, ProducerBackend, Transaction
from ._reader import Positions, Records
from ._types import TopicPartition

_BACKOFF = 0.2  # seconds, times the number of failures in a row
_POLL_TIMEOUT = 0.1  # seconds; resets are committed between polls
_DRAIN_TIMEOUT = 10.0  # seconds for which the loop still waits for the brokers after a wakeup
_TIME_TO_LEAVE = 2.0  # seconds to close the consumer after that


class TransformLoop:
    def __init__(
        self,
        consumer: ConsumerBackend,
        producer: ProducerBackend,
        transform: Callable[[ConsumerRecord[Any, Any]], object],
        max_attempts: int,
    ) -> None:
        defaults = {"enable.auto.commit": "true", "isolation.level": "read_committed"}
        auto_commit, isolation = (consumer.config.get(*default).strip().lower() for default in defaults.items())
        if auto_commit not in ("false", "f", "0") or isolation != "read_committed":
            raise errors.ConfigError("the consumer needs enable.auto.commit=false and isolation.level=read_committed")
        self._consumer, self._producer = consumer, producer
        self._transform = _arguments.function("transform", transform, may_be_async=not consumer.blocks)
        self._max_attempts = _arguments.integer("max_attempts", max_attempts, least=1)
        self._failures = 0
        self._refused_since: float | None = None
        self._drain_ends = math.inf

    async def run(self) -> None:
        consumer, driver = self._consumer, self._producer.driver
        c.consumer_hold_for_transactions(consumer.handle, 1)
        try:
            driver.is_drain_over = self._is_drain_over
            with contextlib.suppress(errors.WakeupError):
                while True:
                    await self._step()
            self._note_stop()
            with contextlib.suppress(errors.WakeupError):
                await self._commit_resets([])
        finally:
            driver.is_drain_over = bool
            with contextlib.suppress(errors.KafkaError):  # the consumer may be closed
                c.consumer_hold_for_transactions(consumer.handle, 0)

    def _note_stop(self) -> None:
        self._drain_ends = min(self._drain_ends, monotonic() + _DRAIN_TIMEOUT)

    def _is_drain_over(self) -> bool:
        if self._consumer.cursor.is_interrupted:
            self._note_stop()
        return monotonic() >= self._drain_ends

    async def _step(self) -> None:
        try:
            records, offsets = await self._poll()
            await self._commit_resets(offsets)  # first, because the function may raise
            if offsets and not await self._attempt(records, offsets):
                self._put_back()
        except BaseException:
            self._put_back()
            raise

    async def _poll(self) -> tuple[Records, Positions]:
        try:
            return await self._consumer.reader.poll_with_offsets(_POLL_TIMEOUT)
        except (errors.RecordDeserializationError, errors.SchemaMismatchError):
            await self._commit_resets([])
            raise
        except errors.RegistryUnavailableError as error:
            self._failures += 1
            if self._failures >= self._max_attempts:
                raise
            log.warning("cannot deserialize a record, and will try again: %s", error)
        await self._back_off()
        return [], {}

    async def _back_off(self) -> None:
        await self._consumer.pause_for(_BACKOFF * max(self._failures, 1))

    def _put_back(self) -> None:
        if not self._consumer.is_closing:
            self._consumer.reader.repeat_unfinished()

    async def _commit_resets(self, read: Collection[TopicPartition]) -> None:
        """Leaves out the partitions in `read`. They were read before their reset, so those offsets must come first."""
        held = _library.offsets_in(_library.rows(c.consumer_held_resets, self._consumer.handle))
        resets = {partition: at for partition, at in held.items() if partition not in read}
        if resets and await self._attempt([], resets):
            c.consumer_release_resets(self._consumer.handle, _library.partition_list(resets))

    async def _attempt(self, records: Records, offsets: Positions) -> bool:
        """Runs one transaction. Returns False if it was aborted and can be repeated."""
        begun = monotonic()
        try:
            await self._transact(records, offsets)
        except errors.WakeupError:  # from a call of the function, whose transaction is aborted
            raise
        except errors.KafkaError as error:
            self._failures += not self._may_be_rebalance(error, begun)
            may_repeat = error.abortable or isinstance(error, errors.RegistryUnavailableError)
            if not may_repeat or self._failures >= self._max_attempts or self._is_drain_over():
                raise
            log.warning("aborted a transaction, and will try again: %s", error)
            await self._back_off()
            return False
        self._failures, self._refused_since = 0, None
        return True

    def _may_be_rebalance(self, error: errors.KafkaError, begun: float) -> bool:
        """Returns whether the group has refused the offsets, but not for longer than a rebalance may take."""
        if not isinstance(error, errors.CommitFailedError):
            return False
        if self._refused_since is None:
            self._refused_since = begun
        return monotonic() - self._refused_since < self._consumer.seconds_of("max.poll.interval.ms", 300)

    async def _transact(self, records: Records, offsets: Positions) -> None:
        consumer, producer = self._consumer, self._producer
        if not producer.in_block:
            await self._repeat(producer.end_last_transaction)
        async with Transaction(producer, functools.partial(self._commit, finishes=bool(records))):
            for record in records:
                if inspect.isawaitable(result := self._transform(record)):
                    await result
                elif inspect.isgenerator(result) or inspect.isasyncgen(result):
                    raise TypeError("transform must send its output with the producer, not yield it")
            await self._repeat(lambda: producer.send_offsets_to_transaction(offsets, consumer.group_metadata()))

    async def _commit(self, finishes: bool) -> None:
        try:
            await self._repeat(self._producer.commit_transaction)  # one that times out may still succeed
            if finishes:
                self._consumer.reader.finish()
        except BaseException as error:
            if not getattr(error, "abortable", False):  # the outcome is unknown, so only the group's offsets are right
                await self._consumer.leave(error, _TIME_TO_LEAVE if self._is_drain_over() else None)
            raise

    async def _repeat(self, operation: Callable[[], Awaitable[None]]) -> None:
        for attempt in itertools.count(1):
            try:
                await operation()
                return
            except errors.WakeupError:  # the producer's wakeup() also ends the loop only after this transaction
                self._consumer.wakeup()
            except errors.KafkaTimeoutError:
                if attempt >= self._max_attempts or self._consumer.cursor.is_interrupted:
                    raise


def consume_transform_produce[K, V](
    consumer: Consumer[K, V],
    producer: Producer[Any, Any],
    transform: Callable[[ConsumerRecord[K, V]], object],
    *,
    max_attempts: int = 10,
) -> None:
    """Calls `transform` with each record, and commits what it sends together with the offsets, exactly once.

    Each poll is one transaction. A failed one is aborted and repeated up to `max_attempts` times, so `transform` may
    see a record again. The same limit applies to RegistryUnavailableError. Failures because of a rebalance count only
    after max.poll.interval.ms. The offset that a reset chooses is committed before its partition is read.

    Returns after consumer.wakeup(), once the current transaction has ended. If the brokers take more than 10 seconds
    for that, it raises KafkaTimeoutError. If `transform` raises, the loop aborts, rewinds and passes the exception on,
    but returns for a WakeupError. If the outcome of a commit is unknown, it closes the consumer; a new one resumes at
    the right offset.

    A bad record ends the loop. To handle it in `transform`, let your deserializer return a placeholder instead.
    A serializer that waits for its schema longer than max.block.ms also ends it.

    Java has no counterpart. Raises ConfigError unless the consumer has enable.auto.commit=false, or if it has
    isolation.level=read_uncommitted. Also raises the errors of poll(), and that of the last attempt.
    """
    _arguments.instance("consumer", consumer, Consumer)
    _arguments.instance("producer", producer, Producer)
    run(TransformLoop(consumer._use(), producer._use(), transform, max_attempts).run())
