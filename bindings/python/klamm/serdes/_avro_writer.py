"""Encodes Avro.

fastavro's writer turns 1.7 into the long 1, and "false" into true. Checking a value first costs more than writing it
here, except in a long array of one primitive type.
"""
import contextlib
import dataclasses
import enum
import io
import math
import numbers
import struct
import uuid
from collections.abc import Collection, Mapping
from typing import Any

from ._avro_logical import from_logical, logical_class
from ._avro_schema import PACKED, RANGES, RECORDS, AvroSchema, Node, block, label_of, short_name, with_length
from ._base import Write, needs_extra, write_long
from ._class_names import NamedFields, named_fields_of
from ._models import Convert, Mismatch, WrongClass, expected, fields_of, in_field, is_model

with needs_extra("avro"):
    from fastavro import schemaless_writer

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
_LONG_ARRAY = 16
_FLOAT_UNDERFLOW = 2.0**-150  # the largest number that a float rounds to 0
_FLOAT_OVERFLOW = 2.0**128 - 2.0**103  # the smallest that it rounds to infinity


@dataclasses.dataclass(slots=True)
class Branch:
    """A union's value with the label of its type. Unlike a tuple, it cannot be mistaken for an array."""

    label: str
    value: Any


def _write_text(text: str) -> bytes:
    data = text.encode()
    return write_long(len(data)) + data


def _out_of_range(value: float) -> Mismatch:
    return Mismatch(f"{value} is out of range for a float")


def _write_float(value: float) -> bytes:
    if not _FLOAT_UNDERFLOW < abs(value) < _FLOAT_OVERFLOW and value and math.isfinite(value):
        raise _out_of_range(value)
    return PACKED["float"].pack(value)


def _as_real(value: Any, kind: str) -> float:
    """Converts a number to Python's float. Refuses an integer or a Fraction that Avro's type would round."""
    is_small_int = type(value) is int and abs(value) <= 1 << 24
    if is_small_int or not isinstance(value, numbers.Rational):
        return float(value)
    with contextlib.suppress(OverflowError):
        stored: float = PACKED[kind].unpack(PACKED[kind].pack(float(value)))[0]
        if stored.as_integer_ratio() == (value.numerator, value.denominator):
            return stored
    raise Mismatch(f"a {kind} cannot hold {value}")


_ENCODERS: dict[str, Write] = {"null": lambda _: b"", "string": _write_text, "bytes": with_length, "fixed": bytes}
_ENCODERS |= dict.fromkeys(RANGES, write_long) | {kind: packed.pack for kind, packed in PACKED.items()}
_ENCODERS["float"] = _write_float


def _scalar(node: Node, encode: Write) -> Write:
    kind, logical = str(node["type"]), logical_class(node)
    classes = _PRIMITIVES[{"enum": "string", "fixed": "bytes"}.get(kind, kind)]
    usual, name = classes[0], node["logicalType"] if logical else node.get("name", kind)
    allowed: range | frozenset[str] | None = None
    if usual is int:
        allowed = RANGES[kind]
    elif kind == "enum":
        allowed = frozenset(node["symbols"])
    size = node["size"] if kind == "fixed" else None

    def write(value: Any) -> bytes:
        if type(value) is not usual:
            if logical and isinstance(value, logical):
                value = from_logical(value, node)
            if isinstance(value, enum.Enum):
                return write(value.value)
            if kind == "string" and isinstance(value, uuid.UUID):
                value = str(value)
            if isinstance(value, bool) or not isinstance(value, classes):
                raise expected(name, value)
            if usual is float:
                value = _as_real(value, kind)
            elif usual is not str:  # a subclass's __str__() may return other text
                value = usual(value)
        if (allowed is not None and value not in allowed) or (size is not None and len(value) != size):
            raise Mismatch(f"{value!r} is not a valid {name}")
        if logical is uuid.UUID and str(uuid.UUID(value)) != value.lower():
            raise Mismatch(f"{value!r} is not in a UUID's standard form: pass a uuid.UUID")
        return encode(value)

    if usual is int:
        least, limit = RANGES[kind].start, RANGES[kind].stop
        return lambda value: encode(value) if type(value) is int and least <= value < limit else write(value)
    return write


class _Encoded(bytes):
    """A field's default."""


def _shortcuts(schema: AvroSchema, node: Node) -> dict[type, tuple[bytes, Write]]:
    """Returns the classes whose instances need no check and no search, each with its union index and its encoder."""
    found: dict[type, tuple[bytes, Write]] = {_Encoded: (b"", bytes)}
    is_union = node["type"] == "union"
    for index, branch in enumerate(schema.branches(node)):
        if (kind := branch["type"]) in ("enum", "fixed"):  # it takes some of the strings or bytes
            break
        if kind in ("null", "boolean", "double", "string", "bytes") and not logical_class(branch):
            found[_PRIMITIVES[kind][0]] = write_long(index) if is_union else b"", _ENCODERS[kind]
    return found


def _packed_array(kind: str, values: Collection[Any]) -> bytes:
    data = struct.pack(f"<{len(values)}{PACKED[kind].format[-1]}", *values)
    if kind == "float" and b"\0\0\0" in data:  # struct refuses an overflow, but turns an underflow into 0
        for value in values:
            if value and abs(value) <= _FLOAT_UNDERFLOW:
                raise _out_of_range(value)
    return write_long(len(values)) + data + b"\0"


