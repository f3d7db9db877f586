"""Tests Klamm's tools with closed or full output, no input, random signals and a lost broker.

Exit codes, committed offsets and stored records are compared with those of Apache Kafka's tools.
"""

import json
import pathlib
import random
import signal
import struct
import subprocess
import tempfile
import time

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import SystemTest
from klammtest.run import BIN, klamm, reserve_ports

import tool_situations

SECONDS = 30  # a tool that takes this long has hung


def shell(redirection, *command, **options):
    """Runs a command with a shell redirection, e.g. 2>&- for a closed standard error."""
    options.setdefault("stdin", subprocess.DEVNULL)
    return subprocess.run(
        ["bash", "-c", f'exec "$@" {redirection}', "bash", *map(str, command)],
        capture_output=True,
        timeout=SECONDS,
        **options,
    )


class StressTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.broker = cls.enterClassContext(KlammBroker()).start()
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def command(self, name, *args, bootstrap=None):
        return [str(BIN / f"klamm-{name}"), "--bootstrap-server", bootstrap or self.broker.bootstrap, *map(str, args)]

    def tool(self, name, *args, **options):
        return harness.run_tool(self.broker.bootstrap, name, *args, **options)

    def start(self, name, *args, bootstrap=None, **options):
        options = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE} | options
        return self.spawn(*self.command(name, *args, bootstrap=bootstrap), **options)

    def produce(self, topic, text, *args):
        self.tool("console-producer", "--topic", topic, *args, data=text)

    def stored(self, topic):
        """Returns all lines of partition 0. It counts them first: a timeout could pass before the first fetch."""
        end = int(self.tool("get-offsets", "--topic-partitions", f"{topic}:0").stdout.split(b":")[-1])
        if end == 0:
            return b""
        return self.tool(
            "console-consumer", "--topic", topic, "--partition", 0, "--offset", "earliest", "--max-messages", end
        ).stdout

    def committed(self, group, topic):
        """Returns the committed offset of partition 0, or 0 if there is none."""
        rows = harness.group_rows(self.broker.bootstrap, group, check=False)
        return next((int(row[3]) for row in rows if row[1:3] == [topic, "0"] and row[3] != "-"), 0)


class SituationsTest(SystemTest):
    """tool_situations.py lists the tools and situations.

    kafka_tools.json records how Apache Kafka's tools behave in them.
    """

    def test_every_tool_exits_like_its_kafka_counterpart(self):
        with KlammBroker().start() as broker:
            situations = tool_situations.Situations(tool_situations.klamm_tool, broker.bootstrap, SECONDS)
            ours = situations.all(broker.kill, threads=4)
            broker.start()
        for name, kafkas in json.loads(tool_situations.RESULTS.read_text()).items():
            for how, outcome in kafkas.items():
                with self.subTest(tool=name, situation=how):
                    self.assertEqual(ours[name][how], outcome | self.different(name, how, ours[name][how]))

    @staticmethod
    def different(name, how, ours):
        """Returns the expected outcome where Klamm differs from Kafka; docs/deviations.md has the reasons."""
        if "| head" in how:  # the number of records printed or committed depends on when head exits
            return ours | {"exit": 0}
        different = {}
        if how == ">/dev/full" and name != "console-producer":
            different["exit"] = 1
        if ">&-" in how.split() or how == ">/dev/full":
            different |= {
                "console-consumer": {"committed": 0},
                "verifiable-consumer": {"committed": -1},
                "verifiable-producer": {"stored": 0},
            }.get(name, {})
        if "<&-" in how.split() and name == "console-producer":
            different["stored"] = (
                0  # with stdin closed, Java reads the first file it opens as its input, and sends that
            )
        return different


