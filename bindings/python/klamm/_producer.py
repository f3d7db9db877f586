"""The producer's operations."""
import asyncio
import collections
import contextlib
import dataclasses
import math
import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from typing import Any, TypeAlias

from . import _arguments, _library, _native, errors
from . import _c as c
from ._client import EXIT_TIMEOUT, BlockingClient, Client, Backend, blocking, plain
from ._consumer import GroupMetadata
from ._driver import Call, log, run
from ._native import RecordMetadata
from ._types import Config, Data, Headers, Offsets, TokenProvider

Outgoing: TypeAlias = tuple[Any, ...]  # the arguments of _native.try_send() after the mailbox
_GRACE = 0.1  # lets the library's timeout come first, because it knows the cause


@dataclasses.dataclass
class _Waiter:
    """A record that waits for metadata or buffer space."""

    record: Outgoing
    deadline: float
    transaction: int
    accepted: asyncio.Future[None] | None = None


class ProducerBackend(Backend):
    kind = "producer"
    timeout_keys = ("max.block.ms",)

    def __init__(self, config: Config, token_provider: TokenProvider | None, blocks: bool) -> None:
        self.waiting: dict[str, collections.deque[_Waiter]] = {}  # the sends of tasks, in order for each topic
        self._transaction = 0  # counts commits and aborts
        self._in_transaction = False
        self._running: tuple[str, Call] | None = None  # a transaction call whose caller has not seen the result
        self._successors: dict[int, ProducerBackend] = {}
        super().__init__(config, token_provider, blocks)
        self.mailbox = self.driver.mailbox
        self.mailbox.attach(self.handle.address)
        self._max_block = self.seconds_of("max.block.ms", 60)
        self._at_worker_exit: Any = None
        multiprocessing = sys.modules.get("multiprocessing.util")
        if multiprocessing and multiprocessing.process.parent_process():  # its workers end without atexit
            self._at_worker_exit = multiprocessing.Finalize(None, self._on_worker_exit, exitpriority=-1)

    def _on_worker_exit(self) -> None:
        if any(not thread.daemon and thread is not threading.current_thread() for thread in threading.enumerate()):
            getattr(threading, "_shutdown")()  # early Python versions wait for the threads only afterwards
        self.abandon(at_exit=True)

    def options(self) -> tuple[object, ...]:
        return (c.ProducerOptions(on_delivery=_native.on_delivery, user=id(self.driver.mailbox)),)

    def successor(self) -> "ProducerBackend":
        """Returns this process's replacement for an inherited producer."""
        if "transactional.id" in self.config:
            raise errors.IllegalStateError(
                "cannot use a transactional producer in a forked child: create one with its own transactional.id there"
            )
        made = ProducerBackend(self.config, self.token_provider, self.blocks)
        first = self._successors.setdefault(_native.fork_count(), made)
        if first is not made:  # another thread was faster
            made.abandon()
        return first

    async def wait_and_send(self, record: Outgoing) -> None:
        waiter = _Waiter(record, time.monotonic() + self._max_block + _GRACE, self._transaction)
        if self.blocks:
            return await self._admit(waiter)
        if self.is_closing:
            raise self.closed_error()
        waiter.accepted = self.driver.attach().create_future()
        if record[0] not in self.waiting:
            self.waiting[record[0]] = collections.deque()
            self.spawn(self._admit_all(record[0])).add_done_callback(lambda task: self._dismiss(task, record[0]))
        self.waiting[record[0]].append(waiter)
        await waiter.accepted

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
        if task.cancelled() or task.exception():
            for waiter in self.waiting.pop(topic):
                assert waiter.accepted
                waiter.accepted.cancel()

    async def _admit(self, waiter: _Waiter) -> None:
        while not (waiter.accepted and waiter.accepted.cancelled()):
            driver = self.driver
            driver.mailbox.dispatch(False)  # so that no callback runs between the check and the send
            if waiter.transaction != self._transaction:
                raise errors.TransactionAbortedError("the transaction ended while the record waited")
            if _native.try_send(self.mailbox, *waiter.record):
                return
            if time.monotonic() >= waiter.deadline:
                raise errors.KafkaTimeoutError(
                    f"no metadata or buffer space for topic {waiter.record[0]!r} within max.block.ms"
                )
            writable = driver.start(c.producer_when_writable, self.handle)
            await driver.until(writable.is_done, waiter.deadline - time.monotonic())
            if writable.is_done():
                await driver.result(writable)

    async def _await_sends(self, timeout: float | None) -> float | None:
        """Waits for the sends that other tasks have started. Returns what is left of the timeout."""
        deadline = time.monotonic() + _arguments.seconds("timeout", timeout)
        if self.waiting and not self.blocks:
            sends = [waiter.accepted for waiters in self.waiting.values() for waiter in waiters if waiter.accepted]
            await asyncio.wait(sends, timeout=timeout)
        return None if timeout is None else max(deadline - time.monotonic(), 0)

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
        """Sends a record and returns where it was stored, or raises its error. Waits for linger.ms and the broker."""
        driver = self.driver
        results: list[RecordMetadata | errors.KafkaError] = []
        is_waiting = True

        def report(metadata: RecordMetadata, error: errors.KafkaError | None) -> None:
            results.append(error or metadata)
            if error and not is_waiting:
                driver.reports.on_failed_records(1, error)
            driver.wake()

        try:
            await self.wait_and_send((topic, value, key, headers, partition, timestamp, report))
            while not results:
                await driver.until(lambda: results, 0.1)
                self.mailbox.dispatch(True)  # the wait does not, if a callback has called us
        except BaseException:
            is_waiting = False
            if results and isinstance(results[0], errors.KafkaError):
                driver.reports.on_failed_records(1, results[0])
            raise
        if isinstance(results[0], errors.KafkaError):
            raise results[0]
        return results[0]

    async def poll(self, timeout: float = 0) -> None:
        """Runs delivery callbacks and passes on log lines, for `timeout` seconds. Only an idle producer needs this."""
        await self.driver.sleep(_arguments.seconds("timeout", timeout))

    async def flush(self, timeout: float | None = None) -> None:
        """Sends all queued records now, and waits for their results. After `timeout` seconds, they stay queued.

        Raises the first error of the records that had no callback or future, and any exception of a callback.
        """
        driver = self.driver
        left = await self._await_sends(timeout)
        if left == 0 and self.waiting:
            raise errors.KafkaTimeoutError("flush() timed out while records waited for metadata or buffer space")
        await driver.result(driver.start(c.producer_flush_async, self.handle, _arguments.millis("timeout", left)))
        driver.run_callbacks()
        driver.reports.raise_failures()

    async def finish(self, timeout: float | None) -> None:
        driver = self.driver
        left = await self._await_sends(timeout)
        if self._in_transaction:
            self._in_transaction = False
            log.warning("closing the producer aborts its open transaction")
        closed = driver.start(c.producer_close_async, self.handle, _arguments.millis("timeout", left))
        await driver.until(closed.is_done, 3)
        if not closed.is_done():
            log.warning("the producer is closing, and still waits for the brokers to acknowledge its records")
        await driver.result(closed)

    def stop(self, handle: _library.Handle) -> None:
        super().stop(handle)
        if self._at_worker_exit:
            self._at_worker_exit.cancel()

    async def _transact(self, name: str, *arguments: object, timeout: float = math.inf) -> None:
        """An interrupted call continues in the background. Repeating it gets its result; other calls wait for it."""
        driver, running = self.driver, self._running
        if running:
            await self._await_call(*running, timeout)
        if not running or running[0] != name or arguments:
            running = self._running = name, driver.start(getattr(c, f"producer_{name}_async"), self.handle, *arguments)
            await self._await_call(*running, timeout)
        driver.run_callbacks()
        self._running = None
        await driver.result(running[1])

    async def _await_call(self, name: str, call: Call, timeout: float) -> None:
        await self.driver.until(call.is_done, timeout)
        if not call.is_done():
            raise errors.KafkaTimeoutError(f"{name}() continues in the background")

    async def init_transactions(self) -> None:
        """Fences earlier producers with this transactional.id, and aborts their open transaction. Call it once.

        Each transaction call waits up to max.block.ms. Repeat it if it was interrupted or its error is `retriable`.
        """
        await self._transact("init_transactions")

    def begin_transaction(self) -> None:
        """Starts a transaction."""
        c.producer_begin_transaction(self.handle)
        self._running, self._in_transaction = None, True

    async def send_offsets_to_transaction(self, offsets: Offsets, group: GroupMetadata) -> None:
        """Adds a group's offsets to the transaction, usually consumer.positions() and consumer.group_metadata()."""
        checked = _library.partition_list(_arguments.offsets("offsets", offsets))
        await self._transact(
            "send_offsets_to_transaction", checked, _arguments.instance("group", group, GroupMetadata)._handle
        )

    async def commit_transaction(self) -> None:
        """Flushes and commits. If the error is `abortable`, call abort_transaction()."""
        await self._await_sends(None)
        await self._end_transaction("commit_transaction")

    async def abort_transaction(self) -> None:
        """Aborts the transaction. Queued records fail with TransactionAbortedError."""
        await self._abort(math.inf)

    async def _abort(self, timeout: float) -> None:
        reports = self.driver.reports
        await self._end_transaction("abort_transaction", timeout)
        reports.failure, reports.failed = None, 0

    async def _end_transaction(self, name: str, timeout: float = math.inf) -> None:
        self._transaction += self._in_transaction
        self._in_transaction = False
        await self._transact(name, timeout=timeout)

    async def abort_after(self, error: BaseException) -> None:
        """Aborts the open or failed transaction. A failure to do so must not hide Ctrl-C or a cancellation."""
        if self.is_closing or self.is_inherited() or getattr(error, "fatal", False):
            return
        if not self._in_transaction and not getattr(error, "abortable", False):
            return
        if isinstance(error, Exception):
            return await self.abort_transaction()
        try:
            await self._abort(EXIT_TIMEOUT)
        except errors.KafkaError as failure:
            log.warning("aborting the transaction: %s", failure)

    @contextlib.asynccontextmanager
    async def transaction(self) -> AsyncIterator[None]:
        """Begins a transaction, and commits it after the block. Aborts it on an exception, which it passes on."""
        self.begin_transaction()
        try:
            yield
            await self.commit_transaction()
        except BaseException as error:
            await self.abort_after(error)
            raise


