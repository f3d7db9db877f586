"""A real cluster for tests, with faults. The code under test can use any Kafka client.

    with klamm.testing.Cluster(nodes=3) as kafka:
        kafka.produce("orders", [b"tea"])
        kafka.kill(kafka.leader("orders", 0))
        assert kafka.values("orders") == [b"tea"]

A `Cluster` has all methods of `Kit` and `Faults`. A `Peer` is a node's id, or "clients" for all clients.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import selectors
import shutil
import subprocess
import tempfile
import time
import urllib.parse
import warnings
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import IO, Any, Self

from . import Admin, ConfigResource, ConfigResourceType, Consumer, ConsumerRecord, NewTopic, OffsetSpec, Producer
from . import TopicPartition, _arguments, errors
from ._client import setting
from ._clock import monotonic
from ._explorer import KLAMM, Session
from ._faults import TIMEOUT, Faults, Peer, RecordedRequest, RequestFilter
from ._types import Config, Data, Headers

__all__ = ["Cluster", "Faults", "Kit", "Peer", "ProgramError", "RecordedRequest", "RequestFilter"]

_RETRY_MS = 10
_HOUR = 3600
_START_AND_STOP_TIMEOUT = 60


class ProgramError(AssertionError):
    """A program of Cluster.run() has failed. Java's clients have no counterpart."""

    def __init__(self, reason: str, output: str) -> None:
        super().__init__(reason, output)
        self.reason = reason
        self.output = output

    def __str__(self) -> str:
        return "\n".join([self.reason, *self.output[-4000:].splitlines()])


class _Call:
    """The client settings and the deadline of one call. It makes new clients, so that their metadata is never stale."""

    def __init__(self, config: Config, timeout: float, check_open: Callable[[], None]) -> None:
        check_open()
        self._check_open = check_open
        self.timeout = min(_arguments.seconds("timeout", timeout, TIMEOUT), _HOUR)
        self._end = monotonic() + self.timeout
        self.config = {
            **config,
            "client.id": "klamm-fault-injector",  # the nodes apply no link or request fault to it
            "retry.backoff.ms": _RETRY_MS,
            "request.timeout.ms": 2000,  # moves on from a paused node
        }

    def reader(self, uncommitted: bool) -> Consumer:
        return Consumer(
            {
                **self.config,
                "isolation.level": "read_uncommitted" if uncommitted else "read_committed",
                "auto.offset.reset": "earliest",
                "allow.auto.create.topics": False,
                "fetch.max.wait.ms": _RETRY_MS,
            }
        )

    def left(self) -> float:
        """Returns the time limit for a request. It is never tiny, so that check() can report the last response."""
        return max(self._end - monotonic(), 5)

    def check(self, state: str) -> None:
        self._check_open()
        if monotonic() >= self._end:
            raise errors.KafkaTimeoutError(f"{state} (waited {self.timeout:g} s)")

    def end_offsets(self, topic: str) -> dict[TopicPartition, int]:
        """Returns the high watermarks of a topic, waiting until it exists."""
        with self.reader(uncommitted=True) as consumer:
            while not (partitions := consumer.partitions_for(topic, timeout=self.left())):
                self.check(f"topic {topic} does not exist")
                time.sleep(_RETRY_MS / 1000)
            return consumer.end_offsets(partitions, timeout=self.left())

    def unacknowledged(self, admin: Admin, reader: Consumer, group: str, parts: list[TopicPartition]) -> str | None:
        """Describes the first partition that a share group has not finished, and removes those before it."""
        offsets = admin.list_share_group_offsets(group, timeout=self.left())
        while parts:
            part = parts[0]
            at = offsets.get(part)
            if at and at.error:
                raise at.error
            lag, start = (at.lag, at.start_offset) if at else (None, None)
            # The lag also counts markers and aborted records, until a member fetches past them.
            if lag != 0 and self.has_records_from(admin, reader, part, start or 0):
                state = "no start offset" if lag is None else f"a lag of {lag}"
                return f"{state} in {part.topic}-{part.partition}"
            del parts[0]
        return None

    def has_records_from(self, admin: Admin, reader: Consumer, part: TopicPartition, offset: int) -> bool:
        """Returns False if `reader` finds no record from `offset` on, and no open transaction hides any."""
        end = admin.list_offsets({part: OffsetSpec.LATEST}, timeout=self.left())[part].offset
        if reader.end_offsets([part], timeout=self.left())[part] < end:
            return True
        reader.assign([part])
        reader.seek(part, offset)
        deadline = monotonic() + self.left()
        while reader.position(part, timeout=self.left()) < end:
            if reader.poll(_RETRY_MS / 1000) or monotonic() >= deadline:
                return True
        return False


