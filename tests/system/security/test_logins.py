"""Tests PLAIN and SCRAM: the same attempts on klamm-broker and on Apache Kafka, and other clients on klamm-broker.

test_logins_kafka.py runs the class Logins on Apache Kafka.
"""

import base64
import concurrent.futures
import hashlib
import hmac
import re
import struct
import time

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.harness import SystemTest
from klammtest.run import port_in_use, properties_text, wait_until
from klammtest.wire import ProtocolError, Wire

import logins

PASSWORD = "hunter2-secret"
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
SESSION = 2  # seconds, on the listener SHORT
UNSUPPORTED_MECHANISM, ILLEGAL_STATE, FAILED = 33, 34, 58

SASL = {
    "sasl.enabled.mechanisms": ",".join(MECHANISMS),
    "plain.sasl.jaas.config": logins.jaas("PLAIN", user_alice=PASSWORD, user_bob="other"),
    **{f"{name.lower()}.sasl.jaas.config": logins.jaas(name) for name in MECHANISMS[1:]},
}
SESSIONS = {f"{name.lower()}.connections.max.reauth.ms": SESSION * 1000 for name in MECHANISMS}
LISTENERS = {
    "LOGIN": SASL,
    "SHORT": SASL | SESSIONS,
    "ONLYPLAIN": SASL | {"sasl.enabled.mechanisms": "PLAIN"},
}
ADD_SCRAM = [f"--add-scram={name}=[name=alice,password={PASSWORD}]" for name in MECHANISMS[1:]]


def alice(mechanism, password=PASSWORD):
    return logins.properties(mechanism, username="alice", password=password)


class SaslWire(Wire):
    def handshake(self, mechanism, version=1):
        response = self.call("SaslHandshake", version, mechanism=mechanism)
        return response["errorCode"], sorted(response["mechanisms"])

    def authenticate(self, message):
        """Returns (error, the broker's message, the session's lifetime)."""
        response = self.call("SaslAuthenticate", 1, authBytes=message)
        reply = (response["errorMessage"] or "").encode() if response["errorCode"] else response["authBytes"]
        return response["errorCode"], reply, response["sessionLifetimeMs"]

    def plain(self, user="alice", password=PASSWORD, authorization=""):
        assert self.handshake("PLAIN")[0] == 0
        return self.authenticate(f"{authorization}\0{user}\0{password}".encode())

    def scram_final(self, nonce="abc", change=lambda nonce: nonce):
        """Begins a login, and returns the final message. Its proof is valid for the nonce that it has."""
        self.handshake("SCRAM-SHA-256")
        first = f"n=alice,r={nonce}"
        challenge = self.authenticate(f"n,,{first}".encode())[1].decode()
        fields = dict(field.split("=", 1) for field in challenge.split(","))
        salted = hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), base64.b64decode(fields["s"]), int(fields["i"]))
        key, final = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={change(fields['r'])}"
        signature = hmac.digest(hashlib.sha256(key).digest(), f"{first},{challenge},{final}".encode(), "sha256")
        return f"{final},p=".encode() + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature)))


