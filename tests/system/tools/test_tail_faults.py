"""klamm tail and klamm send on clusters that are slow, secured, compacted or partly down."""

import contextlib
import os
import pathlib
import select
import subprocess

from klammtest import harness
from klammtest.broker import cluster_tool
from klammtest.run import BIN, reserve_ports, run
from klammtest.web import read_url

from record_commands import RecordCommandTest


class TailFaultsTest(RecordCommandTest):
    def start_cluster(self, *options):
        self.cluster = self.enterContext(cluster_tool("--fault-port", 0, *options))
        self.connection = ["-b", self.cluster["bootstrap"]]

    def fault(self, command):
        read_url(self.cluster["faults"], command)

    def topics(self, *args):
        run(*self.command("topics", "--topic", "orders", *args))

    def test_a_refused_connection_does_not_wait_for_the_timeout(self):
        first, second = reserve_ports(2)
        self.connection = ["-b", f"localhost:{first},127.0.0.1:{second}", "--timeout", "1h"]
        for name in ("tail", "send"):
            self.assert_fails(r"\Aerror: cannot reach .*: connection refused.*\n\Z", name, "orders")

    def test_the_log_variable_shows_each_request_and_reports_a_wrong_value(self):
        self.start_cluster("-n", "1")

        def log(level, *words):
            return run(*self.command(*words), env=os.environ | {"KLAMM_LOG": level}, data=b"tea\n").stderr

        self.assertIn(b"sent Produce", log("debug", "send", "orders"))
        self.assertIn(b"sent Fetch", log("debug", "tail", "orders"))
        self.assertEqual(log("loud", "tail", "orders").count(b"KLAMM_LOG=loud is ignored"), 1)

    def test_a_slow_cluster_with_a_login_and_one_dead_address(self):
        self.start_cluster("-n", "1", "--user", "admin:secret", "--tls")
        addresses = f"127.0.0.1:{reserve_ports(1)[0]},{self.cluster['bootstrap']}"
        self.connection = ["-b", addresses, "-F", self.cluster["clients"][0], "--timeout", "1h"]
        self.send("orders", "tea")
        wrong = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="x";'
        self.assert_fails("error: .*cannot log in", "tail", "orders", "-X", f"sasl.jaas.config={wrong}")
        for name in ("tail", "send"):
            self.assert_fails("error: .*requires a login", name, "orders", "-X", "security.protocol=SSL")
        self.fault("delay clients 1 150ms")
        self.assertEqual(self.tail("orders"), b"tea\n")

    def test_a_compacted_topic_and_a_broker_that_creates_no_topics(self):
        settings = ["--override=log.cleaner.backoff.ms=50", "--override=auto.create.topics.enable=false"]
        self.start_cluster("-n", "1", *settings)
        compacted = ["cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0"]
        self.topics("--create", *(f"--config={setting}" for setting in compacted))
        self.send("orders", "-K", ":", data=b"a:first\n" + b"b:again\n" * 5000)
        self.send("orders", "-k", "c", "last")
        self.wait_until(lambda: self.tail("orders", "-n", 3) == b"first\nagain\nlast\n", "the topic is compacted")
        self.assert_fails("has not created it. Did you mean orders", "send", "ordres", "tea")

    def test_a_silent_node_fails_only_its_own_partitions(self):
        self.start_cluster()
        self.topics("--create", "--replica-assignment", "1,2,3")
        for partition in range(3):
            self.send("orders", "-p", partition, partition)
        self.fault("cut clients 2")
        self.connection += ["--timeout", "10s"]
        output = self.assert_fails("Cannot read partition 1: node 2 does not respond", "tail", "orders")
        self.assertEqual(output, b"0\n2\n")
        self.assert_fails("value 1: not acknowledged", "send", "orders", "-p", 1, "lost")

    def test_following_survives_a_failover_new_partitions_and_recreation(self):
        self.start_cluster()
        self.topics("--create", "--replica-assignment", "1:2:3")
        self.send("orders", "skipped", "old")
        file, expected = pathlib.Path(self.cluster["directory"]) / "output", []
        self.start_tail("orders", "-n", 1, "-f", stdout=self.enterContext(file.open("w")))

        def expect(value):
            expected.append(value)
            self.wait_until(lambda: file.read_text().split() == expected, expected, 60, file.read_text)

        expect("old")
        self.topics("--alter", "--partitions", 2)
        self.await_partition(1)
        self.send("orders", "-p", 1, "grown")
        expect("grown")
        self.fault("kill 1")
        self.send("orders", "-p", 0, "moved")
        expect("moved")
        self.topics("--delete")
        self.topics("--create", "--replica-assignment", "2:3,3:2,2:3")
        self.await_partition(2, skipped=1)
        self.send("orders", "-p", 0, "recreated")
        expect("recreated")

    def blocked_tail(self, *args):
        """Returns a tail of 20 MB whose output nobody reads yet."""
        self.start_cluster("-n", "1")
        self.send("orders", data=(b"x" * 999 + b"\n") * 20_000)
        small = ["-X", "fetch.max.bytes=100000"]
        tail = self.start_tail("orders", *small, *args, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.assertTrue(select.select([tail.stdout], [], [], 60)[0])
        return tail

    def test_records_that_are_deleted_meanwhile_are_an_error(self):
        tail = self.blocked_tail("--from-beginning")
        file = pathlib.Path(self.cluster["directory"]) / "offsets.json"
        file.write_text('{"version":1,"partitions":[{"topic":"orders","partition":0,"offset":19999}]}')
        run(*self.command("delete-records", "--offset-json-file", file))
        self.assertIn(b"records were deleted before", tail.communicate(timeout=60)[1])
        self.assertEqual(tail.returncode, 1)

    def test_a_signal_leaves_only_whole_records(self):
        tail = self.blocked_tail("-n", 200, "-f")
        tail.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            tail.wait(0.3)
        self.assertEqual(len(tail.communicate(timeout=60)[0]) % 1000, 0)

    def test_a_topic_that_is_recreated_before_following_begins(self):
        tail = self.blocked_tail("-n", 200, "-f")
        self.topics("--delete")
        self.send("orders", data=b"first\n" + b"later\n" * 21_000)
        self.assertEqual(tail.stdout.read(200_006)[-6:], b"first\n")

    def test_following_a_partition_that_has_no_leader_at_first(self):
        self.start_cluster()
        self.topics("--create", "--replica-assignment", "1,2")
        self.await_partition(1)
        self.send("orders", "-p", 1, "waiting")
        self.fault("stop 2")
        options = ["--since", "1h", "-n", 1, "-f", "--timeout", "4s"]
        tail = self.start_tail("orders", *options, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        next(line for line in tail.stderr if b"Cannot read partition" in line)
        self.fault("restart 2")
        self.assertEqual(tail.communicate(timeout=30)[0], b"waiting\n")

    def await_partition(self, partition, skipped=None):
        for node in self.cluster["nodes"]:
            command = [BIN / "klamm", "tail", "orders", "-b", node["address"], "-p", partition]
            if node["id"] != skipped:
                self.wait_until(lambda: run(*command, check=False).returncode == 0, "the metadata has arrived")


if __name__ == "__main__":
    harness.main()
