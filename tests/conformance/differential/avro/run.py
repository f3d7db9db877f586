#!/usr/bin/env python3
"""Compares our Avro codec with Apache's Java library and fastavro. Each run is one random pair of schemas.

Printed schemas, verdicts, bytes, JSON and resolved values must equal Java's, and readable JSON must agree with Python's
datetime, decimal and uuid. Where the other libraries contradict each other, the report names and counts the kind of
case. Any other difference fails. fastavro gives no verdicts.
"""

# The peers take and print one line for each pair, with a tab after each column. Bytes are hexadecimal. A resolved value
# is encoded with the reader's schema. An error starts with "!".
#   in   for Java: writer, reader, renamed types, and fastavro's bytes of each value
#        for Klamm: writer, reader, the reader as Java prints it, and the JSON and Java's `blocks` of each value
#   out  printed reader, verdict, and for each value: the columns of Java or Klamm below
import collections
import functools
import io
import json
import os
import pathlib
import re
import struct
import sys

from klammtest import peers, stress
from klammtest.run import BIN, run

from generator import Case, as_json

VALUES, BATCH = 4, 2000
FAILED = "FAILED"
# `blocks` splits arrays and maps into blocks with sizes. `aliased` is resolved with an alias for each renamed type.
Java = collections.namedtuple("Java", "data json blocks resolved aliased")
Klamm = collections.namedtuple("Klamm", "data json restored readable rewritten resolved")
Output = collections.namedtuple("Output", "schema verdict values")


@functools.cache
def fastavro():
    import fastavro

    fastavro.read.LOGICAL_READERS.clear()  # the others also return the underlying types
    fastavro.write.LOGICAL_WRITERS.clear()
    return fastavro


def encoded(case):
    for value in case.values:
        out = io.BytesIO()
        fastavro().schemaless_writer(out, case.writer, value)
        yield out.getvalue().hex()


def ask(command, cases, values, columns):
    rows = ([*case.texts, *more] for case, more in zip(cases, values))
    text = "".join("\t".join([*row, "\n"]) for row in rows)
    lines = run(*command, data=text.encode(), timeout=500).stdout.decode().split("\t\n")[:-1]
    width = len(columns._fields)
    for schema, verdict, *rest in (line.split("\t") for line in lines):
        yield Output(schema, verdict, [columns(*rest[at:][:width]) for at in range(0, VALUES * width, width)])


def outcome(column):
    return None if column.startswith("!") else column


def decoded(data, writer, reader=None):
    """Returns fastavro's value, or its exception."""
    try:
        return fastavro().schemaless_reader(io.BytesIO(bytes.fromhex(data)), writer, reader)
    except Exception as error:
        return error


def leaves(first, second):
    """Yields the innermost parts in which two values differ."""
    if type(first) is type(second) is dict and first.keys() == second.keys():
        for key in first:
            yield from leaves(first[key], second[key])
    elif type(first) is type(second) is list and len(first) == len(second):
        for pair in zip(first, second):
            yield from leaves(*pair)
    elif repr(first) != repr(second):
        yield first, second


def compare_schemas(java, ours):
    if java == ours:
        return "equal to Java's"
    if outcome(ours) and repr(json.loads(java)) == repr(json.loads(ours)):
        return "same schema as Java's text; Java before 19 prints more digits"


def compare_json(java, ours):
    if java == ours:
        return "equal to Java's"
    if not java:
        return not re.sub(r'[{},]|"\w+":', "", ours) and "Java prints nothing for a record without data"
    different = list(leaves(json.loads(java), json.loads(ours)))
    if not different:
        return "same value; Java escapes emoji or prints more digits"
    if all(type(a) is type(b) is float and struct.pack("f", a) == struct.pack("f", b) for a, b in different):
        return "same float; Java before 19 prints more digits"


def compare_readable(python, ours):
    different = leaves(python, json.loads(ours))
    is_same = all(type(a) is type(b) is float and struct.pack("f", a) == struct.pack("f", b) for a, b in different)
    return is_same and "equal to Python's"


def compare_with_java(java, ours, verdict, python):
    if outcome(java.resolved) == outcome(ours):
        return "both refuse" if outcome(ours) is None else "equal"
    if outcome(ours) is not None and java.aliased == ours:
        what = "refuses" if outcome(java.resolved) is None else "ignores the field aliases of"
        return f"Java {what} a type whose name or namespace changed; equal once it has an alias for the type"
    if outcome(ours) is None and outcome(java.aliased) is None:
        return "we refuse a value of a renamed type, as Java does once it has an alias for the type"
    if (
        verdict == "INCOMPATIBLE"
        and isinstance(python, Exception)
        and re.search(r"record \S+ cannot be read as \[", ours)
    ):
        return "Java's reader takes a union's record of another name; we refuse, like Java's verdict and fastavro"


def compare_with_fastavro(case, ours, verdict, python):
    if outcome(ours) is None:
        return isinstance(python, Exception) and "both refuse"
    if isinstance(python, fastavro().read.SchemaResolutionError):
        return verdict == "INCOMPATIBLE" and "fastavro refuses a renamed record, or a change that the value avoids"
    if isinstance(python, Exception):
        return isinstance(python, TypeError) and "fastavro raises TypeError for a type that a union uses by name"
    kinds = [fastavro_difference(*pair) for pair in leaves(decoded(ours, case.reader), python)]
    return all(kinds) and min(kinds, default="equal")


