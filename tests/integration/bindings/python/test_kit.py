"""Tests klamm.testing through the pytest fixture, with other clients as the application."""

import asyncio
import concurrent.futures
import os
import re
import threading
import urllib.parse
from unittest import mock

import aiokafka
import confluent_kafka
import klamm
import pytest
from kafka import KafkaProducer
from klamm import errors, testing
from klammtest.run import ROOT, command_line
from klammtest.wire import Wire


class ConfluentShop:
    def __init__(self, servers):
        self.producer = confluent_kafka.Producer({"bootstrap.servers": servers, "enable.idempotence": True})
        self.errors = []

    def order(self, item):
        self.producer.produce("orders", item, on_delivery=lambda error, _: self.errors.append(error))

    def close(self):
        self.producer.flush(60)
        assert self.errors == [None]
        del self.producer


class KafkaPythonShop:
    def __init__(self, servers):
        self.producer = KafkaProducer(bootstrap_servers=servers, enable_idempotence=True)

    def order(self, item):
        self.sent = self.producer.send("orders", item.encode())

    def close(self):
        self.sent.get(60)
        self.producer.close()


class AiokafkaShop:
    def __init__(self, servers):
        self.servers, self.sent = servers, None

    async def send(self, item):
        async with aiokafka.AIOKafkaProducer(bootstrap_servers=self.servers, enable_idempotence=True) as producer:
            self.sent = await producer.send_and_wait("orders", item.encode())

    def order(self, item):
        self.thread = threading.Thread(target=asyncio.run, args=[self.send(item)], daemon=True)
        self.thread.start()

    def close(self):
        self.thread.join(60)
        assert self.sent


@pytest.mark.parametrize("Shop", [ConfluentShop, KafkaPythonShop, AiokafkaShop])
@pytest.mark.kafka(nodes=3)
def test_order_survives_failover(kafka, Shop):
    kafka.create_topic("orders", replication_factor=3)
    shop = Shop(kafka.bootstrap_servers)
    kafka.hold_responses("Produce")
    shop.order("tea")
    kafka.kill(kafka.await_held("Produce"))
    shop.close()
    assert kafka.values("orders") == [b"tea"]


@pytest.mark.parametrize("has_leaders", [True, pytest.param(False, marks=pytest.mark.kafka(shortcuts=False))])
def test_a_new_topic_is_unknown_at_first_only_without_shortcuts(kafka, has_leaders):
    with Wire(kafka.bootstrap_servers) as wire:
        assert wire.has_leaders("new") == has_leaders
    kafka.produce("other", ["tea"])
    assert (kafka.values("new"), kafka.values("other")) == ([], [b"tea"])


def test_a_misspelt_setting_gives_a_warning():
    with pytest.warns(UserWarning, match="did you mean num.partitions") as caught:
        testing.Cluster(2, config={"num.partitons": 2}).close()
    assert len(caught) == 1


def test_other_users_of_the_machine_see_no_password_and_can_send_no_fault():
    password = " hunter2:=#\\ü\n "
    config = {"ssl.key.password": "hunter2", "num.partitions": 2}
    with pytest.warns(UserWarning, match="no effect"), testing.Cluster(users={"a b": password}, config=config) as kafka:
        for pid in (kafka._tool._process.pid, kafka._tool.description["nodes"][0]["pid"]):
            assert b"klamm" in command_line(pid) and b"hunter2" not in command_line(pid)
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "a b"}
        user = testing.Kit(login | {"sasl.password": password, "bootstrap.servers": kafka.bootstrap_servers})
        user.produce("orders", ["tea"], partition=1)
        stranger = testing.Kit(kafka.client_config(), "http://" + urllib.parse.urlsplit(kafka.fault_url).netloc)
        with pytest.raises(errors.IllegalStateError, match="use the whole URL"):
            stranger.run_scenario("advance 8d")
        assert kafka.values("orders") == [b"tea"]


