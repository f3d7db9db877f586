"""Downloads Apache Kafka from Maven Central, and runs its broker and tools.

usage: python3 -m klammtest.kafka COMMAND

  jars                     fetch the jars, print their folder
  up [NODES] [--home DIR]  start NODES combined nodes (default 1); the first listens on 127.0.0.1:19092
     [--version V]         of that release, such as 2.8.2, instead of the one in tests/support/peers/pom.xml
     [--zookeeper]         with ZooKeeper instead of KRaft; releases before 3.3 always use it
  down [--home DIR]        stop them and remove their data
  kill NODE [--home DIR]   kill -9 one of them
  start NODE [--home DIR]  start it again on its folder and port
  tool NAME ARGS...        run one of Kafka's tools by the name of its script, e.g. kafka-topics --list

With --home, the cluster uses the folder DIR and free ports, and writes its address to DIR/bootstrap.
"""

import contextlib
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import sys

from .cluster import Cluster, ClusterError
from .run import PEERS, ROOT, command_line, port_in_use, run, skip, wait_until

POM = ROOT / "tests" / "support" / "peers" / "pom.xml"
OLDER_POM = POM.parent / "older_kafka" / "pom.xml"
HOME = PEERS / "kafka"
LIBS = HOME / "libs"
CLASS_ARCHIVE = HOME.with_name(f"{HOME.name}-classes") / "kafka.jsa"  # peers.py builds it
BASE_PORT = 19092

TOOLS = {
    "kafka-topics": "org.apache.kafka.tools.TopicCommand",
    "kafka-console-producer": "org.apache.kafka.tools.ConsoleProducer",
    "kafka-console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "kafka-consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "kafka-share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "kafka-console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    "kafka-share-consumer-perf-test": "org.apache.kafka.tools.ShareConsumerPerformance",
    "kafka-verifiable-share-consumer": "org.apache.kafka.tools.VerifiableShareConsumer",
    "kafka-groups": "org.apache.kafka.tools.GroupsCommand",
    "kafka-get-offsets": "org.apache.kafka.tools.GetOffsetShell",
    "kafka-dump-log": "org.apache.kafka.tools.DumpLogSegments",
    "kafka-broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
    "kafka-configs": "org.apache.kafka.tools.ConfigCommand",
    "kafka-acls": "org.apache.kafka.tools.AclCommand",
    "kafka-storage": "kafka.tools.StorageTool",
    "kafka-log-dirs": "org.apache.kafka.tools.LogDirsCommand",
    "kafka-delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
    "kafka-leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
    "kafka-reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "kafka-replica-verification": "org.apache.kafka.tools.ReplicaVerificationTool",
    "kafka-metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
    "kafka-features": "org.apache.kafka.tools.FeatureCommand",
    "kafka-cluster": "org.apache.kafka.tools.ClusterTool",
    "kafka-transactions": "org.apache.kafka.tools.TransactionsCommand",
    "kafka-producer-perf-test": "org.apache.kafka.tools.ProducerPerformance",
    "kafka-consumer-perf-test": "org.apache.kafka.tools.ConsumerPerformance",
    "kafka-e2e-latency": "org.apache.kafka.tools.EndToEndLatency",
    "kafka-verifiable-producer": "org.apache.kafka.tools.VerifiableProducer",
    "kafka-verifiable-consumer": "org.apache.kafka.tools.VerifiableConsumer",
    "kafka-metadata-shell": "org.apache.kafka.shell.MetadataShell",
}

LOG_CONFIG = """rootLogger.level=WARN
rootLogger.appenderRefs=c
rootLogger.appenderRef.c.ref=C
appender.c.type=Console
appender.c.name=C
appender.c.target={target}
appender.c.layout.type=PatternLayout
appender.c.layout.pattern=%d %p %m (%c{{1}})%n
logger.k.name=kafka.server.KafkaRaftServer
logger.k.level=INFO
"""


def fetch_jars(pom, folder, name, *options):
    """Downloads a pom's dependencies once, and returns their folder. A marker file records that they are complete."""
    marker = folder / ".complete"
    if marker.exists() and marker.read_text() == pom.read_text():
        return folder
    shutil.rmtree(folder, ignore_errors=True)  # the previous release's jars would stay on the class path
    folder.mkdir(parents=True)
    print(f"kafka: fetching the jars of {name} from Maven Central", file=sys.stderr)
    goal = ["dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={folder}"]
    if subprocess.run(["mvn", "-B", "-q", "-f", str(pom), *goal, *options], stdout=sys.stderr).returncode != 0:
        raise ClusterError(f"cannot fetch {name}")
    marker.write_text(pom.read_text())
    return folder


