"""metrics() and health(), which any thread may call at any time."""

import asyncio
import concurrent.futures
import contextlib
import math
import threading
import time

import pytest

import klamm
import klamm.aio
import klamm.testing
from klamm import errors


def values(client, topic=None):
    """Reads the metrics on another thread: those of the whole client, or those of a topic."""
    with concurrent.futures.ThreadPoolExecutor() as pool:
        metrics = pool.submit(client.metrics).result(60)
    return {metric.name: metric.value for metric in metrics if metric.tags.get("topic") == topic}


def await_values(client, condition, topic=None):
    deadline = time.monotonic() + 60
    while not condition(found := values(client, topic)):
        assert time.monotonic() < deadline, found
        time.sleep(0.01)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_another_thread_reads_during_a_listener_and_a_handler(member, protocol):
    seen = []
    with klamm.Consumer(member | {"group.protocol": protocol}) as consumer:
        consumer.subscribe(["t"], on_partitions_assigned=lambda _: seen.append(values(consumer)["assigned-partitions"]))
        for _ in consumer:
            assert (values(consumer, "t"), seen[-1]) == ({"records-lag": 9, "records-lead": 1}, 1)
            break
        consumer.commit()
        expected = {"commit-total": 1, "rebalance-total": len(seen), "failed-rebalance-total": 0, "records-lag-max": 9}
        assert expected.items() <= values(consumer).items()
        consumer.unsubscribe()
        assert values(consumer, "t") == {}


async def test_another_thread_reads_while_the_loop_is_stuck(member):
    async with klamm.aio.Consumer(member, ["t"]) as consumer:
        assert len(await consumer.poll(30)) == 10
        polling = asyncio.create_task(consumer.poll(60))
        await asyncio.sleep(0)
        assert values(consumer)["records-consumed-total"] == 10
        polling.cancel()


def test_send_that_times_out_counts_as_an_error():
    with klamm.Producer({"bootstrap.servers": "127.0.0.1:1", "max.block.ms": 50}) as producer:
        with pytest.raises(errors.KafkaTimeoutError):
            producer.send("t", b"v")
        await_values(producer, lambda found: found["record-error-total"] == 1)


@pytest.mark.parametrize("kind", [klamm.Consumer, klamm.Producer, klamm.Admin])
def test_reading_may_race_with_close(kafka, kind):
    def scrape(client, started):
        while client.metrics():
            started.set()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        for _ in range(5):
            with kind(kafka.client_config()) as client:
                started = threading.Event()
                scraping = pool.submit(scrape, client, started)
                assert started.wait(60)
            scraping.result(60)


def test_an_idle_topic_and_old_measurements_are_dropped(member, kafka):
    brief = {"metrics.sample.window.ms": 50, "metadata.max.idle.ms": 5000, "metadata.max.age.ms": 100}
    with klamm.Producer(kafka.client_config() | brief) as producer:
        producer.send_and_wait("t", "tea")
        assert values(producer, "t")["record-send-total"] == 1
        await_values(producer, lambda found: math.isnan(found["batch-size-max"]))
        await_values(producer, lambda found: not found, "t")
        assert values(producer)["record-send-total"] == 1


def test_a_full_buffer_and_a_held_request_show(member, kafka):
    small = {"buffer.memory": 50_000, "max.block.ms": 300, "enable.idempotence": False}
    with klamm.Producer(kafka.client_config() | small) as producer:
        producer.send_and_wait("t", "tea")
        kafka.hold_requests("Produce")
        assert values(producer)["bufferpool-wait-time-ns-total"] == 0
        with contextlib.suppress(errors.KafkaError):
            for _ in range(3):
                producer.send("t", bytes(20_000), on_delivery=lambda *_: None)
        kafka.await_held("Produce")
        found = values(producer)
        kafka.heal()
        assert found["bufferpool-wait-time-ns-total"] > 0 and found["requests-in-flight"] > 0


def test_a_refused_login_counts():
    with klamm.testing.Cluster(users={"ann": "secret"}) as kafka:
        config = {key: str(value).replace("secret", "wrong") for key, value in kafka.client_config("ann").items()}
        with klamm.Admin(config) as admin:
            with pytest.raises(errors.KafkaError):
                admin.describe_cluster()
            assert values(admin)["failed-authentication-total"] > 0


@pytest.mark.parametrize("name", ["Producer", "Consumer", "ShareConsumer", "Admin"])
async def test_an_idle_client_is_healthy_and_a_closed_one_is_not(kafka, name):
    config = kafka.client_config() | ({"group.id": "g"} if "Consumer" in name else {})
    with getattr(klamm, name)(config) as blocking:
        async with getattr(klamm.aio, name)(config) as awaiting:
            assert blocking.health() and awaiting.health().is_healthy and awaiting.health().problem == ""
    for health in blocking.health(), awaiting.health():
        assert not health and not health.is_healthy and health.problem.endswith(" is closed")


def test_health_follows_a_broker_while_another_thread_polls(kafka, member):
    def await_health(is_healthy):
        deadline = time.monotonic() + 60
        while (health := consumer.health()).is_healthy != is_healthy:
            assert time.monotonic() < deadline, health
            time.sleep(0.01)
        return health

    kafka.kill(1)
    with klamm.Consumer(member, ["t"]) as consumer, concurrent.futures.ThreadPoolExecutor() as pool:
        polling = pool.submit(consumer.poll, 60)
        assert await_health(False).problem.startswith("cannot reach ")
        kafka.start(1)
        assert polling.result()
        await_health(True)
