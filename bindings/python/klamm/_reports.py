"""Receives what a mailbox dispatches, and remembers the failures that the application has not seen."""
import asyncio
import copy
import dataclasses
import logging
import time
import types
from collections.abc import Generator
from typing import Any

from . import _c as c
from . import errors
from ._native import RecordMetadata

log = logging.getLogger("klamm")
LEVELS = {c.LOG_DEBUG: logging.DEBUG, c.LOG_INFO: logging.INFO, c.LOG_WARN: logging.WARNING, c.LOG_ERROR: logging.ERROR}
_MAX_MESSAGES = 20  # further failures are counted by their code


@dataclasses.dataclass
class _Unseen:
    """Counts the records that have failed with the same error."""

    error: errors.KafkaError
    count: int = 0


class SendFuture(asyncio.Future[RecordMetadata]):
    """The future of a record. It becomes a FailedFuture if that fails, so that the others run no Python code."""

    __slots__ = ()


class FailedFuture(SendFuture):
    """Takes its failure off the count when the application reads it."""

    __slots__ = ()
    unseen: _Unseen | None

    def _mark_seen(self) -> None:
        if self.unseen:
            self.unseen.count -= 1
        self.unseen = None

    def result(self) -> RecordMetadata:
        self._mark_seen()
        return super().result()

    def exception(self) -> BaseException | None:
        self._mark_seen()
        return super().exception()

    def __await__(self) -> Generator[Any, None, RecordMetadata]:
        self._mark_seen()
        return super().__await__()

    def cancel(self, msg: object = None) -> bool:
        self.unseen = None  # a cancelled task still reads the result, but drops it
        return False


class Reports:
    def __init__(self) -> None:
        self._unseen: dict[str, _Unseen] = {}
        self._callback_error: Exception | None = None
        self._quiet_until = self._check_at = 0.0

    def on_log(self, level: int, line: str) -> None:
        log.log(LEVELS[level], "%s", errors._with_python_names(line))

    def on_failed_records(self, count: int, error: errors.KafkaError) -> None:
        self._count(count, error)
        self._log_failures()

    def on_failed_future(self, future: Any, error: errors.KafkaError) -> None:
        if future.done() or future.get_loop().is_closed():
            return self.on_failed_records(1, error)
        future.unseen, future.__class__ = self._count(1, error), FailedFuture
        future.set_exception(error)
        asyncio.Future.exception(future)  # asyncio need not log each such future
        if time.monotonic() >= self._check_at:
            self._check_at = time.monotonic() + 0.5
            future.get_loop().call_later(1, self._log_failures)  # gives the application time to read it

    def check_callback_result(self, result: object) -> None:
        if isinstance(result, types.CoroutineType):
            result.close()
            raise TypeError("on_delivery must be a plain function; klamm.aio has futures instead")

    def on_callback_error(self, raised: BaseException, error: errors.KafkaError | None) -> None:
        if error:  # the callback may not have handled it
            self.on_failed_records(1, error)
        if not isinstance(raised, Exception):
            raise raised
        self._callback_error = self._callback_error or raised
        if self._may_log():
            log.error("on_delivery raised an exception", exc_info=raised)

    def failures(self) -> list[_Unseen]:
        return [one for one in list(self._unseen.values()) if one.count]

    def forget_failures(self) -> None:
        self._unseen = {}

    def raise_failures(self) -> None:
        unseen, raised, self._unseen, self._callback_error = self._unseen, self._callback_error, {}, None
        if failures := [one for one in unseen.values() if one.count]:
            error, count = failures[0].error, sum(one.count for one in failures)
            error.add_note("1 record was not delivered" if count == 1 else f"{count} records were not delivered")
            for other in failures[1:]:
                error.add_note(f"{other.count} of them: {other.error}")
            raise error from raised
        if raised:
            raise raised

    def _count(self, count: int, error: errors.KafkaError) -> _Unseen:
        key = str(error)
        if key not in self._unseen and len(self.failures()) >= _MAX_MESSAGES:
            key = error.name
        for seen in [text for text, one in list(self._unseen.items()) if not one.count]:
            self._unseen.pop(seen, None)
        fresh = _Unseen(copy.copy(error))
        # There is no call from here on, so another thread's flush() cannot come between.
        unseen = self._unseen[key] = self._unseen[key] if key in self._unseen else fresh
        unseen.count += count
        return unseen

    def _log_failures(self) -> None:
        failures = [one for one in self.failures() if not isinstance(one.error, errors.TransactionAbortedError)]
        if failures and self._may_log():
            count = sum(one.count for one in failures)
            log.error("a record was not delivered (%d since the last flush): %s", count, failures[-1].error)

    def _may_log(self) -> bool:
        if time.monotonic() < self._quiet_until:
            return False
        self._quiet_until = time.monotonic() + 1
        return True
