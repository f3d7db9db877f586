"""Kafka's DumpLogSegments can read klamm-broker's files, and `klamm dump-log` matches its output on Kafka's files."""

import pathlib
import re
import shutil
import struct
import tempfile

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import CODECS, SystemTest
from klammtest.kafka import SmallKafkaCluster, java_tool
from klammtest.run import klamm

from compared_tools import JavaTools

COMPLAINTS = re.compile(r"^(?!\| ).*(Mismatches|Non-consecutive|Found|corrupt|Exception)", re.MULTILINE)
LINES = 5_000
FIRST_SEGMENT = "00000000000000000000.log"


def segments(folder):
    """Returns the files of a partition folder that the dump tool reads, in order."""
    return [path for suffix in ("log", "index", "timeindex") for path in sorted(folder.glob(f"*.{suffix}"))]


def batches_of(log):
    """Returns a segment's batches as a client would send them: offset 0, no leader epoch. The CRC covers neither."""
    data = log.read_bytes()
    while data:
        end = 12 + struct.unpack(">i", data[8:12])[0]
        yield bytes(8) + data[8:12] + struct.pack(">i", -1) + data[16:end]
        data = data[end:]


class DumpLogTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java", "kcat")
        cls.java = JavaTools()
        cls.addClassCleanup(cls.java.close)

    def java_dump(self, *args):
        code, output, errors = self.java("dump-log", *args)
        self.assertEqual(code, 0, errors)
        self.assertIn("Dumping ", output)
        return output

    def dump(self, folder, *args):
        return self.java_dump("--files", ",".join(map(str, segments(folder))), *args)

    def fill(self, bootstrap, text):
        """Writes one batch per codec and topic with one program, so that both brokers get the same bytes."""
        settings = ["linger.ms=1000", "batch.num.messages=500"]
        for codec in CODECS:
            options = ("-P", "-t", f"dump-{codec}", "-z", codec, "-K", " ", "-H", "name=value")
            harness.kcat(bootstrap, *options, settings=settings, data=text)

    def test_kafka_dumps_our_log_and_its_own_identically(self):
        """Sends the batches that klamm-broker stored to Apache Kafka unchanged. The dumps of both logs must match."""
        text = b"".join(line + b"\n" for line in harness.real_text(LINES).split(b"\n") if b" " in line.strip())
        with KlammBroker().start() as ours, SmallKafkaCluster().start() as theirs:
            self.fill(ours.bootstrap, text)
            ours.stop()
            for codec in CODECS:
                harness.create_served_topic(theirs.bootstrap, f"dump-{codec}")
                with theirs.connect() as wire:
                    for batch in batches_of(ours.data() / f"dump-{codec}-0" / FIRST_SEGMENT):
                        self.assertEqual(wire.produce(f"dump-{codec}", batch), 0)
            theirs.stop()
            for codec in CODECS:
                with self.subTest(codec=codec):
                    folder = f"dump-{codec}-0"
                    self.assertNotRegex(
                        self.dump(ours.data() / folder, "--print-data-log", "--deep-iteration"), COMPLAINTS
                    )
                    our_dump = self.dump(ours.data() / folder, "--print-data-log").replace(str(ours.data()), "")
                    their_dump = self.dump(theirs.data() / folder, "--print-data-log").replace(str(theirs.data()), "")
                    self.assert_same_lines(their_dump, our_dump)

    def test_several_files_from_a_shell_glob_are_accepted(self):
        with KlammBroker().start() as broker:
            for topic in ("pattern-a", "pattern-b", "pattern-c"):
                harness.produce_lines(broker.bootstrap, topic, topic.encode() + b"\n")
            broker.stop()
            files = sorted(broker.data().glob("pattern-*/*.log"))
            printed = klamm("dump-log", "--files", *files, "--print-data-log").stdout.decode()
            self.assertEqual(re.findall("Dumping (.*)", printed), [str(file) for file in files])
            self.assertEqual(re.findall("payload: (.*)", printed), ["pattern-a", "pattern-b", "pattern-c"])

    def test_kafka_decodes_our_metadata_log_and_our_group_log(self):
        with KlammBroker().start() as broker:
            self.create_topic(broker, "seen", partitions=2)
            harness.produce_lines(broker.bootstrap, "seen", b"one\ntwo\n")
            harness.consume_lines(broker.bootstrap, "seen", 2, "--group", "readers")
            broker.stop()
            metadata = java_tool(
                "kafka-dump-log",
                "--cluster-metadata-decoder",
                "--files",
                next((broker.data() / "__cluster_metadata-0").glob("*.log")),
            ).stdout.decode()
            for record in ("FEATURE_LEVEL_RECORD", "REGISTER_BROKER_RECORD", "TOPIC_RECORD", "PARTITION_RECORD"):
                self.assertIn(record, metadata)
            self.assertNotRegex(metadata, r"Mismatches|Non-consecutive|Found|Could not|Exception")
            groups = "".join(
                java_tool("kafka-dump-log", "--offsets-decoder", "--print-data-log", "--files", path).stdout.decode()
                for path in broker.data().glob("__consumer_offsets-*/*.log")
                if path.stat().st_size
            )
            self.assertIn("readers", groups)
            self.assertNotRegex(groups, r"Mismatches|Non-consecutive|Found|Exception")

    def test_our_dump_of_kafkas_files_matches_kafkas_dump(self):
        text = b"".join(line + b"\n" for line in harness.real_text(LINES).split(b"\n") if b" " in line.strip())
        with tempfile.TemporaryDirectory() as folder:
            with SmallKafkaCluster().start() as theirs:
                self.fill(theirs.bootstrap, text)
                theirs.stop()
                copy = pathlib.Path(folder) / "kafka"
                shutil.copytree(theirs.data(), copy)
            for codec in CODECS:
                for path in [*segments(copy / f"dump-{codec}-0"), *(copy / f"dump-{codec}-0").glob("*.snapshot")]:
                    for args in (["--files", path], ["--files", path, "--print-data-log"]):
                        with self.subTest(file=path.name, codec=codec, args=args[2:]):
                            self.assert_same_lines(self.java_dump(*args).encode(), klamm("dump-log", *args).stdout)
            metadata = next((copy / "__cluster_metadata-0").glob("*.log"))
            args = ["--cluster-metadata-decoder", "--files", metadata]
            self.assert_same_lines(self.java_dump(*args).encode(), klamm("dump-log", *args).stdout)


if __name__ == "__main__":
    harness.main()
