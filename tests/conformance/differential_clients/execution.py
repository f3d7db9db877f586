"""Runs a program on one interpreter. Each step's result is independent of timing and of poll boundaries.

Any list of steps is a valid program, so that a failing one can be shrunk: a step that would be a race is skipped.
"""
import collections
import contextlib
import dataclasses
import time

from generator import GROUP, OUT_OF_RANGE, PARTITIONS, TOPICS

STEP_SECONDS = 40
EXTRA_REBALANCE = "the group rebalanced without need"
CLIENT_SETTINGS = ["retry.backoff.ms=10", "retry.backoff.max.ms=100", "enable.metrics.push=false"]
# Auto commit then happens only in a rebalance and in close().
CONSUMER_SETTINGS = ["auto.commit.interval.ms=3600000", "heartbeat.interval.ms=100", "fetch.max.wait.ms=50"]
PRODUCER_SETTINGS = ["max.request.size=5000", "transaction.timeout.ms=600000"]


class Stuck(Exception):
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
    raise Stuck(f"not within {STEP_SECONDS} s: {goal}")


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
    topics: frozenset = frozenset()  # a consumer's subscription
    has_joined: bool = False
    assigned_after_joining: bool = False
    in_transaction: bool = False
    has_sent: bool = False  # in this transaction
    has_failed: bool = False  # in this transaction
    is_fenced: bool = False


