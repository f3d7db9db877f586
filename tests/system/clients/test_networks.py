"""Tests wrong advertised addresses, the address map, real proxies and `klamm doctor` on klamm-broker.

test_networks_kafka.py runs the class Networks on Apache Kafka.
"""

import concurrent.futures
import contextlib
import itertools
import select
import socket
import socketserver
import subprocess
import threading

from klammtest import harness
from klammtest.broker import KlammBroker, KlammCluster
from klammtest.harness import SystemTest, run_tool
from klammtest.run import BIN, port_in_use, properties_text, repeated, reserve_ports, run, running, wait_until

PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SECRET = "hunter2"  # a part of every password
SOCKS_PASSWORD, SOCKS_LOGIN = f"{SECRET}@:/%", f"ann:{SECRET}%40%3A%2F%25@"
HTTP_LOGIN = f"ann:{SECRET}@"

# NAME: protocol, advertised address, settings. {port} is the listener's port, and {closed} refuses connections.
LISTENERS = {
    "HIDDEN": ("PLAINTEXT", "kafka.invalid:9092", {}),
    "CLOSED": ("PLAINTEXT", "127.0.0.1:{closed}", {}),
    "TLS": ("SSL", "localhost:{port}", {}),
    "MUTUAL": ("SSL", "localhost:{port}", {"ssl.client.auth": "required"}),
    "EXPIRED": ("SSL", "localhost:{port}", {"ssl.keystore.location": "{home}/expired.pem"}),
    "ELSEWHERE": ("SSL", "elsewhere.example:9093", {"ssl.keystore.location": "{home}/wrong-name.pem"}),
    "LOGIN": (
        "SASL_PLAINTEXT",
        "localhost:{port}",
        {"sasl.enabled.mechanisms": "PLAIN", "plain.sasl.jaas.config": f'{PLAIN} user_ann="{SECRET}";'},
    ),
}


def login(password=SECRET):
    jaas = f'sasl.jaas.config={PLAIN} username="ann" password="{password}";'
    return ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", jaas]


def quick(command, address, settings, *words):
    """Runs a command that takes -X. Returns its exit code and all its output, in which no password may appear."""
    done = run(BIN / "klamm", command, "-b", address, *repeated("-X", *settings), *words, check=False, timeout=60)
    output = (done.stdout + done.stderr).decode()
    assert SECRET not in output, output
    return done.returncode, output


