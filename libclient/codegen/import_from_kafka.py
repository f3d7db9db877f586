#!/usr/bin/env python3
"""Writes the .kdef files from the message definitions inside Kafka's jars.

    import_from_kafka.py JARS SCHEMA_DIRECTORY

Used once per Kafka release that we follow: import, then look at `git diff` and at the difference that
check_against_kafka.py prints. Existing fields keep their comments. Write one for each new field; the generator
fails until you do. Other comments are lost. The records of tiered storage (RemoteLog*, RemotePartition*) are left out.
"""

import pathlib
import sys

from kafka_json import kafka_messages
from kdef_parser import schema_files
from model import ALL, snake

RETIRED = "# APIs that brokers no longer serve. Their keys stay reserved.\n\n"


def field_words(f):
    words = [f.name, f"[{f.type}]" if f.array else f.type]
    if not f.nullable.empty():
        words[1] += "?" if f.nullable == f.versions else f"?{f.nullable}"
    if f.versions != ALL:
        words.append(str(f.versions))
    if f.tag is not None:
        words += ["tag", str(f.tag)] + ([] if f.tagged == f.versions else [str(f.tagged)])
    if f.entity:
        words.append(f.entity)
    words += [word for word, on in (("key", f.map_key), ("ignorable", f.ignorable), ("zerocopy", f.zero_copy)) if on]
    if f.flexible is not None:
        words += ["flexible", str(f.flexible)]
    if f.default is not None:
        words += ["=", f.default]
    return words


def field_lines(fields, indent):
    rows = [(f, field_words(f)) for f in fields]
    names = max((len(words[0]) for _, words in rows), default=0)
    types = max((len(words[1]) for _, words in rows), default=0)
    lines = []
    for f, words in rows:
        lines.append(("  " * indent + f"{words[0]:<{names}} {words[1]:<{types}} " + " ".join(words[2:])).rstrip())
        if f.doc:
            lines[-1] += f" # {f.doc}"
        if f.fields is not None:
            lines += field_lines(f.fields, indent + 1)
    return lines


def body_lines(message):
    lines = []
    for common in message.commons:
        lines.append(f"  struct {common.name}" + ("" if common.versions == ALL else f" {common.versions}"))
        lines += field_lines(common.fields, 2)
    return aligned(lines + field_lines(message.fields, 1))


def aligned(lines):
    """Moves the comments into one column."""
    rows = [line.partition(" # ") for line in lines]
    width = max((len(code) for code, _, _ in rows), default=0)
    return [f"{code:<{width}}  # {doc}" if doc else code for code, _, doc in rows]


def keep_meanings(messages, files):
    """Copies the field descriptions in `files` to the same fields in `messages`."""
    meanings = {(m.name, owner, f.name): f.doc for file in files for m in file.messages for owner, f in m.all_fields()}
    for message in messages:
        for owner, f in message.all_fields():
            f.doc = meanings.get((message.name, owner, f.name), "")


def head(message, kind, name):
    words = [kind] + ([str(message.key)] if message.key is not None else []) + [name]
    text = " ".join(words) + f"  versions {message.versions}"
    if not message.versions.empty():
        text += f"  flexible {message.flexible}"
    if message.listeners:
        text += "  listeners " + " ".join(message.listeners)
    return text + ("  unstable" if message.unstable else "")


def stem_of(message):
    """A coordinator's key and value share a file."""
    name = message.name
    if message.kind.startswith("coordinator"):
        name = name[: -len("Key")] if name.endswith("Key") else name[: -len("Value")]
    return snake(name)


def main():
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    messages = kafka_messages(pathlib.Path(sys.argv[1]))
    out = pathlib.Path(sys.argv[2])
    (out / "records").mkdir(parents=True, exist_ok=True)
    keep_meanings(messages.values(), schema_files(out))
    files = {}
    retired = ""
    for name in sorted(messages, key=lambda n: (messages[n].kind, messages[n].key or 0, n)):
        message = messages[name]
        if message.kind == "request":
            api, response = name[: -len("Request")], messages[name[: -len("Request")] + "Response"]
            if (response.versions, response.flexible, response.key) != (
                message.versions,
                message.flexible,
                message.key,
            ):
                sys.exit(f"{name}: versions of request and response differ; the grammar cannot express that")
            if message.versions.empty():
                retired += head(message, "api", api) + "\n"
                continue
            lines = (
                [head(message, "api", api), "", "request"]
                + body_lines(message)
                + ["", "response"]
                + body_lines(response)
            )
            files[f"{message.key:02d}_{snake(api)}.kdef"] = lines
        elif message.kind == "header":
            files.setdefault("headers.kdef", []).extend(
                [head(message, message.kind, name)] + body_lines(message) + [""]
            )
        elif message.kind != "response":
            lines = files.setdefault(f"records/{stem_of(message)}.kdef", [])
            lines += ([""] if lines else []) + [head(message, message.kind, name)] + body_lines(message)
    for path, lines in files.items():
        (out / path).write_text("\n".join(lines).rstrip() + "\n", encoding="utf-8")
    (out / "retired.kdef").write_text(RETIRED + retired, encoding="utf-8")
    print(f"{len(files) + 1} files, {len(messages)} messages")


if __name__ == "__main__":
    main()
