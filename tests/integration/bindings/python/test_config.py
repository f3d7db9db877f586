"""Renewed certificates, config providers and librdkafka's keys, with real brokers and the real librdkafka."""

import random
import shutil
import sys
import time
import zlib

import confluent_kafka
import pytest
from klammtest.broker import KlammCluster
from klammtest.run import BIN, ROOT, klamm as tool, properties_text, repeated, run, wait_until

import klamm
from klamm import errors

sys.path.append(str(ROOT / "tests" / "system" / "security"))
import logins  # noqa: E402

ENV = {
    "config.providers": "env",
    "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
}


@pytest.fixture(scope="module")
def issued(tmp_path_factory):
    folder = tmp_path_factory.mktemp("certificates")
    run(BIN / "klamm-test-certificates", folder)
    return folder


@pytest.fixture(scope="module")
def mutual_tls(issued):
    stores = {"ssl.keystore.location": issued / "server.pem", "ssl.truststore.location": issued / "ca.pem"}
    with KlammCluster(settings=properties_text(stores)) as cluster:
        address = logins.add_listeners(cluster, {"MUTUAL": {"ssl.client.auth": "required"}}, "SSL")["MUTUAL"]
        cluster.start()
        yield {"bootstrap.servers": f"SSL://{address}", "security.protocol": "ssl", "retries": 0}


def mount(folder, issued, key, certificate, authority):
    """Replaces the files below folder/data as Kubernetes does: by swapping a link."""
    version = folder / f"{key}-{certificate}-{authority}"
    (version / "hashed").mkdir(parents=True)
    for name, source in {
        "key": key,
        "certificate": certificate,
        "ca": authority,
        "hashed/0123abcd.0": authority,
    }.items():
        shutil.copy(issued / f"{source}.pem", version / name)
    (folder / "next").symlink_to(version)
    (folder / "next").rename(folder / "data")


STORES = {"ssl.keystore.location": "key", "ssl.truststore.location": "ca"}
SEPARATE = {"ssl.key.location": "key", "ssl.certificate.location": "certificate", "ssl.ca.location": "hashed"}


@pytest.mark.parametrize("files", [STORES, SEPARATE])
def test_a_refused_producer_uses_renewed_files_at_once(mutual_tls, issued, tmp_path, files):
    mount(tmp_path, issued, "client", "client", "stranger")
    with klamm.Producer(mutual_tls | {key: tmp_path / "data" / name for key, name in files.items()}) as producer:
        with pytest.raises(errors.KafkaError, match="not in the trust store"):
            producer.send_and_wait("orders", b"tea")
        mount(tmp_path, issued, "strange-client", "strange-client", "ca")
        with pytest.raises(errors.KafkaError, match="rejected the certificate"):
            producer.send_and_wait("orders", b"tea")
        mount(tmp_path, issued, "client", "client", "ca")
        producer.send_and_wait("orders", b"tea")


def test_mismatched_files_cost_one_warning_and_no_record(mutual_tls, issued, tmp_path, caplog):
    mount(tmp_path, issued, "client", "client", "ca")
    config = {key: tmp_path / "data" / name for key, name in SEPARATE.items()} | {"connections.max.idle.ms": 10}
    with klamm.Producer(mutual_tls | config | {"retries": 5}) as producer:
        mount(tmp_path, issued, "strange-client", "client", "ca")
        wait_until(lambda: producer.send_and_wait("orders", b"tea") and "does not match" in caplog.text, "a warning")
        producer.send_and_wait("orders", b"tea")
    assert caplog.text.count("cannot reload the TLS files") == 1


def partitions_of(config, keys):
    found = {}
    with klamm.Producer(config) as producer:
        for n, key in enumerate(keys):
            producer.send("t", b"", key=key, on_delivery=lambda stored, _, n=n: found.update({n: stored.partition}))
    return [found[n] for n in range(len(keys))]


def test_10000_keys_go_to_the_same_partitions_as_with_librdkafka(kafka):
    rng = random.Random(1)
    keys = [rng.randbytes(rng.randint(1, 40)) for _ in range(10_000)]
    kafka.create_topic("t", partitions=13)
    for hash_name in ("consistent", "murmur2", "fnv1a"):
        extras = {hash_name: [None, b""], f"{hash_name}_random": [] if hash_name == "consistent" else [b""]}
        for name, extra in extras.items():
            config, expected = kafka.client_config() | {"partitioner": name}, {}
            theirs = confluent_kafka.Producer(config)
            theirs.list_topics("t", 60)
            for key in keys + extra:
                theirs.produce(
                    "t", b"", key, on_delivery=lambda _, message, key=key: expected.update({key: message.partition()})
                )
            assert theirs.flush(60) == 0
            assert partitions_of(config, keys + extra) == [expected[key] for key in keys + extra], name


