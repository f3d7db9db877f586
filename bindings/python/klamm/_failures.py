"""Remembers the failures of a producer that the application has not seen.

Each is counted twice: for the next flush() of anyone, and for the next flush() of its sender, which is a thread or a
task. With only the first count, a sender's flush() would succeed after another's had taken its failure. With only the
second, the failure of a sender that has ended would never be raised. A sender owns its counts, so they are freed with
it. Java has no counterpart, because its flush() raises nothing for a failed record.

Any thread may call this module, and so may a signal handler or a finalizer that interrupts such a call. A lock would
make those wait for their own thread, and a reentrant lock would let them see a half-finished update. So the failures
are immutable values, which _Atomic replaces in one step.
"""

import asyncio
import copy
import dataclasses
import functools
import itertools
import threading
import weakref
from collections.abc import Callable
from typing import Any, Generic, TypeAlias, TypeVar

from . import errors

T = TypeVar("T")
Caller: TypeAlias = int | asyncio.Task[Any] | None
"""A sender's number, or its task, which klamm.aio can find faster."""
SenderId: TypeAlias = int | weakref.ref[asyncio.Task[Any]] | None
"""What a queued record keeps of its Caller."""
MarkSeen: TypeAlias = Callable[[], object]
"""Takes one record off a count, unless a flush() has taken that count meanwhile."""
_MAX_MESSAGES = 20  # further failures are counted by their code


@dataclasses.dataclass(slots=True)
class _Version(Generic[T]):
    value: T
    successors: "list[_Version[T]]"  # only the first counts; the others lost the race


class _Atomic(Generic[T]):
    """Holds a value that is replaced by compare-and-swap.

    It relies only on operations that Python's FAQ lists as atomic: list.append(), indexing and assigning an attribute.
    An update takes effect at its append(), so neither KeyboardInterrupt nor a fork can leave it half done.
    """

    def __init__(self, value: T) -> None:
        self._recent = _Version(value, [])  # may be out of date, but always leads to the latest

    def get(self) -> T:
        return self._latest().value

    def update(self, change: Callable[[T], T]) -> tuple[T, T]:
        """Returns the old and the new value. `change` may run several times, and must not modify its argument."""
        while True:
            old = self._latest()
            new = _Version(change(old.value), [])
            old.successors.append(new)
            if old.successors[0] is new:
                self._recent = new
                return old.value, new.value

    def exchange(self, value: T) -> T:
        return self.update(lambda _: value)[0]

    def _latest(self) -> _Version[T]:
        version = self._recent
        while version.successors:
            version = version.successors[0]
        return version


@dataclasses.dataclass(slots=True)
class FailedRecords:
    """Counts the records that have failed with the same error. It is never modified."""

    error: errors.KafkaError
    count: int
    mark_seen: MarkSeen  # shared by their futures, of which an outage can leave millions


_Counts: TypeAlias = dict[str, FailedRecords]
"""The key is an error's text or the name of its code. No count is 0."""


def _key_for(counts: _Counts, text: str, code_name: str) -> str:
    """Limits the keys, or errors with ever new texts would fill the memory of an application that never flushes."""
    return text if text in counts or len(counts) < _MAX_MESSAGES else code_name


def _without_record(key: str, error: errors.KafkaError, counts: _Counts) -> _Counts:
    before = counts.get(key)
    # After a flush(), the key may count other records. That count has its own copy of the error.
    if before is None or before.error is not error:
        return counts
    if before.count == 1:
        return {other: failed for other, failed in counts.items() if other != key}
    return counts | {key: FailedRecords(error, before.count - 1, before.mark_seen)}


class _PendingFailures:
    """The failures that one flush() will raise."""

    def __init__(self) -> None:
        self._counts: _Atomic[_Counts] = _Atomic({})
        self._callback_error: _Atomic[Exception | None] = _Atomic(None)

    def records(self) -> list[FailedRecords]:
        return list(self._counts.get().values())

    def add_records(self, count: int, error: errors.KafkaError) -> MarkSeen:
        def add(counts: _Counts) -> _Counts:
            key = _key_for(counts, text, error.name)
            before = counts.get(key) or self._empty_count(key, error)
            return counts | {key: FailedRecords(before.error, before.count + count, before.mark_seen)}

        text = str(error)
        old, new = self._counts.update(add)
        return new[_key_for(old, text, error.name)].mark_seen

    def add_callback_error(self, raised: Exception) -> None:
        # Only the first is kept, since flush() can raise only one.
        self._callback_error.update(lambda first: first or raised)

    def take_records(self) -> list[FailedRecords]:
        return list(self._counts.exchange({}).values()) if self._counts.get() else []

    def take_callback_error(self) -> Exception | None:
        return None if self._callback_error.get() is None else self._callback_error.exchange(None)

    def _empty_count(self, key: str, error: errors.KafkaError) -> FailedRecords:
        # flush() raises the error and adds notes to it, so it must not be shared with a future or another flush().
        own = copy.copy(error)
        remove_one = functools.partial(_without_record, key, own)
        return FailedRecords(own, 0, functools.partial(self._counts.update, remove_one))


