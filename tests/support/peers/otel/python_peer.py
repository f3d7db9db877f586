"""Klamm's Python client or confluent-kafka with OpenTelemetry. See "Tracing" in ../README.md.

usage: python_peer.py start|confluent|finish BOOTSTRAP FROM TO
"""

import sys

from opentelemetry import trace
from opentelemetry.sdk.trace import SpanProcessor, TracerProvider

role, bootstrap, source, target = sys.argv[1:]
WRITING = {"bootstrap.servers": bootstrap}
READING = WRITING | {"group.id": role, "auto.offset.reset": "earliest"}


class Printer(SpanProcessor):
    def on_end(self, span):
        parent = span.parent.span_id if span.parent else 0
        print(f"{span.context.trace_id:032x} {span.context.span_id:016x} {parent:016x} {span.name}", flush=True)


def start():
    """Runs under opentelemetry-instrument, so it does not mention klamm.otel."""
    import klamm

    with klamm.Producer(WRITING) as producer:
        producer.send(target, b"tea")


def confluent():
    """The instrumentation starts a new trace for each poll, with a link to the record's. We follow that link."""
    import confluent_kafka
    from opentelemetry.instrumentation.confluent_kafka import ConfluentKafkaInstrumentor

    ConfluentKafkaInstrumentor().instrument()
    consumer, producer = confluent_kafka.Consumer(READING), confluent_kafka.Producer(WRITING)
    consumer.assign([confluent_kafka.TopicPartition(source, 0, 0)])
    record = consumer.poll(60)
    (link,) = trace.get_current_span().links
    with trace.use_span(trace.NonRecordingSpan(link.context)):
        producer.produce(target, record.value())
    producer.flush()
    consumer.close()


def finish():
    import klamm.otel

    with klamm.Consumer(READING, [source]) as consumer, klamm.otel.process(next(iter(consumer))):
        pass


provider = TracerProvider()
provider.add_span_processor(Printer())
trace.set_tracer_provider(provider)
{"start": start, "confluent": confluent, "finish": finish}[role]()