class Run:
    """The public methods are the steps. `channel` sends a line to the interpreter and returns its reply."""

    def __init__(self, cluster, channel, prefix):
        self.cluster, self.channel, self.prefix = cluster, channel, prefix
        self.clients, self.members, self.topics, self.has_moved_leader = {}, set(), set(), False

    def results(self, program):
        """Yields the result of each step. A result that starts with STUCK is the last one."""
        try:
            self._create("admin", [])
            self.change_topics("createTopics", *(f"{topic}={count}" for topic, count in TOPICS.items()))
            for name, *args in program:
                try:
                    yield " ".join(getattr(self, name)(*args) or ["ok"])
                except Rejected as rejected:
                    yield str(rejected)
                except Skipped:
                    yield "skipped"
        except Stuck as stuck:
            yield f"STUCK: {stuck}"
        except (KeyError, ValueError) as error:
            yield f"STUCK: a reply makes no sense: {error!r}"
        finally:
            with self.cluster.connect() as wire:
                for topic in self.topics:
                    wire.delete(self._real(topic))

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
        settings = [f"bootstrap.servers={self.cluster.bootstrap}", f"client.id={name}", *CLIENT_SETTINGS, *settings]
        self.clients[name] = Client(dict(pairs(settings)))
        if reply := self._try(name, "new", *options, *settings):
            raise Stuck(f"cannot create {name}: {reply}")

    def _end_offsets(self, isolation="read_uncommitted"):
        return numbers(self._call("admin", "listOffsets", isolation, *(f"{name}=-1" for name in PARTITIONS)))

    def _settled(self, word):
        """Lowers an offset to the end of the log. Whether a later one is in range would depend on timing."""
        [(partition, offset)] = numbers([word]).items()
        return word if offset == OUT_OF_RANGE else f"{partition}={min(offset, self._end_offsets()[partition])}"

    def call(self, *words):
        return sorted(self._try(*words))

    def with_offset(self, *words):
        return self.call(*words[:-1], self._settled(words[-1]))

    def idle(self):
        """Gives a client the time to do something that it should not do."""
        time.sleep(0.1)

    # Consumers.

    def new_consumer(self, name, deserializer, *settings):
        self._create(name, [*CONSUMER_SETTINGS, *settings], deserializer)

    def assign(self, consumer, *partitions):
        self._call(consumer, "assign", *partitions)
        self.clients[consumer].assigned_after_joining = self.clients[consumer].has_joined

    def _positions(self, consumer, notes):
        """Asks for all positions, because asking for one starts the lookup of the others."""
        partitions = sorted(self._call(consumer, "assignment"))
        if self._try(consumer, "position", *partitions) == ["!NoOffsetForPartitionException"]:
            notes.append(f"{consumer}:!NoOffsetForPartitionException")
            self._call(consumer, "seekToBeginning")
        return numbers(self._call(consumer, "position", *partitions))

    def positions(self, consumer):
        notes = []
        return [f"{partition}={offset}" for partition, offset in self._positions(consumer, notes).items()] + notes

    def _validate_positions(self, consumer):
        """A commit omits the positions that await validation after a leader change."""
        if self.has_moved_leader:
            with contextlib.suppress(Rejected):
                self._positions(consumer, [])

    def commit(self, consumer, *words):
        self._validate_positions(consumer)
        return self.call(consumer, *words)

    def read(self, consumer, policy, first, only=None, limit=None):
        """Polls to the end of all partitions that are not paused, or until the partition `only` gave `limit` records.

        `policy` says what to do about a bad record. `first` says which call is the first to need the positions.
        """
        notes = self.join(consumer)
        if first == "position_first" or self.clients[consumer].settings["auto.offset.reset"] == "none":
            start = self._positions(consumer, notes)
        else:
            start = {}
        return notes + Reading(self, consumer, policy, start).run(only, limit)

    def wakeup(self, consumer, *words):
        """Calls wakeup(), makes a call, and then finds out whether the wakeup is still pending."""
        self._validate_positions(consumer)
        self._try(consumer, "wakeup")
        results = self.call(consumer, *words)
        if words[0] != "poll":  # the interrupted request may or may not have been sent
            results += ["again:", *self.call(consumer, *words)]
        return [*results, "then:", *self.call(consumer, "endOffsets", PARTITIONS[0])]

    def interrupt_poll(self, consumer):
        """Calls wakeup() from another thread while poll() waits."""
        notes = self.join(consumer)
        if not self._positions(consumer, notes):
            raise Skipped
        active = set(self._call(consumer, "assignment")) - set(self._call(consumer, "paused"))
        self._call(consumer, "pause", *active)
        return notes + self._poll(consumer, "pollUntilWakeup") + self._try(consumer, "resume", *active)

    def _poll(self, consumer, *words):
        reply = self._try(consumer, *words)
        if self._call(consumer, "events"):
            raise Stuck(EXTRA_REBALANCE)
        return reply

    # The group. Between steps it is stable, and its members are the subscribers that have polled.

    def subscribe(self, consumer, listener, *topics):
        if any(
            other.topics and other.topics != set(topics) for name, other in self.clients.items() if name != consumer
        ):
            raise Skipped  # the number of rebalances would depend on the age of the leader's metadata
        self._call(consumer, "subscribe", listener, *topics)
        before, self.clients[consumer].topics = self.clients[consumer].topics, frozenset(topics)
        return self._rebalance() if consumer in self.members and before != frozenset(topics) else []

    def enforce_rebalance(self, consumer):
        if consumer not in self.members:
            raise Skipped
        self._call(consumer, "enforceRebalance")
        return self._rebalance()

    def leave(self, consumer, verb, after_wakeup=None):
        self._validate_positions(consumer)
        if after_wakeup:
            self._try(consumer, "wakeup")
        results = self._try(consumer, verb) + self._try(consumer, "events")
        self.clients[consumer].topics = frozenset()
        if consumer in self.members:
            self.members.remove(consumer)
            for _ in attempts(f"{consumer} leaves the group"):
                if consumer not in self._describe_group():
                    break
                self._try(consumer, "endOffsets", PARTITIONS[0])  # Java may not have sent its request yet
            results += self._rebalance()
        return results

    def join(self, consumer):
        if not self._client(consumer).topics or consumer in self.members:
            return []
        self.members.add(consumer)
        self.clients[consumer].has_joined, self.clients[consumer].assigned_after_joining = True, False
        return self._rebalance()

    def _describe_group(self):
        """Returns the group's state, followed by its members."""
        [(_, description)] = pairs(self._call("admin", "describeConsumerGroups", GROUP))
        return description.split(",")

    def _rebalance(self):
        """Polls all members, with their partitions paused, until each has its new assignment."""
        events = {member: [] for member in sorted(self.members)}
        for member in events:
            self._positions(member, [])  # otherwise, a pending reset would race with the revocation's commit
            self._call(member, "pause", *self._call(member, "assignment"))
        for _ in attempts("the group becomes stable") if events else ():
            for member, seen in events.items():
                seen += [word for word in self._try(member, "poll", 10) if word != "!NoOffsetForPartitionException"]
                seen += self._call(member, "events")
            if self._is_stable(events):
                break
        if any(event.startswith("assigned") for seen in events.values() for event in seen[:-1]):
            raise Stuck(EXTRA_REBALANCE)
        notes = [f"{member}:{event}" for member, seen in events.items() for event in seen]
        for member in events:
            self._call(member, "resume", *self._positions(member, notes))
        return notes

    def _is_stable(self, events):
        state, *members = self._describe_group()
        if strangers := set(members) - self.members:
            raise Stuck(f"{', '.join(sorted(strangers))} joined the group without polling")
        if state != "Stable" or not all(seen and seen[-1].startswith("assigned") for seen in events.values()):
            return False
        return len({self._call(member, "generation")[0] for member in events}) == 1

    # Producers.

    def new_producer(self, name, *settings):
        self._create(name, [*PRODUCER_SETTINGS, *settings])

    def send(self, producer, *records):
        client = self._client(producer)
        if "transactional.id" in client.settings and not client.in_transaction:
            raise Skipped  # Java throws, but keeps the record and may send it later
        if client.has_failed or client.is_fenced:
            records = records[:1]  # its failure would race with the next send()
        for record in records:
            self._call(producer, "send", *record.split(","))
        results = self._try(producer, "flush") + self._try(producer, "results")
        client.has_sent |= not threw(results)
        return results

    def send_too_large(self, producer):
        if self._client(producer).is_fenced:
            raise Skipped  # Java reports an invalid state transition
        results = self.send(producer, f"$b,0,0,null,{'x' * 6000}")
        self.clients[producer].has_failed = self.clients[producer].in_transaction
        return results

    def transact(self, producer, verb):
        client = self._client(producer)
        if verb == "close" and client.in_transaction and not client.has_sent:
            raise Skipped  # Java's close() then waits for request.timeout.ms
        reply, transactional_id = self._try(producer, verb), client.settings["transactional.id"]
        if not reply:
            client.in_transaction, client.has_sent, client.has_failed = verb == "beginTransaction", False, False
            if verb == "initTransactions":
                self._mark_fenced([transactional_id])
                client.is_fenced = False
        return reply + self._await_markers(transactional_id)

    def end_transaction(self, producer, verb, consumer=None, offset=None):
        """Also sends the offsets, because no consumer can look them up until their transaction has ended."""
        results = []
        # A deviation: Java's groupMetadata() would still name the former member.
        if (
            consumer
            and "group.id" in self._client(consumer).settings
            and not self.clients[consumer].assigned_after_joining
        ):
            results = ["offsets:", *self._try(producer, "sendOffsetsToTransaction", consumer, self._settled(offset))]
        results += ["end:", *(reply := self.transact(producer, verb))]
        return results + ["abort:", *self.transact(producer, "abortTransaction")] if threw(reply) else results

    def _mark_fenced(self, ids):
        for client in self.clients.values():
            client.is_fenced |= client.settings.get("transactional.id") in ids

    def _await_markers(self, transactional_id):
        for _ in attempts("the transaction's markers are written"):
            [state] = self._call("admin", "describeTransactions", transactional_id)
            if "=Prepare" not in state:
                return [state]

    # The admin client.

    def fence(self, *ids):
        self._mark_fenced(ids)
        return self.call("admin", "fenceProducers", *ids) + [self._await_markers(one)[0] for one in ids]

    def _partitions(self, node, topic):
        with self.cluster.connect(node) as wire:
            return wire.metadata(self._real(topic))[1][self._real(topic)]

    def _await_metadata(self, topic, condition):
        for node in self.cluster.nodes:
            wait_for(f"node {node} learns about {topic}", lambda: condition(self._partitions(node, topic)))

    def change_topics(self, verb, *words):
        reply = self.call("admin", verb, *words)
        for topic, result in pairs(reply):
            if not result.startswith("!"):
                count = {"createTopics": result, "createPartitions": words[0].partition("=")[2]}.get(verb, 0)
                self._await_metadata(topic, lambda partitions: len(partitions) == int(count))
                self.topics.add(topic)
        return reply

    def move_leader(self, partition):
        topic, number = partition.split(":")
        _, old, replicas, _ = self._partitions(1, topic)[int(number)]
        [new] = set(replicas) - {old}
        self.has_moved_leader = True
        results = self.call("admin", "alterPartitionReassignments", partition, new, old)
        results += self.call("admin", "electLeaders", partition)
        self._await_metadata(topic, lambda partitions: partitions[int(number)][1] == new)
        self._end_offsets()  # waits until the new leader knows the high watermark
        return results


