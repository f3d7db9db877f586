#!/usr/bin/env python3
"""Compares Klamm's messages with Apache Kafka's, for every version of every API, header and stored record.

KLAMM_GOLDEN_SEEDS   directory that receives the pairs as files, for the fuzz targets
"""

import os
import sys

import golden


def changed(lines, number, column, change):
    """Returns the lines with one column of one line changed."""
    columns = lines[number].split("\t")
    columns[column] = change(columns[column])
    return lines[:number] + ["\t".join(columns)] + lines[number + 1 :]


class Messages(golden.KafkaAgrees):
    def test_every_message_from_kafka_round_trips_and_prints_the_same(self):
        seed, samples = golden.seed(), golden.samples()
        print(f"KLAMM_SEED={seed} repeats this run", file=sys.stderr)
        printed = self.pipe(
            self.java("write-messages", self.libs, samples, seed),
            self.ours("golden_messages", "check", samples, os.environ.get("KLAMM_GOLDEN_SEEDS", "")),
        )
        self.assertRegex(printed, r"^\d+ pairs, 274 messages, 0 differences\n$")
        print(printed.strip())

    def test_kafka_reads_our_messages_and_keeps_unknown_tagged_fields(self):
        seed, samples = golden.seed(), golden.samples()
        print(f"KLAMM_SEED={seed} repeats this run", file=sys.stderr)
        printed = self.pipe(self.ours("golden_messages", "write", samples, seed), self.java("read-messages", self.libs))
        self.assertRegex(printed, r"^\d+ pairs read by Kafka, 0 differences\n$")
        print(printed.strip())

    def test_the_checker_detects_injected_errors(self):
        lines = self.pipe(self.java("write-messages", self.libs, 2, 1, "HeartbeatRequestData")).splitlines()
        pairs = [number for number, line in enumerate(lines) if line.startswith("pair\t")]
        self.assertEqual(len(pairs), len([line for line in lines if "HeartbeatRequestData" in line]))
        front, body, printed, whole = 6, 7, 8, 9
        last = pairs[-1]

        def flip(text):
            return text[:-1] + ("0" if text[-1] != "0" else "1")

        check = self.ours("golden_messages", "check", 1)
        for mutant, message in (
            (changed(lines, last, body, flip), "HeartbeatRequestData v4 seed"),
            (changed(lines, last, body, lambda text: text + "00"), "leaves 1 bytes"),
            (changed(lines, last, body, lambda text: text[:-2]), "does not decode"),
            (changed(lines, last, printed, lambda text: text.replace('"memberId":"', '"memberId":"!')), "prints"),
            (changed(lines, last, whole, lambda text: lines[pairs[0]].split("\t")[printed]), "from its JSON"),
            (changed(lines, last, front, lambda text: "0013" + text[4:]), "has a frame that"),
            (changed(lines, last, front, lambda text: text + "00"), "has a header that leaves bytes"),
        ):
            self.assertIn(message, self.rejects(mutant, *check))
        # No other message was written.
        self.assertIn("ProduceRequestData v3: the pair of seed 0 is missing", self.rejects(lines, *check))
        self.assertIn("the last line is missing", self.rejects([line for line in lines if "Heartbeat" in line], *check))


if __name__ == "__main__":
    golden.main()
