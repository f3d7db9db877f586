#!/usr/bin/env python3
"""Checks the conditions of a release, and that the third-party notices are complete."""

import fnmatch
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PACKAGING = ROOT / "packaging"


class Release(unittest.TestCase):
    def test_needs_a_commit_with_the_changes_and_the_figures_of_its_version(self):
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        files = {
            "packaging/release.py": (PACKAGING / "release.py").read_text(),
            "CMakeLists.txt": "project(klamm VERSION 7.1.0 )",
            "CHANGELOG.md": "## 7.1.0 - 2030-01-01\n",
            "docs/bench/results.json": '{"runs": [{"versions": {"Klamm": "7.1.0"}}]}',
        }
        for name, text in files.items():
            (work / name).parent.mkdir(parents=True, exist_ok=True)
            (work / name).write_text(text)
        commit = "git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a --no-gpg-sign"
        subprocess.run(commit, shell=True, cwd=work, check=True)
        check = [sys.executable, work / "packaging" / "release.py", "check"]
        subprocess.run(check, check=True)
        (work / "CMakeLists.txt").write_text("project(klamm VERSION 7.2.0 )")
        done = subprocess.run(check, capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "uncommitted.*\n.*CHANGELOG.md.*7.2.0.*\n.*7.2.0; run ./dev bench")

    def test_the_vcpkg_port_has_the_version_of_the_project(self):
        version = subprocess.check_output([sys.executable, PACKAGING / "release.py", "version"], text=True).strip()
        self.assertEqual(json.loads((PACKAGING / "vcpkg" / "klamm" / "vcpkg.json").read_text())["version"], version)

    def test_notices_cover_each_library_that_is_compiled_in(self):
        libraries = (ROOT / "libclient" / "cmake" / "klamm_libraries.cmake").read_text().split("klamm_library(")[1:]
        compiled_in = [
            text for text in libraries if "HEADER " in text and not re.search(r"^\w+_headers |LIBRARY", text)
        ]
        headers = [re.search(r"HEADER ([^\s)]+)", text)[1] for text in compiled_in]
        self.assertIn("xxhash.h", headers)
        vendored = [str(path.relative_to(ROOT)) for path in ROOT.glob("tools/**/vendor/*.js")]
        covered = " ".join(re.findall(r"^  Files: (.+)", (PACKAGING / "NOTICES.txt").read_text(), re.M))
        for path in headers + vendored:
            self.assertTrue(any(fnmatch.fnmatch(path, glob) for glob in covered.split()), path)


if __name__ == "__main__":
    unittest.main()
