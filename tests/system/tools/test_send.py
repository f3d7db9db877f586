"""How klamm send reads lines and creates topics, and tail's time filters. test_tail.py compares both with kcat."""

import contextlib
import json
import subprocess
import tempfile
import time
from typing import Any

from klammtest import harness
from klammtest.broker import KlammBroker, cluster_tool, overrides
from klammtest.run import run
from klammtest.web import read_url
from klammtest.wire import Wire

from record_commands import RecordCommandTest, json_lines

NOW = int(time.time() * 1000)
OLD = NOW - 30 * 86_400_000


class SendTest(RecordCommandTest):
    @classmethod
    def setUpClass(cls) -> None:
        broker = cls.enterClassContext(contextlib.closing(KlammBroker(*overrides({"num.partitions": 2})).start()))
        cls.connection = ["-b", broker.bootstrap]
        cls.wire = cls.enterClassContext(Wire(broker.bootstrap))

    def fields(self, topic: str, *names: str) -> list[tuple[Any, ...]]:
        records = map(json.loads, self.tail(topic, "--from-beginning", "--json").splitlines())
        return [tuple(record[name] for name in names) for record in records]

    def partitions(self, topic: str) -> int:
        return len(self.wire.metadata()[1].get(topic, []))

    def test_a_new_topic_gets_the_partitions_of_the_source_even_if_the_last_is_empty(self) -> None:
        for count in (1, 8):
            self.wire.create_topics([f"source-{count}"], count)
            self.send(f"source-{count}", "-p", 0, "-k", "k", "v")
            self.send(f"copy-{count}", "--json", data=self.tail(f"source-{count}", "--json"))
            self.assertEqual(self.partitions(f"copy-{count}"), count)
        lines = self.tail("source-1", "--json")
        self.assert_fails("is 8, and the source's is 1.*--repartition", "send", "copy-8", "--json", data=lines)
        self.send("copy-8", "--json", "--repartition", data=lines)

    def test_a_request_to_create_the_topic_is_sent_twice(self) -> None:
        with cluster_tool("-n", 1, "--fault-port", 0) as nodes, Wire(nodes["bootstrap"]) as wire:
            self.connection = ["-b", nodes["bootstrap"]]
            read_url(nodes["faults"], "drop-responses CreateTopics")
            record = {"key": "k", "value": "v", "partition": 2, "partitionCount": 3}
            self.send("twice", "--json", data=json_lines([record]))
            self.assertEqual(wire.list_offsets("twice", 3), [(0, 0), (0, 0), (0, 1)])

    def test_a_topic_that_somebody_else_creates_meanwhile_is_checked(self) -> None:
        lines = self.enterContext(tempfile.TemporaryFile())
        lines.write(json_lines([{"value": "v", "timestamp": NOW - 86_400_000, "partition": 0, "partitionCount": 1}]))
        with cluster_tool("-n", 1, "--fault-port", 0) as nodes, Wire(nodes["bootstrap"]) as wire:
            self.connection = ["-b", nodes["bootstrap"]]
            for skip, topic in enumerate(["while-validated", "while-created"]):
                read_url(nodes["faults"], f"hold-requests CreateTopics skip={skip}")
                lines.seek(0)
                process = self.spawn(*self.command("send", topic, "--json"), stdin=lines, stderr=subprocess.PIPE)
                read_url(nodes["faults"], "await-held CreateTopics")
                wire.create_topics([topic], 1, [("retention.ms", "60000")])
                read_url(nodes["faults"], "release CreateTopics")
                self.assertIn(b"older than the topic's retention.ms", process.communicate(timeout=60)[1])
                self.assertEqual((process.returncode, wire.list_offsets(topic, 1)), (1, [(0, 0)]))

    def test_the_retention_of_a_new_topic_is_read_once_it_exists(self) -> None:
        with cluster_tool("-n", 1, "--fault-port", 0) as nodes, Wire(nodes["bootstrap"]) as wire:
            self.connection = ["-b", nodes["bootstrap"]]
            read_url(nodes["faults"], "hold-responses CreateTopics")  # it has the broker's defaults
            process = self.spawn(*self.command("send", "t", "--json"), stdin=subprocess.PIPE, stderr=subprocess.PIPE)
            process.stdin.write(json_lines([{"value": "v", "timestamp": NOW - 86_400_000}]))
            process.stdin.flush()
            read_url(nodes["faults"], "await-held CreateTopics")
            wire.create_topics(["t"], 1, [("retention.ms", "60000")])
            read_url(nodes["faults"], "fail-requests DescribeConfigs UNKNOWN_TOPIC_OR_PARTITION")  # a broker that lags
            read_url(nodes["faults"], "release CreateTopics")
            self.assertIn(b"older than the topic's retention.ms", process.communicate(timeout=60)[1])
            self.assertEqual((process.returncode, wire.list_offsets("t", 1)), (1, [(0, 0)]))

    def test_no_topic_is_created_that_may_misplace_or_expire_the_record(self) -> None:
        for record, message in (
            ({"partition": 0}, "how many partitions.*--partitions"),
            ({"timestamp": OLD}, "retention.*klamm copy"),
            ({"timestamp": OLD, "partition": 0, "partitionCount": 1}, "retention.*klamm copy"),
        ):
            self.assert_fails(
                "line 1: .*" + message, "send", "refused", "--json", data=json_lines([record | {"value": ""}])
            )
        self.assertEqual(self.partitions("refused"), 0)
        lines = json_lines([{"value": "plain"}, {"value": "new", "timestamp": NOW}, {"value": "old", "timestamp": OLD}])
        self.assert_fails(
            "line 3: .*retention.*configs --alter --topic created", "send", "created", "--json", data=lines
        )
        self.assertCountEqual(self.fields("created", "value"), [("plain",), ("new",)])

    def test_an_expired_record_is_refused_for_a_topic_that_exists_and_each_cure_works(self) -> None:
        self.wire.create_topics(["exists"])
        old = json_lines([{"value": "old", "timestamp": OLD}])
        self.assert_fails("--add-config retention.ms=-1.*--allow-deletion", "send", "exists", "--json", data=old)
        run(*self.command("configs", "--alter", "--topic", "exists", "--add-config", "retention.ms=-1"))
        self.send("exists", "--json", data=old)
        self.assertEqual(self.fields("exists", "timestamp"), [(OLD,)])
        self.send("expiring", "--json", "--allow-deletion", data=old)
        self.assert_fails("--allow-deletion needs --json", "send", "exists", "--allow-deletion", "v")

    def test_windows_line_ends_and_a_byte_order_mark_are_not_data(self) -> None:
        self.wire.create_topics(["windows"])
        self.send("windows", "-K:", "--null", data=b"\xef\xbb\xbfk1:\r\n\r\nk2:a\rb\r\nk3:\r\n\n")
        self.send("windows", "-K", r"\t", data=b"\t\n\n")
        self.send("windows", data=b"\xef\xbb\xbfplain\r\n\r\n")
        self.send("windows", "--json", data=b'\xef\xbb\xbf\r\n{"value":"json\\r"}\r\n\r\n')
        self.send("windows", "argument\r")
        keyed = [("k1", None), ("k2", "a\rb"), ("k3", None), ("", "")]
        values = [(None, value) for value in ("plain", "", "json\r", "argument\r")]
        self.assertEqual(self.fields("windows", "key", "value"), keyed + values)
        for encoding in ("utf-16", "latin-1"):
            self.assert_fails(
                "line 1: .*as UTF-8", "send", "windows", "--json", data='{"value":"é"}\n'.encode(encoding)
            )

    def test_an_endless_line_is_refused(self) -> None:
        with open("/dev/zero", "rb") as endless:
            self.assert_fails("line 1: a line must be shorter than", "send", "endless", data=endless)

    def test_until_prints_old_records_that_follow_a_newer_one(self) -> None:
        self.wire.create_topics(["clocks"])
        times = [NOW - 3_600_000, NOW, NOW - 3_600_000, NOW - 3_600_000, NOW]
        self.send("clocks", "--json", data=json_lines({"timestamp": at, "value": str(n)} for n, at in enumerate(times)))
        for options, expected in ((["--from-beginning"], b"023"), (["--since", "2h"], b"023"), (["-2"], b"23")):
            self.assertEqual(self.tail("clocks", "--until", "30m", "--format", "%s", *options), expected)

    def test_a_date_without_separators_is_no_unix_time(self) -> None:
        for number in (20270104, 1799056800, 202701041000, 20270104100000):
            for option in ("--since", "--until"):
                self.assert_fails("write a time as 2026-03-01T12:00", "tail", "any", option, number)


if __name__ == "__main__":
    harness.main()
