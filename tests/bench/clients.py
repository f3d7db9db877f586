"""The clients under test: the program and the settings of each. All programs take the same options."""

import pathlib
import re
import shutil

from klammtest import kafka
from klammtest.run import PEERS, ROOT, repeated, run

import cases

# The settings of every producer in the pinned cases.
BATCH, LINGER_MS, IN_FLIGHT, BUFFER = 1_000_000, 5, 5, 32 * 1024 * 1024
JAVA_SOURCE, JAVA_CLASSES = ROOT / "tests" / "bench" / "java" / "BenchClient.java", PEERS / "bench-java"


def java_classes(source):
    """Returns the folder with the classes of a Java file, and compiles the file if it has changed."""
    target = JAVA_CLASSES / f"{source.stem}.class"
    if not target.exists() or target.stat().st_mtime <= source.stat().st_mtime:
        JAVA_CLASSES.mkdir(parents=True, exist_ok=True)
        run("javac", "-J-XX:TieredStopAtLevel=1", "-cp", kafka.LIBS / "*", "-d", JAVA_CLASSES, source)
    return JAVA_CLASSES


def java_program():
    # A broker's options, not a tool's quick-start options.
    return kafka.java("BenchClient", heap="512m", log="broker", class_path=[java_classes(JAVA_SOURCE)])


def words(options, settings=None):
    """Returns `--name value` for each option, and `--set key=value` for each setting."""
    named = [word for name, value in options.items() for word in (f"--{name.replace('_', '-')}", str(value))]
    return named + repeated("--set", *(f"{key}={value}" for key, value in (settings or {}).items()))


def idempotence(case):
    return "true" if case.acks == "all" else "false"


def compression(case: cases.Case) -> dict[str, str]:
    """Leaves the level to the client."""
    return {"compression.type": case.codec} if case.mode == "produce" and case.codec != "none" else {}


class Client:
    """Has Kafka's names for settings, which Java and Klamm share."""

    warm_up = 0.3  # as a multiple of the measured time
    read_window = 1  # likewise

    def settings(self, case):
        if case.is_latency:
            return {"linger.ms": 0, "acks": 1, "enable.idempotence": "false"}
        if case.is_everyday:
            return {} if case.lingers else {"linger.ms": 0}
        if case.mode == "commit-all":  # otherwise commitSync() would cover records that are not handled yet
            return {"max.poll.records": 1}
        if case.mode == "consume" or not case.pinned:
            return compression(case)
        return {
            "compression.type": case.codec,
            "batch.size": BATCH,
            "linger.ms": LINGER_MS,
            "max.in.flight.requests.per.connection": IN_FLIGHT,
            "buffer.memory": BUFFER,
            "acks": case.acks,
            "enable.idempotence": idempotence(case),
        }

    def tls(self, authority):
        return {"security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": authority}

    def options(self, _case):
        return {}


class Klamm(Client):
    def __init__(self, bin_folder, name=cases.OURS):
        self.bin, self.name = pathlib.Path(bin_folder), name
        self.absent = None if (self.bin / "bench-klamm").exists() else "bench-klamm is not built"

    def version(self):
        return run(self.bin / "klamm", "--version").stdout.decode().split()[-1]

    def command(self, mode):
        return [self.bin / "bench-klamm", mode]


class Java(Client):
    name, warm_up = cases.JAVA, 4

    def __init__(self):
        present = shutil.which("java") and (kafka.LIBS / ".complete").exists()
        self.absent = None if present else "java or Kafka's jars are absent"

    def version(self):
        return next(kafka.LIBS.glob("kafka-clients-*.jar")).stem.removeprefix("kafka-clients-")

    def command(self, mode):
        return [*java_program(), mode]


class Librdkafka(Client):
    """Has Klamm's guarantees, and does not stall for a second whenever the consumer's queue is full."""

    def __init__(self, bin_folder, name=cases.LIBRDKAFKA):
        self.name = name
        self.program = pathlib.Path(bin_folder) / "bench-rdkafka"
        self.library = next(PEERS.glob("venv/lib/python3*/site-packages/confluent_kafka.libs/librdkafka-*.so*"), None)
        present = self.library and self.program.exists()
        self.absent = None if present else "bench-rdkafka or the confluent-kafka wheel is absent"

    def version(self):
        return run(*self.command("version")).stdout.decode().strip()

    def command(self, mode):
        return [self.program, mode, "--library", self.library]

    def settings(self, case):
        producer, consumer = {"enable.idempotence": "true"}, {"check.crcs": "true", "fetch.queue.backoff.ms": 10}
        if case.is_latency:
            return super().settings(case)
        if case.is_everyday:
            return super().settings(case) | producer | consumer | {"partitioner": "murmur2_random"}
        if case.reads_backlog:
            return consumer | ({"queued.min.messages": 1_000_000} if case.pinned else {})
        if not case.pinned:
            return producer | compression(case)
        settings = super().settings(case)
        settings["queue.buffering.max.kbytes"] = settings.pop("buffer.memory") // 1024
        return settings | {"queue.buffering.max.messages": 1_000_000}

    def tls(self, authority):
        return {"security.protocol": "SSL", "ssl.ca.location": authority}

    def options(self, case):
        """Naming the partition is faster than librdkafka's partitioner."""
        return {"partition": 0} if case.pinned else {}


class DefaultLibrdkafka(Librdkafka):
    read_window = 3  # a shorter one could fall into one pause of its fetches

    def __init__(self, bin_folder):
        super().__init__(bin_folder, cases.LIBRDKAFKA_DEFAULTS)

    def settings(self, case):
        return compression(case) if case.lingers else {"linger.ms": 0}


class Franz(Client):
    name, program = cases.FRANZ, PEERS / "franz"

    def __init__(self):
        self.absent = None if self.program.exists() else "the franz-go program is absent"

    def version(self):
        return re.search(r"franz-go v([\d.]+)", (ROOT / "tests/support/peers/franz/go.mod").read_text())[1]

    def command(self, mode):
        return [self.program, "bench", mode]

    def settings(self, case):
        settings = {"codec": case.codec}  # its default is snappy
        if case.is_latency:
            return settings | {"linger-ms": 0, "acks": "1", "idempotent": "false"}
        if case.is_everyday:  # its default is 10 ms
            return settings | {"linger-ms": LINGER_MS if case.lingers else 0}
        if not case.pinned:
            return settings
        limits = {"batch": BATCH, "linger-ms": LINGER_MS, "in-flight": IN_FLIGHT, "buffered-bytes": BUFFER}
        return settings | limits | {"acks": case.acks, "idempotent": idempotence(case)}

    def tls(self, authority):
        return {"ca": authority}


def all_clients(bin_folder):
    return [Klamm(bin_folder), Librdkafka(bin_folder), DefaultLibrdkafka(bin_folder), Franz(), Java()]
