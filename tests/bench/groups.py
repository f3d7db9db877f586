#!/usr/bin/env python3
"""Measures consumer groups: Klamm's client on klamm-broker, and Java's on Apache Kafka.

Writes the table of docs/bench/groups.md, which describes the method. Takes about three minutes.
"""
import collections
import contextlib
import resource
import subprocess
import sys
import threading
import time

from klammtest.broker import KlammCluster
from klammtest.kafka import SmallKafkaCluster
from klammtest.messages import parse_response, request_body
from klammtest.run import BIN, wait_until
from klammtest.verifiable import ASSIGNOR_CLASSES, now_ms
from klammtest.wire import check, one_record_batch

import clients
import machine
from brokers import data_folder
from goals import verdict
from program import Page, Parser, progress
from report import number, table

HEARTBEAT_MS = 500
PRODUCE_INTERVAL = 0.02  # seconds
TIMEOUT = 120  # seconds
QUICK_HEARTBEATS = f"""group.consumer.heartbeat.interval.ms={HEARTBEAT_MS}
group.consumer.min.heartbeat.interval.ms={HEARTBEAT_MS}
"""
# The members of the memory row do not send heartbeats on time.
PATIENT = """group.consumer.session.timeout.ms=600000
group.consumer.max.session.timeout.ms=600000
"""
KIP_848 = "KIP-848"


class Members:
    """A process that runs each member on a thread.

    It reads the commands `start NAME GROUP` and `stop NAME`. It prints `MILLISECONDS NAME EVENT PARTITION...`, with the
    events joining, assigned, revoked, read and closed.

    Threading: a reader thread updates the fields under `lock`.
    """

    def __init__(self, cluster, topic, protocol):
        settings = {"group.protocol": "consumer"}
        if protocol != KIP_848:
            assignor = f"org.apache.kafka.clients.consumer.{ASSIGNOR_CLASSES[protocol]}"
            settings = {"partition.assignment.strategy": assignor, "heartbeat.interval.ms": HEARTBEAT_MS}
        is_ours = isinstance(cluster, KlammCluster)
        command = [BIN / "bench-klamm"] if is_ours else clients.java_program("GroupClient")
        command += ["groups", *clients.words({"bootstrap": cluster.bootstrap, "topic": topic}, settings)]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self.lock = threading.Lock()
        self.held = {}  # running member -> {partition: when it last delivered a record, or None}
        self.times = collections.defaultdict(dict)  # event -> member -> when it last happened
        self.longest_pause = 0
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.process:
            self.process.kill()
            self.reader.join()

    def read(self):
        for words in map(str.split, self.process.stdout):
            if len(words) >= 3 and words[0].isdigit():  # Java logs here too
                with self.lock:
                    self.note(int(words[0]), words[1], words[2], words[3:])

    def note(self, now, name, event, partitions):
        if partitions or event == "joining":
            self.times[event][name] = now
        held = self.held[name]
        for partition in partitions:
            if event == "revoked":
                del held[partition]
            elif event == "assigned":
                held[partition] = None
            else:
                self.longest_pause = max(self.longest_pause, now - (held[partition] or now))
                held[partition] = now
        if event == "closed":
            del self.held[name]

    def wait(self, condition, what):
        def holds():
            if self.process.poll() is not None or not self.reader.is_alive():
                sys.exit(f"bench: the members failed before {what}")
            with self.lock:
                return condition()

        wait_until(holds, what, TIMEOUT, lambda: {name: len(held) for name, held in self.held.copy().items()})

    def start(self, group, names):
        for name in names:
            with self.lock:
                self.held[str(name)] = {}
            print("start", name, group, file=self.process.stdin)

    def stop(self, name):
        print("stop", name, file=self.process.stdin)
        self.wait(lambda: str(name) not in self.held, f"member {name} closes")

    def settle(self, partitions):
        """Waits until the members share the partitions evenly. Returns the milliseconds since the last one joined."""

        def is_settled():
            sizes = [len(held) for held in self.held.values()]
            return sum(sizes) == partitions and min(sizes) >= max(1, max(sizes) - 1)

        self.wait(is_settled, "the group settles")
        return max(self.times["assigned"].values()) - max(self.times["joining"].values())

    def await_records(self):
        """Waits until every partition has delivered a record, which ends every pause."""
        begin = now_ms()
        self.wait(
            lambda: all((last or 0) > begin for held in self.held.values() for last in held.values()),
            "every partition delivers",
        )


def create_topic(cluster, topic, partitions):
    with cluster.connect(seconds=TIMEOUT) as wire:
        wire.create_topics([topic], partitions)


def settling(cluster, count):
    create_topic(cluster, "wide", 10 * count)
    for protocol, goal in (("range", 2), ("cooperative-sticky", 3), (KIP_848, 2)):
        with Members(cluster, "wide", protocol) as members:
            row = f"{protocol}: {count} members settle"
            members.start(f"wide-{protocol}", range(count - 1))
            members.settle(10 * count)
            samples = []
            for name in range(count - 1, count + 2):
                if name >= count:
                    members.stop(name - 1)
                    members.settle(10 * count)
                members.start(f"wide-{protocol}", [name])
                samples.append(members.settle(10 * count))
            yield f"{row} after the last join (heartbeat intervals)", goal, max(samples) / HEARTBEAT_MS


