"""klamm tail and klamm send, checked with kcat and jq on klamm-broker or Apache Kafka (KLAMM_TEST_CLUSTER)."""

import base64
import contextlib
import json
import os
import pathlib
import random
import re
import subprocess
import tempfile
import time
import uuid

from klammtest import harness
from klammtest.run import run
from klammtest.transactional import Peer
from klammtest.wire import Wire

from record_commands import RecordCommandTest, json_lines

FIELDS = r"%p:%o %T %K %k %S %R %s [%h] 100%% \t\r\x41 \102 \0103 \\ \q\n"
HOSTILE = "\x1b]0;title\x07\x9b2J\x7f\r\n\u202e"


def field(data):
    try:
        return None if data is None else data.decode()
    except UnicodeDecodeError:
        return {"base64": base64.b64encode(data).decode()}


def varied_records(count):
    rng, now = random.Random(1), int(time.time() * 1000)
    letters = [*map(chr, range(160)), *'"\\é€🍵' * 10]

    def data():
        size = rng.randrange(40)
        return field(rng.choice([None, b"", rng.randbytes(size), "".join(rng.choices(letters, k=size)).encode()]))

    for number in range(count):
        # kcat cuts a header at a zero byte.
        values = rng.choices([None, b"", b"x", b"\xff\xfe"], k=rng.randrange(4))
        yield {
            "partition": rng.choice([0, 0, 0, 1, 2]),
            "timestamp": now - count + number,
            "key": data(),
            "value": data(),
            "headers": [[rng.choice("ab"), field(value)] for value in values],
        }


