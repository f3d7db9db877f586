#!/usr/bin/env python3
"""Measures Avro against Apache's Java and C libraries, and the registry. A full run writes docs/bench/serdes.md."""
import collections
import contextlib
import json
import pathlib
import re
import statistics
import subprocess
import tempfile
import time

from klammtest import peers
from klammtest.run import BIN, run, running, stop_cleanly
from klammtest.web import read_url

import machine
from brokers import one_broker
from goals import verdict
from program import Page, Parser
from report import spread, table, times

SOURCES = pathlib.Path(__file__).with_name("serdes_peers")
STATUS = {"type": "enum", "name": "Status", "symbols": ["NEW", "PACKED", "SHIPPED"]}
TYPES = dict(id="long", customer="string", item="string", quantity="int", cents="long", weight="double", paid="boolean")
TYPES.update(status=STATUS, created="long", note=["null", "string"])
FIELDS = [{"name": name, "type": type} for name, type in TYPES.items()]
NEW_FIELDS = [{"name": "currency", "type": "string", "default": "EUR"}, *FIELDS[6:], *FIELDS[:5]]
OPERATIONS = {"encode": "encode", "decode": "decode", "evolved": "decode, evolved reader"}
JAVA = ["Java, generic", "Java, generated class", "Java, generated class with custom coders"]


def record(name, fields, **more):
    return json.dumps({"type": "record", "name": name, "namespace": "shop", "fields": fields, **more})


def request(url, body=None):
    return json.loads(read_url(url, body and json.dumps(body), **{"Content-Type": "application/json"}))


@contextlib.contextmanager
def registry(broker, subjects=0):
    """Yields the URL, the process id, and the milliseconds until the registry has listed its subjects."""
    command = [BIN / "klamm", "registry", "--bootstrap-server", broker.bootstrap, "--port", "0"]
    begin = time.monotonic()
    with running(*command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        line = process.stdout.readline().decode()
        url = re.search(r"http://[\w.]+:\d+", line)
        assert url and len(request(f"{url[0]}/subjects")) == subjects, line
        yield url[0], process.pid, machine.ms_since(begin)
        stop_cleanly(process, "the registry")


def build_peers(folder, schemas):
    """Returns the commands of the C and Java programs."""
    run("gcc", "-O2", SOURCES / "libavro.c", "-lavro", "-o", folder / "libavro")
    class_path = ["-cp", f"{peers.avro()}:{folder}"]
    java = ["java", *class_path, "-XX:+UseSerialGC", "-Dorg.apache.avro.SERIALIZABLE_PACKAGES=shop", "AvroBench"]
    run("javac", *class_path, "-d", folder, SOURCES / "AvroBench.java")
    for schema in schemas:
        (folder / "order.avsc").write_text(schema)
        run(*java, folder / "order.avsc", folder)
    run("javac", *class_path, *folder.glob("shop/*.java"))
    return folder / "libavro", java


def codec_figures(folder, url, seconds):
    """Returns the least nanoseconds for each program and operation. The programs print these three columns."""
    schemas = record("Order", FIELDS), record("NewOrder", NEW_FIELDS, aliases=["Order"])
    libavro, java = build_peers(folder, schemas)
    arguments = [*schemas, folder / "records", seconds]
    figures = collections.defaultdict(dict)
    for mode in JAVA:
        native = [[BIN / "bench-avro", *arguments, url], [libavro, *arguments]]
        for command in [*native * 3, [*java, *arguments, mode]]:
            for line in run(*command).stdout.decode().splitlines():
                name, operation, figure = line.split("\t")
                figures[name][operation] = min(float(figure), figures[name].get(operation, float(figure)))
    return figures


def codec_tables(quick):
    with tempfile.TemporaryDirectory() as folder, one_broker() as broker, registry(broker) as (url, _, _):
        figures = codec_figures(pathlib.Path(folder), url, 0.001 if quick else 0.08)
    rows = [[name, *(f"{row[key]:.0f}" if key in row else "" for key in OPERATIONS)] for name, row in figures.items()]
    yield table(["CPU time per record (ns)", *OPERATIONS.values()], rows)
    rows = []
    for name in (name for name in figures if name.startswith("Klamm")):
        for key, title in OPERATIONS.items():
            others = [figures[JAVA[0]][key], min(figures[mode][key] for mode in JAVA), figures["C"].get(key)]
            ratios = [other and other / figures[name][key] for other in others]
            rows.append([f"{name}: {title}", *map(times, ratios), verdict(min(filter(None, ratios)) >= 2)])
    yield table(["times as fast as", JAVA[0], "the fastest Java", "C", "goal: 2× each"], rows)


def start_registry(broker, subjects):
    with registry(broker, subjects) as (_, pid, milliseconds):
        time.sleep(0.3)
        return milliseconds, machine.memory(pid, "VmRSS")


def registry_rows(quick):
    rounds, count = (1, 10) if quick else (5, 1000)
    first = []
    for _ in range(rounds):
        with one_broker() as broker:
            first.append(start_registry(broker, 0))
    with one_broker() as broker:
        with registry(broker) as (url, _, _):
            for i in range(count):
                request(f"{url}/subjects/t{i}-value/versions", {"schema": record(f"Order{i}", FIELDS)})
        again = [start_registry(broker, count) for _ in range(rounds)]
    for title, samples in (("first start", first), (f"restart with {count:,} schemas", again)):
        cells = [title]
        for figures, goal in zip(zip(*samples), (100, 20)):  # milliseconds and megabytes
            cells += [spread(figures), verdict(statistics.median(figures) <= goal)]
        yield cells


def main():
    options = Parser("serdes", __doc__, "--quick", "--busy-ok", example="--quick").start()
    page = Page("serdes.md", options)
    titles = ["`klamm registry`", "first response (ms)", "goal: 100 ms", "idle memory (MB)", "goal: 20 MB"]
    page.publish(*codec_tables(options.quick), table(titles, registry_rows(options.quick)))


if __name__ == "__main__":
    main()
