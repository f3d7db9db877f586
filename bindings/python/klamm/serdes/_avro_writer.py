"""Encodes Avro. fastavro converts the logical types.

Its own writer turns 1.7 into the long 1, and "false" into true. Checking a value first costs more than writing it here.
"""
import datetime
import decimal
import enum
import numbers
import uuid
from collections.abc import Mapping
from typing import Any

from ._avro_schema import PACKED, RANGES, RECORDS, AvroSchema, Node, label_of, logical_type
from ._base import Write, needs_extra, write_long
from ._models import Convert, Mismatch, NamedFields, expected, fields_of, in_field, is_model, named_fields_of

with needs_extra("avro"):
    from fastavro.write import LOGICAL_WRITERS

_PRIMITIVES: dict[str, tuple[type, ...]] = {
    "null": (type(None),),
    "boolean": (bool,),
    "int": (int, numbers.Integral),
    "long": (int, numbers.Integral),
    "float": (float, numbers.Real),
    "double": (float, numbers.Real),
    "string": (str,),
    "bytes": (bytes, bytearray),
}
_LOGICAL: dict[str, type] = {
    **{f"long-{local}timestamp-{unit}": datetime.datetime for local in ("", "local-") for unit in ("millis", "micros")},
    **dict.fromkeys(("int-time-millis", "long-time-micros"), datetime.time),
    **dict.fromkeys(("bytes-decimal", "fixed-decimal"), decimal.Decimal),
    "int-date": datetime.date,
    "string-uuid": uuid.UUID,
    "fixed-duration": datetime.timedelta,
}


def _with_length(data: bytes) -> bytes:
    return write_long(len(data)) + data


def _write_text(text: str) -> bytes:
    data = text.encode()
    return write_long(len(data)) + data


def _block(items: list[bytes]) -> bytes:
    return write_long(len(items)) + b"".join(items) + b"\0" if items else b"\0"


_ENCODERS: dict[str, Write] = {"null": lambda _: b"", "string": _write_text, "bytes": _with_length, "fixed": bytes}
_ENCODERS |= dict.fromkeys(RANGES, write_long) | {kind: packed.pack for kind, packed in PACKED.items()}


def _scalar(node: Node, encode: Write) -> Write:
    kind, logical = str(node["type"]), _LOGICAL.get(logical_type(node))
    classes = _PRIMITIVES[{"enum": "string", "fixed": "bytes"}.get(kind, kind)]
    usual, name = classes[0], node["logicalType"] if logical else node.get("name", kind)
    allowed = RANGES[kind] if usual is int else frozenset(node["symbols"]) if kind == "enum" else None
    size = node["size"] if kind == "fixed" else None

    def write(value: Any) -> bytes:
        if type(value) is not usual:
            if logical and isinstance(value, logical):
                value = LOGICAL_WRITERS[logical_type(node)](_check_logical(value, name), node)
            if isinstance(value, enum.Enum):
                return write(value.value)
            if isinstance(value, bool) or not isinstance(value, classes):
                raise expected(name, value)
            value = usual(value)
        if (allowed is not None and value not in allowed) or (size is not None and len(value) != size):
            raise Mismatch(f"{value!r} is not a valid {name}")
        return encode(str(uuid.UUID(value)) if logical is uuid.UUID else value)

    return write


def _check_logical(value: Any, name: str) -> Any:
    if isinstance(value, datetime.datetime):
        if name == "date":
            raise expected(name, value)
        if (value.tzinfo is None) != name.startswith("local"):
            raise Mismatch(f"{name} needs a datetime {'without' if value.tzinfo else 'with'} a time zone")
    return value


def _items(value: Any) -> Any:
    if not isinstance(value, (list, tuple, set, frozenset)):
        raise expected("a list", value)
    return value


