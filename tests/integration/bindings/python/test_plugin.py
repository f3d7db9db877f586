"""Runs pytest with the plugin, as a user's CI would."""

import contextlib
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import textwrap
import time

import klamm.testing
import pytest


@pytest.fixture
def start_pytest(tmp_path):
    """Starts pytest in its own process group. Its clusters live in tmp_path."""
    with contextlib.ExitStack() as stack:

        def start(source, *options):
            (tmp_path / "test_it.py").write_text("import ctypes, os, time, pytest\n" + textwrap.dedent(source))
            command = [sys.executable, "-m", "pytest", "-q", *options, "-p", "klamm.pytest_plugin", "--strict-markers"]
            place = dict(cwd=tmp_path, env=os.environ | {"TMPDIR": str(tmp_path)}, start_new_session=True)
            process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, text=True, **place))
            stack.enter_context(contextlib.suppress(ProcessLookupError))
            stack.callback(os.killpg, process.pid, signal.SIGKILL)
            return process

        yield start


def leftovers(folder):
    """Returns the cluster directories in a folder, and the tools and nodes that run there."""
    found = list(folder.glob("klamm-*"))
    for process in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "cwd").readlink() == folder and (process / "exe").readlink().name.startswith("klamm"):
                found.append(process)
    return found


def test_under_xdist_each_test_has_its_own_cluster_and_each_failure_its_logs(start_pytest, tmp_path):
    source = """
        pytestmark = pytest.mark.kafka(2, config={"num.partitions": 2})

        @pytest.mark.kafka(nodes=1)
        @pytest.mark.parametrize("value", [b"a", b"b", b"c"])
        def test_alone(kafka, value):
            kafka.produce("t", [value], partition=1)
            assert (kafka.nodes, kafka.values("t")) == ([1], [value])

        def test_fails(kafka):
            kafka.kill(2)
            assert False

        @pytest.fixture
        def bad_end(kafka):
            yield kafka.fill_disk(1)
            assert False

        def test_fails_in_teardown(bad_end):
            pass
        """
    output = start_pytest(source, "-n", "2", "-rA", "-W", "error").communicate(timeout=120)[0]
    assert "1 failed, 4 passed, 1 error" in output
    assert output.count("Captured Kafka log") == 2
    for line in ("(node 1) formatted", "(node 2) formatted", "> kill 2", "> fill-disk 1"):
        assert line in output
    assert leftovers(tmp_path) == []


def test_an_existing_cluster_skips_what_it_cannot_do_and_keeps_its_own_topics(start_pytest):
    source = """
        def test_faults(kafka):
            kafka.create_topic("new")
            kafka.kill(1)

        @pytest.mark.kafka(shortcuts=False)
        def test_plain(kafka):
            kafka.create_topic("new")
            pytest.raises(Exception, kafka.create_topic, "old")
            kafka.produce("old", kafka.values("old"))

        @pytest.mark.kafka(nodes=2)
        def test_nodes(kafka): pass

        @pytest.mark.kafka(tls=True)
        def test_settings(kafka): pass
        """
    with klamm.testing.Cluster() as existing:
        existing.produce("old", ["a"])
        process = start_pytest(source, "-rs", f"--klamm-bootstrap={existing.bootstrap_servers}")
        output = process.communicate(timeout=120)[0]
        assert re.search(
            "fault commands.*needs 2 nodes.*cannot apply tls.*1 passed, 3 skipped in", output, re.S
        ), output
        assert existing.values("old") == [b"a", b"a"]


@pytest.mark.parametrize("module, options", [("conftest", []), ("earlier", ["-p", "earlier"])])
def test_a_suite_keeps_its_own_option_marker_and_fixture(start_pytest, tmp_path, module, options):
    own = """
        import pytest

        def pytest_addoption(parser):
            parser.addoption("--kafka-bootstrap")

        def pytest_configure(config):
            config.addinivalue_line("markers", "kafka(version): needs Kafka")

        @pytest.fixture(scope="session", name="kafka")
        def address(request):
            return request.config.getoption("kafka_bootstrap")
        """
    source = """
        @pytest.mark.kafka(version=4)
        def test_own(kafka):
            assert kafka == "mine"
        """
    (tmp_path / f"{module}.py").write_text(textwrap.dedent(own))
    assert "1 passed" in start_pytest(source, *options, "--kafka-bootstrap=mine").communicate(timeout=120)[0]


