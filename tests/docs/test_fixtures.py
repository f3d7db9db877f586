#!/usr/bin/env python3
"""Breaks the tests of docs/guide/fixtures.md, and checks that each language says why and leaves no directory."""

import subprocess
import unittest

import run


class BrokenPage(run.Page):
    """Runs the page with one text replaced. Each command must fail, and its output is kept."""

    def __init__(self, old, new):
        super().__init__("docs/guide/fixtures.md", programs=".")
        self.temporary = self.folder / "tmp"  # Go ignores a go.mod in TMPDIR itself
        self.temporary.mkdir()
        self.environment["TMPDIR"] = str(self.temporary)
        self.outputs = {}
        for block in self.blocks:
            block.code = block.code.replace(old, new)

    def run_sh(self, block):
        done = subprocess.run(
            block.code, shell=True, capture_output=True, text=True, timeout=4 * run.SECONDS, **self.place()
        )
        if done.returncode == 0:
            raise run.Failure(f"has passed\n{done.stdout}")
        if left := list(self.temporary.glob("klamm-cluster-*")):
            raise run.Failure(f"has left {left[0]}")
        self.outputs[block.code] = done.stdout + done.stderr


class Fixtures(unittest.TestCase):
    def assert_all_print(self, page, *texts):
        page.run()
        self.assertEqual(len(page.outputs), 3)
        for command, output in page.outputs.items():
            for text in texts:
                with self.subTest(command=command):
                    self.assertIn(text, output)

    def test_a_rejected_command_fails_the_test_and_prints_the_log(self):
        self.assert_all_print(BrokenPage("kill ", "kill 9"), "expected a node", "is the active controller")

    def test_a_failed_start_prints_its_reason(self):
        self.assert_all_print(BrokenPage("orders:1", "orders:none"), "--topic must be", "the cluster did not start")


if __name__ == "__main__":
    unittest.main()
