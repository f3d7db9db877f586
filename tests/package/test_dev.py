"""How ./dev gets its tools and installs Klamm, on systems that scripts imitate. KLAMM_TEST_BASH names another Bash."""

import os
import pathlib
import pty
import re
import shutil
import subprocess
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
SHELL_FILES = [*ROOT.glob("packaging/**/*.sh"), *ROOT.glob("tests/**/*.sh")]
SCRIPTS = ["dev", "packaging/conda/create", *(path.relative_to(ROOT) for path in SHELL_FILES)]
LONG_FORMS = """sim.cluster|mutants|simulator;programs||simulator;--twice|whole brokers
system.kills|release|programs||python3;my tests/kills.py|real processes
package.cross|release|||cross|another toolchain
bench.pairs|release|programs||python3;pairs.py|an older build
"""
POSIX_TOOLS = "awk cat cksum cmp cp dirname env getconf grep mkdir rm sh sort touch".split()
# Each imitation appends its command line to $HOME/calls. CMake reports $HOME/missing until an installation.
IMITATIONS = {
    "cmake": """[ "$1" = --preset ] || exit 0
        tree=$4
        cp "$HOME/long_forms.txt" $tree
        case $CMAKE_PREFIX_PATH in */env/dev) ;; *) cat "$HOME/missing" ;; esac >$tree/missing.txt
        ! grep -q ^required $tree/missing.txt""",
    "apt-get": '[ "$1" = update ] || : >"$HOME/missing"',
    "brew": '[ "$1" != install ] || : >"$HOME/missing"',
    "apt-cache": "echo libre2-dev; echo ccache",
    "dpkg-query": "exit 1",
    "sudo": 'exec "$@"',
    "micromamba": 'while [ "$1" != --prefix ]; do shift; done; mkdir -p "$2"',
    "pixi": 'while [ "$1" != --prefix ]; do shift; done; mkdir -p "$2"',
    "conda": 'while [ "$1" != --prefix ]; do shift; done; mkdir -p "$2"',
    "id": "echo 1000",
    "uname": "echo Linux",
}
BASH_4_OR_GNU = re.compile(
    r"\b(declare|local) -\w*[Ang]|\b(mapfile|readarray|coproc|nproc|realpath|timeout) |\$\{\w+(,,?|\^\^?|@\w)\}|"
    r"\|&|&>>|;;?&|\[-\d+\]|\[\[ -v |\bwait -n|"
    r"\bsed -i|\breadlink -f|\bgrep -\w*P|\bstat -c|\bdate -d|\bxargs -r|\bfind .*-printf"
)


