"""Exit, Ctrl-C, fork, many threads and frozen clocks."""

import concurrent.futures
import contextlib
import multiprocessing
import os
import signal
import socket
import subprocess
import sys
import textwrap
import threading

import pytest

import klamm
from klammtest.run import wait_until
from klammtest.web import read_url

T0 = ("t", 0)


def source(kafka, text):
    config = kafka.client_config() | {"linger.ms": 60_000}
    return f"import asyncio, multiprocessing, os, sys, klamm\nconfig = {config}\n{textwrap.dedent(text)}"


def script(kafka, text):
    """Runs a program, and returns its standard error."""
    command = [sys.executable, "-X", "dev", "-W", "ignore::DeprecationWarning", "-c", source(kafka, text)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=100)
    assert done.returncode == 0, done.stderr
    return done.stderr


@pytest.mark.parametrize(
    "text",
    [
        "p = klamm.Producer(config); p.send('t', 'tea')",
        "p = klamm.aio.Producer(config); asyncio.run(p.send('t', 'tea'))",
        "asyncio.run(klamm.aio.Producer(config).send('t', 'tea'))",
        "p = klamm.Producer(config)\n"
        "multiprocessing.get_context('fork').Process(target=p.send, args=('t', 'tea')).start()",
        # Klamm must not change the order of the exit functions, in which those of multiprocessing come first.
        "p = klamm.Producer(config); import atexit; atexit.register(p.close); import multiprocessing.util\n"
        "multiprocessing.util.Finalize(None, p.send, ('t', 'tea'), exitpriority=0)",
    ],
)
def test_exit_delivers(kafka, text):
    assert "Traceback" not in script(kafka, text)
    assert kafka.values("t") == [b"tea"]


WORKER = """
    import concurrent.futures, threading
    producer = klamm.Producer(config)

    def send_last():
        threading.main_thread().join()
        for thread in set(threading.enumerate()) - {threading.current_thread()}:
            thread.join()
        producer.send('t', 'thread')

    def work(has_thread):
        global pool
        pool = concurrent.futures.ThreadPoolExecutor()  # its idle thread must not delay the exit
        if has_thread:
            pool.submit(int)
            threading.Thread(target=send_last).start()
        else:
            producer.send('t', 'worker')

    if __name__ == '__main__':
        multiprocessing.set_start_method(sys.argv[1])
        multiprocessing.set_forkserver_preload(sys.argv[2:])
        for has_thread in (False, True):
            multiprocessing.Process(target=work, args=[has_thread]).start()
"""


@pytest.mark.parametrize("start", [*multiprocessing.get_all_start_methods(), "forkserver klamm", "forkserver __main__"])
def test_a_worker_delivers_at_its_exit(kafka, tmp_path, start):
    (tmp_path / "service.py").write_text(source(kafka, WORKER))
    subprocess.run([sys.executable, tmp_path / "service.py", *start.split()], check=True, timeout=100)
    assert sorted(kafka.values("t")) == [b"thread", b"worker"]


def test_exit_reports_what_it_cannot_deliver(kafka):
    kafka.hold_requests("Produce")
    settings = {"linger.ms": 0, "request.timeout.ms": 500, "delivery.timeout.ms": 500}
    output = script(kafka, f"p = klamm.Producer(config | {settings}); p.send('t', 'tea')")
    assert "1 record was not delivered" in output


@pytest.mark.parametrize(
    "text",
    [
        "p = klamm.Producer(config); p.send('t', 'tea')",
        "klamm.Producer(config).send('t', 'tea')",
        "asyncio.run(klamm.aio.Producer(config).send('t', 'tea'))",
    ],
)
def test_exit_waits_for_a_failover_and_says_so(kafka, text):
    kafka.create_topic("t")
    kafka.fail_requests("Produce", "NOT_LEADER_OR_FOLLOWER", count="all")
    command = [sys.executable, "-c", source(kafka, f"klamm._client.EXIT_TIMEOUT = 0; {text}")]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as program:
        assert any("still waits for the brokers" in line for line in program.stderr)
        kafka.heal()
        assert program.wait(100) == 0
    assert kafka.values("t") == [b"tea"]