def jars():
    fetch_jars(POM, LIBS, "Apache Kafka")
    for log, target in (("tool", "SYSTEM_ERR"), ("broker", "SYSTEM_OUT")):
        file, text = HOME / f"log4j2-{log}.properties", LOG_CONFIG.format(target=target)
        if not file.exists() or file.read_text() != text:
            file.write_text(text)
    return LIBS


def release_of(version):
    """Returns (2, 8) for "2.8.2"."""
    if not re.fullmatch(r"\d+\.\d+\.\d+", version):
        raise ClusterError(f"'{version}' is not a release of Apache Kafka, such as 2.8.2")
    return tuple(map(int, version.split(".")[:2]))


def older_jars(version):
    """Returns the folder with the broker of another release. It logs through slf4j-simple, which needs no file."""
    options = [f"-Dkafka.version={version}", *["-Pbefore-2.4"] * (release_of(version) < (2, 4))]
    loggers = "-DexcludeArtifactIds=slf4j-log4j12,slf4j-reload4j,logback-classic,logback-core"
    return fetch_jars(OLDER_POM, PEERS / f"kafka-{version}-broker", f"Apache Kafka {version}", *options, loggers)


def quick_start_options():
    """Returns options for a short-lived JVM. Its class path must start with Kafka's jars."""
    # The JVM would warn about an outdated archive on standard output.
    archive = [f"-XX:SharedArchiveFile={CLASS_ARCHIVE}", "-Xlog:disable"] if CLASS_ARCHIVE.exists() else []
    return ["-XX:TieredStopAtLevel=1", *archive]


def server_options():
    """Returns the JVM options of a broker or a measured client. They favor a quick start only in ./dev test."""
    return ["-XX:+UseG1GC", *(quick_start_options() if os.environ.get("KLAMM_SHORT_LIVED_KAFKA") else [])]


def java(main_class, *args, heap="256m", log="tool", class_path=()):
    """Returns the command line for a main class. Kafka's jars come before `class_path`."""
    jars()
    options = ["-XX:+UseSerialGC", *quick_start_options()] if log == "tool" else server_options()
    return [
        "java",
        f"-Xmx{heap}",
        *options,
        "-Djava.awt.headless=true",
        f"-Dlog4j2.configurationFile={HOME}/log4j2-{log}.properties",
        "-cp",
        ":".join(map(str, [f"{LIBS}/*", *class_path])),
        main_class,
        *map(str, args),
    ]


def older_java(version, main_class, *args):
    """Returns the command line for a main class of another release."""
    levels = {"defaultLogLevel": "warn", "log.kafka.server.KafkaServer": "info", "showDateTime": "true"}
    levels["log.kafka.server.KafkaRaftServer"] = "info"
    zookeeper = ["admin.enableServer=false", "forceSync=no", "jmx.log4j.disable=true", "4lw.commands.whitelist=dump"]
    return [
        "java",
        "-Xmx512m",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
        *(f"-Dorg.slf4j.simpleLogger.{name}={value}" for name, value in levels.items()),
        *(f"-Dzookeeper.{setting}" for setting in zookeeper),
        "-cp",
        f"{older_jars(version)}/*",
        main_class,
        *map(str, args),
    ]


def tool(name, *args):
    """Returns the command line for a tool. `name` is the name of its script."""
    return java(TOOLS[name], *args)


def java_tool(name, *args, **options):
    return run(*tool(name, *args), **options)


def need_java():
    if shutil.which("java") is None:
        skip("java not found")


class KafkaCluster(Cluster):
    """Apache Kafka with its default settings."""

    name, jvm = "Apache Kafka", {"heap": "1g", "log": "broker"}
    formats_itself, logs_to_stdout, stop_seconds, clean_exit_codes = False, True, 120, [0, 128 + signal.SIGTERM]

    def storage_tool(self):
        return tool("kafka-storage")

    def command(self, node):
        return java("kafka.Kafka", self.config_file(node), **self.jvm)

    def await_ready(self, node):
        def is_ready():
            if (code := self.processes[node].poll()) is not None:
                raise ClusterError(f"node {node} exited with {code} while it started\n{self.log_tails()}")
            log = self.log_file(node).read_bytes()[self.log_starts[node] :]
            return re.search(rb"Kafka Server started|\[KafkaServer id=\d+\] started", log)

        wait_until(is_ready, f"node {node} is ready", 300, self.log_tails)