class Kit(Faults):
    """Prepares and inspects a running cluster. Its requests bypass request faults and the faults of client links.

    `config` has the settings that a client needs to connect. `fault_url` is the endpoint of `--fault-port`, which only
    the methods of Faults need. A wait that expires raises KafkaTimeoutError. Any thread may call the methods.
    """

    bootstrap_servers: str
    """The value for a client's bootstrap.servers, such as "127.0.0.1:41237"."""
    fault_url: str | None
    """The HTTP endpoint for fault commands. Its path is a secret, which keeps the machine's other users out."""

    def __init__(self, config: Config, fault_url: str | None = None) -> None:
        self._config = dict(_arguments.pairs("config", config))
        self.bootstrap_servers = setting("bootstrap.servers", self._config.get("bootstrap.servers"))
        self.fault_url = fault_url

    def client_config(self) -> dict[str, Any]:
        """Returns the settings that a client needs to connect, with Java's keys."""
        return dict(self._config)

    def create_topic(
        self,
        topic: str,
        partitions: int | None = None,
        *,
        replication_factor: int | None = None,
        configs: Config | None = None,
        timeout: float = TIMEOUT,
    ) -> None:
        """Creates a topic and waits until its partitions have leaders. None uses the cluster's default.

        Raises KafkaTimeoutError after `timeout` seconds, and the errors of Admin.create_topics(), such as
        TopicExistsError. Concurrent calls for one name may all succeed.
        """
        call = self._call(timeout)
        new = NewTopic(topic, partitions=partitions, replication_factor=replication_factor, configs=configs)
        with Admin(call.config) as admin:
            admin.create_topics([new], validate_only=True, timeout=call.left())
            with contextlib.suppress(errors.TopicExistsError):  # a slow request was sent twice
                admin.create_topics([new], timeout=call.left())
        call.end_offsets(topic)

    def create_share_group(self, group: str, topics: Iterable[str], *, timeout: float = TIMEOUT) -> None:
        """Makes a share group start at the first record of these topics. By default it skips their earlier records.

        Waits until the topics exist. Raises KafkaTimeoutError after `timeout` seconds, and a KafkaError named
        NON_EMPTY_GROUP if the group has members.
        """
        call = self._call(timeout)
        partitions = [part for topic in _arguments.items("topics", topics) for part in call.end_offsets(topic)]
        with call.reader(uncommitted=True) as consumer, Admin(call.config) as admin:
            starts = consumer.beginning_offsets(partitions, timeout=call.left())
            admin.alter_share_group_offsets(group, starts, timeout=call.left())

    def produce(
        self,
        topic: str,
        values: Iterable[Data],
        *,
        key: Data = None,
        partition: int | None = None,
        headers: Headers = None,
        timeout: float = TIMEOUT,
    ) -> None:
        """Sends one record for each value, and waits until all are stored.

        timeout: in seconds, for each record. Less than 5 counts as 5.

        Raises the error of the first record that fails, such as KafkaTimeoutError or RecordTooLargeError.
        """
        if isinstance(values, Mapping):  # iterating would send its keys
            raise _arguments.wrong_type("values", "a list", values)
        call = self._call(timeout)
        limits = dict.fromkeys(("max.block.ms", "delivery.timeout.ms"), int(call.left() * 1000))
        with Producer({**call.config, **limits, "linger.ms": 0}) as producer:
            for index, value in enumerate(_arguments.items("values", values)):
                producer.send(topic, value, key=key, partition=partition, headers=headers)
                if index == 0:
                    producer.flush()  # otherwise each record would wait for a missing topic

    def records(
        self, topic: str, *, at_least: int = 0, uncommitted: bool = False, timeout: float = TIMEOUT
    ) -> list[ConsumerRecord]:
        """Returns all records of a topic, ordered by partition and offset.

        Waits until the topic exists, has `at_least` records, and its open transactions have ended. Leaves out aborted
        records. With `uncommitted`, includes the records of open and aborted transactions instead.

        Raises KafkaTimeoutError after `timeout` seconds.
        """
        _arguments.integer("at_least", at_least)
        call = self._call(timeout)
        ends = call.end_offsets(topic)
        found: list[ConsumerRecord] = []
        with call.reader(_arguments.instance("uncommitted", uncommitted, bool)) as consumer:
            unread = list(ends)
            consumer.assign(unread)
            while True:
                while unread and consumer.position(unread[-1], timeout=call.left()) >= ends[unread[-1]]:
                    unread.pop()
                if unread:
                    call.check(f"cannot read topic {topic} to its end: a transaction may be open")
                elif len(found) < at_least:
                    call.check(f"topic {topic} has {len(found)} of {at_least} records")
                else:
                    return sorted(found, key=lambda record: record.partition)
                found += consumer.poll(_RETRY_MS / 1000)

    def values(
        self, topic: str, *, at_least: int = 0, uncommitted: bool = False, timeout: float = TIMEOUT
    ) -> list[bytes | None]:
        """Returns the values of records(). Raises KafkaTimeoutError after `timeout` seconds."""
        records = self.records(topic, at_least=at_least, uncommitted=uncommitted, timeout=timeout)
        return [record.value for record in records]

    def await_committed(self, group: str, topic: str, partition: int, offset: int, *, timeout: float = TIMEOUT) -> int:
        """Waits until a group has committed `offset` or a later one for a partition. Returns the committed offset.

        Raises KafkaTimeoutError after `timeout` seconds.
        """
        part = TopicPartition(_arguments.instance("topic", topic, str), _arguments.integer("partition", partition))
        _arguments.integer("offset", offset, 64)
        call = self._call(timeout)
        with Admin(call.config) as admin:
            while True:
                found = admin.list_consumer_group_offsets(group, timeout=call.left()).get(part)
                if found and found.offset >= offset:
                    return found.offset
                committed = found.offset if found else "nothing"
                call.check(f"group {group} has committed {committed} for {topic}-{partition}, not {offset}")
                time.sleep(_RETRY_MS / 1000)

    def await_acknowledged(self, group: str, topic: str, *, timeout: float = TIMEOUT) -> None:
        """Waits until a share group has accepted, archived or skipped every record of a topic.

        Unlike the group's lag, it ignores transaction markers and skipped aborted records at the end of a partition.

        Raises KafkaTimeoutError after `timeout` seconds.
        """
        call = self._call(timeout)
        partitions = [part for part, end in call.end_offsets(topic).items() if end > 0]
        resource = ConfigResource(ConfigResourceType.GROUP, group)
        with Admin(call.config) as admin:
            isolation = admin.describe_configs([resource], timeout=call.left())[resource].get("share.isolation.level")
            with call.reader(uncommitted=not isolation or isolation.value != "read_committed") as reader:
                while partitions and (state := call.unacknowledged(admin, reader, group, partitions)):
                    call.check(f"share group {group} has {state}")
                    time.sleep(_RETRY_MS / 1000)

    def run_scenario(self, commands: str) -> str:
        if not self.fault_url:
            raise errors.IllegalStateError(f"the cluster at {self.bootstrap_servers} has no fault endpoint")
        url = urllib.parse.urlsplit(self.fault_url)
        try:  # urllib would use the proxy from the environment
            with contextlib.closing(http.client.HTTPConnection(url.netloc, timeout=2 * _HOUR)) as connection:
                connection.request("POST", url.path, _arguments.text("commands", commands))
                response = connection.getresponse()
                output = response.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            raise errors.IllegalStateError(f"the fault endpoint at {url.netloc} is not responding") from error
        if response.status == 200:
            return output
        kinds = {400: errors.IllegalArgumentError, 504: errors.KafkaTimeoutError}
        raise kinds.get(response.status, errors.IllegalStateError)(output.strip())

    def _call(self, timeout: float) -> _Call:
        return _Call(self._config, timeout, self._check_open)

    def _check_open(self) -> None:
        """Does nothing, because only a Cluster can be closed."""


