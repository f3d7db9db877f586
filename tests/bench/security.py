#!/usr/bin/env python3
"""Measures what SASL and 10,000 ACLs add to TLS. Three brokers with the same certificate take turns.

A round sends --records records of 100 bytes to each broker, and reads them back. The figure is the CPU time of broker
and client together. Small batches make a request's cost as large a share as possible. With --old, it also compares the
start of a plain broker with that of an older build.
"""
import contextlib
import resource
import statistics
import subprocess
import tempfile
import time

from klammtest.broker import KlammCluster
from klammtest.run import BIN, klamm, reserve_ports, run, running, stop_cleanly
from klammtest.wire import check

import machine
from program import Parser, in_turns
from report import table

TOPIC, ACLS = "records", 10_000
JAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SETUPS = {"TLS": ("SSL", False), "SASL": ("SASL_SSL", False), f"SASL and {ACLS:,} ACLs": ("SASL_SSL", True)}
TOPIC_RESOURCE, LITERAL, PREFIXED, ALL, ALLOW = 2, 3, 4, 2, 3


def create_acls(wire):
    """A third are for the measured topic, a third for its prefixes, and a third for other topics."""

    def acl(name, pattern, user):
        entry = dict(principal=user, host="*", operation=ALL, permissionType=ALLOW)
        return dict(resourceType=TOPIC_RESOURCE, resourceName=name, resourcePatternType=pattern, **entry)

    acls = [acl(TOPIC, LITERAL, "User:alice")]
    for number in range(1, ACLS):
        name, pattern = [(TOPIC, LITERAL), (TOPIC[: 1 + number % 7], PREFIXED), (f"r{number}", PREFIXED)][number % 3]
        acls.append(acl(name, pattern, f"User:{number}"))
    for result in wire.call("CreateAcls", 1, creations=acls)["results"]:
        check(result["errorCode"], "CreateAcls")


def start(stack, certificates, protocol, has_acls):
    """Returns the broker, and the tools' options for its secured listener."""
    broker = stack.enter_context(KlammCluster(1, "offsets.topic.replication.factor=1"))
    address = f"localhost:{reserve_ports(1)[0]}"
    settings = f"""listeners=PLAINTEXT://{broker.address(1)},SAFE://{address},CONTROLLER://{broker.controllers}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SAFE:{protocol}
ssl.keystore.type=PEM
ssl.keystore.location={certificates}/server.pem
"""
    client = f"security.protocol={protocol}\nssl.truststore.type=PEM\nssl.truststore.location={certificates}/ca.pem\n"
    if protocol == "SASL_SSL":
        settings += f"sasl.enabled.mechanisms=PLAIN\nsasl.jaas.config={JAAS} user_alice=a;\n"
        settings += "connections.max.reauth.ms=3600000\n"
        client += f"sasl.mechanism=PLAIN\nsasl.jaas.config={JAAS} username=alice password=a;\n"
    if has_acls:
        settings += "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        settings += "super.users=User:ANONYMOUS\nallow.everyone.if.no.acl.found=true\n"
    broker.configure(1, settings)
    (broker.home / "client").write_text(f"{client}batch.size=16384\nmax.partition.fetch.bytes=65536\n")
    with broker.start().connect() as wire:
        if has_acls:
            create_acls(wire)
    return broker, ("--bootstrap-server", address, "--command-config", broker.home / "client", "--topic", TOPIC)


def nanoseconds_per_record(broker, records, *command):
    def cpu():
        return machine.cluster_cpu(broker) + sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])

    before = cpu()
    klamm(*command, "--num-records", records)
    return (cpu() - before) / records * 1e9


def one_round(broker, options, records):
    with broker.connect() as wire:
        wire.create_topics([TOPIC])
        load = ("--record-size", 100, "--throughput", -1)
        produce = nanoseconds_per_record(broker, records, "producer-perf-test", *options, *load)
        consume = nanoseconds_per_record(broker, records, "consumer-perf-test", *options)
        check(wire.delete(TOPIC), "DeleteTopics")
    return produce, consume


def compared(name, unit, samples, baseline):
    """Returns a row with the median, and the median and quartiles of the ratios within each round."""
    low, middle, high = statistics.quantiles([one / base for one, base in zip(samples, baseline)], method="inclusive")
    return [name, f"{statistics.median(samples):.1f} {unit}", f"{middle:.3f}", f"{low:.3f} to {high:.3f}"]


def record_rows(rounds, records):
    with contextlib.ExitStack() as stack:
        certificates = stack.enter_context(tempfile.TemporaryDirectory())
        run(BIN / "klamm-test-certificates", certificates)
        brokers = [start(stack, certificates, *setup) for setup in SETUPS.values()]
        samples = in_turns(rounds, brokers, lambda broker: one_round(*broker, records), alternate=True)
    for column, direction in enumerate(("produce", "consume")):
        figures = {name: [pair[column] for pair in pairs] for name, pairs in zip(SETUPS, samples)}
        yield from (compared(f"{direction}: {name}", "ns", figures[name], figures["TLS"]) for name in SETUPS)


def start_milliseconds(folder):
    begin = time.monotonic()
    with running(folder / "klamm-broker", "--port=0", stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as node:
        node.stdout.readline()
        took = machine.ms_since(begin)
        stop_cleanly(node, "klamm-broker")
    return took


def main():
    parser = Parser("security", __doc__, "--old", example="--rounds 5 --old /tmp/old/bin")
    parser.add_argument("--rounds", type=int, choices=range(2, 100), default=15, metavar="N", help="(%(default)s)")
    parser.add_number("--records", 2_000_000, "per round")
    options = parser.start()
    rows = list(record_rows(options.rounds, options.records))
    if options.old:
        old, new = zip(*((start_milliseconds(options.old), start_milliseconds(BIN)) for _ in range(200)))
        rows += [compared("start: old build", "ms", old, old), compared("start: this build", "ms", new, old)]
    print(table(["case", "median", "ratio", "quartiles of the ratio"], rows))


if __name__ == "__main__":
    main()
