"""The share consumer's operations."""

import contextlib
import enum
from collections.abc import Iterable, Iterator
from typing import Any

from . import _admin_structs as structs
from . import _arguments, _library, _native, errors
from . import _c as c
from ._arguments import millis, seconds
from ._client import EXIT_TIMEOUT, Backend, BlockingClient, blocking, plain, setting
from ._clock import monotonic
from ._consumer import Subscriber
from ._driver import Call, run
from ._library import Handle
from ._native import ConsumerRecord
from ._serialization import Decoder
from ._share_reader import AcknowledgementCallback, ShareReader
from ._types import Config, TokenCallback, TopicPartition

_MODE = "share.acknowledgement.mode"


class AcknowledgeType(enum.Enum):
    """What a share group does with a delivered record, like Java's AcknowledgeType."""

    ACCEPT = c.ACKNOWLEDGE_ACCEPT
    """The record is done."""
    RELEASE = c.ACKNOWLEDGE_RELEASE
    """Deliver it again, unless it has reached the group's delivery limit."""
    REJECT = c.ACKNOWLEDGE_REJECT
    """Never deliver it again. It goes to the group's dead-letter topic, if there is one."""
    RENEW = c.ACKNOWLEDGE_RENEW
    """Restart its lock, and return it from a later poll."""


