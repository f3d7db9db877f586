"""Tests the address map, real proxies and `klamm doctor` on Apache Kafka."""

from klammtest import harness
from klammtest.kafka import SmallKafkaCluster

from test_networks import Networks


class OnApacheKafka(Networks, harness.SystemTest):
    make_cluster = SmallKafkaCluster


if __name__ == "__main__":
    harness.main()
