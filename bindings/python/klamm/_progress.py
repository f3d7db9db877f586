"""Tracks which of the polled records the application has finished. Unfinished records are read again."""
import asyncio
from collections.abc import Collection, Iterator
from typing import Any, TypeAlias

from . import _native
from ._native import Record
from ._types import OffsetAndMetadata, TopicPartition

Reader: TypeAlias = asyncio.Task[Any] | None


def current_reader() -> Reader:
    try:
        return asyncio.current_task()
    except RuntimeError:  # no loop is running
        return None


class _Batch(list[Record]):
    """The result of a poll. It notices a loop that Ctrl-C has ended, even if the application catches the exception."""

    marks: list[None] | None = None

    def __iter__(self) -> Iterator[Record]:
        return _native.watch_loop(super().__iter__(), [] if self.marks is None else self.marks)


class Progress:
    def __init__(self) -> None:
        self.cursor = _native.Cursor()
        self._reader: Reader = None  # the task that has the records in progress
        self._marks: list[None] = []  # the unfinished loops over them

    def batch(self) -> list[Record]:
        """Returns the unread records. The caller advances the cursor."""
        cursor = self.cursor
        batch = _Batch(cursor.records[cursor.next :] if cursor.next else cursor.records)
        batch.marks = self._marks
        return batch

    def finish(self) -> None:
        """Marks the records in progress as finished, unless their task is failing."""
        if not self._is_reader_failing():
            self.cursor.current, self._marks = self.cursor.next, []

    def finish_before(self, offsets: dict[TopicPartition, OffsetAndMetadata]) -> None:
        """Marks the records that an explicit commit covers, so that no later commit goes back to them."""
        cursor = self.cursor
        ends = {tuple(partition): at.offset for partition, at in offsets.items()}
        returned = cursor.records[cursor.current : cursor.next]
        left = [one for one in returned if one.offset >= ends.get((one.topic, one.partition), 0)]
        cursor.records[: cursor.next], cursor.current, cursor.next = left, 0, len(left)

    def put_back(self) -> None:
        """Makes the records in progress unread."""
        self.cursor.next = self.cursor.current

    def on_poll(self, reader: Reader) -> None:
        if reader is not self._reader and self._is_reader_failing():
            self.put_back()
        self.cursor.current, self._marks, self._reader = self.cursor.next, [], reader

    def on_close(self) -> None:
        task = self._reader
        if self._marks or self._is_reader_failing() or (task and not task.done() and task is not current_reader()):
            self.put_back()

    def _is_reader_failing(self) -> bool:
        task = self._reader
        if task is None or task is current_reader():
            return False
        # task.exception() would stop asyncio from logging the exception.
        return bool(task.cancelled() or task.cancelling() or getattr(task, "_exception", None))

    def unread(self, to_commit: bool = False) -> dict[TopicPartition, OffsetAndMetadata]:
        """Returns each partition's first offset that is polled but not yet returned."""
        is_failing = self._is_reader_failing()
        if is_failing and self._reader and self._reader.done():  # a running task may still handle its cancellation
            self.put_back()
        records = self.cursor.records[self.cursor.current if is_failing and to_commit else self.cursor.next :]
        first = {(record.topic, record.partition): record for record in reversed(records)}
        return {TopicPartition(*key): OffsetAndMetadata(one.offset, "", one.leader_epoch) for key, one in first.items()}

    def forget(self, partitions: Collection[TopicPartition], unread_only: bool = False) -> None:
        cursor, dropped = self.cursor, set(partitions)
        returned, unread = cursor.records[cursor.current : cursor.next], cursor.records[cursor.next :]
        for part in [unread] if unread_only else [returned, unread]:
            part[:] = [one for one in part if (one.topic, one.partition) not in dropped]
        cursor.records[:], cursor.current, cursor.next = returned + unread, 0, len(returned)
