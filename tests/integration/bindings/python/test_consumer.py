"""The blocking consumer. No commit may cover a record that the application has not finished."""

import _thread
import contextlib
import itertools
import threading

import pytest

import klamm
from klamm import errors

T0 = klamm.TopicPartition("t", 0)


def take(consumer, count):
    return [record.offset for record in itertools.islice(consumer.records(30), count)]


def test_break_commits_only_what_the_loop_has_finished(member, committed):
    with klamm.Consumer(member, ["t"]) as consumer:
        for record in consumer:
            if record.offset == 1:
                consumer.commit()
                assert (committed(), consumer.position(T0), consumer.current_lag(T0)) == (2, 2, 8)
            if record.offset == 2:
                break
    assert committed() == 2


@pytest.mark.parametrize("manager", [lambda consumer: consumer, contextlib.closing])
def test_an_exception_leaves_its_batch_unfinished(member, committed, manager):
    with pytest.raises(KeyError), manager(klamm.Consumer(member | {"max.poll.records": 4})) as consumer:
        consumer.subscribe(["t"], on_partitions_revoked=lambda _: consumer.commit())
        finished = consumer.poll()
        consumer.poll()
        raise KeyError
    assert committed() == len(finished)


def test_an_exception_does_not_undo_an_explicit_commit(member, committed):
    with pytest.raises(KeyError), klamm.Consumer(member, ["t"]) as consumer:
        consumer.commit({T0: consumer.poll()[0].offset + 1})
        raise KeyError
    assert committed() == 1


def test_the_timeout_of_close_bounds_a_listeners_commit(kafka, member):
    consumer = klamm.Consumer(member | {"enable.auto.commit": False})
    consumer.subscribe(["t"], on_partitions_revoked=lambda _: consumer.commit(timeout=3600))
    consumer.poll()
    kafka.pause(1)
    with pytest.raises(TimeoutError):
        consumer.close(0.1)


def test_calls_inside_a_loop_apply_to_the_next_record(member):
    with klamm.Consumer(member) as consumer:
        consumer.assign(consumer.partitions_for("t"))
        assert take(consumer, 2) == [0, 1]
        consumer.seek(T0, 5)
        assert take(consumer, 1) == [5]
        consumer.pause([T0])
        assert (consumer.poll(0.1), consumer.paused()) == ([], [T0])
        consumer.resume([T0])
        assert take(consumer, 1) == [6]
        consumer.assign([T0])
        assert take(consumer, 1) == [7]
        assert consumer.poll()[0].offset == 8
        consumer.seek_to_beginning()
        assert take(consumer, 1) == [0]
        consumer.seek_to_end()
        assert (consumer.position(T0), list(consumer.records(0.1))) == (10, [])


def test_lookups_and_explicit_commits(member):
    seen, offset = [], klamm.OffsetAndMetadata(7, "note", 0)
    with klamm.Consumer(member) as consumer:
        assert (consumer.beginning_offsets([T0]), consumer.end_offsets([T0])) == ({T0: 0}, {T0: 10})
        assert consumer.offsets_for_times({T0: 0})[T0].offset == 0
        assert consumer.offsets_for_times({T0: 2**60}) == {T0: None}
        assert consumer.committed([T0]) == {}
        consumer.commit({("t", 0): offset})
        assert consumer.committed([T0]) == {T0: offset}
        assert "records-consumed-total" in [metric.name for metric in consumer.metrics()]
        consumer.commit_async({T0: 8}, lambda offsets, error: seen.append((offsets[T0].offset, error)))
    assert seen == [(8, None)]


@pytest.mark.parametrize("metadata", ["thé\0file-7", "\0"])
def test_commit_metadata_may_contain_nul(kafka, member, metadata):
    def commit_in_transaction(offsets):
        with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
            producer.init_transactions()
            with producer.transaction():
                producer.send_offsets_to_transaction(offsets, consumer.group_metadata())

    def alter(offsets):
        admin.alter_consumer_group_offsets("g", offsets)

    with klamm.Consumer(member) as consumer, klamm.Admin(kafka.client_config()) as admin:
        for offset, commit in enumerate([consumer.commit, commit_in_transaction, alter]):
            offsets = {T0: klamm.OffsetAndMetadata(offset, metadata)}
            commit(offsets)
            assert consumer.committed([T0]) == offsets
            assert admin.list_consumer_group_offsets("g") == offsets


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_listeners_seek_commit_and_raise(member, committed, protocol):
    def on_partitions_assigned(partitions):
        for partition in partitions:
            consumer.seek(partition, 3)
            raise KeyError

    with klamm.Consumer(member | {"group.protocol": protocol, "enable.auto.commit": False}) as consumer:
        consumer.subscribe(
            pattern="t+",
            on_partitions_assigned=on_partitions_assigned,
            on_partitions_revoked=lambda _: consumer.commit(),
        )
        with pytest.raises(KeyError):
            consumer.poll(30)
        assert take(consumer, 2) == [3, 4] and consumer.subscription() == ["t"]
        consumer.unsubscribe()
        assert (committed(), consumer.assignment()) == (4, [])


