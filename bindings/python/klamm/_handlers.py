"""Runs a ParallelConsumer's attempts on threads or in tasks. The C library decides which record runs when.

An attempt that ends without a verdict leaves its record unfinished. Every interruption takes that path.
"""

import abc
import asyncio
import concurrent.futures
import contextvars
import queue
import threading
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine, Generator
from types import CoroutineType, coroutine
from typing import Any, Protocol

from . import _c as c
from . import _arguments, _clock, errors
from ._driver import Call, Driver, log, run
from ._error_text import text_of_error
from ._library import Handle
from ._native import Attempt, ConsumerRecord, take_attempt
from ._serialization import Decoder, WouldBlock

CHECK_INTERVAL = 0.1
"""Seconds between the checks for attempts that were abandoned, or may no longer start."""
_ATTEMPTS_PER_TASK = 100  # bounds what handlers attach to their task, such as done callbacks
_UNFINISHED_WORK = (Awaitable, Generator, AsyncGenerator, concurrent.futures.Future)
_current: contextvars.ContextVar[Attempt] = contextvars.ContextVar("klamm.attempt")


class Reject(Exception):
    """Raise it in a ParallelConsumer's handler to skip the retries. Its text becomes the dead letter's reason.

    A batch is halved at once instead, until you reject a single record.
    Spring Kafka's counterpart is an exception that is not retryable.
    """


class Postpone(Exception):
    """Raise it in a ParallelConsumer's handler to repeat the attempt after so many seconds, like Spring Kafka's nack().

    That uses up no attempt, and has no limit. Meanwhile the record or batch holds back its keys.
    """

    def __init__(self, seconds: float) -> None:
        if seconds is None:
            raise _arguments.wrong_type("seconds", "a number", seconds)
        super().__init__(seconds)
        self._milliseconds = _arguments.millis("seconds", seconds)


def current_attempt() -> Attempt:
    """Returns the attempt of the calling handler, like the RecordContext of Confluent's Parallel Consumer.

    Raises IllegalStateError outside a ParallelConsumer's handler and the tasks that it has created.
    """
    if attempt := _current.get(None):
        return attempt
    raise errors.IllegalStateError("current_attempt() works only in a handler of a ParallelConsumer")


def _describe(error: BaseException) -> tuple[bytes, bytes]:
    """Returns the exception's type and the reason, for the record's error headers."""
    name = type(error).__qualname__
    try:
        text = text_of_error(error)
    except Exception:
        text = ""
    if not text or not isinstance(error, (Reject, errors.RecordDeserializationError)):
        text = f"{name}: {text}" if text else name
    return name.encode(errors="replace"), text.replace("\0", "\\0").encode(errors="replace")


def _least_blaming(error: BaseException) -> BaseException:
    """Returns the member of an exception group, such as a TaskGroup's, that blames the record least."""
    if not isinstance(error, ExceptionGroup):
        return error
    blameless = (errors.RegistryUnavailableError, Postpone)
    return min(
        map(_least_blaming, error.exceptions),
        key=lambda e: (not _ends_run(e), not isinstance(e, blameless), isinstance(e, Reject)),
    )


def _ends_run(error: BaseException) -> bool:
    if isinstance(error, RuntimeError) and getattr(threading, "_SHUTTING_DOWN", False):
        return b"shutdown" in _describe(error)[1]  # executors refuse work once the main thread ends, before atexit
    if isinstance(error, (errors.RegistryAccessError, errors.SchemaMismatchError)):
        return True  # otherwise good records would count as failed
    return not isinstance(error, (Exception, asyncio.CancelledError))


class AttemptSource(Protocol):
    """The part of a parallel consumer that its handlers use."""

    blocks: bool
    concurrency: int
    decoder: Decoder | None
    drain_timeout: float
    has_batches: bool
    is_stopping: bool

    @property
    def handle(self) -> Handle:
        """The klamm_parallel_consumer_t."""

    def is_inherited(self) -> bool:
        """Returns whether this process is a forked child of the consumer's."""

    def request_stop(self) -> None:
        """Makes the run end, without waiting."""