@pytest.mark.parametrize("name, key", [("consistent_random", b""), ("murmur2_random", None), ("random", b"k")])
def test_records_without_a_hashed_key_spread_out(kafka, name, key):
    kafka.create_topic("t", partitions=13)
    assert len(set(partitions_of(kafka.client_config() | {"partitioner": name, "batch.size": 100}, [key] * 1000))) > 1


SHOW_PROPERTIES = """
import ctypes, confluent_kafka
stdout = ctypes.c_void_p.in_dll(ctypes.CDLL(None), "stdout")
ctypes.CDLL(confluent_kafka.cimpl.__file__).rd_kafka_conf_properties_show(stdout)
"""
CLIENTS = [klamm.Producer, klamm.Consumer, klamm.Admin]
UNREACHABLE = {"bootstrap.servers": "localhost:1", "security.protocol": "plaintext", "group.id": "g"}


@pytest.fixture(scope="module")
def librdkafka_defaults():
    """Returns the name and default of each key that librdkafka lists. A topic key also appears with its prefix."""
    tables = run(sys.executable, "-c", SHOW_PROPERTIES).stdout.decode().split("## Topic configuration")
    pairs = []
    for table, prefixes in zip(tables, ([""], ["", "topic."]), strict=True):
        rows = [line.split(" | ") for line in table.splitlines() if "*Type: " in line]
        pairs += [(prefix + row[0].strip(), row[3].strip()) for row in rows for prefix in prefixes]
    assert len(pairs) > 200
    return pairs


def refusal(client, config):
    try:
        client(UNREACHABLE | config).close()
    except errors.ConfigError as error:
        return str(error)
    return ""


@pytest.mark.parametrize("client", CLIENTS)
def test_no_key_of_librdkafka_is_unknown(librdkafka_defaults, client, caplog):
    for name in {name for name, _ in librdkafka_defaults} | {"no.such.key"}:
        refusal(client, {name: "7"})
    unknown = [line for line in caplog.messages if "unknown configuration key" in line]
    assert len(unknown) == 1 and "no.such.key" in unknown[0], unknown


@pytest.mark.parametrize(
    "client, refused_by_java",
    list(zip(CLIENTS, [["max.in.flight.requests.per.connection"], ["share.acknowledgement.mode"], []])),
)
def test_librdkafkas_defaults_are_accepted(librdkafka_defaults, client, refused_by_java):
    assert [name for name, value in librdkafka_defaults if value and refusal(client, {name: value})] == refused_by_java


@pytest.mark.parametrize(
    "settings",
    [
        "socket.timeout.ms=1000 reconnect.backoff.jitter.ms=1000 message.send.max.retries=1 message.timeout.ms=1000",
        "request.required.acks=1 log.connection.close=false queue.buffering.max.kbytes=10240 batch.num.messages=200",
        "auto.offset.reset=smallest enable.auto.commit=false enable.auto.offset.store=false client.software.name=db",
        "max.in.flight=10000 broker.version.fallback=0.8.2.1 request.required.acks=1 message.timeout.ms=0",
    ],
    ids=["rsyslog", "fluent-bit", "ClickHouse", "tail2kafka"],
)
def test_the_settings_of_public_programs_are_accepted(settings):
    config = dict(pair.split("=") for pair in settings.split())
    assert [refusal(client, config) for client in CLIENTS] == ["", "", ""]


def test_librdkafkas_keys_set_the_start_the_partition_and_the_size_limit(kafka):
    kafka.create_topic("t", partitions=8, configs={"max.message.bytes": 10_000_000})
    config = kafka.client_config() | {"topic.auto.offset.reset": "smallest", "topic.partitioner": "consistent_random"}
    config |= {"message.max.bytes": 10_000_000, "message.timeout.ms": 0, "topic.metadata.refresh.interval.ms": -1}
    keys = [b"key-%d" % number for number in range(100)]
    assert partitions_of(config, keys) == [zlib.crc32(key) % 8 for key in keys]
    with klamm.Producer(config) as producer, klamm.Consumer(config) as consumer:
        producer.send_and_wait("t", bytes(2_000_000), partition=0)
        consumer.assign([("t", 0)])
        assert consumer.position(("t", 0)) == 0


