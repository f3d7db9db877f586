"""klamm.aio: order, cancellation and coroutines as listeners."""

import asyncio
import contextlib
import contextvars
import threading
import time

import pytest

from klamm import aio, errors


async def cancel(task):
    task.cancel()
    await asyncio.wait([task])


@pytest.fixture
def short_grace(monkeypatch):
    """Shortens the time for which a cancelled poll waits for a listener."""
    monkeypatch.setattr("klamm._reader.EXIT_TIMEOUT", 0.1)


@pytest.mark.kafka(config={"auto.create.topics.enable": False})
async def test_waiting_sends_keep_their_order_and_hold_up_no_other_topic(kafka):
    kafka.create_topic("t")
    threads = threading.active_count()
    async with aio.Producer(kafka.client_config() | {"buffer.memory": 40_000}) as producer:
        stuck = asyncio.create_task(producer.send("missing", b""))
        futures = await asyncio.gather(*(producer.send("t", b"x" * 100) for _ in range(3000)))
        assert [(await future).offset for future in futures] == list(range(3000))
        assert not stuck.done() and threading.active_count() == threads
        await cancel(stuck)


async def test_a_failure_that_nobody_reads_is_logged(kafka, caplog):
    async with aio.Producer(kafka.client_config()) as producer:
        future = await producer.send("t", b"x" * 2_000_000)
        while "not delivered" not in caplog.text:
            await asyncio.sleep(0.05)
        assert future.exception()


async def test_a_cancelled_close_still_delivers(kafka):
    producer = aio.Producer(kafka.client_config())
    kafka.hold_requests("Produce")
    future = await producer.send("t", b"tea")
    await producer.send("t", b"x" * 2_000_000)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(producer.close(), 0.1)
    kafka.release("Produce")
    assert (await future).offset == 0
    while producer.metrics():
        await asyncio.sleep(0.01)
    with pytest.raises(errors.RecordTooLargeError):
        await producer.close()


async def test_a_waiting_send_stays_in_its_transaction(kafka):
    async with aio.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        await producer.init_transactions()
        producer.begin_transaction()
        kafka.hold_requests("Metadata")
        late = asyncio.create_task(producer.send("t", b"aborted"))
        await asyncio.sleep(0)
        await producer.abort_transaction()
        kafka.release("Metadata")
        async with producer.transaction():
            kept = asyncio.create_task(producer.send("t", b"kept"))
            await asyncio.sleep(0)
        assert isinstance(late.exception(), errors.TransactionAbortedError) and kept.done()
    assert kafka.values("t") == [b"kept"]


async def test_repeating_a_cancelled_commit_gets_its_result(kafka):
    async with aio.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        await producer.init_transactions()
        producer.begin_transaction()
        await producer.send("t", b"tea")
        kafka.hold_responses("EndTxn")
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(producer.commit_transaction(), 0.1)
        kafka.release("EndTxn")
        await producer.commit_transaction()
    assert kafka.values("t") == [b"tea"]


@pytest.mark.parametrize("size", [10, 1000])
async def test_a_block_ends_the_cancelled_commit_of_the_previous_one(kafka, size):
    async def request(value):
        async with producer.transaction():
            await producer.send("t", value)

    kafka.create_topic("t", configs={"max.message.bytes": 500})
    async with aio.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        await producer.init_transactions()
        await request(b"tea")
        kafka.hold_responses("Produce")
        for _ in range(2):  # the second waits for the first one's commit
            task = asyncio.create_task(request(bytes(size)))
            await asyncio.sleep(0)
            with pytest.raises(errors.IllegalStateError, match="another transaction"):
                await request(b"concurrent")
            await cancel(task)
        kafka.heal()
        await request(b"tea")
    assert kafka.values("t") == ([b"tea", bytes(size), b"tea"] if size < 500 else [b"tea", b"tea"])


