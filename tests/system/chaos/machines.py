"""Gives each node of a cluster a network stack and a small disk, with Linux namespaces."""

import errno

from klammtest.run import run

DISK_SIZE = "32m"


class Machines:
    """A mixin for a cluster, to be used inside sandbox().

    The sandbox routes between the nodes; its clients always reach all of them.
    """

    def __init__(self, *args, **options):
        super().__init__(*args, **options)
        with open("/proc/sys/net/ipv4/ip_forward", "w") as forwarding:
            forwarding.write("1")
        for node in self.nodes:
            self.create_network(node)
            self.disk(node).mkdir()
            run("mount", "-t", "tmpfs", "-o", f"size={DISK_SIZE}", "disk", self.disk(node))

    def host(self, node):
        return f"10.0.{node}.2"

    def network(self, node):
        return self.home / f"network{node}"

    def disk(self, node):
        return self.home / f"disk{node}"

    def data(self, node):
        return self.disk(node) / "data"

    def inside(self, node):
        return ["nsenter", f"--net={self.network(node)}"]

    def command(self, node):
        return self.inside(node) + super().command(node)

    def create_network(self, node):
        router = f"10.0.{node}.1"
        self.network(node).touch()
        run("unshare", f"--net={self.network(node)}", "ip", "link", "set", "lo", "up")
        run(
            "ip",
            "-batch",
            "-",
            data=f"""link add name node{node} up type veth peer name eth0 netns {self.network(node)}
                                          address add {router}/24 dev node{node}\n""".encode(),
        )
        run(
            *self.inside(node),
            "ip",
            "-batch",
            "-",
            data=f"""link set eth0 up
                                                              address add {self.host(node)}/24 dev eth0
                                                              route add default via {router}\n""".encode(),
        )

    def drop_packets(self, node, other, dropping):
        """Starts or stops dropping all packets between two nodes. (a, b) and (b, a) are separate faults."""
        for source, target in ((node, other), (other, node)):
            run(
                "ip",
                "rule",
                "add" if dropping else "delete",
                "priority",
                node,
                "from",
                self.host(source),
                "to",
                self.host(target),
                "blackhole",
            )

    def fill_disk(self, node):
        with open(self.disk(node) / "filler", "wb", buffering=0) as filler:
            try:
                while True:
                    filler.write(bytes(1 << 20))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise

    def free_disk(self, node):
        (self.disk(node) / "filler").unlink()
