"""klamm.serdes with a registry that is slow, fails or wants a login, alone and in the clients."""
import asyncio
import base64
import http.server
import json
import socket
import ssl
import subprocess
import sys
import threading
import time

import pytest
from klammtest.run import BIN, reserve_ports

import klamm
from klamm import SerializationContext, WouldBlock
from klamm.errors import ConfigError, RecordDeserializationError, SerializationError
from klamm.errors import RegistryAccessError as Denied
from klamm.errors import RegistryUnavailableError as Down
from klamm.serdes import SchemaRegistry
from klamm.serdes.avro import AvroDeserializer, AvroSerializer

SEVEN, EIGHT = b"\0\0\0\0\1\x0e", b"\0\0\0\0\1\x10"
INT = {"id": 1, "schema": '"int"'}
FOUND, MISSING = (200, INT), (404, {"error_code": 40403})
ENCRYPTED = (200, INT | {"ruleSet": {"domainRules": [{"name": "secret", "mode": "WRITEREAD"}]}})
BLOCKING, HURRIED = SerializationContext("t"), SerializationContext("t", may_block=False)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.body, response = self.rfile.read(int(self.headers["Content-Length"] or 0)), self.server.response
        self.server.requests.append(self)
        self.server.arrived.set()
        self.server.gate.wait()
        status, content = response(self) if callable(response) else response
        self.wfile.write(f"HTTP/1.0 {status} -\r\n\r\n{json.dumps(content)}".encode())

    do_POST = do_CONNECT = do_GET


class Server(http.server.ThreadingHTTPServer):
    """Sends `response`, which may be a function of the request, while `gate` is set."""

    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.response, self.requests, self.tls = f"http://127.0.0.1:{self.server_port}", FOUND, [], None
        self.gate, self.arrived = threading.Event(), threading.Event()
        self.gate.set()

    def get_request(self):
        stream, address = super().get_request()
        return self.tls.wrap_socket(stream, server_side=True) if self.tls else stream, address

    def registry(self, config={}):
        defaults = {"schema.registry.url": self.url, "max.retries": 0, "schema.registry.timeout.ms": 100_000}
        return SchemaRegistry(defaults | config)

    def read(self, config={}):
        return AvroDeserializer(self.registry(config)).deserialize(SEVEN, BLOCKING)


@pytest.fixture
def server():
    with Server() as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.gate.set()
        server.shutdown()


def future_of(call, argument):
    with pytest.raises(WouldBlock) as blocked:
        call(argument, HURRIED)
    return blocked.value.future


def lost_reference(request):
    references = [{"name": "a", "subject": "a", "version": 1}]
    return (200, INT | {"references": references}) if "/ids/" in request.path else MISSING


@pytest.mark.parametrize(
    "response, error",
    [(MISSING, SerializationError), ((503, MISSING[1]), Down), ((429, {}), Down), ((200, "log in"), Down)]
    + [((404, "nginx"), Denied), ((404, {"error_code": 404}), Denied), ((404, {"error_code": 40401}), Denied)]
    + [((403, MISSING[1]), Denied), ((307, {}), Denied), ((200, {"schema": "{"}), Denied)]
    + [(ENCRYPTED, Denied), (lost_reference, Denied)],
)
def test_only_a_missing_schema_makes_a_record_bad(server, response, error):
    server.response = response
    with pytest.raises(error):
        server.read()


def test_a_writer_refuses_a_rule_that_only_the_stored_schema_shows(server):
    server.response = lambda request: (200, {"id": 1}) if request.body else ENCRYPTED
    with pytest.raises(SerializationError, match="rule 'secret'"):
        AvroSerializer(server.registry(), '"int"').serialize(7, BLOCKING)


def test_callers_share_a_lookup_and_its_failure_delays_the_next(server):
    write, start = AvroSerializer(server.registry(), '"int"').serialize, time.monotonic()
    server.response = (503, {})
    server.gate.clear()
    future = future_of(write, 7)
    assert future_of(write, 8) is future and not future.cancel()
    server.gate.set()
    assert isinstance(future.exception(), Down)
    server.response = FOUND
    future_of(write, 7).result()
    assert (write(7, HURRIED), len(server.requests)) == (SEVEN, 2)
    assert time.monotonic() - start >= 0.25


def test_a_miss_does_not_apply_to_a_record_that_came_after_the_request(server):
    read, server.response = AvroDeserializer(server.registry()).deserialize, MISSING
    server.gate.clear()
    future = future_of(read, SEVEN)
    assert server.arrived.wait(60) and future_of(read, EIGHT) is future
    server.gate.set()
    future.result()
    server.response = FOUND
    with pytest.raises(SerializationError):
        read(SEVEN, HURRIED)
    assert read(EIGHT, BLOCKING) == 8


