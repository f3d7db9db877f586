"""ParallelConsumer, on threads and in tasks. The scheduler has its own tests in C++."""

import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
import inspect
import threading
import time
from typing import Any

import pytest
from test_process import script

import klamm
from klamm import errors
from klamm.testing import Cluster

DAY_MS = 86_400_000
NOWHERE = {"bootstrap.servers": "127.0.0.1:1", "group.id": "g"}
STRICT = {"ordering": "partition", "attempts": 1, "dead_letter_topic": "dead"}  # any failure makes a dead letter
both = pytest.mark.parametrize("kind", [klamm.ParallelConsumer, klamm.aio.ParallelConsumer], ids=["threads", "tasks"])


def run(consumer, handler, **limits):
    """Runs either kind of consumer on topic t, with a plain function. With limits, that gets batches."""
    start = consumer.run_batches if limits else consumer.run

    async def as_coroutine(record):
        await asyncio.sleep(0)
        return handler(record)

    if isinstance(consumer, klamm.ParallelConsumer):
        return start(["t"], handler, **limits)
    asyncio.run(start(["t"], as_coroutine, **limits))


def metric(consumer, name):
    return next(metric.value for metric in consumer.metrics() if metric.name == name)


@both
def test_a_handler_gets_no_context_variable_of_its_caller_or_of_another_handler(kind, member):
    consumer, inherited, session = kind(member, concurrency=1), [], contextvars.ContextVar("session")
    session.set("the caller's")

    def handle(record):
        inherited.append(session.get(None))
        session.set("a handler's")
        if record.offset == 9:
            consumer.stop()

    run(consumer, handle)
    assert inherited == [None] * 10


@both
def test_retries_rejections_and_bad_records(kind, kafka, member, committed, caplog):
    kafka.produce("t", [b"\xff", None], key="k", headers={"shop": "north"})
    options = STRICT | {"attempts": 2, "backoff": 0, "spring_headers": True}
    consumer = kind(member, **options, key_deserializer=bytes.decode, value_deserializer=int)
    seen = []

    def handle(record):
        seen.append((record.value, klamm.current_attempt().number))
        if seen[-1] == (0, 1) or record.value == 1:
            raise OSError("busy \0\ud800")
        if record.value == 2:
            raise klamm.Reject("too small")
        if (record.key, record.value, record.headers) == ("k", None, [("shop", b"north")]):
            consumer.stop()

    run(consumer, handle)
    assert seen == [(0, 1), (0, 2), (1, 1), (1, 2), *((value, 1) for value in [*range(2, 10), None])]
    letters = {letter.value: dict(letter.headers) for letter in kafka.records("dead")}
    assert list(letters) == [b"1", b"2", b"\xff"] and letters[b"1"]["kafka_dlt-exception-fqcn"] == b"OSError"
    failed, rejected, bad = (headers["__dlq.errors.message"] for headers in letters.values())
    assert (failed, rejected) == (b"OSError: busy \\0?", b"too small")
    assert bad.startswith(b"cannot deserialize the value at offset 10 of t-0: ValueError")
    assert committed() == 12 and metric(consumer, "dead-letters-total") == 3
    assert "t-0 at offset 2 was rejected: too small; moved it to dead" in caplog.text
    with pytest.raises(errors.IllegalStateError, match="already called"):
        run(consumer, handle)


@both
def test_only_the_bad_records_of_a_batch_become_dead_letters(kind, kafka, member, committed):
    kafka.produce("t", [b"\xff", "11", "12"])
    consumer, stored = kind(member, **STRICT, value_deserializer=int), []

    def insert(records):
        rows = [record.value for record in records]
        if 3 in rows:
            raise OSError("a constraint is violated")
        if 8 in rows:
            raise klamm.Reject("too large")
        stored.append(rows)
        if 12 in rows:
            consumer.stop()

    run(consumer, insert, max_records=5, max_wait=0.05)
    assert sum(stored, []) == [0, 1, 2, 4, 5, 6, 7, 9, 11, 12] and stored[0] == [0, 1, 2]
    assert kafka.values("dead") == [b"3", b"8", b"\xff"] and committed() == 13


