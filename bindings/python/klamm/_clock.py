"""The time for all timeouts. Libraries such as freezegun stop Python's own clocks, and with them asyncio's timers."""

import asyncio
import contextlib
import inspect
import math
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any

from . import _native

monotonic = _native.monotonic


def call_later(
    loop: asyncio.AbstractEventLoop, seconds: float, callback: Callable[[], object]
) -> asyncio.TimerHandle | threading.Timer:
    """Like loop.call_later(), but also works while time.monotonic() is replaced. Then cancel() can come too late."""
    if inspect.isbuiltin(time.monotonic):
        return loop.call_later(seconds, callback)
    timer = threading.Timer(min(seconds, threading.TIMEOUT_MAX), call_from_thread, (loop, callback))
    timer.daemon = True
    timer.start()
    return timer


def call_from_thread(loop: asyncio.AbstractEventLoop, callback: Callable[[], object]) -> None:
    with contextlib.suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(callback)


async def wait(futures: Iterable[asyncio.Future[Any]], timeout: float) -> None:
    """Waits until all futures are done, or the seconds have passed. It neither reads nor cancels them."""
    deadline = monotonic() + timeout
    for future in futures:
        while not future.done() and (left := deadline - monotonic()) > 0:  # uvloop's timers can be early
            await _wait_for_one(future, left)


async def _wait_for_one(future: asyncio.Future[Any], timeout: float) -> None:
    loop = asyncio.get_running_loop()
    expired = loop.create_future()
    timer = call_later(loop, timeout, expired.cancel) if timeout < math.inf else None
    try:
        await asyncio.wait([future, expired], return_when=asyncio.FIRST_COMPLETED)
    finally:
        if timer:
            timer.cancel()
