#!/usr/bin/env python3
"""Tests how the peers check their tools, with scripts that imitate those."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

CHECK = "from klammtest.languages import *; require(JAVA, MAVEN, GO, NODE)"
CURRENT = {"javac": "javac 25", "mvn": "Apache Maven 3.10.0 (42)", "go": "go version go1.28rc1", "node": "v26.0.0"}


def python_with(outputs, *arguments):
    """Runs Python with a PATH that has only these programs, given as {name: output}."""
    with tempfile.TemporaryDirectory() as folder:
        for name, output in outputs.items():
            program = pathlib.Path(folder, name)
            program.write_text(f"#!/bin/sh\necho '{output}'\n")
            program.chmod(0o755)
        command = ["env", f"PATH={folder}", sys.executable, *arguments]
        result = subprocess.run(command, capture_output=True, text=True)
    return result.returncode, result.stderr


class LanguagesTest(unittest.TestCase):
    def test_the_required_versions_and_later_ones_pass(self):
        self.assertEqual(python_with(CURRENT, "-c", CHECK), (0, ""))

    def test_one_message_names_each_tool_that_the_chosen_peers_lack(self):
        debian = {"javac": "javac 17.0.9", "mvn": "\033[1mApache Maven 3.8.7\033[m", "go": "go version go1.19.8"}
        lacking = "Java 25 or later (PATH has 17.0.9), Maven 3.10 or later (PATH has 3.8.7), "
        lacking += "Node.js 26 or later (node is not in PATH)"
        self.assertEqual(
            python_with(debian, "-m", "klammtest.peers", "kafka", "oidc"),
            (1, f"peers: install {lacking}, then try again\n"),
        )

    def test_a_program_that_prints_no_version_does_not_pass(self):
        code, message = python_with(CURRENT | {"javac": ""}, "-c", CHECK)  # as macOS's does without a JDK
        self.assertEqual(code, 1)
        self.assertIn("Java 25 or later ('javac --version' prints no version)", message)


if __name__ == "__main__":
    unittest.main(verbosity=2)
