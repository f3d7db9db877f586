"""Tests OAUTHBEARER with a real OIDC server. test_oauth_kafka.py runs the class OAuthLogins on Apache Kafka."""

import base64
import concurrent.futures
import hmac
import json
import time

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.harness import SystemTest
from klammtest.run import properties_text
from klammtest.verifiable import VerifiableClient

import logins
import oidc
from test_logins import FAILED, SaslWire

INVALID_TOKEN = b'{"status":"invalid_token"}'
NO_CHECKS = f"{oidc.PACKAGE}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
UNSECURED = {
    "sasl.enabled.mechanisms": "OAUTHBEARER",
    "oauthbearer.sasl.jaas.config": logins.jaas("OAUTHBEARER"),
    "oauthbearer.sasl.server.callback.handler.class": NO_CHECKS,
}


def encoded(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).decode().strip("=")


class OAuthLogins(logins.Topics):
    """Cases that both brokers must pass. The test class provides `make_cluster`."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.idp = oidc.OidcServer(cls.addClassCleanup)
        cls.keys = cls.idp.get("/jwks")["keys"]
        cls.cluster = cls.enterClassContext(cls.make_cluster())
        cls.at = logins.add_listeners(cls.cluster, {"OIDC": oidc.LISTENER, "UNSECURED": UNSECURED})
        groups = {"group.min.session.timeout.ms": 1000, "offsets.topic.replication.factor": 1}
        cls.cluster.configure(1, properties_text(cls.idp.broker_settings() | groups))
        cls.cluster.start()
        cls.first_fetches = cls.idp.requests("/jwks")

    def error_of(self, settings, listener="OIDC"):
        """Returns what a tool prints if it cannot log in, and otherwise ""."""
        done = logins.tool(self.at[listener], settings, "topics", "--list", check=False)
        self.assertNotIn(oidc.SECRET.encode(), done.stderr)
        return done.stderr.decode() or "failed silently" if done.returncode else ""

    def present(self, token):
        """Returns the connection and the broker's response to the token."""
        wire = self.enterContext(SaslWire(self.at["OIDC"]))
        wire.handshake("OAUTHBEARER")
        return wire, wire.authenticate(f"n,,\1auth=Bearer {token}\1\1".encode())

    def test_our_client_logs_in_with_each_kind_of_token(self):
        folder, prefix = self.idp.folder, "sasl.oauthbearer.assertion."
        (folder / "token").write_text(self.idp.token("from-file"))
        (folder / "template").write_text('{"payload": {"sub": "from-template"}}')
        assertion = self.idp.client_settings("unused", clientSecret="") | {
            f"{prefix}claim.iss": "app",
            f"{prefix}claim.sub": "from-assertion",
            f"{prefix}claim.aud": oidc.ISSUER,
            f"{prefix}claim.jti.include": "true",
        }
        kinds = {
            "secret": self.idp.client_settings("app", scope="kafka", extension_logicalCluster="lkc-1"),
            "file": assertion | {"sasl.oauthbearer.token.endpoint.url": f"file:{folder}/token"},
            "client assertion": assertion
            | {f"{prefix}private.key.file": folder / "RS256.pem", f"{prefix}private.key.passphrase": oidc.SECRET},
            "JWT bearer": assertion
            | {
                "sasl.oauthbearer.jwt.retriever.class": f"{oidc.PACKAGE}.JwtBearerJwtRetriever",
                f"{prefix}algorithm": "ES256",
                f"{prefix}private.key.file": folder / "ES256.pem",
                f"{prefix}template.file": folder / "template",
            },
        }
        self.assertEqual({kind: self.error_of(settings) for kind, settings in kinds.items()}, dict.fromkeys(kinds, ""))
        self.assertEqual([self.idp.requests("from-assertion"), self.idp.requests("from-template")], [1, 1])
        unsecured = logins.properties("OAUTHBEARER", unsecuredLoginStringClaim_sub="alice")
        self.assertEqual(self.error_of(unsecured, "UNSECURED"), "")
        self.assertIn("invalid_token", self.error_of(unsecured))

    def test_tokens_are_refreshed_under_load(self):
        settings = self.idp.client_settings("busy", "?seconds=4") | {"sasl.login.refresh.window.factor": 0.5}
        words = ["--topic", self.topic("busy"), "--max-messages", 3000, "--throughput", 500]
        done = logins.tool(self.at["OIDC"], settings, "verifiable-producer", *words)
        self.assertEqual(done.stdout.count(b'"producer_send_success"'), 3000, done.stderr)
        self.assertEqual(self.stored("busy"), 3000)
        self.assertGreaterEqual(self.idp.requests("busy"), 3)

    def test_RejectedToken(self):
        _, (error, message, session) = self.present(self.idp.token("app", "?seconds=100"))
        self.assertEqual((error, message), (0, b""))
        self.assertTrue(50_000 < session <= 100_000, session)
        wire, response = self.present(self.idp.token("app", "?aud=billing"))
        self.assertEqual(response[:2], (0, INVALID_TOKEN))
        self.assertEqual(wire.authenticate(b"\1")[:2], (FAILED, INVALID_TOKEN))
        self.assertIsNone(wire.receive())
        self.assertIn(INVALID_TOKEN.decode(), self.error_of(self.idp.client_settings("app", "?aud=billing")))

    def test_ForgedToken(self):
        header, claims, signature = self.idp.token("app").split(".")
        [key] = self.keys
        keyed = f"{encoded({'alg': 'HS256', 'kid': key['kid']})}.{claims}"
        for token in (
            f"{encoded({'alg': 'none'})}.{claims}.",
            f"{keyed}.{encoded(hmac.digest(key['n'].encode(), keyed.encode(), 'sha256'))}",
            f"{header}.{self.idp.token('admin').split('.')[1]}.{signature}",
            f"{encoded({'alg': 'RS256', 'kid': 'unknown'})}.{claims}.{signature}",
            f"{header}.{claims}.A===",
        ):
            self.assertEqual(self.present(token)[1][:2], (0, INVALID_TOKEN), token)


