"""klamm copy. BetweenClusters copies between klamm-broker and a second one, or Apache Kafka (KLAMM_TEST_CLUSTER)."""

import base64
import contextlib
import json
import os
import pathlib
import random
import signal
import struct
import subprocess
import tempfile
import time
import uuid
from collections.abc import Iterable, Iterator
from typing import Any

from klammtest import harness
from klammtest.broker import KlammBroker, cluster_tool, overrides
from klammtest.run import BIN, repeated, run
from klammtest.transactional import Peer
from klammtest.web import read_url
from klammtest.wire import Wire, check

from record_commands import json_lines

DAY = 86_400_000
NOW = int(time.time() * 1000)
SHORT_TIMEOUT = ["--timeout", "8s"]  # it also limits the steps that must succeed, on a busy machine too
COMPACTED = {"cleanup.policy": "compact", "segment.ms": str(DAY), "min.cleanable.dirty.ratio": "0.0"}
PLAIN_LOGIN = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.password=secret \n"
Stored = tuple[int, bytes | None, bytes | None, list[tuple[bytes | None, bytes | None]]]  # time, key, value, headers


class Batches:
    """Decodes batches without compression, so that no code of Klamm judges the copy."""

    def __init__(self, data: bytes) -> None:
        self.data, self.at, self.next_offset = data, 0, 0

    def varint(self) -> int:
        number = shift = 0
        while True:
            byte = self.data[self.at]
            self.at += 1
            number |= (byte & 127) << shift
            shift += 7
            if byte < 128:
                return (number >> 1) ^ -(number & 1)

    def field(self) -> bytes | None:
        if (size := self.varint()) < 0:
            return None
        self.at += size
        return self.data[self.at - size : self.at]

    def __iter__(self) -> Iterator[Stored]:
        while self.at + 61 <= len(self.data):
            base, size, attributes, last, first_time, count = struct.unpack_from(">qi9xhiq22xi", self.data, self.at)
            if self.at + 12 + size > len(self.data):
                return
            assert attributes & 0x3F == 0, "a plain batch"
            self.at, self.next_offset = self.at + 61, base + last + 1
            for _ in range(count):
                _size, _attributes, delta, _offset = (self.varint() for _ in range(4))
                key, value = self.field(), self.field()
                yield first_time + delta, key, value, [(self.field(), self.field()) for _ in range(self.varint())]


class Site:
    """A cluster of one node."""

    def __init__(self, bootstrap: str, wire: Wire) -> None:
        self.bootstrap, self.wire = bootstrap, wire

    def topic(self, partitions: int = 1, records: Iterable[dict[str, Any]] = (), settings: Any = ()) -> str:
        name = new_name()
        self.wire.create_topics([name], partitions, dict(settings).items())
        self.send(name, records)
        return name

    def send(self, topic: str, records: Iterable[dict[str, Any]]) -> None:
        if data := json_lines(records):
            run(BIN / "klamm", "send", topic, "-b", self.bootstrap, "--json", "--allow-deletion", data=data)

    def partitions(self, topic: str) -> int:
        return len(self.wire.metadata()[1].get(topic, []))

    def count(self, topic: str) -> int:
        return sum(max(end, 0) for _, end in self.wire.list_offsets(topic, 8))

    def records(self, topic: str) -> list[list[Stored]]:
        result = []
        for partition in range(self.partitions(topic)):
            found, offset = [], 0
            while True:
                wanted = [dict(partition=partition, fetchOffset=offset, partitionMaxBytes=8 << 20)]
                response = self.wire.call("Fetch", 4, maxBytes=8 << 20, topics=[dict(topic=topic, partitions=wanted)])
                (fetched,) = response["responses"][0]["partitions"]
                check(fetched["errorCode"], "Fetch")
                if offset == fetched["highWatermark"]:
                    break
                batches = Batches(fetched["records"])
                found += batches
                assert batches.next_offset > offset
                offset = batches.next_offset
            result.append(found)
        return result

    def values(self, topic: str) -> list[str]:
        return [(value or b"").decode() for partition in self.records(topic) for _, _, value, _ in partition]

    def settings(self, topic: str) -> dict[str, str]:
        """Returns those that the topic sets itself."""
        resources = [dict(resourceType=2, resourceName=topic, configurationKeys=None)]
        (result,) = self.wire.call("DescribeConfigs", 1, resources=resources)["results"]
        return {entry["name"]: entry["value"] for entry in result["configs"] if entry["configSource"] == 1}

    def is_compacted(self, topic: str) -> bool:
        return all(len({key for _, key, _, _ in found}) == len(found) for found in self.records(topic))

    def delete_records(self, topic: str, offset: int) -> None:
        topics = [dict(name=topic, partitions=[dict(partitionIndex=0, offset=offset)])]
        self.wire.call("DeleteRecords", 1, topics=topics, timeoutMs=10_000)


