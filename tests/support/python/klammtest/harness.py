"""Support for test files: their base class and main(), the cluster that CTest chooses, and sample data."""

import os
import pathlib
import random
import shutil
import socket
import sys
import unittest

from . import kafka
from .broker import KlammBroker, overrides
from .run import BIN, ROOT, SKIPPED, klamm, properties_text, repeated, run, running, skip, wait_until
from .wire import Wire

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
LINES = 100_000
MANY_TOOLS = ROOT / "tests" / "support" / "peers" / "ManyTools.java"


def need(*programs):
    """Skips the test with a warning if a peer is missing. In CI, fails instead."""
    missing = [program for program in programs if shutil.which(str(program)) is None]
    if not missing:
        return
    if os.environ.get("CI"):
        raise RuntimeError(f"CI must have {missing}")
    print(f"SKIPPED: {missing} not found; ./dev test all installs it, or names the version to install", file=sys.stderr)
    raise unittest.SkipTest(f"{missing} not found")


def need_address(host):
    """Skips the test unless this machine has the address. macOS has only one loopback address by default."""
    try:
        socket.create_server((host, 0)).close()
    except OSError:
        raise unittest.SkipTest(f"this needs the address {host}: sudo ifconfig lo0 alias {host}")


def main():
    """Runs the calling file's tests. Exits with SKIPPED, not success, if all of them were skipped."""
    result = unittest.main(verbosity=2, exit=False).result
    for test, reason in result.skipped:
        print(f"SKIPPED: {test}: {reason}", file=sys.stderr)
    nothing_ran = result.skipped and len(result.skipped) >= result.testsRun
    if not result.wasSuccessful():
        sys.exit(1)
    sys.exit(SKIPPED if nothing_ran else 0)


def run_tool(bootstrap, name, *options, java=False, **how):
    """Runs Klamm's tool, or with `java` Apache Kafka's, on a cluster. Returns its CompletedProcess."""
    tool, prefix = (kafka.java_tool, "kafka-") if java else (klamm, "")
    return tool(prefix + name, "--bootstrap-server", bootstrap, *options, **how)


def group_rows(bootstrap, group, *options, **how):
    """Returns the words of each of the group's rows in `consumer-groups --describe`."""
    output = run_tool(bootstrap, "consumer-groups", "--describe", "--group", group, *options, **how).stdout
    return [line.split() for line in output.decode().splitlines() if line.startswith(group + " ")]


def kcat(bootstrap, *options, settings=(), data=None):
    """Runs kcat with KEY=VALUE `settings`, and returns its standard output."""
    return run("kcat", "-b", bootstrap, *repeated("-X", *settings), *options, data=data).stdout


def dump_command(files, *options):
    """Returns the command for java_tools() that dumps the files."""
    return ["kafka-dump-log", *options, "--files", ",".join(map(str, files))]


def java_tools(commands):
    """Runs Kafka tools in one JVM and returns (exit code, stdout, stderr) for each.

    A command starts with a script name.
    """
    lines = "".join("\t".join([kafka.TOOLS[name], *map(str, args)]) + "\n" for name, *args in commands)
    fields = run(*kafka.java(MANY_TOOLS), data=lines.encode(), timeout=300).stdout.decode().split("\0")
    return [(int(fields[n]), fields[n + 1], fields[n + 2]) for n in range(0, len(fields) - 1, 3)]


def real_text(lines=LINES):
    """Returns `lines` lines of real text from this machine's package files, repeated as needed."""
    text = b"".join(
        pathlib.Path(path).read_bytes()
        for path in ["/var/lib/dpkg/status", *sorted(map(str, pathlib.Path("/usr/share/common-licenses").glob("*")))]
        if os.path.isfile(path)
    )
    source = text.split(b"\n")
    return b"\n".join(source[n % len(source)] for n in range(lines)) + b"\n"


def binary_records(count, seed):
    """Generates records in the format of tests/support/peers/README.md: binary, null and empty fields, and headers."""
    rng = random.Random(seed)

    def field(null_chance):
        if rng.random() < null_chance:
            return "-"
        return rng.randbytes(rng.choice([0, 1, 7, 40, 300])).hex()

    lines = []
    for number in range(count):
        headers = ",".join(f"h{n}={field(0.2)}" for n in range(rng.choice([0, 0, 1, 3])))
        # The value begins with the record's number, so that every record is unique and order can be checked.
        lines.append(f"{field(0.2)}\t{number:08x}{field(0).strip('-')}\t{headers}")
    return ("\n".join(lines) + "\n").encode()


