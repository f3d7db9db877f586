"""Compares the tools for ACLs, quotas and SCRAM users on Apache Kafka."""

from klammtest import harness
from klammtest.kafka import SmallKafkaCluster

from compared_tools import ComparedTools
from security_tools import SETTINGS, SecurityTools


class SecurityToolsTest(SecurityTools, ComparedTools):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.broker = cls.enterClassContext(SmallKafkaCluster(1, SETTINGS)).start()
        cls.server = ("--bootstrap-server", cls.broker.bootstrap)


if __name__ == "__main__":
    harness.main()
