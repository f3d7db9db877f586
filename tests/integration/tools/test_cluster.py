#!/usr/bin/env python3
"""Tests `klamm cluster start` and `run` as users of other languages would use them."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import signal
import socket
import subprocess
import tempfile
import threading
import unittest
import urllib.parse

from klammtest.harness import need_address
from klammtest.run import BIN, ROOT, command_line, klamm, reserve_ports, run
from klammtest.web import http_request

SYNTAX = re.findall(r'^KLAMM_COMMAND\(\w+, "(.*?)"', (ROOT / "broker-ref/src/faults/commands.def").read_text(), re.M)


class ClusterTool(unittest.TestCase):
    def start(self, *options, scenario=None, nodes=("-n", "1"), verb="start", stderr=subprocess.PIPE):
        if scenario is not None:
            file = self.enterContext(tempfile.NamedTemporaryFile("w"))
            print(scenario, file=file, flush=True)
            options += ("--scenario", file.name)
        command = [BIN / "klamm", "cluster", verb, *nodes, *options]
        pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr)
        self.tool = subprocess.Popen(command, text=True, **pipes)
        watchdog = threading.Timer(60, self.tool.kill)
        watchdog.start()
        self.addCleanup(watchdog.cancel)
        self.enterContext(self.tool)
        self.addCleanup(self.tool.terminate)

    def printed(self, word):
        """Returns the last word of the next line that starts with `word`."""
        line = next((line for line in self.tool.stdout if line.startswith(word)), None)
        return line.split()[-1] if line else self.fail(f"the tool ended without '{word}': {self.tool.stderr.read()}")

    def keep_ports(self, data):
        """Keeps other tests from getting a running cluster's ports between its stop and its restart.

        The system gives out no port that has a half-closed connection, but a broker can still listen on it.
        """
        files = "".join(file.read_text() for file in pathlib.Path(data).glob("node-*.properties"))
        for port in set(re.findall(r"://127\.0\.0\.1:(\d+)", files)):
            self.enterContext(socket.create_connection(("127.0.0.1", int(port))))

    def request(self, method, body=None, path=None, **headers):
        url = urllib.parse.urlsplit(self.url)
        return http_request(url.netloc, method, path or url.path, body, headers)[:2]

    def test_a_scenario_waits_for_a_client_request(self):
        self.start(
            scenario="leader t 0\nhold-responses ListGroups\nrestart 1\nawait-held ListGroups\nkill 1\nrestart 1"
        )
        server = ("--bootstrap-server", self.printed("bootstrap"))
        # This client may lose its response in the restart.
        subprocess.run([BIN / "klamm", "topics", *server, "--create", "--topic", "t"], capture_output=True, timeout=60)
        before = self.printed("ready")
        subprocess.run([BIN / "klamm", "consumer-groups", *server, "--list"], check=True, timeout=60)
        self.assertNotEqual(self.printed("ready"), before)
        self.assertEqual([self.tool.stdout.readline() for _ in range(3)], ["1\n", "1\n", "scenario done\n"])

    def test_a_signal_stops_a_running_scenario_and_a_paused_node(self):
        self.start(scenario="pause 1\nsleep 600s")
        node = int(self.printed("ready"))
        self.printed("bootstrap")
        self.tool.terminate()
        self.assertEqual(self.tool.wait(20), 0)
        self.assertRaises(ProcessLookupError, os.kill, node, 0)

    def test_a_secured_cluster_keeps_its_secrets_and_its_users(self):
        data = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for options in (("--user", "admin:hunter2\\", "--user", "bob:b:c", "--acls", "--tls"), ()):
            self.start("--data", data, *options, scenario="move-leader t 0 2", nodes=("-n", "2"))
            node = self.printed("ready")
            admin, bob, server = self.printed("client"), self.printed("client"), self.printed("bootstrap")
            self.keep_ports(data)
            topics = [BIN / "klamm", "topics", "--bootstrap-server", server, "--command-config"]
            subprocess.run(
                [*topics, admin, "--create", "--if-not-exists", "--topic=t", "--replication-factor=2"], check=True
            )
            self.printed("scenario done")
            self.assertEqual(subprocess.check_output([*topics, bob, "--list"]).strip(), b"")
            self.assertIn(b"klamm-broker", command_line(node))
            self.assertNotIn(b"hunter2", command_line(node))
            self.assertEqual({file.stat().st_mode & 0o77 for file in data.iterdir()}, {0})
            self.tool.terminate()
            self.assertEqual(self.tool.wait(20), 0)

    def test_files_of_users_and_settings_are_checked_without_quoting_them(self):
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "file"
        for options, text, message in (
            (("--user-file",), "# nobody\n", "names no user"),
            (("--user-file",), "admin=a\n\nhunter2\n", f"{file}:3: expected NAME=PASSWORD"),
            (("--user=admin:a", "--user-file"), "admin=hunter2\n", "admin is named twice"),
            (("--override-file",), "log.dirs=here\n", f"{file} cannot set log.dirs"),
            (("--override-file",), "num.partitions=0\n", "num.partitions"),
            ((f"--data={file}.data", "--override-file"), "", "can't be used with"),
        ):
            file.write_text(text)
            errors = self.rejection(*options, file)
            self.assertIn(message, errors)
            self.assertNotIn("hunter2", errors)

    def test_json_is_the_only_output_and_closed_input_stops_the_cluster(self):
        self.start("--json", "--stop-on-eof", "--fault-port", "0", scenario="controller\nsleep 600s")
        ready = json.loads(self.tool.stdout.readline())
        self.assertEqual([node["address"] for node in ready["nodes"]], [ready["bootstrap"]])
        self.assertIn(ready["directory"], command_line(ready["nodes"][0]["pid"]).decode())
        print("input does not stop it", file=self.tool.stdin, flush=True)
        self.url = ready["faults"]
        self.assertEqual(self.request("POST", "restart 1"), (200, ""))
        self.assertEqual((self.tool.communicate()[0], self.tool.returncode), ("", 0))
        self.assertFalse(os.path.exists(ready["directory"]))

    def test_a_fixture_gets_its_topics_the_certificate_the_log_and_a_warning(self):
        options = "--topic=orders:3", "--topic=plain", "--override=num.partitons=2", "--tls", "--user=admin:a", "--acls"
        self.start("--json", "--stop-on-eof", *options, nodes=("-n", "2"))
        ready = json.loads(self.tool.stdout.readline())
        self.assertEqual(f"klamm {ready['version']}\n", run(BIN / "klamm", "--version").stdout.decode())
        self.assertIn("BEGIN CERTIFICATE", pathlib.Path(ready["certificate"]).read_text())
        self.assertIn("(node 2) broker 2 is live", pathlib.Path(ready["log"]).read_text())
        client = "--bootstrap-server", ready["bootstrap"], "--command-config", *ready["clients"]
        klamm("consumer-groups", *client, "--describe", "--group=g", check=False)  # creates __consumer_offsets
        counts = re.findall(
            r"Topic: (\S+).*PartitionCount: (\d+)", klamm("topics", *client, "--describe").stdout.decode()
        )
        self.assertEqual(dict(counts), {"orders": "3", "plain": "1", "__consumer_offsets": "2"})
        self.assertRegex(self.tool.communicate()[1], r"\Awarning: .*did you mean num.partitions\?\n\Z")

    def test_a_topic_that_was_kept_must_have_the_same_partitions(self):
        data = self.enterContext(tempfile.TemporaryDirectory())
        for _ in range(2):
            self.start("--data", data, "--topic=t:2")
            self.printed("bootstrap")
            self.keep_ports(data)
            self.tool.terminate()
            self.assertEqual(self.tool.wait(20), 0)
        self.assertIn(
            "topic t already exists, with partitions=2", self.rejection("--json", "--data", data, "--topic=t:3")
        )

    def test_a_node_that_cannot_start_is_explained_on_stderr_despite_the_log_file(self):
        busy = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        file = self.enterContext(tempfile.NamedTemporaryFile("w"))
        data = self.enterContext(tempfile.TemporaryDirectory())
        print(f"listeners=PLAINTEXT://127.0.0.1:{busy}\nlog.dirs={data}", file=file, flush=True)
        errors = self.rejection("--json", "--config", file.name)
        self.assertRegex(errors, "another broker may be running.*\nerror: node 1 has exited before it was ready")

    def test_input_that_is_closed_at_the_start_is_reported(self):
        self.assertIn("standard input closed", self.rejection("--json", "--stop-on-eof"))

    def test_fault_commands_work_and_the_cluster_stops_while_stderr_is_full(self):
        unread, full = os.pipe()
        for end in (unread, full):
            self.addCleanup(os.close, end)
        os.set_blocking(full, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(full, b"x")
        os.set_blocking(full, True)
        for json_option in (["--json"], []):
            with self.subTest(json_option):
                self.start(*json_option, "--stop-on-eof", "--fault-port=0", stderr=full)
                output = (re.search(r'http://[^\s"]+', line) for line in self.tool.stdout)
                self.url = next(filter(None, output))[0]
                self.assertEqual(self.request("POST", "kill 1\nrestart 1\nfail-disk 1"), (200, ""))
                self.assertEqual(self.request("POST", "restart 1")[0], 409)  # the tool reports that the node has exited
                self.tool.stdin.close()
                self.assertEqual(self.tool.wait(20), 0)

    def two_adjacent_ports(self):
        for _ in range(100):
            [first] = reserve_ports(1)
            with contextlib.suppress(OSError):
                reserve_ports(1, first + 1)
                return first
        self.fail("there are no two adjacent free ports")

    def test_run_passes_on_ports_host_and_settings_and_replicates_new_topics(self):
        need_address("127.0.0.2")
        port, data = self.two_adjacent_ports(), self.enterContext(tempfile.TemporaryDirectory())
        busy = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        self.assertIn("in use", self.rejection(f"--data={data}", f"--port={busy}", "-n", "1"))
        script = """echo $KAFKA_BOOTSTRAP_SERVERS; set -- --command-config $KLAMM_CLUSTER_DIR/client-a.properties
            $0 console-producer "$@" --topic t
            $0 console-consumer "$@" --topic t --partition 0 --offset 0 --max-messages 1
            $0 topics "$@" --describe --topic t; $0 cluster list-endpoints "$@"; exit 7"""
        options = (f"--data={data}", f"--port={port}", "--advertise=127.0.0.2")
        more = ("--user=a:b", "--override=min.insync.replicas=2", "--", "sh", "-ec", script, BIN / "klamm")
        self.start(*options, *more, nodes=("-n", "2"), verb="run")
        self.assertEqual(self.tool.stdout.readline(), f"127.0.0.2:{port},127.0.0.2:{port + 1}\n")
        self.keep_ports(data)
        output, errors = self.tool.communicate("tea\n")
        self.assertEqual(self.tool.returncode, 7, errors)
        self.assertRegex(output, "^tea\n")
        self.assertRegex(output, "ReplicationFactor: 2.*min.insync.replicas=2")
        self.assertRegex(output, f"2 +127.0.0.2 +{port + 1}")
        self.assertIn(f"holds a cluster at 127.0.0.2:{port}", self.rejection(options[0], "--advertise=other"))
        self.start(*options, "--", "true", nodes=(), verb="run")
        self.assertEqual(self.tool.wait(), 0)

    def test_run_forwards_a_signal_and_keeps_the_cluster_until_the_command_ends(self):
        script = 'trap "echo got TERM; read _; exit 5" TERM; echo $KLAMM_FAULTS; while kill -0 $PPID; do sleep .1; done'
        self.start("--fault-port=0", "--", "sh", "-c", script, verb="run")
        self.url = self.printed("http")
        self.tool.terminate()
        self.printed("got")
        self.assertEqual(self.request("POST", "controller"), (200, "1\n"))
        self.tool.communicate()
        self.assertEqual(self.tool.returncode, 5)

    def test_run_ignores_a_hangup_under_nohup_and_takes_the_command_along_when_killed(self):
        data = self.enterContext(tempfile.TemporaryDirectory())
        script = "kill -HUP $PPID $$; echo alive; kill -KILL $PPID; exec sleep 100"
        command = ["nohup", BIN / "klamm", "cluster", "run", "-n", "1", "--data", data, "--", "sh", "-c", script]
        self.assertEqual(subprocess.run(command, capture_output=True, timeout=60).stdout, b"alive\n")

    def test_a_broker_ignores_a_hangup_under_nohup(self):
        command = ["nohup", BIN / "klamm-broker", "--port", "0"]
        broker = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(broker.terminate)
        self.assertIn(b"ready", broker.stdout.readline())
        broker.send_signal(signal.SIGHUP)
        self.assertRaises(subprocess.TimeoutExpired, broker.wait, 1)

    def test_run_reports_failures_as_a_shell_does(self):
        for words, code, message in (
            (("--", "sh", "-c", "kill -PIPE $$"), 141, ""),
            (("--", "/absent"), 127, "cannot run /absent"),
            (("true",), 1, "after two dashes"),
        ):
            self.start(*words, verb="run")
            self.assertIn(message, self.tool.communicate()[1])
            self.assertEqual(self.tool.returncode, code)

    def test_a_failing_scenario_stops_the_cluster(self):
        self.start(scenario="heal\nawait-held Produce timeout=1ms")
        self.assertIn("line 2: 0 of 1 Produce requests are being held", self.tool.communicate()[1])
        self.assertEqual(self.tool.returncode, 1)

    def test_bad_input_starts_no_node(self):
        for options, scenario, message in (
            ((), "heal\nkill 2", "line 2: expected a node (1)"),
            (("--scenario", "absent"), None, "cannot read absent"),
            (("--fault-port", "65536"), None, "0 to 65535"),
            (("--port", "65536"), None, "0 to 65535"),
            (("--override", "num.partitions"), None, "KEY=VALUE"),
            (("--override", "num.partitions=0"), None, "num.partitions"),
            (("--override", "log.dirs=here"), None, "cannot set log.dirs"),
            (("--topic", "orders:0"), None, "NAME:PARTITIONS"),
            (("--topic", "t\nkill 1"), None, "NAME:PARTITIONS"),
            (("--advertise", "host:9092"), None, "without a port"),
            (("--advertise", "host", "--tls"), None, "certificate for localhost"),
        ):
            self.start(*options, scenario=scenario)
            output, errors = self.tool.communicate()
            self.assertIn(message, errors)
            self.assertEqual(output, "")
            self.assertNotEqual(self.tool.returncode, 0)

    def rejection(self, *options):
        command = [BIN / "klamm", "cluster", "start", *options]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
        self.assertEqual((done.returncode, done.stdout), (1, ""), done.stderr)
        return done.stderr

    def test_each_error_about_a_directory_names_its_cause_and_its_advice_works(self):
        data = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        file = data / "node-1.properties"
        self.start("--data", data)
        self.printed("bootstrap")
        self.keep_ports(data)
        self.assertIn(f"a cluster is already running in {data}", self.rejection("--data", data))
        self.assertIn("node 1 is already running", self.rejection("--config", file))
        self.tool.terminate()
        self.tool.wait(20)
        self.assertIn("omit --nodes", self.rejection("--data", data, "-n", "2"))

        second = data / "node-2.properties"
        second.write_text(f"broker.id=2\nlog.dirs={data}/moved\nauthorizer.class.name=a.B\n")
        self.assertIn(f"{second}: authorizer.class.name=a.B is not supported", self.rejection("--data", data))
        second.write_text(f"broker.id=2\nlog.dirs={data}/moved\nlisteners=PLAINTEXT://localhost:0\n")
        advice = re.search(r"set (\S+) in its file and run 'klamm (.*)'", self.rejection("--data", data))
        second.write_text(second.read_text() + advice[1])
        subprocess.run([BIN / "klamm", *shlex.split(advice[2])], check=True, capture_output=True, timeout=60)
        self.start("--data", data, nodes=())
        self.printed("bootstrap")
        self.tool.terminate()
        self.assertEqual(self.tool.wait(20), 0)

    def test_the_endpoint_survives_bad_requests(self):
        need_address("127.0.0.2")
        self.start("--fault-port", "0")
        self.url = self.printed("faults")
        port = urllib.parse.urlsplit(self.url).port
        self.assertRaises(ConnectionRefusedError, socket.create_connection, ("127.0.0.2", port))
        for garbage in (b"\xff\x00" * 100, b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 7\r\n\r\nkill 1"):
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.sendall(garbage)
        self.assertEqual(self.request("POST", "kill 9"), (400, "expected a node (1), got '9'\n"))
        self.assertEqual(self.request("POST", "")[0], 400)
        self.assertEqual(self.request("POST", "kill 1" + " " * 2**20)[0], 413)
        self.assertEqual(self.request("GET", Host="example.com")[0], 403)
        self.assertEqual(self.request("POST", "kill 1", Host="example.com")[0], 403)
        self.assertEqual(self.request("POST", "kill 1", Origin="http://example.com")[0], 403)
        for path in ("/", "/other", urllib.parse.urlsplit(self.url).path[:-1]):
            self.assertEqual(self.request("POST", "kill 1", path=path)[0], 403)
        self.assertEqual(self.request("POST", "\ufeffcontroller\r\n".encode()), (200, "1\n"))
        self.assertEqual(self.request("POST", "move-leader t 0 1 timeout=0s")[0], 504)
        self.assertEqual(self.request("POST", iter([b"ki", b"ll 1"])), (200, ""))
        self.assertEqual(self.request("POST", "move-leader t 0 1"), (409, "node 1 does not serve clients\n"))
        self.assertEqual(self.request("GET")[1].splitlines()[::2], SYNTAX)

    def test_the_guide_lists_every_command(self):
        guide = (ROOT / "docs/guide/testing.md").read_text()
        for syntax in SYNTAX:
            self.assertIn("`" + syntax.split(" [")[0], guide)


if __name__ == "__main__":
    unittest.main()