@both
@pytest.mark.parametrize("limits", [{}, {"max_records": 7}], ids=["records", "batches"])
def test_an_outage_makes_no_dead_letters(kind, kafka, member, caplog, limits):
    kafka.produce("t", map(str, range(10, 40)))
    consumer, handled, probes = kind(member, backoff=0.01, max_backoff=0.01, dead_letter_topic="dead"), [], []

    def handle(given):
        if "no record has succeeded" in caplog.text:
            probes.append(consumer.health())
        if len(probes) < 20:
            raise OSError("the database is down")
        handled.extend(given if limits else [given])
        if len(handled) == 40:
            consumer.stop()

    run(consumer, handle, **limits)
    assert sorted(record.offset for record in handled) == list(range(40)) and kafka.values("dead") == []
    assert "the database is down" in probes[10].problem and probes[-1] and not consumer.health()


def test_without_an_outage_pause_every_failure_counts(kafka, member):
    consumer = klamm.ParallelConsumer(member, **STRICT, outage_pause=0)

    def handle(record):
        if record.offset < 9:
            raise OSError("the database is down")
        consumer.stop()

    run(consumer, handle)
    assert len(kafka.values("dead")) == 9 and metric(consumer, "retries-total") == 0


@both
def test_a_handler_can_postpone_its_record_and_pause_the_consumer(kind, member, committed, caplog):
    consumer, calls, resumed = kind(member, **STRICT), [], threading.Event()

    def handle(record):
        calls.append((record.offset, klamm.current_attempt().number, time.monotonic(), resumed.is_set()))
        if len(calls) == 1:
            raise klamm.Postpone(0.1)
        if record.offset == 0:
            consumer.pause()
            threading.Timer(0.1, lambda: (resumed.set(), consumer.resume())).start()
        else:
            consumer.stop()

    run(consumer, handle)
    assert [(offset, number, late) for offset, number, _, late in calls] == [(0, 1, False), (0, 1, False), (1, 1, True)]
    assert calls[1][2] - calls[0][2] >= 0.1 and committed() == 2 and "failed" not in caplog.text
    consumer.pause()  # like stop(), it has no effect after the run


KEYS_IN_PARALLEL = """
consumer = klamm.{module}ParallelConsumer({member}, concurrency=3)
barrier, events = {barrier}.Barrier(3), []
{define} handle(record):
    events.append((record.key, record.value))
    {wait} barrier.wait()
    events.append((record.key, record.value))
    if len(events) == 120:
        consumer.stop()
{start}(consumer.run(["keyed"], handle))
for key in b"a", b"b", b"c":
    assert [int(value) for of, value in events if of == key] == sorted([*range(20)] * 2), events
"""
ON_THREADS = {"module": "", "barrier": "threading", "define": "def", "wait": "_ =", "start": ""}
IN_TASKS = {"module": "aio.", "barrier": "asyncio", "define": "async def", "wait": "await"}
EAGER = "runner = asyncio.Runner(); runner.get_loop().set_task_factory(asyncio.eager_task_factory)"


@pytest.mark.parametrize(
    "setup, words",
    [
        ("import threading", ON_THREADS),
        ("import gevent.monkey, threading; gevent.monkey.patch_all(ssl=False)", ON_THREADS),
        ("import uvloop", IN_TASKS | {"start": "uvloop.run"}),
        (EAGER, IN_TASKS | {"start": "runner.run"}),
    ],
    ids=["threads", "gevent", "uvloop", "eager"],
)
def test_keys_run_in_parallel_and_each_in_order(kafka, member, setup, words):
    for key in "abc":
        kafka.produce("keyed", map(str, range(20)), key=key)
    assert "Traceback" not in script(kafka, setup + KEYS_IN_PARALLEL.format(member=member, **words))


