#!/usr/bin/env python3
"""Compares Klamm's configuration keys with Apache Kafka's ConfigDef.

Covers names, types, defaults, accepted values, importance, update modes and topic synonyms. config_differences.txt
lists the deliberate differences. Any other difference fails the test, and so does a stale line.
server_files.txt lists whole files, to compare the rules that span several keys.
"""

import os
import pathlib
import re
import subprocess
import tempfile
from unittest import mock

import golden

DIFFERENCES = golden.HERE / "config_differences.txt"
COMBINED = {
    "process.roles": "broker,controller",
    "node.id": "1",
    "controller.quorum.voters": "1@127.0.0.1:9093,2@127.0.0.2:9093",
    "controller.listener.names": "CONTROLLER",
    "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
    "log.dirs": "/data",
}
BASE_FILES = {
    "combined": COMBINED,
    "broker": COMBINED | {"process.roles": "broker", "node.id": "3", "listeners": "PLAINTEXT://:9092"},
    "controller": COMBINED | {"process.roles": "controller", "listeners": "CONTROLLER://:9093"},
    "two": COMBINED
    | {
        "listeners": "A://:9092,B://:9094,CONTROLLER://:9093",
        "listener.security.protocol.map": "A:PLAINTEXT,B:PLAINTEXT,CONTROLLER:PLAINTEXT",
    },
}


def server_file(line):
    """Returns the text of the file that a line of server_files.txt describes."""
    base, *changes = line.removeprefix("! ").split(" | ")
    settings = dict(BASE_FILES[base])
    for key, equals, value in (change.partition("=") for change in changes):
        settings[key] = value if equals else None
    return "".join(f"{key}={value}\n" for key, value in settings.items() if value is not None)


# The provider p: its class and its parameter. Then the values, in which @ is the folder of make_secrets().
PROVIDER_FILES = [
    ("EnvVar", "", "${p:A_1} <${p:A_1}${p:B}> ${p:EMPTY}. ${p:NONE} ${q:A_1} ${p::A_1} ${p} ${${p:A_1}} $${p:B} ${p:B"),
    ("EnvVar", "allowlist.pattern=A_[0-9]|EMP", "${p:A_1} ${p:B} ${p:EMPTY}."),
    ("EnvVar", "allowlist.pattern=(", "${p:A_1}"),
    ("EnvVar", "", "${p:path:A_1}"),
    ("File", "", "${p:@/in/a:k} ${p:@/in/a:none} ${p:@/in/a:x:y} ${p:k} ${p:@/in/../inner/a:k} ${p:@/in/out:k}"),
    ("File", "", "${p:@/none:k}"),
    ("File", "allowed.paths=@/in", "${p:@/in/a:k} ${p:@/in/same:k} ${p:@/inner/a:k} ${p:@/in/../inner/a:k}"),
    ("File", "allowed.paths=@/in", "${p:@/in/out:k} ${p:@/in/away/a:k}"),
    ("File", "allowed.paths=@/in/a,@/inner", "${p:@/in/a:k} ${p:@/inner/a:k}"),
    ("File", "allowed.paths=.", "plain"),
    ("File", "allowed.paths=@/none", "plain"),
    ("Directory", "", "${p:@/in:a} ${p:@/in:none} ${p:@/in:../inner/a} ${p:@:in} ${p:@/none:a} ${p:a} ${p:@/in:out}"),
    ("Directory", "allowed.paths=@/in", "${p:@/in:a} ${p:@/in:same} ${p:@/inner:a} ${p:@/in/../inner:a}"),
    ("Directory", "allowed.paths=@/in", "${p:@/in/away:a}"),
    ("Vault", "", "plain"),
    ("Directory", "allowed.paths=@/in", "${p:@/in:out}"),  # only Java follows this link; see docs/deviations.md
]


def make_secrets(folder):
    for name, text in {"in": "k = inside ${p:A_1}\nx\\:y=colon\n", "inner": "k=OUTSIDE"}.items():
        (folder / name).mkdir()
        (folder / name / "a").write_text(text)
    for link, target in {"same": "a", "out": "../inner/a", "away": "../inner"}.items():
        (folder / "in" / link).symlink_to(target)


def provider_file(name, parameter, values):
    lines = [
        "config.providers=p",
        f"config.providers.p.class=org.apache.kafka.common.config.provider.{name}ConfigProvider",
    ]
    lines += [f"config.providers.p.param.{parameter}"] if parameter else []
    return "\n".join(lines + [f"key{number}={value}" for number, value in enumerate(values.split())])


