"""The rules for commits and for flush(), in every coding style and on every runtime.

Each test is a coroutine. With a blocking client, it never suspends.
"""

import asyncio
import concurrent.futures
import contextlib
import functools
import gc
import inspect
import itertools
import subprocess
import sys
import threading
import time
import tracemalloc
import weakref

import pytest
import uvloop
from klammtest.run import wait_until

import klamm
from klamm import aio, errors

T0 = klamm.TopicPartition("t", 0)
TOO_LARGE = bytes(2_000_000)
table = pytest.mark.parametrize


async def done(result):
    return await result if inspect.isawaitable(result) else result


# ---- styles. Each passes records to `handle` until that returns true.


def loop(consumer, handle):
    for record in consumer:
        if handle(record):
            break


def generator(consumer, handle):
    loop((record for record in consumer), handle)


def slices(consumer, handle):
    any(map(handle, itertools.chain.from_iterable(itertools.islice(consumer, 2) for _ in itertools.count())))


def lists(consumer, handle):
    loop(itertools.chain.from_iterable(iter(consumer.poll, None)), handle)


async def async_loop(consumer, handle):
    async for record in consumer:
        if handle(record):
            break


async def async_generator(consumer, handle):
    await async_loop((record async for record in consumer), handle)


async def cancelled_tasks(consumer, handle, read=lambda consumer: anext(aiter(consumer))):
    for turns in itertools.cycle(range(4)):
        task = asyncio.create_task(read(consumer))
        for _ in range(turns):
            await asyncio.sleep(0)
        task.cancel()
        await asyncio.wait([task])
        if not task.cancelled() and handle(task.result()):
            break


async def cancelled_lists(consumer, handle):
    await cancelled_tasks(consumer, lambda records: handle(next(iter(records))), aio.Consumer.poll)


# ---- runtimes


def eager(test):
    async def start():
        asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
        await test
        asyncio.get_running_loop().set_task_factory(None)

    asyncio.run(start())


RUNTIMES = {"blocking": klamm._driver.run, "asyncio": asyncio.run, "eager": eager, "uvloop": uvloop.run}
LOOPS = ["asyncio", "eager", "uvloop"]
STYLES = [("blocking", style) for style in (loop, generator, slices, lists)]
STYLES += itertools.product(LOOPS, (async_loop, async_generator, cancelled_tasks, cancelled_lists))


def on_runtime(test):
    @functools.wraps(test)
    def run(**arguments):
        RUNTIMES[arguments["runtime"]](test(**arguments))

    return run


@contextlib.asynccontextmanager
async def block(client):
    async with contextlib.AsyncExitStack() as stack:
        yield stack.enter_context(client) if hasattr(client, "__enter__") else await stack.enter_async_context(client)


def consumer_for(runtime, style, config, **options):
    sizes = {"max.poll.records": 1} if style in (lists, cancelled_lists) else {}
    return (klamm if runtime == "blocking" else aio).Consumer(config | sizes, **options)


def test_the_same_rules_hold_under_gevent(tmp_path):
    pytest_options = ["-q", "-p", "no:cacheprovider", f"--basetemp={tmp_path}", "-k", "blocking and not slow", __file__]
    subprocess.run([sys.executable, "-m", "gevent.monkey", "--module", "pytest", *pytest_options], check=True)


# ---- the consumer


@table("deserializer", [None, int])
@table("runtime, style", STYLES)
@on_runtime
async def test_a_record_comes_again_only_after_a_seek(member, runtime, style, deserializer):
    def handle(record):
        seen.append(int(record.value))
        if record.offset == 4:
            raise KeyError
        return record.offset % 3 == 2

    seen = []
    async with block(consumer_for(runtime, style, member, topics=["t"], value_deserializer=deserializer)) as consumer:
        for turn in range(5):
            with contextlib.suppress(KeyError):
                await done(style(consumer, handle))
            gc.collect(0)
            assert await done(consumer.position(T0)) == seen[-1] + 1
            if turn == 1:
                consumer.seek(T0, 4)
    assert seen == [0, 1, 2, 3, 4, 4, 5, 6, 7, 8]


def interrupt(consumer):
    raise KeyboardInterrupt


ENDINGS = {  # the calls after record 4 was handed out, and the offset that is committed in the end
    "the block ends": ([], 4),
    "an exception": ([interrupt], 4),
    "close": ([lambda c: c.close()], 4),
    "unsubscribe": ([lambda c: c.unsubscribe()], 4),
    "commit": ([lambda c: c.commit(), interrupt], 5),
    "commit_async": ([lambda c: c.commit_async(), interrupt], 5),
    "a commit of its offset": ([lambda c: c.commit({T0: 5}), interrupt], 5),
    "a commit of an earlier offset": ([lambda c: c.commit({T0: 4}), interrupt], 4),
    "an empty poll": ([lambda c: c.pause([T0]), lambda c: c.poll(0), interrupt], 5),
    "a seek back": ([lambda c: c.seek(T0, 2), interrupt], 2),
    "a seek ahead": ([lambda c: c.seek(T0, 8), interrupt], 8),
}


