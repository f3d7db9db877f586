#!/usr/bin/env python3
"""Starts a fresh Apache Kafka, then runs klamm-differential, which sends it and klamm-broker random requests."""

import contextlib
import subprocess
import sys
import tempfile

from klammtest import kafka, stress
from klammtest.kafka import DetachedKafkaCluster
from klammtest.run import BIN

PROGRAM = BIN / "klamm-differential"
# Makes Kafka predictable: it handles requests in order, responds immediately, compacts logs at once, and has room for
# the fetch sessions of earlier runs. Its consumer groups get their assignments at once, from an assignor with only one
# valid result, and their members do not time out. The last three settings equal the defaults, and appear as synonyms.
CONFIG = """num.network.threads=1
num.io.threads=1
group.coordinator.append.linger.ms=0
controller.quorum.append.linger.ms=0
log.cleaner.backoff.ms=50
log.segment.delete.delay.ms=1000
max.incremental.fetch.session.cache.slots=1000000
group.consumer.assignors=range,uniform
group.consumer.assignment.interval.ms=0
group.consumer.session.timeout.ms=300000
group.consumer.max.session.timeout.ms=300000
group.consumer.heartbeat.interval.ms=5000
group.share.assignment.interval.ms=0
share.coordinator.append.linger.ms=0
log.retention.minutes=10080
log.roll.hours=168
"""


@contextlib.contextmanager
def apache_kafka():
    """Starts a node and yields its directory, which klamm-differential takes as --kafka-home."""
    kafka.need_java()
    with DetachedKafkaCluster(tempfile.mkdtemp(prefix="klamm-differential-"), 1, CONFIG) as cluster:
        print("differential: starting Apache Kafka", file=sys.stderr)
        yield cluster.start().home


def main():
    parser = stress.argument_parser("conformance.differential.requests", __doc__, runs=300, jobs=1, kafka=False)
    parser.allow_abbrev, parser.epilog = (
        False,
        "Other arguments go to klamm-differential; `klamm-differential --help` lists them.",
    )
    options, others = parser.parse_known_args()
    if options.jobs != 1:
        parser.error("--jobs must be 1, because the runs share two brokers and restart them")
    if "--kafka" in others:
        parser.error("--kafka does not apply, because every run uses both brokers")
    with apache_kafka() as home:
        return subprocess.call(
            [PROGRAM, *others, "--runs", str(options.runs), "--seed", str(options.seed), "--kafka-home", home]
        )


if __name__ == "__main__":
    sys.exit(main())
