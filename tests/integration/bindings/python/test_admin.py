"""Tests Admin on a private broker with an authorizer. confluent-kafka checks the effects and the results."""

import asyncio
import concurrent.futures
import contextlib
import gc
import os
import signal
import sys
import threading
import time

import confluent_kafka
import pytest
from confluent_kafka import admin as theirs
from klammtest.run import ROOT, wait_until

import klamm
import klamm.aio
from klamm import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AlterConfigOp,
    ConfigResource,
    NewTopic,
    OffsetSpec,
    errors,
)

sys.path.append(str(ROOT / "tests" / "system" / "security"))
from acl_cluster import KafkaWithAcls, KlammWithAcls  # noqa: E402

NOWHERE = {"bootstrap.servers": "127.0.0.1:1", "default.api.timeout.ms": 3_600_000}
TOPIC = klamm.ResourceType.TOPIC


@pytest.fixture(scope="module")
def broker():
    kind = KafkaWithAcls if os.environ.get("KLAMM_TEST_CLUSTER") == "kafka" else KlammWithAcls
    with kind(settings="broker.rack=east\ngroup.initial.rebalance.delay.ms=0\n") as cluster:
        yield cluster.start()


@pytest.fixture
def config(broker):
    return {"bootstrap.servers": broker.bootstrap}


@pytest.fixture
def admin(config):
    with klamm.Admin(config) as client:
        yield client


@pytest.fixture
def peer(config):
    return theirs.AdminClient(config)


@pytest.fixture
def topic(admin, broker, request):
    admin.create_topics([NewTopic(request.node.name, 2, 1, {"retention.ms": 10**9, "preallocate": False})])
    with broker.connect() as wire:
        wire.await_served(request.node.name, 2)
    return request.node.name


def only(futures):
    (future,) = futures.values()
    return future.result(60)


def failure(name, call, *arguments, **keywords):
    with pytest.raises(errors.KafkaError) as raised:
        call(*arguments, **keywords)
    assert raised.value.name == name
    return raised.value


def test_cluster(admin, peer, broker):
    node = klamm.Node(1, "127.0.0.1", broker.ports[1], "east")
    assert admin.describe_cluster() == klamm.ClusterDescription(peer.list_topics(timeout=60).cluster_id, 1, (node,))


def test_topics(admin, peer, topic):
    topics = [NewTopic("dry"), NewTopic(topic), NewTopic("big", replication_factor=2)]
    error = failure("TOPIC_ALREADY_EXISTS", admin.create_topics, topics, validate_only=True)
    assert error.results == {"dry": None} and isinstance(error.errors[topic], errors.TopicExistsError)
    assert error.errors["big"].name == "INVALID_REPLICATION_FACTOR"
    admin.create_partitions(topic, 9, validate_only=True)
    admin.create_partitions(topic, 3)
    wait_until(lambda: len(peer.list_topics(timeout=60).topics[topic].partitions) == 3, "the topic grows")

    found = failure("UNKNOWN_TOPIC_OR_PARTITION", admin.describe_topics, iter(["dry", topic])).results
    uuid = str(only(peer.describe_topics(confluent_kafka.TopicCollection([topic]))).topic_id)
    partitions = tuple(klamm.TopicPartitionInfo(number, 1, (1,), (1,)) for number in range(3))
    assert found == {topic: klamm.TopicDescription(topic, uuid.replace("+", "-").replace("/", "_"), False, partitions)}
    assert topic in admin.list_topics()
    admin.delete_topics([topic])
    wait_until(lambda: topic not in admin.list_topics(), "the topic is gone")