class SmallKafkaCluster(KafkaCluster):
    """Apache Kafka with a small heap, small internal topics and short timeouts. A single node needs these settings."""

    jvm = {"heap": "512m", "log": "broker"}

    def node_settings(self, node, dynamic):
        copies = min(len(self.nodes), 3)
        return f"""{super().node_settings(node, dynamic)}
num.partitions=1
default.replication.factor={copies}
min.insync.replicas={max(1, copies - 1)}
offsets.topic.replication.factor={copies}
offsets.topic.num.partitions=8
transaction.state.log.replication.factor={copies}
transaction.state.log.min.isr={max(1, copies - 1)}
transaction.state.log.num.partitions=8
transaction.abort.timed.out.transaction.cleanup.interval.ms=500
share.coordinator.state.topic.num.partitions=8
share.coordinator.state.topic.replication.factor={copies}
share.coordinator.state.topic.min.isr={max(1, copies - 1)}
group.initial.rebalance.delay.ms=0
group.consumer.min.heartbeat.interval.ms=500
group.share.min.heartbeat.interval.ms=500
group.share.heartbeat.interval.ms=500
group.share.min.record.lock.duration.ms=1000
broker.heartbeat.interval.ms=1000
broker.session.timeout.ms=6000
"""


class DetachedKafkaCluster(SmallKafkaCluster):
    """Nodes that outlive this process. Any process can kill and start them by opening `home` with `nodes=0`."""

    def __init__(self, home, nodes=0, settings="", ports=None):
        super().__init__(nodes, settings, home=home, ports=ports, start_new_session=True)

    def pid_file(self, node):
        return self.home / f"node{node}.pid"

    def pid(self, node):
        """Returns None unless the node runs. Another program may have reused its process id."""
        with contextlib.suppress(OSError):
            pid = int(self.pid_file(node).read_text())
            return pid if self.config_file(node).name.encode() in command_line(pid) else None

    def start(self, *nodes):
        super().start(*nodes)
        if self.nodes:
            (self.home / "bootstrap").write_text(self.bootstrap)
        return self

    def launch(self, node=1):
        super().launch(node)
        self.pid_file(node).write_text(str(self.processes[node].pid))

    def kill(self, *nodes):
        for node in nodes or [int(file.stem.removeprefix("node")) for file in self.home.glob("node*.pid")]:
            if pid := self.pid(node):
                os.kill(pid, signal.SIGKILL)
            wait_until(lambda: not self.pid(node), f"node {node} ends")
        super().kill(*nodes)


class OlderKafkaCluster(DetachedKafkaCluster):
    """Another release, with KRaft. The file `version` in `home` names it for other processes."""

    def __init__(self, home, version, nodes=0, ports=None):
        self.version = version
        super().__init__(home, nodes, "log.cleaner.dedupe.buffer.size=4194304\nlog.cleaner.backoff.ms=500", ports)
        (self.home / "version").write_text(version)

    def storage_tool(self):
        return older_java(self.version, "kafka.tools.StorageTool")

    def command(self, node):
        return older_java(self.version, "kafka.Kafka", self.config_file(node))


class ZooKeeperKafkaCluster(OlderKafkaCluster):
    """Another release, with one ZooKeeper server. That is node 0, and listens on the first controller port."""

    formats_itself = True

    def node_settings(self, node, dynamic):
        kraft = re.compile(r"^(process\.roles|node\.id|controller\.|listener|inter\.broker).*\n", re.MULTILINE)
        return f"""{kraft.sub("", super().node_settings(node, dynamic))}
broker.id={node}
listeners=PLAINTEXT://{self.address(node)}
zookeeper.connect={self.controller_address(1)}
zookeeper.connection.timeout.ms=60000
zookeeper.session.timeout.ms=18000
"""

    def start(self, *nodes):
        address = f"clientPortAddress=127.0.0.1\nclientPort={self.controller_ports[1]}"
        self.config_file(0).write_text(f"dataDir={self.data(0)}\n{address}\ntickTime=2000\n")
        super().launch(0)
        try:
            return super().start(*nodes)
        except BaseException:
            self.kill(0)
            raise

    def command(self, node):
        if node != 0:
            return super().command(node)
        return older_java(self.version, "org.apache.zookeeper.server.ZooKeeperServerMain", self.config_file(0))

    def launch(self, node=1):
        """First waits for ZooKeeper, and for the session of a killed broker to end. The broker would exit otherwise."""
        port = int(re.search(r"clientPort=(\d+)", self.config_file(0).read_text())[1])

        def is_free():
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 5) as zookeeper:
                zookeeper.sendall(b"dump")
                sessions = zookeeper.makefile().read()
                return "Sessions with Ephemerals" in sessions and f"/brokers/ids/{node}\n" not in sessions

        wait_until(is_free, f"ZooKeeper has no session of node {node}", 120, self.log_tails)
        super().launch(node)