class Logins(logins.Topics):
    """Cases that both brokers must pass. The test class provides `make_cluster`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster = cls.enterClassContext(cls.make_cluster(1, "offsets.topic.replication.factor=1"))
        cls.at = logins.add_listeners(cls.cluster, LISTENERS)
        cls.cluster.format(flags=ADD_SCRAM)
        cls.cluster.start()

    def wire(self, listener="LOGIN"):
        return self.enterContext(SaslWire(self.at[listener]))

    def tool(self, name, listener, settings, *words, **options):
        return logins.tool(self.at.get(listener, self.cluster.bootstrap), settings, name, *words, **options)

    def test_our_tools_log_in(self):
        for mechanism in MECHANISMS:
            topic = ("--topic", f"ours-{mechanism}")
            self.tool("topics", "LOGIN", alice(mechanism), "--create", *topic)
            self.tool("console-producer", "LOGIN", alice(mechanism), *topic, data=b"a\nb\n")
            read = self.tool(
                "console-consumer", "LOGIN", alice(mechanism), *topic, "--from-beginning", "--max-messages=2"
            )
            self.assertEqual(read.stdout, b"a\nb\n")

    def test_a_failed_login_says_who_refused_what(self):
        topic = self.topic("refused")
        commands = [
            ("topics", "--list"),
            ("console-producer", "--topic", topic),
            ("console-consumer", "--topic", topic),
        ]
        for listener, settings, message in [
            ("LOGIN", alice("PLAIN", "guess-1"), "the broker refused the PLAIN login: .*Invalid username or password"),
            ("LOGIN", alice("SCRAM-SHA-512", "guess-1"), "the broker refused the SCRAM-SHA-512 login: .*invalid cred"),
            ("ONLYPLAIN", alice("SCRAM-SHA-256"), "does not accept SCRAM-SHA-256: set sasl.mechanism to one of PLAIN"),
            ("PLAINTEXT", alice("PLAIN"), "the broker expects no login there"),
        ]:
            for name, *words in commands:
                with self.subTest(name, message=message):
                    done = self.tool(name, listener, settings, *words, data=b"a\n", check=False, timeout=20)
                    output = (done.stdout + done.stderr).decode()
                    self.assertNotEqual(done.returncode, 0, output)
                    self.assertRegex(output, rf"cannot log in to \S+: .*{message}")
                    self.assertNotRegex(output, f"guess-1|{PASSWORD}")
        self.assertNotRegex(self.cluster.log_text(), f"guess-1|{PASSWORD}")

    def test_a_client_without_a_login_gets_advice(self):
        done = self.tool(
            "topics", "LOGIN", {"default.api.timeout.ms": 2000, "request.timeout.ms": 2000}, "--list", check=False
        )
        self.assertIn(b"set security.protocol=SASL_PLAINTEXT", done.stderr)

    def test_ReauthenticateUnderLoad(self):
        """Without retries, any lost connection would fail a record."""
        topic, count = self.topic("load"), 10_000
        settings = alice("SCRAM-SHA-256") | {
            "retries": 0,
            "enable.idempotence": "false",
            "linger.ms": 0,
            "batch.size": 1,
        }
        words = ["--topic", topic, "--num-records", count, "--record-size", 10, "--throughput", 2000]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            reading = ["--topic", topic, "--from-beginning", "--max-messages", count]
            consumer = pool.submit(self.tool, "console-consumer", "SHORT", alice("PLAIN"), *reading)
            self.tool("producer-perf-test", "SHORT", settings, *words)
        self.assertEqual(consumer.result().stdout.count(b"\n"), count)
        self.assertEqual(self.stored(topic), count)

    def test_RequestBeforeLogin(self):
        metadata, versions, message = ("Metadata", 1), ("ApiVersions", 0), ("SaslAuthenticate", 0)
        for requests in [[metadata], [message], [versions, metadata], [versions, versions]]:
            with self.subTest(requests=requests):
                wire = self.wire()
                for request in requests:  # pipelined
                    wire.send_request(*request)
                responses = list(iter(wire.receive, None))
                self.assertEqual(len(responses), len(requests) - 1)

    def test_no_request_is_served_in_the_middle_of_a_login(self):
        wire = self.wire()
        wire.handshake("PLAIN")
        wire.send_request("Metadata", 1, topics=None)
        self.assertNotIn(b"localhost", b"".join(iter(wire.receive, None)))

    def test_a_huge_token_is_not_read(self):
        wire = self.wire()
        wire.handshake("PLAIN")
        wire.socket.sendall(struct.pack(">i", 512 * 1024 + 1))
        self.assertIsNone(wire.receive())

    def test_an_unknown_mechanism_gets_the_list(self):
        wire = self.wire()
        self.assertEqual(wire.handshake("NTLM"), (UNSUPPORTED_MECHANISM, MECHANISMS))
        self.assertIsNone(wire.receive())

    def test_a_refusal_is_delayed_and_final(self):
        wire, began = self.wire(), time.monotonic()
        self.assertEqual(wire.plain(password="x")[:2], (FAILED, b"Authentication failed: Invalid username or password"))
        self.assertGreater(time.monotonic() - began, 0.09)
        self.assertIsNone(wire.receive())

    def test_a_handshake_of_version_0_is_followed_by_bare_messages(self):
        wire, message = self.wire(), f"\0alice\0{PASSWORD}".encode()
        wire.handshake("PLAIN", version=0)
        wire.send_frame(message)
        self.assertEqual(wire.receive(), b"")
        self.assertTrue(wire.metadata()[0])

    def test_ScramNonce(self):
        first = self.wire()
        final = first.scram_final()
        self.assertEqual(first.authenticate(final)[0], 0)
        replay = self.wire()
        replay.scram_final()
        self.assertEqual(replay.authenticate(final)[0], FAILED)
        for change in [lambda nonce: "abc" + nonce, lambda nonce: nonce + "x", lambda nonce: "abc"]:
            wire = self.wire()
            self.assertEqual(wire.authenticate(wire.scram_final(change=change))[0], FAILED)

    def test_OtherIdentity(self):
        self.assertEqual(self.wire().plain(authorization="alice")[0], 0)
        self.assertEqual(self.wire().plain(authorization="bob")[0], FAILED)
        wire = self.wire("SHORT")
        wire.plain()
        self.assertEqual(wire.plain("bob", "other")[0], FAILED)
        self.assertIsNone(wire.receive())

    def test_ExpiredSession(self):
        endless, renewed, expired = self.wire(), self.wire("SHORT"), self.wire("SHORT")
        self.assertEqual([wire.plain()[2] for wire in (endless, renewed, expired)], [0, *[SESSION * 1000] * 2])
        self.assertEqual(endless.handshake("PLAIN")[0], ILLEGAL_STATE)
        time.sleep(SESSION + 0.1)
        self.assertRaises(ProtocolError, expired.metadata)
        began = time.monotonic()
        self.assertEqual(renewed.plain()[0], 0)
        error = renewed.handshake("PLAIN")[0]
        if time.monotonic() - began < 1:  # unless the machine is very busy
            self.assertEqual(error, ILLEGAL_STATE)


class KlammLogins(Logins, SystemTest):
    make_cluster = KlammCluster

    def test_other_clients_log_in(self):
        """The last mechanism goes on until the session has been renewed."""

        def attempt(client, mechanism):
            listener, count = ("SHORT", 10 * SESSION + 5) if mechanism == MECHANISMS[-1] else ("LOGIN", 1)
            topic = self.topic(f"{client}-{mechanism}")
            logins.FOREIGN[client](self.at[listener], topic, alice(mechanism), count)
            self.assertEqual(self.stored(topic), count, topic)

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            attempts = [
                pool.submit(attempt, client, mechanism) for mechanism in MECHANISMS for client in logins.FOREIGN
            ]
        for done in attempts:
            done.result()

    def test_secrets_are_not_described(self):
        words = ["--describe", "--all", "--entity-type", "brokers", "--entity-name", 1]
        self.assertNotIn(PASSWORD.encode(), self.tool("configs", "LOGIN", alice("PLAIN"), *words).stdout)
        self.assertEqual(re.findall("no effect.*", self.cluster.log_text()), [])


class BetweenNodes(SystemTest):
    @staticmethod
    def settings(password):
        return properties_text(
            {
                "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
                "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-256",
                "sasl.mechanism.controller.protocol": "SCRAM-SHA-512",
                "sasl.jaas.config": logins.jaas("SCRAM", username="alice", password=password),
                "connections.max.reauth.ms": SESSION * 1000,
            }
        )

    def test_ScramOnControllers(self):
        """After a change of the password, the credentials from formatting or a snapshot must not count."""
        cluster = self.enterContext(
            KlammCluster(3, self.settings(PASSWORD) + "metadata.log.max.snapshot.interval.ms=1")
        )

        def tool(name, password, *words, **options):
            return logins.tool(cluster.bootstrap, alice("SCRAM-SHA-512", password), name, *words, **options)

        cluster.format(flags=ADD_SCRAM)
        cluster.start()
        tool("topics", PASSWORD, "--create", "--topic=t", "--replication-factor=3", "--config=min.insync.replicas=3")
        tool("console-producer", PASSWORD, "--topic=t", data=b"a\n")
        wait_until(lambda: all(map(cluster.snapshots, cluster.nodes)), "each node has a snapshot")
        cluster.kill()
        for node in cluster.nodes:
            cluster.configure(node, "metadata.log.max.snapshot.interval.ms=3600000\nconnections.max.reauth.ms=0\n")
        cluster.start()
        # The controllers' mechanism comes last: after its change, no node can log in to forward a request.
        for name in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
            change = f"--add-config={name}=[password=new]"
            tool("configs", PASSWORD, "--alter", "--entity-type=users", "--entity-name=alice", change)
        # Only the ends are equal: a node that lagged at the kill has received a snapshot.
        wait_until(lambda: len({cluster.metadata_log(node)[-100:] for node in cluster.nodes}) == 1, "all nodes have it")
        cluster.kill()
        for node in cluster.nodes:
            cluster.configure(node, self.settings("new"))
        cluster.launch(1)
        wait_until(lambda: port_in_use(cluster.controller_ports[1]), "the controller listens")
        with SaslWire(cluster.controller_address(1)) as wire:
            self.assertEqual(wire.authenticate(wire.scram_final())[0], FAILED)
        cluster.start(2, 3)
        cluster.await_ready(1)
        tool("console-producer", "new", "--topic=t", data=b"b\n")

    def test_a_node_with_a_wrong_password_says_so(self):
        cluster = self.enterContext(KlammCluster(0, self.settings("guess-1"), controllers=2))
        cluster.format(flags=ADD_SCRAM)
        cluster.start()
        wait_until(lambda: "the broker refused the SCRAM" in cluster.log_text(), "an error", 10, cluster.log_tails)


if __name__ == "__main__":
    harness.main()