def test_endless_ids_take_bounded_threads_and_memory(server):
    read = AvroDeserializer(server.registry({"max.schemas.per.subject": 1})).deserialize
    records = [number.to_bytes(5) + b"\0" for number in range(100)]
    server.gate.clear()
    assert len({future_of(read, data) for data in records}) == 16
    server.gate.set()
    assert [read(data, BLOCKING) for data in records] == 100 * [0]
    future_of(read, records[0]).result()


def test_the_latest_schema_expires_but_not_before_its_first_use(server, monkeypatch):
    write = AvroSerializer(server.registry({"use.latest.version": True, "latest.cache.ttl.sec": 500})).serialize
    future_of(write, 7).result()
    server.response = (200, INT | {"id": 2})
    for number in (1, 2):
        monkeypatch.setattr(time, "monotonic", lambda before=time.monotonic: before() + 501)
        assert write(7, BLOCKING)[4] == number


def test_retries_and_failover(server):
    server.response = lambda _: FOUND if len(server.requests) == 3 else (500, {})
    urls = [f"http://127.0.0.1:{reserve_ports(1)[0]}", f"{server.url}/contexts/.x/"]
    assert server.read({"schema.registry.url": urls, "max.retries": 2, "retries.wait.ms": 1}) == 7
    assert server.requests[0].path == "/contexts/.x/schemas/ids/1?subject=t-value"


def test_the_time_limit_covers_a_trickling_response_and_dns(server, monkeypatch):
    def trickle(request):
        while True:  # until the client hangs up
            request.wfile.write(b"H")
            time.sleep(0.01)

    server.response = trickle
    for resolve in (socket.getaddrinfo, lambda *_: server.gate.clear() or server.gate.wait()):
        monkeypatch.setattr(socket, "getaddrinfo", resolve)
        with pytest.raises(Down, match="timed out"):
            server.read({"schema.registry.timeout.ms": 200})


def test_logins(server):
    valid = ["Basic " + base64.b64encode(b"me:hunter2").decode(), "Bearer first"]

    def respond(request):
        if request.headers["Authorization"] not in valid:
            return 401, {"message": request.headers["Authorization"], "error": "invalid_client"}
        is_issuer = request.body == b"grant_type=client_credentials&scope=a%20b"
        return (200, {"access_token": valid[1].split()[1]}) if is_issuer else FOUND

    server.response = respond
    assert server.read({"basic.auth.user.info": "me:hunter2"}) == server.read({"bearer.auth.token": "first"}) == 7
    assert server.read({"schema.registry.url": server.url.replace("//", "//me:hunter%32@")}) == 7
    with pytest.raises(Denied, match="status 401; check"):  # without the token that the server repeats
        server.read({"bearer.auth.token": "wrong"})
    oauth = {"bearer.auth.issuer.endpoint.url": server.url, "bearer.auth.client.id": "me", "bearer.auth.scope": "a b"}
    with pytest.raises(Denied, match="invalid_client"):
        server.read(oauth | {"bearer.auth.client.secret": "wrong"})
    registry = server.registry(oauth | {"bearer.auth.client.secret": "hunter2"})
    for token, requests in (("first", 2), ("first", 1), ("second", 3)):
        valid[1], server.requests = f"Bearer {token}", []
        assert (registry.get_schema_by_id(1).text, len(server.requests)) == ('"int"', requests)


def test_tls_checks_both_sides(server, tmp_path, monkeypatch):
    subprocess.run([BIN / "klamm-test-certificates", tmp_path], check=True)
    monkeypatch.setenv("no_proxy", "*")
    server.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.tls.load_cert_chain(tmp_path / "server.pem")
    server.tls.load_verify_locations(tmp_path / "ca.pem")
    server.tls.verify_mode, server.url = ssl.CERT_REQUIRED, server.url.replace("http", "https")
    config = {"schema.registry.ssl.keystore.location": tmp_path / "client.pem"}
    with pytest.raises(Denied, match="certificate verify failed"):
        server.read(config)
    config["schema.registry.ssl.truststore.location"] = tmp_path / "ca.pem"
    assert server.read(config) == 7
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *rest, real=socket.getaddrinfo: real("127.0.0.1", *rest))
    server.url = server.url.replace("127.0.0.1", "other.example")
    with pytest.raises(Denied, match="mismatch"):
        server.read(config)
    assert server.read(config | {"schema.registry.ssl.endpoint.identification.algorithm": ""}) == 7