class StreamsTest(StressTest):
    def test_output_to_a_full_disk_gives_exit_code_1(self):
        self.produce("streams", b"a\nb\nc\n")
        segment = self.broker.data() / "streams-0" / "00000000000000000000.log"
        for command in (
            self.command("topics", "--list"),
            [BIN / "klamm-dump-log", "--files", segment],
            [BIN / "klamm", "help"],
            [BIN / "klamm-topics", "--help"],
            [BIN / "klamm", "completion", "bash"],
        ):
            with self.subTest(command):
                done = shell(">/dev/full", *command)
                self.assertEqual(done.returncode, 1)
                self.assertIn(b"cannot write to standard output: No space left on device", done.stderr)
                for other in (">&-", "2>&-", "2>/dev/full", "<&- >&- 2>&-"):
                    self.assertEqual(shell(other, *command).returncode, 0, other)

    def test_a_usage_error_exits_with_1_even_if_stderr_is_unwritable(self):
        for how in ("2>&-", "2>/dev/full"):
            self.assertEqual(shell(how, BIN / "klamm-topics", "--frobnicate").returncode, 1)

    def test_input_that_cannot_be_read_is_an_error(self):
        done = shell("</", *self.command("console-producer", "--topic", "unread"))
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"cannot read standard input: Is a directory", done.stderr)

    def test_unwritten_records_are_not_committed_when_the_disk_is_full(self):
        """A file size limit simulates the full disk. The next consumer starts at the truncated line."""
        lines = [b"%07d" % number for number in range(5000)]
        self.produce("filling", b"\n".join(lines) + b"\n")
        out = self.folder / "filled"
        args = ["--topic", "filling", "--group", "filling", "--from-beginning"]
        done = subprocess.run(
            ["bash", "-c", f'ulimit -f 8; exec "$@" >{out}', "bash", *self.command("console-consumer", *args)],
            capture_output=True,
            timeout=SECONDS,
        )
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"cannot write to standard output: File too large", done.stderr)
        written = out.read_bytes().count(b"\n")
        self.assertGreater(written, 0)
        self.assertEqual(self.committed("filling", "filling"), written)
        rest = self.tool("console-consumer", *args, "--max-messages", len(lines) - written).stdout
        self.assertEqual(rest.splitlines(), lines[written:])

    def test_events_lost_to_a_full_disk_are_not_committed(self):
        self.produce("unprinted", b"a\nb\n")
        for how in ([], ["--enable-autocommit"]):
            with self.subTest(how):
                done = shell(
                    ">/dev/full",
                    *self.command(
                        "verifiable-consumer", "--topic", "unprinted", "--group-id", f"unprinted{len(how)}", *how
                    ),
                )
                self.assertEqual(done.returncode, 1)
                self.assertEqual(self.committed(f"unprinted{len(how)}", "unprinted"), 0)


class RecordsTest(StressTest):
    def test_a_line_that_is_too_large_does_not_affect_other_lines(self):
        lines = b"".join(b"%d\n" % number for number in range(2000))
        self.tool("topics", "--create", "--topic", "narrow", "--config", "max.message.bytes=20000")
        for topic, size in (("wide", 2_000_000), ("narrow", 30_000)):
            with self.subTest(topic):
                done = self.tool("console-producer", "--topic", topic, data=b"L" * size + b"\n" + lines, check=False)
                self.assertEqual(done.returncode, 1)
                self.assertIn(b"MESSAGE_TOO_LARGE", done.stderr)
                self.assertIn(b"1 record could not be sent", done.stderr)
                self.assert_same_lines(lines, self.stored(topic))

    def test_each_record_has_its_own_result(self):
        """Every 20th record is rejected as too large, by the client or by the topic."""
        self.tool("topics", "--create", "--topic", "sieve", "--config", "max.message.bytes=20000")
        for size in (2_000_000, 30_000):
            lines = [b"L" * size if number % 20 == 19 else b"%d" % number for number in range(400)]
            before = self.stored("sieve")
            done = self.tool("console-producer", "--topic", "sieve", data=b"\n".join(lines) + b"\n", check=False)
            self.assertIn(b"error: 20 records could not be sent", done.stderr)
            self.assert_same_lines(
                before + b"".join(line + b"\n" for line in lines if len(line) < size), self.stored("sieve")
            )

    def test_a_record_that_cannot_be_printed_is_committed_and_stops_the_consumer(self):
        """Matches Apache Kafka's console consumer, which runs alongside ours."""
        numbers = [struct.pack(">q", 0x4141414141414100 + number) for number in range(0x30, 0x44)]
        self.produce("numbers", b"\n".join(numbers[:10]) + b"\nshort\n" + b"\n".join(numbers[10:]) + b"\n")
        longs = "value.deserializer=org.apache.kafka.common.serialization.LongDeserializer"
        args = ["--topic", "numbers", "--from-beginning", "--formatter-property", longs]
        harness.need("java")
        ours = self.tool("console-consumer", *args, "--group", "ours", check=False)
        javas = self.tool("console-consumer", *args, "--group", "javas", java=True, check=False)
        self.assertEqual(ours.stdout, javas.stdout)
        self.assertEqual(len(ours.stdout.splitlines()), 10)
        self.assertEqual(
            (ours.returncode, self.committed("ours", "numbers")), (javas.returncode, self.committed("javas", "numbers"))
        )
        self.assertEqual(self.committed("ours", "numbers"), 11)


class IdleTest(StressTest):
    def test_a_connection_closed_while_idle_is_not_logged(self):
        """Either side may close it first."""
        with KlammBroker("--override", "connections.max.idle.ms=500").start() as closes_idle:
            for broker, options in (
                (closes_idle, []),
                (self.broker, ["--command-property", "connections.max.idle.ms=500"]),
            ):
                klamm("topics", "--bootstrap-server", broker.bootstrap, "--create", "--topic", "idle")
                producer = self.start(
                    "console-producer",
                    "--topic",
                    "idle",
                    "--timeout",
                    0,
                    *options,
                    bootstrap=broker.bootstrap,
                    stdin=subprocess.PIPE,
                )
                producer.stdin.write(b"a\n")
                producer.stdin.flush()
                time.sleep(2)
                self.assertEqual(producer.communicate(b"b\n", timeout=SECONDS)[1], b"")
                self.assertEqual(producer.returncode, 0)


