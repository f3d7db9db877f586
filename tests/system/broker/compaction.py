#!/usr/bin/env python3
"""Sends the same random records, tombstones, offset commits and transactions to klamm-broker and Apache Kafka.

After each round, the cleaner runs while transactions are open, and a read_committed consumer must build the model's
table. In the end, each log must hold exactly the newest committed record of every key, with its offset, timestamp and
header. One topic keeps its tombstones, and the other must lose them.

The seed also chooses transaction.version, whether klamm-broker has one node or three, and whether all keys fit into its
cleaner's map. In each round one of its nodes gets kill -9.
"""

import collections
import contextlib
import random
import sys
import time

from klammtest import peers, stress
from klammtest.broker import KlammCluster
from klammtest.harness import CODECS
from klammtest.run import wait_for_value, wait_until
from klammtest.transactional import KafkaNodes, Peer
from klammtest.wire import check

from cleaning import ROLL_MS, TIMEOUT, await_cleaned, eager_cluster, rolled_offsets

KEPT, PURGED = "kept", "purged"
TOMBSTONE_MS = {KEPT: 86_400_000, PURGED: 100}
COMPACTED = [*TOMBSTONE_MS, "__consumer_offsets", "__transaction_state"]
TRANSACTIONAL, PLAIN = ["first", "second", "third"], ["idempotent", "simple"]
GROUPS, DELETED_GROUP = ["red", "green"], "deleted"
FILLER = "filler"  # the producer, key and group of the writes that only make the logs roll
KEYS = 400
STEPS = 200
SMALL_MAP = f"log.cleaner.dedupe.buffer.size={2**21}\nlog.cleaner.io.buffer.load.factor=0.002\n"  # for fewer than KEYS


class Record(collections.namedtuple("Record", "offset timestamp header key value")):
    @classmethod
    def parse(cls, word):
        offset, timestamp, header, pair = word.split(",")
        key, has_value, value = pair.partition("=")
        return cls(int(offset), int(timestamp), header, key, value if has_value else None)


def newest(records):
    """Returns the newest record of each key, in log order."""
    return sorted({record.key: record for record in sorted(records)}.values())


def table(records):
    return {record.key: record.value for record in newest(records) if record.value is not None}


def difference(expected, found):
    missing, surplus = sorted(set(expected) - set(found)), sorted(set(found) - set(expected))
    return f"{len(missing)} missing: {str(missing):.600}\n{len(surplus)} too many: {str(surplus):.600}"


