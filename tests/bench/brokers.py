"""The brokers under test. Each has a temporary data directory."""

import concurrent.futures
import contextlib
import functools
import itertools
import pathlib
import re
import shutil
import tempfile
import threading
import time
from typing import Self

from klammtest.broker import KlammBroker, KlammCluster, overrides
from klammtest.cluster import Cluster
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import properties_text, reserve_ports, run, wait_until
from klammtest.web import read_url
from klammtest.wire import ProtocolError, check

import cases
import link
import machine

QUICK_DELETION = "log.segment.delete.delay.ms=100\nlog.initial.task.delay.ms=100"
SYSTEM_BUFFERS = "socket.send.buffer.bytes=-1\nsocket.receive.buffer.bytes=-1"
PROTOCOLS = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL"
NO_REBALANCE_DELAY = {"group.initial.rebalance.delay.ms": 0}


class VerificationError(Exception):
    """A client failed, or its count differs from the broker's."""


def data_folder(disk=None):
    return pathlib.Path(tempfile.mkdtemp(prefix="klamm-bench-", dir=disk or machine.data_disk()))


@contextlib.contextmanager
def one_broker(settings=None):
    """Yields a running klamm-broker."""
    with KlammBroker(*overrides(settings or {}), home=data_folder()) as broker:
        yield broker.start()


class TlsBroker(KlammBroker):
    """Has a TLS listener for the clients under test, and a plain one for the harness."""

    def listener_options(self):
        run(self.program.with_name("klamm-test-certificates"), self.home)
        self.tls_bootstrap, self.authority = f"127.0.0.1:{reserve_ports(1)[0]}", self.home / "ca.pem"
        return overrides(
            {
                "listeners": f"PLAINTEXT://{self.bootstrap},SSL://{self.tls_bootstrap}",
                "ssl.keystore.type": "PEM",
                "ssl.keystore.location": self.home / "server.pem",
            }
        )


class TlsCluster(KlammCluster):
    """Likewise, with several nodes."""

    def __init__(self, nodes: int, **options: object) -> None:
        super().__init__(nodes, **options)
        ports = reserve_ports(nodes)
        self.reserved += ports
        self.tls_bootstrap, self.authority = ",".join(f"127.0.0.1:{port}" for port in ports), self.home / "ca.pem"
        for node, address in zip(self.nodes, self.tls_bootstrap.split(",")):
            listeners = f"PLAINTEXT://{self.address(node)},SSL://{address},CONTROLLER://{self.controller_address(node)}"
            settings = {"listeners": listeners, "listener.security.protocol.map": PROTOCOLS}
            settings |= {"ssl.keystore.type": "PEM", "ssl.keystore.location": self.home / "server.pem"}
            self.configure(node, properties_text(settings))

    def start(self, *nodes: int) -> Self:
        run(self.program.with_name("klamm-test-certificates"), self.home)
        return super().start(*nodes)


class SteadyKafka(SmallKafkaCluster):
    """Its heap neither grows nor shrinks, so no sample pays for the first touch of the heap's pages."""

    jvm = {"heap": "1g", "log": "broker"}

    def command(self, node: int) -> list[str]:
        program, *words = super().command(node)
        return [program, "-Xms1g", "-XX:+AlwaysPreTouch", "-XX:-UseDynamicNumberOfCompilerThreads", *words]


class AtFarEnd:
    """Makes a kind of cluster run at the far end of a Link."""

    def __init__(self, long_link, *args, **options):
        self.link = long_link
        super().__init__(*args, **options)

    def host(self, node):
        return link.FAR

    def command(self, node):
        return [*self.link.at_far_end, *super().command(node)]


class FarBroker(AtFarEnd, KlammCluster):
    pass


class FarKafka(AtFarEnd, SmallKafkaCluster):
    pass


def metrics_url(process):
    """Reads the line that follows a node's "ready"."""
    return process.stdout.readline().split()[1].decode()


class CountingCluster(KlammCluster):
    """Counts the requests that its nodes have completed."""

    def __init__(self, nodes, **options):
        super().__init__(nodes, **options)
        self.urls = {}

    def command(self, node):
        return [*super().command(node), "--metrics-port", "0"]

    def await_ready(self, node):
        super().await_ready(node)
        self.urls[node] = metrics_url(self.processes[node])

    def produce_requests(self):
        pages = "".join(map(read_url, self.urls.values()))
        return sum(map(float, re.findall(r'(?m)^klamm_broker_requests_total{.*api="Produce".*} (\S+)$', pages)))


class ScrapedBroker(KlammBroker):
    """Serves metrics, and is scraped every second. A failed scrape fails close()."""

    def __init__(self, **options):
        super().__init__("--metrics-port", "0", **options)
        self.ending, self.scrapes = threading.Event(), None

    def await_ready(self, node):
        super().await_ready(node)
        url = metrics_url(self.processes[node])
        self.scrapes = concurrent.futures.ThreadPoolExecutor(1).submit(self.scrape, url)

    def scrape(self, url):
        while not self.ending.wait(1):
            read_url(url)

    def close(self):
        self.ending.set()
        try:
            if self.scrapes:
                self.scrapes.result()
        finally:
            super().close()


