"""Klamm (C++, Python) and confluent-kafka (Python, Go) read each other's records, in each format and wire form."""

import itertools
import json

from klammtest import harness, peers
from klammtest.broker import cluster_tool
from klammtest.run import BIN, klamm, run
from klammtest.web import read_url

FORMATS, FORMS = ("avro", "protobuf", "json"), ("prefix", "header")
TEA = {"item": "thé 🍵", "price": {"cents": 2**63 - 1}, "tags": ["hot", ""], "note": "x" * 300}
# In the header form, the Python client refuses data of less than six bytes.
REFUND = {"item": "refund", "price": {"cents": -450}, "tags": [], "note": None}
PAIRS = [[TEA, REFUND], [None, TEA], [REFUND, None]]


def completed(order):
    """Evens out empty fields, Protobuf's quoted numbers and Avro's named union branches."""
    if order is None:
        return None
    note = order.get("note")
    note = note["string"] if isinstance(note, dict) else note
    return {**order, "tags": order.get("tags") or [], "note": note, "price": {"cents": int(order["price"]["cents"])}}


def topics_of(*writers):
    return ["-".join(words) for words in itertools.product(FORMATS, FORMS, writers)]


class SchemaExchangeTest(harness.SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cluster_tool("-n", 1, "--registry-port", 0))
        cls.clients = {
            "klamm": [BIN / "klamm-schema-peer"],
            "klamm_python": ["env", f"PYTHONPATH={BIN.parent / 'python'}", peers.schemas(), "klamm_peer.py"],
            "python": [peers.schemas(), "confluent_peer.py"],
            "go": [peers.confluent_go()],
        }
        for name in cls.clients:
            cls.peer(name, "produce", topics_of(name))

    @classmethod
    def peer(cls, name, action, topics):
        command = [*cls.clients[name], action, cls.cluster["bootstrap"], cls.cluster["registry"], *topics]
        data = "".join(json.dumps(pair) + "\n" for pair in PAIRS).encode()
        lines = run(*command, data=data, cwd=peers.SOURCES / "schemas").stdout.splitlines()
        return [[completed(order) for order in json.loads(line)] for line in lines]

    def test_each_client_reads_what_each_has_written(self):
        topics = topics_of(*self.clients)
        for name in self.clients:
            with self.subTest(reader=name):
                self.assertEqual(self.peer(name, "consume", topics), PAIRS * len(topics))
                print(f"{name} has read {len(topics)} topics")

    def test_the_writers_use_the_wire_form_that_was_asked_for(self):
        for topic in topics_of(*self.clients):
            first = klamm("tail", "-b", self.cluster["bootstrap"], topic, "--json").stdout.splitlines()[0]
            self.assertEqual(first.count(b"_schema_id"), 2 if "header" in topic else 0, topic)

    def test_text_from_go_and_descriptors_from_the_others_get_one_id(self):
        self.assertEqual(json.loads(read_url(f"{self.cluster['registry']}/subjects/price.proto/versions")), [1])

    def test_tail_decodes_what_each_has_written(self):
        options = ["-b", self.cluster["bootstrap"], "--registry", self.cluster["registry"]]
        for topic in topics_of(*self.clients):
            lines = klamm("tail", *options, topic).stdout.splitlines()[:2]
            self.assertEqual([completed(json.loads(line)) for line in lines], [REFUND, TEA], topic)


if __name__ == "__main__":
    harness.main()
