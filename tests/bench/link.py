"""A long link that delays IP packets, so that TCP's window and slow start act as on a real one. It needs no netem.

The link joins this program's private network to a second one, the far end. A child process runs this file: it owns a
TUN device in each network, and passes the packets between them. The devices and the far network end with it.
"""

import collections
import contextlib
import ctypes
import fcntl
import os
import pathlib
import select
import socket
import struct
import subprocess
import sys
import time

from klammtest.run import run, running

import machine

NEAR, FAR = "10.213.0.1", "10.213.0.2"
TUN, DEVICE = "/dev/net/tun", "long-link"
CLONE_NEWNET, TUNSETIFF, TUNSETOFFLOAD = 0x4000_0000, 0x4004_54CA, 0x4004_54D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR, TUN_F_CSUM, TUN_F_TSO4 = 0x1, 0x1000, 0x4000, 0x1, 0x2
MAX_PACKET = 70_000  # with segmentation offload, which saves most of the cost per packet
# Without tcp_no_metrics_save, one sample would warm up the next.
CONFIGURE = f"""echo 1 > /proc/sys/net/ipv4/tcp_no_metrics_save
ip link set lo up
ip address add $1 dev {DEVICE}
ip link set {DEVICE} txqueuelen 20000 up
ip route add $2 dev {DEVICE} congctl {machine.CONGESTION}
"""


def is_possible():
    """Returns whether this program may create a link. That usually needs root."""
    try:
        os.close(os.open(TUN, os.O_RDWR))
    except OSError:
        return False
    return machine.has_private_network()


def tcp_buffers():
    """Returns the most bytes that Linux gives to a socket's buffers. The far end inherits the same limits."""
    settings = pathlib.Path("/proc/sys/net/ipv4")
    return {name: int((settings / name).read_text().split()[-1]) for name in ("tcp_wmem", "tcp_rmem")}


class Link:
    """Has no delay outside round_trip(), so that topics are created and filled quickly. Threading: one thread."""

    def __init__(self):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        self.process = subprocess.Popen([sys.executable, "-B", __file__], start_new_session=True, **pipes)
        self.at_far_end = ["nsenter", f"--net=/proc/{self.process.pid}/ns/net"]  # a prefix for a command
        if not self.process.stdout.readline():
            self.close()
            raise RuntimeError("cannot create the long link")

    def close(self):
        self.process.communicate()

    @contextlib.contextmanager
    def round_trip(self, millis):
        self.process.stdin.write(struct.pack("d", millis / 2000))
        try:
            yield
        finally:
            self.process.stdin.write(struct.pack("d", 0))

    def reset_connections(self) -> int:
        """Resets all TCP connections over the link from the far end, and returns their number."""
        return len(run(*self.at_far_end, "ss", "-HKtn", "state", "established", "dst", NEAR).stdout.splitlines())

    def most_connections(self, pid: int) -> int:
        """Returns the highest number of connections that a process has to one port at the far end."""
        lines = run("ss", "-Htnp", "state", "established", "dst", FAR).stdout.decode().splitlines()
        ports = collections.Counter(line.split()[3] for line in lines if f"pid={pid}," in line)
        return max(ports.values(), default=0)

    def bare_rate(self, millis, size, from_start):
        """Returns the bytes per second of one TCP connection. Unless `from_start`, the first quarter is a warm-up."""
        with socket.create_server((NEAR, 0)) as listener, self.round_trip(millis):
            send = f"exec dd if=/dev/zero bs=1M status=none > /dev/tcp/{NEAR}/{listener.getsockname()[1]}"
            begin = time.monotonic()
            with running(*self.at_far_end, "bash", "-c", send, stderr=subprocess.DEVNULL), listener.accept()[0] as peer:
                if not from_start:
                    size -= receive(peer, size // 4)
                    begin = time.monotonic()
                return receive(peer, size) / (time.monotonic() - begin)


def receive(connection, size):
    """Discards at least `size` bytes, and returns their number."""
    buffer, total = bytearray(2**20), 0
    while total < size:
        if not (count := connection.recv_into(buffer)):
            raise ConnectionError("the sender closed the connection")
        total += count
    return total


def open_device(address, peer):
    device = os.open(TUN, os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", DEVICE.encode(), IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(device, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4)
    run("sh", "-ec", CONFIGURE, "sh", address, peer)
    return device


def pass_packets(near, far):
    """Runs until standard input ends. That input sets the delay of each direction, in seconds."""
    control, other_end, queue, delay = sys.stdin.fileno(), {near: far, far: near}, collections.deque(), 0
    while True:
        timeout = max(0, queue[0][0] - time.monotonic()) if queue else None
        for source in select.select([control, near, far], [], [], timeout)[0]:
            if source != control:
                queue.append((time.monotonic() + delay, other_end[source], os.read(source, MAX_PACKET)))
            elif message := os.read(control, 8):
                [delay] = struct.unpack("d", message)
            else:
                return
        while queue and queue[0][0] <= time.monotonic():
            os.write(*queue.popleft()[1:])


def main():
    if not machine.has_private_network():
        sys.exit("bench: a long link needs a private network")
    near = open_device(NEAR, FAR)
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        sys.exit("bench: cannot create the network of the far end")
    far = open_device(FAR, NEAR)
    print("ready", flush=True)
    pass_packets(near, far)


if __name__ == "__main__":
    main()
