"""Logs in with each properties file of docs/guide/managed.md. Only the {{NAME}} placeholders change."""

import base64
import contextlib
import http.server
import json
import os
import re
import select
import socket
import socketserver
import ssl
import threading
import time

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.run import ROOT, klamm, properties_text, run

import logins
import oidc
from test_oauth import UNSECURED, encoded

PAGE = (ROOT / "docs" / "guide" / "managed.md").read_text()
FILES = dict(re.findall(r"^```properties (\S+)\n(.*?)^```", PAGE, re.M | re.S))
CONNECTION_STRING = "Endpoint=sb://shop.servicebus.windows.net/;SharedAccessKeyName=app;SharedAccessKey=a+b/c="
SCRAM = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
SASL = oidc.LISTENER | {
    "sasl.enabled.mechanisms": ",".join(["PLAIN", "OAUTHBEARER", *SCRAM]),
    "plain.sasl.jaas.config": logins.jaas(
        "PLAIN", **{"user_KEY": oidc.SECRET, "user_$ConnectionString": CONNECTION_STRING}
    ),
    **{f"{name.lower()}.sasl.jaas.config": logins.jaas(name) for name in SCRAM},
}


class InstanceMetadata(http.server.BaseHTTPRequestHandler):
    """Stands in for version 2 of EC2's metadata service."""

    def do_PUT(self):
        self.respond(self.path == "/latest/api/token", "session")

    def do_GET(self):
        keys = {"AccessKeyId": "INSTANCE", "SecretAccessKey": "s", "Token": "t" * 200}
        body = json.dumps(keys) if self.path.endswith("/role") else "role"
        self.respond(self.headers["X-aws-ec2-metadata-token"] == "session", body)

    def respond(self, is_allowed, body):
        self.send_response_only(200 if is_allowed else 401)
        self.end_headers()
        self.wfile.write(body.encode())


class Msk(socketserver.BaseRequestHandler):
    """Stands in for MSK: it ends TLS, and replaces the expected token with an unsigned JWT of the same length.

    The unit tests compare the token's signature with that of AWS's signer.
    """

    EXPECTED = rb"https://kafka\.eu-west-1\.amazonaws\.com/\?Action=kafka-cluster%3AConnect&.*Credential=INSTANCE%2F.*"

    def replace(self, token):
        if not re.fullmatch(self.EXPECTED, base64.urlsafe_b64decode(token[0] + b"==")):
            return token[0]
        jwt = f"{encoded({'alg': 'none'})}.{encoded({'sub': 'role', 'exp': time.time() + 900})}."
        return jwt.encode().rjust(len(token[0]))

    def handle(self):
        with contextlib.suppress(OSError), self.server.tls.wrap_socket(self.request, server_side=True) as client:
            with socket.create_connection(self.server.broker) as broker:
                while ready := select.select([client, broker], [], [], 60)[0]:
                    if not (data := ready[0].recv(1 << 16)):
                        return
                    if ready[0] is client:
                        broker.sendall(re.sub(rb"(?<=auth=Bearer )[\w-]+", self.replace, data))
                    else:
                        client.sendall(data)


class ManagedClusters(harness.SystemTest):
    def serve(self, handler):
        server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler)
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server

    def start_broker(self, idp):
        """Returns the address for each kind of login."""
        cluster, msk = KlammCluster(), self.serve(Msk)
        self.addCleanup(cluster.close)
        listeners = {"SASL": SASL, "MUTUAL": {"ssl.client.auth": "required"}, "IAM": UNSECURED}
        at = logins.add_listeners(cluster, listeners)
        msk.tls, msk.broker = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ("127.0.0.1", int(at["IAM"].split(":")[1]))
        msk.tls.load_cert_chain(idp.folder / "server.pem")
        at["IAM"] = f"localhost:{msk.server_address[1]}"
        settings = idp.broker_settings() | {
            "advertised.listeners": ",".join(f"{n}://{a}" for n, a in {"PLAINTEXT": cluster.bootstrap, **at}.items()),
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,"
            "SASL:SASL_SSL,MUTUAL:SSL,IAM:SASL_PLAINTEXT",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": idp.folder / "server.pem",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": idp.folder / "ca.pem",
        }
        cluster.configure(1, properties_text(settings))
        cluster.format(flags=[f"--add-scram={name}=[name=alice,password={oidc.SECRET}]" for name in SCRAM])
        cluster.start()
        return at

    def make_java_stores(self, folder):
        harness.need("openssl", "keytool")
        key_store = ["-in", "client.pem", "-out", "client.keystore.p12", "-passout", "pass:changeit"]
        run("openssl", "pkcs12", "-export", *key_store, cwd=folder)
        trust_store = ["-keystore", "client.truststore.jks", "-storetype", "JKS", "-storepass", "changeit"]
        run("keytool", "-importcert", "-noprompt", "-file", "ca.pem", *trust_store, cwd=folder)

    def test_every_file_of_the_guide_logs_in(self):
        idp = oidc.OidcServer(self.addCleanup)
        at = self.start_broker(idp)
        self.make_java_stores(idp.folder)
        key, start, certificate = (idp.folder / "client.pem").read_text().partition("-----BEGIN CERTIFICATE-----")
        (idp.folder / "service.key").write_text(key)
        (idp.folder / "service.cert").write_text(start + certificate)
        values = dict.fromkeys(["API_SECRET", "CLIENT_SECRET", "PASSWORD"], oidc.SECRET)
        values |= dict.fromkeys(["CLIENT_ID", "SCOPE", "CLUSTER_ID", "POOL_ID", "NAMESPACE"], "shop")
        values |= {"BOOTSTRAP": at["SASL"], "TOKEN_URL": f"{idp.tls_url}/token", "STORE_PASSWORD": "changeit"}
        values |= {"API_KEY": "KEY", "USER": "alice", "CONNECTION_STRING": CONNECTION_STRING}
        environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")} | {
            "HOME": str(idp.folder),
            "SSL_CERT_FILE": str(idp.folder / "ca.pem"),  # in place of the public CAs
            "AWS_REGION": "eu-west-1",
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": f"http://127.0.0.1:{self.serve(InstanceMetadata).server_address[1]}",
        }
        self.assertEqual(len(FILES), 17)
        for name, text in FILES.items():
            with self.subTest(name):
                (idp.folder / name).write_text(re.sub(r"\{\{(\w+)}}", lambda match: values[match[1]], text))
                if "-iam" in name:
                    address = at["IAM"]
                elif "certificate" in name:
                    address = at["MUTUAL"]
                else:
                    address = at["SASL"]
                self.log_in(address, idp.folder / name, environment)

    def log_in(self, address, file, environment):
        words = ["--bootstrap-server", address, "--command-config", file.name, "--create", "--topic", file.stem]
        self.assertEqual(klamm("topics", *words, cwd=file.parent, env=environment).stderr, b"")


if __name__ == "__main__":
    harness.main()
