"""The list that poll() returns, and how far the application's loop over it has come.

The rules are those of the library's UnfinishedRecords, which cannot see a loop over Python's copies of the records.
"""

from collections.abc import Iterator, Sequence
from typing import Any, TypeAlias

from ._native import ConsumerRecord, Marks

Taken: TypeAlias = tuple[ConsumerRecord, ...]  # records as the library has returned them, before any deserializer


class PolledList(list[ConsumerRecord[Any, Any]]):
    """The records of one poll. A loop finishes each record when it asks for the next."""

    __slots__ = ("_marks",)
    _marks: Marks

    def __iter__(self) -> Iterator[ConsumerRecord[Any, Any]]:
        return self._marks.iterate(self)

    def __getitem__(self, index: Any) -> Any:
        self._marks.is_indexed = True
        return super().__getitem__(index)

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)


class LastPoll:
    """Says which of the records that a poll has taken are not finished."""

    def __init__(self, taken: Taken, given: Sequence[ConsumerRecord[Any, Any]]) -> None:
        self._taken, self._given, self._marks = taken, given, Marks()
        self.records = PolledList(given)
        self.records._marks = self._marks

    def left_at_next_poll(self) -> Taken:
        # A loop that is still running, as on another thread, would get its remaining records twice. A program that only
        # counts its records would get them for ever.
        marks = self._marks
        return () if marks.iterators or not marks.reached else self._after(marks.reached)

    def left_at_acknowledgement(self) -> Taken:
        """For a share consumer's commit, after which the loop may go on."""
        return self._after(self._marks.reached) if self._marks.iterators else self.left_at_next_poll()

    def left_at_close(self, is_unwinding: bool) -> Taken:
        marks = self._marks
        # A loop may only gather its records, as for one insert into a database. An exception from that insert must not
        # commit them.
        if is_unwinding and marks.reached == marks.passed:
            return self._taken
        if marks.reached:
            return self._after(marks.passed)
        return () if marks.is_indexed else self._taken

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
