#!/usr/bin/env python3
"""Compares Klamm's configuration keys with Apache Kafka's ConfigDef.

Covers names, types, defaults, accepted values, importance, update modes and topic synonyms. config_differences.txt
lists the deliberate differences. Any other difference fails the test, and so does a stale line.
"""
import subprocess

import golden

DIFFERENCES = golden.HERE / "config_differences.txt"


def accepted():
    """Maps each difference to its reason. Each paragraph of the file has a # reason, then the differences."""
    lines = {}
    reason = ""
    for line in DIFFERENCES.read_text(encoding="utf-8").splitlines():
        if line.startswith("#"):
            reason = line
        elif not line.strip():
            reason = ""
        else:
            lines[line] = reason
    return lines


class Configs(golden.KafkaAgrees):
    def test_every_key_matches_kafka_or_has_a_documented_difference(self):
        printed = self.pipe(self.java("write-configs"), self.ours("golden_configs")).splitlines()
        found, summary = set(printed[:-1]), printed[-1]
        self.assertRegex(summary, r"^\d{3} keys, \d{4} values, \d+ differences$")
        known = accepted()
        self.assertEqual([line for line, reason in known.items() if not reason], [], "without a reason")
        self.assertEqual(sorted(found - known.keys()), [], "not in config_differences.txt")
        self.assertEqual(sorted(known.keys() - found), [], "in config_differences.txt, but no longer a difference")
        print(f"{summary}, each with its reason")

    def test_an_undocumented_difference_and_a_missing_key_are_detected(self):
        lines = self.pipe(self.java("write-configs")).splitlines()
        acks = next(i for i, line in enumerate(lines) if line.startswith("key\tproducer\tacks\t"))
        for old, new, message in (
            ("=all", "=1", "producer acks: default: Kafka =1, Klamm =all"),
            ("STRING", "INT", "producer acks: type: Kafka INT, Klamm STRING"),
            ("LOW", "HIGH", "producer acks: importance: Kafka HIGH, Klamm LOW"),
            ("\tacks\t", "\tasks\t", "producer acks: Kafka has no such key"),
        ):
            mutant = lines[:acks] + [lines[acks].replace(old, new)] + lines[acks + 1 :]
            self.assertIn(
                message,
                subprocess.run(
                    self.ours("golden_configs"), input="\n".join(mutant), capture_output=True, text=True, check=True
                ).stdout,
            )


if __name__ == "__main__":
    golden.main()
