"""Tests TLS between klamm-broker and Java's tools, kcat and Klamm.

Every certificate or protocol problem must give a clear error.

test_tls_kafka.py runs our clients against Apache Kafka with the same broker properties.
"""

import pathlib
import re
import shutil
import socket
import tempfile
import time

from klammtest import harness
from klammtest.broker import KlammBroker, overrides
from klammtest.harness import SystemTest, run_tool
from klammtest.run import BIN, properties_text, reserve_ports, run

LINES = 500
SOON = 15  # seconds within which a tool must fail, well below its 60 s of retries

# Per-listener overrides (listener.name.<name>.*) for both brokers. By default a listener has a valid certificate.
LISTENERS = {
    "OPEN": {},
    "ROTATED": {},
    "MUTUAL": {"ssl.client.auth": "required"},
    "ASKING": {"ssl.client.auth": "requested"},
    "OLD": {"ssl.enabled.protocols": "TLSv1.2"},
    "NEW": {"ssl.enabled.protocols": "TLSv1.3"},
    "OLDMUTUAL": {"ssl.enabled.protocols": "TLSv1.2", "ssl.client.auth": "required"},
    "EXPIRED": {"ssl.keystore.location": "expired.pem"},
    "SELFSIGNED": {"ssl.keystore.location": "self-signed.pem"},
    "WRONGNAME": {"ssl.keystore.location": "wrong-name.pem"},
}


class TlsFiles:
    """A folder of certificates, and the broker and client properties that use them."""

    def __init__(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="klamm-tls-"))
        run(BIN / "klamm-test-certificates", self.folder)

    def close(self):
        shutil.rmtree(self.folder, ignore_errors=True)

    def path(self, name):
        return str(self.folder / name)

    def broker(self, ports, plain):
        """PLAINTEXT comes first, because it is the inter-broker listener."""
        names = list(LISTENERS)
        lines = {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.path("server.pem"),
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.path("ca.pem"),
            "inter.broker.listener.name": "PLAINTEXT",
            "listener.security.protocol.map": ",".join(
                ["PLAINTEXT:PLAINTEXT", "CONTROLLER:PLAINTEXT", *(f"{name}:SSL" for name in names)]
            ),
            "listeners": ",".join([plain, *(f"{name}://127.0.0.1:{ports[name]}" for name in names)]),
            # Use a host name, so that host name verification is tested too.
            "advertised.listeners": ",".join(
                [plain.split(",")[0], *(f"{name}://localhost:{ports[name]}" for name in names)]
            ),
        }
        for name, keys in LISTENERS.items():
            for key, value in keys.items():
                lines[f"listener.name.{name.lower()}.{key}"] = self.path(value) if value.endswith(".pem") else value
        return lines

    def client(self, **more):
        """Writes a properties file. '_' in a key becomes '.', and None values are omitted."""
        lines = {
            "security.protocol": "SSL",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.path("ca.pem"),
        }
        for key, value in more.items():
            lines[key.replace("_", ".")] = value
        text = properties_text(lines)
        file = self.folder / f"client-{abs(hash(text))}.properties"
        file.write_text(text)
        return str(file)

    def known(self, store="client.pem", **more):
        return self.client(ssl_keystore_type="PEM", ssl_keystore_location=self.path(store), **more)


class TlsBroker(KlammBroker):
    def __init__(self, secure):
        super().__init__("--log-requests")
        self.tls_ports = dict(zip(LISTENERS, reserve_ports(len(LISTENERS))))
        self.lines = secure.broker(self.tls_ports, f"PLAINTEXT://{self.bootstrap}")

    def listener_options(self):
        return overrides(self.lines)

    def at(self, listener):
        return f"localhost:{self.tls_ports[listener]}"


class TlsTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.secure = TlsFiles()
        cls.addClassCleanup(cls.secure.close)
        cls.text = harness.real_text(LINES)

    def list_topics(self, listener, config, **how):
        return run_tool(self.broker.at(listener), "topics", "--command-config", config, "--list", **how)

    def round_trip(self, broker, listener, config, java=False):
        """Creates a topic, writes to it and reads it back, with Klamm's tools or with Java's."""
        address, options = broker.at(listener), ("--command-config", config)
        topic = f"{'java' if java else 'ours'}-{listener}"
        run_tool(address, "topics", *options, "--create", "--topic", topic, java=java)
        harness.produce_lines(address, topic, self.text, *options, java=java)
        self.assert_same_lines(self.text, harness.consume_lines(address, topic, LINES, *options, java=java))

    def check_our_tools(self, broker):
        client, known = self.secure.client, self.secure.known
        for listener in ("OPEN", "MUTUAL", "ASKING", "OLD", "NEW", "OLDMUTUAL"):
            with self.subTest(listener=listener):
                self.round_trip(broker, listener, known() if listener.endswith("MUTUAL") else client())

    def rejections(self, broker):
        """Covers the errors that our client reports, with either broker."""
        client, known = self.secure.client, self.secure.known
        return [
            ("EXPIRED", client(), r"the certificate of the broker \(CN=localhost,O=Klamm\) expired on "),
            (
                "SELFSIGNED",
                client(),
                r"the certificate of the broker \(CN=localhost,O=Klamm\) is self-signed and not in the trust store",
            ),
            ("WRONGNAME", client(), r"is for elsewhere.example, 192.0.2.7 and not for this host"),
            (
                "OPEN",
                client(ssl_truststore_location=self.secure.path("stranger.pem")),
                r"issued by CN=Klamm test CA,O=Klamm, which is not in the trust store",
            ),
            (
                "OPEN",
                client(ssl_truststore_type=None, ssl_truststore_location=None),
                r"which is not in the trust store",
            ),
            ("MUTUAL", client(), r"the broker requires a client certificate .*ssl.keystore.location"),
            ("OLDMUTUAL", client(), r"the broker requires a client certificate .*ssl.keystore.location"),
            (
                "MUTUAL",
                known("strange-client.pem"),
                r"the broker (rejected the certificate in our key store|requires a client certificate)",
            ),
            (
                "OLDMUTUAL",
                known("strange-client.pem"),
                r"the broker (rejected the certificate in our key store|requires a client certificate|found no)",
            ),
            ("OLD", client(ssl_enabled_protocols="TLSv1.3"), r"ssl.enabled.protocols"),
            ("NEW", client(ssl_enabled_protocols="TLSv1.2"), r"ssl.enabled.protocols"),
            ("OPEN", client(security_protocol="PLAINTEXT"), r"responded with TLS: set security.protocol=SSL"),
        ]

    def check_rejections(self, broker):
        for listener, config, pattern in self.rejections(broker):
            for tool in ("topics", "console-producer", "console-consumer"):
                with self.subTest(listener=listener, config=pathlib.Path(config).read_text(), tool=tool):
                    begin = time.monotonic()
                    what = ["--list"] if tool == "topics" else ["--topic", "refused"]
                    options = ("--command-config", config, *what)
                    done = run_tool(broker.at(listener), tool, *options, data=b"line\n", check=False)
                    text = done.stderr.decode()
                    self.assertNotEqual(done.returncode, 0)
                    self.assertLess(time.monotonic() - begin, SOON)
                    self.assertRegex(text, pattern)
                    self.assertIn(f"localhost:{broker.at(listener).split(':')[1]}", text)
                    matching = [line for line in text.splitlines() if re.search(pattern, line)]
                    self.assertLessEqual(len(matching), 5, f"the same over and over:\n{text}")


