"""OpenTelemetry spans for sending and processing records. It needs opentelemetry-api: pip install 'klamm[otel]'.

    klamm.otel.instrument()
    for record in consumer:
        with klamm.otel.process(record):
            producer.send("invoices", bill(record))

The trace context travels in the record's headers. A null or malformed header is ignored. Spans never contain a record's
key, value or headers. A failed span therefore has the error's type, but not its message or traceback.
"""

import contextlib
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Any, cast

from opentelemetry import context, propagate, trace
from opentelemetry.propagators.textmap import TextMapPropagator

from . import _native, aio
from ._driver import log
from ._native import ConsumerRecord
from ._producer import Producer
from .errors import KafkaError

try:
    from opentelemetry.instrumentation.utils import is_instrumentation_enabled
except ImportError:  # only that package offers a way to suppress spans

    def is_instrumentation_enabled() -> bool:
        return True


__all__ = ["Instrumentor", "instrument", "process", "traced", "uninstrument"]

# OpenTelemetry's conventions for messaging are not stable yet. C++ has the same table, in otel_spans.h.
_SYSTEM = "messaging.system"
_OPERATION_NAME = "messaging.operation.name"
_OPERATION_TYPE = "messaging.operation.type"
_TOPIC = "messaging.destination.name"
_PARTITION = "messaging.destination.partition.id"
_OFFSET = "messaging.kafka.offset"
_GROUP = "messaging.consumer.group.name"
_ERROR_TYPE = "error.type"

_MAX_HEADER = 8192  # W3C's limit for baggage, the longest of its headers
_tracer = trace.get_tracer("klamm", _native.version)
_propagator: TextMapPropagator | None = None
# klamm.aio's send_and_wait() calls its send().
_SENDS = {
    (owner, name): getattr(owner, name)
    for owner, name in [(Producer, "send"), (Producer, "send_and_wait"), (aio.Producer, "send")]
}


def instrument(
    *, tracer_provider: trace.TracerProvider | None = None, propagator: TextMapPropagator | None = None
) -> None:
    """Makes all producers create a span "send TOPIC" for each record, and write its context into the headers.

    The parent is the span that is active in send(). Without one, it is the context in the record's headers, if any.
    The span has the record's result and the time when it arrived. It is exported when a delivery callback would run.
    The arguments default to the global ones, and also apply to process(). A second call only replaces them.
    A send inside OpenTelemetry's suppress_instrumentation() gets no span and no header.

    A failure of tracing is logged, and never fails a send. In Java, OpenTelemetry's KafkaTelemetry.wrap() does this.
    """
    global _tracer, _propagator
    _tracer, _propagator = trace.get_tracer("klamm", _native.version, tracer_provider), propagator
    for (owner, name), send in _SENDS.items():
        setattr(owner, name, _with_span(send))


def uninstrument() -> None:
    """Undoes instrument(). The spans of queued records still end."""
    global _tracer, _propagator
    _tracer, _propagator = trace.get_tracer("klamm", _native.version), None
    for (owner, name), send in _SENDS.items():
        setattr(owner, name, send)


class Instrumentor:
    """The entry point that opentelemetry-instrument loads."""

    def instrument(self, tracer_provider: trace.TracerProvider | None = None, **ignored: object) -> None:
        """Calls klamm.otel.instrument()."""
        instrument(tracer_provider=tracer_provider)

    def uninstrument(self, **ignored: object) -> None:
        """Calls klamm.otel.uninstrument()."""
        uninstrument()


@contextlib.contextmanager
def process(record: ConsumerRecord[Any, Any], *, group: str | None = None) -> Iterator[trace.Span]:
    """Keeps a span "process TOPIC" active in a `with` block. The span fails if the block raises an exception.

    Its parent is the context in the record's headers, or else the active span. `group` names the consumer group.

    Raises only the block's exception: a failure to start or end the span is logged. In Java, OpenTelemetry's
    KafkaTelemetry creates this span while you iterate over the records.
    """
    span, active = _start_process(record, group)
    try:
        with _ActiveSpan(span, active):
            yield span
    finally:
        _end_process(span)


def traced[K, V, T](
    handler: Callable[[ConsumerRecord[K, V]], T], *, group: str | None = None
) -> Callable[[ConsumerRecord[K, V]], T]:
    """Wraps a function of a record in process(). If it returns an awaitable, the span covers that too.

    The wrapper passes on the function's result or exception. `group` names the consumer group.
    """

    async def finish(result: Awaitable[object], span: trace.Span, active: context.Context) -> object:
        try:
            with _ActiveSpan(span, active):
                return await result
        finally:
            _end_process(span)

    async def run_async(record: ConsumerRecord[K, V]) -> object:
        with process(record, group=group):
            return await cast(Awaitable[object], handler(record))

    def run(record: ConsumerRecord[K, V]) -> object:
        span, active = _start_process(record, group)
        result = None
        try:
            with _ActiveSpan(span, active):
                result = handler(record)
        finally:
            if not inspect.isawaitable(result):
                _end_process(span)
        return finish(result, span, active) if inspect.isawaitable(result) else result

    wrapper = run_async if inspect.iscoroutinefunction(handler) else run
    return cast(Callable[[ConsumerRecord[K, V]], T], functools.wraps(handler)(wrapper))


