"""Copies the topic orders to invoices with confluent-kafka, three records at a time:  confluent_billing.py VARIANT"""

import os
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

PLAIN = ("at-least-once", "no-idempotence", "early-commit", "ignored-reports")
TRANSACTIONAL = ("transactions", "no-rewind", "outside-commit")

variant = sys.argv[1]
assert variant in PLAIN + TRANSACTIONAL
common = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "client.id": "billing"}
reading = {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
quick = {"enable.partition.eof": True, "fetch.wait.max.ms": 50, "heartbeat.interval.ms": 200}
writing = {"enable.idempotence": variant != "no-idempotence"}
if variant in TRANSACTIONAL:
    writing["transactional.id"] = "billing"
    # send_offsets_to_transaction() hangs once librdkafka has dropped the group's coordinator from its list of brokers:
    # https://github.com/confluentinc/librdkafka/issues/5511. With one node and this setting, it never drops a broker.
    writing["metadata.recovery.strategy"] = "none"
consumer, producer = Consumer(common | reading | quick), Producer(common | writing)


def refill(batch):
    """Reads the next three records. Returns False at the end of the topic."""
    batch.clear()
    while len(batch) < 3:
        record = consumer.poll()
        if not record.error():
            batch.append(record)
        elif record.error().code() == KafkaError._PARTITION_EOF:
            break
    return bool(batch)


def copy(batch, offsets):
    errors = []
    for record in batch:
        producer.produce("invoices", record.value(), record.key(), on_delivery=lambda error, _: errors.append(error))
    if variant == "early-commit":
        consumer.commit(offsets=offsets, asynchronous=False)
    producer.flush()
    if any(errors) and variant != "ignored-reports":
        sys.exit(f"cannot store an invoice: {errors}")
    if variant != "early-commit":
        consumer.commit(offsets=offsets, asynchronous=False)


def copy_in_transaction(batch, offsets):
    producer.begin_transaction()
    try:
        for record in batch:
            producer.produce("invoices", record.value(), record.key())
        if variant != "outside-commit":
            producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
    except KafkaException as failure:
        if not failure.args[0].txn_requires_abort():
            raise
        producer.abort_transaction()
        if variant != "no-rewind":
            consumer.seek(TopicPartition("orders", 0, batch[0].offset()))
        return
    if variant == "outside-commit":
        consumer.commit(offsets=offsets, asynchronous=False)


if variant in TRANSACTIONAL:
    producer.init_transactions()
batch = []
consumer.subscribe(["orders"], on_revoke=lambda *_: batch.clear())
while refill(batch):
    (copy if variant in PLAIN else copy_in_transaction)(batch, [TopicPartition("orders", 0, batch[-1].offset() + 1)])
consumer.close()
