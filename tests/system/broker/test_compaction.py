"""The short form of compaction.py. Then klamm-broker and Apache Kafka take turns on the folder that Kafka has
compacted. All steps share one Kafka node, because startup is slow."""

import concurrent.futures
import re

from klammtest import harness, peers
from klammtest.broker import KlammCluster
from klammtest.transactional import KafkaNodes

from compaction import COMPACTED, workload_on

SEED = 1
# DumpLogSegments prints these for Apache Kafka's cleaned logs too: gaps, and time index entries for empty batches.
USUAL_REMARKS = re.compile(
    r"Non-consecutive offsets in .*|  -?\d+ is followed by \d+"
    r"|Found timestamp mismatch in .*|  Index timestamp: \d+, log timestamp: -1"
)


class CompactionTest(harness.SystemTest):
    def test_both_brokers_keep_the_same_tables_and_continue_each_others_logs(self):
        harness.need("java")
        peers.java_peers()  # before two threads would build them at once
        with concurrent.futures.ThreadPoolExecutor() as pool:
            ours = pool.submit(self.compact_on_klamm)
            with workload_on(KafkaNodes, SEED) as workload:
                theirs = self.compact(workload)
                self.hand_over(workload, kafkas=set())
                self.hand_over(workload, kafkas={1})
            self.assertEqual(ours.result(), theirs)

    def compact(self, workload):
        workload.run_round()
        workload.write()
        return workload.finish_cleaning()

    def compact_on_klamm(self):
        with workload_on(KlammCluster, SEED) as workload:
            tables = self.compact(workload)
            workload.cluster.stop()
            self.check_dumps(workload.cluster)
            return tables

    def hand_over(self, workload, kafkas):
        """The other broker must load the cleaned logs with their open transactions, and clean them further."""
        workload.open_transactions()
        workload.cluster.stop()
        workload.cluster.kafkas = kafkas
        workload.cluster.start()
        workload.check_table()
        workload.check_offsets()
        workload.write(steps=60)
        workload.finish_cleaning()
        self.assertNotRegex(workload.cluster.log_text(), r"(?i)corrupt|uncleanable")

    def check_dumps(self, cluster):
        def dump(suffix, *options, topics=COMPACTED):
            files = [path for topic in topics for path in sorted(cluster.data().glob(f"{topic}-0/*.{suffix}"))]
            return harness.dump_command(files, *options)

        results = harness.java_tools(
            [
                dump("log", "--deep-iteration"),
                dump("index", "--index-sanity-check"),
                dump("index", "--verify-index-only"),
                dump("timeindex", "--verify-index-only"),
                dump("log", "--offsets-decoder", topics=["__consumer_offsets"]),
                dump("log", "--transaction-log-decoder", topics=["__transaction_state"]),
            ]
        )
        for code, output, errors in results:
            complaints = [line for line in errors.splitlines() if not USUAL_REMARKS.fullmatch(line)]
            self.assertEqual((code, complaints), (0, []), errors[-3000:])
            self.assertIn("Dumping ", output)
            self.assertNotRegex(output, r"isvalid: false|invalid bytes|Error|Exception")
        self.assertRegex(results[0][1], r"deleteHorizonMs: OptionalLong\[\d+\]")


if __name__ == "__main__":
    harness.main()
