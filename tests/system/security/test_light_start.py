"""Tests that klamm-broker pays nothing for the features that are off."""
import os
import pathlib
import re
import sys
import tempfile

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.harness import SystemTest
from klammtest.run import BIN, ROOT, run
from klammtest.wire import Wire

SCRAM_USER = [
    "--alter",
    "--entity-type",
    "users",
    "--entity-name",
    "alice",
    "--add-config",
    "SCRAM-SHA-256=[password=secret]",
]


def libraries_of(broker):
    return set(re.findall(r"/lib([\w+-]+)\.so", pathlib.Path(f"/proc/{broker.processes[1].pid}/maps").read_text()))


def add_user(broker):
    return harness.run_tool(broker.bootstrap, "configs", *SCRAM_USER, check=False)


class LightStartTest(SystemTest):
    def break_openssl(self):
        """Returns a folder with an unusable libcrypto, and an environment in which the loader finds that first."""
        if b"(RPATH from" in run(BIN / "klamm-broker", "--version", env={**os.environ, "LD_DEBUG": "libs"}).stderr:
            self.skipTest("the program's RPATH takes precedence over LD_LIBRARY_PATH")
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for version in range(3, 10):
            (folder / f"libcrypto.so.{version}").touch()
        return folder, {**os.environ, "LD_LIBRARY_PATH": str(folder)}

    def test_a_default_start_loads_no_security_library_and_starts_no_idle_thread(self):
        broker = self.enterContext(KlammBroker())
        broker.start()
        threads = os.listdir(f"/proc/{broker.processes[1].pid}/task")
        self.assertLessEqual(len(threads), 3, "only the main thread, the event loop and the log's writer may run")
        with Wire(broker.bootstrap) as wire:
            wire.create_topics(["orders"])
            self.assertTrue(wire.produce_one("orders"))
        self.assertEqual(libraries_of(broker) & {"ssl", "crypto", "curl", "cjose", "gssapi_krb5", "protobuf"}, set())
        self.assertIn("c", libraries_of(broker))

    def test_a_request_that_cannot_load_openssl_fails_and_can_be_repeated(self):
        folder, environment = self.break_openssl()
        broker = self.enterContext(KlammBroker(env=environment))
        broker.start()
        self.assertIn(b"need OpenSSL", add_user(broker).stderr)
        for path in folder.iterdir():
            path.unlink()
        self.assertEqual(add_user(broker).returncode, 0)

    def test_a_secure_listener_reports_a_missing_openssl_at_the_start(self):
        _, environment = self.break_openssl()
        for protocol in ("SSL", "SASL_PLAINTEXT"):
            listeners = f"--override=listeners={protocol}://127.0.0.1:0"
            done = run(BIN / "klamm-broker", listeners, env=environment, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr.decode(), r"klamm-broker: .* need OpenSSL .*package libssl.*libcrypto\.so")

    def test_the_loader_has_a_slot_even_if_nm_lists_no_symbols(self):
        stubs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "stubs.cc"
        run(sys.executable, ROOT / "broker-ref/cmake/openssl_stubs.py", stubs, "true", "libssl.so.3", "libcrypto.so")
        self.assertIn("klamm_openssl_slots[1]", stubs.read_text())


if __name__ == "__main__":
    harness.main()
