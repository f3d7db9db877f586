"""Profiles the heap of three nodes while topics, groups, transactions, clients and addresses come and go.

Every name is used only once, and everything expires within about a minute. A call stack leaks if the least memory that
it holds in the last fifth of the run is well above the most that it held in the second fifth, and it got there in more
than one step. Needs heaptrack.
"""

import argparse
import collections
import contextlib
import glob
import subprocess
import sys
import time

from klammtest.broker import KlammCluster
from klammtest.messages import embedded
from klammtest.wire import Wire, check, one_record_batch

SETTINGS = """
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
offsets.retention.minutes=1
offsets.retention.check.interval.ms=5000
transactional.id.expiration.ms=15000
transaction.remove.expired.transaction.cleanup.interval.ms=5000
transaction.abort.timed.out.transaction.cleanup.interval.ms=2000
producer.id.expiration.ms=15000
producer.id.expiration.check.interval.ms=5000
group.initial.rebalance.delay.ms=0
group.consumer.min.session.timeout.ms=6000
group.consumer.session.timeout.ms=6000
group.share.min.session.timeout.ms=6000
group.share.session.timeout.ms=6000
share.coordinator.state.topic.num.partitions=3
max.incremental.fetch.session.cache.slots=20
max.connections.per.ip=100
log.roll.ms=15000
log.retention.ms=15000
log.retention.check.interval.ms=5000
log.segment.delete.delay.ms=1000
log.cleaner.backoff.ms=5000
log.cleaner.delete.retention.ms=15000
log.cleaner.min.cleanable.ratio=0.01
metadata.log.max.snapshot.interval.ms=15000
metadata.log.segment.ms=15000
metadata.max.retention.ms=15000
"""
LASTING = "lasting"  # a topic and three groups that outlive their producers and members
RETRIABLE = {
    3,
    5,
    6,
    14,
    15,
    16,
    51,
    100,
}  # a node does not know the topic, the coordinator or the transaction's end yet
GROUP, TRANSACTION = 0, 1
ROUND_SECONDS, SAMPLE_MS = 1, 5000
LEAK_BYTES_PER_ROUND = 2


def heaptrack_file(name):
    return next(iter(glob.glob(f"/usr/lib*/heaptrack/**/{name}", recursive=True)), None) or sys.exit(
        "install heaptrack"
    )


class ProfiledCluster(KlammCluster):
    def profile(self, node):
        return self.home / f"node{node}.heaptrack"

    def command(self, node):
        preload = heaptrack_file("libheaptrack_preload.so")
        return ["env", f"LD_PRELOAD={preload}", f"DUMP_HEAPTRACK_OUTPUT={self.profile(node)}", *super().command(node)]


def errors_in(value):
    if isinstance(value, dict):
        own = {code for name, code in value.items() if name.lower().endswith("errorcode")}
        return own | errors_in(list(value.values()))
    return set().union(*map(errors_in, value)) if isinstance(value, list) else set()


