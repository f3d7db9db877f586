"""Tests klamm-broker --from-env with the variables of compose files for the apache/kafka image."""

import os
import select
import signal

from klammtest import harness
from klammtest.broker import KlammBroker, KlammCluster
from klammtest.harness import SystemTest, consume_lines, produce_lines
from klammtest.run import BIN, ROOT, klamm, reserve_ports, run

STORES = ROOT / "tests" / "fuzz" / "corpus" / "java_store"
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


class ComposedCluster(KlammCluster):
    """Nodes that get their settings from `variables[node]` and `words`."""

    def __init__(self, *args, **options):
        super().__init__(*args, **options)
        self.words, self.variables = [], {}
        for node in self.controller_ports:
            pairs = (line.split("=", 1) for line in self.config_file(node).read_text().split())
            self.variables[node] = {"KAFKA_" + key.upper().replace(".", "_"): value for key, value in pairs}

    def set(self, **variables):
        for own in self.variables.values():
            own.update(variables)

    def command(self, node):
        inherited = {key: value for key, value in os.environ.items() if not key.startswith(("KAFKA_", "CLUSTER_ID"))}
        self.process_options["env"] = inherited | {key: str(value) for key, value in self.variables[node].items()}
        return [self.program, "--from-env", *self.words]

    def script(self, name, *words):
        return run(BIN / "kafka" / f"kafka-{name}.sh", *words, "--bootstrap-server", self.bootstrap).stdout.decode()


