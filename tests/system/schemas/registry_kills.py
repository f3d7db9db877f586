#!/usr/bin/env python3
"""Writes to two registries that share a topic, while they and the nodes are killed and paused.

Each acknowledged id must be readable from the other registry at once. At the end, both registries and a new one must
list every acknowledged schema under its id and version, and no id may have two schemas. A round has six faults.
"""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import random
import signal
import threading
import time

from klammtest import stress
from klammtest.broker import KlammCluster
from klammtest.kafka import SmallKafkaCluster
from klammtest.run import release_ports, reserve_ports, wait_until

from registries import TOPIC, Registry, schema

SETTINGS = "transaction.state.log.num.partitions=1\nbroker.heartbeat.interval.ms=500\nbroker.session.timeout.ms=3000"
FAULTS = list(itertools.product(("kill", "pause"), ("registry", TOPIC, "__transaction_state")))


class Load:
    def __init__(self, registries):
        self.registries, self.is_over = registries, threading.Event()
        self.acknowledged = [[], []]  # for each registry: (name, response)

    def write(self, writer):
        own, other = self.registries[writer % 2], self.registries[1 - writer % 2]
        for number in itertools.count():
            if self.is_over.wait(0.01):
                return
            name = f"w{writer}_{number}"
            with contextlib.suppress(OSError, http.client.HTTPException):  # a registry was killed
                status, body = own.try_register(name, f"s{number % 3}")
                assert status in (200, 500, 503) and "cannot use" not in str(body), body
                if status == 200:
                    self.acknowledged[writer % 2].append((name, body))
                    found = other.request("GET", f"/schemas/ids/{body['id']}/schema")
                    assert found[0] >= 500 or found[1] == schema(name), f"acknowledged {body}, but then read {found}"

    def await_progress(self, writers):
        goals = [len(done) + 5 for done in self.acknowledged]

        def has_progressed():
            for writer in writers:
                if writer.done():
                    writer.result()
            return all(len(done) >= goal for done, goal in zip(self.acknowledged, goals))

        wait_until(has_progressed, "writes to both registries", 120)

    def check(self, registry):
        listed = registry.call("GET", "/schemas")
        by_id = {entry["id"]: entry for entry in listed}
        assert len(by_id) == len(listed), "an id was given twice"
        for name, body in itertools.chain(*self.acknowledged):
            assert by_id.get(body["id"]) == body, f"acknowledged {body}, but stored {by_id.get(body['id'])}"
            assert json.loads(body["schema"]) == schema(name), f"{name} was acknowledged as {body}"


def inject(action, target, cluster, registries, rng):
    registry = rng.choice(registries)
    node = None if target == "registry" else max(1, cluster.topics()[target][0][1])
    if action == "pause":
        process = cluster.processes[node] if node else registry.process
        process.send_signal(signal.SIGSTOP)
        time.sleep(rng.uniform(2, 6) if node else rng.uniform(0, 3))
        process.send_signal(signal.SIGCONT)
    elif node:
        cluster.restart(node, pause=rng.uniform(0, 4))
    else:
        registry.kill()
        registry.start()
    cluster.await_in_sync(120)


def run_once(seed, rounds, kafka=False):
    """Each round has every fault once."""
    rng, ports = random.Random(seed), reserve_ports(2)
    with contextlib.ExitStack() as stack:
        stack.callback(release_ports, ports)
        cluster = stack.enter_context((SmallKafkaCluster if kafka else KlammCluster)(3, SETTINGS)).start()
        load = Load([stack.enter_context(Registry(cluster.bootstrap, port=port)) for port in ports])
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(4))
        stack.callback(load.is_over.set)
        writers = [pool.submit(load.write, writer) for writer in range(4)]
        load.await_progress(writers)
        for fault in rng.sample(FAULTS * rounds, len(FAULTS) * rounds):
            inject(*fault, cluster, load.registries, rng)
            load.await_progress(writers)
        load.is_over.set()
        for writer in writers:
            writer.result()
        for registry in [*load.registries, stack.enter_context(Registry(cluster.bootstrap))]:
            load.check(registry)
    count = sum(map(len, load.acknowledged))
    print(f"seed {seed}: {len(FAULTS) * rounds} faults, {count} schemas, none lost and no id given twice", flush=True)


def main():
    options = stress.argument_parser("system.schemas.registry_kills", __doc__, runs=10, jobs=2, rounds=5).parse_args()

    def run(seed):
        try:
            run_once(seed, options.rounds, options.kafka)
        except Exception as error:
            error.add_note(
                stress.repeat_hint("system.schemas.registry_kills", seed, options.kafka, "--rounds", options.rounds)
            )
            raise

    stress.run_all(run, stress.seeds(options), options.jobs)


if __name__ == "__main__":
    main()
