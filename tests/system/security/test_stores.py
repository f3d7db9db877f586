"""Tests the stores that keytool makes, the mapping of subjects to users, and new certificates on running nodes."""

import pathlib
import re

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.run import klamm, release_ports, reserve_ports, run, wait_until

from reloading import INVALID_REQUEST, PREFIX, Reloading, alter, described, issue
from test_tls import TlsBroker, TlsTest


def keytool(*words):
    run("keytool", "-J-XX:TieredStopAtLevel=1", "-noprompt", *words)


class OneBroker(Reloading, TlsTest):
    @classmethod
    def setUpClass(cls):
        harness.need("openssl")
        super().setUpClass()
        cls.broker = cls.enterClassContext(TlsBroker(cls.secure))
        cls.broker.lines["listener.name.mutual.ssl.principal.mapping.rules"] = "RULE:CN=(.*),O=Klamm/$1/U"
        cls.broker.lines["listener.name.asking.ssl.principal.mapping.rules"] = "RULE:CN=admin.*/admin/"
        cls.broker.start()

    def test_java_stores_work_on_both_sides(self):
        harness.need("keytool")
        path = self.secure.path
        for name in ("client", "server"):
            files = ("-in", path(f"{name}.pem"), "-out", path(f"{name}.p12"))
            run("openssl", "pkcs12", "-export", "-legacy", *files, "-name", name, "-passout", "pass:first-secret")
        source = ("-srckeystore", path("client.p12"), "-srcstorepass", "first-secret", "-srcalias", "client")
        target = ("-destkeystore", path("client.jks"), "-deststoretype", "JKS", "-deststorepass", "first-secret")
        keytool("-importkeystore", *source, *target, "-destkeypass", "second-secret")
        keytool("-importcert", "-file", path("ca.pem"), "-keystore", path("trust.jks"), "-storepass", "first-secret")
        trust = {"truststore.location": path("trust.jks"), "truststore.password": "first-secret"}  # it is PKCS12
        stores = {"keystore.location": path("server.p12"), "keystore.password": "first-secret", **trust}
        settings = {f"listener.name.oldmutual.ssl.{key}": value for key, value in stores.items()}
        self.assertEqual(self.alter(settings)[0], 0)
        wait_until(lambda: "reloaded the certificates of listener oldmutual" in self.broker.log_text(), "the reload")
        stores |= {"keystore.location": path("client.jks"), "key.password": "second-secret", "truststore.type": None}
        self.list_topics("OLDMUTUAL", self.secure.client(**{f"ssl.{key}": value for key, value in stores.items()}))
        self.assertNotIn("-secret", self.broker.log_text())

    def test_the_rules_name_the_user(self):
        self.list_topics("MUTUAL", self.secure.known())
        wait_until(lambda: " principal=User:CLIENT " in self.broker.log_text(), "the request is logged")
        briefly = self.secure.known(default_api_timeout_ms=500, request_timeout_ms=500)
        refusal = "no rule in ssl.principal.mapping.rules matches CN=client,O=Klamm"
        wait_until(
            lambda: self.list_topics("ASKING", briefly, check=False) and refusal in self.broker.log_text(), refusal
        )
        self.assertEqual(self.list_topics("ASKING", briefly, check=False).returncode, 1)

    def test_a_certificate_without_a_subject_must_match_a_rule_too(self):
        authority, file = self.secure.path("other-ca.pem"), self.secure.path("nameless.pem")
        issue(authority, subject="/CN=other CA")
        issue(file, subject="/", names="critical,DNS:app", authority=authority)
        with open(authority, "a") as trusted:
            trusted.write(pathlib.Path(self.secure.path("ca.pem")).read_text())
        self.assertEqual(self.alter({"listener.name.mutual.ssl.truststore.location": authority})[0], 0)
        wait_until(lambda: "reloaded the certificates of listener mutual" in self.broker.log_text(), "the reload")
        briefly = self.secure.known("nameless.pem", default_api_timeout_ms=1000, request_timeout_ms=1000)
        refusal = "no rule in ssl.principal.mapping.rules matches(?! CN)"
        wait_until(
            lambda: self.list_topics("MUTUAL", briefly, check=False) and re.search(refusal, self.broker.log_text()),
            refusal,
            state=self.broker.log_tails,
        )

    def test_HalfRotatedCertificate(self):
        file, original = pathlib.Path(self.secure.path("half.pem")), self.served()
        location = {f"{PREFIX}keystore.location": file}
        old_key, old = issue(file)
        self.rotate(location, old)
        new_key, new = issue(file)
        file.write_text(old_key + new)
        error, message = self.alter(location)
        self.assertEqual(error, INVALID_REQUEST)
        self.assertIn("the private key does not match", message)
        self.assertEqual(self.alter({"leader.replication.throttled.rate": 1000})[0], 0)  # this reads the file too
        wait_until(lambda: "keeping the old certificates of listener rotated" in self.broker.log_text(), "an error")
        self.assertEqual(self.served(), old)
        file.write_text(new_key + new)
        self.rotate(location, new)
        self.rotate(dict.fromkeys(location), original)

    def test_a_dynamic_key_survives_a_restart_and_stays_secret(self):
        original, (key, certificate) = self.served(), issue(self.secure.path("inline.pem"))
        inline = {"keystore.location": "", "keystore.key": key, "keystore.certificate.chain": certificate}
        self.rotate({PREFIX + name: value for name, value in inline.items()}, certificate)
        self.broker.restart()
        self.assertEqual(self.served(), certificate)
        with self.broker.connect() as wire:
            self.assertEqual(described(wire)[f"{PREFIX}keystore.key"], (None, True))
        self.assertNotIn(key.splitlines()[1], self.broker.log_text())
        self.assertNotIn("no effect", self.broker.log_text())
        self.rotate({PREFIX + name: None for name in inline}, original)

    def test_a_listener_without_tls_has_no_stores(self):
        error, message = self.alter({"listener.name.plaintext.ssl.keystore.location": self.secure.path("server.pem")})
        self.assertEqual(
            (error, message), (INVALID_REQUEST, "listener plaintext: this broker has no such TLS listener")
        )


