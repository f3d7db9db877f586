"""Runs the lookups of one serializer or deserializer on other threads, and keeps their results."""

import copy
import math
import threading
import time
from collections.abc import Callable, Hashable
from concurrent.futures import Future
from typing import Any, Generic, TypeVar

from .. import _native
from .._clock import monotonic
from .._serialization import WouldBlock
from ..errors import KafkaError, RegistryUnavailableError, SerializationError
from ._http import start_thread

K = TypeVar("K", bound=Hashable)
V = TypeVar("V")
_MAX_RUNNING = 16
_SPARE_RESULTS = 64  # even in the smallest cache, a result must last until its caller returns
_MAX_FAILURES = 1000
_FAILURE_LIFETIME = 300.0  # seconds, like the default max.poll.interval.ms
_PAUSE_AFTER_MISS, _PAUSE_AFTER_FAILURE = 0.01, 0.25


def _put(cache: dict[Any, Any], key: object, value: object, capacity: int) -> None:
    cache[key] = value
    if len(cache) > capacity:
        del cache[next(iter(cache))]


class _Lookup:
    def __init__(self) -> None:
        self.records: set[Hashable] = set()  # identifies the records that wait for it
        self.outcome: Future[None] = Future()
        self.ended: Future[None] = Future()  # never fails
        for future in (self.outcome, self.ended):
            future.set_running_or_notify_cancel()  # one caller's cancellation must not reach the others


class Lookups(Generic[K, V]):
    """A bounded cache, in which concurrent callers share one lookup.

    A failure is not cached. It goes to the callers that waited, and delays the next lookup. A serializer gets it from
    the future. A poll may end before the future does, so a deserializer gets it when it returns with the same data.
    """

    def __init__(self, fetch: Callable[[K], V], capacity: int, lifetime: float = math.inf) -> None:
        self.permanent: dict[K, V] = {}
        """The results that never expire. Callers try this first, without a lock."""
        self._fetch, self._capacity, self._lifetime = fetch, capacity + _SPARE_RESULTS, lifetime
        self._expiring: dict[K, tuple[V, float]] = {}
        self._failures: dict[tuple[K, Hashable], tuple[KafkaError, float]] = {}
        self._not_before = 0.0
        self._by_process: dict[int, tuple[threading.RLock, dict[K, _Lookup]]] = {}

    def _state(self) -> "tuple[threading.RLock, dict[K, _Lookup]]":
        """Returns the lock and the running lookups. A forked child has none of the threads, so it starts afresh."""
        forks = _native.fork_count()  # a process id could be that of an ancestor that has ended
        return self._by_process.get(forks) or self._by_process.setdefault(forks, (threading.RLock(), {}))

    def get(self, key: K, may_block: bool, data: bytes | None = None) -> V:
        record: Hashable = None
        if data is not None:  # threads may wait with equal data, and each must get the failure
            record = object() if may_block else hash(data)
        while True:
            result = self._poll(key, record)
            if not isinstance(result, Future):
                return result
            if not may_block:
                raise WouldBlock(result)
            if error := result.exception():
                raise copy.copy(error)

    def _poll(self, key: K, record: Hashable) -> V | Future[None]:
        lock, running = self._state()
        new = None
        try:
            with lock:
                if (known := self._known(key, record)) is not None:
                    return known
                if key not in running:
                    if len(running) >= _MAX_RUNNING:
                        return next(iter(running.values())).ended
                    new = _Lookup()
                    running[key] = new
                lookup = running[key]
                if record is not None and len(lookup.records) < _MAX_FAILURES:
                    lookup.records.add(record)
            if new:
                start_thread(lambda: self._run(key, lookup))
        except BaseException:  # such as Ctrl-C; the other callers must not wait for a thread that never started
            if new:
                self._end(key, new, None)
            raise
        return lookup.outcome if record is None else lookup.ended

    def _known(self, key: K, record: Hashable) -> V | None:
        now = monotonic()
        error, expiry = self._failures.pop((key, record), (None, 0))
        if key in self.permanent:
            return self.permanent[key]
        if error and now < expiry:
            raise copy.copy(error)
        value, expiry = self._expiring.get(key, (None, 0))
        if value is not None and expiry == math.inf:  # the first use starts its lifetime, however late that comes
            self._expiring[key] = (value, now + self._lifetime)
        return value if now < expiry else None

    def _run(self, key: K, lookup: _Lookup) -> None:
        lock, failure = self._state()[0], None
        try:
            time.sleep(max(0, self._not_before - monotonic()))
            earlier = lookup.records.copy()
            value = self._fetch(key)
            with lock:
                if self._lifetime == math.inf:
                    _put(self.permanent, key, value, self._capacity)
                else:
                    _put(self._expiring, key, (value, math.inf), self._capacity)
        except Exception as error:
            is_ours = isinstance(error, KafkaError)
            failure = copy.copy(error) if is_ours else RegistryUnavailableError(f"cannot look up a schema: {error!r}")
            is_miss, now = bool(lookup.records) and isinstance(error, SerializationError), monotonic()
            with lock:
                self._not_before = now + (_PAUSE_AFTER_MISS if is_miss else _PAUSE_AFTER_FAILURE)
                # An id may be assigned at any moment, so a miss says nothing about a record that came later.
                for record in earlier if is_miss else lookup.records:
                    _put(self._failures, (key, record), (failure, now + _FAILURE_LIFETIME), _MAX_FAILURES)
        finally:
            self._end(key, lookup, failure)

    def _end(self, key: K, lookup: _Lookup, failure: Exception | None) -> None:
        lock, running = self._state()
        with lock:
            if running.get(key) is not lookup:
                return
            del running[key]
        if failure:
            lookup.outcome.set_exception(failure)
        else:
            lookup.outcome.set_result(None)
        lookup.ended.set_result(None)