def test_exit_after_ctrl_c_waits_only_briefly(kafka):
    kafka.hold_requests("Produce")
    text = "klamm._client.EXIT_TIMEOUT = 0; p = klamm.Producer(config); p.send('t', 'tea'); raise KeyboardInterrupt"
    done = subprocess.run([sys.executable, "-c", source(kafka, text)], capture_output=True, text=True, timeout=25)
    assert "1 record was not delivered" in done.stderr


def test_exit_commits_no_unfinished_record(kafka, member, committed):
    assert script(kafka, f"c = klamm.Consumer({member}, ['t']); i = iter(c); next(i); next(i); next(i)") == ""
    assert committed() == 2


def test_a_child_has_its_own_producer_and_leaves_its_parent_alone(kafka, member):
    text = f"""
        with klamm.Producer(config) as producer, klamm.Consumer({member}, ['t']) as consumer:
            records = iter(consumer)
            next(records)
            producer.send('out', 'before')
            if os.fork() == 0:
                producer.send('out', 'child')
                try:
                    next(records)
                except klamm.errors.IllegalStateError:
                    sys.exit(0)
                sys.exit('the child used the consumer')
            assert os.wait()[1] == 0
            producer.send('out', 'after')
            consumer.commit()
    """
    assert script(kafka, text) == ""
    assert kafka.values("out") == [b"child", b"before", b"after"]


def test_gunicorn_workers_produce_after_a_fork(kafka, tmp_path):
    application = """
        producer = klamm.Producer(config)
        producer.send('t', 'master')
        def application(environment, start_response):
            producer.send('t', environment['PATH_INFO'], key=str(os.getpid()))
            start_response('200 OK', [])
            return []
    """
    (tmp_path / "shop.py").write_text(source(kafka, application))
    paths = [f"/{number}" for number in range(10)]
    with socket.create_server(("127.0.0.1", 0)) as listener:
        options = ["--preload", "--workers=2", "--max-requests=4", f"--bind=fd://{listener.fileno()}", "shop"]
        environment = os.environ | {"HOME": str(tmp_path)}
        command = [sys.executable, "-m", "gunicorn", *options]
        with subprocess.Popen(command, cwd=tmp_path, env=environment, pass_fds=[listener.fileno()]) as server:
            try:
                for path in paths:
                    read_url(f"http://127.0.0.1:{listener.getsockname()[1]}{path}")
            finally:
                server.terminate()
    records = kafka.records("t")
    assert sorted(record.value.decode() for record in records) == [*paths, "master"]
    assert len({record.key for record in records}) >= 4


def await_polling_main_thread():
    frames = sys._current_frames
    wait_until(lambda: frames()[threading.main_thread().ident].f_code.co_name == "_poll", "the call waits")


def test_a_thousand_waiting_threads_need_no_descriptors(kafka):
    kafka.create_topic("t")
    producer = klamm.Producer(kafka.client_config() | {"linger.ms": 80_000})
    with producer, concurrent.futures.ThreadPoolExecutor(1000) as pool:
        producer.send("t", b"")
        producer.flush()
        before = len(os.listdir("/dev/fd"))
        calls = [pool.submit(producer.send_and_wait, "t", b"") for _ in range(1000)]
        wait_until(lambda: len(producer._backend.driver._sleepers) > 900, "the threads wait")
        during = len(os.listdir("/dev/fd"))
        wait_until(lambda: producer.flush() or all(call.done() for call in calls), "all records are sent")
    assert during <= before
    assert sorted(call.result().offset for call in calls) == list(range(1, 1001))


def test_a_thread_that_stops_polling_wakes_another(kafka, monkeypatch):
    def send_and_flush(_):
        producer.send("t", b"")
        producer.flush()

    monkeypatch.setattr(klamm._driver, "_SLICE", 3600)  # so a lost wakeup hangs
    with klamm.Producer(kafka.client_config()) as producer, concurrent.futures.ThreadPoolExecutor(4) as pool:
        for _ in range(100):
            list(pool.map(send_and_flush, range(4)))


