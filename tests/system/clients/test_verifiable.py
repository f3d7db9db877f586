"""Runs Kafka's verifiable clients and ours in all four pairings on klamm-broker.
test_verifiable_kafka.py does the same on Apache Kafka."""

import signal
import socket
import tempfile
import time

from klammtest import harness, invariants, kafka
from klammtest.broker import KlammBroker
from klammtest.harness import SystemTest, create_served_topic, run_tool
from klammtest.invariants import Partition
from klammtest.run import BIN, klamm, run
from klammtest.verifiable import MAKES, VerifiableClient, clients, committed_offsets

RECORDS = 2_000
PARTITIONS = 3


class Pairings:
    """The test cases. A subclass chooses the broker."""

    @classmethod
    def setUpClass(cls):
        harness.need("java")
        cls.broker = cls.start_broker()
        cls.bootstrap = cls.broker.bootstrap
        cls.shapes = {}  # by event: its fields, and the first client to print it

    def start(self, make, role, topic, *args, **options):
        """Starts a client that is killed after the test if it still runs."""
        client = VerifiableClient(make, role, f"{make}-{role}", self.bootstrap, topic, *args, **options)
        self.enterContext(clients()).append(client)
        return client

    def assert_no_violations(self, found):
        self.assertEqual(found, [], "\n".join(map(str, found[:10])))

    def options_file(self, **properties):
        file = tempfile.NamedTemporaryFile("w", suffix=".properties")
        self.addCleanup(file.close)
        file.write("".join(f"{key.replace('_', '.')}={value}\n" for key, value in properties.items()))
        file.flush()
        return file.name

    def assert_same_shapes(self, *started):
        """Both implementations write the same fields for an event. Java's order depends on the JVM."""
        for client in started:
            self.assertEqual(client.bad_lines, [], client.name)
            for event in client.run.events:
                first = type(self).shapes.setdefault(event["name"], (set(event), client.make))
                # Each event has a single shape, except for failed commits and limited counts.
                if "error" not in event:
                    self.assertEqual(set(event), first[0], f"{event['name']} by {client.make}, first by {first[1]}")

    def wait_for_records(self, consumer, count):
        self.wait_until(
            lambda: consumer.counts["record_data"] >= count,
            f"{consumer.name} reads {count} records",
            seconds=60,
            state=consumer.state,
        )

    def pair(self, producer_make, consumer_make, topic, producer_args=(), consumer_args=()):
        """Runs a producer to completion and stops a consumer with a signal. Checks every invariant and returns both."""
        create_served_topic(self.bootstrap, topic, PARTITIONS)
        consumer = self.start(consumer_make, "consumer", topic, "--group-id", topic, "--verbose", *consumer_args)
        records = ("--max-messages", RECORDS, "--repeating-keys", 17)
        producer = self.start(producer_make, "producer", topic, *records, *producer_args)
        self.assertEqual(producer.finish(), 0, producer.log_text())
        self.assertEqual(producer.counts["producer_send_success"], RECORDS, producer.state())
        self.wait_for_records(consumer, RECORDS)
        committed, ends = self.committed_at_end(topic)
        self.assertEqual(consumer.stop(), 128 + signal.SIGTERM, consumer.log_text())
        self.assert_same_shapes(producer, consumer)
        self.assertEqual(sum(ends.values()), RECORDS)
        self.assert_no_violations(
            invariants.check_producer(producer.run)
            + invariants.check_group([consumer.run], committed=self.named(topic, committed))
            + invariants.check_topic([producer.run], [consumer.run], self.named(topic, ends))
        )
        return producer, consumer

    def committed_at_end(self, group):
        """The last commit follows the last record, so it may still be in flight."""
        self.wait_until(
            lambda: len(set(map(str, committed_offsets(self.bootstrap, group)))) == 1, "everything read is committed"
        )
        return committed_offsets(self.bootstrap, group)

    @staticmethod
    def named(topic, offsets):
        return {Partition(topic, number): offset for number, offset in offsets.items()}

    def test_all_pairings(self):
        for producer_make in MAKES:
            for consumer_make in MAKES:
                with self.subTest(producer=producer_make, consumer=consumer_make):
                    self.pair(producer_make, consumer_make, f"pair-{producer_make}-{consumer_make}")

    def test_all_pairings_with_options_from_a_file(self):
        """Uses a codec, prefixed values and record limits."""
        for number, (producer_make, consumer_make) in enumerate((p, c) for p in MAKES for c in MAKES):
            codec = harness.CODECS[1 + number]
            with self.subTest(producer=producer_make, consumer=consumer_make, codec=codec):
                topic = f"file-{producer_make}-{consumer_make}"
                config = self.options_file(compression_type=codec, linger_ms=20)
                producer, consumer = self.pair(
                    producer_make, consumer_make, topic, ["--value-prefix", 7, "--acks", 1, "--command-config", config]
                )
                self.assertTrue(
                    all(event["value"].startswith("7.") for event in producer.run.events if "value" in event)
                )
                self.read_part(consumer_make, topic)

    def read_part(self, make, topic):
        """The consumer exits at --max-messages, and its commit covers the reported records."""
        group = topic + "-part"
        options = ("--group-id", group, "--verbose", "--max-messages", 100)
        consumer = self.start(make, "consumer", topic, *options, limited=True)
        self.assertEqual(consumer.finish(), 0, consumer.log_text())
        self.assertEqual(consumer.counts["record_data"], 100)
        self.assertEqual(
            [event["name"] for event in consumer.run.events[-3:]],
            ["partitions_revoked", "shutdown_complete", "shutdown_requested"],
        )
        committed, _ = committed_offsets(self.bootstrap, group)
        self.assertEqual(sum(committed.values()), 100)
        self.assert_no_violations(invariants.check_group([consumer.run], committed=self.named(topic, committed)))

    def test_signals_stop_a_throttled_producer(self):
        create_served_topic(self.bootstrap, "slow")
        for make in MAKES:
            for number in (signal.SIGTERM, signal.SIGINT):
                with self.subTest(make=make, signal=number):
                    producer = self.start(make, "producer", "slow", "--throughput", 50)
                    self.wait_until(
                        lambda: producer.counts["producer_send_success"] >= 30, "30 records are acknowledged"
                    )
                    self.assertEqual(producer.stop(number=number), 128 + number)
                    self.assert_no_violations(invariants.check_producer(producer.run))
                    self.assert_same_shapes(producer)
                    times = [event["timestamp"] for event in producer.run.events[:31]]
                    self.assertGreater(times[-1] - times[0], 500, "50 a second are not 30 at once")

    def test_failed_sends_are_reported_and_the_tool_exits_cleanly(self):
        config = self.options_file(max_request_size=60)
        shapes = []
        for make in MAKES:
            with self.subTest(make=make):
                producer = self.start(make, "producer", "large", "--max-messages", 3, "--command-config", config)
                self.assertEqual(producer.finish(), 0)
                errors = [event for event in producer.run.events if event["name"] == "producer_send_error"]
                self.assertEqual(len(errors), 3)
                self.assert_same_shapes(producer)
                self.assert_no_violations(invariants.check_producer(producer.run))
                shapes.append({(event["exception"], event["value"]) for event in errors})
        self.assertEqual(*shapes)

    def test_automatic_commits_cover_all_consumed_records_on_clean_shutdown(self):
        topic = "automatic"
        create_served_topic(self.bootstrap, topic)
        run_tool(self.bootstrap, "verifiable-producer", "--topic", topic, "--max-messages", 100)
        for make in MAKES:
            with self.subTest(make=make):
                consumer = self.start(make, "consumer", topic, "--group-id", make, "--verbose", "--enable-autocommit")
                self.wait_for_records(consumer, 100)
                self.assertEqual(consumer.stop(), 128 + signal.SIGTERM)
                self.assertEqual(consumer.counts["offsets_committed"], 0)
                self.assertEqual(committed_offsets(self.bootstrap, make)[0], {0: 100})
                self.assert_no_violations(invariants.check_consumer(consumer.run))

    def test_our_consumer_auto_commits_only_printed_records(self):
        topic = "printed"
        create_served_topic(self.bootstrap, topic, PARTITIONS)
        source = ("--broker-list", self.bootstrap, "--topic", topic)
        klamm("verifiable-producer", *source, "--max-messages", 100, "--repeating-keys", 17)
        options = ("--group-id", topic, "--max-messages", 10, "--enable-autocommit", "--verbose")
        output = klamm("verifiable-consumer", *source, *options).stdout
        self.assertEqual(output.count(b"record_data"), 10)
        self.assertEqual(sum(committed_offsets(self.bootstrap, topic)[0].values()), 10)

    def test_a_consumer_that_fails_still_reports_its_shutdown(self):
        """With no commit and no reset policy, nothing can be read.

        Only signals and usage errors give a non-zero exit code.
        """
        topic = "nowhere"
        create_served_topic(self.bootstrap, topic)
        for make in MAKES:
            with self.subTest(make=make):
                consumer = self.start(make, "consumer", topic, "--group-id", f"none-{make}", "--reset-policy", "none")
                self.assertEqual(consumer.finish(), 0)
                self.assertEqual(
                    [event["name"] for event in consumer.run.events],
                    [
                        "startup_complete",
                        "partitions_assigned",
                        "partitions_revoked",
                        "shutdown_complete",
                        "shutdown_requested",
                    ],
                )
                self.assertNotEqual(consumer.log_text(), "")
                self.assert_no_violations(invariants.check_consumer(consumer.run))