def new_name() -> str:
    return f"copy-{uuid.uuid4().hex}"


def numbered(first: int, end: int, **fields: Any) -> list[dict[str, Any]]:
    return [{"key": str(number), "value": str(number), **fields} for number in range(first, end)]


def history(count: int) -> Iterator[dict[str, Any]]:
    """Old records with repeated keys and tombstones in seven partitions. The last of each starts a new segment."""
    rng = random.Random(1)

    def data(size: int) -> Any:
        return rng.choice(
            [None, "", "é\r\n\0" * (size // 4), {"base64": base64.b64encode(rng.randbytes(size)).decode()}]
        )

    for number in range(count):
        key = rng.randrange(count)
        headers = [[rng.choice("ab"), data(8)] for _ in range(rng.randrange(3))]
        when = NOW - 30 * DAY + rng.randrange(60_000) + number
        yield {"partition": key % 7, "timestamp": when, "key": str(key), "value": data(1200), "headers": headers}


class CopyTest(harness.SystemTest):
    here: Site

    @classmethod
    def site(cls, cluster: Any) -> Site:
        cls.enterClassContext(contextlib.closing(cluster))
        return Site(cluster.bootstrap, cls.enterClassContext(Wire(cluster.bootstrap)))

    @classmethod
    def setUpClass(cls) -> None:
        settings = {"log.cleaner.backoff.ms": 50, "log.retention.check.interval.ms": DAY}
        cls.here = cls.site(KlammBroker(*overrides(settings)).start())

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.folder / "saved.jsonl"
        self.environment = os.environ | {"XDG_STATE_HOME": str(self.folder), "KLAMM_BOOTSTRAP": self.here.bootstrap}

    def copy(self, *words: Any) -> str:
        done = run(BIN / "klamm", "copy", *words, env=self.environment)
        return (done.stderr + done.stdout).decode()

    def assert_refused(self, message: str, *words: Any) -> None:
        done = run(BIN / "klamm", "copy", *words, env=self.environment, check=False)
        self.assertRegex(done.stderr.decode(), message)
        self.assertEqual((done.returncode, done.stdout), (1, b""))

    def start_slowly(self, site: Site, topic: str, *words: Any) -> subprocess.Popen[bytes]:
        """Returns a copy that has written some records to `topic`. A quota keeps it from finishing."""
        client = new_name()
        check(site.wire.set_quota("client-id", client, "producer_byte_rate", 10_000), "AlterClientQuotas")
        option = "--to-command-property" if "--to-bootstrap-server" in words else "-X"
        slow = [option, f"client.id={client}", option, "batch.size=3000"]
        before = site.count(topic)
        process = self.spawn(BIN / "klamm", "copy", *words, *slow, env=self.environment, stderr=subprocess.DEVNULL)
        self.wait_until(lambda: site.count(topic) > before + 20, "the copy has begun", 60)
        return process

    def kill_halfway(self, site: Site, topic: str, *words: Any) -> None:
        process = self.start_slowly(site, topic, *words)
        process.kill()
        self.assertEqual(process.wait(), -signal.SIGKILL)

    def compacted_topic(self, site: Site) -> str:
        topic = site.topic(8, history(2500), COMPACTED)
        site.send(topic, [{"partition": n, "timestamp": NOW - 20 * DAY, "key": "last", "value": ""} for n in range(7)])
        self.wait_until(lambda: site.is_compacted(topic), "the source is compacted", 120)
        return topic


class BetweenClusters(CopyTest):
    there: Site

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.there = cls.site(harness.cluster())

    def check_copies(self, source: Site, target: Site) -> None:
        topic = self.compacted_topic(source)
        expected = source.records(topic)
        total = sum(map(len, expected))
        self.assertLess(total, source.count(topic))
        self.assertGreater(sum(value is None for found in expected for _, _, value, _ in found), 100)
        route = ["-b", source.bootstrap, "--to-bootstrap-server", target.bootstrap]
        self.assertIn(f"Copied {total} records", self.copy(topic, *route))

        killed, restored = new_name(), new_name()
        self.kill_halfway(target, killed, topic, killed, *route)
        self.assert_refused("unfinished copy.*--resume", topic, killed, *route, "--append")
        self.kill_halfway(target, killed, topic, killed, *route, "--resume")
        self.assertLess(target.count(killed), total)
        self.copy(topic, killed, *route, "--resume")

        self.copy(topic, "-b", source.bootstrap, "--to-file", self.file)
        restore = ["--from-file", self.file, restored, "-b", target.bootstrap]
        self.kill_halfway(target, restored, *restore)
        self.copy(*restore, "--resume")
        for name in (topic, killed, restored):
            self.assertTrue(target.records(name) == expected, name)
            self.assertEqual(target.count(name), total, "compaction has hidden no repeats")
            self.assertEqual(target.settings(name), COMPACTED)

    def test_a_compacted_topic_goes_there_also_after_kills(self) -> None:
        self.check_copies(self.here, self.there)

    def test_a_compacted_topic_comes_back_also_after_kills(self) -> None:
        self.check_copies(self.there, self.here)

    def test_settings_that_the_target_cannot_take_are_left_out_and_named(self) -> None:
        self.copy(self.here.topic(1, numbered(0, 2), {"segment.ms": "600000"}), "--to-file", self.file)
        header, rest = self.file.read_text().split("\n", 1)
        saved = json.loads(header)
        saved["settings"] |= {
            "vendor.key": "1",
            "min.insync.replicas": "2",
            "leader.replication.throttled.replicas": "0:7",
        }
        saved["inherited"]["retention.ms"] = "-1"
        saved["replicationFactor"] = 3
        self.file.write_text(f"{json.dumps(saved)}\n{rest}")
        topic = new_name()
        restore = ["--from-file", self.file, topic, "-b", self.there.bootstrap]
        self.assert_refused("cannot create.*typo", *restore, "--config", "typo=1")
        self.assertRegex(self.copy(*restore), "Left out min.insync.replicas=2.*\nLeft out vendor.key")
        self.assertEqual(self.there.settings(topic), {"segment.ms": "600000", "retention.ms": "-1"})

    def test_nothing_follows_a_record_that_is_too_large(self) -> None:
        records = [*numbered(0, 300), {"value": "x" * 5000}, *numbered(300, 600)]
        source, target = self.here.topic(1, records), self.there.topic(settings={"max.message.bytes": 2000})
        words = [source, target, "--to-bootstrap-server", self.there.bootstrap]
        self.assert_refused("max.message.bytes(.|\n)*--resume", *words)
        self.assertEqual(self.there.values(target), self.here.values(source)[:300])
        self.there.wire.set_config(target, "max.message.bytes", "100000")
        self.wait_until(lambda: self.there.settings(target)["max.message.bytes"] == "100000", "the limit is raised")
        self.assertIn("Copied 301 more records", self.copy(*words, "--resume"))
        self.assertEqual(self.there.records(target), self.here.records(source))


class Refusals(CopyTest):
    expired: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        # The broker checks retention 30 s after its start, and then not for a day. This topic shows that check.
        cls.expired = cls.here.topic(1, numbered(0, 1, timestamp=NOW - 30 * DAY))

    def test_a_topic_that_would_delete_or_change_records_is_not_created(self) -> None:
        old, ahead = numbered(0, 3, timestamp=NOW - 30 * DAY), numbered(0, 3, timestamp=NOW + DAY)
        lasting, early = {"retention.ms": "-1"}, {"message.timestamp.after.max.ms": str(2 * DAY)}
        for records, settings, setting, message in (
            (old, lasting, f"retention.ms={DAY}", "--config retention.ms=-1.*--allow-deletion"),
            (old, lasting, "message.timestamp.type=LogAppendTime", "CreateTime.*--allow-new-timestamps"),
            (old, lasting, "cleanup.policy=compact", "last record of each key.*--allow-deletion"),
            (old, lasting, "message.timestamp.before.max.ms=1000", "too old"),
            (old, lasting, "retention.bytes=20", "retention.bytes=-1.*--allow-deletion"),
            (ahead, early, "message.timestamp.after.max.ms=1000", "from the future"),
            ([{"value": "no key"}], {}, "cleanup.policy=compact", "without a key"),
        ):
            with self.subTest(setting):
                self.file.unlink(missing_ok=True)
                self.copy(self.here.topic(1, records, settings), "--to-file", self.file)
                self.assert_refused(message, "--from-file", self.file, "refused", "--config", setting)
                self.assertEqual(self.here.partitions("refused"), 0)

    def test_each_cure_for_old_records_works(self) -> None:
        # A retention check during the test would empty its topics.
        self.wait_until(lambda: self.here.wire.list_offsets(self.expired, 1, -2) == [(0, 1)], "the first check", 60)
        source = self.here.topic(1, numbered(0, 3, timestamp=NOW - 30 * DAY))
        first, second, third = new_name(), new_name(), self.here.topic()
        self.assert_refused("--config retention.ms=-1", source, first)
        self.copy(source, first, "--config", "retention.ms=-1")
        self.assertIn("Copied 0 more", self.copy(source, first, "--config", "retention.ms=-1", "--resume"))
        self.copy(source, second, "--allow-deletion")
        self.assert_refused(f"klamm configs --alter --topic {third} --add-config retention.ms=-1", source, third)
        self.assert_refused("another retention.ms.*or remove --config", source, third, "--config", "retention.ms=-1")
        self.here.wire.set_config(third, "retention.ms", "-1")
        self.assertIn("differs from the source in retention.ms", self.copy(source, third))
        for target in (first, second, third):
            self.assertEqual(self.here.records(target), self.here.records(source))

    def test_a_target_that_keeps_less_than_the_source_is_refused(self) -> None:
        source = self.here.topic(1, numbered(0, 2))
        for name in ("retention.ms", "retention.bytes"):
            target = self.here.topic(settings={name: DAY})
            for words in ([], ["--resume"]):
                self.assert_refused(f"source may keep.*{name}=-1.*--allow-deletion", source, target, *words)
            self.copy(source, target, "--config", f"{name}={DAY}")
            self.copy(source, target, "--resume", "--allow-deletion")
        target = self.here.topic()
        self.assert_refused("source may keep", self.here.topic(1, numbered(0, 2), COMPACTED), target)
        self.assert_refused("source may keep", source, target, "--without-settings")
        self.assert_refused("Add --config retention.ms=-1", source, new_name(), "--without-settings")
        self.assertEqual(self.here.values(target), [])

    def test_an_old_record_after_new_ones_stops_the_copy(self) -> None:
        source, target = self.here.topic(1, numbered(0, 3) + numbered(3, 4, timestamp=NOW - 30 * DAY)), new_name()
        self.assert_refused("--add-config retention.ms=-1(.|\n)*--resume", source, target)
        self.copy(source, target, "--resume", "--allow-deletion")
        self.assertEqual(self.here.records(target), self.here.records(source))

    def test_the_time_of_the_append_is_kept_or_replaced_as_asked(self) -> None:
        source = self.here.topic(1, numbered(0, 1), {"message.timestamp.type": "LogAppendTime"})
        kept, replaced = new_name(), new_name()
        self.assert_refused("LogAppendTime", source, kept)
        self.copy(source, kept, "--config", "message.timestamp.type=CreateTime")
        self.copy(source, replaced, "--allow-new-timestamps")
        tail = [BIN / "klamm", "tail", source, kept, replaced, "--format", "%T "]
        times = list(map(int, run(*tail, env=self.environment).stdout.split()))
        self.assertTrue(times[0] == times[1] < times[2], times)

    def test_nothing_is_overwritten_or_appended_to_unless_named(self) -> None:
        source, used = self.here.topic(1, numbered(0, 2)), self.here.topic(1, [{"value": "own"}])
        self.assert_refused("the same topic", source, source, "--append")
        self.assert_refused("has records.*--append", source, used)
        self.assert_refused("no progress of a copy from this source", source, used, "--resume")
        self.assert_refused("partition count.* is 2, and the source's is 1", source, self.here.topic(2))
        self.assert_refused(f"does not exist. Did you mean {source}", source + "s", "--to-file", self.file)
        self.assertFalse(self.file.exists())
        for text in ("my notes", "my\nnotes\n"):
            self.file.write_text(text)
            self.assert_refused("exists.*--resume", source, "--to-file", self.file)
            self.assert_refused("line 1: this is not", source, "--to-file", self.file, "--resume")
            self.assertEqual(self.file.read_text(), text)
        self.copy(source, used, "--append")
        self.assertEqual(self.here.values(used), ["own", "0", "1"])
        self.assert_refused("is not the source of this copy", self.here.topic(), used, "--resume")

    def test_the_other_cluster_has_its_own_login(self) -> None:
        source = self.here.topic(1, numbered(0, 2))
        with cluster_tool("-n", 1, "--user", "admin:secret") as secured:
            login = self.folder / "login.properties"
            login.write_text(f"{PLAIN_LOGIN}sasl.username=admin\nbootstrap.servers={secured['bootstrap']}\nacks=1\n")
            self.assertIn("needs acks=all", self.copy(source, "--to-command-config", login))
            back = new_name()
            self.environment |= {"KLAMM_CONFIG": str(login), "KLAMM_BOOTSTRAP": ""}
            self.copy(source, back, "--to-bootstrap-server", self.here.bootstrap)
        self.assertEqual(self.here.records(back), self.here.records(source))
        self.assert_refused("Name the target's cluster", source, "--to-command-property", "acks=all")

    def test_the_permissions_that_the_guide_names_are_enough(self) -> None:
        with cluster_tool("-n", 1, "--user", "admin:secret", "--user", "alice:secret", "--acls") as secured:

            def login(user: str) -> list[Any]:
                path = self.folder / user
                path.write_text(f"{PLAIN_LOGIN}sasl.username={user}\n")
                return ["--bootstrap-server", secured["bootstrap"], "--command-config", path]

            def allow(topic: str, *operations: str) -> None:
                words = ["--add", "--allow-principal", "User:alice", "--topic", topic]
                run(BIN / "klamm", "acls", *login("admin"), *words, *repeated("--operation", *operations))

            run(BIN / "klamm", "send", "source", "tea", *login("admin"))
            allow("source", "Read")
            allow("target", "Create", "Write", "DescribeConfigs")
            self.assert_refused("DescribeConfigs.*--without-settings", "source", "target", *login("alice"))
            self.copy("source", "--to-file", self.file, "--without-settings", *login("alice"))
            allow("source", "DescribeConfigs")
            self.assertIn("Copied 1 record", self.copy("source", "target", *login("alice")))
            allow("bare", "Create", "Write")
            restore = ["--from-file", self.file, "bare", *login("alice")]
            self.assert_refused("retention.*unknown", *restore)
            self.copy(*restore, "--config", "retention.ms=-1")


class Resuming(CopyTest):
    def large(self, count: int = 600) -> list[dict[str, Any]]:
        return [{"key": str(n % 200), "value": f"{n:01000}", "timestamp": NOW - 3 * DAY} for n in range(count)]

    def test_more_records_than_one_chunk_and_a_source_that_grows(self) -> None:
        source, target = self.here.topic(3), new_name()
        run(BIN / "klamm", "send", source, env=self.environment, data=b"".join(b"%0999d\n" % n for n in range(20_000)))
        self.assertIn("Copied 20000 records", self.copy(source, target))
        self.here.send(source, numbered(0, 5))
        self.assert_refused("has a copy of this source. Add --resume", source, target)
        self.assertIn("Copied 5 more records", self.copy(source, target, "--resume"))
        self.assertTrue(self.here.records(target) == self.here.records(source))
        self.here.wire.add_partitions(source, 4)
        self.assert_refused("partition count", source, target, "--resume")

    def test_the_source_is_compacted_between_the_kill_and_the_resume(self) -> None:
        settings = COMPACTED | {"min.cleanable.dirty.ratio": "1.0"}
        source, target = self.here.topic(1, self.large(), settings), new_name()
        self.kill_halfway(self.here, target, source, target)
        self.here.send(source, [{"key": "last", "value": "600"}])
        self.here.wire.set_config(source, "min.cleanable.dirty.ratio", "0")
        self.wait_until(lambda: self.here.is_compacted(source), "the source is compacted")
        copied = self.here.count(target)
        self.copy(source, target, "--resume")
        self.assertEqual(list(map(int, self.here.values(target))), sorted({*range(copied), *range(400, 601)}))

    def test_records_that_wait_for_a_follower_are_not_sent_again(self) -> None:
        source = self.here.topic(1, numbered(0, 5))
        patient = overrides({"replica.lag.time.max.ms": 120_000, "broker.session.timeout.ms": 120_000})
        with cluster_tool("-n", 3, "--fault-port", 0, *patient) as nodes:
            controller = int(read_url(nodes["faults"], "controller"))
            first, second = (node for node in nodes["nodes"] if node["id"] != controller)
            leader, link = first["address"], f"{first['id']} {second['id']}"
            harness.run_tool(
                leader, "topics", "--create", "--topic", source, "--replica-assignment", link.replace(" ", ":")
            )
            read_url(nodes["faults"], f"cut {link}")
            words = [source, "--to-bootstrap-server", leader]
            killed = self.spawn(BIN / "klamm", "copy", *words, env=self.environment)
            with Wire(leader) as wire:
                latest = [dict(name=source, partitions=[dict(partitionIndex=0, timestamp=-1)])]

                def log_end() -> int:
                    return wire.call("ListOffsets", 1, replicaId=-2, topics=latest)["topics"][0]["partitions"][0][
                        "offset"
                    ]

                self.wait_until(lambda: log_end() > 0, "the leader has records")
                killed.kill()
                killed.wait()
                self.assert_refused("cannot resume yet", *words, "--resume", *SHORT_TIMEOUT)
                read_url(nodes["faults"], f"heal-link {link}")
                self.copy(*words, "--resume")
                self.assertEqual(Site(leader, wire).records(source), self.here.records(source))

    def test_another_writer_is_noticed(self) -> None:
        source, target = self.here.topic(1, self.large()), new_name()
        process = self.start_slowly(self.here, target, source, target)
        self.assert_refused("another klamm copy", source, target, "--resume")
        process.kill()
        process.wait()
        self.here.send(target, [{"value": "foreign"}])
        self.assert_refused("got some from another producer", source, target, "--resume")
        target = new_name()
        process = self.start_slowly(self.here, target, source, target)
        self.here.send(target, [{"value": "foreign"}])
        self.assertEqual(process.wait(60), 1)
        self.assertLess(self.here.count(target), 600)

    def test_appending_resumes_only_with_the_progress_of_its_source(self) -> None:
        first, target = self.here.topic(1, numbered(0, 1)), new_name()
        second = self.here.topic(1, numbered(1, 2) + numbered(2, 3, timestamp=NOW - 30 * DAY))
        both = ["--append", "--resume"]
        self.copy(first, target, *both)
        self.assert_refused("--append without --resume", second, target, *both)
        self.assert_refused("repeat the command with --resume", second, target, "--append")
        self.copy(second, target, *both, "--allow-deletion")
        self.assert_refused("no progress", first, target, *both)
        self.environment["XDG_STATE_HOME"] = str(self.folder / "empty")
        self.assert_refused("no progress", second, target, *both)
        self.assertEqual(self.here.values(target), list("012"))

    def test_a_lost_response_repeats_nothing_without_idempotence(self) -> None:
        source = self.here.topic(1, numbered(0, 5))
        with cluster_tool("-n", 1, "--fault-port", 0) as nodes, Wire(nodes["bootstrap"]) as wire:
            words = [source, "--to-bootstrap-server", nodes["bootstrap"]]
            words += repeated("--to-command-property", "enable.idempotence=false", "message.send.max.retries=5")
            read_url(nodes["faults"], "drop-responses Produce")
            self.assert_refused("retries=0(.|\n)*--resume", *words)
            self.copy(*words, "--resume")
            self.assertEqual(Site(nodes["bootstrap"], wire).records(source), self.here.records(source))

    def test_a_request_to_create_the_target_is_sent_twice(self) -> None:
        source = self.here.topic(2, numbered(0, 5), {"retention.ms": "-1"})
        with cluster_tool("-n", 1, "--fault-port", 0) as nodes, Wire(nodes["bootstrap"]) as wire:
            there = Site(nodes["bootstrap"], wire)
            read_url(nodes["faults"], "drop-responses CreateTopics skip=2")  # the first two only validate
            read_url(nodes["faults"], "fail-requests DescribeConfigs UNKNOWN_TOPIC_OR_PARTITION")  # a broker that lags
            self.assertNotIn("Created topic", self.copy(source, "--to-bootstrap-server", there.bootstrap))
            self.assertEqual(there.records(source), self.here.records(source))
            self.assertEqual(there.settings(source), {"retention.ms": "-1"})

    def test_a_target_that_somebody_else_creates_meanwhile_is_checked(self) -> None:
        source = self.here.topic(2, numbered(0, 5))
        with cluster_tool("-n", 1, "--fault-port", 0) as nodes, Wire(nodes["bootstrap"]) as wire:
            read_url(nodes["faults"], "hold-requests CreateTopics")
            command = [BIN / "klamm", "copy", source, "--to-bootstrap-server", nodes["bootstrap"]]
            process = self.spawn(*command, env=self.environment, stderr=subprocess.PIPE)
            read_url(nodes["faults"], "await-held CreateTopics")
            wire.create_topics([source], 3)
            read_url(nodes["faults"], "release CreateTopics")
            self.assertIn(b"is 3, and the source's is 2", process.communicate(timeout=60)[1])
            self.assertEqual((process.returncode, Site(nodes["bootstrap"], wire).count(source)), (1, 0))

    def test_records_that_the_source_has_deleted_meanwhile(self) -> None:
        source, target = self.here.topic(1, numbered(0, 2)), new_name()
        self.copy(source, target)
        self.here.send(source, numbered(2, 6))
        self.here.delete_records(source, 4)
        self.assert_refused("deleted the offsets 2 to 3 of partition 0.*--allow-gaps", source, target, "--resume")
        self.copy(source, target, "--resume", "--allow-gaps")
        self.assertEqual(self.here.values(target), list("0145"))

    def test_tombstones_that_the_source_may_have_dropped(self) -> None:
        source = self.here.topic(1, numbered(0, 2), {"cleanup.policy": "compact", "delete.retention.ms": "0"})
        for words in ([source, new_name()], [source, "--to-file", self.file]):
            self.assert_refused("dropped tombstones.*--allow-gaps", *words)
            self.assert_refused("dropped tombstones.*--allow-gaps", *words, "--resume")
            self.copy(*words, "--resume", "--allow-gaps")
            self.assertIn("Copied 0 more", self.copy(*words, "--resume"))
        self.here.send(source, [{"key": "0", "value": None}])
        self.assert_refused("dropped tombstones", source, "--to-file", self.file, "--resume")

    def test_only_committed_records_are_copied_and_an_open_transaction_is_awaited(self) -> None:
        source, target = self.here.topic(), new_name()
        peer = self.enterContext(contextlib.closing(Peer("klamm", self.here.bootstrap)))
        peer.run(f"init {source}", "begin", f"send {source} a", "commit", "begin", f"send {source} aborted", "abort")
        peer.run("begin", f"send {source} b")
        self.here.send(source, [{"value": "c"}])
        ignored = ["-X", "isolation.level=read_uncommitted"]
        self.assert_refused("open transaction holds partition 0", source, target, *SHORT_TIMEOUT, *ignored)
        self.assertEqual(self.here.values(target), ["a"])
        command = [BIN / "klamm", "copy", source, target, "--resume"]
        process = self.spawn(*command, env=self.environment, stderr=subprocess.PIPE, stdout=subprocess.DEVNULL)
        self.assertIn(b"waits", process.stderr.readline())
        peer.run(f"send {source} later", "commit")
        self.assertEqual(process.wait(60), 0)
        self.assertEqual(self.here.values(target), ["a", "b", "c"])


class Files(CopyTest):
    def setUp(self) -> None:
        super().setUp()
        self.source = self.here.topic(2, numbered(0, 9) + [{"key": "é", "value": "klammCopyEnd"}])
        self.copy(self.source, "--to-file", self.file)
        self.whole = self.file.read_bytes()

    def assert_restores(self) -> None:
        target = new_name()
        self.copy("--from-file", self.file, target)
        self.assertEqual(self.here.records(target), self.here.records(self.source))

    def test_a_file_that_breaks_off_is_refused_and_can_be_finished(self) -> None:
        header = self.whole.index(b"\n")
        for size in (header, header + 1, header + 150, self.whole.rindex(b'{"klammCopyEnd'), len(self.whole) - 3):
            with self.subTest(size):
                self.file.write_bytes(self.whole[:size])
                self.assert_refused("is incomplete", "--from-file", self.file, "refused")
                self.copy(self.source, "--to-file", self.file, "--resume")
                self.assert_restores()
        self.assertEqual(self.here.partitions("refused"), 0)
        self.file.write_bytes(self.whole[: header + 150])
        self.assertIn("Copied 1 record ", self.copy("--from-file", self.file, new_name(), "--allow-gaps"))

    def test_a_file_grows_with_its_source_and_is_private(self) -> None:
        self.here.send(self.source, numbered(9, 12))
        self.assertIn("Copied 3 more", self.copy(self.source, "--to-file", self.file, "--resume"))
        self.assertTrue(self.file.read_bytes().startswith(self.whole))
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        self.assert_restores()
        self.assert_refused("is not the source", self.here.topic(2), "--to-file", self.file, "--resume")

    def test_a_file_as_editors_save_it(self) -> None:
        for data in (b"\xef\xbb\xbf" + self.whole.replace(b"\n", b"\r\n\r\n"), self.whole.rstrip()):
            self.file.write_bytes(data)
            self.assert_restores()

    def test_a_damaged_file_creates_no_topic(self) -> None:
        lines = self.whole.splitlines(keepends=True)
        for message, data in {
            "is empty": b"",
            "line 1: .*save it as UTF-8": self.whole.decode().encode("utf-16"),
            r"line \d+: .*save it as UTF-8": self.whole.decode().encode("latin-1"),
            "line 1: .*klamm send --json": b"".join(lines[1:]),
            "line 11: 10 records were saved before this line, but there are 9": b"".join(lines[:1] + lines[2:]),
            "line 3: the offset must be higher": b"".join(lines[:2] + lines[1:]),
            "line 2: invalid JSON": b"".join([lines[0], b"{\n", *lines[1:]]),
            "line 1: .*newer version": self.whole.replace(b'"klammCopy":1', b'"klammCopy":2'),
        }.items():
            self.file.write_bytes(data)
            self.assert_refused(message, "--from-file", self.file, "refused")
        self.assert_refused("not a regular file", "--from-file", self.folder, "refused")
        self.assertEqual(self.here.partitions("refused"), 0)


if __name__ == "__main__":
    harness.main()
