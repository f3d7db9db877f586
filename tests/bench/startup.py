"""Broker cases: the time to the first response and the first acknowledged record, and idle resource use."""
import contextlib
import tempfile
import time

from klammtest.broker import KlammBroker
from klammtest.kafka import KafkaCluster
from klammtest.wire import ProtocolError, Wire

import machine
from brokers import broker_cpu, create_broker
from throughput import Wrong

RETRY_EVERY, GIVE_UP = 0.0002, 60
PARTITIONS, CONNECTIONS = 1000, 1000
MAX_TAKEN = 512 * 2**20  # maximum memory that a starting JVM uses
TOPIC = "first"


def first_response(broker):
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
    raise Wrong(f"{broker.name} does not respond after {GIVE_UP} s")


def first_acknowledged(wire):
    """Appends a record, creating the topic if necessary."""
    deadline = time.monotonic() + GIVE_UP
    while time.monotonic() < deadline:
        if wire.has_leaders(TOPIC) and wire.produce_one(TOPIC):
            return
        time.sleep(RETRY_EVERY)
    raise Wrong(f"no record acknowledged after {GIVE_UP} s")


def at_idle(broker, seconds):
    """Returns resident memory (MB) and CPU use (ms per second) after an idle period."""
    time.sleep(min(3.0, seconds))
    before = broker_cpu(broker)
    time.sleep(seconds)
    return {
        "idle_memory_mb": round(machine.memory(broker.processes[1].pid, "VmRSS"), 2),
        "idle_cpu_ms_per_s": round((broker_cpu(broker) - before) / seconds * 1000, 2),
    }


class TemporaryBroker(KlammBroker):
    """Has no --data option, so it creates its own directory."""

    def command(self, node):
        return [self.program, *self.listener_options()]


class Startup:
    """Each round starts a fresh broker. Threading: one thread."""

    def __init__(self, context, case):
        self.context, self.work, self.begun = context, case.work, set()

    def make(self, name):
        home = tempfile.mkdtemp(prefix="klamm-bench-start-")  # on a real disk, because startup includes syncing
        kind = TemporaryBroker if self.work.get("temporary") else KlammBroker
        return create_broker(name, self.context.brokers.program, home, kind)

    def round(self, client, name):
        if name not in self.begun:  # the first start also reads the program from disk
            self.begun.add(name)
            self.once(client, name)
        return self.once(client, name)

    def once(self, _client, name):
        with self.make(name) as broker:
            return self.with_connections(broker) if self.work.get("connections") else self.start_and_idle(broker)

    def prepare(self, broker):
        """Sets up the state to start from: a formatted directory, or many partitions after a clean stop."""
        if isinstance(broker, KafkaCluster):
            broker.format()
        if self.work.get("partitions_there"):
            broker.launch()
            with first_response(broker) as wire:
                wire.create_topics([TOPIC], PARTITIONS)
                wire.produce_one(TOPIC)
            broker.stop()

    def start_and_idle(self, broker):
        self.prepare(broker)
        self.context.memory.begin(ahead=MAX_TAKEN if isinstance(broker, KafkaCluster) else 0)
        begin = time.perf_counter()
        broker.launch()
        with first_response(broker) as wire:
            responded = time.perf_counter()
            first_acknowledged(wire)
            acknowledged = time.perf_counter()
        sample = {
            "first_answer_ms": round((responded - begin) * 1000, 2),
            "first_ack_ms": round((acknowledged - begin) * 1000, 2),
            **at_idle(broker, self.context.seconds),
        }
        stopping = time.perf_counter()
        broker.stop()
        return {**sample, "stop_ms": round((time.perf_counter() - stopping) * 1000, 1), "verified": True}

    def with_connections(self, broker):
        self.prepare(broker)
        broker.launch()
        first_response(broker).socket.close()
        alone = at_idle(broker, 1.0)
        with contextlib.ExitStack() as stack:
            for _ in range(CONNECTIONS):
                stack.enter_context(Wire(broker.bootstrap)).api_versions()
            idle = at_idle(broker, self.context.seconds)
            still = Wire(broker.bootstrap)
            still.api_versions()
            still.socket.close()
        grown = idle["idle_memory_mb"] - alone["idle_memory_mb"]
        return {**idle, "connection_kb": round(grown * 1000 / CONNECTIONS, 2), "verified": True}
