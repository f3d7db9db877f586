"""Compares Klamm's quorum, feature and storage tools with Kafka's, on an Apache Kafka that our tool formatted."""

import pathlib
import re
import tempfile

from klammtest import harness, kafka
from klammtest.broker import KlammBroker
from klammtest.cluster import CLUSTER_ID
from klammtest.harness import SystemTest, java_tools
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import BIN, klamm, reserve_ports, running

DIRECTORY = "JEXY6aqzQY-32P5TStzaFg"


class FormattedByKlamm(SmallKafkaCluster):
    def storage_tool(self):
        return [BIN / "klamm-storage"]


def steady(text):
    """Removes offsets and times, which vary between calls."""
    text = re.sub(r"(HighWatermark: +|Epoch: )\d+", r"\1N", text)
    return re.sub(r"\t\d+ *\t0  \t\d{13} *\t\d{13} *\t", "\tN\t0\tT\tT\t", text)


class QuorumToolsTest(SystemTest):
    @classmethod
    def setUpClass(cls):
        harness.need("java")
        cls.broker = cls.enterClassContext(FormattedByKlamm(dynamic=True))
        cls.broker.format(flags=["--standalone"])
        cls.broker.start()
        cls.servers = ["--bootstrap-server", cls.broker.bootstrap]
        cls.controllers = ["--bootstrap-controller", cls.broker.controllers]

    def compare(self, commands):
        """Checks for the same output and exit code. On failure, our output must include Kafka's first error line."""
        for command, (code, output, errors) in zip(commands, java_tools(commands)):
            with self.subTest(" ".join(map(str, command))):
                ours = klamm(command[0].removeprefix("kafka-"), *command[1:], check=False)
                diagnostics = ours.stderr.decode()
                self.assertEqual(steady(ours.stdout.decode()), steady(output), diagnostics)
                self.assertEqual(ours.returncode, code, diagnostics)
                if errors:
                    reason = re.sub(r"^[\w.]+(Exception|Error): ", "", errors.splitlines()[0])
                    self.assertIn(reason, diagnostics)

    def test_the_quorum_description_matches_kafka(self):
        tool = ["kafka-metadata-quorum", *self.servers]
        self.compare(
            [
                [*tool, "describe", "--status"],
                [*tool, "describe", "--replication"],
                [tool[0], *self.controllers, "describe", "--status"],
                [tool[0], *self.controllers, "describe", "--replication"],
                [*tool, "describe"],
                [*tool, "describe", "--status", "--replication"],
                [*tool, "describe", "--status", "--human-readable"],
                [*tool, "add-controller"],
                [*tool, "remove-controller", "--controller-id", "-4", "--controller-directory-id", DIRECTORY],
                [*tool, "remove-controller", "-i", "4", "-d", DIRECTORY, "--dry-run", "--unregister"],
                [*tool, "remove-controller", "-i", "4", "-d", DIRECTORY, "--unregister"],
                [*tool, "remove-controller", "-i", "4", "-d", DIRECTORY],
            ]
        )

    def test_features_are_described_and_changed_as_in_kafka(self):
        tool = ["kafka-features", *self.servers]
        self.compare(
            [
                [*tool, "describe"],
                [*tool, "describe", "--node-id", "1"],
                [tool[0], *self.controllers, "describe"],
                [*tool, "upgrade", "--feature", "group.version=1", "--feature", "share.version=2"],
                [*tool, "upgrade", "--release-version", "4.4"],
                [*tool, "upgrade", "--metadata", "4.4"],
                [*tool, "upgrade", "--metadata", "9.9"],
                [*tool, "upgrade", "--feature", "foo=1"],
                [*tool, "upgrade", "--feature", "group.version=0"],
                [*tool, "upgrade"],
                [*tool, "downgrade", "--feature", "group.version=0", "--dry-run"],
                [*tool, "downgrade", "--release-version", "4.0", "--dry-run"],
                [*tool, "downgrade", "--metadata", "4.0", "--unsafe"],
                [*tool, "disable", "--feature", "share.version", "--dry-run"],
                [*tool, "disable", "--feature", "metadata.version"],
                [
                    *tool,
                    "feature-dependencies",
                    "--feature",
                    "eligible.leader.replicas.version=1",
                    "--feature",
                    "metadata.version=33",
                ],
                [*tool, "feature-dependencies", "--feature", "group.version=7"],
            ]
        )

    def test_every_release_has_the_same_feature_levels_as_in_kafka(self):
        releases = [
            "3.3",
            "3.4",
            "3.5",
            "3.6",
            "3.7",
            "3.8",
            "3.9",
            "4.0",
            "4.1",
            "4.2",
            "4.3",
            "4.4",
            "4.5",
            "4.0-IV0",
            "4.0-IV1",
            "4.0-IV2",
            "4.1-IV0",
            "4.2-IV0",
            "4.4-IV0",
            "4.4-IV1",
            "4.5-IV0",
            "4.4.0",
            "3.2",
            "x",
        ]
        self.compare([["kafka-storage", "version-mapping", "--release-version", release] for release in releases])

    def test_the_cluster_description_matches_kafka(self):
        self.compare(
            [
                ["kafka-cluster", verb, *where]
                for verb in ("cluster-id", "list-endpoints", "api-versions")
                for where in (self.servers, self.controllers)
            ]
            + [
                ["kafka-cluster", "list-endpoints", "--include-fenced-brokers", *self.servers],
                ["kafka-cluster", "list-endpoints", "--include-fenced-brokers", *self.controllers],
                ["kafka-cluster", "unregister", "--id", "77", *self.servers],
                ["kafka-cluster", "unregister-controller", "--id", "77", *self.controllers],
                ["kafka-broker-api-versions", *self.servers],
            ]
        )

    def test_voters_join_and_leave(self):
        """Formats a second node and makes it a voter, using Klamm's tools. Runs last, because the leader keeps
        listing that node as an observer for minutes."""
        with tempfile.TemporaryDirectory() as folder:
            port = reserve_ports(1)[0]
            config, log = pathlib.Path(folder) / "node2.properties", pathlib.Path(folder) / "node2.log"
            config.write_text(f"""process.roles=controller
node.id=2
controller.quorum.bootstrap.servers={self.broker.controllers}
controller.listener.names=CONTROLLER
listeners=CONTROLLER://127.0.0.1:{port}
compression.type=producer
log.dirs={folder}/data
""")
            klamm("storage", "format", "-t", CLUSTER_ID, "-c", config, "--no-initial-controllers")
            command = kafka.java("kafka.Kafka", config, log="broker")
            with open(log, "wb") as output, running(*command, stdout=output, stderr=output):
                self.wait_until(
                    lambda: b"Kafka Server started" in log.read_bytes(),
                    "the controller runs",
                    120,
                    lambda: log.read_text()[-2000:],
                )
                tool = ["metadata-quorum", *self.servers]
                caught_up = re.compile(rb"^2\s.*\t\d{13} *\t\d{13} *\tObserver", re.M)
                self.wait_until(  # Kafka refuses to add an observer that has never caught up
                    lambda: caught_up.search(klamm(*tool, "describe", "--replication").stdout),
                    "the controller observes, and has caught up",
                )
                added = klamm(*tool, "--command-config", config, "add-controller").stdout.decode()
                directory = re.fullmatch(
                    rf"Added controller 2 with directory id (\S+) and endpoints: CONTROLLER://127.0.0.1:{port}\n", added
                )[1]
                voters = klamm(*tool, "describe", "--status").stdout.decode().split("CurrentObservers")[0]
                self.assertIn(
                    f'{{"id": 2, "directoryId": "{directory}", "endpoints": ["CONTROLLER://127.0.0.1:{port}"]}}', voters
                )
                # A controller registers on its own schedule, and the last step needs the registration.
                self.wait_until(
                    lambda: str(port) in klamm("cluster", "list-endpoints", *self.controllers).stdout.decode(),
                    "the controller is registered",
                )
                removed = klamm(*tool, "remove-controller", "-i", "2", "-d", directory).stdout.decode()
                self.assertEqual(removed, f"Removed KRaft controller 2 with directory id {directory}\n")
        gone = klamm("cluster", "unregister-controller", *self.controllers, "--id", "2").stdout
        self.assertEqual(gone, b"Controller 2 is no longer registered.\n")


