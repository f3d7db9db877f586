"""Starts klamm-broker: as a cluster, as a single node without a properties file, or together with Apache Kafka."""

import contextlib
import json
import re
import select
import subprocess

from .cluster import CLUSTER_ID, Cluster, ClusterError
from .kafka import KafkaCluster
from .run import BIN, repeated

METADATA_VERSION = "4.4-IV2"  # kMetadataLevel in broker-ref/src/image/features.h
MISSING_FEATURES = ["streams.version"]


class KlammCluster(Cluster):
    name, program = "klamm-broker", BIN / "klamm-broker"
    formats_itself, logs_to_stdout, stop_seconds, clean_exit_codes = True, False, 20, [0]

    def storage_tool(self):
        return [BIN / "klamm", "storage"]

    def format(self, *nodes, flags=(), release=METADATA_VERSION):
        disabled = [f"--feature={name}=0" for name in MISSING_FEATURES]
        super().format(*nodes, flags=["--release-version", release, *disabled, *flags])

    def command(self, node):
        return [self.program, "--cluster-id", CLUSTER_ID, self.config_file(node)]

    def await_ready(self, node):
        output = self.processes[node].stdout
        line = output.readline().decode() if select.select([output], [], [], 120)[0] else "nothing"
        if not re.fullmatch(r"ready \S+:\d+\n", line):
            raise ClusterError(f"node {node} printed {line!r} instead of 'ready HOST:PORT'\n{self.log_tails()}")


class KlammBroker(KlammCluster):
    """One node that has only a command line, which ends with `args`. close() checks that it stops cleanly."""

    options, properties = [], ""  # what a client needs besides `bootstrap`: as tool options, and as settings

    def __init__(self, *args, data=None, **options):
        self.args, self.given_data = args, data
        super().__init__(**options)
        self.port = self.ports[1]

    def data(self, node=1):
        return self.given_data or super().data(node)

    def listener_options(self):
        return ["--port", str(self.port)]

    def command(self, node):
        return [self.program, *self.listener_options(), "--data", self.data(), *self.args]

    def close(self):
        try:
            if self.processes and self.processes[1].poll() is None:
                self.stop()
        finally:
            super().close()


class MixedCluster(KlammCluster, KafkaCluster):
    """The nodes in the set `kafkas` run Apache Kafka when they next start. At first these are the extra controllers.

    Klamm's tool formats all nodes, so that Kafka uses only the features that klamm-broker has.
    """

    jvm = {"heap": "512m", "log": "broker"}

    def __init__(self, *args, **options):
        super().__init__(*args, **options)
        self.kafkas = set(self.controller_ports) - set(self.nodes)

    def kind(self, node):
        return KafkaCluster if node in self.kafkas else KlammCluster

    def command(self, node):
        return self.kind(node).command(self, node)

    def await_ready(self, node):
        self.kind(node).await_ready(self, node)


@contextlib.contextmanager
def cluster_tool(*options, stderr=None):
    """Runs `klamm cluster start`, and yields the JSON that it prints."""
    command = [BIN / "klamm", "cluster", "start", "--json", "--stop-on-eof", *map(str, options)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=stderr) as process:
        yield json.loads(process.stdout.readline())


def overrides(settings):
    """Returns the command line options for a dict of broker settings."""
    return repeated("--override", *(f"{key}={value}" for key, value in settings.items()))
