"""Lets each client log in with a Java client's properties, and gives either broker a SASL listener."""

import base64
import functools
import json
import os
import re
import tempfile

from klammtest import peers
from klammtest.harness import kcat, run_tool
from klammtest.run import PEERS, properties_text, reserve_ports, run
from klammtest.web import read_url

MODULES = {
    "PLAIN": "org.apache.kafka.common.security.plain.PlainLoginModule",
    "SCRAM": "org.apache.kafka.common.security.scram.ScramLoginModule",
    "OAUTHBEARER": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
    "GSSAPI": "com.sun.security.auth.module.Krb5LoginModule",
}


def jaas(mechanism, **options):
    words = "".join(f' {name}="{value}"' for name, value in options.items())
    return f"{MODULES[mechanism.split('-')[0]]} required{words};"


def properties(mechanism, **options):
    """Returns a client's settings. `options` are those of the JAAS login module."""
    settings = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism}
    return settings | {"sasl.jaas.config": jaas(mechanism, **options)}


def properties_file(settings):
    """Returns a context manager for a temporary file, whose path is its `name`."""
    file = tempfile.NamedTemporaryFile("w", suffix=".properties")
    file.write(properties_text(settings))
    file.flush()
    return file


def tool(address, settings, name, *words, **options):
    """Runs a tool with a client's settings."""
    with properties_file(settings) as file:
        return run_tool(address, name, "--command-config", file.name, *words, **options)


class Topics:
    """Lets a test class create and count the topics of its `cluster` without a login."""

    def topic(self, name):
        with self.cluster.connect() as wire:
            wire.create_topics([name])
        return name

    def stored(self, topic):
        with self.cluster.connect() as wire:
            return wire.end_offsets(topic, 1)


def add_listeners(cluster, listeners, protocol="SASL_PLAINTEXT"):
    """Adds listeners, given as {NAME: {key without the listener's prefix: value}}, to node 1 before it starts.

    Returns {NAME: address}. PLAINTEXT and CONTROLLER stay open, for the test's own requests.
    """
    addresses = {name: f"localhost:{port}" for name, port in zip(listeners, reserve_ports(len(listeners)))}
    own = ",".join([f"PLAINTEXT://{cluster.address(1)}", *(f"{name}://{at}" for name, at in addresses.items())])
    protocols = ["PLAINTEXT:PLAINTEXT", "CONTROLLER:PLAINTEXT", *(f"{name}:{protocol}" for name in listeners)]
    settings = {
        "listeners": f"{own},CONTROLLER://{cluster.controller_address(1)}",
        "advertised.listeners": own,
        "listener.security.protocol.map": ",".join(protocols),
    }
    for name, keys in listeners.items():
        settings |= {f"listener.name.{name.lower()}.{key}": value for key, value in keys.items()}
    cluster.configure(1, properties_text(settings))
    return addresses


def fetch_token(url, client_id, secret, scope):
    credentials = base64.b64encode(f"{client_id}:{secret}".encode()).decode()
    body = "grant_type=client_credentials" + (f"&scope={scope}" if scope else "")
    return json.loads(read_url(url, body, Authorization=f"Basic {credentials}"))["access_token"]


def as_json(settings):
    """Returns what the clients without Java's keys read: the JAAS options, `mechanism` and possibly `token`."""
    login = dict(re.findall(r'(\w+)="([^"]*)"', settings.get("sasl.jaas.config", "")))
    login["mechanism"] = settings["sasl.mechanism"]
    if url := settings.get("sasl.oauthbearer.token.endpoint.url"):
        prefix = "sasl.oauthbearer.client.credentials.client"
        login["token"] = fetch_token(
            url,
            settings.get(f"{prefix}.id", login.get("clientId")),
            settings.get(f"{prefix}.secret", login.get("clientSecret")),
            settings.get("sasl.oauthbearer.scope", login.get("scope")),
        )
    return json.dumps(login).encode()


def verifiable(address, topic, settings, count, **options):
    words = ["--topic", topic, "--max-messages", count, "--throughput", 10]
    return tool(address, settings, "verifiable-producer", *words, **options)


def python_peer(name, interpreter):
    def produce(address, topic, settings, count, **options):
        script = peers.SOURCES / "login.py"
        return run(interpreter(), script, name, address, topic, count, data=as_json(settings), **options)

    return produce


def franz(address, topic, settings, count, **options):
    return run(PEERS / "franz", "login", address, topic, count, data=as_json(settings), **options)


def kcat_with_kerberos(address, topic, settings, count):
    """Stands in for librdkafka, whose wheel lacks GSSAPI. It uses the default ticket cache."""
    options = ["security.protocol=SASL_PLAINTEXT", "sasl.kerberos.min.time.before.relogin=0"]
    return kcat(address, "-P", "-t", topic, settings=options, data=b"a\n" * count)


def kafka_python_with_kerberos(address, topic, settings, count):
    """Runs on Debian's Python, which has the package gssapi. It uses the default ticket cache."""
    packages = next(peers.kafka_python().parents[1].glob("lib/*/site-packages"))
    produce = python_peer("kafka-python", lambda: "/usr/bin/python3")
    return produce(address, topic, settings, count, env=os.environ | {"PYTHONPATH": str(packages)})


# Like verifiable(), each takes (address, topic, settings, count, options of run()), and sends ten records a second.
FOREIGN = {
    "java": functools.partial(verifiable, java=True),
    "librdkafka": python_peer("librdkafka", peers.confluent),
    "franz-go": franz,
    "kafka-python": python_peer("kafka-python", peers.kafka_python),
}