class Round(contextlib.ExitStack):
    """One new client. Every third one disappears without ending what it began."""

    def __init__(self, cluster, number):
        super().__init__()
        self.number, self.name, self.is_tidy, self.nodes = number, f"a-name-used-only-once-{number:06}", number % 3, {}
        for node in cluster.nodes:
            with Wire(cluster.address(node), source=f"127.1.{number // 250 % 250}.{number % 250 + 1}") as passing:
                passing.api_versions()
            source = f"127.2.0.{number % 10 + 1}"  # the log's limiter would take long to fill its 1,000 addresses
            self.nodes[node] = self.enter_context(Wire(cluster.address(node), source=source))
            self.nodes[node].client_id = self.name
        self.anyone = self.nodes[1 + number // 3 % 3]

    def call(self, node, api, version, /, **values):
        deadline = time.monotonic() + 30
        while errors := errors_in(response := node.call(api, version, **values)) - {0}:
            if errors - RETRIABLE or time.monotonic() > deadline:
                check(errors, api)
            time.sleep(0.05)
        return response

    def leader(self, topic):
        response = self.call(self.anyone, "Metadata", 9, topics=[dict(name=topic)], allowAutoTopicCreation=False)
        return self.nodes[response["topics"][0]["partitions"][0]["leaderId"]]

    def coordinator(self, kind, key):
        return self.nodes[self.call(self.anyone, "FindCoordinator", 3, key=key, keyType=kind)["nodeId"]]

    def offsets(self):
        return [dict(name=name, partitions=[dict(committedOffset=1)]) for name in (self.name, LASTING)]

    def create_topic(self, name):
        topic = dict(name=name, numPartitions=1, replicationFactor=3, configs=[dict(name="segment.ms", value="15000")])
        self.call(self.anyone, "CreateTopics", 5, topics=[topic], timeoutMs=30_000)

    def classic_group(self, group):
        node = self.coordinator(GROUP, group)
        subscription = embedded("consumer_protocol_subscription", 0, topics=[self.name])
        protocols = [dict(name="range", metadata=subscription)]
        join = dict(groupId=group, sessionTimeoutMs=6000, protocolType="consumer", protocols=protocols)
        node.call("JoinGroup", 5, **join | dict(groupId=f"never-joined-{self.name}"))
        joined = self.call(node, "JoinGroup", 3, rebalanceTimeoutMs=5000, **join)
        member, generation = dict(groupId=group, memberId=joined["memberId"]), joined["generationId"]
        self.call(node, "SyncGroup", 3, generationId=generation, **member)
        self.call(node, "OffsetCommit", 8, generationIdOrMemberEpoch=generation, topics=self.offsets(), **member)
        if self.is_tidy or group.endswith(LASTING):  # the next member would wait for this one
            self.call(node, "LeaveGroup", 1, **member)

    def consumer_group(self, group):
        node, member = self.coordinator(GROUP, group), dict(groupId=group, memberId=self.name)
        subscription = dict(subscribedTopicNames=[self.name], subscribedTopicRegex=f"{self.name}|{LASTING}")
        join = dict(instanceId=self.name if self.number % 2 else None, rebalanceTimeoutMs=1000, topicPartitions=[])
        epoch = self.call(node, "ConsumerGroupHeartbeat", 1, **member, **subscription, **join)["memberEpoch"]
        self.call(node, "OffsetCommit", 9, generationIdOrMemberEpoch=epoch, topics=self.offsets(), **member)
        if self.is_tidy:
            self.call(node, "ConsumerGroupHeartbeat", 1, memberEpoch=-1, **member)

    def share_group(self):
        """Leaves its session open. The group is always the same one, because share groups never expire."""
        member = dict(groupId=f"share-{LASTING}", memberId=self.name)
        node = self.coordinator(GROUP, member["groupId"])
        self.call(node, "ShareGroupHeartbeat", 1, subscribedTopicNames=[self.name, LASTING], **member)
        for topic in self.call(self.anyone, "Metadata", 12, topics=[dict(name=self.name), dict(name=LASTING)])[
            "topics"
        ]:
            topics = [dict(topicId=topic["topicId"], partitions=[{}])]
            self.leader(topic["name"]).call("ShareFetch", 2, maxRecords=10, topics=topics, **member)
        if self.is_tidy:
            self.call(node, "ShareGroupHeartbeat", 1, memberEpoch=-1, **member)

    def transaction(self):
        node, group = self.coordinator(TRANSACTION, self.name), f"transactional-{self.name}"
        given = self.call(node, "InitProducerId", 4, transactionalId=self.name, transactionTimeoutMs=8000)
        identity = given["producerId"], given["producerEpoch"]
        producer = dict(transactionalId=self.name, producerId=identity[0], producerEpoch=identity[1])
        for topic in (self.name, LASTING):
            data = [dict(name=topic, partitionData=[dict(records=one_record_batch(producer=identity))])]
            values = dict(transactionalId=self.name, acks=-1, timeoutMs=30_000, topicData=data)
            self.call(self.leader(topic), "Produce", 12, **values)
        offsets = dict(groupId=group, topics=self.offsets())
        self.call(self.coordinator(GROUP, group), "TxnOffsetCommit", 5, **producer, **offsets)
        if self.is_tidy:
            self.call(node, "EndTxn", 5, committed=self.number % 2, **producer)

    def run(self):
        if self.number == 0:
            self.create_topic(LASTING)
            for key in ("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"):
                check(self.anyone.set_quota("client-id", None, key, 1e6), "AlterClientQuotas")
            check(self.anyone.set_quota("ip", None, "connection_creation_rate", 1000), "AlterClientQuotas")
        self.create_topic(self.name)
        for suffix in (self.name, LASTING):
            self.classic_group(f"classic-{suffix}")
            self.consumer_group(f"consumer-{suffix}")
        self.transaction()
        self.share_group()
        topics = [dict(topic=self.name, partitions=[dict(partitionMaxBytes=1000)])]
        self.call(self.leader(self.name), "Fetch", 12, sessionEpoch=0, topics=topics)
        if self.number >= 3:
            old = self.name[:-6] + f"{self.number - 3:06}"
            self.call(self.anyone, "DeleteTopics", 5, topicNames=[old], timeoutMs=30_000)


class Profile:
    """The live bytes of each call stack, every SAMPLE_MS. Reads the lines of heaptrack_interpret."""

    def __init__(self, path):
        self.rows = {kind: [None] for kind in (b"s", b"i", b"t")} | {b"a": []}  # strings, addresses, stacks, sizes
        self.samples, live = [], collections.Counter()
        with open(path, "rb") as raw:
            output = dict(stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            with subprocess.Popen([heaptrack_file("heaptrack_interpret")], stdin=raw, **output) as interpreter:
                for line in interpreter.stdout:
                    if (kind := line[:1]) in b"+-":
                        live[line[2:]] += 1 if kind == b"+" else -1
                    elif kind in self.rows:
                        self.rows[kind].append(line[2:-1])
                    elif kind == b"c" and int(line[2:], 16) > SAMPLE_MS * len(self.samples):
                        live = +live  # drops the counts that are not positive
                        self.samples.append(self.by_stack(live))

    def numbers(self, kind, index):
        return [int(word, 16) for word in self.rows[kind][index].split()]

    def by_stack(self, live):
        total = collections.Counter()
        for index, count in live.items():
            size, stack = self.numbers(b"a", int(index, 16))
            total[stack] += size * count
        return total

    def callers(self, stack):
        while stack:
            address, stack = self.numbers(b"t", stack)
            for function in self.numbers(b"i", address)[2::3]:
                name = self.rows[b"s"][function].partition(b" ")[2].decode() if function else ""
                if name.startswith("klamm::"):
                    yield name.replace("(anonymous namespace)::", "").partition("(")[0][:100]

    def report(self, node, rounds):
        """Prints the growth, and returns whether a call stack leaks."""
        fifth = len(self.samples) // 5
        early, late = self.samples[fifth : 2 * fifth], self.samples[-fifth - 1 : -1]
        before, after = (min(sum(sample.values()) for sample in part) for part in (early, late))
        print(f"node {node}: the least live heap went from {before // 1000} to {after // 1000} KB")
        growth = {
            stack: min(sample[stack] for sample in late) - max(sample[stack] for sample in early) for stack in late[-1]
        }
        grown = [stack for stack, size in growth.items() if size > LEAK_BYTES_PER_ROUND * rounds]
        # A queue keeps the capacity of its largest burst. A list that leaks doubles at least twice in this time.
        leaks = {stack: growth[stack] for stack in grown if len({sample[stack] for sample in self.samples[fifth:]}) > 2}
        for stack in sorted(leaks, key=leaks.get, reverse=True):
            print(f"  {leaks[stack]} bytes more:", " < ".join(list(self.callers(stack))[:4]))
        return bool(leaks)


def main():
    parser = argparse.ArgumentParser("./dev stress system.chaos.churn", description=__doc__)
    parser.add_argument("--minutes", type=int, default=10, help="duration; a shorter run may report false leaks (10)")
    rounds = parser.parse_args().minutes * 60 // ROUND_SECONDS
    with ProfiledCluster(3, SETTINGS).start() as cluster:
        start = time.monotonic()
        for number in range(rounds):
            time.sleep(max(0, start + number * ROUND_SECONDS - time.monotonic()))
            with Round(cluster, number) as current_round:
                current_round.run()
        cluster.kill()
        print(f"{rounds} rounds in {time.monotonic() - start:.0f} s")
        leaking = [node for node in cluster.nodes if Profile(cluster.profile(node)).report(node, rounds)]
    sys.exit(f"churn: the heap grows on the nodes {leaking}" if leaking else print("churn: nothing grows"))


if __name__ == "__main__":
    main()