class Handlers(abc.ABC):
    """The calls of the handler in one run()."""

    def __init__(self, consumer: AttemptSource, handler: Callable[[Any], object]) -> None:
        self._consumer, self._handler = consumer, handler
        self._native = consumer.handle
        self.fatal: BaseException | None = None  # run() raises it
        self.cause: BaseException | None = None  # of the library's RecordProcessingError
        self._unclaimed: dict[Attempt, bool] = {}  # the thread or task that removes an attempt must end it

    def _take(self) -> Attempt | None:
        if attempt := take_attempt(self._native.address):
            self._unclaimed[attempt] = True
        return attempt

    def _start_ready(self) -> None:
        for _ in range(self._consumer.concurrency):  # eager tasks may finish at once, and must not starve the loop
            attempt = self._take()
            if not attempt:
                return
            self._start(attempt)

    def close(self) -> None:
        """Ends the threads or tasks as soon as possible. May be called again."""
        for attempt in self._unclaimed.copy():  # after Ctrl-C, one may never reach its thread
            if self._unclaimed.pop(attempt, False):
                attempt._end()

    @abc.abstractmethod
    async def join(self) -> None:
        """Waits for them, after close()."""

    @abc.abstractmethod
    async def dispatch(self, driver: Driver, ended: Call, ready: int) -> None:
        """Starts attempts whenever the descriptor `ready` is readable, until the run has ended."""

    @abc.abstractmethod
    def _start(self, attempt: Attempt) -> None:
        """Has _handle() called, without waiting for that."""

    @abc.abstractmethod
    async def _complete(self, result: object) -> object:
        """Finishes the call of the handler that has returned `result`."""

    @abc.abstractmethod
    async def _wait(self, future: concurrent.futures.Future[Any], attempt: Attempt) -> None:
        """Waits until the future is done, or the attempt may no longer start."""

    def _is_stopping(self) -> bool:
        return self._consumer.is_stopping

    async def _handle(self, attempt: Attempt) -> None:
        if not self._unclaimed.pop(attempt, False):
            return
        try:
            _current.set(attempt)
            decoder = self._consumer.decoder
            records = await self._deserialize(attempt, decoder) if decoder else attempt._records()
            if records is None or not attempt._may_start():
                return
            result = await self._complete(self._handler(records if self._consumer.has_batches else records[0]))
            if result is not None and isinstance(result, _UNFINISHED_WORK):
                raise _WrongHandlerKind(
                    f"the handler returned a {type(result).__name__} instead of finishing its work: "
                    + ("for coroutines, use klamm.aio.ParallelConsumer" if self._consumer.blocks else "await it")
                )
            attempt._end(c.VERDICT_SUCCEEDED)
        except BaseException as error:
            self._on_exception(attempt, _least_blaming(error))
        finally:
            attempt._end()

    async def _deserialize(self, attempt: Attempt, decoder: Decoder) -> list[ConsumerRecord[Any, Any]] | None:
        """Returns None if a record is bad, or the attempt may no longer start."""
        raws = attempt._records()
        records: list[ConsumerRecord[Any, Any]] = []
        try:
            while attempt._may_start():
                try:
                    for raw in raws[len(records) :]:
                        records.append(decoder(raw))
                    return records
                except WouldBlock as blocked:
                    await self._wait(blocked.future, attempt)
                    if blocked.future.done():
                        decoder.check(raws[len(records)], blocked)
        except errors.RecordDeserializationError as error:
            if not self._is_stopping():
                self._fail(attempt, c.VERDICT_REJECTED, error)
        except (errors.KafkaError, MemoryError) as error:  # the decoder passes on what does not blame the record
            if _ends_run(error):
                raise
            self._fail(attempt, c.VERDICT_POSTPONED, error)
        return None

    def _on_exception(self, attempt: Attempt, error: BaseException) -> None:
        is_cancelled = isinstance(error, asyncio.CancelledError)
        if _ends_run(error):
            self._abort(TypeError(*error.args) if isinstance(error, _WrongHandlerKind) else error)
        elif isinstance(error, Reject):
            self._fail(attempt, c.VERDICT_REJECTED, error)
        elif isinstance(error, Postpone):
            attempt._postpone(error._milliseconds)
        elif self._is_stopping():  # the shutdown may be the cause
            if not is_cancelled:
                log.warning(
                    "a handler failed during the stop, so its record stays unfinished: %s", _describe(error)[1].decode()
                )
        elif is_cancelled or isinstance(error, errors.RegistryUnavailableError):
            self._fail(attempt, c.VERDICT_POSTPONED, error)
        else:
            self._fail(attempt, c.VERDICT_FAILED, error)

    def _abort(self, error: BaseException) -> None:
        if self.fatal is None:
            self.fatal = error
        self._consumer.request_stop()

    def _fail(self, attempt: Attempt, verdict: int, error: BaseException) -> None:
        if attempt._end(verdict, *_describe(error)):
            self.cause = error
        log.debug("a record failed in attempt %d", attempt.number, exc_info=error)


