"""The producer's operations."""
import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
import copy
import dataclasses
import math
import operator
from collections.abc import Awaitable, Callable
from typing import Any, Generic, TypeAlias

from . import _arguments, _clock, _library, _native, errors
from . import _c as c
from ._client import EXIT_TIMEOUT, BlockingClient, Client, Backend, blocking, plain
from ._clock import monotonic
from ._consumer import ConsumerGroupMetadata
from ._driver import Call, Condition, is_in_hub, log, run
from ._failures import Caller
from ._native import RecordMetadata
from ._reader import Positions, TransactionLink
from ._serialization import AnySerializer, Encoder, WouldBlock
from ._types import Config, Headers, KeyIn, Offsets, Partitioner, TokenCallback, TopicPartition, ValueIn

Outgoing: TypeAlias = tuple[Any, ...]  # the arguments of _native.try_send() after the mailbox and the sender
_GRACE = 0.1  # lets the library's timeout come first, because it knows the cause
_PARTITIONER_KEYS = {"partitioner", "topic.partitioner", "partitioner.class"}
_MESSAGE_TIMEOUT_KEYS = ("message.timeout.ms", "topic.message.timeout.ms", "topic.delivery.timeout.ms")
_REWOUND = (
    "the consumer's positions leave out unfinished records, whose output may be in the transaction: abort it, "
    "and commit before you call close() or unsubscribe()"
)


@dataclasses.dataclass(slots=True)
class _Waiter:
    """A record that may have to wait for a schema, metadata or buffer space."""

    record: Outgoing
    sender: Caller
    deadline: float
    transaction: int
    encoder: Encoder | None  # until the record is serialized
    lookup: concurrent.futures.Future[Any] | None = None  # what a serializer waits for
    accepted: asyncio.Future[None] | None = None
    context: contextvars.Context | None = None  # of its task

    def is_cancelled(self) -> bool:
        return self.accepted is not None and self.accepted.cancelled()


