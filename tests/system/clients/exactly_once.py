#!/usr/bin/env python3
"""Checks that applications process each record exactly once while they and three nodes get kill -9.

  copier   Kafka's TransactionalMessageCopier with random aborts (50 runs with 1 kill each)
  streams  a Kafka Streams word count with exactly_once_v2 (1 run with 5 kills)
  loop     examples/exactly-once (1 run with 50 kills)
  python   the same loop in Python, blocking and with asyncio in turn (1 run with 50 kills)

Each run has a new cluster. Between kills of the application, it kills the transaction coordinator, the output topic's
leader, the controller and the group coordinator. The application must commit again after each kill, and must not exit
by itself. Our consumer reads the output during the run, and kcat reads it afterwards. Both must see exactly the
expected records. The seed chooses the order of the kills and transaction.version. A failed run leaves its logs and data
in build/transactions.
"""

import collections
import contextlib
import itertools
import random
import subprocess
import sys
import threading
import time

from klammtest import kafka, peers, stress
from klammtest.broker import KlammCluster
from klammtest.harness import SystemTest, kcat
from klammtest.run import BIN, ROOT, klamm, running, wait_until
from klammtest.transactional import KafkaNodes, formatted_cluster, read_topic

INPUT, OUTPUT, NAME, END = "input", "output", "application", "end"
LED_TOPICS = {
    "transaction coordinator": "__transaction_state",
    "leader": OUTPUT,
    "group coordinator": "__consumer_offsets",
}
NODE_ROLES = [*LED_TOPICS, "controller"]
MAX_LAG = 300  # records
TIMEOUT = 120  # seconds


class Application:
    """A program that turns INPUT into OUTPUT. Output values with the same first word must stay in order."""

    partitions, outputs_per_input = 3, 1

    def __init__(self, cluster, stack):
        self.cluster, self.stack, self.bootstrap = cluster, stack, cluster.bootstrap
        self.fed, self.stopping = [], threading.Event()

    def spawn(self, name, command, **options):
        """Starts a process that ends with the run. It writes to NAME.out and NAME.log."""
        with open(self.cluster.home / f"{name}.out", "ab") as out, open(self.cluster.home / f"{name}.log", "ab") as log:
            return self.stack.enter_context(running(*command, stdout=out, stderr=log, **options))

    def start(self):
        self.process = self.spawn(NAME, self.command())

    def kill(self):
        self.process.kill()
        self.process.wait()

    def supervise(self):
        assert self.process.poll() is None, f"the application exited with {self.process.returncode}\n{self.log_text()}"

    def log_text(self):
        return (self.cluster.home / f"{NAME}.log").read_text(errors="replace")[-3000:]

    def watched(self):
        """Returns the output that the watchers have read so far."""
        return [line for file in self.cluster.home.glob("watcher*.out") for line in file.read_text().splitlines()]

    def begin_input(self):
        self.feeder = self.spawn(
            "feeder",
            [
                BIN / "klamm",
                "console-producer",
                "--bootstrap-server",
                self.bootstrap,
                "--topic",
                INPUT,
                "--reader-property",
                "parse.key=true",
                "--timeout",
                0,
                "--message-send-max-retries",
                10_000,
            ],
            stdin=subprocess.PIPE,
            bufsize=0,
        )
        self.feeding = threading.Thread(target=self.feed, daemon=True)
        self.stack.callback(self.stopping.set)
        self.feeding.start()

    def feed(self):
        """Writes a steady trickle. It pauses while the output lags, so that a slow machine builds no backlog."""
        while not self.stopping.wait(0.02):
            if len(self.fed) > len(self.watched()) // self.outputs_per_input + MAX_LAG:
                self.stopping.wait(0.1)
                continue
            lines = [self.line(len(self.fed) + number) for number in range(7)]
            self.fed += lines
            self.feeder.stdin.write("".join(f"{line.split()[0]}\t{line}\n" for line in lines).encode())

    def finish(self):
        """Ends the input and returns the expected output."""
        self.stopping.set()
        self.feeding.join(TIMEOUT)
        self.feeder.stdin.close()
        assert self.feeder.wait(TIMEOUT) == 0, "the input could not be written"
        return self.transform(self.fed)


