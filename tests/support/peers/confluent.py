#!/usr/bin/env python3
"""The confluent-kafka-python peer: produces and consumes records in the line form of tests/support/peers/README.md.

usage: confluent.py produce BOOTSTRAP TOPIC CODEC          (records on stdin)
       confluent.py consume BOOTSTRAP TOPIC GROUP COUNT     (records on stdout, offsets committed)
       confluent.py member BOOTSTRAP TOPIC KEY=VALUE...     (events on stdout)
"""

import json
import signal
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer


def field(text):
    return None if text == "-" else bytes.fromhex(text)


def show(value):
    return "-" if value is None else value.hex()


def on_delivery(error, _message):
    if error is not None:
        raise KafkaException(error)


def produce(bootstrap, topic, codec):
    producer = Producer(
        {"bootstrap.servers": bootstrap, "compression.type": codec, "enable.idempotence": True, "linger.ms": 5}
    )
    for line in sys.stdin:
        key, value, headers = line.rstrip("\n").split("\t")
        pairs = [header.split("=", 1) for header in headers.split(",") if header]
        while True:
            try:
                producer.produce(
                    topic,
                    field(value),
                    field(key),
                    headers=[(name, field(text)) for name, text in pairs],
                    on_delivery=on_delivery,
                )
                break
            except BufferError:
                producer.poll(0.1)
        producer.poll(0)
    if producer.flush(60) != 0:
        sys.exit("confluent: records are left undelivered after 60 s")


def consume(bootstrap, topic, group, count):
    consumer = Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": group,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )
    consumer.subscribe([topic])
    seen, deadline = 0, time.monotonic() + 120
    while seen < count:
        if time.monotonic() > deadline:
            sys.exit(f"confluent: only {seen} of {count} records came within 120 s")
        for message in consumer.consume(10000, 0.5):
            if message.error():
                raise KafkaException(message.error())
            headers = ",".join(f"{name}={show(value)}" for name, value in message.headers() or [])
            print(show(message.key()), show(message.value()), headers, sep="\t")
            seen += 1
    consumer.commit(asynchronous=False)
    consumer.close()


def emit(name, **fields):
    print(json.dumps({"name": name, "timestamp": time.time_ns() // 1_000_000, **fields}), flush=True)


def report_and_commit(consumer, message):
    place, offset = {"topic": message.topic(), "partition": message.partition()}, message.offset()
    key = message.key() and message.key().decode()
    emit("record_data", **place, offset=offset, key=key, value=message.value().decode())
    emit("records_consumed", count=1, partitions=[{**place, "count": 1, "minOffset": offset, "maxOffset": offset}])
    try:
        error = consumer.commit(message, asynchronous=False)[0].error
    except KafkaException as failure:
        error = failure
    emit("offsets_committed", success=error is None, error=str(error), offsets=[{**place, "offset": offset + 1}])


def member(bootstrap, topic, *words):
    """Reads in a group until it gets a signal or a fatal error. Returns the exit code."""
    codes, held = [], set()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda number, _: codes.append(128 + number))

    def report(name, places):
        held.symmetric_difference_update(places)
        emit(name, partitions=[{"topic": topic, "partition": number} for topic, number in places])

    def listener(name):
        return lambda _, partitions: report(name, [(assigned.topic, assigned.partition) for assigned in partitions])

    settings = {"bootstrap.servers": bootstrap, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    settings |= dict(word.split("=", 1) for word in words)
    if "metadata.max.age.ms" in settings:
        settings["topic.metadata.refresh.interval.ms"] = settings.pop("metadata.max.age.ms")
    consumer = Consumer(settings)
    emit("startup_complete")
    consumer.subscribe([topic], on_assign=listener("partitions_assigned"), on_revoke=listener("partitions_revoked"))
    while not codes:
        message = consumer.poll(0.1)
        if message is None:
            continue
        if not message.error():
            report_and_commit(consumer, message)
            continue
        print(f"confluent: {message.error()}", file=sys.stderr)
        if message.error().code() == KafkaError._FATAL:
            codes.append(0)
    consumer.close()
    if held and codes[0] == 0:  # librdkafka calls no listener after a fatal error
        report("partitions_revoked", sorted(held))
    emit("shutdown_complete")
    return codes[0]


if __name__ == "__main__":
    if len(sys.argv) == 5 and sys.argv[1] == "produce":
        produce(*sys.argv[2:])
    elif len(sys.argv) == 6 and sys.argv[1] == "consume":
        consume(*sys.argv[2:5], int(sys.argv[5]))
    elif len(sys.argv) > 4 and sys.argv[1] == "member":
        sys.exit(member(*sys.argv[2:]))
    else:
        sys.exit(__doc__)
