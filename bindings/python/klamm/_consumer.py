"""The consumer's operations."""

import contextlib
import math
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, ClassVar

from . import _admin_structs as structs
from . import _arguments, _library, errors
from . import _c as c
from ._arguments import millis, seconds
from ._client import EXIT_TIMEOUT, BlockingClient, Client, Backend, blocking, plain
from ._clock import monotonic
from ._driver import Call, log, run
from ._library import Handle, Rows, partition_list
from ._native import ConsumerRecord
from ._range import Bound, Range, RangeReader
from ._reader import CommitCallback, Positions, Reader, TransactionLink, first_offsets
from ._serialization import AnyDeserializer, Decoder
from ._types import (
    Config,
    Listener,
    OffsetAndMetadata,
    OffsetAndTimestamp,
    Offsets,
    Partition,
    TokenCallback,
    TopicPartition,
)

_LISTENER_IS_RUNNING = "offsets were not committed, because a rebalance listener is still running"


class ConsumerGroupMetadata:
    """A consumer's identity in its group, like Java's ConsumerGroupMetadata. See send_offsets_to_transaction()."""

    def __init__(self, handle: Handle, link: TransactionLink) -> None:
        self._handle = _arguments.instance("handle", handle, Handle)
        self._link = link


class ConsumerBackend(Backend):
    kind = "consumer"
    timeout_keys = ("default.api.timeout.ms", "max.poll.interval.ms", "retry.backoff.ms", "retry.backoff.max.ms")

    def __init__(
        self, config: Config, token_callback: TokenCallback | None, blocks: bool, decoder: Decoder | None
    ) -> None:
        self._membership = c.DEFAULT_MEMBERSHIP
        self._close_deadline = math.inf  # also bounds the requests of listeners
        super().__init__(config, token_callback, blocks)
        self.reader = Reader(self, decoder)
        self.cursor, self._listeners = self.reader.cursor, self.reader.listeners

    @property
    def handle(self) -> Handle:
        handle = super().handle
        if self.reader.is_polled_elsewhere():
            raise errors.ConcurrentModificationError("another thread is polling the consumer; stop it with wakeup()")
        return handle

    def _change(self, function: Callable[..., None], *arguments: object) -> None:
        """Calls a function that changes which records come next."""
        self.reader.put_back()
        self.reader.finish_transacted()
        function(self.handle, *arguments)

    def _forget_rewind(self) -> None:
        self.reader.link.is_rewound = self.reader.link.was_position_read = False

    def _note_position_read(self) -> None:
        self.reader.link.was_position_read = self.reader.link.is_rewound

    def wakeup(self) -> None:
        """Makes the waiting call, or else the next one, raise WakeupError, like Java's wakeup().

        Any thread or signal handler may call it. Never raises.
        """
        self.cursor.is_interrupted = True
        with contextlib.suppress(errors.IllegalStateError):
            self.driver.wake()

    # ---- subscriptions

    def subscribe(
        self,
        topics: Iterable[str] | None = None,
        *,
        pattern: str | None = None,
        on_partitions_assigned: Listener | None = None,
        on_partitions_revoked: Listener | None = None,
        on_partitions_lost: Listener | None = None,
    ) -> None:
        """Joins the group for these topics, or all whose full name matches `pattern` (RE2), like Java's subscribe().

        The listeners get the partitions that move, and may seek and commit. They run during a poll, unsubscribe() or
        close(), which raises their exceptions. on_partitions_lost defaults to on_partitions_revoked.
        If WakeupError ends on_partitions_assigned, the next poll calls it again.
        In klamm.aio they may be coroutines, and a poll waits for them even after its timeout.

        Raises KafkaError without group.id, and IllegalStateError after assign() or the other kind of subscription.
        """
        functions = {
            "on_partitions_assigned": on_partitions_assigned,
            "on_partitions_revoked": on_partitions_revoked,
            "on_partitions_lost": on_partitions_lost or on_partitions_revoked,
        }
        for name, function in functions.items():
            _arguments.function(name, function, may_be_async=not self.blocks)
        names = _arguments.texts("topics", () if topics is None else topics)
        expression = None if pattern is None else _arguments.text("pattern", pattern)
        if bool(len(names)) == (pattern is not None):
            raise ValueError("subscribe() needs either topics or a pattern")
        callbacks = self._listeners.callbacks
        if pattern is None:
            self._change(c.consumer_subscribe, names, len(names), callbacks)
        else:
            self._change(c.consumer_subscribe_pattern, expression, callbacks)
        self._listeners.functions = functions
        self._forget_rewind()

    async def unsubscribe(self) -> None:
        """Gives up all partitions and leaves the group, like Java's unsubscribe(). Commits nothing.

        Raises ClosedError after close(), and the exception of a listener.
        """
        listeners = self._listeners
        self.reader.finish_looped(is_unwinding=sys.exception() is not None)
        if not self.blocks:  # the library cannot wait for a coroutine here
            if not listeners.is_caller():
                await self.driver.until(listeners.is_idle_or_closed)
                self.reader.was_poll_cancelled = False
                self.reader.rewind()
                if partitions := self.assignment():
                    listeners.notify("on_partitions_revoked", partitions, may_extend=False)
                await self.driver.until(listeners.is_idle_or_closed)
            listeners.functions = {}
        self.reader.rewind()
        self._change_assignment(c.consumer_unsubscribe)

    def assign(self, partitions: Iterable[Partition]) -> None:
        """Reads these partitions without joining a group, like Java's assign(). Replaces the previous list.

        Raises IllegalStateError if the consumer has a subscription.
        """
        checked = _arguments.partitions("partitions", partitions)
        if not checked:  # the library then unsubscribes
            self.reader.finish_looped(is_unwinding=sys.exception() is not None)
            self.reader.rewind()
        self._change_assignment(c.consumer_assign, partition_list(checked))
        if checked:
            self._forget_rewind()

    def _change_assignment(self, function: Callable[..., None], *arguments: object) -> None:
        self._change(function, *arguments)
        self._listeners.functions = {}
        self._listeners.interrupted = []
        self._listeners.raise_exception()

    def read(self, topic: str, start: Bound, end: Bound, partition: int | None, timeout: float | None) -> RangeReader:
        reader = RangeReader(self, self.reader, topic, (start, end), partition, timeout)
        self.assign([])  # forgets the records of the last poll
        return reader

    def subscription(self) -> list[str]:
        """Returns the subscribed topics, sorted, like Java's subscription(). Raises ClosedError after close()."""
        topics = _library.create("topics", c.consumer_subscription, self.handle)
        return sorted(row.name for row in structs.rows(c.topics_at, topics))

    def assignment(self) -> list[TopicPartition]:
        """Returns the partitions that it reads, like Java's assignment(). Raises ClosedError after close()."""
        return _library.partitions_in(_library.rows(c.consumer_assignment, self.handle))

    def pause(self, partitions: Iterable[Partition]) -> None:
        """Returns no more records from these partitions until they are resumed, like Java's pause().

        Raises IllegalStateError if a partition is not assigned.
        """
        self._change(c.consumer_pause, _list_of(partitions))

    def resume(self, partitions: Iterable[Partition]) -> None:
        """Undoes pause(), like Java's resume(). Raises IllegalStateError if a partition is not assigned."""
        c.consumer_resume(self.handle, _list_of(partitions))

    def paused(self) -> list[TopicPartition]:
        """Returns the paused partitions, like Java's paused(). Raises ClosedError after close()."""
        return _library.partitions_in(_library.rows(c.consumer_paused, self.handle))

    def group_metadata(self) -> ConsumerGroupMetadata:
        """Returns the consumer's identity in its group, like Java's groupMetadata().

        A rebalance makes it stale, so get one for each transaction. Raises KafkaError without group.id.
        """
        handle = _library.create("group_metadata", c.consumer_group_metadata, self.handle)
        return ConsumerGroupMetadata(handle, self.reader.link)

    # ---- positions

    def seek(self, partition: Partition, offset: int | OffsetAndMetadata) -> None:
        """Sets the offset of a partition's next record, like Java's seek().

        Raises IllegalStateError if the partition is not assigned.
        """
        offsets = {_arguments.partition("partition", partition): _arguments.offset("offset", offset)}
        self._change(c.consumer_seek_all, partition_list(offsets))
        self.reader.note_seek(offsets)

    def seek_to_beginning(self, partitions: Iterable[Partition] | None = None) -> None:
        """Seeks to the start of these partitions, or of all assigned ones, like Java's seekToBeginning().

        The next poll or position() looks up the offsets. Raises IllegalStateError if a partition is not assigned.
        """
        self._reset(c.consumer_seek_to_beginning, partitions)

    def seek_to_end(self, partitions: Iterable[Partition] | None = None) -> None:
        """Seeks past the last record of these partitions, or of all assigned ones, like Java's seekToEnd().

        The next poll or position() looks up the offsets. Raises IllegalStateError if a partition is not assigned.
        """
        self._reset(c.consumer_seek_to_end, partitions)

    def _reset(self, function: Callable[..., None], partitions: Iterable[Partition] | None) -> None:
        checked = self.assignment() if partitions is None else _arguments.partitions("partitions", partitions)
        self._change(function, partition_list(checked))
        self.reader.note_seek(set(checked))

    def positions(self) -> dict[TopicPartition, OffsetAndMetadata]:
        """Returns the offsets that commit() would store, like Java's position() for all partitions.

        Omits those that are not known yet, and never waits. Raises ClosedError after close().
        """
        self._note_position_read()
        return self.reader.positions()

    async def position(self, partition: Partition, timeout: float | None = None) -> int:
        """Returns the offset of a partition's next record, like Java's position(). Waits if it has to be looked up.

        Raises KafkaTimeoutError after `timeout` seconds, by default default.api.timeout.ms.
        Raises IllegalStateError if the partition is not assigned, and InvalidOffsetError if it has no position.
        """
        checked = _arguments.partition("partition", partition)
        topic, index = checked
        deadline = self._deadline(timeout)
        self._note_position_read()
        while not (unread := (first_offsets(self.cursor.taken) | self.reader.unreached()).get(checked)):
            try:
                return _library.number(c.consumer_position, self.handle, topic.encode(), index, 0)
            except errors.KafkaTimeoutError:
                if monotonic() >= deadline:
                    raise
            await self.pause_for(0.005)
        return unread.offset

    def current_lag(self, partition: Partition) -> int | None:
        """Returns the number of offsets from a partition's position to its last known end, like Java's currentLag().

        Returns None if either is unknown, or if the position is past that end. The end is then looked up for a later
        call. Raises IllegalStateError if the partition is not assigned.
        """
        checked = _arguments.partition("partition", partition)
        lag = _library.number(c.consumer_current_lag, self.handle, checked.topic.encode(), checked.partition)
        if lag >= 0 and (unreached := self.reader.unreached().get(checked)):
            lag += self.reader.positions()[checked].offset - unreached.offset
        return lag if lag >= 0 else None

    # ---- requests

    def _deadline(self, timeout: float | None) -> float:
        limit = seconds("timeout", timeout, self.seconds_of("default.api.timeout.ms", 60))
        return min(monotonic() + limit, self._close_deadline)

    async def pause_for(self, duration: float) -> None:
        await self.driver.until(self.reader.is_woken, duration)
        self.reader.raise_wakeup()

    async def _request(self, function: Callable[..., None], argument: object, timeout: float | None) -> Rows:
        driver = self.driver
        if self.is_closing and timeout is not None:  # the library's default leaves time for LeaveGroup
            timeout = max(self._deadline(timeout) - monotonic(), 0)
        handle = self.handle
        request = driver.start(function, handle, argument, millis("timeout", timeout))
        try:
            await driver.until(lambda: request.is_done() or self.reader.is_woken())
        finally:
            # The retries of an interrupted commit would hold up the later commits, and use up the time of close().
            if function is c.consumer_commit_with_retries and not request.is_done():
                with contextlib.suppress(errors.KafkaError):  # the consumer may be closed
                    c.consumer_abandon_commit(handle, request.user)
        self.reader.raise_wakeup()
        return await driver.result(request)

    def _to_commit(self, checked: Positions | None) -> Handle | None:
        """A listener finishes nothing: it runs only after a poll has finished the records, or after a rewind."""
        if not self._listeners.is_caller():
            self.reader.raise_for_cancelled_poll()
        self.reader.finish(checked)
        # The library's default leaves out new partitions until the poll goes on, also for their listener's coroutine.
        # During a close that is right, because their listener may have failed.
        if checked is None and (self.cursor.taken or (self._listeners.is_caller() and not self.is_closing)):
            checked = self.reader.positions()
        return None if checked is None else partition_list(checked)

    async def commit(
        self, offsets: Offsets | ConsumerRecord[Any, Any] | None = None, timeout: float | None = None
    ) -> None:
        """Commits offsets and waits for the broker, like Java's commitSync().

        offsets: the next offset to read in each partition, or a record, which covers itself and the earlier ones of its
            partition. The default finishes and covers all records that you have received. In a listener, it covers only
            those that are finished already.
        timeout: in seconds. The default is default.api.timeout.ms.

        Raises CommitFailedError if the group has rebalanced without this member, and RebalanceInProgressError while it
        rebalances. After KafkaTimeoutError, the commit may still succeed. A commit that a wakeup, Ctrl-C or a
        cancellation has interrupted is still sent once, and close() waits for it.
        """
        checked, deadline = _offsets_of(offsets), self._deadline(timeout)
        if self.reader.has_orphaned_listener():
            await self._wait_for_listener(deadline)
            timeout = max(deadline - monotonic(), 0)
        await self._request(c.consumer_commit_with_retries, self._to_commit(checked), timeout)

    async def _wait_for_listener(self, deadline: float) -> None:
        """The listener may have taken a batch that it then fails to write. It may also be awaiting the calling task."""
        reader = self.reader
        await self.driver.until(lambda: not reader.has_orphaned_listener() or reader.is_woken(), deadline - monotonic())
        reader.raise_wakeup()
        if reader.has_orphaned_listener():
            raise errors.KafkaTimeoutError(_LISTENER_IS_RUNNING)

    def commit_async(
        self, offsets: Offsets | ConsumerRecord[Any, Any] | None = None, on_commit: CommitCallback | None = None
    ) -> None:
        """Works like commit(), but neither waits nor retries, like Java's commitAsync().

        A later poll or close() calls on_commit(offsets, error). Raises KafkaError without group.id.
        While 10,000 commits are pending, each call blocks for 1 ms.
        """
        _arguments.function("on_commit", on_commit)
        checked = _offsets_of(offsets)
        if self.reader.has_orphaned_listener():  # this call cannot wait for it, so it fails like others in a rebalance
            if on_commit:
                refused = Call()
                refused.fail(errors.RebalanceInProgressError(_LISTENER_IS_RUNNING))
                self.reader.commits.append((refused, on_commit))
            else:
                log.warning(_LISTENER_IS_RUNNING)
            return
        arguments = (self.handle, self._to_commit(checked))
        if on_commit is None:
            c.consumer_commit_async(*arguments, None, None)
        else:
            commit = Call()
            self.driver.begin(commit, c.consumer_commit_async, *arguments, commit.done, commit.user)
            self.reader.commits.append((commit, on_commit))
        if self.reader.commits and self.reader.commits[0][0].is_done():
            self.cursor.is_ready = False  # an iterator's next step must run that callback

    async def committed(
        self, partitions: Iterable[Partition], timeout: float | None = None
    ) -> dict[TopicPartition, OffsetAndMetadata]:
        """Returns the group's committed offsets, like Java's committed(). Omits partitions that have none.

        Raises KafkaTimeoutError after `timeout` seconds, by default default.api.timeout.ms, and AuthorizationError.
        """
        return _library.offsets_in(await self._request(c.consumer_committed_async, _list_of(partitions), timeout))

    async def beginning_offsets(
        self, partitions: Iterable[Partition], timeout: float | None = None
    ) -> dict[TopicPartition, int]:
        """Returns the first offset of each partition, like Java's beginningOffsets().

        Raises KafkaTimeoutError after `timeout` seconds, by default default.api.timeout.ms, and AuthorizationError.
        """
        return _numbers_in(await self._request(c.consumer_beginning_offsets_async, _list_of(partitions), timeout))

    async def end_offsets(
        self, partitions: Iterable[Partition], timeout: float | None = None
    ) -> dict[TopicPartition, int]:
        """Returns the offset after each partition's last record, like Java's endOffsets().

        That is the last stable offset, or the high watermark with isolation.level=read_uncommitted.
        Raises KafkaTimeoutError after `timeout` seconds, by default default.api.timeout.ms, and AuthorizationError.
        """
        return _numbers_in(await self._request(c.consumer_end_offsets_async, _list_of(partitions), timeout))

    async def offsets_for_times(
        self, timestamps: Mapping[Any, int], timeout: float | None = None
    ) -> dict[TopicPartition, OffsetAndTimestamp | None]:
        """Returns each partition's first record at or after a timestamp, or None, like Java's offsetsForTimes().

        The timestamps are in milliseconds since the Unix epoch.
        Raises KafkaTimeoutError after `timeout` seconds, by default default.api.timeout.ms, and AuthorizationError.
        """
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
        """Returns a topic's partitions, or an empty list if the topic does not exist, like Java's partitionsFor().

        Raises KafkaTimeoutError after `timeout` seconds, by default default.api.timeout.ms, and AuthorizationError.
        """
        name, deadline = _arguments.text("topic", topic), self._deadline(timeout)
        backoff = self.seconds_of("retry.backoff.ms", 0.1)
        limit = self.seconds_of("retry.backoff.max.ms", max(backoff, 1))
        while True:
            left = max(deadline - monotonic(), 0)
            try:
                return _library.partitions_in(await self._request(c.consumer_partitions_for_async, name, left))
            except errors.KafkaError as error:
                if not error.retriable:
                    raise
                await self.pause_for(min(backoff, deadline - monotonic()))
                backoff = min(2 * backoff, limit)
                if monotonic() >= deadline:
                    raise errors.KafkaTimeoutError(
                        f"no metadata for topic {topic!r} arrived in time: {error}"
                    ) from None

    # ---- closing

    async def close(self, timeout: float | None = None, *, leave_group: bool | None = None) -> None:
        """Commits the finished records if enable.auto.commit is true, and leaves the group.

        Unlike Java's close(), it leaves out the records that your loop has not moved past. An exception may come from
        work on records that a loop has only gathered. So during one, a list from poll() counts as unfinished, unless
        the exception has interrupted its loop.

        timeout: in seconds, by default 30. A commit that fails or takes longer is only logged.
        leave_group: by default, a static member remains in its group, and any other leaves.

        Raises IllegalStateError in a listener, and the exceptions of listeners and commit callbacks.
        """
        seconds("timeout", timeout)
        if leave_group is not None:
            leaves = _arguments.instance("leave_group", leave_group, bool)
            self._membership = c.LEAVE_GROUP if leaves else c.REMAIN_IN_GROUP
        if not self.is_closed and not self.is_inherited() and self.handle:
            if self._listeners.is_caller():
                raise errors.IllegalStateError("a listener cannot close its consumer; raise an exception instead")
            self.reader.finish_looped(is_unwinding=sys.exception() is not None)
            self.is_closing = True
            self.cursor.is_interrupted = True  # ends the iterators
        await super().close(timeout)

    async def leave(self, error: BaseException | None, timeout: float | None = None) -> None:
        if error is not None:
            self.reader.finish_looped(is_unwinding=True)
        elif not self.reader.follows_loop:  # with manual commits, a listener's commit() then covers the last records
            self.reader.finish()
        await super().leave(error, timeout)

    def abandon(self, timeout: float = EXIT_TIMEOUT, at_exit: bool = False) -> None:
        if not self.reader.is_polled_elsewhere():  # by a daemon thread
            # Python sets last_value if an exception has ended the program.
            self.reader.finish_looped(is_unwinding=sys.exception() is not None or hasattr(sys, "last_value"))
            self.cursor.is_interrupted = True
            super().abandon(timeout, at_exit)

    def _drop_records(self) -> None:
        try:
            self.reader.rewind()
        except errors.KafkaError as error:
            if not error.fatal:  # otherwise the consumer cannot commit either
                raise
        self.cursor.taken = ()
        self.cursor.unfinished = ()
        self.cursor.detach()

    async def finish(self, timeout: float | None) -> None:
        driver, handle, listeners = self.driver, self.handle, self._listeners
        deadline = monotonic() + seconds("timeout", timeout, 30)
        self._close_deadline = deadline
        self._drop_records()
        closed = driver.start(c.consumer_close_async, handle, millis("timeout", timeout), self._membership)
        while not closed.is_done() and monotonic() < deadline:
            with self.closing_step(), contextlib.suppress(errors.ClosedError):
                self.reader.run_events(handle)
            listeners.raise_interruption()
            await driver.until(closed.is_done, 0.05, self.reader.descriptor)  # in slices: a poll may take it over
        await driver.until(listeners.is_idle_or_closed, deadline - monotonic())
        with self.closing_step():
            self.stop(handle)
        self.reader.run_commit_callbacks()
        listeners.raise_exception()

    def stop(self, handle: Handle) -> None:
        self._drop_records()
        self._listeners.cancel()
        c.consumer_close_with(handle, 0, self._membership)