@table("runtime, style", STYLES)
@on_runtime
async def test_commits_cover_only_finished_records(kafka, member, runtime, style):
    for name, (calls, expected) in ENDINGS.items():
        with contextlib.suppress(KeyboardInterrupt):
            async with block(consumer_for(runtime, style, member | {"group.id": name})) as consumer:
                consumer.subscribe(["t"], on_partitions_revoked=lambda _: consumer.commit())
                await done(style(consumer, lambda record: record.offset == 4))
                for call in calls:
                    await done(call(consumer))
        assert kafka.await_committed(name, "t", 0, 0) == expected, name


@table("runtime, style", STYLES)
@on_runtime
async def test_each_step_commits_when_that_is_due(kafka, member, committed, runtime, style):
    def handle(record):
        time.sleep(0.02)  # longer than the interval and a tick of the coarse clock
        assert not record.offset or kafka.await_committed("g", "t", 0, record.offset) == record.offset
        return record.offset == 3

    consumer = consumer_for(runtime, style, member | {"auto.commit.interval.ms": 0})
    consumer.assign([T0])
    await done(style(consumer, handle))
    consumer.assign([("t", 1)])  # Java's would commit the position
    await done(consumer.close())
    assert committed() == 3


@table("runtime, style", STYLES)
@on_runtime
async def test_a_lost_partition_returns_no_more_records(kafka, member, runtime, style):
    lost, seen = [], []
    async with block(consumer_for(runtime, style, member | {"max.poll.interval.ms": 300})) as consumer:
        consumer.subscribe(["t"], on_partitions_lost=lost.extend)
        await done(style(consumer, lambda record: record.offset == 2))
        with klamm.Admin(kafka.client_config()) as admin:
            wait_until(lambda: not admin.describe_consumer_groups(["g"])["g"].members, "the member has left")
            admin.alter_consumer_group_offsets("g", {T0: 7})
        await done(style(consumer, lambda record: not seen.append(record.offset)))
    assert seen == [7] and T0 in lost


def test_a_slow_loop_stays_in_its_group(kafka, member):
    kafka.produce("t", [b""] * 190)
    lost = []
    with klamm.Consumer(member | {"max.poll.interval.ms": 4000}) as consumer:
        consumer.subscribe(["t"], on_partitions_lost=lost.extend)
        loop(consumer, lambda record: time.sleep(0.025) or record.offset == 199)
        consumer.commit()
    assert not lost


# ---- the producer


async def awaited_by_a_cancelled_task(future):
    task = asyncio.current_task()
    future.add_done_callback(lambda _: task.cancel())  # runs before the task wakes
    with pytest.raises(asyncio.CancelledError):
        await future
    task.uncancel()


async def awaited_by_another_task(future):
    async def wait():
        await asyncio.wait([future])
        future.exception()

    asyncio.create_task(wait())


async def read_later(future, read):
    await asyncio.wait([future])
    await done(read(future))


USES = {  # of the future of a failing record, and whether flush() raises its error
    "kept": (lambda future: None, True),
    "cancelled": (lambda future: future.cancel(), True),
    "only waited for": (lambda future: asyncio.wait([future]), True),
    "awaited by a cancelled task": (awaited_by_a_cancelled_task, True),
    "awaited": (done, False),
    "gathered": (asyncio.gather, False),
    "awaited by another task": (awaited_by_another_task, False),
    "awaited later": (lambda future: read_later(future, done), False),
    "result": (lambda future: read_later(future, lambda _: future.result()), False),
    "exception": (lambda future: read_later(future, lambda _: future.exception()), False),
}


@table("runtime", LOOPS)
@on_runtime
async def test_flush_raises_unless_the_future_was_read(kafka, runtime):
    async with aio.Producer(kafka.client_config()) as producer:
        await producer.send_and_wait("t", b"")
        for name, (use, is_raised) in USES.items():
            with contextlib.suppress(errors.RecordTooLargeError):
                await done(use(await producer.send("t", TOO_LARGE)))
            results = [await raised_by(producer.flush), await raised_by(producer.flush)]
            assert list(map(bool, results)) == [is_raised, False], name


