"""Records how console tools behave with closed or full streams, signals and a lost broker: the exit code, and the
number of records stored or committed.

system.tools.under_stress compares Klamm's tools with kafka_tools.json. This program writes that file by running Apache
Kafka's tools against Apache Kafka:

    PYTHONPATH=tests/support/python python3 tests/system/tools/tool_situations.py
"""

import itertools
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from klammtest import kafka
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import BIN, wait_until
from klammtest.wire import Wire

RESULTS = pathlib.Path(__file__).with_name("kafka_tools.json")
LINES = b"a\nb\nc\n"  # the initial records of each topic, and the input of each console producer
STREAMS = ["", ">&-", ">/dev/full", "2>&-", "2>/dev/full", "<&-", "<&- >&- 2>&-", "2>&1 | head -n 1 >/dev/null"]


class Tool(NamedTuple):
    words: str  # the tool and its options; TOPIC and GROUP stand for names that no other run uses
    count: str = ""  # what is counted afterwards: records "stored" in the topic or "committed" by the group
    ready: bytes = b""  # a long-running tool gets its signal once it prints this text or stores two more records


TOOLS = {
    "topics --list": Tool("topics --list"),
    "topics --describe": Tool("topics --describe --topic TOPIC"),
    "consumer-groups --list --state": Tool("consumer-groups --list --state"),
    "console-producer": Tool("console-producer --topic TOPIC", "stored"),
    "console-consumer": Tool(
        "console-consumer --topic TOPIC --group GROUP --from-beginning --max-messages 3", "committed"
    ),
    "producer-perf-test": Tool(
        "producer-perf-test --topic TOPIC --num-records 100 --throughput -1 --record-size 10", "stored"
    ),
    "consumer-perf-test": Tool("consumer-perf-test --topic TOPIC --num-records 3"),
    "verifiable-producer": Tool("verifiable-producer --topic TOPIC --max-messages 5", "stored"),
    "verifiable-consumer": Tool("verifiable-consumer --topic TOPIC --group-id GROUP --max-messages 3", "committed"),
}
ENDLESS = {
    "console-producer": Tool("console-producer --topic TOPIC", "stored"),
    "producer-perf-test": Tool(
        "producer-perf-test --topic TOPIC --num-records 1000000000 --throughput 100 --record-size 10"
    ),
    "verifiable-producer": Tool("verifiable-producer --topic TOPIC --throughput 100"),
    "console-consumer": Tool("console-consumer --topic TOPIC --group GROUP --from-beginning", "committed", b"c\n"),
    "consumer-perf-test": Tool(
        "consumer-perf-test --topic TOPIC --num-records 1000000000 --timeout 1000000", "", b"\n"
    ),
    "verifiable-consumer": Tool("verifiable-consumer --topic TOPIC --group-id GROUP", "committed", b"records_consumed"),
}


def klamm_tool(name, *args):
    return [str(BIN / f"klamm-{name}"), *args]


def kafka_tool(name, *args):
    return kafka.tool(f"kafka-{name}", *args)


