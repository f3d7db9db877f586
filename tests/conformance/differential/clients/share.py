"""The steps of share consumers. The group has one member at a time.

A member may acquire records at any time after a poll. So every step that would give them back first reads to the end.
Java's member may even acquire more while it holds records, if those arrived just as a poll began.
"""

import collections
import random

from calls import Skipped, ProgramStuck, attempts, pairs, threw, wait_for
from execution import Run
from generator import GROUP, PARTITIONS
from klammtest.kafka import KafkaCluster
from share_generator import TYPES

HIDDEN_BAD_RECORD = "a poll released a bad record without throwing"


def without_committed_releases(actions):
    """Drops the commits that follow a release, so that no record becomes available again."""
    first = next((at for at, action in enumerate(actions) if action.endswith("=RELEASE")), len(actions))
    return [action for at, action in enumerate(actions) if at < first or not action.startswith("commit")]


class ShareRun(Run):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.has_group, self.member, self.is_open, self.commit_call = False, None, False, None
        self.bad_texts, self.expects_bad_records = [], False
        # By record, such as $a:0=5: the deliveries and the callback's results that no step has reported yet.
        self.deliveries, self.confirmations = collections.defaultdict(list), collections.defaultdict(list)

    def share_group(self, *settings):
        self.cluster.configure_group(self._real(GROUP), {"share.auto.offset.reset": "earliest"} | dict(pairs(settings)))
        self.has_group = True

    def new_share_consumer(self, name, commit_call, *settings):
        if self.is_open or not self.has_group:
            raise Skipped
        self._create(name, [f"group.id={GROUP}", "fetch.max.wait.ms=20", *settings])
        self._call(name, "accept", *self.bad_texts)
        self.member, self.is_open, self.commit_call = name, True, commit_call

    def _member(self, *words):
        return self._try(self.member, *words)

    def _subscribed(self):
        topics = self.clients[self.member].subscription if self.is_open else ()
        return [name for name in PARTITIONS if name.split(":")[0] in topics]

    def _is_explicit(self):
        return self.clients[self.member].settings["share.acknowledgement.mode"] == "explicit"

    def _one_fetch(self, values):
        """Shortens a batch so that one fetch acquires all of it. Java then has nothing to read ahead."""
        settings = self.clients[self.member].settings
        is_limited = settings["share.acquire.mode"] == "record_limit"
        return values[: int(settings["max.poll.records"])] if is_limited else values

    def share_subscribe(self, *topics):
        client = self._client(self.member)
        if not set(topics) >= set(client.subscription):
            raise Skipped  # the member would go on fetching the other topics for a while
        self._call(self.member, "subscribe", *topics)
        client.subscription = topics

    def share_rejoin(self, verb):
        """Leaves with unsubscribe(), or with an empty subscription."""
        results = self.share_read() + self._member(verb) + self._member("subscription") + self._member("poll", 0)
        self._await_empty_group()
        return results + self._member("subscribe", *self.clients[self.member].subscription) + self.share_read()

    def share_call(self, *words):
        if words[0] == "poll" and self._subscribed():
            self._member("wakeup")
        return self.call(self.member, *words)

    def share_close(self):
        return (self.share_read() if self._subscribed() else []) + self._close()

    def _close(self):
        results, self.is_open = self._member("close"), False
        self._await_empty_group()
        self._note_confirmations()
        return results + self._history()

    def _await_empty_group(self):
        wait_for("the group is empty", lambda: "," not in self._call("admin", "describeShareGroups", GROUP)[0])

    def share_admin(self, verb, *words):
        results = self.share_read() if self._subscribed() else []
        if verb == "listShareGroupOffsets":  # the stored start offset depends on the order of the acknowledgements
            return results + [f"{name}={lag}" for name, lag in sorted(self._lags(*words).items())]
        if verb != "alterShareGroupOffsets":
            return results + self.call("admin", verb, *words)
        [reply] = self.with_offset("admin", verb, *words)
        listed = self.call("admin", "listShareGroupOffsets", GROUP) if reply.endswith("=ok") else []
        return [*results, reply, *(word for word in listed if word.startswith(reply.removesuffix("ok")))]

    def _lags(self, group):
        listed = pairs(self._call("admin", "listShareGroupOffsets", group))
        return {name: text.split("/")[1] for name, text in listed if text != "null"}

    def _send_batch(self, producer, partition, values):
        return self.send(producer, *(f"{partition.replace(':', ',')},0,null,{value}" for value in values))

    def share_transaction(self, partition, count, verb):
        """Ends with a plain record, because the stored lag may include aborted records until the next write."""
        self._client("p0")
        results = self.transact("p1", "beginTransaction") + self._send_batch("p1", partition, range(count))
        return results + self.transact("p1", verb) + self._send_batch("p0", partition, ["plain"])

    # Reading.

    def share_read(self):
        """Polls and acknowledges until the group has no lag, and the callback has reported every delivery."""
        if not (partitions := self._subscribed()):
            raise Skipped
        ends, errors = self._end_offsets(), set()
        try:
            for _ in attempts(f"{self.member} finishes all records"):
                if records := self._share_poll():
                    errors |= self._acknowledge(records)
                elif self._is_confirmed() and self._has_finished(partitions, ends):
                    return sorted(errors) + self._history()
        except ProgramStuck as stuck:
            raise ProgramStuck(f"{stuck}; lags {self._lags(GROUP)}; {' '.join(self._history())}") from None

    def share_read_batch(self, partition, *values):
        """Reads a batch with bad records alone. Java would lose the other partitions' records of the same poll."""
        if partition not in self._subscribed():
            raise Skipped
        results, self.expects_bad_records = self.share_read(), True
        results += self._send_batch("p0", partition, values) + self.share_read()
        if self.is_java and self._member("hiddenFailures") != ["0"]:
            raise ProgramStuck(HIDDEN_BAD_RECORD)
        self.expects_bad_records = False
        self.bad_texts += values
        return results + self._member("accept", *values)

    def _share_poll(self):
        """Returns each record's name, and the call that acknowledges it."""
        reply, verb, mark = self._member("poll", 20), "acknowledge", ""
        if reply[:1] == ["!RecordDeserializationException"]:
            reply, verb, mark = reply[1:], "acknowledgeOffset", "!"
        elif threw(reply):
            raise ProgramStuck(f"poll throws {reply[0]}")
        records = [word.split(",", 1) for word in reply]
        for record, text in records:
            self.deliveries[record].append(mark + text)
        return {record: verb for record, _ in records}

    def _acknowledge(self, records):
        """Chooses each type from the record's history, which does not depend on the polls. Returns the errors."""
        for record, verb in records.items() if self._is_explicit() else ():
            choice = random.Random(f"{self.member} {record} {self.deliveries[record]}")
            [kind] = choice.choices(TYPES, [4, 3, 1, 1])
            if verb == "acknowledge" or kind != "RENEW":
                self._call(self.member, verb, record, kind)
                self.deliveries[record][-1] += f",{kind}"
        # Two deviations: in Java, a poll that throws drops acknowledgements, and commitSync() can lose renewals.
        renews = any(self.deliveries[record][-1].endswith("RENEW") for record in records)
        if self.is_java and {"poll": self.expects_bad_records, "commitSync": renews}.get(self.commit_call):
            self._call(self.member, "commitAsync")
        reply = [] if self.commit_call == "poll" else self._member(self.commit_call)
        return {word for word in reply if not word.endswith("=ok")}

    def _note_confirmations(self):
        for word in self._call(self.member, "events"):
            record, result = word.split(",")
            self.confirmations[record].append(result)

    def _is_confirmed(self):
        self._note_confirmations()
        return all(len(self.confirmations[record]) >= len(seen) for record, seen in self.deliveries.items())

    def _has_finished(self, partitions, ends):
        [description] = self._call("admin", "describeShareGroups", GROUP)
        if description.split("/")[1:] != partitions:
            return False
        # An empty partition gets its lag with the first fetch. On Kafka's brokers, it gets none.
        lags, is_kafka = self._lags(GROUP), isinstance(self.cluster, KafkaCluster)
        return all(lags.get(name) == "0" or (is_kafka and ends[name] == 0) for name in partitions)

    def _history(self):
        """Omits the results for markers, because no step waits for them."""
        words = [f"{name}[{'|'.join(seen + self.confirmations[name])}]" for name, seen in self.deliveries.items()]
        self.deliveries.clear()
        self.confirmations.clear()
        return sorted(words)

    # Single calls on the records of one poll.

    def share_hold(self, partition, count, ending, *actions):
        """Polls one new batch, and makes the calls in `actions`. `2=REJECT` acknowledges its third record."""
        if partition not in self._subscribed():
            raise Skipped
        values = range(count)
        if ending in ("close", "move_leader"):  # these would show whether Java has read ahead
            values, actions = self._one_fetch(values), without_committed_releases(actions)
        results = self.share_read() + self._send_batch("p0", partition, values)
        records = list(next(polled for _ in attempts("the batch arrives") if (polled := self._share_poll())))
        undecided = set(records) if self._is_explicit() else set()
        for action in actions:
            index, _, kind = action.partition("=")
            if kind:
                record = records[int(index) % len(records)]
                if kind == "RENEW" and record not in undecided:
                    continue  # a deviation: in Java, it would replace the outcome
                undecided.discard(record)
                results += [f"{action}:", *self._member("acknowledge", record, kind)]
            elif action != "poll":
                results += [f"{action}:", *self._member(action)]
            elif undecided:
                results += ["poll:", *self._member("poll", 0)]
        if ending == "close":
            return results + self._close()
        if (
            ending == "move_leader"
            and "commitAsync" not in actions
            and not any("RENEW" in action for action in actions)
        ):
            results += self.move_leader(partition)
        for record in sorted(undecided):
            self._call(self.member, "acknowledge", record, "ACCEPT")
        if ending != "read":
            results += ["then:", *self.share_call(*(["poll", 0] if ending == "wakeup" else ["commitSync"]))]
        return results + self.share_read()
