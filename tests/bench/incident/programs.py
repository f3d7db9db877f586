"""The application of the incidents, on Klamm or on librdkafka. Programs.java is the same on Java's client.

usage: programs.py klamm|librdkafka producer|member|copier TOPIC [KEY=VALUE...]

The keys are rate, burst and pause.ms, and client settings that start with "producer." or "consumer.". Only here, a
producer also takes size and keys, and with a transactional.id it sends each burst as a transaction.
A program runs until SIGTERM, and starts again with new clients after a fatal error or a failed abort.
It prints events as "KIND NANOSECONDS TEXT". A record's text is "DUE NUMBER PARTITION OFFSET".
"""

import collections
import contextlib
import faulthandler
import logging
import os
import signal
import sys
import threading
import time

POLL_SECONDS, SIZE, KEYS, COPY_PARTITIONS = 0.1, 100, 60, 6
Record = collections.namedtuple("Record", "partition offset key value")
stopping = threading.Event()


def report(kind, text=""):
    line = f"{kind} {time.monotonic_ns()} {text}".replace("\n", " ")
    os.write(1, f"{line}\n".encode())


def report_record(kind, value, partition, offset):
    report(kind, f"{value.decode().strip()} {partition} {offset}")


def report_delivery(value, error, partition=None, offset=None):
    if error:
        report("failed", f"{value.decode().strip()} {error!r}")
    else:
        report_record("acknowledged", value, partition, offset)


class Klamm:
    def __init__(self):
        import klamm

        self.Producer, self.Consumer, self.Error = klamm.Producer, klamm.Consumer, klamm.KafkaError
        self.version = klamm.__version__

    def is_fatal(self, error):
        return error.fatal

    def is_timeout(self, error):
        return isinstance(error, TimeoutError) and not error.abortable

    def send(self, producer, topic, key, value):
        def on_delivery(sent, error):
            report_delivery(value, error, *() if error else (sent.partition, sent.offset))

        producer.send(topic, value, key=key, on_delivery=on_delivery)

    def send_copy(self, producer, topic, partition, record):
        producer.send(topic, record.value, key=record.key, partition=partition)

    def subscribe(self, consumer, topic):
        consumer.subscribe([topic])

    def poll(self, consumer, limit):
        return consumer.poll(POLL_SECONDS)  # max.poll.records is the limit

    def finish(self, consumer, topic, records):
        pass  # the loop over the records has done that

    def closing(self, consumer):
        return consumer

    def offsets(self, consumer):
        return consumer.positions(), consumer.group_metadata()

    def seek(self, consumer, topic, record):
        consumer.seek((topic, record.partition), record.offset)


class Librdkafka:
    def __init__(self):
        import confluent_kafka as library

        self.Producer, self.Consumer, self.Error = library.Producer, library.Consumer, library.KafkaException
        self.TopicPartition, self.version = library.TopicPartition, library.libversion()[0]
        self.batch = []

    def is_fatal(self, error):
        return error.args[0].fatal()

    def is_timeout(self, error):
        return error.args[0].retriable() and not error.args[0].txn_requires_abort()

    def send(self, producer, topic, key, value):
        def on_delivery(error, sent):
            report_delivery(value, error, sent.partition(), -1 if sent.offset() is None else sent.offset())

        producer.produce(topic, value, key, on_delivery=on_delivery)

    def send_copy(self, producer, topic, partition, record):
        producer.produce(topic, record.value, record.key, partition)

    def subscribe(self, consumer, topic):
        def on_revoke(_, partitions):  # a batch takes many polls, so a rebalance can come in its middle
            revoked = {partition.partition for partition in partitions}
            self.batch = [record for record in self.batch if record.partition not in revoked]

        consumer.subscribe([topic], on_revoke=on_revoke)

    def poll(self, consumer, limit):
        self.batch = []
        while len(self.batch) < limit and (message := consumer.poll(0 if self.batch else POLL_SECONDS)) is not None:
            if not message.error():
                self.batch.append(Record(message.partition(), message.offset(), message.key(), message.value()))
            elif message.error().fatal():
                raise self.Error(message.error())
            else:
                report("error", repr(message.error()))
        return self.batch

    def finish(self, consumer, topic, records):
        ends = {record.partition: record.offset + 1 for record in records}
        with contextlib.suppress(self.Error):  # the partitions may be lost already
            consumer.store_offsets(offsets=[self.TopicPartition(topic, *end) for end in ends.items()])

    def closing(self, consumer):
        return contextlib.closing(consumer)

    def offsets(self, consumer):
        positions = [position for position in consumer.position(consumer.assignment()) if position.offset >= 0]
        return positions, consumer.consumer_group_metadata()

    def seek(self, consumer, topic, record):
        with contextlib.suppress(self.Error):  # the partition may be lost already
            consumer.seek(self.TopicPartition(topic, record.partition, record.offset))