async def test_a_block_repeats_a_commit_that_has_timed_out_in_the_background(kafka):
    kafka.create_topic("t")
    async with aio.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        await producer.init_transactions()  # on a busy machine, creating the coordinator's topic takes too long below
    async with aio.Producer(kafka.client_config() | {"transactional.id": "x", "max.block.ms": 3000}) as producer:
        await producer.init_transactions()
        producer.begin_transaction()
        await producer.send_and_wait("t", b"tea")
        kafka.hold_responses("EndTxn")
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(producer.commit_transaction(), 0.05)
        await producer._backend.driver.until(producer._backend._running[1].is_done)
        kafka.heal()
        async with producer.transaction():
            await producer.send("t", b"cake")
    assert kafka.values("t") == [b"tea", b"cake"]


async def test_a_block_commits_all_of_its_records_or_none(kafka, member):
    member |= {"enable.auto.commit": False, "isolation.level": "read_committed"}
    foreign = errors.ProducerFencedError("of another producer")
    foreign.fatal = True
    async with aio.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        await producer.init_transactions()
        with pytest.raises(errors.TransactionAbortableError, match="bad name"):
            async with producer.transaction():
                failing = asyncio.create_task(producer.send("bad name", b"credit"))
                await asyncio.sleep(0)  # starts it inside the block, even if the next send need not wait
                await producer.send("out", b"debit")
        assert failing.exception() or failing.result().exception()  # the future has it if the metadata came first
        with pytest.raises(errors.ProducerFencedError):
            async with producer.transaction():
                raise foreign
        async with producer.transaction(), aio.Consumer(member, ["t"]) as consumer:
            await producer.send("out", b"kept")
            with pytest.raises(errors.IllegalStateError):
                await aio.consume_transform_produce(consumer, producer, print)
    assert kafka.values("out") == [b"kept"]


async def test_waiting_sends_keep_their_context_and_end_when_cancelled(kafka):
    async def send(number):
        tenant.set(number)
        return (await producer.send_and_wait("t", b"")).partition

    kafka.create_topic("t", 3)
    tenant = contextvars.ContextVar("tenant")
    config = kafka.client_config() | {"max.block.ms": 3_600_000}
    async with aio.Producer(config, partitioner=lambda *_: tenant.get()) as producer:
        assert await asyncio.gather(*map(send, range(3))) == [0, 1, 2]
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(producer.send("t", b"", partition=7), 0.05)
        assert await asyncio.wait_for(send(1), 30) == 1


async def test_a_busy_loop_lets_other_tasks_run(member):
    turns = []
    async with aio.Consumer(member, ["t"]) as consumer:
        async for record in consumer:
            assert len(turns) == record.offset
            asyncio.get_running_loop().call_soon(turns.append, time.sleep(0.02))  # a turn and a coarse tick
            if record.offset == 9:
                break


async def test_close_by_another_task_ends_the_loop_and_omits_its_record(member, committed):
    async def read():
        async for record in consumer:
            if record.offset == 4:
                await asyncio.create_task(consumer.close())
        return record.offset

    consumer = aio.Consumer(member, ["t"])
    assert await read() == 4 == committed()


@pytest.mark.parametrize("duration, timeout", [(0.2, None), (600, 1)])
async def test_close_by_another_task_ends_the_loop_only_after_the_listener(member, duration, timeout):
    async def on_partitions_revoked(partitions):
        try:
            await asyncio.sleep(duration)
        finally:
            ended.append(True)

    consumer, ended = aio.Consumer(member), []
    consumer.subscribe(["t"], on_partitions_revoked=on_partitions_revoked)
    async for record in consumer:
        if record.offset == 9:
            closing = asyncio.create_task(consumer.close(timeout))
    assert ended
    await closing


@pytest.mark.parametrize("ending", ["close", "unsubscribe", "rebalance"])
async def test_coroutines_as_listeners(kafka, member, committed, ending, short_grace):
    async def on_partitions_assigned(partitions):
        await may_seek.wait()
        if ("t", 0) in partitions:
            consumer.seek(("t", 0), 3)

    async def on_partitions_revoked(partitions):
        await asyncio.sleep(0.2)
        await consumer.commit()

    may_seek = asyncio.Event()
    async with aio.Consumer(member | {"enable.auto.commit": False}) as consumer:
        consumer.subscribe(
            ["t"], on_partitions_assigned=on_partitions_assigned, on_partitions_revoked=on_partitions_revoked
        )
        while not consumer.assignment():
            with contextlib.suppress(TimeoutError):
                assert not await asyncio.wait_for(consumer.poll(), 0.05)  # must not cancel the listener
        asyncio.get_running_loop().call_later(0.2, may_seek.set)  # the next step must wait for it
        assert (await anext(aiter(consumer))).offset == 3
        if ending == "rebalance":
            kafka.produce("other", [b""])
            consumer.subscribe(["other"], on_partitions_revoked=on_partitions_revoked)
            assert (await consumer.poll())[0].topic == "other"
        else:
            await getattr(consumer, ending)()
    assert committed() == (4 if ending == "rebalance" else 3)


