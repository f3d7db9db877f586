"""Tests kafka-server-start.sh -daemon, kafka-server-stop.sh and kafka-run-class.sh."""

import fcntl
import os
import pathlib
import signal
import subprocess
import tempfile

from klammtest import harness, kafka
from klammtest.broker import KlammBroker, KlammCluster
from klammtest.cluster import CLUSTER_ID
from klammtest.harness import SystemTest
from klammtest.run import BIN, klamm, port_in_use, reserve_ports, run


class ServerScriptsTest(SystemTest):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(self.script, "server-stop", check=False, SIGNAL="KILL")

    def script(self, name, *words, check=True, **variables):
        environment = {**os.environ, "XDG_STATE_HOME": str(self.folder), "LOG_DIR": "", "SIGNAL": "", **variables}
        return run(BIN / "kafka" / f"kafka-{name}.sh", *words, check=check, env=environment)

    def node_file(self, name="node"):
        """Returns the server.properties of a single node, and its port."""
        file, (port,) = self.folder / f"{name}.properties", reserve_ports(1)
        file.write_text(f"listeners=PLAINTEXT://127.0.0.1:{port}\nlog.dirs={self.folder / name}\n")
        return file, port

    def pid_files(self):
        """Returns the pid files by node id."""
        return {int(file.read_text().split()[1]): file for file in self.folder.glob("klamm/*.pid")}

    def assert_nothing_to_stop(self, *words):
        done = self.script("server-stop", *words, check=False)
        self.assertEqual((done.returncode, done.stdout), (1, b"No kafka server to stop\n"))

    def test_a_daemon_restarts_immediately_and_other_brokers_keep_running(self):
        other = self.enterContext(KlammBroker()).start()
        file, port = self.node_file()
        server, logs = ("-b", f"127.0.0.1:{port}"), self.folder / "logs"
        self.script("server-start", "-daemon", file, "--override", "num.partitions=3", LOG_DIR=str(logs))
        klamm("topics", *server, "--create", "--topic", "kept")
        self.script("server-stop")
        self.assertFalse(port_in_use(port))
        self.assertIn(" stopping\n", (logs / "kafkaServer.out").read_text())
        self.assertEqual(self.pid_files(), {})
        self.assert_nothing_to_stop()
        self.script("run-class", "-daemon", "-name", "kafkaServer", "kafka.Kafka", file)
        self.assertIn(b"PartitionCount: 3", klamm("topics", *server, "--describe").stdout)
        self.script("server-stop", SIGNAL="KILL")
        self.assertNotIn(" stopping\n", (self.folder / "klamm" / "kafkaServer.out").read_text())
        self.assertIsNone(other.processes[1].poll())

    def test_filters_select_nodes_by_id_and_by_their_exact_roles(self):
        cluster = self.enterContext(KlammCluster(2, controllers=1))
        for node in (1, 2):
            cluster.configure(node, f"process.roles=broker\nlisteners=PLAINTEXT://{cluster.address(node)}\n")
        for node in (1, 2, 3):
            cluster.configure(node, f"controller.quorum.voters=3@{cluster.controller_address(3)}\n")
            self.script("server-start", "-daemon", cluster.config_file(node), "--cluster-id", CLUSTER_ID)
        self.script("server-start", "-daemon", self.node_file()[0], "--override", "node.id=4")
        self.assert_nothing_to_stop("--node-id=5")
        for words, left in (
            (["--node-id=2", "--process-role=controller"], {1, 3, 4}),
            (["--process-role=broker"], {3, 4}),
            (["--process-role=controller"], {4}),
            (["--process-role=controller,broker"], set()),
        ):
            self.script("server-stop", *words, SIGNAL="KILL")
            self.assertEqual(set(self.pid_files()), left, words)

    def test_a_stale_pid_file_does_not_stop_the_process_that_now_has_its_pid(self):
        self.script("server-start", "-daemon", self.node_file()[0])
        file = self.pid_files()[1]
        text = file.read_text()
        pid = text.split()[0]
        os.kill(int(pid), signal.SIGKILL)
        self.script("server-stop", check=False)  # waits if the broker is still dying
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as bystander:
            file.write_text(text.replace(pid, str(bystander.pid), 1))
            foreign = file.with_name("other.pid")
            with open(file) as read, open(foreign, "w") as written:
                fcntl.lockf(read, fcntl.LOCK_SH)
                fcntl.lockf(written, fcntl.LOCK_EX)
                self.assert_nothing_to_stop()
        self.assertEqual(bystander.returncode, 0)
        foreign.unlink()
        self.assertFalse(file.exists())

    def test_a_daemon_that_cannot_start_is_reported(self):
        file, _ = self.node_file()
        (self.folder / "kafkaServer.out").mkdir()
        for reason, words, variables in (
            ("server.properties", [], {}),
            ("missing.properties", [self.folder / "missing.properties"], {}),
            ("regular file", ["/dev/stdin"], {}),
            ("num.partitions", [file, "--override", "num.partitions=many"], {}),
            ("kafkaServer.out: Is a directory", [file], {"LOG_DIR": str(self.folder)}),
        ):
            done = self.script("server-start", "-daemon", *words, check=False, **variables)
            self.assertEqual(done.returncode, 1)
            self.assertIn(reason, done.stderr.decode())
        self.assertEqual(self.pid_files(), {})

    def test_classes_run_the_commands_that_replace_them(self):
        old = [("kafka-dump-log", "kafka.tools.DumpLogSegments"), ("kafka-topics", "kafka.admin.TopicCommand")]
        for script, name in [*kafka.TOOLS.items(), *old, ("", "org.example.TopicCommand"), ("", "kafka.")]:
            done = self.script("run-class", name, "--help", check=False)
            if (BIN / "kafka" / script).is_file():
                expected = run(BIN / "kafka" / script, "--help").stdout
                self.assertEqual(done.stdout.splitlines()[0], expected.splitlines()[0], name)
            else:
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"no command for the class {name},", done.stderr.decode())


if __name__ == "__main__":
    harness.main()