class ShareBackend(Backend):
    kind = "share_consumer"

    def __init__(
        self, config: Config, token_callback: TokenCallback | None, blocks: bool, decoder: Decoder | None
    ) -> None:
        settings = dict(_arguments.pairs("config", config))
        mode = setting(_MODE, settings.get(_MODE, "implicit")).strip()
        if mode not in ("implicit", "explicit"):
            raise errors.ConfigError(f"{_MODE} must be implicit or explicit, not {mode!r}")
        super().__init__(settings | {_MODE: "explicit"}, token_callback, blocks)
        self.reader = ShareReader(self, decoder, is_explicit=mode == "explicit")

    @property
    def handle(self) -> Handle:
        handle = self.check_usable()[1]
        if self.reader.is_polled_elsewhere():
            raise errors.ConcurrentModificationError("another thread is polling the consumer; stop it with wakeup()")
        if self.reader.callbacks.is_running:
            raise errors.IllegalStateError("the acknowledgement callback cannot call its consumer")
        return handle

    def wakeup(self) -> None:
        """Makes the waiting poll or commit(), or else the next one, raise WakeupError, like Java's wakeup().

        Any thread or signal handler may call it. Never raises.
        """
        self.reader.is_interrupted = True
        with contextlib.suppress(errors.IllegalStateError):
            self.driver.wake()

    def subscribe(self, topics: Iterable[str]) -> None:
        """Replaces the subscription, like Java's subscribe(). The next poll joins the group.

        An empty list unsubscribes. Raises IllegalArgumentError for an empty name.
        """
        names = _arguments.texts("topics", topics)
        if not len(names):
            self.unsubscribe()
            return
        c.share_consumer_subscribe(self.handle, names, len(names))

    def unsubscribe(self) -> None:
        """Leaves the group without waiting, like Java's unsubscribe(). Accepts nothing.

        Sends the acknowledgements so far, and releases the records that an iterator has not reached.
        You can still acknowledge and commit the last records. Raises ClosedError after close().
        """
        self.reader.release_waiting(self.handle)
        c.share_consumer_commit_async(self.handle)  # other members would wait for the locks to expire
        c.share_consumer_unsubscribe(self.handle)

    def subscription(self) -> list[str]:
        """Returns the subscribed topics, sorted, like Java's subscription(). Raises ClosedError after close()."""
        topics = _library.create("topics", c.share_consumer_subscription, self.handle)
        return sorted(row.name for row in structs.rows(c.topics_at, topics))

    def acknowledge(self, record: ConsumerRecord[Any, Any], type: AcknowledgeType = AcknowledgeType.ACCEPT) -> None:
        """Sets the outcome of a record, like Java's acknowledge(). A later poll, commit or close() sends it.

        record: one from the last poll or step of an iterator, or the `record` of the error that it raised.

        Raises IllegalStateError in implicit mode, for any other record, or if the outcome was already sent.
        """
        _arguments.instance("record", record, ConsumerRecord)
        self.reader.acknowledge(record, _arguments.instance("type", type, AcknowledgeType).value)

    def acquisition_lock_timeout(self) -> float | None:
        """Returns the seconds for which the broker locks the last records, like Java's acquisitionLockTimeoutMs().

        Returns None before the first records. Raises ClosedError after close().
        """
        timeout = _library.number(c.share_consumer_acquisition_lock_timeout_ms, self.handle)
        return timeout / 1000 if timeout >= 0 else None

    def set_acknowledgement_commit_callback(self, callback: AcknowledgementCallback | None) -> None:
        """Sets the function that gets every acknowledgement's result, like Java's setAcknowledgementCommitCallback().

        A later poll, commit or close() calls callback(offsets, error), and raises its exceptions. `offsets` has a set
        for each partition. None removes the callback. Inside it, the consumer raises IllegalStateError.
        """
        callbacks = self.reader.callbacks
        native = None if _arguments.function("callback", callback) is None else _native.on_done
        c.share_consumer_set_acknowledgement_commit_callback(self.handle, native, id(callbacks.target))
        callbacks.function = callback

    async def commit(self, timeout: float | None = None) -> dict[TopicPartition, errors.KafkaError | None]:
        """Sends the acknowledgements and waits, like Java's commitSync(). Implicit mode accepts the reached records.

        timeout: in seconds. The default is default.api.timeout.ms.

        Returns None or the error for each partition that had acknowledgements to send, such as KafkaTimeoutError, or
        InvalidRecordStateError if a lock has expired. Those records may be delivered again.

        Raises WakeupError, after which the commit may still succeed, and the exceptions of the callback.
        """
        limit, driver, handle, reader = millis("timeout", timeout), self.driver, self.handle, self.reader
        if not self.blocks:
            driver.attach()  # a call from the wrong loop must have no effect
        reader.accept_reached(handle)
        results = Handle("results")
        call = Call(keep=results)
        arguments = handle, limit, results.out, driver.queue, call.done, call.user
        driver.begin(call, c.share_consumer_commit_with_retries, *arguments)
        driver.collect()
        if not call.is_done() or c.results_count(results):  # as in Java, an empty commit leaves a wakeup pending
            await driver.until(lambda: call.is_done() or (reader.is_interrupted and not self.is_closing))
            reader.raise_wakeup()
        if not results.address:
            await driver.result(call)
        if reader.callbacks.function and not self.is_closing:
            self._send()  # the library reports to the callback only inside a call
        return {
            structs.partition_of(item, c.results_offset): _native.exception_at(item.error) if item.error else None
            for item in structs.rows(c.results_at, results)
        }

    def commit_async(self) -> None:
        """Works like commit(), but only the callback gets the result, like Java's commitAsync(). Never waits.

        Raises ClosedError after close(), and the exceptions of the callback.
        """
        self.reader.accept_reached(self.handle)
        self._send()

    def _send(self) -> None:
        c.share_consumer_commit_async(self.handle)
        self.reader.callbacks.run()

    async def close(self, timeout: float | None = None) -> None:
        """Sends the acknowledgements, releases all other records and leaves the group, like Java's close().

        It accepts nothing by itself, so it is safe in `finally`. In implicit mode, call commit() first.

        timeout: in seconds, by default 30.

        Raises IllegalStateError inside the callback, and the callback's exceptions.
        """
        seconds("timeout", timeout)
        if not self.is_closed and not self.is_inherited() and self.handle:
            self.is_closing = True  # ends the iterators
        await super().close(timeout)

    def abandon(self, timeout: float = EXIT_TIMEOUT, at_exit: bool = False) -> None:
        if not self.reader.is_polled_elsewhere():  # by a daemon thread
            super().abandon(timeout, at_exit)

    async def finish(self, timeout: float | None) -> None:
        driver, handle = self.check_usable()
        deadline = monotonic() + seconds("timeout", timeout, 30)
        closed = driver.start(c.share_consumer_close_async, handle, millis("timeout", timeout))
        while not closed.is_done() and monotonic() < deadline:
            with self.closing_step(), contextlib.suppress(errors.ClosedError):
                _library.create("records", c.share_consumer_poll, handle, 0)
            await driver.until(closed.is_done, 0.05, self.reader.descriptor)  # in slices: a poll may take it over
        with self.closing_step():
            self.stop(handle)
        self.reader.callbacks.run()

    def stop(self, handle: Handle) -> None:
        super().stop(handle)
        self.reader.drop_records()