@pytest.mark.parametrize("delay", [{"delay": 0.5}, {"delay": 3600, "topic_delays": {"t": 0.5}}])
def test_delays_and_retry_topics(kafka, member, delay):
    consumer, seen = klamm.ParallelConsumer(member, ordering="none", attempts=1, retry_topics=[0.05], **delay), []

    def handle(record):
        if record.offset == 7:
            seen.append((record.topic, klamm.current_attempt().number, time.time() > record.timestamp / 1000 + 0.49))
            assert len(seen) == 2
            consumer.stop()

    run(consumer, handle)
    assert seen == [("t", 1, True), ("t", 2, True)] and kafka.values("t.g.retry-50") == [b"7"]


def reject_all(kafka: Cluster, member: dict[str, Any], **options: Any) -> None:
    """Moves the records of topic t to the topic "dead"."""
    consumer = klamm.ParallelConsumer(member, dead_letter_topic="dead", **options)

    def reject(record: klamm.ConsumerRecord) -> None:
        if record.offset == 9:
            consumer.stop()
        raise klamm.Reject("refused")

    run(consumer, reject)


def retention_of(kafka: Cluster, topic: str) -> int:
    resource = klamm.ConfigResource(klamm.ConfigResourceType.TOPIC, topic)
    with klamm.Admin(kafka.client_config()) as admin:
        return int(admin.describe_configs([resource])[resource]["retention.ms"].value)


def test_dead_letters_do_not_expire(kafka: Cluster, member: dict[str, Any]) -> None:
    reject_all(kafka, member, ordering="partition")
    kafka.advance(8 * DAY_MS / 1000)
    assert not kafka.values("t") and len(kafka.values("dead")) == 10


@pytest.mark.parametrize("source, retry", [(-1, -1), (30 * DAY_MS, 30 * DAY_MS + 50), (DAY_MS, 7 * DAY_MS + 50)])
def test_a_retry_topic_keeps_records_as_long_as_its_source(kafka: Cluster, source: int, retry: int) -> None:
    kafka.create_topic("t", configs={"retention.ms": str(source)})
    kafka.produce("t", map(str, range(10)))
    member = kafka.client_config() | {"group.id": "g", "auto.offset.reset": "earliest"}
    reject_all(kafka, member, ordering="none", retry_topics=[0.05])
    assert retention_of(kafka, "t.g.retry-50") == retry


@pytest.mark.parametrize("refusals, retention", [(1, -1), (2, 7 * DAY_MS), (3, 7 * DAY_MS)])
def test_a_policy_may_refuse_the_size_or_the_retention_of_dead_letters(
    kafka: Cluster, member: dict[str, Any], caplog: pytest.LogCaptureFixture, refusals: int, retention: int
) -> None:
    kafka.fail_requests("CreateTopics", "POLICY_VIOLATION", count=refusals)
    reject_all(kafka, member, ordering="partition")
    assert retention_of(kafka, "dead") == retention
    assert ("failed records may expire" in caplog.text) == (retention != -1)


@both
def test_a_failure_without_a_dead_letter_topic_ends_the_run(kind, member, committed):
    with pytest.raises(errors.RecordProcessingError, match="set a dead-letter topic") as raised:
        run(kind(member, ordering="partition", attempts=1), lambda record: 1 / (record.offset - 3))
    assert (raised.value.topic_partition, raised.value.offset, committed()) == (("t", 0), 3, 3)
    assert isinstance(raised.value.__cause__, ZeroDivisionError)


def throw(error):
    raise error


