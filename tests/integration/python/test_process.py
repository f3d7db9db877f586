"""Exit, Ctrl-C and fork."""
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
    ],
)
def test_exit_delivers(kafka, text):
    assert "Traceback" not in script(kafka, text)
    assert kafka.values("t") == [b"tea"]


def test_exit_reports_what_it_cannot_deliver(kafka):
    kafka.hold_requests("Produce")
    output = script(kafka, "klamm._client.EXIT_TIMEOUT = 0; p = klamm.Producer(config); p.send('t', 'tea')")
    assert "1 record was not delivered" in output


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


def interrupt(call):
    """Sends SIGINT once the call waits."""

    def send():
        frames = sys._current_frames
        wait_until(lambda: frames()[threading.main_thread().ident].f_code.co_name == "_block", "the call waits")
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
    assert "not delivered" in caplog.text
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


def test_the_log_variable_shows_each_request_and_reports_a_wrong_value(kafka, monkeypatch):
    program = "with klamm.Producer(config) as p: p.send('t', 'tea')"
    monkeypatch.setenv("KLAMM_LOG", "debug")
    log = script(kafka, program)
    assert "sent Produce" in log and "left the cluster" not in log and "tea" not in log
    monkeypatch.setenv("KLAMM_LOG", "loud")
    assert script(kafka, program) == "KLAMM_LOG=loud is ignored: use debug, info, warn or error\n"
