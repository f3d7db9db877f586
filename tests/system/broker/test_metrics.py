#!/usr/bin/env python3
"""The metrics of the broker, the exporter and the clients, as promtool and a real Prometheus see them."""

import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import urllib.error
import urllib.parse
import urllib.request

from klammtest.broker import KlammBroker, KlammCluster, overrides
from klammtest.harness import SystemTest, main
from klammtest.messages import request_frame
from klammtest.run import BIN, reserve_ports, run, wait_until
from klammtest.web import read_url
from klammtest.wire import ProtocolError, one_record_batch

HOSTILE = 'a"} 1\n\\ä\x1b\0b'
CLIENTS = """import sys, klamm
config = {"bootstrap.servers": sys.argv[1], "client.id": 'a"b'}
with klamm.Producer(config) as one, klamm.Producer(config) as two, klamm.Consumer(config) as consumer:
    for _ in range(7):
        one.send_and_wait("t", b"tea", partition=0)
    print(klamm.to_prometheus(one.metrics() + two.metrics() + consumer.metrics()), end="")
"""


def lint(page):
    assert "# TYPE" in page, page
    run("promtool", "check", "metrics", data=page.encode())


class WithMetricsPort:
    """Starts each node with --metrics-port."""

    urls = {}

    def command(self, node):
        return [*super().command(node), "--metrics-port", "0"]

    def await_ready(self, node):
        super().await_ready(node)
        self.urls = self.urls | {node: self.processes[node].stdout.readline().decode().removeprefix("metrics ").strip()}

    def samples(self, node=1):
        lines = (line.rsplit(" ", 1) for line in read_url(self.urls[node]).splitlines() if line[0] != "#")
        return {name.removeprefix("klamm_broker_"): float(value) for name, value in lines}

    def await_samples(self, node=1, **wanted):
        wait_until(lambda: wanted.items() <= self.samples(node).items(), str(wanted), 90, lambda: self.samples(node))


class Broker(WithMetricsPort, KlammBroker):
    pass


class Cluster(WithMetricsPort, KlammCluster):
    pass


def series(name, api, **labels):
    labels = {"listener": "PLAINTEXT", "api": api} | labels
    return name + "{" + ",".join(f'{key}="{value}"' for key, value in labels.items()) + "}"