def test_a_signal_handler_on_the_polling_thread_can_wait_for_the_others(kafka):
    def work():
        await_polling_main_thread()
        os.kill(os.getpid(), signal.SIGUSR1)
        assert in_handler.wait(60)
        producer.send("t", b"worker")
        producer.flush()

    def shut_down(*_):
        in_handler.set()
        worker.result(60)
        producer.send("t", b"handler")
        producer.flush()
        sys.exit()

    in_handler, previous = threading.Event(), signal.signal(signal.SIGUSR1, shut_down)
    with klamm.Producer(kafka.client_config()) as producer, concurrent.futures.ThreadPoolExecutor() as pool:
        worker = pool.submit(work)
        with pytest.raises(SystemExit):
            producer.poll(60)
    signal.signal(signal.SIGUSR1, previous)
    assert kafka.values("t") == [b"worker", b"handler"]


def test_deserializers_take_freezeguns_classes_for_the_real_ones(kafka):
    text = """
        import datetime, freezegun, klamm.testing

        def check(registry):
            from klamm.serdes import avro, json
            at = datetime.datetime(2026, 1, 31, tzinfo=datetime.UTC)
            date, time = {'type': 'int', 'logicalType': 'date'}, {'type': 'long', 'logicalType': 'timestamp-millis'}
            for topic, writer, reader, value, wanted in [
                ('date', avro.AvroSerializer(registry, date),
                 avro.AvroDeserializer(registry, into=datetime.date), at.date(), at.date()),
                ('time', avro.AvroSerializer(registry, time),
                 avro.AvroDeserializer(registry, into=int | datetime.datetime), at, at),
                ('json', json.JsonSerializer(registry, {}),
                 json.JsonDeserializer(registry, into=datetime.datetime), at, at),
            ]:
                context = klamm.SerializationContext(topic)
                assert reader.deserialize(writer.serialize(value, context), context) == wanted, topic

        with klamm.testing.Cluster(registry=True) as cluster:
            with freezegun.freeze_time('2020-01-31'):
                from klamm.serdes import SchemaRegistry
                registry = SchemaRegistry({'schema.registry.url': cluster.registry_url})
                check(registry)
            check(registry)
    """
    script(kafka, text)


@pytest.mark.parametrize("frozen", ["freezegun.freeze_time('2020-01-31')", "time_machine.travel(0, tick=False)"])
def test_timeouts_expire_while_the_time_is_frozen(kafka, frozen):
    text = f"""
        import freezegun, klamm.testing, pytest, time_machine
        member = config | {{'group.id': 'g'}}

        async def main():
            async with klamm.aio.Consumer(member, ['t']) as consumer, klamm.aio.Producer(config) as producer:
                assert await consumer.poll(0.1) == []
                waiting = asyncio.create_task(producer.send('t', b'', partition=7))
                await asyncio.sleep(0)
                with pytest.raises(TimeoutError):
                    await producer.flush(0.1)
                waiting.cancel()

        with {frozen}:
            for kind in (klamm.Consumer, klamm.ShareConsumer):
                with kind(member | {{'group.id': kind.__name__}}, ['t']) as consumer:
                    assert consumer.poll(0.1) == []
            with klamm.Producer(config) as producer:
                producer.poll(0.1)
            with klamm.testing.Cluster() as cluster, pytest.raises(TimeoutError):
                cluster.records('t', at_least=1, timeout=0.1)
            asyncio.run(main())
    """
    kafka.create_topic("t")
    assert "Traceback" not in script(kafka, text)


def interrupt(call):
    """Sends SIGINT once the call waits."""

    def send():
        await_polling_main_thread()
        os.kill(os.getpid(), signal.SIGINT)

    previous = signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background jobs ignore it
    threading.Thread(target=send).start()
    with pytest.raises(KeyboardInterrupt):
        call()
    signal.signal(signal.SIGINT, previous)


