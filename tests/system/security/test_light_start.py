"""Tests that klamm-broker pays nothing for the features that are off."""

import os
import pathlib
import re

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import SystemTest
from klammtest.wire import Wire


def libraries_of(broker):
    return set(re.findall(r"/lib([\w+-]+)\.so", pathlib.Path(f"/proc/{broker.processes[1].pid}/maps").read_text()))


class LightStartTest(SystemTest):
    def test_a_default_start_loads_no_security_library_and_starts_no_idle_thread(self):
        broker = self.enterContext(KlammBroker())
        broker.start()
        threads = os.listdir(f"/proc/{broker.processes[1].pid}/task")
        self.assertLessEqual(len(threads), 3, "only the main thread, the event loop and the log's writer may run")
        with Wire(broker.bootstrap) as wire:
            wire.create_topics(["orders"])
            self.assertTrue(wire.produce_one("orders"))
        self.assertEqual(libraries_of(broker) & {"curl", "cjose", "gssapi_krb5", "protobuf"}, set())
        self.assertIn("c", libraries_of(broker))


if __name__ == "__main__":
    harness.main()
