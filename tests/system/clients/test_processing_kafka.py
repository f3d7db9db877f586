"""The short form of ./dev stress system.clients.processing_kills --kafka."""

import unittest

from klammtest import harness

from processing_kills import run_seed


class KillsOnApacheKafkaTest(unittest.TestCase):
    def test_keys_stay_in_order_and_no_record_is_lost(self):
        harness.need("java")
        self.assertTrue(run_seed(2, [["leader", "processor"]], on_kafka=True))


if __name__ == "__main__":
    harness.main()
