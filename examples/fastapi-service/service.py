"""Takes orders over HTTP, and bills them in the background.

    POST /orders -> topic orders -> bill() -> topic invoices, or topic orders.billing.dlq

An order that got status 202 ends up in one of those two topics, even if this process is killed. It may arrive there
more than once, so readers go by its id.
"""

import asyncio
import contextlib
import functools
import json
import logging
import os

import fastapi
import pydantic

import klamm
import klamm.otel
from klamm.serdes import SchemaRegistry
from klamm.serdes.avro import AvroDeserializer, AvroSerializer

log = logging.getLogger("orders")
PRICES = {"tea": 300, "cake": 450}  # in cents
HTTP_TIMEOUTS = {"max.block.ms": 20_000, "request.timeout.ms": 10_000, "delivery.timeout.ms": 20_000}  # then status 503
ORDER_SCHEMA = """{"type": "record", "name": "shop.Order", "fields": [
    {"name": "id", "type": "string"}, {"name": "customer", "type": "string"}, {"name": "item", "type": "string"}]}"""
INVOICE_SCHEMA = """{"type": "record", "name": "shop.Invoice", "fields": [
    {"name": "order_id", "type": "string"}, {"name": "cents", "type": "long"}]}"""


class Order(pydantic.BaseModel):
    model_config = pydantic.ConfigDict(str_max_length=100)
    id: str  # the caller chooses it, so that it can safely repeat a request
    customer: str
    item: str


async def charge(order: Order, cents: int) -> None:
    """Stands for the call to your payment provider. Give it order.id as the idempotency key."""
    await asyncio.sleep(0.02)


async def bill(invoices, record) -> None:
    """Handles one order. An exception has it retried, and the customer's later orders wait for that."""
    order = record.value
    if order is None:
        raise klamm.Reject("the record has no value")
    if order.item not in PRICES:
        raise klamm.Reject(f"we do not sell {order.item}")
    await charge(order, PRICES[order.item])
    # Returning finishes the order, so wait until the invoice is stored.
    await invoices.send_and_wait("invoices", {"order_id": order.id, "cents": PRICES[order.item]}, key=order.customer)


async def consume(consumer, invoices) -> None:
    try:
        await consumer.run(["orders"], klamm.otel.traced(functools.partial(bill, invoices), group="billing"))
    except Exception:
        log.exception("the consumer has failed")


@contextlib.asynccontextmanager
async def lifespan(app: fastapi.FastAPI):
    config = json.loads(os.environ.get("KAFKA_CONFIG", '{"bootstrap.servers": "localhost:9092"}'))
    registry = SchemaRegistry({"schema.registry.url": os.environ.get("REGISTRY_URL", "http://localhost:8081")})
    klamm.otel.instrument()
    async with (
        klamm.aio.Producer(HTTP_TIMEOUTS | config, value_serializer=AvroSerializer(registry, ORDER_SCHEMA)) as orders,
        klamm.aio.Producer(config, value_serializer=AvroSerializer(registry, INVOICE_SCHEMA)) as invoices,
    ):
        consumer = klamm.aio.ParallelConsumer(
            config | {"group.id": "billing", "auto.offset.reset": "earliest"},
            concurrency=100,
            dead_letter_topic="orders.billing.dlq",
            value_deserializer=AvroDeserializer(registry, ORDER_SCHEMA, into=Order),
        )
        consuming = asyncio.create_task(consume(consumer, invoices))
        try:
            yield {"orders": orders, "consuming": consuming}
        finally:
            consumer.stop()  # the running handlers finish before their producer closes
            await consuming


app = fastapi.FastAPI(lifespan=lifespan)


@app.post("/orders", status_code=202)
async def place_order(order: Order, request: fastapi.Request) -> Order:
    try:
        await request.state.orders.send_and_wait("orders", order, key=order.customer)
    except klamm.KafkaError as error:
        log.error("cannot store order %r: %s", order.id, error)
        raise fastapi.HTTPException(503, "the order may not be stored: send it again with the same id") from error
    return order


@app.get("/health")
async def health(request: fastapi.Request) -> str:
    """Fails if the service needs a restart. The consumer keeps running while it waits for a broker or the registry."""
    if request.state.consuming.done():
        raise fastapi.HTTPException(503, "the consumer has stopped")
    return "ok"
