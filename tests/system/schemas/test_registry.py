#!/usr/bin/env python3
"""Tests the schema registry's storage and commands. unit.registry tests its API."""

import concurrent.futures
import json
import pathlib
import signal
import sys
import tempfile
import unittest
import uuid

from klammtest import harness, peers
from klammtest.run import BIN, klamm, run, wait_until
from klammtest.ui import Console
from klammtest.web import read_url

from registries import TOPIC, Api, Registry

POOL = concurrent.futures.ThreadPoolExecutor(100)
SMALL = "--override=transaction.state.log.num.partitions=1"


class AnyCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = harness.cluster()
        cls.addClassCleanup(cls.cluster.close)

    def setUp(self):
        self.topic = f"schemas-{uuid.uuid4()}"

    def registry(self, *options, **how):
        return self.enterContext(Registry(self.cluster.bootstrap, "--topic", self.topic, *options, **how))

    def tool(self, name, *options, **how):
        return harness.run_tool(self.cluster.bootstrap, name, *options, **how)

    def assert_refused(self, reason):
        result = self.tool("registry", "--port=0", "--topic", self.topic, check=False)
        self.assertEqual(result.returncode, 1)
        self.assertIn(reason, result.stderr.decode())

    def test_franz_go_client(self):
        self.assertEqual(run(peers.franz_sr(), "check", self.registry().url).stdout, b"ok\n")

    def test_two_registries_that_start_and_write_together_give_distinct_ids(self):
        pair = list(POOL.map(lambda _: self.registry(), range(2)))
        ids = list(POOL.map(lambda n: pair[n % 2].register(f"f{n}"), range(40)))
        self.assertEqual(sorted(ids), list(range(1, 41)))
        pair[0].kill()
        pair[0].start()
        for registry in pair:
            self.assertEqual([registry.name_of(number) for number in ids], [f"f{n}" for n in range(40)])

    def test_refuses_other_web_sites(self):
        registry = self.registry("--allow-host=registry")
        for headers, status in (
            ({"Host": "evil.test"}, 403),
            ({"Origin": "http://evil.test"}, 403),
            ({"Content-Type": "text/plain"}, 415),
            ({"Host": "registry:8081"}, 200),
        ):
            self.assertEqual(registry.request("PUT", "/config", {"compatibility": "NONE"}, **headers)[0], status)

    def test_refuses_unsuitable_topics(self):
        for options, reason in (
            (["--partitions=2", "--config=retention.ms=-1"], "has 2 partitions"),
            (["--partitions=1"], "could lose schemas with retention.ms"),
            (["--partitions=1", "--config=retention.ms=-1", "--config=cleanup.policy=compact"], "cleanup.policy"),
        ):
            self.topic += "x"
            self.tool("topics", "--create", "--topic", self.topic, *options)
            self.assert_refused(reason)
        self.topic = "_schemas"
        self.assert_refused("belongs to Confluent's registry")

    def delete_topic(self):
        self.tool("topics", "--delete", "--topic", self.topic)

    def delete_records(self, offset):
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "offsets.json"
        file.write_text(json.dumps({"partitions": [{"topic": self.topic, "partition": 0, "offset": offset}]}))
        self.tool("delete-records", "--offset-json-file", file)

    def test_stops_at_a_foreign_record_until_it_is_deleted(self):
        registry = self.registry()
        registry.register("a")
        self.tool("send", self.topic, "hello")
        self.assertIn("that the registry cannot use", registry.try_register("b")[1]["message"])
        self.assertEqual(registry.request("GET", "/schemas/ids/2")[0], 500)
        self.assertEqual(registry.name_of(1), "a")
        self.assert_refused("without --registry-port")
        self.delete_records(-1)
        number = registry.register("b")
        self.assertEqual(list(map(self.registry().name_of, (1, number))), ["a", "b"])

    def test_a_deleted_topic_gets_everything_back_and_no_id_is_used_again(self):
        registry = self.registry()
        for name in "abc":
            registry.register(name)
        for path in ("2", "3", "3?permanent=true"):
            registry.call("DELETE", f"/subjects/s/versions/{path}")
        registry.call("PUT", "/config/s", {"compatibility": "FULL"})
        paths = ("/schemas?deleted=true", "/subjects/s/versions", "/config/s")
        before = [registry.call("GET", path) for path in paths]
        for lose in (self.delete_topic, lambda: self.delete_records(2), self.delete_topic):
            lose()
            self.assertEqual(registry.request("GET", "/schemas/ids/3")[0], 404)
            with Registry(self.cluster.bootstrap, "--topic", self.topic) as successor:
                self.assertEqual([successor.call("GET", path) for path in paths], before)
        self.assertGreater(registry.register("d"), 3)

    def test_a_topic_that_a_client_has_created_again_is_corrected(self):
        registry = self.registry()
        registry.register("a")
        with registry.paused():
            self.delete_topic()
            create = ("topics", "--create", "--topic", self.topic, "--partitions=2", "--config=cleanup.policy=compact")
            wait_until(lambda: self.tool(*create, check=False).returncode == 0, "the new topic")
        number = registry.register("b")
        self.assertEqual(list(map(self.registry().name_of, (1, number))), ["a", "b"])


