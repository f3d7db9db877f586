"""Where a group without auto.offset.reset starts. integration/clients/start_positions_test.cc has the other cases."""

import threading
from typing import Any

import pytest
from test_process import script

import klamm
from klamm.testing import Cluster


@pytest.fixture
def config(kafka: Cluster) -> dict[str, Any]:
    """The settings of a member of the new group g. Topic t has one partition, with one record."""
    kafka.create_topic("t")
    kafka.produce("t", ["old"])
    return kafka.client_config() | {"group.id": "g"}


def add_partition(kafka: Cluster) -> None:
    with klamm.Admin(kafka.client_config()) as admin:
        admin.create_partitions("t", 2)
    kafka.leader("t", 1)
    kafka.produce("t", ["first"], partition=1)


def first_value(config: dict[str, Any]) -> bytes:
    with klamm.Consumer(config, ["t"]) as consumer:
        return next(iter(consumer.records(30))).value


def test_a_crash_at_the_first_record_skips_nothing(kafka: Cluster, config: dict[str, Any]) -> None:
    code = """
        consumer = klamm.Consumer(config | {"group.id": "g"})
        consumer.assign([("t", 0)])
        consumer.position(("t", 0))
        klamm.Producer(config | {"linger.ms": 0}).send_and_wait("t", "new")
        for record in consumer:
            os._exit(0)
    """
    script(kafka, code)
    assert first_value(config) == b"new"


@pytest.mark.parametrize("error", ["COORDINATOR_LOAD_IN_PROGRESS", "NOT_COORDINATOR"])
def test_records_wait_until_the_start_is_committed(kafka: Cluster, config: dict[str, Any], error: str) -> None:
    kafka.fail_requests("OffsetCommit", error, count="all")
    with klamm.Consumer(config | {"auto.commit.interval.ms": 600_000}, ["t"]) as consumer:
        while not consumer.positions():
            consumer.poll(0.05)
        kafka.produce("t", ["new"])
        while len(kafka.requests("OffsetCommit")) < 3:
            assert not consumer.poll(0.05)
        kafka.heal()
        assert next(iter(consumer.records(30))).value == b"new"
        assert consumer.committed([("t", 0)])["t", 0].offset == 1


def test_a_parallel_consumers_group_reads_a_new_partition(kafka: Cluster, config: dict[str, Any]) -> None:
    consumer = klamm.ParallelConsumer(config)
    thread = threading.Thread(target=consumer.run, args=(["t"], print))
    thread.start()
    assert kafka.await_committed("g", "t", 0, 1) == 1
    consumer.stop()
    thread.join()
    add_partition(kafka)
    assert first_value(config) == b"first"


def test_a_transforming_group_reads_a_new_partition(kafka: Cluster, config: dict[str, Any]) -> None:
    with (
        klamm.Consumer(config | {"enable.auto.commit": False}, ["t"]) as consumer,
        klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer,
    ):
        producer.init_transactions()
        stopper = threading.Thread(target=lambda: (kafka.await_committed("g", "t", 0, 1), consumer.wakeup()))
        stopper.start()
        klamm.consume_transform_produce(consumer, producer, print)
        stopper.join()
    add_partition(kafka)
    assert first_value(config) == b"first"
