"""klamm.otel, with OpenTelemetry's SDK."""

import asyncio
import select
import time

import pytest
from opentelemetry import trace
from opentelemetry.instrumentation.utils import suppress_instrumentation
from opentelemetry.propagators.textmap import TextMapPropagator
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

import klamm
from klamm import errors, otel

TOO_LARGE = b"x" * 2_000_000
TRACE, PARENT = 0x0AF7651916CD43DD8448EB211C80319C, 0xB7AD6B7169203331
SAMPLED = f"00-{TRACE:032x}-{PARENT:016x}-01".encode()


@pytest.fixture
def spans():
    """A function that returns the spans that have ended."""
    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    otel.instrument()
    otel.instrument(tracer_provider=provider)
    yield exporter.get_finished_spans
    otel.uninstrument()


@pytest.fixture
def producer(kafka):
    kafka.create_topic("t")
    with klamm.Producer(kafka.client_config()) as producer:
        yield producer


def received(*headers):
    return klamm.ConsumerRecord("in", 3, 7, b"key", b"value", headers)


def error_types(spans):
    return [span.attributes.get("error.type") for span in spans()]


def test_an_exporter_can_send_without_causing_spans(producer, spans):
    with suppress_instrumentation():
        producer.send_and_wait("t", b"a span")
    assert not spans()


def test_a_send_continues_the_trace_of_the_record_in_process(kafka, producer, spans):
    headers = [("traceparent", "old"), ("tracestate", "a=b"), ("x", "y")]
    with otel.process(received(("traceparent", SAMPLED)), group="g"):
        producer.send_and_wait("t", b"v", key=b"k", headers=headers)
    send, process = spans()
    assert (process.name, process.kind, process.parent.span_id) == ("process in", trace.SpanKind.CONSUMER, PARENT)
    assert process.attributes["messaging.consumer.group.name"] == "g"
    assert (send.name, send.kind, send.parent) == ("send t", trace.SpanKind.PRODUCER, process.context)
    assert send.attributes == {
        "messaging.system": "kafka",
        "messaging.operation.name": "send",
        "messaging.operation.type": "send",
        "messaging.destination.name": "t",
        "messaging.destination.partition.id": "0",
        "messaging.kafka.offset": 0,
    }
    traceparent = f"00-{TRACE:032x}-{send.context.span_id:016x}-01".encode()
    assert kafka.records("t")[0].headers == [("x", b"y"), ("traceparent", traceparent)]
    assert len(headers) == 3


def test_a_send_span_ends_when_the_result_arrived_and_not_when_it_is_dispatched(producer, spans):
    producer.send("t", b"v")
    dispatched = 0
    while not spans():
        select.select(producer._backend.driver.pipe.ends[:1], [], [], 60)  # until the mailbox has mail
        dispatched = time.time_ns()
        producer.poll()
    assert spans()[0].start_time < spans()[0].end_time < dispatched


def test_tracing_does_not_change_which_failures_are_raised(producer, spans):
    seen = []
    producer.send("t", TOO_LARGE, on_delivery=lambda _, error: seen.append(error.name))
    with pytest.raises(errors.RecordTooLargeError):
        producer.send_and_wait("t", TOO_LARGE)
    producer.flush()
    producer.send("t", TOO_LARGE)
    with pytest.raises(errors.RecordTooLargeError, match="1 record was not delivered"):
        producer.flush()
    producer.send("t", TOO_LARGE)
    with pytest.raises(errors.RecordTooLargeError, match="1 record was not delivered"):
        producer.close()
    with pytest.raises(errors.ClosedError):
        producer.send("t", b"v")
    assert error_types(spans) == seen * 4 + ["CLOSED"]
    assert not any(span.status.is_ok for span in spans())


@pytest.mark.parametrize("wrong", [{"headers": 1}, {"headers": [1]}, {"headers": iter([])}, {"key": 1}, {"x": 1}])
def test_a_wrong_argument_is_still_refused(producer, spans, wrong):
    with pytest.raises(TypeError):
        producer.send("t", b"v", **wrong)