class TwoNodes(TlsTest):
    def test_connections_between_nodes_move_to_a_new_authority(self):
        # Node 1 keeps running. Node 2 comes back knowing only the new authority.
        harness.need("openssl")
        path, ports = self.secure.path, reserve_ports(2)
        self.addCleanup(release_ports, ports)
        trusted = {}
        for name in ("old", "new"):
            trusted[name] = issue(path(f"{name}-ca.pem"), subject=f"/CN={name} CA")[1]
            issue(path(f"{name}.pem"), f"/CN={name}", f"DNS:{name},IP:127.0.0.1", authority=path(f"{name}-ca.pem"))
        pathlib.Path(path("both-ca.pem")).write_text(trusted["old"] + trusted["new"])

        def stores(name):
            return f"ssl.keystore.location={path(f'{name}.pem')}\nssl.truststore.location={path(f'{name}-ca.pem')}\n"

        def change(store, file):
            with cluster.connect() as wire:
                keys = (f"listener.name.{listener}.ssl.{store}.location" for listener in ("inside", "controller"))
                return alter(wire, dict.fromkeys(keys, path(file)))

        settings = f"""{stores("old")}ssl.client.auth=required
ssl.allow.dn.changes=true
ssl.allow.san.changes=true
inter.broker.listener.name=INSIDE
listener.security.protocol.map=CONTROLLER:SSL,INSIDE:SSL,PLAINTEXT:PLAINTEXT"""
        with KlammCluster(2, settings) as cluster:
            for node, port in zip(cluster.nodes, ports):
                others = f"INSIDE://127.0.0.1:{port},CONTROLLER://{cluster.controller_address(node)}"
                cluster.configure(node, f"listeners=PLAINTEXT://{cluster.address(node)},{others}\n")
            cluster.start()
            self.assertIn("could not connect to each other", change("keystore", "new.pem")[1])
            with cluster.connect() as wire:
                wrong = {"listener.name.controller.ssl.truststore.location": path("new-ca.pem")}
                self.assertIn("could not connect to each other", alter(wire, wrong)[1])
            for step, (store, file) in enumerate([("truststore", "both-ca.pem"), ("keystore", "new.pem")], 1):
                self.assertEqual(change(store, file)[0], 0)
                wait_until(lambda: cluster.log_text().count("reloaded the certificates") == 2 * step, "the reload")
            # An unrelated change reads the files again. It must not install what a request would be refused for.
            issue(path("new.pem"), "/CN=new", "DNS:new,IP:127.0.0.1")
            with cluster.connect() as wire:
                alter(wire, {"leader.replication.throttled.rate": 10**9})
            wait_until(lambda: cluster.log_text().count("keeping the old certificates") == 2, "the refusal")
            issue(path("new.pem"), "/CN=new", "DNS:new,IP:127.0.0.1", authority=path("new-ca.pem"))
            cluster.configure(2, stores("new"))
            cluster.restart(2)
            replicas = ("--replica-assignment", "2:1", "--config", "min.insync.replicas=2")
            klamm("topics", "--bootstrap-server", cluster.bootstrap, "--create", "--topic", "copied", *replicas)
            harness.produce_lines(cluster.bootstrap, "copied", b"record\n")
            self.assertIn(b"record", cluster.replica(1, "copied-0"))

    def test_a_broker_rejoins_although_its_snapshot_names_a_wrong_store(self):
        path, key = self.secure.path, "listener.name.controller.ssl.truststore.location"
        settings = f"""ssl.keystore.location={path("server.pem")}
ssl.truststore.location={path("ca.pem")}
metadata.log.max.record.bytes.between.snapshots=1
listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT"""
        issue(path("wrong-ca.pem"), subject="/CN=wrong CA")
        with KlammCluster(1, settings, controllers=1) as cluster:
            controller = cluster.controller_address(2)
            for node in (1, 2):
                cluster.configure(node, f"controller.quorum.voters=2@{controller}\n")
            cluster.configure(1, f"process.roles=broker\nlisteners=PLAINTEXT://{cluster.address(1)}\n")
            cluster.start()
            with cluster.connect() as wire:
                self.assertEqual(alter(wire, {key: path("wrong-ca.pem")})[0], 0)
            wait_until(lambda: any(b"wrong-ca" in file.read_bytes() for file in cluster.snapshots(1)), "a snapshot")
            cluster.stop(1)
            words = (
                "--alter",
                "--entity-type",
                "brokers",
                "--entity-name",
                1,
                "--add-config",
                f"{key}={path('ca.pem')}",
            )
            klamm("configs", "--bootstrap-controller", controller, "--command-config", self.secure.client(), *words)
            cluster.start(1)


if __name__ == "__main__":
    harness.main()