def _choose_record(records: list[Node], value: Any) -> str | None:
    """Returns the record with the name of the value's class, or else the only one with the value's fields."""
    name = value.name if isinstance(value, NamedFields) else type(value).__name__
    found = [record["name"] for record in records if name in (record["name"], record["name"].rpartition(".")[2])]
    if len(found) != 1:
        keys, found = fields_of(value).keys(), []
        exact: list[str] = []
        for record in records:
            names = {field["name"] for field in record["fields"]}
            if keys <= names and all("default" in field or field["name"] in keys for field in record["fields"]):
                (exact if keys == names else found).append(record["name"])
        found = exact or found
    if len(found) > 1:
        raise Mismatch(f"the value fits {' and '.join(found)}: pass a tuple of the record's name and the value")
    return found[0] if found else None


class _Compiler:
    def __init__(self, schema: AvroSchema) -> None:
        self._schema = schema
        self._fields_of: Convert = named_fields_of if any(schema.alternatives()) else fields_of
        self._records: dict[int, Write] = {}

    def compile(self, node: Any) -> Write:
        node = self._schema.node(node)
        if node["type"] in RECORDS:
            return self._records.get(id(node)) or self._record(node)
        if node["type"] == "union":
            return self._union(node["branches"])
        if node["type"] == "array":
            item = self.compile(node["items"])
            return lambda value: _block([item(one) for one in (value if type(value) is list else _items(value))])
        if node["type"] == "map":
            key, item = self.compile("string"), self.compile(node["values"])
            return lambda value: _block([key(k) + item(v) for k, v in fields_of(value).items()])
        if node["type"] == "enum":
            return _scalar(node, {symbol: write_long(i) for i, symbol in enumerate(node["symbols"])}.__getitem__)
        return _scalar(node, _ENCODERS[node["type"]])

    def _record(self, node: Node) -> Write:
        names = {field["name"] for field in node["fields"]}
        defaults = {f["name"]: self._schema.default(f["type"], f["default"]) for f in node["fields"] if "default" in f}

        def write(value: Any) -> bytes:
            value = value if type(value) is dict else self._fields_of(value)
            if value.keys() != names:
                value = defaults | value
                if unknown := value.keys() - names:
                    raise Mismatch(f"{node['name']} has no field {unknown.pop()!r}")
                if missing := names - value.keys():
                    raise Mismatch(f"the field {min(missing)!r} is missing, and has no default")
            parts = []
            try:
                for name, field in fields:
                    parts.append(field(value[name]))
            except ValueError as error:
                raise in_field(name, error) from None
            return b"".join(parts)

        self._records[id(node)] = write
        fields = [(field["name"], self.compile(field["type"])) for field in node["fields"]]
        return write

    def _union(self, nodes: list[Node]) -> Write:
        indexes = {label_of(node): write_long(index) for index, node in enumerate(nodes)}
        nodes = sorted(nodes, key=lambda node: {"double": 1, "float": 2}.get(node["type"], 0))  # these lose digits
        labels = list(map(label_of, nodes))
        branches = dict(zip(labels, map(self.compile, nodes)))
        records = [node for node in nodes if node["type"] in RECORDS]
        others = [label for label, node in zip(labels, nodes) if node["type"] not in RECORDS]
        only = (set(labels) - {"null"}).pop() if len(set(labels) - {"null"}) == 1 else None

        def write(value: Any) -> bytes:
            if value is None and "null" in branches:
                return indexes["null"]
            if type(value) is tuple and len(value) == 2 and value[0] in labels:
                if "array" not in branches or value[0] not in others:  # otherwise it may be an array of strings
                    return indexes[value[0]] + branches[value[0]](value[1])
            label = only
            if not label and (isinstance(value, Mapping) or is_model(type(value))):
                label = _choose_record(records, value)
            if label:
                return indexes[label] + branches[label](value)
            for label in others:
                try:
                    return indexes[label] + branches[label](value)
                except ValueError:
                    pass
            raise expected(" or ".join(labels), value)

        return write


def encoder(schema: AvroSchema) -> Write:
    if schema.root["type"] == "bytes":  # Confluent's clients write it without its length
        return _scalar(schema.root, bytes)
    return _Compiler(schema).compile(schema.root)
