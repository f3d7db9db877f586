"""One trace passes through Klamm's clients, a retry topic and three other instrumented clients."""

import collections
import os
import subprocess
import tomllib

from klammtest import harness, kafka, peers
from klammtest.broker import KlammBroker, overrides
from klammtest.run import BIN, ROOT

Span = collections.namedtuple("Span", "trace id parent name client")
PYTHON_PEER = peers.SOURCES / "otel" / "python_peer.py"
TOPICS = ["to-java", "to-cpp", "to-confluent", "to-franz", "to-python"]


def install_entry_point(folder):
    """Writes the metadata that pip would install for opentelemetry-instrument."""
    group = "opentelemetry_instrumentor"
    entries = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["entry-points"][group]
    info = folder / "klamm-0.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: klamm\nVersion: 0\n")
    (info / "entry_points.txt").write_text(f"[{group}]\nklamm = {entries['klamm']}\n")
    return folder


class TracingTest(harness.SystemTest):
    def relay(self, broker):
        """Runs all clients at once, and returns their spans."""
        python = peers.otel_python()
        commands = {
            "start": [python.with_name("opentelemetry-instrument"), python, PYTHON_PEER, "start"],
            "java": kafka.java("OtelPeer", class_path=peers.otel_java()),
            "cpp": [BIN / "klamm-tracing-peer"],
            "confluent": [python, PYTHON_PEER, "confluent"],
            "franz": [peers.kotel()],
            "finish": [python, PYTHON_PEER, "finish"],
        }
        path = f"{BIN.parent / 'python'}:{install_entry_point(broker.home / 'site')}"
        options = {"stdout": subprocess.PIPE, "text": True, "env": {**os.environ, "PYTHONPATH": path}}
        processes = {
            client: self.spawn(*command, broker.bootstrap, source, target, **options)
            for (client, command), source, target in zip(commands.items(), ["-", *TOPICS], [*TOPICS, "-"])
        }
        spans = []
        for client, process in processes.items():
            output = process.communicate(timeout=120)[0]
            self.assertEqual(process.returncode, 0, client)
            spans += [Span(*line.split(" ", 3), client) for line in output.splitlines()]
        return spans

    def test_one_trace_passes_through_all_clients_and_a_retry_topic(self):
        harness.need("java", "go")
        broker = self.enterContext(KlammBroker(*overrides({"group.initial.rebalance.delay.ms": 0}))).start()
        with broker.connect() as wire:
            wire.create_topics(TOPICS)
        spans = self.relay(broker)

        by_id, chain = {span.id: span for span in spans}, [spans[-1]]
        while chain[0].parent in by_id:
            chain.insert(0, by_id[chain[0].parent])
        clients = ["start", "java", "java", "cpp", "cpp", "confluent", "franz", "franz", "franz", "finish"]
        self.assertEqual([span.client for span in chain], clients, spans)
        self.assertEqual(len({span.trace for span in chain}), 1)
        ours = [span.name for span in chain if span.client in ("start", "cpp", "finish")]
        self.assertEqual(ours, ["send to-java", "process to-cpp", "send to-confluent", "process to-python"])
        attempts = [(span.trace, span.parent) for span in spans if span.name == "process to-cpp"]
        self.assertEqual(attempts, [(chain[0].trace, chain[2].id)] * 2)
        self.assertEqual(harness.consume_lines(broker.bootstrap, "to-cpp.relay.retry-1", 1), b"tea\n")


if __name__ == "__main__":
    harness.main()
