"""The blocking producer."""

import asyncio
import concurrent.futures
import os
import pickle
import re
import select
import threading
import time

import pytest

import klamm
from klamm import errors
from klammtest.run import wait_until

TOO_LARGE = b"x" * 2_000_000


@pytest.fixture
def producer(kafka):
    with klamm.Producer(kafka.client_config()) as producer:
        yield producer


def test_fields_arrive(kafka, producer):
    kafka.create_topic("t", 2)
    headers = [("a", b"1"), ["ü", None], ("a", "")]
    sent = producer.send_and_wait("t", memoryview(b"t-e-a")[::2], key="ä", headers=headers, partition=1, timestamp=5)
    assert (sent.topic, sent.partition, sent.offset, sent.timestamp) == ("t", 1, 0, 5)
    record = pickle.loads(pickle.dumps(kafka.records("t")[0]))
    assert (record.partition, record.key, record.value, record.timestamp) == (1, "ä".encode(), b"tea", 5)
    assert record.headers == [("a", b"1"), ("ü", None), ("a", b"")]
    assert next(metric.value for metric in producer.metrics() if metric.name == "record-send-total") >= 1


def test_a_failure_without_a_callback_is_logged_and_raised_once(producer, caplog):
    seen = []
    producer.send("t", TOO_LARGE, on_delivery=lambda _, error: seen.append(error))
    producer.flush()
    assert isinstance(seen[0], errors.RecordTooLargeError)
    for value in (TOO_LARGE, TOO_LARGE, b"fits"):
        producer.send("t", value)
    assert "not delivered" in caplog.text
    with pytest.raises(errors.RecordTooLargeError, match="2 records were not delivered"):
        producer.flush()
    producer.flush()


def test_a_callback_that_raises_stops_no_other(producer):
    seen = []
    producer.send("t", b"1", on_delivery=lambda *_: 1 / 0)
    producer.send("t", b"2", on_delivery=lambda *_: seen.append(producer.send_and_wait("t", b"3").offset))
    with pytest.raises(ZeroDivisionError):
        producer.flush()
    assert seen == [2]
    producer.send("t", b"4", on_delivery=lambda *_: asyncio.sleep(0))
    with pytest.raises(TypeError, match="on_delivery"):
        producer.flush()


def test_threads_share_a_small_buffer_without_polling(kafka):
    def send_many(name):
        offsets = []
        for _ in range(3000):
            producer.send("t", name * 100, on_delivery=lambda sent, _: offsets.append(sent.offset))
        assert offsets, "send() must run the callbacks"
        producer.flush()
        assert len(offsets) == 3000 and offsets == sorted(offsets)
        return offsets + [producer.send_and_wait("t", name).offset]

    with klamm.Producer(kafka.client_config() | {"buffer.memory": 40_000}) as producer:
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            assert sorted(sum(pool.map(send_many, "abcd"), [])) == list(range(4 * 3001))


def test_a_long_wait_for_buffer_space_causes_one_warning(kafka, caplog):
    kafka.create_topic("t")
    producer = klamm.Producer(kafka.client_config() | {"buffer.memory": 40_000, "max.block.ms": 5500})
    producer.send_and_wait("t", b"")
    kafka.pause(1)
    with pytest.raises(errors.KafkaError, match="buffer"):
        for _ in range(1000):
            producer.send("t", b"x" * 1000)
    with pytest.raises(errors.ClosedError):
        producer.close(0)
    assert len(re.findall(r"cannot accept records for \d+ s: buffer.memory is full", caplog.text)) == 1


def test_timeouts(kafka):
    kafka.create_topic("t")
    producer = klamm.Producer(kafka.client_config())
    producer.send_and_wait("t", b"")
    kafka.pause(1)
    producer.send("t", b"late")
    with pytest.raises(TimeoutError):
        producer.flush(0.05)
    with pytest.raises(errors.ClosedError, match="1 record was not delivered"):
        producer.close(0.05)
    with pytest.raises(errors.ClosedError):
        producer.send("t", b"")
    with (
        klamm.Producer(kafka.client_config() | {"max.block.ms": 50}) as other,
        pytest.raises(TimeoutError, match="'t'"),
    ):
        other.send("t", b"")


