"""The interface and the shared code of KlammCluster and KafkaCluster."""

import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time

from .relay import Relay
from .run import release_ports, reserve_ports, wait_for_value, wait_until
from .wire import GROUP_RESOURCE, ProtocolError, Wire, check

CLUSTER_ID = "klammTestKafkaCluster0"


class ClusterError(AssertionError):
    """A node could not be formatted, started or stopped."""


class Cluster:
    """Combined nodes 1, 2, ... on this machine. Each keeps its directory and ports across a restart.

    The constructor only writes the properties files. Leaving a `with` block calls close(). A method that takes
    `*nodes` acts on all nodes if it gets none. Subclasses define storage_tool(), command() and await_ready().

    settings         lines for every node's properties file
    controllers      the number of further nodes that are only controllers
    dynamic          whether the files list bootstrap servers instead of voters
    relayed          whether cut() can cut the links between controllers
    home             the directory for all files; default: a temporary one
    ports            the client ports, followed by the controller ports; default: free ones
    process_options  further arguments for subprocess.Popen
    """

    def __init__(
        self,
        nodes=1,
        settings="",
        *,
        controllers=0,
        dynamic=False,
        relayed=False,
        home=None,
        ports=None,
        **process_options,
    ):
        self.home = pathlib.Path(home or tempfile.mkdtemp(prefix="klamm-cluster-"))
        self.home.mkdir(parents=True, exist_ok=True)
        self.reserved = [] if ports else reserve_ports(2 * nodes + controllers)
        ports = ports or self.reserved
        self.nodes = list(range(1, nodes + 1))
        self.ports = dict(zip(self.nodes, ports))
        self.controller_ports = dict(enumerate(ports[nodes:], 1))
        self.bootstrap = ",".join(map(self.address, self.nodes))
        self.controllers = ",".join(map(self.controller_address, self.controller_ports))
        links = [(node, other) for node in self.nodes for other in self.controller_ports if relayed and node != other]
        self.relays = {(node, other): Relay(self.controller_ports[other]) for node, other in links}
        self.process_options, self.processes, self.log_starts, self.closed = process_options, {}, {}, False
        for node in self.controller_ports:
            self.config_file(node).write_text(f"{self.node_settings(node, dynamic)}{settings}\n")

    def node_settings(self, node, dynamic):
        ports = self.controller_ports | {
            other: relay.port for (source, other), relay in self.relays.items() if source == node
        }
        voters = ",".join(f"{other}@{self.host(other)}:{port}" for other, port in ports.items())
        quorum = f"bootstrap.servers={self.controllers}" if dynamic else f"voters={voters}"
        client = f"PLAINTEXT://{self.address(node)}," if node in self.nodes else ""
        roles = "broker,controller\ninter.broker.listener.name=PLAINTEXT" if client else "controller"
        return f"""process.roles={roles}
node.id={node}
controller.quorum.{quorum}
controller.listener.names=CONTROLLER
listeners={client}CONTROLLER://{self.controller_address(node)}
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs={self.data(node)}
"""

    def configure(self, node, lines):
        """Appends to the node's properties. The last line for a key wins."""
        with open(self.config_file(node), "a") as file:
            file.write(lines)

    def kind(self, node):
        """Returns the class that describes the node's program."""
        return type(self)

    # Starting and stopping.

    def format(self, *nodes, flags=()):
        """Formats the data directories. start() does this too, if the program needs it."""
        command = [*self.storage_tool(), "format", "-t", CLUSTER_ID, *flags, "-c"]
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        tools = {
            node: subprocess.Popen([*command, self.config_file(node)], **output)
            for node in nodes or self.controller_ports
        }
        messages = {node: tool.communicate(timeout=300)[0] for node, tool in tools.items()}
        for node, tool in tools.items():
            if tool.returncode != 0:
                raise ClusterError(f"cannot format {self.data(node)}: {messages[node][-3000:]}")

    def start(self, *nodes):
        """Starts the nodes and waits until they serve clients. Returns the cluster."""
        nodes = nodes or list(self.controller_ports)
        need_format = [node for node in nodes if not self.kind(node).formats_itself]
        if unformatted := [node for node in need_format if not (self.data(node) / "meta.properties").exists()]:
            self.format(*unformatted)
        try:
            for node in nodes:
                self.launch(node)
            for node in nodes:
                if node in self.nodes:
                    self.await_ready(node)
        except BaseException:
            self.kill(*nodes)
            raise
        return self

    def launch(self, node=1):
        """Starts a node's process without waiting for it."""
        with open(self.log_file(node), "ab") as log:
            self.log_starts[node] = log.tell()
            stdout = log if self.kind(node).logs_to_stdout else subprocess.PIPE
            self.processes[node] = subprocess.Popen(
                self.command(node), stdout=stdout, stderr=log, **self.process_options
            )

    def stop(self, *nodes, seconds=None):
        """Stops the nodes with SIGTERM, one after another. Each must exit cleanly."""
        for node in nodes or self.processes:
            self.signal(node, signal.SIGTERM)
            code = self.await_exit(node, seconds or self.kind(node).stop_seconds)
            if code not in self.kind(node).clean_exit_codes:
                raise ClusterError(f"node {node} exited with {code}\n{self.log_tails()}")

    def kill(self, *nodes):
        """Ends the nodes with SIGKILL."""
        for node in nodes or self.processes:
            if node in self.processes:
                self.signal(node, signal.SIGKILL)
                self.await_exit(node, 20)

    def restart(self, *nodes, pause=0):
        """Kills the nodes, and starts them again after `pause` seconds."""
        self.kill(*nodes)
        time.sleep(pause)
        self.start(*nodes)

    def signal(self, node, number):
        self.processes[node].send_signal(number)

    def await_exit(self, node, seconds):
        code = self.processes[node].wait(seconds)
        if self.processes[node].stdout:
            self.processes[node].stdout.close()
        return code

    def cut(self, node):
        for ends, relay in self.relays.items():
            if node in ends:
                relay.whole.clear()

    def heal(self):
        for relay in self.relays.values():
            relay.whole.set()

    def close(self):
        """Kills the nodes and removes their files."""
        self.closed = True
        self.kill()
        for relay in self.relays.values():
            relay.close()
        release_ports(self.reserved)
        self.relays, self.reserved = {}, []
        shutil.rmtree(self.home, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    # Files.

    def save_files(self, directory):
        """Kills the nodes, and replaces `directory` with a copy of their files."""
        self.kill()
        shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(self.home, directory)

    def config_file(self, node=1):
        return self.home / f"node{node}.properties"

    def data(self, node=1):
        return self.home / f"data{node}"

    def log_file(self, node=1):
        return self.home / f"node{node}.log"

    def log_text(self, node=1):
        return self.log_file(node).read_text(errors="replace")

    def log_tails(self):
        return "".join(f"--- node {node}\n{self.log_text(node)[-3000:]}" for node in self.processes)

    def directory_id(self, node):
        return re.search(r"directory.id=(\S+)", (self.data(node) / "meta.properties").read_text())[1]

    def snapshots(self, node):
        checkpoints = (self.data(node) / "__cluster_metadata-0").glob("*.checkpoint")
        return sorted(path for path in checkpoints if int(path.name[:20]) > 0)

    def segments(self, node, partition):
        return sorted((self.data(node) / partition).glob("*.log"))

    def active_base_offset(self, node, partition):
        return int(self.segments(node, partition)[-1].stem)

    def cleaned_offset(self, node, partition):
        """Returns the offset below which the cleaner has compacted the replica."""
        file = self.data(node) / "cleaner-offset-checkpoint"
        entries = map(str.split, file.read_text().splitlines()[2:] if file.exists() else [])
        return next((int(offset) for topic, number, offset in entries if f"{topic}-{number}" == partition), 0)

    def replica(self, node, partition):
        return b"".join(path.read_bytes() for path in self.segments(node, partition))

    def uncompacted_replicas(self, partition):
        """Returns each node's batches from the highest active segment on. No cleaner has touched these."""
        start = max(self.active_base_offset(node, partition) for node in self.nodes)
        for node in self.nodes:
            data, at = self.replica(node, partition), 0
            while at < len(data) and int.from_bytes(data[at : at + 8], "big") < start:
                at += 12 + int.from_bytes(data[at + 8 : at + 12], "big")
            yield data[at:]

    def metadata_log(self, node):
        return self.replica(node, "__cluster_metadata-0")

    # Requests.

    def host(self, node):
        return "127.0.0.1"

    def address(self, node):
        return f"{self.host(node)}:{self.ports[node]}"

    def controller_address(self, node):
        return f"{self.host(node)}:{self.controller_ports[node]}"

    def connect(self, node=1, seconds=30):
        return Wire(self.address(node), seconds)

    def topics(self, node=1):
        """Returns the node's view of all topics: {name: [(partition, leader, replicas, isr), ...]}."""
        with self.connect(node) as wire:
            return wire.metadata()[1]

    def configure_group(self, group, settings):
        """Changes a group's settings, and waits until every node has them."""
        with self.connect() as wire:
            for key, value in settings.items():
                check(wire.set_config(group, key, str(value), GROUP_RESOURCE), f"{key} of {group}")
        for node in self.nodes:
            with self.connect(node) as wire:
                for key, value in settings.items():
                    wait_for_value(lambda: wire.config(group, key, GROUP_RESOURCE), str(value))

    def await_in_sync(self, seconds=60):
        """Waits until every node reports a leader and a full ISR for every partition."""

        def in_sync(node):
            partitions = (partition for topic in self.topics(node).values() for partition in topic)
            return all(leader > 0 and len(isr) == len(replicas) for _, leader, replicas, isr in partitions)

        wait_until(lambda: all(map(in_sync, self.nodes)), "all replicas are in sync", seconds, self.log_tails)

    def await_equal_replicas(self, seconds=30, compacted=False):
        """Waits until all nodes store the same bytes for every partition of every topic.

        With `compacted`, compares only the ends of the internal topics, which each node compacts at its own pace.
        """
        names = [f"{topic}-{number}" for topic, partitions in self.topics().items() for number, *_ in partitions]

        def copies(name):
            if compacted and name.startswith("__"):
                return set(self.uncompacted_replicas(name))
            return {self.replica(node, name) for node in self.nodes}

        def differing():
            try:
                return [name for name in names if len(copies(name)) > 1]
            except FileNotFoundError as renamed:  # by a cleaner
                return [renamed.filename]

        wait_until(lambda: not differing(), "the replicas are equal", seconds, differing)

    def leader(self, among=None, seconds=30, after=-1):
        """Returns (node, epoch) for the node that reports itself as the quorum's leader in an epoch after `after`."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            for node in among or self.controller_ports:
                try:
                    with Wire(self.controller_address(node), 1) as wire:
                        error, leader, epoch, _ = wire.describe_quorum()
                    if error == 0 and leader == node and epoch > after:
                        return node, epoch
                except (OSError, ProtocolError):
                    pass
            time.sleep(0.002)
        raise ClusterError(f"no controller leads after {seconds} s\n{self.log_tails()}")