class _Tool:
    """A process of `klamm cluster start`. It removes the nodes and their directory when this process dies."""

    def __init__(self, options: list[str]) -> None:
        self._owner = os.getpid()
        self._final_log = ""
        self.description: dict[str, Any] = {}
        self.log: IO[bytes] = tempfile.TemporaryFile("a+b", buffering=0)  # its stderr; later, the log of the nodes
        self._process = subprocess.Popen(
            [KLAMM, "cluster", "start", "--json", "--stop-on-eof", f"--parent={self._owner}", *options],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self.log,
            start_new_session=True,  # so that it survives a kill of our process group, and can clean up
        )

    def await_ready(self) -> list[str]:
        """Returns the tool's warnings about the settings."""
        assert self._process.stdout
        with selectors.DefaultSelector() as selector:
            selector.register(self._process.stdout, selectors.EVENT_READ)
            if not selector.select(_START_AND_STOP_TIMEOUT):
                raise errors.KafkaTimeoutError(f"the cluster did not start in time:\n{self.read_log()}")
        if not (line := self._process.stdout.readline()):
            raise errors.KafkaError(f"cannot start the cluster: {self.read_log().strip()}")
        self.description = json.loads(line)
        messages = self.read_log()
        with self.log:
            self.log = open(self.description["log"], "a+b", buffering=0)  # it stays readable when the tool deletes it
        return re.findall(r"^warning: (.*)", messages, re.M)

    def read_log(self) -> str:
        if self.log.closed:
            return self._final_log
        return os.pread(self.log.fileno(), os.fstat(self.log.fileno()).st_size, 0).decode(errors="replace")

    def stop(self) -> None:
        if os.getpid() != self._owner:
            return
        with self.log, self._process as process:
            process.terminate()
            try:
                process.communicate(timeout=_START_AND_STOP_TIMEOUT)
            except subprocess.TimeoutExpired:
                process.kill()
            self._final_log = self.read_log()
        if process.returncode < 0 and self.description:
            shutil.rmtree(self.description["directory"], ignore_errors=True)


