"""Runs the login cases of test_kerberos.py on Apache Kafka."""

from klammtest import harness
from klammtest.kafka import SmallKafkaCluster

from test_kerberos import KerberosLogins, KerberosTest


class ApacheKafkaKerberos(KerberosLogins, KerberosTest):
    make_cluster = SmallKafkaCluster


if __name__ == "__main__":
    harness.main()
