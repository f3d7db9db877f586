"""Parses an Avro schema with fastavro, and gives its parts one form."""
import json
from collections.abc import Iterator
from struct import Struct
from typing import Any, TypeAlias

from ._base import needs_extra, parsing_schema
from ._registry import Imports, Schema

with needs_extra("avro"):
    from fastavro import parse_schema
    from fastavro.read import LOGICAL_READERS

Node: TypeAlias = dict[str, Any]
RECORDS = ("record", "error")
NAMED = (*RECORDS, "enum", "fixed")
PACKED = {"boolean": Struct("?"), "float": Struct("<f"), "double": Struct("<d")}
RANGES = {"int": range(-(1 << 31), 1 << 31), "long": range(-(1 << 63), 1 << 63)}


def logical_type(node: Node) -> str:
    return f"{node['type']}-{node.get('logicalType')}"


def logical_reader(node: Node) -> Any:
    """Returns fastavro's function of a value, the node and None, if the node has a known logical type."""
    return LOGICAL_READERS.get(logical_type(node))


def label_of(node: Node) -> str:
    return str(node["name"] if node["type"] in NAMED else node["type"])


def _without_default(node: Node) -> Node:
    node.pop("default", None)
    return node


class AvroSchema:
    """A writer's schema needs no defaults. Registries hold schemas with invalid ones, and their data is readable."""

    def __init__(self, schema: Schema, imports: Imports, has_defaults: bool = True) -> None:
        self.named: dict[str, Any] = {}
        with parsing_schema():
            for text in [*(text for _, text in imports), schema.text]:
                root = json.loads(text, object_hook=None if has_defaults else _without_default)
                self.root = self.node(parse_schema(root, self.named))

    def node(self, part: Any) -> Node:
        """Returns any part of the schema as a dict with a "type"."""
        if isinstance(part, list):
            if any(isinstance(branch, list) for branch in part):
                raise ValueError("a union contains a union")
            return {"type": "union", "branches": list(map(self.node, part))}
        return part if isinstance(part, dict) else self.named.get(part) or {"type": part}

    def default(self, part: Any, value: Any) -> Any:
        """Converts a default from JSON."""
        node = self.node(part)
        if value is None:
            return None
        if node["type"] == "union":
            return self.default(next(branch for branch in node["branches"] if branch["type"] != "null"), value)
        if node["type"] in RECORDS:
            return {f["name"]: self.default(f["type"], value.get(f["name"], f.get("default"))) for f in node["fields"]}
        if node["type"] == "array":
            return [self.default(node["items"], item) for item in value]
        if node["type"] == "map":
            return {key: self.default(node["values"], item) for key, item in value.items()}
        if node["type"] in ("float", "double"):
            return float(value)
        if node["type"] in ("bytes", "fixed"):
            value = value.encode("latin-1")
        try:
            return LOGICAL_READERS[logical_type(node)](value, node, None)
        except (KeyError, ValueError, OverflowError):  # no logical type, or a placeholder such as "" for a UUID
            return value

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
