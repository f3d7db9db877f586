"""The share consumer and the admin calls on share groups. With --klamm-bootstrap, most also run on Apache Kafka."""

import asyncio
import concurrent.futures
import contextlib
import itertools
import os
import signal
import sys
import threading
import time
import uuid

import pytest
from klammtest.run import wait_until
from test_delivery import async_loop, block, cancelled_tasks, done, interrupt, loop, on_runtime, slices, table

import klamm
from klamm import AcknowledgeType, aio, errors
from klamm.testing import Cluster

EXPLICIT = {"share.acknowledgement.mode": "explicit"}
NOWHERE = {"bootstrap.servers": "127.0.0.1:1", "group.id": "g"}
on_both = table("runtime", ["blocking", "asyncio"])


class Jobs:
    """A topic with the records "0" to "9" in one batch, and a share group of the same name that starts at the first."""

    def __init__(self, kafka):
        self.kafka, self.name = kafka, f"jobs-{uuid.uuid4()}"
        self.partition = klamm.TopicPartition(self.name, 0)
        kafka.create_topic(self.name, 1)
        self.add(range(10))
        kafka.create_share_group(self.name, [self.name])

    def add(self, numbers):
        with klamm.Producer(self.kafka.client_config() | {"linger.ms": 60_000}) as producer:
            for number in numbers:
                producer.send(self.name, str(number))

    def worker(self, runtime="blocking", settings={}, **options):
        config = self.kafka.client_config() | {"group.id": self.name, "fetch.max.wait.ms": 20} | settings
        return (klamm if runtime == "blocking" else aio).ShareConsumer(config, [self.name], **options)

    def lag(self):
        with klamm.Admin(self.kafka.client_config()) as admin:
            return admin.list_share_group_offsets(self.name)[self.partition].lag


@pytest.fixture
def jobs(kafka):
    return Jobs(kafka)


def offsets(records):
    return [record.offset for record in records]


def step(consumer):
    return anext(aiter(consumer)) if isinstance(consumer, aio.ShareConsumer) else next(iter(consumer))


# ---- what is accepted

ENDINGS = {  # the calls after record 4 was handed out, and the number of records that are accepted in the end
    "the block ends": ([], 4),
    "an exception": ([interrupt], 4),
    "unsubscribe": ([lambda c: c.unsubscribe()], 4),
    "unsubscribe and commit": ([lambda c: c.unsubscribe(), lambda c: c.commit()], 5),
    "commit": ([lambda c: c.commit(), interrupt], 5),
    "commit_async": ([lambda c: c.commit_async(), interrupt], 5),
    "a poll": ([lambda c: c.poll()], 5),
    "a poll and a commit": ([lambda c: c.poll(), lambda c: c.commit()], 10),
}


@table("runtime, style", [("blocking", slices), ("uvloop", async_loop), ("asyncio", cancelled_tasks)])
@on_runtime
async def test_only_finished_records_are_accepted(kafka, runtime, style):
    for name, (calls, accepted) in ENDINGS.items():
        jobs, seen = Jobs(kafka), []
        with contextlib.suppress(KeyboardInterrupt):
            async with block(jobs.worker(runtime)) as consumer:
                await done(style(consumer, lambda record: seen.append(record.offset) or record.offset >= 4))
                for call in calls:
                    await done(call(consumer))
        assert (seen, 10 - jobs.lag()) == ([0, 1, 2, 3, 4], accepted), name


@on_both
@on_runtime
async def test_a_list_is_accepted_only_as_far_as_its_loop_has_come(jobs, runtime):
    async with block(jobs.worker(runtime, value_deserializer=int)) as consumer:
        for record in await done(consumer.poll(30)):
            if record.offset == 1:
                await done(consumer.commit())
                assert jobs.lag() == 8
            if record.offset == 3:
                break
        rest = await done(consumer.poll(30))
        assert [(rest[at].value, rest[at].delivery_count) for at in (0, -1)] == [(4, 1), (9, 1)]
        assert next(iter(rest)).offset == 4
        await done(consumer.commit())
        assert jobs.lag() == 5
        assert (await done(step(consumer))).offset == 5


def test_unsubscribe_releases_the_waiting_records_at_once(jobs):
    with jobs.worker() as first, jobs.worker() as second:
        assert step(first).offset == 0
        first.unsubscribe()
        assert step(second).offset == 1  # it would be 0 if the locks had to expire