@table("call", ["flush", "close"])
@table("runtime", RUNTIMES)
@on_runtime
async def test_a_failure_is_raised_once_after_the_work_is_done(kafka, runtime, call):
    package = klamm if runtime == "blocking" else aio
    async with block(package.Producer(kafka.client_config() | {"linger.ms": 60_000})) as producer:
        for number in range(1, 301):
            await done(producer.send("t", TOO_LARGE if number in (1, 5, 250) else b""))
            if number == 100:
                await done(producer.flush(check=False))
        with pytest.raises(errors.RecordTooLargeError, match="3 records"):
            await done(getattr(producer, call)())
        assert len(kafka.values("t")) == 297


async def raised_by(call):
    try:
        await done(call())
    except Exception as error:
        return type(error)


async def raised_elsewhere(runtime, call):
    """Makes the call in another thread or task, which then ends."""
    if runtime != "blocking":
        return await asyncio.Task(raised_by(call))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return pool.submit(RUNTIMES[runtime], raised_by(call)).result()


shared_producers = table(
    "runtime, package", [("blocking", klamm), ("asyncio", klamm), ("asyncio", aio), ("uvloop", aio)]
)


@shared_producers
@on_runtime
async def test_a_sender_learns_of_its_failure_after_anothers_flush(kafka, runtime, package):
    kafka.create_topic("small", configs={"max.message.bytes": 100})
    kafka.create_topic("keyed", configs={"cleanup.policy": "compact"})
    async with block(package.Producer(kafka.client_config())) as producer:
        for call in (producer.flush, producer.flush, producer.close):  # the first send waits for metadata
            await done(producer.send("small", bytes(1000)))
            assert await raised_elsewhere(runtime, producer.flush) is errors.RecordTooLargeError
            assert await raised_elsewhere(runtime, producer.flush) is None
            await raised_elsewhere(runtime, lambda: producer.send("keyed", b""))
            with pytest.raises(errors.RecordTooLargeError, match="(?s)1 of them: .*1 record of this thread or task"):
                await done(call())
            await done(call())


@shared_producers
@on_runtime
async def test_failures_of_ended_senders_are_raised_and_take_no_memory(kafka, runtime, package):
    async def memory_after(senders):
        for _ in range(senders):
            await raised_elsewhere(runtime, lambda: producer.send("t", TOO_LARGE))
        await done(producer.flush(check=False))
        gc.collect()
        return tracemalloc.get_traced_memory()[0]

    async with block(package.Producer(kafka.client_config())) as producer:
        tracemalloc.start()
        before, after = await memory_after(50), await memory_after(450)
        tracemalloc.stop()
        with pytest.raises(errors.RecordTooLargeError, match="500 records"):
            await done(producer.flush())
        assert after - before < 450 * 200


@shared_producers
@on_runtime
async def test_an_abort_settles_the_failures_of_every_sender(kafka, runtime, package):
    async with block(package.Producer(kafka.client_config() | {"transactional.id": "x"})) as producer:
        await done(producer.init_transactions())
        producer.begin_transaction()
        await done(producer.send("t", TOO_LARGE))
        assert await raised_elsewhere(runtime, producer.flush) is errors.RecordTooLargeError
        assert await raised_elsewhere(runtime, producer.abort_transaction) is None
        await done(producer.flush())


async def test_reading_a_future_after_anothers_flush_settles_its_failure(kafka):
    async with aio.Producer(kafka.client_config()) as producer:
        future = await producer.send("t", TOO_LARGE)
        assert await raised_elsewhere("asyncio", producer.flush) is errors.RecordTooLargeError
        assert future.exception()
        await producer.flush()


@table("value, raised", [(b"", ZeroDivisionError), (TOO_LARGE, errors.RecordTooLargeError)], ids=["stored", "failed"])
async def test_a_sender_learns_that_its_callback_has_raised_on_another_thread(kafka, value, raised):
    with klamm.Producer(kafka.client_config()) as producer:
        producer.send("t", value, on_delivery=lambda *_: 1 / 0)
        assert await raised_elsewhere("blocking", producer.flush) is raised
        assert await raised_by(producer.flush) is raised


def test_blocking_senders_whose_records_fail_together_each_learn_of_theirs(kafka):
    def request(count):
        for _ in range(count):
            producer.send("keyed", b"")
        all_sent.wait()
        with pytest.raises(errors.KafkaError, match=f"{count} records of this thread"):
            producer.flush()

    kafka.create_topic("keyed", configs={"cleanup.policy": "compact"})
    all_sent = threading.Barrier(3, timeout=60)
    with klamm.Producer(kafka.client_config() | {"linger.ms": 60_000}) as producer:
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            list(pool.map(request, [2, 3, 4]))


def run_interrupted(operation, step, interruption):
    """Calls interruption() before that bytecode of operation(). Returns False if there are fewer."""

    def trace(frame, event, _):
        frame.f_trace_opcodes = True
        if event == "opcode" and next(steps) == step:
            interruption()
        return trace

    steps, outer = itertools.count(), sys.gettrace()
    sys.settrace(trace)
    try:
        operation()
    finally:
        sys.settrace(outer)
    return next(steps) > step


