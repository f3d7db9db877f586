"""Tests the C library from a C program, on klamm-broker and on Apache Kafka (KLAMM_TEST_CLUSTER)."""

import os
import re

from klammtest import harness
from klammtest.run import BIN, run


class CTest(harness.SystemTest):
    def test_every_call_from_c(self):
        cluster = harness.cluster()
        self.addCleanup(cluster.close)
        done = run(
            os.environ.get("C_CLIENT", BIN / "c_client"), cluster.bootstrap, *cluster.properties.split(), timeout=300
        )
        print(done.stdout.decode(), end="", flush=True)
        # The library may log unusable topics and patterns and slow brokers here, but nothing else.
        surprises = [
            line
            for line in done.stderr.splitlines()
            if not re.match(rb"klamm: \S+ \w+: (\S+: )?(topic '|cannot find topic|closing the consumer)", line)
            and b"(COORDINATOR_LOAD_IN_PROGRESS)" not in line  # a new Kafka has no producer ids yet
            and b"(INVALID_REGULAR_EXPRESSION)" not in line
            and b"ignores offsets, such as 4321" not in line  # test_positions assigns a list with that offset
        ]
        self.assertEqual(surprises, [])


if __name__ == "__main__":
    harness.main()
