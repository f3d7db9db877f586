"""Functions as serializers and partitioners."""

import asyncio
import concurrent.futures
import gc
import json
import pickle
import signal
import traceback
import weakref

import pydantic
import pytest

import klamm
from klamm import aio, errors

T0 = klamm.TopicPartition("t", 0)


class WaitingSerde(klamm.Serializer, klamm.Deserializer):
    """Needs its future for the value "3"."""

    def __init__(self):
        self.future = concurrent.futures.Future()

    def deserialize(self, data, context):
        if data == b"3" and not self.future.done():
            raise klamm.WouldBlock(self.future)
        return data

    def serialize(self, value, context):
        context.headers.append(("topic", context.topic))
        return self.deserialize(value, context)


def test_functions_serialize_everything_but_none(kafka, member):
    with klamm.Producer(kafka.client_config(), key_serializer=str, value_serializer=json.dumps) as producer:
        sent = producer.send_and_wait("out", {"tea": 2}, key=0, headers={"a": "b"}, timestamp=5)
        producer.send("out", None)
        with pytest.raises(TypeError, match="JSON"):
            producer.send("out", object())
    assert {sent, pickle.loads(pickle.dumps(sent))} == {klamm.RecordMetadata("out", 0, 0, 5)}
    with klamm.Consumer(member, ["out"], key_deserializer=int, value_deserializer=json.loads) as consumer:
        first, second = next(iter(consumer)), consumer.poll()[0]
    assert first == klamm.ConsumerRecord("out", 0, 0, 0, {"tea": 2}, [("a", b"b")], 5, 0) != second
    assert (second.key, second.value, pickle.loads(pickle.dumps(first))) == (None, None, first)
    assert first.timestamp_type is klamm.TimestampType.CREATE_TIME
    old = klamm.ConsumerRecord("out", 0, 0, timestamp_type=klamm.TimestampType.NO_TIMESTAMP_TYPE)
    assert pickle.loads(pickle.dumps(old)).timestamp_type is klamm.TimestampType.NO_TIMESTAMP_TYPE
    first.value["cycle"] = first, WaitingSerde()
    inside = weakref.ref(first.value["cycle"][1])
    del first
    assert gc.collect() and not inside()


@pytest.mark.parametrize("read", [klamm.Consumer.poll, lambda consumer: [next(iter(consumer))]])
def test_a_bad_record_is_raised_until_it_is_skipped(kafka, member, read):
    kafka.produce("t", ["oops", "11"])
    seen = []
    with klamm.Consumer(member, ["t"], value_deserializer=int) as consumer:
        for _ in range(2):
            with pytest.raises(errors.RecordDeserializationError, match="value at offset 10 of t-0") as caught:
                while True:
                    seen += (record.value for record in read(consumer))
        error = caught.value
        assert (seen, consumer.position(T0)) == (list(range(10)), 10)
        assert (error.record.value, error.is_key, type(error.__cause__)) == (b"oops", False, ValueError)
        consumer.seek(error.topic_partition, error.offset + 1)
        assert read(consumer)[0].value == 11


def test_no_traceback_quotes_what_pydantic_refuses(kafka, member):
    Card = pydantic.create_model("Card", number=int)
    kafka.produce("cards", ['{"number": "4242x"}'])
    with klamm.Consumer(member, ["cards"], value_deserializer=Card.model_validate_json) as consumer:
        with pytest.raises(errors.RecordDeserializationError, match="number") as caught:
            next(iter(consumer))
    assert "4242x" not in "".join(traceback.format_exception(caught.value, limit=0))
    assert isinstance(caught.value.__context__, pydantic.ValidationError)


def test_neither_a_dead_letter_nor_the_log_quotes_what_pydantic_refuses(kafka, member, caplog):
    Card = pydantic.create_model("Card", number=int)
    kafka.produce("cards", ['{"number": "4242x"}', '{"number": 1}'])
    options = {"ordering": "partition", "dead_letter_topic": "dead"}
    consumer = klamm.ParallelConsumer(member, value_deserializer=Card.model_validate_json, **options)
    consumer.run(["cards"], lambda record: consumer.stop())
    (dead,) = kafka.records("dead")
    assert "$.number" in str(dead.headers)
    assert "4242x" not in str(dead.headers) + caplog.text


@pytest.mark.parametrize("handler", ["raise", "commit", "close"])
def test_a_signal_in_a_deserializer_skips_no_record(member, committed, handler):
    def on_signal(*_):
        if handler != "raise":
            getattr(consumer, handler)()
            assert committed() == 0
        signal.signal(signal.SIGUSR1, signal.SIG_IGN)
        raise KeyboardInterrupt

    signal.signal(signal.SIGUSR1, on_signal)
    with klamm.Consumer(member, ["t"], value_deserializer=lambda _: signal.raise_signal(signal.SIGUSR1)) as consumer:
        with pytest.raises(KeyboardInterrupt):
            consumer.poll()
        assert handler == "close" or (consumer.position(T0), consumer.poll()[0].offset) == (0, 0)


async def test_a_deserializer_waits_without_blocking_the_loop(member):
    waiting = WaitingSerde()
    async with aio.Consumer(member, ["t"], value_deserializer=waiting) as consumer:
        while (await consumer.poll())[-1].offset < 2:
            pass
        for cause, raised in [(errors.RegistryUnavailableError,) * 2, (KeyError, errors.RecordDeserializationError)]:
            while not consumer._backend.reader._blocked:
                assert await consumer.poll(0.01) == []
            waiting.future.set_exception(cause())
            waiting.future = concurrent.futures.Future()
            with pytest.raises(raised):
                await consumer.poll()
        while not consumer._backend.reader._blocked:
            assert await consumer.poll(0.01) == []
        asyncio.get_running_loop().call_later(0.2, waiting.future.set_result, None)
        assert (await anext(consumer.records(timeout=0))).offset == 3


