"""Runs the clients' tests on older releases of Apache Kafka, and kills leaders on three nodes of 3.9.1."""

import argparse
import os
import pathlib
import subprocess
import sys
import tempfile

from klammtest import kafka, stress
from klammtest.run import BIN

RELEASES = ["2.1.1", "2.8.2", "3.3.2", "3.9.1", "4.0.0"]


def passes(version, nodes, program, *options):
    """Runs a GoogleTest program on a new cluster. Prints its summary, or all of its output if it fails."""
    home = pathlib.Path(tempfile.mkdtemp(prefix="klamm-older-"))
    variables = {"KLAMM_TEST_CLUSTER": "kafka3" if nodes == 3 else "kafka", "KLAMM_TEST_KAFKA_HOME": str(home)}
    with kafka.new_cluster(home, nodes, kafka.free_ports(2 * nodes), version) as cluster:
        cluster.start()
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "errors": "replace"}
        done = subprocess.run([BIN / program, "--gtest_brief=1", *options], env=os.environ | variables, **output)
    summary = [line for line in done.stdout.splitlines() if line.startswith(("[  PASSED  ]", "[  SKIPPED ]"))]
    print(f"Apache Kafka {version}, {program}:", done.stdout if done.returncode else " ".join(summary), flush=True)
    return done.returncode == 0


def main():
    parser = argparse.ArgumentParser("./dev stress system.clients.older_brokers", description=__doc__)
    parser.add_argument("versions", nargs="*", default=RELEASES, metavar="VERSION", help=", ".join(RELEASES))
    parser.add_argument("--runs", type=stress.positive, default=2, metavar="N", help="rounds of kills (2)")
    options = parser.parse_args()
    results = [passes(version, 1, "clients_tests") for version in options.versions]
    results.append(passes("3.9.1", 3, "cluster_tests", f"--gtest_repeat={options.runs}"))
    print(f"older-brokers: {sum(results)} of {len(results)} clusters passed")
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