class Reading:
    """One `read` step. Its result has each partition's records and exceptions, last nextOffsets() and position."""

    def __init__(self, run, consumer, policy, start):
        self.parent, self.consumer, self.policy, self.start, self.positions = run, consumer, policy, start, dict(start)
        self.seen, self.next_offsets = collections.defaultdict(list), {}
        self.active = set(self.call("assignment")) - set(self.call("paused"))
        self.paused, self.notes = [], []
        self.log_ends = run._end_offsets()
        self.visible_ends = run._end_offsets(run.clients[consumer].settings["isolation.level"])

    def call(self, *words):
        return self.parent._call(self.consumer, *words)

    def pause(self, partitions):
        self.call("pause", *partitions)
        self.paused += partitions
        self.active -= set(partitions)

    def run(self, only, limit):
        if only:
            self.pause(sorted(self.active - {only}))
        for _ in attempts(f"{self.consumer} reaches the end of its partitions"):
            self.poll()
            self.positions = self.parent._positions(self.consumer, self.notes)
            if only and self.has_read(only, limit):
                break
            if all(self.visible_ends[name] <= self.positions[name] <= self.log_ends[name] for name in self.active):
                break
        self.call("resume", *self.paused)
        return self.notes + [self.summary(partition) for partition in sorted({*self.positions, *self.seen})]

    def summary(self, partition):
        words = [*self.seen[partition], f"position={self.positions.get(partition)}"]
        if partition in self.next_offsets and (partition in self.start or self.seen[partition]):
            words.append(f"nextOffsets={self.next_offsets[partition]}")
        return f"{partition}[{' '.join(words)}]"

    def poll(self):
        reply = self.parent._poll(self.consumer, "poll", 50)
        if reply[:1] == ["!RecordDeserializationException"]:
            self.handle_bad_record(*pairs(reply[1:])[0])
        elif reply == ["!OffsetOutOfRangeException"]:
            self.notes += reply
            self.call("seekToBeginning", *(name for name in self.active if self.start[name] > self.log_ends[name]))
        elif threw(reply):
            self.call("resume", *self.paused)
            raise Rejected(" ".join(reply))
        else:
            self.note_records(pairs(reply))

    def note_records(self, entries):
        for partition, text in entries:
            if not text.startswith("next,"):
                self.seen[partition].append(text)
                continue
            # Java also lists some partitions that made no progress.
            _, offset, epoch = text.split(",")
            if epoch != "null" and int(offset) != self.positions.get(partition):
                self.next_offsets[partition] = f"{offset},{epoch}"

    def records(self, partition):
        """Returns the index in `seen` and the offset of each record."""
        return [(at, int(text.split(",")[0])) for at, text in enumerate(self.seen[partition]) if text[0] != "!"]

    def seek(self, partition, offset):
        """Leaves the fetched records in place if the position is already right."""
        self.next_offsets.pop(partition, None)
        if self.positions[partition] != offset:
            self.call("seek", f"{partition}={offset}")
            self.positions[partition] = offset

    def has_read(self, partition, limit):
        """Gives back the records after the first `limit`."""
        if len(records := self.records(partition)) < limit:
            return False
        at, offset = records[limit - 1]
        del self.seen[partition][at + 1 :]
        self.seek(partition, offset + 1)
        return True

    def handle_bad_record(self, partition, text):
        offset, key, value, *_ = text.split(",")
        if self.policy == "move_leader" and not any(word[0] == "!" for word in self.seen[partition]):
            self.parent.move_leader(partition)
            self.parent.idle()
        self.positions = self.parent._positions(self.consumer, self.notes)
        # The position may be anywhere among the markers and aborted records that precede the bad record.
        _, last = (self.records(partition) or [(0, -1)])[-1]
        is_in_place = last < self.positions[partition] <= int(offset)
        self.seen[partition].append(f"!{text}" + ("" if is_in_place else f",position={self.positions[partition]}"))
        if self.policy == "skip":
            self.seek(partition, int(offset) + 1)
        elif self.policy == "stop":
            self.seek(partition, int(offset))
            self.pause([partition])
        else:
            self.call("accept", key, value)