@pytest.mark.parametrize("batch", [{}, {"batch.size": 2_000_000}])
def test_message_max_bytes_limits_a_batch(kafka, batch):
    kafka.create_topic("t", partitions=1, configs={"max.message.bytes": 10_000})
    config = {"request.required.acks": 0, "message.max.bytes": 10_000, "linger.ms": 10_000}
    with klamm.Producer(kafka.client_config() | config | batch) as producer:
        for _ in range(15):
            producer.send("t", bytes(1000))
        producer.flush()
        wait_until(lambda: len(kafka.values("t")) == 15, "all records are stored")
    assert "message.max.bytes must be 1000 or more" in refusal(klamm.Producer, {"message.max.bytes": 0})


def test_message_max_bytes_does_not_limit_dead_letters(kafka, tmp_path):
    kafka.create_topic("t", partitions=1)
    kafka.create_topic("dead")
    kafka.produce("t", [bytes(2000), b"last"])
    config = kafka.client_config() | {"group.id": "g", "auto.offset.reset": "earliest", "message.max.bytes": 1000}
    consumer = klamm.ParallelConsumer(config, ordering="partition", attempts=1, dead_letter_topic="dead")
    consumer.run(["t"], lambda record: consumer.stop() if record.value == b"last" else 1 / 0)
    (tmp_path / "config").write_text("message.max.bytes=1000")
    selection = ("--topic", "dead", "--origin", "t", "--from-beginning")
    tool("redrive", "-b", kafka.bootstrap_servers, *selection, "--command-config", tmp_path / "config")
    assert kafka.values("t") == [bytes(2000), b"last", bytes(2000)]


def test_the_message_timeout_limits_the_wait_for_metadata():
    default_deadline = time.monotonic() + 60
    with klamm.Producer(UNREACHABLE | {"topic.message.timeout.ms": 100}) as producer:
        with pytest.raises(errors.KafkaTimeoutError):
            producer.send_and_wait("t", b"tea")
    assert time.monotonic() < default_deadline


def test_correct_settings_get_no_warning(caplog):
    config = {"request.required.acks": "ALL", "compression.codec": "gzip", "topic.compression.codec": "LZ4"}
    config |= {"auto.commit.interval.ms": 0, "enable.auto.commit": False, "allow.auto.create.topics": False}
    assert [refusal(client, config) for client in CLIENTS] == ["", "", ""]
    assert "librdkafka" not in caplog.text


def test_only_tools_that_produce_read_the_producers_keys(kafka, tmp_path):
    (tmp_path / "config").write_text("request.required.acks=1\ntopic.acks=0\nmessage.send.max.retries=many")
    options = ["--bootstrap-server", kafka.bootstrap_servers, "--command-config", tmp_path / "config"]
    tool("topics", *options, "--list")
    assert b"conflicts" in tool("console-producer", *options, "--topic", "t", data=b"", check=False).stderr


def test_the_timeout_of_send_replaces_the_message_timeout_silently(kafka):
    options = ["-b", kafka.bootstrap_servers, "-X", "topic.delivery.timeout.ms=50000", "--timeout", "40s"]
    assert b"librdkafka" not in tool("send", "t", "tea", *options).stderr


def test_librdkafkas_keys_replace_the_defaults_of_the_tools(kafka):
    kafka.produce("t", ["tea"])
    sent = tool(
        "send", "t", "-b", kafka.bootstrap_servers, "-X", "message.max.bytes=1000", data=b"x" * 2000, check=False
    )
    assert sent.returncode != 0 and b"max.request.size" in sent.stderr
    options = ["--bootstrap-server", kafka.bootstrap_servers, "--topic", "t", "--max-messages", "1"]
    assert (
        tool("console-consumer", *options, "--command-property", "topic.auto.offset.reset=smallest").stdout == b"tea\n"
    )


def test_python_and_the_tools_report_all_problems_in_one_error(monkeypatch):
    monkeypatch.setenv("SECRET", "hunter2")
    config = ENV | {"bootstrap.servers": "localhost:1", "linger.ms": "${env:SECRET}", "acks": "most"}
    config |= {"ssl.crl.location": "crl.pem", "partitioner.rack.aware": "true"}
    with pytest.raises(errors.ConfigError) as raised:
        klamm.Producer(config)
    options = repeated("-X", *(f"{key}={value}" for key, value in config.items()))
    for text in (str(raised.value), tool("send", "t", *options, data=b"tea", check=False).stderr.decode()):
        for part in ("linger.ms=[hidden] is invalid", "acks=most", "ssl.crl.location", "requires client.rack"):
            assert part in text


