"""The short form of ./dev stress system.clients.share_kills, and histories that its checks must refuse."""

import unittest

from klammtest import harness

import share_history
from processing_kills import run_seed
from share_kills import ShareTrial


class ShareKillsTest(unittest.TestCase):
    def test_accepted_records_stay_accepted_and_none_is_lost(self):
        harness.need("java", "kcat")
        self.assertTrue(run_seed(1, [["leader", "processor"], ["share coordinator"]], trial_class=ShareTrial))


def member(pattern, text):
    """Parses "KIND TIME, ..." into a member's deliveries of one record."""
    names = {"start": "startup_complete", "got": "records_consumed"}
    record = {"partitions": [{"partition": 0, "offsets": [0]}]}
    events = [
        {"name": names.get(kind, "offsets_acknowledged"), "timestamp": int(time), "success": kind == "ok", **record}
        for kind, time in map(str.split, text.split(","))
    ]
    return share_history.deliveries_of("member", pattern.split(), events)


class HistoryTest(unittest.TestCase):
    ACCEPTED, RELEASED = member("accept", "got 1, ok 2"), member("release", "got 1, ok 2")

    def check(self, deliveries, letter_count=None):
        share_history.check([(0, 0)], deliveries, {(0, 0): letter_count})

    def test_the_effects_of_kills_are_allowed(self):
        self.check(member("accept", "got 1, failed 2, got 3, ok 4"))
        self.check(member("renew accept", "got 1, ok 2, got 3, ok 4"))
        self.check(self.ACCEPTED + member("accept", "start 1, got 3, failed 4"))
        self.check([], share_history.DELIVERY_LIMIT)

    def test_each_violation_is_refused(self):
        for expected_error, deliveries, letter_count in (
            ("delivered again", self.ACCEPTED + member("release", "start 1, got 3, ok 4"), None),
            ("delivered again", self.ACCEPTED + member("accept", "start 3, got 4"), None),
            ("lost", [], None),
            ("lost", self.RELEASED, None),
            ("too early", self.RELEASED, share_history.DELIVERY_LIMIT - 1),
            ("too early", self.ACCEPTED, 1),
        ):
            with self.subTest(expected_error), self.assertRaisesRegex(AssertionError, expected_error):
                self.check(deliveries, letter_count)


if __name__ == "__main__":
    harness.main()
