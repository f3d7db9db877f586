"""Tests GSSAPI with a real KDC. test_kerberos_kafka.py runs the class KerberosLogins on Apache Kafka."""

import concurrent.futures
import re
import signal
import socket
import struct
import subprocess
import time

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.harness import SystemTest
from klammtest.run import BIN, klamm, properties_text, wait_until
from klammtest.wire import Wire

import logins
from kdc import REALM, Kdc
from test_logins import FAILED, SaslWire

SERVICE = "kafka/localhost"
PRINCIPALS = {
    SERVICE: "",
    "kafka/127.0.0.1": "",
    "other/localhost": "",
    "alice": "+requires_preauth",
    "app/host": "",
    "unmapped/host": "",
    "brief": '-maxlife "4 sec"',
    "renewing": '-maxlife "4 sec"',
}
RULES = r"RULE:[2:$1-$2](app-.*)s/app/service/U,RULE:[2:$1](kafka),RULE:[1:$1]"
SASL_AUTHENTICATE = 36


class KerberosTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.kdc = Kdc(PRINCIPALS)
        cls.addClassCleanup(cls.kdc.close)
        cls.kdc.start()

    @classmethod
    def keytab(cls, principal, keys_of=None, prefix=""):
        options = {"keyTab": prefix + cls.kdc.keytab(keys_of or principal), "principal": f"{principal}@{REALM}"}
        return cls.login(useKeyTab="true", storeKey="true", **options)

    @staticmethod
    def login(serviceName="kafka", **options):
        return logins.properties("GSSAPI", serviceName=serviceName, **options)


