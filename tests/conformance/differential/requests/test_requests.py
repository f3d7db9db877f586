"""The short form of ./dev stress conformance.differential.requests.

Also checks that it detects brokers configured to differ from Apache Kafka.
"""

import os
import subprocess
import sys
import unittest

from run import PROGRAM, apache_kafka

RUNS = 35 if os.environ.get("CI") else 11
SETTINGS_RUNS = 6  # each step waits for several writes to the metadata log
SHARE_KINDS = {"share-fetches": 12, "share-groups": 6, "share-states": 6}  # with their runs


class CompareTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.home = cls.enterClassContext(apache_kafka())

    def compare(self, *arguments):
        done = subprocess.run(
            [PROGRAM, *map(str, arguments), "--kafka-home", self.home], stdout=subprocess.PIPE, text=True
        )
        print(done.stdout, file=sys.stderr)
        return done

    def test_both_brokers_send_the_same_responses(self):
        for kind in "sessions", "times", "groups", "consumers", *SHARE_KINDS, "settings":
            with self.subTest(kind):
                runs = SETTINGS_RUNS if kind == "settings" else SHARE_KINDS.get(kind, RUNS)
                self.assertEqual(self.compare(kind, "--runs", runs).returncode, 0)

    def test_a_differently_configured_broker_is_detected(self):
        mutants = {
            "groups": "offset.metadata.max.bytes=3",  # commits carry 4 bytes
            "consumers": "group.consumer.heartbeat.interval.ms=6000",
            "sessions": "max.incremental.fetch.session.cache.slots=0",
            "settings": "log.retention.minutes=10081",
            "share-groups": "group.share.max.size=1",
            "times": "log.message.timestamp.before.max.ms=1000",
        }
        for kind, setting in mutants.items():
            with self.subTest(kind):
                done = self.compare(
                    kind, "--runs", 20, "--most", 1, "--set", setting, *["--no-shrink"] * (kind in SHARE_KINDS)
                )
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"DIFFERENCE in {kind}", done.stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
