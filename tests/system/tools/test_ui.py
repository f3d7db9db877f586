#!/usr/bin/env python3
"""Tests the web console's API without a browser, on the kind of cluster in KLAMM_TEST_CLUSTER."""

import base64
import concurrent.futures
import contextlib
import json
import os
import tempfile
import unittest

from klammtest import harness
from klammtest.messages import embedded
from klammtest.run import BIN, run, wait_until
from klammtest.ui import Console, commit_start
from klammtest.wire import Wire

PAGES = ("cluster", "topic", "records", "groups")
WRITES = ("send", "create-topic", "delete-topic", "reset-group", "delete-group", "fault")


class AnyCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = harness.cluster()
        cls.addClassCleanup(cluster.close)
        cls.bootstrap = cluster.bootstrap
        cls.console = cls.enterClassContext(Console("ui", "-b", cls.bootstrap, "--allow-writes", "--timeout", "10s"))

    def test_a_topic_and_a_group_from_creation_to_deletion(self):
        console, name = self.console, f"ui-{os.getpid()}"
        console.create_topic(name, 2)
        for value in ("a", None, ""):
            console.post("send", topic=name, partition="1", value=value, headers=[["h", "1"], ["h", "2"]])
        records = console.post("search", topic=name)["records"]
        self.assertEqual(
            [record["value"] and base64.b64decode(record["value"]["base64"]) for record in records], [b"", None, b"a"]
        )

        def ends(content):
            return [{replica["logEndOffset"] for replica in row["replicas"]} for row in content["partitions"]["rows"]]

        topic = console.await_page("topic", lambda content: ends(content) == [{"0"}, {"3"}], topic=name)["content"][
            "topic"
        ]
        harness.consume_lines(self.bootstrap, name, 1, "--group", name)
        console.await_page("groups", lambda content: content["group"]["lag"] == "2", group=name)
        console.post("reset-group", group=name, to="earliest")
        console.await_page(
            "topic", lambda content: [row["lag"] for row in content["groups"]["rows"]] == ["3"], topic=name
        )
        console.post("delete-group", group=name)
        console.post("delete-topic", topic=name, id=topic["id"])
        console.await_page("topic", lambda content: "topic" not in content, topic=name)
        console.await_page("groups", lambda content: "group" not in content, group=name)

    def test_a_reset_covers_the_partitions_without_a_commit_and_is_no_consumption(self):
        console, name = self.console, f"ui-reset-{os.getpid()}"
        console.create_topic(name, 3)
        for partition in "0112":
            console.post("send", topic=name, partition=partition, value="a", headers=[])
        commit_start(self.bootstrap, name, f"{name}:0")
        console.await_page("groups", lambda content: content["group"]["lag"] == "1", group=name)
        console.post("reset-group", group=name, to="latest")
        content = console.await_page(
            "groups", lambda content: content["partitions"]["total"] == 3 and len(content["rates"]) > 2, group=name
        )["content"]
        self.assertEqual([row["committed"] for row in content["partitions"]["rows"]], ["1", "2", "1"])
        self.assertEqual({rate for _, rate in content["rates"]} - {None}, {0})

    def test_a_share_group_is_shown_reset_and_deleted(self):
        console, name = self.console, f"ui-share-{os.getpid()}"
        console.create_topic(name)
        harness.produce_lines(self.bootstrap, name, b"a\nb\nc\n")
        harness.rewind_share_group(self.bootstrap, name, name)
        page = console.await_page("groups", lambda content: content["group"]["lag"] == "3", group=name)
        self.assertEqual(page["content"]["group"]["type"], "Share")
        console.post("reset-group", group=name, type="Share", to="latest")
        console.await_page(
            "topic", lambda content: [row["lag"] for row in content["groups"]["rows"]] == ["0"], topic=name
        )
        console.post("delete-group", group=name)
        console.await_page("groups", lambda content: "group" not in content, group=name)

    def test_every_call_needs_the_token_the_host_and_the_origin(self):
        calls = [(f"/api/{page}", None) for page in PAGES] + [(f"/api/{name}", "{}") for name in ("search", *WRITES)]
        for path, body in [*calls, ("/metrics", None)]:
            for status, headers in (
                (401, {"Authorization": None, "Cookie": f"token={self.console.token}"}),
                (401, {"Authorization": f"Bearer {self.console.token[:-1]}"}),
                (403, {"Host": f"evil.test:{self.console.port}"}),
                (403, {"Origin": "http://127.0.0.1:1"}),
                (403, {"Origin": "null"}),
            ):
                self.assertEqual(self.console.request(path, body, **headers)[0], status, (path, headers))
        self.assertEqual({self.console.request(f"/api/{name}?topic=t")[0] for name in WRITES}, {404})

    def test_options_open_no_more_than_they_say(self):
        with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
            print("\ufeff0123456789abcdef+/=\r", file=file, flush=True)
            with Console("ui", "-b", self.bootstrap, "--token-file", file.name, "--allow-host", "box.test") as console:
                for path, status in (("/metrics", 200), ("/api/cluster", 401)):
                    self.assertEqual(console.request(path, Authorization="Bearer 0123456789abcdef+/=")[0], status)
                self.assertEqual({console.request(f"/api/{name}", '{"topic":"t"}')[0] for name in WRITES}, {403})
                self.assertEqual(console.request("/api/cluster", Host="box.test:80")[0], 200)
        self.assertEqual(run(BIN / "klamm", "ui", "--token-file", os.devnull, check=False).returncode, 1)

    def test_bad_requests_get_a_reason(self):
        for action, body, reason in (
            ("search", "[" * 1_000_000, "too many values"),
            ("search", '{"topic":7}', "malformed"),
            ("search", '{"topic":"t","from":"0:9223372036854775808"}', "offset must be an integer"),
            ("search", '{"topic":"t","text":"(","isPattern":true}', "missing )"),
            ("search", '{"topic":"t","text":"0[ -~]{1000}!","isPattern":true}', "too large"),
            ("fault", '{"commands":"kill 1"}', "klamm cluster start"),
        ):
            status, message = self.console.request(f"/api/{action}", body)
            self.assertEqual(status, 400, message)
            self.assertIn(reason, message)


