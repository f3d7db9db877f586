"""End-to-end tests of Klamm's console tools: line parsing, record formatting, groups, signals and pipes.

They run on a fresh klamm-broker or Apache Kafka (KLAMM_TEST_CLUSTER; see tests/support/fixtures/test_cluster.h).
"""

import os
import pathlib
import pty
import re
import signal
import subprocess
import tempfile
import time

from klammtest import harness
from klammtest.harness import SystemTest
from klammtest.run import BIN, klamm, repeated, run


class ToolsTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.broker = harness.cluster()
        cls.addClassCleanup(cls.broker.close)

    def tool(self, name, *args, **options):
        return harness.run_tool(self.broker.bootstrap, name, *self.broker.options, *args, **options)

    def produce(self, topic, text, *args, **options):
        return self.tool("console-producer", "--topic", topic, *args, data=text, **options)

    def consume(self, topic, *args):
        return self.tool("console-consumer", "--topic", topic, "--from-beginning", *args).stdout

    def start(self, name, *args, **options):
        command = [str(BIN / f"klamm-{name}"), "--bootstrap-server", self.broker.bootstrap, *self.broker.options, *args]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **options)

    def group_row(self, group, topic):
        """Returns the committed offset, end offset and lag of partition 0."""
        rows = harness.group_rows(self.broker.bootstrap, group, *self.broker.options, check=False)
        return next((row[3:6] for row in rows if row[1:3] == [topic, "0"]), None)

    def test_keys_headers_and_nulls_round_trip(self):
        reader = repeated("--reader-property", "parse.key=true", "parse.headers=true", "null.marker=NULL")
        self.produce("fields", b"h1:a,h2:NULL\tk1\tv1\nNULL\tNULL\tNULL\nh:\t\t\n", *reader, "--sync")
        printed = [f"print.{field}=true" for field in ("key", "headers", "offset", "partition")]
        formatter = repeated("--formatter-property", *printed, "key.separator=|", "null.literal=~")
        got = self.consume("fields", "--max-messages", "3", *formatter)
        self.assertEqual(
            got,
            b"Partition:0|Offset:0|h1:a,h2:~|k1|v1\nPartition:0|Offset:1|NO_HEADERS|~|~\nPartition:0|Offset:2|h:||\n",
        )

    def test_deprecated_option_names_work_and_warn(self):
        done = self.produce("old", b"k\tv\n", "--property", "parse.key=true", "--producer-property", "linger.ms=1")
        self.assertIn(b"--property is deprecated", done.stderr)
        self.assertIn(b"--producer-property is deprecated", done.stderr)
        done = self.tool(
            "console-consumer",
            "--topic",
            "old",
            "--from-beginning",
            "--max-messages",
            "1",
            "--property",
            "print.key=true",
        )
        self.assertEqual(done.stdout, b"k\tv\n")
        self.assertIn(b"Use --formatter-property instead", done.stderr)

    def test_a_line_without_its_key_stops_the_producer_with_the_line_number(self):
        done = self.produce("keyless", b"a\tb\nnokey\nc\td\n", "--reader-property", "parse.key=true", check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"No key separator found on line number 2\n", done.stderr)
        self.assertEqual(self.consume("keyless", "--max-messages", "1"), b"b\n")

    def test_a_partition_is_read_from_an_offset(self):
        self.produce("ranged", b"".join(b"line %d\n" % n for n in range(10)))
        args = ["console-consumer", "--topic", "ranged", "--partition", "0", "--max-messages", "2"]
        self.assertEqual(self.tool(*args, "--offset", "7").stdout, b"line 7\nline 8\n")
        self.assertEqual(self.tool(*args, "--offset", "earliest").stdout, b"line 0\nline 1\n")
        self.assertEqual(
            self.tool("console-consumer", "--topic", "ranged", "--partition", "0", "--timeout-ms", "500").stdout, b""
        )

    def test_a_missing_partition_is_reported(self):
        self.produce("narrow", b"x\n")
        done = self.tool("console-consumer", "--topic", "narrow", "--partition", "7", "--timeout-ms", "300")
        self.assertIn(b"Topic 'narrow' has no partition 7 (it has 1); waiting for it.", done.stderr)
        self.assertEqual(done.stdout, b"")

    def test_the_timeout_in_the_command_config_is_honored(self):
        with tempfile.TemporaryDirectory() as folder:
            client = pathlib.Path(folder) / "client.properties"
            client.write_text("default.api.timeout.ms=700\nrequest.timeout.ms=500\n")
            begin = time.monotonic()
            done = harness.run_tool("127.0.0.1:1", "consumer-groups", "--command-config", client, "--list", check=False)
            self.assertEqual(done.returncode, 1)
            self.assertIn(b"REQUEST_TIMED_OUT", done.stderr)
            self.assertLess(time.monotonic() - begin, 20)

    def test_max_messages_commits_only_what_was_printed(self):
        self.produce("counted", b"".join(b"%d\n" % n for n in range(100)))
        self.assertEqual(
            self.consume("counted", "--group", "counting", "--max-messages", "30").split(),
            [b"%d" % n for n in range(30)],
        )
        self.assertEqual(self.group_row("counting", "counted"), ["30", "100", "70"])
        self.assertEqual(
            self.consume("counted", "--group", "counting", "--max-messages", "70").split(),
            [b"%d" % n for n in range(30, 100)],
        )

    def test_include_reads_all_matching_topics(self):
        for topic in ("inc-a", "inc-b", "other-inc-a"):
            self.produce(topic, topic.encode() + b"\n")
        got = self.tool(
            "console-consumer",
            "--include",
            "inc-.*",
            "--from-beginning",
            "--max-messages",
            "2",
            "--timeout-ms",
            "20000",
        ).stdout
        self.assertEqual(sorted(got.split()), [b"inc-a", b"inc-b"])

    def test_ctrl_c_leaves_the_group(self):
        for number, code in ((signal.SIGINT, 130), (signal.SIGTERM, 143)):
            with self.subTest(signal=number.name):
                group = f"leaving-{number}"
                self.produce("left", b"x\n")
                reader = self.start("console-consumer", "--topic", "left", "--group", group, "--from-beginning")
                self.assertEqual(reader.stdout.readline(), b"x\n")
                reader.send_signal(number)
                _, errors = reader.communicate(timeout=20)
                self.assertEqual(reader.returncode, code)
                self.assertIn(b"Processed a total of", errors)
                done = self.tool("consumer-groups", "--describe", "--group", group, "--members")
                self.assertIn(b"has no active members", done.stderr)

    def test_a_reader_closing_the_pipe_stops_the_consumer(self):
        self.produce("headed", b"".join(b"%d\n" % n for n in range(200_000)))
        reader = self.start("console-consumer", "--topic", "headed", "--from-beginning")
        self.assertEqual(reader.stdout.readline(), b"0\n")
        reader.stdout.close()
        self.assertIn(b"Unable to write to standard out", reader.stderr.read())
        self.assertEqual(reader.wait(20), 0)
        reader.stderr.close()

    def test_the_prompt_and_colours_show_only_on_a_terminal(self):
        done = self.tool("console-producer", "--topic", "prompted", data=b"a\n")
        self.assertEqual(done.stdout, b"")
        try:
            ours, theirs = pty.openpty()
        except OSError as error:  # a bare chroot has no /dev/pts
            self.skipTest(f"no terminal is available: {error}")
        writer = self.start("console-producer", "--topic", "prompted", stdin=theirs)
        writer.stdout.close()
        os.write(ours, b"typed\n\x04")
        self.assertEqual(writer.wait(20), 0)
        writer.stderr.close()
        os.close(ours)
        os.close(theirs)
        self.assertEqual(self.consume("prompted", "--max-messages", "2"), b"a\ntyped\n")
        self.assertNotIn(b"\x1b", run(BIN / "klamm", "nonsense", check=False).stderr)

    def test_topics_are_created_changed_and_deleted(self):
        self.assertEqual(
            self.tool(
                "topics", "--create", "--topic", "life", "--partitions", "2", "--config", "segment.bytes=2000000"
            ).stdout,
            b"Created topic life.\n",
        )
        again = self.tool("topics", "--create", "--topic", "life", check=False)
        self.assertEqual(again.returncode, 1)
        self.assertIn(b"Topic 'life' already exists.", again.stderr)
        self.tool("topics", "--create", "--topic", "life", "--if-not-exists")
        described = self.tool("topics", "--describe", "--topic", "life").stdout.decode()
        self.assertRegex(
            described,
            r"\ATopic: life\tTopicId: \S{22}\tPartitionCount: 2\tReplicationFactor: [13]\tConfigs: "
            r".*segment.bytes=2000000.*\n"
            r"\tTopic: life\tPartition: 0\tLeader: [123]\tReplicas: [123,]+\tIsr: [123,]+\tElr: .*\tLastKnownElr: .*\n"
            r"\tTopic: life\tPartition: 1\t.*\n\Z",
        )
        self.assertIn(b"life\n", self.tool("topics", "--list").stdout)
        self.tool("topics", "--alter", "--topic", "life", "--partitions", "3")
        self.wait_until(
            lambda: b"PartitionCount: 3" in self.tool("topics", "--describe", "--topic", "life").stdout,
            "three partitions",
        )
        self.tool("topics", "--delete", "--topic", "life")
        self.wait_until(lambda: b"life\n" not in self.tool("topics", "--list").stdout, "the topic is gone")
        self.tool("topics", "--delete", "--topic", "life", "--if-exists")

    def test_offsets_are_reset_and_deleted(self):
        self.produce("moved", b"a\nb\nc\n")
        self.consume("moved", "--group", "moving", "--max-messages", "3")
        reset = ["consumer-groups", "--reset-offsets", "--group", "moving", "--topic", "moved"]
        planned = self.tool(*reset, "--to-earliest", "--dry-run").stdout.decode()
        self.assertEqual(
            planned,
            "\nGROUP           TOPIC           PARTITION  NEW-OFFSET\nmoving          moved           0          0\n",
        )
        self.assertEqual(self.group_row("moving", "moved")[0], "3")
        self.tool(*reset, "--shift-by", "-2", "--execute")
        self.assertEqual(self.group_row("moving", "moved"), ["1", "3", "2"])
        self.assertIn(b"moving\n", self.tool("consumer-groups", "--list").stdout)
        listed = self.tool("consumer-groups", "--list", "--state", "empty,stable", "--type").stdout.decode()
        self.assertIn(["moving", "Classic", "Empty"], [line.split() for line in listed.splitlines()])
        self.tool("consumer-groups", "--delete", "--group", "moving")
        self.assertNotIn(b"moving\n", self.tool("consumer-groups", "--list").stdout)

    def quick(self, *args, **options):
        """Runs a tool that must finish promptly, even though its own timeout is 30 s or more."""
        begin = time.monotonic()
        done = self.tool(*args, **options)
        self.assertLess(time.monotonic() - begin, 10)
        return done

    def test_a_partition_that_does_not_exist_is_reported_immediately(self):
        self.produce("single", b"a\n")
        done = self.quick(
            "consumer-groups",
            "--reset-offsets",
            "--group",
            "far",
            "--topic",
            "single:9",
            "--to-earliest",
            "--dry-run",
            check=False,
        )
        self.assertEqual(done.returncode, 1)
        self.assertIn(b'The partitions "single-9" do not exist', done.stderr)

    def test_a_group_is_described_promptly_after_its_topic_was_deleted(self):
        self.produce("passing", b"a\n")
        reader = self.start("console-consumer", "--topic", "passing", "--group", "staying", "--from-beginning")
        self.assertEqual(reader.stdout.readline(), b"a\n")
        self.tool("topics", "--delete", "--topic", "passing")
        self.quick("consumer-groups", "--describe", "--group", "staying")
        reader.send_signal(signal.SIGINT)
        reader.communicate(timeout=40)

    def test_exported_offsets_of_any_group_can_be_read_back(self):
        self.produce("exported", b"a\nb\n")
        self.consume("exported", "--group", 'x,"y', "--max-messages", "1")
        self.consume("exported", "--group", "plain", "--max-messages", "2")
        groups = ["--group", 'x,"y', "--group", "plain"]
        plan = self.tool(
            "consumer-groups",
            "--reset-offsets",
            *groups,
            "--topic",
            "exported",
            "--to-current",
            "--dry-run",
            "--export",
        ).stdout
        self.assertEqual(plan, b'plain,exported,0,2\n"x,""y",exported,0,1\n\n')
        with tempfile.TemporaryDirectory() as folder:
            file = pathlib.Path(folder) / "plan.csv"
            file.write_bytes(plan.replace(b",0,1\n", b",0,0\n"))
            self.tool("consumer-groups", "--reset-offsets", *groups, "--from-file", file, "--execute")
        self.assertEqual(self.group_row('x,"y', "exported")[0], "0")

    def test_several_comma_separated_topics_can_be_described(self):
        for topic in ("comma-a", "comma-b"):
            self.produce(topic, b"x\n")
        shown = self.tool("topics", "--describe", "--topic", "comma-a, comma-b").stdout
        self.assertEqual(shown.count(b"PartitionCount"), 2)

    def test_a_topic_that_does_not_exist_is_reported(self):
        done = self.quick(
            "console-consumer", "--topic", "nosuch", "--command-property", "allow.auto.create.topics=false", check=False
        )
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"topic 'nosuch' does not exist", done.stderr)

    def test_a_host_that_does_not_exist_fails_immediately(self):
        for name, *args in (
            ("topics", "--list"),
            ("console-producer", "--topic", "t"),
            ("console-consumer", "--topic", "t"),
        ):
            done = klamm(name, "--bootstrap-server", "nosuchhost.invalid:9092", *args, check=False, timeout=30)
            self.assertEqual(done.returncode, 1)
            self.assertIn(b"cannot resolve nosuchhost.invalid: ", done.stderr)

    def test_addresses_may_have_a_listener_name_or_no_host(self):
        address = self.broker.bootstrap.split(",")[0]
        for form in (f"PLAINTEXT://{address}", address[address.rindex(":") :]):
            klamm("topics", "-b", form, *self.broker.options, "--list")

    def test_the_address_comes_from_the_option_then_the_settings_then_the_environment(self):
        good, bad = self.broker.bootstrap, "nosuchhost.invalid:9092"
        produce = ("console-producer", "--topic", "addressed")
        for variable, words in (
            (good, ("topics", "--list")),
            (good, ("consumer-groups", "--list")),
            (good, ("cluster", "cluster-id")),
            (good, ("reassign-partitions", "--list")),
            (bad, (*produce, "--command-property", f"bootstrap.servers={good}")),
            (bad, (*produce, "--command-property", f"bootstrap.servers={bad}", "-b", good)),
        ):
            klamm(*words, *self.broker.options, env={**os.environ, "KLAMM_BOOTSTRAP": variable})
        done = klamm("topics", "--list", env={**os.environ, "KLAMM_BOOTSTRAP": ""}, check=False)
        self.assertIn(b"--bootstrap-server must be specified", done.stderr)

    def test_an_applications_settings_are_accepted(self):
        classes = ("value.serializer=org.example.Order", "value.deserializer=org.example.Order")
        self.produce("application", b"one\n", *repeated("--command-property", *classes, "max.poll.records=${RECORDS}"))
        got = self.consume(
            "application", "--max-messages", "1", *repeated("--command-property", *classes, "acks=${ACKS}")
        )
        self.assertEqual(got, b"one\n")

    def test_misspelt_reader_and_formatter_properties_get_a_suggestion(self):
        sent = self.tool("console-producer", "--topic", "spelt", "--reader-property", "parse.keys=true", data=b"v\n")
        self.assertIn(b"unknown reader property parse.keys is ignored; did you mean parse.key?", sent.stderr)
        options = ("--from-beginning", "--max-messages", "1", "--formatter-property", "print.keys=true")
        read = self.tool("console-consumer", "--topic", "spelt", *options)
        self.assertIn(b"unknown formatter property print.keys is ignored; did you mean print.key?", read.stderr)

    def test_kafka_script_names_and_abbreviated_options_work(self):
        for name in ("kafka-topics", "kafka-topics.sh"):
            done = run(BIN / "kafka" / name, "--boot", self.broker.bootstrap, *self.broker.options, "--lis")
            self.assertEqual(done.returncode, 0)
        self.assertEqual(
            run(BIN / "klamm", "topics", "--help").stdout.split(b"\n")[0],
            b"Creates, lists, describes, alters and deletes topics.",
        )

    def test_help_starts_with_everyday_commands_and_an_example_that_works(self):
        short, whole = (run(BIN / "klamm", *words).stdout.decode() for words in ([], ["help", "--all"]))
        names = re.findall(r"^  (?!klamm)(\S+(?: \S+)?)  ", short, re.M)
        self.assertEqual(
            names[:10], ["cluster start", "explore", "send", "tail", "copy", "status", "lag", "doctor", "ui", "topics"]
        )
        self.assertEqual(("dump-log" in short, "dump-log" in whole), (False, True))
        start, *steps = re.findall(r"^  klamm (.*)", short, re.M)
        self.assertIn("cluster start --port 9092", start)  # where the steps connect by default
        script = " && ".join(f"'{BIN}/klamm' {step}" for step in steps)
        self.assertIn(b"\ntea\n", run(BIN / "klamm", "cluster", "run", "-n1", "--", "sh", "-c", script).stdout)

    def test_the_rest_of_a_split_password_is_hidden(self):
        for command, option in (
            ("cluster start", "--user alice:my"),
            ("cluster start", "--override ssl.key.password=my"),
            ("storage", "--add-scram SCRAM-SHA-256=[name=alice,password=my"),
        ):
            errors = run(BIN / "klamm", *command.split(), *option.split(), "secret", check=False).stderr.decode()
            self.assertIn("[hidden]", errors)
            self.assertNotIn("secret", errors)
            self.assertIn(f"See klamm {command} --help", errors)

    def test_properties_can_be_read_from_files(self):
        with tempfile.TemporaryDirectory() as folder:
            reader = pathlib.Path(folder) / "reader.properties"
            reader.write_text("parse.key = true\nkey.separator : \\:\n")
            client = pathlib.Path(folder) / "client.properties"
            client.write_text(self.broker.properties + "linger.ms=0\n")
            files = ("--reader-config", reader, "--command-config", client)
            harness.produce_lines(self.broker.bootstrap, "filed", b"k:v\n", *files)
            self.assertEqual(
                self.consume("filed", "--max-messages", "1", "--formatter-property", "print.key=true"), b"k\tv\n"
            )
            reader.write_text("a=\\u00zz\n")
            done = self.tool("console-producer", "--topic", "filed", "--reader-config", reader, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr.decode(), re.escape(str(reader)) + ":1: ")


if __name__ == "__main__":
    harness.main()
