#!/usr/bin/env python3
"""Checks that packaging/ matches the build: the version, the options, every library dependency, and a locked-down
sandbox.
"""
import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PACKAGING = ROOT / "packaging"
PORT = json.loads((PACKAGING / "vcpkg" / "klamm" / "vcpkg.json").read_text())
PORTFILE = (PACKAGING / "vcpkg" / "klamm" / "portfile.cmake").read_text()
RECIPE = (PACKAGING / "conan" / "conanfile.py").read_text()
VERSION = re.search(r"project\(klamm VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text()).group(1)

# Maps each CMake dependency to its names in vcpkg and Conan.
LIBRARIES = {
    "fmt": ("fmt", "fmt"),
    "tl-expected": ("tl-expected", "tl-expected"),
    "ZLIB": ("zlib", "zlib"),
    "OpenSSL": ("openssl", "openssl"),
    "ZSTD": ("zstd", "zstd"),
    "LZ4": ("lz4", "lz4"),
    "DEFLATE": ("libdeflate", "libdeflate"),
    "RE2": ("re2", "re2"),
    "Snappy": ("snappy", "snappy"),
    "CLI11": ("cli11", "cli11"),
    "nlohmann_json": ("nlohmann-json", "nlohmann_json"),
    "XXHASH": ("xxhash", "xxhash"),
    "httplib": ("cpp-httplib", "cpp-httplib"),
    "KLAMM_HTTPLIB": ("cpp-httplib", "cpp-httplib"),
    "prometheus-cpp": ("prometheus-cpp", "prometheus-cpp"),
    "KLAMM_PROMETHEUS": ("prometheus-cpp", "prometheus-cpp"),
    "KLAMM_PROTOBUF": ("protobuf", "protobuf"),
    "asio": ("asio", "asio"),
}
OF_THE_SYSTEM = {"Threads", "PkgConfig", "Python3"}
NOT_PACKAGED = {"GTest", "SQLite3"}  # the recipes build neither tests nor examples


class Recipes(unittest.TestCase):
    def test_all_recipes_have_the_project_version(self):
        self.assertEqual(PORT["version"], VERSION)
        self.assertEqual(re.search(r'^    version = "(.*)"', RECIPE, re.M).group(1), VERSION)
        self.assertEqual(
            re.match(r"klamm \((.*)-\d+\)", (PACKAGING / "debian" / "changelog").read_text()).group(1), VERSION
        )

    def test_options_exist_in_the_build(self):
        known = "".join(path.read_text() for path in (ROOT / "CMakeLists.txt", PACKAGING / "CMakeLists.txt"))
        options = set(re.findall(r"KLAMM_\w+", PORTFILE + RECIPE))
        self.assertIn("KLAMM_BUILD_BROKER", options)
        for option in options:
            self.assertRegex(known, rf"(option|set)\({option} ")

    def test_recipes_require_every_build_dependency(self):
        files = [
            ROOT / "libclient" / "cmake" / "klamm_dependencies.cmake",
            *(ROOT / part / "CMakeLists.txt" for part in (".", "libclient", "broker-ref", "tools")),
        ]
        text = "".join(path.read_text() for path in files)
        wanted = set(
            re.findall(r"^ *(?:find_package\(|pkg_check_modules\(|klamm_require_module\(\S+ \S+ )([\w-]+)", text, re.M)
        )
        wanted -= OF_THE_SYSTEM | NOT_PACKAGED
        self.assertEqual(wanted, set(LIBRARIES))
        features = [feature["dependencies"] for feature in PORT["features"].values()]
        port = {
            entry if isinstance(entry, str) else entry["name"]
            for group in (PORT["dependencies"], *features)
            for entry in group
        }
        recipe = set(re.findall(r'"([\w-]+)/[^"/]+"', RECIPE))
        for name, (in_vcpkg, in_conan) in LIBRARIES.items():
            self.assertIn(in_vcpkg, port, name)
            self.assertIn(in_conan, recipe, name)

    def test_one_message_names_every_missing_package(self):
        with tempfile.TemporaryDirectory() as empty:
            hidden = [
                "-DCMAKE_DISABLE_FIND_PACKAGE_asio=ON",
                f"-DKLAMM_ASIO_INCLUDE_DIR={empty}",
                "-DCMAKE_DISABLE_FIND_PACKAGE_CLI11=ON",
            ]
            done = subprocess.run(
                ["cmake", "-G", "Ninja", "-S", ROOT, "-B", empty, *hidden], capture_output=True, text=True
            )
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(done.stderr.count("CMake Error"), 1, done.stderr)
        self.assertIn("Asio (libasio-dev)", done.stderr)
        self.assertIn("apt-get install libasio-dev libcli11-dev\n", done.stderr)

    def test_vcpkg_manifest_has_canonical_formatting(self):
        self.assertEqual((PACKAGING / "vcpkg" / "klamm" / "vcpkg.json").read_text(), json.dumps(PORT, indent=2) + "\n")
        names = [entry if isinstance(entry, str) else entry["name"] for entry in PORT["dependencies"]]
        self.assertEqual(names, sorted(names))

    def test_conan_recipes_are_valid_python(self):
        for path in (PACKAGING / "conan").rglob("*.py"):
            compile(path.read_text(), str(path), "exec")

    @unittest.skipUnless(shutil.which("conan"), "conan is not installed")
    def test_conan_can_inspect_the_recipe(self):
        shown = subprocess.run(
            ["conan", "inspect", PACKAGING / "conan"], stdout=subprocess.PIPE, text=True, check=True
        ).stdout
        self.assertIn(f"version: {VERSION}", shown)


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