@both
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_these_end_the_run_and_leave_the_record_unfinished(kind, kafka, member, committed):
    endings = [
        (lambda: throw(SystemExit()), pytest.raises(SystemExit)),
        (lambda: throw(errors.RegistryAccessError()), pytest.raises(errors.RegistryAccessError)),
        (lambda: throw(ExceptionGroup("", [OSError(), errors.RegistryAccessError()])), pytest.raises(klamm.KafkaError)),
        (lambda: asyncio.sleep(0), pytest.raises(TypeError, match="returned a coroutine")),
        (lambda: (yield), pytest.raises(TypeError, match="returned a generator")),
        (lambda: consumer.stop() or throw(OSError("the database is closed")), contextlib.nullcontext()),
    ]
    for offset, (end, expected) in enumerate(endings, 1):
        consumer = kind(member, **STRICT)
        with expected:
            run(consumer, lambda record: end() if record.offset == offset else record.offset == 9 and consumer.stop())
        assert committed() == offset
    assert kafka.values("dead") == []


@both
def test_a_registry_uses_up_no_attempt_and_blocks_no_stop(kind, kafka, member, committed):
    outage, unknown, slow, stuck = (concurrent.futures.Future() for _ in range(4))
    waits = {
        b"1": (outage, lambda: outage.set_exception(errors.RegistryUnavailableError("down"))),
        b"2": (unknown, lambda: unknown.set_exception(errors.SerializationError("no such schema"))),
        b"3": (slow, lambda: slow.set_result(None)),
        b"4": (stuck, lambda: consumer.stop(3600)),
    }

    def deserialize(data):
        if data not in waits:
            return int(data)
        future, action = waits.pop(data)
        if kind is klamm.ParallelConsumer:
            threading.Timer(0.01, action).start()
        else:
            asyncio.get_running_loop().call_later(0.01, action)
        raise klamm.WouldBlock(future)

    consumer, seen = kind(member, **STRICT, value_deserializer=deserialize), []
    run(consumer, lambda record: seen.append((record.value, klamm.current_attempt().number)))
    assert seen == [(0, 1), (1, 1), (3, 1)] and kafka.values("dead") == [b"2"]
    assert committed() == 4 and metric(consumer, "retries-total") == 1 and not stuck.done()


async def test_a_taken_attempt_does_not_start_after_a_stop(member, committed):
    consumer, started = klamm.aio.ParallelConsumer(member), []  # takes all ten records at once

    async def handle(record):
        started.append(record.offset)
        consumer.stop(3600)

    await consumer.run(["t"], handle)
    assert started == [0] and committed() == 1


@pytest.mark.kafka(config={f"group.consumer.{key}heartbeat.interval.ms": 50 for key in ("", "min.")})
@pytest.mark.parametrize("event", ["silence", "revocation"])
async def test_a_waiting_attempt_is_put_back_when_its_partition_is_in_doubt(kafka, member, event):
    calls = asyncio.Queue()

    def deserialize(data):
        calls.put_nowait((data, klamm.current_attempt().number))
        raise klamm.WouldBlock(concurrent.futures.Future())

    config = member | ({"group.protocol": "consumer"} if event == "silence" else {"heartbeat.interval.ms": 50})
    options = STRICT | {"session_timeout": 0.5, "drain_timeout": 3600, "value_deserializer": deserialize}
    consumer, other = (klamm.aio.ParallelConsumer(config, **options) for _ in range(2))
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(consumer.run(["t"], print))
        assert await calls.get() == (b"0", 1)
        if event == "silence":
            kafka.hold_requests("ConsumerGroupHeartbeat")
            while metric(consumer, "records-in-flight"):
                await asyncio.sleep(0.01)
            kafka.heal()
        else:
            tasks.create_task(other.run(["t"], print))
        assert await calls.get() == (b"0", 1) and metric(consumer, "records-abandoned-total") == 0
        consumer.stop()
        other.stop()