class KerberosLogins(logins.Topics):
    """Cases that both brokers must pass. The test class provides `make_cluster`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster = cls.enterClassContext(cls.make_cluster())
        listener = {
            "gssapi.sasl.jaas.config": cls.keytab(SERVICE)["sasl.jaas.config"],
            "gssapi.connections.max.reauth.ms": 2000,
            "sasl.kerberos.principal.to.local.rules": RULES,
        }
        cls.at = logins.add_listeners(cls.cluster, {"KERBEROS": listener})["KERBEROS"]
        cls.cluster.start()

    def assert_stored(self, topic, count):
        self.assertEqual(self.stored(topic), count, topic)

    def list_topics(self, settings, at=None, **options):
        return logins.tool(at or self.at, settings, "topics", "--list", **options)

    def test_our_client_logs_in_with_a_keytab_or_a_ticket_cache(self):
        cache = self.kdc.folder / "alice-tickets"
        self.kdc.kinit("alice", "-c", cache)
        logins.verifiable(self.at, self.topic("keytab"), self.keytab("alice"), 25)  # outlasts a session
        logins.verifiable(self.at, self.topic("cache"), self.login(useTicketCache="true", ticketCache=cache), 1)
        self.assert_stored("keytab", 25)
        self.assert_stored("cache", 1)

    def test_a_keytab_or_ticket_cache_may_have_the_prefixes_that_java_accepts(self):
        cache = self.kdc.folder / "prefixed-tickets"
        self.kdc.kinit("alice", "-c", cache)
        cluster = self.enterContext(self.make_cluster())
        listener = {"gssapi.sasl.jaas.config": self.keytab(SERVICE, prefix="file:")["sasl.jaas.config"]}
        at = logins.add_listeners(cluster, {"KERBEROS": listener})["KERBEROS"]
        cluster.start()
        for prefix in ("file:", "File://", "ANY:FILE:", "SRVTAB:"):
            self.list_topics(self.keytab("alice", prefix=prefix), at)
        self.list_topics(self.login(useTicketCache="true", ticketCache=f"file:{cache}"), at)

    def test_a_failed_login_says_who_refused_what(self):
        other_service = self.keytab("alice")["sasl.jaas.config"].replace('"kafka"', '"other"')
        for settings, message in [
            (self.keytab("alice", keys_of="brief"), "cannot log in to Kerberos as alice@.*[Kk]eytab"),
            (self.login(useTicketCache="true", ticketCache="/no/cache"), r"ticket cache \(run kinit\).*/no/cache"),
            (
                self.keytab("alice") | {"sasl.jaas.config": other_service.replace("other", "none")},
                "none/localhost.*not found",
            ),
            (self.keytab("alice") | {"sasl.jaas.config": other_service}, "the broker refused the GSSAPI login"),
        ]:
            with self.subTest(message):
                self.assertRegex(self.list_topics(settings, check=False, timeout=20).stderr.decode(), message)


class KlammKerberos(KerberosLogins, KerberosTest):
    @staticmethod
    def make_cluster():
        cluster = KlammCluster()
        cluster.command = lambda node: [*KlammCluster.command(cluster, node), "--log-requests"]
        return cluster

    def test_other_clients_log_in(self):
        self.kdc.kinit("alice")  # only Java and franz-go read a keytab themselves
        clients = logins.FOREIGN | {
            "librdkafka": logins.kcat_with_kerberos,
            "kafka-python": logins.kafka_python_with_kerberos,
        }
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            attempts = [
                pool.submit(clients[name], self.at, self.topic(name), self.keytab("alice"), 1) for name in clients
            ]
        for name, done in zip(clients, attempts):
            done.result()
            self.assert_stored(name, 1)

    def test_the_rules_name_the_user(self):
        self.list_topics(self.keytab("app/host"))
        wait_until(lambda: " principal=User:SERVICE-HOST " in self.cluster.log_text(), "the request is logged")
        self.assertIn(b"the broker refused", self.list_topics(self.keytab("unmapped/host"), check=False).stderr)
        wait_until(lambda: f"has no rule for unmapped/host@{REALM}" in self.cluster.log_text(), "the log says why")

    def first_message(self):
        """Returns the ticket that our client presents, without letting it reach the broker."""
        with socket.create_server(("127.0.0.1", 0)) as server, concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(self.list_topics, self.keytab("alice"), f"localhost:{server.getsockname()[1]}", check=False)
            server.settimeout(30)
            with Wire(self.at) as broker, Wire(self.at) as client:
                client.socket.close()
                client.socket = server.accept()[0]

                def relay(request):
                    broker.send_frame(request)
                    client.send_frame(broker.receive())

                while (request := client.receive())[:2] != struct.pack(">h", SASL_AUTHENTICATE):
                    relay(request)
                message = request[request.index(b"\x60\x82") : -1]  # from its ASN.1 tag to the tagged fields
                relay(request.replace(message, bytes(len(message))))  # the refusal ends the client
        return message

    def present(self, message):
        """Returns the error for the first message of a login."""
        with SaslWire(self.at) as wire:
            wire.handshake("GSSAPI")
            return wire.authenticate(message)[0]

    def test_a_replayed_or_damaged_ticket_is_refused(self):
        message = self.first_message()
        for damaged in [b"", b"\x60", message[:-1], message[:300] + bytes(len(message) - 300)]:
            self.assertEqual(self.present(damaged), FAILED)
        self.assertEqual([self.present(message), self.present(message)], [0, FAILED])
        wait_until(lambda: "Request is a replay" in self.cluster.log_text(), "the log says why")

    def start_producer(self, topic, settings):
        file = logins.properties_file(settings | {"sasl.kerberos.min.time.before.relogin": 100})
        self.addCleanup(file.close)
        words = ["--bootstrap-server", self.at, "--topic", self.topic(topic), "--command-config", file.name]
        producer = self.spawn(BIN / "klamm-console-producer", *words, stdin=subprocess.PIPE)
        producer.stdin.write(b"first\n")
        producer.stdin.flush()
        return producer

    def finish(self, producer, topic):
        producer.communicate(b"last\n", timeout=60)
        self.assert_stored(topic, 2)

    def test_tickets_are_renewed_before_they_expire(self):
        cache = self.kdc.folder / "renewed-tickets"
        self.kdc.kinit("renewing", "-r", "1h", "-c", cache)
        early = {"sasl.kerberos.ticket.renew.window.factor": 0.5}
        producers = {
            "renewing": self.start_producer("renewing", self.login(useTicketCache="true", ticketCache=cache) | early),
            "brief": self.start_producer("brief", self.keytab("brief") | early),
        }
        wait_until(lambda: all(self.kdc.issued(name) >= 3 for name in producers), "two renewals each")
        for name, producer in producers.items():
            self.finish(producer, name)

    def test_ProviderDown(self):
        self.kdc.process.send_signal(signal.SIGSTOP)
        try:
            began, timeouts = time.monotonic(), {"default.api.timeout.ms": 1000, "request.timeout.ms": 1000}
            self.assertEqual(self.list_topics(self.keytab("alice") | timeouts, check=False).returncode, 1)
            self.assertLess(time.monotonic() - began, 9, "the client must not wait for the library's timeout")
            self.kdc.stop()
            producer = self.start_producer("outage", self.keytab("alice"))
            done = self.list_topics(self.keytab("alice") | timeouts, check=False)
            self.assertRegex(done.stderr.decode(), "Cannot contact any KDC")
        finally:
            self.kdc.stop()
            self.kdc.start()
        self.finish(producer, "outage")


class KerberosBetweenNodes(KerberosTest):
    def test_nodes_log_in_to_each_other(self):
        # GSSAPI is the default mechanism everywhere, so no setting names it.
        jaas = self.keytab("kafka/127.0.0.1")["sasl.jaas.config"]
        settings = {f"listener.name.{name}.gssapi.sasl.jaas.config": jaas for name in ("controller", "plaintext")}
        settings["listener.security.protocol.map"] = "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT"
        with (
            KlammCluster(2, properties_text(settings)).start() as cluster,
            logins.properties_file(self.keytab("alice")) as file,
        ):
            client, topic = ("--command-config", file.name), ("--topic", "copied")
            copies = ("--replication-factor", 2, "--config", "min.insync.replicas=2")
            klamm("topics", "--bootstrap-server", cluster.bootstrap, *client, "--create", *topic, *copies)
            harness.produce_lines(cluster.bootstrap, "copied", b"record\n", *client)
            self.assertEqual(harness.consume_lines(cluster.bootstrap, "copied", 1, *client), b"record\n")
            self.assertEqual(re.findall("no effect.*", cluster.log_text()), [])


if __name__ == "__main__":
    harness.main()