def test_ctrl_c_interrupts_every_call(kafka, member, caplog):
    producer = klamm.Producer(kafka.client_config() | {"transactional.id": "x", "buffer.memory": 100_000})
    consumer = klamm.Consumer(member, ["t"])
    producer.init_transactions()
    producer.begin_transaction()
    producer.send_and_wait("out", b"")
    while consumer.poll()[-1].offset < 9:
        pass
    kafka.pause(1)
    interrupt(lambda: producer.send("unknown", b""))
    interrupt(lambda: producer.send_and_wait("out", bytes(60_000)))
    interrupt(lambda: producer.send("out", bytes(60_000)))
    interrupt(lambda: producer.send_offsets_to_transaction(consumer.positions(), consumer.group_metadata()))
    for call in (producer.flush, producer.commit_transaction, producer.abort_transaction, producer.close):
        interrupt(call)
    assert "unacknowledged records, which will fail" in caplog.text
    for call in (consumer.poll, lambda: list(consumer), consumer.commit, lambda: consumer.partitions_for("unknown")):
        interrupt(call)
    for lookup in (consumer.committed, consumer.end_offsets):
        interrupt(lambda: lookup([T0]))
    consumer.seek_to_end()
    interrupt(lambda: consumer.position(T0))
    interrupt(consumer.close)


def test_close_does_not_wait_for_a_stuck_token_callback(member):
    def provider():
        started.set()
        returned.append(closed.wait(30))

    started, closed, returned = threading.Event(), threading.Event(), []
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER"}
    with klamm.Consumer(member | login, ["t"], oauth_bearer_token_callback=provider) as consumer:
        wait_until(lambda: consumer.poll(0) or started.is_set(), "the client asks for a token")
    assert not returned
    closed.set()


@pytest.mark.parametrize("place", ["Extensions.items", "threading.Thread._set_ident"])
def test_the_garbage_collector_may_find_a_client_on_its_token_thread(kafka, place):
    """The first runs on the library's thread, and the second on the callback's thread while that starts."""
    program = """
        import contextlib, faulthandler, gc, threading
        class Extensions(dict):
            pass
        def collect(self, original=PLACE):
            dropped.wait()
            gc.collect()
            collected.set()
            return original(self)
        PLACE = collect
        faulthandler.dump_traceback_later(30, exit=True)
        gc.disable()
        dropped, collected = threading.Event(), threading.Event()
        config |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "max.block.ms": 500}
        token = klamm.OAuthBearerToken("a", 2**32, extensions=Extensions())
        cycle = [klamm.Producer(config, oauth_bearer_token_callback=lambda: token)]
        with contextlib.suppress(klamm.errors.KafkaTimeoutError):
            cycle[0].partitions_for("t")  # starts the login
        cycle.append(cycle)
        del cycle
        dropped.set()
        collected.wait()
    """
    assert "unclosed Producer" in script(kafka, program.replace("PLACE", place))


def test_the_log_variable_shows_each_request_and_reports_a_wrong_value(kafka, monkeypatch):
    program = "with klamm.Producer(config) as p: p.send('t', 'tea')"
    monkeypatch.setenv("KLAMM_LOG", "debug")
    log = script(kafka, program)
    assert "sent Produce" in log and "left the cluster" not in log and "tea" not in log
    monkeypatch.setenv("KLAMM_LOG", "loud")
    assert script(kafka, program) == "KLAMM_LOG=loud is ignored: use debug, info, warn or error\n"


@pytest.mark.parametrize("raised", [KeyboardInterrupt, ZeroDivisionError])
@pytest.mark.parametrize("key", [b"key", None], ids=["stored", "failed"])
def test_a_signal_during_a_report_does_not_take_it_from_another_thread(kafka, raised, key):
    def send():
        try:
            results.append(producer.send_and_wait("keyed", b"", key=key).offset)
        except klamm.KafkaError as error:
            results.append(error.name)

    def raise_at_first_call(frame, event, argument):
        if event == "call":
            raise raised

    def dispatch_the_report(*_):  # only this thread can, while it is in a callback
        thread.start()
        with pytest.raises(raised):
            sys.setprofile(raise_at_first_call)
            while True:
                driver.mailbox.dispatch(True)

    kafka.create_topic("keyed", configs={"cleanup.policy": "compact"})
    results, thread = [], threading.Thread(target=send, daemon=True)
    with contextlib.suppress(klamm.KafkaError), klamm.Producer(kafka.client_config()) as producer:
        driver = producer._backend.driver
        producer.send("keyed", b"", key=b"key", on_delivery=dispatch_the_report)
        producer.flush(check=False)
        thread.join(20)
    assert results == [1 if key else "INVALID_RECORD"]


