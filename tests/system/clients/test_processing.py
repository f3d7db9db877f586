"""The short form of ./dev stress system.clients.processing_kills, and histories that its checks must refuse."""

import unittest

from klammtest import harness

import processing_history
from processing_kills import run_seed
from processors import Event, Record


class KillsTest(unittest.TestCase):
    def test_keys_stay_in_order_and_no_record_is_lost(self):
        harness.need("java")
        self.assertTrue(run_seed(1, [["processor"], ["clean stop"], ["leader", "processor"], ["coordinator"]]))


def events(text):
    """Parses "KIND OFFSET, ..." into the events of one process, a millisecond apart."""
    words = enumerate(map(str.split, text.split(",")))
    return [Event(kind, "input", "key", 0, int(offset), 0, 1, 1, time) for time, (kind, offset) in words]


def dead_letter(time=3, attempts=1, value="r:b"):
    headers = {"partition": 0, "offset": 1, "delivery.count": attempts}
    return Record(
        0, 0, time, "key", value, [(processing_history.ERRORS + name, str(text)) for name, text in headers.items()]
    )


class HistoryTest(unittest.TestCase):
    RECORDS = [Record(0, offset, 0, "key", value, []) for offset, value in enumerate([":a", "r:b", ":c"])]
    CORRECT = "start 0, done 0, start 1, failed 1, start 2, done 2"

    def check(self, text, letters):
        processing_history.check_outcomes(self.RECORDS, events(text), letters)
        processing_history.check_order(self.RECORDS, events(text), letters)

    def test_a_replay_is_accepted(self):
        self.check(f"{self.CORRECT}, {self.CORRECT}", [dead_letter(), dead_letter(time=9)])

    def test_each_violation_is_refused(self):
        for expected_error, text, letters in (
            ("missing", self.CORRECT, []),
            ("missing", self.CORRECT.removesuffix(", done 2"), [dead_letter()]),
            ("differs", self.CORRECT, [dead_letter(value="other")]),
            ("attempts", self.CORRECT, [dead_letter(attempts=2)]),
            ("overtakes offset 0", f"start 0, failed 0, start 1, failed 1, {self.CORRECT}", [dead_letter()]),
            ("overtakes offset 1", self.CORRECT, [dead_letter(time=5)]),
            ("overlaps", f"{self.CORRECT}, start 0, start 1", [dead_letter()]),
        ):
            with self.subTest(expected_error), self.assertRaisesRegex(AssertionError, expected_error):
                self.check(text, letters)

    def test_an_early_retry_is_refused(self):
        (first,) = events("start 0")
        processing_history.check_delays([first, first._replace(attempt=2, time=200)], [200])
        with self.assertRaisesRegex(AssertionError, "early"):
            processing_history.check_delays([first, first._replace(attempt=2, time=199)], [200])


if __name__ == "__main__":
    harness.main()
