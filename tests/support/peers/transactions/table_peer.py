"""Runs the commands of TablePeer.java that system.broker.time needs, with confluent-kafka-python. See ../README.md."""

import contextlib
import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_peer import serve


def settings(*pairs):
    return {"bootstrap.servers": sys.argv[1], "retry.backoff.ms": 10, **dict(pair.split("=") for pair in pairs)}


def consumer(*pairs):
    return Consumer(settings("enable.auto.commit=false", *pairs))


class TablePeer:
    def __init__(self):
        self.producers, self.members, self.identities = {}, {}, {}

    def open(self, name, *pairs):
        config = settings(*pairs)
        self.producers[name] = Producer(config)
        self.producers[name].list_topics()  # otherwise librdkafka waits for its timers
        if "transactional.id" in config:
            self.producers[name].init_transactions(60)

    def begin(self, name):
        self.producers[name].begin_transaction()

    def commit(self, name):
        self.producers[name].commit_transaction(60)

    def send(self, name, topic, *pairs):
        producer, reports = self.producers[name], []
        producer.list_topics(topic)
        for key, _, value in (pair.partition("=") for pair in pairs):
            producer.produce(topic, value or None, key, 0, on_delivery=lambda error, _: reports.append(error))
        producer.flush()
        if any(reports):
            raise KafkaException(next(filter(None, reports)))

    def offset(self, group, topic, offset, producer=None):
        offsets = [TopicPartition(topic, 0, int(offset))]
        if producer:
            return self.producers[producer].send_offsets_to_transaction(offsets, self.identities[group], 60)
        with contextlib.closing(consumer(f"group.id={group}")) as client:
            client.commit(offsets=offsets, asynchronous=False)

    def committed(self, group, topic):
        with contextlib.closing(consumer(f"group.id={group}")) as client:
            return [max(client.committed([TopicPartition(topic, 0)])[0].offset, -1)]

    def read(self, topic, isolation):
        words, options = [], ("group.id=reader", "enable.partition.eof=true", "fetch.wait.max.ms=10")
        with contextlib.closing(consumer(*options, f"isolation.level={isolation}")) as client:
            client.list_topics(topic)
            client.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
            while not (record := client.poll()).error():
                pair = b"=".join(filter(None, [record.key(), record.value()])).decode()
                words.append(f"{record.offset()},{record.timestamp()[1]},,{pair}")
        if record.error().code() != KafkaError._PARTITION_EOF:
            raise KafkaException(record.error())
        return [record.offset(), *words]

    def join(self, group, topic, *pairs):
        self.members[group] = consumer(f"group.id={group}", *pairs)
        self.members[group].subscribe([topic])

    def poll(self, group):
        self.members[group].poll(0.01)
        return [len(self.members[group].assignment())]

    def remember(self, group):
        self.identities[group] = self.members[group].consumer_group_metadata()


serve(TablePeer())