class WrongCallsTest(SystemTest):
    """Both implementations exit with the same code on a usage error, before printing any event."""

    PRODUCER = ["--bootstrap-server", "127.0.0.1:1", "--topic", "t"]
    CONSUMER = [*PRODUCER, "--group-id", "g"]
    CALLS = [
        ("producer", [], 0),
        ("consumer", [], 0),
        ("producer", PRODUCER[:2], 1),
        ("consumer", CONSUMER[:4], 1),
        ("producer", [*PRODUCER, "--acks", "all"], 1),
        ("producer", [*PRODUCER, "--value-prefix", "p"], 1),
        ("producer", [*PRODUCER, "--command-config", "/nonexistent"], 1),
        ("consumer", [*CONSUMER, "--surprise"], 1),
        ("consumer", [*CONSUMER, "--reset-policy", "yesterday"], 1),
        ("consumer", [*CONSUMER, "--group-protocol", "modern"], 1),
        ("consumer", [*CONSUMER, "--assignment-strategy", "no.such.Assignor"], 1),
    ]

    def test_exit_codes(self):
        harness.need("java")
        for role, words, code in self.CALLS:
            # Run our tool under the name of Kafka's script.
            ours = [str(BIN / "kafka" / f"kafka-verifiable-{role}.sh"), *words]
            for command in (ours, kafka.tool(f"kafka-verifiable-{role}", *words)):
                with self.subTest(command=command[0], role=role, words=words):
                    done = run(*command, check=False)
                    self.assertEqual(done.returncode, code, done.stderr)
                    self.assertNotIn(b"timestamp", done.stdout)
                    self.assertNotEqual(done.stdout + done.stderr, b"")

    def test_a_signal_stops_our_tools_when_no_broker_responds(self):
        with socket.create_server(("127.0.0.1", 0)) as silent, clients() as started:
            for bootstrap in (f"127.0.0.1:{silent.getsockname()[1]}", "127.0.0.1:1"):
                for role, words in (("producer", ()), ("consumer", ("--group-id", "g"))):
                    with self.subTest(role=role, bootstrap=bootstrap):
                        client = VerifiableClient("klamm", role, f"{role}-alone", bootstrap, "t", *words)
                        started.append(client)
                        self.wait_until(lambda: client.counts["startup_complete"] == 1, "it starts")
                        time.sleep(0.3)
                        self.assertEqual(client.stop(seconds=20), 128 + signal.SIGTERM)
                        self.assertEqual(client.counts["shutdown_complete"], 1)

    def test_close_timeout_limits_the_wait_for_a_frozen_broker(self):
        with KlammBroker().start() as broker, clients() as started:
            create_served_topic(broker.bootstrap, "t")
            words = ("--group-id", "g", "--group-protocol", "consumer", "--close-timeout", 100)
            client = VerifiableClient("klamm", "consumer", "hasty", broker.bootstrap, "t", *words)
            started.append(client)
            self.wait_until(lambda: client.held, "it has partitions")
            broker.signal(1, signal.SIGSTOP)
            try:
                self.assertEqual(client.stop(seconds=4), 128 + signal.SIGTERM)
            finally:
                broker.signal(1, signal.SIGCONT)
            self.assertEqual(client.counts["shutdown_complete"], 1)


class VerifiableOnKlammBrokerTest(Pairings, SystemTest):
    @classmethod
    def start_broker(cls):
        return cls.enterClassContext(KlammBroker()).start()


if __name__ == "__main__":
    harness.main()
