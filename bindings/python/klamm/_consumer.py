"""The consumer's operations.

The library's positions are past all records in the cursor, although an iterator returns them one by one. Commits
therefore correct the positions, and calls that could commit by themselves first seek back.
"""
import asyncio
import contextlib
import math
import sys
import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Any

from . import _arguments, _library, errors
from . import _c as c
from ._arguments import millis, seconds
from ._client import EXIT_TIMEOUT, BlockingClient, Client, Backend, blocking, plain
from ._driver import Call, run
from ._library import Handle, Rows, partition_list
from ._listeners import Listeners
from ._native import Record
from ._progress import Progress, Reader
from ._types import (
    CommitCallback,
    Config,
    Listener,
    OffsetAndMetadata,
    OffsetAndTimestamp,
    Offsets,
    Partition,
    TokenProvider,
    TopicPartition,
)


class GroupMetadata:
    """A snapshot of a consumer's identity in its group, for Producer.send_offsets_to_transaction()."""

    def __init__(self, handle: Handle) -> None:
        self._handle = _arguments.instance("handle", handle, Handle)


class ConsumerBackend(Backend):
    kind = "consumer"
    timeout_keys = ("default.api.timeout.ms", "max.poll.interval.ms", "retry.backoff.ms")

    def __init__(self, config: Config, token_provider: TokenProvider | None, blocks: bool) -> None:
        self.progress = Progress()
        self.cursor = self.progress.cursor
        self._listeners = Listeners(self)
        self._commits: list[tuple[Call, CommitCallback]] = []
        self._polling_thread: int | None = None
        self._membership = c.DEFAULT_MEMBERSHIP
        self._close_deadline = math.inf  # also bounds the requests of listeners
        super().__init__(config, token_provider, blocks)
        self._ready = _library.number(c.consumer_ready_descriptor, self.handle)

    @property
    def handle(self) -> Handle:
        handle = super().handle
        if self._is_polled_elsewhere():
            raise errors.ConcurrentModificationError("another thread is polling the consumer; stop it with wakeup()")
        return handle

    def _is_polled_elsewhere(self) -> bool:
        return self._polling_thread not in (None, threading.get_ident())

    # ---- the cursor

    def on_exception(self) -> None:
        if not self._is_polled_elsewhere():
            self.progress.put_back()

    def rewind(self, partitions: Collection[TopicPartition] | None = None) -> None:
        """Makes the library fetch the unread records again."""
        offsets = {key: at for key, at in self.progress.unread().items() if partitions is None or key in partitions}
        if offsets:
            c.consumer_seek_all(self.handle, partition_list(offsets))
            self.progress.forget(offsets, unread_only=True)

    # ---- polling

    def wakeup(self) -> None:
        """Makes the waiting call, or else the next one, raise WakeupError. Any thread or signal handler may call it."""
        self.cursor.is_interrupted = True
        with contextlib.suppress(errors.IllegalStateError):
            self.driver.wake()

    def _is_woken(self) -> bool:
        return self.cursor.is_interrupted and not self.is_closing

    def _raise_wakeup(self) -> None:
        if self._is_woken():
            self.cursor.is_interrupted = False
            raise errors.WakeupError("wakeup() interrupted the call")

    def _poll_library(self, handle: Handle) -> None:
        driver = self.driver
        try:
            self.cursor.poll(handle.address)
        finally:
            driver.mailbox.dispatch(False)

    def _run_commit_callbacks(self) -> None:
        while self._commits and self._commits[0][0].is_done():
            commit, callback = self._commits.pop(0)
            rows, error = commit.outcome()
            callback(_library.offsets_in(rows), error)

    async def fill(self, timeout: float, reader: Reader = None) -> bool:
        """Finishes the records in progress, and waits for more. Returns whether the cursor has any."""
        handle = self.handle
        if self._polling_thread is not None or self._listeners.is_caller():
            raise errors.ConcurrentModificationError("the consumer is already being polled")
        try:
            self._polling_thread = threading.get_ident()
            self.progress.on_poll(reader)
            if self.cursor.next < len(self.cursor.records):
                self.rewind(self.paused())  # an exception may have put back a record after pause()
            return await self._fill(handle, time.monotonic() + timeout)
        finally:
            self._polling_thread = None

    async def _fill(self, handle: Handle, deadline: float) -> bool:
        driver, cursor, listeners = self.driver, self.cursor, self._listeners
        if not self.blocks:
            driver.attach()
            await asyncio.sleep(0)  # a backlog must not starve other tasks
        while True:
            self._raise_wakeup()
            listeners.raise_exception()
            if cursor.next == len(cursor.records) and listeners.is_idle() and not self.is_closing:
                self._poll_library(handle)
                listeners.raise_exception()
                self._run_commit_callbacks()
            if self.is_closing:
                raise self.closed_error()
            if cursor.next < len(cursor.records) and listeners.is_idle():
                return True
            left = deadline - time.monotonic()
            if left <= 0:
                return False
            if listeners.is_idle():
                # In slices, so that last-poll-seconds-ago tells an idle consumer from a stuck one.
                await driver.until(lambda: cursor.is_interrupted or self.is_closing, min(left, 1.0), self._ready)
            else:
                await driver.until(lambda: listeners.is_idle() or self.is_closing, left)

    async def refill(self, timeout: float, reader: Reader = None) -> bool:
        """Like fill(), but for an iterator, which ends when the consumer is closed."""
        try:
            return await self.fill(timeout, reader)
        except errors.ClosedError:
            if not self.is_closing:  # a listener has used another client
                raise
            return False

    async def poll(self, timeout: float, reader: Reader) -> list[Record]:
        if not await self.fill(timeout, reader):
            return []
        records, self.cursor.next = self.progress.batch(), len(self.cursor.records)
        return records

    # ---- subscriptions

    def subscribe(
        self,
        topics: Iterable[str] | None = None,
        *,
        pattern: str | None = None,
        on_assigned: Listener | None = None,
        on_revoked: Listener | None = None,
        on_lost: Listener | None = None,
    ) -> None:
        """Joins the group group.id for these topics, or for all whose full name matches `pattern` (RE2 syntax).

        The listeners get the partitions that move, and may seek and commit. They run during a poll, unsubscribe() or
        close(), which raises their exceptions. on_lost defaults to on_revoked. In klamm.aio they may be coroutines.
        """
        functions = {"on_assigned": on_assigned, "on_revoked": on_revoked, "on_lost": on_lost or on_revoked}
        for name, function in functions.items():
            _arguments.function(name, function, may_be_async=not self.blocks)
        names = _arguments.texts("topics", () if topics is None else topics)
        expression = None if pattern is None else _arguments.text("pattern", pattern)
        if bool(len(names)) == (pattern is not None):
            raise ValueError("subscribe() needs either topics or a pattern")
        self.rewind()
        callbacks = self._listeners.callbacks
        if pattern is None:
            c.consumer_subscribe(self.handle, names, len(names), callbacks)
        else:
            c.consumer_subscribe_pattern(self.handle, expression, callbacks)
        self._listeners.functions = functions

    async def unsubscribe(self) -> None:
        """Gives up all partitions and leaves the group. As in Java, it commits nothing."""
        listeners = self._listeners
        if not self.blocks:  # the library cannot wait for a coroutine here
            if not listeners.is_caller():
                await self.driver.until(listeners.is_idle)
                if partitions := self.assignment():
                    listeners.notify("on_revoked", partitions, may_extend=False)
                await self.driver.until(listeners.is_idle)
            listeners.functions = {}
        self._change_assignment([], c.consumer_unsubscribe)

    def assign(self, partitions: Iterable[Partition]) -> None:
        """Reads these partitions without joining a group. Replaces the previous list."""
        checked = _arguments.partitions("partitions", partitions)
        self._change_assignment(checked, c.consumer_assign, partition_list(checked))

    def _change_assignment(self, kept: list[TopicPartition], function: Callable[..., None], *arguments: object) -> None:
        self.rewind()
        before = self.assignment()
        function(self.handle, *arguments)
        self.progress.forget(set(before).difference(kept))
        self._listeners.functions = {}
        self._listeners.raise_exception()

    def assignment(self) -> list[TopicPartition]:
        """Returns the partitions that the consumer reads."""
        return _library.partitions_in(_library.rows(c.consumer_assignment, self.handle))

    def pause(self, partitions: Iterable[Partition]) -> None:
        """Returns no more records from these partitions until they are resumed."""
        checked = _arguments.partitions("partitions", partitions)
        self.rewind(set(checked))
        c.consumer_pause(self.handle, partition_list(checked))

    def resume(self, partitions: Iterable[Partition]) -> None:
        """Undoes pause()."""
        c.consumer_resume(self.handle, _list_of(partitions))

    def paused(self) -> list[TopicPartition]:
        """Returns the paused partitions."""
        return _library.partitions_in(_library.rows(c.consumer_paused, self.handle))

    def group_metadata(self) -> GroupMetadata:
        """Returns the consumer's identity in its group. A rebalance makes it stale, so get one per transaction."""
        return GroupMetadata(_library.create("group_metadata", c.consumer_group_metadata, self.handle))

    # ---- positions

    def seek(self, partition: Partition, offset: int | OffsetAndMetadata) -> None:
        """Sets the offset of a partition's next record."""
        offsets = {_arguments.partition("partition", partition): _arguments.offset("offset", offset)}
        c.consumer_seek_all(self.handle, partition_list(offsets))
        self.progress.forget(offsets)

    def seek_to_beginning(self, partitions: Iterable[Partition] | None = None) -> None:
        """Seeks these partitions, or all assigned ones. The next poll() or position() looks up the offsets."""
        self._reset(c.consumer_seek_to_beginning, partitions)

    def seek_to_end(self, partitions: Iterable[Partition] | None = None) -> None:
        """Like seek_to_beginning(), but skips all records that exist when the offsets are looked up."""
        self._reset(c.consumer_seek_to_end, partitions)

    def _reset(self, function: Callable[..., None], partitions: Iterable[Partition] | None) -> None:
        checked = self.assignment() if partitions is None else _arguments.partitions("partitions", partitions)
        function(self.handle, partition_list(checked))
        self.progress.forget(checked)

    def positions(self) -> dict[TopicPartition, OffsetAndMetadata]:
        """Returns the offsets that commit() would store: those after the records that were returned so far."""
        return self._library_positions() | self.progress.unread(to_commit=True)

    def _library_positions(self) -> dict[TopicPartition, OffsetAndMetadata]:
        return _library.offsets_in(_library.rows(c.consumer_positions, self.handle))

    async def position(self, partition: Partition, timeout: float | None = None) -> int:
        """Returns the offset of a partition's next record. Waits if it has to be looked up."""
        topic, index = checked = _arguments.partition("partition", partition)
        deadline = self._deadline(timeout)
        while not (unread := self.progress.unread().get(checked)):
            try:
                return _library.number(c.consumer_position, self.handle, topic.encode(), index, 0)
            except errors.KafkaTimeoutError:
                if time.monotonic() >= deadline:
                    raise
            await self.pause_for(0.005)
        return unread.offset

    def current_lag(self, partition: Partition) -> int | None:
        """Returns the distance from a partition's position to its last known end, or None if either is unknown."""
        topic, index = checked = _arguments.partition("partition", partition)
        lag = _library.number(c.consumer_current_lag, self.handle, topic.encode(), index)
        if lag >= 0 and (unread := self.progress.unread().get(checked)):
            lag += self._library_positions().get(checked, unread).offset - unread.offset
        return lag if lag >= 0 else None

    # ---- requests. Their timeouts are in seconds, and default to default.api.timeout.ms.

    def _deadline(self, timeout: float | None) -> float:
        limit = seconds("timeout", timeout, self.seconds_of("default.api.timeout.ms", 60))
        return min(time.monotonic() + limit, self._close_deadline)

    async def pause_for(self, duration: float) -> None:
        await self.driver.until(self._is_woken, duration)
        self._raise_wakeup()

    async def _request(self, function: Callable[..., None], argument: object, timeout: float | None) -> Rows:
        driver = self.driver
        if self.is_closing:
            timeout = max(self._deadline(timeout) - time.monotonic(), 0)
        request = driver.start(function, self.handle, argument, millis("timeout", timeout))
        await driver.until(lambda: request.is_done() or self._is_woken())
        self._raise_wakeup()
        return await driver.result(request)

    def _to_commit(self, offsets: Offsets | None) -> Handle | None:
        if offsets is not None:
            checked = _arguments.offsets("offsets", offsets)
            self.progress.finish_before(checked)
            return partition_list(checked)
        self.progress.finish()
        return partition_list(self.positions()) if self.cursor.current < len(self.cursor.records) else None

    async def commit(self, offsets: Offsets | None = None, timeout: float | None = None) -> None:
        """Commits these offsets, or those after the records that were returned so far. Retries and waits."""
        await self._request(c.consumer_commit_with_retries, self._to_commit(offsets), timeout)

    def commit_async(self, offsets: Offsets | None = None, on_commit: CommitCallback | None = None) -> None:
        """Commits without waiting or retrying. A later poll or close() calls on_commit(offsets, error)."""
        _arguments.function("on_commit", on_commit)
        arguments = (self.handle, self._to_commit(offsets))
        if on_commit is None:
            return c.consumer_commit_async(*arguments, None, None)
        commit = Call()
        self.driver.collect()  # releases the earlier calls
        self.driver.begin(commit, c.consumer_commit_async, *arguments, commit.done, commit.user)
        self._commits.append((commit, on_commit))

    async def committed(
        self, partitions: Iterable[Partition], timeout: float | None = None
    ) -> dict[TopicPartition, OffsetAndMetadata]:
        """Returns the group's committed offsets. Omits partitions that have none."""
        return _library.offsets_in(await self._request(c.consumer_committed_async, _list_of(partitions), timeout))

    async def beginning_offsets(
        self, partitions: Iterable[Partition], timeout: float | None = None
    ) -> dict[TopicPartition, int]:
        """Returns the first offset of each partition."""
        return _numbers_in(await self._request(c.consumer_beginning_offsets_async, _list_of(partitions), timeout))

    async def end_offsets(
        self, partitions: Iterable[Partition], timeout: float | None = None
    ) -> dict[TopicPartition, int]:
        """Returns the offset after each partition's last record. With read_committed, that is the last stable one."""
        return _numbers_in(await self._request(c.consumer_end_offsets_async, _list_of(partitions), timeout))

    async def offsets_for_times(
        self, timestamps: Mapping[Any, int], timeout: float | None = None
    ) -> dict[TopicPartition, OffsetAndTimestamp | None]:
        """Returns each partition's first record at or after a timestamp in milliseconds, or None if there is none."""
        checked = {
            _arguments.partition("a key in timestamps", key): _arguments.integer("a value in timestamps", value, 64)
            for key, value in _arguments.pairs("timestamps", timestamps)
        }
        rows = await self._request(c.consumer_offsets_for_times_async, partition_list(checked), timeout)
        return {
            TopicPartition(topic, index): OffsetAndTimestamp(offset, timestamp, epoch) if offset >= 0 else None
            for topic, index, offset, _, epoch, timestamp in rows
        }

    async def partitions_for(self, topic: str, timeout: float | None = None) -> list[TopicPartition]:
        """Returns a topic's partitions, or an empty list if the topic does not exist."""
        name, deadline = _arguments.text("topic", topic), self._deadline(timeout)
        while True:
            left = max(deadline - time.monotonic(), 0)
            try:
                return _library.partitions_in(await self._request(c.consumer_partitions_for_async, name, left))
            except errors.KafkaError as error:
                if not error.retriable:
                    raise
                await self.pause_for(min(self.seconds_of("retry.backoff.ms", 0.1), deadline - time.monotonic()))
                if time.monotonic() >= deadline:
                    raise errors.KafkaTimeoutError(
                        f"no metadata for topic {topic!r} arrived in time: {error}"
                    ) from None

    # ---- closing

    async def close(self, timeout: float | None = None, *, leave_group: bool | None = None) -> None:
        """Commits if enable.auto.commit is true, and leaves the group. Takes at most `timeout` seconds, by default 30.

        While an exception is being handled, the commit omits the records in progress. By default, a static member
        remains in its group; `leave_group` overrides that either way.
        """
        seconds("timeout", timeout)
        if leave_group is not None:
            leaves = _arguments.instance("leave_group", leave_group, bool)
            self._membership = c.LEAVE_GROUP if leaves else c.REMAIN_IN_GROUP
        if not self.is_closed and not self.is_inherited() and self.handle:
            if self._listeners.is_caller():
                raise errors.IllegalStateError("a listener cannot close its consumer; raise an exception instead")
            self.progress.on_close()
            if sys.exception():
                self.on_exception()
            self.is_closing = self.cursor.is_interrupted = True  # ends the iterators
        await super().close(timeout)

    def abandon(self, timeout: float = EXIT_TIMEOUT, at_exit: bool = False) -> None:
        if not self._is_polled_elsewhere():  # by a daemon thread
            self.cursor.is_interrupted = True
            super().abandon(timeout, at_exit)

    def _drop_records(self) -> None:
        try:
            self.rewind()
        except errors.KafkaError as error:
            if not error.fatal:  # otherwise the consumer cannot commit either
                raise
        self.cursor.records[:], self.cursor.current, self.cursor.next = [], 0, 0

    async def finish(self, timeout: float | None) -> None:
        driver, handle, listeners = self.driver, self.handle, self._listeners
        deadline = self._close_deadline = time.monotonic() + seconds("timeout", timeout, 30)
        self._drop_records()
        closed = driver.start(c.consumer_close_async, handle, millis("timeout", timeout), self._membership)
        while not closed.is_done() and time.monotonic() < deadline:
            with contextlib.suppress(errors.ClosedError):
                self._poll_library(handle)
            listeners.raise_interruption()
            await driver.until(closed.is_done, 0.05, self._ready)  # in slices: a poll may take the descriptor over
        await driver.until(listeners.is_idle, deadline - time.monotonic())
        self.stop(handle)
        self._run_commit_callbacks()
        listeners.raise_exception()

    def stop(self, handle: Handle) -> None:
        self._drop_records()
        self._listeners.cancel()
        c.consumer_close_with(handle, 0, self._membership)


