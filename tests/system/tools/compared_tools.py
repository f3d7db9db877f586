"""Runs the same commands with Kafka's tools and with Klamm's, and compares what they print."""

import json
import pathlib
import re
import select
import subprocess
import tempfile

from klammtest import harness, kafka
from klammtest.harness import SystemTest
from klammtest.run import BIN, run

TIMEOUT = 120


class JavaTools:
    """Runs Kafka's tools one after another in a single JVM."""

    def __init__(self):
        self.process = subprocess.Popen(
            kafka.java(harness.MANY_TOOLS), bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )

    def __call__(self, tool, *words):
        self.process.stdin.write(("\t".join([kafka.TOOLS[f"kafka-{tool}"], *map(str, words)]) + "\n").encode())
        response = b""
        while response.count(b"\0") < 3:
            part = select.select([self.process.stdout], [], [], TIMEOUT)[0] and self.process.stdout.read(65536)
            if not part:
                raise AssertionError(f"kafka-{tool} {words} did not finish")
            response += part
        code, output, errors, _ = response.decode().split("\0")
        return int(code), output, errors

    def close(self):
        self.process.kill()
        self.process.communicate()


def our_tools(tool, *words):
    done = run(BIN / "kafka" / f"kafka-{tool}.sh", *words, check=False)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def ordered(text):
    """Sorts the lists that Kafka prints in hash table order."""
    text = re.sub(
        r"(?<=for partitions ).*|(?<= are )\S+=.*", lambda found: ", ".join(sorted(found[0].split(", "))), text
    )
    for item in (r"Quota configs .*\n", r"\t\(principal=.*\n", r"\w+ ACLs for resource .*\n(?:.+\n)+\n"):
        text = re.sub(f"(?:{item})+", lambda found: "".join(sorted(re.findall(item, found[0]))), text)
    return re.sub(r'(?<=\[)\{"partition":[^]]*', lambda found: ",".join(sorted(re.findall(r"\{.*?\}", found[0]))), text)


class ComparedTools(SystemTest):
    """A subclass sets `server` to the options that name its cluster."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        harness.need("java")
        cls.java = JavaTools()
        cls.addClassCleanup(cls.java.close)
        cls.folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(cls.folder.cleanup)

    def file(self, contents):
        folder = pathlib.Path(self.folder.name)
        path = folder / f"{len(list(folder.iterdir()))}.json"
        path.write_text(json.dumps(contents))
        return path

    def same(self, tool, *words, code=0, server=None):
        """Runs a command that changes nothing with both tools, and returns the output."""
        theirs, ours = (tools(tool, *(server or self.server), *words) for tools in (self.java, our_tools))
        self.assertEqual((theirs[0], ours[0]), (code, code), (words, theirs, ours))
        self.assertEqual(ordered(ours[1]), ordered(theirs[1]), words)
        return ours[1]

    def rejected(self, reason, tool, *words):
        with self.subTest(reason):
            for tools in (self.java, our_tools):
                code, output, errors = tools(tool, *self.server, *words)
                self.assertIn(reason, output + errors)
                self.assertEqual(code, 1)

    def replay(self, scenario):
        """Runs a scenario that changes the cluster once with each set of tools, and compares everything they print."""
        transcripts = []
        for name, tools in (("java", self.java), ("ours", our_tools)):
            topic, transcript = f"{scenario.__name__}-{name}", []

            def step(expected, tool, *words):
                code, output, errors = tools(tool, *self.server, *words)
                self.assertEqual(code, 0, output + errors)
                self.assertIn(expected, output)
                transcript.append(ordered(output).replace(topic, "TOPIC"))
                return output

            scenario(topic, step)
            transcripts.append("\n".join(transcript))
        self.assertEqual(*transcripts)