class Situations:
    """Runs tools against a single broker. `command` locates each tool. Threading: any number of threads."""

    numbers = itertools.count()

    def __init__(self, command, bootstrap, seconds=30):
        self.command, self.bootstrap, self.seconds = command, bootstrap, seconds

    def prepare(self, tool):
        """Returns the command line, the topic and the group. The topic holds three records."""
        number = next(self.numbers)
        topic, group = f"topic{number}", f"group{number}"
        with Wire(self.bootstrap) as wire:
            wire.create_topics([topic])
            for line in LINES.split():
                wire.produce_one(topic, line)
        name, *args = tool.words.replace("TOPIC", topic).replace("GROUP", group).split()
        return self.command(name, "--bootstrap-server", self.bootstrap, *args), topic, group

    def outcome(self, tool, code, topic, group):
        if not tool.count:
            return {"exit": code}
        with Wire(self.bootstrap) as wire:
            count = (
                wire.committed(group, topic)
                if tool.count == "committed"
                else wire.end_offsets(topic, 1) - len(LINES.split())
            )
        return {"exit": code, tool.count: count}

    def with_streams(self, name, redirection):
        """Runs a tool to completion with a shell redirection, e.g. 2>&- for a closed standard error."""
        tool = TOOLS[name]
        command, topic, group = self.prepare(tool)
        # By default a pipeline returns the exit code of its last program.
        shell = ["bash", "-c", f'"$@" {redirection}; exit ${{PIPESTATUS[0]}}', "bash", *command]
        process = subprocess.Popen(
            shell, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True
        )
        try:
            process.communicate(LINES, timeout=self.seconds)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.communicate()
            return {"exit": "none"}
        return self.outcome(tool, process.returncode, topic, group)

    def start(self, name):
        """Starts a long-running tool and waits until it is ready.

        Returns the process and the names of its topic and group.
        """
        tool = ENDLESS[name]
        command, topic, group = self.prepare(tool)
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        if name == "console-producer":
            process.stdin.write(b"d\ne\nunfinished")
            process.stdin.flush()
        printed = b""
        while tool.ready and tool.ready not in printed:
            part = os.read(process.stdout.fileno(), 65536)
            if not part:
                raise AssertionError(f"{name} ended before it worked: {printed}")
            printed += part
        if not tool.ready:
            with Wire(self.bootstrap) as wire:
                goal = len(LINES.split()) + 2
                wait_until(lambda: wire.end_offsets(topic, 1) >= goal, f"{name} stores two records", self.seconds)
        return process, topic, group

    def wait(self, process):
        """Returns the exit code, or "none" if the process keeps running.

        Keeps stdin open, because EOF would also stop it.
        """
        output = threading.Thread(target=process.stdout.read)
        output.start()
        try:
            code = process.wait(self.seconds)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
            code = "none"
        output.join()
        process.stdin.close()
        process.stdout.close()
        return code

    def after_signal(self, name, number):
        process, topic, group = self.start(name)
        process.send_signal(number)
        return self.outcome(ENDLESS[name], self.wait(process), topic, group)

    def after_broker(self, kill):
        """Ends the broker with `kill`, sends SIGINT to all long-running tools, and returns their exit codes."""
        running = {name: self.start(name)[0] for name in ENDLESS}
        kill()
        running["console-producer"].stdin.write(b"\nnever stored\n")
        running["console-producer"].stdin.flush()
        time.sleep(0.5)
        for process in running.values():
            process.send_signal(signal.SIGINT)
        with ThreadPoolExecutor(len(running)) as pool:
            return {name: {"exit": code} for name, code in zip(running, pool.map(self.wait, running.values()))}

    def all(self, kill, threads):
        """Returns the outcome of every tool in every situation. `kill` ends the broker at the end."""
        with ThreadPoolExecutor(threads) as pool:
            runs = {name: {how: pool.submit(self.with_streams, name, how) for how in STREAMS} for name in TOOLS}
            for name in ENDLESS:
                for number in (signal.SIGINT, signal.SIGTERM):
                    runs[name][number.name] = pool.submit(self.after_signal, name, number)
            results = {name: {how: future.result() for how, future in hows.items()} for name, hows in runs.items()}
        for name, outcome in self.after_broker(kill).items():
            results[name]["SIGINT without its broker"] = outcome
        return results


def main():
    with SmallKafkaCluster().start() as broker:
        results = Situations(kafka_tool, broker.bootstrap, seconds=180).all(broker.kill, threads=2)
    lines = [
        f"  {json.dumps(name)}: {{\n"
        + ",\n".join(f"    {json.dumps(how)}: {json.dumps(outcome)}" for how, outcome in hows.items())
        + "\n  }"
        for name, hows in results.items()
    ]
    RESULTS.write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    sys.exit(main())
