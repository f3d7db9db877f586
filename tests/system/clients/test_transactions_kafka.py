"""Tests our transactional producer on Apache Kafka at every transaction.version. Then klamm-broker takes over the
node's folder, and Kafka's DumpLogSegments reads what it appends. All steps share one node, because startup is slow."""

import random
import re

from klammtest import harness
from klammtest.run import klamm
from klammtest.transactional import KafkaNodes, TransactionTest, formatted_cluster, read_topic

import exactly_once


class TransactionsOnKafkaTest(TransactionTest):
    def test_transactions_on_kafka_and_in_its_folder(self):
        harness.need("java", "kcat")
        with formatted_cluster(KafkaNodes, 1, version=0).start() as self.cluster:
            self.bootstrap = self.cluster.bootstrap
            self.java, self.ours = self.peer("java"), self.peer("klamm")
            for version in range(3):
                self.check_our_producer(version)
            print(exactly_once.run_on(self.cluster, exactly_once.Loop, ["application"] * 2, random.Random(1)))
            self.write_on_kafka()
            self.replace_kafka()
            self.continue_on_klamm()
            self.check_dumps()

    def check_our_producer(self, version):
        server, topic = ("--bootstrap-server", self.bootstrap), f"version-{version}"
        if version > 0:
            klamm("features", *server, "upgrade", "--feature", f"transaction.version={version}")
        self.check_transactions(topic, self.ours, self.java)
        dump = klamm("dump-log", "--files", *self.cluster.segments(1, f"{topic}-other-0")).stdout.decode()
        self.assertEqual(
            re.findall(r"producerEpoch: (\d+)", dump),
            list("0112" if version == 2 else "0000"),
            "only version 2 raises the epoch with each marker",
        )

    def write_on_kafka(self):
        """Leaves a committed, an aborted and two open transactions."""
        self.create_topics("moved")
        self.java.run(
            "init survivor",
            "begin",
            "send moved a",
            "offset moved moved 1",
            "commit",
            "begin",
            "send moved aborted",
            "abort",
            "begin",
            "send moved b",
            "offset moved moved 2",
        )
        self.ours.run("init abandoned", "begin", "send moved abandoned")
        self.await_committed("moved", ["a"])

    def replace_kafka(self):
        def contents():
            return [
                read_topic(self.bootstrap, topic, isolation)
                for topic in ("moved", "version-0", "version-1", "version-2")
                for isolation in ("read_committed", "read_uncommitted")
            ]

        before = contents()
        self.cluster.stop()
        self.cluster.kafkas.clear()
        self.cluster.start()
        self.assertEqual(contents(), before)

    def continue_on_klamm(self):
        """The coordinators must have loaded the open transactions: one commits with its offset, and a new producer
        aborts the other.
        """
        self.await_offset("moved", "moved", 1)
        self.java.run("commit")
        self.await_offset("moved", "moved", 2)
        self.await_committed("moved", ["a", "b"])
        self.java.run("init abandoned", "begin", "send moved end", "commit")
        self.assertEqual(self.java.run("read moved end"), ["a", "b", "end"])

    def check_dumps(self):
        self.create_topics("new")
        self.java.run(
            "init on-klamm",
            "begin",
            "send new one two",
            "abort",
            "begin",
            "send new end",
            "commit",
            "begin",
            "send new open",
        )
        self.cluster.stop(1)

        def dump(pattern, *options):
            return harness.dump_command(sorted(self.cluster.data(1).glob(pattern)), *options)

        results = harness.java_tools(
            [
                dump("moved-0/*.txnindex"),
                dump("new-0/*.txnindex"),
                dump("new-0/*.log", "--print-data-log"),
                dump("__transaction_state-0/*.log", "--transaction-log-decoder"),
            ]
        )
        self.assertEqual([(code, errors) for code, _, errors in results], [(0, "")] * 4)
        moved_index, new_index, log, states = (output for _, output, _ in results)
        entry = re.compile(r"firstOffset: (\d+) lastOffset: (\d+) lastStableOffset: (\d+)")
        self.assertEqual(entry.findall(moved_index), [("2", "3", "4"), ("5", "7", "8")])
        self.assertEqual(entry.findall(new_index), [("0", "2", "3")])
        self.assertEqual(re.findall(r"endTxnMarker: (\w+)", log), ["ABORT", "COMMIT"])
        self.assertEqual(
            re.findall(r'"on-klamm".*"transactionStatus":"(\w+)', states),
            [
                "Empty",
                "Ongoing",
                "PrepareAbort",
                "CompleteAbort",
                "Ongoing",
                "PrepareCommit",
                "CompleteCommit",
                "Ongoing",
            ],
        )


if __name__ == "__main__":
    harness.main()
