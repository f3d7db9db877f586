"""Runs a program on one interpreter. Each step's result is independent of timing and of poll boundaries.

Any list of steps is a valid program, so that a failing one can be shrunk: a step that would be a race is skipped.
"""

import collections
import time

from calls import Rejected, Skipped, ProgramStuck, attempts, numbers, pairs, threw, wait_for
from generator import OUT_OF_RANGE, PARTITIONS, TOPICS
from group import EXTRA_REBALANCE, GroupSteps

# Auto commit then happens only in a rebalance and in close().
CONSUMER_SETTINGS = ["auto.commit.interval.ms=3600000", "fetch.max.wait.ms=50"]
PRODUCER_SETTINGS = ["max.request.size=5000", "transaction.timeout.ms=600000"]


class Run(GroupSteps):
    """The public methods are the steps."""

    def __init__(self, cluster, channel, prefix, is_java):
        super().__init__(channel, cluster.bootstrap, prefix, is_java)
        self.cluster, self.topics = cluster, set()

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
        except ProgramStuck as stuck:
            yield f"STUCK: {stuck}"
        except (KeyError, ValueError) as error:
            yield f"STUCK: a reply makes no sense: {error!r}"
        finally:
            with self.cluster.connect() as wire:
                for topic in self.topics:
                    wire.delete(self._real(topic))

    def _end_offsets(self, isolation="read_uncommitted"):
        return numbers(self._call("admin", "listOffsets", isolation, *(f"{name}=-1" for name in PARTITIONS)))

    def _clamped(self, word):
        """Lowers an offset to the end of the log. Whether a later one is in range would depend on timing."""
        [(partition, offset)] = numbers([word]).items()
        return word if offset == OUT_OF_RANGE else f"{partition}={min(offset, self._end_offsets()[partition])}"

    def call(self, name, *words):
        if words == ("subscription",) and self._client(name).has_new_pattern:
            return ["skipped"]  # a deviation: before a poll, the matches depend on the cached metadata
        return sorted(self._try(name, *words))

    def with_offset(self, *words):
        return self.call(*words[:-1], self._clamped(words[-1]))

    def idle(self):
        """Gives a client the time to do something that it should not do."""
        time.sleep(0.1)

    # Consumers.

    def new_consumer(self, name, deserializer, *settings):
        self._create(name, [*CONSUMER_SETTINGS, *settings], deserializer)

    def assign(self, consumer, *partitions):
        client = self._client(consumer)
        if client.awaits_first_poll and not client.subscription and not client.is_classic:
            raise Skipped  # a deviation: Java's next poll would join the group
        self._call(consumer, "assign", *partitions)
        client.assigned_after_joining = client.has_joined and client.is_classic

    def positions(self, consumer):
        notes = []
        return [f"{partition}={offset}" for partition, offset in self._positions(consumer, notes).items()] + notes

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
        return notes + ReadStep(self, consumer, policy, start).run(only, limit)

    def wakeup(self, consumer, *words):
        """Calls wakeup(), makes a call, and then finds out whether the wakeup is still pending."""
        is_classic = self._client(consumer).is_classic
        # With KIP-848, Java sends a request before it checks for the wakeup, so a quick response wins. Only a poll is
        # sure to notice it.
        if not is_classic and (words[0] != "poll" or not self._positions(consumer, [])):
            raise Skipped
        self._validate_positions(consumer)
        self._try(consumer, "wakeup")
        results = self.call(consumer, *words)
        if words[0] != "poll":  # the interrupted request may or may not have been sent
            results += ["again:", *self.call(consumer, *words)]
        return [*results, "then:", *self.call(consumer, "endOffsets" if is_classic else "committed", PARTITIONS[0])]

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
            raise ProgramStuck(EXTRA_REBALANCE)
        return reply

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
            results = ["offsets:", *self._try(producer, "sendOffsetsToTransaction", consumer, self._clamped(offset))]
        reply = self.transact(producer, verb)
        results += ["end:", *reply]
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
        return self.call("admin", "fenceProducers", *ids) + [self._await_markers(producer_id)[0] for producer_id in ids]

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


class ReadStep:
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
