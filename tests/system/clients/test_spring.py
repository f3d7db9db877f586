"""ParallelConsumer and Spring Kafka read each other's retry and dead-letter records.

They use the same topics, but different groups, so both see every attempt of a record. The record's plan makes one of
them fail, and that one sends the record to the next topic. The plan is also the key.
"""

import contextlib
import re
import zipfile

from klammtest import harness, kafka, peers
from klammtest.broker import KlammBroker, overrides
from klammtest.run import klamm

from processors import Processes, contents, processors, read_records, write_records

DELAYS = [1000, 2000]  # as in SpringPeer.java
RETRY_TOPICS = [f"orders.billing.retry-{delay}" for delay in DELAYS]
FATAL_PLANS = ["kkk", "sss", "ksk", "sks", "kks", "ssk"]
PLANS = ["k", "s", "ks", "sk", *FATAL_PLANS]
ATTEMPTS = [(plan, attempt) for plan in PLANS for attempt in (1, 2, 3) if attempt <= len(plan) + 1]
HEADERS = [("trace", "\0\xff"), ("trace", "second")]
PARTITIONS = 3


def big_endian(number, size):
    return number.to_bytes(size, "big").decode("latin-1")


def origin_headers(prefix, topic, record):
    return {
        f"{prefix}-topic": topic,
        f"{prefix}-partition": big_endian(record.partition, 4),
        f"{prefix}-offset": big_endian(record.offset, 8),
        f"{prefix}-timestamp": big_endian(record.timestamp, 8),
        f"{prefix}-timestamp-type": "CreateTime",
    }


def of_kind(group, kind):
    return [event for event in group.events() if event.kind == kind]