def accepted():
    """Maps each difference to its reason. Each paragraph of the file has a # reason, then the differences."""
    lines = {}
    reason = ""
    for line in DIFFERENCES.read_text(encoding="utf-8").splitlines():
        if line.startswith("#"):
            reason = line
        elif not line.strip():
            reason = ""
        else:
            lines[line] = reason
    return lines


class Configs(golden.KafkaAgrees):
    def test_every_key_matches_kafka_or_has_a_documented_difference(self):
        printed = self.pipe(self.java("write-configs"), self.ours("golden_configs")).splitlines()
        found, summary = set(printed[:-1]), printed[-1]
        self.assertRegex(summary, r"^\d{3} keys, \d{4} values, \d+ differences$")
        known = accepted()
        self.assertEqual([line for line, reason in known.items() if not reason], [], "without a reason")
        self.assertEqual(sorted(found - known.keys()), [], "not in config_differences.txt")
        self.assertEqual(sorted(known.keys() - found), [], "in config_differences.txt, but no longer a difference")
        print(f"{summary}, each with its reason")

    def test_server_files_are_accepted_and_rejected_as_in_kafka(self):
        text = (golden.HERE / "server_files.txt").read_text(encoding="utf-8")
        lines = [line for line in text.splitlines() if line and not line.startswith("#")]
        with tempfile.TemporaryDirectory() as directory:
            files = [pathlib.Path(directory) / str(number) for number in range(len(lines))]
            for file, line in zip(files, lines):
                file.write_text(server_file(line))
            theirs = re.findall(r"^file\t(.*)", self.pipe(self.java("check-files", *files)), re.M)  # Kafka logs too
            ours = self.pipe(self.ours("golden_configs", *files)).splitlines()
        self.assertEqual(ours[:3], ["accepted"] * 3, "the base files must cause no warning")
        wrong = []
        for line, kafka, klamm in zip(lines, theirs, ours, strict=True):
            differs = klamm.startswith("rejected") if kafka == "accepted" else klamm == "accepted"
            if differs != line.startswith("!"):
                wrong.append(f"{line}\n    Kafka: {kafka}\n    Klamm: {klamm}")
        self.assertFalse(wrong, "\n" + "\n".join(wrong))

    def test_config_providers_give_the_same_values_as_in_kafka(self):
        variables = {"A_1": "one ${p:B}", "B": "$1\\", "EMPTY": ""}
        with tempfile.TemporaryDirectory() as directory, mock.patch.dict(os.environ, variables):
            folder = pathlib.Path(directory).resolve()
            make_secrets(folder)
            files = [folder / str(number) for number in range(len(PROVIDER_FILES))]
            for file, case in zip(files, PROVIDER_FILES):
                file.write_text(provider_file(*case).replace("@", str(folder)))
            theirs = re.findall(r"^values.*", self.pipe(self.java("expand-files", *files)), re.M)
            ours = self.pipe(self.ours("golden_configs", "--expand", *files)).splitlines()
        self.assertIn("OUTSIDE", theirs.pop())
        self.assertEqual(ours.pop(), f"values\tkey0=${{p:{folder}/in:out}}")
        for case, kafka, klamm in zip(PROVIDER_FILES[:-1], theirs, ours, strict=True):
            with self.subTest(case):
                self.assertEqual(klamm, kafka)

    def test_an_undocumented_difference_and_a_missing_key_are_detected(self):
        lines = self.pipe(self.java("write-configs")).splitlines()
        acks = next(i for i, line in enumerate(lines) if line.startswith("key\tproducer\tacks\t"))
        for old, new, message in (
            ("=all", "=1", "producer acks: default: Kafka =1, Klamm =all"),
            ("STRING", "INT", "producer acks: type: Kafka INT, Klamm STRING"),
            ("LOW", "HIGH", "producer acks: importance: Kafka HIGH, Klamm LOW"),
            ("\tacks\t", "\tasks\t", "producer acks: Kafka has no such key"),
        ):
            mutant = lines[:acks] + [lines[acks].replace(old, new)] + lines[acks + 1 :]
            self.assertIn(
                message,
                subprocess.run(
                    self.ours("golden_configs"), input="\n".join(mutant), capture_output=True, text=True, check=True
                ).stdout,
            )


if __name__ == "__main__":
    golden.main()
