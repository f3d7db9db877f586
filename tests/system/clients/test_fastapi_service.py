"""Runs the tests of examples/fastapi-service, and a sample of ./dev stress system.clients.service_kills."""

import unittest

from klammtest import harness, peers
from klammtest.run import BIN, ROOT, run

from processing_kills import run_seed
from service_kills import ServiceTrial


class ServiceTest(unittest.TestCase):
    def test_its_own_tests_pass(self):
        pytest = ["env", f"PYTHONPATH={BIN.parent / 'python'}", peers.fastapi(), "-B", "-m", "pytest", "-q"]
        run(*pytest, "-pno:cacheprovider", "-pklamm.pytest_plugin", ROOT / "examples" / "fastapi-service", timeout=300)

    def test_no_accepted_order_is_lost(self):
        self.assertTrue(run_seed(1, [["processor"], ["leader", "processor"]], trial_class=ServiceTrial))


if __name__ == "__main__":
    harness.main()
