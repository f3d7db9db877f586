#!/usr/bin/env python3
"""Checks the conditions of a release, and the licences, dependencies and locked-down service of its packages."""
import fnmatch
import pathlib
import re
import runpy
import shutil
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

    def test_copyright_covers_each_library_that_is_compiled_in(self):
        libraries = (ROOT / "libclient" / "cmake" / "klamm_libraries.cmake").read_text().split("klamm_library(")[1:]
        compiled_in = [text for text in libraries if not re.search(r"^\w+_headers |LIBRARY|FIND_MODULE", text)]
        headers = [f"/usr/include/{re.search(r'HEADER ([^ )]+)', text)[1]}" for text in compiled_in]
        self.assertIn("/usr/include/xxhash.h", headers)
        vendored = [str(path.relative_to(ROOT)) for path in ROOT.glob("tools/**/vendor/*.js")]
        covered = " ".join(re.findall(r"^Files: (..+)", (PACKAGING / "debian" / "copyright").read_text(), re.M))
        for path in headers + vendored:
            self.assertTrue(any(fnmatch.fnmatch(path.strip(), glob) for glob in covered.split()), path)


class Dependencies(unittest.TestCase):
    @unittest.skipUnless(shutil.which("dpkg-shlibdeps"), "dpkg-dev is not installed")
    def test_packed_relocations_need_glibc_2_36(self):
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        link = ["/usr/bin/cc", "-xc", "-", "-pie", "-Wl,-z,pack-relative-relocs,--fatal-warnings", "-o", work / "main"]
        if not shutil.which(link[0]) or subprocess.run(link, input=b"int main(void) { return 0; }").returncode != 0:
            self.skipTest("the system's linker cannot pack relocations")
        depends = runpy.run_path(str(PACKAGING / "debian" / "make_packages.py"))["depends_of"](work, work)
        self.assertGreaterEqual(int(re.search(r"libc6 \(>= 2\.(\d+)", depends)[1]), 36)


class Service(unittest.TestCase):
    UNIT = PACKAGING / "debian" / "klamm-broker.service"

    def test_unit_starts_the_broker_with_the_packaged_configuration(self):
        unit = self.UNIT.read_text()
        self.assertIn("ExecStart=/usr/bin/klamm-broker /etc/klamm/server.properties", unit)
        settings = (PACKAGING / "debian" / "server.properties").read_text()
        self.assertIn("log.dirs=/var/lib/" + re.search(r"StateDirectory=(\S+)", unit).group(1), settings)
        self.assertEqual((PACKAGING / "debian" / "conffiles").read_text(), "/etc/klamm/server.properties\n")

    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd-analyze is not installed")
    def test_unit_passes_systemd_security_analysis(self):
        done = subprocess.run(
            ["systemd-analyze", "security", "--offline=true", "--threshold=20", self.UNIT],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        if "nrecognized option" in done.stdout:
            self.skipTest("this systemd-analyze judges running services only")
        self.assertEqual(done.returncode, 0, done.stdout[-400:])

    def test_maintainer_scripts_are_valid_shell(self):
        for script in ("postinst", "prerm", "postrm"):
            subprocess.run(["sh", "-n", PACKAGING / "debian" / script], check=True)


if __name__ == "__main__":
    sys.dont_write_bytecode = True
    unittest.main()