class Workload:
    """Writes to a cluster, and keeps a model of what is committed. The writes depend only on the seed."""

    def __init__(self, cluster, seed):
        self.cluster, self.rng = cluster, random.Random(seed)
        self.peer = Peer("table", cluster.bootstrap)
        self.committed = collections.defaultdict(list)  # topic: its Records; group: its offsets
        self.pending = {}  # producer with an open transaction: [(topic or group, Record or offset), ...]
        self.last_offset = 0  # offsets only grow, so a group's newest commit is its highest

    def close(self):
        self.peer.close()

    def prepare(self):
        with self.cluster.connect() as wire:
            for topic, tombstone_ms in TOMBSTONE_MS.items():
                configs = {"cleanup.policy": "compact", "delete.retention.ms": tombstone_ms, "segment.bytes": 2**20}
                check(wire.create(topic, 1, configs.items(), replicas=len(self.cluster.nodes)), f"CreateTopics {topic}")
        for producer in [*TRANSACTIONAL, *PLAIN, FILLER]:
            self.open(producer)

    # Writes.

    def open(self, producer):
        """Replaces the producer, which aborts its open transaction."""
        identity = f"enable.idempotence={producer != 'simple'}" if producer in PLAIN else f"transactional.id={producer}"
        codec, size = self.rng.choice(CODECS), self.rng.choice([500, 16_384, 200_000])
        self.peer.run(
            f"open {producer} {identity} compression.type={codec} batch.size={size} transaction.timeout.ms=600000"
        )
        self.pending.pop(producer, None)

    def begin(self, producer):
        if producer not in PLAIN and producer not in self.pending:
            self.peer.run(f"begin {producer}")
            self.pending[producer] = []

    def end(self, producer, verb):
        if producer in self.pending:
            self.peer.run(f"{verb} {producer}")
            writes = self.pending.pop(producer)
            if verb == "commit":
                self.note(None, writes)

    def note(self, producer, writes):
        if producer in self.pending:
            self.pending[producer] += writes
        else:
            for name, written in writes:
                self.committed[name].append(written)

    def send(self, producer, topic, pairs):
        self.begin(producer)
        words = self.peer.run(f"send {producer} {topic} {' '.join(pairs)}")
        self.note(producer, [(topic, Record.parse(word)) for word in words])

    def commit_offset(self, producer, group):
        self.begin(producer)
        self.last_offset += 1
        self.peer.run(f"offset {group} {KEPT} {self.last_offset} {'' if producer in PLAIN else producer}".strip())
        self.note(producer, [(group, self.last_offset)])

    def random_pair(self):
        """Low keys are rewritten often. High ones are rare, so some of their records survive many passes."""
        key = f"k{int(KEYS * self.rng.random() ** 3)}"
        size = self.rng.choice([None, None, 0, 4, 4, 4, 50, 50, 3000])
        return key if size is None else f"{key}={self.rng.randbytes(size).hex()}"

    def send_random(self, producer, topic):
        self.send(producer, topic, [self.random_pair() for _ in range(self.rng.choice([1, 1, 3, 10, 80]))])

    def step(self):
        producer = self.rng.choice(TRANSACTIONAL + PLAIN)
        actions = {
            lambda: self.send_random(producer, self.rng.choice([KEPT, PURGED])): 60,
            lambda: self.commit_offset(producer, self.rng.choice(GROUPS)): 10,
            lambda: self.end(producer, "commit"): 15,
            lambda: self.end(producer, "abort"): 12,
            lambda: self.open(producer): 3,
        }
        self.rng.choices(list(actions), actions.values())[0]()

    def end_transactions(self):
        for producer in list(self.pending):
            self.end(producer, self.rng.choice(["commit", "abort"]))

    def write(self, steps=STEPS):
        """Writes at random, and leaves no transaction open."""
        self.commit_offset(PLAIN[0], DELETED_GROUP)
        for _ in range(steps):
            self.step()
        self.peer.run(f"delete {DELETED_GROUP}")
        self.committed.pop(DELETED_GROUP)
        self.end_transactions()

    def open_transactions(self):
        for producer in TRANSACTIONAL:
            self.send_random(producer, KEPT)
            self.send_random(producer, PURGED)
            self.commit_offset(producer, self.rng.choice(GROUPS))

    def roll(self):
        """Rolls every compacted log. Apache Kafka also needs such a write before it removes expired tombstones."""
        time.sleep(2 * ROLL_MS / 1000)
        self.peer.run(
            f"begin {FILLER}",
            *(f"send {FILLER} {topic} {FILLER}=" for topic in TOMBSTONE_MS),
            f"offset {FILLER} {KEPT} 0 {FILLER}",
            f"commit {FILLER}",
        )

    # Checks.

    def read(self, topic, isolation):
        """Returns the consumer's final position and the records."""
        position, *words = self.peer.run(f"read {topic} {isolation}")
        return int(position), [record for record in map(Record.parse, words) if record.key != FILLER]

    def check_table(self):
        """Reads only KEPT. In PURGED, a slow consumer may see a value and then miss its tombstone."""
        position, found = self.read(KEPT, "read_committed")
        stable = [record for record in self.committed[KEPT] if record.offset < position]
        assert found == sorted(set(found)), "the records are out of order, or repeated"
        assert set(newest(stable)) <= set(found) <= set(stable), difference(newest(stable), newest(found))

    def check_offsets(self):
        """Waits because a commit returns before its markers are written."""
        expected = {group: max(self.committed[group], default=-1) for group in [*GROUPS, DELETED_GROUP]}

        def found():
            return {group: int(self.peer.run(f"committed {group} {KEPT}")[0]) for group in expected}

        wait_for_value(found, expected, TIMEOUT, self.cluster.log_tails)

    def run_round(self, meanwhile=lambda: None):
        """Writes, and checks the result after the cleaner has run. Leaves transactions open."""
        self.write()
        self.roll()
        offsets = rolled_offsets(self.cluster, COMPACTED)
        self.open_transactions()
        meanwhile()
        await_cleaned(self.cluster, offsets)
        self.check_table()
        self.check_offsets()

    def await_survivors(self, topic):
        expected = [record for record in newest(self.committed[topic]) if topic == KEPT or record.value is not None]

        def is_clean():
            self.roll()
            return self.read(topic, "read_uncommitted")[1] == expected

        def state():
            return f"{difference(expected, self.read(topic, 'read_uncommitted')[1])}\n{self.cluster.log_tails()}"

        wait_until(is_clean, f"{topic} holds only the newest committed records", TIMEOUT, state)

    def finish_cleaning(self):
        """Ends the transactions and waits until nothing is left to clean. Returns {topic: the consumer's table}."""
        self.end_transactions()
        self.roll()
        await_cleaned(self.cluster, rolled_offsets(self.cluster, COMPACTED))
        tables = {}
        for topic in TOMBSTONE_MS:
            self.await_survivors(topic)
            tables[topic] = table(self.read(topic, "read_committed")[1])
            assert tables[topic] == table(self.committed[topic]), f"a consumer of {topic} skips committed records"
        self.check_offsets()
        return tables


