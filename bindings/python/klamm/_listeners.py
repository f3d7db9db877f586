"""Runs a consumer's rebalance listeners."""

import asyncio
import collections
import contextvars
import inspect
from collections.abc import Callable
from typing import Any

from . import _library, _native, errors
from . import _c as c
from ._client import Backend
from ._types import Listener, TopicPartition

_running: contextvars.ContextVar[object] = contextvars.ContextVar("the task of a rebalance listener")


class Listeners:
    """The library calls the listeners inside a poll. Coroutines continue afterwards, in order, on a separate task."""

    def __init__(self, backend: Backend) -> None:
        self.functions: dict[str, Listener | None] = {}
        self.task: asyncio.Task[None] | None = None
        self.events = 0  # counts the calls from the library
        self.interrupted: list[TopicPartition] = []  # those of an on_partitions_assigned that a wakeup has ended
        self._backend = backend
        self._is_calling = False
        self._raised: list[BaseException] = []
        self._due: collections.deque[tuple[Callable[[], Any], _library.Handle | None]] = collections.deque()
        self._target = (self._on_event, self._raised)
        self.callbacks = c.RebalanceListener(
            on_partitions_revoked=_native.on_partitions_revoked,
            on_partitions_assigned=_native.on_partitions_assigned,
            on_partitions_lost=_native.on_partitions_lost,
            user=id(self._target),
        )

    def is_idle(self) -> bool:
        return self.task is None or self._backend.blocks

    def is_idle_or_closed(self) -> bool:
        return self.is_idle() or self._backend.is_closed

    def is_caller(self) -> bool:
        return self._is_calling or (not self.is_idle() and self.task is asyncio.current_task())

    def is_inside(self) -> bool:
        """Like is_caller(), but also true in a task that the running listener has started, as by asyncio.gather()."""
        return self.is_caller() or (self.task is not None and _running.get(None) is self.task)

    def cancel(self) -> None:
        """Stops the coroutines, because the consumer's time to close is up."""
        if not self._backend.blocks:
            self.functions = {}
        if self.task and not self.is_idle():
            self.task.cancel()

    def raise_interruption(self) -> None:
        if self._raised and isinstance(self._raised[0], KeyboardInterrupt):
            self.raise_exception()

    def raise_exception(self) -> None:
        if self._raised:
            raise self._raised.pop(0)

    def raise_later(self, error: Exception) -> None:
        """Keeps a poll's exception until the listeners are idle, even if that poll is cancelled."""
        self._raised.insert(0, error)

    def _on_event(self, event: tuple[str, _library.Rows]) -> None:
        self.events += 1
        self.notify(event[0], _library.partitions_in(event[1]), may_extend=event[0] == "on_partitions_revoked")

    def notify(self, name: str, partitions: list[TopicPartition], may_extend: bool) -> None:
        listener = self.functions.get(name)
        if listener is None:
            return
        if not self.is_idle():
            self._defer(lambda: listener(partitions), may_extend)
            return
        outer = self._is_calling
        try:
            self._is_calling = True
            result = listener(partitions)
        except errors.WakeupError:
            if name == "on_partitions_assigned":
                self.interrupted += partitions
            raise
        finally:
            self._is_calling = outer
        if inspect.isawaitable(result):
            if self._backend.blocks:
                raise TypeError(f"{name} returned an awaitable, which needs klamm.aio and a running loop")
            self._defer(lambda: result, may_extend)

    def _defer(self, start: Callable[[], Any], may_extend: bool) -> None:
        backend = self._backend
        token = _library.create("revocation", c.consumer_extend_revocation, backend.handle) if may_extend else None
        self._due.append((start, token))
        if self.task is None:
            self._spawn()

    def _spawn(self) -> None:
        self.task = self._backend.spawn(self._run(self._due[0][0]))
        self.task.add_done_callback(self._on_finished)

    async def _run(self, start: Callable[[], Any]) -> None:
        _running.set(self.task)
        try:
            if inspect.isawaitable(result := start()):
                await result
        except Exception as error:
            self._raised.append(error)

    def _on_finished(self, task: "asyncio.Task[None]") -> None:
        if task.cancelled() and not self._backend.is_closing:
            self._raised.append(errors.IllegalStateError("a rebalance listener was cancelled"))
        self._due.popleft()  # frees the token, which lets the revocation continue
        self.task = None
        if self._backend.is_closed:
            return
        if self._due:
            self._spawn()
        self._backend.driver.wake()