class ForgetfulDeserializer(klamm.Deserializer):
    """Needs a lookup for each value, and keeps only the last result."""

    def __init__(self):
        self.lookups = []

    def deserialize(self, data, context):
        if self.lookups[-1:] == [data]:
            return data
        assert data not in self.lookups
        self.lookups.append(data)
        future = concurrent.futures.Future()
        future.set_result(None)
        raise klamm.WouldBlock(future)


@pytest.mark.parametrize("read", [klamm.Consumer.poll, lambda consumer: [next(iter(consumer))]])
def test_a_record_that_waits_for_a_lookup_stays_first(kafka, member, read):
    kafka.create_topic("many", 4)
    with klamm.Producer(kafka.client_config() | {"transactional.id": "x", "compression.type": "gzip"}) as producer:
        producer.init_transactions()
        for turn, end in enumerate([producer.abort_transaction, producer.commit_transaction] * 2):
            producer.begin_transaction()
            for number in range(8):
                producer.send("many", f"{turn} {number}", partition=number % 4)
            producer.flush()
            end()
    member |= {"isolation.level": "read_committed"}
    seen = []
    with klamm.Consumer(member, ["many"], value_deserializer=ForgetfulDeserializer()) as consumer:
        while sum(value.startswith(b"3") for value in seen) < 8:
            seen += (record.value for record in read(consumer))
    assert sorted(seen) == [b"%d %d" % (turn, number) for turn in (1, 3) for number in range(8)]


def test_polls_during_an_outage_do_not_fetch_more_and_more(kafka, member):
    def deserialize(data):
        raise errors.RegistryUnavailableError()

    kafka.create_topic("large")
    with klamm.Producer(kafka.client_config() | {"batch.size": 0}) as producer:
        for _ in range(100):
            producer.send("large", bytes(2000))
    member |= {"max.partition.fetch.bytes": 1000}
    with klamm.Consumer(member, ["large"], value_deserializer=deserialize) as consumer:
        for _ in range(50):
            with pytest.raises(errors.RegistryUnavailableError):
                consumer.poll()
            fetches = len(kafka.requests("Fetch"))  # this round trip also leaves time for a Fetch
    assert 0 < fetches < 10


@pytest.mark.parametrize("read", [klamm.Consumer.poll, klamm.Consumer.records])
def test_fetched_records_outlast_an_outage_of_the_registry(kafka, member, committed, read):
    def deserialize(data):
        if is_down and data == b"3":
            raise errors.RegistryUnavailableError()
        return int(data)

    is_down = True
    with klamm.Consumer(member, ["t"], value_deserializer=deserialize) as consumer:
        with pytest.raises(errors.RegistryUnavailableError):
            while True:
                list(read(consumer))
        consumer.commit()
        with klamm.Admin(kafka.client_config()) as admin:
            admin.delete_records({T0: 10})
        is_down = False
        assert (committed(), [record.value for record in read(consumer, 1)]) == (3, list(range(3, 10)))


async def test_a_waiting_serializer_keeps_the_order(kafka):
    waiting = WaitingSerde()
    async with aio.Producer(kafka.client_config(), value_serializer=waiting) as producer:
        sends = asyncio.gather(*(producer.send("t", value) for value in (b"2", b"3", b"4")))
        await producer.send_and_wait("other", b"")
        await asyncio.to_thread(waiting.future.set_result, None)
        await sends
    assert [(record.value, record.headers) for record in kafka.records("t")] == [
        (b"%d" % n, [("topic", b"t")]) for n in (2, 3, 4)
    ]
    with klamm.Producer(kafka.client_config() | {"max.block.ms": 0}, value_serializer=WaitingSerde()) as producer:
        with pytest.raises(TimeoutError, match="serializer"):
            producer.send("t", b"3")


@pytest.mark.kafka(config={"auto.create.topics.enable": False})
def test_a_function_chooses_the_partition(kafka):
    kafka.create_topic("t", 3)
    config = kafka.client_config()
    with klamm.Producer(config, key_serializer=str, partitioner=lambda _, key, count: count - int(key)) as producer:
        assert [producer.send_and_wait("t", b"", key=key).partition for key in (1, 2, 3)] == [2, 1, 0]
        assert producer.send_and_wait("t", b"", partition=1).partition == 1
        assert producer.partitions_for("t") == [("t", 0), ("t", 1), ("t", 2)]
        with pytest.raises(ValueError, match="partitioner returned 3"):
            producer.send("t", b"", key=0)
    with klamm.Producer(config | {"max.block.ms": 100}) as producer, pytest.raises(TimeoutError, match="'missing'"):
        producer.partitions_for("missing")
    with pytest.raises(errors.ConfigError, match="partitioner="):
        klamm.Producer(config | {"partitioner": "murmur2"}, partitioner=min)


async def test_sends_that_share_a_lookup_do_not_each_check_all_others(kafka):
    serde, checks = WaitingSerde(), []
    serde.future.done = lambda done=serde.future.done: checks.append(None) or done()
    async with aio.Producer(kafka.client_config(), value_serializer=serde) as producer:
        sends = asyncio.gather(*(producer.send(f"t{index}", b"3") for index in range(300)), return_exceptions=True)
        for _ in range(5):
            await asyncio.sleep(0)
        serde.future.set_exception(ZeroDivisionError())
        assert {type(result) for result in await sends} == {ZeroDivisionError}
    assert len(checks) < 20 * 300
