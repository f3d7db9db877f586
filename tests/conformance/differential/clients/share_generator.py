"""Generates random programs for share consumers. share.py has their steps."""

from generator import GROUP, PARTITIONS, TOPICS, Generator

TYPES = ["ACCEPT", "RELEASE", "REJECT", "RENEW"]
ONLY_SHARE_FROM = 1_000_000


def is_share_seed(seed):
    return seed % 11 == 0 or seed >= ONLY_SHARE_FROM


class ShareGenerator(Generator):
    def program(self):
        self.bad_share = 0
        isolation = self.pick("read_committed", "read_uncommitted")
        self.add(
            "share_group", f"share.isolation.level={isolation}", f"share.delivery.count.limit={self.pick(2, 3, 5)}"
        )
        self.add("new_producer", "p0", self.compression(), "linger.ms=10000")  # flush() then sends whole batches
        self.add("new_producer", "p1", self.compression(), "transactional.id=$x")
        self.add("transact", "p1", "initTransactions")
        self.send("p0")
        self.new_consumer()
        weights = {self.read: 4, self.hold: 6, self.read_bad_records: 2, self.transaction: 2, self.replace_consumer: 2}
        weights |= {self.resubscribe: 1, self.look_up: 2, self.group_admin: 2}
        while len(self.steps) < 22:
            self.one_of(weights)
        self.add("share_close")
        self.add("share_admin", "listShareGroupOffsets", GROUP)
        return self.steps

    def new_consumer(self):
        settings = [
            f"share.acknowledgement.mode={self.pick('implicit', 'explicit', 'explicit')}",
            f"share.acquire.mode={self.pick('batch_optimized', 'record_limit')}",
            f"max.poll.records={self.pick(2, 5, 500)}",
        ]
        commit = self.pick("poll", "commitSync", "commitAsync")
        self.add("new_share_consumer", f"s{next(self.numbers)}", commit, *settings)
        if self.chance(0.2):
            self.look_up()
        self.group_topics = self.some(TOPICS)
        self.add("share_subscribe", *self.group_topics)

    def replace_consumer(self):
        self.add("share_close")
        for _ in range(self.pick(0, 1, 2)):
            self.pick(self.group_admin, self.group_admin, self.look_up)()
        self.new_consumer()

    def resubscribe(self):
        self.add(*self.pick(("share_subscribe", *TOPICS), ("share_rejoin", self.pick("unsubscribe", "subscribe"))))

    def read(self):
        self.send("p0")
        self.add("share_read")

    def subscribed_partition(self):
        return self.pick(*(name for name in PARTITIONS if name.split(":")[0] in self.group_topics))

    def transaction(self):
        verb = self.pick("commitTransaction", "abortTransaction")
        self.add("share_transaction", self.subscribed_partition(), self.pick(1, 3), verb)

    def read_bad_records(self):
        values = [self.text("v", 0.4) for _ in range(self.pick(1, 2, 5))]
        self.add("share_read_batch", self.subscribed_partition(), *values)

    def hold(self):
        def action():
            if self.chance(0.5):
                return f"{self.random.randrange(4)}={self.pick(*TYPES)}"
            return self.pick("commitSync", "commitSync", "commitAsync", "poll", "acquisitionLockTimeoutMs")

        actions = [action() for _ in range(self.pick(0, 2, 4, 7))]
        ending = self.pick("read", "read", "wakeup", "move_leader", "close", "close")
        self.add("share_hold", self.subscribed_partition(), self.pick(1, 2, 4), ending, *actions)
        if ending == "close":
            self.new_consumer()

    def look_up(self):
        calls = [("subscription",), ("commitSync",), ("commitAsync",), ("acknowledgeOffset", "$a:0=0", "ACCEPT")]
        self.add("share_call", *self.pick(*calls, ("poll", 0)))

    def group_admin(self):
        group = self.pick(GROUP, GROUP, GROUP, "$missing")
        call = self.pick(
            ("describeShareGroups", group),
            ("describeConsumerGroups", group),
            ("listShareGroupOffsets", group),
            ("deleteShareGroups", group),
            ("deleteShareGroupOffsets", group, *self.some([*TOPICS, "$missing"])),
            ("alterShareGroupOffsets", GROUP, f"{self.partition()}={self.pick(0, 1, 3)}"),
        )
        self.add("share_admin", *call)
