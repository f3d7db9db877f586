"""Runs a test that is marked with kafka(explore=...) once for each fault."""

import contextlib
import os
import shlex
import signal
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from _pytest.runner import runtestprotocol  # pytest has no public way to repeat a test with new fixtures

from . import _arguments, errors
from ._clock import monotonic
from ._explorer import Session
from .testing import Cluster, ProgramError

_LISTS = ("faults", "apis", "clients")
_INTERRUPT_AGAIN = 2.0


def _settings(explore: object) -> dict[str, Any]:
    settings: dict[str, Any] = {} if explore is True else dict(_arguments.pairs("explore", explore))
    for name, value in settings.items():
        if name in _LISTS:
            settings[name] = [_arguments.instance(name, entry, str) for entry in _arguments.items(name, value)]
        elif name == "all":
            _arguments.instance(name, value, bool)
        elif name == "repeat":
            _arguments.integer(name, value)
        elif name != "timeout":
            raise TypeError(f"explore has no setting {name!r}: use all, {', '.join(_LISTS)}, repeat or timeout")
    return settings


class _Watchdog:
    """Interrupts a test that takes too long. It does so repeatedly, because the test's clean-up may hang too."""

    def __init__(self, timeout: float) -> None:
        self.message = f"the test was still running after {timeout:g} s"
        self.has_fired = False
        self._timeout = timeout
        self._deadline = float("inf")

    @contextlib.contextmanager
    def watching(self) -> Iterator[None]:
        if threading.current_thread() is not threading.main_thread():  # which alone gets signals
            yield
            return
        done = threading.Event()
        thread = threading.Thread(target=self._watch, args=(done, threading.get_ident()), daemon=True)
        previous = signal.signal(signal.SIGUSR2, self._interrupt)  # pytest-timeout has SIGALRM
        thread.start()
        try:
            self._deadline = monotonic() + self._timeout
            yield
        finally:
            self._deadline = float("inf")
            done.set()
            thread.join()
            signal.signal(signal.SIGUSR2, previous or signal.SIG_DFL)

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """A program has its own timeout."""
        left, self._deadline = self._deadline - monotonic(), float("inf")
        try:
            yield
        finally:
            self._deadline = monotonic() + left

    def _watch(self, done: threading.Event, main: int) -> None:
        while not done.wait(0.1):
            if monotonic() >= self._deadline:
                signal.pthread_kill(main, signal.SIGUSR2)

    def _interrupt(self, *ignored: object) -> None:
        if monotonic() >= self._deadline:
            self._deadline = monotonic() + _INTERRUPT_AGAIN
            self.has_fired = True
            pytest.fail(self.message)


class _Run:
    """One run. Only the test's body meets the fault, and its fixtures do not."""

    def __init__(self, session: Session, timeout: float) -> None:
        self.failure = ""
        self.output = ""
        self.is_skipped = False
        self._session = session
        self._watchdog = _Watchdog(timeout)
        session.while_running = self._watchdog.paused

    @contextlib.contextmanager
    def body(self, cluster: Cluster) -> Iterator[None]:
        self._session.call("open", url=cluster.fault_url, client=cluster._config)
        cluster._session = self._session
        try:
            with self._watchdog.watching():
                yield
        finally:
            cluster._session = None
            with contextlib.suppress(errors.IllegalStateError):  # the next call reports it
                self._session.call("close")

    def add(self, item: pytest.Item, call: pytest.CallInfo[None]) -> None:
        if self._watchdog.has_fired and not call.excinfo:  # the test may have caught the interruption
            self.failure = self._watchdog.message
        if self.failure or not call.excinfo:
            return
        error = call.excinfo.value
        self.is_skipped = isinstance(error, (pytest.skip.Exception, pytest.xfail.Exception))
        lines = [entry.lineno + 1 for entry in call.excinfo.traceback if entry.path == item.path]
        place = f" at {item.path.name}:{lines[-1]}" if lines else ""
        if isinstance(error, ProgramError):
            self.failure, self.output = error.reason, error.output
        elif self._watchdog.has_fired:
            self.failure, self.output = self._watchdog.message, f"It was interrupted{place}."
        else:
            self.failure = f"the {'test' if call.when == 'call' else call.when} failed{place}"
            self.output = call.excinfo.exconly().encode(errors="replace").decode()


class Exploration:
    """Does the explorer's runs without reporting them. The test's ordinary run follows, and reports the result."""

    def __init__(self, item: pytest.Item, timer: object) -> None:
        self._timer = timer  # the settings of pytest-timeout, whose limit applies to each run
        self.run: _Run | None = None
        self.passed = True
        self.text = ""
        self._item = item
        self._shown = ""

    def explore(self, explore: object) -> None:
        try:
            with contextlib.closing(Session()) as session:
                self._explore(session, _settings(explore))
        except (TypeError, ValueError, errors.KafkaError) as error:
            self.passed, self.text = False, f"Nothing was explored: {error}"
        except KeyboardInterrupt:
            print(f"\n{self.text}", end="")
            raise
        finally:
            self.run = None
            self._show("")

    def _explore(self, session: Session, settings: dict[str, Any]) -> None:
        config = self._item.config
        timeout = _arguments.seconds("timeout", settings.pop("timeout", 60))
        if replay := config.getoption("klamm_replay"):
            settings["replay"] = replay
        file = os.path.relpath(self._item.path, config.invocation_params.dir)
        test = shlex.quote(f"{file}::{self._item.nodeid.partition('::')[2]}")
        session.call("explore", command=f"pytest {test} --klamm-replay ", **settings)
        while "fault" in (step := session.call("next")):
            run = _Run(session, timeout)
            self.run = run
            self._run_once(step["fault"], keeps_output=bool(replay))
            if run.is_skipped and step["fault"] == "none":
                return
            done = session.call("finish", failure=run.failure, output=run.output, skipped=run.is_skipped)
            self.text = done["findings"]
            self._show(done["progress"])
        self.passed, self.text = step["passed"], step["text"].strip()

    def _run_once(self, fault: str, keeps_output: bool) -> None:
        item: Any = self._item
        properties = list(item.user_properties)
        attributes = getattr(getattr(item, "instance", None), "__dict__", {})  # pytest keeps a method's `self`
        before = dict(attributes)
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("KLAMM_FAULT", fault)
            plugins = item.config.pluginmanager
            silent = plugins.subset_hook_caller("pytest_runtest_logreport", plugins.get_plugins())
            patch.setattr(plugins.hook, silent.name, silent)  # subtests report themselves despite log=False
            runtestprotocol(item, log=False, nextitem=item.parent)  # which keeps the fixtures of wider scopes
        item.user_properties[:] = properties
        attributes.clear()
        attributes.update(before)
        if self._timer:
            item.ihook.pytest_timeout_cancel_timer(item=item)
            item.ihook.pytest_timeout_set_timer(item=item, settings=self._timer)
        if not keeps_output or fault == "none":
            item._report_sections.clear()

    def _show(self, line: str) -> None:
        config = self._item.config
        terminal = config.pluginmanager.get_plugin("terminalreporter")
        if terminal is None or hasattr(config, "workerinput"):
            return
        if config.getoption("verbose") > 0 or not os.isatty(1):
            if line and config.getoption("verbose") >= 0:
                terminal.write_line(f"{self._item.name} {line}")
        else:  # only the counter, after the dots; pytest must not count its width
            counter = line.partition(" ")[0]
            terminal.flush()
            os.write(1, ("\b \b" * len(self._shown) + counter).encode())
            self._shown = counter
