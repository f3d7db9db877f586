"""Klamm's registry client over real connections: TLS, authentication, and franz-go's fake registry."""

import base64
import contextlib
import http.server
import json
import pathlib
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading

from klammtest import harness, peers
from klammtest.broker import KlammBroker
from klammtest.run import BIN, reserve_ports, run
from registries import Registry

BASIC = "Basic " + base64.b64encode(b"me:hunter2").decode()
DENIED, DOWN = r"\(REGISTRY_ACCESS_FAILED\)$", r"\(REGISTRY_UNAVAILABLE\)$"
TOUR = ["found 111", *3 * ['["L","S"]'], "by GUID 1", "FULL", "FULL", "NONE", "compatible 1", "version 2", "deleted 2"]
TOUR += ["refused 404 40401", "refused 404 40403", "shop/size ü?"]


def client(url, *settings, command="subjects"):
    defaults = [f"schema.registry.url={url}", "schema.registry.timeout.ms=100000", "max.retries=0"]
    return run(BIN / "klamm-registry-client", command, *defaults, *settings).stdout.decode().strip()


class Handler(http.server.BaseHTTPRequestHandler):
    """The first part of the path chooses the behaviour."""

    def respond(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Location", "/subjects")
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        names = ["Authorization", "target-sr-cluster", "Confluent-Identity-Pool-Id"]
        kind = self.path.split("/")[1]
        if kind == "renew":
            shutil.copy(self.server.home / "client.pem", self.server.home / "expired.pem")
            return self.respond(503, {})
        wanted = {"basic": [BASIC, None, None], "bearer": ["Bearer opaque", "lsrc-1", "pool-1"]}.get(kind, 3 * [None])
        if [self.headers[name] for name in names] != wanted:
            return self.respond(401, {"error_code": 401, "message": f"wrong: {self.headers['Authorization']}"})
        self.respond(307 if kind == "moved" else 200, ["x" * (int(kind) << 20) if kind.isdigit() else "ok"])

    def do_POST(self):
        form = self.rfile.read(int(self.headers["Content-Length"]))
        if (self.headers["Authorization"], form) != (BASIC, b"grant_type=client_credentials&scope=a%20b"):
            return self.respond(400, {"error": "invalid_client"})
        self.respond(200, {"access_token": "opaque", "expires_in": 60})

    def log_message(self, *_):
        pass


class Server(http.server.ThreadingHTTPServer):
    tls = None

    def finish_request(self, request, address):
        try:
            with self.tls.wrap_socket(request.dup(), server_side=True) if self.tls else request.dup() as stream:
                Handler(stream, address, self)
        except ssl.SSLError:
            while request.recv(4096):  # closing with unread data would reset the connection, and lose the alert
                pass

    def handle_error(self, *_):
        pass


class RegistryClient(harness.SystemTest):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        run(BIN / "klamm-test-certificates", self.home)
        self.trust = f"schema.registry.ssl.truststore.location={self.home / 'ca.pem'}"

    def serve(self, certificate=None, verify=ssl.CERT_NONE, host="127.0.0.1"):
        server = self.enterContext(Server((host, 0), Handler))
        server.home = self.home
        if certificate:
            server.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            server.tls.load_cert_chain(self.home / certificate)
            server.tls.load_verify_locations(self.home / "ca.pem")
            server.tls.verify_mode = verify
        threading.Thread(target=server.serve_forever, args=[0.02]).start()
        self.addCleanup(server.shutdown)
        return f"{'https' if certificate else 'http'}://{host}:{server.server_port}"

    def test_tls_checks_the_authority_and_the_host(self):
        url = self.serve("server.pem")
        self.assertEqual(client(url, self.trust), "ok")
        self.assertRegex(client(url), "certificate.*" + DENIED)
        other, any_host = (
            self.serve("server.pem", host="127.0.0.9"),
            "schema.registry.ssl.endpoint.identification.algorithm=",
        )
        self.assertRegex(client(other, self.trust), "name.*" + DENIED)
        self.assertEqual(client(other, self.trust, any_host), "ok")
        self.assertRegex(client(other, any_host), DENIED)

    def test_a_trust_store_may_have_a_certificate_without_basic_constraints(self):
        store = self.home / "ca.pem"
        store.write_text(store.read_text() + (self.home / "no-ca.pem").read_text())
        self.assertEqual(client(self.serve("server.pem"), self.trust), "ok")

    def test_a_client_certificate(self):
        url = self.serve("server.pem", ssl.CERT_REQUIRED)
        for version in ["TLSv1.2", "TLSv1.3"]:
            settings = [self.trust, f"schema.registry.ssl.protocol={version}"]
            self.assertRegex(client(url, *settings), "alert.*" + DENIED)
            settings.append(f"schema.registry.ssl.keystore.location={self.home / 'client.pem'}")
            self.assertEqual(client(url, *settings), "ok")

    def test_a_failed_handshake_is_an_outage_unless_the_server_refuses_it(self):
        def answer(listener, data):
            with listener.accept()[0] as connection:
                connection.sendall(data)
                connection.shutdown(socket.SHUT_WR)
                with contextlib.suppress(ConnectionError):
                    while connection.recv(4096):
                        pass

        handshake_failure, internal_error, unknown_name = (bytes([21, 3, 3, 0, 2, 2, alert]) for alert in (40, 80, 112))
        plaintext = b"HTTP/1.1 400 Bad Request\r\n\r\n"
        cases = {handshake_failure: DENIED, plaintext: DENIED, internal_error: DOWN, unknown_name: DOWN, b"": DOWN}
        for data, expected in cases.items():
            listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
            threading.Thread(target=answer, args=[listener, data], daemon=True).start()
            self.assertRegex(client(f"https://127.0.0.1:{listener.getsockname()[1]}"), expected)

    def test_a_renewed_certificate_is_used(self):
        url = self.serve("server.pem", ssl.CERT_REQUIRED)
        settings = [self.trust, f"schema.registry.ssl.keystore.location={self.home / 'expired.pem'}", "max.retries=1"]
        self.assertRegex(client(url, *settings), DENIED)
        self.assertEqual(client(f"{self.serve()}/renew,{url}", *settings), "ok")

    def test_basic_authentication(self):
        url = self.serve() + "/basic"
        self.assertEqual(client(url, "basic.auth.user.info=me:hunter2"), "ok")
        self.assertEqual(client(url.replace("//", "//me:hunter%32@")), "ok")
        self.assertRegex(client(url.replace("//", "//you:hunter2@")), f"{url} responded with status 401; .*{DENIED}")

    def test_bearer_authentication(self):
        url = self.serve("server.pem") + "/bearer"
        common = [url, self.trust, "bearer.auth.logical.cluster=lsrc-1", "bearer.auth.identity.pool.id=pool-1"]
        self.assertEqual(client(*common, "bearer.auth.token=opaque"), "ok")
        self.assertRegex(client(*common, "bearer.auth.token=other"), "401; .*" + DENIED)
        common += [f"bearer.auth.issuer.endpoint.url={url}", "bearer.auth.client.id=me", "bearer.auth.scope=a b"]
        self.assertEqual(client(*common, "bearer.auth.client.secret=hunter2"), "ok")
        self.assertRegex(client(*common, "bearer.auth.client.secret=other"), "invalid_client " + DENIED)

    def test_failover_redirects_and_large_responses(self):
        url, dead = self.serve(), f"http://127.0.0.1:{reserve_ports(1)[0]}"
        self.assertRegex(client(dead), DOWN)
        self.assertEqual(client(f"{dead},{url}"), "ok")
        self.assertRegex(client(url + "/moved"), "307.*" + DENIED)
        self.assertEqual(len(client(url + "/2")), 2 << 20)
        self.assertRegex(client(url + "/17"), "larger than 16 MiB " + DOWN)

    def test_a_silent_server_cannot_block_past_the_time_limit(self):
        port = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        limits = ["schema.registry.timeout.ms=200", "http.connect.timeout.ms=999000", "http.read.timeout.ms=999000"]
        for scheme in ["http", "https"]:
            self.assertRegex(client(f"{scheme}://127.0.0.1:{port}", *limits), DOWN)

    def test_every_method_against_franz_gos_registry(self):
        with subprocess.Popen([peers.franz_sr(), "serve"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as fake:
            self.assertEqual(client(fake.stdout.readline().decode().strip(), command="tour").splitlines(), TOUR)

    def test_every_method_against_klamms_registry(self):
        with KlammBroker().start() as broker, Registry(broker.bootstrap) as registry:
            self.assertEqual(client(registry.url, command="tour").splitlines(), TOUR)


if __name__ == "__main__":
    harness.main()
