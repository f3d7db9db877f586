"""Kafka's four tools for share groups and ours print the same, and ours accept only what they have printed."""

import json
import os
import re
import subprocess
from unittest import mock

from klammtest import harness
from klammtest.run import BIN, run, wait_for_value, wait_until

from compared_tools import ComparedTools, our_tools


def comparable(fields):
    """Drops an event's time, and sorts the offsets, which Kafka prints in hash table order."""
    return {key: sorted(value) if key == "offsets" else value for key, value in fields.items() if key != "timestamp"}


class ShareToolsTest(ComparedTools):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.broker = harness.cluster()
        cls.addClassCleanup(cls.broker.close)
        cls.server = ("--bootstrap-server", cls.broker.bootstrap)

    def queue(self, name, lines=b"a\nb\nc\nd\n"):
        """Creates a topic with one batch, and a share group at its start. Returns the name of both."""
        name = f"{name}-{os.getpid()}"
        harness.create_served_topic(self.broker.bootstrap, name)
        harness.produce_lines(self.broker.bootstrap, name, lines, "--timeout", 60_000, "--batch-size", 1_000_000)
        harness.rewind_share_group(self.broker.bootstrap, name, name)
        return name

    def console(self, name, *options):
        return [BIN / "klamm-console-share-consumer", *self.server, "--topic", name, "--group", name, *options]

    def lag(self, *words):
        return run(BIN / "klamm", "lag", *self.server, "--timeout", "30s", *words).stdout.decode()

    def status(self, name):
        return json.loads(self.lag(name, "--json"))["groups"][0]

    def described(self, group):
        forms = [(part, *more) for part in ("--offsets", "--members", "--state") for more in ((), ("--verbose",))]
        return "".join(self.same("share-groups", "--describe", "--group", group, *form) for form in forms)

    def test_a_group_with_members_is_described_but_not_changed(self):
        name = self.queue("busy")
        members = [self.spawn(*self.console(name), stdout=subprocess.PIPE, stderr=subprocess.PIPE) for _ in range(2)]
        row = dict(topic=name, partition=0, committed=mock.ANY, end=4, lag=0, member=None, members=2 * [mock.ANY])
        wait_for_value(lambda: self.status(name)["partitions"], [row])
        verbose = ("share-groups", *self.server, "--describe", "--group", name, "--members", "--verbose")
        wait_until(lambda: len(set(re.findall(r"(\d+) +\S+:0", our_tools(*verbose)[1]))) == 1, "the epochs agree")
        self.assertRegex(self.described(name), r"Stable +2\n")
        owners = "".join(rf" +console-share-consumer/{member['id']} +\S+\n" for member in self.status(name)["members"])
        self.assertRegex(self.lag(name), rf"(?s)Share group {name}: Stable, 2 members.*START.* 0 +\d +4 +0{owners}")
        self.assertRegex(self.lag("-n", 1), rf"{name} +Share +Stable +2 +0 ")
        for tool, *words in (["share-groups"], ["share-groups", "--state", "stable"], ["groups", "--share"]):
            theirs, ours = (tools(tool, *self.server, "--list", *words)[1] for tools in (self.java, our_tools))
            self.assertIn(name, ours)
            self.assert_same_lines(theirs, ours, ordered=False)
        for words in (
            "--delete",
            f"--delete-offsets --topic {name}",
            "--reset-offsets --all-topics --to-latest --execute",
        ):
            code, output, errors = our_tools("share-groups", *self.server, "--group", name, *words.split())
            self.assertEqual(code, 1)
            self.assertRegex(output + errors, "not empty|has members")
        for member in members:
            member.terminate()
        self.assertEqual(
            sorted((member.communicate()[0], member.wait()) for member in members), [(b"", 143), (b"a\nb\nc\nd\n", 143)]
        )
        self.assertRegex(self.described(name), r"Empty +0\n")

    def test_offsets_are_reset_and_deleted(self):
        def reset(name, step):
            name, plan = self.queue(name), self.file(None)
            group = ("share-groups", "--group", name)
            plan.write_text(
                step(
                    ",0,4\n", *group, "--reset-offsets", "--all-topics", "--to-latest", "--dry-run", "--export"
                ).strip()
            )
            for offset, words in (
                (0, "--all-topics --to-current"),
                (4, f"--from-file {plan}"),
                (0, f"--topic {name} --to-datetime 2020-01-01T00:00:00.000"),
                (4, f"--topic {name} --to-offset 99"),
                (1, f"--topic {name}:0 --to-offset 1"),
            ):
                step(f" {offset}\n", *group, "--reset-offsets", *words.split(), "--execute")
                step(f" {offset:<13} {4 - offset}\n", *group, "--describe")
            step("Successful", *group, "--delete-offsets", "--topic", name)
            step("no offset information", *group, "--describe")
            step("was successful", *group, "--delete")

        self.replay(reset)

    def test_unclear_commands_are_rejected(self):
        for reason, words in (
            ("[dry-run]", "--reset-offsets --group g --topic t --to-latest"),
            ("[all-topics]", "--reset-offsets --group g --topic t --all-topics --to-latest --execute"),
            ("[to-latest]", "--reset-offsets --group g --topic t --execute"),
            ("Option [delete] d", "--delete --group g --topic t"),
            ("Invalid state list 'assigning'", "--list --state assigning"),
        ):
            self.rejected(reason, "share-groups", *words.split())
        self.assertIn("[dry-run]", our_tools("share-groups", *self.server, "--delete", "--group", "g", "--dry-run")[2])

    def test_a_consumer_group_is_not_deleted(self):
        name = self.queue("other")
        group = (*self.server, "--group", f"{name}-consumers")
        our_tools("consumer-groups", *group, "--reset-offsets", "--topic", name, "--to-latest", "--execute")
        self.assertIn("is not a share group", our_tools("share-groups", *group, "--delete")[2])
        self.assertEqual(self.status(group[-1])["lag"], 0)

    def test_the_console_consumer_releases_rejects_and_accepts(self):
        def console(name, step):
            name = self.queue(name)
            words = (*self.console(name)[3:], "--formatter-property", "print.delivery=true", "--max-messages")
            step("Delivery:1\ta\n", "console-share-consumer", *words, 1, "--release")
            step("Delivery:2\ta\n", "console-share-consumer", *words, 1, "--reject")
            step("\tb\n", "console-share-consumer", *words, 1)
            self.assertEqual(self.status(name)["lag"], 2)

        self.replay(console)

    def test_records_that_were_not_written_are_not_accepted(self):
        name = self.queue("unwritten", (b"x" * 999 + b"\n") * 20)
        verifiable = [BIN / "klamm-verifiable-share-consumer", *self.server, "--topic", name, "--group-id", name]
        for command, lag in (
            ([*verifiable, "--verbose", "--acknowledgement-mode", "sync"], 20),
            (self.console(name), 16),
        ):
            done = run("bash", "-c", f'ulimit -f 4; "$@" >{self.file(None)}', "bash", *command, check=False)
            self.assertEqual((done.returncode, self.status(name)["lag"]), (1, lag), done.stderr)

    def test_an_unprintable_record_stays_unless_it_is_to_be_rejected(self):
        name = self.queue("unprintable", b"\0\1\nbad\n\0\2\n")
        command = self.console(name, "--value-deserializer", "ShortDeserializer", "--max-messages", 2)
        for options, expected in (((), (1, b"1\n", 2)), (["--reject-message-on-error"], (0, b"2\n", 0))):
            done = run(*command, *options, check=False)
            self.assertEqual((done.returncode, done.stdout, self.status(name)["lag"]), expected)

    def test_the_verifiable_consumer_reports_the_same_events(self):
        options = (
            "--verbose --offset-reset-strategy earliest --acknowledgement-mode sync --ack-pattern accept,renew,reject"
        )
        reports = []
        for java in (True, False):  # in its own JVM, because it prints from a shutdown hook
            name = self.queue(f"verified-{java}")
            words = ("--topic", name, "--group-id", name, "--max-messages", 5, *options.split())
            output = harness.run_tool(self.broker.bootstrap, "verifiable-share-consumer", *words, java=java).stdout
            reports.append(
                [json.loads(line, object_hook=comparable) for line in output.decode().replace(name, "T").splitlines()]
            )
        self.assertEqual(*reports)
        counts = [event["ackTypeCounts"] for event in reports[1] if "ackTypeCounts" in event]
        self.assertEqual(counts, [{"ACCEPT": 2, "RENEW": 1, "REJECT": 1}, {"REJECT": 1}])

    def test_the_performance_test_has_the_same_columns_and_accepts_its_last_records(self):
        reports = []
        for tools in (self.java, our_tools):
            name = self.queue(f"measured-{len(reports)}")
            words = ("--topic", name, "--group", name, "--num-records", 4, "--threads", 2, "--timeout", 60_000)
            code, output, errors = tools("share-consumer-perf-test", *self.server, *words, "--show-consumer-stats")
            self.assertEqual((code, output.split(", ")[-2], self.status(name)["lag"]), (0, "4", 0), errors)
            reports.append(re.sub(r"\d+", "N", output))
        self.assertEqual(*reports)


if __name__ == "__main__":
    harness.main()
