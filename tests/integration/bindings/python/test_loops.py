"""However a loop ends, automatic commits cover only the records that it has finished."""

import asyncio
import concurrent.futures
import contextlib
import copy
import pickle

import pytest

import klamm
from klamm import aio, errors

T0 = klamm.TopicPartition("t", 0)
with_and_without_deserializer = pytest.mark.parametrize("deserializer", [None, int])


def offsets(records):
    return [record.offset for record in records]


def leave_at(records, offset):
    for record in records:
        if record.offset == offset:
            return record
    pytest.fail("the loop has not reached that record")


def poll_all(consumer):
    """Returns the ten records in one list."""
    consumer.assign([T0])
    records = consumer.poll(30)
    assert isinstance(records, list) and len(records) == 10
    return records


@with_and_without_deserializer
@pytest.mark.parametrize("manager", [lambda consumer: consumer, contextlib.closing])
@pytest.mark.parametrize("source", [poll_all, lambda consumer: consumer.assign([T0]) or consumer])
@pytest.mark.parametrize("ending", ["break", "commit and break", "caught", "raised"])
def test_closing_commits_up_to_the_record_in_hand(member, committed, ending, source, manager, deserializer):
    with contextlib.suppress(KeyError), manager(klamm.Consumer(member, value_deserializer=deserializer)) as consumer:
        with contextlib.suppress(KeyboardInterrupt):
            for record in source(consumer):
                if record.offset < 3:
                    continue
                if ending == "commit and break":
                    consumer.commit(record)
                if ending.endswith("break"):
                    break
                raise KeyError if ending == "raised" else KeyboardInterrupt
    assert committed() == (4 if ending == "commit and break" else 3)


def test_close_commits_a_list_that_the_loop_has_finished(member, committed):
    with contextlib.closing(klamm.Consumer(member)) as consumer:
        offsets(poll_all(consumer))
    assert committed() == 10


@pytest.mark.parametrize("manager", [lambda consumer: consumer, contextlib.closing])
def test_an_exception_after_a_loop_that_has_only_gathered_commits_none_of_it(member, committed, manager):
    with pytest.raises(ConnectionError), manager(klamm.Consumer(member)) as consumer:
        offsets(poll_all(consumer))
        raise ConnectionError("the insert has failed")
    assert committed() == 0


@with_and_without_deserializer
@pytest.mark.parametrize("step", [lambda consumer: consumer.poll(30), lambda consumer: consumer.records(0.2)])
def test_the_next_poll_returns_the_records_that_the_loop_never_reached(kafka, member, step, deserializer):
    with klamm.Consumer(member, value_deserializer=deserializer) as consumer:
        records = poll_all(consumer)
        leave_at(records, 3)
        assert (consumer.position(T0), consumer.current_lag(T0)) == (4, 6)
        kafka.pause(1)  # they need no new fetch
        assert offsets(step(consumer)) == [4, 5, 6, 7, 8, 9]
        kafka.resume(1)


def test_a_consumer_without_a_group_follows_its_loop_too(kafka, member):
    with klamm.Consumer(kafka.client_config() | {"auto.offset.reset": "earliest"}) as consumer:
        leave_at(poll_all(consumer), 7)
        assert offsets(consumer.poll(30)) == [8, 9]


def test_a_sorted_list_loses_no_record(member):
    with klamm.Consumer(member) as consumer:
        records = poll_all(consumer)
        records.sort(key=lambda record: record.offset % 5)  # 0 5 1 6 2 7 ...
        leave_at(records, 1)
        assert offsets(consumer.poll(30)) == list(range(2, 10))


@pytest.mark.parametrize(
    "use, at_close",
    [
        (len, 0),
        (lambda records: records[0], 10),
        (lambda records: records[2:], 10),
        (lambda records: (records[-1], leave_at(records, 2)), 2),
        (lambda records: (leave_at(records, 2), records[0]), 2),
        (lambda records: pickle.loads(pickle.dumps(records)), 10),
        (copy.copy, 10),
        (lambda records: records.copy(), 10),
        (lambda records: [] + records + records, 10),
        (lambda records: list(reversed(records)), 10),
        (lambda records: [records.pop(0) for _ in range(10)], 10),
        (lambda records: (leave_at(records, 8), records[-1], records[8:]), 8),
    ],
)
def test_a_list_that_is_used_without_a_loop(member, committed, use, at_close):
    with klamm.Consumer(member) as consumer:
        use(poll_all(consumer))
    assert committed() == at_close


@pytest.mark.parametrize(
    "use, left", [(lambda records: records[-1], [9]), (lambda records: (records[:5], records[5:]), [])]
)
def test_indexing_after_a_loop_finishes_the_list_only_if_it_covers_it(member, use, left):
    with klamm.Consumer(member) as consumer:
        records = poll_all(consumer)
        leave_at(records, 8)
        use(records)
        assert offsets(consumer.poll(0.1)) == left


def test_adding_a_list_to_a_batch_changes_that_batch(member):
    batch = alias = []
    with klamm.Consumer(member) as consumer:
        batch += poll_all(consumer)
    assert offsets(alias) == list(range(10))


