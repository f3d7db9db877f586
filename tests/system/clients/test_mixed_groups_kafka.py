"""The rounds of test_mixed_groups.py on Apache Kafka."""

import unittest

from klammtest import harness

from test_mixed_groups import play


class MixedGroupsOnApacheKafkaTest(unittest.TestCase):
    def test_on_apache_kafka(self):
        play(self, on_kafka=True)


if __name__ == "__main__":
    harness.main()