@table("read", [iter, lambda consumer: consumer.poll(60)], ids=["iterator", "list"])
def test_ctrl_c_at_any_call_loses_no_record(jobs, read):
    def interrupt_later(frame, event, argument):
        if event in ("call", "c_return") and frame.f_globals["__name__"].startswith("klamm._share"):
            if next(calls) == limit:
                raise KeyboardInterrupt

    jobs.add(range(10, 300))
    seen = []
    settings = {"share.acquire.mode": "record_limit", "max.poll.records": 3}
    with jobs.worker(settings=settings, value_deserializer=int) as consumer:
        for limit in itertools.takewhile(lambda _: 299 not in seen, itertools.cycle(range(70))):
            calls = itertools.count()
            try:
                sys.setprofile(interrupt_later)
                for record in read(consumer):
                    seen.append(record.value)
            except KeyboardInterrupt:
                pass
            finally:
                sys.setprofile(None)
    assert seen == list(range(300))


def test_a_slow_loop_sends_its_acknowledgements_on_the_way(jobs):
    with jobs.worker() as consumer:
        loop(consumer, lambda record: record.offset == 2 or time.sleep(0.11))
        wait_until(lambda: jobs.lag() == 8, "the broker has the first two")


@on_both
@on_runtime
async def test_explicit_outcomes_reach_the_broker_and_the_callback(jobs, runtime):
    outcomes = {1: AcknowledgeType.RELEASE, 2: AcknowledgeType.REJECT, 3: AcknowledgeType.RENEW}
    results = []
    async with block(jobs.worker(runtime, EXPLICIT)) as consumer:
        consumer.set_acknowledgement_commit_callback(lambda *result: results.append(result))
        assert (consumer.subscription(), consumer.acquisition_lock_timeout()) == ([jobs.name], None)
        for record in await done(consumer.poll(60)):
            consumer.acknowledge(record, outcomes.get(record.offset, AcknowledgeType.ACCEPT))
        assert await done(consumer.commit()) == {jobs.partition: None}
        assert results == [({jobs.partition: set(range(10))}, None)]
        assert consumer.acquisition_lock_timeout() == 30
        for expected in (3, 1), (1, 2):
            (record,) = await done(consumer.poll(60))
            assert (record.offset, record.delivery_count) == expected
            consumer.acknowledge(record)
        assert any(metric.name == "records-consumed-total" and metric.value >= 11 for metric in consumer.metrics())
    assert results[1:] == [({jobs.partition: {offset}}, None) for offset in (3, 1)]
    assert jobs.lag() == 0


def test_a_wrong_or_missing_acknowledgement_changes_nothing(jobs):
    with jobs.worker(settings=EXPLICIT) as consumer:
        first = step(consumer)
        with pytest.raises(errors.IllegalStateError, match="offset 1 .* did not return it"):
            consumer.acknowledge(klamm.ConsumerRecord(jobs.name, 0, 1))
        with pytest.raises(errors.IllegalStateError, match="acknowledge the record at offset 0"):
            step(consumer)
        assert consumer.commit() == {}
        consumer.acknowledge(first)
        assert step(consumer).offset == 1
    with jobs.worker() as consumer, pytest.raises(errors.IllegalStateError, match="explicit"):
        consumer.acknowledge(step(consumer))
    assert jobs.lag() == 9


def test_an_expired_lock_fails_the_commit(kafka, jobs):
    results = []
    with jobs.worker() as consumer, jobs.worker() as other:
        consumer.set_acknowledgement_commit_callback(lambda offsets, error: results.append(error))
        consumer.poll(60)
        kafka.advance(31)
        assert [record.delivery_count for record in other.poll(20)] == [2] * 10
        results.append(consumer.commit()[jobs.partition])
    assert list(map(type, results)) == [errors.InvalidRecordStateError] * 2


def test_an_exception_in_the_callback_loses_no_record(jobs):
    with jobs.worker() as consumer:
        consumer.poll(60)
        jobs.add([10])
        consumer.set_acknowledgement_commit_callback(lambda *_: consumer.commit())
        with pytest.raises(errors.IllegalStateError, match="callback cannot call"):
            consumer.poll(60)
        assert consumer.commit() == {}
        assert [(record.offset, record.delivery_count) for record in consumer.poll(60)] == [(10, 1)]


