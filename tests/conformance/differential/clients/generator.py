"""Generates random programs. A program is a list of steps; a step is the name of a method of Run and its arguments.

Names that start with $ are topics, groups and transactional ids. Each run replaces the $ with a prefix of its own.
"""

import itertools
import random

TOPICS = {"$a": 2, "$b": 1}  # exist from the start, with this many partitions
PARTITIONS = [f"{topic}:{number}" for topic, count in TOPICS.items() for number in range(count)]
SPARE_TOPICS = ["$s", "$t"]  # only the admin client uses these
GROUP, TRANSACTIONAL_IDS = "$g", ["$x", "$y"]
OUT_OF_RANGE = 100_000


def classic(*assignors):
    names = [name if name == "modulo" else f"org.apache.kafka.clients.consumer.{name}Assignor" for name in assignors]
    return ["heartbeat.interval.ms=100", *([f"partition.assignment.strategy={','.join(names)}"] if names else [])]


# The settings that all consumers of a program share, and the share of static members. Seeds take them in turn.
PROTOCOLS = [
    (classic(), 0.2),
    (["group.protocol=consumer"], 0.2),
    (classic("modulo"), 0.2),
    (classic("RoundRobin"), 0.5),
    (["group.protocol=consumer", "group.remote.assignor=range"], 1),
    (classic("CooperativeSticky"), 0.2),
    (classic("Sticky"), 0.2),
    (["group.protocol=consumer", "group.remote.assignor=uniform"], 0.5),
    (classic("CooperativeSticky", "Range"), 0),
    (["group.protocol=consumer", "group.remote.assignor=range"], 0),
]