class Copier(Application):
    """The copier reads only the input that exists when it starts, so give it more than it is likely to finish."""

    runs, kills, partitions = 50, 1, 1

    def command(self):
        return kafka.java(
            "org.apache.kafka.tools.TransactionalMessageCopier",
            "--broker-list",
            self.bootstrap,
            "--input-topic",
            INPUT,
            "--input-partition",
            0,
            "--output-topic",
            OUTPUT,
            "--consumer-group",
            NAME,
            "--transactional-id",
            NAME,
            "--transaction-size",
            50,
            "--enable-random-aborts",
            "--use-group-metadata",
        )

    def begin_input(self):
        lines = [f"record {len(self.fed) + number}" for number in range(100_000)]
        self.fed += lines
        settings = ["enable.idempotence=true", "batch.num.messages=500"]
        kcat(self.bootstrap, "-P", "-t", INPUT, settings=settings, data="\n".join(lines).encode())

    def supervise(self):
        if self.process.poll() == 0:
            self.begin_input()
            self.start()
        assert not self.process.returncode, f"the copier exited with {self.process.returncode}\n{self.log_text()}"

    def kill(self):
        """Also ends the open transaction. Otherwise the next copier would wait for it to time out, because it
        fetches its offsets before it fences this copier."""
        super().kill()
        kcat(self.bootstrap, "-P", "-t", INPUT, "-m", 60, "-X", f"transactional.id={NAME}")

    def finish(self):
        """The output must be the input up to the committed offset."""
        self.kill()
        with self.cluster.connect(node_with_role(self.cluster, "group coordinator")) as coordinator:
            return self.fed[: coordinator.committed(NAME, INPUT)]


class Streams(Application):
    runs, kills, outputs_per_input = 1, 5, 2

    def command(self):
        return kafka.java(
            "WordCount", self.bootstrap, INPUT, OUTPUT, NAME, self.cluster.home / "state", class_path=peers.java_peers()
        )

    def line(self, number):
        return f"word{number % 7} word{number % 31}"

    def transform(self, lines):
        counts = collections.Counter(word for line in lines for word in line.split())
        return [f"{word} {count}" for word, total in counts.items() for count in range(1, total + 1)]


class Loop(Application):
    runs, kills = 1, 50

    def command(self):
        return [
            BIN / "exactly-once",
            self.bootstrap,
            INPUT,
            OUTPUT,
            NAME,
            NAME,
            "consumer.max.poll.records=50",
            "consumer.group.instance.id=only",
            "producer.transaction.timeout.ms=60000",
        ]

    def line(self, number):
        return f"key{number % 7} {number}"

    def transform(self, lines):
        return [line.upper() for line in lines]


class PythonLoop(Loop):
    starts = 0

    def command(self):
        self.starts += 1
        python = ["env", f"PYTHONPATH={BIN.parent / 'python'}", sys.executable]
        style = ["asyncio", "blocking"][self.starts % 2]
        return [*python, peers.SOURCES / "transactions" / "upper_case.py", self.bootstrap, INPUT, OUTPUT, NAME, style]


APPLICATIONS = {"copier": Copier, "streams": Streams, "loop": Loop, "python": PythonLoop}


def node_with_role(cluster, role):
    if role == "controller":
        return cluster.leader()[0]
    return cluster.topics()[LED_TOPICS[role]][0][1]


