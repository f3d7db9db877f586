"""Remembers the failures of a producer that the application has not seen.

Each is counted twice: for the next flush() of anyone, and for the next flush() of its sender, which is a thread or a
task. A sender owns its counts, so they are freed with it.

There are no locks, because a signal handler may flush too.
"""
import asyncio
import copy
import dataclasses
import itertools
import threading
import weakref
from typing import Any, TypeAlias

from . import errors

Caller: TypeAlias = int | asyncio.Task[Any] | None
"""A sender's number, or its task, which klamm.aio can find faster."""
SenderId: TypeAlias = int | weakref.ref[asyncio.Task[Any]] | None
"""What a queued record keeps of its Caller."""
_MAX_MESSAGES = 20  # further failures are counted by their code


@dataclasses.dataclass
class FailedRecords:
    """Counts the records that have failed with the same error."""

    error: errors.KafkaError
    count: int = 0


class _PendingFailures:
    """The failures that one flush() will raise."""

    def __init__(self) -> None:
        self._records: dict[str, FailedRecords] = {}
        self._callback_error: Exception | None = None

    def records(self) -> list[FailedRecords]:
        return [failed for failed in list(self._records.values()) if failed.count]

    def add_records(self, count: int, error: errors.KafkaError) -> FailedRecords:
        key = str(error)
        if key not in self._records and len(self.records()) >= _MAX_MESSAGES:
            key = error.name
        for seen in [text for text, failed in list(self._records.items()) if not failed.count]:
            self._records.pop(seen, None)
        fresh = FailedRecords(copy.copy(error))
        # There is no call from here on, so another thread's flush() cannot come between.
        records = self._records[key] if key in self._records else fresh
        self._records[key] = records
        records.count += count
        return records

    def add_callback_error(self, raised: Exception) -> None:
        self._callback_error = self._callback_error or raised

    def take_records(self) -> list[FailedRecords]:
        records, self._records = self._records, {}
        return [failed for failed in records.values() if failed.count]

    def take_callback_error(self) -> Exception | None:
        raised, self._callback_error = self._callback_error, None
        return raised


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
    except AttributeError:  # a table of tasks could keep them alive, through the traceback of a callback's exception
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
        self.has_real_threads = threading.local.__module__ == "_thread"
        self._for_anyone = _PendingFailures()

    def current_sender(self) -> int:
        """Returns the number of the running task, or else of this thread."""
        if self.has_real_threads and asyncio._get_running_loop() is None:
            asyncio._set_running_loop(None)  # before Python 3.13, only this gives the mailbox's check a fast path
        return self._caller().number

    def add_records(self, sender: SenderId, count: int, error: errors.KafkaError) -> list[FailedRecords]:
        """Returns the counts that it has increased."""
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
        """Is for a closed producer, which their tracebacks would keep alive."""
        for pending in self._for_senders():
            pending.take_callback_error()

    def raise_for_caller(self) -> None:
        """Raises the caller's first failure, or else anyone's. The notes count the others."""
        for_caller = self._for_caller()
        own, anyones = for_caller.take_records(), self._for_anyone.take_records()
        own_raised, anyones_raised = for_caller.take_callback_error(), self._for_anyone.take_callback_error()
        raised = own_raised or anyones_raised
        if own or anyones:
            error = (own or anyones)[0].error
            _add_notes(error, anyones, "")
            if _summary(own) != _summary(anyones):
                _add_notes(error, own, " of this thread or task")
            raise error from raised
        if raised:
            raise raised

    def _for_senders(self) -> list[_PendingFailures]:
        senders = [reference() for reference in _senders.valuerefs()]
        return [sender.pending[self] for sender in senders if sender and self in sender.pending]

    def _for_caller(self) -> _PendingFailures:
        return self._caller().pending.get(self, _PendingFailures())

    def _caller(self) -> _Sender:
        loop = asyncio._get_running_loop()
        task = asyncio.current_task(loop) if loop else None
        return _sender_of(task or self._thread)

    def _recipients(self, sender_id: SenderId) -> list[_PendingFailures]:
        if sender := _find(sender_id):
            return [self._for_anyone, sender.pending.setdefault(self, _PendingFailures())]
        return [self._for_anyone]


def _summary(failures: list[FailedRecords]) -> dict[str, int]:
    return {str(failed.error): failed.count for failed in failures}


def _add_notes(error: errors.KafkaError, failures: list[FailedRecords], whose: str) -> None:
    if count := sum(failed.count for failed in failures):
        subject = f"1 record{whose} was" if count == 1 else f"{count} records{whose} were"
        error.add_note(f"{subject} not delivered")
    for other in failures:
        if str(other.error) != str(error):
            error.add_note(f"{other.count} of them: {other.error}")