class ProducerBackend(Backend):
    kind = "producer"
    timeout_keys = ("max.block.ms", *_MESSAGE_TIMEOUT_KEYS)

    def __init__(
        self,
        config: Config,
        token_callback: TokenCallback | None,
        blocks: bool,
        encoder: Encoder | None,
        partitioner: Partitioner | None,
    ) -> None:
        self._encoder, self._partitioner = encoder, _arguments.function("partitioner", partitioner)
        if partitioner is not None and (keys := _PARTITIONER_KEYS & dict(_arguments.pairs("config", config)).keys()):
            raise errors.ConfigError(f"the setting {min(keys)} has no effect with partitioner=: remove one of them")
        self.waiting: dict[str, collections.deque[_Waiter]] = {}  # the sends of tasks, in order for each topic
        self._transaction = 0  # counts commits and aborts
        self._in_transaction = False
        self.in_block = False
        self._close_deadline = math.inf  # for the sends of callbacks that close() runs first
        self._failed_send: errors.KafkaError | None = None  # the library never had that part of the transaction
        self._sent_offsets: list[tuple[TransactionLink, Positions]] = []  # of the transaction
        self._ending: str | None = None  # the call that still has to end the last transaction
        self._running: tuple[str, Call] | None = None  # a transaction call whose caller has not seen the result
        self._successors: dict[int, ProducerBackend] = {}
        super().__init__(config, token_callback, blocks)
        self.mailbox = self.driver.mailbox
        self.reports.logs_failed_records = not self.config.get("transactional.id")  # the commit reports them
        failures = self.reports.failures
        self.mailbox.attach(self.handle.address, failures.current_sender, failures.has_real_threads)
        self.direct_mailbox = self.mailbox if encoder is None and partitioner is None else None
        self._max_block = self.seconds_of("max.block.ms", self._default_max_block())

    def _default_max_block(self) -> float:
        """Follows the library, where librdkafka's message timeout is the default of max.block.ms."""
        applies = "delivery.timeout.ms" not in self.config and not self.config.get("transactional.id")
        for key in _MESSAGE_TIMEOUT_KEYS:
            if applies and self.config.get(key):
                return (int(self.config[key]) or 2**31 - 1) / 1000
        return 60

    def options(self) -> tuple[object, ...]:
        return (c.ProducerOptions(on_delivery=_native.on_delivery, user=id(self.driver.mailbox)),)

    def successor(self) -> "ProducerBackend":
        """Returns this process's replacement for an inherited producer."""
        if "transactional.id" in self.config:
            raise errors.IllegalStateError(
                "cannot use a transactional producer in a forked child: create one with its own transactional.id there"
            )
        made = ProducerBackend(self.config, self.token_callback, self.blocks, self._encoder, self._partitioner)
        first = self._successors.setdefault(_native.fork_count(), made)
        if first is not made:  # another thread was faster
            made.abandon()
        return first

    # ---- sending

    def start_send(self, sender: Caller, record: Outgoing, was_refused: bool = False) -> _Waiter | None:
        """Queues a record, or returns the argument for wait_and_send()."""
        topic = _arguments.instance("topic", record[0], str)
        deadline = monotonic() + self._max_block + _GRACE
        waiter = _Waiter(record, sender, deadline, self._transaction, self._encoder)
        may_send = self._serialize(waiter) and not was_refused and topic not in self.waiting
        return None if may_send and self._try_send(waiter) else waiter

    def _serialize(self, waiter: _Waiter) -> bool:
        if waiter.lookup:
            if not waiter.lookup.done():
                return False
            waiter.lookup.result()
        if waiter.encoder:
            topic, value, key, headers, *others = waiter.record
            try:
                waiter.record = topic, *waiter.encoder(topic, value, key, headers), *others
            except WouldBlock as blocked:
                waiter.lookup = blocked.future
                return False
            waiter.encoder = None
            waiter.lookup = None
        return True

    def _try_send(self, waiter: _Waiter) -> bool:
        if self._partitioner is not None and waiter.record[4] is None:
            topic, value, key, headers, _, *others = waiter.record
            if not (count := self._partition_count(topic)):
                return False
            waiter.record = topic, value, key, headers, _choose(self._partitioner, topic, key, count), *others
        self.mailbox.dispatch(False)  # so that no callback runs between the check and the send
        if waiter.transaction != self._transaction:
            raise errors.TransactionAbortedError("the transaction ended while the record waited")
        return _native.try_send(self.mailbox, waiter.sender, *waiter.record)

    def _partition_count(self, topic: str) -> int | None:
        try:
            return _library.number(c.producer_try_partition_count, self.handle, _arguments.text("topic", topic))
        except errors.KafkaError as error:
            if error.code != c.WOULD_BLOCK:
                raise
            return None

    async def partitions_for(self, topic: str) -> list[TopicPartition]:
        """Returns a topic's partitions from the producer's metadata, like Java's partitionsFor().

        Raises KafkaTimeoutError if the topic does not appear within max.block.ms, and AuthorizationError.
        """
        deadline = monotonic() + self._max_block + _GRACE
        while not (count := self._partition_count(topic)):
            await self._await_writable(deadline, f"no metadata for topic {topic!r}")
        return [TopicPartition(topic, index) for index in range(count)]

    async def _await_writable(self, deadline: float, problem: str, is_cancelled: Condition = bool) -> None:
        driver = self.driver
        if monotonic() >= self._close_deadline:
            raise self.closed_error()
        if monotonic() >= deadline:
            raise errors.KafkaTimeoutError(f"{problem} within max.block.ms")
        deadline = min(deadline, self._close_deadline)
        writable = driver.start(c.producer_when_writable, self.handle)
        await driver.until(lambda: writable.is_done() or is_cancelled(), deadline - monotonic())
        if writable.is_done():
            await driver.result(writable)

    async def wait_and_send(self, waiter: _Waiter) -> None:
        if self.blocks:
            await self._admit(waiter)
            return
        if self.is_closing:
            raise self.closed_error()
        driver = self.driver
        waiter.accepted, waiter.context = driver.attach().create_future(), contextvars.copy_context()
        topic = waiter.record[0]
        if topic not in self.waiting:
            self.waiting[topic] = collections.deque()
            self._start_admitting(topic)
        self.waiting[topic].append(waiter)
        try:
            await waiter.accepted
        except asyncio.CancelledError:
            driver.wake_soon()  # for the sends that follow it
            raise

    def _start_admitting(self, topic: str) -> None:
        self.spawn(self._admit_all(topic)).add_done_callback(lambda task: self._dismiss(task, topic))

    async def _admit_all(self, topic: str) -> None:
        waiters = self.waiting[topic]
        while waiters:
            accepted = waiters[0].accepted
            assert accepted
            with contextlib.suppress(asyncio.InvalidStateError):  # the send was cancelled
                try:
                    await self._admit(waiters[0])
                    accepted.set_result(None)
                except Exception as error:
                    accepted.set_exception(error)
            waiters.popleft()
        del self.waiting[topic]

    def _dismiss(self, task: "asyncio.Task[None]", topic: str) -> None:
        if task.cancelled() and not all(waiter.is_cancelled() for waiter in self.waiting[topic]):
            self._start_admitting(topic)  # a shutdown has cancelled all tasks, and their cleanup sends
        elif task.cancelled() or task.exception():
            for waiter in self.waiting.pop(topic):
                assert waiter.accepted
                waiter.accepted.cancel()

    async def _admit(self, waiter: _Waiter) -> None:
        call: Callable[..., bool] = waiter.context.run if waiter.context else operator.call
        while not waiter.is_cancelled():
            self.check_usable()
            if not call(self._serialize, waiter):
                await self._await_lookup(waiter)
            elif not call(self._try_send, waiter):
                await self._await_room(waiter)
            else:
                return

    async def _await_lookup(self, waiter: _Waiter) -> None:
        topic, lookup, left = waiter.record[0], waiter.lookup, min(waiter.deadline, self._close_deadline) - monotonic()
        assert lookup
        if left <= 0:
            raise errors.KafkaTimeoutError(f"the serializer for topic {topic!r} was not ready within max.block.ms")
        self.driver.watch(lookup)
        await self.driver.until(lambda: lookup.done() or waiter.is_cancelled() or self.is_closed, left)

    async def _await_room(self, waiter: _Waiter) -> None:
        problem = f"no metadata or buffer space for topic {waiter.record[0]!r}"
        try:
            await self._await_writable(waiter.deadline, problem, waiter.is_cancelled)
        except errors.KafkaError as error:
            if self._in_transaction and waiter.transaction == self._transaction:  # as in Java, it must not commit
                error.abortable, error.retriable = not error.fatal, False
                self._failed_send = copy.copy(error)
            raise

    async def _await_sends(self, timeout: float | None) -> float | None:
        """Waits for the sends that other tasks have started. Returns what is left of the timeout."""
        deadline = monotonic() + _arguments.seconds("timeout", timeout)
        if self.waiting and not self.blocks:
            sends = [waiter.accepted for waiters in self.waiting.values() for waiter in waiters if waiter.accepted]
            await _clock.wait(sends, deadline - monotonic())
        return None if timeout is None else max(deadline - monotonic(), 0)

    def _check_may_wait(self) -> None:
        """A wait runs further callbacks, which may send and wait again, so close() would never end."""
        if self.is_closing and self.mailbox.is_in_callback():
            raise self.closed_error()

    async def send_and_wait(self, *record: Any) -> RecordMetadata:
        driver = self.driver
        self._check_may_wait()
        results: list[tuple[RecordMetadata, Any]] = []  # the mailbox appends the metadata and the failure
        sender = self.mailbox.current_sender()
        is_waiting = True

        def on_result() -> None:
            if not is_waiting and results and (failure := results.pop()[1]):
                driver.reports.on_failed_records(sender, 1, errors._exception(*failure))
            driver.wake_soon()

        try:
            if waiter := self.start_send(sender, (*record, (results, on_result))):
                await self.wait_and_send(waiter)
            while not results:
                await driver.until(lambda: results, 0.002 if self.mailbox.is_in_callback() or is_in_hub() else math.inf)
                if not results:  # the wait runs none during a callback; the hub raises if it would have to wait for one
                    driver.run_callbacks()
            metadata, failure = results[0]
            error = failure and errors._exception(*failure)
        except BaseException:
            is_waiting = False
            on_result()
            raise
        if error:
            raise error
        return metadata

    async def poll(self, timeout: float = 0) -> None:
        """Runs delivery callbacks and passes on log lines, for `timeout` seconds. Only an idle producer needs this.

        Java has no counterpart, because its callbacks run on the I/O thread. Raises ClosedError after close().
        """
        await self.driver.sleep(_arguments.seconds("timeout", timeout))

    async def flush(self, timeout: float | None = None, *, check: bool = True) -> None:
        """Sends all queued records now, and waits for their results.

        Then raises the KafkaError of a record that has failed, unless it had a callback, or you have awaited or read
        its future's result. The error's notes count the others. An exception of a callback is raised in the same way.
        With check=False it only waits, like Java's flush().

        A failure goes to the next caller. If another thread or task sent the record, that one's next flush() raises it
        once too. So on a shared producer, only a send's own result says whether its record was stored.

        Raises KafkaTimeoutError after `timeout` seconds, and the records stay queued. None has no limit.
        """
        driver = self.driver
        self._check_may_wait()
        _arguments.instance("check", check, bool)
        deadline = monotonic() + _arguments.seconds("timeout", timeout) + _GRACE
        left = await self._await_sends(timeout)
        if left == 0 and self.waiting:
            raise errors.KafkaTimeoutError("flush() timed out while records waited for metadata or buffer space")
        if self.blocks:
            self.mailbox.dispatch(False)  # the callbacks that are due may send, or close
        if not (self.blocks and self.is_closed):
            await driver.result(driver.start(c.producer_flush_async, self.handle, _arguments.millis("timeout", left)))
        driver.run_callbacks(deadline)
        if check:
            await self.raise_failures()

    async def close(self, timeout: float | None = None) -> None:
        if self.is_closed:
            self.mailbox.dispatch(False)  # a callback may have closed it, and then raised SystemExit
        await super().close(timeout)

    def _run_callbacks_before_close(self, timeout: float | None) -> float | None:
        """Lets the callbacks that are due send, as in Java, which runs them at once. Returns the remaining timeout."""
        driver, handle = self.check_usable()
        deadline = monotonic() + _arguments.seconds("timeout", timeout)
        self._close_deadline = min(self._close_deadline, deadline, monotonic() + self._max_block)
        with contextlib.suppress(errors.KafkaError):  # queued records must not linger while callbacks use up the time
            driver.start(c.producer_flush_async, handle, _arguments.millis("timeout", timeout))
        self.mailbox.dispatch(False)
        return None if timeout is None else max(deadline - monotonic(), 0)

    async def finish(self, timeout: float | None) -> None:
        driver = self.driver
        left = await self._await_sends(timeout)
        if self.blocks and left != 0 and not self._in_transaction:  # an abort needs the time, and drops what they send
            left = self._run_callbacks_before_close(left)
        if self._in_transaction:
            self._in_transaction = False
            log.warning("closing the producer aborts its open transaction")
        closed = driver.start(c.producer_close_async, self.handle, _arguments.millis("timeout", left))
        await driver.until(closed.is_done, 3)
        if not closed.is_done():
            log.warning("the producer is closing, and still waits for the brokers to acknowledge its records")
        await driver.result(closed)

    # ---- transactions

    async def _transact(self, name: str, *arguments: object, timeout: float = math.inf) -> None:
        """An interrupted call continues in the background. Repeating it gets its result; other calls wait for it."""
        driver, running = self.driver, self._running
        if running:
            await self._await_call(*running, timeout)
        if not running or running[0] != name or arguments:
            running = name, driver.start(getattr(c, f"producer_{name}_async"), self.handle, *arguments)
            self._running = running
            await self._await_call(*running, timeout)
        driver.run_callbacks()
        self._running = None
        await driver.result(running[1])

    async def _await_call(self, name: str, call: Call, timeout: float) -> None:
        await self.driver.until(call.is_done, timeout)
        if not call.is_done():
            raise errors.KafkaTimeoutError(f"{name}() continues in the background")

    async def init_transactions(self) -> None:
        """Fences earlier producers with this transactional.id, like Java's initTransactions(). Call it once.

        Raises KafkaTimeoutError after max.block.ms; then, or if it was interrupted, repeat the call.
        Raises IllegalStateError without transactional.id, and AuthorizationError.
        """
        await self._transact("init_transactions")

    def begin_transaction(self) -> None:
        """Starts a transaction, like Java's beginTransaction().

        Raises IllegalStateError before init_transactions(), or if the last transaction has not ended.
        """
        c.producer_begin_transaction(self.handle)
        self._running = None
        self._ending = None
        self._failed_send = None
        self._sent_offsets = []
        self._in_transaction = True

    def begin_block(self) -> None:
        if not self._in_transaction and not self._ending:
            self._ending = "abort_transaction"  # for the next block, if Ctrl-C comes just after the library has begun
        self.begin_transaction()

    async def send_offsets_to_transaction(self, offsets: Offsets, group: ConsumerGroupMetadata) -> None:
        """Adds a group's offsets to the transaction, like Java's sendOffsetsToTransaction().

        The arguments are usually consumer.positions() and consumer.group_metadata().
        Raises CommitFailedError if the group has rebalanced, or if the consumer's close() or unsubscribe() has moved
        those positions back over unfinished records. Also raises the errors of commit_transaction().
        """
        checked = _arguments.offsets("offsets", offsets)
        link = _arguments.instance("group", group, ConsumerGroupMetadata)._link
        if self._in_transaction and link.was_position_read:
            error = errors.CommitFailedError(_REWOUND)
            error.abortable = True
            self._failed_send = copy.copy(error)
            raise error
        await self._transact("send_offsets_to_transaction", _library.partition_list(checked), group._handle)
        self._sent_offsets.append((link, checked))

    async def commit_transaction(self) -> None:
        """Flushes and commits, like Java's commitTransaction().

        Raises KafkaTimeoutError after max.block.ms; then, or if it was interrupted, repeat the call.
        After an `abortable` error, call abort_transaction(). After a `fatal` one, such as ProducerFencedError, close.
        """
        await self._await_sends(None)
        if self.blocks and self._in_transaction:
            self.driver.run_callbacks()  # the records that they send belong to this transaction
        if self._in_transaction and self._failed_send:
            error = errors.TransactionAbortableError(f"a part of the transaction has failed: {self._failed_send}")
            error.abortable = True
            raise error from self._failed_send
        await self._end_transaction("commit_transaction")

    async def abort_transaction(self) -> None:
        """Aborts the transaction, like Java's abortTransaction(). flush() raises nothing for its records.

        Queued records fail with TransactionAbortedError.
        Raises KafkaTimeoutError after max.block.ms; then, or if it was interrupted, repeat the call.
        """
        await self._end_transaction("abort_transaction")

    async def _end_transaction(self, name: str, timeout: float = math.inf) -> None:
        was_open = self._in_transaction
        if was_open:
            self._transaction, self._ending, self._in_transaction = self._transaction + 1, name, False
        try:
            await self._transact(name, timeout=timeout)
        except errors.KafkaError as error:
            if error.abortable:
                self._ending = "abort_transaction"
            elif was_open and type(error) is errors.IllegalStateError:  # refused, so the transaction is still open
                self._ending, self._in_transaction = None, True
            raise
        self._ending = None
        if name == "abort_transaction":
            self.reports.failures.forget_records()
        else:
            for link, offsets in self._sent_offsets:
                link.committed = link.committed | offsets
        self._sent_offsets = []

    async def end_last_transaction(self) -> None:
        """Completes a commit or abort that was interrupted or has timed out. Its caller has had an exception."""
        try:
            if self._ending and self._running:
                with contextlib.suppress(errors.KafkaTimeoutError):  # that may have happened long ago
                    await self._end_transaction(self._ending)
            if self._ending:
                await self._end_transaction(self._ending)
        except errors.IllegalStateError:  # it has ended already, or else begin_transaction() says what is wrong
            pass
        except errors.KafkaError as error:
            if not error.abortable:
                error.add_note("that concerns the previous transaction; the new one has not begun")
                raise
            log.warning("aborting the previous transaction, whose commit has failed: %s", error)
            await self.abort_transaction()

    async def abort_after(self, error: BaseException) -> None:
        """Aborts the open or failed transaction. A failure to do so must not hide the exception."""
        if self.is_closing or self.is_inherited() or not (self._in_transaction or self._ending == "abort_transaction"):
            return
        try:
            await self._end_transaction("abort_transaction", math.inf if isinstance(error, Exception) else EXIT_TIMEOUT)
        except errors.KafkaError as failure:
            log.warning("aborting the transaction: %s", failure)

    def transaction(self) -> "Transaction":
        """Runs a `with` block between Java's beginTransaction() and commitTransaction(), and aborts on an exception.

        Raises ProducerFencedError and the other errors of commit_transaction(). If the commit is interrupted or times
        out, it may still succeed. The next block first waits for it, and aborts it if it has failed.
        """
        return Transaction(self, self.commit_transaction)


