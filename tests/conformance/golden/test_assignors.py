#!/usr/bin/env python3
"""Compares Klamm's assignors with Apache Kafka's on random groups."""

import re

import golden


class Assignors(golden.KafkaAgrees):
    def test_range_and_round_robin_equal_kafkas_and_sticky_is_at_least_as_good(self):
        groups, seed = 250 * golden.samples(), golden.seed()
        print(f"KLAMM_SEED={seed}")
        printed = self.pipe(self.java("write-assignments", groups, seed), self.ours("golden_assignors"))
        print(printed)
        self.assertIn(f"{groups} groups, 0 results differ", printed)
        not_compared = sum(int(count) for count in re.findall(r"(\d+) \S+ Kafka's assignor failed", printed))
        self.assertLess(not_compared, groups // 50)

    def test_a_different_result_is_detected(self):
        members = [f"member\t{name}\t-\t-\tt\t-1\t\t" for name in "ab"]
        lines = ["group", "partition\tt\t0\t-", *members, "result\trange\tb\tt-0", "end\t1"]
        self.assertIn("group 1, range: WORSE: not equal", self.rejects(lines, *self.ours("golden_assignors")))

    def test_a_needless_move_is_detected(self):
        # Member b claims the partition, but its user data does not say so.
        members = ["member\ta\t-\t-\tt\t-1\t\t", "member\tb\t-\t-\tt\t1\tt-0\t"]
        lines = ["group", "partition\tt\t0\t-", *members, "result\tsticky\tb\tt-0", "end\t1"]
        self.assertIn("Kafka scores (1, 0, 0), Klamm (1, 0, 1)", self.rejects(lines, *self.ours("golden_assignors")))


if __name__ == "__main__":
    golden.main()
