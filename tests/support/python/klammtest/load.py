"""Runs the clients and the history checker of tests/system/chaos against a cluster."""

import re
import select
import subprocess

from klammtest.run import BIN, wait_until

TOPIC = "chaos"


class Load:
    """Two idempotent producers, a standalone reader and a two-member group, on a new topic with 6 partitions."""

    def __init__(self, cluster, seed=1, replicas=3, mutant=False):
        self.cluster = cluster
        self.counts = {}  # records sent, acknowledged, lost, duplicated, reordered and invented; finish() sets them
        self.process = subprocess.Popen(
            [
                BIN / "klamm-chaos",
                "load",
                "--bootstrap-server",
                cluster.bootstrap,
                "--seed",
                str(seed),
                "--replication-factor",
                str(replicas),
                "--directory",
                cluster.home,
                *(["--mutants"] if mutant else []),
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
        )

    def positions(self):
        self.process.stdin.write(b"\n")
        line = self.process.stdout.readline() if select.select([self.process.stdout], [], [], 120)[0] else b""
        if not line:
            raise AssertionError(f"klamm-chaos does not respond (exit code {self.process.poll()})")
        return [int(word) for word in line.split()]

    def await_progress(self, seconds=60, meanwhile=lambda: None):
        """Waits until the reader gets new records from every partition, and calls `meanwhile` on each poll."""

        def has_advanced():
            meanwhile()
            return all(now > then for now, then in zip(self.positions(), before))

        for _ in range(2):  # the first ones may have been in flight already
            before = self.positions()
            wait_until(
                has_advanced,
                "every partition gets new records",
                seconds,
                lambda: f"positions went from {before} to {self.positions()}\n{self.cluster.log_tails()}",
            )

    def finish(self):
        """Stops the clients and checks their history. Raises AssertionError if it has an anomaly."""
        report = self.process.communicate(timeout=360)[0].decode()
        self.counts = {name: int(count) for count, name in re.findall(r"(\d+) (\w+)", report.partition("\n")[0])}
        if self.process.returncode != 0:
            raise AssertionError(f"klamm-chaos exited with {self.process.returncode}: {report}")
        return report.strip()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.process:
            self.process.kill()
