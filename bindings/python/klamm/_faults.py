"""One method for each fault command. A test compares them with the broker's commands.def."""

import abc
import dataclasses
import json
from datetime import timedelta
from typing import Literal, TypeAlias, TypedDict, Unpack

from . import _arguments, errors

TIMEOUT = 30.0
Peer: TypeAlias = int | Literal["clients"]


class RequestFilter(TypedDict, total=False):
    """The keyword arguments that select the requests of a fault."""

    count: int | Literal["all"]
    """Number of requests, counted across the whole cluster. The default is 1."""
    skip: int
    """Number of matching requests to let through first."""
    node: int | None
    """Selects only the requests that this node receives."""
    client_id: str | None
    """Selects only the requests with this client.id. Node 2 uses "node-2"."""
    topic: str | None
    """Selects only the requests for this topic. The fault applies to the whole request, including its other topics."""
    group: str | None
    """Selects only the requests that name this group. Produce and Fetch requests name none."""


@dataclasses.dataclass(frozen=True)
class RecordedRequest:
    """A request that a client has sent. A text is empty if it does not apply. Java's clients have no counterpart."""

    number: int
    """From 1, in the order in which the nodes have read the requests."""
    time: int
    """Milliseconds since 1970."""
    node: int
    api: str
    client_id: str
    group: str
    """The first group that the request names."""
    detail: str
    """One of "offset 5/7" (a commit of two partitions), "acknowledge 0-9", "commit", "abort", "transactional",
    "acks=0", "acks=1", and for KIP-848 "join" and "leave"."""
    fault: str
    """The fault that it met, such as "fail-request" or "hold-response"."""
    error: str
    """An error in the response, such as "UNKNOWN_MEMBER_ID"."""
    topics: list[str]
    """Sorted. Has only the first ones if the request's texts exceed about 1,000 bytes."""


def _word(name: str, value: object) -> str:
    """Converts an argument to one word of a command."""
    if name in ("seconds", "timeout") and value is not None:
        return f"{round(_arguments.seconds(name, value) * 1000)}ms"
    if name not in ("api", "error", "client_id", "topic", "group") and value not in ("all", "clients"):
        return str(_arguments.integer(name, value))
    word = _arguments.instance(name, value, str)
    if word.split() != [word] or word.startswith("#"):
        raise ValueError(f"{name} must be a single word, not {word!r}")
    return word