def test_configs(admin, peer, topic):
    resource, kind = ConfigResource.topic(topic), klamm.AlterConfigOpType

    def overrides():
        entries = admin.describe_configs([resource])[resource].values()
        return {entry.name: entry.value for entry in entries if entry.source is klamm.ConfigSource.DYNAMIC_TOPIC_CONFIG}

    assert overrides() == {"retention.ms": "1000000000", "preallocate": "false"}
    failure("INVALID_CONFIG", admin.incremental_alter_configs, {resource: [AlterConfigOp("retention.ms", "soon")]})
    admin.incremental_alter_configs({resource: [AlterConfigOp("flush.ms", 5)]}, validate_only=True)
    changes = [("retention.ms", -1), ("preallocate", None, kind.DELETE), ("cleanup.policy", "compact", kind.APPEND)]
    admin.incremental_alter_configs({resource: [AlterConfigOp(*change) for change in changes]})
    wait_until(lambda: overrides() == {"retention.ms": "-1", "cleanup.policy": "delete,compact"}, "the changes apply")

    resources = [resource, ConfigResource(klamm.ConfigResourceType.BROKER, "1")]
    described = admin.describe_configs(resources)
    for config_resource in resources:
        entries = only(peer.describe_configs([theirs.ConfigResource(config_resource.type.name, config_resource.name)]))
        assert described[config_resource] == {
            name: klamm.ConfigEntry(name, e.value, klamm.ConfigSource(e.source), e.is_read_only, e.is_sensitive)
            for name, e in entries.items()
        }


def test_offsets_of_partitions(admin, peer, config, topic):
    producer, now, first = confluent_kafka.Producer(config), int(time.time() * 1000), (topic, 0)
    for age in (40, 30, 10, 20):
        producer.produce(topic, b"tea", partition=0, timestamp=now - age)
    assert producer.flush(60) == 0
    error = failure("OFFSET_OUT_OF_RANGE", admin.delete_records, {(topic, 1): 1, first: 1})
    assert error.results == {first: 1} and list(error.errors) == [(topic, 1)]
    assert only(peer.list_offsets({confluent_kafka.TopicPartition(*first): theirs.OffsetSpec.earliest()})).offset == 1
    assert [admin.list_offsets({first: spec})[first].offset for spec in (*OffsetSpec, now)] == [4, 1, 2, -1]
    assert admin.list_offsets({first: now - 25}) == {first: (2, now - 10, 0)}
    assert admin.delete_records({first: -1}) == {first: 4}


def test_offsets_of_groups(admin, peer, topic):
    offsets = {(topic, 0): klamm.OffsetAndMetadata(2**40), (topic, 1): klamm.OffsetAndMetadata(7, "thé", 0)}
    admin.alter_consumer_group_offsets("stored", offsets)
    assert admin.list_consumer_group_offsets("stored") == offsets
    assert list(admin.list_consumer_group_offsets("stored", [(topic, 1)])) == [(topic, 1)]
    assert admin.list_consumer_group_offsets("stored", []) == {}
    admin.delete_consumer_group_offsets("stored", [(topic, 1)])
    # The remaining offset has no metadata, because confluent-kafka's admin client reads past the end of that text.
    seen = only(peer.list_consumer_group_offsets([confluent_kafka.ConsumerGroupTopicPartitions("stored")]))
    assert [(position.partition, position.offset) for position in seen.topic_partitions] == [(0, 2**40)]
    assert "__consumer_offsets" in set(admin.list_topics(list_internal=True)) - set(admin.list_topics())


def test_open_transactions(admin, config, topic):
    producer, first = confluent_kafka.Producer(config | {"transactional.id": topic}), (topic, 0)
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, b"tea", partition=0)
    with contextlib.closing(confluent_kafka.Consumer(config | {"group.id": "open"})) as consumer:
        group = consumer.consumer_group_metadata()
    producer.send_offsets_to_transaction([confluent_kafka.TopicPartition(*first, 5)], group, 60)
    assert producer.flush(60) == 0
    for read_committed, end in [(False, 1), (True, 0)]:
        assert admin.list_offsets({first: OffsetSpec.LATEST}, read_committed=read_committed)[first].offset == end
    assert admin.list_consumer_group_offsets("open", [first]) == {}
    failure("REQUEST_TIMED_OUT", admin.list_consumer_group_offsets, "open", [first], require_stable=True, timeout=0.3)
    producer.commit_transaction(60)
    assert admin.list_consumer_group_offsets("open", [first], require_stable=True)[first].offset == 5


