"""The Apache Kafka cluster of the incidents, and what its operator can do."""

from klammtest.kafka import KafkaCluster, free_ports
from klammtest.relay import Relay
from klammtest.run import wait_for_value, wait_until
from klammtest.wire import check

# The replicas of a topic's partitions. Each node leads two.
SPREAD = [(1, 2, 3), (2, 3, 1), (3, 1, 2), (1, 3, 2), (2, 1, 3), (3, 2, 1)]
# Each has one partition, so node 1 is every client's coordinator.
INTERNAL_TOPICS = ["__consumer_offsets", "__transaction_state"]
USER, PASSWORD = "app", "secret"
PLAIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
TIMEOUT_MS = 30_000

# The timeouts are longer than Kafka's defaults, or a busy machine would cause failovers.
SETTINGS = f"""broker.session.timeout.ms=15000
controller.quorum.fetch.timeout.ms=5000
controller.quorum.election.timeout.ms=2000
initial.broker.registration.timeout.ms=180000
min.insync.replicas=2
auto.create.topics.enable=false
auto.leader.rebalance.enable=false
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
num.network.threads=1
num.io.threads=4
log.cleaner.dedupe.buffer.size=4000000
log.index.size.max.bytes=200000
sasl.enabled.mechanisms=PLAIN
connections.max.reauth.ms=10000
listener.name.login.plain.sasl.jaas.config={PLAIN_LOGIN} user_{USER}="{PASSWORD}";
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,DIRECT:PLAINTEXT,RELAYED:PLAINTEXT,\\
  LOGIN:SASL_PLAINTEXT
"""


def listener_list(ports):
    return ",".join(f"{name}://127.0.0.1:{port}" for name, port in ports.items())


class OperatedCluster(KafkaCluster):
    jvm = {"heap": "400m", "log": "broker"}

    # Topics. `replicas` has the nodes of each partition, with the preferred leader first.

    def call(self, name, version, /, **values):
        with self.connect() as wire:
            return wire.call(name, version, timeoutMs=TIMEOUT_MS, **values)

    def create_topics(self, names, replicas, settings):
        """Also waits until all leaders serve them."""
        shape = {
            "numPartitions": -1,
            "replicationFactor": -1,
            "assignments": [dict(partitionIndex=index, brokerIds=nodes) for index, nodes in enumerate(replicas)],
            "configs": [dict(name=key, value=str(value)) for key, value in settings.items()],
        }
        for result in self.call("CreateTopics", 4, topics=[shape | {"name": name} for name in names])["topics"]:
            check(result["errorCode"], f"CreateTopics {result['name']}")

        def count_served(node):
            with self.connect(node) as wire:
                return sum(not error for name in names for error, _ in wire.list_offsets(name, len(replicas)))

        wait_for_value(lambda: sum(map(count_served, self.nodes)), len(names) * len(replicas), 60)

    def delete_topics(self, names):
        for result in self.call("DeleteTopics", 1, topicNames=names)["responses"]:
            check(result["errorCode"], f"DeleteTopics {result['name']}")

    def add_partitions(self, names, replicas):
        """Adds partitions to topics that have those of SPREAD."""
        shape = {"count": len(SPREAD) + len(replicas), "assignments": [dict(brokerIds=nodes) for nodes in replicas]}
        for result in self.call("CreatePartitions", 0, topics=[shape | {"name": name} for name in names])["results"]:
            check(result["errorCode"], f"CreatePartitions {result['name']}")

    def reassign(self, names, replicas):
        partitions = [dict(partitionIndex=index, replicas=nodes) for index, nodes in enumerate(replicas)]
        topics = [dict(name=name, partitions=partitions) for name in names]
        for topic in self.call("AlterPartitionReassignments", 0, topics=topics)["responses"]:
            for result in topic["partitions"]:
                check(result["errorCode"], f"AlterPartitionReassignments {topic['name']}")

    def set_quota(self, client_id, key, value):
        with self.connect() as wire:
            check(wire.set_quota("client-id", client_id, key, value), f"{key} of {client_id}")

    def await_healthy(self):
        """Waits until all replicas are in sync, and then elects the preferred leaders."""

        def has_preferred_leaders():
            self.call("ElectLeaders", 1, topicPartitions=None)
            partitions = [partition for topic in self.topics().values() for partition in topic]
            return all(leader == replicas[0] for _, leader, replicas, _ in partitions)

        self.await_in_sync(180)
        wait_until(has_preferred_leaders, "the preferred leaders lead", 60)


class IncidentCluster(OperatedCluster):
    """Three combined nodes. The clients have four routes to them:

    DIRECT    a plain listener
    RELAYED   a listener that is advertised through `node_relays`
    LOGIN     a listener with SASL/PLAIN
    BALANCER  the listener DIRECT, with a bootstrap address that survives change_addresses()
    """

    def __init__(self):
        self.unused_ports = free_ports(18)
        super().__init__(3, SETTINGS, ports=[self.unused_ports.pop() for _ in range(6)])
        self.listeners = {
            node: {name: self.unused_ports.pop() for name in ("DIRECT", "RELAYED", "LOGIN")} for node in self.nodes
        }
        self.node_relays = [Relay(self.listeners[node]["RELAYED"]) for node in self.nodes]
        self.balancer = Relay(self.listeners[1]["DIRECT"])
        self.configure_listeners()

    def configure_listeners(self):
        for node, relay in zip(self.nodes, self.node_relays):
            ports = self.listeners[node] | {"PLAINTEXT": self.ports[node], "CONTROLLER": self.controller_ports[node]}
            advertised = listener_list(ports | {"RELAYED": relay.port})
            self.configure(node, f"listeners={listener_list(ports)}\nadvertised.listeners={advertised}\n")

    def change_addresses(self):
        """Gives each node a new port for DIRECT. The nodes must be down."""
        for ports in self.listeners.values():
            ports["DIRECT"], self.unused_ports = self.unused_ports[0], [*self.unused_ports[1:], ports["DIRECT"]]
        self.balancer.target = self.listeners[1]["DIRECT"]
        self.configure_listeners()

    def bootstrap_of(self, route):
        relays = {"RELAYED": self.node_relays, "BALANCER": [self.balancer]}.get(route, [])
        ports = [relay.port for relay in relays] or [ports[route] for ports in self.listeners.values()]
        return ",".join(f"127.0.0.1:{port}" for port in ports)