@contextlib.contextmanager
def serving(handle):
    """Yields the address of a server that passes each connection's socket to `handle`."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError):
                handle(self.request)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def responding(response):
    """Returns a handler that sends `response` after the first request, and then stays silent."""

    def handle(client):
        client.recv(4096)
        client.sendall(response)
        while client.recv(4096):
            pass

    return handle


def forward(client, port):
    with socket.create_connection(("127.0.0.1", port)) as server:
        while True:
            for source in select.select([client, server], [], [])[0]:
                if not (data := source.recv(65536)):
                    return
                (server if source is client else client).sendall(data)


class Networks:
    """One broker with all LISTENERS, and four proxies. The user ann may use the topic and the group `orders`."""

    @classmethod
    def setUpClass(cls):
        harness.need("microsocks", "tinyproxy")
        cls.cluster = cls.enterClassContext(cls.make_cluster())
        cls.home, cls.plain = cls.cluster.home, cls.cluster.bootstrap
        run(BIN / "klamm-test-certificates", cls.home)
        closed, *ports = reserve_ports(1 + len(LISTENERS))
        cls.closed = f"127.0.0.1:{closed}"
        cls.at = {name: f"127.0.0.1:{port}" for name, port in zip(LISTENERS, ports)}
        cls.cluster.configure(1, properties_text(cls.broker_settings(closed, dict(zip(LISTENERS, ports)))))
        cls.cluster.start()
        harness.create_served_topic(cls.plain, "orders")
        allow = ["--add", "--allow-principal", "User:ann", "--operation", "Read", "--topic", "orders"]
        run_tool(cls.plain, "acls", *allow, "--group", "orders")
        cls.tls = ["security.protocol=SSL", "ssl.truststore.type=PEM", f"ssl.truststore.location={cls.home}/ca.pem"]
        cls.start_proxies()

    @classmethod
    def broker_settings(cls, closed, ports):
        settings = {
            "listeners": f"PLAINTEXT://{cls.plain},CONTROLLER://{cls.cluster.controllers}",
            "advertised.listeners": f"PLAINTEXT://{cls.plain}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": cls.home / "server.pem",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": cls.home / "ca.pem",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
        }
        for name, (protocol, advertised, keys) in LISTENERS.items():
            settings["listeners"] += f",{name}://{cls.at[name]}"
            settings["advertised.listeners"] += f",{name}://" + advertised.format(port=ports[name], closed=closed)
            settings["listener.security.protocol.map"] += f",{name}:{protocol}"
            for key, value in keys.items():
                settings[f"listener.name.{name.lower()}.{key}"] = value.format(home=cls.home)
        return settings

    @classmethod
    def start_proxies(cls):
        ports = dict(zip(["socks", "socks_login", "http", "http_login"], reserve_ports(4)))
        for name, port in ports.items():
            has_login = name.endswith("login")
            command = ["microsocks", "-i", "127.0.0.1", "-p", port, *["-u", "ann", "-P", SOCKS_PASSWORD] * has_login]
            if name.startswith("http"):
                file = cls.home / f"{name}.conf"
                file.write_text(f"Port {port}\nListen 127.0.0.1\n" + f"BasicAuth ann {SECRET}\n" * has_login)
                command = ["tinyproxy", "-d", "-c", file]
            cls.enterClassContext(running(*command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        wait_until(lambda: all(map(port_in_use, ports.values())), "the proxies listen")
        cls.proxy_ports = ports

    def proxy(self, name, user="", scheme=None):
        scheme = scheme or ("http" if name.startswith("http") else "socks5")
        return f"klamm.proxy={scheme}://{user}127.0.0.1:{self.proxy_ports[name]}"

    def broken_set_ups(self):
        """Returns rows of: the expected error, the bootstrap address, the settings, and further words."""
        at, plain, tls, briefly = self.at, self.plain, self.tls, ("--timeout", "1s")
        web_server = self.enterContext(serving(responding(b"HTTP/1.1 400 Bad Request\r\n\r\n")))
        silent = self.enterContext(serving(responding(b"")))
        stranger = f"ssl.truststore.location={self.home}/stranger.pem"
        return [
            (r"DNS step of nosuch.invalid:1 \(bootstrap\): .*check the host name", "nosuch.invalid:1", []),
            (r"TCP step .*: Connection refused: check the port", self.closed, []),
            (r"DNS step of kafka.invalid:9092 \(node 1\): .* does not resolve: fix advertised", at["HIDDEN"], []),
            (rf"TCP step .*\(node 1\): {at['CLOSED']} responds, but advertises {self.closed}", at["CLOSED"], []),
            (r"TCP step .*port forward", at["HIDDEN"], [f"klamm.address.map=kafka.invalid:9092={self.closed}"]),
            (r"KAFKA step .*no Kafka broker responds", web_server, []),
            (r"KAFKA step .*no response in time", silent, [], *briefly),
            (r"KAFKA step .*controller's listener", self.cluster.controllers, []),
            (r"TLS step .*set security.protocol=SSL", at["TLS"], []),
            (r"TLS step .*this port (uses|does not use) TLS", plain, tls),
            (r"TLS step .*not in the trust store", at["TLS"], [*tls, stranger]),
            (r"TLS step .*expired on", at["EXPIRED"], tls),
            (r"TLS step .*is for elsewhere.example", at["ELSEWHERE"], tls),
            (r"TLS step .*requires a client certificate", at["MUTUAL"], tls),
            (r"LOGIN step .*refused the PLAIN login", at["LOGIN"], login(SECRET + "x")),
            (r"LOGIN step .*set sasl.mechanism to one of PLAIN", at["LOGIN"], [*login(), *self.scram()]),
            (r"LOGIN step .*security.protocol=SASL_PLAINTEXT", at["LOGIN"], []),
            (r"LOGIN step .*expects no login", plain, login()),
            (r"may not use topic 'payments'", at["LOGIN"], login(), "--topic", "payments"),
            (r"may not join group 'billing'", at["LOGIN"], login(), "--group", "billing"),
            (r"topic 'ordres' does not exist", plain, [], "--topic", "ordres"),
            (r"TCP step .*cannot reach the proxy", plain, [f"klamm.proxy=socks5://{SOCKS_LOGIN}{self.closed}"]),
            (r"PROXY step .*requires a login", plain, [self.proxy("socks_login")]),
            (r"PROXY step .*refused the login", plain, [self.proxy("socks_login", HTTP_LOGIN)]),
            (r"PROXY step .*refused the login", plain, [self.proxy("http_login", SOCKS_LOGIN)]),
            (r"PROXY step .*check the scheme", plain, [self.proxy("http", scheme="socks5")], *briefly),
            (r"PROXY step .*\(node 1\): .*cannot connect to kafka.invalid", at["HIDDEN"], [self.proxy("socks")]),
            (r"klamm.proxy=\[hidden\] is invalid", plain, [f"klamm.proxy=socks5://ann:{SECRET}"]),
        ]

    @staticmethod
    def scram():
        module = "org.apache.kafka.common.security.scram.ScramLoginModule"
        jaas = f'sasl.jaas.config={module} required username="ann" password="{SECRET}";'
        return ["sasl.mechanism=SCRAM-SHA-256", jaas]

    def test_doctor_names_the_failing_step_and_the_remedy(self):
        rows = self.broken_set_ups()
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            results = list(pool.map(lambda row: quick("doctor", *row[1:3], *row[3:]), rows))
        for (expected, *_), (code, output) in zip(rows, results):
            with self.subTest(expected):
                self.assertRegex(output, f"(?m)^error: .*{expected}")
                self.assertEqual((code, output.count("error:")), (1, 1), output)
        self.assertNotIn(b"ordres", run_tool(self.plain, "topics", "--list").stdout)

    def test_doctor_passes_a_healthy_cluster_and_creates_nothing(self):
        topics = run_tool(self.plain, "topics", "--list").stdout
        code, output = quick("doctor", self.at["LOGIN"], login(), "--topic", "orders", "--group", "orders")
        self.assertEqual(code, 0, output)
        self.assertRegex(output, r"node 1 +ok +ok +off +ok +ok +1\n")
        self.assertRegex(output, r"(?i)topic 'orders' +Read, Describe\n")
        code, output = quick("doctor", self.at["TLS"], [*self.tls, self.proxy("http")])
        self.assertEqual(code, 0, output)
        self.assertRegex(output, r"node 1 +ok +ok +ok +until \d{4}-\d\d-\d\d +ok +off +1\n")
        self.assertEqual(run_tool(self.plain, "topics", "--list").stdout, topics)

    def test_records_pass_through_each_route_with_tls_for_the_advertised_name(self):
        harness.create_served_topic(self.plain, "routed")
        advertised = "elsewhere.example:9093"
        mapped = [*self.tls, f"klamm.address.map={advertised}={self.at['ELSEWHERE']}"]
        proxies = [("socks",), ("socks_login", SOCKS_LOGIN), ("http",), ("http_login", HTTP_LOGIN)]
        routes = [(advertised, mapped), *((advertised, [*mapped, self.proxy(*proxy)]) for proxy in proxies)]
        routes += [(self.at["TLS"], [*self.tls, self.proxy(name)]) for name in ("socks", "http")]  # with host names
        for number, (address, settings) in enumerate(routes):
            with self.subTest(settings[-1]):
                self.assertEqual(quick("send", address, settings, "routed", f"value{number}")[0], 0)
                code, output = quick("tail", address, settings, "routed", "-n", 1)
                self.assertEqual((code, f"value{number}" in output, "warning" in output), (0, True, False), output)
        self.assertIn("1 of 1 broker up", quick("status", *routes[2])[1])


class OnKlamm(Networks, SystemTest):
    make_cluster = KlammCluster

    def test_wrong_advertised_address_is_explained(self):
        explanation = f"{self.at['CLOSED']} responds, but advertises {self.closed}, which cannot be reached"
        for words in (["status"], ["send", "orders", "tea", "--timeout", "2s"], ["tail", "orders", "--timeout", "2s"]):
            with self.subTest(words[0]):
                self.assertIn(explanation, quick(words[0], self.at["CLOSED"], [], *words[1:])[1])
        self.assertIn("kafka.invalid:9092, which does not resolve", quick("status", self.at["HIDDEN"], [])[1])

    def test_all_clients_explain_the_advertised_address(self):
        limits = ["request.timeout.ms=500", "default.api.timeout.ms=1500", "delivery.timeout.ms=1500"]
        (self.home / "brief.properties").write_text("\n".join(limits))
        explanation = "advertises kafka.invalid:9092, which does not resolve"
        for line, *tool in (  # "klamm:" starts the library's log, and "error" an exception
            ["error", "console-producer", "--topic", "orders", "--timeout", 0],
            ["klamm:", "consumer-perf-test", "--topic", "orders", "--num-records", 1, "--timeout", 1000],
            ["error", "topics", "--create", "--topic", "never"],
        ):
            options = ["--command-config", self.home / "brief.properties"]
            done = run_tool(self.at["HIDDEN"], *tool, *options, data=b"tea\n", check=False)
            with self.subTest(tool[0]):
                self.assertRegex(done.stderr.decode(), f"(?im)^{line}.*{explanation}")

    def test_faulty_proxy_costs_no_record(self):
        harness.create_served_topic(self.plain, "faulty")
        faults = [responding(b"\xff" * 99), responding(b""), responding(b"\5\0\5\5"), lambda client: None]
        turns = itertools.cycle([*faults, lambda client: forward(client, self.proxy_ports["socks"])])
        proxy = self.enterContext(serving(lambda client: next(turns)(client)))
        settings = [f"klamm.proxy=socks5://{proxy}", "reconnect.backoff.ms=1", "reconnect.backoff.max.ms=1"]
        settings += ["socket.connection.setup.timeout.ms=500", "socket.connection.setup.timeout.max.ms=500"]
        text = b"".join(b"%d\n" % number for number in range(1000))
        done = harness.produce_lines(self.plain, "faulty", text, *repeated("--command-property", *settings))
        self.assertRegex(done.stderr.decode(), f"cannot reach {self.plain}: proxy {proxy}: its response is not valid")
        code, output = quick("tail", self.plain, [], "faulty", "--from-beginning", "--format", "%s\\n")
        self.assertEqual((code, output), (0, text.decode()))

    def test_a_page_in_place_of_the_tunnel_costs_no_record(self):
        harness.create_served_topic(self.plain, "portal")
        pages = iter([responding(b"HTTP/1.1 200 OK\r\n\r\n<html>Please log in</html>")] * 2)
        proxy = self.enterContext(
            serving(
                lambda client: next(pages, lambda connection: forward(connection, self.proxy_ports["http"]))(client)
            )
        )
        code, output = quick("send", self.at["TLS"], [*self.tls, f"klamm.proxy=http://{proxy}"], "portal", "tea")
        self.assertEqual(code, 0, output)

    def test_two_nodes_mapped_to_one_broker_are_reported(self):
        cluster = self.enterContext(KlammCluster(2)).start()
        first, second = cluster.address(1), cluster.address(2)
        wait_until(lambda: "node 2" in quick("doctor", first, [])[1], "both nodes are listed")
        settings = [f"klamm.address.map={second}={first}"]
        code, output = quick("doctor", first, settings)
        self.assertEqual(code, 1)
        self.assertIn(f"NODE step of {second} (node 2): node 1 responds there", output)
        self.assertIn(f"sends nodes 1 and 2 to {first}", output)
        self.assertIn("belongs to cluster", quick("doctor", f"{first},{self.other_cluster()}", [])[1])

    def other_cluster(self):
        return self.enterContext(KlammBroker()).start().bootstrap


if __name__ == "__main__":
    harness.main()
