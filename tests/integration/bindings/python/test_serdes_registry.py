"""klamm.serdes with a registry that is slow, fails or wants a login, alone and in the clients."""

import asyncio
import http.server
import json
import multiprocessing
import os
import socket
import ssl
import subprocess
import sys
import threading
import time
from concurrent.futures import Future, ProcessPoolExecutor, ThreadPoolExecutor

import pytest
from klammtest.run import BIN
from klammtest.tables import read_table

import klamm
from klamm import SerializationContext, WouldBlock
from klamm.errors import ConfigError, IllegalArgumentError, RecordDeserializationError, SerializationError
from klamm.errors import RegistryAccessError as Denied
from klamm.errors import RegistryUnavailableError as Down
from klamm.serdes import SchemaRegistry
from klamm.serdes.avro import AvroDeserializer, AvroSerializer
from klamm.serdes.json import JsonSerializer

SEVEN, EIGHT = b"\0\0\0\0\1\x0e", b"\0\0\0\0\1\x10"
INT = {"id": 1, "schema": '"int"'}
FOUND, MISSING = (200, INT), (404, {"error_code": 40403})
BLOCKING, HURRIED = SerializationContext("t"), SerializationContext("t", may_block=False)
ERRORS = {
    "SERIALIZATION_FAILED": SerializationError,
    "REGISTRY_UNAVAILABLE": Down,
    "REGISTRY_ACCESS_FAILED": Denied,
    "INVALID_CLIENT_CONFIG": ConfigError,
    "ILLEGAL_ARGUMENT": IllegalArgumentError,
}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.body, response = self.rfile.read(int(self.headers["Content-Length"] or 0)), self.server.response
        self.server.requests.append(self)
        self.server.arrived.set()
        self.server.gate.wait()
        status, content = response(self) if callable(response) else response
        text = content if isinstance(content, str) else json.dumps(content)
        if status:
            self.wfile.write(f"HTTP/1.0 {status} -\r\n\r\n{text}".encode())

    def line(self):
        host = self.headers["Host"]
        origin = "" if host == "r" else f"http://{host}"
        return f"{self.command} {origin}{self.path}"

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


@pytest.fixture
def advance_clock(monkeypatch):
    def advance(seconds):
        for module in (klamm.serdes._http, klamm.serdes._lookups, klamm.serdes._registry):
            monkeypatch.setattr(module, "monotonic", lambda before=module.monotonic: before() + seconds)

    return advance


def headers_of(step, column):
    return [(name, bytes.fromhex(value)) for name, value in step.get(column, [])]


class Scenario:
    """Runs a row of registry_rules.json. The row is the first step, and "then" has further steps for the same client.

    config, overrides: the settings of the registry and of the serializer. The defaults are http://r and no retries.
    format, schema: those of the serializer. The default is Avro's "string".
    read, write: the data of the value "a", in hex. A row without either only creates the client.
    topic, role, headers: those of the record. The default is a value in topic t. A write must leave "new_headers".
    after: the seconds that pass before the step.
    http: each expected request, with its response's status and body. The default response is "string" as version 1
        with id 1. The status 0 closes the connection.
    failures: the row runs once for each of these responses, which all requests after "http" get.
    sent, body: some headers and the body of the last request.
    error, message: the expected error, and a pattern for its text. No text may contain the secret hunter2.
    cpp, python: the columns that differ in that language.
    """

    def __init__(self, server, failure):
        self.server, self.failure, self.reader, self.writer = server, failure, None, None

    def create(self, row):
        registry = self.server.registry({"schema.registry.url": "http://r"} | row.get("config", {}))
        serializer = JsonSerializer if row.get("format") == "JSON" else AvroSerializer
        self.reader = AvroDeserializer(registry)
        self.writer = serializer(registry, row.get("schema", '"string"'), config=row.get("overrides"))

    def act(self, step):
        if not self.writer:
            self.create(step)
        headers = headers_of(step, "headers")
        context = SerializationContext(step.get("topic", "t"), is_key=step.get("role") == "key", headers=headers)
        if "read" in step:
            assert self.reader.deserialize(bytes.fromhex(step["read"]), context) == "a"
        if "write" in step:
            assert self.writer.serialize("a", context) == bytes.fromhex(step["write"])
            assert context.headers == headers_of(step, "new_headers")

    def check_requests(self, step):
        requests, expected = self.server.requests, [exchange[0] for exchange in step.get("http", [])]
        assert [request.line() for request in requests[: len(expected)]] == expected
        assert (len(requests) > len(expected)) == ("failures" in step)
        assert all(request.headers["User-Agent"] == "klamm" for request in requests)
        for name, value in step.get("sent", {}).items():
            assert requests[-1].headers[name] == value
        if "body" in step:
            text = requests[-1].body.decode()
            assert step["body"] == (text if isinstance(step["body"], str) else json.loads(text))

    def run_step(self, step):
        default = (200, {"id": 1, "version": 1, "schema": '"string"'})
        responses = (exchange[1:] or default for exchange in step.get("http", []))
        self.server.requests = []
        self.server.response = lambda _: next(responses, self.failure)
        if "error" in step:
            with pytest.raises(ERRORS[step["error"]], match=step.get("message")) as raised:
                self.act(step)
            assert "hunter2" not in str(raised.value)
        else:
            self.act(step)
        self.check_requests(step)