class _WrongHandlerKind(BaseException):
    """Ends the run with a TypeError. A handler of the wrong kind would otherwise make every record a dead letter."""


class ThreadHandlers(Handlers):
    """Has a thread for each attempt that can be open. They are daemons, so that Ctrl-C can leave a stuck handler."""

    def __init__(self, consumer: AttemptSource, handler: Callable[[Any], object]) -> None:
        super().__init__(consumer, handler)
        self._attempts: queue.SimpleQueue[Attempt | None] = queue.SimpleQueue()
        self._threads: list[threading.Thread] = []

    def _start(self, attempt: Attempt) -> None:
        if len(self._threads) < self._consumer.concurrency:
            thread = threading.Thread(target=self._work, name=f"klamm-handler-{len(self._threads)}", daemon=True)
            thread.start()
            self._threads.append(thread)
        self._attempts.put(attempt)

    def close(self) -> None:
        super().close()
        self._attempts.put(None)

    async def join(self) -> None:
        for thread in self._threads:
            while thread.is_alive():
                thread.join(CHECK_INTERVAL)  # a signal that another thread receives does not interrupt it

    async def dispatch(self, driver: Driver, ended: Call, ready: int) -> None:
        while not ended.is_done():
            self._start_ready()
            await driver.until(ended.is_done, descriptor=ready)

    def _work(self) -> None:
        while not self._consumer.is_inherited():
            attempt = self._attempts.get()
            if not attempt:
                break
            contextvars.Context().run(run, self._handle(attempt))
        self._attempts.put(None)  # for the next thread

    async def _complete(self, result: object) -> object:
        return result

    async def _wait(self, future: concurrent.futures.Future[Any], attempt: Attempt) -> None:
        while attempt._may_start() and not future.done():
            concurrent.futures.wait([future], CHECK_INTERVAL)


