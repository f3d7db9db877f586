"""klamm redrive writes only to the topics that it was given, sends nothing twice by itself, and skips nothing."""

import contextlib
import itertools
import json
import os
import pty
import signal
import subprocess

from klammtest import harness
from klammtest.broker import KlammBroker, cluster_tool, overrides
from klammtest.run import BIN, klamm, run, wait_until
from klammtest.transactional import Peer
from klammtest.verifiable import now_ms
from klammtest.web import read_url

from processors import TIMEOUT, Processes, contents, processors, read_records, write_records

SLOW = ["max.poll.records=1", "linger.ms=50"]


class RedriveTest(harness.SystemTest):
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        harness.need("kcat")
        settings = overrides({"group.initial.rebalance.delay.ms": 0, "auto.create.topics.enable": "true"})
        cls.broker = cls.enterClassContext(KlammBroker(*settings)).start()

    def setUp(self):
        self.topic = f"orders{next(self.numbers)}"
        self.dead = f"{self.topic}-dlt"
        self.wire = self.enterContext(self.broker.connect())
        self.wire.create_topics([self.topic], 3)
        self.wire.create_topics([self.dead])
        self.defaults = ["--origin", self.topic]

    def letter(self, value, key=None, headers=(), **errors):
        errors = {"topic": self.topic, "partition": 0} | errors
        return key, value, [*headers, *((f"__dlq.errors.{name}", str(text)) for name, text in errors.items())]

    def write(self, *letters):
        write_records(self.broker, self.dead, letters)

    def command(self, *options, settings=()):
        file = self.broker.home / "redrive.properties"
        file.write_text("\n".join(settings))
        return [
            BIN / "klamm",
            "redrive",
            "-b",
            self.broker.bootstrap,
            "--topic",
            self.dead,
            "--command-config",
            file,
            *self.defaults,
            *options,
        ]

    def redrive(self, *options, settings=(), code=0):
        done = run(*self.command(*options, settings=settings), check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return (done.stdout + done.stderr).decode()

    def values(self):
        return [record.value for record in read_records(self.broker, self.topic)]

    def committed(self, group="klamm-redrive"):
        return self.wire.committed(group, self.dead)

    def start_slow_run(self, *settings):
        """Starts a run that would take over a minute, and waits for its first record."""
        self.write(*(self.letter(str(number)) for number in range(2000)))
        tool = self.enterContext(Processes(self.broker.home, self.topic, self.command(settings=[*SLOW, *settings])))
        process = tool.start()
        tool.wait(self.values, "it sends a record")
        return tool, process

    def start_processor(self, *options):
        """Starts a group with the topic's name, and waits until it has rejected ten records."""
        write_records(self.broker, self.topic, [(f"key{number}", "r:", []) for number in range(10)])
        group = self.enterContext(processors(self.broker, self.topic, self.topic, *options))
        group.start()
        group.wait(lambda: self.wire.end_offsets(self.dead, 1) == 10, "it rejects the records")
        return group

    def test_records_return_to_their_partitions_with_their_bytes_and_the_current_time(self):
        originals = [("\0\xff", None, [("a", "1"), ("a", None)]), (None, "\x80\n", []), ("", "", [("b", "")])]
        self.write(*(self.letter(value, key, own, partition=n) for n, (key, value, own) in enumerate(originals)))
        begin = now_ms()
        self.assertEqual(self.redrive(), "Sent 3 records.\n")
        records = read_records(self.broker, self.topic)
        self.assertEqual(contents(records), originals)
        self.assertEqual([record.partition for record in records], [0, 1, 2])
        self.assertGreaterEqual(min(record.timestamp for record in records), begin)

    def test_the_key_chooses_if_the_partition_does_not_exist(self):
        write_records(self.broker, self.topic, [("key", "first", [])])
        self.write(*(self.letter("again", "key", partition=partition) for partition in (3, -1, "x")))
        self.redrive()
        self.assertEqual([record.offset for record in read_records(self.broker, self.topic)], [0, 1, 2, 3])

    def test_a_run_continues_after_the_last_run_of_its_group(self):
        self.write(*map(self.letter, "abc"))
        self.assertEqual(self.redrive("--max-messages", 2), "Sent 2 records.\n")
        self.assertEqual(self.redrive(), "Sent 1 record.\n")
        self.assertEqual(self.redrive(), "Sent 0 records.\n")
        self.redrive("--group", "other")
        self.assertEqual(self.values(), list("abcabc"))

    def test_records_that_were_deleted_between_runs_cause_a_warning(self):
        self.redrive()  # records from before the first run may have been sent, so they would cause none
        self.write(*map(self.letter, "abcd"))
        self.redrive("--max-messages", 1)
        file = self.broker.home / "offsets.json"
        file.write_text(f'{{"partitions": [{{"topic": "{self.dead}", "partition": 0, "offset": 3}}]}}')
        klamm("delete-records", "-b", self.broker.bootstrap, "--offset-json-file", file)
        self.assertIn(f"offsets 1 to 2 of {self.dead}-0 were deleted", self.redrive())
        self.assertEqual(self.values(), list("ad"))

    def test_an_applications_settings_do_not_change_its_group(self):
        self.write(self.letter("a"))
        self.redrive(settings=["group.id=app", "transactional.id=app", "auto.offset.reset=latest"])
        self.assertEqual((self.values(), self.committed("app")), (["a"], -1))

    def test_a_dry_run_lists_escaped_reasons_and_changes_nothing(self):
        self.write(self.letter("a", offset=7, group="billing", message="bad\n\x1b[2J"), (None, "b", []))
        self.defaults = []
        lines = [f"{self.dead}-0@0\t{self.topic}-0@7\tbilling\tbad\\x0A\\x1B[2J", f"{self.dead}-0@1\t?-?@?\t?\t?"]
        *listed, summary = self.redrive("--dry-run").splitlines()
        self.assertEqual((listed, summary), (lines, "Listed 2 records."))
        self.assertEqual((self.values(), self.committed()), ([], -1))

    def test_it_stops_at_a_record_that_it_cannot_send_and_says_how_to_skip_it(self):
        obstacles = {
            "has no key, value or headers": self.letter(None),
            "max.request.size": self.letter("x" * 2000),
        }
        self.write(*(letter for obstacle in obstacles.values() for letter in (self.letter("good"), obstacle)))
        self.write(self.letter("last"))
        skip = []
        for number, reason in enumerate(obstacles):
            output = self.redrive(*skip, settings=["max.request.size=1000"], code=1)
            self.assertIn(f"cannot send {self.dead}-0@{2 * number + 1}: ", output)
            self.assertIn(reason, output)
            self.assertEqual(self.committed(), 2 * number + 1)
            skip = output.split("To give up on it, add ")[1].split()
        self.redrive(*skip)
        self.assertEqual(self.values(), ["good"] * len(obstacles) + ["last"])

    def test_only_a_record_that_the_broker_refuses_is_sent_again(self):
        self.wire.create_topics(["compacted"], 1, [("cleanup.policy", "compact")])
        self.write(self.letter("a"), self.letter("no key", topic="compacted"), self.letter("c"))
        for _ in range(2):
            self.assertIn(f"cannot send {self.dead}-0@1: ", self.redrive("--origin", "compacted", code=1))
            self.assertEqual(self.committed(), 1)
        self.redrive("--skip", "0:1")
        self.assertEqual((self.values(), self.committed()), (["a", "c"], 3))

    def test_it_writes_only_to_topics_that_the_operator_has_named(self):
        self.wire.create_topics(["payroll"])
        self.write(self.letter("forged", topic="payroll"), (None, "no origin", []), self.letter("a"))
        self.assertEqual(self.redrive(), "Sent 1 record.\nLeft 2 records that the filters do not select.\n")
        self.defaults = ["--from-beginning"]
        self.assertIn("Name the topics to write to", self.redrive(code=1))
        self.assertIn("'typo' does not exist", self.redrive("--origin", "typo", code=1))
        self.redrive("--origin", "payroll", "--to", self.topic)
        self.assertEqual((sorted(self.values()), self.wire.end_offsets("payroll", 1)), (["a", "forged"], 0))

    def test_filtered_runs_send_each_record_once(self):
        for number, (key, reason) in enumerate(zip("xyzxyzxy", ["late", "bad"] * 4)):
            record = dict(key=key, value=str(number), timestamp=now_ms() - (8 - number) * 3_600_000)
            headers = (
                "-H",
                f"__dlq.errors.topic={self.topic}",
                "-H",
                "__dlq.errors.partition=0",
                "-H",
                f"__dlq.errors.message={reason}",
            )
            klamm("send", self.dead, "-b", self.broker.bootstrap, "--json", *headers, data=json.dumps(record).encode())
        self.defaults, sent = ["--origin", self.topic], ""
        for words, expected in (
            ("--since 270m --until 150m", "45"),
            ("--from-beginning --key x --grep ba.", "3"),
            ("--offset 3 --partition 0 --key y", "7"),
            ("--from-beginning --key x", "06"),
            ("--from-beginning", "12"),
        ):
            self.assertIn(f"Listed {len(expected)} record", self.redrive(*words.split(), "--dry-run"))
            self.redrive(*words.split())
            sent += expected
            self.assertEqual("".join(self.values()), sent, words)
        self.assertEqual(self.committed(), 8)

    def test_it_stops_before_the_gaps_of_a_filter_outgrow_a_commit(self):
        self.write(*(self.letter(str(number), "ab"[number % 2]) for number in range(24_000)))
        self.assertIn("more gaps", self.redrive("--key", "a", code=1))
        self.assertGreaterEqual(self.wire.end_offsets(self.topic, 1), 10_000)
        self.redrive()
        self.assertEqual(sorted(map(int, self.values())), list(range(24_000)))

    def test_a_plain_commit_is_progress(self):
        """That is what version 0.4 and consumer-groups store."""
        self.write(*map(self.letter, "abc"))
        reset = ("--reset-offsets", "--group", "klamm-redrive", "--topic", self.dead, "--to-offset", 2, "--execute")
        klamm("consumer-groups", "-b", self.broker.bootstrap, *reset)
        self.defaults = ["--origin", self.topic]
        self.redrive()
        self.assertEqual(self.values(), ["c"])

    def test_the_progress_outlasts_the_retention_of_offsets(self):
        with cluster_tool("-n", 1, "--fault-port", 0) as cluster:

            def tool(line):
                done = run(BIN / "klamm", *line.split(), "-b", cluster["bootstrap"])
                return (done.stdout + done.stderr).decode()

            for topic in "shop", "dead":
                tool(f"topics --create --topic {topic} --config retention.ms=-1")
            redrive = "redrive --topic dead --to shop"
            tool("send dead first")
            tool(redrive)
            read_url(cluster["faults"], "advance 8d")
            tool("send dead second")
            tool(redrive)
            self.assertEqual(tool("tail shop").split(), ["first", "second"])

    def test_old_records_without_progress_need_a_start(self):
        kept = "--alter", "--topic", self.dead, "--add-config", "retention.ms=-1"
        klamm("configs", "-b", self.broker.bootstrap, *kept)
        self.defaults = ["--to", self.topic]

        def send(value, days_ago=0):
            record = dict(key="k", value=value, timestamp=now_ms() - days_ago * 86_400_000)
            klamm("send", self.dead, "-b", self.broker.bootstrap, "--json", data=json.dumps(record).encode())

        send("first", days_ago=8)
        send("second")
        self.assertIn("error: group 'klamm-redrive' has no progress", self.redrive(code=1))
        self.redrive("--offset", 1)
        send("third")
        self.assertIn("Sent 1 record.\nLeft 1 record from before", self.redrive())
        self.assertEqual(self.values(), ["second", "third"])

    def test_a_run_stops_if_another_changes_the_progress(self):
        tool, process = self.start_slow_run()
        reset = ("--reset-offsets", "--group", "klamm-redrive", "--topic", self.dead, "--to-latest", "--execute")

        def has_stopped():
            klamm("consumer-groups", "-b", self.broker.bootstrap, *reset)
            return process.poll() is not None

        wait_until(has_stopped, "the run stops")
        self.assertIn("is another redrive running?", tool.log_tail())

    def test_bad_options_are_refused(self):
        self.assertIn("1 or more", self.redrive("--max-messages", 0, code=1))
        self.assertIn("PARTITION:OFFSET", self.redrive("--skip", 1, code=1))
        self.assertIn("has no partition 1", self.redrive("--partition", 1, code=1))
        self.assertIn("different topics", self.redrive("--to", self.dead, code=1))
        self.assertEqual(self.redrive("--to", "typo", code=1), "error: topic 'typo' does not exist\n")
        self.dead = "typo"
        self.assertEqual(self.redrive(code=1), "error: topic 'typo' does not exist\n")
        self.assertNotIn("typo", self.broker.topics())

    def test_aborted_and_open_transactions_are_not_sent(self):
        peer = self.enterContext(contextlib.closing(Peer("klamm", self.broker.bootstrap)))
        peer.run("init writer", "begin", f"send {self.dead} committed", "commit")
        peer.run("begin", f"send {self.dead} aborted", "abort", "begin", f"send {self.dead} open")
        self.defaults = ["--from-beginning"]
        self.redrive("--to", self.topic, settings=["isolation.level=read_uncommitted"])
        self.assertEqual(self.values(), ["committed"])
        self.assertEqual(self.committed(), 4, "no later run may take the markers for unsent records")

    def test_records_that_fail_again_wait_for_the_next_run(self):
        group = self.start_processor()
        self.assertEqual(self.redrive(settings=SLOW), "Sent 10 records.\n")
        group.wait(lambda: self.wire.end_offsets(self.dead, 1) == 20, "it rejects the records again")
        self.assertEqual(self.committed(), 10)

    def test_a_group_gets_the_records_through_its_retry_topic(self):
        group = self.start_processor("--retry-topic=100")
        self.redrive("--to", f"{self.topic}.{group.name}.retry-100")
        group.wait(lambda: sum(event.kind == "start" for event in group.events()) == 20, "it gets the records again")
        self.assertEqual(
            len({(event.key, event.partition, event.offset) for event in group.events() if event.kind == "start"}), 10
        )
        self.assertEqual(len(self.values()), 10)

    def test_nothing_is_sent_if_the_group_is_in_use(self):
        group = self.start_processor()
        self.assertIn("it has active members", self.redrive("--group", group.name, code=1))
        self.assertEqual(len(self.values()), 10)

    def test_after_ctrl_c_the_next_run_repeats_and_misses_nothing(self):
        tool, process = self.start_slow_run()
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(TIMEOUT), 128 + signal.SIGINT)
        self.assertRegex(tool.log_tail(), rf"\ASent {self.committed()} records?\.\n\Z")
        self.assertLess(self.committed(), 2000)
        self.redrive()
        self.assertEqual(self.values(), list(map(str, range(2000))))

    def test_after_a_kill_the_next_run_misses_nothing(self):
        _, process = self.start_slow_run("enable.auto.commit=true", "auto.commit.interval.ms=0")
        process.kill()
        process.wait()
        self.redrive()
        self.assertEqual(set(self.values()), set(map(str, range(2000))))

    def test_a_terminal_shows_the_progress(self):
        self.write(*[self.letter("a")] * 1100)
        reader, terminal = pty.openpty()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, terminal)
        command = self.command(settings=["max.poll.records=100", "linger.ms=50"])
        subprocess.run(command, stdout=terminal, stderr=terminal, check=True, timeout=TIMEOUT)
        self.assertIn(b"1024 records sent", os.read(reader, 4096))


if __name__ == "__main__":
    harness.main()
