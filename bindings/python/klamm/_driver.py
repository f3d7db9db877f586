"""Waits for the C library, on a thread or on an asyncio loop.

Each operation is written once, as a coroutine that makes non-blocking calls and awaits Driver.until(). A blocking
driver waits in poll(2) and never suspends, so run() finishes the coroutine in one step. Python handles signals during
poll(2), which is why Ctrl-C interrupts every call.
"""
import asyncio
import concurrent.futures
import contextlib
import functools
import logging
import math
import os
import select
import threading
import time
from collections.abc import Callable, Coroutine
from typing import Any, TypeAlias, TypeVar, TypeVarTuple

from . import _library, _native, errors
from . import _c as c
from ._reports import LEVELS as LEVELS
from ._reports import Reports
from ._reports import log as log

T = TypeVar("T")
Ts = TypeVarTuple("Ts")
Condition: TypeAlias = Callable[[], object]
_SLICE = 0.2  # a signal that another thread receives does not interrupt poll(2)


@functools.cache
def apply_log_variable() -> None:
    """Gives the logger the level in KLAMM_LOG. The first client calls this, after the application's own set-up."""
    text = os.environ.get("KLAMM_LOG", "")
    levels = dict(zip(("debug", "info", "warn", "error"), LEVELS.values()), warning=logging.WARNING)
    if text.lower() in levels:
        log.setLevel(levels[text.lower()])
        if not log.hasHandlers():  # Python's fallback prints only warnings
            handler = logging.StreamHandler()
            handler.setFormatter(logging.Formatter("klamm: %(asctime)s %(levelname)s: %(message)s"))
            log.addHandler(handler)
    elif text:
        log.warning("KLAMM_LOG=%s is ignored: use debug, info, warn or error", text)


def run(operation: Coroutine[Any, Any, T]) -> T:
    """Runs an operation of a blocking driver."""
    try:
        operation.send(None)
    except StopIteration as end:
        return end.value  # type: ignore[no-any-return]
    raise errors.IllegalStateError("a blocking client cannot await; use klamm.aio")


