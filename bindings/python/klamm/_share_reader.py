"""Polls a share consumer, and accepts only the records that the application was given.

    the library's last poll   | acknowledged | handed out last | waiting |
                                                               ^ _next

The library always runs in explicit mode, so it accepts nothing by itself. Implicit mode is implemented here. Records
wait here because there is no seeking back: to release them would use up their deliveries.

Ctrl-C can interrupt any call. So each change of state is one assignment, and the calls around it can be repeated.
"""

import asyncio
import sys
import threading
from collections.abc import Callable
from typing import Any, TypeAlias

from . import _c as c
from . import _library, _native, errors
from ._client import Backend
from ._clock import monotonic
from ._library import Handle
from ._native import ConsumerRecord
from ._polled import LastPoll, Taken, split
from ._reader import Records
from ._serialization import Decoder, WouldBlock
from ._types import TopicPartition

AcknowledgementCallback: TypeAlias = Callable[[dict[TopicPartition, set[int]], errors.KafkaError | None], object]

_SECONDS_PER_TURN = 0.005  # for an iterator's steps between two full polls, which also let other tasks run
_SEND_INTERVAL = 0.1  # seconds; a slow loop must send its acknowledgements before their locks expire


class ShareReader:
    def __init__(self, backend: Backend, decoder: Decoder | None, is_explicit: bool) -> None:
        self.descriptor = _library.number(c.share_consumer_ready_descriptor, backend.check_usable()[1])
        self.is_interrupted = False  # by wakeup()
        self.callbacks = Callbacks()
        self._backend, self._decoder, self._is_explicit = backend, decoder, is_explicit
        self._thread: int | None = None  # that of the running poll
        self._polled: Handle | None = None  # receives the library's records, so that Ctrl-C cannot drop them
        self._records: tuple[ConsumerRecord, ...] = ()
        self._next = 0
        self._blocked: WouldBlock | None = None  # what the decoder has raised for the first waiting record
        # What the next poll or commit acknowledges, and how.
        self._due: tuple[tuple[ConsumerRecord, ...], int] | None = None
        self._last: LastPoll | None = None  # has those records, if poll() has returned them as a list
        self._held: dict[tuple[str, int, int], bool] = {}  # in explicit mode: whether each record has an outcome
        self._turn_ends = 0.0
        self._sends_at = 0.0

    def is_polled_elsewhere(self) -> bool:
        return self._thread is not None and self._thread != threading.get_ident()

    def raise_wakeup(self) -> None:
        if self.is_interrupted and not self._backend.is_closing:
            self.is_interrupted = False
            raise errors.WakeupError("wakeup() interrupted the call")

    # ---- acknowledging

    def acknowledge(self, record: ConsumerRecord[Any, Any], kind: int) -> None:
        handle, key = self._backend.handle, (record.topic, record.partition, record.offset)
        if not self._is_explicit:
            raise errors.IllegalStateError("acknowledge() needs share.acknowledgement.mode=explicit")
        if key not in self._held:
            raise errors.IllegalStateError(f"cannot acknowledge {_name(*key)}: the last poll or step did not return it")
        _native.acknowledge(handle.address, (record,), kind)
        self._held[key], self._due = True, None
        if kind == c.ACKNOWLEDGE_RENEW:
            self._turn_ends = 0.0
            self._sends_at = 0.0

    def accept_reached(self, handle: Handle) -> None:
        """For a commit. The other records stay due, because the loop may go on."""
        left = self._finish(handle, self._last.left_at_acknowledgement() if self._last else ())
        self._due = (left, c.ACKNOWLEDGE_ACCEPT) if left else None

    def _finish(self, handle: Handle, unreached: Taken) -> Taken:
        """Accepts the due records, or releases a bad one. Leaves out those that are unreached, and returns them."""
        if not self._due:
            return ()
        records, kind = self._due
        left, reached = split(records, unreached)
        _native.acknowledge(handle.address, reached, kind)
        return left

    def release_waiting(self, handle: Handle) -> None:
        self._convert()
        _native.acknowledge(handle.address, self._records[self._next :], c.ACKNOWLEDGE_RELEASE)
        self.drop_records()

    def drop_records(self) -> None:
        self._records, self._next, self._blocked, self._polled = (), 0, None, None

    # ---- polling

    def hand_out(self, records: Records) -> Records:
        """Python raises KeyboardInterrupt only at calls and loops, so none comes between this and a caller's return."""
        end = self._next + len(records)
        if self._is_explicit:
            self._held, self._next = {(record.topic, record.partition, record.offset): False for record in records}, end
        else:
            self._due, self._next = (self._records[self._next : end], c.ACKNOWLEDGE_ACCEPT), end
        return records

    def hand_out_list(self, records: Records) -> Records:
        """Works like hand_out(), but in implicit mode returns a list that follows the application's loop."""
        if records and not self._is_explicit:
            self._last = LastPoll(self._records[self._next : self._next + len(records)], records)
            records = self._last.records
        return self.hand_out(records)

    def take_ready(self) -> Records:
        """Takes a waiting record for an iterator, unless it is time for take_one()."""
        if monotonic() >= self._turn_ends or self.is_interrupted or self._backend.is_closing:
            return []
        self._begin()
        return self._decode(1)

    async def take_one(self, timeout: float) -> Records:
        """For an iterator, which ends when the consumer is closed, but not while a record waits for its schema."""
        try:
            while not (records := await self.take(timeout, 1)) and self._blocked:
                await self._wait(1.0)
        except errors.ClosedError:
            if not self._backend.is_closing:  # the callback has used another client
                raise
            return []
        self._turn_ends = monotonic() + _SECONDS_PER_TURN
        return records

    async def take(self, timeout: float, limit: int = sys.maxsize) -> Records:
        """Finishes the last records, and waits for more. The caller hands them out."""
        backend, deadline = self._backend, monotonic() + timeout
        if backend.is_closing:
            raise backend.closed_error()
        if not backend.blocks:
            backend.driver.attach()
        handle = self._begin()
        try:
            self._thread = threading.get_ident()
            if not backend.blocks:
                await asyncio.sleep(0)  # a backlog must not starve other tasks
            while True:
                self._run_library(handle, sends_now=limit > 1)
                if (records := self._decode(limit)) or monotonic() >= deadline:
                    return records
                await self._wait(deadline - monotonic())
        finally:
            self._thread = None

    def _begin(self) -> Handle:
        handle = self._backend.handle
        if self._thread is not None:
            raise errors.ConcurrentModificationError("the share consumer is already being polled")
        if self._held:
            for key, has_outcome in self._held.items():
                if not has_outcome:
                    raise errors.IllegalStateError(f"acknowledge {_name(*key)} before you ask for more records")
            self._held = {}
        last = self._last
        if (left := self._finish(handle, last.left_at_next_poll() if last else ())) and last:
            last.end_loops()
            self._records, self._next, self._due = left + self._records[self._next :], 0, None
        self._due, self._last = None, None
        return handle

    def _run_library(self, handle: Handle, sends_now: bool) -> None:
        """Sends acknowledgements, and polls unless records are waiting."""
        if self._backend.is_closing:
            raise self._backend.closed_error()
        self.raise_wakeup()
        self._convert()
        mailbox = self._backend.driver.mailbox
        try:
            if self._next >= len(self._records):
                polled = Handle("records")
                self._polled = polled
                c.share_consumer_poll(handle, 0, polled.out)
                self._convert()
            elif sends_now or monotonic() >= self._sends_at:
                c.share_consumer_commit_async(handle)
                self._sends_at = monotonic() + _SEND_INTERVAL
        finally:
            mailbox.dispatch(False)
        self.callbacks.run()

    def _convert(self) -> None:
        if polled := self._polled:
            self._sends_at = monotonic() + _SEND_INTERVAL
            self._records, self._next, self._polled = _native.records_at(polled.address), 0, None

    async def _wait(self, left: float) -> None:
        """Waits in slices, so that last-poll-seconds-ago tells an idle consumer from a stuck one."""
        backend, blocked = self._backend, self._blocked
        await backend.driver.until(
            lambda: self.is_interrupted or backend.is_closing or (blocked and blocked.future.done()),
            min(left, 1.0),
            None if blocked else self.descriptor,
        )

    # ---- deserializing

    def _decode(self, limit: int) -> Records:
        """Deserializes waiting records up to the first that fails. Its error is raised once it is the first of all."""
        waiting, decoder, outer = self._records[self._next : self._next + limit], self._decoder, self._thread
        if decoder is None or not waiting:
            return [*waiting]
        records: Records = []
        try:
            self._thread = threading.get_ident()
            if blocked := self._blocked:
                if not blocked.future.done():
                    return []
                self._blocked = None
                Decoder.check(waiting[0], blocked)
            for record in waiting:
                records.append(decoder(record))
        except Exception as error:
            if not records:
                self._on_failure(waiting[0], error)
        finally:
            self._thread = outer
        return records

    def _on_failure(self, record: ConsumerRecord, error: Exception) -> None:
        if isinstance(error, WouldBlock):
            self._backend.driver.watch(error.future)
            self._blocked = error
            return
        # After any other error, the next poll tries the record again.
        if isinstance(error, (errors.RecordDeserializationError, errors.SchemaMismatchError)):
            held = {(record.topic, record.partition, record.offset): True}
            self._held, self._due, self._next = held, ((record,), c.ACKNOWLEDGE_RELEASE), self._next + 1
        raise error


def _name(topic: str, partition: int, offset: int) -> str:
    return f"the record at offset {offset} of {topic}-{partition}"


class Callbacks:
    """Keeps the results of acknowledgements until the library's call has returned, so that the callback may raise."""

    def __init__(self) -> None:
        self.function: AcknowledgementCallback | None = None
        self.is_running = False
        self._results: list[Any] = []
        self.target = (self._results.append, self._results)  # for _native.on_done

    def run(self) -> None:
        while self._results:
            if isinstance(result := self._results.pop(0), BaseException):
                raise result
            rows, failure = result
            offsets: dict[tuple[str, int], set[int]] = {}
            for row in rows:
                offsets.setdefault(row[:2], set()).add(row[2])
            try:
                self.is_running = True
                if self.function:
                    by_partition = {TopicPartition(*key): values for key, values in offsets.items()}
                    self.function(by_partition, failure and errors._exception(*failure))
            finally:
                self.is_running = False
