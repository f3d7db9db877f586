"""Kafka's transactions and dump-log tools work on the transactions of klamm-broker, and ours print the same."""

import re

from klammtest import harness
from klammtest.broker import KlammBroker, overrides
from klammtest.run import wait_until
from klammtest.wire import one_record_batch

from compared_tools import ComparedTools, our_tools


class TransactionToolsTest(ComparedTools):
    def setUp(self):
        # Without verification a producer can write outside its transaction, which leaves a hanging one.
        settings = {"transaction.partition.verification.enable": "false", "transaction.state.log.num.partitions": 1}
        self.broker = self.enterContext(KlammBroker(*overrides(settings))).start()
        self.server = ("--bootstrap-server", self.broker.bootstrap)
        self.create_topic(self.broker, "t")

    def output(self, tools, tool, *words):
        code, output, errors = tools(tool, *(() if tool == "dump-log" else self.server), *words)
        self.assertEqual(code, 0, errors)
        return output

    def rows(self, *words):
        return [line.split() for line in self.output(our_tools, "transactions", *words).splitlines()[1:]]

    def compared(self, *words):
        """Checks that both tools print the same table, apart from durations and the order of rows. Returns the rows."""
        tables = []
        for tools in (self.java, our_tools):
            header, *rows = [line.split("\t") for line in self.output(tools, "transactions", *words).splitlines()]
            masked = [
                [re.sub(r"^\d+ *$", "N", cell) if "Duration" in name else cell for name, cell in zip(header, row)]
                for row in rows
            ]
            tables.append([header, *sorted(masked)])
        self.assertEqual(*tables)
        return [[cell.strip() for cell in row[:-1]] for row in tables[0][1:]]

    def begin(self, name, adds_partition):
        """Leaves a transaction with one record open. Returns the producer id."""
        self.rows("forceTerminateTransaction", "--transactionalId", name)  # creates the coordinator
        with self.broker.connect() as wire:
            given = wire.call("InitProducerId", 0, transactionalId=name, transactionTimeoutMs=900_000)
            self.assertEqual(given["errorCode"], 0)
            producer = given["producerId"], given["producerEpoch"]
            if adds_partition:
                added = dict(v3AndBelowTransactionalId=name, v3AndBelowTopics=[dict(name="t", partitions=[0])])
                added |= dict(v3AndBelowProducerId=producer[0], v3AndBelowProducerEpoch=producer[1])
                wire.call("AddPartitionsToTxn", 0, **added)
        self.write(name, producer)
        return str(producer[0])

    def write(self, name, producer):
        with self.broker.connect() as wire:
            wire.produce("t", one_record_batch(name.encode(), producer), acks=-1, transactional_id=name)

    def consume(self, isolation, count):
        return self.output(
            our_tools,
            "console-consumer",
            "--topic",
            "t",
            "--partition",
            0,
            "--offset",
            0,
            "--max-messages",
            count,
            "--isolation-level",
            isolation,
        ).split()

    def send(self, count, *words):
        self.output(
            our_tools,
            "producer-perf-test",
            "--topic",
            "t",
            "--num-records",
            count,
            "--throughput",
            50,
            "--payload-monotonic",
            *words,
        )

    def test_kafkas_consumers_read_open_transactions_by_default(self) -> None:
        self.begin("live", True)
        reading = ("--topic", "t", "--max-messages", 1)
        self.assertEqual(self.output(our_tools, "console-consumer", *reading, "--from-beginning"), "live\n")
        self.assertIn('"live"', self.output(our_tools, "verifiable-consumer", *reading, "--group-id", "g", "--verbose"))
        figures = self.output(our_tools, "consumer-perf-test", "--topic", "t", "--num-records", 1, "--hide-header")
        self.assertEqual(figures.split(", ")[4], "1")

    def test_inspects_and_ends_transactions(self):
        partition = ("--topic", "t", "--partition", 0)
        live, stray = self.begin("live", True), self.begin("stray-with-a-long-name", False)
        self.write("unknown", (777, 0))
        self.write("unknown", (778, 0))

        self.assertEqual(
            self.compared("list"), [["live", "1", live, "Ongoing"], ["stray-with-a-long-name", "1", stray, "Empty"]]
        )
        self.assertEqual(len(self.compared("list", "--transactional-id-pattern", "l.*")), 1)
        self.assertEqual(self.compared("list", "--transactional-id-pattern", "l.*", "--duration-filter", 3_600_000), [])
        self.assertEqual(self.compared("describe", "--transactional-id", "live")[0][-2:], ["N", "t-0"])
        self.assertEqual(
            self.compared("describe", "--transactional-id", "stray-with-a-long-name")[0][-3:], ["None", "None", ""]
        )
        self.assertEqual([row[-1] for row in self.compared("describe-producers", *partition)], list("0123"))
        self.assertEqual(self.compared("find-hanging", "--topic", "t"), [])
        for scope in (partition, ("--broker-id", 1)):
            self.assertEqual(
                [row[2] for row in self.compared("find-hanging", *scope, "--max-transaction-timeout", 0)],
                [stray, "777", "778"],
            )

        self.rows("abort", *partition, "--start-offset", 1)
        self.rows("abort", *partition, "--producer-id", 777, "--producer-epoch", 0, "--coordinator-epoch", -1)
        self.output(self.java, "transactions", "abort", *partition, "--start-offset", 3)
        self.output(self.java, "transactions", "forceTerminateTransaction", "--transactionalId", "live")
        self.assertEqual(
            [row[-1] for row in self.compared("describe-producers", *partition, "--broker-id", 1)], ["None"] * 4
        )
        self.send(1)
        self.assertEqual(self.consume("read_committed", 1), ["0"])
        self.assertEqual(self.consume("read_uncommitted", 1), ["live"])

        self.broker.stop()
        for file, expected, *words in (
            (f"t-0/{0:020}.txnindex", "producerId: 777 firstOffset: 2 lastOffset: 5"),
            (f"__transaction_state-0/{0:020}.log", '"live"', "--transaction-log-decoder"),
        ):
            theirs, ours = (
                self.output(tools, "dump-log", "--files", self.broker.data() / file, *words)
                for tools in (self.java, our_tools)
            )
            self.assertEqual(ours, theirs)
            self.assertIn(expected, ours)

    def test_both_tools_reject_bad_input(self):
        abort = "abort --topic t --partition 0"
        for words, reason in (
            ("describe", "transactional-id"),
            ("describe --transactional-id none", "transactional-id `none`"),
            ("list --transactional-id-pattern (", "Failed to list transactions"),
            (abort, "--start-offset"),
            (f"{abort} --start-offset 7", "starting at offset 7 on partition t-0"),
            (f"{abort} --producer-id 1 --producer-epoch 32768 --coordinator-epoch 0", "32768"),
            ("find-hanging", "--broker-id"),
            ("find-hanging --broker-id 1 --partition 0", "--topic"),
        ):
            for tools in (self.java, our_tools):
                code, _, errors = tools("transactions", *self.server, *words.split())
                self.assertEqual(code, 1, words)
                self.assertIn(reason, errors)

    def test_the_perf_test_commits_after_each_duration(self):
        self.send(
            3,
            "--transactional-id",
            "once",
            "--transaction-duration-ms",
            50_000,
            "--command-property",
            "transactional.id=unused",
        )
        self.send(25, "--transaction-duration-ms", 1)
        self.assertEqual(self.consume("read_committed", 28), [str(n) for n in (*range(3), *range(25))])
        wait_until(
            lambda: [row[3] for row in self.rows("list")] == ["CompleteCommit"] * 2, "both producers have committed"
        )
        once, generated = (self.rows("describe", "--transactional-id", row[0])[0] for row in self.rows("list"))
        self.assertEqual((once[1], once[3]), ("once", "1"))  # each commit raises the epoch
        self.assertRegex(generated[1], "^performance-producer-")
        self.assertGreater(int(generated[3]), 1)


if __name__ == "__main__":
    harness.main()