def test_a_logging_handler_can_flush_while_another_thread_logs_a_failure(kafka):
    text = """
        import faulthandler, logging, threading
        class Handler(logging.Handler):
            def emit(self, record):
                if record.name != 'klamm':
                    threading.Thread(target=fail).start()
                    is_logging.wait()
                    producer.flush(check=False)
        def fail():
            producer.send('t', bytes(2_000_000))
            producer.flush(check=False)
        faulthandler.dump_traceback_later(20, exit=True)
        producer, is_logging = klamm.Producer(config), threading.Event()
        logging.getLogger('klamm').addFilter(lambda _: not is_logging.set())
        logging.root.addHandler(Handler())
        logging.warning('tea')
    """
    assert script(kafka, text) == ""


def test_flush_times_out_while_another_thread_is_stuck_in_a_callback(kafka):
    started, released = threading.Event(), threading.Event()
    with klamm.Producer(kafka.client_config()) as producer, concurrent.futures.ThreadPoolExecutor() as pool:
        producer.send("t", b"", on_delivery=lambda *_: started.set() or released.wait(20))
        pool.submit(producer.flush)
        assert started.wait(60)
        with pytest.raises(TimeoutError):
            producer.flush(0.1)
        released.set()


@pytest.mark.parametrize("ending", ["producers.clear", "producers[0].close", "producers[0].flush"])
def test_a_producer_delivers_from_the_hub_of_gevent(kafka, ending):
    text = f"""
        import gevent.event, gevent.monkey
        gevent.monkey.patch_all(ssl=False)
        producers, reported = [klamm.Producer(config)], gevent.event.Event()
        producers[0].send('t', 'tea', on_delivery=lambda *_: reported.set())
        if 'clear' not in '{ending}':
            gevent.spawn(producers[0].poll, 1)  # the hub cannot leave the polling to it
        gevent.get_hub().loop.run_callback({ending})
        assert reported.wait(30)
    """
    kafka.create_topic("t")
    kafka.fail_requests("Produce", "NOT_ENOUGH_REPLICAS")
    assert "Traceback" not in script(kafka, text)
    assert kafka.values("t") == [b"tea"]


def test_an_exit_function_can_flush_a_logging_handler(kafka):
    text = """
        import atexit, logging.handlers
        producer, handler = klamm.Producer(config), logging.Handler()
        handler.emit = lambda record: producer.send('t', record.msg)
        logging.getLogger('audit').addHandler(buffer := logging.handlers.MemoryHandler(100, target=handler))
        atexit.register(buffer.flush)
        logging.getLogger('audit').warning('tea')
    """
    assert script(kafka, text) == ""
    assert kafka.values("t") == [b"tea"]


def test_a_consumer_whose_constructor_fails_is_not_kept_until_exit(kafka):
    text = """
        import contextlib
        klamm._consumer.Reader = lambda *_: os.dup(-1)
        with contextlib.suppress(OSError):
            klamm.Consumer(config)
        assert not klamm._client._open
    """
    assert "Traceback" not in script(kafka, text)


@pytest.mark.parametrize("has_begun", [False, True])
def test_a_transaction_block_works_after_ctrl_c_at_the_start_of_another(kafka, monkeypatch, has_begun):
    def begin(handle):
        monkeypatch.undo()
        if has_begun:
            klamm._c.producer_begin_transaction(handle)
        raise KeyboardInterrupt

    with klamm.Producer(kafka.client_config() | {"transactional.id": "x"}) as producer:
        producer.init_transactions()
        monkeypatch.setattr(klamm._c, "producer_begin_transaction", begin)
        with pytest.raises(KeyboardInterrupt), producer.transaction():
            pass
        with producer.transaction():
            producer.send("t", "tea")
    assert kafka.values("t", at_least=1) == [b"tea"]
