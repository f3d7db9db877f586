"""The list that poll() returns, and how far the application's loop over it has come.

The rules are those of the library's UnfinishedRecords, which cannot see a loop over Python's copies of the records.
"""

import asyncio
import threading
from collections.abc import Iterator, Sequence
from typing import Any, TypeAlias

from ._native import ConsumerRecord, Marks

Taken: TypeAlias = tuple[ConsumerRecord, ...]  # records as the library has returned them, before any deserializer


def _caller() -> object:
    """Identifies the task that is running, or else the thread."""
    loop = asyncio._get_running_loop()
    return (loop and asyncio.current_task(loop)) or threading.get_ident()


class PolledList(list[ConsumerRecord[Any, Any]]):
    """The records of one poll. A loop finishes each record when it asks for the next."""

    __slots__ = ("_marks", "_looper")
    _marks: Marks
    _looper: object  # the caller that has begun the last loop

    def __iter__(self) -> Iterator[ConsumerRecord[Any, Any]]:
        self._looper = _caller()
        return self._marks.iterate(self)

    def __getitem__(self, index: Any) -> Any:
        found = super().__getitem__(index)
        self._marks.indexed += len(found) if isinstance(index, slice) else 1
        return found

    # A list's own forms of these read the records without a trace, so close() would repeat them all.

    def __reversed__(self) -> Iterator[ConsumerRecord[Any, Any]]:
        return iter(self.copy()[::-1])

    def __add__(self, other: Any) -> Any:
        return self.copy() + other

    def __radd__(self, other: Any) -> Any:
        self._marks.indexed += len(self)
        return NotImplemented  # a result would replace the other list in `batch += records`

    def copy(self) -> list[ConsumerRecord[Any, Any]]:
        self._marks.indexed += len(self)
        return super().copy()

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)


class LastPoll:
    """Says which of the records that a poll has taken are not finished."""

    def __init__(self, taken: Taken, given: Sequence[ConsumerRecord[Any, Any]]) -> None:
        self._taken, self._given, self._marks = taken, given, Marks()
        self.records = PolledList(given)
        self.records._marks = self._marks

    def left_at_next_poll(self) -> Taken:
        # A loop that is still running on another thread or task would get its remaining records twice. The caller's own
        # iterator proves nothing, because a variable can keep a generator long after its loop has failed.
        marks = self._marks
        if marks.iterators and self.records._looper != _caller():
            return ()
        # A program that only counts its records would get them for ever.
        return () if not marks.reached or self._is_finished_by_index() else self._after(marks.reached)

    def end_loops(self) -> None:
        """Ends the iterators that exist, because a poll returns their remaining records."""
        self._marks.generation += 1

    def left_at_acknowledgement(self) -> Taken:
        """For a share consumer's commit, after which the loop may go on."""
        return self._after(self._marks.reached) if self._marks.iterators else self.left_at_next_poll()

    def left_at_close(self, is_unwinding: bool) -> Taken:
        marks = self._marks
        # A loop may only gather its records, as for one insert into a database. An exception from that insert must not
        # commit them.
        if is_unwinding and marks.reached == marks.passed:
            return self._taken
        if marks.reached > marks.passed:  # no index finishes the record in hand
            return self._after(marks.passed)
        if self._is_finished_by_index() or not self.records:  # pop() may have emptied it
            return ()
        return self._after(marks.passed) if marks.reached else self._taken

    def _is_finished_by_index(self) -> bool:
        """A glance at some records, as for a log line, must not finish those that a loop has left."""
        marks = self._marks
        covered = marks.indexed if marks.reached > marks.passed else marks.passed + marks.indexed
        return marks.indexed > 0 and (not marks.reached or covered >= len(self.records))

    def _after(self, count: int) -> Taken:
        """Goes by identity, because the application may have sorted or filtered the list before its loop."""
        left = set(map(id, list.__getitem__(self.records, slice(count, None))))
        return tuple(taken for taken, given in zip(self._taken, self._given) if id(given) in left) if left else ()


def split(records: Taken, chosen: Taken) -> tuple[Taken, Taken]:
    """Returns the records that are among `chosen`, and the others."""
    if not chosen:
        return (), records
    ids = set(map(id, chosen))
    return tuple(one for one in records if id(one) in ids), tuple(one for one in records if id(one) not in ids)
