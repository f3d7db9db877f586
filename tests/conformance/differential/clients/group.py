"""The steps that change the group. Between steps it is stable, and its members are the subscribers that have polled."""

import itertools

from calls import Calls, Skipped, ProgramStuck, attempts, pairs, threw
from generator import GROUP, PARTITIONS

EXTRA_REBALANCE = "the group rebalanced without need"


def strategy(client):
    return client.settings.get("partition.assignment.strategy", "")


def is_eager(client):
    return client.is_classic and not strategy(client).endswith(("modulo", "CooperativeStickyAssignor"))


def is_predictable(client):
    """Sticky assignors may break ties in any way, and the broker orders dynamic members by their random ids."""
    if client.is_classic:
        return "Sticky" not in strategy(client)
    return client.settings.get("group.remote.assignor") == "range" and client.instance_id is not None


def subscribed_partitions(client):
    return {partition for partition in PARTITIONS if partition.split(":")[0] in client.subscription[1:]}


def merged(events):
    """Joins consecutive listener calls of one kind. How an incremental rebalance splits them depends on timing."""
    runs = itertools.groupby((event.split(",") for event in events), key=lambda words: words[0])
    return [",".join([kind, *sorted(word for words in run for word in words[1:])]) for kind, run in runs]


class GroupSteps(Calls):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.members, self.owners = set(), {}  # the owner of each partition, according to the listeners

    def subscribe(self, consumer, method, listener, *topics):
        client, subscription = self._client(consumer), (method, *sorted(topics))
        if any(other.subscription not in ((), subscription) for other in self.clients.values() if other is not client):
            raise Skipped  # the number of rebalances would depend on the age of the leader's metadata
        if method == "subscribeOnBroker" and client.is_classic:
            raise Skipped  # both clients refuse, but with different types of exception (docs/deviations.md)
        is_change = consumer in self.members and client.subscription != subscription
        if is_change and method == client.subscription[0] == "subscribeOnBroker":
            raise Skipped  # Apache Kafka resolves a group's patterns only once in 10 seconds
        if client.subscription and method != client.subscription[0]:
            listener = client.listener  # a deviation: both clients refuse, but Java installs the listener first
        pattern = f"({'|'.join(sorted(topics))})"  # to the broker, another order would be another subscription
        self._call(consumer, method, listener, *(topics if method == "subscribe" else [pattern]))
        client.subscription, client.listener = subscription, listener
        client.has_new_pattern = method == "subscribePattern"
        client.awaits_first_poll = True
        return self._rebalance() if is_change else []

    def enforce_rebalance(self, consumer):
        if consumer not in self.members:
            raise Skipped
        self._call(consumer, "enforceRebalance")
        return self._rebalance()

    def join(self, consumer):
        client = self._client(consumer)
        if not client.subscription or consumer in self.members:
            return []
        former = min(self.members, default=None)
        self._add(consumer)
        return self._rebalance(consumer) if is_predictable(client) or not former else self._hand_over(former, consumer)

    def _add(self, consumer):
        self.members.add(consumer)
        self.clients[consumer].has_joined, self.clients[consumer].assigned_after_joining = True, False

    def keep_group_metadata(self, consumer):
        """The consumer's next transaction uses this metadata, even after a rebalance."""
        if consumer not in self.members:
            raise Skipped
        return self._try(consumer, "keepGroupMetadata") + self._try(consumer, "groupMetadata")

    def unsubscribe(self, consumer):
        client = self._client(consumer)
        results = self._leave(consumer, client.instance_id is not None, "unsubscribe")
        return results if client.assigned_after_joining else results + self._try(consumer, "groupMetadata")

    def close(self, consumer, operation, after_wakeup=None):
        client = self._client(consumer)
        # The admin client cannot remove just one dynamic member. With KIP-848, Java leaves anyway, a deviation.
        if operation == "REMAIN_IN_GROUP" and not client.instance_id:
            if len(self.members) > 1 or not client.is_classic:
                operation = "DEFAULT"
        remains = operation == "REMAIN_IN_GROUP" or (operation == "DEFAULT" and client.instance_id)
        return self._leave(consumer, remains, "close", operation, after_wakeup=after_wakeup)

    def evict(self, consumer):
        """Removes the only member without telling it. It loses its partitions, and joins again."""
        if self.members != {consumer}:
            raise Skipped
        self._pause(consumer)
        self._call("admin", "removeAllMembers", GROUP)
        events = self._await_stable(consumer)[consumer]
        return events + self._resume(consumer, events)

    def _leave(self, consumer, remains, *words, after_wakeup=None):
        client = self.clients[consumer]
        self._validate_positions(consumer)
        if after_wakeup:
            self._try(consumer, "wakeup")
        results = self._try(consumer, *words) + self._events(consumer)
        client.subscription, client.has_new_pattern = (), False
        if consumer not in self.members:
            return results
        self.members.remove(consumer)
        if remains:
            removal = ("removeMember", GROUP, client.instance_id) if client.instance_id else ("removeAllMembers", GROUP)
            results += [*self._describe_group()[1:], *self._try("admin", *removal)]
        self._await_departure(consumer)
        return results + self._rebalance()

    def _await_departure(self, consumer):
        for _ in attempts(f"{consumer} leaves the group"):
            if consumer not in self._describe_group():
                return
            self._try(consumer, "endOffsets", PARTITIONS[0])  # Java may not have sent its request yet

    def _clone(self, consumer, name):
        """Creates a consumer with the settings and the subscription of another, which it may replace."""
        model = self.clients[consumer]
        self._create(name, model.arguments[1:], model.arguments[0])
        self._subscribe_like(model, name)

    def _subscribe_like(self, model, consumer):
        self.subscribe(consumer, model.subscription[0], model.listener, *model.subscription[1:])

    def _static_member(self, consumer):
        if consumer not in self.members or not self.clients[consumer].instance_id:
            raise Skipped
        return self.clients[consumer]

    def restart(self, consumer, verb):
        """Lets a static member close or unsubscribe, and then return. The other members should not notice."""
        client = self._static_member(consumer)
        self._validate_positions(consumer)
        results = self._try(consumer, verb) + self._events(consumer)
        self.members.remove(consumer)
        if verb == "close":
            self._clone(consumer, consumer)
        else:
            self._subscribe_like(client, consumer)
        self._add(consumer)
        return results + self._rebalance(consumer, is_restart=True)

    def duplicate(self, consumer):
        """Starts a second consumer with a member's instance id. With KIP-848, the broker refuses it."""
        if self._static_member(consumer).is_classic:
            raise Skipped  # a deviation: in Java, the two would fence each other in turn
        twin = f"{consumer}twin"
        self._clone(consumer, twin)
        reply = next(reply for _ in attempts(f"{twin} is refused") if threw(reply := self._try(twin, "poll", 10)))
        results = reply + self._try(twin, "close") + self._events(twin)
        del self.clients[twin]
        return results + self._describe_group()

    def _hand_over(self, former, consumer):
        """Lets two members share the partitions, and then closes the former one.

        Which partitions move first is unpredictable, so the result has only their number, and the final positions.
        """
        self._pause(former)
        events = self._await_stable(consumer)
        notes = self._try(former, "close", "LEAVE_GROUP")
        events[former] += self._events(former)
        self.members.remove(former)
        self._await_departure(former)
        self._clone(former, former)
        events[consumer] += self._await_stable()[consumer]
        for member, seen in events.items():
            calls = merged(event for event in seen if "," in event)
            notes += [f"{member}:{event.split(',')[0]}:{event.count(',')}" for event in calls]
        return notes + self._resume(consumer, events[consumer])

    def _rebalance(self, newcomer=None, is_restart=False):
        """Polls all members, with their partitions paused, until each has its new assignment."""
        for member in sorted(self.members):
            self._pause(member)
        notes = []
        for member, seen in self._await_stable(newcomer, is_restart).items():
            notes += [f"{member}:{event}" for event in seen] + self._resume(member, seen)
        return notes

    def _pause(self, member):
        self._positions(member, [])  # otherwise, a pending reset would race with the revocation's commit
        self._call(member, "pause", *self._call(member, "assignment"))

    def _resume(self, member, events):
        client, notes = self.clients[member], []
        client.has_new_pattern = False
        client.awaits_first_poll = False
        positions = self._positions(member, notes)
        if notes and self.is_java and not client.is_classic:
            self._try(member, "poll", 0)  # a deviation: it may still throw for a position that has since been set
        self._call(member, "resume", *positions)
        if not is_eager(client) and client.settings["enable.auto.commit"] == "true":
            # A later round commits a new partition only if its position is known by then.
            added = {word for event in events if event.startswith("assigned") for word in event.split(",")}
            if offsets := [f"{name}={offset}" for name, offset in positions.items() if name in added]:
                self._call(member, "commitSync", *offsets)
        return notes + [f"{member}:{partition}={offset}" for partition, offset in positions.items()]

    def _await_stable(self, newcomer=None, is_restart=False):
        """Polls until the group is stable, and returns each member's listener calls."""
        events = {member: [] for member in sorted(self.members)}
        if not events:
            return events
        client = self.clients[min(events)]
        awaited = events if client.is_classic and not is_restart else events.keys() & {newcomer}
        for _ in attempts("the group becomes stable"):
            for member, seen in events.items():
                seen += [word for word in self._try(member, "poll", 10) if word != "!NoOffsetForPartitionException"]
                seen += self._events(member)
            has_assigned = all(
                events[awaited_member] and events[awaited_member][-1].startswith("assigned")
                for awaited_member in awaited
            )
            if self._is_stable() and has_assigned:
                break
        if is_eager(client):
            if any(event.startswith("assigned") for seen in events.values() for event in seen[:-1]):
                raise ProgramStuck(EXTRA_REBALANCE)
            return events
        for member in events:
            self._call(member, "committed", PARTITIONS[0])  # waits for its last heartbeat and automatic commit
        return {member: merged(seen) for member, seen in events.items()}

    def _events(self, consumer):
        """Returns the new listener calls, and checks that each partition has one owner at most."""
        events, client = self._call(consumer, "events"), self.clients[consumer]
        if self.is_java and not client.is_classic and client.has_joined and consumer not in self.members:
            # A deviation: Java's close() reports the partitions that unsubscribe() has already revoked.
            events = [event for event in events if not event.startswith("lost,")]
        for kind, *partitions in (event.split(",") for event in events):
            for partition in partitions:
                if (owner := self.owners.pop(partition, None)) != (None if kind == "assigned" else consumer):
                    raise ProgramStuck(f"{consumer}: {kind} {partition}, whose owner is {owner}")
                if kind == "assigned":
                    self.owners[partition] = consumer
        return events

    def _describe_group(self):
        """Returns the group's state, followed by its members."""
        [(_, description)] = pairs(self._call("admin", "describeConsumerGroups", GROUP))
        return description.split(",")

    def _is_stable(self):
        state, *members = self._describe_group()
        if strangers := set(members) - self.members:
            raise ProgramStuck(f"{', '.join(sorted(strangers))} joined the group without polling")
        client = self.clients[min(self.members)]
        if state != "Stable" or set(self.owners) != subscribed_partitions(client):
            return False
        if not client.is_classic and is_predictable(client):  # Java may join before it has matched its pattern
            ranked = sorted(self.members, key=lambda member: self.clients[member].instance_id)
            if any(owner != ranked[int(name.split(":")[1]) % len(ranked)] for name, owner in self.owners.items()):
                return False
        return len({self._call(member, "generation")[0] for member in self.members}) == 1