class _Sender:
    def __init__(self) -> None:
        self.number = next(_numbers)
        self.pending: weakref.WeakKeyDictionary[Failures, _PendingFailures] = weakref.WeakKeyDictionary()
        _senders[self.number] = self


_numbers = itertools.count()
_senders: weakref.WeakValueDictionary[int, _Sender] = weakref.WeakValueDictionary()


def _sender_of(owner: Any) -> _Sender:
    """Takes a task or a threading.local."""
    try:
        sender: _Sender = owner._klamm_sender
    except AttributeError:
        # It is stored in its owner. A table of tasks could keep them alive, through the traceback of a callback's
        # exception.
        sender = _Sender()
        owner._klamm_sender = sender
    return sender


def _find(sender_id: SenderId) -> _Sender | None:
    """Returns None if the sender has been freed."""
    if isinstance(sender_id, int):
        return _senders.get(sender_id)
    task = sender_id() if sender_id else None
    return _sender_of(task) if task else None


class Failures:
    def __init__(self) -> None:
        self._thread = threading.local()  # is not global, because gevent may replace the class after the import
        # The C extension caches a thread's sender. Under gevent it must not, because many greenlets share one thread.
        self.has_real_threads = threading.local.__module__ == "_thread"
        self._for_anyone = _PendingFailures()

    def current_sender(self) -> int:
        """Returns the number of the running task, or else of this thread."""
        return self._caller().number

    def add_records(self, sender: SenderId, count: int, error: errors.KafkaError) -> list[MarkSeen]:
        """Returns a function for each count that it has increased."""
        return [pending.add_records(count, error) for pending in self._recipients(sender)]

    def add_callback_error(self, sender: SenderId, raised: Exception) -> None:
        for pending in self._recipients(sender):
            pending.add_callback_error(raised)

    def since_last_flush(self) -> list[FailedRecords]:
        return self._for_anyone.records()

    def has_records_for_caller(self) -> bool:
        return bool(self._for_anyone.records() or self._for_caller().records())

    def forget_records(self) -> None:
        self._for_anyone.take_records()
        for pending in self._for_senders():
            pending.take_records()

    def forget_callback_errors(self) -> None:
        """Drops the exceptions of a closed producer's callbacks, whose tracebacks would keep it alive."""
        for pending in self._for_senders():
            pending.take_callback_error()

    def raise_for_caller(self) -> None:
        """Raises the caller's first failure, or else anyone's. The notes count the others."""
        for_caller = self._for_caller()
        own, anyones = for_caller.take_records(), self._for_anyone.take_records()
        own_raised, anyones_raised = for_caller.take_callback_error(), self._for_anyone.take_callback_error()
        raised = own_raised or anyones_raised

        # A record's failure takes precedence. A callback's exception then becomes its cause, so neither is lost.
        if own or anyones:
            error = (own or anyones)[0].error
            _add_notes(error, anyones, "")
            # With a single sender both counts are the same, and the notes would say everything twice.
            if _summary(own) != _summary(anyones):
                _add_notes(error, own, " of this thread or task")
            raise error from raised
        if raised:
            raise raised

    def _for_senders(self) -> list[_PendingFailures]:
        senders = [reference() for reference in _senders.valuerefs()]
        return [sender.pending[self] for sender in senders if sender and self in sender.pending]

    def _for_caller(self) -> _PendingFailures:
        return self._caller().pending.get(self) or _PendingFailures()

    def _caller(self) -> _Sender:
        # Under gevent, each send comes here. get_running_loop() raises if there is no loop, which is slow. This form
        # returns None. Despite its name it is in asyncio.__all__.
        loop = asyncio._get_running_loop()
        task = asyncio.current_task(loop) if loop else None
        return _sender_of(task or self._thread)

    def _recipients(self, sender_id: SenderId) -> list[_PendingFailures]:
        # If the sender has ended, only another's flush() can raise its failure.
        if sender := _find(sender_id):
            own = sender.pending.get(self) or sender.pending.setdefault(self, _PendingFailures())
            return [self._for_anyone, own]
        return [self._for_anyone]


def _summary(failures: list[FailedRecords]) -> dict[str, int]:
    return {str(failed.error): failed.count for failed in failures}


def _add_notes(error: errors.KafkaError, failures: list[FailedRecords], whose: str) -> None:
    if count := sum(failed.count for failed in failures):
        subject = f"1 record{whose} was" if count == 1 else f"{count} records{whose} were"
        error.add_note(f"{subject} not delivered")
    for other in failures:
        # The raised error needs no note, because its text is the exception's.
        if str(other.error) != str(error):
            error.add_note(f"{other.count} of them: {other.error}")