class DevTest(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.home)
        self.clone, self.bin = self.home / "clone", self.home / "bin"
        for name in [*SCRIPTS, "packaging/conda/dev.txt"]:
            (self.clone / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.clone / name)
        (self.home / "long_forms.txt").write_text(LONG_FORMS)
        self.bin.mkdir()
        for tool in POSIX_TOOLS:
            (self.bin / tool).symlink_to(shutil.which(tool))
        (self.bin / "bash").symlink_to(os.environ.get("KLAMM_TEST_BASH") or shutil.which("bash"))
        self.imitate("cmake", "ninja", "python3", "c++", "g++", "id", "uname", "apt-cache")
        self.lack("required")

    def imitate(self, *names, script=None):
        for name in names:
            body = script or IMITATIONS.get(name, "")
            (self.bin / name).write_text(f'#!/bin/sh\necho "{name} $*" >>"$HOME/calls"\n{body}\n')
            (self.bin / name).chmod(0o755)

    def lack(self, kind):
        (self.home / "missing").write_text(f"{kind}\tRE2\tlibre2-dev\n" if kind else "")

    def terminal(self, typed):
        try:
            keyboard, terminal = pty.openpty()
        except OSError as error:  # a chroot without /dev/pts
            self.skipTest(str(error))
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, typed.encode())
        return terminal

    def dev(self, *arguments, typed=None, **environment):
        """Returns whether ./dev succeeded. With `typed`, it has a terminal."""
        (self.home / "calls").write_text("")
        done = subprocess.run(
            [self.clone / "dev", *arguments],
            cwd=self.home,
            env={"PATH": str(self.bin), "HOME": str(self.home), **environment},
            stdin=self.terminal(typed) if typed else subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=60,
        )
        self.output = done.stdout
        self.said, self.calls = done.stderr, (self.home / "calls").read_text()
        return done.returncode == 0

    def build(self, typed=None, **environment):
        """Returns whether Ninja was reached."""
        succeeded = self.dev("build", "--preset", "debug", typed=typed, **environment)
        return succeeded and "ninja -C build/debug -k 1 programs" in self.calls

    def test_builds_without_a_package_manager_if_cmake_misses_nothing(self):
        self.lack(None)
        self.assertTrue(self.build(), self.said)

    def test_installs_nothing_if_only_dpkg_misses_something(self):
        self.imitate("apt-get", "dpkg-query")
        self.imitate("id", script="echo 0")
        self.lack(None)
        self.assertTrue(self.build(), self.said)
        self.assertNotIn("apt-get", self.calls)

    def test_root_uses_apt(self):
        self.imitate("apt-get", "dpkg-query", "micromamba")
        self.imitate("id", script="echo 0")
        self.assertTrue(self.build(), self.said)
        self.assertRegex(self.calls, "apt-get install .* libre2-dev")
        self.assertNotIn("micromamba", self.calls)

    def test_uses_sudo_only_if_the_user_agrees(self):
        self.imitate("apt-get", "dpkg-query", "sudo", "micromamba")
        for typed, agrees in (None, False), ("n\n", False), ("y\n", True):
            shutil.rmtree(self.clone / "build", ignore_errors=True)
            self.assertTrue(self.build(typed), self.said)
            self.assertEqual(("sudo" in self.calls, "micromamba" in self.calls), (agrees, not agrees))

    def test_uses_conda_forge_if_apt_fails_or_has_too_old_versions(self):
        self.imitate("dpkg-query", "micromamba")
        self.imitate("id", script="echo 0")
        for code in 100, 0:
            shutil.rmtree(self.clone / "build", ignore_errors=True)
            self.imitate("apt-get", script=f"exit {code}")
            self.assertTrue(self.build(), self.said)
            self.assertRegex(self.calls, "(?s)apt-get .*micromamba create")

    def test_waits_for_apt_and_leaves_out_what_the_distribution_lacks(self):
        self.imitate("dpkg-query", "micromamba")
        self.imitate("id", script="echo 0")
        self.imitate("apt-get", script='[ "$1" != update ] && : >"$HOME/missing"')  # its lists are locked
        self.assertTrue(self.build(), self.said)
        self.assertRegex(self.calls, r"apt-get install .*Lock::Timeout=\d+ libre2-dev ccache\n")
        self.assertNotIn("micromamba", self.calls)

    def test_one_message_names_the_tools_that_are_too_old(self):
        self.imitate("apt-get", "dpkg-query")
        self.imitate("id", script="echo 0")
        self.imitate("g++", "cmake", "python3", script="exit 1")
        self.assertFalse(self.build(KLAMM_ENV="system"))
        self.assertRegex(self.said, r"\Adev: cannot build without GCC 16 or Clang 22, CMake 4.4, Python 3.15; .*\n\Z")
        self.assertNotIn("apt-get", self.calls)

    def test_each_manager_creates_the_environment_once(self):
        for manager in "conda", "pixi", "micromamba":
            shutil.rmtree(self.clone / "build", ignore_errors=True)
            self.imitate(manager)
            self.assertTrue(self.build(), self.said)
            self.assertRegex(self.calls, f"{manager} .*--prefix .*/clone/build/env/dev ")
            self.assertTrue(self.build(), self.said)
            self.assertNotIn("--prefix", self.calls)

    def test_an_interrupted_installation_starts_again(self):
        self.imitate("micromamba", script=f'{IMITATIONS["micromamba"]}; kill -INT $PPID')  # and reports success
        self.assertFalse(self.build())
        self.imitate("micromamba")
        self.assertTrue(self.build(), self.said)
        self.assertIn("micromamba create", self.calls)

    def test_without_a_manager_prints_the_line_that_installs_one(self):
        self.assertFalse(self.build())
        self.assertRegex(self.said, r"(?s)lacks RE2.*\n  curl .*pixi.* \| sh\n$")

    def test_refuses_conda_forge_before_the_download_if_the_path_has_a_space(self):
        self.imitate("micromamba")
        self.clone = self.clone.rename(self.home / "my clone")
        self.assertFalse(self.build())
        self.assertIn("without spaces", self.said)
        self.assertNotIn("micromamba", self.calls)

    def test_a_missing_optional_library_only_causes_a_message(self):
        self.imitate("micromamba")
        self.lack("optional")
        self.assertTrue(self.build(), self.said)
        self.assertRegex(self.said, "features are off.* RE2")
        self.assertNotIn("micromamba", self.calls)

    def test_returns_to_the_system_with_an_empty_tree(self):
        self.imitate("micromamba")
        self.assertTrue(self.build(), self.said)
        (self.clone / "build/debug/old.o").touch()
        self.assertFalse(self.build(KLAMM_ENV="system"))
        self.assertIn("cannot build without RE2", self.said)
        self.assertFalse((self.clone / "build/debug/old.o").exists())

    def test_another_error_of_cmake_is_shown_and_installs_nothing(self):
        self.imitate("micromamba")
        self.imitate("cmake", script='[ "$1" != --preset ] || { echo Parse error; exit 1; }')
        self.assertFalse(self.build())
        self.assertIn("Parse error", self.said)
        self.assertNotIn("micromamba", self.calls)

    def test_macos_uses_homebrew(self):
        self.imitate("brew", "clang++")
        self.imitate("uname", script="echo Darwin")
        self.assertTrue(self.build(), self.said)
        self.assertRegex(self.calls, "brew install .* re2 ")

    def test_install_continues_the_build_of_the_demo_unless_release_is_chosen(self):
        self.lack(None)
        for tree, options in ("debug", []), ("release", ["--preset", "release"]):
            self.assertTrue(self.dev("install", "my sdk", *options), self.said)
            self.assertIn(f"ninja -C build/{tree} -k 1 installed", self.calls)
            self.assertIn(f"cmake --install build/{tree} --prefix {self.home.resolve()}/my sdk --strip", self.calls)
            self.assertEqual("unoptimized" in self.said, tree == "debug")

    def test_install_names_the_compiler_of_conda_forge_if_it_used_that(self):
        self.imitate("micromamba")
        self.assertTrue(self.dev("install", "sdk"), self.said)
        self.assertRegex(self.said, r"export PATH=\S*/sdk/bin:\S*/build/env/dev/bin:\$PATH .* CXX=g\+\+")

    def test_install_refuses_bad_arguments_before_it_builds(self):
        self.lack(None)
        for arguments in [], [""], ["a", "b"], ["sdk", "--preset", "asan"], ["/dev/null/sdk"]:
            self.assertFalse(self.dev("install", *arguments))
            self.assertRegex(self.said, "install takes|cannot write")
            self.assertNotIn("cmake", self.calls)

    def test_release_test_uses_the_files_that_were_made_and_builds_nothing(self):
        self.assertFalse(self.dev("release", "test"))
        self.assertIn("run ./dev release first", self.said)
        (self.clone / "build/artifacts").mkdir(parents=True)
        (self.clone / "build/artifacts/SHA256SUMS").touch()
        self.imitate("id", script="echo 0")
        self.imitate(
            "debootstrap", "buildah", "unshare", "ip", "pkg-config", "ccache", "git", "protoc", "make", "openssl"
        )
        self.assertTrue(self.dev("release", "test"), self.said)
        self.assertEqual(re.findall(r"test_dist.py (\w+) build/artifacts", self.calls), ["oldest", "bare", "sources"])
        self.assertNotRegex(self.calls, "make_dist|release.py|ninja -C")

    def test_each_help_fits_a_screen_and_needs_no_tools(self):
        for tool in "cmake", "ninja", "python3", "c++", "g++":
            (self.bin / tool).unlink()
        self.assertTrue(self.dev(), self.said)
        commands = re.findall(r"^  (\w+)", self.output, re.M)
        self.assertCountEqual(commands, [path.stem for path in ROOT.glob("packaging/dev/commands/*")])
        for command in "", *commands, "release dist":
            self.assertTrue(self.dev(*command.split(), "--help", KLAMM_ENV="conda"), self.said)
            lines = self.output.splitlines()
            self.assertIn(f"usage: ./dev {command}", lines[0])
            self.assertLessEqual(len(lines), 24, command)
            self.assertLessEqual(max(map(len, lines)), 80, command)

    def test_stress_lists_the_long_forms_and_refuses_other_names(self):
        self.lack(None)
        self.assertTrue(self.dev("stress"), self.said)
        self.assertEqual(re.findall(r"^  (\S+)", self.output, re.M), ["package.cross", "sim.cluster", "system.kills"])
        self.assertFalse(self.dev("stress", "sim"))
        self.assertIn("there is no stress test 'sim'", self.said)

    def test_a_long_form_runs_in_the_tree_of_its_preset_with_the_users_arguments(self):
        self.lack(None)
        self.imitate("simulator", script='printf "%s," "$KLAMM_ABORT_ON_BUG" "$@"')
        os.renames(self.bin / "simulator", self.clone / "build/mutants/bin/simulator")
        self.assertTrue(self.dev("stress", "sim.cluster", "--only", "a b"), self.said)
        self.assertIn("ninja -C build/mutants -k 1 simulator programs", self.calls)
        self.assertEqual(self.output, "1,--twice,--only,a b,")

    def test_a_long_form_fetches_apache_kafka_only_on_request(self):
        self.lack(None)
        for options in [], ["--kafka"]:
            self.assertTrue(self.dev("stress", "system.kills", *options), self.said)
            self.assertIn("python3 my tests/kills.py", self.calls)
            self.assertEqual("klammtest.peers kafka" in self.calls, bool(options))

    def test_a_long_form_without_targets_inherits_no_toolchain(self):
        self.imitate("micromamba")
        self.imitate("cross", script='echo "$CXX$PATH"')
        self.assertTrue(self.dev("stress", "package.cross"), self.said)
        self.assertEqual(self.output, f"{self.bin}\n")

    def test_bench_runs_a_long_form_by_its_short_name(self):
        self.lack(None)
        self.assertTrue(self.dev("bench", "pairs", "old"), self.said)
        self.assertIn("python3 pairs.py old", self.calls)

    def test_a_tree_is_configured_from_scratch_if_its_toolchain_file_has_moved(self):
        self.lack(None)
        (self.clone / "build/debug").mkdir(parents=True)
        for file in self.clone / "dev", self.clone / "moved.cmake":
            (self.clone / "build/debug/build.ninja").unlink(missing_ok=True)
            (self.clone / "build/debug/CMakeCache.txt").write_text(f"CMAKE_TOOLCHAIN_FILE:FILEPATH={file}\n")
            self.assertTrue(self.build(), self.said)
            self.assertEqual("--fresh" in self.calls, not file.exists())

    def test_scripts_avoid_what_macos_lacks(self):
        for name in SCRIPTS:
            for line in (ROOT / name).read_text().splitlines():
                self.assertNotRegex(line, BASH_4_OR_GNU, name)


if __name__ == "__main__":
    unittest.main()
