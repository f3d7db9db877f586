#!/usr/bin/env python3
"""Runs examples/postgres-sink on a real PostgreSQL, and disturbs it while orders arrive."""

import concurrent.futures
import contextlib
import itertools
import subprocess
import tempfile
import threading
import time
import unittest
from functools import partial

import klamm
import klamm.testing
from klammtest.postgres import postgres
from klammtest.run import BIN, ROOT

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
        with self.traffic() as orders:
            first = self.start()
            self.kafka.produce("orders", ["a lot"], key=CUSTOMERS[0])
            self.kafka.values("orders.sink.dlq", at_least=1)

            self.database.crash()
            time.sleep(OUTAGE)
            self.database.start()
            self.await_more_rows()

            second = self.start()
            self.wait_until(lambda: self.members_with_partitions() == 2)
            self.await_more_rows()
            self.terminate(first)
            self.await_more_rows()
            second.kill()
            second.wait()
            self.kafka.expire_members("sink")
            third = self.start()

        for partition, last in {partition: offset for partition, offset, *_ in sorted(orders)}.items():
            self.kafka.await_committed("sink", "orders", partition, last + 1)
        self.terminate(third)
        rows = self.database.query("SELECT * FROM orders ORDER BY kafka_partition, kafka_offset")
        self.assertEqual(rows, [list(map(str, order)) for order in sorted(orders)])
        self.assertEqual(self.kafka.values("orders.sink.dlq"), [b"a lot"])
        self.log.seek(0)
        self.assertIn("waiting for the database", self.log.read())
        print(f"{len(rows)} rows, none lost")

    @contextlib.contextmanager
    def traffic(self):
        """Sends about 500 orders a second. Yields a list, which has the row of each after the block."""
        orders, is_over = [], threading.Event()

        def report(customer, cents, sent, error):
            assert not error, error
            orders.append((sent.partition, sent.offset, customer, cents))

        def send():
            with klamm.Producer(self.kafka.client_config()) as producer:
                for cents, customer in enumerate(itertools.cycle(CUSTOMERS)):
                    producer.send("orders", str(cents), key=customer, on_delivery=partial(report, customer, cents))
                    if is_over.wait(0.002):
                        return

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            sending = pool.submit(send)
            try:
                yield orders
            finally:
                is_over.set()
                sending.result()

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
        self.wait_until(lambda: self.count_rows() >= wanted)

    def wait_until(self, condition):
        deadline = time.monotonic() + 60
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.1)


if __name__ == "__main__":
    unittest.main()