class Trial:
    """One application, and a read_committed consumer that watches its output."""

    def __init__(self, application):
        self.application, self.cluster, self.watched = application, application.cluster, application.watched
        server = ("--bootstrap-server", self.cluster.bootstrap)
        for topic in (INPUT, OUTPUT):
            klamm("topics", *server, "--create", "--topic", topic, "--partitions", application.partitions)
        for partition in range(application.partitions):
            application.spawn(
                f"watcher{partition}",
                [
                    BIN / "klamm",
                    "console-consumer",
                    *server,
                    "--topic",
                    OUTPUT,
                    "--partition",
                    partition,
                    "--offset",
                    0,
                    "--isolation-level",
                    "read_committed",
                ],
            )
        self.files = sorted(self.cluster.home.glob("watcher*.out"))
        application.begin_input()
        application.start()
        self.await_commits("the start")

    def wait(self, condition, what):
        wait_until(condition, what, TIMEOUT, lambda: self.application.log_text() + self.cluster.log_tails())

    def await_commits(self, event):
        """Waits for the output to grow three times, since earlier transactions may still become visible."""
        sizes = set()

        def has_grown():
            self.application.supervise()
            sizes.add(self.files[0].stat().st_size)
            return len(sizes) > 3

        self.wait(has_grown, f"the application commits after {event}")

    def kill(self, victim):
        if victim == "application":
            self.application.kill()
            self.application.start()
            self.await_commits("its kill")
            return
        node = node_with_role(self.cluster, victim)
        self.cluster.kill(node)
        self.await_commits(f"the kill of the {victim}, node {node}")
        self.cluster.start(node)
        self.cluster.await_in_sync(TIMEOUT)

    def verify(self):
        def by_sequence(values):
            return "\n".join(sorted(values, key=lambda value: value.split()[0]))

        expected, bootstrap = self.application.finish(), self.cluster.bootstrap
        self.wait(lambda: len(self.watched()) >= len(expected), f"the output has {len(expected)} records")
        for partition in range(len(self.files)):
            kcat(bootstrap, "-P", "-t", OUTPUT, "-p", partition, data=END.encode())
            expected.append(END)
        self.wait(lambda: self.watched().count(END) == len(self.files), "no transaction stays open")
        for values in (self.watched(), read_topic(bootstrap, OUTPUT)):
            SystemTest().assert_same_lines(by_sequence(expected), by_sequence(values))
        aborted = len(read_topic(bootstrap, OUTPUT, "read_uncommitted")) - len(expected)
        return f"{len(expected) - len(self.files)} records exactly once, {aborted} aborted"


def run_on(cluster, kind, victims, rng):
    """Runs an application of class `kind` while the victims are killed one by one. Returns a summary."""
    with contextlib.ExitStack() as stack:
        trial = Trial(kind(cluster, stack))
        for victim in victims:
            time.sleep(rng.uniform(0, 0.1))
            trial.kill(victim)
        return f"{len(victims)} kills, {trial.verify()}"


def run_seed(name, seed, kills, node_kills, cluster_kind=KlammCluster):
    """One run on a new cluster. Returns whether it passed."""
    rng, version, begin = random.Random(seed), [2, 2, 1, 2, 0][seed % 5], time.monotonic()
    victims = ["application"] * kills + list(itertools.islice(itertools.cycle(NODE_ROLES), node_kills))
    rng.shuffle(victims)
    title = f"{name} on {cluster_kind.name}, seed {seed}, transaction.version {version}"
    with formatted_cluster(cluster_kind, 3, version) as cluster:
        try:
            summary = run_on(cluster.start(), APPLICATIONS[name], victims, rng)
        except Exception as error:
            kept = ROOT / "build" / "transactions" / f"{name}-{seed}"
            hint = stress.repeat_hint(
                "system.clients.exactly_once",
                seed,
                cluster_kind is KafkaNodes,
                name,
                "--kills",
                kills,
                "--node-kills",
                node_kills,
            )
            print(f"{title}: FAILED: {type(error).__name__}: {error}\nsee {kept}\n{hint}", flush=True)
            cluster.save_files(kept)
            return False
    print(f"{title}: {summary} ({time.monotonic() - begin:.0f} s)", flush=True)
    return True


def main():
    parser = stress.argument_parser(
        "system.clients.exactly_once", __doc__, runs="of each application; see above", jobs=2
    )
    parser.add_argument("application", nargs="?", choices=APPLICATIONS, help="default: all")
    parser.add_argument("--kills", type=int, help="kills of the application in each run")
    parser.add_argument(
        "--node-kills", type=int, default=len(NODE_ROLES), help="kills of nodes in each run (%(default)s)"
    )
    options = parser.parse_args()
    if options.application not in ("loop", "python") or options.kafka:
        peers.java_peers()  # before several runs would fetch them at once
    cluster_kind = KafkaNodes if options.kafka else KlammCluster
    runs = [
        (name, options.seed + number, kind.kills if options.kills is None else options.kills)
        for name, kind in APPLICATIONS.items()
        if options.application in (None, name)
        for number in range(options.runs or kind.runs)
    ]
    passed = sum(
        stress.run_all(lambda arguments: run_seed(*arguments, options.node_kills, cluster_kind), runs, options.jobs)
    )
    print(f"transactions: {passed} of {len(runs)} runs were exact")
    return int(passed < len(runs))


if __name__ == "__main__":
    sys.exit(main())
