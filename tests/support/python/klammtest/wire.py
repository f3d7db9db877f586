"""A minimal protocol client for benchmarks and tests.

It shares only the schema with Klamm, so that a client under test never prepares or checks its own run.
"""

import socket
import struct
import time

from .messages import api, api_keys, parse_response, request_body, request_header

NO_ERROR, UNKNOWN_TOPIC, REQUEST_TIMED_OUT, TOPIC_EXISTS, INVALID_PARTITIONS = 0, 3, 7, 36, 37
NOT_SERVED_YET = (UNKNOWN_TOPIC, 5, 6)  # LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER; normal just after topic creation
COORDINATOR_LOADS = (14, 15)
TOPIC_RESOURCE, GROUP_RESOURCE, SET = 2, 32, 0


class ProtocolError(Exception):
    """The broker's response is missing, invalid or an unexpected error."""


def check(error, request):
    if error:
        raise ProtocolError(f"{request}: error {error}")


def crc32c_table():
    table = []
    for byte in range(256):
        for _ in range(8):
            byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
        table.append(byte)
    return table


TABLE = crc32c_table()


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = TABLE[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def one_record_batch(value=b"hi", producer=None, *, key=None, magic=2, count=1, last_delta=0, crc=None, length=None):
    """Builds a batch with one record. Every length must fit in a one-byte varint.

    With `producer`, an (id, epoch) pair, the batch begins a transaction. The arguments after `key` can corrupt it.
    """
    now = int(time.time() * 1000)
    body = (
        b"\x00\x00\x00"
        + (b"\x01" if key is None else bytes([len(key) * 2]) + key)
        + bytes([len(value) * 2])
        + value
        + b"\x00"
    )
    record = bytes([len(body) * 2]) + body
    attributes, identity = (0x10, (*producer, 0)) if producer else (0, (-1, -1, -1))
    checked = struct.pack(">hiqqqhii", attributes, last_delta, now, now, *identity, count) + record
    length, crc = 9 + len(checked) if length is None else length, crc32c(checked) if crc is None else crc
    return struct.pack(">qiibI", 0, length, -1, magic, crc) + checked


class Wire:
    """One connection. A method that changes one topic returns the error code.

    With `login`, a (user, password) pair, it uses SASL/PLAIN. `source` is the local address.

    Threading: one thread.
    """

    client_id = "wire"

    def __init__(self, bootstrap, seconds=30, *, login=None, source=None):
        host, port = bootstrap.split(",")[0].rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), seconds, source and (source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation = 0
        if login:
            check(self.call("SaslHandshake", 1, mechanism="PLAIN")["errorCode"], "SaslHandshake")
            token = "\0".join(["", *login]).encode()
            check(self.call("SaslAuthenticate", 1, authBytes=token)["errorCode"], "SaslAuthenticate")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    # Bytes, for malformed requests and for timing the broker without the codec.

    def send_frame(self, frame):
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)

    def send(self, key, version, body):
        self.correlation += 1
        self.send_frame(request_header(key, version, self.correlation, self.client_id) + body)

    def receive_bytes(self, count):
        data = b""
        while len(data) < count:
            if not (part := self.socket.recv(count - len(data))):
                raise ConnectionResetError
            data += part
        return data

    def receive(self):
        """Returns the next frame, or None if the broker closed the connection."""
        try:
            return self.receive_bytes(struct.unpack(">i", self.receive_bytes(4))[0])
        except ConnectionResetError:
            return None

    def request(self, key, version, body):
        """Sends a request and returns the frame of its response."""
        self.send(key, version, body)
        if (frame := self.receive()) is None:
            raise ProtocolError("the broker closed the connection")
        if struct.unpack_from(">i", frame) != (self.correlation,):
            raise ProtocolError("the response does not match the request")
        return frame

    def api_versions(self):
        """Decodes only the error, because benchmarks time this call."""
        check(*struct.unpack_from(">h", self.request(18, 0, b""), 4), "ApiVersions")

    # Messages, as the dicts of messages.py.

    def send_request(self, name, version, /, **values):
        self.send(api(name).key, version, request_body(name, version, values))

    def call(self, name, version, /, **values):
        return parse_response(name, version, self.request(api(name).key, version, request_body(name, version, values)))

    def served(self):
        """Returns {name: versions} for the APIs of this listener."""
        names = {key: name for name, key in api_keys().items()}
        listed = {names[entry["apiKey"]]: entry for entry in self.call("ApiVersions", 0)["apiKeys"]}
        return {
            name: range(max(entry["minVersion"], api(name).request.versions.first), entry["maxVersion"] + 1)
            for name, entry in listed.items()
        }

    def create(self, topic, partitions, configs=(), timeout_ms=10_000, replicas=1):
        settings = [dict(name=key, value=str(value)) for key, value in configs]
        topics = [dict(name=topic, numPartitions=partitions, replicationFactor=replicas, configs=settings)]
        return self.call("CreateTopics", 2, topics=topics, timeoutMs=timeout_ms)["topics"][0]["errorCode"]

    def create_topics(self, topics, partitions=1, configs=()):
        """Creates topics on a single node, and waits until it serves them."""
        for topic in topics:
            check(self.create(topic, partitions, configs, 30_000), f"CreateTopics {topic}")
            self.await_served(topic, partitions)

    def delete(self, topic, timeout_ms=10_000):
        return self.call("DeleteTopics", 1, topicNames=[topic], timeoutMs=timeout_ms)["responses"][0]["errorCode"]

    def add_partitions(self, topic, count):
        topics = [dict(name=topic, count=count, assignments=None)]
        return self.call("CreatePartitions", 0, topics=topics, timeoutMs=10_000)["results"][0]["errorCode"]

    def set_config(self, name, key, value, kind=TOPIC_RESOURCE):
        change = dict(name=key, configOperation=SET, value=value)
        resources = [dict(resourceType=kind, resourceName=name, configs=[change])]
        return self.call("IncrementalAlterConfigs", 0, resources=resources)["responses"][0]["errorCode"]

    def set_quota(self, entity_type, name, key, value):
        """A name of None stands for the default entity."""
        entry = dict(entity=[dict(entityType=entity_type, entityName=name)], ops=[dict(key=key, value=value)])
        return self.call("AlterClientQuotas", 0, entries=[entry])["entries"][0]["errorCode"]

    def config(self, name, key, kind=TOPIC_RESOURCE):
        resources = [dict(resourceType=kind, resourceName=name, configurationKeys=[key])]
        (result,) = self.call("DescribeConfigs", 1, resources=resources)["results"]
        check(result["errorCode"], f"DescribeConfigs {name}")
        return result["configs"][0]["value"]

    def metadata(self, topic=None):
        """Returns (nodes, topics): {id: "host:port"} and {name: [(partition, leader, replicas, isr), ...]}."""

        def row(partition):
            return (
                partition["partitionIndex"],
                partition["leaderId"],
                tuple(partition["replicaNodes"]),
                tuple(partition["isrNodes"]),
            )

        response = self.call("Metadata", 1, topics=[dict(name=topic)] if topic else None)
        nodes = {broker["nodeId"]: f"{broker['host']}:{broker['port']}" for broker in response["brokers"]}
        return nodes, {topic["name"]: sorted(map(row, topic["partitions"])) for topic in response["topics"]}

    def has_leaders(self, topic):
        partitions = self.metadata(topic)[1][topic]
        return bool(partitions) and all(leader >= 0 for _, leader, _, _ in partitions)

    def list_offsets(self, topic, partitions, timestamp=-1):
        """Returns (error, offset) for each partition. The timestamp -1 asks for the end, and -2 for the start."""
        wanted = [dict(partitionIndex=partition, timestamp=timestamp) for partition in range(partitions)]
        response = self.call("ListOffsets", 1, replicaId=-1, topics=[dict(name=topic, partitions=wanted)])
        return [(partition["errorCode"], partition["offset"]) for partition in response["topics"][0]["partitions"]]

    def end_offsets(self, topic, partitions):
        """Returns the sum of the end offsets, which is the record count if nothing was deleted."""
        results = self.list_offsets(topic, partitions)
        for error, _ in results:
            check(error, f"ListOffsets {topic}")
        return sum(offset for _, offset in results)

    def await_served(self, topic, partitions, seconds=30):
        """Waits until this broker accepts requests for the partitions. It must be the leader of all of them."""
        deadline = time.monotonic() + seconds
        while error := next((error for error, _ in self.list_offsets(topic, partitions) if error), NO_ERROR):
            if error not in NOT_SERVED_YET or time.monotonic() > deadline:
                raise ProtocolError(f"{topic} is not served: error {error}")
            time.sleep(0.02)

    def committed(self, group, topic):
        """Returns the group's committed offset for partition 0, or -1 if there is none."""
        while True:
            response = self.call("OffsetFetch", 1, groupId=group, topics=[dict(name=topic, partitionIndexes=[0])])
            result = response["topics"][0]["partitions"][0]
            if result["errorCode"] not in COORDINATOR_LOADS:
                check(result["errorCode"], f"OffsetFetch {group}")
                return result["committedOffset"]
            time.sleep(0.02)

    def produce(self, topic, batches, partition=0, acks=1, transactional_id=None):
        data = [dict(name=topic, partitionData=[dict(index=partition, records=batches)])]
        request = dict(transactionalId=transactional_id, acks=acks, timeoutMs=10_000, topicData=data)
        response = self.call("Produce", 7, **request)  # zstd needs version 7
        return response["responses"][0]["partitionResponses"][0]["errorCode"]

    def produce_one(self, topic, value=b"first"):
        """Appends a record to partition 0. Returns False if the broker does not know or lead it yet."""
        if (error := self.produce(topic, one_record_batch(value))) in NOT_SERVED_YET:
            return False
        check(error, f"Produce {topic}")
        return True

    def fetch(self, topic, partition):
        """Fetches the first megabyte of batches, from offset 0. Returns (error, bytes)."""
        topics = [dict(topic=topic, partitions=[dict(partition=partition, partitionMaxBytes=1_000_000)])]
        result = self.call("Fetch", 4, maxBytes=1_000_000, topics=topics)["responses"][0]["partitions"][0]
        assert not result["abortedTransactions"]
        return result["errorCode"], result["records"] or b""

    def describe_quorum(self):
        """Returns (error, leader, epoch, {voter: fetched offset}). Only the leader responds without an error."""
        response = self.call("DescribeQuorum", 0, topics=[dict(topicName="__cluster_metadata", partitions=[{}])])
        if response["errorCode"]:
            return response["errorCode"], -1, -1, {}
        result = response["topics"][0]["partitions"][0]
        ends = {voter["replicaId"]: voter["logEndOffset"] for voter in result["currentVoters"]}
        return result["errorCode"], result["leaderId"], result["leaderEpoch"], ends