def test_every_fault_command_has_a_method_with_all_its_arguments():
    class Recorder(testing.Faults):
        def run_scenario(self, commands):
            self.line = commands
            return "7\n"

    samples = dict(NODE=2, FROM="clients", TO=3, PARTITION=4, N=5, SKIP=6, COUNT="all", TIME=0.25, DURATION=0.25)
    definitions = (ROOT / "broker-ref/src/faults/commands.def").read_text()
    faults, methods = Recorder(), {name for name in vars(testing.Faults) if not name.startswith("_")}
    for verb, syntax, summary in re.findall(
        r'^KLAMM_COMMAND\(\w+, "(?!sleep|requests|create-topic)([a-z-]+)(.*?)", (.*)', definitions, re.M
    ):
        arguments = [samples.get(kind, kind) for kind in re.findall(r" (\w+)", syntax)]
        options = {name: samples.get(kind, kind) for name, kind in re.findall(r"(\w+)=(\w+)", syntax)}
        name = verb.replace("-", "_")
        methods.remove(name)
        keywords = {"client_id" if key == "client" else key: value for key, value in options.items()}
        assert getattr(faults, name)(*arguments, **keywords) == (7 if "Prints" in summary else None)
        words = [verb, *map(str, arguments), *(f"{name}={value}" for name, value in options.items())]
        assert faults.line == " ".join(words).replace("0.25", "250ms")
    assert methods == {"run_scenario", "requests"}


@pytest.mark.kafka(users={"abe": "a", "admin": 'b\\n"'}, acls=True, tls=True)
def test_the_kit_writes_and_reads_a_secured_cluster_without_touching_the_faults(kafka):
    kafka.cut("clients", 1)
    for api in ("CreateTopics", "Produce", "Fetch"):
        kafka.fail_requests(api, "POLICY_VIOLATION")
    kafka.create_topic("t", 3, configs={"max.message.bytes": 1000})
    pytest.raises(errors.TopicExistsError, kafka.create_topic, "t")
    assert kafka.values("t") == []
    kafka.produce("t", [b"", None], key="k", partition=2, headers={"h": None})
    kafka.produce("t", ["a"], partition=0)
    pytest.raises(errors.RecordTooLargeError, kafka.produce, "t", ["b", "x" * 2000], partition=0)
    assert kafka.values("t") == [b"a", b"b", b"", None]
    last = kafka.records("t")[-1]
    assert (last.partition, last.offset, last.key, last.headers) == (2, 1, b"k", [("h", None)])

    kafka.heal_link("clients", 1)
    with klamm.Admin(kafka.client_config("abe")) as admin:
        names = [pytest.raises(klamm.KafkaError, admin.create_topics, [klamm.NewTopic(t)]).value.name for t in "uv"]
    assert names == ["POLICY_VIOLATION", "TOPIC_AUTHORIZATION_FAILED"]


def spy(owner, method):
    return mock.patch.object(owner, method, autospec=True, side_effect=getattr(owner, method))


def test_the_work_of_reading_is_linear_in_the_partitions(kafka):
    kafka.create_topic("t", 20)
    for partition in range(20):
        kafka.produce("t", ["a"] * 500, partition=partition)
    with spy(klamm.Consumer, "position") as position, spy(klamm.Consumer, "poll") as poll:
        assert len(kafka.records("t")) == 20 * 500
    assert position.call_count <= 20 + poll.call_count


def test_the_offsets_of_a_finished_share_group_are_listed_once(kafka):
    kafka.create_topic("t", 3)
    for partition in range(3):
        kafka.produce("t", ["a"], partition=partition)
    with klamm.Admin(kafka.client_config()) as admin:
        admin.alter_share_group_offsets("g", {klamm.TopicPartition("t", p): int(p != 1) for p in range(3)})
        pytest.raises(TimeoutError, kafka.await_acknowledged, "g", "t", timeout=0).match("a lag of 1 in t-1")
        admin.alter_share_group_offsets("g", {klamm.TopicPartition("t", 1): 1})
    with spy(klamm.Admin, "list_share_group_offsets") as listing:
        kafka.await_acknowledged("g", "t")
    assert listing.call_count == 1


