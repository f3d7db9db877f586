"""Runs the transaction commands of ../README.md with confluent-kafka-python."""

import contextlib
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

SERVERS = {"bootstrap.servers": sys.argv[1]}


def open_consumer(group):
    return contextlib.closing(
        Consumer({**SERVERS, "group.id": group, "isolation.level": "read_committed", "enable.auto.commit": False})
    )


class Peer:
    def init(self, transactional_id):
        self.producer = Producer({**SERVERS, "transactional.id": transactional_id})
        self.producer.init_transactions()

    def begin(self):
        self.producer.begin_transaction()

    def send(self, topic, *values):
        errors = []
        for value in values:
            self.producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        for error in filter(None, errors):
            raise KafkaException(error)

    def offset(self, group, topic, offset):
        with open_consumer(group) as consumer:
            self.producer.send_offsets_to_transaction(
                [TopicPartition(topic, 0, int(offset))], consumer.consumer_group_metadata()
            )

    def commit(self):
        self.producer.commit_transaction()

    def abort(self):
        self.producer.abort_transaction()

    def read(self, topic, last):
        values = []
        with open_consumer("reader") as consumer:
            consumer.assign([TopicPartition(topic, 0, 0)])
            while last not in values:
                message = consumer.poll()
                if message.error():
                    raise KafkaException(message.error())
                values.append(message.value().decode())
        return values


def serve(peer):
    for command, *arguments in map(str.split, sys.stdin):
        try:
            print("ok", *getattr(peer, command)(*arguments) or [], flush=True)
        except KafkaException as error:
            print("error", error, flush=True)


if __name__ == "__main__":
    serve(Peer())
