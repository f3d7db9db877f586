"""Polls a consumer, and knows which records the application has finished.

    a partition   | finished | unfinished, or else taken | in the library
                                                         ^ the library's position

The records that were handed out last are `unfinished`. Asking for more finishes those that the application's loop has
reached, and puts back the others, so the library may commit its positions during any poll. Records are `taken` only
inside a poll, while they are deserialized, or if Ctrl-C has interrupted that. A record that is `put back` returns to
the library's buffer, and the position moves back to it. It is `blocked` if that happened because its deserializer has
raised an error or waits for a schema.

This is the poll() of Java's KafkaConsumer, built from calls that never block. It runs on the application's thread, or
in a task of klamm.aio. There, a rebalance listener may be a coroutine, which runs in a task of its own after the
library has called it. The listeners are `idle` while no such task exists. The cursor is the C extension's fast path:
while it `is_ready`, an iterator takes its next record without calling take().

Invariants:
- No exception, cancellation or signal inside a poll skips a record. Each taken record is handed out or put back.
- One poll runs at a time. It takes no records until the listeners are idle, because they may still seek.
- A record that cannot be deserialized stays next in its partition until the application seeks past it.
"""

import asyncio
import contextlib
import dataclasses
import sys
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from typing import Any, TypeAlias

from . import _arguments, _library, _native, errors
from . import _c as c
from ._client import EXIT_TIMEOUT, Backend
from ._clock import monotonic
from ._driver import Call
from ._listeners import Listeners
from ._native import ConsumerRecord
from ._polled import LastPoll, split
from ._serialization import Decoder, WouldBlock
from ._types import OffsetAndMetadata, TopicPartition

CommitCallback: TypeAlias = Callable[[dict[TopicPartition, OffsetAndMetadata], errors.KafkaError | None], object]
Positions: TypeAlias = dict[TopicPartition, OffsetAndMetadata]
Records: TypeAlias = list[ConsumerRecord[Any, Any]]
_TIME_TO_FETCH = 5.0  # seconds for a record that was put back to come again, if a rebalance has dropped it


def first_offsets(records: Sequence[ConsumerRecord]) -> Positions:
    """Lists the last partition first, so that putting each back at the front of the buffer restores their order."""
    first = {(record.topic, record.partition): record for record in reversed(records)}
    return {
        TopicPartition(*key): OffsetAndMetadata(record.offset, "", record.leader_epoch) for key, record in first.items()
    }


def _checked_count(handle: _library.Handle, count: int) -> int:
    """Also raises if it exceeds max.poll.records, which a poll with a timeout of 0 would otherwise not notice."""
    checked = _arguments.integer("count", count, least=1)
    _library.number(c.consumer_has_records, handle, checked)
    return checked


@dataclasses.dataclass
class _Progress:
    """The records that a poll has taken from the library, and the offsets after them."""

    records: Sequence[ConsumerRecord] = ()
    offsets: Positions = dataclasses.field(default_factory=dict)

    def offsets_after(self, count: int) -> Positions:
        """Returns the offsets that cover only the first `count` records."""
        left = first_offsets(self.records[count:])
        # The test only saves work: with no records left, every partition is kept.
        begun = first_offsets(self.records[:count]) if left else {}
        # A partition with records left ends at the first of them. If none of its records was handed out, it has made no
        # progress, and is left out.
        return {key: left.get(key, at) for key, at in self.offsets.items() if key in begun or key not in left}


@dataclasses.dataclass
class TransactionLink:
    """What a consumer shares with the producers that commit its offsets, which may run on other threads."""

    committed: Positions = dataclasses.field(default_factory=dict)  # by transactions, since the last poll or seek
    is_rewound: bool = False  # rewind() has moved a position back, and nothing was subscribed or assigned since
    was_position_read: bool = False  # by the application, after that rewind


