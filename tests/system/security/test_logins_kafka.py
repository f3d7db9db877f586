"""Runs the login cases of test_logins.py on Apache Kafka."""

from klammtest import harness
from klammtest.harness import SystemTest
from klammtest.kafka import SmallKafkaCluster

from test_logins import Logins


class ApacheKafkaLogins(Logins, SystemTest):
    make_cluster = SmallKafkaCluster


if __name__ == "__main__":
    harness.main()