def test_the_tools_refuse_librdkafkas_security_keys_without_a_protocol():
    options = repeated("-X", "sasl.mechanisms=GSSAPI", "ssl.ca.pem=text")
    refused = tool("doctor", "-b", "localhost:1", *options, check=False)
    assert b"security.protocol is not set, so sasl.mechanisms, ssl.ca.pem would be ignored" in refused.stderr


@pytest.mark.parametrize("client, key", [(klamm.Producer, "max.block.ms"), (klamm.Consumer, "default.api.timeout.ms")])
def test_python_refuses_a_variable_in_a_timeout_that_it_reads_itself(monkeypatch, client, key):
    monkeypatch.setenv("TIMEOUT", "5000")
    with pytest.raises(errors.ConfigError, match=f"{key} cannot come from a config provider"):
        client(ENV | {"bootstrap.servers": "localhost:1", key: "${env:TIMEOUT}"})


def test_a_broker_expands_and_hides_its_file_but_nothing_from_the_network(monkeypatch):
    monkeypatch.setenv("PARTITIONS", "7")
    with KlammCluster(settings=properties_text(ENV | {"num.partitions": "${env:PARTITIONS}"})) as cluster:
        cluster.start()
        monkeypatch.setenv("SERVERS", cluster.bootstrap)
        config = ENV | {"metadata.broker.list": "${env:SERVERS}"}
        tool("send", "t", *repeated("-X", *(f"{key}={value}" for key, value in config.items())), data=b"tea")
        with klamm.Consumer(config) as consumer:
            assert len(consumer.partitions_for("t")) == 7
        broker = ["--bootstrap-server", cluster.bootstrap, "--entity-type", "brokers", "--entity-name", "1"]
        described = tool("configs", *broker, "--describe", "--all").stdout.decode()
        assert "num.partitions=null sensitive=true" in described and "num.partitions=7" not in described
        altered = tool("configs", *broker, "--alter", "--add-config", "log.retention.ms=${env:PARTITIONS}", check=False)
        assert altered.returncode != 0 and b"${env:PARTITIONS}" in altered.stderr + altered.stdout


def test_a_null_byte_does_not_lead_out_of_the_allowed_variables(monkeypatch, tmp_path):
    monkeypatch.setenv("SECRET", "7")
    file = tmp_path / "client.properties"
    allowed = {"config.providers.env.param.allowlist.pattern": ".*_PUBLIC"}
    file.write_text(properties_text(ENV | allowed) + "\nretries=${env:SECRET\\u0000_PUBLIC}\n")
    assert b"stays as it is" in tool("doctor", "-b", "localhost:1", "-F", file, check=False).stderr


PEM = "-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----"


@pytest.mark.parametrize(
    "lines, expected",
    [
        ("security.protocol=PLAINTEXT\nbootstrap.servers=SSL://localhost:1", "does not select TLS"),
        (f"security.protocol=SSL\nssl.key.pem={PEM}", "a part of a PEM value"),
        ("security.protocol=SSL\nssl.key.location=" + PEM.replace("\n", "\\n"), "PEM text in place of a path"),
        ("security.protocol=SSL\nssl.keystore.location=" + PEM.replace("\n", "\\n"), "PEM text in place of a path"),
    ],
)
def test_tls_mistakes_are_reported_without_the_key(tmp_path, monkeypatch, lines, expected):
    monkeypatch.setenv("KLAMM_BOOTSTRAP", "localhost:1")
    (tmp_path / "client.properties").write_text(lines)
    text = tool("doctor", "-F", tmp_path / "client.properties", check=False).stderr.decode()
    assert expected in text and "hunter2" not in text


def test_control_characters_cannot_forge_a_log_line(caplog):
    key = "a\nb\x1b[2J\x9b\xe4"
    klamm.Admin({"bootstrap.servers": "localhost:1", key: "1"}).close()
    printed = tool("doctor", "-b", "localhost:1", "-X", f"{key}=1", check=False).stderr.decode()
    for text in (caplog.text, printed):
        assert "key a b [2J  \xe4 is ignored" in text