async def test_waiting_and_cancelled_sends_keep_their_context_and_real_result(kafka, spans):
    async def handle(record):
        await producer.send_and_wait("t", b"v")

    kafka.create_topic("t")
    async with klamm.aio.Producer(kafka.client_config()) as producer:
        kafka.hold_requests("Metadata")
        kafka.hold_responses("Produce")
        parents = [f"00-{number:032x}-{PARENT:016x}-01".encode() for number in (1, 2, 3)]
        tasks = [asyncio.create_task(otel.traced(handle)(received(("traceparent", parent)))) for parent in parents]
        await asyncio.sleep(0)
        tasks[0].cancel()  # it waits for metadata, so it is not sent
        kafka.release("Metadata")
        await asyncio.to_thread(kafka.await_held, "Produce")
        tasks[1].cancel()  # it is on its way
        kafka.heal()
        await asyncio.wait(tasks)
    sends = {span.context.trace_id: span.attributes for span in spans() if span.name == "send t"}
    assert sends[1]["error.type"] == "CancelledError"
    assert [(sends[n].get("error.type"), sends[n]["messaging.kafka.offset"]) for n in (2, 3)] == [(None, 0), (None, 1)]


async def test_the_failure_of_a_discarded_future_is_still_raised(kafka, spans):
    async with klamm.aio.Producer(kafka.client_config()) as producer:
        await producer.send_and_wait("t", b"v")
        await producer.send("t", TOO_LARGE)
        with pytest.raises(errors.RecordTooLargeError):
            await producer.flush()
    assert error_types(spans) == [None, "MESSAGE_TOO_LARGE"]


async def test_a_wrapped_handler_has_a_span_until_its_result_is_known(spans):
    async def fail():
        assert trace.get_current_span().is_recording()
        raise KeyError

    assert otel.traced(lambda record: record.offset)(received()) == 7
    with pytest.raises(KeyError):
        await otel.traced(lambda record: fail())(received())
    assert error_types(spans) == [None, "KeyError"]
    assert trace.get_current_span() is trace.INVALID_SPAN


@pytest.mark.parametrize("kind", [ValueError, errors.SerializationError, klamm.Reject])
def test_a_failed_span_has_only_the_type_of_its_error(kafka, spans, kind):
    def refuse(value):
        raise kind(value) from KeyError(value)

    with klamm.Producer(kafka.client_config(), value_serializer=refuse) as producer:
        with pytest.raises(kind), otel.process(received(("name", b"secret"))):
            producer.send("t", "secret", key="secret", headers={"name": "secret"})
    assert error_types(spans) == [getattr(kind, "name", kind.__name__)] * 2
    for span in spans():
        assert not span.status.is_ok
        assert "secret" not in span.to_json()


def test_a_context_passes_through_without_sampling_and_without_an_sdk(kafka, producer, spans):
    headers = [("traceparent", SAMPLED[:-1] + b"0"), ("tracestate", b"a=b")]
    producer.send("t", b"v", headers=headers)
    otel.instrument(tracer_provider=trace.NoOpTracerProvider())
    with otel.process(received(*headers)):
        producer.send("t", b"v")
    otel.uninstrument()
    producer.send_and_wait("t", b"v")
    unsampled, without_sdk, untraced = (record.headers for record in kafka.records("t"))
    assert unsampled[0][1].split(b"-")[1::2] == [b"%032x" % TRACE, b"00"] and unsampled != headers
    assert (without_sdk, untraced, spans()) == (headers, [], ())


@pytest.mark.parametrize("value", [None, b"", b"---", SAMPLED[1:], b"\xff" * 55, b"-" * 500_000], ids=range(6))
def test_a_malformed_context_starts_a_new_trace(producer, spans, value):
    with otel.process(received(("traceparent", SAMPLED), ("traceparent", value), ("baggage", value))):
        pass
    producer.send_and_wait("t", b"v", headers={"traceparent": value})
    with otel.process(received(("traceparent", SAMPLED), ("tracestate", value))):
        pass
    assert [span.parent and span.parent.span_id for span in spans()] == [None, None, PARENT]


def test_a_failing_propagator_costs_no_record(producer, spans):
    class BrokenPropagator(TextMapPropagator):
        extract = inject = fields = None

    otel.instrument(propagator=BrokenPropagator())
    with otel.process(received()):
        assert producer.send_and_wait("t", b"v").offset == 0


@pytest.mark.parametrize("hook", ["on_start", "on_end"])
async def test_a_failing_span_processor_changes_no_result_of_a_handler(spans, caplog, hook):
    async def fail(record):
        raise KeyError

    provider = TracerProvider()
    provider.add_span_processor(type("Broken", (SpanProcessor,), {hook: None})())
    otel.instrument(tracer_provider=provider)
    with otel.process(received()) as span:
        span.set_attribute("a", "b")
    assert otel.traced(lambda record: record.offset)(received()) == 7
    with pytest.raises(KeyError):
        await otel.traced(lambda record: fail(record))(received())
    assert len(caplog.records) == 3