def test_another_thread_may_only_wake_it(member):
    def intrude():
        with contextlib.suppress(errors.ConcurrentModificationError):
            consumer.close()
        consumer.wakeup()

    with klamm.Consumer(member) as consumer:
        consumer.subscribe(
            ["empty"], on_partitions_assigned=lambda partitions: partitions and threading.Thread(target=intrude).start()
        )
        with pytest.raises(errors.WakeupError):
            consumer.poll(30)
        consumer.subscribe(["t"])
        assert take(consumer, 1) == [0]
        consumer.wakeup()
        with pytest.raises(errors.WakeupError):
            take(consumer, 1)
        assert take(consumer, 1) == [1]


@pytest.mark.parametrize("polls_again", [True, False])
def test_a_wakeup_before_the_listeners_seek_skips_no_record(member, committed, polls_again):
    calls = []

    def go_back(partitions):
        calls.append(partitions)
        end = consumer.position(T0)
        if len(calls) == 1:
            consumer.wakeup()
        consumer.committed(partitions)
        consumer.seek(T0, end - 3)

    with klamm.Consumer(member | {"auto.offset.reset": "latest"}) as consumer:
        consumer.subscribe(["t"], on_partitions_assigned=go_back, on_partitions_revoked=lambda _: consumer.commit())
        pytest.raises(errors.WakeupError, consumer.poll, 30)
        assert not consumer.positions()
        consumer.commit()
        if polls_again:
            assert take(consumer, 3) == [7, 8, 9] and calls == [[T0], [T0]]
    with contextlib.nullcontext() if polls_again else pytest.raises(KeyError):
        assert committed() == 9  # the loop has left the last record in hand


def test_ctrl_c_before_the_listeners_seek_commits_nothing(member, committed):
    def interrupted(partitions):
        consumer.position(T0)
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt), klamm.Consumer(member | {"auto.offset.reset": "latest"}) as consumer:
        consumer.subscribe(["t"], on_partitions_assigned=interrupted, on_partitions_revoked=lambda _: consumer.commit())
        consumer.poll(30)
    pytest.raises(KeyError, committed)


def test_errors_name_the_partitions_and_topics_to_recover(member):
    with klamm.Consumer(member | {"auto.offset.reset": "none", "enable.auto.commit": False}) as consumer:
        consumer.assign([T0])
        with_epoch = klamm.OffsetAndMetadata(98, "", 0)
        for offset, position, divergent in (None, None, []), (99, 99, []), (with_epoch, 98, [10]):
            if offset:
                consumer.seek(T0, offset)
            with pytest.raises(errors.InvalidOffsetError) as raised:
                consumer.poll()
            assert raised.value.partitions == {T0: position}
            assert [position.offset for position in raised.value.divergent_offsets.values()] == divergent
        with pytest.raises(errors.InvalidTopicError) as raised:
            consumer.end_offsets([("a b", 0)])
        assert raised.value.invalid_topics == {"a b"}


def test_a_loop_that_commits_each_record_runs_the_callbacks(member):
    results = []
    with klamm.Consumer(member | {"enable.auto.commit": False}, ["t"]) as consumer:
        for record in itertools.islice(consumer, 6):
            consumer.committed([T0])  # waits for the last commit
            consumer.commit_async(on_commit=lambda _, error: results.append(error))
            assert len(results) >= record.offset - 1


# ---- an interrupted commit


def test_a_wakeup_ends_a_commit_that_a_frozen_broker_holds_up_and_close_waits_for_it(kafka, member, committed):
    with klamm.Consumer(member | {"enable.auto.commit": False}, ["t"]) as consumer:
        take(consumer, 3)
        kafka.pause(1)
        threading.Timer(0.05, consumer.wakeup).start()
        pytest.raises(errors.WakeupError, consumer.commit, timeout=3600)
        consumer.wakeup()  # must not end the close
        kafka.resume(1)
    assert committed() == 3


def test_an_interrupted_commit_is_not_retried(kafka, member):
    with klamm.Consumer(member | {"enable.auto.commit": False}, ["t"]) as consumer:
        take(consumer, 3)
        kafka.fail_requests("OffsetCommit", "COORDINATOR_LOAD_IN_PROGRESS")
        kafka.pause(1)
        consumer.wakeup()
        pytest.raises(errors.WakeupError, consumer.commit)
        kafka.resume(1)
    assert len(kafka.requests("OffsetCommit")) == 1


# ---- a poll that waits for a number of records


def offsets(records):
    return [record.offset for record in records]


