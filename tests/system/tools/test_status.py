"""Compares klamm status and lag with Kafka's own tools, on the cluster that KLAMM_TEST_CLUSTER selects."""

import re
import signal
import subprocess

from klammtest import harness
from klammtest.run import BIN, klamm, run, wait_for_value
from klammtest.transactional import Peer
from klammtest.wire import Wire


class StatusTest(harness.SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.broker = harness.cluster()
        cls.addClassCleanup(cls.broker.close)

    def text(self, name, *args, **options):
        return klamm(name, "-b", self.broker.bootstrap, *args, **options).stdout.decode()

    def query(self, program, *command):
        data = self.text(*command, "--json", "--timeout", "30s", check=False).encode()
        return run("jq", "-r", program, data=data).stdout.decode().splitlines()

    def await_query(self, expected, *query):
        wait_for_value(lambda: self.query(*query), expected, 60)

    def fill(self, topic, partitions, records):
        with Wire(self.broker.bootstrap) as wire:
            self.assertEqual(wire.create(topic, partitions, replicas=len(wire.metadata()[0])), 0)
        lines = "".join(f"{n}\tvalue\n" for n in range(records)).encode()
        self.text("console-producer", "--topic", topic, "--reader-property", "parse.key=true", data=lines)

    def commit(self, group, topic, offset):
        self.text(
            "consumer-groups", "--reset-offsets", "--group", group, "--topic", topic, "--to-offset", offset, "--execute"
        )

    def member(self, group, topic, *settings):
        options = [f"--command-property={setting}" for setting in ("enable.auto.commit=false", *settings)]
        command = [BIN / "klamm-console-consumer", "-b", self.broker.bootstrap, "--topic", topic, "--group", group]
        return self.spawn(*command, *options, stdout=subprocess.DEVNULL)

    def test_status_and_lag_equal_kafkas_tools(self):
        topic, groups = "status-compared", ["status-classic", "status-consumer", "status-empty"]
        self.fill(topic, 3, 100)
        cut = b'{"version":1,"partitions":[{"topic":"status-compared","partition":1,"offset":4}]}'
        self.text("delete-records", "--offset-json-file", "/dev/stdin", data=cut)
        for offset, group in enumerate(groups, 5):
            self.commit(group, topic, offset)
        for group in groups[:2]:
            self.member(group, topic, "group.protocol=" + group.removeprefix("status-"))
            self.await_query(["true"] * 3, ".groups[].partitions[].member != null", "lag", group)
        server = ["--bootstrap-server", self.broker.bootstrap]
        describe = ["kafka-consumer-groups", *server, "--describe", *(f"--group={group}" for group in groups)]
        results = harness.java_tools(
            [
                ["kafka-metadata-quorum", *server, "describe", "--status"],
                ["kafka-broker-api-versions", *server],
                ["kafka-topics", *server, "--describe", "--topic", topic],
                ["kafka-get-offsets", *server, "--topic", topic, "--time", "earliest"],
                ["kafka-get-offsets", *server, "--topic", topic],
                describe,
                [*describe, "--state"],
                ["kafka-log-dirs", *server, "--describe", "--topic-list", topic],
            ]
        )
        quorum, nodes, partitions, starts, ends, lags, states, sizes = (out for _, out, _ in results)

        def compare(pattern, text, program, command="status"):
            theirs = [" ".join(match.groups()) for match in re.finditer(pattern, text)]
            self.assertTrue(theirs, results)
            self.assertCountEqual(self.query(program + ' | map(. // "-") | join(" ")', command), theirs)

        compare(r"ClusterId:\s+(\S+)\s+LeaderId:\s+(\d+)", quorum, "[.cluster, .controller]")
        compare(r"(\S+) \(id: (\d+)", nodes, '.nodes[] | select(.state == "up") | [.address, .id]')
        ours = f'.topics[] | select(.name == "{topic}") | '
        compare(r"TopicId: (\S+)", partitions, ours + "[.id]")
        size = sum(map(int, re.findall(r'"size":(\d+)', sizes)))
        self.assertEqual(self.query(ours + ".size", "status"), [str(size)])
        ours += ".partitions[] | "
        partitions = re.sub(r"(?<=Isr: )\S+", lambda isr: ",".join(sorted(isr[0].split(","))), partitions)
        placement = '[.partition, .leader, (.replicas, (.isr | sort) | join(","))]'
        compare(r"Partition: (\d+)\tLeader: (\d+)\tReplicas: (\S+)\tIsr: (\S+)", partitions, ours + placement)
        compare(r":(\d+):(\d+)", starts, ours + "[.partition, .start]")
        compare(r":(\d+):(\d+)", ends, ours + "[.partition, .end]")
        ours = '.groups[] | select(.id | startswith("status-")) | '
        positions = "[.id] + (.partitions[] | [.topic, .partition, .committed, .end, .lag, .member])"
        for command in "status", "lag":
            compare(r"(status-\w+)" + r" +(\S+)" * 6, lags, ours + positions, command)
        compare(
            r"(status-\w+) .*\((\d+)\).* (\w+) +(\d+)",
            states,
            ours + "[.id, .coordinator, .state, (.members | length)]",
        )
        for group in groups[:2]:
            member = re.search(group + r"(?: +(\S+)){6}", lags)[1]
            self.assertEqual(self.text("lag", group, "--timeout", "30s").count(member), 3)
        plain = self.text("status", "--timeout", "30s")
        self.assertRegex(plain, r"\nstatus-compared +3 +\d +96 +[\d.]+KiB  healthy\n")
        # The type is shown if another test has left a share group.
        self.assertRegex(plain, r"\nstatus-empty +(Classic +)?Empty +0 +79  no-members\n")

    def test_lag_names_an_open_transaction(self):
        name = "lag-blocked"
        self.fill(name, 1, 2)
        self.commit(name, name, 2)
        writer = Peer("klamm", self.broker.bootstrap)
        self.addCleanup(writer.close)
        writer.run("init slow-writer", "begin", f"send {name} a b")
        self.assertRegex(self.text("lag", name, "--timeout", "30s"), f"'slow-writer', open for .*\\d s, .* {name}-0")
        writer.run("commit")
        self.await_query(["no-members"], ".groups[].findings[].kind", "lag", name)

    def test_lag_times_a_rebalance(self):
        name = "lag-rebalancing"
        self.fill(name, 1, 1)
        first = self.member(name, name, "group.protocol=classic", "session.timeout.ms=120000")
        self.await_query(["no-commit"], ".groups[].findings[].kind", "lag", name)
        first.send_signal(signal.SIGSTOP)
        self.member(name, name, "group.protocol=classic")
        self.await_query(["true"], '.groups[].findings[].text | test("rebalancing for at least [0-9]+ s")', "lag", name)


if __name__ == "__main__":
    harness.main()