def test_a_proxy_gets_only_its_own_login(server, monkeypatch):
    monkeypatch.setenv("https_proxy", server.url.replace("//", "//a:b@"))
    monkeypatch.setenv("no_proxy", "")
    server.response = MISSING
    with pytest.raises(Down, match="404"):
        server.read({"schema.registry.url": "https://me:secret@registry.example"})
    (request,) = server.requests
    logins = [request.headers[name] for name in ("Proxy-Authorization", "Authorization")]
    assert (request.path, logins) == ("registry.example:443", ["Basic YTpi", None])


@pytest.mark.parametrize(
    "config, message",
    [
        ({"rule.executors": "x"}, "does not support rule.executors$"),
        ({"ssl.ca.location": "x"}, "did you mean schema.registry.ssl.truststore.location"),
        ({"schema.registry.ssl.truststore.location": __file__}, "as PEM"),
        ({"schema.registry.url": "localhost:8081"}, "http://host:port"),
        ({"basic.auth.credentials.source": "USER_INFO"}, "not set"),
        ({"basic.auth.user.info": "a:b", "bearer.auth.token": "c"}, "keep only one"),
        ({"auto.register.schemas": True, "use.latest.version": True}, "only one"),
    ],
)
def test_a_setting_is_never_ignored(server, config, message):
    with pytest.raises(ConfigError, match=message):
        server.registry(config)


@pytest.mark.parametrize("prelude", ["", "import gevent.monkey; gevent.monkey.patch_all()"], ids=["threads", "gevent"])
def test_a_stuck_lookup_delays_neither_a_forked_child_nor_the_exit(server, prelude):
    script = f"""if True:
        {prelude}
        import os, select, klamm, klamm.serdes.avro
        config = {{"schema.registry.url": "{server.url}", "schema.registry.timeout.ms": 999_000}}
        config["http.read.timeout.ms"] = 999_000
        read = klamm.serdes.avro.AvroDeserializer(klamm.serdes.SchemaRegistry(config)).deserialize
        try:
            read({SEVEN}, klamm.SerializationContext("t", may_block=False))
        except klamm.WouldBlock:
            select.select([0], [], [])
        if os.fork() == 0:
            print(read({SEVEN}, klamm.SerializationContext("t")))
    """
    finished = threading.Event()
    server.response = lambda _: finished.wait() and FOUND
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            assert server.arrived.wait(60)
            server.response = FOUND
            assert process.communicate(timeout=60)[0] == b"7\n"
        finally:
            finished.set()


def test_a_consumer_skips_bad_records_and_keeps_its_position_in_an_outage(server, kafka, member):
    bad = [SEVEN[:5], b"\0\0\0\0\2\0", b"text"]
    kafka.create_topic("u")
    kafka.produce("u", [SEVEN, *bad, EIGHT])
    with klamm.Consumer(member, ["u"], value_deserializer=AvroDeserializer(server.registry())) as consumer:
        for status, error in ((503, Down), (404, Denied)):
            server.response = (status, {})
            with pytest.raises(error):
                while not consumer.poll(0):  # each poll ends before the lookup does
                    pass
            assert consumer.position(("u", 0)) == 0
        server.response = lambda request: FOUND if "/ids/1" in request.path else MISSING
        seen = []
        while 8 not in seen:
            try:
                seen += [record.value for record in consumer.poll(60)]
            except RecordDeserializationError as error:
                assert (error.topic_partition, error.offset) == (("u", 0), len(seen))
                seen.append(error.record.value)
                consumer.seek(error.topic_partition, error.offset + 1)
        assert seen == [7, *bad, 8]


async def test_the_loop_runs_while_the_registry_hangs(server, kafka, member):
    async def despite_hang(operation):
        server.gate.clear()
        server.arrived.clear()
        task = asyncio.ensure_future(operation())
        assert await asyncio.to_thread(server.arrived.wait, 60) and task.cancel()
        await asyncio.wait([task])
        asyncio.get_running_loop().call_soon(server.gate.set)
        return await operation()

    kafka.create_topic("u")
    write, read = AvroSerializer(server.registry(), '"int"'), AvroDeserializer(server.registry())
    async with klamm.aio.Producer(kafka.client_config(), value_serializer=write) as producer:
        await despite_hang(lambda: producer.send("u", 7))
    async with klamm.aio.Consumer(member, ["u"], value_deserializer=read) as consumer:
        assert [record.value for record in await despite_hang(lambda: consumer.poll(60))] == [7]
    assert len(server.requests) == 2