class EnvironmentTest(SystemTest):
    def test_three_nodes_form_a_cluster_and_keep_their_records(self):
        cluster = self.enterContext(ComposedCluster(3))
        cluster.set(CLUSTER_ID="from-compose", KAFKA_DEFAULT_REPLICATION_FACTOR=3, KAFKA_NUM_PARTITIONS=2)
        cluster.start()
        self.assertIn("from-compose", cluster.script("cluster", "cluster-id"))
        cluster.script("topics", "--create", "--topic", "orders")
        produce_lines(cluster.bootstrap, "orders", b"tea\n")
        self.assertEqual([len(replicas) for _, _, replicas, _ in cluster.topics()["orders"]], [3, 3])
        cluster.restart()
        self.assertEqual(consume_lines(cluster.bootstrap, "orders", 1), b"tea\n")

    def test_variables_win_over_the_file_and_lose_to_overrides(self):
        cluster = self.enterContext(ComposedCluster(1, "num.partitions=2\nlog.retention.hours=2\nlog.roll.hours=2"))
        cluster.words = [cluster.config_file(), "--override", "log.roll.hours=4"]
        cluster.variables[1] = {"KAFKA_LOG_RETENTION_HOURS": "3\\\n  3", "KAFKA_LOG_ROLL_HOURS": 3}
        cluster.set(KAFKA_A_B__C___D____E=1, KAFKA_HEAP_OPTS="-Xmx1g", KAFKA_JMX_PORT=9101)
        cluster.set(KAFKA_SSL_KEYSTORE_KEY="-----BEGIN PRIVATE KEY-----\nc2VjcmV0\n-----END PRIVATE KEY-----\n")
        settings = cluster.start().script("configs", "--describe", "--all", "--broker", 1)
        for expected in ("num.partitions=2", "log.retention.hours=33", "log.roll.hours=4"):
            self.assertIn(f" {expected} ", settings)
        self.assertIn("5L6g3nShT-eMCtK--X86sw", cluster.script("cluster", "cluster-id"))
        cluster.stop()
        self.assertIn("unknown configuration key a.b_c-d-.e ", cluster.log_text())
        self.assertNotIn("c2VjcmV0", cluster.log_text())
        self.assertIn("no effect: KAFKA_HEAP_OPTS, KAFKA_JMX_PORT\n", cluster.log_text())

    def test_a_broker_listens_on_its_advertised_port_on_all_interfaces(self):
        harness.need_address("127.0.0.2")
        cluster = self.enterContext(ComposedCluster(1, controllers=1))
        cluster.set(KAFKA_CONTROLLER_QUORUM_VOTERS=f"2@{cluster.controller_address(2)}", KAFKA_ADVERTISED_LISTENERS="")
        del cluster.variables[1]["KAFKA_LISTENERS"]
        advertised = f"PLAINTEXT://{cluster.bootstrap}"
        cluster.variables[1].update(KAFKA_PROCESS_ROLES="broker", KAFKA_ADVERTISED_LISTENERS=advertised)
        cluster.start()
        brokers = klamm("broker-api-versions", "--bootstrap-server", f"127.0.0.2:{cluster.ports[1]}").stdout.decode()
        self.assertIn(f"{cluster.bootstrap} (id: 1", brokers)

    def test_health_checks_pass_although_the_advertised_port_is_closed(self):
        cluster = self.enterContext(ComposedCluster())
        cluster.set(KAFKA_ADVERTISED_LISTENERS=f"PLAINTEXT://127.0.0.1:{reserve_ports(1)[0]}")
        (cluster.home / "client").write_text("default.api.timeout.ms=3600000")
        report = cluster.start().script("broker-api-versions", "--command-config", cluster.home / "client")
        self.assertRegex(report, "id: 1 .* -> ERROR: .*refused")

    def test_prints_the_lines_that_testcontainers_waits_for_once_it_serves_clients(self):
        cluster = self.enterContext(ComposedCluster(1, controllers=1))
        cluster.launch(1)
        output = cluster.processes[1].stdout
        self.wait_until(lambda: "waiting for a controller" in cluster.log_text(), "the broker waits for a quorum")
        self.assertEqual(select.select([output], [], [], 0)[0], [])
        cluster.launch(2)
        cluster.await_ready(1)
        cluster.signal(1, signal.SIGTERM)
        self.assertRegex(output.read(), b"Transitioning from RECOVERY to RUNNING.*\n.*Kafka Server started")

    def test_the_jaas_file_may_be_named_as_in_java(self):
        cluster = self.enterContext(ComposedCluster())
        (cluster.home / "jaas").write_text(f"KafkaServer {{ {PLAIN}; }};")
        for prefix in ("file:", "=", "=FILE://"):
            cluster.set(KAFKA_OPTS=f"-Djava.security.auth.login.config={prefix}{cluster.home}/jaas")
            cluster.restart()

    def test_a_property_in_a_jaas_file_does_not_become_a_password(self):
        cluster = self.enterContext(ComposedCluster())
        (cluster.home / "jaas").write_text(f'KafkaServer {{ {PLAIN} user_admin="${{admin.password}}"; }};')
        variables = cluster.variables[1] | {
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
            "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
            "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
            "KAFKA_OPTS": f"-Djava.security.auth.login.config={cluster.home}/jaas",
        }
        done = run(BIN / "klamm", "broker", "--from-env", env=variables, check=False)
        self.assertIn("does not expand ${...}", done.stderr.decode())

    def test_stores_passwords_and_users_come_from_files(self):
        cluster = self.enterContext(ComposedCluster())
        (cluster.home / "password").write_text("secret\n")
        (cluster.home / "jaas").write_text(f"""KafkaServer {{ {PLAIN} user_bob="b;}}"; }}; // other listeners
            plaintext.KafkaServer {{
              ScramLoginModule required;
              {PLAIN} username="alice" password="a;}}"
                user_alice="a;}}";
            }};""")
        cluster.set(
            KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_SSL",
            KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
            KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL="PLAIN",
            KAFKA_OPTS=f"-Xss1m -Djava.security.auth.login.config={cluster.home}/jaas",
            KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM="",
            **{f"KAFKA_SSL_{kind}STORE_FILENAME": STORES / "one-password.jks" for kind in ("KEY", "TRUST")},
            **{
                f"KAFKA_SSL_{kind}_CREDENTIALS": cluster.home / "password" for kind in ("KEY", "KEYSTORE", "TRUSTSTORE")
            },
        )

        def log_in(user):
            (cluster.home / "client").write_text(f"""security.protocol=SASL_SSL
                ssl.truststore.location={STORES}/one-password.jks
                ssl.endpoint.identification.algorithm=
                sasl.mechanism=PLAIN
                sasl.jaas.config={PLAIN} username={user} password="{user[0]};}}";""")
            cluster.script("topics", "--list", "--command-config", cluster.home / "client")

        cluster.start()
        log_in("alice")
        self.assertRaisesRegex(AssertionError, "username or password", log_in, "bob")
        users = f'{PLAIN} username=eve password="e;}}" user_eve="e;}}";'
        cluster.set(KAFKA_LISTENER_NAME_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=users)
        cluster.restart()
        log_in("eve")

    def test_a_bad_variable_stops_the_start(self):
        for name, value, message in [
            ("KAFKA_NODE_ID", "one", "node.id=one is invalid"),
            ("KAFKA_SSL_KEY_CREDENTIALS", "absent", "KAFKA_SSL_KEY_CREDENTIALS: cannot read /etc/kafka/secrets/absent"),
            ("KAFKA_OPTS", f"-Djava.security.auth.login.config={ROOT}/LICENSE", "expected an opening brace"),
        ]:
            done = run(BIN / "klamm", "broker", "--from-env", env={name: value}, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertIn(message, done.stderr.decode())

    def test_settings_for_zookeeper_or_bitnami_do_not_start_a_cluster_of_their_own(self):
        cluster = self.enterContext(ComposedCluster())
        lone = {"KAFKA_LOG_DIRS": str(cluster.home / "lone"), "KAFKA_LISTENERS": "PLAINTEXT://127.0.0.1:0"}
        zookeeper = {"KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181"}
        bitnami = {"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS": "1@a:9093,2@b:9093"}
        file = cluster.home / "zookeeper.properties"
        file.write_text("broker.id=2\nzookeeper.connect=zookeeper:2181\nlisteners=PLAINTEXT://127.0.0.1:0\n")
        used = cluster.home / "used"
        used.mkdir()
        (used / "meta.properties").write_text("version=0\nbroker.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qk\n")
        remedy = "remove KAFKA_ZOOKEEPER_CONNECT.*several.*KAFKA_CONTROLLER_QUORUM_VOTERS"
        for word, variables, message in [
            ("--from-env", zookeeper, remedy),
            ("--from-env", zookeeper | {"KAFKA_PROCESS_ROLES": "broker,controller"}, remedy),
            ("--from-env", bitnami, "Bitnami.*KAFKA_CFG_.* KAFKA_"),
            ("--from-env", {"KAFKA_LOG_DIRS": str(used)}, "ZooKeeper has written.*empty directory"),
            (file, {}, "remove zookeeper.connect.*several.*controller.quorum.voters"),
        ]:
            done = run(BIN / "klamm", "broker", word, env=lone | variables, check=False)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr.decode(), message)
        cluster.set(**zookeeper, **bitnami)
        cluster.start()  # Apache Kafka also ignores both if the node has a quorum

    def test_without_the_option_variables_are_not_read(self):
        stray = {"KAFKA_NODE_ID": "one", "KAFKA_PORT": "tcp://10.0.0.1:9092", "CLUSTER_ID": "stray"}
        broker = self.enterContext(KlammBroker(env=os.environ | stray)).start()
        self.assertNotIn("stray", (broker.data() / "meta.properties").read_text())


if __name__ == "__main__":
    harness.main()
