"""The tools on an Apache Kafka 2.8 with ZooKeeper."""

import os
import pathlib
import unittest
import uuid

from klammtest.run import klamm


class ZooKeeperTest(unittest.TestCase):
    def setUp(self):
        self.bootstrap = (pathlib.Path(os.environ["KLAMM_TEST_KAFKA_HOME"]) / "bootstrap").read_text()

    def test_status_names_the_controller_without_a_warning(self):
        done = klamm("status", "-b", self.bootstrap, "--timeout", "30s", check=False)
        output = (done.stdout + done.stderr).decode()
        self.assertIn("controller 1", output)
        self.assertNotIn("warning", output)

    def test_tools_read_format_v0(self):
        name = uuid.uuid4().hex
        topic = ("--bootstrap-server", self.bootstrap, "--topic", name)
        klamm("topics", *topic, "--create", "--config", "message.format.version=0.9.0")
        settings = ("-X", "enable.idempotence=false", "-X", "compression.type=lz4")
        klamm("send", name, "-b", self.bootstrap, *settings, data=b"a\nb\nc\n")
        self.assertEqual(klamm("tail", name, "-b", self.bootstrap, "-n", 2).stdout, b"b\nc\n")
        printing = ("--formatter-property", "print.timestamp=true", "--partition", 0, "--offset", 1)
        self.assertEqual(klamm("console-consumer", *topic, *printing, "--max-messages", 1).stdout, b"NO_TIMESTAMP\tb\n")


if __name__ == "__main__":
    unittest.main()