class SignalTest(StressTest):
    seed = random.randrange(1 << 32)

    def setUp(self):
        self.rng = random.Random(self.seed)
        print(f"seed {self.seed}", flush=True)

    def interrupt(self, process, number=signal.SIGINT, seconds=SECONDS):
        """Sends a signal; returns the exit code, and fails when the process does not end in time."""
        process.send_signal(number)
        try:
            process.communicate(timeout=seconds)
        except subprocess.TimeoutExpired:
            self.fail(f"{process.args} is alive {seconds} s after {number!r}")
        return process.returncode

    def test_an_interrupted_producer_has_sent_whole_lines_in_order(self):
        text = self.folder / "lines"
        text.write_bytes(b"".join(b"line %07d of a file\n" % number for number in range(300_000)))
        lines = text.read_bytes()
        for attempt in range(6):
            with self.subTest(attempt=attempt), open(text, "rb") as source:
                topic = f"cut{attempt}"
                self.tool("topics", "--create", "--topic", topic)
                producer = self.start("console-producer", "--topic", topic, stdin=source)
                time.sleep(self.rng.uniform(0.02, 0.3))
                # A signal that comes before the tool is ready, or after it is done, has its usual effect.
                self.assertIn(
                    self.interrupt(producer, self.rng.choice([signal.SIGINT, signal.SIGTERM])), (130, 143, -2, -15, 0)
                )
                stored = self.stored(topic)
                self.assertTrue(lines.startswith(stored), stored[-100:])
                self.assertTrue(not stored or stored.endswith(b"\n"))

    def test_an_unfinished_line_is_not_sent(self):
        for number, code in ((signal.SIGINT, 130), (signal.SIGTERM, 143)):
            with self.subTest(number):
                topic = f"typed{code}"
                self.tool("topics", "--create", "--topic", topic)
                producer = self.start("console-producer", "--topic", topic, "--timeout", 0, stdin=subprocess.PIPE)
                producer.stdin.write(b"whole\nunfini")
                producer.stdin.flush()
                self.wait_until(lambda topic=topic: self.stored(topic) == b"whole\n", "the whole line is stored")
                producer.send_signal(number)
                self.assertEqual(producer.wait(SECONDS), code)
                self.assertEqual(self.stored(topic), b"whole\n")

    def test_interrupted_consumers_of_a_group_print_each_line_once(self):
        lines = b"".join(b"%d\n" % number for number in range(200_000))
        self.produce("shared", lines)
        printed = b""
        args = ["--topic", "shared", "--group", "shared", "--from-beginning"]
        for attempt in range(6):
            with open(self.folder / f"part{attempt}", "wb") as part:
                consumer = self.start("console-consumer", *args, stdout=part)
                time.sleep(self.rng.uniform(0.02, 0.2))
                self.assertIn(self.interrupt(consumer), (130, -2))
            printed += pathlib.Path(part.name).read_bytes()
            self.assertEqual(self.committed("shared", "shared"), printed.count(b"\n"))
        left = 200_000 - printed.count(b"\n")
        if left > 0:
            printed += self.tool("console-consumer", *args, "--max-messages", left).stdout
        self.assert_same_lines(lines, printed)

    def clients(self, bootstrap):
        """Starts the tools that run until they are stopped."""
        return [
            self.start(*words, bootstrap=bootstrap, stdin=subprocess.PIPE)
            for words in (
                ("console-producer", "--topic", "t", "--timeout", 0),
                (
                    "producer-perf-test",
                    "--topic",
                    "t",
                    "--num-records",
                    10**9,
                    "--throughput",
                    100,
                    "--record-size",
                    10,
                ),
                ("verifiable-producer", "--topic", "t", "--throughput", 100),
                ("console-consumer", "--topic", "t", "--group", "g1"),
                ("consumer-perf-test", "--topic", "t", "--num-records", 10**9, "--timeout", 10**6),
                ("verifiable-consumer", "--topic", "t", "--group-id", "g2"),
            )
        ]

    def test_every_tool_stops_promptly_on_a_signal_when_no_broker_is_listening(self):
        clients = self.clients(f"127.0.0.1:{reserve_ports(1)[0]}")
        clients[0].stdin.write(b"never sent\n")
        clients[0].stdin.flush()
        time.sleep(1)
        for client in clients:
            with self.subTest(client.args[0]):
                self.assertEqual(self.interrupt(client, seconds=3), 130)


if __name__ == "__main__":
    harness.main()
