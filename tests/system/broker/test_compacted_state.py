"""Kafka's own programs on topics that klamm-broker has compacted: Streams, Connect and LogCompactionTester."""

import collections
import contextlib
import json
import re
import signal
import time

from klammtest import harness, kafka, peers
from klammtest.broker import KlammCluster
from klammtest.run import reserve_ports
from klammtest.transactional import read_topic
from klammtest.web import read_url

from cleaning import ROLL_MS, TIMEOUT, await_cleaned, eager_cluster, rolled_offsets


class ProgramTest(harness.SystemTest):
    """Gives each test a broker, and a Java program to run against it."""

    kind = KlammCluster

    def setUp(self):
        harness.need("java", "kcat")
        self.cluster = self.enterContext(eager_cluster(self.kind)).start()
        self.bootstrap, self.output = self.cluster.bootstrap, self.cluster.home / "program.log"

    def start(self, main_class, *args):
        command = kafka.java(main_class, *args, class_path=[*peers.java_peers(), self.cluster.home])
        with open(self.output, "ab") as output:
            self.program = self.spawn(*command, stdout=output, stderr=output)

    def kill(self):
        self.program.kill()
        self.program.wait()

    def wait(self, condition, what):
        self.wait_until(condition, what, TIMEOUT, lambda: self.output.read_text()[-3000:] + self.cluster.log_tails())

    def let_segments_age(self):
        time.sleep(2 * ROLL_MS / 1000)

    def await_compaction(self, *topics):
        """Waits for the cleaner. It must have removed some records of each topic."""
        await_cleaned(self.cluster, rolled_offsets(self.cluster, topics))
        for topic in topics:
            offsets = read_topic(self.bootstrap, topic, "read_uncommitted", field="%o")
            # Markers take offsets too, but no program here writes three in a row.
            gaps = [int(later) - int(earlier) - 1 for earlier, later in zip([-1, *offsets], offsets)]
            self.assertGreaterEqual(max(gaps), 3, f"{topic} has lost no records")


class StreamsTest(ProgramTest):
    def test_word_count_restores_its_state_after_a_kill(self):
        self.counts = collections.Counter()
        with self.cluster.connect() as wire:
            wire.create_topics(["input", "output"])
        application = ("WordCount", self.bootstrap, "input", "output", "words")
        self.start(*application, self.cluster.home / "state")
        for burst in range(4):  # some words occur only in the segments that get cleaned
            self.count([f"word{number % (40 - 10 * burst)}" for number in range(500)])
            self.let_segments_age()
        self.kill()
        self.await_compaction("words-counts-changelog")
        self.start(*application, self.cluster.home / "empty-state")
        self.count(list(self.counts))

    def count(self, words):
        """Sends the words. The application must emit one update for each, and reach the right totals."""
        self.counts.update(words)
        harness.kcat(self.bootstrap, "-P", "-t", "input", data="\n".join(words).encode())
        self.wait(lambda: len(read_topic(self.bootstrap, "output")) >= self.counts.total(), "all words are counted")
        totals = {word: int(count) for word, count in map(str.split, read_topic(self.bootstrap, "output"))}
        self.assertEqual(totals, dict(self.counts))


class ConnectTest(ProgramTest):
    def test_worker_and_broker_restart_on_cleaned_topics(self):
        (self.port,) = reserve_ports(1)
        self.start_worker()
        self.write_numbers("idle", 10)  # its records will be in cleaned segments only
        self.write_numbers("removed", 10)
        self.call("DELETE", "connectors/removed")
        for last in (10, 20, 30):
            self.write_numbers("busy", last)
        self.kill()
        self.await_compaction("configs", "offsets", "status")
        self.cluster.restart()

        self.start_worker()
        self.assertCountEqual(self.call("GET", "connectors"), ["idle", "busy"])
        for name, last in {"idle": 10, "busy": 30}.items():
            self.assertEqual(self.call("GET", f"connectors/{name}/config")["last"], str(last))
            self.assertEqual(self.call("GET", f"connectors/{name}/topics"), {name: {"topics": [name]}})
            self.write_numbers(name, 40)
            self.assertEqual(read_topic(self.bootstrap, name), [str(number) for number in range(1, 41)])

    def start_worker(self):
        stores = {"config": "configs", "offset": "offsets", "status": "status"}
        settings = self.cluster.home / "worker.properties"
        settings.write_text(
            f"""bootstrap.servers={self.bootstrap}
group.id=connect
listeners=http://127.0.0.1:{self.port}
plugin.discovery=service_load
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
exactly.once.source.support=enabled
offset.storage.partitions=1
status.storage.partitions=1
scheduled.rebalance.max.delay.ms=0
"""
            + "".join(
                f"{store}.storage.topic={topic}\n{store}.storage.replication.factor=1\n"
                for store, topic in stores.items()
            )
        )
        services = self.cluster.home / "META-INF" / "services"
        services.mkdir(parents=True, exist_ok=True)
        (services / "org.apache.kafka.connect.source.SourceConnector").write_text("NumberSource\n")
        self.start("org.apache.kafka.connect.cli.ConnectDistributed", settings)

    def call(self, method, path, body=None):
        """Calls the REST API. It fails while the worker starts or rebalances, so this retries."""
        url, data, responses = f"http://127.0.0.1:{self.port}/{path}", body and json.dumps(body), []

        def succeeds():
            with contextlib.suppress(OSError):
                text = read_url(url, data, method, **{"Content-Type": "application/json"})
                responses.append(json.loads(text or "null"))
            return responses

        self.wait(succeeds, f"{method} {path} succeeds")
        return responses[0]

    def write_numbers(self, name, last):
        """Creates or changes a connector, and waits until it has stored its last offset."""
        config = {"name": name, "connector.class": "NumberSource", "last": str(last)}
        self.call("PUT", f"connectors/{name}/config", config)

        def offsets():
            return [entry["offset"] for entry in self.call("GET", f"connectors/{name}/offsets")["offsets"]]

        self.wait(lambda: offsets() == [{"number": last}], f"the connector {name} has written {last}")
        self.let_segments_age()


class LogCompactionTesterTest(ProgramTest):
    def test_finds_no_mismatch(self):
        options = ("--messages", 100_000, "--duplicates", 10, "--percent-deletes", 10, "--compression-type", "lz4")
        self.start(
            "org.apache.kafka.tools.LogCompactionTester", "--bootstrap-server", self.bootstrap, *options, "--sleep", 3
        )
        # The tool gives the cleaner a fixed time. Holding it there allows as much time as the cleaner needs.
        self.wait(lambda: "Sleeping" in self.output.read_text(), "the records are written")
        self.program.send_signal(signal.SIGSTOP)
        self.await_compaction(*(topic for topic in self.cluster.topics() if not topic.startswith("__")))
        self.program.send_signal(signal.SIGCONT)
        self.assertEqual(self.program.wait(TIMEOUT), 0, self.output.read_text())
        report = self.output.read_text()
        produced, consumed = map(int, re.search(r"(\d+) rows of data produced, (\d+) rows", report).groups())
        self.assertLess(consumed, produced)
        self.assertRegex(report, r"Validated [1-9]\d* values, 0 mismatches")


if __name__ == "__main__":
    harness.main()
