"""Each test gets its own broker and schema registry from the fixture `kafka`, which comes with Klamm."""

import asyncio
import json
import threading
import time
from unittest import mock

import pytest
from fastapi.testclient import TestClient
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider

import klamm
from klamm.serdes import SchemaRegistry
from klamm.serdes.avro import AvroDeserializer

import service

pytestmark = pytest.mark.kafka(registry=True)
trace.set_tracer_provider(TracerProvider())
TEA = {"id": "1", "customer": "ann", "item": "tea"}


@pytest.fixture(autouse=True)
def environment(kafka, monkeypatch):
    kafka.create_topic("orders")
    monkeypatch.setenv("KAFKA_CONFIG", json.dumps(kafka.client_config()))
    monkeypatch.setenv("REGISTRY_URL", kafka.registry_url)


@pytest.fixture
def client():
    with TestClient(service.app) as started:
        yield started


def invoices(kafka):
    reader = AvroDeserializer(SchemaRegistry({"schema.registry.url": kafka.registry_url}))
    context = klamm.SerializationContext("invoices")
    return [reader.deserialize(value, context) for value in kafka.values("invoices", at_least=1)]


def trace_id(record):
    return dict(record.headers)["traceparent"].split(b"-")[1]


def test_an_order_is_billed_in_one_trace_despite_a_busy_bank(kafka, client, monkeypatch):
    monkeypatch.setattr(service, "charge", mock.AsyncMock(side_effect=[ConnectionError("busy"), None]))
    assert client.post("/orders", json=TEA).status_code == 202
    assert invoices(kafka) == [{"order_id": "1", "cents": 300}]
    assert trace_id(kafka.records("invoices")[0]) == trace_id(kafka.records("orders")[0])


def test_bad_orders_become_dead_letters(kafka, client):
    kafka.produce("orders", [b"not Avro"], key="ann")
    client.post("/orders", json=TEA | {"item": "gold"})
    junk, gold = kafka.records("orders.billing.dlq", at_least=2)
    assert junk.value == b"not Avro"
    assert dict(gold.headers)["__dlq.errors.message"] == b"we do not sell gold"
    assert client.get("/health").status_code == 200


def test_an_order_that_is_not_stored_is_not_accepted(kafka, client):
    kafka.fail_requests("Produce", "TOPIC_AUTHORIZATION_FAILED", topic="orders")
    assert client.post("/orders", json=TEA).status_code == 503


def test_the_health_check_notices_a_dead_consumer(kafka, client):
    kafka.fail_requests("Produce", "TOPIC_AUTHORIZATION_FAILED", topic="orders.billing.dlq")
    client.post("/orders", json=TEA | {"item": "gold"})
    deadline = time.monotonic() + 60
    while client.get("/health").status_code != 503:
        assert time.monotonic() < deadline
        time.sleep(0.05)


def test_a_shutdown_finishes_the_running_order(kafka, monkeypatch):
    charging = threading.Event()

    async def charge_slowly(order, cents):
        charging.set()
        await asyncio.sleep(0.2)

    monkeypatch.setattr(service, "charge", charge_slowly)
    with TestClient(service.app) as client:
        client.post("/orders", json=TEA)
        assert charging.wait(60)
    assert len(invoices(kafka)) == 1
    kafka.await_committed("billing", "orders", 0, 1)
