"""Tests Klamm's console tools on Apache Kafka with every codec, and mixed Java and Klamm groups on both brokers."""

import concurrent.futures
import subprocess

from klammtest import harness, kafka
from klammtest.broker import KlammBroker
from klammtest.harness import CODECS, LINES, SystemTest
from klammtest.kafka import SmallKafkaCluster, java_tool
from klammtest.run import BIN, klamm

PARTITIONS = 4


class KafkaBrokerTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java")
        cls.text = harness.real_text()
        cls.kafka = cls.enterClassContext(SmallKafkaCluster()).start()

    def test_our_tools_against_apache_kafka(self):
        bootstrap = self.kafka.bootstrap
        for codec in CODECS:
            with self.subTest(codec=codec):
                topic = f"tools-{codec}"
                made = klamm("topics", "--bootstrap-server", bootstrap, "--create", "--topic", topic).stdout.decode()
                self.assertEqual(made, f"Created topic {topic}.\n")
                harness.produce_lines(bootstrap, topic, self.text, "--compression-codec", codec)
                got = harness.consume_lines(bootstrap, topic, LINES, "--group", f"g-{codec}")
                self.assert_same_lines(self.text, got)
                row = harness.group_rows(bootstrap, f"g-{codec}")[0]
                self.assertEqual(row[1:6], [topic, "0", str(LINES), str(LINES), "0"])
        ours = klamm("topics", "--bootstrap-server", bootstrap, "--describe").stdout
        theirs = java_tool("kafka-topics", "--bootstrap-server", bootstrap, "--describe").stdout
        self.assert_same_lines(theirs, ours, ordered=False)
        groups = klamm("consumer-groups", "--bootstrap-server", bootstrap, "--list").stdout.decode().splitlines()
        self.assertLessEqual({f"g-{codec}" for codec in CODECS}, set(groups))

    def test_configs_of_entities_that_only_apache_kafka_has(self):
        server = ("--bootstrap-server", self.kafka.bootstrap)
        changes = (
            ("--group", "tuned", "consumer.session.timeout.ms=50000", "consumer.session.timeout.ms=50000 "),
            ("--client-metrics", "m", "match=[client_id=a,client_software_name=b]", "=client_id=a,client_software_"),
            ("--broker-logger", "1", "kafka.server.KafkaApis=ERROR", "kafka.server.KafkaApis=ERROR "),
        )
        for option, name, change, line in changes:
            done = klamm("configs", *server, "--alter", option, name, "--add-config", change)
            self.assertEqual(done.stdout.decode(), f"Completed updating config for {option[2:].rstrip('s')} {name}.\n")
            self.wait_until(lambda: line in klamm("configs", *server, "--describe", option, name).stdout.decode(), line)
        selections = ["--group tuned", "--group none", "--group none --all", "--entity-type client-metrics"]
        commands = [(*server, "--describe", *words.split()) for words in selections]
        for words, theirs in zip(commands, harness.java_tools(("kafka-configs", *words) for words in commands)):
            self.assertEqual((0, klamm("configs", *words).stdout.decode()), theirs[:2], words)

    def test_java_and_klamm_share_a_group_on_apache_kafka(self):
        self.share_a_group(self.kafka.bootstrap, "there")

    def test_java_and_klamm_share_a_group_on_klamm_broker(self):
        with KlammBroker().start() as broker:
            self.share_a_group(broker.bootstrap, "here")

    def share_a_group(self, bootstrap, name):
        """Both consumers join and get two partitions each. Together they must read every line once."""
        klamm("topics", "--bootstrap-server", bootstrap, "--create", "--topic", name, "--partitions", PARTITIONS)
        options = [
            "--bootstrap-server",
            bootstrap,
            "--topic",
            name,
            "--group",
            name,
            "--from-beginning",
            "--timeout-ms",
            "15000",
            "--command-property",
            "auto.commit.interval.ms=200",
        ]
        commands = [kafka.tool("kafka-console-consumer", *options), [str(BIN / "klamm-console-consumer"), *options]]
        readers = [subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) for command in commands]
        self.wait_until(lambda: self.owners(bootstrap, name) == 2, "both members own partitions", seconds=60)
        # A key per line spreads them over the partitions.
        keyed = b"".join(b"%d\t%s\n" % (number, line) for number, line in enumerate(self.text.splitlines()))
        harness.produce_lines(bootstrap, name, keyed, "--reader-property", "parse.key=true")
        # Read both concurrently, so that neither blocks on a full pipe.
        with concurrent.futures.ThreadPoolExecutor() as pool:
            outputs = list(pool.map(lambda reader: reader.communicate(timeout=120)[0], readers))
        for output in outputs:
            self.assertGreater(len(output.splitlines()), LINES // 4)
        self.assert_same_lines(self.text, b"".join(outputs), ordered=False)

    def owners(self, bootstrap, group):
        rows = harness.group_rows(bootstrap, group, check=False)
        return len({row[6] for row in rows if len(row) > 6 and row[6] != "-"}) if len(rows) == PARTITIONS else 0


if __name__ == "__main__":
    harness.main()
