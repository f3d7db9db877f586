"""Retention frees the disks of all three replicas, by the broker's default and by topic settings set at run time."""

import contextlib

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.wire import check

MB = 2**20
RECORDS, RECORD_SIZE = 8000, 1000
SETTINGS = f"""log.segment.bytes={MB}
log.retention.bytes={4 * MB}
log.retention.check.interval.ms=100
log.initial.task.delay.ms=0
log.segment.delete.delay.ms=100
"""
# Only whole segments go, and at least retention.bytes stay. A follower may roll at other offsets than its leader.
SIZES = {
    "unlimited": range(RECORDS * RECORD_SIZE, 10 * MB),
    "default": range(4 * MB, 6 * MB),
    "by-size": range(MB, 3 * MB),
    "by-time": range(1),
}


class RetentionTest(harness.SystemTest):
    kind = KlammCluster

    def test_every_replica_shrinks_by_size_and_by_time(self):
        with self.kind(3, SETTINGS).start() as self.cluster, self.cluster.connect() as wire:
            for topic in SIZES:
                configs = [] if topic == "default" else [("retention.bytes", "-1")]
                check(wire.create(topic, 1, configs, replicas=3), f"CreateTopics {topic}")
                load = ("--num-records", RECORDS, "--record-size", RECORD_SIZE, "--throughput", -1)
                self.tool("producer-perf-test", topic, *load, "--command-property", "batch.size=16384")
            check(wire.set_config("by-size", "retention.bytes", str(MB)), "IncrementalAlterConfigs")
            check(wire.set_config("by-time", "retention.ms", "1"), "IncrementalAlterConfigs")
            self.wait_until(lambda: not self.wrong_sizes(), f"the replicas' sizes are {SIZES}", 90, self.wrong_sizes)
            for end in ("earliest", "latest"):
                self.assertEqual(self.tool("get-offsets", "by-time", "--time", end), f"by-time:0:{RECORDS}\n")

    def tool(self, name, topic, *options):
        return harness.run_tool(self.cluster.bootstrap, name, "--topic", topic, *options).stdout.decode()

    def size(self, node, topic):
        """Includes the segments that wait for deletion. Returns None if one goes meanwhile."""
        with contextlib.suppress(FileNotFoundError):
            return sum(path.stat().st_size for path in self.cluster.data(node).glob(f"{topic}-0/*.log*"))

    def wrong_sizes(self):
        sizes = [(topic, node, self.size(node, topic)) for topic in SIZES for node in self.cluster.nodes]
        return [(topic, node, size) for topic, node, size in sizes if size is None or size not in SIZES[topic]]


if __name__ == "__main__":
    harness.main()
