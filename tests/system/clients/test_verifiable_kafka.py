"""The pairings of test_verifiable.py on Apache Kafka."""

from klammtest import harness
from klammtest.harness import SystemTest
from klammtest.kafka import SmallKafkaCluster

from test_verifiable import Pairings


class VerifiableOnApacheKafkaTest(Pairings, SystemTest):
    @classmethod
    def start_broker(cls):
        return cls.enterClassContext(SmallKafkaCluster()).start()


if __name__ == "__main__":
    harness.main()
