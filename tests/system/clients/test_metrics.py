#!/usr/bin/env python3
"""The clients' metrics: compared with Java's, served by examples/health-check, and used by the guide's alert rules."""

import contextlib
import json
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from klammtest.broker import KlammBroker, overrides
from klammtest.harness import SystemTest, main
from klammtest.run import BIN, ROOT, run, wait_until
from klammtest.transactional import Peer
from klammtest.web import http_request, read_url

PRODUCTION = (ROOT / "docs/guide/production.md").read_text()
RULES = re.search(r"^```yaml.*\n(groups:\n(?:.*\n)+?)```", PRODUCTION, re.M)[1]
TABLE = re.search(r"\n## Clients\n(.*?)\n## ", (ROOT / "docs/guide/metrics.md").read_text(), re.S)[1]
CONSUMER = "isolation.level=read_committed auto.offset.reset=earliest enable.auto.commit=false max.poll.records=10"
PARTITION = "client-id=c,partition=0,topic=in.put"
FETCHING, MEMBER = "consumer-fetch-manager-metrics", "consumer-coordinator-metrics"
# The input has the offsets 5 to 99, followed by an open transaction.
EXPECTED = {
    ("first", FETCHING, "records-lag", PARTITION): 85,
    ("first", FETCHING, "records-lead", PARTITION): 10,
    ("last", FETCHING, "records-lag", PARTITION): 0,
    ("last", FETCHING, "records-lead", PARTITION): 95,
    ("last", FETCHING, "records-lag-max", "client-id=c"): 85,
    ("last", FETCHING, "records-consumed-total", "client-id=c"): 95,
    ("last", FETCHING, "fetch-throttle-time-max", "client-id=c"): 0,
    ("last", MEMBER, "assigned-partitions", "client-id=c"): 1,
    ("last", MEMBER, "commit-total", "client-id=c"): 10,
    ("last", "producer-metrics", "record-send-total", "client-id=c"): 95,
    ("last", "producer-metrics", "record-error-total", "client-id=c"): 1,
    ("last", "producer-metrics", "compression-rate-avg", "client-id=c"): 1,
    ("last", "producer-topic-metrics", "record-send-total", "client-id=c,topic=out.put"): 95,
    ("last", "producer-topic-metrics", "record-error-total", "client-id=c,topic=out.put"): 0,
}
C, P = "kafka_consumer_", "kafka_producer_"
LAG, LEAD = C + "fetch_manager_records_lag", C + "fetch_manager_records_lead"
# An alert, and for each of its series the samples of a healthy client and of a faulty one, a minute apart.
ALERTS = [
    ("KafkaConsumerStuck", {C + "last_poll_seconds_ago": ("100x30", "0+60x30")}),
    ("KafkaConsumerLagging", {LAG + "_max": ("0x25 50000x3 0x3", "0+1000x30")}),
    ("KafkaConsumerNearRetention", {LAG: ("0x30", "5000x30"), LEAD: ("0x30", "100x30")}),
    ("KafkaConsumerWithoutHeartbeat", {C + "coordinator_last_heartbeat_seconds_ago": ("5x30", "0+60x30")}),
    ("KafkaConsumerRebalancing", {C + "coordinator_rebalance_total": ("1x25 4x5", "0+1x30")}),
    ("KafkaConsumerRebalancing", {C + "coordinator_failed_rebalance_total": ("0x25 2x5", "0+1x30")}),
    ("KafkaConsumerDisconnected", {C + "connection_count": ("2x28 0 0", "2x20 0x10")}),
    ("KafkaProducerFailing", {P + "record_error_total": ("7x30", "7x27 8x3")}),
    ("KafkaProducerBlocked", {P + "bufferpool_wait_time_seconds_total": ("0+1x30", "0+30x30")}),
    ("KafkaClientThrottled", {P + "produce_throttle_time_avg": ("0x27 50x3", "50x30")}),
    ("KafkaClientThrottled", {C + "fetch_manager_fetch_throttle_time_avg": ("0x30", "50x30")}),
    ("KafkaLoginFailing", {P + "failed_authentication_total": ("1x30", "0+5x30")}),
    ("KafkaLoginFailing", {C + "failed_authentication_total": ("1x30", "0+5x30")}),
]


def parse(words):
    """Returns {(stage, group, name, tags): value}, without Java's metrics that are text."""
    found = {}
    for *key, value in (word.split(";") for word in words):
        with contextlib.suppress(ValueError):
            found[tuple(key)] = float(value)
    return found


def documented_names():
    """Returns the (group, name) pairs of the guide's table. A row without a group continues the previous one."""
    pairs, groups = set(), []
    for first, second in re.findall(r"^\|(.*?)\|(.*?)\|", TABLE, re.M):
        groups = re.findall("`(.*?)`", first) or groups
        for name in re.findall("`(.*?)`", second):
            names = [name[:-1] + "avg", name[:-1] + "max"] if name.endswith("*") else [name]
            pairs |= {(group, metric) for group in groups for metric in names}
    return pairs


