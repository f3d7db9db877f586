"""Records with schemas in tail, send, the console tools and the web console's API, checked with confluent-kafka."""

import base64
import itertools
import json
import os
import signal
import socket
import subprocess

from klammtest import harness, peers
from klammtest.run import reserve_ports, run
from klammtest.ui import Console
from klammtest.web import read_url

from record_commands import RecordCommandTest, json_lines

FILES = peers.SOURCES / "schemas"
ENDINGS = {"avro": "avsc", "protobuf": "proto", "json": "json"}
CLASSES = {"avro": "Avro", "protobuf": "Protobuf", "json": "JsonSchema"}
CASES = list(itertools.product(ENDINGS, ("prefix", "header")))
CENTS = 2**53 + 1


def pairs(kind, side):
    """Returns keys and values as tail or the console tools write them, or as the peer takes or prints them."""

    def order(item):
        cents = str(CENTS) if kind == "protobuf" and side != "takes" else CENTS
        note = {"string": "hot"} if (kind, side) == ("avro", "console") else "hot"
        return {"item": item, "price": {"cents": cents}, "tags": ["é\n\x7f\x9b"], "note": note}

    return [[order("k1"), order("tea")], [order("k2"), None], [None, order("coffee")]]


def parsed(output):
    return [json.loads(line) for line in output.splitlines()]


def options(name, settings):
    return [f"--{name}-property={key}={value}" for key, value in settings.items()]


