"""Kafka's consumer-groups, groups and configs tools and ours print the same about both types of group."""

from klammtest import harness, verifiable
from klammtest.run import klamm, wait_until

from compared_tools import ComparedTools, our_tools

# The settings of the consumer.properties in Kafka's distribution that concern groups.
SHIPPED = """group.id=shipped
partition.assignment.strategy=org.apache.kafka.clients.consumer.CooperativeStickyAssignor
value.deserializer=org.apache.kafka.common.serialization.StringDeserializer
session.timeout.ms=30000
heartbeat.interval.ms=10000
"""
MODERN = ("--group-protocol", "consumer")


class GroupToolsTest(ComparedTools):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.broker = harness.cluster()
        cls.addClassCleanup(cls.broker.close)
        cls.server = ("--bootstrap-server", cls.broker.bootstrap)

    def topic(self, name):
        """Creates a topic with three partitions and two records."""
        self.create_topic(self.broker, name, 3)
        klamm("console-producer", *self.server, "--topic", name, data=b"a\nb\n")
        return name

    def join(self, group, *members):
        """Starts a verifiable consumer on the topic `group` for each list of options. Waits until all has been read."""
        started = self.enterContext(verifiable.clients())
        self.topic(group)

        def is_stable():
            committed, ends = verifiable.committed_offsets(self.broker.bootstrap, group)
            state = our_tools("consumer-groups", *self.server, "--describe", "--group", group, "--state")[1]
            return sum(committed.values()) == sum(ends.values()) == 2 and "Stable" in state

        for options in members:
            words = ("klamm", "consumer", group, self.broker.bootstrap, group, "--group-id", group, *options)
            started.append(verifiable.VerifiableClient(*words))
            wait_until(lambda: all(member.held for member in started), "each has partitions", 60, started[-1].state)
        wait_until(is_stable, "the group is stable", 60, started[-1].state)
        return started

    def described(self, group):
        """Compares every form of --describe, and returns all of the output."""
        forms = [(part, *more) for part in ("--offsets", "--members", "--state") for more in ((), ("--verbose",))]
        return "".join(self.same("consumer-groups", "--describe", "--group", group, *form) for form in forms)

    def listed(self, tool, *words):
        theirs, ours = (tools(tool, *self.server, "--list", *words) for tools in (self.java, our_tools))
        self.assertEqual((ours[0], sorted(ours[1].split("\n"))), (0, sorted(theirs[1].split("\n"))), words)
        return [line.split()[0] for line in ours[1].splitlines() if line.startswith("listed-")]

    def test_a_consumer_group_is_described_reset_and_deleted(self):
        group = "modern"
        members = self.join(group, (*MODERN, "--group-remote-assignor", "range"), MODERN)
        self.assertRegex(self.described(group), r"range +Stable +(\d+) +\1 +2\n")
        reset = ("consumer-groups", "--reset-offsets", "--group", group, "--topic", group, "--to-earliest", "--execute")
        self.assertIn("the current state is Stable", our_tools(reset[0], *self.server, *reset[1:])[2])
        for member in members:
            member.stop()
        self.assertIn("Empty", self.described(group))
        klamm(*reset, *self.server)
        self.assertEqual(verifiable.committed_offsets(self.broker.bootstrap, group)[0], {0: 0, 1: 0, 2: 0})
        klamm("consumer-groups", *self.server, "--delete-offsets", "--group", group, "--topic", f"{group}:1")
        self.assertEqual(verifiable.committed_offsets(self.broker.bootstrap, group)[0], {0: 0, 2: 0})
        klamm("consumer-groups", *self.server, "--delete", "--group", group)
        self.assertNotIn(group, our_tools("groups", *self.server, "--list")[1])

    def test_only_kafkas_tools_delete_more_than_they_were_asked_to(self):
        self.topic("near-miss")
        reset = ("--reset-offsets", "--group", "dry", "--topic", "near-miss", "--to-latest", "--execute")
        klamm("consumer-groups", *self.server, *reset)
        for tool, words, name in (
            ("consumer-groups", "--delete --group dry --dry-run", "dry"),
            ("topics", "--delete --topic near.miss", "near-miss"),
        ):
            for tools, remains in ((our_tools, True), (self.java, False)):
                tools(tool, *self.server, *words.split())
                wait_until(lambda: (name in our_tools(tool, *self.server, "--list")[1].split()) == remains, words)

    def test_a_migrating_group_shows_which_members_are_upgraded(self):
        self.join("mixed", ("--group-instance-id", "old"), MODERN)
        self.assertRegex(self.described("mixed"), r"(?s)UPGRADED\n.* old [^\n]* false\n")

    def test_groups_are_listed_by_type_protocol_and_state(self):
        old, new, simple = "listed-classic", "listed-consumer", "listed-offsets-with-a-long-name"
        self.join(old, ("--assignment-strategy", "org.apache.kafka.clients.consumer.RoundRobinAssignor"))
        self.join(new, MODERN)
        reset = ("--reset-offsets", "--group", simple, "--topic", old, "--to-latest", "--execute")
        klamm("consumer-groups", *self.server, *reset)
        self.assertIn(" roundrobin ", self.described(old))
        for tool, words, expected in (
            ("groups", "", [old, new, simple]),
            ("groups", "--consumer", [old, new, simple]),
            ("groups", "--group-type Classic", [old, simple]),
            ("groups", "--group-type classic --protocol consumer", [old]),
            ("groups", "--share", []),
            ("consumer-groups", "--type consumer", [new]),
            ("consumer-groups", "--state stable,reconciling --type", [old, new]),
        ):
            self.assertEqual(self.listed(tool, *words.split()), expected, words)
        self.rejected("--group-type must be a valid group type", "groups", "--list", "--group-type", "other")
        self.rejected("can't be used with option", "groups", "--list", "--streams", "--protocol", "streams")
        self.rejected("exactly one action", "groups", "--consumer")
        self.rejected("Invalid types list 'share'", "consumer-groups", "--list", "--type", "share")

    def test_the_settings_of_a_group_are_changed(self):
        def shown(text, *more):
            words = ("--describe", "--group", "tuned", *more)
            wait_until(lambda: text in our_tools("configs", *self.server, *words)[1], text, 30)
            return self.same("configs", *words)

        self.same("configs", "--alter", "--group", "tuned", "--add-config", "consumer.session.timeout.ms=50000")
        self.assertEqual(len(shown("{DYNAMIC_GROUP_CONFIG:consumer.session.timeout.ms=50000, ").splitlines()), 2)
        self.assertIn("  share.auto.offset.reset=latest ", shown("=50000", "--all"))
        self.same("configs", "--alter", "--group", "tuned", "--delete-config", "consumer.session.timeout.ms")
        shown("doesn't exist")

    def test_the_consumers_work_in_both_protocols(self):
        topic, file = self.topic("consumed"), self.file(None)
        file.write_text(SHIPPED)
        modern = ("--command-property", "group.protocol=consumer")
        for options in (modern, ("--command-config", file)):
            self.assert_same_lines(b"a\nb\n", harness.consume_lines(self.broker.bootstrap, topic, 2, *options), False)
            words = ("--topic", topic, "--num-records", 2, "--hide-header", "--timeout", 60_000, *options)
            measured = klamm("consumer-perf-test", *self.server, "--group", f"perf{options[0]}", *words).stdout
            self.assertEqual(measured.split(b", ")[4], b"2")
        code, _, errors = our_tools(
            "console-consumer", *self.server, "--topic", topic, "--command-config", file, *modern
        )
        self.assertEqual(code, 1)
        self.assertRegex(errors, "partition.assignment.strategy|session.timeout.ms|heartbeat.interval.ms")


if __name__ == "__main__":
    harness.main()
