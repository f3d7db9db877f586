#!/usr/bin/env python3
"""Tests what klamm-broker keeps across a kill, who can read it, and how it reads its text files."""

import codecs
import json
import pathlib
import subprocess
import tempfile
import unittest

from klammtest.broker import KlammBroker, KlammCluster
from klammtest.run import BIN, klamm, run

FAST_FAILOVER = "broker.session.timeout.ms=6000\nbroker.heartbeat.interval.ms=200"


def output(cluster: KlammCluster, command: str, *words: object) -> str:
    return run(BIN / "klamm", command, *words, "--bootstrap-server", cluster.bootstrap).stdout.decode()


class Deletions(unittest.TestCase):
    def delete_records(self, cluster: KlammCluster, offset: int) -> None:
        plan = cluster.home / "plan.json"
        plan.write_text(json.dumps({"partitions": [{"topic": "t", "partition": 0, "offset": offset}]}))
        self.assertIn(f"low_watermark: {offset}", output(cluster, "delete-records", "--offset-json-file", plan))

    def test_deleted_records_topics_and_groups_stay_deleted_after_a_kill(self) -> None:
        with KlammBroker("--override=offsets.topic.num.partitions=1").start() as broker:
            for topic in ("t", "gone"):
                output(broker, "send", topic, *range(10))
            for group in ("kept", "gone"):
                output(
                    broker, "console-consumer", "--topic=t", "--group", group, "--from-beginning", "--max-messages=1"
                )
            output(broker, "topics", "--delete", "--topic=gone")
            output(broker, "consumer-groups", "--delete", "--group=gone")
            self.delete_records(broker, 8)
            broker.restart()
            self.assertEqual(output(broker, "tail", "t", "--from-beginning").split(), ["8", "9"])
            self.assertEqual(output(broker, "topics", "--list", "--exclude-internal").split(), ["t"])
            self.assertEqual(output(broker, "consumer-groups", "--list").split(), ["kept"])

    def test_a_follower_that_is_killed_and_then_leads_serves_no_deleted_record(self) -> None:
        with KlammCluster(3, FAST_FAILOVER).start() as cluster:
            settings = "--config=min.insync.replicas=2", "--config=unclean.leader.election.enable=true"
            output(cluster, "topics", "--create", "--topic=t", "--replica-assignment=1:2:3", *settings)
            output(cluster, "send", "t", *range(10))
            self.delete_records(cluster, 8)
            cluster.kill(2, 3, 1)
            for node in cluster.nodes:
                self.assertIn("t 0 8\n", (cluster.data(node) / "log-start-offset-checkpoint").read_text())
            cluster.start(2, 3)
            output(cluster, "leader-election", "--election-type=unclean", "--topic=t", "--partition=0")
            self.assertEqual(output(cluster, "tail", "t", "--from-beginning").split(), ["8", "9"])


class Files(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.folder / "server.properties"

    def refusal(self, *words: object, **options: object) -> str:
        done = run(BIN / "klamm", *words, check=False, timeout=60, **options)
        self.assertEqual((done.returncode, done.stdout), (1, b""), done.stderr)
        return done.stderr.decode()

    def log_of_a_start(self, *words: object, **options: object) -> str:
        pipes = dict(stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        with subprocess.Popen([BIN / "klamm-broker", *words], **pipes, **options) as broker:
            line = broker.stdout.readline()
            broker.terminate()
            log = broker.communicate(timeout=60)[1]
        self.assertRegex(line, "^ready ", log)
        return log

    def test_a_file_must_name_a_directory_unless_the_command_line_does(self) -> None:
        self.file.write_text("listeners=PLAINTEXT://127.0.0.1:0\n")
        for command in ("broker", "cluster start --config", "server-start -daemon"):
            errors = self.refusal(*command.split(), self.file, env={"XDG_STATE_HOME": str(self.folder)})
            self.assertIn(f"{self.file} names no data directory: add log.dirs", errors)
        self.log_of_a_start(self.file, "--data", self.folder / "a")
        self.log_of_a_start(self.file, f"--override=log.dir={self.folder / 'b'}")

    def test_other_users_can_enter_no_directory_that_the_broker_or_storage_creates(self) -> None:
        made, formatted, given = self.folder / "new/made", self.folder / "formatted", self.folder / "given"
        given.mkdir()
        given.chmod(0o755)
        for data in (f"{made}/", given):
            self.log_of_a_start("--port=0", "--data", data, umask=0o022)
        self.file.write_text(f"log.dirs={formatted}\n")
        user = "--add-scram=SCRAM-SHA-256=[name=a,password=b]"
        klamm("storage", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", self.file, user, umask=0o022)
        for directory in (made, formatted, given / "__cluster_metadata-0"):
            self.assertEqual(directory.stat().st_mode & 0o777, 0o700, directory)
        self.assertEqual([path.stat().st_mode & 0o777 for path in (given, made.parent)], [0o755, 0o755])

    def test_each_text_file_may_have_a_byte_order_mark_but_must_be_utf_8(self) -> None:
        jaas, scenario, data = self.folder / "jaas.conf", self.folder / "scenario", self.folder / "data"
        texts = {
            self.file: f"log.dirs={data}\nlisteners=SASL_PLAINTEXT://127.0.0.1:0\nsasl.enabled.mechanisms=PLAIN\n",
            jaas: 'KafkaServer {\n org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";\n};\n',
            data / "meta.properties": "version=1\nnode.id=1\ncluster.id=5L6g3nShT-eMCtK--X86sw\n",
            scenario: "controller\nawait-held Produce timeout=1ms\n",
        }
        data.mkdir()
        for file, text in texts.items():
            file.write_text(text, "utf-8-sig", newline="\r\n")
        variables = {"KAFKA_OPTS": f"-Djava.security.auth.login.config={jaas}"}
        self.assertNotIn("unknown", self.log_of_a_start(self.file, "--from-env", env=variables))
        cluster = "cluster", "start", "-n", 1, "--scenario", scenario
        self.assertIn(b"line 2: 0 of 1 Produce", run(BIN / "klamm", *cluster, check=False).stderr)
        for file, text in texts.items():
            saved = file.read_bytes()
            for content in (text.encode("utf-16"), b"# caf\xe9\n" + saved.removeprefix(codecs.BOM_UTF8)):
                file.write_bytes(content)
                words = cluster if file == scenario else ("broker", self.file, "--from-env")
                errors = self.refusal(*words, env=variables)
                self.assertIn(f"{file}: line 1 is not UTF-8 text; save the file as UTF-8", errors)
            file.write_bytes(saved)
        jaas.write_text(texts[jaas].replace('"b"', '"b'))
        errors = self.refusal("broker", self.file, "--from-env", env=variables)
        self.assertIn(f"{jaas}: line 2: expected a closing quote", errors)

    def test_a_misplaced_password_is_not_quoted(self) -> None:
        self.file.write_text(f"log.dirs={self.folder}/data\nssl.key.password=\nhunter2\nMIIE/hunter2+Ab\nmy.key=1\n")
        log = self.log_of_a_start(self.file, "--port=0")
        self.assertIn("unknown configuration key my.key", log)
        log += self.refusal("broker", self.file, "--override", "ssl.key.password:hunter2")
        log += self.refusal("broker", self.file, "--override", "ssl.key.password=my", "hunter2")
        self.assertNotIn("hunter2", log)


if __name__ == "__main__":
    unittest.main()