class OwnCluster(unittest.TestCase):
    def test_it_logs_in_keeps_the_password_and_leaves_faults_to_the_application(self):
        with Console.with_cluster(1, "--user", "abe:hunter2", "--user", "admin:hunter2", "--acls", "--tls") as console:
            console.post("fault", commands="fail-requests CreateTopics POLICY_VIOLATION  # once\nsleep 1ms\ncontroller")
            console.create_topic("t")
            pages = [console.await_page(page, topic="t") for page in PAGES]
            self.assertNotIn("hunter2", json.dumps(pages) + console.request("/metrics")[1])
            faults = [event["text"] for event in pages[0]["events"] if event["kind"] == "fault"]
            self.assertEqual(faults, ["fail-requests CreateTopics POLICY_VIOLATION"])

    def test_a_hostile_assignment_is_not_multiplied(self):
        protocols = [dict(name="range", metadata=embedded("consumer_protocol_subscription", 0, userData=b""))]
        join = dict(sessionTimeoutMs=300_000, rebalanceTimeoutMs=60_000, protocolType="consumer", protocols=protocols)
        with Console.with_cluster(1) as console, Wire(console.bootstrap) as wire:
            console.create_topic("t")
            for group, topic, kept in (("long", "x" * 32_000, 0), ("many", "x", 1000)):
                wait_until(
                    lambda: wire.call("FindCoordinator", 0, key=group)["errorCode"] == 0, "the coordinator exists"
                )
                wire.committed(group, "t")  # waits until it has loaded
                joined = wire.call("JoinGroup", 2, groupId=group, **join)
                partitions, member = [dict(topic=topic, partitions=range(2500))], dict(memberId=joined["memberId"])
                assigned = embedded("consumer_protocol_assignment", 0, assignedPartitions=partitions, userData=b"")
                sync = dict(generationId=joined["generationId"], assignments=[member | dict(assignment=assigned)])
                self.assertEqual(wire.call("SyncGroup", 1, groupId=group, **member, **sync)["errorCode"], 0)
                page = console.await_page("groups", lambda content: content["group"]["state"] == "Stable", group=group)
                self.assertEqual(page["content"]["partitions"]["total"], kept)


