"""The producer's operations, like those of Java's KafkaProducer, for the blocking client and for klamm.aio.

They run on the application's threads or tasks, and make only calls of the C library that never block. `blocks` is true
for the blocking client. Most sends go straight to the C extension; one comes here if it has a serializer or a
partitioner, or if it has to wait. It is then a `waiter`, until it is `admitted`: accepted by the library.
A `block` is the body of `with producer.transaction()`.

The `mailbox` holds the delivery reports. Java runs callbacks on its I/O thread, but here they run when the application
next sends or waits. A callback is `due` while its report is in the mailbox. It may itself send, flush or close.

Invariants:
- In klamm.aio, the records of a topic are admitted in the order of their send() calls. Each topic in `waiting` has one
  task that admits them, so a missing topic holds up no other.
- A record whose transaction ends while it waits fails, instead of joining the next one.
- A transaction cannot commit after one of its sends has timed out waiting for metadata or buffer space.
- A wakeup, Ctrl-C or a cancellation ends the wait for a transaction call, such as a commit, but not the call. The next
  such call first waits for it. begin_transaction() does not wait.
"""

import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
import copy
import dataclasses
import math
import operator
import sys
from collections.abc import Awaitable, Callable
from typing import Any, TypeAlias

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
from ._types import Config, Headers, Offsets, Partitioner, TokenCallback, TopicPartition
from ._types import Data  # noqa: F401 (flake8 does not read the defaults of type parameters)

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
        # Only a queued send of klamm.aio has this future. Cancelling the task that awaits send() cancels it.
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
        # The application's partitioner replaces the library's, so such a setting would be ignored silently.
        if partitioner is not None and (keys := _PARTITIONER_KEYS & dict(_arguments.pairs("config", config)).keys()):
            raise errors.ConfigError(f"the setting {min(keys)} has no effect with partitioner=: remove one of them")

        self.waiting: dict[str, collections.deque[_Waiter]] = {}  # the sends of tasks, in order for each topic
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
        # The C extension cannot run serializers or a partitioner. Without a mailbox, it passes each send to Python.
        self.direct_mailbox = self.mailbox if encoder is None and partitioner is None else None
        self._max_block = self.seconds_of("max.block.ms", self._default_max_block())

    def _default_max_block(self) -> float:
        """Follows the library, where librdkafka's message timeout is the default of max.block.ms."""
        # Java's own key takes precedence over librdkafka's. With transactions, max.block.ms also limits commits and
        # aborts, which a short message timeout must not cut off.
        applies = "delivery.timeout.ms" not in self.config and not self.config.get("transactional.id")
        for key in _MESSAGE_TIMEOUT_KEYS:
            if applies and self.config.get(key):
                return (int(self.config[key]) or 2**31 - 1) / 1000  # for librdkafka, 0 means no limit
        return 60

    def options(self) -> tuple[object, ...]:
        return (c.ProducerOptions(on_delivery=_native.on_delivery, user=id(self.driver.mailbox)),)

    def successor(self) -> "ProducerBackend":
        """Returns this process's replacement for an inherited producer."""
        # A second producer with the same id would fence the parent's.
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
        waiter = _Waiter(record, sender, deadline, self.mailbox.transaction, self._encoder)
        # If the library has just refused the record, wait before the next attempt. If earlier sends to the topic are
        # waiting, this one must not overtake them.
        may_send = self._serialize(waiter) and not was_refused and topic not in self.waiting
        return None if may_send and self._try_send(waiter) else waiter

    def _serialize(self, waiter: _Waiter) -> bool:
        # The last attempt needed a schema. Try again only once its lookup has ended, and raise the lookup's error.
        if waiter.lookup:
            if not waiter.lookup.done():
                return False
            waiter.lookup.result()

        # The encoder is cleared after it has succeeded, so that a record that waits again is not serialized twice.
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
        # record[4] is the partition. It is set if send() has named one, or if an earlier attempt has chosen it.
        if self._partitioner is not None and waiter.record[4] is None:
            topic, value, key, headers, _, *others = waiter.record
            # There is no count until the topic's metadata has arrived.
            if not (count := self._partition_count(topic)):
                return False
            waiter.record = topic, value, key, headers, _choose(self._partitioner, topic, key, count), *others

        # If its transaction has ended while the record waited, it would become part of the next one. try_send() makes
        # the same check after it has run the due callbacks.
        if waiter.transaction != self.mailbox.transaction:
            raise errors.TransactionAbortedError("the transaction ended while the record waited")
        # This returns False if the record would have to wait for metadata or buffer space.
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
        # A callback that close() runs may send to a missing topic. Its wait must not outlast the timeout of close().
        if monotonic() >= self._close_deadline:
            raise self.closed_error()
        if monotonic() >= deadline:
            raise errors.KafkaTimeoutError(f"{problem} within max.block.ms")

        deadline = min(deadline, self._close_deadline)
        writable = driver.start(c.producer_when_writable, self.handle)
        # `writable` is done when another attempt may succeed. The default of is_cancelled, bool(), is always False.
        await driver.until(lambda: writable.is_done() or is_cancelled(), deadline - monotonic())
        # After max.block.ms, the library's result is an error that names the cause. Without a result, the caller's next
        # attempt notices the deadline or the cancellation.
        if writable.is_done():
            await driver.result(writable)

    async def wait_and_send(self, waiter: _Waiter) -> None:
        # A thread needs no queue: it cannot start its next send while this one waits.
        if self.blocks:
            await self._admit(waiter)
            return
        # close() waits only for the sends that began before it.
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
            # The admitting task may be waiting for this record, which would hold up the later ones for max.block.ms.
            driver.wake_soon()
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
        """Runs when a topic's admitting task has ended. If it ended normally, it has removed its queue."""
        # A shutdown may cancel all tasks, including that one. Their cleanup code may then send, and needs a new task.
        if task.cancelled() and not all(waiter.is_cancelled() for waiter in self.waiting[topic]):
            self._start_admitting(topic)
        # Otherwise no task serves the queue any more, so its sends and all later ones to the topic would hang. The task
        # fails only with an exception that _admit_all() does not catch, such as KeyboardInterrupt.
        elif task.cancelled() or task.exception():
            for waiter in self.waiting.pop(topic):
                assert waiter.accepted
                waiter.accepted.cancel()

    async def _admit(self, waiter: _Waiter) -> None:
        # One task admits the records of many. Serializers and the partitioner must see the context variables of the
        # task that called send().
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
        # A close does not end the lookup, so stop waiting for it. _admit() then raises ClosedError.
        await self.driver.until(lambda: lookup.done() or waiter.is_cancelled() or self.is_closed, left)

    async def _await_room(self, waiter: _Waiter) -> None:
        problem = f"no metadata or buffer space for topic {waiter.record[0]!r}"
        try:
            await self._await_writable(waiter.deadline, problem, waiter.is_cancelled)
        except errors.KafkaError as error:
            # As in Java, the transaction must not commit without this record. The library never had it, so remember the
            # failure here. But a record of an earlier transaction must not make the current one fail.
            if self._in_transaction and waiter.transaction == self.mailbox.transaction:
                error.abortable, error.retriable = not error.fatal, False
                self._failed_send = copy.copy(error)
            raise

    async def _await_sends(self, timeout: float | None) -> float | None:
        """Waits for the sends that other tasks have started. Returns what is left of the timeout."""
        deadline = monotonic() + _arguments.seconds("timeout", timeout)
        # An abandoned asyncio producer is closed as a blocking one. Its tasks no longer run, so it cannot wait for
        # them.
        if self.waiting and not self.blocks:
            # The test of `accepted` is only for the type checker: every queued waiter has one.
            sends = [waiter.accepted for waiters in self.waiting.values() for waiter in waiters if waiter.accepted]
            await _clock.wait(sends, deadline - monotonic())
        return None if timeout is None else max(deadline - monotonic(), 0)

    def _check_may_wait(self) -> None:
        """Refuses a wait in a callback during close()."""
        # The wait would run further callbacks, which may send and wait again, so close() would never end.
        if self.is_closing and self.mailbox.is_in_callback():
            raise self.closed_error()

    async def send_and_wait(self, *record: Any) -> RecordMetadata:
        driver = self.driver
        self._check_may_wait()
        results: list[tuple[RecordMetadata, Any]] = []  # the mailbox appends the metadata and the failure
        sender = self.mailbox.current_sender()
        is_waiting = True

        def on_result() -> None:
            # The caller has left, as after Ctrl-C, and will not see a failure. Leave it to flush(), or the record would
            # be lost silently. pop() keeps a second call from counting it again.
            if not is_waiting and results and (failure := results.pop()[1]):
                driver.reports.on_failed_records(sender, 1, errors._exception(*failure))
            driver.wake_soon()

        try:
            if waiter := self.start_send(sender, (*record, (results, on_result))):
                await self.wait_and_send(waiter)

            # In a callback, until() dispatches no reports, so this one would never arrive. In gevent's hub, no other
            # greenlet can run and finish its dispatch. Both cases wait briefly and call run_callbacks(), which
            # dispatches in a callback, and raises in the hub if it would have to wait.
            while not results:
                await driver.until(lambda: results, 0.002 if self.mailbox.is_in_callback() or is_in_hub() else math.inf)
                if not results:
                    driver.run_callbacks()
            metadata, failure = results[0]
            error = failure and errors._exception(*failure)
        except BaseException:
            is_waiting = False
            on_result()  # the result may have arrived already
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

        # The library's flush knows nothing of the sends that still wait here. It would succeed without them.
        left = await self._await_sends(timeout)
        # If time is left, any send that is still queued began after this call, or was cancelled.
        if left == 0 and self.waiting:
            raise errors.KafkaTimeoutError("flush() timed out while records waited for metadata or buffer space")

        # Java would have run the due callbacks already, so the flush must cover the records that they send. If one of
        # them closes the producer, nothing is left to flush. klamm.aio has no callbacks.
        if self.blocks:
            self.mailbox.dispatch(False)
        # In klamm.aio, only another task can have closed the producer. flush() then raises ClosedError.
        if not (self.blocks and self.is_closed):
            await driver.result(driver.start(c.producer_flush_async, self.handle, _arguments.millis("timeout", left)))

        driver.run_callbacks(deadline)
        if check:
            await self.raise_failures()

    async def close(self, timeout: float | None = None) -> None:
        # A callback may have closed the producer and then raised SystemExit. The callbacks after it have not run yet.
        if self.is_closed:
            self.mailbox.dispatch(False)
        await super().close(timeout)

    def abandon(self, timeout: float = EXIT_TIMEOUT, at_exit: bool = False) -> None:
        # A shorter wait than delivery.timeout.ms would lose records in a failover. But Ctrl-C must end the program.
        super().abandon(timeout if at_exit and _ends_by_interrupt() else math.inf, at_exit)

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
        # Only the blocking client has callbacks. With no time left, their records could not be delivered. An open
        # transaction needs the time for its abort, which would drop those records anyway.
        if self.blocks and left != 0 and not self._in_transaction:
            left = self._run_callbacks_before_close(left)
        if self._in_transaction:
            self._in_transaction = False
            log.warning("closing the producer aborts its open transaction")

        # During an outage this can take until delivery.timeout.ms. Say why, or the program would seem to hang.
        closed = driver.start(c.producer_close_async, self.handle, _arguments.millis("timeout", left))
        await driver.until(closed.is_done, 3)
        if not closed.is_done():
            log.warning(
                "the producer is closing, and still waits for the brokers to acknowledge its records; "
                "that can take until delivery.timeout.ms"
            )
        await driver.result(closed)

    # ---- transactions

    async def _transact(self, name: str, *arguments: object, timeout: float = math.inf) -> None:
        """An interrupted call continues in the background. Repeating it gets its result; other calls wait for it."""
        driver, running = self.driver, self._running
        if running:
            await self._await_call(*running, timeout)
        # Start a call, unless this one repeats the interrupted call. One with arguments is never a repetition, because
        # its offsets may differ.
        if not running or running[0] != name or arguments:
            running = name, driver.start(getattr(c, f"producer_{name}_async"), self.handle, *arguments)
            self._running = running
            await self._await_call(*running, timeout)

        # Forget the call only now, so that it can still be repeated if a callback is interrupted.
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
        # A send that began outside a transaction must not join this one. The count comes first, because the library's
        # call lets other threads run.
        if not self._in_transaction:
            self.mailbox.transaction += 1
        c.producer_begin_transaction(self.handle)
        self._running = None
        self._ending = None
        self._failed_send = None
        self._sent_offsets = []
        self._in_transaction = True

    def begin_block(self) -> None:
        # Ctrl-C may come just after the library has begun the transaction. The next block must then abort it, or no
        # block could ever begin. But if an earlier transaction is open or still ending, the library refuses to begin,
        # and that one must not be marked for an abort.
        if not self._in_transaction and not self._ending:
            self._ending = "abort_transaction"
        self.begin_transaction()

    async def send_offsets_to_transaction(self, offsets: Offsets, group: ConsumerGroupMetadata) -> None:
        """Adds a group's offsets to the transaction, like Java's sendOffsetsToTransaction().

        The arguments are usually consumer.positions() and consumer.group_metadata().
        Raises CommitFailedError if the group has rebalanced, or if the consumer's close() or unsubscribe() has moved
        those positions back over unfinished records. Also raises the errors of commit_transaction().
        """
        checked = _arguments.offsets("offsets", offsets)
        link = _arguments.instance("group", group, ConsumerGroupMetadata)._link

        # The consumer's close() or unsubscribe() has moved its positions back, and the application has read them since.
        # Committing them with the output of the unfinished records would process those twice. Outside a transaction,
        # the library raises its own error.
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
        # The sends that still wait belong to this transaction, and so do those of the due callbacks. A repeated commit
        # has no open transaction: it only completes the first one.
        await self._await_sends(None)
        # Only the blocking client has callbacks.
        if self.blocks and self._in_transaction:
            self.driver.run_callbacks()
        # The library does not know of that failure, and would commit the rest of the transaction.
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
        # The first attempt increases mailbox.transaction, which makes the sends that still wait fail. A repeated call
        # changes nothing here. _ending stays set until the library has succeeded, so that the next block can repeat a
        # call that was interrupted or has timed out.
        was_open = self._in_transaction
        if was_open:
            self.mailbox.transaction += 1
            self._ending, self._in_transaction = name, False

        try:
            await self._transact(name, timeout=timeout)
        except errors.KafkaError as error:
            # After an abortable error, repeating the commit cannot succeed.
            if error.abortable:
                self._ending = "abort_transaction"
            # The library has refused the call, so the transaction is still open. If _ending stayed set, the next block
            # would commit it although the application has seen it fail. ClosedError, a subclass, is not a refusal. The
            # library also refuses a call without an open transaction, and that must not open one.
            elif was_open and type(error) is errors.IllegalStateError:
                self._ending, self._in_transaction = None, True
            raise

        # The application has given up the records of an aborted transaction, so flush() must not raise their failures.
        # After a commit, the consumers learn which records are finished, so that their close() does not go back over
        # them.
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
            # First fetch the result of the call that went on in the background. It may have timed out long ago, which
            # must not fail the new block without another attempt.
            if self._ending and self._running:
                with contextlib.suppress(errors.KafkaTimeoutError):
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
        # close() aborts by itself, and in a forked child the transaction is the parent's. A commit that was interrupted
        # or has timed out may still succeed, so it is left to the next block.
        if self.is_closing or self.is_inherited() or not (self._in_transaction or self._ending == "abort_transaction"):
            return
        try:
            # After a wakeup, Ctrl-C or a cancellation, the program wants to end, and must not wait long for a broker.
            is_stopping = isinstance(error, errors.WakeupError) or not isinstance(error, Exception)
            await self._end_transaction("abort_transaction", EXIT_TIMEOUT if is_stopping else math.inf)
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
        # A plain `with` cannot await, and the operations of klamm.aio have to.
        if not self._producer.blocks:
            raise TypeError("the transaction() of klamm.aio needs `async with`")
        run(self.__aenter__())

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        run(self.__aexit__(kind, error, traceback))


