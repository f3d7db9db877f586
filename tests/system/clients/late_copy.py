"""Shows that Java's idempotent producer on Apache Kafka can store a record twice.
tests/sim/README.md allows Klamm the same behavior.

A proxy holds back two Produce requests, as a slow broker or network would. The first batch expires, so the producer
sends the second one again under a new epoch. Just before that copy, the proxy delivers what it has held back.

usage: late_copy.py      prints each Produce request and the log; exits with 0 if the log has the duplicate
"""

import contextlib
import socket
import struct
import subprocess
import sys
import threading
import time

from klammtest import kafka
from klammtest.harness import create_served_topic, run_tool
from klammtest.kafka import SmallKafkaCluster
from klammtest.relay import Relay

TOPIC = "late"
TIMEOUT = 12  # request and delivery timeout, in seconds
BATCH_START = b"\xff\xff\xff\xff\x02"  # a producer's leader epoch and the magic byte
EPOCH_AT = 39  # offset from BATCH_START; the base sequence follows
ERROR_AT = 31  # offset in a Produce v13 response frame with one partition


def read_frame(source):
    length = source.recv(4, socket.MSG_WAITALL)
    return length and length + source.recv(int.from_bytes(length, "big"), socket.MSG_WAITALL)


def epoch_and_sequence(request):
    return struct.unpack_from(">hi", request, request.index(BATCH_START) + EPOCH_AT)


def produce(broker, request, note=""):
    broker.sendall(request)
    response = read_frame(broker)
    print(
        "epoch {}, sequence {}: error {}".format(
            *epoch_and_sequence(request), *struct.unpack_from(">h", response, ERROR_AT)
        ),
        note,
    )
    return response


class HoldingProxy(Relay):
    """Passes on the first Produce request and holds back the next two until it sees a new epoch."""

    def __init__(self, target):
        self.seen = 0
        self.held = []
        self.responded = threading.Event()
        super().__init__(target)

    def connect(self, near):
        far = socket.create_connection(("127.0.0.1", self.target))
        with contextlib.suppress(OSError), near:
            while request := read_frame(near):
                is_produce = request[4:6] == b"\0\0"
                near.sendall(self.on_produce(far, request) if is_produce else self.on_other(far, request))

    def on_other(self, far, request):
        far.sendall(request)
        return read_frame(far).replace(struct.pack(">i", self.target), struct.pack(">i", self.port))

    def on_produce(self, far, request):
        self.seen += 1
        if self.seen in (2, 3):
            self.held.append((far, request))
            return b""
        while self.held and epoch_and_sequence(request)[0] > 0:
            produce(*self.held.pop(0), "(held back)")
        response = produce(far, request)
        self.responded.set()
        return response


def run_producer(proxy):
    settings = {
        "enable.idempotence": "true",
        "acks": "all",
        "linger.ms": 0,
        "retries": 2**31 - 1,
        "request.timeout.ms": TIMEOUT * 1000,
        "delivery.timeout.ms": TIMEOUT * 1000,
    }
    options = [word for key, value in settings.items() for word in ("--command-property", f"{key}={value}")]
    command = kafka.tool(
        "kafka-console-producer", "--bootstrap-server", f"127.0.0.1:{proxy.port}", "--topic", TOPIC, *options
    )
    with subprocess.Popen(command, stdin=subprocess.PIPE, bufsize=0) as producer:
        producer.stdin.write(b"first\n")
        proxy.responded.wait(120)
        time.sleep(1)
        producer.stdin.write(b"expires\n")
        time.sleep(TIMEOUT * 2 / 3)
        producer.stdin.write(b"twice\n")
        time.sleep(TIMEOUT)


def main():
    with SmallKafkaCluster().start() as broker:
        create_served_topic(broker.bootstrap, TOPIC)
        run_producer(HoldingProxy(broker.ports[1]))
        start = ("--topic", TOPIC, "--partition", 0, "--offset", 0, "--timeout-ms", 5000)
        log = run_tool(broker.bootstrap, "console-consumer", *start, check=False).stdout.decode().split()
    print("the log:", *log)
    return 0 if log == ["first", "expires", "twice", "twice"] else 1


if __name__ == "__main__":
    sys.exit(main())
