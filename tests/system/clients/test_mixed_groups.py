"""The short form of ./dev stress system.clients.mixed_groups: a few rounds on klamm-broker.

test_mixed_groups_kafka.py runs them on Apache Kafka. Set KLAMM_SEED to get different rounds.
"""

import os
import unittest

from klammtest import harness
from klammtest.verifiable import OTHER_MAKES

import mixed_groups

ROUNDS = 9  # covers each action once, or two rolling restarts


def play(test, on_kafka):
    harness.need("java", OTHER_MAKES["librdkafka"][0], OTHER_MAKES["franz"][0])
    seed = int(os.environ.get("KLAMM_SEED", "1"))
    test.assertTrue(mixed_groups.run_seed(seed, ROUNDS, on_kafka))


class MixedGroupsTest(unittest.TestCase):
    def test_on_klamm_broker(self):
        play(self, on_kafka=False)


if __name__ == "__main__":
    harness.main()