def _ends_by_interrupt() -> bool:
    """Says whether Ctrl-C ends the process. A worker of multiprocessing is still handling it when it exits."""
    return isinstance(sys.exception() or getattr(sys, "last_value", None), KeyboardInterrupt)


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


class ProducerBase[KeyIn, ValueIn](Client[ProducerBackend]):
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
        # A forked child has no I/O thread, and shares its sockets with the parent. It gets a producer of its own.
        if backend.is_inherited():
            self._start(backend.successor())
        return self._backend

    begin_transaction = plain(ProducerBackend.begin_transaction)
    transaction = plain(ProducerBackend.transaction)


class Producer[KeyIn = Data, ValueIn = Data](
    _native.Sender[errors.KafkaError, KeyIn, ValueIn], ProducerBase[KeyIn, ValueIn], BlockingClient[ProducerBackend]
):
    """Sends records, like Java's KafkaProducer. It is thread-safe.

    config: has the keys of Java's producer.
    key_serializer, value_serializer: a function that returns bytes or str, or a Serializer. It is not called for None.
    partitioner: returns the partition for (topic, key as bytes or None, number of partitions), unless send() names one.
    oauth_bearer_token_callback: returns tokens for OAUTHBEARER, on a separate thread.

    A delivery callback may send, unless it runs during a close or a commit: call flush() before those.
    In a forked child it reconnects, and leaves earlier records to the parent. A transactional one raises there.
    If it is left open, it is closed at exit or when it is garbage-collected. That waits for its records for up to
    delivery.timeout.ms, or 10 seconds if Ctrl-C ends the program. It happens before logging.shutdown(), so call
    atexit.register(handler.flush) if a logging handler buffers lines for Kafka.

    Raises ConfigError for invalid settings. Its methods raise ClosedError after close(). Those that wait raise
    WakeupError after wakeup().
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

    wakeup = plain(ProducerBackend.wakeup)
    partitions_for = blocking(ProducerBackend.partitions_for)
    poll = blocking(ProducerBackend.poll)
    flush = blocking(ProducerBackend.flush)
    init_transactions = blocking(ProducerBackend.init_transactions)
    send_offsets_to_transaction = blocking(ProducerBackend.send_offsets_to_transaction)
    commit_transaction = blocking(ProducerBackend.commit_transaction)
    abort_transaction = blocking(ProducerBackend.abort_transaction)
