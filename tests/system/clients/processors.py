"""Runs the processors of tests/support/peers/README.md, and reads their events and their topics."""

import collections
import contextlib
import json

from klammtest.harness import kcat
from klammtest.run import BIN, run, running, wait_until

TIMEOUT = 120  # seconds
ATTEMPTS = 3  # in memory, or with two retry topics
Event = collections.namedtuple("Event", "kind topic key partition offset timestamp attempt process time")
Record = collections.namedtuple("Record", "partition offset timestamp key value headers")


class Processes(contextlib.ExitStack):
    """Copies of one program. They append to one file, which therefore has their events in the order they happened."""

    clean_exit_code = 0

    def __init__(self, home, name, command):
        super().__init__()
        self.name, self.command, self.running = name, command, []
        self.output, self.log = home / f"{name}.out", home / f"{name}.log"

    def start(self, **options):
        with open(self.output, "ab") as output, open(self.log, "ab") as log:
            process = self.enter_context(running(*self.command, stdout=output, stderr=log, **options))
        self.running.append(process)
        return process

    def kill(self, process):
        self.running.remove(process)
        process.kill()

    def stop(self, process):
        self.running.remove(process)
        process.terminate()
        code = process.wait(TIMEOUT)
        assert code == self.clean_exit_code, f"{self.name} stopped with {code}\n{self.log_tail()}"

    def log_tail(self):
        return self.log.read_text(errors="replace")[-3000:]

    def events(self):
        lines = map(str.split, self.output.read_text().split("\n")[:-1])
        return [Event(*words[:3], *map(int, words[3:])) for words in lines]

    def wait(self, condition, what):
        """Waits for a condition. Fails at once if a process exits by itself."""

        def holds():
            for process in self.running:
                assert process.poll() is None, f"{self.name} exited with {process.returncode}\n{self.log_tail()}"
            return condition()

        wait_until(holds, f"{self.name}: {what}", TIMEOUT, self.log_tail)


def processors(cluster, topic, group, *options):
    return Processes(cluster.home, group, [BIN / "klamm-processing-peer", cluster.bootstrap, topic, group, *options])


def read_records(broker, topic):
    """Reads a topic with kcat. Headers are (name, value) pairs. Each character of a string stands for one byte."""
    output = kcat(broker.bootstrap, "-C", "-t", topic, "-eqJ", "-X", "fetch.wait.max.ms=10")
    records = []
    for line in output.split(b"\n")[:-1]:
        fields = json.loads(line.decode("latin-1"))
        headers = fields.get("headers", [])
        pairs = list(zip(headers[::2], headers[1::2]))
        records.append(Record(*(fields[name] for name in ("partition", "offset", "ts", "key", "payload")), pairs))
    return sorted(records)


def write_records(broker, topic, records):
    """Sends (key, value, headers) tuples, with strings and headers as read_records() returns them."""

    def field(text):
        return "-" if text is None else text.encode("latin-1").hex()

    lines = (
        f"{field(key)}\t{field(value)}\t{','.join(f'{name}={field(text)}' for name, text in headers)}\n"
        for key, value, headers in records
    )
    run(BIN / "klamm-peer", "produce", broker.bootstrap, topic, "none", data="".join(lines).encode())


def contents(records):
    return [(record.key, record.value, record.headers) for record in records]