class Writes(unittest.TestCase):
    """The faults spare a cluster's own console, so each test starts another."""

    def start(self, nodes, *settings):
        quick = ("broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=300", "offsets.topic.num.partitions=3")
        self.cluster = self.enterContext(Console.with_cluster(nodes, *(f"--override={entry}" for entry in quick)))
        self.cluster.create_topic("t", nodes)
        commit_start(self.cluster.bootstrap, "g", "t")
        return Console("ui", "-b", self.cluster.bootstrap, "--allow-writes", *(f"-X{entry}" for entry in settings))

    def fault(self, commands):
        self.cluster.post("fault", commands=commands)

    def write(self, console, action, **fields):
        fields = {"topic": "t", "value": "v", "headers": [], "group": "g", "to": "latest"} | fields
        return console.request(f"/api/{action}", json.dumps(fields))

    def await_records(self, count):
        self.cluster.await_page("topic", lambda content: content["topic"]["records"] == str(count), topic="t")

    def test_a_write_whose_response_is_lost_succeeds_once(self):
        console = self.enterContext(self.start(1))
        self.fault("drop-responses Produce")
        self.assertEqual(self.write(console, "send"), (200, '{"offset":"0","partition":0,"warnings":[]}'))
        self.await_records(1)
        topic_id = console.await_page("topic", topic="t")["content"]["topic"]["id"]
        for fault, action, fields in (
            ("CreateTopics skip=1", "create-topic", {"topic": "new"}),
            ("DeleteGroups", "delete-group", {}),
            ("DeleteTopics", "delete-topic", {"id": topic_id}),
        ):
            self.fault(f"drop-responses {fault}")
            self.assertEqual(self.write(console, action, **fields), (200, "null"), action)
        self.assertIn("already exists", self.write(console, "create-topic", topic="new")[1])
        self.assertIn("another topic", self.write(console, "delete-topic", topic="new", id=topic_id)[1])

    def test_only_a_change_without_a_response_has_an_unknown_outcome(self):
        console = self.enterContext(self.start(1, "delivery.timeout.ms=4000", "default.api.timeout.ms=4000"))
        for fault, action, status in (
            ("hold-responses Produce", "send", 504),
            ("fail-requests Produce INVALID_RECORD", "send", 502),
            ("hold-responses OffsetFetch", "reset-group", 502),
            ("hold-responses OffsetCommit", "reset-group", 504),
            ("hold-responses DeleteGroups", "delete-group", 504),
            ("hold-responses DeleteTopics", "delete-topic", 504),
            ("hold-responses CreateTopics skip=1", "create-topic", 504),
        ):
            self.fault(fault)
            self.assertEqual(self.write(console, action, topic="new" if "create" in action else "t")[0], status, fault)
            self.fault(f"release {fault.split()[1]}")

    def test_without_idempotence_a_record_is_not_retried(self):
        console = self.enterContext(self.start(1, "enable.idempotence=false"))
        self.fault("drop-responses Produce")
        self.assertEqual(self.write(console, "send")[0], 504)
        self.await_records(1)

    def test_a_waiting_write_does_not_hold_up_the_exit(self):
        def send():
            with contextlib.suppress(OSError):
                self.write(console, "send")

        with concurrent.futures.ThreadPoolExecutor() as pool:
            with self.start(1, "delivery.timeout.ms=600000", "request.timeout.ms=600000") as console:
                self.fault("hold-responses Produce")
                pool.submit(send)
                self.fault("await-held Produce")

    def test_no_write_asks_a_fenced_node(self):
        # With this timeout, one request to that node would fail the test.
        console = self.enterContext(self.start(3, "request.timeout.ms=600000"))

        def await_states(*states):
            wait_until(lambda: tuple(node["state"] for node in console.call("cluster")["nodes"]) == states, states, 60)

        for fault, cure in (("pause 1", "resume 1"), ("cut 1 2\ncut 1 3", "heal")):
            await_states("up", "up", "up")
            self.fault(fault)
            await_states("down", "up", "up")
            for number in range(4):
                for action, fields in (
                    ("send", {"partition": str(number % 3)}),
                    ("create-topic", {"topic": f"{fault[:3]}{number}", "replicas": "2"}),
                    ("reset-group", {}),
                ):
                    status, text = self.write(console, action, **fields)
                    self.assertEqual(status, 200, text)
                    console.call("cluster")  # as an open page does
            self.fault(cure)
        self.await_records(8)


if __name__ == "__main__":
    harness.main()