class ShareBase[K, V](Subscriber[ShareBackend, K, V]):
    _backend_type = ShareBackend

    subscribe = plain(ShareBackend.subscribe)
    unsubscribe = plain(ShareBackend.unsubscribe)
    subscription = plain(ShareBackend.subscription)
    acknowledge = plain(ShareBackend.acknowledge)
    acquisition_lock_timeout = plain(ShareBackend.acquisition_lock_timeout)
    set_acknowledgement_commit_callback = plain(ShareBackend.set_acknowledgement_commit_callback)
    commit_async = plain(ShareBackend.commit_async)


class ShareConsumer[K = bytes, V = bytes](ShareBase[K, V], BlockingClient[ShareBackend]):
    """Takes records from topics as from a work queue, like Java's KafkaShareConsumer.

    The broker locks each record for this member, by default for 30 seconds, and delivers it again unless it is
    acknowledged in that time. By default, asking for more or committing accepts the records that your loop has reached,
    and the next poll returns the others. Closing, or leaving the `with` block, accepts nothing. With
    share.acknowledgement.mode=explicit, call acknowledge() for each record before you ask for more.

    It has the arguments of Consumer. One thread at a time may use it, except for wakeup(), metrics() and health().

    Raises KafkaError without group.id, and ConfigError for invalid settings or those of consumer groups, such as
    auto.offset.reset. Its methods raise ClosedError after close(), IllegalStateError in a forked child, and
    ConcurrentModificationError on a second thread. Those that wait raise WakeupError after wakeup().
    """

    def __iter__(self) -> Iterator[ConsumerRecord[K, V]]:
        return self.records()

    def records(self, timeout: float | None = None) -> Iterator[ConsumerRecord[K, V]]:
        """Returns the records one by one, until none arrives for `timeout` seconds or the consumer is closed.

        Each step works like Java's poll() for one record. But the lock's duration and max.poll.interval.ms apply to all
        the records that poll() would have returned together, and a renewed record comes again only after those.

        Raises RecordDeserializationError and the other errors of poll(), after which the iterator can continue.
        """
        return _Records(self, timeout)

    def poll(self, timeout: float | None = None) -> list[ConsumerRecord[K, V]]:
        """Sends the acknowledgements of the previous records, and returns more, like Java's poll().

        Returns an empty list after `timeout` seconds; None has no limit. With share.acquire.mode=batch_optimized, the
        list may exceed max.poll.records to finish a batch. Without a mode, it exceeds that only with Kafka 4.1, or just
        after the assignment or a leader has changed.

        Raises RecordDeserializationError for a bad record, once those before it have been returned, and releases it.
        SchemaMismatchError also releases its record. After RegistryUnavailableError, the next poll tries the record
        again. Also raises AuthenticationError, AuthorizationError, the exceptions of the callback, and
        IllegalStateError without a subscription or for a missing acknowledgement. Raises a KafkaError named
        UNSUPPORTED_VERSION if the cluster has no share groups.
        """
        reader = self._backend.reader
        return reader.hand_out_list(run(reader.take(seconds("timeout", timeout))))

    wakeup = plain(ShareBackend.wakeup)
    commit = blocking(ShareBackend.commit)
    close = blocking(ShareBackend.close)


class IteratorBase:
    """The state of an iterator. A generator would end at its first exception."""

    def __init__(self, consumer: ShareBase[Any, Any], timeout: float | None) -> None:
        self.timeout = seconds("timeout", timeout)
        consumer._backend.check_usable()
        self._consumer = consumer  # the garbage collector would close it
        self.reader = consumer._backend.reader


class _Records(IteratorBase):
    def __iter__(self) -> "_Records":
        return self

    def __next__(self) -> ConsumerRecord[Any, Any]:
        reader = self.reader
        for record in reader.hand_out(reader.take_ready() or run(reader.take_one(self.timeout))):
            return record
        raise StopIteration
