"""The brokers under test. Each is one process with a temporary data directory."""
import contextlib
import os
import pathlib
import shutil
import tempfile
import time

from klammtest.broker import KlammBroker
from klammtest.kafka import KafkaCluster, SmallKafkaCluster
from klammtest.wire import ProtocolError, Wire, check

import goals
import machine


def data_folder():
    return pathlib.Path(tempfile.mkdtemp(prefix="klamm-bench-", dir=machine.data_disk()))


def create_broker(name, program, home, kind=KlammBroker):
    """Returns a broker that will run in its own session, so that this program can still delete topics after Ctrl-C."""
    if name == KafkaCluster.name:
        return SmallKafkaCluster(1, "log.segment.delete.delay.ms=100", home=home, start_new_session=True)
    broker = kind(home=home, start_new_session=True, env={**os.environ, "TMPDIR": str(home)})
    broker.program = program
    return broker


class Brokers:
    """Starts each kind of broker on first use, and stops all of them at the end."""

    def __init__(self, program):
        self.program, self.folder, self.running = program, data_folder(), {}

    def get(self, name):
        if name not in self.running:
            home = self.folder / name.replace(" ", "-")
            if name == goals.ON_DISK:
                home = tempfile.mkdtemp(prefix="klamm-bench-", dir=machine.REAL_DISK)
            self.running[name] = create_broker(name, self.program, home)
            self.running[name].start()
            time.sleep(1.0)
        return self.running[name]

    def release(self, name):
        """Stops the broker and discards its topics. The next caller gets a new broker."""
        broker = self.running.pop(name, None)
        if broker is not None:
            broker.close()

    def close(self):
        """Stops every broker, even if stopping another one fails."""
        with contextlib.ExitStack() as stack:
            stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
            for name in self.running:
                stack.callback(self.release, name)


class Topic:
    """A topic for one measurement. On exit, deletes the topic and waits until its files are gone.

    A cleanup error does not hide the original error.
    """

    def __init__(self, broker, name, partitions):
        self.broker, self.name, self.partitions = broker, name, partitions

    def __enter__(self):
        with Wire(self.broker.bootstrap) as wire:
            wire.create_topics([self.name], self.partitions, [("file.delete.delay.ms", "100")])
        return self

    def records(self):
        with Wire(self.broker.bootstrap) as wire:
            return wire.end_offsets(self.name, self.partitions)

    def __exit__(self, kind, *_):
        if self.broker.closed:
            return
        try:
            self.delete()
        except (OSError, ProtocolError):
            if kind is None:
                raise

    def delete(self):
        with Wire(self.broker.bootstrap) as wire:
            check(wire.delete(self.name, 30_000), f"DeleteTopics {self.name}")
        deadline = time.monotonic() + 5
        while any(self.broker.home.glob(f"**/{self.name}*")) and time.monotonic() < deadline:
            time.sleep(0.05)


def broker_cpu(broker):
    return machine.process_cpu(broker.processes[1].pid)