class OAuthOnKlamm(OAuthLogins, SystemTest):
    make_cluster = KlammCluster

    def test_other_clients_log_in(self):
        def log_in(name):
            logins.FOREIGN[name](self.at["OIDC"], self.topic(name), self.idp.client_settings(name), 3)
            return self.stored(name)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(
                dict(zip(logins.FOREIGN, pool.map(log_in, logins.FOREIGN))), dict.fromkeys(logins.FOREIGN, 3)
            )

    def test_ForgedToken_key_ids_do_not_flood_the_provider(self):
        _, claims, signature = self.idp.token("app").split(".")
        before, start = self.idp.requests("/jwks"), time.monotonic()
        for number in range(100):
            self.present(f"{encoded({'alg': 'RS256', 'kid': str(number)})}.{claims}.{signature}")
        self.wait_until(lambda: self.idp.requests("/jwks") > self.first_fetches, "a fetch for an unknown key")
        self.assertLessEqual(self.idp.requests("/jwks") - before, 2 + (time.monotonic() - start) // 10)

    def test_ProviderDown(self):
        """The second request for a token hangs. The member would be removed if it stopped sending heartbeats."""
        settings = self.idp.client_settings("stuck", "?seconds=3605&limit=1")
        settings |= {"sasl.login.refresh.buffer.seconds": 3600, "sasl.login.refresh.min.period.seconds": 0}
        settings |= {"sasl.login.read.timeout.ms": 600_000, "heartbeat.interval.ms": 200}
        file = logins.properties_file(settings)
        self.addCleanup(file.close)
        words = ["--group-id", "stuck", "--session-timeout", 3000, "--command-config", file.name]
        member = VerifiableClient("klamm", "consumer", "stuck", self.at["OIDC"], self.topic("stuck"), *words)
        self.addCleanup(lambda: member.alive and member.kill())
        self.wait_until(lambda: member.held, "the assignment", state=member.log_text)
        self.wait_until(lambda: self.idp.requests("stuck") == 2, "the request that hangs")
        time.sleep(3.5)
        harness.produce_lines(self.cluster.bootstrap, "stuck", b"a\n")
        self.wait_until(lambda: member.counts["records_consumed"], "the record")
        self.assertEqual((member.counts["partitions_assigned"], member.counts["partitions_revoked"]), (1, 0))
        member.stop(20)
        self.assertEqual(member.counts["shutdown_complete"], 1)

    def test_slow_endpoint_is_asked_again(self):
        settings = self.idp.client_settings("slow", "?limit=0") | {"sasl.login.read.timeout.ms": 100}
        settings |= {"default.api.timeout.ms": 2000, "request.timeout.ms": 2000}
        self.assertIn(f"the request to {self.idp.url}/token failed: no response in 100 ms", self.error_of(settings))
        self.assertIn(self.idp.requests("slow"), range(2, 10))

    def test_wrong_secret_names_the_endpoint(self):
        error = self.error_of(self.idp.client_settings("app", clientSecret=oidc.SECRET + "x"))
        self.assertIn(f"the token endpoint {self.idp.url}/token responded with status 401: invalid_client", error)

    def test_ssl_options_apply_to_the_endpoint(self):
        def error(url, **stores):
            options = {f"ssl.{store}.location": self.idp.folder / name for store, name in stores.items()}
            options |= {f"ssl.{store}.type": "PEM" for store in stores}
            return self.error_of(self.idp.client_settings("app", url=url, **options))

        self.assertEqual(error(self.idp.mutual_tls_url, truststore="ca.pem", keystore="client.pem"), "")
        self.assertIn("certificate", error(self.idp.tls_url))
        self.assertIn("certificate", error(self.idp.tls_url, truststore="stranger.pem"))

    def test_nodes_log_in_to_each_other(self):
        login = self.idp.client_settings("node")
        settings = oidc.LISTENER | {f"oauthbearer.{key}": value for key, value in login.items()}
        settings = {
            f"listener.name.{listener}.{key}": value
            for listener in ("plaintext", "controller")
            for key, value in settings.items()
            if not key.endswith(("security.protocol", "sasl.mechanism"))
        }
        settings |= self.idp.broker_settings() | {
            "listener.security.protocol.map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
            "sasl.mechanism.controller.protocol": "OAUTHBEARER",
            "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
        }
        with KlammCluster(2, properties_text(settings)) as cluster:
            cluster.start()
            copied = ["--replication-factor", 2, "--config", "min.insync.replicas=2"]
            logins.tool(cluster.bootstrap, login, "topics", "--create", "--topic", "t", *copied)
            logins.tool(cluster.bootstrap, login, "console-producer", "--topic", "t", data=b"a\n")
            self.assertGreater(min(cluster.segments(node, "t-0")[0].stat().st_size for node in (1, 2)), 0)


if __name__ == "__main__":
    harness.main()
