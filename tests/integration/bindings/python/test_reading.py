"""Tables and ranges. The embedded tests of C++ cover their rules; these cover what Python adds."""

import asyncio
import concurrent.futures
import datetime
import sys
import threading
import time

import pytest
from klammtest.run import run

import klamm
from klamm import _native, errors


def at(millis):
    return datetime.datetime.fromtimestamp(millis / 1000, datetime.UTC)


def values(records):
    return [record.value for record in records]


class Slow(klamm.Deserializer, klamm.Serializer):
    """Needs a future first, as if it had to fetch a schema."""

    def __init__(self):
        self.future, self.is_asked = concurrent.futures.Future(), threading.Event()

    def deserialize(self, data, context):
        if not self.future.done():
            self.is_asked.set()
            raise klamm.WouldBlock(self.future)
        return int(data)

    def serialize(self, value, context):
        return str(self.deserialize(value, context))


@pytest.fixture
def config(kafka):
    """Topic t has the keys "0" to "4", each with its own number as the value, at 1000 times that number of ms."""
    kafka.create_topic("t")
    with klamm.Producer(kafka.client_config()) as producer:
        for number in range(5):
            producer.send("t", str(number), key=str(number), timestamp=1000 * number)
    return kafka.client_config()


@pytest.fixture
def slow_writer(kafka, config):
    """Has an open transaction at offset 5 of topic t, with the record "6" after it."""
    with klamm.Producer(config | {"transactional.id": "slow"}) as producer:
        producer.init_transactions()
        producer.begin_transaction()
        producer.send_and_wait("t", "5", key="5")
        kafka.produce("t", ["6"], key="6")
        yield producer


def test_a_table_loads_follows_and_closes(kafka, config):
    with klamm.Table(config | {"group.id": "g"}, "t", value_deserializer=int) as table:
        table.wait_until_caught_up()
        assert table.is_ready() and len(table) == 5 and table.metrics()
        assert (table.get("1"), table.get(b"2"), table.get("9"), table.get("9", -1)) == (1, 2, None, -1)
        kafka.produce("t", [None], key="0")
        kafka.produce("t", ["bad"], key="1")
        table.wait_until_caught_up()
        assert (table.get("0"), table.get("2"), len(table)) == (None, 2, 4)
        for read in table.snapshot, lambda: table.get("1"):
            with pytest.raises(errors.RecordDeserializationError, match="offset 6 of t-0"):
                read()
        with pytest.raises(TypeError, match="key must be"):
            table.get(None)
    assert not table.is_ready()
    with pytest.raises(errors.ClosedError):
        table.get("2")


def test_a_snapshot_has_the_keys_of_all_partitions(kafka):
    kafka.create_topic("wide", 3)
    with klamm.Producer(kafka.client_config()) as producer:
        for number in range(200):
            producer.send("wide", str(-number), key=str(number))
    with klamm.Table(kafka.client_config(), "wide", key_deserializer=int, value_deserializer=int) as table:
        table.wait_until_caught_up()
        assert sorted(table.snapshot()) == [(number, -number) for number in range(200)]


def test_a_table_is_not_ready_behind_an_open_transaction(config, slow_writer):
    with klamm.Table(config, "t") as table:
        for _ in range(100):
            with pytest.raises(errors.KafkaTimeoutError) as timeout:
                table.wait_until_caught_up(0.2)
            if "transaction" in str(timeout.value):
                break
        assert "an open transaction holds t-0 at offset 5" in str(timeout.value)
        with pytest.raises(errors.IllegalStateError, match="still loading"):
            len(table)
        slow_writer.abort_transaction()
        table.wait_until_caught_up()
        assert (table.get("5"), table.get("6")) == (None, b"6")


def test_closing_a_table_ends_another_threads_wait(config, caplog):
    with concurrent.futures.ThreadPoolExecutor() as threads, klamm.Table(config, "tt") as table:
        waiting = threads.submit(table.wait_until_caught_up)
        deadline = time.monotonic() + 30
        while "topic 'tt' does not exist" not in caplog.text and time.monotonic() < deadline:
            assert not table.is_ready()
            time.sleep(0.01)
    assert "topic 'tt' does not exist" in caplog.text
    assert isinstance(waiting.exception(), errors.ClosedError)


def test_a_wakeup_ends_the_wait_for_a_table(config):
    with klamm.Table(config, "tt") as table:
        threading.Timer(0.05, table.wakeup).start()
        with pytest.raises(errors.WakeupError):
            table.wait_until_caught_up(60)
        assert not table.health().is_healthy


async def test_an_asyncio_table_waits_for_schemas_without_blocking_the_loop(config):
    keys, numbers = Slow(), Slow()
    async with klamm.aio.Table(config, "t", key_serializer=keys, value_deserializer=numbers) as table:
        await table.wait_until_caught_up()
        lookup = asyncio.create_task(table.get(3))
        for slow in keys, numbers:
            await asyncio.to_thread(slow.is_asked.wait, 30)
            assert not lookup.done()
            slow.future.set_result(None)
        assert await lookup == 3
        assert dict(await table.snapshot())[b"4"] == 4


