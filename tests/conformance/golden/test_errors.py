#!/usr/bin/env python3
"""Compares Klamm's error codes (errors.def) with Apache Kafka's: numbers, names, exceptions and retriability."""

import re
import subprocess

import golden

ROW = re.compile(r'^KLAMM_ERROR(?:_AGAIN)?\((-?\d+), \w+, "(\w+)", (\w+), (true|false)', re.MULTILINE)


def exception(name):
    """Maps Kafka's exception name to ours. Two of Kafka's lack the Exception suffix, and NONE has no class."""
    return {"-": "KafkaException"}.get(name, name.removesuffix("Exception") + "Exception")


class Errors(golden.KafkaAgrees):
    def test_every_protocol_error_code_matches_kafka(self):
        printed = subprocess.run(self.java("write-errors"), capture_output=True, text=True, check=True).stdout
        kafka = {}
        for line in printed.splitlines():
            code, name, kind, retriable = line.split("\t")
            kafka[int(code)] = (name, exception(kind), retriable)
        rows = ROW.findall((golden.ROOT / "libclient/include/klamm/errors.def").read_text(encoding="utf-8"))
        ours = {int(code): tuple(rest) for code, *rest in rows if int(code) >= -1}
        self.assertGreater(len(kafka), 130)
        self.assertEqual(ours, kafka)


if __name__ == "__main__":
    golden.main()
