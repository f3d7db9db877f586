"""What all clients share: configuration, and closing by a call, by the garbage collector or at exit."""

import _thread
import abc
import asyncio
import atexit
import concurrent.futures
import contextlib
import ctypes
import functools
import inspect
import math
import os
import sys
import threading
import traceback
import warnings
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, ClassVar, Concatenate, NoReturn, Self

from . import _advice, _arguments, _library, _native, errors
from . import _c as c
from ._clock import monotonic
from ._driver import LEVELS, Driver, apply_log_variable, is_in_hub, log, run
from ._library import Handle
from ._reports import Reports
from ._types import Config, Health, Metric, OAuthBearerToken, TokenCallback

EXIT_TIMEOUT = 10.0
"""Seconds to close a client after Ctrl-C, or one that the application left open, unless that is a producer."""
_TURNS_TO_READ = 4  # of the loop, until a failure has reached a task that awaits it through wait_for() or the like
_TOKEN_THREAD = "klamm-token"

_open: set[Backend] = set()
ctypes.pythonapi.Py_IncRef(ctypes.py_object(_open))  # I/O threads use the mailboxes even while Python shuts down


def setting(key: str, value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, (list, tuple)):
        return ",".join(setting(key, item) for item in value)
    if isinstance(value, (str, os.PathLike)):
        return os.fsdecode(value)
    if isinstance(value, (int, float)):
        return str(value)
    if str(key).endswith(("serializer", "partitioner")):
        raise TypeError(f"config[{key!r}] cannot be an object: pass it to the client as {key.replace('.', '_')}=")
    if callable(value):
        raise TypeError(
            f"config[{key!r}] cannot be a function: "
            "use exceptions, logging, metrics() or oauth_bearer_token_callback"
        )
    raise _arguments.wrong_type(f"config[{key!r}]", "str, a number, bool, a path or a list", value)


class _TokenSource:
    """Runs the application's token callback on a thread of its own.

    The library waits for provide() when it closes, and neither a timeout nor Ctrl-C could end that wait. So provide()
    fails once a step of closing has blocked for a second. If a listener was only slow, the library asks again and gets
    the same call's token.
    """

    def __init__(self, function: TokenCallback) -> None:
        self.deadline = math.inf
        self._function = function
        self._call: concurrent.futures.Future[object] | None = None

    def provide(self, out: int) -> None:
        try:
            token = _arguments.instance("the result of oauth_bearer_token_callback", self._wait(), OAuthBearerToken)
            for name, value in _arguments.pairs("extensions", token.extensions):
                c.oauth_bearer_token_set_extension(out, *_arguments.texts("extensions", (name, value)))
            c.oauth_bearer_token_set(
                out, _arguments.text("value", token.value), _arguments.millis("expires_at", token.expires_at)
            )
        except Exception as error:
            reason = f"{type(error).__name__}: {error}".replace("\0", "\\0")
            c.oauth_bearer_token_set_failure(out, reason.encode(errors="replace"))

    def is_caller(self) -> bool:
        """Says whether this thread fetches a token. A flag could be set too late for the garbage collector."""
        for frame, _ in traceback.walk_stack(inspect.currentframe()):
            if frame.f_code is _TokenSource.provide.__code__:
                return True
            if frame.f_code.co_qualname == "Thread._bootstrap":  # current_thread() is wrong while a thread starts
                return bool(frame.f_locals["self"].name == _TOKEN_THREAD)
        return False

    def _wait(self) -> object:
        if not inspect.isbuiltin(_thread.start_new_thread):  # gevent's thread would end with the library's
            return self._function()
        call = self._call
        if call is None:
            call = concurrent.futures.Future()
            threading.Thread(target=self._run, args=(call,), name=_TOKEN_THREAD, daemon=True).start()
            self._call = call
        while not concurrent.futures.wait([call], 0.2).done:
            if monotonic() > self.deadline:
                raise TimeoutError("the callback has not returned yet")
        self._call = None
        return call.result()

    def _run(self, call: concurrent.futures.Future[object]) -> None:
        try:
            call.set_result(self._function())
        except BaseException as error:
            call.set_exception(error)