def fastavro_difference(ours, theirs):
    types = type(ours), type(theirs)
    if types == (float, float) and struct.pack("f", ours) == struct.pack("f", theirs):
        return "fastavro does not round an integer that it promotes to float"
    if (types == (int, float) and float(ours) == theirs) or {*types} == {str, bytes}:
        return "fastavro promotes to an earlier branch although the union has the exact type"


def is_rescaled(ours, theirs):
    if type(ours) is type(theirs) is int:
        return any(ours in (theirs * factor, theirs // factor) for factor in (10**3, 10**6))
    if type(ours) is type(theirs) is bytes:
        return len({str(int.from_bytes(data, signed=True)).rstrip("0") for data in (ours, theirs)}) == 1


def deliberate_difference(case, java, ours, verdict):
    """Java reads a record of any name, and the others ignore logical types."""
    if outcome(ours) is None:
        if outcome(java.resolved) is None and outcome(java.aliased) is None:
            return None
        if re.search("logical type|does not fit a decimal|time is out of range", ours):
            return "we refuse a value that the reader's logical type cannot hold"
        is_renamed = "has no alias for it" in ours and verdict == "INCOMPATIBLE" and outcome(java.resolved) is not None
        return is_renamed and "Java reads a renamed record without an alias; we refuse, like Java's verdict"
    for theirs in filter(outcome, (java.aliased, java.resolved)):
        different = list(leaves(decoded(ours, case.reader), decoded(theirs, case.reader)))
        if different and all(is_rescaled(*pair) for pair in different):
            return "we convert a time's unit or a decimal's scale"


def compare(case, java, ours):
    """Yields what was compared, the kind of result (false for a failure), and details."""
    yield "printed schema", compare_schemas(java.schema, ours.schema), java.schema, ours.schema
    yield "verdict", java.verdict == ours.verdict and f"both say {java.verdict.lower()}", java.verdict
    for data, readable, theirs, own in zip(encoded(case), case.readable, java.values, ours.values, strict=True):
        python = decoded(data, case.writer, case.reader)
        is_same = data == theirs.data == own.data == own.restored == own.rewritten
        yield "bytes", is_same and "equal to Java's and fastavro's", theirs, own
        yield "JSON", compare_json(theirs.json, own.json), theirs.json, own.json
        yield "readable JSON", compare_readable(readable, own.readable), readable, own.readable
        if "at least one byte" in own.resolved:
            yield "resolved", "an empty value became a decimal, which our peer cannot write"
            continue
        if kind := deliberate_difference(case, theirs, own.resolved, java.verdict):
            yield "resolved", kind
            continue
        yield "resolved, against Java", compare_with_java(theirs, own.resolved, java.verdict, python), theirs, own
        kind = compare_with_fastavro(case, own.resolved, java.verdict, python)
        yield "resolved, against fastavro", kind, python, own
        if ours.verdict == "COMPATIBLE" and outcome(own.resolved) is None:
            yield "reading with a compatible schema", False, own


def run_batch(seeds):
    cases = [Case(seed, VALUES) for seed in seeds]
    texts = [[json.dumps(as_json(value)) for value in case.values] for case in cases]
    command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", peers.avro()]
    inputs = [[",".join(map("=".join, case.renamed.items())), *encoded(case)] for case in cases]
    java = list(ask([*command, pathlib.Path(__file__).with_name("Peer.java")], cases, inputs, Java))
    inputs = [
        [output.schema] + [column for text, value in zip(row, output.values) for column in (text, value.blocks)]
        for row, output in zip(texts, java)
    ]
    counts = collections.Counter()
    for case, theirs, ours in zip(cases, java, ask([BIN / "klamm-avro-peer"], cases, inputs, Klamm), strict=True):
        for subject, kind, *details in compare(case, theirs, ours):
            counts[subject, kind or FAILED] += 1
            if not kind and counts[subject, FAILED] <= 3:
                hint = stress.repeat_hint("conformance.differential.avro", case.number, False)
                print(f"{FAILED}: {subject}", *case.texts, *details, hint, sep="\n  ")
    return counts


def main():
    options = stress.argument_parser(
        "conformance.differential.avro", __doc__, runs=2000, jobs=1, kafka=False
    ).parse_args()
    seeds = stress.seeds(options)
    batches = [seeds[at:][:BATCH] for at in range(0, len(seeds), BATCH)]
    counts = sum(stress.run_all(run_batch, batches, options.jobs), collections.Counter())
    print(f"{options.runs} pairs of schemas, with {VALUES} values each")
    for (subject, kind), count in sorted(counts.items(), key=lambda item: (item[0][0], -item[1])):
        print(f"{count:7}  {subject}: {kind}")
    if (
        options.runs >= BATCH
        and min(counts["verdict", f"both say {word}"] for word in ("compatible", "incompatible")) < options.runs / 4
    ):
        sys.exit("the pairs lack a good mix of verdicts")
    sys.exit(any(kind == FAILED for _, kind in counts))


if __name__ == "__main__":
    if pathlib.Path(sys.executable) != peers.schemas():
        os.execv(peers.schemas(), [peers.schemas(), "-B", *sys.argv])
    main()
