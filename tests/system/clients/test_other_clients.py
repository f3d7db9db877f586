"""kcat, confluent-kafka-python and franz-go produce to klamm-broker and consume from it; groups commit."""

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import CODECS, LINES, SystemTest, group_rows, kcat
from klammtest.run import BIN, PEERS, ROOT, run

RECORDS = 20_000
PYTHON = PEERS / "venv" / "bin" / "python3"
CONFLUENT = [PYTHON, ROOT / "tests" / "support" / "peers" / "confluent.py"]
FRANZ = [PEERS / "franz"]
KLAMM = [BIN / "klamm-peer"]


class ClientsTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("kcat", PYTHON, PEERS / "franz")
        cls.text = harness.real_text()
        cls.broker = cls.enterClassContext(KlammBroker()).start()

    def test_kcat_produces_and_klamm_consumes(self):
        for codec in CODECS:
            with self.subTest(codec=codec):
                topic = f"kcat-out-{codec}"
                self.create_topic(self.broker, topic)
                # kcat skips empty lines, so remove them.
                text = b"\n".join(line for line in self.text.split(b"\n") if line) + b"\n"
                kcat(self.broker.bootstrap, "-P", "-t", topic, "-z", codec, data=text)
                got = harness.consume_lines(self.broker.bootstrap, topic, text.count(b"\n"))
                self.assert_same_lines(text, got)

    def test_klamm_produces_and_kcat_consumes(self):
        for codec in CODECS:
            with self.subTest(codec=codec):
                topic = f"kcat-in-{codec}"
                harness.produce_lines(self.broker.bootstrap, topic, self.text, "--compression-codec", codec)
                got = kcat(self.broker.bootstrap, "-C", "-t", topic, "-o", "beginning", "-e", "-q")
                self.assert_same_lines(self.text, got)

    def test_every_client_reads_what_every_client_wrote(self):
        """Three clients exchange binary keys and values, nulls and headers. They read in groups and commit."""
        clients = {"klamm": KLAMM, "confluent": CONFLUENT, "franz": FRANZ}
        for number, (writer, write) in enumerate(clients.items()):
            topic, codec = f"binary-{writer}", CODECS[number + 1]
            records = harness.binary_records(RECORDS, seed=number)
            self.create_topic(self.broker, topic, partitions=3)
            run(*write, "produce", self.broker.bootstrap, topic, codec, data=records)
            for reader, read in clients.items():
                with self.subTest(writer=writer, reader=reader):
                    group = f"{reader}-reads-{writer}"
                    got = run(*read, "consume", self.broker.bootstrap, topic, group, RECORDS).stdout
                    self.assert_same_lines(records, got, ordered=False)
                    self.assert_committed(group, RECORDS)

    def assert_committed(self, group, records):
        """Checks that the group has no lag, and that its committed offsets add up to the number of records."""
        rows = group_rows(self.broker.bootstrap, group)
        self.assertEqual(sum(int(row[3]) for row in rows), records, rows)
        self.assertEqual([row[5] for row in rows], ["0"] * len(rows), rows)

    def test_100_000_lines_are_read_by_a_kcat_group(self):
        topic = "kcat-group"
        harness.produce_lines(self.broker.bootstrap, topic, self.text)
        got = kcat(
            self.broker.bootstrap, "-q", "-c", LINES, "-G", "kcat-g", topic, settings=["auto.offset.reset=earliest"]
        )
        self.assert_same_lines(self.text, got)


if __name__ == "__main__":
    harness.main()