class Transaction:
    """The block of a transaction, for `with` or `async with`."""

    def __init__(self, producer: ProducerBackend, commit: Callable[[], Awaitable[None]]) -> None:
        self._producer, self._commit = producer, commit

    async def __aenter__(self) -> None:
        producer = self._producer
        if producer.in_block:  # this one must not end the other's transaction
            raise errors.IllegalStateError("another transaction() block is running: a producer has one at a time")
        try:
            producer.in_block = True
            await producer.end_last_transaction()
            producer.begin_block()
        except BaseException:
            producer.in_block = False
            raise

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        try:
            await (self._commit_or_abort() if error is None else self._producer.abort_after(error))
        finally:
            self._producer.in_block = False

    async def _commit_or_abort(self) -> None:
        try:
            await self._commit()
        except BaseException as error:
            await self._producer.abort_after(error)
            raise

    def __enter__(self) -> None:
        if not self._producer.blocks:
            raise TypeError("the transaction() of klamm.aio needs `async with`")
        run(self.__aenter__())

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        run(self.__aexit__(kind, error, traceback))


def _choose(partitioner: Partitioner, topic: str, key: object, count: int) -> int:
    if not isinstance(key, bytes | bytearray | memoryview | str | None):
        raise _arguments.wrong_type("key", "bytes, str or None", key)
    if isinstance(key, str):
        key = key.encode()
    data = None if key is None else bytes(key)
    chosen = _arguments.integer("the result of partitioner", partitioner(topic, data, count), 64, -(1 << 63))
    if not 0 <= chosen < count:
        raise errors.IllegalArgumentError(f"partitioner returned {chosen}, but topic {topic!r} has 0 to {count - 1}")
    return chosen


