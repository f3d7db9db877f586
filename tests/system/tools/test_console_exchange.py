"""Kafka's console tools and ours exchange data through klamm-broker, in both directions and with every codec."""

import subprocess
import threading

from klammtest import harness, kafka
from klammtest.broker import KlammBroker
from klammtest.harness import CODECS, LINES, SystemTest
from klammtest.run import repeated


class ConsoleTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java")
        cls.text = harness.real_text()
        cls.broker = cls.enterClassContext(KlammBroker()).start()

    def test_java_producer_to_klamm_consumer(self):
        for codec in CODECS:
            with self.subTest(codec=codec):
                topic = f"java-{codec}"
                harness.produce_lines(self.broker.bootstrap, topic, self.text, "--compression-codec", codec, java=True)
                got = harness.consume_lines(self.broker.bootstrap, topic, LINES)
                self.assert_same_lines(self.text, got)

    def test_klamm_producer_to_java_consumer(self):
        for codec in CODECS:
            with self.subTest(codec=codec):
                topic = f"klamm-{codec}"
                harness.produce_lines(self.broker.bootstrap, topic, self.text, "--compression-codec", codec)
                got = harness.consume_lines(self.broker.bootstrap, topic, LINES, java=True)
                self.assert_same_lines(self.text, got)


class KillTest(SystemTest):
    def test_java_producer_survives_a_broker_kill(self):
        """Kills the broker halfway and restarts it. Every line must be stored once, in order."""
        harness.need("java")
        text = harness.real_text()
        half = text.index(b"\n", len(text) // 2) + 1
        with KlammBroker().start() as broker:
            self.create_topic(broker, "killed")
            settings = repeated("--command-property", "linger.ms=5", "request.timeout.ms=5000")
            options = ("--bootstrap-server", broker.bootstrap, "--topic", "killed", *settings)
            command = kafka.tool("kafka-console-producer", *options)
            producer = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE
            )
            errors = []
            reader = threading.Thread(target=lambda: errors.append(producer.stderr.read()))
            reader.start()
            producer.stdin.write(text[:half])
            producer.stdin.flush()
            self.wait_until(lambda: self.end_offset(broker) > LINES // 10, "a tenth of the lines is stored")
            broker.restart()
            producer.stdin.write(text[half:])
            producer.stdin.close()
            self.assertEqual(producer.wait(120), 0, errors)
            reader.join()
            producer.stderr.close()
            got = harness.consume_lines(broker.bootstrap, "killed", self.end_offset(broker))
            self.assert_same_lines(text, got)

    def end_offset(self, broker):
        from_kcat = harness.kcat(broker.bootstrap, "-Q", "-t", "killed:0:-1").decode()
        return int(from_kcat.rsplit(" ", 1)[1])


if __name__ == "__main__":
    harness.main()