@contextlib.contextmanager
def producing(cluster, topic, partitions):
    batch, over = one_record_batch(), threading.Event()
    data = [dict(name=topic, partitionData=[dict(index=index, records=batch) for index in range(partitions)])]
    request = request_body("Produce", 7, dict(acks=1, timeoutMs=10_000, topicData=data))

    def produce():
        with cluster.connect() as wire:
            while not over.wait(PRODUCE_INTERVAL):
                wire.request(0, 7, request)

    thread = threading.Thread(target=produce)
    thread.start()
    try:
        yield
    finally:
        over.set()
        thread.join()


def rolling_restart(cluster, count):
    partitions = 5 * count
    create_topic(cluster, "busy", partitions)
    for protocol in ("cooperative-sticky", KIP_848):
        with Members(cluster, "busy", protocol) as members, producing(cluster, "busy", partitions):
            members.start(f"busy-{protocol}", range(count))
            members.settle(partitions)
            members.await_records()
            time.sleep(2)  # for Java's compiler
            members.longest_pause = 0
            for name in range(count):
                members.stop(name)
                members.start(f"busy-{protocol}", [count + name])
                members.settle(partitions)
            members.await_records()
            row = f"{protocol}: longest pause of a partition that stays, while {count} members restart (ms)"
            yield row, None, members.longest_pause


def second_member(cluster, groups):
    """The second members start at different points of the first members' heartbeat interval."""
    create_topic(cluster, "pair", 2)
    with Members(cluster, "pair", KIP_848) as members:
        for group in range(groups):
            members.start(f"pair{group}", [f"first{group}"])
        members.settle(2 * groups)
        seconds = [f"second{group}" for group in range(groups)]
        for group, name in enumerate(seconds):
            members.start(f"pair{group}", [name])
            time.sleep(HEARTBEAT_MS / 1000 / groups)
        members.settle(2 * groups)
        longest = max(members.times["assigned"][name] - members.times["joining"][name] for name in seconds)
        yield f"{KIP_848}: a second member has its partition, with default heartbeats (s)", 1.5, longest / 1000


def join_with_heartbeats(wires, groups, topic):
    """Sends ConsumerGroupHeartbeat requests until every member owns 10 partitions."""
    subscription = dict(rebalanceTimeoutMs=TIMEOUT * 1000, subscribedTopicNames=[topic])
    members = [dict(groupId=group, memberId=f"{index:022}", topicPartitions=[]) for index, group in enumerate(groups)]

    def is_settled():
        for wire, member in zip(wires, members):
            wire.send_request("ConsumerGroupHeartbeat", 1, **member, **subscription)
        for wire, member in zip(wires, members):
            response = parse_response("ConsumerGroupHeartbeat", 1, wire.receive())
            check(response["errorCode"], "ConsumerGroupHeartbeat")
            member.update(response["assignment"] or {}, memberEpoch=response["memberEpoch"])
        return all([len(owned["partitions"]) for owned in member["topicPartitions"]] == [10] for member in members)

    wait_until(is_settled, "the members have their partitions", TIMEOUT)


def await_coordinator(cluster, groups):
    with cluster.connect() as wire:
        wait_until(
            lambda: wire.call("FindCoordinator", 0, key="any")["errorCode"] == 0, "the coordinator exists", TIMEOUT
        )
        for group in groups:
            wait_until(lambda: wire.call("OffsetFetch", 2, groupId=group)["errorCode"] == 0, "the group loads", TIMEOUT)


def memory(cluster, groups, size):
    create_topic(cluster, "wide", 10 * size)
    names = [f"group{group}" for group in range(groups) for _ in range(size)]
    await_coordinator(cluster, set(names))
    pid = cluster.processes[1].pid
    before = machine.memory(pid, "VmRSS")
    with contextlib.ExitStack() as stack:
        wires = []
        for _ in names:
            wires.append(stack.enter_context(cluster.connect(seconds=TIMEOUT)))
            wires[-1].api_versions()  # as a client does; it also keeps the listen queue from overflowing
        join_with_heartbeats(wires, names, "wide")
        growth = machine.memory(pid, "VmRSS") - before
    yield f"{KIP_848}: the broker's memory for {len(names):,} members (MB)", 100, growth


def measure(kind, quick):
    """Yields (row, goal, figure)."""
    wide, busy, groups = (5, 3, 2) if quick else (100, 20, 100)

    def broker(settings):
        return kind(1, f"{settings}offsets.topic.replication.factor=1\n", home=data_folder())

    with broker(QUICK_HEARTBEATS) as cluster:
        cluster.start()
        await_coordinator(cluster, [])
        yield from settling(cluster, wide)
        yield from rolling_restart(cluster, busy)
    with broker(PATIENT) as cluster:
        cluster.start()
        yield from memory(cluster, groups, wide)
        yield from second_member(cluster, 10)


def main():
    options = Parser("groups", __doc__, "--quick", "--busy-ok", example="--quick").start()
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    page, figures = Page("groups.md", options), collections.defaultdict(list)
    for kind in (KlammCluster, SmallKafkaCluster):
        for row, goal, figure in measure(kind, options.quick):
            progress(f"{kind.name}: {row}: {number(figure)}")
            figures[row, goal].append(figure)
    rows = [
        [row, number(ours), number(theirs), f"at most {goal}: {verdict(ours <= goal)}" if goal else ""]
        for (row, goal), (ours, theirs) in figures.items()
    ]
    page.publish(table(["one node", "Klamm", "Java and Apache Kafka", "goal"], rows))


if __name__ == "__main__":
    main()
