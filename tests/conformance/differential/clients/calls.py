"""Makes single calls on an interpreter, and tracks its clients. The steps are built from these."""

import contextlib
import dataclasses
import time

STEP_SECONDS = 40
CLIENT_SETTINGS = ["retry.backoff.ms=10", "retry.backoff.max.ms=100", "enable.metrics.push=false"]


class ProgramStuck(Exception):
    """The program cannot go on."""


class Rejected(Exception):
    """A call threw an exception, which ends its step."""


class Skipped(Exception):
    """The step's client does not exist, or its result would depend on timing."""


def attempts(goal):
    """Yields until the step's time is over."""
    deadline = time.monotonic() + STEP_SECONDS
    while time.monotonic() < deadline:
        yield
        time.sleep(0.005)
    raise ProgramStuck(f"not within {STEP_SECONDS} s: {goal}")


def wait_for(goal, condition):
    next(True for _ in attempts(goal) if condition())


def pairs(words):
    return [word.split("=", 1) for word in words]


def numbers(words):
    return {key: int(value) for key, value in pairs(words)}


def threw(reply):
    return bool(reply) and reply[0].startswith("!")


@dataclasses.dataclass
class Client:
    settings: dict
    arguments: list  # of the call that created it
    subscription: tuple = ()  # the method, followed by the topics
    listener: str = ""
    has_new_pattern: bool = False  # since the last rebalance
    awaits_first_poll: bool = False  # since the last subscribe()
    has_joined: bool = False
    assigned_after_joining: bool = False
    in_transaction: bool = False
    has_sent: bool = False  # in this transaction
    has_failed: bool = False  # in this transaction
    is_fenced: bool = False

    @property
    def is_classic(self):
        return self.settings.get("group.protocol") != "consumer"

    @property
    def instance_id(self):
        return self.settings.get("group.instance.id")


class Calls:
    """`channel` sends a line to the interpreter and returns its reply."""

    def __init__(self, channel, bootstrap, prefix, is_java):
        self.channel, self.bootstrap, self.prefix, self.is_java = channel, bootstrap, prefix, is_java
        self.clients, self.has_moved_leader = {}, False

    def _real(self, text):
        return text.replace("$", self.prefix)

    def _client(self, name):
        if name not in self.clients:
            raise Skipped
        return self.clients[name]

    def _try(self, client, *words):
        self._client(client)
        return self.channel(self._real(" ".join(map(str, [client, *words])))).replace(self.prefix, "$").split()

    def _call(self, *words):
        if threw(reply := self._try(*words)):
            raise Rejected(" ".join(reply))
        return reply

    def _create(self, name, settings, *options):
        settings = [f"bootstrap.servers={self.bootstrap}", f"client.id={name}", *CLIENT_SETTINGS, *settings]
        self.clients[name] = Client(dict(pairs(settings)), [*options, *settings])
        if reply := self._try(name, "new", *options, *settings):
            raise ProgramStuck(f"cannot create {name}: {reply}")

    def _positions(self, consumer, notes):
        """Asks for all positions, because asking for one starts the lookup of the others."""
        partitions = sorted(self._call(consumer, "assignment"))
        if self._try(consumer, "position", *partitions) == ["!NoOffsetForPartitionException"]:
            notes.append(f"{consumer}:!NoOffsetForPartitionException")
            self._call(consumer, "seekToBeginning")
        return numbers(self._call(consumer, "position", *partitions))

    def _validate_positions(self, consumer):
        """A commit omits the positions that await validation after a leader change."""
        if self.has_moved_leader:
            with contextlib.suppress(Rejected):
                self._positions(consumer, [])
