"""Shared support for the golden tests: finds Kafka's jars and the programs under test, and compiles our Java program.

KLAMM_KAFKA_LIBS   folder with Kafka's jars; by default, they are downloaded from Maven Central
KLAMM_BIN          folder with golden_messages and the other programs; default build/release/bin
KLAMM_SEED         the seed that a failed run printed, to repeat that run
KLAMM_GOLDEN_SAMPLES  number of samples of each message version and each kind of batch; default 8
Without Java the tests are skipped with a warning (exit code 77); if $CI is set they fail.
"""

import hashlib
import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import unittest

from klammtest import kafka
from klammtest.run import BIN, ROOT, skip

HERE = pathlib.Path(__file__).resolve().parent


def seed():
    return os.environ.get("KLAMM_SEED") or str(random.randrange(1 << 31))


def samples():
    return int(os.environ.get("KLAMM_GOLDEN_SAMPLES") or 8)


def kafka_libs():
    if os.environ.get("KLAMM_KAFKA_LIBS"):
        return pathlib.Path(os.environ["KLAMM_KAFKA_LIBS"])
    return kafka.jars()


def missing_programs():
    needed = ["java", "javac"] + ([] if os.environ.get("KLAMM_KAFKA_LIBS") else ["mvn"])
    return [program for program in needed if shutil.which(program) is None]


def compiled(libs):
    """Returns the directory of our compiled Java classes, cached by source and Kafka version."""
    sources = sorted((HERE / "java").glob("*.java"))
    version = hashlib.sha256(b"".join(path.read_bytes() for path in sources))
    version.update(" ".join(sorted(path.name for path in libs.glob("kafka*.jar"))).encode())
    folder = ROOT / "build" / "golden-java" / version.hexdigest()[:16]
    if not folder.exists():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=folder.parent) as fresh:
            subprocess.run(
                [
                    "javac",
                    "-J-XX:TieredStopAtLevel=1",
                    "-Xlint:all",
                    "-Werror",
                    "-cp",
                    f"{libs}/*",
                    "-d",
                    fresh + "/classes",
                    *sources,
                ],
                check=True,
            )
            try:
                os.rename(fresh + "/classes", folder)
            except OSError:  # another test got there first
                if not folder.exists():
                    raise
    return folder


class KafkaAgrees(unittest.TestCase):
    """Base class of the golden tests. `java()` and `ours()` return the commands whose results are compared."""

    @classmethod
    def setUpClass(cls):
        cls.libs = kafka_libs()
        cls.classes = compiled(cls.libs)

    def java(self, *words):
        return [
            "java",
            "-Xmx512m",
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-cp",
            f"{self.classes}:{self.libs}/*",
            "Golden",
            *map(str, words),
        ]

    def ours(self, program, *words):
        self.assertTrue((BIN / program).exists(), f"{BIN / program} is not built")
        return [str(BIN / program), *map(str, words)]

    def rejects(self, lines, *command):
        """Runs a checker on mutated lines. The checker must fail. Returns its output."""
        done = subprocess.run(command, input="\n".join(lines) + "\n", capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1, done.stdout + done.stderr)
        return done.stdout

    def pipe(self, *commands, stdin=subprocess.DEVNULL):
        """Runs the commands as a pipeline and returns its output. All of them must succeed."""
        running = []
        for number, command in enumerate(commands):
            last = number == len(commands) - 1
            running.append(
                subprocess.Popen(
                    command,
                    stdin=running[-1].stdout if running else stdin,
                    stdout=subprocess.PIPE,
                    text=last,
                    errors="backslashreplace" if last else None,
                )
            )
            if number:
                running[number - 1].stdout.close()
        printed, _ = running[-1].communicate()
        for process in running:
            process.wait()
        self.assertEqual([process.returncode for process in running], [0] * len(running), f"\n{printed[-8000:]}")
        return printed


def main():
    if missing := missing_programs():
        skip(f"{missing} not found; ./dev test all installs what the tests need")
    unittest.main(verbosity=2)