# ---- deserializers


@table("settings", [{}, EXPLICIT], ids=["implicit", "explicit"])
@pytest.mark.parametrize("failure", [ValueError, errors.SchemaMismatchError])
def test_a_bad_record_is_released_unless_it_is_rejected(jobs, settings, failure):
    def deserialize(data):
        if data == b"3":
            raise failure("three")

    seen = []
    with jobs.worker(settings=settings, value_deserializer=deserialize) as consumer:
        for _ in range(3 if settings else 4):
            try:
                records = consumer.poll(60)
                seen.append(offsets(records))
                for record in records if settings else ():
                    consumer.acknowledge(record)
            except (errors.RecordDeserializationError, errors.SchemaMismatchError) as error:
                seen.append((error.record.value, error.record.delivery_count))
                if settings:
                    consumer.acknowledge(error.record, AcknowledgeType.REJECT)
        consumer.commit()
    assert seen[:3] == [[0, 1, 2], (b"3", 1), [4, 5, 6, 7, 8, 9]]
    assert (seen[3:], jobs.lag()) == (([], 0) if settings else ([(b"3", 2)], 1))


@on_both
@on_runtime
async def test_a_record_waits_for_its_schema_without_using_up_a_delivery(jobs, runtime):
    def deserialize(data):
        if data == b"3" and not (lookup.done() and not lookup.exception()):
            raise klamm.WouldBlock(lookup)
        return int(data)

    lookup = concurrent.futures.Future()
    async with block(jobs.worker(runtime, value_deserializer=deserialize)) as consumer:
        assert offsets(await done(consumer.poll(60))) == [0, 1, 2]
        assert await done(consumer.poll(0)) == []
        lookup.set_exception(errors.RegistryUnavailableError("down"))
        with pytest.raises(errors.RegistryUnavailableError):
            await done(consumer.poll(60))
        lookup = concurrent.futures.Future()
        threading.Timer(0.05, lookup.set_result, [None]).start()
        records = consumer.records(timeout=0)
        record = next(records) if runtime == "blocking" else await anext(records)
        assert (record.value, record.delivery_count) == (3, 1)
    assert jobs.lag() == 7


# ---- interruptions


def test_wakeup_and_ctrl_c_end_a_poll_and_other_threads_stay_out():
    def when_polling(action):
        wait_until(lambda: consumer._backend.driver._sleepers, "the poll waits")
        try:
            pytest.raises(errors.ConcurrentModificationError, consumer.commit_async)
        finally:
            action()

    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    with klamm.ShareConsumer(NOWHERE, ["t"]) as consumer, concurrent.futures.ThreadPoolExecutor() as pool:
        actions = {errors.WakeupError: consumer.wakeup, KeyboardInterrupt: lambda: os.kill(os.getpid(), signal.SIGINT)}
        for error, action in actions.items():
            other = pool.submit(when_polling, action)
            pytest.raises(error, consumer.poll)
            other.result()
        consumer.wakeup()
        assert consumer.commit() == {}
        pytest.raises(errors.WakeupError, consumer.poll, 0)
        assert consumer.poll(0) == []
    signal.signal(signal.SIGINT, previous)


def test_a_commit_continues_after_a_wakeup(kafka, jobs):
    with jobs.worker() as consumer:
        consumer.poll(60)
        consumer.wakeup()
        pytest.raises(errors.WakeupError, consumer.commit)
        kafka.await_acknowledged(jobs.name, jobs.name)


async def test_close_ends_another_tasks_loop_and_a_cancelled_commit_continues(kafka, jobs):
    consumer = jobs.worker("asyncio")
    await consumer.poll(60)
    kafka.pause(1)  # or else the commit may finish in its first step
    commit = asyncio.create_task(consumer.commit())
    await asyncio.sleep(0)
    assert commit.cancel()
    kafka.resume(1)
    wait_until(lambda: jobs.lag() == 0, "the commit has arrived")
    reading = asyncio.create_task(async_loop(consumer, pytest.fail))
    await asyncio.sleep(0)
    with pytest.raises(errors.ConcurrentModificationError):
        await consumer.poll(0)
    await consumer.close()
    await reading


