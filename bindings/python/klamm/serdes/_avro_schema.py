"""Parses an Avro schema with fastavro, and gives its parts one form."""
import contextlib
import json
import math
from collections.abc import Iterator
from struct import Struct
from typing import Any, TypeAlias

from ._base import needs_extra, parsing_schema, write_long
from ._registry import Imports, Schema

with needs_extra("avro"):
    from fastavro import parse_schema

Node: TypeAlias = dict[str, Any]
RECORDS = ("record", "error")
NAMED = (*RECORDS, "enum", "fixed")
PACKED = {"boolean": Struct("?"), "float": Struct("<f"), "double": Struct("<d")}
RANGES = {"int": range(-(1 << 31), 1 << 31), "long": range(-(1 << 63), 1 << 63)}


def with_length(data: bytes) -> bytes:
    return write_long(len(data)) + data


def block(items: list[bytes]) -> bytes:
    return write_long(len(items)) + b"".join(items) + b"\0" if items else b"\0"


def label_of(node: Node) -> str:
    return str(node["name"] if node["type"] in NAMED else node["type"])


def _is_valid_decimal(node: Node) -> bool:
    precision, scale = node.get("precision"), node.get("scale", 0)
    most = math.log10(2) * (8 * node["size"] - 1) if node.get("type") == "fixed" else math.inf
    return type(precision) is int and type(scale) is int and 0 <= scale <= precision and 0 < precision <= most


def _lenient(node: Node) -> Node:
    """Drops an invalid logical type, as the specification demands."""
    name = node.get("logicalType")
    if (name == "decimal" and not _is_valid_decimal(node)) or (name == "duration" and node.get("size") != 12):
        del node["logicalType"]
    return node


def _without_default(node: Node) -> Node:
    node.pop("default", None)
    return _lenient(node)


class AvroSchema:
    """A writer's schema needs no defaults. Registries hold schemas with invalid ones, and their data is readable."""

    def __init__(self, schema: Schema, imports: Imports, has_defaults: bool = True) -> None:
        self.named: dict[str, Any] = {}
        with parsing_schema():
            for text in [*(text for _, text in imports), schema.text]:
                root = json.loads(text, object_hook=_lenient if has_defaults else _without_default)
                self.root = self.node(parse_schema(root, self.named))

    def node(self, part: Any) -> Node:
        """Returns any part of the schema as a dict with a "type"."""
        if isinstance(part, list):
            if any(isinstance(branch, list) for branch in part):
                raise ValueError("a union contains a union")
            return {"type": "union", "branches": list(map(self.node, part))}
        return part if isinstance(part, dict) else self.named.get(part) or {"type": part}

    def default(self, part: Any, value: Any) -> bytes:
        """Encodes a default from JSON. In a union, it has the first type that fits."""
        node = self.node(part)
        match node["type"], value:
            case "union", _:
                for index, branch in enumerate(node["branches"]):
                    with contextlib.suppress(ValueError):
                        return write_long(index) + self.default(branch, value)
            case "record" | "error", dict():
                return b"".join(self.default(f["type"], value.get(f["name"], f.get("default"))) for f in node["fields"])
            case "array", list():
                return block([self.default(node["items"], item) for item in value])
            case "map", dict():
                return block([with_length(k.encode()) + self.default(node["values"], v) for k, v in value.items()])
            case "null", None:
                return b""
            case "boolean", bool():
                return bytes([value])
            case "int" | "long", _ if type(value) is int and value in RANGES[node["type"]]:
                return write_long(value)
            case "float" | "double", _ if type(value) in (int, float, str):
                return PACKED[node["type"]].pack(float(value))
            case "enum", _ if value in node["symbols"]:
                return write_long(node["symbols"].index(value))
            case "string" | "bytes", str():
                return with_length(value.encode("utf-8" if node["type"] == "string" else "latin-1"))
            case "fixed", str() if len(value) == node["size"]:
                return bytes(value, "latin-1")
        raise ValueError(f"the default {value!r} is not a valid {label_of(node)}")

    def alternatives(self) -> Iterator[list[str]]:
        """Yields the names of the records in each union that has several."""
        pending = [field["type"] for node in self.named.values() for field in node.get("fields", ())]
        pending.append(self.root)
        while pending:
            node = self.node(pending.pop())
            if node["type"] in ("array", "map"):
                pending.append(node["items" if node["type"] == "array" else "values"])
            elif node["type"] == "union":
                pending += node["branches"]
                if len(names := [branch["name"] for branch in node["branches"] if branch["type"] in RECORDS]) > 1:
                    yield names
