"""Runs klamm tail and klamm send for their tests."""

import contextlib
import json
import os
import pty
import tty

from klammtest import harness
from klammtest.run import BIN, run


def json_lines(records):
    return "".join(json.dumps(record) + "\n" for record in records).encode()


class RecordCommandTest(harness.SystemTest):
    """A subclass sets `connection` to the options that reach its cluster."""

    def command(self, name, *args):
        return [str(word) for word in (BIN / "klamm", name, *self.connection, *args)]

    def tail(self, *args):
        return run(*self.command("tail", *args)).stdout

    def send(self, *args, data=None):
        return run(*self.command("send", *args), data=data).stdout

    def assert_fails(self, message, *args, data=None):
        """Returns the standard output."""
        done = run(*self.command(*args), data=data, check=False)
        self.assertRegex(done.stderr.decode(), message)
        self.assertEqual(done.returncode, 1)
        return done.stdout

    def start_tail(self, *args, **options):
        return self.spawn(*self.command("tail", *args), **options)

    def on_terminal(self, *args, **environment):
        master, slave = pty.openpty()
        tty.setraw(slave)
        process = self.start_tail(*args, stdout=slave, stderr=slave, env={"TERM": "xterm", **environment})
        os.close(slave)
        output = b""
        with open(master, "rb", buffering=0) as terminal, contextlib.suppress(OSError):
            while chunk := terminal.read(4096):
                output += chunk
        process.wait(60)
        return output.decode()