def test_a_forked_child_and_the_garbage_collector_accept_nothing(jobs):
    consumer = jobs.worker()
    step(consumer)
    if (child := os.fork()) == 0:
        try:
            pytest.raises(errors.IllegalStateError, consumer.commit)
            consumer.close()
            os._exit(0)
        finally:
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    with pytest.warns(ResourceWarning):
        del consumer
    with jobs.worker() as other:
        assert offsets(other.poll(20)) == list(range(10))  # before their locks expire


@table("key", ["share.acknowledgement.mode", "auto.offset.reset"])
def test_a_wrong_setting_is_named(key):
    with pytest.raises(errors.ConfigError, match=key):
        klamm.ShareConsumer(NOWHERE | {key: "earliest"})


# ---- admin calls and the kit


@on_both
@on_runtime
async def test_admin_calls_and_the_kit(kafka, jobs, runtime):
    name, partition = jobs.name, jobs.partition
    async with block((klamm if runtime == "blocking" else aio).Admin(kafka.client_config())) as admin:
        await done(admin.alter_share_group_offsets(name, {partition: 6}))
        info = (await done(admin.list_share_group_offsets(name, [partition])))[partition]
        assert (info.start_offset, info.lag) == (6, 4) and info.error is None
        with jobs.worker(settings={"client.id": "worker"}) as consumer:
            assert offsets(consumer.poll(60)) == [6, 7, 8, 9]
            group = (await done(admin.describe_share_groups([name])))[name]
            assert (group.type, group.state) == ("Share", "Stable")
            assert [(member.client_id, member.assignment) for member in group.members] == [("worker", (partition,))]
            with pytest.raises(errors.KafkaError) as raised:
                await done(admin.delete_share_group_offsets(name, [name]))
            assert raised.value.errors[name].name == "NON_EMPTY_GROUP"
            with pytest.raises(errors.KafkaTimeoutError, match="has a lag of 4"):
                kafka.await_acknowledged(name, name, timeout=0)
            consumer.commit_async()
            kafka.await_acknowledged(name, name)
        await done(admin.delete_share_group_offsets(name, [name]))
        assert await done(admin.list_share_group_offsets(name, [partition])) == {}
        await done(admin.delete_share_groups([name]))
        with pytest.raises(errors.KafkaError) as raised:
            await done(admin.describe_share_groups([name]))
        assert raised.value.name == "GROUP_ID_NOT_FOUND"


def test_the_kit_waits_only_for_records_that_the_group_would_get(kafka, jobs):
    def set_isolation(level):
        with klamm.Admin(kafka.client_config()) as admin:
            group = klamm.ConfigResource(klamm.ConfigResourceType.GROUP, jobs.name)
            admin.incremental_alter_configs({group: [klamm.AlterConfigOp("share.isolation.level", level)]})

    def is_acknowledged(timeout=0):
        with contextlib.suppress(errors.KafkaTimeoutError):
            kafka.await_acknowledged(jobs.name, jobs.name, timeout=timeout)
            return True
        return False

    set_isolation("read_committed")
    with jobs.worker() as consumer:
        assert len(consumer.poll(60)) == 10 and not any(consumer.commit().values())
    with klamm.Producer(kafka.client_config() | {"transactional.id": jobs.name}) as producer:
        producer.init_transactions()
        producer.begin_transaction()
        producer.send(jobs.name, "aborted")
        producer.flush()
        assert not is_acknowledged(), "the transaction may still commit"
        producer.abort_transaction()
    assert is_acknowledged(timeout=10) and jobs.lag() == 2  # with the marker
    set_isolation("read_uncommitted")
    assert not is_acknowledged()


def test_listed_offsets_carry_a_partitions_error():
    with Cluster(users={"admin": "a", "bob": "b"}, acls=True) as kafka:
        with klamm.Admin(kafka.client_config()) as admin, klamm.Admin(kafka.client_config("bob")) as bob:
            admin.create_acls([klamm.AclBinding(klamm.ResourceType.GROUP, "g", "User:bob", klamm.AclOperation.ALL)])
            kafka.create_topic("secret")  # the broker knows the ACL once it knows this topic
            (info,) = bob.list_share_group_offsets("g", [("secret", 0)]).values()
            assert (info.start_offset, info.lag, info.error.name) == (None, None, "TOPIC_AUTHORIZATION_FAILED")
            pytest.raises(errors.AuthorizationError, bob.list_share_group_offsets, "other")
