"""Starts an OIDC server (tests/support/peers/oidc.cjs), and returns the settings that brokers and clients need."""

import json
import os
import pathlib
import select
import subprocess
import tempfile

from klammtest import harness, peers
from klammtest.run import BIN, run
from klammtest.web import read_url

import logins

SECRET = "hunter2-secret"
ISSUER = "https://idp.example"
PACKAGE = "org.apache.kafka.common.security.oauthbearer"
LISTENER = {
    "sasl.enabled.mechanisms": "OAUTHBEARER",
    "oauthbearer.sasl.jaas.config": logins.jaas("OAUTHBEARER"),
    "oauthbearer.sasl.server.callback.handler.class": f"{PACKAGE}.OAuthBearerValidatorCallbackHandler",
    "oauthbearer.connections.max.reauth.ms": 600_000,
}


class OidcServer:
    """`folder` has the keys for assertions and the certificates of klamm-test-certificates."""

    def __init__(self, add_cleanup):
        harness.need("node")
        folder = tempfile.TemporaryDirectory(prefix="klamm-oidc-")
        add_cleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        run(BIN / "klamm-test-certificates", self.folder)
        self.process = subprocess.Popen(
            ["node", peers.SOURCES / "oidc.cjs", SECRET, self.folder],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=os.environ | {"NODE_PATH": str(peers.oidc())},
        )
        add_cleanup(self.process.communicate, timeout=30)
        assert select.select([self.process.stdout], [], [], 60)[0], "the OIDC server did not start"
        plain, tls, mutual = map(int, self.process.stdout.readline().split())
        self.url = f"http://127.0.0.1:{plain}"
        self.tls_url, self.mutual_tls_url = f"https://localhost:{tls}", f"https://localhost:{mutual}"
        os.environ["no_proxy"] = "localhost,127.0.0.1"
        allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={self.url}/jwks,{self.url}/token"
        os.environ["JDK_JAVA_OPTIONS"] = allowed

    def get(self, path):
        return json.loads(read_url(self.url + path))

    def requests(self, client):
        return self.get("/counts").get(client, 0)

    def token(self, client, query=""):
        return logins.fetch_token(f"{self.url}/token{query}", client, SECRET, None)

    def broker_settings(self):
        return {
            "sasl.oauthbearer.jwks.endpoint.url": f"{self.url}/jwks",
            "sasl.oauthbearer.expected.audience": "kafka",
            "sasl.oauthbearer.expected.issuer": ISSUER,
        }

    def client_settings(self, client, query="", url=None, **options):
        """`options` are further JAAS options."""
        return logins.properties("OAUTHBEARER", **{"clientId": client, "clientSecret": SECRET} | options) | {
            "sasl.login.callback.handler.class": f"{PACKAGE}.OAuthBearerLoginCallbackHandler",
            "sasl.oauthbearer.token.endpoint.url": f"{url or self.url}/token{query}",
        }