def test_groups(admin, peer, config, topic):
    for group in ("one", "all"):
        settings = {"group.id": group, "group.instance.id": "static", "session.timeout.ms": 300_000}
        with contextlib.closing(confluent_kafka.Consumer(config | settings)) as consumer:
            consumer.subscribe([topic])
            wait_until(lambda: not consumer.poll(0.05) and consumer.assignment(), "the member joins", 60)
    (seen,) = only(peer.describe_consumer_groups(["one"])).members
    member = klamm.MemberDescription(seen.member_id, "static", seen.client_id, seen.host, ((topic, 0), (topic, 1)))
    expected = {"one": klamm.GroupDescription("one", "Classic", "Stable", "consumer", "range", 1, (member,))}
    assert admin.describe_consumer_groups(["one"]) == admin.describe_classic_groups(["one"]) == expected
    assert klamm.GroupListing("one", "Classic", "Stable", "consumer") in admin.list_groups()
    failure("NON_EMPTY_GROUP", admin.delete_consumer_groups, ["one"])

    error = failure("UNKNOWN_MEMBER_ID", admin.remove_members_from_consumer_group, "one", ["static", "nobody"])
    assert error.results == {"static": None} and error.errors["nobody"].name == error.name
    admin.remove_all_members_from_consumer_group("all", reason="retired")
    admin.delete_consumer_groups(["one", "all"])
    assert len(failure("GROUP_ID_NOT_FOUND", admin.describe_consumer_groups, ["one", "all"]).errors) == 2


def test_acls(admin, peer):
    read = AclBinding(TOPIC, "shop.", "User:alice", AclOperation.READ, pattern_type=klamm.PatternType.PREFIXED)
    deny = AclBinding(
        klamm.ResourceType.GROUP, "*", "User:bob", AclOperation.DELETE, klamm.AclPermissionType.DENY, host="10.0.0.1"
    )
    invalid = AclBinding(TOPIC, "shop", "User:alice", AclOperation.ANY)
    assert list(failure("INVALID_REQUEST", admin.create_acls, [read, invalid, deny]).errors) == [invalid]
    wait_until(lambda: admin.describe_acls() == [read, deny], "the ACLs apply")
    assert set(
        peer.describe_acls(theirs.AclBindingFilter("ANY", None, "ANY", None, None, "ANY", "ANY")).result(60)
    ) == {
        theirs.AclBinding("TOPIC", "shop.", "PREFIXED", "User:alice", "*", "READ", "ALLOW"),
        theirs.AclBinding("GROUP", "*", "LITERAL", "User:bob", "10.0.0.1", "DELETE", "DENY"),
    }
    assert admin.describe_acls(AclBindingFilter(TOPIC, "shop.orders", pattern_type=klamm.PatternType.MATCH)) == [read]
    bob, nobody = AclBindingFilter(principal="User:bob"), AclBindingFilter(principal="")
    assert admin.delete_acls([bob, nobody, read]) == {bob: [deny], nobody: [], read: [read]}


def test_empty_requests_succeed(admin):
    for name in "create_topics delete_topics describe_topics describe_configs incremental_alter_configs".split():
        assert not getattr(admin, name)({})
    for name in "describe_consumer_groups delete_consumer_groups list_offsets delete_records delete_acls".split():
        assert not getattr(admin, name)({})