class StorageToolTest(SystemTest):
    """Tests the folders and messages of `storage`, without a broker."""

    def setUp(self):
        harness.need("java")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def config(self, name, roles="broker,controller", quorum="controller.quorum.bootstrap.servers=127.0.0.1:9093"):
        """Writes one node configuration for Kafka's tool and one for ours. Only the folders differ."""
        files = []
        for who in ("kafka", "klamm"):
            files.append(self.folder / f"{name}-{who}.properties")
            listeners = ["PLAINTEXT://:9092"] * ("broker" in roles) + ["CONTROLLER://:9093"] * ("controller" in roles)
            files[-1].write_text(
                f"process.roles={roles}\nnode.id=5\n{quorum}\ncontroller.listener.names=CONTROLLER\n"
                f"listeners={','.join(listeners)}\n"
                "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n"
                f"log.dirs={self.folder}/{name}-{who}/a,{self.folder}/{name}-{who}/b\n"
            )
        return files

    def steady(self, text):
        """Normalizes the output, because Kafka formats the folders in hash table order."""
        text = re.sub(r"-(kafka|klamm)\b", "", text)
        text = re.sub(r"(salt|Key)=\[[-\d, ]+]", r"\1=[hidden]", text)
        text = re.sub(r"directory.id=\S{22}|\"voterDirectoryId\":\"\S{22}\"", "ID", text)
        return sorted(re.sub(r"already formatted: \S+|/[ab] is already", "FOLDER is already", text).splitlines())

    def test_folders_are_formatted_as_in_kafka(self):
        static = "controller.quorum.voters=5@127.0.0.1:9093"
        voters = ["--initial-controllers", f"5@127.0.0.1:9093:{DIRECTORY},6@example.com:9094:07R5amHmR32VDA6jHkGbTA"]
        users = ["-S", 'SCRAM-SHA-256=[name=ann,password="se=cret",salt=c2FsdA==,iterations=5000]']
        users += ["--add-scram", "SCRAM-SHA-512=[name=bob,saltedpassword=c2VjcmV0,salt=cGVwcGVy]"]
        cases = [
            ("standalone", {}, ["--standalone"]),
            ("voters", {}, voters),
            ("joins", {}, ["-N"]),
            ("users", {}, ["-s", *users]),
            ("early", {}, ["-s", "-r", "3.4", *users]),
            ("static", {"quorum": static}, []),
            ("broker", {"roles": "broker"}, []),
            ("missing", {}, []),
            ("both", {"quorum": static}, ["-s"]),
            ("old", {}, ["-s", "-r", "4.0", "-f", "group.version=0"]),
            ("unknown", {}, ["-s", "-r", "9.9"]),
            ("feature", {}, ["-s", "-f", "foo=1"]),
            ("level", {}, ["-s", "-f", "group.version=9"]),
            ("kraft", {}, ["-s", "-f", "kraft.version=0"]),
            ("standalone", {}, ["-s"]),
            ("standalone", {}, ["-s", "-g"]),
            ("standalone", {}, ["-s", "-g", "-t", "other"]),
        ]
        commands, ours = [], []
        for name, how, options in cases:
            theirs, mine = self.config(name, **how)
            cluster = [] if "-t" in options else ["-t", CLUSTER_ID]
            commands += [
                ["kafka-storage", "format", *cluster, "-c", theirs, *options],
                ["kafka-storage", "info", "-c", theirs],
            ]
            ours += [["format", *cluster, "-c", mine, *options], ["info", "-c", mine]]
        for mine, (code, output, errors) in zip(ours, java_tools(commands)):
            with self.subTest(" ".join(map(str, mine))):
                done = klamm("storage", *mine, check=False)
                self.assertEqual(self.steady(done.stdout.decode()), self.steady(output), done.stderr)
                self.assertEqual(done.returncode, code, done.stderr)
                if errors:
                    reason = re.sub(r"^[\w.]+(Exception|Error): ", "", errors.splitlines()[0])
                    self.assertIn(self.steady(reason)[0], self.steady(done.stderr.decode()))
        for name in sorted({name for name, _, _ in cases}):
            with self.subTest(folders=name):
                self.assertEqual(self.contents(name, "klamm"), self.contents(name, "kafka"))

    def contents(self, name, who):
        """Returns all files in the folders. Snapshots appear as dump-log output, without times and checksums."""
        home = self.folder / f"{name}-{who}"
        files = {}
        for path in sorted(home.rglob("*.*")):
            if path.suffix == ".checkpoint":
                text = klamm("dump-log", "--cluster-metadata-decoder", "--files", path).stdout.decode()
                text = re.sub(r'CreateTime: \d+|crc: \d+|"lastContainedLogTimestamp":\d+', "", text)
            elif path.is_file():
                text = re.sub("#.*", "", path.read_text())
            else:
                continue
            files[str(path.relative_to(home))] = self.steady(text.replace(str(home), ""))
        return files

    def test_klamm_broker_starts_on_a_formatted_folder(self):
        _, config = self.config("own", quorum="controller.quorum.voters=1@127.0.0.1:9093")
        config.write_text(config.read_text().replace("node.id=5", "node.id=1"))
        klamm("storage", "format", "-t", CLUSTER_ID, "-c", config, "-f", "group.version=0")
        with KlammBroker(data=self.folder / "own-klamm" / "a").start() as broker:
            self.assertEqual(
                klamm("cluster", "cluster-id", "--bootstrap-server", broker.bootstrap).stdout,
                f"Cluster ID: {CLUSTER_ID}\n".encode(),
            )


if __name__ == "__main__":
    harness.main()