class Cluster(Kit):
    """Starts 1 to 9 nodes as processes, on free ports and in a temporary directory, and waits until they are ready.

    `config` has broker settings. Topics get up to three replicas by default. With `users`, a mapping of names to
    passwords, clients must log in with PLAIN or SCRAM. `acls` enforces ACLs, and needs a user "admin", who may do
    anything. `tls` turns on TLS, with the certificate in `directory / "certificate.pem"`. `registry` adds a schema
    registry at `registry_url`. With `shortcuts=False`, clients wait and retry where they would on Apache Kafka: the
    first request for a new topic fails, a new group waits 3 s, and a killed leader is replaced only after 9 s.

    The nodes and their data are removed by close(), by the garbage collector, or when this process dies.

    Raises KafkaError with the nodes' log if they cannot start, or KafkaTimeoutError after 60 seconds. In Java, Spring's
    EmbeddedKafkaBroker and Testcontainers' KafkaContainer serve this purpose.
    """

    bootstrap_servers: str
    """The value for a client's bootstrap.servers: the addresses of all nodes, separated by commas."""
    nodes: list[int]
    """The ids of the nodes, from 1."""
    directory: pathlib.Path
    """The temporary directory with the nodes' data, and the clients' certificate and settings."""

    def __init__(
        self,
        nodes: int = 1,
        *,
        config: Config | None = None,
        users: Mapping[str, str] | None = None,
        acls: bool = False,
        tls: bool = False,
        registry: bool = False,
        shortcuts: bool = True,
    ) -> None:
        options = [f"--nodes={_arguments.integer('nodes', nodes, least=1)}", "--fault-port=0"]
        settings = {key: setting(key, value) for key, value in _arguments.pairs("config", config or {})}
        options += [f"--{name}" for name, on in (("acls", acls), ("tls", tls)) if _arguments.instance(name, on, bool)]
        if _arguments.instance("registry", registry, bool):
            options.append("--registry-port=0")
        if not _arguments.instance("shortcuts", shortcuts, bool):
            options.append("--no-shortcuts")
        passwords = dict(_arguments.pairs("users", users or {}))
        for user, password in passwords.items():
            if ":" in _arguments.instance("a name in users", user, str):
                raise ValueError("a name in users must not contain a colon")
            _arguments.instance("a password in users", password, str)
        self._session: Session | None = None  # set while the test is being explored
        with contextlib.ExitStack() as stack:  # every user of the machine can read a command line
            for option, name, entries in (("--override-file", "config", settings), ("--user-file", "users", passwords)):
                if entries:
                    file = stack.enter_context(tempfile.NamedTemporaryFile(prefix=f"klamm-{name}-", buffering=0))
                    file.write(_properties_text(entries).encode())
                    options.append(f"{option}={file.name}")
            self._tool = _Tool(options)
            self._finalizer = weakref.finalize(self, self._tool.stop)
            self._finalizer.atexit = False  # clients flush at exit, and the tool stops by itself afterwards
            try:
                found = self._tool.await_ready()
            except BaseException:
                self.close()
                raise
        for warning in found:  # such as a misspelt key
            warnings.warn(warning, stacklevel=2)
        ready = self._tool.description
        self.nodes = [node["id"] for node in ready["nodes"]]
        self.directory = pathlib.Path(ready["directory"])
        super().__init__({"bootstrap.servers": ready["bootstrap"]}, ready["faults"])
        if users:
            self._config = self.client_config("admin" if "admin" in users else min(users))
        elif tls:
            self._config |= _read_properties(self.directory / "client.properties")

    def client_config(self, user: str | None = None) -> dict[str, Any]:
        """Returns the settings for a client, with Java's keys. The default user is "admin", or else the first.

        Raises IllegalArgumentError if the cluster has no such user.
        """
        if user is None:
            return super().client_config()
        file = self.directory / f"client-{_arguments.instance('user', user, str)}.properties"
        if not file.exists():
            raise errors.IllegalArgumentError(f"the cluster has no user {user!r}")
        return self._config | _read_properties(file)

    @property
    def registry_url(self) -> str:
        """The value for schema.registry.url. Ids start at 1 in each cluster, so do not share a registry client.

        Raises IllegalStateError unless the cluster was started with registry=True.
        """
        if "registry" not in self._tool.description:
            raise errors.IllegalStateError("the cluster has no schema registry: pass registry=True")
        return str(self._tool.description["registry"])

    def run(
        self,
        command: Sequence[str | os.PathLike[str]],
        *,
        until_committed: str | Sequence[str] = (),
        env: Mapping[str, str] | None = None,
        cwd: str | os.PathLike[str] = ".",
        timeout: float = 60,
    ) -> str:
        """Runs a program, waits until it ends, then prints and returns the last MiB of its output and error output.

        The program gets this process's environment, the variables of `klamm explore`, such as KAFKA_BOOTSTRAP_SERVERS,
        and `env`. KLAMM_RUN_DIR is `directory / "run"`. For a service that never exits, name its group or groups in
        `until_committed`: it gets SIGTERM when they have no lag. Processes that it leaves behind are killed.

        In a test with @pytest.mark.kafka(explore=True), only such programs meet faults. The explorer also crashes
        them, and restarts them up to three times.

        Raises ProgramError if the program fails, prints more than 64 MiB, or runs for more than `timeout` seconds.
        """
        self._check_open()
        if not (words := [_raw(word) for word in _arguments.items("command", command)]):
            raise ValueError("command must not be empty")
        groups = [until_committed] if isinstance(until_committed, str) else until_committed
        variables = {"KLAMM_FAULT": "none", **os.environ, **self._variables(), **(env or {})}
        arguments = dict(
            command=words,
            directory=_raw(os.path.abspath(cwd)),
            environment={_raw(name): _raw(value) for name, value in variables.items()},
            timeout=round(min(_arguments.seconds("timeout", timeout), 24 * _HOUR) * 1000),
            groups=[_arguments.instance("until_committed", group, str) for group in groups],
        )
        with contextlib.ExitStack() as stack:
            if not (session := self._session):
                session = stack.enter_context(contextlib.closing(Session()))
                session.call("open", url=self.fault_url, client=self._config)
            with session.while_running():
                result = session.call("run", **arguments)
        print(result["output"], end="")
        if result["failure"]:
            raise ProgramError(result["failure"], result["output"])
        return str(result["output"])

    def _variables(self) -> dict[str, str]:
        (self.directory / "run").mkdir(exist_ok=True)
        ready = self._tool.description | {"run": str(self.directory / "run")}
        keys = {
            "KAFKA_BOOTSTRAP_SERVERS": "bootstrap",
            "KLAMM_BOOTSTRAP": "bootstrap",
            "KLAMM_FAULTS": "faults",
            "KLAMM_CLUSTER_DIR": "directory",
            "KLAMM_RUN_DIR": "run",
            "SCHEMA_REGISTRY_URL": "registry",
        }
        # The developer's own client settings are for another cluster.
        return {name: ready[key] for name, key in keys.items() if key in ready} | {"KLAMM_CONFIG": ""}

    def logs(self) -> str:
        """Returns the log lines of all nodes, and the fault commands between them. Also works after close()."""
        return self._tool.read_log()

    def run_scenario(self, commands: str) -> str:
        self._check_open()
        self._tool.log.write(b"> " + _arguments.text("commands", commands) + b"\n")
        return super().run_scenario(commands)

    def close(self) -> None:
        """Kills the nodes and deletes their data. In a forked child, it leaves them to the parent.

        It is safe to close twice. Later requests and fault commands raise ClosedError.
        """
        self._finalizer()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _check_open(self) -> None:
        if not self._finalizer.alive:  # another cluster may have the ports by now
            raise errors.ClosedError("the cluster is closed")


def _raw(text: str | os.PathLike[str]) -> str:
    """Returns one character for each byte that the system would get, because JSON cannot carry other encodings."""
    return os.fsencode(text).decode("latin-1")


def _properties_text(entries: Mapping[str, str]) -> str:
    def escaped(text: str) -> str:
        return re.sub(r"[\x00-\x20\\=:#!]", lambda match: f"\\u{ord(match[0]):04x}", text)

    return "".join(f"{escaped(key)}={escaped(value)}\n" for key, value in entries.items())


def _read_properties(file: pathlib.Path) -> dict[str, str]:
    """Reads a file of `klamm cluster start`, which escapes only line breaks and backslashes."""
    entries = re.findall(r"^(.*?)=(.*)", file.read_text(encoding="utf-8"), re.M)
    return {key: re.sub(r"\\(.)", lambda match: match[1].replace("n", "\n"), value) for key, value in entries}
