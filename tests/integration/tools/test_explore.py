#!/usr/bin/env python3
"""Tests how klamm explore treats its commands. tests/system/tools/explore tests what it finds."""

import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest

from klammtest.run import BIN, command_line, wait_for_value, wait_until

SETUP = ("--setup", "klamm topics --create --topic t")
ESCAPES = "setsid" if sys.platform == "linux" and "KLAMM_PORTABLE" not in os.environ else ""
CHILD = f"{ESCAPES} sleep 600 & echo $! >>pids; "


class ExploreTool(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "pids").touch()
        environment = os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}", "TMPDIR": str(self.folder)}
        self.place = dict(cwd=self.folder, env=environment, text=True, stdout=subprocess.PIPE)

    def start(self, script, *options):
        command = ["klamm", "explore", "-n", "1", "--json", *options, "--", "sh", "-c", script]
        tool = self.enterContext(subprocess.Popen(command, start_new_session=True, **self.place))
        self.addCleanup(tool.kill)
        return tool

    def explore(self, code, script, *options):
        tool = self.start(script, *options)
        output = tool.communicate(timeout=200)[0]
        self.assertEqual((tool.returncode, self.leftovers()), (code, []), output)
        return json.loads(output)

    def pids(self):
        return (self.folder / "pids").read_text().split()

    def leftovers(self):
        return [*self.folder.glob("klamm-*"), *filter(command_line, self.pids())]

    def test_only_the_program_meets_faults_and_the_printed_command_replays_a_finding(self):
        setup = 'test -z "$(ls $KLAMM_RUN_DIR)" && touch $KLAMM_RUN_DIR/used && ' + SETUP[1] + " && klamm send t a"
        check = """echo "$KLAMM_FAULT"; klamm send t c 2>/dev/null && test "$(klamm tail t | xargs)" = 'a b c'"""
        report = self.explore(1, "klamm send t b", "--setup", setup, "--check", check, "--jobs=2", "--repeat=2")
        (finding,) = report["findings"]
        self.assertEqual((report["runs"], finding["failures"], finding["attempts"]), (8, 2, 2))
        self.assertRegex(finding["output"], "^crash-after Produce#1")
        self.assertRegex("\n".join(finding["timeline"]), r"Produce#1.*<==.*\n.*is killed.*\n.*Produce#2")
        replay = subprocess.run(finding["replay"], shell=True, **self.place)
        self.assertEqual(replay.returncode, 1)
        self.assertIn("The program crashed just after its 1st Produce (t) was stored", replay.stdout)

    def test_a_program_that_keeps_failing_is_restarted_three_times(self):
        options = *SETUP, "--check=true", "--replay=reject Produce#1"
        report = self.explore(1, CHILD + "klamm send t a; exit 3", *options)
        self.assertEqual(report["findings"][0]["failure"], "the program exited with code 3 even after 3 restarts")
        self.assertEqual(len(self.pids()), 4)
        self.assertEqual(report["notes"], ["The program left processes behind, which were killed."])

    def test_exit_code_2_says_why_nothing_was_explored(self):
        for reason, *arguments in (
            ("unknown fault", "true", "--fault=typo"),
            ("sent no request", "true"),
            ("no fault applies", "klamm topics --list"),
            ("setup exited with code 4\nwhy", "true", "--setup=echo why; exit 4"),
            ("cluster did not start", "true", "--override=num.partitions=many"),
            ("program was still running after 0.5 s", CHILD + "trap '' TERM; sleep 600", "--timeout=500ms"),
            ("check printed more than 64 MiB", "true", "--check=yes $PATH"),
            ("no fault was reached", "klamm send t a", *SETUP, "--replay=kill-node Produce#9"),
        ):
            with self.subTest(reason):
                self.assertIn(reason, self.explore(2, *arguments)["error"])

    def test_a_service_that_exits_with_lag_fails(self):
        consume = "klamm console-consumer --topic t --group g --from-beginning --max-messages 1"
        report = self.explore(2, consume, "--setup=klamm send t a b", "--until-committed=g")
        self.assertIn("the program exited while group g had not committed all of t", report["error"])

    def test_no_signal_leaves_anything_behind(self):
        for count, (number, code) in enumerate([(signal.SIGINT, 130), (signal.SIGKILL, -signal.SIGKILL)], 1):
            tool = self.start(CHILD + "trap '' INT TERM; echo $$ >>pids; wait", "--setup", CHILD)
            wait_until(lambda: len(self.pids()) == 3 * count, "the program runs", 100)
            wait_for_value(lambda: len(self.leftovers()), 4)
            os.killpg(tool.pid, number)
            self.assertEqual(tool.wait(60), code)
            wait_for_value(self.leftovers, [], 0 if code > 0 else 60)


if __name__ == "__main__":
    unittest.main()
