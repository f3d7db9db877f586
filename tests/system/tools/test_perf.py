"""Checks that the two perf tools print the same format as Kafka's, with consistent figures."""

import functools
import re

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import SystemTest, need, run_tool

RECORDS = 60_000
SIZE = 100
NUMBER = r"\d+(?:\.\d+)?"
WINDOW = re.compile(
    rf"(\d+) records sent, ({NUMBER}) records/sec \(({NUMBER}) MB/sec\), ({NUMBER}) ms avg latency, "
    rf"({NUMBER}) ms max latency\."
)
TOTAL = re.compile(
    rf"(\d+) (?:(steady state) )?records sent, ({NUMBER}) records/sec \(({NUMBER}) MB/sec\), "
    rf"({NUMBER}) ms avg latency, ({NUMBER}) ms max latency, "
    r"(\d+) ms 50th, (\d+) ms 95th, (\d+) ms 99th, (\d+) ms 99\.9th\."
)
DATE = r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}"
FIGURE = r"-?(?:\d+\.\d{4}|Infinity|NaN)"
COLUMNS = rf"(\d+\.\d{{4}}), ({FIGURE}), (\d+), ({FIGURE}), (-?\d+), (-?\d+), ({FIGURE}), ({FIGURE})"
SUMMARY = re.compile(rf"({DATE}), ({DATE}), {COLUMNS}")
INTERVAL = re.compile(rf"({DATE}), 0, {COLUMNS}")
METRIC = re.compile(r"(\S+?):(\S+?):\{(.*)\} +: (-?\d+(?:\.\d{3})?|NaN|-?Infinity|\S.*)")
HEADER = (
    "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, "
    "fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec"
)


kafkas = functools.partial(run_tool, java=True)
TOOLS = {"Kafka's": kafkas, "ours": run_tool}


def lines(done):
    """Returns the output without Java's log lines."""
    return [line for line in done.stdout.decode().splitlines() if line and not re.match(r"\[|SLF4J|WARN", line)]


def metrics(text):
    """Parses the --print-metrics table. Returns {(group, name): value} and the header line."""
    head = next(n for n, line in enumerate(text) if line.startswith("Metric Name"))
    found = {}
    for line in text[head + 1 :]:
        match = METRIC.fullmatch(line)
        if match:
            found.setdefault((match[1], match[2]), match[4])
    return found, text[head]


class PerfTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        need("java")
        cls.broker = cls.enterClassContext(KlammBroker()).start()

    def produce(self, tool, topic, *args):
        load = ("--topic", topic, "--num-records", RECORDS, "--record-size", SIZE, "--throughput", -1)
        return lines(tool(self.broker.bootstrap, "producer-perf-test", *load, *args))

    def consume(self, tool, topic, *args, records=RECORDS):
        return lines(
            tool(self.broker.bootstrap, "consumer-perf-test", "--topic", topic, "--num-records", records, *args)
        )

    def test_the_producer_output_matches_kafkas_format(self):
        for who, tool in TOOLS.items():
            with self.subTest(who):
                topic = f"produced-{len(who)}"
                self.create_topic(self.broker, topic)
                output = self.produce(
                    tool,
                    topic,
                    "--warmup-records",
                    1000,
                    "--reporting-interval",
                    100,
                    "--print-metrics",
                    "--command-property",
                    "acks=1",
                )
                totals = [match for match in map(TOTAL.fullmatch, output) if match]
                self.assertEqual(
                    [(match[2], match[1]) for match in totals],
                    [(None, str(RECORDS)), ("steady state", str(RECORDS - 1000))],
                    output,
                )
                sent, rate, megabytes, percentiles = (
                    int(totals[0][1]),
                    float(totals[0][3]),
                    float(totals[0][4]),
                    [int(totals[0][n]) for n in range(7, 11)],
                )
                self.assertAlmostEqual(megabytes, rate * SIZE / 2**20, delta=0.02 * megabytes + 0.02)
                self.assertEqual(percentiles, sorted(percentiles))
                self.assertLessEqual(percentiles[-1], float(totals[0][6]) + 1)
                windows = [match for match in map(WINDOW.fullmatch, output) if match]
                self.assertLessEqual(sum(int(match[1]) for match in windows), sent)
                self.assertTrue(any(line.startswith("In steady state") for line in output), output)
                counted, _ = metrics(output)
                self.assertEqual(float(counted["producer-metrics", "record-send-total"]), RECORDS)
                self.assertEqual(float(counted["producer-metrics", "record-error-total"]), 0)
                self.assertGreater(float(counted["producer-metrics", "request-latency-avg"]), 0)
                self.assertEqual(float(counted["producer-metrics", "buffer-total-bytes"]), 32 * 2**20)

    def test_the_consumer_output_matches_kafkas_format(self):
        self.create_topic(self.broker, "read")
        self.produce(run_tool, "read")
        for who, tool in TOOLS.items():
            with self.subTest(who):
                output = self.consume(tool, "read", "--print-metrics")
                self.assertIn(HEADER, output)
                match = next(match for match in map(SUMMARY.fullmatch, output) if match)
                self.check_columns([float(match[n]) for n in range(3, 11)])
                counted, _ = metrics(output)
                group = "consumer-fetch-manager-metrics"
                self.assertGreaterEqual(float(counted[group, "records-consumed-total"]), RECORDS)
                self.assertGreaterEqual(float(counted[group, "bytes-consumed-total"]), RECORDS * SIZE)
                for name in ("fetch-latency-avg", "fetch-size-avg", "fetch-total"):
                    self.assertGreater(float(counted[group, name]), 0, name)

    def test_the_consumer_leaves_the_group_of_its_settings_alone(self):
        self.create_topic(self.broker, "served")
        self.produce(run_tool, "served")
        for who, tool in TOOLS.items():
            with self.subTest(who):
                self.consume(tool, "served", "--command-property", "group.id=service")
                self.assertNotIn("service", lines(run_tool(self.broker.bootstrap, "consumer-groups", "--list")))

    def check_columns(self, columns):
        megabytes, megabytes_rate, records, records_rate, rebalance, fetch, _, fetch_rate = columns
        self.assertEqual(records, RECORDS)
        self.assertAlmostEqual(megabytes, RECORDS * SIZE / 2**20, places=3)
        self.assertAlmostEqual(megabytes_rate / records_rate, SIZE / 2**20, places=6)
        self.assertGreater(fetch_rate, 0)
        self.assertAlmostEqual(records / records_rate * 1000, rebalance + fetch, delta=5)

    def test_detailed_stats_are_printed_every_interval(self):
        self.create_topic(self.broker, "watched")
        self.produce(run_tool, "watched")
        for who, tool in TOOLS.items():
            with self.subTest(who):
                # Ask for more records than exist, so the tools wait. Kafka's tool reports only intervals with records;
                # ours reports all.
                options = ("--show-detailed-stats", "--reporting-interval", 200, "--timeout", 2000, "--hide-header")
                output = self.consume(tool, "watched", *options, records=RECORDS + 1)
                intervals = [match for match in map(INTERVAL.fullmatch, output) if match]
                self.assertGreaterEqual(len(intervals), 1 if tool is kafkas else 3, output)
                self.assertNotIn("threadId", "".join(output))
                counts = [int(match[4]) for match in intervals]
                self.assertEqual(counts, sorted(counts))
                self.assertLessEqual(counts[-1], RECORDS)
                if tool is run_tool:
                    self.assertEqual(counts[-1], RECORDS)

    def test_every_metric_uses_kafkas_name(self):
        self.create_topic(self.broker, "named")
        for measure in (self.produce, self.consume):
            theirs, ours = (metrics(measure(tool, "named", "--print-metrics"))[0] for tool in (kafkas, run_tool))
            self.assertGreater(len(ours), 5)
            self.assertEqual([name for name in ours if name not in theirs], [])


if __name__ == "__main__":
    harness.main()