@pytest.mark.parametrize("row", read_table("registry_rules"), ids=lambda row: row["name"])
def test_the_rules_agree_with_cpp(server, monkeypatch, advance_clock, row):
    addresses = socket.getaddrinfo(*server.server_address, type=socket.SOCK_STREAM)
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_: addresses)
    row = row | row.get("python", {})
    for failure in row.get("failures", [(500, "")]):
        scenario = Scenario(server, failure)
        for step in (row, *row.get("then", [])):
            advance_clock(step.get("after", 0))
            scenario.run_step(step)


def test_a_response_that_breaks_off_is_transient(server):
    def break_off(request):
        request.wfile.write(b"HTTP/1.0 404 -\r\nContent-Length: 21\r\n\r\n{")
        return 0, ""

    server.response = break_off
    with pytest.raises(Down):
        server.read()


def test_a_thousand_threads_share_one_request_and_its_failure(server, monkeypatch):
    def wait(future, real=Future.exception):
        waiting.release()
        return real(future)

    read, waiting = AvroDeserializer(server.registry()).deserialize, threading.Semaphore(0)
    monkeypatch.setattr(Future, "exception", wait)
    server.response = lambda _: (503, {}) if len(server.requests) == 1 else FOUND
    server.gate.clear()
    descriptors, threads = len(os.listdir("/dev/fd")), threading.active_count()
    with ThreadPoolExecutor(1000) as pool:
        calls = [pool.submit(read, SEVEN, BLOCKING) for _ in range(1000)]
        assert all(waiting.acquire(timeout=60) for _ in calls) and server.arrived.wait(60)
        new_descriptors, new_threads = len(os.listdir("/dev/fd")) - descriptors, threading.active_count() - threads
        server.gate.set()
    assert new_descriptors < 10 and new_threads < 1010
    assert {type(call.exception()) for call in calls} == {Down}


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


def test_the_latest_schema_expires_but_not_before_its_first_use(server, advance_clock):
    write = AvroSerializer(server.registry({"use.latest.version": True, "latest.cache.ttl.sec": 500})).serialize
    future_of(write, 7).result()
    server.response = (200, INT | {"id": 2})
    for number in (1, 2):
        advance_clock(501)
        assert write(7, BLOCKING)[4] == number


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


def test_a_trust_store_may_have_a_certificate_without_basic_constraints(server, tmp_path, monkeypatch):
    subprocess.run([BIN / "klamm-test-certificates", tmp_path], check=True)
    monkeypatch.setenv("no_proxy", "*")
    server.tls, server.url = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), server.url.replace("http", "https")
    server.tls.load_cert_chain(tmp_path / "server.pem")
    store = (tmp_path / "ca.pem").read_text() + (tmp_path / "no-ca.pem").read_text()
    assert server.read({"schema.registry.ssl.truststore.certificates": store}) == 7


def test_a_store_in_the_middle_of_its_renewal_is_a_transient_failure(server, tmp_path):
    subprocess.run([BIN / "klamm-test-certificates", tmp_path], check=True)
    config = {"schema.registry.url": "https://r", "schema.registry.ssl.truststore.location": tmp_path / "ca.pem"}
    registry = server.registry(config)
    (tmp_path / "ca.pem").write_text("")
    with pytest.raises(Down, match="as PEM"):
        registry.get_schema_by_id(1)
    with pytest.raises(ConfigError, match="as PEM"):
        server.registry(config)


def test_a_proxy_gets_only_its_own_login(server, monkeypatch):
    monkeypatch.setenv("https_proxy", server.url.replace("//", "//a:b@"))
    monkeypatch.setenv("no_proxy", "")
    server.response = MISSING
    with pytest.raises(Down, match="404"):
        server.read({"schema.registry.url": "https://me:secret@registry.example"})
    (request,) = server.requests
    logins = [request.headers[name] for name in ("Proxy-Authorization", "Authorization")]
    assert (request.path, logins) == ("registry.example:443", ["Basic YTpi", None])