class Metrics(SystemTest):
    def start_with_topic(self, *options):
        broker = self.enterContext(Broker(*options)).start()
        wire = self.enterContext(broker.connect())
        wire.create_topics(["t"], 2)
        return broker, wire

    def test_counts_equal_the_traffic(self):
        broker, wire = self.start_with_topic()
        sent, received = 0, 0
        for acks, partitions in [(1, [0]), (0, [1]), (-1, [0, 7, 8])]:
            data = [{"index": index, "records": one_record_batch()} for index in partitions]
            frame = request_frame("Produce", 7, {"acks": acks, "topicData": [{"name": "t", "partitionData": data}]})
            wire.send_frame(frame)
            sent, received = sent + 4 + len(frame), received + (4 + len(wire.receive()) if acks else 0)
        at_end = {"partition": 0, "fetchOffset": 2, "partitionMaxBytes": 100}
        wire.call("Fetch", 4, maxWaitMs=300, minBytes=1, topics=[{"topic": "t", "partitions": [at_end]}])
        wire.request(18, 99, b"\0")
        with broker.connect() as other:
            self.assertRaises(ProtocolError, other.request, 12, 0, b"")
        errors = {
            series("request_errors_total", "Produce", error="UNKNOWN_TOPIC_OR_PARTITION"): 2,
            series("request_errors_total", "ApiVersions", error="UNSUPPORTED_VERSION"): 1,
            series("request_errors_total", "Heartbeat", error="INVALID_REQUEST"): 1,
        }
        counts = {
            series("requests_total", "Produce"): 3,
            series("request_bytes_total", "Produce"): sent,
            series("response_bytes_total", "Produce"): received,
            series("request_duration_seconds_bucket", "Produce", le="30"): 3,
            series("request_duration_seconds_bucket", "Fetch", le="0.25"): 0,
            series("request_duration_seconds_count", "Fetch"): 1,
        }
        samples = broker.samples()
        self.assertEqual({name: samples.get(name) for name in counts | errors}, counts | errors)
        self.assertGreater(samples[series("request_duration_seconds_sum", "Fetch")], 0.25)
        broker.await_samples(connections=1, partitions=2, leaders=2, active_controller=1, offline_partitions=0)
        lint(read_url(broker.urls[1]))

    def test_logins_are_counted(self):
        module = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="secret";'
        settings = {
            "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "listener.name.plaintext.plain.sasl.jaas.config": module,
        }
        broker = self.enterContext(Broker(*overrides(settings))).start()
        for password in (b"secret", b"wrong"):
            with broker.connect() as wire:
                wire.call("SaslHandshake", 1, mechanism="PLAIN")
                wire.call("SaslAuthenticate", 1, authBytes=b"\0a\0" + password)
        failures = series("request_errors_total", "SaslAuthenticate", error="SASL_AUTHENTICATION_FAILED")
        broker.await_samples(**{series("requests_total", "SaslAuthenticate"): 2, failures: 1})

    def test_other_addresses_and_names_must_be_allowed(self):
        local = self.enterContext(Broker()).start().urls[1]
        self.assertRaisesRegex(urllib.error.URLError, "refused", read_url, local.replace("127.0.0.1", "127.0.0.2"))
        public = self.enterContext(Broker("--metrics-listen", "0.0.0.0", "--metrics-allow-host", "kafka")).start()
        url = public.urls[1].replace("0.0.0.0", "127.0.0.2")
        self.assertIn("klamm_broker_responsive", read_url(url, Host="kafka:9404"))
        self.assertRaisesRegex(urllib.error.HTTPError, "403", read_url, url, Host="example.com")
        for options, message in [
            (["--metrics-port", str(urllib.parse.urlsplit(local).port)], b"cannot listen for metrics"),
            (["--metrics-listen", "::"], b"requires --metrics-port"),
        ]:
            self.assertIn(message, run(BIN / "klamm", "broker", "--port", "0", *options, check=False).stderr)

    def test_replication_state_follows_a_fault(self):
        cluster = self.enterContext(Cluster(3, "broker.session.timeout.ms=60000")).start()
        controller, epoch = cluster.leader()
        leader, follower = set(cluster.nodes) - {controller}
        for topic, replicas in [("t", f"{leader}:{follower}"), ("alone", f"{follower}")]:
            options = ["--topic", topic, "--replica-assignment", replicas, "--config", "min.insync.replicas=2"]
            run(BIN / "klamm", "topics", "--bootstrap-server", cluster.bootstrap, "--create", *options)
        lag = f'follower_max_lag_records{{follower="{follower}"}}'
        unhealthy = ["under_replicated_partitions", "under_min_isr_partitions", "offline_partitions"]
        healthy = dict.fromkeys([*unhealthy, lag], 0)
        cluster.await_samples(leader, **healthy, isr_shrinks_total=0, isr_expands_total=0)
        cluster.await_samples(follower, partitions=2, leaders=1)
        before = cluster.samples(leader)

        cluster.signal(follower, signal.SIGSTOP)
        os.waitid(os.P_PID, cluster.processes[follower].pid, os.WSTOPPED | os.WNOWAIT)  # until then it still fetches
        with cluster.connect(leader) as wire:
            for _ in range(5):
                self.assertTrue(wire.produce_one("t"))
        cluster.kill(follower)
        cluster.await_samples(leader, **dict.fromkeys(unhealthy, 1), **{lag: 5}, isr_shrinks_total=1)
        lint(read_url(cluster.urls[leader]))

        cluster.start(follower)
        cluster.await_samples(leader, **healthy, isr_shrinks_total=1, isr_expands_total=1)
        self.assertGreater(cluster.samples(leader)["quorum_high_watermark"], before["quorum_high_watermark"])
        self.assertGreaterEqual(before["quorum_epoch"], epoch)
        wait_until(lambda: sum(cluster.samples(n).get("active_controller", 0) for n in cluster.nodes) == 1, "one leads")

    def start_prometheus(self, folder, jobs):
        """Scrapes {job: (URL, token)}. Returns a function that waits until a query has a single, given result."""
        config = {"global": {"scrape_interval": "3s"}, "scrape_configs": []}
        for name, (url, token) in jobs.items():
            job = {"job_name": name, "static_configs": [{"targets": [urllib.parse.urlsplit(url).netloc]}]}
            config["scrape_configs"].append(job | ({"authorization": {"credentials": token}} if token else {}))
        (folder / "prometheus.yml").write_text(json.dumps(config))
        address = f"127.0.0.1:{reserve_ports(1)[0]}"
        options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", f"--web.listen-address={address}"]
        self.spawn("prometheus", *options, "--log.level=warn", cwd=folder)

        def values(query):
            try:
                response = read_url(f"http://{address}/api/v1/query?query={urllib.parse.quote(query)}")
            except OSError as starting:
                return starting
            return [float(sample["value"][1]) for sample in json.loads(response)["data"]["result"]]

        def expect(query, value):
            def state():
                return values(query), read_url(f"http://{address}/api/v1/targets")

            wait_until(lambda: values(query) == [value], f"{query} is {value}", 90, state)

        return expect

    def test_prometheus_scrapes_the_broker_the_exporter_and_clients(self):
        broker, wire = self.start_with_topic()
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        page = run(sys.executable, "-B", "-c", CLIENTS, broker.bootstrap, cwd=BIN.parent / "python").stdout.decode()
        lint(page)
        (folder / "metrics").write_text(page)
        port = str(reserve_ports(1)[0])
        self.spawn(sys.executable, "-m", "http.server", "-b", "127.0.0.1", port, cwd=folder, stderr=subprocess.DEVNULL)

        def commit():
            wire.call("FindCoordinator", 0, key=HOSTILE)
            topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": 3}]}]
            (topic,) = wire.call("OffsetCommit", 2, groupId=HOSTILE, topics=topics)["topics"]
            return topic["partitions"][0]["errorCode"] == 0

        wait_until(commit, "the offset is committed")
        jobs = {"broker": (broker.urls[1], None), "clients": (f"http://127.0.0.1:{port}", None)}
        for job, options in [("console", []), ("exporter", ["--metrics-only"])]:
            command = [BIN / "klamm", "ui", "-b", broker.bootstrap, "--port", "0", "--json", *options]
            printed = json.loads(self.spawn(*command, stdout=subprocess.PIPE).stdout.readline())
            jobs[job] = printed["url"], None if options else printed["token"]
        expect = self.start_prometheus(folder, jobs)
        expect('klamm_broker_requests_total{api="Produce"}', 7)
        expect('kafka_producer_record_send_total{client_id=`a"b`,duplicate=""}', 7)
        for job in ("console", "exporter"):
            expect(f'kafka_topic_partition_current_offset{{job="{job}",topic="t",partition="0"}}', 7)
            for name in ("kafka_consumergroup_lag", "kafka_consumergroup_lag_sum"):
                expect(f'{name}{{job="{job}",topic="t",consumergroup={json.dumps(HOSTILE)}}}', 4)
        lint(read_url(jobs["exporter"][0] + "/metrics"))


if __name__ == "__main__":
    main()