class SpringTest(harness.SystemTest):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        harness.need("java", "kcat")
        cls.broker = cls.enterClassContext(KlammBroker(*overrides({"group.initial.rebalance.delay.ms": 0}))).start()
        topics = ["orders", *RETRY_TOPICS, "orders-dlt", "plain", "plain-dlt"]
        with cls.broker.connect() as wire:
            wire.create_topics(topics, PARTITIONS)
        with contextlib.ExitStack() as stack:
            cls.exchange_records(stack)
        cls.records = {topic: {record.key: record for record in read_records(cls.broker, topic)} for topic in topics}

    @classmethod
    def exchange_records(cls, stack):
        command = kafka.java("SpringPeer", cls.broker.bootstrap, class_path=peers.spring())
        cls.spring = stack.enter_context(Processes(cls.broker.home, "spring", command))
        options = ["--spring-headers", *(f"--retry-topic={delay}" for delay in DELAYS)]
        cls.ours = stack.enter_context(processors(cls.broker, "orders", "billing", *options))
        cls.spring.start()
        cls.ours.start()
        cls.spring.wait(cls.spring.events, "it is ready")  # a late start would look like a back-off
        write_records(cls.broker, "orders", [(plan, f"{plan}:order", HEADERS) for plan in PLANS])
        write_records(cls.broker, "plain", [("key", "value", HEADERS)])
        for group in (cls.ours, cls.spring):
            group.wait(lambda: len(of_kind(group, "start")) >= len(ATTEMPTS), "it makes all attempts")
        cls.spring.wait(lambda: len(of_kind(cls.spring, "dead")) >= len(FATAL_PLANS), "it reads all dead letters")
        cls.spring.wait(lambda: read_records(cls.broker, "plain-dlt"), "its recoverer writes a dead letter")

    def assert_has_origin(self, event):
        record = self.records["orders"][event.key]
        self.assertEqual((event.topic, event.partition, event.offset, event.timestamp), ("orders", *record[:3]), event)

    def assert_has_headers(self, record, expected):
        self.assertEqual({name: dict(record.headers).get(name) for name in expected}, expected, record.key)

    def test_both_continue_the_count_of_attempts_and_know_the_origin(self):
        for group in (self.ours, self.spring):
            with self.subTest(group.name):
                self.assertCountEqual([(event.key, event.attempt) for event in of_kind(group, "start")], ATTEMPTS)
                for event in of_kind(group, "start"):
                    self.assert_has_origin(event)

    def test_both_wait_for_the_back_off_that_either_has_set(self):
        groups = {"k": self.ours, "s": self.spring}
        times = {
            (name, event.key, event.attempt): event.time for name in groups for event in of_kind(groups[name], "start")
        }
        for (reader, plan, attempt), time in times.items():
            if attempt > 1:
                writer, delay, topic = plan[attempt - 2], DELAYS[attempt - 2], RETRY_TOPICS[attempt - 2]
                record = self.records[topic][plan]
                due = int.from_bytes(dict(record.headers)["retry_topic-backoff-timestamp"].encode("latin-1"), "big")
                with self.subTest(reader=reader, plan=plan, attempt=attempt):
                    self.assertGreaterEqual(due, times[writer, plan, attempt - 1] + delay)
                    self.assertLessEqual(due, record.timestamp + delay)
                    self.assertGreaterEqual(time, due)

    def test_both_encode_retry_headers_alike(self):
        for attempt, topic in enumerate(RETRY_TOPICS, 2):
            for plan, record in self.records[topic].items():
                original = self.records["orders"][plan]
                expected = origin_headers("kafka_original", "orders", original)
                expected["retry_topic-attempts"] = big_endian(attempt, 4)
                expected["retry_topic-original-timestamp"] = big_endian(original.timestamp, 6)
                self.assert_has_headers(record, expected)
            ours, theirs = (set(dict(self.records[topic][plan].headers)) for plan in ("kkk", "sss"))
            self.assertEqual(ours - theirs, set())

    def test_our_dead_letters_have_the_headers_of_springs_recoverer(self):
        ours, theirs = self.records["orders-dlt"]["kkk"], self.records["plain-dlt"]["key"]
        for letter, topic, group in ((ours, "orders", "billing"), (theirs, "plain", "spring-plain")):
            expected = origin_headers("kafka_dlt-original", topic, self.records[topic][letter.key])
            self.assert_has_headers(letter, expected | {"kafka_dlt-original-consumer-group": group})
        self.assert_has_headers(ours, {"kafka_dlt-exception-message": "planned failure"})
        self.assertEqual({name for name, _ in ours.headers if "dlt" in name} - set(dict(theirs.headers)), set())

    def test_our_dead_letters_have_the_headers_of_kafkas_share_groups(self):
        with zipfile.ZipFile(next(kafka.LIBS.glob("kafka-server-[0-9]*.jar"))) as jar:
            classes = b"".join(jar.read(name) for name in jar.namelist() if "/share/dlq/" in name)
        ours = [name.encode() for name, _ in self.records["orders-dlt"]["kkk"].headers if name.startswith("__")]
        self.assertCountEqual(ours, set(re.findall(rb"__dlq\.[a-z.]+", classes)))

    def test_spring_reads_our_dead_letters(self):
        self.assertCountEqual([event.key for event in of_kind(self.spring, "dead")], FATAL_PLANS)
        for event in of_kind(self.spring, "dead"):
            if event.key.endswith("k"):
                self.assert_has_origin(event)

    def test_redrive_restores_the_dead_letters_of_both(self):
        for topic, keys in (("orders", FATAL_PLANS), ("plain", ["key"])):
            command = ["redrive", "-b", self.broker.bootstrap, "--topic", f"{topic}-dlt"]
            originals = [self.records[topic][key] for key in keys]
            listed = [line.split("\t") for line in klamm(*command, "--dry-run").stdout.decode().splitlines()]
            origins = [f"{topic}-{record.partition}@{record.offset}" for record in originals]
            self.assertCountEqual([fields[1] for fields in listed], origins)
            self.assertEqual([fields for fields in listed if "?" in fields], [])
            klamm(*command, "--origin", topic, "--from-beginning")
            added = [record for record in read_records(self.broker, topic) if record != self.records[topic][record.key]]
            self.assertCountEqual(contents(added), contents(originals))


if __name__ == "__main__":
    harness.main()