class Generator:
    """Tracks just enough state to make most steps meaningful. The others test how the clients reject a call."""

    def __init__(self, seed):
        self.random, self.numbers = random.Random(seed), itertools.count(1)
        self.steps, self.producers, self.in_transaction = [], [], set()
        self.consumers = {}  # name: the partitions that it may have
        self.bad_share = self.pick(0, 0.1, 0.25)
        self.subscriber_share, self.group_topics = self.pick(0, 0.5, 1, 1), self.some(TOPICS)
        self.protocol, self.static_share = PROTOCOLS[seed % len(PROTOCOLS)]
        on_broker = ["subscribeOnBroker"] if "group.protocol=consumer" in self.protocol else []
        self.subscribe = self.pick("subscribe", "subscribe", "subscribePattern", *on_broker)

    def pick(self, *choices):
        return self.random.choice(choices)

    def chance(self, probability):
        return self.random.random() < probability

    def some(self, choices):
        return self.random.sample(list(choices), self.random.randint(1, len(choices)))

    def add(self, *step):
        self.steps.append(step)

    def one_of(self, weights):
        self.random.choices(list(weights), list(weights.values()))[0]()

    def program(self):
        self.add("new_producer", "p0", self.compression())
        self.send("p0")
        self.new_consumer()
        weights = {self.new_consumer: 3, self.read: 10, self.move: 6, self.commit: 4, self.look_up: 3}
        weights |= {self.change_membership: 6, self.wakeup: 2, self.plain_send: 4, self.transaction_step: 10}
        weights |= {self.group_admin: 3, self.topic_admin: 2, self.move_leader: 1}
        weights = {kind: weight * self.pick(0.2, 1, 1, 3) for kind, weight in weights.items()}
        while len(self.steps) < 50:
            self.one_of(weights)
        for consumer in self.consumers:
            self.add("read", consumer, "skip", "position_first")
            self.add("close", consumer, "LEAVE_GROUP")
        self.add("call", "admin", "listConsumerGroupOffsets", GROUP)
        return self.steps

    def partition(self, consumer=None):
        return self.pick(*(self.consumers[consumer] if consumer and self.chance(0.9) else PARTITIONS))

    def offset(self, consumer=None):
        return f"{self.partition(consumer)}={self.pick(0, 1, 2, 3, 5, 8, 13, OUT_OF_RANGE)}"

    # Consumers.

    def consumer(self):
        return self.pick(*self.consumers)

    def new_consumer(self):
        if len(self.consumers) == 3:
            self.close(self.consumer())
        name = f"c{next(self.numbers)}"
        settings = [
            f"auto.offset.reset={self.pick('earliest', 'earliest', 'earliest', 'latest', 'none')}",
            f"isolation.level={self.pick('read_committed', 'read_uncommitted')}",
            f"max.poll.records={self.pick(1, 2, 500, 500)}",
            f"max.partition.fetch.bytes={self.pick(1, 1_000_000, 1_000_000)}",
        ]
        if self.chance(0.9):
            settings += [f"group.id={GROUP}", f"enable.auto.commit={self.pick('true', 'false')}", *self.protocol]
            if self.chance(self.static_share):
                settings.append(f"group.instance.id=i{self.random.randint(0, 9)}{name}")  # in any order
        self.add("new_consumer", name, self.pick("strict", "strict", "lenient"), *settings)
        self.choose_partitions(name)

    def close(self, consumer):
        operation = self.pick("DEFAULT", "DEFAULT", "LEAVE_GROUP", "REMAIN_IN_GROUP")
        self.add("close", consumer, operation, *self.pick([], ["after_wakeup"]))
        if self.chance(0.3):
            self.add("call", consumer, *self.pick(self.query(), ("close",), ("poll", 0), ("commitSync",)))
        del self.consumers[consumer]

    def choose_partitions(self, consumer):
        if self.chance(self.subscriber_share):
            topics = self.some(TOPICS) if self.chance(0.1) else self.group_topics
            self.consumers[consumer] = [name for name in PARTITIONS if name.split(":")[0] in topics]
            method = self.pick("subscribe", "subscribePattern") if self.chance(0.05) else self.subscribe
            self.add("subscribe", consumer, method, self.pick("nothing", "commit", "seek"), *topics)
            if self.chance(0.6):
                self.add("join", consumer)
        else:
            self.consumers[consumer] = self.some(PARTITIONS)
            self.add("assign", consumer, *self.consumers[consumer])
        self.maybe_idle()

    def maybe_idle(self):
        if self.chance(0.3):
            self.add("idle")

    def change_membership(self):
        consumer = self.consumer()
        if self.chance(0.3):
            self.add("keep_group_metadata", consumer)
        if self.chance(0.3):
            return self.add(self.pick("enforce_rebalance", "evict"), consumer)
        if self.chance(self.static_share / 2):
            name, *arguments = self.pick(("restart", "close"), ("restart", "unsubscribe"), ("duplicate",))
            return self.add(name, consumer, *arguments)
        if self.chance(0.5):
            self.add("unsubscribe", consumer)
        self.choose_partitions(consumer)

    def read(self):
        policy, first = self.pick("skip", "stop", "retry", "move_leader"), self.pick("poll_first", "position_first")
        consumer = self.consumer()
        part = (self.partition(consumer), self.random.randint(1, 4)) if self.chance(0.3) else ()
        self.add("read", consumer, policy, first, *part)

    def move(self):
        consumer, verb = self.consumer(), self.pick("seek", "seek", "seekToBeginning", "seekToEnd", "pause", "resume")
        if verb == "seek":
            self.add("with_offset", consumer, verb, self.offset(consumer))
        else:
            self.add("call", consumer, verb, *([self.partition(consumer)] if self.chance(0.8) else []))
        self.maybe_idle()

    def commit(self):
        if self.chance(0.3):
            self.add("with_offset", self.consumer(), "commitSync", self.offset())
        else:
            self.add("commit", self.consumer(), *self.pick(["commitSync"], ["commitAsync", self.partition()]))
        self.add("call", "admin", "listConsumerGroupOffsets", GROUP)

    def query(self):
        return self.pick(
            (self.pick("assignment", "subscription", "paused"),),
            (self.pick("committed", "beginningOffsets", "endOffsets"), *self.some(PARTITIONS)),
            ("offsetsForTimes", f"{self.partition()}={self.random.randint(-1, 100)}"),
        )

    def look_up(self):
        if self.chance(0.4):
            self.add("positions", self.consumer())
        else:
            self.add("call", self.consumer(), *self.query())

    def wakeup(self):
        consumer = self.consumer()
        if self.chance(0.2):
            self.add("interrupt_poll", consumer)
        else:
            self.add("wakeup", consumer, *self.pick(("poll", 0), ("poll", 1000), ("commitSync",), self.query()))

    # Producers.

    def compression(self):
        return f"compression.type={self.pick('none', 'none', 'gzip', 'snappy', 'lz4', 'zstd')}"

    def text(self, letter, bad_share):
        return "null" if self.chance(0.1) else f"{'bad' if self.chance(bad_share) else letter}{next(self.numbers)}"

    def record(self):
        topic, partition = self.partition().split(":")
        key, value = self.text("k", self.bad_share / 3), self.text("v", self.bad_share)
        partition = "null" if key != "null" and self.chance(0.3) else partition
        return ",".join([topic, partition, str(self.random.randint(0, 99)), key, value, *self.pick([], [], ["h"])])

    def send(self, producer):
        self.add("send", producer, *(self.record() for _ in range(self.pick(1, 2, 4, 9))))

    def plain_send(self):
        if self.chance(0.05):
            self.add("send_too_large", "p0")
        self.send("p0")

    def new_transactional_producer(self):
        """It fences any earlier producer with its id. That one stays in use for a while."""
        if len(self.producers) == 2:
            self.add("transact", self.producers.pop(0), "close")
        name, transactional_id = f"p{next(self.numbers)}", self.pick(*TRANSACTIONAL_IDS)
        self.producers.append(name)
        self.add("new_producer", name, self.compression(), f"transactional.id={transactional_id}")
        if self.chance(0.95):
            self.add("transact", name, "initTransactions")

    def transaction_step(self):
        if not self.producers or self.chance(0.1):
            self.new_transactional_producer()
        producer = self.pick(*self.producers, self.producers[-1])
        if self.chance(0.05):
            verb = self.pick("initTransactions", "beginTransaction", "commitTransaction", "abortTransaction")
            self.add("transact", producer, verb)
        elif producer not in self.in_transaction:
            self.in_transaction.add(producer)
            self.add("transact", producer, "beginTransaction")
            if self.chance(0.9):
                self.send(producer)
        elif self.chance(0.05):
            self.add("send_too_large", producer)
        elif self.chance(0.2):
            self.send(producer)
        else:
            self.in_transaction.remove(producer)
            offsets = (self.consumer(), self.offset()) if self.chance(0.5) else ()
            self.add("end_transaction", producer, self.pick("commitTransaction", "abortTransaction"), *offsets)

    # The admin client.

    def move_leader(self):
        self.add("move_leader", self.partition())

    def group_admin(self):
        groups = self.random.choices([GROUP, GROUP, "$missing"], k=self.pick(1, 2))
        ids = self.random.choices(TRANSACTIONAL_IDS, k=self.pick(1, 2))
        self.add(
            *self.pick(
                ("call", "admin", "describeConsumerGroups", *groups),
                ("call", "admin", "describeConsumerGroups", GROUP),
                ("call", "admin", "deleteConsumerGroups", *groups),
                ("call", "admin", "deleteConsumerGroupOffsets", GROUP, *self.some(PARTITIONS)),
                ("with_offset", "admin", "alterConsumerGroupOffsets", GROUP, self.offset()),
                ("with_offset", "admin", "alterConsumerGroupOffsets", GROUP, self.offset()),
                ("call", "admin", "describeTransactions", *ids),
                ("fence", *ids),
            )
        )

    def topic_admin(self):
        spares = self.random.choices(SPARE_TOPICS, k=self.pick(1, 2))
        sized = [f"{topic}={self.pick(0, 1, 2, 3)}" for topic in spares]
        specs = [f"{partition}={self.pick(-1, -2, 50)}" for partition in self.some([*PARTITIONS, "$missing:0"])]
        self.add(
            *self.pick(
                ("change_topics", "createTopics", *sized, *self.pick([], ["$a=1"], ["$in/valid=1"])),
                ("change_topics", "createPartitions", sized[0]),
                ("change_topics", "deleteTopics", *spares),
                ("call", "admin", "describeTopics", *spares, self.pick(*TOPICS, "$in/valid")),
                ("call", "admin", "listOffsets", self.pick("read_committed", "read_uncommitted"), *specs),
                ("call", self.consumer(), "partitionsFor", self.pick(*TOPICS, "$missing")),
            )
        )
