"""Runs klamm status, top and lag in a terminal, through outages, and with a login."""

import os
import re
import signal
import time

from klammtest import harness
from klammtest.broker import KlammBroker, cluster_tool
from klammtest.run import BIN, klamm, reserve_ports, run
from klammtest.web import read_url


class TerminalTest(harness.SystemTest):
    def setUp(self):
        self.broker = self.enterContext(KlammBroker()).start()
        shell = [
            "env",
            "-u",
            "NO_COLOR",
            f"PATH={BIN}:{os.environ['PATH']}",
            f"KLAMM_BOOTSTRAP={self.broker.bootstrap}",
            "sh",
        ]
        self.tmux("-f", "/dev/null", "new-session", "-d", "-x", 80, "-y", 24, "-c", self.broker.home, *shell)
        self.addCleanup(self.tmux, "kill-server")

    def tmux(self, *args):
        return run("tmux", "-u", "-S", self.broker.home / "tmux", *args).stdout.decode()

    def await_screen(self, pattern, *options):
        def screen():
            return self.tmux("capture-pane", "-p", *options)

        self.wait_until(lambda: re.search(pattern, screen(), re.S), pattern, 60, screen)

    def test_top_fits_the_screen_and_survives_an_outage(self):
        with self.broker.connect() as wire:
            wire.create_topics([f"topic-{n:02}" for n in range(30)])
        reset = ["--reset-offsets", "--topic", "topic-29", "--to-earliest", "--execute"]
        klamm("consumer-groups", "-b", self.broker.bootstrap, "--group", "evil\x1b[2J\x9b", *reset)
        self.tmux("send-keys", "klamm top -i 200ms --timeout 30s", "Enter")
        self.await_screen(r"^Cluster .*1 of 1 broker up.*RECORDS/S.*… \d+ more.*evil\\x1b\[2J\\u009b +Empty.*q to quit")
        self.await_screen("\x1b\\[32mhealthy", "-e")
        self.tmux("resize-window", "-x", 100, "-y", 50)
        harness.produce_lines(self.broker.bootstrap, "topic-29", b"x\n" * 1234)
        self.await_screen(r"topic-28.*topic-29 +1 +1 +1,234 .*Empty +0 +1,234 ")
        self.broker.kill()
        self.await_screen("^error: cannot reach .*Still trying")
        self.broker.start()
        self.await_screen("^Cluster .*topic-29")

    def test_every_way_out_restores_the_terminal(self):
        script = "trap : INT; stty -g >before; sh -c 'echo $$ >pid; exec klamm top -i 100ms --timeout 1h'; code=$?\n"
        (self.broker.home / "run").write_text(script + 'stty -g | cmp - before && echo "restored $code"\n')
        for key, code in ("q", 0), ("C-c", 130), (None, 143):
            self.tmux("send-keys", "sh run", "Enter")
            self.await_screen("q to quit")
            self.broker.signal(1, signal.SIGSTOP)
            time.sleep(0.3)  # usually enough for a snapshot to be pending; the test must pass either way
            try:
                if key:
                    self.tmux("send-keys", key)
                else:
                    os.kill(int((self.broker.home / "pid").read_text()), signal.SIGTERM)
                self.await_screen(f"restored {code}")
            finally:
                self.broker.signal(1, signal.SIGCONT)
            self.assertEqual(self.tmux("display", "-p", "#{alternate_on} #{cursor_flag} #{wrap_flag}"), "0 1 1\n")

    def test_a_pipe_gets_whole_snapshots_until_it_closes(self):
        self.tmux(
            "send-keys",
            "klamm top --json -i 100ms --timeout 30s | head -3 | jq -sc 'map(.nodes[].state)'; echo end $?",
            "Enter",
        )
        self.await_screen(r'\["up","up","up"\]\nend 0')
        done = klamm("lag", "-b", self.broker.bootstrap, "later", "-n", 2, "-i", "100ms", "--timeout", "30s")
        self.assertEqual(done.stdout.count(b"'later' does not exist"), 2)
        self.assertNotIn(b"\x1b", done.stdout)


class ConnectionTest(harness.SystemTest):
    def assert_fails(self, message, *command):
        done = klamm(*command, "--timeout", "1h", check=False)
        self.assertEqual((done.returncode, done.stdout), (1, b""))
        self.assertRegex(done.stderr.decode(), f"^(warning: the SASL settings.*\n)?error: .*{message}.*\n$")

    def test_a_refused_address_fails_without_waiting_for_the_timeout(self):
        address = f"127.0.0.1:{reserve_ports(1)[0]}"
        for command in "status", "top", "lag":
            self.assert_fails(f"cannot reach {address}: Connection refused", command, "-b", address)

    def test_logins_and_missing_permissions(self):
        options = "-n 1 --fault-port 0 --tls --acls --user admin:secret --user alice:secret"
        ready = self.enterContext(cluster_tool(*options.split()))
        admin, alice = (["-b", ready["bootstrap"], "-F", file] for file in sorted(ready["clients"]))
        wrong = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="no";'
        self.assert_fails("cannot log in", "status", *admin, "-X", "sasl.jaas.config=" + wrong)
        self.assert_fails("requires a login", "status", *admin, "-X", "security.protocol=SSL")
        self.assert_fails("'g' does not exist", "lag", "g", *admin)
        self.assert_fails("group 'g': .*(authoriz|permi|allow)", "lag", "g", *alice)
        limited = klamm("status", *alice, "--timeout", "30s").stdout.decode()
        self.assertRegex(limited, "(?s)1 of 1 broker up.*warning: cannot identify the controller.*sizes of topics")
        # Each request now fits in the timeout, but connecting does not.
        read_url(ready["faults"], "delay clients 1 300ms")
        distant = klamm("status", *admin, "--timeout", "2500ms")
        self.assertIn(b"1 of 1 broker up, controller 1", distant.stdout)
        self.assertEqual(distant.stderr, b"")


if __name__ == "__main__":
    harness.main()