class Faults(abc.ABC):
    """Injects faults into a cluster. Each call returns when its fault is in effect.

    Nodes are numbered from 1, and times are in seconds. APIs and errors have Kafka's names, such as "OffsetCommit" and
    "NOT_COORDINATOR". A call raises ValueError for a bad argument, KafkaTimeoutError if a wait expires, and
    IllegalStateError if the state of the cluster does not allow it. Java's clients have no counterpart.
    """

    @abc.abstractmethod
    def run_scenario(self, commands: str) -> str:
        """Runs fault commands, one per line, and returns their output.

        Raises IllegalArgumentError and runs nothing if a line is invalid. Raises KafkaTimeoutError if a wait expires,
        and IllegalStateError if a command fails or the cluster has no fault endpoint.
        """

    def kill(self, node: int) -> None:
        """Stops a node as if it had crashed."""
        self._run("kill", node=node)

    def stop(self, node: int) -> None:
        """Moves a node's leaderships away, then shuts it down cleanly."""
        self._run("stop", node=node)

    def start(self, node: int) -> None:
        """Starts a stopped node without waiting for it. Use it when there is no quorum yet."""
        self._run("start", node=node)

    def restart(self, node: int, *, timeout: float = TIMEOUT) -> None:
        """Starts a node, stopping it first if it is running, and waits until it serves clients.

        Raises KafkaTimeoutError after `timeout` seconds, and IllegalStateError if the node fails to start.
        """
        self._run("restart", {"timeout": timeout}, node=node)

    def pause(self, node: int) -> None:
        """Freezes a node. Its connections stay open. Does nothing to a stopped node."""
        self._run("pause", node=node)

    def resume(self, node: int) -> None:
        """Lets a paused node continue."""
        self._run("resume", node=node)

    def cut(self, node: Peer, other: Peer) -> None:
        """Stops all messages between two nodes, or between a node and "clients". Connections stay open."""
        self._run("cut", node=node, other=other)

    def cut_one_way(self, sender: Peer, receiver: Peer) -> None:
        """Stops messages in one direction."""
        self._run("cut-one-way", sender=sender, receiver=receiver)

    def delay(self, node: Peer, other: Peer, seconds: float) -> None:
        """Delays each message by `seconds`, in both directions."""
        self._run("delay", node=node, other=other, seconds=seconds)

    def delay_one_way(self, sender: Peer, receiver: Peer, seconds: float) -> None:
        """Delays each message by `seconds`, in one direction."""
        self._run("delay-one-way", sender=sender, receiver=receiver, seconds=seconds)

    def heal_link(self, node: Peer, other: Peer) -> None:
        """Ends the cuts and delays of a link, in both directions."""
        self._run("heal-link", node=node, other=other)

    def drop_connections(self, *, node: int | None = None, client_id: str | None = None) -> None:
        """Closes the connections of clients, or only those to one node or with one client.id."""
        self._run("drop-connections", {"node": node, "client_id": client_id})

    def slow_disk(self, node: int, seconds: float) -> None:
        """Delays every write and sync of a node by `seconds`."""
        self._run("slow-disk", node=node, seconds=seconds)

    def fill_disk(self, node: int) -> None:
        """Fails every write of a node for lack of space."""
        self._run("fill-disk", node=node)

    def fail_disk(self, node: int) -> None:
        """Fails every disk access of a node with an I/O error. The node shuts down at the first one."""
        self._run("fail-disk", node=node)

    def heal_disk(self, node: int) -> None:
        """Ends the disk faults of a node. Does not restart it."""
        self._run("heal-disk", node=node)

    def leader(self, topic: str, partition: int = 0, *, timeout: float = TIMEOUT) -> int:
        """Returns the leader of a partition, waiting until it has one that is running.

        Raises KafkaTimeoutError after `timeout` seconds.
        """
        return int(self._run("leader", {"timeout": timeout}, topic=topic, partition=partition))

    def coordinator(self, group: str, *, timeout: float = TIMEOUT) -> int:
        """Returns the coordinator of a group, waiting until it has one that is running. The group need not exist.

        Raises KafkaTimeoutError after `timeout` seconds.
        """
        return int(self._run("coordinator", {"timeout": timeout}, group=group))

    def controller(self, *, timeout: float = TIMEOUT) -> int:
        """Returns the active controller, waiting until there is one that responds.

        Raises KafkaTimeoutError after `timeout` seconds.
        """
        return int(self._run("controller", {"timeout": timeout}))

    def move_leader(self, topic: str, partition: int, node: int, *, timeout: float = TIMEOUT) -> None:
        """Makes a replica the leader and the preferred leader of a partition, waiting until it is in sync.

        Raises KafkaTimeoutError after `timeout` seconds, and IllegalStateError if the node is down or has no replica.
        """
        self._run("move-leader", {"timeout": timeout}, topic=topic, partition=partition, node=node)

    def expire_members(self, group: str, *, client_id: str | None = None, timeout: float = TIMEOUT) -> None:
        """Removes the members of a group as if their sessions had timed out, or only those with one client.id.

        The others rebalance, and a removed member that is still running joins again. The group need not exist.
        Raises KafkaTimeoutError if the group has no working coordinator for `timeout` seconds.
        """
        self._run("expire-members", {"client_id": client_id, "timeout": timeout}, group=group)

    def advance(self, seconds: float | timedelta, *, timeout: float = TIMEOUT) -> None:
        """Makes the records, producer ids, committed offsets and transactions that exist now older.

        Blocks until the running nodes have expired, aborted and compacted what is due, and raises KafkaTimeoutError if
        that takes more than `timeout` seconds. Clocks and sessions do not move. advance(0) only waits for the markers
        of the transactions that are ending.
        """
        amount = seconds.total_seconds() if isinstance(seconds, timedelta) else seconds
        self._run("advance", {"timeout": timeout}, seconds=amount)

    def fail_requests(self, api: str, error: str, **which: Unpack[RequestFilter]) -> None:
        """Responds to the next requests of an API with an error, without applying them.

        Raises IllegalArgumentError if Kafka has no API or error of that name.
        """
        self._run("fail-requests", _filter(which), api=api, error=error)

    def fail_responses(self, api: str, error: str, **which: Unpack[RequestFilter]) -> None:
        """Applies the next requests of an API, then responds with an error.

        Raises IllegalArgumentError if Kafka has no API or error of that name.
        """
        self._run("fail-responses", _filter(which), api=api, error=error)

    def drop_requests(self, api: str, **which: Unpack[RequestFilter]) -> None:
        """Closes the connections of the next requests of an API, without applying them. Other connections stay open."""
        self._run("drop-requests", _filter(which), api=api)

    def drop_responses(self, api: str, **which: Unpack[RequestFilter]) -> None:
        """Applies the next requests of an API, then closes their connections instead of responding."""
        self._run("drop-responses", _filter(which), api=api)

    def hold_requests(self, api: str, **which: Unpack[RequestFilter]) -> None:
        """Holds the next requests of an API until release(). Later requests on the same connection wait too."""
        self._run("hold-requests", _filter(which), api=api)

    def hold_responses(self, api: str, **which: Unpack[RequestFilter]) -> None:
        """Applies the next requests of an API, then holds their responses until release()."""
        self._run("hold-responses", _filter(which), api=api)

    def await_held(self, api: str, count: int = 1, *, timeout: float = TIMEOUT) -> int:
        """Waits until `count` requests or responses of an API are being held. Returns a node that holds one.

        Raises KafkaTimeoutError after `timeout` seconds.
        """
        return int(self._run("await-held", {"count": count, "timeout": timeout}, api=api))

    def drop_held(self, api: str) -> None:
        """Ends all request faults of an API. Its held requests and responses are lost, and their connections close."""
        self._run("drop-held", api=api)

    def requests(self, api: str | None = None, *, after: int = 0) -> list[RecordedRequest]:
        """Returns all requests, or those of one API, whose number is above `after`.

        Leaves out the requests of the nodes and of the test kit. Raises IllegalStateError if more than 16,384 requests
        of any API have followed `after`.
        """
        lines = [json.loads(line) for line in self._run("requests", {"api": api, "after": after}).split("\n")[:-1]]
        if lines and "lost" in lines[0]:
            raise errors.IllegalStateError(f"the journal has overflowed: it starts after request {lines[0]['lost']}")
        return [RecordedRequest(client_id=line.pop("client"), **line) for line in lines]

    def release(self, api: str) -> None:
        """Ends all request faults of an API, and lets its held requests and responses continue."""
        self._run("release", api=api)

    def heal(self) -> None:
        """Ends all pauses and all link, disk and request faults. Does not restart nodes."""
        self._run("heal")

    def _run(self, verb: str, options: dict[str, object] | None = None, /, **arguments: object) -> str:
        words = [_word(name, value) for name, value in arguments.items()]
        for name, value in (options or {}).items():
            if value is not None:
                words.append(f"{'client' if name == 'client_id' else name}={_word(name, value)}")
        return self.run_scenario(" ".join([verb, *words]))


def _filter(which: RequestFilter) -> dict[str, object]:
    if unknown := sorted(set(which) - set(RequestFilter.__annotations__)):
        raise TypeError(f"unexpected keyword argument {unknown[0]!r}: use {', '.join(RequestFilter.__annotations__)}")
    return dict(which)
