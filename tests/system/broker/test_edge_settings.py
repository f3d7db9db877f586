"""Settings at the limits of their ranges neither stop the broker nor delete records, before and after a restart."""

import itertools
import struct

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.wire import check, one_record_batch

TOPIC, BROKER = 2, 4
SET, DELETE, SUBTRACT = 0, 1, 3
INVALID_REQUEST = 42
MAX_INT, MAX_LONG = 2**31 - 1, 2**63 - 1
SETTINGS = """log.retention.check.interval.ms=20
log.initial.task.delay.ms=0
log.cleaner.backoff.ms=20
log.cleanup.policy=compact,delete
log.cleaner.min.cleanable.ratio=0
log.index.size.max.bytes=4
"""  # so small an index starts a segment for each batch
TOPIC_EDGES = [
    {"retention.ms": MAX_LONG, "retention.bytes": MAX_LONG, "delete.retention.ms": MAX_LONG},
    {"retention.ms": -1, "retention.bytes": -MAX_LONG - 1, "delete.retention.ms": 0, "file.delete.delay.ms": 0},
    {"segment.ms": MAX_LONG, "segment.jitter.ms": MAX_LONG, "file.delete.delay.ms": MAX_LONG},
    {"segment.ms": 1, "segment.jitter.ms": MAX_LONG, "max.compaction.lag.ms": 1, "flush.ms": 0, "flush.messages": 1},
    {"min.compaction.lag.ms": MAX_LONG, "flush.ms": MAX_LONG - 1, "flush.messages": MAX_LONG - 1},
    {"segment.bytes": MAX_INT, "segment.index.bytes": MAX_INT, "index.interval.bytes": 0, "segment.ms": 1},
    {"index.interval.bytes": MAX_INT, "max.message.bytes": MAX_INT, "min.cleanable.dirty.ratio": "NaN"},
    {"message.timestamp.after.max.ms": MAX_LONG, "compression.type": "zstd", "compression.zstd.level": -131072},
]
BROKER_EDGES = [
    {"log.retention.ms": -MAX_LONG - 1, "log.flush.interval.ms": -MAX_LONG - 1, "log.cleaner.backoff.ms": 0},
    {"log.cleaner.io.buffer.size": 0, "log.cleaner.io.max.bytes.per.second": 0, "log.roll.jitter.ms": MAX_LONG},
    {"log.cleaner.io.buffer.size": MAX_INT, "log.cleaner.io.max.bytes.per.second": "NaN"},
    {"log.cleaner.threads": MAX_INT, "log.cleaner.dedupe.buffer.size": MAX_LONG},
    {"log.cleaner.io.buffer.load.factor": "NaN", "log.cleaner.dedupe.buffer.size": 2**20 + 1},
    {"log.cleaner.io.buffer.load.factor": "Infinity", "log.cleaner.io.max.bytes.per.second": "-Infinity"},
]
# The cleaner does nothing, or nearly nothing, with these.
IDLE_CLEANER = [{"log.cleaner.threads": 0}, {"log.cleaner.io.max.bytes.per.second": "4.9E-324"}]


class EdgeSettingsTest(harness.SystemTest):
    def setUp(self):
        self.cluster = self.enterContext(KlammCluster(1, SETTINGS)).start()
        self.connect()
        self.serial = itertools.count()

    def connect(self):
        self.wire = self.enterContext(self.cluster.connect())

    def alter(self, kind, name, settings, operation=SET):
        configs = [dict(name=key, configOperation=operation, value=str(value)) for key, value in settings.items()]
        resources = [dict(resourceType=kind, resourceName=name, configs=configs)]
        return self.wire.call("IncrementalAlterConfigs", 1, resources=resources)["responses"][0]["errorCode"]

    def create(self, settings, keys=(b"a", b"b", b"c")):
        topic = f"t{next(self.serial)}"
        self.wire.create_topics([topic], 1, settings.items())
        for key in keys:
            check(self.wire.produce(topic, one_record_batch(key=key)), f"Produce {settings}")
        return topic

    def count(self, topic):
        """Returns the number of records, by fetching each offset in turn."""
        found = 0
        for offset in range(self.wire.end_offsets(topic, 1)):
            topics = [dict(topic=topic, partitions=[dict(fetchOffset=offset, partitionMaxBytes=1)])]
            batch = self.wire.call("Fetch", 4, topics=topics)["responses"][0]["partitions"][0]["records"]
            if batch and struct.unpack_from(">q", batch) == (offset,):
                found += struct.unpack_from(">i", batch, 57)[0]
        return found

    def await_cleanup(self):
        """Waits until both retention and compaction have removed records."""
        expiring, compacted = self.create({"retention.ms": 1}), self.create({}, [b"a", b"a", b"b"])
        self.wait_until(lambda: (self.count(expiring), self.count(compacted)) == (0, 2), "records are removed", 60)

    def test_records_survive_the_limits_of_each_range(self):
        topics = [self.create(settings) for settings in TOPIC_EDGES]
        for settings in IDLE_CLEANER + BROKER_EDGES:
            with self.subTest(settings):
                check(self.alter(BROKER, "", settings), "SET")
                topics.append(self.create({}))
                if settings in BROKER_EDGES:
                    self.await_cleanup()
                check(self.alter(BROKER, "", settings, DELETE), "DELETE")
        for settings in BROKER_EDGES[:3]:
            check(self.alter(BROKER, "1", settings), "SET")
        self.cluster.kill(1)
        self.cluster.start(1)
        self.connect()
        for topic in topics:
            self.wire.await_served(topic, 1)
        self.await_cleanup()
        self.assertEqual({topic: self.count(topic) for topic in topics}, dict.fromkeys(topics, 3))

    def test_an_empty_policy_keeps_all_records(self):
        topics = {}
        for policy, less in ("compact", "compact"), ("", "delete"):
            topics[policy] = self.create({"cleanup.policy": policy, "retention.ms": 1})
            check(self.alter(TOPIC, topics[policy], {"cleanup.policy": less}, SUBTRACT), "SUBTRACT")
        self.await_cleanup()
        self.assertEqual([self.count(topic) for topic in topics.values()], [3, 3])

    def test_a_request_gets_the_checks_of_the_file(self):
        topic = self.create({})
        for settings in {"log.retention.ms": 0}, {"log.cleaner.threads": 128}:
            self.assertEqual([self.alter(BROKER, name, settings) for name in ("", "1")], [INVALID_REQUEST] * 2)
        self.await_cleanup()
        self.assertEqual(self.count(topic), 3)


if __name__ == "__main__":
    harness.main()
