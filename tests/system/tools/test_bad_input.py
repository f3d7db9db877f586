"""Bad input must cause one clear line and a non-zero exit code, or a protocol error. Stored data must stay intact."""

import os
import pathlib
import re
import socket
import struct
import subprocess
import tempfile

from klammtest import harness
from klammtest.broker import KlammBroker, overrides
from klammtest.harness import SystemTest, consume_lines, produce_lines
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import BIN, klamm, reserve_ports, run
from klammtest.wire import one_record_batch

PRODUCE, METADATA, API_VERSIONS = 0, 3, 18


class BrokerBadInputTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.broker = cls.enterClassContext(KlammBroker()).start()
        klamm("topics", "--bootstrap-server", cls.broker.bootstrap, "--create", "--topic", "stored")
        produce_lines(cls.broker.bootstrap, "stored", b"one\ntwo\n")

    def tearDown(self):
        """After any input, the broker must still work and its data must be intact."""
        self.assertEqual(consume_lines(self.broker.bootstrap, "stored", 2), b"one\ntwo\n")

    def client(self):
        return self.enterContext(self.broker.connect(seconds=10))

    def test_frames_with_an_invalid_size_close_the_connection(self):
        for size in (-1, 0, 3, -(2**31), 2**31 - 1, 104857601):
            with self.subTest(size=size):
                client = self.client()
                client.socket.sendall(struct.pack(">i", size) + b"abc")
                self.assertIsNone(client.receive())

    def test_unknown_apis_and_versions_close_the_connection(self):
        for key, version in (
            (4, 0),
            (93, 0),
            (32767, 0),
            (-1, 0),
            (METADATA, 99),
            (METADATA, -1),
            (PRODUCE, 0),
            (PRODUCE, 2),
            (22, 6),
        ):
            with self.subTest(key=key, version=version):
                client = self.client()
                client.send(key, version, b"\0" * 8)
                self.assertIsNone(client.receive())

    def test_an_unknown_api_versions_version_returns_the_supported_versions(self):
        client = self.client()
        client.send(API_VERSIONS, 99, b"\0")  # a header with no tagged fields
        response = client.receive()
        correlation, error, count = struct.unpack(">ihi", response[:10])
        self.assertEqual((correlation, error), (client.correlation, 35))
        self.assertEqual(len(response), 10 + 6 * count)

    def test_a_body_that_is_truncated_closes_the_connection(self):
        for body in (b"", b"\0\0", b"\x7f\xff\xff\xff", b"\0\0\0\1\0\5ab"):
            with self.subTest(body=body):
                client = self.client()
                client.send(METADATA, 1, body)
                self.assertIsNone(client.receive())

    def test_random_bytes_close_the_connection(self):
        for seed in range(20):
            client = self.client()
            client.socket.sendall(b"GET / HTTP/1.1\r\n\r\n" if seed == 0 else os.urandom(4096))
            client.socket.shutdown(socket.SHUT_WR)
            while client.receive() is not None:
                pass

    def test_broken_batches_get_kafkas_error_codes_and_store_nothing(self):
        good = one_record_batch()
        cases = {
            "crc": (one_record_batch(crc=1), 2),
            "garbage": (b"\x55" * 80, 2),
            "magic 1": (one_record_batch(magic=1), 87),
            "cut": (good[:-3], 87),
            "none": (b"", 87),
            "two batches": (good + good, 87),
            "wrong last offset delta": (one_record_batch(last_delta=4), 87),
        }
        for name, (records, error) in cases.items():
            with self.subTest(name):
                self.assertEqual(self.client().produce("stored", records), error)
        for name, records in {
            "count": one_record_batch(count=3, last_delta=2),
            "length": one_record_batch(length=10),
            "negative length": one_record_batch(length=-5),
            "negative count": one_record_batch(count=-1),
            "magic 3": one_record_batch(magic=3),
        }.items():
            with self.subTest(name):
                self.assertIn(self.client().produce("stored", records), (2, 87))
        self.assertEqual(self.client().produce("stored", good, acks=5), 21)
        self.assertEqual(self.client().produce("nowhere", good), 3)

    def test_a_good_batch_between_bad_ones_is_stored(self):
        klamm("topics", "--bootstrap-server", self.broker.bootstrap, "--create", "--topic", "between")
        for records, error in (
            (one_record_batch(crc=1), 2),
            (one_record_batch(value=b"A"), 0),
            (one_record_batch(magic=0), 87),
            (one_record_batch(value=b"B"), 0),
        ):
            self.assertEqual(self.client().produce("between", records), error)
        self.assertEqual(consume_lines(self.broker.bootstrap, "between", 2), b"A\nB\n")