class _ActiveSpan:
    """Makes a context current, and notes an exception in its span."""

    def __init__(self, span: trace.Span, active: context.Context) -> None:
        self._span, self._token = span, context.attach(active)

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        context.detach(self._token)
        if isinstance(error, Exception):
            _fail(self._span, error)


def _fail(span: trace.Span, error: BaseException) -> None:
    """Leaves out the message and the traceback, because they may quote the record."""
    span.set_attribute(_ERROR_TYPE, error.name if isinstance(error, KafkaError) else type(error).__qualname__)
    span.set_status(trace.StatusCode.ERROR)


def _extract(headers: Iterable[Any]) -> context.Context:
    """Adds the context in the headers to the current one. The last header with a name counts."""
    carrier = {}
    for name, value in dict(headers).items():
        if isinstance(value, str | bytes) and len(value) <= _MAX_HEADER and value.isascii():
            carrier[name] = value if isinstance(value, str) else value.decode()
    current = context.get_current()
    try:
        return (_propagator or propagate.get_global_textmap()).extract(carrier, current)
    except Exception as error:
        log.debug("ignoring a record's trace context: %s", type(error).__name__)
        return current


def _start(kind: trace.SpanKind, topic: str, parent: context.Context) -> tuple[trace.Span, context.Context]:
    operation = "send" if kind is trace.SpanKind.PRODUCER else "process"
    attributes = {_SYSTEM: "kafka", _OPERATION_NAME: operation, _OPERATION_TYPE: operation, _TOPIC: topic}
    span = _tracer.start_span(f"{operation} {topic}", parent, kind, attributes)
    # Without an SDK the span may have no identity, and the parent passes through.
    return span, trace.set_span_in_context(span, parent) if span.get_span_context().is_valid else parent


def _set_position(span: trace.Span, partition: int, offset: int) -> None:
    if partition >= 0:
        span.set_attribute(_PARTITION, str(partition))
    if offset >= 0:
        span.set_attribute(_OFFSET, offset)


def _start_process(record: ConsumerRecord[Any, Any], group: str | None) -> tuple[trace.Span, context.Context]:
    parent = _extract(record.headers)
    try:
        span, active = _start(trace.SpanKind.CONSUMER, record.topic, parent)
    except Exception:  # the SDK passes on what a sampler or a span processor raises
        log.exception("cannot start the span of a record")
        return trace.INVALID_SPAN, parent
    if span.is_recording():
        _set_position(span, record.partition, record.offset)
        if group:
            span.set_attribute(_GROUP, group)
    return span, active


def _end_process(span: trace.Span) -> None:
    try:
        span.end()
    except Exception:
        log.exception("cannot end the span of a record")


def _end_send(span: trace.Span, partition: int, offset: int, time_ns: int | None, error: BaseException | None) -> None:
    try:
        _set_position(span, partition, offset)
        if error:
            _fail(span, error)
        span.end(time_ns)
    except Exception:
        log.exception("cannot end the span of a record")


class _SendSpan:
    """Starts a record's span. As a context manager, it returns the headers to send.

    Once the record is queued, its report ends the span, even if the call is interrupted.
    """

    def __init__(self, topic: str, headers: Any) -> None:
        self._headers = headers
        self._span: trace.Span = trace.INVALID_SPAN
        has_pairs = headers is None or isinstance(headers, list | tuple) or hasattr(headers, "items")
        if isinstance(topic, str) and has_pairs and is_instrumentation_enabled():
            try:
                self._start(topic, list(headers.items() if hasattr(headers, "items") else headers or ()))
            except Exception as error:  # if an argument is wrong, send() says which
                log.warning("sending a record without a trace context: %s", type(error).__name__)

    def _start(self, topic: str, pairs: list[Any]) -> None:
        parent = context.get_current()
        if pairs and not trace.get_current_span(parent).get_span_context().is_valid:
            parent = _extract(pairs)
        span, active = _start(trace.SpanKind.PRODUCER, topic, parent)
        written: dict[str, str] = {}
        (_propagator or propagate.get_global_textmap()).inject(written, active)
        # A tracestate belongs to its traceparent, and an empty one is not written.
        replaced = {*written, "tracestate"} if "traceparent" in written else written
        self._headers = [*(pair for pair in pairs if pair[0] not in replaced), *written.items()]
        if span.is_recording():
            self._span = span
            self._headers = _native.ObservedHeaders(self._headers, functools.partial(_end_send, span))

    def __enter__(self) -> Any:
        return self._headers

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if error and isinstance(self._headers, _native.ObservedHeaders) and not self._headers.is_queued:
            _end_send(self._span, -1, -1, None, error)


def _with_span(send: Callable[..., Any]) -> Callable[..., Any]:
    def blocking(self: object, /, topic: str, value: object, *, headers: object = None, **others: object) -> object:
        with _SendSpan(topic, headers) as headers:
            return send(self, topic, value, headers=headers, **others)

    async def awaiting(
        self: object, /, topic: str, value: object, *, headers: object = None, **others: object
    ) -> object:
        with _SendSpan(topic, headers) as headers:
            return await send(self, topic, value, headers=headers, **others)

    return functools.wraps(send)(awaiting if inspect.iscoroutinefunction(send) else blocking)
