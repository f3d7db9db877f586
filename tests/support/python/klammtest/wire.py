"""A minimal protocol client for benchmarks and tests.

It is independent, so that a client under test never prepares or checks its own run.
"""
import socket
import struct
import time

NO_ERROR, UNKNOWN_TOPIC, REQUEST_TIMED_OUT, TOPIC_EXISTS, INVALID_PARTITIONS = 0, 3, 7, 36, 37
NOT_SERVED_YET = (UNKNOWN_TOPIC, 5, 6)  # LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER; normal just after topic creation
COORDINATOR_LOADS = (14, 15)
TOPIC_RESOURCE, INCREMENTAL_SET = 2, 0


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


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def array(items):
    return struct.pack(">i", len(items)) + b"".join(items)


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


class Reader:
    """Decodes a response. The compact types of flexible versions must have one-byte lengths."""

    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, form):
        """Returns one value for each letter of `form`. The letters are those of `struct`, and S for a string."""
        values = [self.text() if letter == "S" else self.field(letter) for letter in form]
        return values[0] if len(values) == 1 else values

    def field(self, form):
        (value,) = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return value

    def bytes(self, length):
        return self.field(f"{max(0, length)}s")

    def text(self):
        return self.bytes(self.take("h")).decode()

    def array(self, form):
        return [self.take(form) for _ in range(self.take("i"))]

    def compact_length(self):
        return max(0, self.take("B") - 1)

    def tagged_fields(self):
        for _ in range(self.take("B")):
            _tag, size = self.take("BB")
            self.bytes(size)

    def only_topic(self):
        """Skips to the first field after the name, in an array of one topic."""
        self.take("iS")
        return self

    def after_throttle_time(self):
        self.take("i")
        return self


