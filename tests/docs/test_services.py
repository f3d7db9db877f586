#!/usr/bin/env python3
"""Stops, kills and restarts the tutorials' services while orders arrive, and checks that no order is lost."""

import subprocess
import sys
import time
import unittest

import klamm
import klamm.testing
from klammtest.run import BIN, wait_until

import pages
from orders import traffic

PARTITIONS = 6
COMMIT_INTERVAL = 1  # ParallelConsumer's default, in seconds
STOP_LIMIT = 20  # the seconds that the tutorials promise


def order_of(number):
    return f"customer {number % 40}", f"{number} water" if number % 50 == 0 else f"{number} tea"


def python_service():
    (source,) = (block.code for block in pages.blocks_of("docs/tutorial-python.md") if "billing.py" in block.words)
    return [sys.executable, "-c", source]


class Services(unittest.TestCase):
    def setUp(self):
        self.kafka = self.enterContext(klamm.testing.Cluster(nodes=3))
        self.kafka.create_topic("orders", PARTITIONS)
        self.kafka.create_topic("invoices", PARTITIONS)

    def test_the_cpp_service_loses_no_order(self):
        self.check([BIN / "order-service"])

    def test_the_python_service_loses_no_order(self):
        self.check(python_service())

    def test_the_cpp_service_stops_in_time_with_a_frozen_cluster(self):
        self.check_frozen_stop([BIN / "order-service"])

    def test_the_python_service_stops_in_time_with_a_frozen_cluster(self):
        self.check_frozen_stop(python_service())

    def check_frozen_stop(self, command):
        self.kafka.produce("orders", ["1 tea"], key="alice")
        service = subprocess.Popen([*command, self.kafka.bootstrap_servers], stderr=subprocess.PIPE, text=True)
        self.enterContext(service)
        self.addCleanup(service.kill)
        self.kafka.values("invoices", at_least=1)
        self.kafka.hold_requests("Produce", topic="invoices", count=1000)
        self.kafka.produce("orders", ["2 coffee"], key="alice")
        self.kafka.await_held("Produce")
        for node in 1, 2, 3:
            self.kafka.pause(node)

        began = time.monotonic()
        service.terminate()
        _, log = service.communicate(timeout=STOP_LIMIT)
        print(f"stopped in {time.monotonic() - began:.1f} s with a frozen cluster")
        self.assertEqual(service.returncode, 0, log)
        self.assertRegex(log, "not delivered: order 2: 300 cents")
        self.assertNotRegex(log, "not delivered: order 1")

        for node in 1, 2, 3:
            self.kafka.resume(node)
        self.kafka.drop_held("Produce")
        self.kafka.expire_members("billing")
        self.addCleanup(self.enterContext(subprocess.Popen([*command, self.kafka.bootstrap_servers])).kill)
        wait_until(lambda: b"order 2: 300 cents" in self.kafka.values("invoices"), "the next process bills the order")

    def check(self, command):
        with traffic(self.kafka, order_of) as orders:
            for _ in range(3):
                self.terminate(self.start(command))
            self.crash_with_unstored_invoices(self.start(command))
            service = self.start(command)
            self.kafka.kill(self.kafka.leader("invoices"))
            self.await_more_invoices()
            self.terminate(service)
            service = self.start(command)

        for partition, last in {sent.partition: sent.offset for *_, sent in orders}.items():
            self.kafka.await_committed("billing", "orders", partition, last + 1)
        self.terminate(service)

        expected = {f"order {order.split()[0]}: 250 cents" for _, order, _ in orders if "tea" in order}
        invoices = [value.decode() for value in self.kafka.values("invoices")]
        dead_letters = [value.decode() for value in self.kafka.values("orders.billing.dlq")]
        self.assertEqual(set(invoices), expected)
        self.assertEqual(set(dead_letters), {order for _, order, _ in orders if "water" in order})
        print(f"{len(orders)} orders, none lost, {len(invoices) + len(dead_letters) - len(orders)} repeated")

    def start(self, command):
        service = self.enterContext(subprocess.Popen([*command, self.kafka.bootstrap_servers]))
        self.addCleanup(service.kill)
        self.await_more_invoices()
        return service

    def await_more_invoices(self):
        self.kafka.values("invoices", at_least=len(self.kafka.values("invoices")) + 200)

    def terminate(self, service):
        service.terminate()
        self.assertEqual(service.wait(60), 0)

    def crash_with_unstored_invoices(self, service):
        """A handler that returned before its invoice was stored would lose orders here."""
        self.kafka.hold_requests("Produce", topic="invoices", count=1000)
        self.kafka.await_held("Produce")
        time.sleep(2 * COMMIT_INTERVAL)  # time for a wrong commit
        service.kill()
        service.wait()
        self.kafka.drop_held("Produce")
        self.kafka.expire_members("billing")


if __name__ == "__main__":
    unittest.main()
