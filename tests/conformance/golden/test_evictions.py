#!/usr/bin/env python3
"""Checks that Klamm's fetch session cache evicts the same sessions as Apache Kafka's. Uses random sequences of
fetches in virtual time."""

import golden


class Evictions(golden.KafkaAgrees):
    def test_a_full_cache_keeps_the_same_sessions_as_kafka(self):
        sequences, seed = 250 * golden.samples(), golden.seed()
        print(f"KLAMM_SEED={seed}")
        printed = self.pipe(self.java("write-evictions", sequences, seed), self.ours("golden_evictions"))
        self.assertEqual(printed, f"{sequences} sequences, 0 differ\n")

    def test_a_mismatch_in_the_kept_sessions_is_detected(self):
        lines = ["cache\t1", "open\t0\t1\t0", "open\t1\t1\t0 1", "end\t1"]
        self.assertIn("Kafka keeps 0 1, Klamm 0", self.rejects(lines, *self.ours("golden_evictions")))


if __name__ == "__main__":
    golden.main()