class Wire:
    """One connection, one request at a time. A method that changes one topic returns the error code.

    Threading: one thread.
    """

    def __init__(self, bootstrap, seconds=30):
        host, port = bootstrap.split(",")[0].rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=seconds)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send(self, key, version, body):
        self.correlation += 1
        request = struct.pack(">hhi", key, version, self.correlation) + text("wire") + body
        self.socket.sendall(struct.pack(">i", len(request)) + request)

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

    def request(self, key, version, body, flexible=False):
        """Sends a request and returns a Reader for the body of its response."""
        self.send(key, version, b"\0" + body if flexible else body)
        if (frame := self.receive()) is None:
            raise ProtocolError("the broker closed the connection")
        response = Reader(frame)
        if response.take("i") != self.correlation:
            raise ProtocolError("the response does not match the request")
        if flexible:
            response.tagged_fields()
        return response

    def api_versions(self):
        check(self.request(18, 0, b"").take("h"), "ApiVersions")

    def create(self, topic, partitions, configs=(), timeout_ms=10_000, replicas=1):
        settings = array([text(key) + text(value) for key, value in configs])
        topics = array([text(topic) + struct.pack(">ih", partitions, replicas) + array([]) + settings])
        response = self.request(19, 2, topics + struct.pack(">i?", timeout_ms, False))
        return response.after_throttle_time().only_topic().take("h")

    def create_topics(self, topics, partitions=1, configs=()):
        """Creates topics on a single node, and waits until it serves them."""
        for topic in topics:
            check(self.create(topic, partitions, configs, 30_000), f"CreateTopics {topic}")
            self.await_served(topic, partitions)

    def delete(self, topic, timeout_ms=10_000):
        response = self.request(20, 1, array([text(topic)]) + struct.pack(">i", timeout_ms))
        return response.after_throttle_time().only_topic().take("h")

    def add_partitions(self, topic, count):
        topics = array([text(topic) + struct.pack(">ii", count, -1)])
        response = self.request(37, 0, topics + struct.pack(">i?", 10_000, False))
        return response.after_throttle_time().only_topic().take("h")

    def set_config(self, topic, key, value):
        change = text(key) + bytes([INCREMENTAL_SET]) + text(value)
        response = self.request(44, 0, array([bytes([TOPIC_RESOURCE]) + text(topic) + array([change])]) + b"\0")
        _resources, error = response.after_throttle_time().take("ih")
        return error

    def set_quota(self, entity_type, name, key, value):
        """A name of None stands for the default entity."""
        entity = array([text(entity_type) + (struct.pack(">h", -1) if name is None else text(name))])
        response = self.request(49, 0, array([entity + array([text(key) + struct.pack(">d?", value, False)])]) + b"\0")
        _entries, error = response.after_throttle_time().take("ih")
        return error

    def config(self, topic, key):
        response = self.request(32, 1, array([bytes([TOPIC_RESOURCE]) + text(topic) + array([text(key)])]) + b"\0")
        _resources, error = response.after_throttle_time().take("ih")
        check(error, f"DescribeConfigs {topic}")
        _message, _type, _topic, _configs, _key, value = response.take("SbSiSS")
        return value

    def metadata(self, topic=None):
        """Returns (nodes, topics): {id: "host:port"} and {name: [(partition, leader, replicas, isr), ...]}."""
        response = self.request(3, 1, array([text(topic)]) if topic else struct.pack(">i", -1))
        nodes, topics = {}, {}
        for _ in range(response.take("i")):
            node, host, port, _rack = response.take("iSiS")
            nodes[node] = f"{host}:{port}"
        _controller, count = response.take("ii")
        for _ in range(count):
            _error, name, _internal = response.take("hS?")
            partitions = []
            for _ in range(response.take("i")):
                _error, partition, leader = response.take("hii")
                partitions.append((partition, leader, tuple(response.array("i")), tuple(response.array("i"))))
            topics[name] = sorted(partitions)
        return nodes, topics

    def has_leaders(self, topic):
        partitions = self.metadata(topic)[1][topic]
        return bool(partitions) and all(leader >= 0 for _, leader, _, _ in partitions)

    def list_offsets(self, topic, partitions):
        """Returns (error, end offset) for each partition."""
        latest = array([struct.pack(">iq", partition, -1) for partition in range(partitions)])
        response = self.request(2, 1, struct.pack(">i", -1) + array([text(topic) + latest]))
        return [(error, offset) for _partition, error, _time, offset in response.only_topic().array("ihqq")]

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
            response = self.request(9, 1, text(group) + array([text(topic) + array([struct.pack(">i", 0)])]))
            _partitions, _partition, offset, _metadata, error = response.only_topic().take("iiqSh")
            if error not in COORDINATOR_LOADS:
                check(error, f"OffsetFetch {group}")
                return offset
            time.sleep(0.02)

    def produce(self, topic, batches, partition=0, acks=1, transactional_id=None):
        identity = text(transactional_id) if transactional_id else struct.pack(">h", -1)
        topics = array([text(topic) + array([struct.pack(">ii", partition, len(batches)) + batches])])
        response = self.request(0, 7, identity + struct.pack(">hi", acks, 10_000) + topics)  # zstd needs version 7
        _partitions, _partition, error = response.only_topic().take("iih")
        return error

    def produce_one(self, topic, value=b"first"):
        """Appends a record to partition 0. Returns False if the broker does not know or lead it yet."""
        if (error := self.produce(topic, one_record_batch(value))) in NOT_SERVED_YET:
            return False
        check(error, f"Produce {topic}")
        return True

    def fetch(self, topic, partition):
        """Fetches the first megabyte of batches, from offset 0. Returns (error, bytes)."""
        topics = array([text(topic) + array([struct.pack(">iqi", partition, 0, 1_000_000)])])
        response = self.request(1, 4, struct.pack(">iiiib", -1, 0, 0, 1_000_000, 0) + topics)
        _partitions, _partition, error = response.after_throttle_time().only_topic().take("iih")
        _high_watermark, _last_stable_offset, aborted, length = response.take("qqii")
        assert aborted <= 0
        return error, response.bytes(length)

    def describe_quorum(self):
        """Returns (error, leader, epoch, {voter: fetched offset}). Only the leader responds without an error."""
        name = b"__cluster_metadata"
        topics = b"\x02" + bytes([len(name) + 1]) + name + b"\x02" + struct.pack(">i", 0) + b"\0\0"
        response = self.request(55, 0, topics + b"\0", flexible=True)
        if error := response.take("h"):
            return error, -1, -1, {}
        response.compact_length()  # one topic
        response.bytes(response.compact_length())  # its name
        _partitions, _partition, error, leader, epoch, _high_watermark = response.take("Bihiiq")
        ends = {}
        for _ in range(response.compact_length()):
            voter, ends[voter] = response.take("iq")
            response.tagged_fields()
        return error, leader, epoch, ends
