"""Third-party clients write and read transactions on klamm-broker. kcat takes part in every test."""

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.transactional import TransactionTest, formatted_cluster


class TransactionClientsTest(TransactionTest):
    def check_client(self, name, version=2):
        harness.need("kcat")
        with formatted_cluster(KlammCluster, 1, version).start() as cluster:
            self.bootstrap = cluster.bootstrap
            peer = self.peer(name)
            self.check_transactions(name, peer, peer)

    def test_java(self):
        harness.need("java")
        self.check_client("java")

    def test_java_at_transaction_version_0(self):
        harness.need("java")
        self.check_client("java", version=0)

    def test_confluent_kafka(self):
        self.check_client("confluent")

    def test_aiokafka(self):
        self.check_client("aiokafka")

    def test_kafkajs(self):
        harness.need("node")
        self.check_client("kafkajs")

    def test_klamm(self):
        for version in range(3):
            with self.subTest(version=version):
                self.check_client("klamm", version)


if __name__ == "__main__":
    harness.main()
