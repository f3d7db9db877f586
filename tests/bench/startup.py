"""The broker's cases: its start, its memory at rest, and the cost of a write beside idle partitions."""

import contextlib
import statistics
import time

from klammtest.broker import KlammCluster
from klammtest.run import wait_until
from klammtest.wire import ProtocolError, Wire, check, one_record_batch

import cases
import machine
from brokers import create_broker, data_folder

RETRY_EVERY, GIVE_UP = 0.0002, 60
MAX_TAKEN = 512 * 2**20  # maximum memory that a starting JVM uses
STARTS = 5  # in one sample of klamm-broker, because a single slow sync would double a figure
TOPIC = "first"
IDLE_TOPICS, IDLE_PARTITIONS = 400, 4


def connect(broker):
    """Retries until the broker responds."""
    deadline = time.monotonic() + GIVE_UP
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError, ProtocolError):
            wire = Wire(broker.bootstrap)
            try:
                wire.api_versions()
                return wire
            except (OSError, ProtocolError):
                wire.socket.close()
        time.sleep(RETRY_EVERY)
    raise TimeoutError(f"{broker.name} does not respond after {GIVE_UP} s")


def prepare(cluster):
    """Formats the folders if the nodes do not, so that a start is timed without that."""
    if not cluster.formats_itself:
        cluster.format()


def ready_ms(cluster):
    """Starts a new cluster. Returns the milliseconds until all nodes serve clients."""
    prepare(cluster)
    begin = time.monotonic()
    cluster.start()
    return machine.ms_since(begin)


@contextlib.contextmanager
def first_response(broker, before_launch=lambda: None):
    """Starts a new broker. Yields a connection, and the milliseconds until its first response."""
    prepare(broker)
    before_launch()
    begin = time.monotonic()
    broker.launch()
    with connect(broker) as wire:
        yield wire, machine.ms_since(begin)


def first_acknowledged(wire):
    """Appends a record, creating the topic if necessary."""
    deadline = time.monotonic() + GIVE_UP
    while time.monotonic() < deadline:
        if wire.has_leaders(TOPIC) and wire.produce_one(TOPIC):
            return
        time.sleep(RETRY_EVERY)
    raise TimeoutError(f"no record acknowledged after {GIVE_UP} s")


def idle_memory(broker, seconds):
    """Returns the resident memory (MB) after an idle period."""
    time.sleep(seconds)
    return machine.memory(broker.processes[1].pid, "VmRSS")


def start_once(name, bin_folder, before_launch, seconds):
    """Starts a broker on an empty folder. The folder is on a real disk, because a start includes syncing."""
    with create_broker(name, bin_folder, data_folder(machine.REAL_DISK)) as broker:
        with first_response(broker, before_launch) as (wire, milliseconds):
            first_acknowledged(wire)
        return milliseconds, idle_memory(broker, seconds)


def start(name, bin_folder, warm, seconds):
    first, megabytes = start_once(name, bin_folder, lambda: warm.begin(ahead=MAX_TAKEN), seconds)
    more = [start_once(name, bin_folder, warm.begin, 0)[0] for _ in range(STARTS - 1) if name != cases.KAFKA]
    return {"start_ms": statistics.median([first, *more]), "memory_mb": megabytes}


def cpu_of_a_write(cluster, writes):
    """Returns the microseconds of CPU that all nodes together spend on one write with acks=all."""
    _, leader, _, _ = cluster.topics()[TOPIC][0]
    with cluster.connect(leader) as wire:
        wire.await_served(TOPIC, 1)
        for _ in ("warm-up", "measurement"):
            before = machine.cluster_cpu(cluster)
            for _ in range(writes):
                check(wire.produce(TOPIC, one_record_batch(), acks=-1), "Produce")
        return (machine.cluster_cpu(cluster) - before) / writes * 1e6


def create_replicated(cluster, topics, partitions):
    with cluster.connect() as wire:
        for topic in topics:
            check(wire.create(topic, partitions, replicas=3), f"CreateTopics {topic}")
    wait_until(lambda: all(topics[-1] in cluster.topics(node) for node in cluster.nodes), "all nodes know the topics")
    cluster.await_in_sync()


def idle_partitions(bin_folder, seconds):
    machine.use_huge_pages(False)
    with KlammCluster(3, home=data_folder(), start_new_session=True) as cluster:
        cluster.program = bin_folder / "klamm-broker"
        cluster.start()
        writes = int(1000 * seconds)
        create_replicated(cluster, [TOPIC], 1)
        alone = cpu_of_a_write(cluster, writes)
        create_replicated(cluster, [f"idle-{number}" for number in range(IDLE_TOPICS)], IDLE_PARTITIONS)
        time.sleep(2 * seconds)  # lets the followers begin to fetch the new partitions
        return {"alone_us": alone, "beside_us": cpu_of_a_write(cluster, writes)}
