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

from klammtest.broker import KlammBroker, KlammCluster, overrides
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import reserve_ports, run, wait_until
from klammtest.web import read_url
from klammtest.wire import ProtocolError, check

import cases
import link
import machine

QUICK_DELETION = "log.segment.delete.delay.ms=100\nlog.initial.task.delay.ms=100"
SYSTEM_BUFFERS = "socket.send.buffer.bytes=-1\nsocket.receive.buffer.bytes=-1"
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
        cases.ONE_BROKER: functools.partial(CountingCluster, 1),
        cases.THREE_BROKERS: functools.partial(CountingCluster, 3),
        cases.KAFKA: functools.partial(SmallKafkaCluster, 1, QUICK_DELETION),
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
        deadline = time.monotonic() + 15
        for node in self.broker.nodes:
            while any(self.broker.data(node).glob(f"{self.name}-*")) and time.monotonic() < deadline:
                time.sleep(0.02)