def test_closing_a_cluster_ends_a_wait_for_records(monkeypatch):
    with testing.Cluster() as cluster:
        cluster.create_topic("t")
        monkeypatch.setattr(klamm.Consumer, "poll", lambda *_: cluster.close() or [])
        pytest.raises(errors.ClosedError, cluster.records, "t", at_least=1, timeout=5)


@pytest.mark.kafka(tls=True)
def test_reading_waits_for_the_topic_for_records_and_for_transactions(kafka):
    pytest.raises(TimeoutError, kafka.values, "t", timeout=0.05).match("topic t does not exist")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        awaited = pool.submit(kafka.values, "t", at_least=1)
        kafka.create_topic("t")
        pytest.raises(TimeoutError, kafka.values, "t", at_least=1, timeout=0.05).match("has 0 of 1 records")
        with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
            producer.init_transactions()
            producer.begin_transaction()
            producer.send("t", "aborted")
            producer.flush()
            pytest.raises(TimeoutError, kafka.values, "t", timeout=0.2).match("a transaction may be open")
            assert kafka.values("t", uncommitted=True) == [b"aborted"]
            producer.abort_transaction()
        assert kafka.values("t") == []
        kafka.produce("t", ["a"])
        assert awaited.result() == [b"a"]


@pytest.mark.kafka(nodes=3, config={"offsets.topic.num.partitions": 2})
def test_a_commit_outlives_its_connection_and_its_coordinator(kafka):
    kafka.produce("t", ["a", "b"])
    consumer = confluent_kafka.Consumer(kafka.client_config() | {"group.id": "g"})
    kafka.hold_requests("OffsetCommit", group="g", topic="t", skip=1)
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 1)], asynchronous=False)
    consumer.commit(offsets=[confluent_kafka.TopicPartition("t", 0, 2)])
    assert kafka.await_held("OffsetCommit") == kafka.coordinator("g")
    pytest.raises(TimeoutError, kafka.await_committed, "g", "t", 0, 2, timeout=0.05).match("committed 1 for t-0, not 2")
    assert not list(kafka.directory.glob("*/__consumer_offsets-2")), "the marker overrides the kit's default"
    kafka.drop_connections()
    assert kafka.await_committed("g", "t", 0, 2) == 2
    consumer.close()
    kafka.kill(kafka.coordinator("g"))
    assert kafka.await_committed("g", "t", 0, 1) == 2


@pytest.mark.kafka(nodes=3)
def test_reading_works_while_nodes_are_paused(kafka):
    kafka.produce("t", ["a"])
    for node in set(kafka.nodes) - {kafka.leader("t")}:
        kafka.pause(node)
    assert kafka.values("t") == [b"a"]


def test_mistakes_raise_errors_that_name_them(kafka):
    pytest.raises(TypeError, kafka.kill, "1").match("node must be int")
    pytest.raises(TypeError, kafka.produce, "t", "tea").match("values must be a list")
    pytest.raises(TypeError, kafka.produce, "t", {"id": 1}).match("values must be a list")
    pytest.raises(TypeError, kafka.hold_requests, "Fetch", topics="t").match("'topics': use count, ")
    pytest.raises(ValueError, kafka.release, "Fetch\nkill 1").match("api must be a single word")
    pytest.raises(ValueError, kafka.kill, 2).match(r"expected a node \(1\)")
    pytest.raises(ValueError, kafka.client_config, "bob").match("no user 'bob'")
    pytest.raises(TimeoutError, kafka.await_held, "Fetch", timeout=0).match("0 of 1 Fetch")
    pytest.raises(klamm.KafkaError, testing.Cluster, config={"num.partitions": 0}).match("num.partitions")
    kafka.close()
    assert not kafka.directory.exists()
    pytest.raises(errors.ClosedError, kafka.heal)
    pytest.raises(errors.ClosedError, kafka.values, "t")


def test_a_cluster_outlives_its_thread_and_a_forked_child_but_not_its_object():
    with concurrent.futures.ThreadPoolExecutor() as pool:
        cluster = pool.submit(testing.Cluster).result()
    if (child := os.fork()) == 0:
        try:
            cluster.close()
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    cluster.produce("t", ["a"])
    directory = cluster.directory
    del cluster
    assert not directory.exists()