@pytest.mark.parametrize("reaction", [asyncio.CancelledError, None, OSError, klamm.Reject])
async def test_a_cancelled_handler_finishes_nothing(kafka, member, committed, reaction):
    waiting, cleaned = asyncio.Queue(), []

    async def handle(record):
        if record.offset == 3:
            waiting.put_nowait(asyncio.current_task())
            try:
                await asyncio.Future()
            except asyncio.CancelledError:
                cleaned.append(record.offset)
                if reaction:
                    raise reaction

    for end in (lambda: consumer.stop(0), lambda: running.cancel(), lambda: (handling.cancel(), running.cancel())):
        consumer = klamm.aio.ParallelConsumer(member, **STRICT, drain_timeout=3600)
        running = asyncio.create_task(consumer.run(["t"], handle))
        handling = await waiting.get()
        is_cancelled = bool(end())
        await asyncio.wait([running])
        assert (running.cancelled(), cleaned.pop(), committed(), kafka.values("dead")) == (is_cancelled, 3, 3, [])


async def test_an_abandoned_handler_is_cancelled_once_and_keeps_its_key(kafka, member):
    eager = member | {"heartbeat.interval.ms": 50}
    consumer = klamm.aio.ParallelConsumer(eager, **STRICT, drain_timeout=0)
    events, cleaned, calls = asyncio.Queue(), asyncio.Event(), collections.Counter()

    async def handle(record):
        calls[record.offset] += 1
        events.put_nowait("started")
        if cleaned.is_set():
            return consumer.stop()
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.Future()
        events.put_nowait(f"abandoned: {klamm.current_attempt().is_abandoned}")
        await cleaned.wait()

    kafka.create_topic("other")
    running = asyncio.create_task(consumer.run(["t"], handle))
    assert await events.get() == "started"
    joining = asyncio.create_task(klamm.aio.ParallelConsumer(eager).run(["other"], handle))
    assert await events.get() == "abandoned: True"
    while metric(consumer, "records-buffered") < 11:  # until the partition is back
        await asyncio.sleep(0.01)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(events.get(), 0.3)
    cleaned.set()
    await running
    joining.cancel()
    assert calls == {0: 2}


def test_ctrl_c_does_not_wait_for_an_attempt_that_never_reached_its_thread(member, monkeypatch):
    consumer = klamm.ParallelConsumer(member)
    monkeypatch.setattr(threading.Thread, "start", lambda _: throw(KeyboardInterrupt()))
    with pytest.raises(KeyboardInterrupt):
        consumer.run(["t"], print)
    assert metric(consumer, "records-abandoned-total") == 0


ENDINGS = """
import atexit, contextlib, signal, threading, time
consumer, reached = klamm.ParallelConsumer({member}, **{options}), threading.Event()
producer = klamm.Producer(config)

def interrupt(number):
    os.kill(os.getpid(), number)
    while not consumer._backend.is_stopping:
        time.sleep(0.01)

def fail_when_the_producer_closes():
    closing = threading.Event()
    producer.send("out", "", on_delivery=lambda *_: closing.set() or time.sleep(0.3))  # time for a wrong dead letter
    reached.set()
    closing.wait()
    raise OSError

def fork():
    if os.fork() == 0:
        klamm.current_attempt()._end(0), consumer.stop(0), atexit._run_exitfuncs(), os._exit(0)
    assert os.wait()[1] == 0

def handle(record):
    if record.offset == 3:
        {action}

signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, lambda *_: consumer.stop())
with contextlib.suppress(KeyboardInterrupt):
    {start}
"""
RUN = "consumer.run(['t'], handle)"


@pytest.mark.parametrize(
    "start, action, offset",
    [
        (RUN, "fork(); interrupt(signal.SIGTERM)", 4),
        (f"{RUN}; sys.exit(1)", "interrupt(signal.SIGINT)", 4),
        (f"{RUN}; sys.exit(1)", "interrupt(signal.SIGINT); interrupt(signal.SIGINT); time.sleep(3600)", 3),
        (
            f"threading.Thread(target=lambda: {RUN}, daemon=True).start(); reached.wait()",
            "fail_when_the_producer_closes()",
            3,
        ),
    ],
    ids=["fork and SIGTERM", "Ctrl-C", "Ctrl-C twice", "exit"],
)
def test_the_end_of_the_process(kafka, member, committed, start, action, offset):
    text = ENDINGS.format(member=member, options=STRICT | {"drain_timeout": 3600}, start=start, action=action)
    assert "Traceback" not in script(kafka, text)
    assert committed() == offset and kafka.values("dead") == []