@pytest.mark.parametrize("prelude", ["", "import gevent.monkey; gevent.monkey.patch_all()"], ids=["threads", "gevent"])
def test_a_stuck_lookup_blocks_neither_a_forked_child_nor_the_exit(server, prelude):
    script = f"""if True:
        {prelude}
        import os, select, klamm, klamm.serdes.avro
        config = {{"schema.registry.url": "{server.url}", "schema.registry.timeout.ms": 999_000}}
        config["http.read.timeout.ms"] = 999_000
        klamm.serdes._fork_guard._MAX_WAIT = 0.1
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


def test_a_fork_does_not_copy_a_lock_that_a_request_holds(server):
    script = f"""if True:
        import os, socket, threading, time, klamm.serdes
        klamm.serdes._fork_guard._MAX_WAIT = 60
        lock, entered = threading.Lock(), threading.Event()

        def resolve(*arguments, real=socket.getaddrinfo):
            with lock:
                entered.set()
                time.sleep(0.1)
                return real(*arguments)

        socket.getaddrinfo = resolve
        registry = klamm.serdes.SchemaRegistry({{"schema.registry.url": "{server.url}"}})
        threading.Thread(target=registry.get_schema_by_id, args=[1]).start()
        entered.wait()
        os.fork()
        assert not lock.locked()
        print(registry.get_schema_by_id(1).type)
    """
    assert subprocess.check_output([sys.executable, "-c", script], timeout=100).count(b"AVRO") == 2


def test_a_child_forgets_the_running_requests_after_an_interrupted_wait():
    script = """if True:
        import os, signal
        from klamm.serdes import _fork_guard
        signal.signal(signal.SIGINT, signal.default_int_handler)
        _fork_guard.concurrent.futures.wait = lambda *_: signal.raise_signal(signal.SIGINT)
        with _fork_guard.delaying_forks():
            if os.fork() == 0:
                print(len(_fork_guard._running))
    """
    assert subprocess.check_output([sys.executable, "-c", script], timeout=100) == b"0\n"


@pytest.mark.parametrize("method", ["forkserver", "spawn"])
def test_a_registry_can_be_passed_to_a_worker(server, method):
    registry = server.registry()
    schema = registry.get_schema_by_id(1)
    with ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        assert pool.submit(registry.get_schema_by_id, 1).result() == schema
        server.response = MISSING
        assert pool.submit(registry.get_schema_by_id, 1).exception().error_code == 40403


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


def serve_avro_row(server, row):
    entries = {"/schemas/ids/1": row}
    for subject, versions in row.get("subjects", {}).items():
        entries |= {f"/subjects/{subject}/versions/{number}": entry for number, entry in enumerate(versions, 1)}

    def respond(request):
        entry = entries[request.path.partition("?")[0]]
        return 200, {"id": 1, "schema": json.dumps(entry["schema"]), "references": entry.get("references", [])}

    server.response = respond


def run_avro_row(registry, row):
    own = json.dumps(row["own"]) if "own" in row else None
    prefix = (1).to_bytes(5)
    if "read" in row:
        return AvroDeserializer(registry, own).deserialize(prefix + bytes.fromhex(row["read"]), BLOCKING)
    serializer = AvroSerializer(registry, own, config={"use.schema.id": 1, "id.compatibility.strict": False})
    return serializer.serialize(row["write"], BLOCKING).removeprefix(prefix).hex()


def as_json(value):
    return json.dumps(value, sort_keys=True, default=lambda part: part.decode() if type(part) is bytes else str(part))


@pytest.mark.parametrize("row", read_table("avro"), ids=lambda row: row["name"])
def test_avro_follows_the_shared_table(server, row):
    """unit/serdes/avro_serdes_test.cc describes the columns."""
    serve_avro_row(server, row)
    expected = row.get("python", row)
    if "result" in expected:
        assert as_json(run_avro_row(server.registry(), row)) == as_json(expected["result"])
        return
    classes = {"error": SerializationError, "unusable": Denied, "invalid": klamm.errors.IllegalArgumentError}
    classes["mismatch"] = klamm.errors.SchemaMismatchError
    (column,) = classes.keys() & expected.keys()
    with pytest.raises(classes[column], match=expected[column]):
        run_avro_row(server.registry(), row)
