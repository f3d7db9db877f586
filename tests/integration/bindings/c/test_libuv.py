"""Runs libuv.c, which pauses and resumes the broker."""

import signal

from klammtest import harness
from klammtest.broker import KlammBroker
from klammtest.run import BIN, run


class LibuvTest(harness.SystemTest):
    def test_a_timer_keeps_firing_while_the_broker_is_paused(self):
        broker = KlammBroker().start()
        self.addCleanup(broker.close)
        self.addCleanup(broker.signal, 1, signal.SIGCONT)
        done = run(BIN / "c_libuv", broker.processes[1].pid, broker.bootstrap, timeout=100)
        print(done.stdout.decode(), end="", flush=True)


if __name__ == "__main__":
    harness.main()
