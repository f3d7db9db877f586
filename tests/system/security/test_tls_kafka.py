"""Tests our clients over TLS on Apache Kafka, with the listeners and error cases of test_tls.py."""

from klammtest import harness
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import properties_text, reserve_ports

from reloading import Reloading
from test_tls import LISTENERS, TlsTest


class TlsKafka(SmallKafkaCluster):
    def __init__(self, secure):
        self.tls_ports = dict(zip(LISTENERS, reserve_ports(len(LISTENERS))))
        super().__init__()
        lines = secure.broker(self.tls_ports, f"PLAINTEXT://{self.bootstrap},CONTROLLER://{self.controllers}")
        self.configure(1, properties_text(lines))

    def at(self, listener):
        return f"localhost:{self.tls_ports[listener]}"


class ApacheKafkaOverTls(Reloading, TlsTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java", "openssl")
        super().setUpClass()
        cls.broker = cls.enterClassContext(TlsKafka(cls.secure)).start()

    def test_our_tools(self):
        self.check_our_tools(self.broker)

    def test_one_clear_error_per_tls_problem(self):
        self.check_rejections(self.broker)


if __name__ == "__main__":
    harness.main()
