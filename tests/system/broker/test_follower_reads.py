"""Consumers read from the replica in their rack (KIP-392). kcat names the broker that served each record."""

import json

from klammtest import harness
from klammtest.broker import KlammCluster
from klammtest.harness import SystemTest
from klammtest.kafka import java_tool
from klammtest.run import klamm

SELECTOR = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector\n"
VALUES = ["one", "two", "three"]


class FollowerReadsTest(SystemTest):
    def brokers_that_serve(self, rack):
        options = ("-C", "-t", "near", "-o", 0, "-c", len(VALUES), "-J")
        output = harness.kcat(self.quorum.bootstrap, *options, settings=[f"client.rack={rack}"])
        records = [json.loads(line) for line in output.splitlines()]
        self.assertEqual([record["payload"] for record in records], VALUES)
        return {record["broker"] for record in records}

    def test_consumers_fetch_from_the_nearest_live_replica(self):
        harness.need("kcat")
        harness.need("java")
        with KlammCluster(3, SELECTOR) as self.quorum:
            for node in self.quorum.nodes:
                self.quorum.configure(node, f"broker.rack=rack-{node}\n")
            self.quorum.start()
            topic = ("--bootstrap-server", self.quorum.bootstrap, "--topic", "near")
            klamm("topics", *topic, "--create", "--replica-assignment", "1:2:3")
            klamm("console-producer", *topic, data="\n".join(VALUES).encode())
            for rack, node in (("rack-1", 1), ("rack-2", 2), ("rack-3", 3), ("elsewhere", 1)):
                self.assertEqual(self.brokers_that_serve(rack), {node})
            read = (
                *topic,
                "--partition",
                0,
                "--offset",
                0,
                "--max-messages",
                len(VALUES),
                "--command-property",
                "client.rack=rack-3",
            )
            for done in (klamm("console-consumer", *read), java_tool("kafka-console-consumer", *read)):
                self.assertEqual(done.stdout.decode().split(), VALUES)
            self.quorum.stop(3)
            self.assertEqual(self.brokers_that_serve("rack-3"), {1})


if __name__ == "__main__":
    harness.main()