class Pipe:
    def __init__(self) -> None:
        self.ends: tuple[int, ...] = ()
        self._forks = _native.fork_count()
        self.ends = os.pipe()
        for end in self.ends:
            os.set_blocking(end, False)

    def signal(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.write(self.ends[1], b"\0")

    def __del__(self, close: Callable[[int], None] = os.close, forks: Callable[[], int] = _native.fork_count) -> None:
        for end in getattr(self, "ends", ()):
            if self._forks == forks():  # a daemon may have closed and reused the numbers
                close(end)


class Call:
    """Receives the result of a C function that takes a klamm_done_fn `done` and its `user`."""

    done = _native.on_done

    def __init__(self, keep: object = None) -> None:
        self._outcome: list[Any] = []
        self._target, self._keep = (self._outcome.append, self._outcome), keep
        self.user = id(self._target)

    def is_done(self) -> bool:
        return bool(self._outcome)

    def outcome(self) -> tuple[_library.Rows, errors.KafkaError | None]:
        if isinstance(self._outcome[0], BaseException):
            raise self._outcome[0]
        rows, failure = self._outcome[0]
        return rows, failure and errors._exception(*failure)


class Driver:
    """Collects one client's results, reports and log lines, and wakes the threads or tasks that wait for them."""

    def __init__(self, blocks: bool) -> None:
        self.blocks = blocks
        self.loop: asyncio.AbstractEventLoop | None = None
        self.thread = 0  # that of the loop
        self.reports = Reports()
        self.pipe = Pipe()
        self.mailbox = _native.Mailbox(self.reports, *self.pipe.ends)
        self.queue = _library.create("queue", c.queue_new)
        self._results = _library.number(c.queue_ready_descriptor, self.queue)
        self._mail = self.pipe.ends[0]
        self._calls: set[Call] = set()  # the library points to these, even if their callers were interrupted
        self._sleepers: dict[Callable[[], None], Condition] = {}
        self._spare_pipes: list[Pipe] = []
        self._forks = _native.fork_count()

    def is_inherited(self) -> bool:
        return self._forks != _native.fork_count()

    def begin(self, call: Call, function: Callable[[*Ts], None], *arguments: *Ts) -> Call:
        """Calls a function whose arguments include `queue`, `call.done` and `call.user`."""
        self._calls.add(call)
        try:
            function(*arguments)
        except errors.KafkaError:
            self._calls.discard(call)
            raise
        return call

    def start(self, function: Callable[[*Ts, Any, Any, Any], None], *arguments: *Ts) -> Call:
        """Calls a function that takes those three after `arguments`."""
        call = Call()
        return self.begin(call, function, *arguments, self.queue, call.done, call.user)

    async def result(self, call: Call) -> _library.Rows:
        await self.until(call.is_done)
        rows, error = call.outcome()
        if error:
            raise error
        return rows

    async def until(self, condition: Condition, timeout: float = math.inf, descriptor: int | None = None) -> None:
        """Waits until the condition holds, the seconds have passed or the descriptor is readable."""
        if self.blocks:
            self._block(condition, time.monotonic() + timeout, descriptor)
        else:
            await self._suspend(condition, timeout, descriptor)

    async def sleep(self, seconds: float) -> None:
        await self.until(lambda: False, seconds)

    def run_callbacks(self) -> None:
        """Returns once all reports that have arrived are dispatched."""
        while not self.mailbox.dispatch(True):
            time.sleep(0.001)  # another thread is running them

    def wake(self) -> None:
        """Wakes the waiters whose conditions hold."""
        for wake, condition in self._sleepers.copy().items():
            if condition():
                wake()

    def watch(self, future: concurrent.futures.Future[Any]) -> None:
        """Calls wake() when another thread has finished the future."""

        def on_done(_: object) -> None:
            if self.blocks:
                self.wake()
            elif loop := self.loop:
                with contextlib.suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(self.wake)

        future.add_done_callback(on_done)

    def attach(self) -> asyncio.AbstractEventLoop:
        """Lets the running loop watch the descriptors."""
        loop = asyncio.get_running_loop()
        if loop is not self.loop:
            if self.loop and self.loop.is_running():
                raise errors.IllegalStateError("the client is in use on another event loop")
            self.detach()
            loop.add_reader(self._results, self.collect)
            loop.add_reader(self._mail, self.mailbox.dispatch, False)
        self.loop, self.thread = loop, threading.get_ident()
        return loop

    def detach(self) -> None:
        loop, self.loop = self.loop, None
        if loop and not loop.is_closed():
            loop.remove_reader(self._results)
            loop.remove_reader(self._mail)

    def collect(self) -> None:
        c.queue_run(self.queue)
        self._calls -= {call for call in self._calls.copy() if call.is_done()}
        self.wake()

    def _block(self, condition: Condition, deadline: float, descriptor: int | None) -> None:
        try:
            pipe = self._spare_pipes.pop()
        except IndexError:
            pipe = Pipe()
        watched = select.poll()
        for one in (pipe.ends[0], self._results, *(() if descriptor is None else (descriptor,))):
            watched.register(one, select.POLLIN)
        try:
            self._sleepers[pipe.signal] = condition
            while True:
                is_free = self.mailbox.dispatch(False)
                left = deadline - time.monotonic()
                if condition() or left <= 0:
                    return
                watched.register(self._mail, select.POLLIN if is_free else 0)
                ready = dict(watched.poll(1000 * min(left, _SLICE if is_free else 0.001)))
                if self.is_inherited():
                    raise errors.IllegalStateError("the process forked during the call")
                if pipe.ends[0] in ready:
                    os.read(pipe.ends[0], 4096)
                if self._results in ready:
                    self.collect()
                if descriptor in ready:
                    return
        finally:
            self._sleepers.pop(pipe.signal, None)
            self._spare_pipes.append(pipe)

    async def _suspend(self, condition: Condition, timeout: float, descriptor: int | None) -> None:
        if condition():
            return
        loop = self.attach()
        woken = loop.create_future()

        def wake() -> None:
            if not woken.done() and not loop.is_closed():
                woken.set_result(None)

        timer = loop.call_later(timeout, wake) if timeout < math.inf else None
        try:
            self._sleepers[wake] = condition
            if descriptor is not None:
                loop.add_reader(descriptor, wake)
            await woken
        finally:
            del self._sleepers[wake]
            if timer:
                timer.cancel()
            if descriptor is not None and not loop.is_closed():
                loop.remove_reader(descriptor)
