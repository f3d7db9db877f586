#!/usr/bin/env python3
"""Checks how CMake finds Klamm's dependencies, mostly inside a parent project. It compiles none of Klamm."""

import json
import pathlib
import re
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]

PRINT_CACHE = """
function(print_cache file)
  get_property(names DIRECTORY PROPERTY CACHE_VARIABLES)
  foreach(name ${names})
    file(APPEND ${CMAKE_SOURCE_DIR}/${file} "${name}=$CACHE{${name}}\\n")
  endforeach()
endfunction()
"""
# Ours, the locations of packages, and the notes of CMake's own modules, which any project that uses them gets.
MAY_BE_ADDED = re.compile(
    r"KLAMM_|klamm_|(_*pkg_?c\w+|prefix_result$)|[\w-]+_DIR$|_?OPENSSL_|ZLIB_|PKG_CONFIG_|_Python3_"
    r"|FIND_PACKAGE_MESSAGE_|CMAKE_HAVE_\w*PTHREAD|THREADS_"
)
HARDENING = "stack-protector|FORTIFY"


class Project(unittest.TestCase):
    def setUp(self):
        self.work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.build = self.work / "build"

    def write(self, name, text):
        (self.work / name).parent.mkdir(parents=True, exist_ok=True)
        (self.work / name).write_text(text)

    def cmake(self, source, *options, succeeds=True):
        """Returns CMake's output in one line."""
        common = ["-DKLAMM_UNITY_BUILD=OFF", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON"]
        done = subprocess.run(
            ["cmake", "-GNinja", "-S", source, "-B", self.build, *common, *options], capture_output=True, text=True
        )
        self.assertEqual(done.returncode == 0, succeeds, done.stdout + done.stderr)
        return " ".join((done.stdout + done.stderr).split())

    def parent(self, before="", after="", options=(), succeeds=True):
        """Configures a project that adds Klamm between `before` and `after`."""
        self.write("empty.cc", "")
        start = "cmake_minimum_required(VERSION 4.4)\nproject(parent CXX)"
        self.write("CMakeLists.txt", f'{start}\n{before}\nadd_subdirectory("{ROOT}" klamm)\n{after}\n')
        return self.cmake(self.work, *options, succeeds=succeeds)

    def missing(self):
        return (self.build / "klamm" / "missing.txt").read_text().splitlines()

    def command_of(self, source):
        entries = json.loads((self.build / "compile_commands.json").read_text())
        return next(entry["command"] for entry in entries if entry["file"].endswith(source))

    def test_uses_the_targets_of_a_parent(self):
        self.parent(
            "foreach(name re2 asio)\n"
            "  file(MAKE_DIRECTORY ${CMAKE_SOURCE_DIR}/${name})\n"
            "  add_library(own_${name} STATIC empty.cc)\n"
            "  add_library(${name}::${name} ALIAS own_${name})\n"
            "  target_include_directories(own_${name} PUBLIC $<BUILD_INTERFACE:${CMAKE_SOURCE_DIR}/${name}>)\n"
            "endforeach()\n"
            "add_library(libzstd_static STATIC empty.cc)",
            "add_executable(app empty.cc)\ntarget_link_libraries(app PRIVATE klamm::klamm)",
        )
        link = subprocess.check_output(["ninja", "-C", self.build, "-t", "commands", "-s", "app"], text=True)
        libraries = set(re.findall(r"(?:lib|-l)\w*(?:re2|zstd)[\w.]*", link))
        self.assertEqual(libraries, {"libown_re2.a", "liblibzstd_static.a"})
        self.assertIn(f"{self.work}/re2", self.command_of("subscription_state.cc"))
        self.assertIn(f"{self.work}/asio", self.command_of("net/asio_loop.cc"))

    def test_a_prefix_with_other_copies_does_not_hide_the_headers_of_a_parent(self):
        self.write("prefix/include/zlib.h", "")
        self.write("zstd/zstd.h", "")
        self.parent(
            "add_library(libzstd_static STATIC empty.cc)\n"
            "target_include_directories(libzstd_static PUBLIC ${CMAKE_SOURCE_DIR}/zstd)",
            options=[f"-DCMAKE_PREFIX_PATH={self.work}/prefix"],
        )
        self.assertRegex(self.command_of("compress/codec.cc"), f"{self.work}/zstd .*{self.work}/prefix/include")

    def test_leaves_the_cache_of_a_parent_alone(self):
        own = "".join(f'set({name} mine CACHE STRING "")\n' for name in ("ZSTD_LIBRARIES", "LZ4_INCLUDE_DIRS"))
        self.parent(f"{PRINT_CACHE}{own}print_cache(before)", "print_cache(after)", ["-DKLAMM_BUILD_BROKER=ON"])
        before, after = (set((self.work / name).read_text().splitlines()) for name in ("before", "after"))
        self.assertEqual(before - after, set())
        self.assertEqual([entry for entry in after - before if not MAY_BE_ADDED.match(entry.split("=")[0])], [])

    def test_the_embedded_broker_needs_neither_cli11_nor_prometheus(self):
        hidden = [f"-DKLAMM_{name}_INCLUDE_DIR={self.work}" for name in ("CLI11", "PROMETHEUS")]
        self.parent(options=[*hidden, "-DKLAMM_BUILD_BROKER=ON"])
        self.assertRegex(self.parent(options=["-DKLAMM_BUILD_TOOLS=ON"], succeeds=False), "CLI11.* prometheus-cpp")

    def test_hardening_keeps_the_flags_of_a_parent(self):
        self.parent(options=["-DCMAKE_BUILD_TYPE=Release"])
        self.assertNotRegex(self.command_of("topic_pattern.cc"), HARDENING)

    def test_hardening_keeps_stronger_levels_and_leaves_sanitizers_alone(self):
        off = [f"-DKLAMM_BUILD_{part}=OFF" for part in ("BROKER", "TOOLS", "BINDINGS", "EXAMPLES", "TESTS")]
        for flags in "-fstack-protector-all -D_FORTIFY_SOURCE=3", "-fsanitize=address":
            self.cmake(ROOT, *off, "-DCMAKE_BUILD_TYPE=Release", f"-DCMAKE_CXX_FLAGS={flags}")
            self.assertNotRegex(self.command_of("topic_pattern.cc").replace(flags, ""), HARDENING)

    def test_an_optional_header_is_used_or_its_feature_is_off(self):
        self.write("prefix/include/curl/curl.h", "")
        self.write("prefix/include/gssapi/gssapi_ext.h", "#error this compiler cannot use it\n")
        self.write("prefix/include/asio/version.hpp", "#define ASIO_VERSION 101801\n")
        self.parent(options=[f"-DCMAKE_PREFIX_PATH={self.work}/prefix"])
        for passed_over in "GSSAPI_HEADERS", "ASIO":
            self.assertIn(f"KLAMM_{passed_over}_INCLUDE_DIR:PATH=/usr/", (self.build / "CMakeCache.txt").read_text())
        output = self.parent(options=[f"-DKLAMM_GSSAPI_HEADERS_INCLUDE_DIR={self.work}"])
        command = self.command_of("http/client.cc")
        self.assertIn(f"{self.work}/prefix/include", command)
        self.assertIn("-DKLAMM_HAS_CURL", command)
        self.assertNotIn("KLAMM_HAS_GSSAPI", self.command_of("security/kerberos_library.cc"))
        self.assertEqual(output.count("built without Kerberos"), 1)
        self.assertIn("optional\tMIT Kerberos\tlibkrb5-dev", self.missing())

        output = self.parent(options=["-DKLAMM_REQUIRE_FEATURES=ON"], succeeds=False)
        self.assertRegex(output, r"cannot find these dependencies:.* MIT Kerberos \(libkrb5-dev\)")

    def test_one_message_names_all_that_is_missing_or_too_old(self):
        self.write("old/openssl/opensslv.h", "# define OPENSSL_VERSION_NUMBER 0x101010bfL\n")
        self.write("old/openssl/ssl.h", "")
        options = [f"-D{name}_INCLUDE_DIR={self.work}/old" for name in ("OPENSSL", "KLAMM_ASIO", "KLAMM_LZ4")]
        old = "set(CMAKE_CXX_COMPILER_ID GNU)\nset(CMAKE_CXX_COMPILER_VERSION 15.2)\nset(Python3_EXECUTABLE /no/python)"
        self.write("old.cmake", old)
        output = self.parent(options=[*options, f"-DCMAKE_PROJECT_klamm_INCLUDE={self.work}/old.cmake"], succeeds=False)
        expected = {
            "GCC 16 or Clang 22, not GNU 15.2": "g++-16",
            "Python 3.15 or later": "python3.15",
            "Asio 1.22 or later": "libasio-dev",
            "OpenSSL 3 or later": "libssl-dev",
            "LZ4 1.9 or later": "liblz4-dev",
        }
        required = [line for line in self.missing() if line.startswith("required")]
        self.assertEqual(required, [f"required\t{name}\t{package}" for name, package in expected.items()])
        self.assertEqual(output.count("CMake Error"), 1, output)
        self.assertIn(" ".join(f"{name} ({package})" for name, package in expected.items()), output)
        self.assertIn(f"apt-get install {' '.join(expected.values())}", output)

    def test_an_archive_with_another_hash_is_replaced(self):
        name = re.search(r"asio-\S+", (ROOT / "libclient" / "cmake" / "klamm_download.cmake").read_text())[0]
        self.write(f"archives/{name}.conda", "forged")
        options = [f"-DKLAMM_{name}_DIR={self.work}/archives" for name in ("ASIO_INCLUDE", "ARCHIVE")]
        self.parent(options=[*options, "-DKLAMM_DOWNLOAD_HEADERS=ON"])
        self.assertTrue((self.build / "klamm" / "headers" / name / "asio" / "version.hpp").exists())

    def test_the_tests_of_a_missing_library_are_skipped(self):
        off = [f"-DKLAMM_BUILD_{part}=OFF" for part in ("BROKER", "TOOLS", "BINDINGS", "EXAMPLES")]
        self.cmake(ROOT, *off, "-DKLAMM_INSTALL=OFF", "-DKLAMM_WITH_PROTOBUF=OFF")
        output = subprocess.check_output(
            ["ctest", "--test-dir", self.build, "-R", "^integration.clients.serdes.protobuf$"], text=True
        )
        self.assertRegex(output, r"integration.clients.serdes.protobuf \.+\*+Skipped")


if __name__ == "__main__":
    unittest.main()
