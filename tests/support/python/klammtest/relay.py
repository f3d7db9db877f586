"""A TCP link on the loopback interface that a test can cut, reset or make forget its connections."""

import contextlib
import socket
import struct
import threading
import time


class Connection:
    """The two sockets of a relayed connection. `near` leads to the client."""

    def __init__(self, near, far):
        self.near, self.far = near, far
        self.last_used = time.monotonic()
        self.muted = set()  # the sockets whose data and whose end are not passed on

    def forget(self):
        self.muted = {self.near, self.far}

    def reset(self):
        """Ends the threads that read the sockets. They close them, which sends RST."""
        self.forget()
        for end in self.near, self.far:
            with contextlib.suppress(OSError):
                end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                end.shutdown(socket.SHUT_RD)


class Relay:
    """Forwards connections to a port. While the link is cut, it holds back data, and neither end sees an error."""

    def __init__(self, target):
        self.target = target
        self.whole = threading.Event()
        self.whole.set()
        self.connections = set()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.connect, args=self.listener.accept()[:1], daemon=True).start()

    def connect(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", self.target)) as far:
            self.connections.add(connection := Connection(near, far))
            back = threading.Thread(target=self.copy, args=(connection, far, near), daemon=True)
            back.start()
            self.copy(connection, near, far)
            back.join()
            self.connections.remove(connection)

    def copy(self, connection, source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                self.whole.wait()
                connection.last_used = time.monotonic()
                if source not in connection.muted:
                    sink.sendall(data)
        self.whole.wait()
        if source not in connection.muted:
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)

    def forget(self, idle_seconds=0):
        """Silences the connections that have been idle that long, as a NAT does. New connections work."""
        for connection in self.connections.copy():
            if connection.last_used + idle_seconds <= time.monotonic():
                connection.forget()

    def drop_responses(self):
        """From now on, the open connections pass data only to the target."""
        for connection in self.connections.copy():
            connection.muted.add(connection.far)

    def reset(self):
        for connection in self.connections.copy():
            connection.reset()

    def close(self):
        self.whole.set()
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
