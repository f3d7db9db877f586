"""The command lines and settings of the three clients."""

import pathlib

from klammtest import kafka, peers
from klammtest.run import BIN

import cases
from clients import java_classes

from .cluster import PASSWORD, PLAIN_LOGIN, USER

HERE = pathlib.Path(__file__).parent
PROTOCOLS = ["eager", "cooperative", "consumer"]


class Client:
    """A library with Java's settings. Subclasses define `name` and command()."""

    metadata_age_key = "metadata.max.age.ms"
    cooperative_assignor = "org.apache.kafka.clients.consumer.CooperativeStickyAssignor"
    login = {"sasl.jaas.config": f'{PLAIN_LOGIN} username="{USER}" password="{PASSWORD}";'}
    for_producers, for_members = {}, {}
    for_copiers = {"max.poll.records": 10_000}  # or one transaction a second would be slow to catch up

    def common_settings(self, incident):
        settings = {self.metadata_age_key: incident.metadata_age_ms} if incident.metadata_age_ms else {}
        if incident.route == "LOGIN":
            settings |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", **self.login}
        return settings

    def group_settings(self, protocol):
        return {
            "eager": {},
            "cooperative": {"partition.assignment.strategy": self.cooperative_assignor},
            "consumer": {"group.protocol": "consumer"},
        }[protocol]


class Klamm(Client):
    name = cases.OURS

    def command(self):
        return ["env", f"PYTHONPATH={BIN.parent / 'python'}", peers.confluent(), HERE / "programs.py", "klamm"]


class Librdkafka(Client):
    name = "librdkafka"
    metadata_age_key, cooperative_assignor = "topic.metadata.refresh.interval.ms", "cooperative-sticky"
    login = {"sasl.username": USER, "sasl.password": PASSWORD}
    for_producers = {"enable.idempotence": "true", "partitioner": "murmur2_random"}
    for_members, for_copiers = {"enable.auto.offset.store": "false"}, {}

    def command(self):
        return [peers.confluent(), HERE / "programs.py", "librdkafka"]


class Java(Client):
    name = cases.JAVA

    def command(self):
        return kafka.java("Programs", class_path=[java_classes(HERE / "Programs.java")])


ALL = {client.name: client for client in (Klamm(), Librdkafka(), Java())}
