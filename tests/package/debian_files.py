#!/usr/bin/env python3
"""Checks the files in packaging/debian: the version, the dependencies, and a locked-down service."""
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


class Changelog(unittest.TestCase):
    def test_has_the_project_version(self):
        version = re.search(r"project\(klamm VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
        self.assertEqual(re.match(r"klamm \((.*)-\d+\)", (PACKAGING / "debian" / "changelog").read_text())[1], version)


class Dependencies(unittest.TestCase):
    @unittest.skipUnless(shutil.which("dpkg-shlibdeps"), "dpkg-dev is not installed")
    def test_packed_relocations_need_glibc_2_36(self):
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        link = ["/usr/bin/cc", "-xc", "-", "-pie", "-Wl,-z,pack-relative-relocs,--fatal-warnings", "-o", work / "main"]
        if not shutil.which(link[0]) or subprocess.run(link, input=b"int main(void) { return 0; }").returncode != 0:
            self.skipTest("the system's linker cannot pack relocations")
        depends = runpy.run_path(str(PACKAGING / "debian" / "make_packages.py"))["depends_of"](work, work, [])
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
