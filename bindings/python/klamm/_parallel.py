"""The parallel consumer. The C library polls, schedules and commits, and _handlers.py runs the attempts."""

import threading
from collections.abc import Callable, Iterable, Mapping
from ctypes import Array, c_int64
from typing import Any, ClassVar, Literal

from . import _arguments, _library, errors
from . import _c as c
from ._client import Backend, Client
from ._driver import Call, Driver, log, run
from ._handlers import Handlers, TaskHandlers, ThreadHandlers
from ._library import Handle
from ._native import ConsumerRecord
from ._serialization import AnyDeserializer, Decoder
from ._types import Config, Metric, TokenCallback, TopicPartition

_ORDERINGS = {"key": c.ORDERING_KEY, "partition": c.ORDERING_PARTITION, "none": c.ORDERING_NONE}


def _millis(name: str, seconds: object, zero: int = c.NO_WAIT) -> int:
    if seconds is None:
        raise _arguments.wrong_type(name, "a number of seconds", seconds)
    # Rounding up would turn 2.007 into 2008, and a retry topic's name has this number.
    return round(_arguments.seconds(name, seconds) * 1000) or zero


def _delays(name: str, values: object) -> "Array[c_int64]":
    delays = [_millis(f"each of {name}", value, zero=0) for value in _arguments.items(name, values)]
    return (c_int64 * len(delays))(*delays)


class ParallelBackend(Backend):
    kind = "parallel_consumer"

    def __init__(
        self,
        config: Config,
        options: c.ParallelOptions,
        decoder: Decoder | None,
        token_callback: TokenCallback | None,
        blocks: bool,
    ) -> None:
        self._options, self.decoder = options, decoder
        self.concurrency: int = options.concurrency
        self.drain_timeout: float = max(options.drain_timeout_ms, 0) / 1000
        self.has_batches = False
        self.is_stopping = False
        self.last_metrics: list[Metric] = []
        self._only_run = threading.Lock()
        self._ended: Call | None = None
        super().__init__(config, token_callback, blocks)

    def options(self) -> tuple[object, ...]:
        return (self._options,)

    def request_stop(self, timeout: float | None = None) -> None:
        milliseconds = _arguments.millis("timeout", timeout)
        self.is_stopping = True
        if handle := self._handle:
            c.parallel_consumer_stop(handle, milliseconds)

    def set_paused(self, is_paused: bool) -> None:
        if handle := self._handle:
            (c.parallel_consumer_pause if is_paused else c.parallel_consumer_resume)(handle)

    def prepare_exit(self) -> None:
        self.request_stop(0)  # a handler that uses a closed client must not blame its record

    async def finish(self, timeout: float | None) -> None:
        self.request_stop(0)
        if self._ended:
            await self.driver.until(self._ended.is_done, _arguments.seconds("timeout", timeout))

    def stop(self, handle: Handle) -> None:
        """Keeps the totals. finish() has already stopped the run."""
        self.last_metrics = _library.metrics(c.parallel_consumer_metrics, handle)

    async def run_batches(
        self, topics: Iterable[str], handler: Callable[[Any], object], max_records: int, max_wait: float
    ) -> None:
        limits = _arguments.integer("max_records", max_records, least=1), _millis("max_wait", max_wait, zero=0)
        await self.run(topics, handler, limits)

    async def run(
        self, topics: Iterable[str], handler: Callable[[Any], object], limits: tuple[int, int] | None = None
    ) -> None:
        names = _arguments.texts("topics", topics)
        if not callable(handler):
            raise _arguments.wrong_type("handler", "callable", handler)
        _arguments.takes_arguments("handler", handler, "the list of records" if limits else "the record")
        if not self._only_run.acquire(blocking=False):
            raise errors.IllegalStateError("run() was already called: create a new ParallelConsumer")
        driver, handle = self.check_usable()
        self.has_batches = limits is not None
        handlers = ThreadHandlers(self, handler) if self.blocks else TaskHandlers(self, handler)
        try:
            ended = driver.start(c.parallel_consumer_start_batches, handle, names, len(names), *(limits or (1, 0)))
            self._ended = ended
            try:
                await handlers.dispatch(driver, ended, _library.number(c.parallel_consumer_ready_descriptor, handle))
            except GeneratorExit:
                raise  # nothing can wait any more, so abandon() does the rest
            except BaseException:
                await self._stop_after_interruption(driver, handle, ended, handlers)
                raise
            handlers.close()
            await handlers.join()
        finally:
            self.request_stop(0)
            handlers.close()
            if self._ended and self._ended.is_done():
                await self._close(0)  # does not suspend
        if (failure := _failure_of(handle, ended, handlers)) is not None:
            raise failure

    async def _stop_after_interruption(self, driver: Driver, handle: Handle, ended: Call, handlers: Handlers) -> None:
        """Threads get drain_timeout, and tasks are cancelled. Another interruption ends the wait."""
        if driver.is_inherited():
            return
        self.request_stop()
        handlers.close()
        await driver.until(ended.is_done)
        if not self.blocks:
            await handlers.join()
        if (failure := _failure_of(handle, ended, handlers)) is not None:
            log.error("the parallel consumer failed while it was stopping", exc_info=failure)