def _list_of(partitions: Iterable[Partition]) -> Handle:
    return partition_list(_arguments.partitions("partitions", partitions))


def _numbers_in(rows: Rows) -> dict[TopicPartition, int]:
    return {partition: at.offset for partition, at in _library.offsets_in(rows).items()}


class ConsumerBase(Client[ConsumerBackend]):
    def __init__(
        self, config: Config, topics: Iterable[str] | None = None, *, token_provider: TokenProvider | None = None
    ) -> None:
        self._start(ConsumerBackend(config, token_provider, blocks=isinstance(self, BlockingClient)))
        try:
            if topics is not None:
                self.subscribe(topics)
        except Exception:
            self._backend.abandon()
            raise

    subscribe = plain(ConsumerBackend.subscribe)
    assign = plain(ConsumerBackend.assign)
    assignment = plain(ConsumerBackend.assignment)
    pause = plain(ConsumerBackend.pause)
    resume = plain(ConsumerBackend.resume)
    paused = plain(ConsumerBackend.paused)
    seek = plain(ConsumerBackend.seek)
    seek_to_beginning = plain(ConsumerBackend.seek_to_beginning)
    seek_to_end = plain(ConsumerBackend.seek_to_end)
    positions = plain(ConsumerBackend.positions)
    current_lag = plain(ConsumerBackend.current_lag)
    commit_async = plain(ConsumerBackend.commit_async)
    group_metadata = plain(ConsumerBackend.group_metadata)