class Reader:
    def __init__(self, backend: Backend, decoder: Decoder | None) -> None:
        driver, handle = backend.check_usable()
        self.cursor = _native.Cursor(handle.address, driver.mailbox)
        self.listeners = Listeners(backend)
        self.commits: list[tuple[Call, CommitCallback]] = []
        self.link = TransactionLink()
        self.descriptor = _library.number(c.consumer_ready_descriptor, handle)
        self.follows_loop = backend.config.get("enable.auto.commit", "").strip().lower() not in ("false", "f", "0")
        self._backend, self._decoder = backend, decoder
        self._last: LastPoll | None = None  # has the unfinished records, if poll() has returned them as a list
        self.was_poll_cancelled = False  # during a listener, and nothing has waited for the listeners since
        self._thread: int | None = None  # that of the running poll
        self._blocked: tuple[ConsumerRecord, Exception] | None = None  # was put back, with what the decoder has raised

    def is_polled_elsewhere(self) -> bool:
        return self._thread not in (None, threading.get_ident())

    # ---- positions

    def positions(self) -> Positions:
        """Returns the offsets after the records that were handed out."""
        offsets = _library.offsets_in(_library.rows(c.consumer_positions, self._backend.handle))
        # A wakeup has ended on_partitions_assigned, perhaps before its seek. Committing these could skip records.
        for partition in self.listeners.interrupted:
            offsets.pop(partition, None)
        # The library's position is past the taken records, but the application has not seen them.
        return offsets | first_offsets(self.cursor.taken)

    def finish(self, offsets: Positions | None = None) -> None:
        """Finishes all records, or those before an explicit commit, so that no later commit goes back to them."""
        ends = {tuple(partition): at.offset for partition, at in (offsets or {}).items()}
        left = () if offsets is None else self.cursor.unfinished
        self.cursor.unfinished = tuple(
            record for record in left if record.offset >= ends.get((record.topic, record.partition), 0)
        )

    def finish_looped(self, is_unwinding: bool) -> None:
        """Finishes the records of a list that the loop has moved past, because the consumer gives up its partitions."""
        if self._last:
            left, _ = split(self.cursor.unfinished, self._last.left_at_close(is_unwinding))
            self.cursor.unfinished, self._last = left, None

    def unreached(self) -> Positions:
        """Returns the offsets at which the next poll continues, if the last loop has ended early."""
        if not self._last:
            return {}
        left, _ = split(self.cursor.unfinished, self._last.left_at_next_poll())
        return self._earlier(first_offsets(left)) if left else {}

    def note_seek(self, partitions: Collection[tuple[str, int]]) -> None:
        """The application's own position wins over the end of its loop."""
        if self.follows_loop:
            left = self.cursor.unfinished
            self.cursor.unfinished = tuple(one for one in left if (one.topic, one.partition) not in partitions)

    def finish_transacted(self) -> None:
        """Finishes the records that a transaction has committed."""
        committed, self.link.committed = self.link.committed, {}
        # The test only saves work: empty offsets finish nothing.
        if committed:
            self.finish(committed)

    def put_back(self, kept: int = 0) -> None:
        """Returns the taken records to the front of the library's buffer, except for the first `kept`."""
        if offsets := first_offsets(self.cursor.taken[kept:]):
            c.consumer_put_back(self._backend.handle, _library.partition_list(offsets))
        self.cursor.taken = self.cursor.taken[:kept]

    def rewind(self) -> None:
        """Also puts back the unfinished records, so that no commit of the library or a listener covers them."""
        self.cursor.is_ready = False
        self.put_back()
        # Going back over records that a transaction has committed would process them twice.
        self.finish_transacted()
        if first := first_offsets(self.cursor.unfinished):
            earlier = self._earlier(first)
            self.link.is_rewound |= bool(earlier)
            self._seek(earlier)
            self.finish()

    def repeat_unfinished(self) -> None:
        """Works like rewind(), but also undoes a seek or a reset that came after the unfinished records."""
        self.cursor.is_ready = False
        self.put_back()
        assigned = self._assigned()
        # A rebalance may have taken a partition away, and the library refuses to seek in that one.
        self._seek({key: at for key, at in first_offsets(self.cursor.unfinished).items() if key in assigned})
        self.finish()

    def _earlier(self, offsets: Positions) -> Positions:
        """Leaves out the partitions that have moved further back, or have no position, as after a revocation."""
        now = self.positions()
        return {key: at for key, at in offsets.items() if at.offset < now.get(key, at).offset}

    def _put_back_unreached(self) -> None:
        if self._last and (unreached := self.unreached()):
            self._last.end_loops()
            c.consumer_put_back(self._backend.handle, _library.partition_list(unreached))
        self.cursor.unfinished, self._last = (), None

    def _assigned(self) -> set[TopicPartition]:
        return set(_library.partitions_in(_library.rows(c.consumer_assignment, self._backend.handle)))

    def _seek(self, offsets: Positions) -> None:
        if offsets:
            c.consumer_seek_all(self._backend.handle, _library.partition_list(offsets))

    # ---- wakeups and callbacks

    def is_woken(self) -> bool:
        # wakeup() sets is_interrupted. close() sets it too, to end the iterators, which must not fail the requests of
        # its listeners with WakeupError.
        return self.cursor.is_interrupted and not self._backend.is_closing

    def raise_wakeup(self) -> None:
        if self.is_woken():
            self.cursor.is_interrupted = False
            raise errors.WakeupError("wakeup() interrupted the call")

    def _repeat_interrupted_listener(self) -> None:
        """Calls on_partitions_assigned again, or its partitions would be read without the seek that it had to make."""
        interrupted, self.listeners.interrupted = self.listeners.interrupted, []
        # A rebalance may have revoked them since.
        if partitions := sorted(self._assigned().intersection(interrupted)):
            self.listeners.notify("on_partitions_assigned", partitions, may_extend=False)

    def run_events(self, handle: _library.Handle) -> None:
        mailbox = self._backend.driver.mailbox
        try:
            c.consumer_run_events(handle)
        finally:
            mailbox.dispatch(False)  # passes on the library's log lines

    def run_commit_callbacks(self) -> None:
        # Callbacks run in the order of their commits, as in Java, so stop at the first that has no result yet.
        while self.commits and self.commits[0][0].is_done():
            commit, callback = self.commits.pop(0)
            # An earlier callback may have closed the consumer, which then has no driver.
            if not self._backend.is_closed:
                self._backend.driver.release(commit)
            rows, error = commit.outcome()
            callback(_library.offsets_in(rows), error)

    # ---- polling

    def iterate(self, wait: Callable[[], Records] | None) -> Iterator[ConsumerRecord[Any, Any]]:
        self._backend.check_usable()
        return self.cursor.iterate(self._decode if self._decoder else None, wait)

    async def poll(self, timeout: float, count: int | None) -> Records:
        return self.hand_out_list(await self.take(timeout, count=count))

    async def poll_with_offsets(self, timeout: float) -> tuple[Records, Positions]:
        """Also returns the offsets to commit, and ends early if it has only passed markers or aborted records."""
        progress = _Progress()
        records = self.hand_out(await self.take(timeout, progress=progress))
        return records, progress.offsets_after(len(records))

    def hand_out(self, records: Records) -> Records:
        """Makes the taken records unfinished."""
        # A KeyboardInterrupt after this would skip the records. Python raises it only at calls and loops, and poll()
        # has neither before it returns. The caller of poll_with_offsets() calls repeat_unfinished() on any exception.
        cursor = self.cursor
        cursor.unfinished, cursor.taken = cursor.taken, ()
        # A signal handler may have put them back, by a seek or close(). Returning them too would deliver them twice.
        return records if cursor.unfinished else []

    def hand_out_list(self, records: Records) -> Records:
        """Works like hand_out(), but returns a list that follows the application's loop."""
        if records and self.follows_loop:
            self.cursor.is_ready = False  # an iterator's fast path would skip the records that the loop leaves
            self._last = LastPoll(self.cursor.taken, records)
            records = self._last.records
        return self.hand_out(records)

    async def take_one(self, timeout: float) -> Records:
        """For an iterator, which ends when the consumer is closed, but not while a record waits for its schema."""
        try:
            return await self.take(timeout, is_step=True)
        except errors.ClosedError:
            # A listener may have used another client that is closed. That error must not end the loop silently.
            if not self._backend.is_closing:
                raise
            return []

    async def take(
        self, timeout: float, is_step: bool = False, progress: _Progress | None = None, count: int | None = None
    ) -> Records:
        """Finishes the last records, and waits for more. The caller hands them out.

        is_step: takes one record, for an iterator.
        count: takes at most that many, and none until the library has them or the timeout has expired.
        """
        handle, cursor = self._backend.handle, self.cursor
        limit = 1 if is_step else sys.maxsize if count is None else _checked_count(handle, count)
        # A second poll would finish the records of the first. is_caller() is true inside a listener, which may also run
        # while there is no poll, as after a cancelled one. If that is a coroutine, its poll would wait for itself.
        if self._thread is not None or self.listeners.is_caller():
            raise errors.ConcurrentModificationError("the consumer is already being polled")

        try:
            self._thread, cursor.is_ready, self.was_poll_cancelled = threading.get_ident(), False, False
            self.finish_transacted()
            # Ctrl-C has interrupted the last poll before it handed these out. Taking more would skip them.
            if cursor.taken:
                self.put_back()
            self._put_back_unreached()
            deadline = monotonic() + timeout
            # `blocks` is false only in klamm.aio, whose event loop must watch the library's descriptors.
            if not self._backend.blocks:
                self._backend.driver.attach()
                if not self.listeners.is_idle():
                    self._backend.driver.wake()  # a commit waits for the listener only while no poll does
                await asyncio.sleep(0)  # with a backlog, a poll never waits, and would starve the other tasks

            while True:
                # Another task's close() runs the listeners. The code after this poll must wait for them.
                if self._backend.is_closing:
                    await self._backend.wait_for_tasks()
                was_blocked, gathers = self._blocked, count is not None and monotonic() < deadline
                try:
                    records = self._take_now(handle, limit, progress, gathers)
                except Exception as error:
                    # Raising would end the poll while a listener runs. Keep the exception for the next round.
                    if self._may_end_poll():
                        raise
                    self.listeners.raise_later(error)
                # A listener's coroutine is running. Wait for it even past the timeout, and then look again.
                if not self._may_end_poll():
                    await self._backend.driver.until(self._may_end_poll)
                    continue

                # An iterator ends at its timeout, as if there were no more records. But a record is waiting for its
                # schema, or has just stopped waiting and may have to be fetched again.
                if is_step and (was_blocked or self._blocked):
                    deadline = monotonic() + max(timeout, _TIME_TO_FETCH)
                # Offsets without records mean that the poll has passed markers or aborted records. The caller commits
                # them, or the group would show a lag that never ends. A poll that gathers takes what it has at the end.
                if records or (progress and progress.offsets) or (monotonic() >= deadline and not gathers):
                    break
                await self._wait(deadline - monotonic())

            # The fast path runs no listeners and knows nothing of a blocked record. After an empty poll the library may
            # have events to run, and a blocked record needs _check_blocked().
            cursor.is_ready = bool(records) and not self._blocked
            return records
        except asyncio.CancelledError as error:
            # A cancellation, as by wait_for(), must not end the poll during a listener either. It is delayed below.
            if self._may_end_poll():
                raise
            cancellation, self.was_poll_cancelled = error, True
        finally:
            self._thread = None

        try:
            # The next poll may start meanwhile. The wait has a limit, because the listener may need a cancelled task.
            await self._backend.driver.until(self._may_end_poll, EXIT_TIMEOUT)
            raise cancellation
        finally:
            del cancellation  # its traceback refers to this frame

    def has_orphaned_listener(self) -> bool:
        """Returns true if the listener of a cancelled poll is still running, and the caller is not part of it."""
        listeners = self.listeners
        return self.was_poll_cancelled and not (
            listeners.is_idle() or listeners.is_inside() or self._backend.is_closing
        )

    def raise_for_cancelled_poll(self) -> None:
        """Raises a listener's exception if no poll is left to do so. That listener may have failed to write a batch."""
        backend, listeners = self._backend, self.listeners
        # A running poll raises it itself, and so does close(). Only an asyncio poll can be cancelled. While a listener
        # runs, the exception has to wait, as it does in a poll. A commit calls this first, so that it does not cover
        # that batch.
        if self._thread is None and listeners.is_idle() and not (backend.blocks or backend.is_closing):
            listeners.raise_exception()

    def _may_end_poll(self) -> bool:
        """As in Java, the code after a poll never runs during a listener, or both could write and commit one batch."""
        # During a close, take() waits for close() instead, which limits the time for the listeners.
        return self.listeners.is_idle() or self._backend.is_closing

    def _take_now(self, handle: _library.Handle, limit: int, progress: _Progress | None, gathers: bool) -> Records:
        backend, listeners = self._backend, self.listeners
        self.raise_wakeup()
        listeners.raise_exception()
        # These are the partitions of an on_partitions_assigned that a wakeup has ended.
        if listeners.interrupted:
            self._repeat_interrupted_listener()

        # After a listener, the library needs another call before it looks up positions or rejoins. So repeat until a
        # call has run no listener. That call must wait for a listener's coroutine, which may still seek. If a callback
        # or a signal handler has begun to close the consumer, close() runs the remaining events. listeners.events
        # counts the library's calls of listeners.
        events = None
        while events != listeners.events and listeners.is_idle() and not backend.is_closing:
            events = listeners.events
            self._check_blocked()
            self.run_events(handle)
            listeners.raise_exception()
            self.run_commit_callbacks()

        if backend.is_closing:
            raise backend.closed_error()
        # A running listener may still seek. A blocked record is at the front of the buffer, and would only be taken and
        # put back again.
        if not listeners.is_idle() or self._blocked:
            return []
        # The records stay in the library meanwhile, so neither a commit nor a rebalance can pass them.
        if gathers and not _library.number(c.consumer_has_records, handle, limit):
            return []
        taken = self.cursor.take(limit)
        if progress:
            progress.records = taken
            progress.offsets = _library.offsets_in(self.cursor.next_offsets())
        return self._decode() if self._decoder else list(self.cursor.taken)

    async def _wait(self, left: float) -> None:
        backend, cursor = self._backend, self.cursor
        # The record that was put back keeps the descriptor readable, so waiting for that would be a busy loop. Wait for
        # the schema instead, but only briefly, because the library's events must still run. isinstance() is only a
        # safeguard: after any other failure, the poll returns or raises before it waits.
        if self._blocked and isinstance(self._blocked[1], WouldBlock):
            lookup = self._blocked[1].future
            await backend.driver.until(lambda: lookup.done() or cursor.is_interrupted, min(left, 0.1))
        else:  # in slices, so that last-poll-seconds-ago tells an idle consumer from a stuck one
            await backend.driver.until(lambda: cursor.is_interrupted, min(left, 1.0), self.descriptor)

    # ---- deserializing

    def _decode(self) -> Records:
        """Deserializes the taken records up to the first that fails, and puts back the others."""
        decoder, taken, outer = self._decoder, self.cursor.taken, self._thread
        assert decoder

        records: Records = []
        try:
            # The fast path calls this outside take(). Other threads must be refused then too.
            self._thread = threading.get_ident()
            for record in taken:
                records.append(decoder(record))
        except Exception as error:
            self.cursor.is_ready = False
            self.put_back(len(records))
            # The deserializer needs a schema, whose arrival must wake the poll. Any other error is raised now only if
            # no good record precedes it. Otherwise those are returned first, and the next poll raises it.
            if isinstance(error, WouldBlock):
                with contextlib.suppress(errors.ClosedError):
                    self._backend.driver.watch(error.future)
            elif not records:
                raise
            self._blocked = record, error
        finally:
            self._thread = outer
        return records

    def _check_blocked(self) -> None:
        """Raises the failure of the record that was put back. It stays blocked only while its schema is looked up."""
        if not self._blocked:
            return
        record, error = self._blocked
        partition = TopicPartition(record.topic, record.partition)
        paused = _library.partitions_in(_library.rows(c.consumer_paused, self._backend.handle))
        position = self.positions().get(partition)

        # The record is no longer next if its partition was revoked or reset, or after a seek or pause(). Its failure
        # must then neither be raised nor hold up the other records.
        if position is None or position.offset != record.offset or partition in paused:
            self._blocked = None
        elif not isinstance(error, WouldBlock):
            self._blocked = None
            raise error
        elif error.future.done():
            # This raises if the lookup has failed. Otherwise the record is taken and deserialized again.
            self._blocked = None
            Decoder.check(record, error)