def open_cluster(home):
    """Returns the cluster that another process has started in `home`."""
    if not (home / "version").exists():
        return DetachedKafkaCluster(home)
    kind = ZooKeeperKafkaCluster if (home / "node0.properties").exists() else OlderKafkaCluster
    return kind(home, (home / "version").read_text())


def new_cluster(home, nodes, ports, version=None, zookeeper=False):
    if zookeeper and (not version or release_of(version) >= (4, 0)):
        raise ClusterError("--zookeeper needs a --version before 4.0")
    if not version:
        return DetachedKafkaCluster(home, nodes, ports=ports)
    kind = ZooKeeperKafkaCluster if zookeeper or release_of(version) < (3, 3) else OlderKafkaCluster
    return kind(home, version, nodes, ports)


def free_ports(count):
    """Returns distinct unused ports for nodes that outlive this process.

    They are below the ephemeral range that outgoing connections and reserve_ports() use, so a killed node can get its
    port back.
    """
    held, ports = [], []
    while len(ports) < count:
        port, candidate = random.randrange(20_000, 32_000), socket.socket()
        try:
            candidate.bind(("127.0.0.1", port))
        except OSError:
            candidate.close()
            continue
        held.append(candidate)
        ports.append(port)
    for reservation in held:
        reservation.close()
    return ports


def up(home, nodes, has_own_home, version, zookeeper):
    need_java()
    DetachedKafkaCluster(home).close()
    fixed_ports = [first + n for first in (BASE_PORT, BASE_PORT + 101) for n in range(nodes)]
    ports = free_ports(2 * nodes) if has_own_home else fixed_ports
    if port_in_use(ports[0]):
        raise ClusterError(f"another program listens on port {ports[0]}; stop it first")
    print(f"kafka: starting {nodes} node(s)", file=sys.stderr)
    cluster = new_cluster(home, nodes, ports, version, zookeeper).start()
    option = f" --home {home}" if has_own_home else ""
    print(f"Apache Kafka is ready on {cluster.bootstrap} (stop it: ./dev kafka down{option})")


def take_option(args, name):
    """Removes an option and its value from `args`. Returns the value, or None."""
    if name not in args[:-1]:
        return None
    at = args.index(name)
    del args[at]
    return args.pop(at)


def main(args):
    own_home = take_option(args, "--home")
    home = pathlib.Path(own_home or HOME / "run")
    verb, *rest = args or [None]
    if verb == "jars":
        print(jars())
    elif verb == "up":
        version, nodes = take_option(rest, "--version"), [word for word in rest if word != "--zookeeper"] or ["1"]
        if len(nodes) > 1 or not nodes[0].isdigit():
            sys.exit(__doc__)
        up(home, int(nodes[0]), bool(own_home), version, "--zookeeper" in rest)
    elif verb == "down":
        DetachedKafkaCluster(home).close()
        print("Apache Kafka is stopped, its data removed")
    elif verb in ("kill", "start") and len(rest) == 1:
        cluster, node = open_cluster(home), int(rest[0])
        if not cluster.config_file(node).exists():
            raise ClusterError(f"there is no node {node} in {home}")
        if verb == "kill":
            cluster.kill(node)
        elif not cluster.pid(node):
            cluster.launch(node)
            cluster.await_ready(node)
    elif verb == "tool" and rest:
        name = rest[0].removesuffix(".sh")
        if name not in TOOLS:
            sys.exit(f"kafka: no tool '{name}'; there are: {', '.join(sorted(TOOLS))}")
        os.execvp("java", tool(name, *rest[1:]))
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except AssertionError as error:
        sys.exit(f"kafka: {error}")