async def test_a_commit_raises_the_listeners_exception_that_a_cancelled_poll_could_not(member):
    async def on_partitions_assigned(partitions):
        poll.cancel()
        await asyncio.sleep(0.05)
        raise OSError("the database is down")

    async with aio.Consumer(member) as consumer:
        consumer.subscribe(["t"], on_partitions_assigned=on_partitions_assigned)
        poll = asyncio.create_task(consumer.poll())
        with pytest.raises(asyncio.CancelledError):
            await poll
        with pytest.raises(OSError, match="the database is down"):
            await consumer.commit({("t", 0): 1})
        assert await consumer.committed([("t", 0)]) == {}


async def test_a_new_poll_may_start_while_a_cancelled_one_waits_for_its_listener(member):
    async def on_partitions_assigned(partitions):
        started.set()
        await asyncio.sleep(0.2)

    started = asyncio.Event()
    async with aio.Consumer(member) as consumer:
        consumer.subscribe(["t"], on_partitions_assigned=on_partitions_assigned)
        first = asyncio.create_task(consumer.poll())
        await started.wait()
        first.cancel()
        assert (await asyncio.create_task(consumer.poll()))[0].offset == 0


@pytest.mark.parametrize("ending", ["timeout", "exception", "cancellation"])
async def test_a_poll_ends_only_after_its_listener(member, ending):
    def on_commit(offsets, error):
        if not ended:
            raise KeyError

    async def on_partitions_revoked(partitions):
        await asyncio.sleep(0.2)
        ended.append(True)
        raise ConnectionError

    def start_listener(partitions):
        started.append(True)
        return on_partitions_revoked(partitions)

    started, ended = [], []
    async with aio.Consumer(member | {"enable.auto.commit": False, "group.protocol": "classic"}) as consumer:
        consumer.subscribe(["t"])
        await consumer.poll()
        consumer.subscribe(["other"], on_partitions_revoked=start_listener)
        with pytest.raises(ConnectionError):
            while True:
                if ending == "exception":  # each poll finds a callback that raises
                    consumer.commit_async(on_commit=on_commit)
                    await consumer.committed([("t", 0)])
                with contextlib.suppress(KeyError, TimeoutError):
                    await (asyncio.wait_for(consumer.poll(), 0.05) if ending == "cancellation" else consumer.poll(0))
                assert started == ended


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
@pytest.mark.parametrize("listener", ["waits", "raises"])
async def test_no_position_is_chosen_before_the_listener_has_succeeded(member, protocol, listener, short_grace):
    def on_partitions_assigned(partitions):
        if partitions and listener == "raises":
            raise ConnectionError
        return may_end.wait() if partitions else None

    may_end = asyncio.Event()
    async with aio.Consumer(member | {"auto.offset.reset": "latest", "group.protocol": protocol}) as consumer:
        consumer.subscribe(["t"], on_partitions_assigned=on_partitions_assigned)
        with contextlib.suppress(ConnectionError):
            while not consumer.assignment():
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(0.05):
                        await consumer.poll()
        for _ in range(3):  # a reset needs these round trips
            await consumer.committed([("t", 0)])
            await consumer.end_offsets([("t", 0)])
        may_end.set()
        assert consumer.positions() == {}
        while not consumer.positions():
            await consumer.poll(0.05)


