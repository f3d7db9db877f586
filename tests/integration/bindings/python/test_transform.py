"""consume_transform_produce(), blocking and for asyncio. transform_schedules_test.cc explains the table."""

import collections
import concurrent.futures
import contextlib
import inspect
import threading

import pytest
from klammtest.tables import read_table

import klamm
from klamm import errors
from klamm._driver import run

INPUT = [b"0", b"1", b"2", b"3"]
READING = {"enable.auto.commit": False}
ERRORS = {
    "REGISTRY_UNAVAILABLE": errors.RegistryUnavailableError,
    "REGISTRY_ACCESS_FAILED": errors.RegistryAccessError,
    "WAKEUP": errors.WakeupError,
    "exception": ArithmeticError,
}


async def result_of(call):
    return await call if inspect.isawaitable(call) else call


async def repeat_on_timeout(function, *arguments):
    for _ in range(100):
        with contextlib.suppress(errors.KafkaTimeoutError):
            return await result_of(function(*arguments))
    pytest.fail("the call always times out")


class Schedule:
    def __init__(self, kafka, api, row):
        self.kafka, self.api, self.row = kafka, api, row
        self.visits = collections.Counter()

    async def open(self):
        config = self.kafka.client_config() | {"retry.backoff.ms": 5}
        reading = READING | {"group.id": "g", "auto.offset.reset": "earliest", "max.poll.records": 2}
        reading |= {"fetch.max.wait.ms": 10, "heartbeat.interval.ms": 50} | self.row.get("consumer", {})
        writing = {"transactional.id": "x"} | self.row.get("producer", {})
        self.consumer = self.api.Consumer(config | reading, value_deserializer=self.deserialize)
        if self.row.get("assigned"):
            self.consumer.assign([("in", 0)])
        else:
            self.consumer.subscribe(["in"])
        self.producer = self.api.Producer(config | writing, value_serializer=self.serialize)
        await repeat_on_timeout(self.producer.init_transactions)
        await repeat_on_timeout(self.producer.partitions_for, "out")

    async def close(self):
        await result_of(self.consumer.close())
        await result_of(self.producer.close())

    async def run(self):
        transform = self.copy if self.api is klamm else self.copy_async
        limit = self.row.get("max_attempts", 100)
        try:
            loop = self.api.consume_transform_produce(self.consumer, self.producer, transform, max_attempts=limit)
            await result_of(loop)
        except errors.RecordDeserializationError as error:
            return "finishes" if error.record.value == b"end" else error.name
        except errors.KafkaError as error:
            return "abortable" if error.abortable else error.name
        except ArithmeticError:
            return "exception"
        return "returns"

    def deserialize(self, value):
        if value == b"end":
            raise EOFError
        self.visit("deserializer", value)
        return value

    def serialize(self, value):
        self.visit("serializer", value)
        return value

    def copy(self, record):
        self.producer.send("out", record.value)
        self.visit("transform", record.value)

    async def copy_async(self, record):
        await self.producer.send("out", record.value)
        await result_of(self.visit("transform", record.value))

    def visit(self, place, value):
        row = self.row
        if place != row.get("in") or value.decode() not in row["at"]:
            return None
        self.visits[value] += 1
        if self.visits[value] > row.get("times", 1):
            return None
        if "faults" in row:
            self.kafka.run_scenario(row["faults"])
        result = self.act(row["do"]) if "do" in row else None
        if "raise" in row:
            raise ERRORS[row["raise"]]("injected")
        return result

    def act(self, action):
        actions = {
            "wake up": self.consumer._backend.wakeup,  # klamm.aio has no public wakeup()
            "seek to the end": self.consumer.seek_to_end,
            "assign another topic": lambda: self.consumer.assign([("out", 0)]),
            "send too much": lambda: self.producer.send("out", b"x" * 2_000_000),
            "send to a missing partition": lambda: self.producer.send("out", b"x", partition=7),
            "append an aborted record": self.append_aborted,
        }
        return actions[action]()

    def append_aborted(self):
        with klamm.Producer(self.kafka.client_config() | {"transactional.id": "other"}) as other:
            other.init_transactions()
            other.begin_transaction()
            other.send_and_wait("in", b"aborted")
            other.abort_transaction()


def end_input(kafka, committed):
    try:
        kafka.await_committed("g", "in", 0, committed)
    finally:
        kafka.produce("in", ["end"])


@pytest.mark.parametrize("api", [klamm, klamm.aio], ids=["blocking", "asyncio"])
@pytest.mark.parametrize("row", read_table("transform_loop"), ids=lambda row: row["name"])
async def test_a_schedule_copies_each_record_once(kafka, monkeypatch, api, row):
    monkeypatch.setattr(klamm._transform, "_BACKOFF", 0.001)
    monkeypatch.setattr(klamm._transform, "_POLL_TIMEOUT", 0.01)
    kafka.create_topic("in")
    kafka.create_topic("out")
    kafka.produce("in", INPUT)
    schedule = Schedule(kafka, api, row)
    await schedule.open()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ending = pool.submit(end_input, kafka, row.get("end_after", 0))
        assert await schedule.run() == row["outcome"]
        if "committed" in row:
            assert kafka.await_committed("g", "in", 0, row["committed"]) == row["committed"]
        assert schedule.consumer._backend.is_closed or not row.get("python_closes_consumer")

        kafka.heal()
        schedule.row = {}
        if row.get("restart"):
            await schedule.close()
            await schedule.open()
        assert await schedule.run() == "finishes"
    await schedule.close()
    ending.result()
    kafka.advance(0)
    assert kafka.values("out") == INPUT


