#!/usr/bin/env python3
"""Checks the `support` column of the broker's config.def against the code. The broker's warnings depend on that column.

A key has an effect if the code names it, or if it is the synonym of a topic key that has one. A dynamic value has an
effect only through such a synonym, if the code asks a ConfigView for the key, or if it belongs to a key store.
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
SOURCES = ROOT / "broker-ref" / "src"
ROW = re.compile(
    r'^KLAMM_(BROKER|TOPIC|GROUP)\("([^"]+)".*?, (Yes|FileOnly|NotYet|NotNeeded|Rejected), "?([\w.]*)"?,', re.M
)
# These files only validate or describe the keys that they name.
NOT_READERS = {"file_check.cc", "group_keys.cc", "ignored_keys.cc", "configs_control.cc", "effective_config.cc"}
# The code builds these names from parts, or converts their unit in effective_config.cc.
READ_INDIRECTLY = {
    "follower.replication.throttled.replicas",
    "leader.replication.throttled.replicas",
    "log.flush.scheduler.interval.ms",
    "log.retention.hours",
    "log.retention.minutes",
    "log.roll.hours",
    "log.roll.jitter.hours",
}


def main():
    client = ROOT / "libclient" / "src"
    paths = [*SOURCES.rglob("*"), *(client / "security").rglob("*"), client / "net" / "tls" / "settings.cc"]
    code = "".join(path.read_text() for path in paths if path.suffix in (".h", ".cc") and path.name not in NOT_READERS)
    table = "".join((SOURCES / "config" / name).read_text() for name in ("config.def", "group_keys.def"))
    rows = ROW.findall(table)
    assert len(rows) == table.count("\nKLAMM_"), "a row was not understood"
    read = set(re.findall(r'"([a-z][\w.]+)"', code)) | READ_INDIRECTLY
    dynamic = {synonym for kind, name, _, synonym in rows if kind == "TOPIC" and name in read}
    dynamic |= set(re.findall(r'(?:brokerConfig|brokerNumber|brokerReal)\("([^"]+)"\)', code))
    dynamic |= set(re.findall(r'"(ssl\.[\w.]+)"', (SOURCES / "config" / "store_keys.h").read_text()))
    problems = []
    for kind, name, support, update in rows:
        expected = ["NotYet", "NotNeeded", "Rejected"]
        if kind == "BROKER" and name in dynamic:
            expected = ["Yes"]
        elif name in read:
            expected = ["Yes" if kind != "BROKER" or update == "ReadOnly" else "FileOnly"]
        if support not in expected:
            problems.append(f"config.def: {name} is marked {support}, but the code suggests {' or '.join(expected)}")
    print("\n".join([*problems, f"configuration keys: {len(rows)} rows, {len(problems)} problems"]))
    sys.exit(1 if problems else 0)


if __name__ == "__main__":
    main()