class ProducerBase(Client[ProducerBackend], Generic[KeyIn, ValueIn]):
    _mailbox: _native.Mailbox | None

    def __init__(
        self,
        config: Config,
        *,
        key_serializer: AnySerializer[KeyIn] = None,
        value_serializer: AnySerializer[ValueIn] = None,
        partitioner: Partitioner | None = None,
        oauth_bearer_token_callback: TokenCallback | None = None,
    ) -> None:
        takes_bytes = key_serializer is None and value_serializer is None
        encoder = None if takes_bytes else Encoder(key_serializer, value_serializer)
        self._start(
            ProducerBackend(config, oauth_bearer_token_callback, isinstance(self, BlockingClient), encoder, partitioner)
        )

    def _start(self, backend: ProducerBackend) -> None:
        self._mailbox = backend.direct_mailbox
        super()._start(backend)

    def _use(self) -> ProducerBackend:
        backend = self._backend
        if backend.is_inherited():
            self._start(backend.successor())
        return self._backend

    begin_transaction = plain(ProducerBackend.begin_transaction)
    transaction = plain(ProducerBackend.transaction)


class Producer(
    _native.Sender[errors.KafkaError, KeyIn, ValueIn], ProducerBase[KeyIn, ValueIn], BlockingClient[ProducerBackend]
):
    """Sends records, like Java's KafkaProducer. It is thread-safe.

    config: has the keys of Java's producer.
    key_serializer, value_serializer: a function that returns bytes or str, or a Serializer. It is not called for None.
    partitioner: returns the partition for (topic, key as bytes or None, number of partitions), unless send() names one.
    oauth_bearer_token_callback: returns tokens for OAUTHBEARER, on a separate thread.

    In a forked child it reconnects, and leaves earlier records to the parent.
    Raises ConfigError for invalid settings. Its methods raise ClosedError after close().
    """

    def _send(self, *record: Any) -> None:
        backend = self._use()
        if waiter := backend.start_send(backend.mailbox.current_sender(), record):
            run(backend.wait_and_send(waiter))

    def send_and_wait(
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
        return run(self._use().send_and_wait(topic, value, key, headers, partition, timestamp))

    def close(self, timeout: float | None = None) -> None:
        """Flushes, aborts an open transaction and closes, like Java's close().

        Records that are left after `timeout` seconds fail with ClosedError; None waits for all.
        Raises the KafkaError of a failed record as flush() does, after it has closed.
        """
        run(self._backend.close(timeout))

    partitions_for = blocking(ProducerBackend.partitions_for)
    poll = blocking(ProducerBackend.poll)
    flush = blocking(ProducerBackend.flush)
    init_transactions = blocking(ProducerBackend.init_transactions)
    send_offsets_to_transaction = blocking(ProducerBackend.send_offsets_to_transaction)
    commit_transaction = blocking(ProducerBackend.commit_transaction)
    abort_transaction = blocking(ProducerBackend.abort_transaction)