@pytest.mark.parametrize(
    "error, name, call",
    [
        (TypeError, "topics", lambda admin: admin.delete_topics("orders")),
        (TypeError, "topics", lambda admin: admin.create_topics(["orders"])),
        (TypeError, "configs", lambda admin: admin.create_topics([NewTopic("a", configs=[])])),
        (TypeError, "group_ids", lambda admin: admin.delete_consumer_groups([None])),
        (TypeError, "timeout", lambda admin: admin.list_groups(timeout="1")),
        (TypeError, "validate_only", lambda admin: admin.create_topics([], validate_only="no")),
        (TypeError, "type", lambda admin: admin.describe_configs([ConfigResource(klamm.ResourceType.GROUP, "a")])),
        (TypeError, "filters", lambda admin: admin.delete_acls([None])),
        (TypeError, "resource_name", lambda admin: admin.delete_acls([AclBinding(TOPIC, None, "", AclOperation.ALL)])),
        (ValueError, "topics", lambda admin: admin.delete_topics(["orders\0-old"])),
        (ValueError, "partitions", lambda admin: admin.create_topics([NewTopic("a", 2**32 + 1)])),
        (ValueError, "offsets", lambda admin: admin.delete_records({("a", 0): 2**64 - 1})),
        (ValueError, "empty", lambda admin: admin.remove_members_from_consumer_group("a", [])),
        (TimeoutError, "listing topics", lambda admin: admin.list_topics(timeout=0)),
    ],
)
def test_errors_name_their_cause(error, name, call):
    with klamm.Admin(NOWHERE) as admin, pytest.raises(error, match=name):
        call(admin)


def await_call(admin):
    wait_until(lambda: admin._backend.driver._sleepers, "a call waits")


def test_ctrl_c_ends_a_call_and_its_with_block():
    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    with klamm.Admin(NOWHERE) as admin, pytest.raises(KeyboardInterrupt):
        threading.Thread(target=lambda: (await_call(admin), os.kill(os.getpid(), signal.SIGINT))).start()
        admin.describe_topics(["orders"])
    signal.signal(signal.SIGINT, previous)


def test_close_ends_the_calls_of_other_threads(config):
    def repeat(admin):
        while True:
            admin.describe_cluster()

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        for settings in [NOWHERE, config] * 5:
            admin = klamm.Admin(settings)
            calls = [pool.submit(failure, "CLOSED", repeat, admin) for _ in range(4)]
            await_call(admin)
            admin.close(0)
            for call in calls:
                call.result(60)
            failure("CLOSED", admin.list_topics)


def test_a_forked_child_cannot_disturb_the_client(admin):
    before = admin.describe_cluster()
    if (child := os.fork()) == 0:
        try:
            failure("ILLEGAL_STATE", admin.describe_cluster)
            admin.close()
            os._exit(0)
        finally:
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0 and admin.describe_cluster() == before


def test_asyncio_has_the_same_calls():
    different = set(dir(klamm.Admin)) ^ set(dir(klamm.aio.Admin))
    assert {name for name in different if name[0] != "_"} == {"wakeup"}  # a task is cancelled instead


def test_asyncio_close_waits_only_for_calls_that_are_not_cancelled(config, topic):
    def handles():
        gc.collect()
        return sum(type(instance) is klamm._library.Handle for instance in gc.get_objects())

    async def main():
        threads = set(threading.enumerate())
        async with klamm.aio.Admin(config) as admin:
            endless = asyncio.create_task(admin.delete_records({(topic, 9): 0}, timeout=3600))
            calls = [asyncio.create_task(admin.describe_topics([topic])) for _ in range(20)]
            await asyncio.sleep(0)
            for task in [endless, *calls[:10]]:
                assert task.cancel()
        assert [list(found) for found in await asyncio.gather(*calls[10:])] == [[topic]] * 10
        assert set(threading.enumerate()) <= threads

    before = handles()
    asyncio.run(main())
    assert handles() <= before


def test_a_wakeup_ends_a_call():
    with klamm.testing.Cluster() as cluster, klamm.Admin(cluster.client_config()) as admin:
        cluster.pause(1)
        admin.wakeup()
        pytest.raises(errors.WakeupError, admin.list_topics, timeout=3600)
        cluster.resume(1)
        assert not admin.list_topics()