class ClientMetrics(SystemTest):
    def start_broker(self, *topics):
        broker = self.enterContext(KlammBroker(*overrides({"group.initial.rebalance.delay.ms": 0}))).start()
        wire = self.enterContext(broker.connect())
        wire.create_topics(list(topics), 1)
        return broker, wire

    def test_one_workload_gives_the_metrics_of_java(self):
        broker, wire = self.start_broker("in.put", "out.put")
        java = self.enterContext(contextlib.closing(Peer("table", broker.bootstrap)))
        java.run("open plain", "send plain in.put " + "k=tea " * 99 + "last=tea")
        java.run("open open transactional.id=open", "begin open", "send open in.put k=uncommitted")
        wire.call("DeleteRecords", 0, topics=[{"name": "in.put", "partitions": [{"partitionIndex": 0, "offset": 5}]}])
        script = [sys.executable, "-B", pathlib.Path(__file__).with_name("metrics_workload.py")]
        environment = os.environ | {"PYTHONPATH": str(BIN.parent / "python")}
        for protocol in ("classic", "consumer"):
            with self.subTest(protocol):
                words = f"in.put out.put {CONSUMER} client.id=c group.protocol={protocol} group.id={protocol}"
                theirs = parse(java.run(f"measure {words}-java"))
                output = run(*script, *words.split(), f"bootstrap.servers={broker.bootstrap}", env=environment)
                ours = parse(output.stdout.decode().split())
                self.assertEqual(ours.keys() - theirs.keys(), set())
                self.assertEqual({key[1:3] for key in ours}, documented_names())
                for found in (theirs, ours):
                    self.assertEqual({key: found.get(key) for key in EXPECTED}, EXPECTED)
                    # With KIP-848, an assignment that arrives before its topic's metadata is applied in two steps.
                    self.assertIn(found["last", MEMBER, "rebalance-total", "client-id=c"], (1, 2))
                failed = "last", MEMBER, "failed-rebalance-total", "client-id=c"
                self.assertEqual((theirs[failed], ours[failed]), (protocol == "classic", 0))  # MEMBER_ID_REQUIRED
                self.assertEqual([key for key in ours if key[0] == "last" and math.isnan(ours[key])], [])
                for key in ours:
                    if key[0] == "last" and re.match("connection-|.*byte", key[2]):
                        self.assertGreater(ours[key], 0, key)

    def test_the_example_serves_the_series_of_the_alert_rules(self):
        broker, _ = self.start_broker("t", "t-copy")
        send = [BIN / "klamm", "console-producer", "--bootstrap-server", broker.bootstrap, "--topic", "t"]
        run(*send, data=b"tea\n")
        example = self.spawn(BIN / "health-check", broker.bootstrap, "t", "0", "1", stdout=subprocess.PIPE)
        address = "127.0.0.1:" + example.stdout.readline().decode().split()[-1]

        def page():
            return read_url(f"http://{address}/metrics")

        def await_status(status):
            wait_until(lambda: http_request(address, "GET", "/health", None, {})[0] == status, f"status {status}")

        wait_until(lambda: "kafka_producer_produce_throttle_time_avg" in page(), "a record is copied")
        await_status(200)
        run(*send, data=b"hang\n")
        await_status(503)
        served = page()
        run("promtool", "check", "metrics", data=served.encode())
        names = set(re.findall(r"^kafka_\w+", served, re.M))
        self.assertEqual(set(re.findall(r"kafka_\w+", RULES)) - names, set())

    def test_the_example_says_why_it_is_unhealthy_and_stays_alive(self):
        broker, _ = self.start_broker("t", "t-copy")
        example = self.spawn(BIN / "health-check", broker.bootstrap, "t", "0", "60", stdout=subprocess.PIPE)
        address = "127.0.0.1:" + example.stdout.readline().decode().split()[-1]

        def get(page):
            return http_request(address, "GET", page, None, {})

        self.assertEqual(get("/health")[0], 200)
        broker.kill()
        wait_until(lambda: get("/health")[0] == 503, "status 503")
        self.assertIn("cannot ", str(get("/health")))
        self.assertEqual(get("/live")[0], 200)

    def test_each_alert_fires_for_its_fault_only(self):
        self.assertEqual({name for name, _ in ALERTS}, set(re.findall(r"alert: (\w+)", RULES)))
        self.assertEqual({name for _, series in ALERTS for name in series}, set(re.findall(r"kafka_\w+", RULES)))
        tests = []
        for alert, series in ALERTS:
            inputs = [
                {"series": f'{name}{{client_id="{client}"}}', "values": values}
                for name, pair in series.items()
                for client, values in zip(("healthy", "faulty"), pair)
            ]
            firing = [{"labels": f'{{alertname="{alert}",client_id="faulty"}}', "value": 1}]
            query = 'count by (alertname, client_id) (ALERTS{alertstate="firing"})'
            check = {"expr": query, "eval_time": "30m", "exp_samples": firing}
            tests.append({"interval": "1m", "input_series": inputs, "promql_expr_test": [check]})
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "rules.yml").write_text(RULES)
        (folder / "tests.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": tests}))
        run("promtool", "test", "rules", "tests.yml", cwd=folder)


if __name__ == "__main__":
    main()