def test_transactions(kafka):
    config = kafka.client_config() | {"transactional.id": "x"}
    with klamm.Producer(config) as producer, klamm.Producer(config) as successor:
        producer.init_transactions()
        with pytest.raises(KeyError), producer.transaction():
            producer.send_and_wait("t", b"aborted")
            producer.send("t", b"dropped")
            raise KeyError
        with pytest.raises(errors.KafkaError) as failure, producer.transaction():
            producer.send("t", TOO_LARGE)
        assert failure.value.abortable
        with producer.transaction():
            producer.send("t", b"kept")
        with pytest.raises(errors.KafkaError) as failure, producer.transaction():
            producer.send_and_wait("t", b"fenced")
            successor.init_transactions()
        assert failure.value.fatal
    assert kafka.values("t") == [b"kept"]


@pytest.mark.parametrize("begins_in_transaction", [True, False])
def test_a_slow_send_joins_no_later_transaction(kafka, begins_in_transaction):
    def serialize(value):
        if value == "late":  # another thread could do this meanwhile
            if begins_in_transaction:
                producer.abort_transaction()
            producer.begin_transaction()
        return value

    with klamm.Producer(kafka.client_config() | {"transactional.id": "a"}, value_serializer=serialize) as producer:
        producer.init_transactions()
        if begins_in_transaction:
            producer.begin_transaction()
        with pytest.raises(errors.TransactionAbortedError):
            producer.send("t", "late")
        producer.send("t", "next")
        producer.commit_transaction()
    assert kafka.values("t") == [b"next"]


def test_a_send_that_runs_a_slow_callback_joins_no_later_transaction(kafka):
    def on_delivery(*_):
        producer.abort_transaction()
        producer.begin_transaction()

    def send():
        producer.send("t", "aborted")

    with klamm.Producer(kafka.client_config() | {"transactional.id": "a"}) as producer:
        producer.init_transactions()
        producer.begin_transaction()
        producer.send("t", "aborted", on_delivery=on_delivery)
        with pytest.raises(errors.TransactionAbortedError):
            wait_until(send, "a send has run the callback")
        producer.send("t", "next")
        producer.commit_transaction()
    assert kafka.values("t") == [b"next"]


def test_the_records_of_a_failed_transaction_are_not_logged(kafka, caplog):
    with klamm.Producer(kafka.client_config() | {"transactional.id": "x", "linger.ms": 5000}) as producer:
        producer.init_transactions()
        with pytest.raises(errors.TransactionAbortableError), producer.transaction():
            producer.send("t", b"dropped")
            producer.send("t", TOO_LARGE)
    assert "not delivered" not in caplog.text


def test_a_block_whose_commit_is_refused_is_aborted(kafka, member):
    config = kafka.client_config() | {"transactional.id": "x"}
    with klamm.Producer(config) as first:  # the short timeout must not cover the coordinator's start
        first.init_transactions()
    with klamm.Producer(config | {"max.block.ms": 3000}) as producer, klamm.Consumer(member) as consumer:
        producer.init_transactions()
        kafka.hold_responses("TxnOffsetCommit")
        with pytest.raises(errors.IllegalStateError, match="cannot commit"), producer.transaction():
            producer.send("t", b"refused")
            with pytest.raises(errors.KafkaTimeoutError):
                producer.send_offsets_to_transaction({("t", 0): 1}, consumer.group_metadata())
        kafka.release("TxnOffsetCommit")
        producer.poll(0.5)  # the library accepts a commit once that response has arrived
        with producer.transaction():
            producer.send("t", b"kept")
    assert kafka.values("t")[10:] == [b"kept"]


def test_closing_frees_descriptors_without_the_garbage_collector(kafka):
    def use():
        with klamm.Producer(kafka.client_config()) as producer, klamm.Consumer(kafka.client_config()) as consumer:
            producer.send_and_wait("t", b"")
            consumer.partitions_for("t")
        return producer, consumer

    before = len(os.listdir("/dev/fd"))
    kept = [use() for _ in range(5)]
    assert len(os.listdir("/dev/fd")) <= before and kept


def test_an_abandoned_producer_delivers(kafka):
    with pytest.warns(ResourceWarning):
        klamm.Producer(kafka.client_config() | {"linger.ms": 60_000}).send("t", b"tea")
    assert kafka.values("t") == [b"tea"]


def make_due(producer, callback):
    """Sends a record, and waits for its report without running the callback."""
    producer.send_and_wait("t", b"")
    producer.send("t", b"", on_delivery=callback)
    assert select.select(producer._backend.driver.pipe.ends[:1], [], [], 60)[0]


