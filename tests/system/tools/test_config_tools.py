"""Kafka's configs, delete-records and e2e-latency work on klamm-broker, and ours print the same."""

import re

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.run import klamm
from klammtest.wire import Wire

from compared_tools import ComparedTools, our_tools


class ConfigToolsTest(ComparedTools):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.broker = cls.enterClassContext(KlammCluster(1, "offsets.topic.replication.factor=1\n")).start()
        cls.server = ("--bootstrap-server", cls.broker.bootstrap)

    def configured(self, topic, step):
        self.create_topic(self.broker, topic)
        alter, describe = ("configs", "--alter", "--topic", topic), ("configs", "--describe", "--topic", topic)
        step("Completed", *alter, "--add-config", "retention.ms = 1000, cleanup.policy=[compact,delete]")
        step("  cleanup.policy=compact,delete sensitive=false", *describe)
        file = self.file(None)
        file.write_text("segment.ms=100000\n")
        step("Completed", *alter, "--add-config-file", file, "--delete-config", "retention.ms, cleanup.policy")
        self.assertEqual(len(step("  segment.ms=100000 ", *describe).splitlines()), 2)
        step("  cleanup.policy=delete ", *describe, "--all")

    def test_the_settings_of_a_topic_are_changed(self):
        self.replay(self.configured)
        theirs, ours = (
            tools("configs", *self.server, "--describe", "--entity-type", "topics")[1]
            for tools in (self.java, our_tools)
        )
        self.assertEqual(ours.split("Dynamic configs for "), sorted(theirs.split("Dynamic configs for ")))

    def tuned(self, _, step):
        first_broker, all_brokers = ("--entity-type", "brokers", "--entity-name", 1), ("--broker-defaults",)
        for entity, value in ((first_broker, 111111111), (all_brokers, 222222222)):
            step("Completed", "configs", "--alter", *entity, "--add-config", f"log.retention.ms={value}")
            step(f"  log.retention.ms={value} ", "configs", "--describe", *entity)
        step("are:\n  log.retention.ms=111111111 ", "configs", "--describe", "--entity-type", "brokers")
        step("  node.id=1 ", "configs", "--describe", "--broker", 1, "--all")
        for entity in (first_broker, all_brokers):
            step("Completed", "configs", "--alter", *entity, "--delete-config", "log.retention.ms")

    def test_the_settings_of_brokers_are_changed(self):
        self.replay(self.tuned)

    def test_settings_are_changed_through_a_controller(self):
        self.create_topic(self.broker, "direct")
        controller = ("--bootstrap-controller", self.broker.controllers)
        self.same("configs", "--alter", "--topic", "direct", "--add-config", "segment.ms=123456", server=controller)
        self.assertIn("  segment.ms=123456 ", self.same("configs", "--describe", "--topic", "direct"))

    def test_missing_entities_and_bad_options_are_reported(self):
        self.create_topic(self.broker, "t")
        for entity in (("--topic", "none"), ("--broker", 7), ("--group", "none"), ("--client-metrics", "none")):
            self.assertIn("doesn't exist", self.same("configs", "--describe", *entity))
        for reason, words in (
            ("exactly one action", "--topic t"),
            ("At least one entity type", "--describe"),
            ("Invalid entity type topic,", "--describe --entity-type topic"),
            ("should not be used in conjunction", "--describe --topic t --entity-name t"),
            ("--entity-default must not be specified", "--describe --entity-type topics --entity-default"),
            ("name must be specified with --describe of broker-loggers", "--describe --entity-type broker-loggers"),
            ("name must be specified with --alter of topics", "--alter --entity-type topics --add-config a=b"),
            ("or default entity must be specified", "--alter --entity-type brokers --add-config a=b"),
            ("opic name is", "--describe --topic a/b"),
            ("must be a valid integer broker id", "--describe --broker x"),
            ("can't be used with option", "--describe --topic t --delete-config a"),
            ("At least one of --add-config", "--alter --topic t"),
            ("Only one of --add-config", "--alter --topic t --add-config a=b --add-config-file /dev/null"),
            ("Invalid entity config", "--alter --topic t --add-config cleanup.policy=compact,delete"),
            ("Invalid character found for config key: a!", "--alter --topic t --add-config a!=1"),
            ("Unknown topic config name: a", "--alter --topic t --add-config a=b"),
        ):
            self.rejected(reason, "configs", *words.split())
        code, _, errors = our_tools("configs", *self.server, "--describe", "--topic", "t", "--add-config-file", "f")
        self.assertEqual((code, "can't be used with" in errors), (1, True))
        code, _, errors = our_tools(
            "configs", *self.server, "--alter", "--broker", "", "--delete-config", "log.roll.ms"
        )
        self.assertEqual((code, "broker id is empty" in errors), (1, True))

    def offsets(self, *entries, **more):
        partitions = [dict(zip(("topic", "partition", "offset"), entry)) for entry in entries]
        return "delete-records", "--offset-json-file", self.file({"partitions": partitions, **more})

    def trimmed(self, topic, step):
        klamm("console-producer", *self.server, "--topic", topic, data=b"a\nb\nc\n")
        step("low_watermark: 2\n", *self.offsets((topic, 0, 2), version=1))
        step(f"{topic}:0:2\n", "get-offsets", "--topic", topic, "--time", "earliest")
        step("low_watermark: 3\n", *self.offsets((topic, 0, -1)))
        step("completed:\n", *self.offsets())

    def test_records_are_deleted(self):
        self.replay(self.trimmed)
        self.rejected("duplicate topic partitions: t-0", *self.offsets(("t", 0, 1), ("t", 0, 2)))
        self.rejected("No such field exists: `offset`", *self.offsets(("t", 0)))
        self.rejected("Not supported version field value 2", *self.offsets(version=2))
        self.rejected("Missing partitions field", "delete-records", "--offset-json-file", self.file({}))

    def test_a_failed_deletion_spares_the_other_partitions_and_sets_the_exit_code(self):
        self.create_topic(self.broker, "short", 2)
        tool, *words = self.offsets(("short", 0, 9), ("short", 1, 0))
        for tools, expected in ((self.java, 0), (our_tools, 1)):
            code, output, _ = tools(tool, *self.server, *words)
            self.assertEqual(code, expected)
            self.assertIn("short-0\terror: org.apache.kafka.common.errors.OffsetOutOfRangeException: ", output)
            self.assertIn("partition: short-1\tlow_watermark: 0\n", output)

    def test_latency_is_measured(self):
        options = "--num-records 3 --producer-acks all --record-size 5 --record-key-size 2 --num-headers 2"
        options += " --record-header-key-size 1 --record-header-size -1"
        outputs = []
        for topic, tools in (("ours", our_tools), ("java", self.java)):
            code, output, errors = tools("e2e-latency", *self.server, "--topic", topic, *options.split())
            self.assertEqual(code, 0, errors)
            outputs.append(re.sub(r"(?<=[\t ])\d+(\.\d+)?(?=[ ,\n])", "N", output.replace(topic, "TOPIC")))
            fields = [f"--formatter-property=print.{field}=true" for field in ("key", "headers")]
            records = harness.consume_lines(self.broker.bootstrap, topic, 3, *fields).decode()
            self.assertRegex(records, r"\A([A-Z]:null,[A-Z]:null\t[A-Z]{2}\t[A-Z]{5}\n){3}\Z")
            groups = klamm("consumer-groups", *self.server, "--list").stdout.decode().split()
            self.assertEqual(any(not group.startswith("console-") for group in groups), topic == "java")
        self.assertEqual(*outputs)
        self.assertEqual(our_tools("e2e-latency", self.broker.bootstrap, "ours", 2, 1, 5)[0], 0)
        with Wire(self.broker.bootstrap) as wire:
            self.assertEqual(wire.end_offsets("ours", 1), 5)
        for reason, words in (("--producer-acks", "1 --producer-acks 0"), ("--num-records", "0 --producer-acks 1")):
            self.rejected(
                f"alue for {reason}", "e2e-latency", *f"--topic t --record-size 1 --num-records {words}".split()
            )


if __name__ == "__main__":
    harness.main()