@table("first", ["fail", "flush"])
@table("second", ["fail", "flush"])
def test_each_failure_is_counted_once_wherever_python_switches(first, second):
    def fail():
        failures.add_records(None, 1, errors.RecordTooLargeError("too large"))

    def flush():
        try:
            failures.raise_for_caller()
        except errors.RecordTooLargeError as error:
            counts.append(int(error.__notes__[0].split()[0]))

    calls = {"fail": fail, "flush": flush}
    for step in itertools.count():
        failures, counts = klamm._failures.Failures(), []
        fail()
        if not run_interrupted(calls[first], step, calls[second]):
            break
        flush()
        assert sum(counts) == 1 + [first, second].count("fail"), step


async def test_a_queued_record_does_not_keep_its_task(kafka):
    async with aio.Producer(kafka.client_config() | {"linger.ms": 60_000}) as producer:
        await producer.partitions_for("t")
        task = weakref.ref(asyncio.create_task(producer.send("t", b"")))
        await asyncio.sleep(0)
        assert task() is None


def test_a_callbacks_exception_does_not_keep_a_closed_producer(kafka):
    producer = klamm.Producer(kafka.client_config() | {"linger.ms": 60_000})
    producer._backend.reports._quiet_until = float("inf")  # pytest keeps logged tracebacks
    driver = weakref.ref(producer._backend.driver)
    producer.send("t", b"", on_delivery=lambda *_: 1 / 0)
    assert asyncio.run(raised_by(producer.close)) is ZeroDivisionError
    gc.collect()
    assert driver() is None


def test_flush_ends_while_another_thread_keeps_running_callbacks(kafka):
    def send_next(*_):
        started.set()
        if not flushed.is_set():
            producer.send("t", TOO_LARGE, on_delivery=send_next)
            time.sleep(0.05)

    started, flushed = threading.Event(), threading.Event()
    with klamm.Producer(kafka.client_config()) as producer, concurrent.futures.ThreadPoolExecutor() as pool:
        producer.send("t", TOO_LARGE, on_delivery=send_next)
        flush = pool.submit(lambda: started.wait(60) and producer.flush())
        deadline = time.monotonic() + 30
        while not flush.done() and time.monotonic() < deadline:
            producer.send("t", b"")
        flushed.set()
        assert flush.result(0) is None


async def test_flush_times_out_for_a_waiting_send_although_the_loops_timer_is_early(kafka, monkeypatch):
    loop = asyncio.get_running_loop()
    async with aio.Producer(kafka.client_config()) as producer:
        waiting = asyncio.create_task(producer.send("t", b"", partition=7))
        await asyncio.sleep(0)
        monkeypatch.setattr(loop, "call_later", lambda seconds, call: loop.call_at(loop.time() + seconds / 2, call))
        raised = await raised_by(lambda: producer.flush(0.1))
        waiting.cancel()
    assert raised is errors.KafkaTimeoutError


def test_blocking_callbacks_may_yield(kafka):
    def send_and_flush(seconds):
        reports = []
        producer.send("t", b"", on_delivery=lambda *_: reports.append(time.sleep(seconds)))
        producer.flush()
        return len(reports)

    seen = []
    with klamm.Producer(kafka.client_config()) as producer, concurrent.futures.ThreadPoolExecutor() as pool:
        assert list(pool.map(send_and_flush, [0.05, 0.1, 0.15])) == [1, 1, 1]
        producer.send("t", b"", on_delivery=lambda *report: seen.append(report))
        wait_until(lambda: producer.poll() or seen, "poll() has run the callback")


def test_a_generator_that_is_closed_waits_for_its_records(kafka, monkeypatch):
    def send():
        with klamm.Producer(kafka.client_config() | {"linger.ms": 60_000}) as producer:
            yield producer.send("t", "tea")

    monkeypatch.setattr("klamm._client.EXIT_TIMEOUT", 0)
    kafka.create_topic("t")
    kafka.fail_requests("Produce", "NOT_ENOUGH_REPLICAS")
    with contextlib.closing(send()) as sends:
        next(sends)
    assert kafka.values("t") == [b"tea"]


def test_a_generator_that_is_closed_does_not_hide_the_exception_of_its_caller(kafka):
    def send():
        with klamm.Producer(kafka.client_config()) as producer:
            producer.send("t", "tea")
            yield

    kafka.create_topic("t")
    kafka.fail_requests("Produce", "INVALID_RECORD")
    with pytest.raises(KeyboardInterrupt), contextlib.closing(send()) as sends:
        next(sends)
        raise KeyboardInterrupt