def _failure_of(handle: Handle, ended: Call, handlers: Handlers) -> BaseException | None:
    if handlers.fatal is not None:
        return handlers.fatal
    error = ended.outcome()[1]
    if isinstance(error, errors.RecordProcessingError):
        (row,) = _library.rows(c.parallel_consumer_failed_record, handle)
        error.topic_partition = TopicPartition(*row[:2])
        error.offset = row[2]
        error.__cause__ = handlers.cause
    return error


class ParallelBase(Client[ParallelBackend]):
    _blocks: ClassVar[bool]

    def __init__(
        self,
        config: Config,
        *,
        ordering: Literal["key", "partition", "none"] = "key",
        concurrency: int = 16,
        attempts: int = 5,
        backoff: float = 0.1,
        max_backoff: float = 30,
        outage_pause: float = 300,
        retry_topics: Iterable[float] = (),
        dead_letter_topic: str | None = None,
        spring_headers: bool = False,
        delay: float = 0,
        topic_delays: Mapping[str, float] | None = None,
        max_buffered_bytes: int = 64 << 20,
        max_uncommitted_records: int = 100_000,
        drain_timeout: float = 10,
        session_timeout: float = 45,
        key_deserializer: AnyDeserializer[Any] = None,
        value_deserializer: AnyDeserializer[Any] = None,
        oauth_bearer_token_callback: TokenCallback | None = None,
    ) -> None:
        """Creates a consumer without waiting for a broker. Raises ConfigError for an invalid setting or combination."""
        if _arguments.instance("ordering", ordering, str) not in _ORDERINGS:
            raise ValueError('ordering must be "key", "partition" or "none"')
        retries = _delays("retry_topics", retry_topics)
        delays = dict(_arguments.pairs("topic_delays", {} if topic_delays is None else topic_delays))
        options = c.ParallelOptions(
            ordering=_ORDERINGS[ordering],
            concurrency=_arguments.integer("concurrency", concurrency, least=1),
            attempts=_arguments.integer("attempts", attempts, least=1),
            backoff_ms=_millis("backoff", backoff),
            max_backoff_ms=_millis("max_backoff", max_backoff),
            outage_pause_ms=_millis("outage_pause", outage_pause),
            retry_topics_ms=retries,
            retry_topic_count=len(retries),
            spring_headers=_arguments.instance("spring_headers", spring_headers, bool),
            delay_ms=_millis("delay", delay),
            delayed_topics=_arguments.texts("topic_delays", delays),
            topic_delays_ms=_delays("topic_delays", delays.values()),
            delayed_topic_count=len(delays),
            max_buffered_bytes=_arguments.integer("max_buffered_bytes", max_buffered_bytes, 64, 1),
            max_uncommitted_records=_arguments.integer("max_uncommitted_records", max_uncommitted_records, 64, 1),
            drain_timeout_ms=_millis("drain_timeout", drain_timeout),
            session_timeout_ms=_millis("session_timeout", session_timeout),
        )
        if dead_letter_topic == "":
            raise ValueError("dead_letter_topic must be the name of a topic, or None")
        if dead_letter_topic is not None:
            options.dead_letter_topic = _arguments.text("dead_letter_topic", dead_letter_topic)
        is_raw = key_deserializer is None and value_deserializer is None
        decoder = None if is_raw else Decoder(key_deserializer, value_deserializer)
        self._start(ParallelBackend(config, options, decoder, oauth_bearer_token_callback, self._blocks))

    def stop(self, timeout: float | None = None) -> None:
        """Makes run() end, and returns without waiting. Confluent's closeDontDrainFirst() is similar.

        No further handler starts. The running ones get `timeout` seconds, by default drain_timeout, and are then
        abandoned. A second call can shorten that. Any thread, handler or signal handler may call it, also before or
        after run(). Raises ValueError for a negative timeout.
        """
        self._backend.request_stop(timeout)

    def pause(self) -> None:
        """Starts no further handler until resume(), like pauseIfRunning() of Confluent's Parallel Consumer.

        The running ones go on, and the consumer commits and stays in its group. Any thread or handler may call it,
        also before or after run(). Raises IllegalStateError in a forked child.
        """
        self._backend.set_paused(True)

    def resume(self) -> None:
        """Undoes pause(), like Confluent's resumeIfPaused(). Raises IllegalStateError in a forked child."""
        self._backend.set_paused(False)

    def metrics(self) -> list[Metric]:
        """Returns the group "parallel-consumer-metrics", then the consumer's and producer's, like Java's metrics().

        After run(), returns the final values. Any thread may call it. Raises IllegalStateError in a forked child.
        """
        return super().metrics() or list(self._backend.last_metrics)

    def __del__(self) -> None:
        if backend := getattr(self, "_backend", None):
            backend.abandon()  # without a warning, because there is no close() to forget