def create_broker(name, bin_folder, home, long_link=None):
    """Returns a broker that will run in its own session, so that this program can still delete topics after Ctrl-C."""
    kind = {
        cases.BROKER: KlammBroker,
        cases.WITH_TLS: TlsBroker,
        cases.THREE_WITH_TLS: functools.partial(TlsCluster, 3),
        cases.ONE_BROKER: functools.partial(CountingCluster, 1),
        cases.THREE_BROKERS: functools.partial(CountingCluster, 3),
        cases.KAFKA: functools.partial(SmallKafkaCluster, 1, QUICK_DELETION),
        cases.STEADY_KAFKA: functools.partial(SteadyKafka, 1, QUICK_DELETION),
        cases.FAR_BROKER: functools.partial(FarBroker, long_link),
        cases.FAR_KAFKA: functools.partial(FarKafka, long_link, 1, QUICK_DELETION),
        cases.FAR_TUNED_KAFKA: functools.partial(FarKafka, long_link, 1, f"{QUICK_DELETION}\n{SYSTEM_BUFFERS}"),
    }[name]
    broker = kind(home=home, start_new_session=True)
    broker.program = bin_folder / "klamm-broker"
    return broker


class Brokers:
    """Starts each kind of broker and the long link on first use, and stops all of them at the end."""

    def __init__(self, bin_folder):
        self.bin, self.folder, self.running, self.stack = bin_folder, data_folder(), {}, contextlib.ExitStack()

    @functools.cached_property
    def link(self):
        return self.stack.enter_context(contextlib.closing(link.Link()))

    def get(self, name):
        if name not in self.running:
            long_link = self.link if name in cases.LINK_BROKERS else None
            self.running[name] = create_broker(name, self.bin, self.folder / re.sub(r"\W+", "-", name), long_link)
            self.running[name].start()
        return self.running[name]

    def release(self, name):
        """Stops the broker and discards its topics. The next caller gets a new broker."""
        broker = self.running.pop(name, None)
        if broker is not None:
            broker.close()

    def close(self):
        """Stops every broker, even if stopping another one fails."""
        with self.stack as stack:
            stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
            for name in self.running:
                stack.callback(self.release, name)


def end_offsets(cluster, topic, partitions):
    """Returns the high watermarks of the partitions that their leaders serve."""
    offsets = []
    for node in cluster.nodes:
        with cluster.connect(node, 120) as wire:
            offsets += [offset for error, offset in wire.list_offsets(topic, partitions) if not error]
    return offsets


def await_served(cluster, topic, partitions):
    def is_served():
        return len(end_offsets(cluster, topic, partitions)) == partitions

    wait_until(is_served, f"all partitions of {topic} are served", 120, cluster.log_tails)


class Topic:
    """A new topic for one measurement. On exit, deletes the topic and waits until its files are gone.

    A cleanup error does not hide the original error.
    """

    names = (f"bench{number}" for number in itertools.count())

    def __init__(self, broker, partitions, replicas=1):
        self.broker, self.name, self.partitions, self.replicas = broker, next(self.names), partitions, replicas

    def __enter__(self):
        with self.broker.connect() as wire:
            error = wire.create(self.name, self.partitions, [("file.delete.delay.ms", "100")], 30_000, self.replicas)
            check(error, f"CreateTopics {self.name}")
        await_served(self.broker, self.name, self.partitions)
        return self

    def records(self):
        offsets = end_offsets(self.broker, self.name, self.partitions)
        if len(offsets) != self.partitions:
            raise ProtocolError(f"only {len(offsets)} of the {self.partitions} partitions of {self.name} are served")
        return sum(offsets)

    def stored_bytes(self) -> int:
        folders = (self.broker.data(node) for node in self.broker.nodes)
        return sum(path.stat().st_size for folder in folders for path in folder.glob(f"{self.name}-*/*.log"))

    def expect(self, sent, details=""):
        if (stored := self.records()) != sent:
            raise VerificationError(f"{sent} records sent, but {stored} in the topic{details}")

    def __exit__(self, kind, *_):
        if self.broker.closed:
            return
        try:
            self.delete()
        except (OSError, ProtocolError):
            if kind is None:
                raise

    def delete(self):
        with self.broker.connect() as wire:
            check(wire.delete(self.name, 30_000), f"DeleteTopics {self.name}")
        self.await_deleted()

    def await_deleted(self) -> None:
        deadline = time.monotonic() + 15
        for node in self.broker.nodes:
            while any(self.broker.data(node).glob(f"{self.name}-*")) and time.monotonic() < deadline:
                time.sleep(0.02)


class ManyTopics(Topic):
    """The topics NAME-0 to NAME-`last` on a single node. Each has one partition."""

    def __init__(self, broker: Cluster, last: int) -> None:
        super().__init__(broker, 1)
        self.members = [f"{self.name}-{number}" for number in range(last + 1)]

    def call(self, api: str, version: int, **values: object) -> dict:
        with self.broker.connect(seconds=120) as wire:
            return wire.call(api, version, **values)

    def end_offsets(self) -> list[int]:
        wanted = [dict(name=name, partitions=[dict(partitionIndex=0, timestamp=-1)]) for name in self.members]
        topics = self.call("ListOffsets", 1, replicaId=-1, topics=wanted)["topics"]
        return [
            partition["offset"] for topic in topics for partition in topic["partitions"] if not partition["errorCode"]
        ]

    def __enter__(self) -> Self:
        shape = dict(numPartitions=1, replicationFactor=1, configs=[dict(name="file.delete.delay.ms", value="100")])
        topics = [shape | {"name": name} for name in self.members]
        for result in self.call("CreateTopics", 2, topics=topics, timeoutMs=60_000)["topics"]:
            check(result["errorCode"], f"CreateTopics {result['name']}")
        wait_until(lambda: len(self.end_offsets()) == len(topics), "all topics are served", 120, self.broker.log_tails)
        return self

    def records(self) -> int:
        return sum(self.end_offsets())

    def delete(self) -> None:
        for result in self.call("DeleteTopics", 1, topicNames=self.members, timeoutMs=60_000)["responses"]:
            check(result["errorCode"], f"DeleteTopics {result['name']}")
        self.await_deleted()