def _offsets_of(offsets: Offsets | ConsumerRecord[Any, Any] | None) -> Positions | None:
    if isinstance(offsets, ConsumerRecord):
        after = OffsetAndMetadata(offsets.offset + 1, "", offsets.leader_epoch)
        return {TopicPartition(offsets.topic, offsets.partition): after}
    return None if offsets is None else _arguments.offsets("offsets", offsets)


def _list_of(partitions: Iterable[Partition]) -> Handle:
    return partition_list(_arguments.partitions("partitions", partitions))


def _numbers_in(rows: Rows) -> dict[TopicPartition, int]:
    return {partition: at.offset for partition, at in _library.offsets_in(rows).items()}


class Subscriber[C: Backend, K, V](Client[C]):
    """The constructor of the consumers and the share consumers."""

    _backend_type: ClassVar[Callable[..., Any]]

    def __init__(
        self,
        config: Config,
        topics: Iterable[str] | None = None,
        *,
        key_deserializer: AnyDeserializer[K] = None,
        value_deserializer: AnyDeserializer[V] = None,
        oauth_bearer_token_callback: TokenCallback | None = None,
    ) -> None:
        returns_bytes = key_deserializer is None and value_deserializer is None
        decoder = None if returns_bytes else Decoder(key_deserializer, value_deserializer)
        backend = type(self)._backend_type(
            config, oauth_bearer_token_callback, isinstance(self, BlockingClient), decoder
        )
        self._start(backend)
        for role, function in ("key", key_deserializer), ("value", value_deserializer):
            if function is None and "Byte" not in self._backend.config.get(f"{role}.deserializer", "Byte"):
                log.warning("%s.deserializer is ignored, so you get bytes: pass %s_deserializer= instead", role, role)
        try:
            if topics is not None:
                self.subscribe(topics)  # type: ignore[attr-defined]
        except Exception:
            self._backend.abandon()
            raise