class ParallelConsumer(ParallelBase):
    """A group member that handles many records at once on threads, like Confluent's Parallel Consumer for Java.

    Delivery is at least once. `config` needs group.id, and its producer keys apply to retries and dead letters.
    Times are in seconds.

    ordering: which records run one after another. With "key", those without a key are unordered.
    concurrency: the maximum number of running handlers.
    attempts, backoff, max_backoff: the attempts in memory, including the first. The pause doubles with each failure.
    outage_pause: how long all records may fail before one is given up. 0 makes every failure count.
    retry_topics: the delay before each further attempt, for which the record waits in a topic. Needs ordering="none".
    dead_letter_topic: receives the records that fail their last attempt, are rejected or cannot be deserialized.
    spring_headers: also adds Spring Kafka's kafka_dlt-* headers to dead letters.
    delay, topic_delays: holds each record until its timestamp plus this time.
    max_buffered_bytes: the memory for unfinished records.
    max_uncommitted_records: how far a partition is read past its committed offset. A crash repeats at most that many.
    drain_timeout: how long a stop or a rebalance waits for running handlers.
    session_timeout: with group.protocol=consumer, the group's session timeout, which the broker does not report.
    key_deserializer, value_deserializer: run before each attempt, on the handler's thread.
    """

    _blocks = True

    def run(self, topics: Iterable[str], handler: Callable[[ConsumerRecord[Any, Any]], object]) -> None:
        """Calls handler(record) for each record until stop(), like subscribe() and poll() of Confluent's consumer.

        The handler returns to finish the record, raises an exception to have it retried, or raises Reject. Each call
        starts without any context variables. At the end, run() commits and leaves the group, waits for all
        handlers, and closes the consumer. Ctrl-C works like stop(), but does not wait for abandoned handlers.

        Raises RecordProcessingError if a failed record has nowhere to go, and TypeError if the handler returns an
        awaitable, a future or a generator. RegistryAccessError, SchemaMismatchError and a handler's SystemExit also end
        the run, as do the errors of Consumer.poll() and Admin.create_topics(). A second call raises IllegalStateError.
        """
        run(self._backend.run(topics, handler))

    def run_batches(
        self,
        topics: Iterable[str],
        handler: Callable[[list[ConsumerRecord[Any, Any]]], object],
        *,
        max_records: int = 1000,
        max_wait: float = 0.1,
    ) -> None:
        """Like run(), but calls handler(records) with a list, like the batchSize of Confluent's Parallel Consumer.

        A batch ends at `max_records`, or when its oldest record has waited `max_wait` seconds. It may have many records
        of one key, in order. Batches that run at the same time share no key, unless the ordering is "none".

        A failed batch is retried, and then halved until its bad records are found. Only those become dead letters.
        Raises RecordProcessingError and the other errors of run().
        """
        run(self._backend.run_batches(topics, handler, max_records, max_wait))