@pytest.mark.parametrize("ending", ["commit_transaction", "close", "flush"])
def test_a_call_includes_the_record_of_a_callback_that_was_due(kafka, ending):
    def send_index(*_):
        time.sleep(0.1)  # a flush that has already started ends meanwhile
        producer.send("t", b"index", on_delivery=lambda _, error: results.append(error))

    results, extra = [], {"transactional.id": "x"} if ending == "commit_transaction" else {}
    kafka.create_topic("t")
    with klamm.Producer(kafka.client_config() | {"linger.ms": 300} | extra) as producer:
        if extra:
            producer.init_transactions()
            producer.begin_transaction()
        make_due(producer, send_index)
        getattr(producer, ending)()
        assert results == [None]
    assert kafka.values("t")[-1] == b"index"


@pytest.mark.kafka(config={"auto.create.topics.enable": False})
def test_the_timeout_of_close_ends_the_wait_of_a_callback_that_was_due(kafka):
    kafka.create_topic("t")
    producer = klamm.Producer(kafka.client_config() | {"linger.ms": 300})
    make_due(producer, lambda *_: producer.send("missing", b""))
    with pytest.raises(errors.ClosedError):
        producer.close(0.2)


@pytest.mark.parametrize("call", ["close(0)", "close", "flush", "send_and_wait"])
def test_hundreds_of_callbacks_may_each_close_or_wait(kafka, call):
    def on_delivery(sent, _):
        begun.append(sent.offset)
        if call == "close(0)":
            producer.close(0)
        elif call == "send_and_wait":
            producer.send_and_wait("t", bytes(20_000))  # fills its batch
        else:
            getattr(producer, call)()
        ended.append(sent.offset)

    begun, ended = [], []
    kafka.create_topic("t")
    with klamm.Producer(kafka.client_config() | {"linger.ms": 60_000}) as producer:
        for _ in range(400):
            producer.send("t", b"", on_delivery=on_delivery)
        producer.flush()
        assert begun == list(range(400)) == sorted(ended)


def test_close_ends_although_a_callback_keeps_sending_and_flushing(kafka):
    def again(*_):
        producer.send("t", b"", on_delivery=again)
        producer.flush()

    kafka.create_topic("t")
    producer = klamm.Producer(kafka.client_config() | {"linger.ms": 300})
    make_due(producer, again)
    pytest.raises(errors.ClosedError, producer.close)


def test_no_callback_is_lost_if_one_closes_and_exits(kafka):
    def close_and_exit(*_):
        producer.close(0)
        raise SystemExit

    offsets = []
    with klamm.Producer(kafka.client_config() | {"linger.ms": 60_000}) as producer:
        producer.send("t", b"", on_delivery=close_and_exit)
        producer.send("t", b"", on_delivery=lambda sent, _: offsets.append(sent.offset))
        pytest.raises(SystemExit, producer.flush)
        pytest.raises(errors.ClosedError, producer.send, "t", b"")
        pytest.raises(errors.ClosedError, producer.poll)
    assert offsets == [1]


def test_a_wakeup_ends_each_wait_and_drops_only_the_records_that_were_not_queued(kafka):
    kafka.create_topic("t")
    with klamm.Producer(kafka.client_config() | {"buffer.memory": 100_000}) as producer:
        producer.send_and_wait("t", "first")
        kafka.pause(1)
        for call in (
            lambda: producer.send_and_wait("t", bytes(60_000)),
            lambda: producer.send("t", bytes(60_001)),
            lambda: producer.send("other", "no metadata"),
            lambda: producer.partitions_for("other"),
            producer.flush,
        ):
            threading.Timer(0.02, producer.wakeup).start()
            pytest.raises(errors.WakeupError, call)
        producer.wakeup()  # must not end the close
        threading.Timer(0.1, kafka.resume, [1]).start()
    assert kafka.values("t") == [b"first", bytes(60_000)]


def test_a_wakeup_ends_the_waits_of_all_threads(kafka):
    with klamm.Producer(kafka.client_config()) as producer, concurrent.futures.ThreadPoolExecutor() as pool:
        kafka.pause(1)
        calls = [pool.submit(producer.partitions_for, "t") for _ in range(4)]
        wait_until(lambda: len(producer._backend.driver._blocked) == len(calls), "all threads wait")
        producer.wakeup()
        assert [type(call.exception()) for call in calls] == [errors.WakeupError] * len(calls)
        kafka.resume(1)


def test_a_commit_of_a_transaction_can_be_repeated_after_a_wakeup(kafka):
    with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        producer.init_transactions()
        producer.begin_transaction()
        producer.send_and_wait("t", "tea")
        kafka.pause(1)
        producer.wakeup()
        pytest.raises(errors.WakeupError, producer.commit_transaction)
        kafka.resume(1)
        producer.commit_transaction()
    assert kafka.values("t", at_least=1) == [b"tea"]