class TailTest(RecordCommandTest):
    @classmethod
    def setUpClass(cls):
        harness.need("kcat", "jq")
        cls.broker = cls.enterClassContext(contextlib.closing(harness.cluster()))
        cls.connection = ["-b", cls.broker.bootstrap]
        cls.wire = cls.enterClassContext(Wire(cls.broker.bootstrap))

    def topic(self, partitions=1, records=(), configs=()):
        name = f"tail-{uuid.uuid4().hex}"
        self.wire.create_topics([name], partitions, [("max.message.bytes", "8000000"), *configs])
        if records:
            self.send(name, "--json", data=json_lines(records))
        return name

    def kcat(self, topic, *args):
        return harness.kcat(self.broker.bootstrap, "-CeqX", "fetch.wait.max.ms=10", "-t", topic, *args)

    def jq(self, program, data):
        return [json.loads(line) for line in run("jq", "-c", program, data=data).stdout.splitlines()]

    def writer(self, topic):
        peer = self.enterContext(contextlib.closing(Peer("klamm", self.broker.bootstrap)))
        peer.run(f"init {topic}", "begin", f"send {topic} committed", "commit")
        return peer

    def test_every_start_and_format_letter_equals_kcat(self):
        records = list(varied_records(500))
        topic, since = self.topic(3, records), records[300]["timestamp"]
        in_berlin = time.strftime("%FT%T", time.gmtime(since // 1000 + 3600)) + f".{since % 1000:03}000+01:00"
        self.assert_same_lines(self.kcat(topic), self.tail(topic, "--from-beginning"), ordered=False)
        for ours, theirs in [
            (["--from-beginning"], ["-o", "beginning"]),
            (["--since", "1h"], ["-o", "beginning"]),
            (["--since", "0s"], ["-o", "end"]),
            ([], ["-o", -10]),
            (["-25"], ["-o", -25]),
            (["--from-beginning", "--until", in_berlin], ["-o", "beginning", "-o", f"e@{since}"]),
            (["--offset", 17, "-n3"], ["-o", 17, "-c", 3]),
            (["--since", since], ["-o", f"s@{since}"]),
            (["--since", in_berlin], ["-o", f"s@{since}"]),
        ]:
            with self.subTest(ours):
                expected = self.kcat(topic, "-p", 1, "-f", "%t " + FIELDS, *theirs)
                self.assert_same_lines(expected, self.tail(topic, "-p", 1, "--format", "%t " + FIELDS, *ours))

    def test_since_is_a_start_and_until_is_a_filter(self):
        base = int(time.time() * 1000) - 60_000
        topic = self.topic(2, [{"partition": 0, "timestamp": base + n, "value": str(n)} for n in (1, 3, 2, 5, 4, 6)])
        for options, expected in (
            (["--until", base + 5], b"1324"),
            (["--since", base + 5], b"546"),
            (["--until", base + 5, "-2", "-f"], b"24"),
            (["--since", base + 3, "--until", base + 6], b"3254"),
            (["--until", "1h"], b""),
            (["--until", "2999-01-01", "-2"], b"46"),
        ):
            self.assertEqual(self.tail(topic, "--format", "%s", *options), expected, options)
        self.assert_fails("--until is before --since", "tail", topic, "--since", "1h", "--until", "2h")

    def test_following_catches_up_and_ends_after_until(self):
        lines = b"".join(b"%0100d\n" % number for number in range(5000))
        topic = self.topic()
        self.send(topic, data=lines)
        until = int(time.time() * 1000) + 500
        self.send(topic, "--json", data=json_lines({"timestamp": at, "value": "late"} for at in (until, until - 1)))
        lines += b"late\n"
        options = [topic, "--from-beginning", "-f", "--until", until]
        blocked = self.start_tail(*options, stdout=subprocess.PIPE)  # until the other one has ended
        self.assert_same_lines(lines, self.tail(*options))
        self.assertGreater(time.time() * 1000, until)
        self.assert_same_lines(lines, blocked.communicate(timeout=60)[0])

    def test_the_last_records_are_the_newest_of_the_whole_topic_and_jq_reads_them(self):
        records = list(varied_records(500))
        topic = self.topic(4, records)
        for count in (0, 1, 37, 1000):
            found = self.jq("del(.topic, .offset, .partitionCount)", self.tail(topic, "-n", count, "--json"))
            self.assertEqual(found, records[-count:] if count else [])

    def test_a_pipe_copies_a_topic_without_loss(self):
        large = {"partition": 1, "value": field(random.Random(2).randbytes(3_000_000))}
        topic, copy = self.topic(3, [*varied_records(500), large, *varied_records(100)]), self.topic(3)
        source = self.start_tail(topic, "--from-beginning", "--json", stdout=subprocess.PIPE)
        report = self.send(copy, "--json", data=source.stdout)
        self.assertEqual(self.jq(".sent, .failed, ([.partitions[].lastOffset + 1] | add)", report), [601, 0, 601])
        for partition in range(3):
            self.assert_same_lines(*(self.kcat(name, "-p", partition, "-f", FIELDS) for name in (topic, copy)))

    def test_a_rare_match_a_large_count_and_head(self):
        topic, numbers = self.topic(), [b"%d\n" % number for number in range(110_000)]
        self.send(topic, "-k", "rare", "-H", "trace=abc", "needle")
        self.send(topic, data=b"".join(numbers))
        for options in (["--key", "rare"], ["--grep", "^ab.$"], ["--grep", "e{2}", "--from-beginning"]):
            self.assertEqual(self.tail(topic, *options), b"needle\n")
        self.assert_same_lines(b"".join(numbers[9000:]), self.tail(topic, "-n", 101_000))
        for option in ("--from-beginning", "-f"):
            process = self.start_tail(topic, option, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            process.stdout.readline()
            process.stdout.close()
            self.assertEqual((process.wait(60), process.stderr.read()), (0, b""))

    def test_the_last_offsets_are_markers_and_aborted_records(self):
        topic = self.topic()
        self.writer(topic).run("begin", *[f"send {topic} aborted"] * 30, "abort")
        self.wait_until(lambda: self.wire.end_offsets(topic, 1) == 33, "both markers are written")
        self.assertEqual(self.kcat(topic, "-o", -1), b"")
        self.assertEqual(self.tail(topic, "-n", 1), b"committed\n")
        self.assertEqual(self.tail(topic, "--from-beginning"), b"committed\n")

    def test_an_open_transaction_ends_the_output_with_a_reason(self):
        topic = self.topic()
        self.writer(topic).run("begin", f"send {topic} open")
        self.send(topic, "later")
        for options in ([], ["--from-beginning"]):
            done = run(*self.command("tail", topic, *options))
            self.assertEqual(done.stdout, b"committed\n")
            self.assertIn(b"open transaction holds partition 0 at offset 2; its high watermark is 4", done.stderr)
        self.assertEqual(self.tail(topic, "--isolation-level", "read_uncommitted"), b"committed\nopen\nlater\n")

    def test_control_characters_never_reach_a_terminal(self):
        hostile = {"key": HOSTILE, "value": HOSTILE, "headers": [[HOSTILE, field(b"\x9b")]]}
        topic = self.topic(1, [{"key": "é", "value": "tea"}, {"key": "longer", "value": None}, hostile])
        for args in ([topic], [topic, "--json"], [topic, "--format", r"%k%s%h%R\n"], [HOSTILE]):
            self.assertRegex(self.on_terminal(*args, NO_COLOR="1"), r"\A[ -~é\n]+\Z")
        self.assertEqual(self.jq(".value", self.on_terminal(topic, "--json").encode()), ["tea", None, HOSTILE])
        self.assertEqual(self.tail(topic, "-n", 1), HOSTILE.encode() + b"\n")
        # The broker quotes the name in its error.
        create = ["topics", "--create", "--topic", "t", "--config", f"a{HOSTILE}=1"]
        self.assert_fails(r"\A[ -~]+title[ -~]+\n\Z", *create)
        text, colours = re.subn("\x1b\\[\\d+m", "", self.on_terminal(topic, "--grep", "tea|longer"))
        self.assertGreater(colours, 0)
        self.assertRegex(text, r"\A\S+Z  0:0  é       tea\n\S+Z  0:1  longer  \(null\)\n\Z")

    def test_send_takes_keys_headers_partitions_and_nulls(self):
        topic = self.topic(2)
        report = self.send(topic, "-p", 1, "-k", "k", "-H", "a=b=c", "-H", "a", "[1,2]", "", "++", "--", "-5")
        self.assertEqual(report.decode(), f"Sent 4 records to {topic}, partition 1, offsets 0 to 3.\n")
        self.send(topic, "-p", 1, "-K", "::", "--null", data=b"x::a\rb::c\n::")
        expected = "".join(f"1 k {len(value)} {value} a=b=c,a=NULL|" for value in ("[1,2]", "", "++", "-5"))
        found = self.kcat(topic, "-p", 1, "-f", "%K %k %S %s %h|")
        self.assertEqual(found.decode(), expected + "1 x 6 a\rb::c |0  -1  |")

    def test_a_file_is_one_record_as_in_kcat(self):
        ours, theirs = self.topic(), self.topic()
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        binary, lines, empty = folder / "binary", folder / "lines", folder / "empty"
        binary.write_bytes(b"\0" + random.Random(3).randbytes(200_000))
        lines.write_bytes(b"a:b\r\nc\n")
        empty.touch()
        self.assert_fails("cannot read .*missing", "send", ours, "--file", lines, "--file", folder / "missing")
        self.assert_fails("Repeat --file", "send", ours, "--file", binary, lines)
        (folder / "huge").write_bytes(bytes(9_000_000))
        self.assert_fails("/huge: not acknowledged", "send", ours, "--file", folder / "huge")
        for option in ("-K:", "--json"):
            self.assert_fails("use < FILE", "send", ours, "--file", lines, option)
        self.send("-t", ours, "-k", "k", "--file", binary, "--file", lines)
        harness.kcat(self.broker.bootstrap, "-P", "-t", theirs, "-k", "k", binary, lines)
        self.assertEqual(*(self.kcat(topic, "-f", "%k %S %s") for topic in (ours, theirs)))
        self.send(ours, "--file", empty)
        self.send(ours, lines)
        self.assertEqual(self.kcat(ours, "-o", 2, "-f", "%S %s|").decode(), f"0 |{len(str(lines))} {lines}|")

    def test_the_key_separator_splits_and_prints_as_in_kcat(self):
        for option, separator in ((["-K:"], b":"), (["-K", ":"], b":"), ([r"-K\t"], b"\t"), (["-K="], b"=")):
            with self.subTest(option):
                topic = self.topic(1, [{"value": "no key"}, {"key": "no value", "value": None}])
                self.send(topic, *option, data=b"k|a|b\n|c\n".replace(b"|", separator))
                self.assertEqual(self.kcat(topic, "-o", 2, "-f", "%k,%s,"), b"k,a%sb,,c," % separator)
                self.assertEqual(self.tail(topic, *option), self.kcat(topic, *option))
        self.assertEqual(self.tail(topic, "-n1", "-K%s\\"), b"%s\\c\n")
        self.assert_fails("only one of", "tail", topic, "-K:", "--json")

    def test_each_option_applies_to_each_of_several_topics(self):
        a, b = (self.topic(count, [{"partition": 0, "value": value} for value in "123"]) for count in (2, 1))
        for options, values in (([], "123"), (["-2"], "23"), (["-o", 1, "-n", 1], "2"), (["--grep", "1"], "1")):
            found = self.jq("[.topic, .value]", self.tail("-t", a, "-t", b, a, "--json", *options))
            self.assertEqual(found, [[topic, value] for topic in (a, b) for value in values], options)
        self.assertRegex(
            self.on_terminal(b, a, "-1", NO_COLOR="1"), rf"\A\S+Z  {b}  0:2  -  3\n\S+Z  {a}  0:2  -  3\n\Z"
        )
        self.assertEqual(self.assert_fails(f"'{b}s' does not exist", "tail", a, b + "s"), b"")
        self.assert_fails(f"'{b}' has no partition 1", "tail", a, b, "-p", 1)
        self.assert_fails("for kcat's -f, use --format", "tail", "-t", a, "-f", "%s")
        self.writer(b).run("begin", f"send {b} open")
        self.assertIn(f"{b}: An open transaction".encode(), run(*self.command("tail", a, b)).stderr)

    def test_following_several_topics(self):
        a, b = (self.topic(1, [{"value": "old"}] * count) for count in (5, 1))
        last = self.start_tail(a, b, "-f", "-1", "--format", r"%t %o\n", stdout=subprocess.PIPE)
        first = self.start_tail(a, b, "-f", "--from-beginning", "-2", "--format", r"%t %o\n", stdout=subprocess.PIPE)

        def read(process, count):
            return [process.stdout.readline().decode() for _ in range(count)]

        self.assertEqual(read(last, 2), [f"{a} 4\n", f"{b} 0\n"])
        self.assertCountEqual(read(first, 3), [f"{a} 0\n", f"{a} 1\n", f"{b} 0\n"])
        for topic, offset in ((a, 5), (b, 1)):
            self.send(topic, "new")
            self.assertEqual(read(last, 1), [f"{topic} {offset}\n"])
        self.assertEqual((read(first, 2), first.wait(60)), ([f"{b} 1\n", ""], 0))

    def test_produce_and_consume_name_the_right_commands(self):
        self.assert_fails("klamm send.*klamm console-producer", "produce")
        self.assert_fails("klamm tail.*klamm console-consumer", "consume")

    def test_send_stops_at_a_bad_line_and_names_it(self):
        topic, good = self.topic(), b'{"value":"good"}\n'
        for line, message in {
            b"{": "invalid JSON",
            b'{"value":"a"}\0{"value":"b"}': "invalid JSON",
            b'{"id":7}': 'needs a "value"',
            b'{"value":7}': "value must be a string",
            b'{"value":{"base64":"?"}}': "not valid base64",
            b'{"value":"","kye":""}': 'unknown field "kye"',
            b'{"value":"","headers":{"a":"b"}}': "list of pairs",
            b'{"value":"","partition":4294967296}': "partition must be",
            b'{"value":"","partition":1}': "no partition 1.*--repartition",
        }.items():
            data = good + b"\n" + line + b"\n" + good
            report = self.assert_fails("line 3: .*" + message, "send", topic, "--json", data=data)
            self.assertEqual(self.jq(".sent, .failed", report), [1, 1])
        self.assert_fails("value 1: the key separator", "send", topic, "-K", ":", "tea")
        self.send(topic, "--json", "--repartition", '{"value":"moved","partition":1}')
        self.assertEqual(self.kcat(topic), b"good\n" * 9 + b"moved\n")
        needs_keys = self.topic(configs=[("cleanup.policy", "compact")])
        with subprocess.Popen(self.command("send", needs_keys), stdin=subprocess.PIPE, stderr=subprocess.PIPE) as idle:
            os.write(idle.stdin.fileno(), b"tea\n")
            self.assertEqual(idle.wait(30), 1)
            self.assertIn(b"line 1: not acknowledged", idle.stderr.read())

    def test_following_starts_no_earlier_than_asked(self):
        topic = self.topic()
        writer = self.writer(topic)
        writer.run("begin", f"send {topic} two", f"send {topic} three")
        tail = self.start_tail("-t", topic, "-o", 3, "-n", 1, "-f", stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.assertIn(b"open transaction", tail.stderr.readline())
        writer.run("commit")
        self.assertEqual(tail.communicate(timeout=60)[0], b"three\n")

    def test_the_last_record_keeps_thousands_of_headers(self):
        topic = self.topic(1, [{"value": "", "headers": 3000 * [["h", None]]}])
        self.assertEqual(self.jq(".headers | length", self.tail(topic, "--json")), [3000])

    def test_tail_commits_nothing_and_creates_nothing_whatever_the_settings(self):
        topic = self.topic(1, [{"value": "tea"}])
        settings = ["-X", f"group.id={topic}", "-X", "enable.auto.commit=true", "-X", "allow.auto.create.topics=true"]
        self.assert_fails(f"does not exist. Did you mean {topic}", "tail", topic + "s", *settings)
        self.assertEqual(self.tail(topic, "--from-beginning", "-f", "-n", 1, *settings), b"tea\n")
        self.assertNotIn(topic.encode(), run(*self.command("groups", "--list")).stdout)
        self.assertNotIn(topic + "s", self.wire.metadata()[1])
        self.assert_fails("invalid.*\n.*invalid", "tail", topic, "-X", "fetch.min.bytes=a", "-X", "max.poll.records=b")
        self.assert_fails("has no partition 1", "tail", topic, "-p", 1)
        self.assert_fails("'%v' is not one of", "tail", topic, "--format", "%v")


if __name__ == "__main__":
    harness.main()