class Consumer(ConsumerBase, BlockingClient[ConsumerBackend]):
    """Reads records. Only one thread at a time may use it, except for wakeup() and metrics().

    `config` has the keys of Java's consumer. `token_provider` returns tokens for OAUTHBEARER, on a separate thread.
    A forked child cannot use it.
    """

    def __iter__(self) -> Iterator[Record]:
        return self.records()

    def records(self, timeout: float | None = None) -> Iterator[Record]:
        """Returns the records one by one, until none arrives for `timeout` seconds or the consumer is closed.

        No commit covers a record that was not returned. If an exception ends the loop, its record is returned again.
        """
        limit = seconds("timeout", timeout)
        self._backend.check_usable()
        return self._backend.cursor.iterate(lambda: run(self._backend.refill(limit)))

    def poll(self, timeout: float | None = None) -> list[Record]:
        """Returns up to max.poll.records records, or an empty list after `timeout` seconds.

        Also runs rebalances, listeners and the automatic commit, which covers the records of earlier calls.
        """
        cursor = self._backend.cursor
        run(self._backend.fill(seconds("timeout", timeout)))
        # Python raises KeyboardInterrupt only at calls and loops, so none comes between the assignment and the return.
        records, cursor.next = self._backend.progress.batch(), len(cursor.records)
        return records

    wakeup = plain(ConsumerBackend.wakeup)
    unsubscribe = blocking(ConsumerBackend.unsubscribe)
    position = blocking(ConsumerBackend.position)
    commit = blocking(ConsumerBackend.commit)
    committed = blocking(ConsumerBackend.committed)
    beginning_offsets = blocking(ConsumerBackend.beginning_offsets)
    end_offsets = blocking(ConsumerBackend.end_offsets)
    offsets_for_times = blocking(ConsumerBackend.offsets_for_times)
    partitions_for = blocking(ConsumerBackend.partitions_for)
    close = blocking(ConsumerBackend.close)
