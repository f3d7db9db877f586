"""Receives what a mailbox dispatches."""

import asyncio
import logging
import threading
import types
from collections.abc import Generator
from typing import Any

from . import _c as c
from . import _advice, _clock, errors
from ._clock import monotonic
from ._failures import Failures, MarkSeen, SenderId
from ._native import RecordMetadata

log = logging.getLogger("klamm")
LEVELS = {c.LOG_DEBUG: logging.DEBUG, c.LOG_INFO: logging.INFO, c.LOG_WARN: logging.WARNING, c.LOG_ERROR: logging.ERROR}


class SendFuture(asyncio.Future[RecordMetadata]):
    """The future of a record. It becomes a FailedFuture if that fails, so that the others run no Python code."""

    __slots__ = ()


class FailedFuture(SendFuture):
    """Takes its failure off the counts when the application reads it."""

    __slots__ = ()
    unseen: list[MarkSeen]

    def _mark_seen(self) -> None:
        while self.unseen:
            mark_seen = self.unseen.pop()
            mark_seen()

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
        self.unseen = []  # a cancelled task still reads the result, but drops it
        return False


class Reports:
    def __init__(self) -> None:
        self.failures = Failures()
        self.logs_failed_records = True
        self._quiet_until = 0.0
        self._check_at = 0.0
        self.pending_lines: list[tuple[int, str, Exception | None]] = []
        self._writers: set[int] = set()

    def write_lines(self) -> None:
        """Runs after a dispatch, because a thread that waits for the dispatch may hold a logging handler's lock."""
        thread = threading.get_ident()
        if thread in self._writers:  # a handler that sends can cause further lines without end
            return
        try:
            self._writers.add(thread)
            for _ in range(len(self.pending_lines)):
                if self.pending_lines:  # another thread may write them too
                    level, line, raised = self.pending_lines.pop(0)
                    log.log(level, "%s", line, exc_info=raised)
        finally:
            self._writers.discard(thread)

    def on_log(self, level: int, line: str) -> None:
        if level == c.LOG_WARN:
            line += _advice.for_warning(line)
        self.pending_lines.append((LEVELS[level], line, None))

    def on_failed_records(self, sender: SenderId, count: int, error: errors.KafkaError) -> None:
        self.failures.add_records(sender, count, error)
        self._add_failure_line()

    def on_failed_future(self, sender: SenderId, future: Any, error: errors.KafkaError) -> None:
        if future.done() or future.get_loop().is_closed():
            self.on_failed_records(sender, 1, error)
            return
        future.unseen = self.failures.add_records(sender, 1, error)
        future.__class__ = FailedFuture
        future.set_exception(error)
        asyncio.Future.exception(future)  # asyncio need not log each such future
        if monotonic() >= self._check_at:
            self._check_at = monotonic() + 0.5
            _clock.call_later(future.get_loop(), 1, self._log_failures)  # gives the application time to read it

    def check_callback_result(self, result: object) -> None:
        if isinstance(result, types.CoroutineType):
            result.close()
            raise TypeError("on_delivery must be a plain function; klamm.aio has futures instead")

    def on_callback_error(self, sender: SenderId, raised: BaseException, error: errors.KafkaError | None) -> None:
        if error:  # the callback may not have handled it
            self.on_failed_records(sender, 1, error)
        if not isinstance(raised, Exception):
            raise raised
        self.failures.add_callback_error(sender, raised)
        if self._may_log():
            self.pending_lines.append((logging.ERROR, "on_delivery raised an exception", raised))

    def _log_failures(self) -> None:
        self._add_failure_line()
        self.write_lines()

    def _add_failure_line(self) -> None:
        failures = self.failures.since_last_flush()
        if failures and self.logs_failed_records and self._may_log():
            count = sum(failed.count for failed in failures)
            line = f"a record was not delivered ({count} since the last flush): {failures[-1].error}"
            self.pending_lines.append((logging.ERROR, line, None))

    def _may_log(self) -> bool:
        if monotonic() < self._quiet_until:
            return False
        self._quiet_until = monotonic() + 1
        return True
