"""Keeps os.fork() from copying a lock that a request holds inside OpenSSL, the resolver or an import.

A child would inherit such a lock without the thread that releases it, and all its own requests would hang.
"""

import concurrent.futures
import contextlib
import os
import threading
from collections.abc import Iterator

_MAX_WAIT = 2.0  # seconds
_fork_lock = threading.RLock()
_running: set[concurrent.futures.Future[None]] = set()


@contextlib.contextmanager
def delaying_forks() -> Iterator[None]:
    """Makes a fork wait for the end of the block. Blocks do not wait for each other."""
    ended: concurrent.futures.Future[None] = concurrent.futures.Future()
    with _fork_lock:
        _running.add(ended)
    try:
        yield
    finally:
        ended.set_result(None)
        with _fork_lock:  # waits for the fork, because OpenSSL also takes a lock when this thread exits
            _running.discard(ended)


def _before_fork() -> None:
    _fork_lock.acquire()
    concurrent.futures.wait(_running, _MAX_WAIT)
    _running.clear()  # a request that hangs must not delay each worker of a pool


def _after_fork_in_parent() -> None:
    _fork_lock.release()


def _after_fork_in_child() -> None:
    global _fork_lock
    _fork_lock = threading.RLock()
    _running.clear()  # a signal may have interrupted _before_fork()


os.register_at_fork(before=_before_fork, after_in_parent=_after_fork_in_parent, after_in_child=_after_fork_in_child)
