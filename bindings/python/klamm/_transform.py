"""The exactly-once loop. No transaction is open during a poll, where partitions move, so it needs no listener."""
import contextlib
import inspect
import itertools
import math
from collections.abc import Awaitable, Callable

from . import _arguments, errors
from ._consumer import Consumer, ConsumerCore
from ._driver import log, run
from ._native import Record
from ._producer import Producer, ProducerCore

_BACKOFF = 0.2  # seconds, times the number of failures in a row


class TransformLoop:
    def __init__(
        self, consumer: ConsumerCore, producer: ProducerCore, transform: Callable[[Record], object], max_attempts: int
    ) -> None:
        settings = [consumer.config.get(key, "").strip().lower() for key in ("enable.auto.commit", "isolation.level")]
        if settings != ["false", "read_committed"]:
            raise errors.ConfigError("the consumer needs enable.auto.commit=false and isolation.level=read_committed")
        self._consumer, self._producer = consumer, producer
        self._transform = _arguments.function("transform", transform, may_be_async=not consumer.blocks)
        self._max_attempts = _arguments.integer("max_attempts", max_attempts, least=1)

    async def run(self) -> None:
        failures = 0
        with contextlib.suppress(errors.WakeupError):
            while True:
                try:
                    await self._transact()
                    failures = 0
                except errors.KafkaError as error:
                    failures += 1
                    if not error.abortable or failures >= self._max_attempts:
                        raise
                    log.warning("aborted a transaction, and will try again: %s", error)
                    await self._consumer.pause_for(_BACKOFF * failures)

    async def _transact(self) -> None:
        consumer, producer = self._consumer, self._producer
        is_committing = False
        try:
            records = await consumer.poll(math.inf, None)
            read = {(record.topic, record.partition) for record in records}
            offsets = {partition: at for partition, at in consumer.positions().items() if partition in read}
            producer.begin_transaction()
            for record in records:
                if inspect.isawaitable(result := self._transform(record)):
                    await result
                elif inspect.isgenerator(result) or inspect.isasyncgen(result):
                    raise TypeError("transform must send its output with the producer, not yield it")
            await self._repeat(lambda: producer.send_offsets_to_transaction(offsets, consumer.group_metadata()))
            is_committing = True  # a commit that times out may still succeed, so it must not be aborted
            await self._repeat(producer.commit_transaction)
            consumer.progress.finish()
        except BaseException as error:
            consumer.on_exception()
            is_abortable = getattr(error, "abortable", False)
            if is_committing and not is_abortable:  # the outcome is unknown, so only the group's offsets are right
                await consumer.leave(error)
            elif not consumer.is_closing:
                consumer.rewind()
            if is_abortable:
                await self._repeat(producer.abort_transaction)
            else:
                await producer.abort_after(error)
            raise

    async def _repeat(self, operation: Callable[[], Awaitable[None]]) -> None:
        for attempt in itertools.count(1):
            try:
                return await operation()
            except errors.KafkaTimeoutError:
                if attempt >= self._max_attempts or self._consumer.cursor.is_interrupted:
                    raise


def consume_transform_produce(
    consumer: Consumer, producer: Producer, transform: Callable[[Record], object], *, max_attempts: int = 10
) -> None:
    """Calls `transform` with each record, and commits what it sends together with the offsets, exactly once.

    Each poll is one transaction. A failed one is aborted and repeated up to `max_attempts` times, so `transform` may
    see a record again. Returns after consumer.wakeup(). If `transform` raises, the loop aborts, rewinds and passes the
    exception on. If the outcome of a commit is unknown, it closes the consumer; a new one resumes at the right offset.
    """
    _arguments.instance("consumer", consumer, Consumer)
    _arguments.instance("producer", producer, Producer)
    run(TransformLoop(consumer._use(), producer._use(), transform, max_attempts).run())