def create_served_topic(bootstrap, topic, partitions=1):
    """Creates a topic on a one-node cluster and waits until it accepts records.

    Apache Kafka answers CreateTopics once the controller has the topic. The broker may briefly return
    NOT_LEADER_OR_FOLLOWER after that, which fails a producer without retries.
    """
    run_tool(bootstrap, "topics", "--create", "--topic", topic, "--partitions", partitions)
    with Wire(bootstrap) as wire:
        wire.await_served(topic, partitions)


def produce_lines(bootstrap, topic, text, *options, **how):
    return run_tool(bootstrap, "console-producer", "--topic", topic, *options, data=text, **how)


def consume_lines(bootstrap, topic, count, *options, java=False):
    """Returns the first `count` values of a topic, one per line."""
    start = ("--topic", topic, "--from-beginning", "--max-messages", count)
    return run_tool(bootstrap, "console-consumer", *start, *options, java=java).stdout


def rewind_share_group(bootstrap, group, topic):
    """Makes a share group start at the first records of a topic. Creates the group if necessary."""
    run_tool(
        bootstrap, "share-groups", "--reset-offsets", "--group", group, "--topic", topic, "--to-earliest", "--execute"
    )


class KlammTlsBroker(KlammBroker):
    """A TLS-only klamm-broker that requires a client certificate."""

    def __init__(self):
        super().__init__()
        run(BIN / "klamm-test-certificates", self.home)
        self.properties = properties_text({"security.protocol": "SSL", **self.stores("client.pem")})
        (self.home / "client.properties").write_text(self.properties)
        self.options = ["--command-config", str(self.home / "client.properties")]

    def stores(self, key_store):
        return {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.home / key_store,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.home / "ca.pem",
        }

    def listener_options(self):
        return overrides(
            {"listeners": f"SSL://{self.bootstrap}", "ssl.client.auth": "required", **self.stores("server.pem")}
        )


class RunningKafka:
    """An already running Apache Kafka, located through KLAMM_TEST_KAFKA_HOME or KLAMM_TEST_BOOTSTRAP."""

    options, properties = [], ""

    def start(self):
        file = pathlib.Path(os.environ.get("KLAMM_TEST_KAFKA_HOME", "")) / "bootstrap"
        self.bootstrap = os.environ.get("KLAMM_TEST_BOOTSTRAP") or (file.is_file() and file.read_text())
        if not self.bootstrap:
            skip("Apache Kafka is not running")
        return self

    def close(self):
        pass


def cluster():
    """Returns a running cluster of the kind KLAMM_TEST_CLUSTER (see tests/support/fixtures/test_cluster.h).

    Tools connect with its `bootstrap` and `options`; `properties` holds the same client settings. close() stops
    anything that was started for it.
    """
    kinds = {"klamm": KlammBroker, "klamm_tls": KlammTlsBroker, "kafka": RunningKafka, "kafka3": RunningKafka}
    return kinds[os.environ.get("KLAMM_TEST_CLUSTER") or "klamm"]().start()


class SystemTest(unittest.TestCase):
    """Base class of the tests. Its assertions summarize a difference instead of printing megabytes of data."""

    def assert_same_lines(self, sent, got, ordered=True):
        sent_lines, got_lines = sent.splitlines(), got.splitlines()
        if sent == got:
            return
        if not ordered:
            sent_lines, got_lines = sorted(sent_lines), sorted(got_lines)
            if sent_lines == got_lines:
                return
        self.assertNotEqual(sent_lines, got_lines, "the lines are the same, their ends are not")
        where = next(
            (n for n, pair in enumerate(zip(sent_lines, got_lines)) if pair[0] != pair[1]),
            min(len(sent_lines), len(got_lines)),
        )
        self.fail(
            f"{len(sent_lines)} lines sent, {len(got_lines)} came; first difference at {where}:\n"
            f"sent {sent_lines[where:where + 1]}\ngot  {got_lines[where:where + 1]}"
        )

    def create_topic(self, broker, topic, partitions=1):
        run_tool(broker.bootstrap, "topics", "--create", "--topic", topic, "--partitions", partitions)

    def spawn(self, *command, **options):
        """Starts a process that is killed after the test."""
        return self.enterContext(running(*command, **options))

    wait_until = staticmethod(wait_until)