class Faults(unittest.TestCase):
    def start(self, nodes=1, *options):
        """Starts a cluster with its own registry, `self.own`, which has schema 1."""
        self.cluster = self.enterContext(Console.with_cluster(nodes, "--registry-port=0", SMALL, *options))
        self.own = Api(self.cluster.ready["registry"])
        self.own.register("first")

    def registry(self, *options, **how):
        return self.enterContext(Registry(self.cluster.bootstrap, *options, **how))

    def fault(self, *commands):
        return read_url(self.cluster.ready["faults"], "\n".join(commands))

    def test_a_writer_that_is_overtaken_at_any_step_takes_the_next_id(self):
        self.start()
        registry = self.registry()
        for api in ("InitProducerId", "Produce", "EndTxn"):
            self.fault(f"hold-requests {api} count=all")
            slow = POOL.submit(registry.register, f"slow{api}")
            self.fault(f"await-held {api}")
            quick = self.own.register(f"quick{api}")
            self.fault("heal")
            self.assertEqual(slow.result(), quick + 1)
            self.assertEqual([registry.name_of(quick), self.own.name_of(quick + 1)], [f"quick{api}", f"slow{api}"])

    def test_the_log_decides_a_commit_with_an_unknown_outcome(self):
        self.start()
        registry = self.registry(timeout=10)
        self.fault("hold-responses EndTxn count=all")
        self.assertEqual(registry.try_register("unknown")[1]["error_code"], 50002)
        self.fault("await-held EndTxn", "heal")
        self.assertEqual((registry.name_of(2), registry.register("next")), ("unknown", 3))
        self.fault("fail-responses EndTxn PRODUCER_FENCED")
        self.assertEqual(registry.call("DELETE", "/subjects/s/versions/latest"), 3)
        self.assertEqual(self.own.call("GET", "/subjects/s/versions"), [1, 2])

    def test_a_replaced_leader_causes_no_404(self):
        self.start(3, "--override=broker.session.timeout.ms=3000", "--override=broker.heartbeat.interval.ms=500")
        old = int(self.fault(f"leader {TOPIC} 0"))
        addresses = {node["id"]: node["address"] for node in self.cluster.ready["nodes"]}
        reader = self.enterContext(Registry(addresses.pop(old), "-X", "client.id=reader"))
        writer = self.enterContext(Registry(",".join(addresses.values()), "-X", "client.id=writer"))
        self.assertEqual(reader.request("GET", "/schemas/ids/2")[0], 404)
        self.fault(*(f"hold-requests Metadata client=reader node={node} count=all" for node in addresses))
        self.fault(*(f"cut {old} {node}" for node in addresses), f"cut clients {old}")
        self.assertEqual(writer.register("second"), 2)
        self.fault(f"heal-link clients {old}", "hold-requests FindCoordinator client=reader count=all")
        name = POOL.submit(reader.name_of, 2)
        probe = POOL.submit(self.fault, "await-held FindCoordinator")  # it tests the leader with a transaction
        concurrent.futures.wait([name, probe], return_when="FIRST_COMPLETED")
        self.fault("heal")
        self.assertEqual(name.result(), "second")

    def test_serves_known_ids_and_stops_while_writers_wait_for_the_cluster(self):
        self.start()
        with Registry(self.cluster.bootstrap, timeout=3600) as registry:
            self.fault("kill 1")
            writers = [POOL.submit(registry.try_register, f"f{n}") for n in range(80)]  # more than its connections
            wait_until(lambda: sum(not writer.done() for writer in writers) <= 32, "the refusal of surplus writers")
            self.assertEqual(registry.name_of(1), "first")
            self.assertEqual(registry.request("GET", "/schemas/ids/2")[0], 503)
        self.fault("restart 1")
        self.assertEqual(self.own.register("second"), 2)

    def delete_topic(self):
        klamm("topics", "--bootstrap-server", self.cluster.bootstrap, "--delete", "--topic", TOPIC)

    def test_the_last_writer_restores_a_deleted_topic_by_itself_and_skips_no_id(self):
        self.start()
        self.fault("fail-requests Metadata UNKNOWN_TOPIC_OR_PARTITION client=new count=3")
        self.assertEqual(self.registry("-X", "client.id=new").name_of(1), "first")
        self.delete_topic()
        successor = self.registry()
        self.assertEqual((successor.register("second"), successor.name_of(1)), (2, "first"))

    def test_a_deletion_during_a_write_or_a_restoration_skips_no_id(self):
        self.cluster = self.enterContext(Console.with_cluster(1, SMALL))
        registry = self.registry("-X", "client.id=writer")
        ids = [registry.register("first")]
        for api in ("Produce", "EndTxn"):
            for restores in (False, True):
                self.fault(f"hold-requests {api} client=writer count=all")
                if restores:
                    self.delete_topic()
                number = POOL.submit(registry.register, f"f{len(ids)}")
                self.fault(f"await-held {api}")
                self.delete_topic()
                self.fault("heal")
                ids.append(number.result())
        self.assertEqual(ids, [1, 2, 3, 4, 5])

    def test_registries_that_know_less_reuse_no_id(self):
        self.cluster = self.enterContext(Console.with_cluster(1, SMALL))
        with (
            Registry(self.cluster.bootstrap, "-X", "client.id=lagging") as lagging,
            Registry(self.cluster.bootstrap) as writer,
        ):
            self.assertEqual((writer.register("a"), lagging.name_of(1)), (1, "a"))
            with lagging.paused():
                self.assertEqual(writer.register("b"), 2)
                writer.process.send_signal(signal.SIGSTOP)
                self.delete_topic()
                self.fault("hold-requests EndTxn client=lagging count=all")
            self.fault("await-held EndTxn")
            self.delete_topic()  # halfway through the first restoration
            self.fault("heal")
            third = POOL.submit(lagging.register, "c")
            tail = ("tail", TOPIC, "-b", self.cluster.bootstrap, "--raw", "-X", "isolation.level=read_committed")
            wait_until(lambda: b'"sequence":1' in klamm(*tail, check=False).stdout, "the second restoration")
            writer.process.send_signal(signal.SIGCONT)
            self.assertGreater(third.result(), 1000)
            self.assertEqual((writer.name_of(third.result()), lagging.name_of(2)), ("c", "b"))
            with lagging.paused(), writer.paused():
                self.delete_topic()
                self.assertGreater(self.registry().register("d"), 1_000_000)
            self.assertIn("has other changes", writer.try_register("e")[1]["message"])
            self.assertEqual(writer.name_of(2), "b")

    def test_a_secured_cluster_keeps_its_schemas_and_run_exports_the_url(self):
        data = self.enterContext(tempfile.TemporaryDirectory())
        secured = ["--tls", "--acls", "--user=admin:secret", "--user=Alice:secret"]
        with Console.with_cluster(1, "--registry-port=0", "--data", data, SMALL, *secured) as cluster:
            Api(cluster.ready["registry"]).register("a")
            with Registry(cluster.bootstrap, "-F", f"{data}/client-admin.properties") as registry:
                registry.register("b")
            denied = klamm("registry", "-b", cluster.bootstrap, "-F", f"{data}/client-Alice.properties", check=False)
            self.assertIn(b"TOPIC_AUTHORIZATION_FAILED", denied.stderr)
        script = "import os, registries; print(registries.Api(os.environ['SCHEMA_REGISTRY_URL']).name_of(2))"
        command = ["cluster", "run", "--registry-port=0", "--data", data, SMALL, "--", sys.executable, "-Bc", script]
        self.assertEqual(run(BIN / "klamm", *command, cwd=pathlib.Path(__file__).parent).stdout, b"b\n")


if __name__ == "__main__":
    harness.main()
