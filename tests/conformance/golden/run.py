#!/usr/bin/env python3
"""Runs all golden tests, with many samples of each message and batch."""

import argparse
import os
import pathlib
import subprocess
import sys

from klammtest import stress

PARTS = "errors", "configs", "evictions", "assignors", "batches", "messages"


def main():
    parser = argparse.ArgumentParser("./dev stress conformance.golden", description=__doc__)
    parser.add_argument("--runs", type=stress.positive, default=100, metavar="N", help="samples of each (100)")
    samples = parser.parse_args().runs
    os.environ["KLAMM_GOLDEN_SAMPLES"] = str(samples)
    for part in PARTS:
        print(f"golden: {part}, {samples} samples of each", flush=True)
        code = subprocess.call([sys.executable, pathlib.Path(__file__).with_name(f"test_{part}.py")])
        if code != 0:
            return code
    print("golden: all agree with Apache Kafka")
    return 0


if __name__ == "__main__":
    sys.exit(main())