class KlammBrokerOverTls(TlsTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.broker = cls.enterClassContext(TlsBroker(cls.secure)).start()

    def lines_of(self, listener):
        return [line for line in self.broker.log_text().splitlines() if f"on listener {listener}: " in line]

    def test_our_tools(self):
        self.check_our_tools(self.broker)
        address, known = self.broker.at("MUTUAL"), ("--command-config", self.secure.known())
        harness.consume_lines(address, "ours-MUTUAL", LINES, *known, "--group", "g")
        rows = harness.group_rows(address, "g", *known)
        self.assertEqual([row[1:6] for row in rows], [["ours-MUTUAL", "0", str(LINES), str(LINES), "0"]])

    def test_java_tools(self):
        harness.need("java")
        for listener, config in {
            "OPEN": self.secure.client(),
            "MUTUAL": self.secure.known(),
            "OLD": self.secure.client(ssl_enabled_protocols="TLSv1.2"),
            "NEW": self.secure.client(ssl_enabled_protocols="TLSv1.3"),
        }.items():
            with self.subTest(listener=listener):
                self.round_trip(self.broker, listener, config, java=True)

    def test_kcat(self):
        harness.need("kcat")
        trust = ["security.protocol=ssl", f"ssl.ca.location={self.secure.path('ca.pem')}"]
        own = [f"ssl.{part}.location={self.secure.path('client.pem')}" for part in ("certificate", "key")]
        text = re.sub(rb"\n+", b"\n", self.text)  # kcat sends no empty lines
        for listener, more in {"OPEN": [], "MUTUAL": own, "OLD": []}.items():
            with self.subTest(listener=listener):
                to, settings = (self.broker.at(listener), "-t", f"kcat-{listener}"), trust + more
                harness.kcat(*to, "-P", settings=settings, data=text)
                self.assert_same_lines(text, harness.kcat(*to, "-C", "-e", "-q", "-o", "beginning", settings=settings))

    def test_the_principal_is_the_name_in_the_certificate(self):
        self.list_topics("ASKING", self.secure.known())
        self.assertIn(" principal=User:CN=client,O=Klamm ", self.broker.log_text())

    def test_a_key_with_a_password(self):
        self.list_topics("MUTUAL", self.secure.known("client-encrypted.pem", ssl_key_password="secret"))
        for password, advice in (("wrong", "is ssl.key.password correct?"), (None, "set ssl.key.password")):
            done = self.list_topics(
                "MUTUAL", self.secure.known("client-encrypted.pem", ssl_key_password=password), check=False
            )
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(advice, done.stderr.decode())

    def test_the_tools_detect_a_pem_store_without_a_configured_type(self):
        self.list_topics("OPEN", self.secure.client(ssl_truststore_type=None))

    def test_one_clear_error_per_tls_problem(self):
        self.check_rejections(self.broker)

    def test_the_broker_logs_in_one_line_why_a_client_was_refused(self):
        client = self.secure.client
        for listener, config, pattern in [
            ("EXPIRED", client(), "the client rejected this broker's certificate"),
            ("MUTUAL", client(), "the client sent no certificate, but ssl.client.auth is required"),
            (
                "MUTUAL",
                self.secure.known("strange-client.pem"),
                r"the certificate of the client \(CN=client,O=Klamm\) was issued by CN=Another CA",
            ),
            ("OLD", client(ssl_enabled_protocols="TLSv1.3"), "ssl.enabled.protocols"),
            ("NEW", client(ssl_enabled_protocols="TLSv1.2"), "ssl.enabled.protocols"),
            ("OPEN", client(security_protocol="PLAINTEXT"), "the client sent plaintext to a TLS listener"),
        ]:
            with self.subTest(listener=listener, pattern=pattern):
                time.sleep(1.1)  # log lines caused by peers are limited to 20 per second
                before = len(self.lines_of(listener))
                self.list_topics(listener, config, check=False)
                self.wait_until(lambda: len(self.lines_of(listener)) > before, "a line in the broker's log")
                lines = self.lines_of(listener)[before:]
                self.assertRegex(lines[0], pattern)
                self.assertLessEqual(len(lines), 3, "one line for each attempt, and few of them")

    def test_tls_client_on_a_plaintext_port_gets_a_hint(self):
        begin = time.monotonic()
        config = self.secure.client(default_api_timeout_ms=3000, request_timeout_ms=2000)
        done = run_tool(self.broker.bootstrap, "topics", "--command-config", config, "--list", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertLess(time.monotonic() - begin, SOON)
        self.assertIn("check that this port uses TLS", done.stderr.decode())
        lines = self.lines_of("PLAINTEXT")
        self.assertTrue(any("the peer is using TLS on a plaintext port" in line for line in lines), lines)
        self.assertLess(len(lines), 20, "no storm of attempts")

    def test_javas_client_gets_an_ssl_authentication_exception(self):
        harness.need("java")
        for listener in ("EXPIRED", "MUTUAL"):
            done = self.list_topics(listener, self.secure.client(), java=True, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("SslAuthenticationException", (done.stdout + done.stderr).decode())

    def test_a_stalled_handshake_does_not_block_other_clients(self):
        port = self.broker.tls_ports["OPEN"]
        silent = [socket.create_connection(("127.0.0.1", port)) for _ in range(20)]
        silent[0].sendall(b"\x16\x03\x01")
        self.list_topics("OPEN", self.secure.client(), timeout=SOON)
        for silent_socket in silent:
            silent_socket.close()


class KlammBrokerStart(TlsTest):
    """The broker reports its own configuration errors at startup, in one line."""

    def rejected(self, **changes):
        lines = {
            "listeners": "SSL://127.0.0.1:0",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.secure.path("server.pem"),
        }
        lines.update({key.replace("_", "."): value for key, value in changes.items()})
        words = overrides({key: value for key, value in lines.items() if value is not None})
        done = run(BIN / "klamm-broker", *words, check=False, timeout=SOON)
        self.assertEqual(done.returncode, 1)
        last = done.stderr.decode().splitlines()[-1]
        return last

    def test_invalid_tls_settings_prevent_startup(self):
        self.assertIn("a TLS listener needs a certificate", self.rejected(ssl_keystore_location=None))
        self.assertIn("PEM, PKCS12 and JKS are supported", self.rejected(ssl_keystore_type="PKCS11"))
        self.assertIn("cannot read /nowhere.pem", self.rejected(ssl_keystore_location="/nowhere.pem"))
        self.assertIn("no readable private key", self.rejected(ssl_keystore_location=self.secure.path("ca.pem")))
        self.assertIn("ssl.client.auth", self.rejected(ssl_client_auth="maybe"))
        self.assertIn("no such cipher suite", self.rejected(ssl_cipher_suites="TLS_NONE"))
        self.assertIn("security.inter.broker.protocol", self.rejected(security_inter_broker_protocol="PLAINTEXT"))


if __name__ == "__main__":
    harness.main()
