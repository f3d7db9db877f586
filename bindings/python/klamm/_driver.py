"""Waits for the C library, on a thread or on an asyncio loop.

Each operation is written once, as a coroutine that makes non-blocking calls and awaits Driver.until(). A blocking
driver waits in poll(2) and never suspends, so run() finishes the coroutine in one step. Python handles signals during
poll(2), which is why Ctrl-C interrupts every call.

Only one of a client's waiting threads polls, and the others wait on locks. Each of them looks again now and then,
so none depends on a thread that a signal handler, a callback or Ctrl-C has held up.
"""

import asyncio
import concurrent.futures
import contextlib
import functools
import logging
import math
import os
import select
import sys
import threading
import time
import weakref
from collections.abc import Callable, Coroutine
from typing import Any, TypeAlias, TypeVar, TypeVarTuple

from . import _clock, _library, _native, errors
from . import _c as c
from ._clock import monotonic
from ._reports import LEVELS as LEVELS
from ._reports import Reports
from ._reports import log as log

T = TypeVar("T")
Ts = TypeVarTuple("Ts")
Condition: TypeAlias = Callable[[], object]
_SLICE = 0.2  # a signal that another thread receives does not interrupt poll(2)
_IDLE_WAKEUPS_PER_SECOND = 250  # of all threads that wait on locks, or they would use up the GIL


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


def is_in_hub() -> bool:
    """Says whether this is gevent's hub. It runs signal handlers and finalizers, but the patched waits raise there."""
    hub = sys.modules["gevent.hub"] if select.poll.__module__ == "gevent.select" else None
    return hub is not None and isinstance(hub.getcurrent(), hub.Hub)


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

    def drain(self) -> None:
        with contextlib.suppress(BlockingIOError):
            os.read(self.ends[0], 4096)

    def __del__(self, close: Callable[[int], None] = os.close, forks: Callable[[], int] = _native.fork_count) -> None:
        for end in getattr(self, "ends", ()):
            if self._forks == forks():  # a daemon may have closed and reused the numbers
                close(end)


class _BlockedThread:
    """A thread that waits in poll(2) or on a lock. Any thread or signal handler may wake it."""

    def __init__(self, wakeups: Pipe) -> None:
        self.ident = threading.get_ident()
        self.polls_since: float | None = None
        self._wakeups = wakeups
        self._lock = threading.Lock()
        self._lock.acquire()

    def sleep(self, seconds: float) -> None:
        self._lock.acquire(timeout=seconds)

    def wake(self) -> None:
        if self.polls_since is not None:
            self._wakeups.signal()
        elif self._lock.locked():
            with contextlib.suppress(RuntimeError):  # another thread was faster
                self._lock.release()


class Call:
    """Receives the result of a C function that takes a klamm_done_fn `done` and its `user`."""

    done = _native.on_done

    def __init__(self, keep: object = None) -> None:
        self._outcome: list[Any] = []
        self._target, self._keep = (self._outcome.append, self._outcome), keep
        self.user = id(self._target)

    def is_done(self) -> bool:
        return bool(self._outcome)

    def fail(self, error: errors.KafkaError) -> None:
        """Ends a call that the library has not got."""
        self._outcome.append(([], error))

    def outcome(self) -> tuple[_library.Rows, errors.KafkaError | None]:
        if isinstance(self._outcome[0], BaseException):
            raise self._outcome[0]
        rows, failure = self._outcome[0]
        return rows, errors._exception(*failure) if isinstance(failure, tuple) else failure