class Backend(abc.ABC):
    """A client's state and operations, for its blocking and its asyncio form. It stays alive until it is closed."""

    kind: ClassVar[str]  # as in klamm_KIND_new
    timeout_keys: ClassVar[tuple[str, ...]] = ()  # for seconds_of(); only the library expands variables

    def __init__(self, config: Config, token_callback: TokenCallback | None, blocks: bool) -> None:
        self.config = {key: setting(key, value) for key, value in _arguments.pairs("config", config)}
        if provided := [key for key in self.timeout_keys if "${" in self.config.get(key, "")]:
            raise errors.ConfigError(
                f"in Python, {', '.join(provided)} cannot come from a config provider: set a number"
            )
        self.token_callback = _arguments.function("oauth_bearer_token_callback", token_callback)
        self.is_closing = False
        self.blocks = blocks
        self._tasks: set[asyncio.Future[Any]] = set()
        self._driver: Driver | None = Driver(blocks)
        self.reports = self._driver.reports
        self._tokens = _TokenSource(token_callback) if token_callback else None
        token_target: object = self._tokens and (self._tokens.provide, [])
        self._handle: Handle | None = Handle(self.kind, keep=(self._driver, token_target))
        create = getattr(c, f"{self.kind}_new")
        try:
            create(self._native_config(token_target), *self.options(), self._handle.out)
        except errors.ConfigError as error:
            _advice.add_to_error(error)
            raise

    def options(self) -> tuple[object, ...]:
        """Returns the arguments of klamm_KIND_new between the configuration and the output."""
        return ()

    @abc.abstractmethod
    async def finish(self, timeout: float | None) -> None:
        """Waits until the client has closed, or has nothing left to do. May be called again, even concurrently."""

    def stop(self, handle: Handle) -> None:
        """Closes the client without waiting for a broker."""
        getattr(c, f"{self.kind}_close")(handle, 0)

    def wakeup(self) -> None:
        """Makes all calls that are waiting, or else the next that waits, raise WakeupError. close() is not interrupted.

        The work of such a call goes on in the background, as after a timeout. Only a record that is not queued yet is
        not sent. Any thread or signal handler may call it. Java has it only for consumers. Never raises.
        """
        with contextlib.suppress(errors.IllegalStateError):
            self.driver.interrupt()

    def prepare_exit(self) -> None:
        """Is called when the process ends, before any client is closed."""

    @contextlib.contextmanager
    def closing_step(self) -> Iterator[None]:
        """Surrounds a call that may complete the close, and then waits for a running token callback."""
        if self._tokens:
            self._tokens.deadline = monotonic() + 1
        try:
            yield
        finally:
            if self._tokens:
                self._tokens.deadline = math.inf

    def is_inherited(self) -> bool:
        driver = self._driver
        return driver is not None and driver.is_inherited()

    @property
    def name(self) -> str:
        return self.kind.replace("_", " ")

    @property
    def is_closed(self) -> bool:
        return self._handle is None

    @property
    def driver(self) -> Driver:
        return self.check_usable()[0]

    @property
    def handle(self) -> Handle:
        return self.check_usable()[1]

    def check_usable(self) -> tuple[Driver, Handle]:
        driver, handle = self._driver, self._handle
        if driver is None or handle is None:
            raise self.closed_error()
        if driver.is_inherited():
            raise errors.IllegalStateError(f"cannot use this {self.name} in a forked child: create a new one there")
        return driver, handle

    def closed_error(self) -> errors.ClosedError:
        return errors.ClosedError(f"the {self.name} is closed")

    def seconds_of(self, key: str, default: float) -> float:
        return int(self.config[key]) / 1000 if key in self.config else default

    def spawn[T](self, operation: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = asyncio.Task(operation)  # the loop's task factory could start it before the caller is ready
        self._tasks.add(task)  # the loop holds it only weakly
        task.add_done_callback(self._tasks.discard)
        return task

    async def wait_for_tasks(self) -> None:
        while self._tasks and not self.blocks:
            await asyncio.wait(self._tasks)

    async def close(self, timeout: float | None = None) -> None:
        _arguments.seconds("timeout", timeout)
        if self.is_inherited():
            self._driver, self._handle, self.reports = None, None, Reports()
        if self.blocks:
            await self._close(timeout)
        elif not self.is_closed:
            self.driver.attach()
            await asyncio.shield(self.spawn(self._close(timeout)))
        await self.raise_failures()  # here, so that a cancelled call leaves them for the next

    async def raise_failures(self) -> None:
        for _ in range(0 if self.blocks else _TURNS_TO_READ):
            if self.reports.failures.has_records_for_caller():
                await asyncio.sleep(0)
        try:
            self.reports.failures.raise_for_caller()
        finally:
            if self.is_closed:
                self.reports.failures.forget_callback_errors()

    async def leave(self, error: BaseException | None, timeout: float | None = None) -> None:
        """Ends a `with` block. A failure to close must not hide the block's exception."""
        if error is None:
            await self.close(timeout)
            return
        try:
            await self.close(timeout if isinstance(error, (Exception, SystemExit, GeneratorExit)) else EXIT_TIMEOUT)
        except Exception as failure:
            self._log_failure(failure)

    def abandon(self, timeout: float = EXIT_TIMEOUT, at_exit: bool = False) -> None:
        """Closes a client that the application has left open."""
        if self.is_closed or self.is_inherited():
            return
        loop = self.driver.loop
        if loop and loop.is_running() and not at_exit:
            loop.call_soon_threadsafe(lambda: self.spawn(self._close_and_log(timeout)))
            return
        if self._tokens and self._tokens.is_caller():
            return  # closing would wait for this thread; the client keeps sending, and is closed at exit
        if is_in_hub() and not at_exit:  # waiting here would stop all greenlets
            sys.modules["gevent"].spawn(self.abandon, timeout)
            return
        self.blocks = True
        self.driver.blocks = True
        run(self._close_and_log(timeout))

    async def _close_and_log(self, timeout: float) -> None:
        try:
            await self._close(timeout)
            await self.raise_failures()
        except Exception as failure:
            self._log_failure(failure)

    def _log_failure(self, failure: Exception) -> None:
        log.error("closing the %s: %s", self.name, ": ".join([*getattr(failure, "__notes__", ()), str(failure)]))

    async def _close(self, timeout: float | None) -> None:
        driver, handle = self._driver, self._handle
        if driver is None or handle is None:
            return
        self.is_closing = driver.ignores_interruptions = True
        driver.wake()
        try:
            await self.finish(timeout)
        except (asyncio.CancelledError, GeneratorExit):
            raise  # the loop is ending, so abandon() does the rest
        except BaseException as error:
            if not (isinstance(error, errors.ClosedError) and self.is_closed):  # unless another call has closed it
                self._release(driver, handle)
                raise
        self._release(driver, handle)

    def _release(self, driver: Driver, handle: Handle) -> None:
        if self._tokens:
            self._tokens.deadline = 0
        self.stop(handle)
        driver.run_callbacks()
        self._driver = None
        self._handle = None
        driver.mailbox.detach()
        driver.collect()
        driver.detach()
        _open.discard(self)

    def _native_config(self, token_target: object) -> Handle:
        config = Handle("config", c.config_new())
        apply_log_variable()
        threshold = next((level for level in (c.LOG_DEBUG, c.LOG_INFO) if log.isEnabledFor(LEVELS[level])), c.LOG_WARN)
        c.config_set_logger(config, threshold, _native.on_log, id(self.driver.mailbox))
        for key, value in self.config.items():
            name = _arguments.text("a key in config", key)
            c.config_set_unchecked(config, name, _arguments.text(key, value))
        if token_target:
            c.config_set_oauth_bearer_token_callback(config, _native.on_token, id(token_target))
        return config


@atexit.register
def _close_all() -> None:
    """Closes the producers first, because a consumer's last commit may cover the inputs of their records."""
    for backend in _open.copy():
        backend.prepare_exit()
    for closes_producers in (True, False):
        deadline = monotonic() + EXIT_TIMEOUT  # the producers may wait for longer, and must not use up the others' time
        for backend in _open.copy():
            if (backend.kind == "producer") == closes_producers:
                backend.abandon(max(deadline - monotonic(), 1), at_exit=True)


def _on_worker_exit() -> None:
    main = threading.main_thread()
    if not main.is_alive() or all(thread.daemon or thread is main for thread in threading.enumerate()):
        _close_all()
        return

    # In early versions of Python, a worker waits for its threads only after its finalizers, and has no later hook.
    def shut_down(join_threads: Callable[[], None] = getattr(threading, "_shutdown")) -> None:
        try:
            join_threads()
        finally:
            _close_all()

    setattr(threading, "_shutdown", shut_down)


def _register_worker_exit() -> None:
    """A forked worker of multiprocessing skips the atexit functions and the finalizers from before its start."""
    util = sys.modules.get("multiprocessing.util")  # an import would change the order of the atexit functions
    if util is None:
        return
    at_worker_exit = functools.partial(util.Finalize, None, exitpriority=-1)
    util.register_after_fork(_on_worker_exit, at_worker_exit)
    if util.process.parent_process():
        at_worker_exit(_on_worker_exit)


_register_worker_exit()
os.register_at_fork(after_in_child=_register_worker_exit)


class Client[C: Backend]:
    """The object that the application holds."""

    _backend: C

    def _use(self) -> C:
        return self._backend

    def _start(self, backend: C) -> None:
        _open.add(backend)
        self._backend = backend
        backend.driver.mailbox.dispatch(False)  # warnings about the configuration

    def metrics(self) -> list[Metric]:
        """Returns a snapshot of the metrics, like Java's metrics(). Any thread may call it.

        The list is empty once the client is closed. Raises IllegalStateError for a consumer in a forked child.
        """
        backend = self._use()
        handle = backend._handle  # keeps the native client alive if another thread closes it
        return _library.metrics(getattr(c, f"{backend.kind}_metrics"), handle) if handle else []

    def health(self) -> Health:
        """Says whether the client can do its work, and otherwise why not. Never waits, and any thread may call it.

        A problem begins when the client would warn that its work is stalled, usually after 5 seconds. It ends when that
        work succeeds, or 15 seconds after its last failure. A client that is closed or has failed fatally stays
        unhealthy. The call sends no request, so a client that has not tried anything yet is healthy.

        Java has no counterpart. Raises nothing.
        """
        try:
            backend = self._use()
        except errors.IllegalStateError as error:  # a transactional producer in a forked child
            return Health(str(error))
        handle = backend._handle  # keeps the native client alive if another thread closes it
        if handle is None or backend.is_closing:
            return Health(str(backend.closed_error()))
        health = _library.create("health", getattr(c, f"{backend.kind}_health"), handle)
        return Health((c.health_problem(health) or b"").decode(errors="replace"))

    def __reduce__(self) -> NoReturn:
        raise TypeError(f"cannot copy or pickle a {type(self).__name__}: pass its config instead")

    def __del__(self) -> None:
        backend = getattr(self, "_backend", None)
        if backend and not backend.is_closed and not backend.is_inherited():
            was_closing = backend.is_closing
            backend.abandon()
            if not was_closing:
                warnings.warn(f"unclosed {type(self).__name__}", ResourceWarning, source=self)


class BlockingClient[C: Backend](Client[C]):
    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        run(self._backend.leave(error))


class AsyncClient[C: Backend](Client[C]):
    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._backend.leave(error)


def plain[C: Backend, **P, T](operation: Callable[Concatenate[C, P], T]) -> Callable[Concatenate[Client[C], P], T]:
    """Makes a client's method from one of its backend that never waits."""

    def method(self: Client[C], /, *arguments: P.args, **keywords: P.kwargs) -> T:
        return operation(self._use(), *arguments, **keywords)

    return _named_like(operation, method)


def blocking[C: Backend, **P, T](
    operation: Callable[Concatenate[C, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Client[C], P], T]:
    """Makes a blocking client's method from a coroutine of its backend."""

    def method(self: Client[C], /, *arguments: P.args, **keywords: P.kwargs) -> T:
        return run(operation(self._use(), *arguments, **keywords))

    return _named_like(operation, method)


def awaiting[C: Backend, **P, T](
    operation: Callable[Concatenate[C, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Client[C], P], Coroutine[Any, Any, T]]:
    """Makes an asyncio client's method from a coroutine of its backend."""

    async def method(self: Client[C], /, *arguments: P.args, **keywords: P.kwargs) -> T:
        return await operation(self._use(), *arguments, **keywords)

    return _named_like(operation, method)


def _named_like[T](operation: Any, method: T) -> T:
    operation.__qualname__ = operation.__qualname__.replace("Backend.", ".")  # for the messages of TypeError
    functools.update_wrapper(method, operation)  # type: ignore[arg-type]
    return method