@contextlib.contextmanager
def workload_on(kind, seed, nodes=1):
    """Yields a Workload on a new cluster."""
    # Apache Kafka keeps its large map. When a small one filled up, version 4.4 left some replaced records in the log.
    settings = SMALL_MAP if kind is KlammCluster and seed % 3 != 0 else ""
    with eager_cluster(kind, nodes, [2, 2, 1, 2, 0][seed % 5], settings) as cluster:
        with contextlib.closing(Workload(cluster, seed)) as workload:
            cluster.start()
            workload.prepare()
            yield workload


def final_tables(kind, seed, rounds):
    rng, is_ours = random.Random(seed), kind is KlammCluster
    with workload_on(kind, seed, nodes=3 if is_ours and seed % 2 == 0 else 1) as workload:

        def kill_node():
            if is_ours:
                time.sleep(rng.uniform(0, 0.2))  # the logs have just rolled, so the cleaner may be at work
                workload.cluster.restart(rng.choice(workload.cluster.nodes))
                workload.cluster.await_in_sync(TIMEOUT)

        for _ in range(rounds):
            workload.run_round(kill_node)
        return workload.finish_cleaning()


def run_seed(seed, rounds):
    """Returns whether the run passed."""
    try:
        ours, theirs = stress.run_all(lambda kind: final_tables(kind, seed, rounds), [KlammCluster, KafkaNodes], 2)
        assert ours == theirs, "the two brokers' tables differ"
    except Exception as error:
        print(f"seed {seed}: FAILED: {type(error).__name__}: {error}", flush=True)
        return False
    print(f"seed {seed}: both brokers keep the same {sum(map(len, ours.values()))} values", flush=True)
    return True


def main():
    options = stress.argument_parser(
        "system.broker.compaction", __doc__, runs=10, jobs=1, kafka=False, rounds=5
    ).parse_args()
    peers.java_peers()  # before several runs would build them at once
    return stress.run_seeds("system.broker.compaction", options, lambda seed: run_seed(seed, options.rounds))


if __name__ == "__main__":
    sys.exit(main())
