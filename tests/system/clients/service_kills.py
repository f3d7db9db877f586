#!/usr/bin/env python3
"""Checks that examples/fastapi-service loses no order while it and the leaders of its topics get kill -9.

Each run has a new cluster of three nodes, a registry, and callers that post orders without a pause. At the end, kcat
must find an invoice or a dead letter for every order that got a 2xx status. The seed chooses the faults. A failed run
leaves its logs and data in build/system.clients.service_kills.
"""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import re
import sys
import threading

from klammtest import peers, stress
from klammtest.run import BIN, ROOT, release_ports, reserve_ports
from klammtest.web import http_request

import processing_kills
from processors import TIMEOUT, Processes, read_records

ORDERS, INVOICES, DEAD_LETTERS = "orders", "invoices", "orders.billing.dlq"
CALLERS, ORDERS_PER_ROUND = 16, 200


class Service(Processes):
    def stop(self, process):
        """Goes by the log, because uvicorn dies of the signal even after a clean shutdown."""
        self.running.remove(process)
        process.terminate()
        process.wait(TIMEOUT)
        assert (
            f"shutdown complete.\nINFO:     Finished server process [{process.pid}]" in self.log_tail()
        ), self.log_tail()


class ServiceTrial(processing_kills.Groups):
    """Threading: one thread, except for post_orders()."""

    name = "system.clients.service_kills"
    led_topics = {
        "leader": ORDERS,
        "invoice leader": INVOICES,
        "dead-letter leader": DEAD_LETTERS,
        "coordinator": "__consumer_offsets",
    }

    def __init__(self, cluster, stack, rng):
        super().__init__(cluster, rng)
        for topic in (ORDERS, INVOICES):
            self.tool("topics", "--create", "--topic", topic, "--partitions", processing_kills.PARTITIONS)
        ports = reserve_ports(2)
        self.port, registry_port = ports
        stack.callback(release_ports, ports)
        self.accepted, self.stopping = [], threading.Event()
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(CALLERS))
        stack.callback(self.stopping.set)
        registry = [BIN / "klamm", "registry", "-b", cluster.bootstrap, f"--port={registry_port}"]
        stack.enter_context(Processes(cluster.home, "registry", registry)).start()
        config = {
            "bootstrap.servers": cluster.bootstrap,
            "session.timeout.ms": processing_kills.SESSION_MS,
            "heartbeat.interval.ms": processing_kills.HEARTBEAT_MS,
            "auto.commit.interval.ms": 10,  # these two expose a commit or a response that is too early
            "linger.ms": 100,
        }
        command = ["env", f"PYTHONPATH={BIN.parent / 'python'}", f"KAFKA_CONFIG={json.dumps(config)}", "no_proxy=*"]
        command += [f"REGISTRY_URL=http://127.0.0.1:{registry_port}", peers.fastapi(), "-B", "-m", "uvicorn"]
        command += ["service:app", "--no-access-log", "--port", self.port]
        command += ["--app-dir", ROOT / "examples" / "fastapi-service"]
        self.service = stack.enter_context(Service(cluster.home, "billing", command))
        self.groups.append(self.service)
        self.service.start()
        self.callers = [pool.submit(self.post_orders, caller) for caller in range(CALLERS)]

    def post_orders(self, caller):
        for number in itertools.count(caller, CALLERS):
            if self.stopping.wait(0.05):
                return
            order = {"id": f"<{number}>", "customer": f"c{number % 101}", "item": "tea" if number % 9 else "gold"}
            request = "POST", "/orders", json.dumps(order), {"Content-Type": "application/json"}
            with contextlib.suppress(OSError, http.client.HTTPException):  # the service was killed
                status, text, _ = http_request(f"127.0.0.1:{self.port}", *request)
                assert status in (202, 503), f"{status} {text}"
                if status == 202:
                    self.accepted.append(order["id"])

    def await_progress(self):
        """Waits until the service accepts and handles orders, so that the next fault interrupts both."""
        goal = len(self.accepted) + ORDERS_PER_ROUND
        self.service.wait(lambda: len(self.accepted) >= goal, "it accepts orders")
        self.await_commits(self.groups, ORDERS)

    def finish(self):
        self.stopping.set()
        for caller in self.callers:
            caller.result()
        self.await_commits(self.groups, ORDERS)
        self.service.stop(*self.service.running)

    def ids_in(self, topic):
        return [re.search(r"<\d+>", record.value)[0] for record in read_records(self.cluster, topic)]

    def verify(self):
        billed, letters = self.ids_in(INVOICES), self.ids_in(DEAD_LETTERS)
        lost = set(self.accepted) - {*billed, *letters}
        assert not lost, f"{len(lost)} of {len(self.accepted)} accepted orders are lost, such as {min(lost)}"
        good = [letter for letter in letters if int(letter.strip("<>")) % 9]
        assert not good, f"{len(good)} good orders are dead letters, such as {good[0]}"
        repeats = len(billed) - len(set(billed))
        return f"{len(self.accepted)} accepted orders, none lost, {len(letters)} dead letters, {repeats} repeats"


if __name__ == "__main__":
    sys.exit(
        processing_kills.main(
            ServiceTrial, stress.argument_parser(ServiceTrial.name, __doc__, runs=4, jobs=2, rounds=12)
        )
    )
