"""Kafka's leader-election, reassign-partitions, log-dirs and get-offsets work on three klamm-brokers, and ours print
the same.

KLAMM_TEST_BOOTSTRAP=HOST:PORT,... runs the same tests on a fresh cluster of Apache Kafka with the nodes 1 to 3 and
SETTINGS.
"""

import json
import os
import pathlib

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.run import klamm, repeated, wait_for_value
from klammtest.wire import REQUEST_TIMED_OUT, Wire

from compared_tools import TIMEOUT, ComparedTools, our_tools

SETTINGS = "auto.leader.rebalance.enable=false\nreplica.fetch.max.bytes=16384\nmin.insync.replicas=1\n"
REASSIGN, ELECT = "reassign-partitions", "leader-election"


class ReplicaToolsTest(ComparedTools):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.bootstrap, cls.controllers = os.environ.get("KLAMM_TEST_BOOTSTRAP"), None
        if not cls.bootstrap:
            quorum = cls.enterClassContext(KlammCluster(3, SETTINGS)).start()
            cls.bootstrap, cls.controllers = quorum.bootstrap, quorum.controllers
        cls.server = ("--bootstrap-server", cls.bootstrap)

    def plan(self, topic, *replicas, **more):
        entries = [{"topic": topic, "partition": index, "replicas": ids, **more} for index, ids in enumerate(replicas)]
        return "--reassignment-json-file", self.file({"version": 1, "partitions": entries})

    def await_everywhere(self, read, expected):
        """Waits until every broker has seen a change, because a tool may ask any of them."""
        for address in self.bootstrap.split(","):
            with Wire(address) as wire:
                wait_for_value(lambda: read(wire), expected, TIMEOUT)

    def await_replicas(self, topic, *replicas):
        self.await_everywhere(lambda wire: [list(row[2]) for row in wire.metadata()[1].get(topic, [])], list(replicas))
        describe = ("log-dirs", *self.server, "--describe", "--topic-list", topic)
        wait_for_value(lambda: our_tools(*describe)[1].count('"size"'), sum(map(len, replicas)), TIMEOUT)

    def await_throttled(self, topic, leaders, followers):
        keys = [f"{side}.replication.throttled.replicas" for side in ("leader", "follower")]
        self.await_everywhere(lambda wire: [wire.config(topic, key) for key in keys], [leaders, followers])

    def create(self, topic, *replicas, records=0):
        klamm(
            "topics",
            *self.server,
            "--create",
            "--topic",
            topic,
            "--replica-assignment",
            ",".join(":".join(map(str, ids)) for ids in replicas),
        )
        self.await_replicas(topic, *replicas)
        if records:
            settings = repeated("--command-property", "batch.size=16384", "acks=all")
            harness.produce_lines(self.bootstrap, topic, (b"x" * 1000 + b"\n") * records, *settings)

    def throttled(self, topic, step):
        self.create(topic, [1, 2], records=3000)
        plan = self.plan(topic, [1, 3])
        step(
            "limit was set to 1024 B/s",
            REASSIGN,
            "--execute",
            *plan,
            "--throttle",
            1024,
            "--replica-alter-log-dirs-throttle",
            2048,
        )
        self.await_replicas(topic, [1, 3, 2])
        self.await_throttled(topic, "0:1,0:2", "0:3")
        step("replicas: 1,3,2. adding: 3. removing: 2.", REASSIGN, "--list")
        if self.controllers:
            self.assertIn(
                "adding: 3.", self.same(REASSIGN, "--list", server=("--bootstrap-controller", self.controllers))
            )
        self.assertNotIn("Clearing", step("is still in progress", REASSIGN, "--verify", *plan))
        self.rejected("there is an existing partition assignment", REASSIGN, "--execute", *plan)
        step("Successfully cancelled", REASSIGN, "--cancel", *plan)
        self.await_replicas(topic, [1, 2])
        self.await_throttled(topic, "", "")
        step("replica set is 1,2 rather than 1,3", REASSIGN, "--verify", *plan, "--preserve-throttles")
        step("None of the specified partition reassignments", REASSIGN, "--cancel", *plan, "--preserve-throttles")

        rollback = step("Successfully started", REASSIGN, "--execute", *plan, "--throttle", 1024).splitlines()[2]
        self.await_replicas(topic, [1, 3, 2])
        step("limit was set to 1000000000 B/s", REASSIGN, "--execute", *plan, "--additional", "--throttle", 10**9)
        self.await_replicas(topic, [1, 3])
        step("is completed.\n\nClearing broker-level throttles on brokers 1,2,3", REASSIGN, "--verify", *plan)
        self.await_throttled(topic, "", "")

        plan = plan[0], self.file(json.loads(rollback))  # names the log directories
        step(f"for replica {topic}-0 with broker 2", REASSIGN, "--execute", *plan, "--timeout", TIMEOUT * 1000)
        self.await_replicas(topic, [1, 2])
        step(f"replica {topic}-0-2 completed successfully", REASSIGN, "--verify", *plan)
        step("No partition reassignments found.", REASSIGN, "--list")
        step(f"{topic}:0:3000\n", "get-offsets", "--topic", topic)

    def test_a_throttled_move_is_cancelled_repeated_sped_up_and_rolled_back(self):
        self.replay(self.throttled)

    def elected(self, topic, step):
        self.create(topic, *[[1, 2]] * 4)
        step("Successfully started partition reassignments", REASSIGN, "--execute", *self.plan(topic, *[[2, 1]] * 4))
        self.await_replicas(topic, *[[2, 1]] * 4)
        preferred = ELECT, "--election-type", "preferred"
        step(f"(PREFERRED) for partitions {topic}-0\n", *preferred, "--topic", topic, "--partition", 0)
        three = self.file({"partitions": [{"topic": topic, "partition": index} for index in range(3)]})
        step(f"Valid replica already elected for partitions {topic}-0\n", *preferred, "--path-to-json-file", three)
        step("Valid replica already elected", ELECT, "--election-type", "UNCLEAN", "--topic", topic, "--partition", 3)
        step(f"(PREFERRED) for partitions {topic}-3\n", *preferred, "--all-topic-partitions")
        self.await_everywhere(lambda wire: [row[1] for row in wire.metadata()[1][topic]], [2] * 4)

    def test_preferred_leaders_are_elected(self):
        self.replay(self.elected)

    def test_bad_elections_are_rejected(self):
        tool = ELECT, "--election-type", "preferred"
        self.assertIn(
            "UnknownTopicOrPartitionException", self.same(*tool, "--topic", "missing", "--partition", 0, code=1)
        )
        self.rejected("Missing required option(s): election-type", ELECT, "--all-topic-partitions")
        self.rejected(
            "Cannot parse argument 'best' of option election-type",
            ELECT,
            "--election-type",
            "best",
            "--all-topic-partitions",
        )
        self.rejected("One and only one of the following options is required", *tool)
        self.rejected("Missing required option(s): partition", *tool, "--topic", "t")
        self.rejected(
            "Option partition is only allowed if topic is used", *tool, "--all-topic-partitions", "--partition", 0
        )
        self.rejected('is missing "partitions" field', *tool, "--path-to-json-file", self.file({}))
        self.rejected(
            "duplicate partitions: [t-0]",
            *tool,
            "--path-to-json-file",
            self.file({"partitions": [{"topic": "t", "partition": 0}] * 2}),
        )

    def test_bad_plans_are_rejected(self):
        self.create("kept", [1, 2])
        for reason, *words in (
            ("Partition reassignment list cannot be empty", *self.plan("kept")),
            ("Partition replica list cannot be empty", *self.plan("kept", [])),
            ("kept-0 contains multiple entries for 1", *self.plan("kept", [1, 1])),
            ("Unknown broker id 9", *self.plan("kept", [1, 9])),
            ("Topic missing not found.", *self.plan("missing", [1])),
            ("Unable to find partition: kept-1", *self.plan("kept", [1], [1])),
            (
                "Size of replicas list [1, 2] is different from size of log dirs list [any]",
                *self.plan("kept", [1, 2], log_dirs=["any"]),
            ),
            ("Failed to alter dir for kept-0-2", *self.plan("kept", [1, 2], log_dirs=["any", "/missing"])),
            (
                "kept-0: The replication factor is changed from 2 to 1",
                *self.plan("kept", [1]),
                "--disallow-replication-factor-change",
            ),
            ("Not supported version field value 2", "--reassignment-json-file", self.file({"version": 2})),
            (
                'Option "[preserve-throttles]" can\'t be used with action "[execute]"',
                *self.plan("kept", [1]),
                "--preserve-throttles",
            ),
            ('Missing required argument "[reassignment-json-file]"',),
            ("Command must include exactly one action", "--list"),
        ):
            self.rejected(reason, REASSIGN, "--execute", *words)
        self.assertIn(
            "is not being moved", self.same(REASSIGN, "--verify", *self.plan("kept", [1, 3], log_dirs=["/a", "/b"]))
        )
        self.assertIn(
            "replica set is  rather than 1",
            self.same(REASSIGN, "--verify", *self.plan("missing", [1]), "--preserve-throttles"),
        )

    def test_plans_are_generated(self):
        self.create("spread", [1, 2], [1, 3])
        tool = REASSIGN, "--generate", "--topics-to-move-json-file", self.file({"topics": [{"topic": "spread"}]})
        theirs, ours = (tools(*tool, *self.server, "--broker-list", "2,3")[1] for tools in (self.java, our_tools))
        self.assertRegex(ours, r"Proposed.*\n.*\[2,3\].*\[3,2\]")
        self.assertEqual(ours.replace("[3,2]", "[2,3]"), theirs.replace("[3,2]", "[2,3]"))  # Kafka's choice is random
        self.rejected("Broker list contains duplicate entries: [2]", *tool, "--broker-list", "2,2")
        self.rejected("only 1 ", *tool, "--broker-list", "2,9")

    def test_log_directories_are_described(self):
        self.create("sized", [1, 2], [2, 3], records=10)
        tool = "log-dirs", "--describe"
        self.assertRegex(self.same(*tool), r'"sized-\d","size":\d{4}')
        self.assertEqual(self.same(*tool, "--broker-list", "3,2", "--topic-list", "sized,missing").count('"size"'), 3)
        self.rejected(
            "do not exist from --broker-list: 9. Current existent brokers: 1,2,3", *tool, "--broker-list", "1,9"
        )
        self.rejected('Missing required argument "[describe]"', "log-dirs")

    def test_our_broker_lists_only_log_dirs_and_refuses_moves_between_them(self):
        home = pathlib.Path(self.folder.name).resolve()
        with KlammCluster(1, f"log.dirs={home}/a/,{home}/b\nmetadata.log.dir={home}/metadata\n").start() as node:
            server = "--bootstrap-server", node.bootstrap
            harness.create_served_topic(node.bootstrap, "t")
            described = json.loads(our_tools("log-dirs", *server, "--describe")[1].splitlines()[2])["brokers"][0][
                "logDirs"
            ]
            self.assertEqual([entry["logDir"] for entry in described], [f"{home}/a", f"{home}/b"])
            for entry in described:
                code, _, errors = our_tools(
                    REASSIGN, *server, "--execute", *self.plan("t", [1], log_dirs=[entry["logDir"]])
                )
                self.assertEqual(
                    (code, "INVALID_REPLICA_ASSIGNMENT" in errors),
                    (0, False) if entry["partitions"] else (1, True),
                    errors,
                )

    def test_our_broker_reports_a_timeout_for_each_partition(self):
        """Java's client checks only the per-partition results in the response."""
        topics = [dict(name="t", partitions=[dict(replicas=[1, 2])])]
        for leader_survives in (True, False):
            with self.subTest(leader_survives=leader_survives), KlammCluster(2).start() as pair:
                leader, _ = pair.leader()
                survivor = leader if leader_survives else 3 - leader
                with pair.connect(survivor) as wire:
                    self.assertEqual(wire.create("t", 1), 0)
                    pair.kill(3 - survivor)
                    (topic,) = wire.call("AlterPartitionReassignments", 0, timeoutMs=100, topics=topics)["responses"]
                errors = {
                    (topic["name"], partition["partitionIndex"]): partition["errorCode"]
                    for partition in topic["partitions"]
                }
                self.assertEqual(errors, {("t", 0): REQUEST_TIMED_OUT})

    def test_offsets_are_listed(self):
        self.create("one", [3, 1], records=5)
        self.create("wide", *[[1], [2], [3]] * 4)
        tool = "get-offsets"
        self.assertIn("wide:1:0\nwide:10:0\n", self.same(tool, "--exclude-internal-topics"))
        for when, expected in (
            ("latest", "one:0:5\n"),
            (-2, "one:0:0\n"),
            ("earliest", "one:0:0\n"),
            ("earliest-local", "one:0:0\n"),
            (1, "one:0:0\n"),
            (2**50, ""),
            ("latest-tiered", ""),
            ("earliest-pending-upload", ""),
        ):
            self.assertEqual(self.same(tool, "--topic", "one", "--time", when), expected)
        self.assertIn("one:0:", self.same(tool, "--topic", "one", "--time", "max-timestamp"))
        self.assertEqual(self.same(tool, "--topic", "one,w.*", "--partitions", "0,2"), "one:0:5\nwide:0:0\nwide:2:0\n")
        self.assertEqual(
            self.same(tool, "--topic-partitions", "one,wide:-1,w.*:3-5,:7,wide:11-").split(),
            ["one:0:5", "wide:0:0", "wide:11:0", "wide:3:0", "wide:4:0", "wide:7:0"],
        )
        self.rejected("Could not match any topic-partitions", tool, "--topic", "on")
        self.rejected("Invalid rule specification: one:1-2-3", tool, "--topic-partitions", "one:1-2-3")
        self.rejected(
            "--topic-partitions cannot be used with --topic or --partitions",
            tool,
            "--topic-partitions",
            "one",
            "--topic",
            "one",
        )
        self.rejected("list of numeric partition ids, but received: 1,x", tool, "--partitions", "1,x")
        self.rejected(
            "Malformed time argument noon. Please use -1 or latest / -2 or earliest / -3", tool, "--time", "noon"
        )


if __name__ == "__main__":
    harness.main()