def test_the_function_must_not_yield(kafka, member):
    with klamm.Consumer(member | READING, ["t"]) as consumer:
        with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
            producer.init_transactions()
            with pytest.raises(TypeError, match="yield"):
                klamm.consume_transform_produce(consumer, producer, lambda record: (yield record))


class SpanningLoop:
    """Copies topic t to "out" in a transaction that stays open until the consumer gives up its partitions."""

    async def start(self, kafka, member, api):
        kafka.create_topic("out")
        self.producer = api.Producer(kafka.client_config() | {"transactional.id": "x"})
        self.consumer = api.Consumer(member | READING)
        await result_of(self.producer.init_transactions())
        self.producer.begin_transaction()
        self.offsets = self.consumer.positions
        listener = (lambda _: self.commit()) if api is klamm.aio else (lambda _: run(self.commit()))
        self.consumer.subscribe(["t"], on_partitions_revoked=listener)
        copied = 0
        while copied < 10:
            for record in await result_of(self.consumer.poll(10)):
                await result_of(self.producer.send("out", record.value))
                copied += 1
        return self

    async def commit(self):
        await result_of(self.producer.send_offsets_to_transaction(self.offsets(), self.consumer.group_metadata()))
        await result_of(self.producer.commit_transaction())
        self.producer.begin_transaction()

    async def close(self):
        await result_of(self.consumer.close())
        await result_of(self.producer.close())


@pytest.mark.parametrize("api", [klamm, klamm.aio])
@pytest.mark.parametrize("call", ["close", "unsubscribe"])
async def test_a_transaction_refuses_positions_that_have_gone_back_over_its_input(kafka, member, api, call):
    loop = await SpanningLoop().start(kafka, member, api)
    with pytest.raises(errors.CommitFailedError, match="unfinished") as raised:
        await result_of(getattr(loop.consumer, call)())
    assert raised.value.abortable
    with pytest.raises(errors.TransactionAbortableError):
        await result_of(loop.producer.commit_transaction())
    await result_of(loop.producer.abort_transaction())
    await loop.close()
    assert kafka.values("out") == []


@pytest.mark.parametrize("api", [klamm, klamm.aio])
@pytest.mark.parametrize("way", ["commits first", "has its own offsets"])
async def test_a_listener_in_close_commits_offsets_that_cover_the_output(kafka, member, committed, api, way):
    loop = await SpanningLoop().start(kafka, member, api)
    if way == "commits first":
        await loop.commit()
    else:
        loop.offsets = lambda: {("t", 0): 10}
    await loop.close()
    assert (len(kafka.values("out")), committed()) == (10, 10)


def test_a_transaction_finishes_records_only_if_it_commits(kafka, member, committed):
    with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        producer.init_transactions()
        consumer = klamm.Consumer(member, topics=["t"])
        assert consumer.poll(10)
        producer.begin_transaction()
        producer.send_offsets_to_transaction(consumer.positions(), consumer.group_metadata())
        producer.abort_transaction()
        with producer.transaction():
            producer.send("t", b"unrelated")
        consumer.close()
    assert committed() == 0


@pytest.mark.parametrize("settings", [{}, READING | {"isolation.level": "read_uncommitted"}])
def test_the_loop_refuses_automatic_commits_and_uncommitted_input(
    member: dict[str, object], settings: dict[str, object]
) -> None:
    with klamm.Consumer(member | settings, ["t"]) as consumer, klamm.Producer(member) as producer:
        with pytest.raises(errors.ConfigError, match="enable.auto.commit=false"):
            klamm.consume_transform_produce(consumer, producer, print)


@pytest.mark.parametrize("send", [None, "send", "send_and_wait"])
def test_the_loop_gives_up_a_frozen_broker_after_a_wakeup(kafka, member, monkeypatch, send):
    def freeze(record):
        if record.offset == 0:
            kafka.pause(1)
            consumer.wakeup()
        if send:
            getattr(producer, send)("out", record.value)

    monkeypatch.setattr("klamm._transform._DRAIN_TIMEOUT", 0.05)
    writing = kafka.client_config() | {"transactional.id": "x", "max.block.ms": 3_600_000}
    with klamm.Consumer(member | READING, ["t"]) as consumer, klamm.Producer(writing) as producer:
        producer.init_transactions()
        pytest.raises(errors.KafkaTimeoutError, klamm.consume_transform_produce, consumer, producer, freeze)
        kafka.resume(1)


def test_a_wakeup_of_the_producer_ends_the_loop_after_its_transaction(kafka, member, committed):
    def interrupt(record):
        if record.offset == 0:
            kafka.pause(1)
            producer.wakeup()
            threading.Timer(0.1, kafka.resume, [1]).start()

    writing = kafka.client_config() | {"transactional.id": "x"}
    with klamm.Consumer(member | READING, ["t"]) as consumer, klamm.Producer(writing) as producer:
        producer.init_transactions()
        klamm.consume_transform_produce(consumer, producer, interrupt)
    assert committed() > 0