class ProducerBase(Client[ProducerBackend]):
    _mailbox: _native.Mailbox

    def _start(self, backend: ProducerBackend) -> None:
        self._mailbox = backend.mailbox
        super()._start(backend)

    def _use(self) -> ProducerBackend:
        backend = self._backend
        if backend.is_inherited():
            self._start(backend.successor())
        return self._backend

    begin_transaction = plain(ProducerBackend.begin_transaction)


class Producer(_native.Sender, ProducerBase, BlockingClient[ProducerBackend]):
    """Sends records. It is thread-safe. In a forked child it reconnects, and leaves earlier records to the parent.

    `config` has the keys of Java's producer. `token_provider` returns tokens for OAUTHBEARER, on a separate thread.
    """

    def __init__(self, config: Config, *, token_provider: TokenProvider | None = None) -> None:
        self._start(ProducerBackend(config, token_provider, blocks=True))

    def _wait_and_send(self, *record: Any) -> None:
        run(self._use().wait_and_send(record))

    @contextlib.contextmanager
    def transaction(self) -> Iterator[None]:
        """Begins a transaction, and commits it after the block. Aborts it on an exception, which it passes on."""
        self.begin_transaction()
        try:
            yield
            self.commit_transaction()
        except BaseException as error:
            run(self._backend.abort_after(error))
            raise

    def close(self, timeout: float | None = None) -> None:
        """Flushes, aborts an open transaction and closes. Records that are left after `timeout` seconds fail."""
        run(self._backend.close(timeout))

    send_and_wait = blocking(ProducerBackend.send_and_wait)
    poll = blocking(ProducerBackend.poll)
    flush = blocking(ProducerBackend.flush)
    init_transactions = blocking(ProducerBackend.init_transactions)
    send_offsets_to_transaction = blocking(ProducerBackend.send_offsets_to_transaction)
    commit_transaction = blocking(ProducerBackend.commit_transaction)
    abort_transaction = blocking(ProducerBackend.abort_transaction)