def test_records_that_are_only_counted_do_not_come_again(member):
    with klamm.Consumer(member) as consumer:
        poll_all(consumer)
        assert consumer.poll(0.1) == []


def test_a_loop_on_another_thread_keeps_its_records(member):
    with klamm.Consumer(member) as consumer, concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(iter, poll_all(consumer)).result()
        assert pool.submit(next, running).result().offset == 0
        assert consumer.poll(0.1) == []
        assert pool.submit(offsets, running).result() == list(range(1, 10))


async def test_a_loop_in_another_task_keeps_its_records(member):
    async def handle(records):
        return [await asyncio.sleep(0.01, record.offset) for record in records]

    async with aio.Consumer(member, ["t"]) as consumer:
        running = asyncio.create_task(handle(await consumer.poll(30)))
        await asyncio.sleep(0)
        assert await consumer.poll(0.05) == []
        assert await running == list(range(10))


def test_a_generator_that_outlives_its_loop_does_not_keep_the_records(member):
    with klamm.Consumer(member) as consumer:
        generator = (record for record in poll_all(consumer))
        leave_at(generator, 3)
        assert offsets(consumer.poll(30)) == [4, 5, 6, 7, 8, 9]
        assert list(generator) == []


def test_a_seek_or_a_commit_wins_over_the_loop(member, committed):
    with klamm.Consumer(member) as consumer:
        leave_at(poll_all(consumer), 1)
        consumer.seek(T0, 5)
        leave_at(consumer.poll(30), 5)
        consumer.commit({T0: 8})
        assert leave_at(consumer.poll(30), 8) and consumer.position(T0) == 9
        consumer.commit()
    assert committed() == 10


def test_with_manual_commits_the_loop_changes_nothing(member):
    with klamm.Consumer(member | {"enable.auto.commit": False}) as consumer:
        leave_at(poll_all(consumer), 1)
        assert (consumer.position(T0), consumer.poll(0.1)) == (10, [])


@pytest.mark.parametrize("polls", [False, True])
async def test_a_task_that_is_cancelled_inside_the_block_keeps_its_record(member, committed, polls):
    async def read():
        async for record in as_stream() if polls else consumer:
            if record.offset == 3:
                is_busy.set()
                await asyncio.sleep(60)

    async def as_stream():
        for record in await consumer.poll():
            yield record

    is_busy = asyncio.Event()
    async with aio.Consumer(member, ["t"]) as consumer:
        task = asyncio.create_task(read())
        await is_busy.wait()
        task.cancel()
        await asyncio.wait([task])
    assert committed() == 3


# ---- a listener that outlives its cancelled poll


@contextlib.asynccontextmanager
async def orphaned(member, work):
    """Yields a consumer whose on_partitions_assigned has begun `work`, and whose poll was then cancelled."""

    async def on_partitions_assigned(partitions):
        poll.cancel()
        has_begun.set()
        await work(consumer)

    has_begun = asyncio.Event()
    async with aio.Consumer(member | {"enable.auto.commit": False}) as consumer:
        consumer.subscribe(["t"], on_partitions_assigned=on_partitions_assigned)
        poll = asyncio.create_task(consumer.poll())
        await has_begun.wait()
        await asyncio.sleep(0.01)
        yield consumer


async def test_a_commit_waits_for_the_listener_of_a_cancelled_poll(member):
    async def write(consumer):
        await may_fail.wait()
        raise ConnectionError

    may_fail, results = asyncio.Event(), []
    async with orphaned(member, write) as consumer:
        with pytest.raises(errors.KafkaTimeoutError, match="listener"):
            await consumer.commit({T0: 5}, timeout=0.05)
        consumer.commit_async({T0: 5}, lambda offsets, error: results.append(type(error)))
        asyncio.get_running_loop().call_later(0.05, may_fail.set)
        with pytest.raises(ConnectionError):
            await consumer.commit({T0: 5})
        assert await consumer.committed([T0]) == {}
    assert results == [errors.RebalanceInProgressError]


async def test_such_a_listener_may_commit_in_a_task_of_its_own(member, committed):
    async def commit(consumer):
        await asyncio.sleep(0.05)
        await asyncio.gather(consumer.commit({T0: 5}, timeout=10))

    async with orphaned(member, commit) as consumer:
        await consumer.commit({})
    assert committed() == 5


async def test_the_listener_of_unsubscribe_may_await_another_tasks_commit(member, committed):
    async def work():
        await is_revoked.wait()
        await consumer.commit({T0: 5}, timeout=10)

    async def on_partitions_revoked(partitions):
        is_revoked.set()
        await worker

    is_revoked, worker = asyncio.Event(), asyncio.create_task(work())
    async with aio.Consumer(member | {"enable.auto.commit": False}) as consumer:
        consumer.subscribe(["t"], on_partitions_revoked=lambda lost: lost and on_partitions_revoked(lost))
        await consumer.poll(30)
        await consumer.unsubscribe()
    assert committed() == 5