class Driver:
    """Collects one client's results, reports and log lines, and wakes the threads or tasks that wait for them."""

    def __init__(self, blocks: bool) -> None:
        self.blocks = blocks
        self.loop: asyncio.AbstractEventLoop | None = None
        self.reports = Reports()
        self.pipe = Pipe()
        self.mailbox = _native.Mailbox(self.reports, self.reports.pending_lines, *self.pipe.ends)
        self.queue = _library.create("queue", c.queue_new)
        self._results = _library.number(c.queue_ready_descriptor, self.queue)
        self._mail = self.pipe.ends[0]
        self._calls: set[Call] = set()  # the library points to these, even if their callers were interrupted
        self._sleepers: dict[Callable[[], None], Condition] = {}
        self._is_wake_due = False
        self._watched: weakref.WeakSet[concurrent.futures.Future[Any]] = weakref.WeakSet()
        self._wakeups = Pipe()
        self._blocked: set[_BlockedThread] = set()
        self._poller: _BlockedThread | None = None  # the last thread that began to poll
        self._forks = _native.fork_count()
        self.ignores_interruptions = False  # during a close, which only its timeout ends
        self.is_drain_over: Condition = bool  # the exactly-once loop sets it, to end all waits some time after a stop
        self._interruptions = 0
        self._is_interruption_pending = False  # the last one has not ended a wait yet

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
            self._block(condition, monotonic() + timeout, descriptor)
        else:
            await self._suspend(condition, timeout, descriptor)

    async def sleep(self, seconds: float) -> None:
        await self.until(lambda: False, seconds)

    def run_callbacks(self, deadline: float = math.inf) -> None:
        """Returns once all reports that have arrived are dispatched."""
        pause = 0.001
        last_round = self.mailbox.rounds + 2  # if another thread is running them, its current round may miss some
        while self.mailbox.rounds < last_round and not self.mailbox.dispatch(True):
            if monotonic() >= deadline:
                raise errors.KafkaTimeoutError("timed out while another thread was running delivery callbacks")
            time.sleep(pause)
            pause = min(1.25 * pause, _SLICE)

    def wake(self) -> None:
        """Wakes the waiters whose conditions hold."""
        for wake, condition in self._sleepers.copy().items():
            if condition():
                wake()

    def interrupt(self) -> None:
        """Makes all threads that wait, or else the next one, raise WakeupError. A signal handler may call it."""
        self._is_interruption_pending, self._interruptions = True, self._interruptions + 1
        for thread in self._blocked.copy():
            thread.wake()

    def _raise_interruption(self, seen: int) -> None:
        if self.ignores_interruptions:
            return
        if self._is_interruption_pending or self._interruptions != seen:
            self._is_interruption_pending = False
            raise errors.WakeupError("wakeup() interrupted the call")
        if self.is_drain_over():
            raise errors.KafkaTimeoutError("the last transaction did not end in time after wakeup()")

    def wake_soon(self) -> None:
        """Like wake(), but all calls in one turn of the loop share one pass over the waiters."""
        if self.blocks or not self.loop or self.loop.is_closed():
            self.wake()
            return
        self._is_wake_due = True
        self.loop.call_soon(self._wake_if_due)

    def _wake_if_due(self) -> None:
        if self._is_wake_due:
            self._is_wake_due = False
            self.wake()

    def watch(self, future: concurrent.futures.Future[Any]) -> None:
        """Calls wake() when another thread has finished the future."""

        def on_done(_: object) -> None:
            if self.blocks:
                self.wake()
            elif loop := self.loop:
                _clock.call_from_thread(loop, self.wake_soon)

        if future not in self._watched:
            future.add_done_callback(on_done)
            self._watched.add(future)

    def attach(self) -> asyncio.AbstractEventLoop:
        """Lets the running loop watch the descriptors."""
        loop = asyncio.get_running_loop()
        if loop is not self.loop:
            if self.loop and self.loop.is_running():
                raise errors.IllegalStateError("the client is in use on another event loop")
            self.detach()
            loop.add_reader(self._results, self.collect)
            loop.add_reader(self._mail, self.mailbox.dispatch, False)
        self.loop = loop
        return loop

    def detach(self) -> None:
        loop, self.loop = self.loop, None
        if loop and not loop.is_closed():
            loop.remove_reader(self._results)
            loop.remove_reader(self._mail)

    def release(self, call: Call) -> None:
        """Forgets a finished call whose result did not come through the queue."""
        self._calls.discard(call)

    def collect(self) -> None:
        c.queue_run(self.queue)
        self._calls -= {call for call in self._calls.copy() if call.is_done()}
        self.wake()

    def _block(self, condition: Condition, deadline: float, descriptor: int | None) -> None:
        thread, interruptions = _BlockedThread(self._wakeups), self._interruptions
        try:
            self._sleepers[thread.wake] = condition
            self._blocked.add(thread)
            while True:
                is_free = self.mailbox.dispatch(False)
                left = deadline - monotonic()
                if condition() or left <= 0:
                    return
                self._raise_interruption(interruptions)
                if descriptor is None and self._has_other_poller() and not is_in_hub():
                    thread.sleep(min(left, self._longest_sleep(thread)))
                    self._check_process()
                    continue
                thread.polls_since = monotonic()
                self._poller = thread
                if condition():  # wake() may have released the lock meanwhile
                    return
                seconds = min(left, _SLICE if is_free else 0.001)
                ready = self._poll(seconds, self._mail if is_free else None, descriptor)
                thread.polls_since = None
                if self._results in ready:
                    self.collect()
                if descriptor in ready:
                    return
        finally:
            thread.polls_since = None
            self._blocked.discard(thread)
            self._sleepers.pop(thread.wake, None)
            self._wake_next_poller()

    def _poll(self, seconds: float, *descriptors: int | None) -> set[int]:
        """Waits for a result, a wakeup or one of the descriptors. Returns those that are readable."""
        watched = sys.modules["gevent.monkey"].get_original("select", "poll")() if is_in_hub() else select.poll()
        for descriptor in (self._results, self._wakeups.ends[0], *descriptors):
            if descriptor is not None:
                watched.register(descriptor, select.POLLIN)
        ready = {descriptor for descriptor, _ in watched.poll(1000 * seconds)}
        self._check_process()
        if self._wakeups.ends[0] in ready:
            self._wakeups.drain()
        return ready

    def _longest_sleep(self, thread: _BlockedThread) -> float:
        if thread.ident == threading.main_thread().ident:
            return _SLICE
        return max(_SLICE, len(self._blocked) / _IDLE_WAKEUPS_PER_SECOND)

    def _check_process(self) -> None:
        if self.is_inherited():
            raise errors.IllegalStateError("the process forked during the call")

    def _has_other_poller(self) -> bool:
        """Does not count a thread that is overdue. It probably runs a signal handler, which may wait for the caller."""
        poller = self._poller
        if poller is None or poller.ident == threading.get_ident():
            return False
        since = poller.polls_since
        return since is not None and monotonic() < since + 2 * _SLICE

    def _wake_next_poller(self) -> None:
        if not self._has_other_poller() and not self.is_inherited() and (threads := self._blocked.copy()):
            threads.pop().wake()

    async def _suspend(self, condition: Condition, timeout: float, descriptor: int | None) -> None:
        if condition():
            return
        loop = self.attach()
        woken = loop.create_future()

        def wake() -> None:
            if not woken.done() and not loop.is_closed():
                woken.set_result(None)

        timer = _clock.call_later(loop, timeout, wake) if timeout < math.inf else None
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
