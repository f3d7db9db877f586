#!/usr/bin/env python3
"""Runs examples/postgres-sink on a real PostgreSQL, and disturbs it while orders arrive."""

import subprocess
import tempfile
import time
import unittest

import klamm
import klamm.testing
from klammtest.postgres import postgres
from klammtest.run import BIN, ROOT, wait_until

from orders import traffic

CUSTOMERS = [*(f"customer {number}" for number in range(18)), 'O\'Hara, "{NULL}" \\', "Müller"]
OUTAGE = 60  # seconds


class PostgresSink(unittest.TestCase):
    def setUp(self):
        self.kafka = self.enterContext(klamm.testing.Cluster())
        self.kafka.create_topic("orders", 6)
        self.admin = self.enterContext(klamm.Admin(self.kafka.client_config()))
        self.database = self.enterContext(postgres())
        self.database.query((ROOT / "examples/postgres-sink/orders.sql").read_text())
        self.log = self.enterContext(tempfile.TemporaryFile("a+"))

    def test_every_good_row_is_stored_and_only_the_bad_one_is_a_dead_letter(self):
        with traffic(self.kafka, lambda number: (CUSTOMERS[number % 20], str(number))) as sends:
            first = self.start()
            self.kafka.produce("orders", ["a lot"], key=CUSTOMERS[0])
            self.kafka.values("orders.sink.dlq", at_least=1)

            self.database.crash()
            time.sleep(OUTAGE)
            self.database.start()
            self.await_more_rows()

            second = self.start()
            wait_until(lambda: self.members_with_partitions() == 2, "both members have partitions", 60)
            self.await_more_rows()
            self.terminate(first)
            self.await_more_rows()
            second.kill()
            second.wait()
            self.kafka.expire_members("sink")
            third = self.start()

        orders = sorted((sent.partition, sent.offset, customer, cents) for customer, cents, sent in sends)
        for partition, last in {partition: offset for partition, offset, *_ in orders}.items():
            self.kafka.await_committed("sink", "orders", partition, last + 1)
        self.terminate(third)
        rows = self.database.query("SELECT * FROM orders ORDER BY kafka_partition, kafka_offset")
        self.assertEqual(rows, [list(map(str, order)) for order in orders])
        self.assertEqual(self.kafka.values("orders.sink.dlq"), [b"a lot"])
        self.log.seek(0)
        self.assertIn("waiting for the database", self.log.read())
        print(f"{len(rows)} rows, none lost")

    def start(self):
        command = [BIN / "postgres-sink", self.kafka.bootstrap_servers, "orders", self.database.url]
        sink = self.enterContext(subprocess.Popen(command, stderr=self.log))
        self.addCleanup(sink.kill)
        self.await_more_rows()
        return sink

    def terminate(self, sink):
        sink.terminate()
        self.assertEqual(sink.wait(60), 0)

    def members_with_partitions(self):
        return sum(bool(member.assignment) for member in self.admin.describe_consumer_groups(["sink"])["sink"].members)

    def count_rows(self):
        return int(self.database.query("SELECT count(*) FROM orders")[0][0])

    def await_more_rows(self):
        wanted = self.count_rows() + 500
        wait_until(lambda: self.count_rows() >= wanted, "more rows are stored", 60)


if __name__ == "__main__":
    unittest.main()