def test_a_table_survives_a_fork_and_lets_the_interpreter_exit(config):
    script = f"""
import os, klamm
table = klamm.Table({config!r}, "t")
table.wait_until_caught_up()
if os.fork() == 0:
    try:
        table.get("1")
    except klamm.errors.IllegalStateError as error:
        print(error)
else:
    assert os.wait()[1] == 0
    table.wait_until_caught_up()
    print(table.get("1"))
"""
    printed = run(sys.executable, "-c", script, timeout=60).stdout.decode()
    assert printed == "cannot use this table in a forked child: create a new one there\nb'1'\n"


def test_a_range_takes_offsets_and_times(config):
    with klamm.Consumer(config) as consumer:
        assert values(consumer.read("t", start=at(1000), end=at(3000))) == [b"1", b"2"]
        assert values(consumer.read("t", start=3, partition=0)) == [b"3", b"4"]
        records = consumer.read("t", end=3)
        assert next(iter(records)).value == b"0"
        assert values(records) == [b"1", b"2"]
        assert values(consumer.poll(30)) == [b"3", b"4"]
        assert values(consumer.read("t", end=1)) == [b"0"]
        with pytest.raises(errors.UnknownTopicOrPartitionError):
            list(consumer.read("tt"))
        with pytest.raises(TypeError, match="an offset or a datetime"):
            consumer.read("t", end=time.time())


def test_an_incomplete_range_stops_at_once_and_commits_no_unseen_record(config):
    with klamm.Consumer(config | {"group.id": "g", "enable.auto.commit": False}) as consumer:
        records, seen = consumer.read("t"), []
        with pytest.raises(errors.WakeupError):
            for record in records:
                seen.append(record.value)
                consumer.wakeup()
        for call in consumer.commit, consumer.positions, consumer.poll:
            with pytest.raises(errors.IllegalStateError, match="in the middle of a range"):
                call()
        consumer.commit(record)
        assert consumer.committed([("t", 0)])["t", 0].offset == 1
        assert seen + values(records) == [b"0", b"1", b"2", b"3", b"4"]
        next(iter(consumer.read("t")))  # the consumer must close in this state too


def test_ctrl_c_during_a_poll_of_a_range_skips_no_record(config, monkeypatch):
    convert = _native.records_at

    def interrupt(address):
        if convert(address):
            monkeypatch.undo()
            raise KeyboardInterrupt
        return ()

    monkeypatch.setattr(_native, "records_at", interrupt)
    with klamm.Consumer(config) as consumer:
        records = consumer.read("t", end=3)
        with pytest.raises(KeyboardInterrupt):
            list(records)
        assert values(records) == [b"0", b"1", b"2"]


async def test_two_tasks_cannot_wait_for_one_range(config):
    async with klamm.aio.Consumer(config) as consumer:
        records = consumer.read("t")
        first, second = await asyncio.gather(anext(records), anext(records), return_exceptions=True)
        assert first.offset == 0 and isinstance(second, errors.ConcurrentModificationError)


def test_a_refused_range_keeps_the_subscription(config):
    with klamm.Consumer(config | {"group.id": "g"}, ["t"]) as consumer:
        with pytest.raises(errors.IllegalStateError, match="subscribed"):
            consumer.read("t")
        assert consumer.subscription() == ["t"]


def test_a_bad_record_stays_next_in_a_range_until_a_seek(config):
    with klamm.Consumer(config, value_deserializer=lambda data: 6 // (int(data) - 2)) as consumer:
        records, seen = consumer.read("t", end=4), []
        for _ in range(2):
            with pytest.raises(errors.RecordDeserializationError) as bad:
                seen.extend(record.value for record in records)
        consumer.seek(bad.value.topic_partition, bad.value.offset + 1)
        assert seen + values(records) == [-3, -6, 6]


def test_a_wakeup_during_a_lookup_of_a_schema_skips_no_record(config):
    slow = Slow()
    with klamm.Consumer(config, value_deserializer=slow) as consumer:
        threading.Thread(target=lambda: slow.is_asked.wait(30) and consumer.wakeup()).start()
        records = consumer.read("t", end=3)
        with pytest.raises(errors.WakeupError):
            list(records)
        slow.future.set_result(None)
        assert values(records) == [0, 1, 2]


async def test_an_asyncio_range_waits_behind_a_transaction_and_survives_a_cancellation(config, slow_writer):
    async with klamm.aio.Consumer(config | {"isolation.level": "read_committed"}) as consumer:
        records = aiter(consumer.read("t", start=4))
        assert (await anext(records)).value == b"4"
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(records), 0.3)
        slow_writer.commit_transaction()
        assert [record.value async for record in records] == [b"5", b"6"]

        slow_writer.begin_transaction()
        slow_writer.send_and_wait("t", "7")
        with pytest.raises(errors.KafkaTimeoutError, match="cannot read topic 't' to its end"):
            async for _ in consumer.read("t", timeout=0.3):
                pass
        slow_writer.abort_transaction()