def test_a_marker_that_has_no_effect_is_reported(start_pytest):
    source = """
        import klamm.testing

        @pytest.fixture
        def shared():
            with klamm.testing.Cluster() as cluster:
                yield cluster

        @pytest.mark.kafka(nodes=3)
        def test_shared(shared): pass

        @pytest.mark.kafka(node=3)
        def test_misspelt(kafka): pass
        """
    output = start_pytest(source).communicate(timeout=120)[0]
    assert "does not affect the fixture shared" in output and "'node'. It takes nodes, config," in output, output


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_a_killed_pytest_leaves_nothing_even_if_it_has_forked(start_pytest, tmp_path, kill):
    source = """
        @pytest.mark.kafka(nodes=3)
        def test_hangs(kafka):
            kafka.kill(1)
            kafka.restart(1)
            kafka.pause(2)
            if ctypes.PyDLL(None).fork() == 0:  # runs none of Python's fork handlers
                time.sleep(200)
                os._exit(0)
            print("hanging", flush=True)
            kafka.await_held("Produce", timeout=200)
        """
    process = start_pytest(source, "-s")
    assert process.stdout.readline() == "hanging\n"
    assert len(leftovers(tmp_path)) == 5
    kill(process.pid, signal.SIGKILL)
    deadline = time.monotonic() + 60
    while left := leftovers(tmp_path):
        assert time.monotonic() < deadline, left
        time.sleep(0.02)


def test_an_exploration_renews_only_function_fixtures_and_prints_a_command_that_replays(start_pytest, tmp_path):
    source = """
        import klamm
        pytestmark = pytest.mark.kafka(explore={"faults": ["lose-response"], "repeat": 1})

        @pytest.fixture(scope="module", autouse=True)
        def database():
            os.mkdir(f"once-{os.getpid()}")

        def send(kafka, value, idempotence):
            with klamm.Producer(kafka.client_config() | {"enable.idempotence": idempotence}) as producer:
                producer.send("t", value)

        @pytest.fixture
        def filled(kafka):
            kafka.create_topic("t")
            send(kafka, b"setup", False)
            return kafka

        @pytest.mark.parametrize("idempotence", [True, False])
        def test_once(filled, idempotence):
            send(filled, b"a", idempotence)
            assert filled.values("t") == [b"setup", b"a"]

        @pytest.mark.kafka(explore={"timeout": 0.1})
        def test_hangs(kafka):
            pytest.raises(BaseException, time.sleep, 200)

        class TestState:
            def test_is_new(self, filled, request):
                request.node.user_properties.append({})
                assert not vars(self)
                self.sent = send(filled, b"a", True)

        def test_skips(kafka):
            pytest.skip()
        """
    output = start_pytest(source, "-W", "error").communicate(timeout=200)[0]
    for part in ("2 failed, 2 passed, 1 skipped", "still running after 0.1 s"):
        assert part in output
    assert re.search(r"test_once\[True]\n  Not tried:\n(     .*\n)+  1 run, 0 failed", output), output
    replay = shlex.split(re.search(r"^ +pytest (.*)", output, re.M)[1])
    assert replay == ["test_it.py::test_once[False]", "--klamm-replay", "lose-response Produce#1"]
    assert "1st Produce (t) was lost" in start_pytest(source, *replay, "-n", "1").communicate(timeout=200)[0]
    assert leftovers(tmp_path) == []


def test_an_exploration_counts_the_subtests_of_only_one_run(start_pytest):
    source = """
        import klamm

        @pytest.mark.kafka(explore={"faults": ["lose-response"], "repeat": 1})
        def test_parts(kafka, subtests):
            with subtests.test(), klamm.Producer(kafka.client_config()) as producer:
                producer.send("t", "a")
        """
    assert "1 passed, 1 subtests passed" in start_pytest(source).communicate(timeout=200)[0]


def test_an_exploration_crashes_each_program_of_a_test_and_spares_the_rest(start_pytest):
    source = """
        import klamm
        SEND = [klamm.__path__[0] + "/bin/klamm", "send", "t"]

        @pytest.mark.kafka(explore={"faults": ["crash-after"]})
        def test_programs(kafka):
            kafka.create_topic("t")
            kafka.run([*SEND, "a"])
            with klamm.Producer(kafka.client_config()) as producer:
                producer.send("t", "-")
            kafka.run([*SEND, "b"])
            ordinal = os.environ["KLAMM_FAULT"].partition("#")[2][:1]
            assert b"".join(kafka.values("t")) == {"": b"a-b", "1": b"aa-b", "2": b"a-bb"}[ordinal]

        def test_without_exploring(kafka):
            assert kafka.run(["sh", "-c", "echo $A $KLAMM_FAULT; pwd"], env={"A": "é"}, cwd="/") == "é none\\n/\\n"
            with pytest.raises(klamm.testing.ProgramError, match="cannot run missing"):
                kafka.run(["missing"])
            config = {"group.id": "g", "auto.offset.reset": "earliest", "heartbeat.interval.ms": 10}
            with klamm.Consumer(kafka.client_config() | config, topics=["t"]) as bystander:
                kafka.produce("t", ["a"])
                next(iter(bystander))
                kafka.run(["sleep", "0.1"])
                bystander.commit({("t", 0): 1})
        """
    output = start_pytest(source).communicate(timeout=200)[0]
    assert "2 runs, 0 failed\n2 passed" in output, output