class TaskHandlers(Handlers):
    """Has a task for each open attempt.

    A task goes on to the next attempt, because a new task would first wait for a whole turn of the loop. It ends
    instead if its handler never suspended, so that the other tasks get their turn.
    """

    def __init__(self, consumer: AttemptSource, handler: Callable[[Any], object]) -> None:
        super().__init__(consumer, handler)
        self._loop, self._caller = asyncio.get_running_loop(), asyncio.current_task()
        self._earlier_cancellations = _cancellations(self._caller)
        self._tasks: dict[asyncio.Task[None], Attempt] = {}
        self._cancelled: set[asyncio.Task[None]] = set()  # a second cancellation would interrupt their cleanup

    def _start(self, attempt: Attempt) -> None:
        task = self._loop.create_task(self._work(attempt))
        self._tasks[task] = attempt
        task.add_done_callback(self._forget)

    async def _work(self, attempt: Attempt) -> None:
        task = asyncio.current_task()
        assert task
        for left in reversed(range(_ATTEMPTS_PER_TASK)):
            has_suspended = await _run_in(contextvars.Context(), self._handle(attempt))
            is_reusable = left and has_suspended and not task.cancelling() and task not in self._cancelled
            if not is_reusable:
                return
            following = self._take()
            if not following:
                return
            attempt = following
            self._tasks[task] = attempt

    def _on_ready(self) -> None:
        try:
            self._start_ready()
        except Exception as error:
            self._abort(error)

    def close(self) -> None:
        super().close()
        if not self._loop.is_closed():
            self._cancel(set(self._tasks))

    async def join(self) -> None:
        if self._tasks:
            await asyncio.wait(self._tasks)

    async def dispatch(self, driver: Driver, ended: Call, ready: int) -> None:
        try:
            self._loop.add_reader(ready, self._on_ready)
            while not ended.is_done():
                await driver.until(ended.is_done, CHECK_INTERVAL)
                self._cancel({task for task, attempt in self._tasks.items() if attempt.is_abandoned})
        finally:
            if not self._loop.is_closed():
                self._loop.remove_reader(ready)

    def _cancel(self, tasks: set[asyncio.Task[None]]) -> None:
        for task in tasks - self._cancelled:
            self._cancelled.add(task)
            # asyncio.run() cancels all tasks. But the count may also be a timeout's, so only defer the cancellation.
            if task.cancelling() and self._is_run_cancelled():
                _clock.call_later(self._loop, self._consumer.drain_timeout, task.cancel)
            else:
                task.cancel()

    def _forget(self, task: asyncio.Task[None]) -> None:
        attempt = self._tasks.pop(task)
        if self._unclaimed.pop(attempt, False):  # it was cancelled before its first step
            attempt._end()
        self._cancelled.discard(task)

    def _is_stopping(self) -> bool:
        # When asyncio.run() cancels all tasks, a handler may resume before run() does.
        return super()._is_stopping() or self._is_run_cancelled()

    def _is_run_cancelled(self) -> bool:
        return _cancellations(self._caller) > self._earlier_cancellations

    async def _complete(self, result: object) -> object:
        if not isinstance(result, (CoroutineType, Awaitable)):
            raise _WrongHandlerKind(
                f"the handler must return an awaitable, not {type(result).__name__}: define it with async def"
            )
        try:
            result = await result
        except (Reject, ExceptionGroup):
            self._raise_swallowed_cancellation()
            raise
        self._raise_swallowed_cancellation()
        return result

    def _raise_swallowed_cancellation(self) -> None:
        # The count alone would not do, because a library's timeout may cancel the task and never call uncancel().
        task = asyncio.current_task()
        if _cancellations(task) and (task in self._cancelled or self._is_run_cancelled()):
            raise asyncio.CancelledError

    async def _wait(self, future: concurrent.futures.Future[Any], attempt: Attempt) -> None:
        waiter = asyncio.wrap_future(future)
        waiter.add_done_callback(lambda done: done.cancelled() or done.exception())  # or asyncio would log it
        while attempt._may_start() and not waiter.done():
            await _clock.wait([waiter], CHECK_INTERVAL)


@coroutine
def _run_in(context: contextvars.Context, work: Coroutine[Any, Any, None]) -> Generator[Any, Any, bool]:
    """Awaits a coroutine in another context than the task's. Returns whether it has suspended."""
    step: Callable[[Any], Any] = work.send
    value: object = None
    has_suspended = False
    while True:
        try:
            request = context.run(step, value)
        except StopIteration:
            return has_suspended
        has_suspended = True
        try:
            step, value = work.send, (yield request)
        except BaseException as error:
            step, value = work.throw, error


def _cancellations(task: asyncio.Task[Any] | None) -> int:
    return task.cancelling() if task else 0