def test_mistakes_are_reported_with_python_names(member):
    for name in inspect.signature(klamm.ParallelConsumer).parameters:
        with pytest.raises(TypeError, match=f"^{name} must be"):
            klamm.ParallelConsumer(**{"config": NOWHERE, name: object()})
    with pytest.raises(errors.ConfigError) as raised:
        klamm.ParallelConsumer(NOWHERE, retry_topics=[1, 1], spring_headers=True, max_backoff=0, session_timeout=0)
    for name in ("ordering to none", "the retry topics must", "Spring headers", "max backoff", "session timeout"):
        raised.match(name)
    with pytest.raises(errors.ConfigError, match="topic delay names 'u'"):
        klamm.ParallelConsumer(NOWHERE, topic_delays={"u": 1}).run(["t"], print)
    with pytest.raises(TypeError, match="async def"):
        asyncio.run(klamm.aio.ParallelConsumer(member).run(["t"], print))
    with pytest.raises(ValueError, match="max_records"):
        klamm.ParallelConsumer(NOWHERE).run_batches(["t"], print, max_records=0)
    with pytest.raises(ValueError, match="seconds must be 0 or more"):
        klamm.Postpone(-1)
    with pytest.raises(errors.IllegalStateError, match="only in a handler"):
        klamm.current_attempt()


def test_mistakes_and_outages_of_the_application_make_no_dead_letters(kafka, member):
    with pytest.raises(TypeError, match="only argument"):
        klamm.ParallelConsumer(member, value_deserializer=lambda value, context: value)
    failures, seen = [errors.KafkaTimeoutError()], []
    consumer = klamm.ParallelConsumer(member, **STRICT, value_deserializer=lambda _: failures and throw(failures.pop()))
    with pytest.raises(TypeError, match="only argument"):
        run(consumer, lambda record, attempt: None)
    run(consumer, lambda record: seen.append(record.offset) or consumer.stop())
    assert seen == [0]


def test_an_executor_that_refuses_work_at_exit_makes_no_dead_letters(kafka, member):
    text = f"""
        import concurrent.futures, threading
        consumer, pool = klamm.ParallelConsumer({member}, **{STRICT}), concurrent.futures.ThreadPoolExecutor()
        started = threading.Event()
        def handle(record):
            started.set()
            if record.offset == 9:
                consumer.stop()
            while True:
                pool.submit(int).result()
        threading.Thread(target=consumer.run, args=(["t"], handle)).start()
        started.wait()
    """
    assert "shutdown" in script(kafka, text) and kafka.values("dead") == []


def test_the_end_of_the_loop_cancels_each_handler_once(member):
    async def handle(record):
        try:
            await barrier.wait()
            await asyncio.Future()
        finally:
            await asyncio.sleep(0.1)
            cleaned.append(record)

    async def main():
        running = asyncio.create_task(klamm.aio.ParallelConsumer(member).run(["t"], handle))
        await barrier.wait()
        return running

    barrier, cleaned = asyncio.Barrier(11), []
    asyncio.run(main())
    assert len(cleaned) == 10


async def test_a_handler_that_has_caught_a_failed_task_group_finishes_during_a_stop(member, committed):
    async def handle(record):
        consumer.stop()
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(asyncio.to_thread(throw, OSError()))
        except ExceptionGroup:
            pass

    consumer = klamm.aio.ParallelConsumer(member, **STRICT)
    await consumer.run(["t"], handle)
    assert committed() == 1
