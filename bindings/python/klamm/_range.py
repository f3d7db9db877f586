"""The result of Consumer.read(). The C library decides which records are in the range, and when it is complete."""

import asyncio
import datetime
import threading
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Any

from . import _arguments, _library, _native, errors
from . import _c as c
from ._client import Backend
from ._driver import run
from ._library import Handle
from ._native import ConsumerRecord
from ._reader import Reader, first_offsets
from ._serialization import Decoder
from ._table import decode

type Bound = int | datetime.datetime | None
_EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
_PAUSES = 0.001, 0.1  # the shortest and the longest, while no descriptor announces progress


def _bound(name: str, value: object) -> dict[str, int]:
    """Returns the fields of klamm_range_options_t for one end."""
    if value is None:
        return {}
    if isinstance(value, datetime.datetime):
        return {name: (value.astimezone() - _EPOCH) // datetime.timedelta(milliseconds=1), f"{name}_kind": c.BOUND_TIME}
    if not hasattr(value, "__index__"):
        raise _arguments.wrong_type(name, "an offset or a datetime", value)
    return {name: _arguments.integer(name, value, 64), f"{name}_kind": c.BOUND_OFFSET}


class RangeReader:
    """Takes the records of a range from the library, one poll at a time."""

    def __init__(
        self,
        backend: Backend,
        reader: Reader,
        topic: str,
        bounds: tuple[Bound, Bound],
        partition: int | None,
        timeout: float | None,
    ) -> None:
        options = c.RangeOptions(**_bound("start", bounds[0]), **_bound("end", bounds[1]))
        if partition is not None:
            options.has_partition, options.partition = 1, _arguments.integer("partition", partition)
        name, limit = _arguments.text("topic", topic), _arguments.millis("timeout", timeout)
        self._range = _library.create("range", c.range_new, backend.handle, name, options, limit)
        self._backend, self._reader, self._decoder = backend, reader, reader._decoder
        self.cursor = reader.cursor
        self._refilling = threading.Lock()
        self._polled: Handle | None = None  # is kept here, because Ctrl-C could discard a return value
        self._taken: Sequence[ConsumerRecord] = ()  # from the library, but neither in `ready` nor put back
        self.ready: Iterator[ConsumerRecord[Any, Any]] = iter(())

    def raise_interruption(self) -> None:
        """Call it if the cursor `is_interrupted`, so that a slow loop does not go through all of `ready` first."""
        self._reader.raise_wakeup()
        raise self._backend.closed_error()

    async def refill(self) -> bool:
        """Puts more records into `ready`. Returns false if the range is complete."""
        # A second call would replace the records of the first.
        if self._refilling.locked():
            raise errors.ConcurrentModificationError("another task or thread is waiting for the records of this range")
        with self._refilling:
            return await self._refill()

    async def _refill(self) -> bool:
        backend, reader, pause = self._backend, self._reader, _PAUSES[0]
        if not backend.blocks:
            await asyncio.sleep(0)  # with a backlog, nothing else waits, and the other tasks would starve
        while not c.range_is_complete(self._range):
            handle = backend.handle  # keeps the consumer alive, even if a signal handler closes it
            backend.driver.mailbox.dispatch(False)
            self._put_back(handle)
            reader.raise_wakeup()
            self._polled = Handle("records")
            c.range_poll(self._range, 0, self._polled.out)
            self._convert()
            if self._taken and await self._hand_out(handle):
                return True
            if not c.range_is_complete(self._range):
                await backend.driver.until(lambda: reader.cursor.is_interrupted, pause, reader.descriptor)
                pause = min(1.5 * pause, _PAUSES[1])
        return False

    async def _hand_out(self, handle: Handle) -> bool:
        """Deserializes the taken records up to the first that fails. Its error is raised once it is the next."""
        if not self._decoder:
            self.ready, self._taken = iter(self._taken), ()
            return True
        records: list[ConsumerRecord[Any, Any]] = []
        try:
            await self._decode(self._decoder, records)
        except Exception:
            if not records:
                raise
        finally:
            self.ready, self._taken = iter(records), self._taken[len(records) :]
            if not self._backend.is_closing:
                self._put_back(handle)
        return bool(records)

    async def _decode(self, decoder: Decoder, records: list[ConsumerRecord[Any, Any]]) -> None:
        for taken in self._taken:
            record = await decode(self._backend, decoder, taken, self._reader.is_woken)
            if record is None:
                return
            records.append(record)

    def _convert(self) -> None:
        if self._polled:
            self._taken, self._polled = _native.records_at(self._polled.address), None

    def _put_back(self, handle: Handle) -> None:
        self._convert()
        if self._taken:
            c.consumer_put_back(handle, _library.partition_list(first_offsets(self._taken)))
            self._taken = ()


class Range[K, V]:
    """The records of a range. After an exception or a `break`, another loop continues with the next record."""

    def __init__(self, reader: RangeReader) -> None:
        self._reader = reader

    def __iter__(self) -> Iterator[ConsumerRecord[K, V]]:
        reader, cursor = self._reader, self._reader.cursor
        while True:
            ready = reader.ready
            for record in ready:
                yield record
                if cursor.is_interrupted:
                    reader.raise_interruption()
            # Another loop over this range may have refilled it meanwhile.
            if ready is reader.ready and not run(reader.refill()):
                return


class AsyncRange[K, V]:
    """Works like Range, for `async for`."""

    def __init__(self, reader: RangeReader) -> None:
        self._reader = reader

    def __aiter__(self) -> AsyncIterator[ConsumerRecord[K, V]]:
        return self

    async def __anext__(self) -> ConsumerRecord[K, V]:
        if self._reader.cursor.is_interrupted:
            self._reader.raise_interruption()
        while True:
            for record in self._reader.ready:
                return record
            if not await self._reader.refill():
                raise StopAsyncIteration