class SchemaTools(RecordCommandTest):
    @classmethod
    def setUpClass(cls):
        settings = ("offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0")
        overrides = [f"--override={setting}" for setting in settings]
        cls.console = cls.enterClassContext(Console.with_cluster(1, "--registry-port", 0, *overrides))
        cls.connection = ["-b", cls.console.bootstrap]
        cls.url = cls.console.ready["registry"]
        os.environ["SCHEMA_REGISTRY_URL"] = cls.url
        cls.down = {"schema.registry.url": f"http://127.0.0.1:{reserve_ports(1)[0]}", "max.retries": 0}
        topics = [f"{kind}-{form}-python" for kind, form in CASES]
        for topic in topics:
            harness.create_served_topic(cls.console.bootstrap, topic)
        cls.peer("produce", topics)

    @classmethod
    def peer(cls, action, topics):
        command = [peers.schemas(), "confluent_peer.py", action, cls.console.bootstrap, cls.url, *topics]
        return parsed(run(*command, data=json_lines(pairs("", "takes")), cwd=FILES).stdout)

    def assert_python_reads(self, name):
        found = self.peer("consume", [f"{kind}-{form}-{name}" for kind, form in CASES])
        self.assertEqual(found, [pair for kind, _ in CASES for pair in pairs(kind, "prints")])
        for kind, form in CASES:
            headers = self.records(f"{kind}-{form}-{name}")[0]["headers"]
            self.assertEqual([key for key, _ in headers], ["__key_schema_id", "__value_schema_id"] * (form == "header"))

    def latest(self, subject):
        return json.loads(read_url(f"{self.url}/subjects/{subject}/versions/latest"))

    def records(self, topic, *args):
        return [record | {"topic": ""} for record in parsed(self.tail(topic, "--json", *args))]

    def send_with(self, schema, topic, *args, option="--schema"):
        self.send(topic, option, "/dev/stdin", f"{option}-type", "avro", *args, data=json.dumps(schema).encode())

    def consumer(self, topic, count, *args, **properties):
        formatter = options("formatter", {"schema.registry.url": self.url} | properties)
        return ["console-consumer", "--topic", topic, "--from-beginning", "--max-messages", count, *formatter, *args]

    def output(self, words, data=None):
        return run(*self.command(*words), data=data).stdout

    def test_every_reader_decodes_what_python_wrote(self):
        for kind, form in CASES:
            topic = f"{kind}-{form}-python"
            with self.subTest(topic):
                expected, name = pairs(kind, "tools"), "id" if form == "prefix" else "guid"
                schema = self.latest(f"{topic}-value")[name]
                records = self.records(topic)
                self.assertEqual([[record["key"], record["value"]] for record in records], expected)
                more = {"protobuf": {"message": "shop.Basket.Order"}, "avro": {"readable": True}}.get(kind, {})
                self.assertEqual(records[0]["valueSchema"], {"type": kind.upper(), name: schema} | more)
                for start in ([], ["--from-beginning"]):
                    self.assertEqual(self.records(topic, "--grep", '"item":"(k2|coffee)"', *start), records[1:])

                formatter = f"--formatter=io.confluent.kafka.formatter.{CLASSES[kind]}MessageFormatter"
                lines = self.output(self.consumer(topic, 3, formatter, **{"print.key": True, "print.schema.ids": True}))
                rows = [line.decode().split("\t") for line in lines.splitlines()]
                self.assertEqual([list(map(json.loads, row[::2])) for row in rows], pairs(kind, "console"))
                self.assertEqual(rows[1][1::2], [str(schema), "null"])

                (found,) = self.console.post("search", topic=topic, text='"item":"tea"')["records"]
                texts = [base64.b64decode(found[role]["decoded"]["base64"]) for role in ("key", "value")]
                self.assertEqual(list(map(json.loads, texts)), expected[0])
                self.assertIn("Order", self.console.post("schema", id=found["value"]["schema"]["id"])["text"])

    def test_python_reads_what_send_encoded_in_the_other_wire_form(self):
        for kind, form in CASES:
            args = []
            for role, prefix in (("key", "--key-"), ("value", "--")):
                args += [f"{prefix}schema={FILES}/order.{ENDINGS[kind]}", "-X", f"{role}.schema.id.serializer={form}"]
                if kind == "protobuf":
                    args += [f"{prefix}message=shop.Basket.Order", f"{prefix}reference=price.proto=price.proto"]
            source = f"{kind}-{'header' if form == 'prefix' else 'prefix'}-python"
            self.send(f"{kind}-{form}-send", "--json", *args, data=self.tail(source, "--json"))
        self.assert_python_reads("send")

    def test_python_reads_what_the_console_producer_encoded(self):
        for kind, form in CASES:
            file = FILES / f"order.{ENDINGS[kind]}"
            reader = {"schema.registry.url": self.url, "parse.key": True, "null.marker": "null"}
            reader["key.schema.id"] = self.latest(f"{kind}-{form}-python-key")["id"]
            reader |= {f"{role}.schema.id.serializer": form for role in ("key", "value")}
            if kind == "protobuf":
                reader |= {f"{role}.schema.full.name": "shop.Basket.Order" for role in ("key", "value")}
                reader["value.refs"] = json.dumps([{"name": "price.proto", "subject": "price.proto", "version": 1}])
            words = ["console-producer", "--topic", f"{kind}-{form}-console"]
            if form == "prefix":
                reader["value.schema.file"] = file
            else:
                reader["value.schema"] = file.read_text()
                words += ["--line-reader", f"io.confluent.kafka.formatter.{CLASSES[kind]}MessageReader"]
            lines = "".join("\t".join(map(json.dumps, pair)) + "\n" for pair in pairs(kind, "console"))
            self.output(words + options("reader", reader), lines.encode())
        self.assert_python_reads("console")

    def test_a_bad_line_is_refused_with_its_number_and_path(self):
        good = pairs("avro", "tools")[0][1]
        data, file = json_lines([good, good | {"price": {"cents": "x"}}, good]), FILES / "order.avsc"
        message = r"line 2: cannot encode the value: .*price\.cents"
        self.assert_fails(message, "send", "bad", "--schema", file, data=data)
        reader = options("reader", {"use.latest.version": True})
        self.assert_fails(message, "console-producer", "--topic", "bad", *reader, data=data)
        self.assertEqual(parsed(self.tail("bad")), [good, good])
        self.assert_fails("incompatible", "send", "bad", "--schema", FILES / "order.json", "{}")

    def test_confluents_keys_choose_the_subject_and_forbid_registering(self):
        order, file = json.dumps(pairs("avro", "tools")[0][1]), FILES / "order.avsc"
        strategy = ["-X", "value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicRecordNameStrategy"]
        self.assert_fails("named-value", "send", "named", "--schema", file, "-X", "auto.register.schemas=false", order)
        self.send("named", *strategy, "--schema", file, order)
        self.send("named", *strategy, "--schema", "latest", "--message", "shop.Order", order)
        number = self.latest("named-shop.Order")["id"]
        self.send("named", *strategy, "--schema", number, order)
        self.assertEqual([record["valueSchema"]["id"] for record in self.records("named")], [number] * 3)

    def test_a_copy_is_exact_or_refused_and_plain_data_needs_consent(self):
        self.send_with("long", "copy", "1")
        for source in ("avro-prefix-python", "json-header-python"):
            self.assert_fails("line 1: .*tail --raw", "send", "copy", "--json", data=self.tail(source, "--json"))
            self.send("copy", "--json", data=self.tail(source, "--json", "--raw"))
            layout = ["-n", 3, "--format", "%K%k%S%s%h", "--raw"]
            self.assertEqual(self.tail("copy", *layout), self.tail(source, *layout))
        self.assert_fails("'copy-value' has a schema.*--schema latest", "send", "copy", "2")
        self.assert_fails("cannot tell whether", "send", "copy", "2", *options("command", self.down))
        self.send("copy", "--raw", "3")
        self.send("copy", "--key", "k", "--null", "")
        self.assertEqual(self.tail("copy", "--offset", 7), b"3\n\n")

    def test_amounts_and_times_are_typed_and_shown_as_such_and_copied_exactly(self):
        amount = {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}
        instant = {"type": "long", "logicalType": "timestamp-millis"}
        fields = [{"name": "total", "type": amount}, {"name": "at", "type": ["null", instant], "default": None}]
        long = "12345678901234567890.12"
        odd = {"total": {"$raw": "\0a"}, "at": {"$raw": 2**62 + 1}}
        values = ['{"total":12.34}', '{"total":"12.34"}', f'{{"total":{long}}}', json.dumps(odd)]
        values.append('{"total":"125.94","at":"1970-01-01T01:00:01+01:00"}')
        self.send_with({"type": "record", "name": "Pay", "fields": fields}, "pay", *values)
        expected = [{"total": total, "at": None} for total in ("12.34", "12.34", long)]
        expected += [odd, {"total": "125.94", "at": "1970-01-01T00:00:01.000Z"}]
        self.assertEqual(parsed(self.tail("pay")), expected)
        self.assertEqual(parsed(self.tail("pay", "--avro-json"))[-1], {"total": "12", "at": {"long": 1000}})
        words = ["--json", "--schema", self.latest("pay-value")["id"], "--repartition"]
        for index, (style, other) in enumerate(itertools.permutations(([], ["--avro-json"]))):
            lines, copy = self.tail("pay", "--json", *style), f"pay-{index}"
            self.send_with({"type": "record", "name": "Pay", "fields": fields}, copy, values[0])
            self.assert_fails("give it to both commands", "send", copy, *words, *other, data=lines)
            self.send(copy, *words, *style, data=lines)
            self.assertEqual(self.tail(copy, "--raw", "--offset", 1), self.tail("pay", "--raw"))
        unmarked = b'{"value":{"total":"12"},"valueSchema":{"type":"AVRO","id":1}}'
        self.assert_fails("give it to both commands", "send", "pay", *words, data=unmarked)
        self.assert_fails("appears twice", "send", "pay", *words, data=b'{"value":{"total":1},"value":{"total":2}}')

    def test_each_line_keeps_its_protobuf_message(self):
        proto = b'syntax = "proto3"; message Created { string id = 1; } message Deleted { string id = 1; }'
        self.send("events", "--schema=/dev/stdin", "--schema-type=protobuf", "--message=Deleted", "{}", data=proto)
        words, line = ["events", "--json", "--schema=latest"], self.tail("events", "--json")
        self.send(*words, data=line + b'{"value":{}}\n')
        self.assert_fails("is Deleted, but .* Created", "send", *words, "--message=Created", data=line)
        self.assert_fails("no message 'Other'", "send", *words, data=line.replace(b"Deleted", b"Other"))
        found = [record["valueSchema"]["message"] for record in self.records("events")]
        self.assertEqual(found, ["Deleted", "Deleted", "Created"])

    def test_readers_warn_if_an_index_can_mean_two_messages(self):
        proto = b'syntax = "proto3"; message O { map<string, O> m = 1; message Paid {} message Refunded {} }'
        self.send(
            "both", "--schema=/dev/stdin", "--schema-type=protobuf", "--message=O.Refunded", "{}", "{}", data=proto
        )
        warning = "shown as O.Refunded, as Java reads it, but may be O.Paid"
        formatter = "--formatter=io.confluent.kafka.formatter.ProtobufMessageFormatter"
        for words in (["tail", "both"], self.consumer("both", 2, formatter)):
            done = run(*self.command(*words))
            self.assertEqual((done.stdout, done.stderr.decode().count(warning)), (b"{}\n{}\n", 1))
        self.assertIn(warning, self.console.post("search", topic="both", text="{}")["records"][0]["value"]["warning"])

    def test_json_is_validated_unless_that_is_turned_off(self):
        schema = b'{"properties": {"pin": {"type": "integer"}}}'
        words, bad = ["checked", "--schema=/dev/stdin", "--schema-type=json"], '{"pin":"hunter2"}'
        self.send(*words, '{"pin":1}', data=schema)
        reader = options("reader", {"schema.registry.url": self.url, "use.latest.version": "true"})
        for value, cause in ((bad, 'at $.pin: it violates type "integer"'), ('{"pin":"hunter2', "invalid JSON")):
            for command in (["send", "checked", "--schema=latest"], ["console-producer", "--topic=checked", *reader]):
                done = run(*self.command(*command), data=value.encode(), check=False)
                self.assertEqual(done.returncode, 1)
                self.assertIn(cause, done.stderr.decode())
                self.assertNotIn("hunter2", done.stderr.decode())
        self.assert_fails(r"at \$\.pin", "send", *words, bad, data=schema)
        self.send(*words, "-X", "json.fail.invalid.schema=false", bad, data=schema)
        self.assertEqual([record["value"]["pin"] for record in self.records("checked")], [1, "hunter2"])

    def test_a_json_schema_beyond_the_validator_gives_a_warning(self):
        words, schema = [
            "send",
            "lookahead",
            "--schema=/dev/stdin",
            "--schema-type=json",
            '"a"',
        ], b'{"pattern":"(?!b)"}'
        self.assert_fails("cannot validate", *words, "-X", "json.fail.invalid.schema=true", data=schema)
        self.assertEqual(run(*self.command(*words), data=schema).stderr.count(b"the value is not validated"), 1)
        form = {"topic": "lookahead", "value": '"c"', "headers": []}
        sent = self.console.post("send", valueSchema=str(self.latest("lookahead-value")["id"]), **form)
        self.assertIn("the value is not validated", sent["warnings"][0])
        self.assertEqual([record["value"] for record in self.records("lookahead")], ["a", "c"])

    def test_a_replaced_key_loses_its_schema_header(self):
        self.send("rekeyed", "--json", "--key=x", data=self.tail("avro-header-python", "--json", "--raw"))
        self.assertEqual([name for name, _ in self.records("rekeyed")[0]["headers"]], ["__value_schema_id"])

    def test_bytes_from_tail_are_encoded_as_json_but_never_twice(self):
        self.send("bytes", '{"a":1}')
        words = ["bytes", "--json", "--schema", FILES / "order.json", "-X", "json.fail.invalid.schema=false"]
        self.send(*words, data=self.tail("bytes", "--json") + b'{"value":"1"}\n')
        for source in ("json-prefix-python", "avro-header-python"):
            self.assert_fails("already encoded", "send", *words, data=self.tail(source, "--json", "--raw"))
        self.assertEqual([record["value"] for record in self.records("bytes")], ['{"a":1}', {"a": 1}, "1"])

    def test_a_long_key_that_looks_framed_can_stay_raw(self):
        key = "\0\0\1\2\3\4\5\6"
        self.send("longs", "--json", data=json_lines([{"key": key, "value": "v"}]))
        self.assertEqual(self.tail("longs", *options("command", self.down)), b"v\n")
        self.assertIn(b"--raw-keys", run(*self.command("tail", "longs", "--json")).stderr)
        self.assert_fails("key.deserializer", *self.consumer("longs", 1, **{"print.key": True}))
        record = self.records("avro-prefix-python", "--raw-keys")[0]
        self.assertEqual(("keySchema" in record, "valueSchema" in record), (False, True))
        self.assertEqual(self.tail("avro-prefix-python", "--grep", '"k2"', "--format=%o"), b"1")

    def test_a_bad_topic_leaves_no_subject_and_a_bad_schema_no_topic(self):
        self.assert_fails("INVALID_TOPIC", "send", "bad!", "--schema", FILES / "order.json", "{}")
        self.assertRaisesRegex(OSError, "404", self.latest, "bad!-value")
        self.assert_fails("value's schema", "send", "unborn", "--schema=/dev/null", "--schema-type=avro", "1")
        self.assert_fails("does not exist", "tail", "unborn")

    def test_the_timeout_covers_the_registry(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        words = ["send", "t", "1", "--schema=1", f"--registry=http://127.0.0.1:{silent.getsockname()[1]}"]
        # Without --timeout, the read timeout would come first, and cause a second connection.
        self.assert_fails("value's schema", *words, "--timeout=100ms", "-X", "http.read.timeout.ms=1000")
        silent.setblocking(False)
        with self.assertRaises(BlockingIOError):
            for _ in range(2):
                silent.accept()[0].close()

    def test_an_encoded_null_is_not_a_tombstone_and_a_string_key_needs_no_quotes(self):
        self.send_with(["null", "long"], "nulls", "null")
        self.send_with("string", "nulls", "--key", '"k"', "--null", "", option="--key-schema")
        self.send("nulls", "--json", "--schema=latest", "--key-schema=latest", data=self.tail("nulls", "--json"))
        self.assertEqual(self.tail("nulls", "--raw", "--format", "%S "), b"6 -1 6 -1 ")
        self.assertEqual(self.tail("nulls", "--key", "k", "--format", "%o%k"), b'1"k"3"k"')

    def test_blank_lines_and_windows_line_ends_are_no_values(self):
        self.send_with("long", "blank", "1")
        self.send("blank", "--schema=latest", data=b"\xef\xbb\xbf2\r\n\r\n3\n\n")
        self.assertEqual(self.tail("blank"), b"1\n2\n3\n")

    def test_other_data_stays_as_it_is_and_damage_is_reported(self):
        self.send_with("string", "mixed", '"good"')
        values = [b"plain", bytes(8), self.tail("mixed", "--raw")[:-2], b"\0\1\2\3\4", b"last"]
        lines = json_lines({"value": {"base64": base64.b64encode(value).decode()}} for value in values)
        self.send("mixed", "--json", "--raw", data=lines)
        done = run(*self.command("tail", "mixed"))
        self.assertEqual(done.stdout, b"\n".join([b'"good"', *values, b""]))
        self.assertRegex(done.stderr.decode(), r"\A.*value at 0:3 is not decoded.*\n.*0:4 .*16909060.*\n\Z")
        for start in ([], ["--from-beginning"]):
            self.assertIn(b"not decoded", run(*self.command("tail", "mixed", "--grep", "absent", *start)).stderr)
        for text, notes in (("absent", 1), ("", 0), ("", 0)):
            self.assertEqual(len(self.console.post("search", topic="mixed", text=text)["notes"]), notes)
        self.assert_fails("mixed-0 at offset 3", *self.consumer("mixed", 6))
        skipping = self.consumer("mixed", 6, "--skip-message-on-error", **{"print.key": True})
        self.assertEqual(self.output(skipping), b'null\t"good"\nnull\tplain\nnull\t%s\nnull\tlast\n' % bytes(8))
        self.assertEqual(self.output(skipping + ["--formatter=AvroMessageFormatter"]), b'null\t"good"\n')
        untouched = harness.consume_lines(self.console.bootstrap, "mixed", 6)
        self.assertEqual(untouched, self.tail("mixed", "--raw"))

    def test_a_terminal_gets_a_hint_and_valid_json(self):
        topic = "avro-header-python"
        self.assertEqual(self.on_terminal(topic).count("add --registry"), 1)
        self.assertNotIn("--registry", self.on_terminal(topic, "--raw"))
        shown = self.on_terminal(topic, "--json", "--registry", self.url)
        self.assertRegex(shown, r"\A[ -~é\n]+\Z")
        self.assertEqual(parsed(shown), parsed(self.tail(topic, "--json")))

    def test_following_decodes_an_id_that_was_unknown_before(self):
        self.send_with({"type": "enum", "name": "E", "symbols": ["a"]}, "follow", '"a"')
        early = b"\0" + (self.latest("follow-value")["id"] + 1).to_bytes(4, "big") + b"\0"
        self.send("follow", "--json", data=json_lines([{"value": early.decode()}]))
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        tail = self.start_tail("follow", "-f", "--offset", 1, "-n", 2, "--json", **pipes)
        self.assertIn(b"not decoded", tail.stderr.readline())
        self.send_with({"type": "enum", "name": "E", "symbols": ["a", "b"]}, "follow", '"b"')
        self.assertEqual(parsed(tail.communicate(timeout=60)[0])[1]["value"], "b")

    def interrupt_lookup(self, words, kind):
        """Sends Ctrl-C while a tool waits for a silent registry. Returns the tool's output."""
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        silent.settimeout(60)
        settings = {"schema.registry.url": f"http://127.0.0.1:{silent.getsockname()[1]}"}
        settings |= {"schema.registry.timeout.ms": 600_000, "http.read.timeout.ms": 600_000}
        settings["basic.auth.user.info"] = "ann:secret"
        signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job would pass on SIG_IGN
        tool = self.spawn(*self.command(*words, *options(kind, settings)), stdout=subprocess.PIPE)
        request = self.enterContext(silent.accept()[0]).recv(65536)
        self.assertIn(b"Authorization: Basic " + base64.b64encode(b"ann:secret"), request)
        tool.send_signal(signal.SIGINT)
        self.assertIn(tool.wait(60), (130, -signal.SIGINT))
        return tool.stdout.read()

    def test_a_failed_registry_is_neither_a_bad_record_nor_raw_data(self):
        self.send("outage", "plain")
        self.send_with("long", "outage", "1", "2")
        self.send("outage", "--raw", "last")
        not_a_registry = {"schema.registry.url": self.console.url}
        for group, settings in enumerate((self.down, not_a_registry, None)):
            words = self.consumer("outage", 3, "--group", group, "--skip-message-on-error")
            if settings:
                self.assertEqual(self.assert_fails("REGISTRY_", *words, *options("formatter", settings)), b"plain\n")
                self.assertEqual(
                    self.assert_fails("REGISTRY_", "tail", "outage", *options("command", settings)), b"plain\n"
                )
            else:
                self.assertEqual(self.interrupt_lookup(words, "formatter"), b"plain\n")
            self.assertEqual(self.output(words), b"1\n2\nlast\n")

    def test_ctrl_c_ends_a_wait_for_the_registry(self):
        topic = "avro-prefix-python"
        for words in (["tail", topic], ["send", topic, "1"], ["send", topic, "--schema=latest", "1"]):
            self.interrupt_lookup(words, "command")
        self.interrupt_lookup(["console-producer", "--topic", topic, "--reader-property=value.schema.id=1"], "reader")


if __name__ == "__main__":
    harness.main()
