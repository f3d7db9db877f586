"""Runs Java and Klamm verifiable clients as processes, and reads their output as it arrives."""

import collections
import contextlib
import json
import os
import signal
import subprocess
import tempfile
import threading
import time

from . import kafka
from .harness import group_rows
from .invariants import Run
from .run import BIN, PEERS, ROOT

MAKES = ["klamm", "java"]
SOURCES = ROOT / "tests" / "support" / "peers"
# These have only a consumer, with a command line of its own. Use start_member().
OTHER_MAKES = {
    "librdkafka": [PEERS / "venv" / "bin" / "python3", SOURCES / "confluent.py"],
    "franz": [PEERS / "franz"],
    "platformatic": ["env", f"NODE_PATH={PEERS}/platformatic/node_modules", "node", SOURCES / "platformatic.mjs"],
}
ASSIGNOR_CLASSES = {
    "range": "RangeAssignor",
    "roundrobin": "RoundRobinAssignor",
    "sticky": "StickyAssignor",
    "cooperative-sticky": "CooperativeStickyAssignor",
}


def now_ms():
    return time.time_ns() // 1_000_000


def command_line(make, role, bootstrap, topic, args):
    if make in OTHER_MAKES:
        return [*OTHER_MAKES[make], "member", bootstrap, topic, *args]
    words = ["--bootstrap-server", bootstrap, "--topic", topic, *map(str, args)]
    if make == "klamm":
        return [str(BIN / f"klamm-verifiable-{role}"), *words]
    return kafka.tool(f"kafka-verifiable-{role}", *words)


class VerifiableClient:
    """A verifiable producer or consumer. Its events are added to its Run as they arrive.

    Threading: the owner's thread, except for `run.events`, `counts`, `reached` and `held`, which the reader thread
    writes.
    """

    def __init__(self, make, role, name, bootstrap, topic, *args, limited=False):
        self.make, self.role, self.name = make, role, name
        self.run = Run(name, [], end="running", limited=limited)
        self.bad_lines = []
        self.counts = collections.Counter()
        self.reached = {}  # partition -> highest offset reported
        self.held = frozenset()  # the partitions it reports as assigned
        self.log = tempfile.TemporaryFile()
        # A shell's background jobs ignore SIGINT, and a JVM would inherit that.
        self.process = subprocess.Popen(
            command_line(make, role, bootstrap, topic, args),
            stdout=subprocess.PIPE,
            stderr=self.log,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
        )
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            try:
                event = json.loads(line)
                self._note(event)
                self.run.events.append(event)
                self.counts[event["name"]] += 1
            except (ValueError, KeyError, TypeError):
                if self.run.end == "running":  # a kill may cut the last line
                    self.bad_lines.append(line)

    def _note(self, event):
        """Updates the summaries, so that waiting code need not reread all events."""
        name = event["name"]
        if name in ("producer_send_success", "record_data"):
            self.reached[event["partition"]] = max(event["offset"], self.reached.get(event["partition"], -1))
        elif name == "partitions_assigned":
            self.held |= {entry["partition"] for entry in event["partitions"]}
        elif name == "partitions_revoked":
            self.held -= {entry["partition"] for entry in event["partitions"]}

    @property
    def alive(self):
        return self.process.poll() is None

    def stop(self, seconds=60, number=signal.SIGTERM):
        """Stops the client cleanly and returns its exit code."""
        self.process.send_signal(number)
        return self.finish(seconds)

    def finish(self, seconds=60):
        """Waits for the client to exit and returns its exit code."""
        try:
            code = self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            raise AssertionError(
                f"{self.name} ({self.make}) did not end within {seconds} s\n{self.log_text()[-2000:]}"
            ) from None
        self._close("stopped")
        return code

    def kill(self):
        self.run.ended = now_ms()
        self.process.kill()
        self.process.wait()
        self._close("killed")

    def _close(self, end):
        self.run.end = end
        self.reader.join(10)
        self.process.stdout.close()

    def log_text(self):
        # Avoid seek(): the process shares this file offset and would continue writing there.
        size = os.fstat(self.log.fileno()).st_size
        return os.pread(self.log.fileno(), size, 0).decode(errors="replace")

    def state(self):
        """Returns diagnostics for a failed test: event counts, offsets, non-event lines and the end of the log."""
        return (
            f"{self.name}: {dict(self.counts)}, reached {self.reached}, {'alive' if self.alive else 'ended'}, "
            f"bad lines {self.bad_lines[:3]}, log:\n{self.log_text()[-3000:]}"
        )


def start_member(make, name, broker, topic, settings):
    """Starts a consumer of any make that reports every record. Assignors have their short names in `settings`."""
    lines = [f"{key}={value}" for key, value in settings.items()]
    if make in OTHER_MAKES:
        return VerifiableClient(make, "consumer", name, broker.bootstrap, topic, *lines)
    file = broker.home / f"{name}.properties"
    file.write_text("\n".join(lines))
    args = ["--verbose", "--command-config", file]
    # The tools override these settings, even with an option's default.
    for key in ("group.id", "group.protocol", "group.remote.assignor", "group.instance.id", "session.timeout.ms"):
        if key in settings:
            args += ["--" + key.removesuffix(".ms").replace(".", "-"), settings[key]]
    if names := settings.get("partition.assignment.strategy"):
        classes = (f"org.apache.kafka.clients.consumer.{ASSIGNOR_CLASSES[name]}" for name in names.split(","))
        args += ["--assignment-strategy", ",".join(classes)]
    return VerifiableClient(make, "consumer", name, broker.bootstrap, topic, *args)


@contextlib.contextmanager
def clients():
    """Yields a list to add clients to. On exit, kills those that are still running."""
    started = []
    try:
        yield started
    finally:
        for client in started:
            if client.alive:
                client.kill()
            client.log.close()


def committed_offsets(bootstrap, group):
    """Returns the broker's committed offsets and end offsets, as two dicts keyed by partition number."""
    rows = group_rows(bootstrap, group)
    return (
        {int(row[2]): int(row[3]) for row in rows if row[3] != "-"},
        {int(row[2]): int(row[4]) for row in rows if row[4] != "-"},
    )