class ConsumerBase[K, V](Subscriber[ConsumerBackend, K, V]):
    _backend_type = ConsumerBackend

    subscribe = plain(ConsumerBackend.subscribe)
    subscription = plain(ConsumerBackend.subscription)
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


class Consumer[K = bytes, V = bytes](ConsumerBase[K, V], BlockingClient[ConsumerBackend]):
    """Reads records, like Java's KafkaConsumer. One thread at a time may use it, except for wakeup(), metrics() and
    health().

    Automatic commits cover only finished records. A record is finished when your loop asks for the next one, or when
    you commit it. So `break` leaves the record in hand unfinished, unless you call commit(record) first.

    config: has the keys of Java's consumer.
    topics: subscribes to these.
    key_deserializer, value_deserializer: a function of bytes, or a Deserializer. It is not called for None.
    oauth_bearer_token_callback: returns tokens for OAUTHBEARER, on a separate thread.

    Raises ConfigError for invalid settings. Its methods raise ClosedError after close(), IllegalStateError in a forked
    child, and ConcurrentModificationError on a second thread. Those that wait raise WakeupError after wakeup().
    """

    def __iter__(self) -> Iterator[ConsumerRecord[K, V]]:
        return self.records()

    def records(self, timeout: float | None = None) -> Iterator[ConsumerRecord[K, V]]:
        """Returns the records one by one, until none arrives for `timeout` seconds or the consumer is closed.

        Each step finishes the previous record, and counts as Java's poll(). Raises RecordDeserializationError and the
        other errors of poll(), after which the iterator can continue.
        """
        limit = seconds("timeout", timeout)
        return self._backend.reader.iterate(lambda: run(self._backend.reader.take_one(limit)))

    def poll(self, timeout: float | None = None, *, count: int | None = None) -> list[ConsumerRecord[K, V]]:
        """Returns up to max.poll.records records, like Java's poll().

        count: waits until that many records have arrived, and returns no more. It must not exceed max.poll.records.
            You get fewer at the timeout, before an error, after a loop that has ended early, among aborted
            transactions, or if a partition's records exceed max.partition.fetch.bytes.

        It finishes the records that the last loop has reached, and returns the others again. It finishes the whole
        last list if no loop has begun on it, if another thread or task has begun one that is still open, or with
        enable.auto.commit=false. An open loop that the caller has begun gets no further records.

        Returns an empty list after `timeout` seconds; None has no limit. Also runs rebalances and the automatic commit.

        Raises RecordDeserializationError for a bad record, once those before it have been returned. Also raises
        SchemaMismatchError, RegistryUnavailableError, AuthenticationError, AuthorizationError, InvalidOffsetError,
        IllegalStateError without a subscription or assignment, and the exceptions of listeners and commit callbacks.
        None of them skips a record.
        """
        reader = self._backend.reader
        return reader.hand_out_list(run(reader.take(seconds("timeout", timeout), count=count)))

    def read(
        self,
        topic: str,
        *,
        start: Bound = None,
        end: Bound = None,
        partition: int | None = None,
        timeout: float | None = None,
    ) -> Range[K, V]:
        """Returns the records from `start` up to `end`, for a loop that ends by itself. Java has no such call.

        start, end: a datetime, or an offset for each partition. The range never goes past the records that were
            acknowledged when the loop began. It waits for the open transactions among those.
        partition: the default is all partitions.
        timeout: the longest wait without progress, in seconds. The default is default.api.timeout.ms.

        It replaces the assignment. Until the range is complete, the consumer refuses to poll, or to tell or commit its
        positions, so use commit(record). Then poll() continues with the first record past the range. To give up a
        range, call assign(), unsubscribe() or read().

        Raises IllegalStateError if the consumer is subscribed, or commits automatically for a group. The loop raises
        KafkaTimeoutError with the cause, UnknownTopicOrPartitionError, and the errors of poll(). After an exception
        or a `break`, another loop over the same result continues with the next record.
        """
        return Range(self._backend.read(topic, start, end, partition, timeout))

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
