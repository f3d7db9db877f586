"""Uses the installed wheel. test_dist.py runs this with pytest, also on machines without the repository."""

import base64
import http.server
import importlib.metadata
import json
import pathlib
import re
import ssl
import subprocess
import sys
import threading
import time

import klamm
import pytest

SCRIPTS = pathlib.Path(sys.prefix) / "bin"


class TokenHandler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        parts = [json.dumps(part).encode() for part in ({"alg": "none"}, {"sub": "alice", "exp": time.time() + 3600})]
        token = "".join(base64.urlsafe_b64encode(part).decode().rstrip("=") + "." for part in parts)
        body = json.dumps({"access_token": token}).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


def test_the_package_is_the_installed_one():
    package = pathlib.Path(klamm.__file__).parent
    assert package.is_relative_to(sys.prefix) and (package / "py.typed").exists()
    assert klamm.__version__ == importlib.metadata.version("klamm")


@pytest.mark.kafka(nodes=3)
def test_a_record_arrives_with_each_codec(kafka):
    config, codecs = {"bootstrap.servers": kafka.bootstrap_servers}, [b"gzip", b"snappy", b"lz4", b"zstd"]
    kafka.create_topic("orders", replication_factor=3)
    for codec in codecs:
        with klamm.Producer({**config, "compression.type": codec.decode()}) as producer:
            producer.send("orders", codec, key=b"k")
    with klamm.Consumer({**config, "group.id": "shop", "auto.offset.reset": "earliest"}, topics=["orders"]) as consumer:
        assert [record.value for _, record in zip(codecs, consumer)] == codecs == kafka.values("orders")


@pytest.mark.kafka(explore=True)
def test_an_order_survives_each_fault_but_not_its_retention(kafka):
    kafka.create_topic("orders")
    kafka.run([SCRIPTS / "klamm", "send", "orders", "tea"])
    assert set(kafka.values("orders")) == {b"tea"}
    kafka.advance(8 * 86400)
    assert kafka.values("orders") == []


def test_the_explorer_finds_a_duplicate():
    steps = ["--setup", "./klamm topics --create --topic t", "--check", 'test "$(./klamm tail t)" = tea']
    command = ["./klamm", "explore", "--json", *steps, "--", "./klamm", "send", "t", "tea"]
    report = json.loads(subprocess.run(command, cwd=SCRIPTS, stdout=subprocess.PIPE).stdout)
    assert [finding["fault"].split()[0] for finding in report["findings"]] == ["crash-after"]


@pytest.mark.kafka(registry=True)
def test_protobuf_passes_through_the_registry(kafka):
    pathlib.Path("order.proto").write_text('syntax = "proto3"; message Order { string item = 1; }')
    options = ["-b", kafka.bootstrap_servers, "--registry", kafka.registry_url, "orders"]
    subprocess.run([SCRIPTS / "klamm", "send", *options, "--schema", "order.proto", '{"item": "tea"}'], check=True)
    assert subprocess.check_output([SCRIPTS / "klamm", "tail", *options]) == b'{"item":"tea"}\n'


def test_the_systems_libcurl_works_beside_the_bundled_openssl(request, monkeypatch, tmp_path):
    monkeypatch.setenv("SSL_CERT_FILE", "certificate.pem")
    monkeypatch.setenv("no_proxy", "*")
    server = http.server.HTTPServer(("127.0.0.1", 0), TokenHandler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("certificate.pem", "key.pem")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    login = ["--override=listeners=SASL_SSL://127.0.0.1:0", "--override=sasl.enabled.mechanisms=OAUTHBEARER"]
    login.append("--override=listener.name.sasl_ssl.oauthbearer.sasl.jaas.config=OAuthBearerLoginModule required;")
    command = [SCRIPTS / "klamm-broker", "tls.properties", "--data", tmp_path / "data", *login]
    broker = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    request.addfinalizer(broker.kill)
    address = broker.stdout.readline().split()[1]
    config = {
        "security.protocol": "SASL_SSL",
        "sasl.mechanism": "OAUTHBEARER",
        "sasl.oauthbearer.token.endpoint.url": f"https://127.0.0.1:{server.server_port}/",
        "sasl.oauthbearer.client.credentials.client.id": "alice",
        "sasl.oauthbearer.client.credentials.client.secret": "secret",
    }
    with klamm.Producer({"bootstrap.servers": address, **config}) as producer:
        producer.send("orders", b"tea")
    pathlib.Path("login.properties").write_text("".join(f"{key}={value}\n" for key, value in config.items()))
    command = [SCRIPTS / "klamm", "get-offsets", "--bootstrap-server", address, "--command-config", "login.properties"]
    monkeypatch.setenv("LD_DEBUG", "bindings")
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.stdout == "orders:0:1\n"
    used_by_curl = set(re.findall(r"/libcurl\.\S+ \[0] to \S+/(\S*(?:ssl|crypto))\.so", done.stderr))
    assert used_by_curl == {"libssl", "libcrypto"}
    broker.terminate()
    assert broker.wait(60) == 0  # the console script has become the broker