@contextlib.contextmanager
def meanwhile(function):
    """Calls the function on another thread, when the block has probably begun to wait."""
    timer = threading.Timer(0.2, function)
    timer.start()
    try:
        yield
    finally:
        timer.join()


def await_buffered(consumer):
    """Polls until the ten records have been fetched, without taking any."""
    while not consumer.assignment() or consumer.current_lag(T0) != 10:
        with meanwhile(consumer.wakeup):
            pytest.raises(errors.WakeupError, consumer.poll, count=11)


def test_a_poll_waits_for_its_count_and_returns_no_more(kafka, member):
    with klamm.Consumer(member, ["t"]) as consumer:
        assert offsets(consumer.poll(30, count=4)) == [0, 1, 2, 3]
        with meanwhile(lambda: [kafka.produce("t", ["late"]) for _ in range(5)]):
            assert offsets(consumer.poll(count=9)) == list(range(4, 13))


def test_a_poll_returns_fewer_records_at_its_timeout_and_does_not_spin(member):
    with klamm.Consumer(member, ["t"]) as consumer:
        await_buffered(consumer)
        passes, run_events = [], consumer._backend.reader.run_events
        consumer._backend.reader.run_events = lambda handle: passes.append(run_events(handle))
        assert offsets(consumer.poll(0.3, count=11)) == list(range(10))
        assert len(passes) < 20


def test_transaction_markers_do_not_count(kafka, member):
    def transact(count):
        for _ in range(count):
            with producer.transaction():
                producer.send("t", "late")

    with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        producer.init_transactions()
        transact(3)
        with klamm.Consumer(member, ["t"]) as consumer, meanwhile(lambda: transact(3)):
            assert len(consumer.poll(count=16)) == 16


def test_a_poll_does_not_wait_for_more_than_its_buffer_holds(kafka, member):
    for _ in range(5):
        kafka.produce("t", [bytes(1000)])
    with klamm.Consumer(member | {"max.partition.fetch.bytes": 1500}, ["t"]) as consumer:
        assert 0 < len(consumer.poll(count=100)) < 15


def test_the_records_that_a_poll_waits_with_are_not_committed_and_go_to_the_next_owner(kafka, member, committed):
    config = member | {"auto.commit.interval.ms": 10, "heartbeat.interval.ms": 50}
    with klamm.Consumer(config, ["t"]) as consumer:
        await_buffered(consumer)
        consumer.subscribe(["t"], on_partitions_lost=lambda _: consumer.wakeup())
        kafka.expire_members("g")
        pytest.raises(errors.WakeupError, consumer.poll, count=11)
        await_buffered(consumer)
    assert committed() == 0
    with klamm.Consumer(config, ["t"]) as consumer:
        assert offsets(consumer.poll(count=10)) == list(range(10))


def test_ctrl_c_ends_the_wait_for_a_count_and_loses_no_record(member):
    with klamm.Consumer(member, ["t"]) as consumer:
        await_buffered(consumer)
        with meanwhile(_thread.interrupt_main):
            pytest.raises(KeyboardInterrupt, consumer.poll, count=11)
        assert offsets(consumer.poll(count=10)) == list(range(10))


def test_a_bad_record_or_a_break_ends_the_wait_for_a_count(member):
    with klamm.Consumer(member, ["t"], value_deserializer=lambda value: 1 / (int(value) - 2)) as consumer:
        assert offsets(consumer.poll(count=10)) == [0, 1]
        pytest.raises(errors.RecordDeserializationError, consumer.poll, count=10)
        consumer.seek(T0, 3)
        for record in consumer.poll(count=7):
            if record.offset == 7:
                break
        assert offsets(consumer.poll(count=7)) == [8, 9]


def test_paused_partitions_do_not_count(kafka, member):
    kafka.create_topic("u")
    with klamm.Consumer(member) as consumer:
        consumer.assign([T0, ("u", 0)])
        await_buffered(consumer)
        consumer.pause([T0])
        with meanwhile(lambda: [kafka.produce("u", ["late"]) for _ in range(3)]):
            assert [record.topic for record in consumer.poll(count=3)] == ["u"] * 3


def test_a_count_must_not_exceed_max_poll_records(member):
    with klamm.Consumer(member | {"max.poll.records": 5}, ["t"]) as consumer:
        with pytest.raises(errors.IllegalArgumentError, match="max.poll.records is 5"):
            consumer.poll(0, count=6)
        pytest.raises(ValueError, consumer.poll, 0, count=0)


def test_the_markers_in_the_rest_of_a_response_do_not_count(kafka, member):
    kafka.create_topic("u")
    with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        producer.init_transactions()
        for _ in range(6):
            with producer.transaction():
                producer.send("u", "early")
    with klamm.Consumer(member, ["u"]) as consumer:
        assert len(consumer.poll(count=3)) == 3
        with meanwhile(lambda: kafka.produce("u", ["late"])):
            assert len(consumer.poll(count=4)) == 4