def _array(node: Node, item: Write) -> Write:
    kind = node["type"]
    usual = _PRIMITIVES[kind][0] if kind in _PRIMITIVES and not logical_class(node) else None

    def write(value: Any) -> bytes:
        if not isinstance(value, (list, tuple, set, frozenset)):
            raise expected("a list", value)
        if usual and len(value) >= _LONG_ARRAY and set(map(type, value)) == {usual}:
            if kind in PACKED:
                return _packed_array(kind, value)
            if usual is not int or (min(value) in RANGES[kind] and max(value) in RANGES[kind]):
                out = io.BytesIO()
                schemaless_writer(out, {"type": "array", "items": kind}, list(value))
                return out.getvalue()
        return block([item(element) for element in value])

    return write


def _rank(node: Node) -> int:
    """Orders a union's types. A logical type changes the meaning of a plain value, and floats lose digits."""
    return 3 if logical_class(node) else {"double": 1, "float": 2}.get(node["type"], 0)


def _choose_record(records: list[Node], value: Any) -> str | None:
    """Returns the record with the name of the value's class, or else the only one with the value's fields."""
    name = value.name if isinstance(value, NamedFields) else type(value).__name__
    found = [record["name"] for record in records if name in (record["name"], short_name(record["name"]))]
    if not found and len(records) > 1 and (isinstance(value, NamedFields) or is_model(type(value))):
        raise Mismatch(f"the union has no record {name}: rename the class, or pass a tuple of a name and the value")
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


def _order_for_member(member: enum.Enum, enums: list[Node], labels: list[str]) -> list[str]:
    """Returns the types to try. The enum with the name of the member's class comes first, and excludes other enums."""
    named = [node for node in enums if short_name(node["name"]) == type(member).__name__]
    if named and not any(member.value in node["symbols"] for node in named):  # the class may combine several enums
        values = [other.value for other in type(member)]
        named += [node for node in enums if all(symbol in values for symbol in node["symbols"])]
    found = [node["name"] for node in named or enums if member.value in node["symbols"]]
    if len(found) > 1:
        raise Mismatch(f"the value fits {' and '.join(found)}: pass a tuple of the enum's name and the value")
    if not named:
        return labels
    names = set(map(label_of, enums))
    return [*map(label_of, named), *(label for label in labels if label not in names)]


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
            return self._union(node)
        if node["type"] == "array":
            return _array(self._schema.node(node["items"]), self.compile(node["items"]))
        if node["type"] == "map":
            key, item = self.compile({"type": "string"}), self.compile(node["values"])
            return lambda value: block([key(k) + item(v) for k, v in self._fields_of(value).items()])
        if node["type"] == "enum":
            return _scalar(node, {symbol: write_long(i) for i, symbol in enumerate(node["symbols"])}.__getitem__)
        return _scalar(node, _ENCODERS[node["type"]])

    def _record(self, node: Node) -> Write:
        names = {field["name"] for field in node["fields"]}
        defaults = {}
        for field in node["fields"]:
            with contextlib.suppress(KeyError, ValueError):  # an invalid default counts as none
                defaults[field["name"]] = _Encoded(self._schema.default(field["type"], field["default"]))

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
                for name, shortcuts, general in fields:
                    item = value[name]
                    prefix, encode = shortcuts.get(type(item), general)
                    parts.append(prefix + encode(item))
            except ValueError as error:
                raise in_field(name, error) from None
            return b"".join(parts)

        self._records[id(node)] = write
        fields = [
            (f["name"], _shortcuts(self._schema, self._schema.node(f["type"])), (b"", self.compile(f["type"])))
            for f in node["fields"]
        ]
        return write

    def _union(self, union: Node) -> Write:
        nodes, shortcuts = self._schema.branches(union), _shortcuts(self._schema, union)
        indexes = {label_of(node): write_long(index) for index, node in enumerate(nodes)}
        nodes = sorted(nodes, key=_rank)
        labels = list(map(label_of, nodes))
        branches = dict(zip(labels, map(self.compile, nodes)))
        records = [node for node in nodes if node["type"] in RECORDS]
        fields = {label_of(node): {field["name"] for field in node["fields"]} for node in records}
        enums = [node for node in nodes if node["type"] == "enum"]
        others = [label for label, node in zip(labels, nodes) if node["type"] not in RECORDS]
        only = (set(labels) - {"null"}).pop() if len(set(labels) - {"null"}) == 1 else None

        def write(value: Any) -> bytes:
            if shortcut := shortcuts.get(type(value)):
                return shortcut[0] + shortcut[1](value)
            if value is None and "null" in branches:
                return indexes["null"]
            if type(value) is Branch:
                return indexes[value.label] + branches[value.label](value.value)
            if type(value) is tuple and len(value) == 2 and value[0] in labels:
                if "array" not in branches or value[0] not in others:  # otherwise it may be an array of strings
                    return indexes[value[0]] + branches[value[0]](value[1])
            label = only
            if records and not label and (isinstance(value, Mapping) or is_model(type(value))):
                label = _choose_record(records, value)
                if type(value) is NamedFields and label and len(records) > 1 and len(value) < len(fields[label]):
                    value.check_omitted(fields[label] - value.keys())
            if label:
                return indexes[label] + branches[label](value)
            reason = None
            for label in _order_for_member(value, enums, others) if isinstance(value, enum.Enum) else others:
                try:
                    return indexes[label] + branches[label](value)
                except WrongClass:
                    pass
                except ValueError as error:
                    reason = reason or str(error)
            raise Mismatch(reason) if reason else expected(" or ".join(labels), value)

        return write


def encoder(schema: AvroSchema) -> Write:
    if schema.root["type"] == "bytes":  # Confluent's clients write it without its length
        return _scalar(schema.root, bytes)
    return _Compiler(schema).compile(schema.root)