class CommandLineTest(SystemTest):
    def rejected(self, *command, message, data=None, timeout=60):
        """Checks that the program fails with one line that matches `message`."""
        done = run(*command, check=False, data=data, timeout=timeout)
        text = (done.stdout + done.stderr).decode()
        self.assertNotEqual(done.returncode, 0, text)
        self.assertRegex(text, message)
        self.assertNotIn("terminate called", text)
        return text

    def broker(self, *args, message):
        return self.rejected(BIN / "klamm-broker", *args, message=message)

    def test_unknown_flags(self):
        self.broker("--prot", "0", message="--prot")
        for tool in ("topics", "console-producer", "console-consumer", "consumer-groups", "dump-log"):
            with self.subTest(tool):
                self.rejected(BIN / f"klamm-{tool}", "--frobnicate", message="frobnicate")
        self.rejected(BIN / "klamm", "topcis", message="topics")

    def test_obsolete_flags_get_a_one_line_error(self):
        self.rejected(BIN / "klamm-topics", "--zookeeper", "localhost:2181", "--list", message="--bootstrap-server")

    def test_an_unreachable_broker(self):
        nobody = f"127.0.0.1:{reserve_ports(1)[0]}"
        short = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "client.properties"
        short.write_text("request.timeout.ms=1000\ndefault.api.timeout.ms=1500\nmax.block.ms=1500\n")
        options, message = ("--bootstrap-server", nobody, "--command-config", short), "(?i)time|" + re.escape(nobody)
        self.rejected(BIN / "klamm-topics", *options, "--list", message="(?i)time")
        self.rejected(BIN / "klamm-console-consumer", *options, "--topic", "t", message=message)
        self.rejected(BIN / "klamm-console-producer", *options, "--topic", "t", data=b"x\n", message=message)

    def test_a_topic_that_does_not_exist(self):
        with KlammBroker().start() as broker:
            for verb in ("--describe", "--delete"):
                options = ("--bootstrap-server", broker.bootstrap, verb, "--topic", "nowhere")
                self.rejected(BIN / "klamm-topics", *options, message="nowhere")

    def test_a_port_in_use(self):
        with KlammBroker().start() as broker:
            self.broker("--port", broker.port, message=f"{broker.port}.*--port 0")
            self.broker(
                "--override", f"listeners=PLAINTEXT://{broker.bootstrap}", message="change the port in listeners"
            )

    def test_port_replaces_named_listeners(self):
        settings = {"listeners": "A://:1", "listener.security.protocol.map": "A:SSL", "inter.broker.listener.name": "A"}
        with KlammBroker(*overrides(settings)).start() as broker:
            self.assertIn("--port replaces these settings: listeners, inter.broker.listener.name", broker.log_text())

    def test_a_folder_that_is_in_use_or_belongs_to_another_node(self):
        with KlammBroker().start() as broker:
            self.broker("--port", 0, "--data", broker.data(), message=re.escape(str(broker.data())))
            broker.stop()
            meta = broker.data() / "meta.properties"
            text = meta.read_text()
            meta.write_text(re.sub(r"node.id=\d+", "node.id=77", text))
            self.broker("--port", 0, "--data", broker.data(), message="77")
            meta.write_text(text)
            broker.start()
            broker.stop()

    def test_without_a_folder_a_temporary_one_is_used_and_removed(self):
        broker = subprocess.Popen([BIN / "klamm-broker", "--port", "0"], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.assertRegex(broker.stdout.readline().decode(), r"^ready \S+:\d+\n$")
        broker.terminate()
        out, log = broker.communicate(timeout=20)
        self.assertEqual((broker.returncode, out), (0, b""))
        folder = re.search(r"using (/\S+), which will be removed at exit", log.decode())
        self.assertIsNotNone(folder, log)
        self.assertFalse(pathlib.Path(folder[1]).exists())

    def test_the_properties_of_a_combined_kafka_node_work_unchanged(self):
        node = self.enterContext(SmallKafkaCluster())  # never started, so this needs no Java
        broker = subprocess.Popen(
            [BIN / "klamm-broker", node.config_file()], stdout=subprocess.PIPE, stderr=subprocess.PIPE
        )
        self.assertEqual(broker.stdout.readline().decode(), f"ready {node.bootstrap}\n")
        klamm("topics", "--bootstrap-server", node.bootstrap, "--create", "--topic", "t")
        broker.terminate()
        broker.communicate(timeout=20)
        self.assertEqual(broker.returncode, 0)
        self.assertTrue((node.data() / "t-0" / "00000000000000000000.log").exists())

    def test_malformed_properties(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        file = folder / "server.properties"
        for text, message in (
            ("num.partitions=many\n", "num.partitions"),
            ("num.partitions=-5\n", "num.partitions"),
            ("a=\\u12\n", "server.properties"),
            ("listeners=NONSENSE\n", "listeners"),
        ):
            with self.subTest(text=text):
                file.write_text(text)
                self.broker(file, "--port", 0, message=message)
        self.broker(folder / "absent.properties", message="absent.properties")
        self.broker("--override", "num.partitions", "--port", 0, message="(?i)override|key=value")

    def test_an_unknown_key_warns_with_the_nearest_known_name(self):
        with KlammBroker("--override", "num.partitons=3").start() as broker:
            self.assertRegex(broker.log_text(), "num.partitons.*num.partitions")
            broker.stop()
        self.assertNotEqual(broker.processes[1].returncode, None)

    def test_overrides_may_be_repeated(self):
        with KlammBroker("--override", "num.partitons=3", "--override", "num.network.threds=1").start() as broker:
            self.assertRegex(broker.log_text(), "num.partitons")
            self.assertRegex(broker.log_text(), "num.network.threds")

    def test_an_unknown_client_key_warns_with_the_nearest_known_name(self):
        with KlammBroker().start() as broker:
            done = produce_lines(broker.bootstrap, "t", b"x\n", "--command-property", "linger.mss=3")
            self.assertRegex(done.stderr.decode(), "linger.mss.*linger.ms")


if __name__ == "__main__":
    harness.main()