class Programs:
    def __init__(self, library, topic, options):
        self.library, self.topic, self.options = library, topic, options
        self.start, self.count = time.monotonic_ns(), 0
        self.size, self.keys = int(options.get("size", SIZE)), int(options.get("keys", KEYS))

    def settings(self, prefix):
        return {key.removeprefix(prefix): value for key, value in self.options.items() if key.startswith(prefix)}

    def report_error(self, error):
        if self.library.is_fatal(error):
            raise error
        report("error", repr(error))

    def producer(self):
        producer, rate = self.library.Producer(self.settings("producer.")), int(self.options["rate"])
        is_transactional = "producer.transactional.id" in self.options
        if is_transactional:
            self.repeat(producer.init_transactions)
        while not stopping.is_set():
            due = self.start + self.count * 10**9 // rate
            while (early := due - time.monotonic_ns()) > 0:
                producer.poll(early / 1e9)
            if is_transactional:
                producer.begin_transaction()
            for _ in range(int(self.options["burst"])):
                self.send_next(producer, due)
            if is_transactional:
                self.repeat(producer.commit_transaction)
            producer.poll(0)
            report("sent", self.count)
        producer.flush()
        producer.close()

    def send_next(self, producer, due):
        key, value = f"key-{self.count % self.keys}", f"{due} {self.count}".ljust(self.size).encode()
        self.count += 1
        try:
            self.library.send(producer, self.topic, key, value)
        except self.library.Error as error:
            report_delivery(value, error)
            if self.library.is_fatal(error):
                raise

    def read(self, handle, limit):
        with self.library.closing(self.library.Consumer(self.settings("consumer."))) as consumer:
            self.library.subscribe(consumer, self.topic)
            while not stopping.is_set():
                try:
                    records = self.library.poll(consumer, limit)
                except self.library.Error as error:
                    self.report_error(error)
                    time.sleep(POLL_SECONDS)
                    continue
                if records:
                    handle(consumer, records)
                    time.sleep(int(self.options["pause.ms"]) / 1000)

    def member(self):
        def handle(consumer, records):
            for record in records:
                report_record("read", record.value, record.partition, record.offset)
            self.library.finish(consumer, self.topic, records)

        self.read(handle, 500)

    def copier(self):
        producer = self.library.Producer(self.settings("producer."))
        try:
            self.repeat(producer.init_transactions)
            self.read(lambda consumer, records: self.copy(consumer, producer, records), 10_000)
        finally:
            with contextlib.suppress(self.library.Error):
                producer.close()

    def copy(self, consumer, producer, records):
        try:
            producer.begin_transaction()
            for record in records:
                self.library.send_copy(producer, f"{self.topic}-copy", record.partition % COPY_PARTITIONS, record)
            self.repeat(producer.send_offsets_to_transaction, *self.library.offsets(consumer))
            self.repeat(producer.commit_transaction)
        except self.library.Error as error:
            self.report_error(error)
            for first in {record.partition: record for record in reversed(records)}.values():
                self.library.seek(consumer, self.topic, first)
            self.repeat(producer.abort_transaction)
            return
        for record in records:
            report_record("copied", record.value, record.partition, record.offset)

    def repeat(self, call, *arguments):
        """Repeats a call of a transaction until it no longer times out."""
        while True:
            try:
                return call(*arguments)
            except self.library.Error as error:
                if not self.library.is_timeout(error):
                    raise
                report("error", repr(error))


def main(library_name, role, topic, *options):
    logging.basicConfig(level=logging.INFO)
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    faulthandler.register(signal.SIGTERM, chain=True)  # shows the call in which a stuck program waits
    library = {"klamm": Klamm, "librdkafka": Librdkafka}[library_name]()
    report("version", library.version)
    programs = Programs(library, topic, dict(option.split("=", 1) for option in options))
    while not stopping.is_set():
        try:
            getattr(programs, role)()
        except library.Error as error:
            report("restart", repr(error))
            time.sleep(1)


if __name__ == "__main__":
    main(*sys.argv[1:])
