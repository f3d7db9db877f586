"""Runs the shared cases of test_oauth.py on Apache Kafka."""

from klammtest import harness
from klammtest.kafka import SmallKafkaCluster

from test_oauth import OAuthLogins


class OAuthOnApacheKafka(OAuthLogins, harness.SystemTest):
    make_cluster = SmallKafkaCluster


if __name__ == "__main__":
    harness.main()