@pytest.mark.kafka(
    config={"group.consumer.heartbeat.interval.ms": 100, "group.consumer.min.heartbeat.interval.ms": 100}
)
async def test_a_coroutine_cannot_commit_lost_partitions(kafka, member):
    async def on_partitions_lost(partitions):
        async with aio.Consumer(member, ["other"]) as other:  # an empty group accepts any commit
            await other.poll()
            await consumer.commit({partitions[0]: 3})

    kafka.produce("other", [b""])
    member |= {"group.protocol": "consumer", "enable.auto.commit": False}
    async with aio.Consumer(member) as consumer:
        consumer.subscribe(["t"], on_partitions_lost=on_partitions_lost)
        await consumer.poll()
        kafka.expire_members("g")
        with pytest.raises(errors.CommitFailedError):
            await consumer.poll()
        assert (await consumer.poll())[0].offset == 0


async def test_the_exactly_once_loop_survives_cancellation(kafka, member):
    async def transform(record):
        await producer.send("out", record.value)
        if record.offset == 5 and not interrupted:
            interrupted.append(asyncio.current_task().cancel())
            await asyncio.sleep(0)

    interrupted = []
    member |= {"enable.auto.commit": False, "isolation.level": "read_committed", "max.poll.records": 4}
    async with aio.Consumer(member, ["t"]) as consumer:
        async with aio.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
            await producer.init_transactions()
            await asyncio.wait([asyncio.create_task(aio.consume_transform_produce(consumer, producer, transform))])
            again = asyncio.create_task(aio.consume_transform_produce(consumer, producer, transform))
            await asyncio.to_thread(kafka.await_committed, "g", "t", 0, 10)
            await cancel(again)
    assert kafka.values("out") == kafka.values("t")


def test_a_client_moves_to_the_next_loop(kafka):
    producer = aio.Producer(kafka.client_config())
    assert [asyncio.run(producer.send_and_wait("t", b"")).offset for _ in range(2)] == [0, 1]
    asyncio.run(producer.close())


async def test_close_ends_an_unsubscribe_that_waits_for_its_listener(member):
    consumer = aio.Consumer(member)
    consumer.subscribe(["t"], on_partitions_revoked=lambda _: asyncio.sleep(600))
    await consumer.poll()
    leaving = asyncio.create_task(consumer.unsubscribe())
    await asyncio.sleep(0.05)
    await consumer.close(0.1)
    with pytest.raises(errors.ClosedError):
        await asyncio.wait_for(leaving, 10)


async def test_a_send_after_all_tasks_were_cancelled_is_stored(kafka):
    async def work():
        try:
            await producer.send("t", b"first")
        finally:
            await producer.send("t", b"last")

    async with aio.Producer(kafka.client_config()) as producer:
        kafka.hold_requests("Metadata")  # or the first send might not have to wait
        others = asyncio.all_tasks()
        worker = asyncio.create_task(work())
        await asyncio.sleep(0)
        for task in asyncio.all_tasks() - others:
            task.cancel()
        kafka.release("Metadata")
        await asyncio.wait([worker])
    assert kafka.values("t") == [b"last"]


async def test_a_poll_waits_for_its_count_and_a_cancelled_one_takes_nothing(kafka, member, committed):
    async with aio.Consumer(member | {"auto.commit.interval.ms": 10}, ["t"]) as consumer:
        polling = asyncio.create_task(consumer.poll(count=12))
        while not consumer.assignment() or consumer.current_lag(("t", 0)) != 10:
            await asyncio.sleep(0.01)
        await consumer.commit()
        await cancel(polling)
        assert polling.cancelled() and committed() == 0

        polling = asyncio.create_task(consumer.poll(count=12))
        for _ in range(3):
            await asyncio.to_thread(kafka.produce, "t", ["late"])
        assert [record.offset for record in await polling] == list(range(12))


async def test_a_cancelled_commit_is_sent_once(kafka, member):
    async with aio.Consumer(member | {"enable.auto.commit": False}, ["t"]) as consumer:
        await consumer.poll()
        kafka.fail_requests("OffsetCommit", "COORDINATOR_LOAD_IN_PROGRESS")
        kafka.pause(1)
        committing = asyncio.create_task(consumer.commit())
        await asyncio.sleep(0)
        await cancel(committing)
        kafka.resume(1)
    assert len(kafka.requests("OffsetCommit")) == 1
