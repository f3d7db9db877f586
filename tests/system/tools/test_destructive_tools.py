"""A tool destroys or writes only what its command line names, and reads its files as people save them."""

import json
import pathlib
import re
import tempfile

from klammtest import harness
from klammtest.broker import cluster_tool, overrides
from klammtest.run import BIN, run, wait_for_value, wait_until
from klammtest.wire import Wire

SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


class DestructiveToolsTest(harness.SystemTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.bootstrap = cls.enterClassContext(cluster_tool("-n", 1, *overrides(SETTINGS)))["bootstrap"]
        cls.wire = cls.enterClassContext(Wire(cls.bootstrap))
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    def tool(self, line: str, *more: object, code: int = 0) -> str:
        done = run(BIN / "klamm", *line.split(), *more, "-b", self.bootstrap, check=False)
        self.assertEqual(done.returncode, code, (line, more, done.stderr))
        return (done.stdout + done.stderr).decode()

    def refused(self, reason: str, line: str, *more: object) -> None:
        self.assertIn(reason, self.tool(line, *more, code=1))

    def file(self, text: str, encoding: str = "utf-8") -> pathlib.Path:
        path = self.folder / "plan"
        path.write_bytes(text.encode(encoding))
        return path

    def fill(self, topic: str, *groups: str) -> None:
        """Creates two partitions of five records, which the groups have read."""
        self.wire.create_topics([topic], 2)
        for partition in 0, 1:
            self.tool(f"send {topic} -p {partition} a b c d e")
        for group in groups:
            self.tool(f"consumer-groups --reset-offsets --execute --to-latest --group {group} --topic {topic}")

    def offsets(self, group: str) -> list[int]:
        return [
            int(offset)
            for offset in re.findall(
                r",(\d+)\n",
                self.tool(
                    f"consumer-groups --reset-offsets --dry-run --export --to-current --all-topics --group {group}"
                ),
            )
        ]

    def test_a_dot_in_a_topics_name_stands_for_itself(self) -> None:
        self.wire.create_topics(["d.a", "d-a", "d2a", "d.b", "d-b", "d.c1", "d-c2"])
        for selection, left in (("d.a", "d-a d-b d-c2 d.b d.c1 d2a"), ("d.b, d.c[0-9]", "d-a d-b d2a")):
            self.tool("topics --delete --topic", selection)
            wait_for_value(lambda: self.tool("topics --list --topic d.*").split(), left.split())
        self.refused("does not exist", "topics --alter --partitions 2 --topic d.a")
        self.refused("does not exist", "topics --delete --topic", "d -a")

    def test_a_pattern_spares_internal_topics(self) -> None:
        self.fill("spared", "spared")
        for action in "--delete", "--alter --partitions 60":
            self.assertIn("__consumer_offsets stays", self.tool(f"topics {action} --if-exists --topic _.*"))
        self.assertIn("PartitionCount: 1\t", self.tool("topics --describe --topic __consumer_offsets"))

    def test_a_word_or_option_that_would_be_ignored_stops_the_change(self) -> None:
        self.fill("kept", "kept")
        plan = self.file(json.dumps({"partitions": [{"topic": "kept", "partition": 0, "offset": -1, "replicas": [1]}]}))
        for line in (
            "topics --delete --topic kept",
            "topics --alter --partitions 3 --topic kept",
            "acls --remove --force --topic kept",
            "configs --alter --topic kept --add-config retention.ms=1",
            "consumer-groups --delete --group kept",
            "consumer-groups --delete-offsets --group kept --topic kept",
            "consumer-groups --reset-offsets --group kept --topic kept --to-earliest --execute",
            "share-groups --delete --group kept",
            f"delete-records --offset-json-file {plan}",
            f"reassign-partitions --cancel --reassignment-json-file {plan}",
            "leader-election --election-type unclean --all-topic-partitions",
            "redrive --topic kept --to other",
        ):
            self.refused("'old' does not belong to an option", line, "old")
        for line in (
            "topics --delete --topic kept --delete-config retention.ms",
            "consumer-groups --delete --group kept --dry-run",
            "consumer-groups --delete --all-groups --state Dead",
            "consumer-groups --delete --all-groups --type consumer",
            "consumer-groups --delete-offsets --group kept --topic kept --dry-run",
            "consumer-groups --delete-offsets --group kept --topic kept --to-offset 1",
            "consumer-groups --reset-offsets --all-groups --type consumer --topic kept --to-earliest --execute",
            "consumer-groups --reset-offsets --group kept --all-topics --topic other --to-earliest --execute",
            "share-groups --delete --group kept --dry-run",
            "transactions abort --topic kept --partition 0 --start-offset 0 --producer-id 7",
        ):
            self.refused("can't be used with", line)
        self.assertEqual(self.offsets("kept"), [5, 5])
        self.assertIn("is ignored", self.tool("topics --list old"))

    def test_acls_are_not_removed_for_more_operations_or_hosts_than_were_named(self) -> None:
        self.tool("acls --topic pay --add --allow-principal User:shop --operation Write")
        self.tool("acls --topic pay --add --deny-principal User:intern --operation Read")
        for words in "--operation Write", "--producer", "--consumer --group g":
            self.refused("needs a principal", f"acls --topic pay --remove --force {words}")
        self.refused("--allow-host needs --allow-principal", "acls --topic pay --remove --force --allow-host ::1")
        self.refused("--deny-host needs", "acls --topic pay --add --allow-principal User:x --deny-host ::1")
        self.tool("acls --topic pay --remove --force --allow-principal User:shop --operation Write")
        wait_for_value(lambda: re.findall(r"User:(\w+)", self.tool("acls --list")), ["intern"])

    def test_a_password_keeps_its_brackets(self) -> None:
        with cluster_tool("-n", 1, "--user", "admin:a") as cluster:
            server = ("-b", cluster["bootstrap"], "--command-config")
            change = ("--alter", "--user", "bob", "--add-config", "SCRAM-SHA-256=[password=[a]b[c]]")
            run(BIN / "klamm", "configs", *server, cluster["clients"][0], *change)
            login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=bob\n"
            file = self.file(login + "sasl.password=[a]b[c]\n")
            command = (BIN / "klamm", "topics", "--list", *server, file)
            wait_until(lambda: run(*command, check=False).returncode == 0, "bob logs in")

    def test_a_reset_file_is_read_as_spreadsheets_save_it(self) -> None:
        self.fill("csv")
        for text in (
            "\ufeffsheet,csv,0,1\r\nsheet,csv,1,2\r\n",
            "csv,0,1,\ncsv,1,2,\n,,,\n",
            "sheet,csv,0,1,,\n\nsheet,csv,1,2,,",
            "Topic;Partition;Offset\r\ncsv;0;1\r\ncsv;1;2\r\n",
            "offset,group,partition,topic\n1,sheet,0,csv\n2,sheet,1,csv\n",
            "GROUP\tTOPIC\tPARTITION\tNEW-OFFSET\nsheet\tcsv\t0\t1\nsheet\tcsv\t1\t2\n",
            ' sheet, "csv" , 0, 1\rsheet , csv ,1,"2"\rsheet,csv,0,1',
        ):
            self.tool("consumer-groups --reset-offsets --execute --group sheet --topic csv --to-latest")
            self.tool("consumer-groups --reset-offsets --execute --group sheet --from-file", self.file(text))
            self.assertEqual(self.offsets("sheet"), [1, 2], text)

    def test_a_bad_reset_file_changes_nothing(self) -> None:
        self.fill("bad", "bad", "bad2")
        reset = "consumer-groups --reset-offsets --execute --group bad --from-file"
        for text, reason in (
            ("bad,0,1\nold orders,0,0\n", '"old orders-0" do not exist'),
            ("bad,0,1\n\nbad,1,2.0\n", "plan:3: the offset must be an integer"),
            ("bad,0,1\nbad,1,1,234\n", "plan:2: this line has 4 fields, but the first has 3"),
            ("bad,0,1\nbad,0,2\n", "plan:2: an earlier line gives bad-0 another offset"),
            ('bad,0,1\n"bad,1,2\n', "plan:2: a quote is not closed"),
            ("consumer,topic,partition,offset\nbad,bad,1,0\n", "plan:1: the partition must be an integer"),
            ("other,bad,0,1\n", "has no row for the selected groups"),
            ("", "has no row"),
        ):
            self.refused(reason, reset, self.file(text))
        for encoding in "latin-1", "utf-16":
            self.refused("save the file as UTF-8", reset, self.file("bad,bad,0,1\nbäd,bad,0,1\n", encoding))
        self.refused("do not exist", reset, self.file("bad,bad,0,1\nbad2,bad,7,1\n"), "--group", "bad2")
        self.assertEqual(self.offsets("bad"), [5, 5])

    def test_a_mistyped_topic_is_named_at_once(self) -> None:
        for name in "Orders", "old orders":
            entry = {"topic": name, "partition": 0, "offset": 1, "replicas": [1]}
            file = self.file(json.dumps({"partitions": [entry]}))
            self.refused(f"{name}-0 does not exist", "delete-records --offset-json-file", file)
            self.refused(name, "reassign-partitions --execute --reassignment-json-file", file)
            self.refused(name, "consumer-groups --reset-offsets --execute --group g --to-latest --topic", name)

    def test_rows_that_the_command_does_not_select_are_skipped_and_reported(self) -> None:
        self.fill("rows", "mine", "theirs")
        file = self.file("mine,rows,0,1\ntheirs,rows,0,1\ntheirs,rows,1,2\nmine,rows,1,2\n")
        output = self.tool("consumer-groups --reset-offsets --execute --group mine --topic rows:0 --from-file", file)
        self.assertIn("plan:2: skipped 2 rows for group 'theirs'", output)
        self.assertIn("plan:4: skipped 1 row for partitions of 'rows'", output)
        self.assertEqual((self.offsets("mine"), self.offsets("theirs")), ([1, 5], [5, 5]))
        self.refused("has no row", "share-groups --reset-offsets --execute --group queue --from-file", file)

    def test_a_json_file_is_read_or_its_mistake_is_located(self) -> None:
        self.fill("json")
        entry = '{"topic": "json", "partition": 0, "offset": 2, "replicas": [1]}'
        for command, success in (
            ("delete-records --offset-json-file", "low_watermark: 2"),
            ("reassign-partitions --verify --reassignment-json-file", "json-0 is completed"),
            ("leader-election --election-type preferred --path-to-json-file", "already elected for partitions json-0"),
        ):
            self.assertIn(success, self.tool(command, self.file(f'\ufeff{{"partitions":\r\n[{entry}]}}\r\n')))
            self.refused("save the file as UTF-8", command, self.file(f'{{"partitions": [{entry}]}}', "utf-16"))
            for text, reason in (
                (f'{{"partitions": [{entry}, {{"topic": "json"}}]}}', "plan: entry 2: No such field exists"),
                (f'{{"partitions": [{entry[:-1]}, "partition": 1}}]}}', 'plan: An object has the field "partition"'),
                ('{"topics": []}', "partitions"),
                ('{\n"secret', "plan: The input string is not a valid JSON: parse error at line 2"),
            ):
                output = self.tool(command, self.file(text), code=1)
                self.assertIn(reason, output)
                self.assertNotIn("secret", output)

    def test_cancelling_a_move_leaves_the_throttle_of_another(self) -> None:
        with cluster_tool("-n", 2, "--override", "replica.fetch.max.bytes=16384") as cluster:
            self.bootstrap = cluster["bootstrap"]
            plans = [self.folder / topic for topic in ("first", "second")]
            for plan in plans:
                self.tool(f"topics --create --replica-assignment 1 --topic {plan.name}")
                lines = (b"x" * 1000 + b"\n") * 3000
                harness.produce_lines(self.bootstrap, plan.name, lines, "--command-property", "batch.size=16384")
                plan.write_text(json.dumps({"partitions": [{"topic": plan.name, "partition": 0, "replicas": [2]}]}))
                self.tool("reassign-partitions --execute --additional --throttle 1024 --reassignment-json-file", plan)
            cancel = "reassign-partitions --cancel --reassignment-json-file"
            self.assertIn("The throttles stay", self.tool(cancel, plans[0]))
            self.assertIn("throttled.rate=1024", self.tool("configs --describe --broker 1"))
            self.assertIn("Clearing broker-level throttles", self.tool(cancel, plans[1]))

    def test_a_new_cluster_replaces_no_file_in_its_directory(self) -> None:
        for name, option in (
            ("client.properties", "--tls"),
            ("certificate.pem", "--tls"),
            ("client-a.properties", "--user=a:b"),
        ):
            folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
            (folder / name).write_text("mine")
            done = run(BIN / "klamm", "cluster", "run", "-n", 1, "--data", folder, option, "--", "true", check=False)
            self.assertIn(f"{name} exists", done.stderr.decode())
            self.assertEqual({file.name: file.read_text() for file in folder.iterdir()}, {name: "mine"})


if __name__ == "__main__":
    harness.main()
