"""The blocking consumer. No commit may cover a record that the application has not finished."""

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
