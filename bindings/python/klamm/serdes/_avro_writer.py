"""Writes Avro with fastavro, after checking the value. Alone, it turns 1.7 into the long 1, and "false" into true."""
import datetime
import decimal
import enum
import numbers
import uuid
from collections.abc import Mapping
from io import BytesIO
from typing import Any

from ._avro_schema import RANGES, RECORDS, AvroSchema, Node, label_of, logical_type
from ._base import Write, needs_extra, read_long
from ._models import Convert, Mismatch, NamedFields, expected, fields_of, in_field, is_model, named_fields_of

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
_LOGICAL: dict[str, type] = {
    **{f"long-{local}timestamp-{unit}": datetime.datetime for local in ("", "local-") for unit in ("millis", "micros")},
    **dict.fromkeys(("int-time-millis", "long-time-micros"), datetime.time),
    **dict.fromkeys(("bytes-decimal", "fixed-decimal"), decimal.Decimal),
    "int-date": datetime.date,
    "string-uuid": uuid.UUID,
    "fixed-duration": datetime.timedelta,
}


def _check_scalar(node: Node) -> Convert:
    kind, logical = str(node["type"]), _LOGICAL.get(logical_type(node))
    classes = _PRIMITIVES[{"enum": "string", "fixed": "bytes"}.get(kind, kind)]
    usual, name = classes[0], node["logicalType"] if logical else node.get("name", kind)
    allowed = RANGES[kind] if usual is int else frozenset(node["symbols"]) if kind == "enum" else None
    size = node["size"] if kind == "fixed" else None

    def check(value: Any) -> Any:
        if type(value) is not usual:
            if logical and isinstance(value, logical):
                return _check_logical(value, name)
            if isinstance(value, enum.Enum):
                return check(value.value)
            if isinstance(value, bool) or not isinstance(value, classes):
                raise expected(name, value)
            value = usual(value)
        if (allowed is not None and value not in allowed) or (size is not None and len(value) != size):
            raise Mismatch(f"{value!r} is not a valid {name}")
        return uuid.UUID(value) if logical is uuid.UUID else value

    return check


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


class _ValueCheck:
    """Checks a value and returns it for fastavro: models become dicts, and each union's branch is named."""

    def __init__(self, schema: AvroSchema) -> None:
        self._schema = schema
        self._fields_of: Convert = named_fields_of if any(schema.alternatives()) else fields_of
        self._records: dict[int, Convert] = {}
        self.check = self._compile(schema.root)

    def _compile(self, node: Any) -> Convert:
        node = self._schema.node(node)
        if node["type"] in RECORDS:
            return self._records.get(id(node)) or self._record(node)
        if node["type"] == "union":
            return self._union(node["branches"])
        if node["type"] == "array":
            item = self._compile(node["items"])
            return lambda value: [item(one) for one in (value if type(value) is list else _items(value))]
        if node["type"] == "map":
            key, item = self._compile("string"), self._compile(node["values"])
            return lambda value: {key(k): item(v) for k, v in fields_of(value).items()}
        return _check_scalar(node)

    def _record(self, node: Node) -> Convert:
        names = {field["name"] for field in node["fields"]}
        defaults = {f["name"]: self._schema.default(f["type"], f["default"]) for f in node["fields"] if "default" in f}

        def check(value: Any) -> Any:
            value = value.copy() if type(value) is dict else self._fields_of(value)
            if value.keys() != names:
                value = defaults | value
                if unknown := value.keys() - names:
                    raise Mismatch(f"{node['name']} has no field {unknown.pop()!r}")
                if missing := names - value.keys():
                    raise Mismatch(f"the field {min(missing)!r} is missing, and has no default")
            try:
                for name, field in fields:
                    value[name] = field(value[name])
            except ValueError as error:
                raise in_field(name, error) from None
            return value

        self._records[id(node)] = check
        fields = [(field["name"], self._compile(field["type"])) for field in node["fields"]]
        return check

    def _union(self, nodes: list[Node]) -> Convert:
        nodes = sorted(nodes, key=lambda node: {"double": 1, "float": 2}.get(node["type"], 0))  # these lose digits
        labels = list(map(label_of, nodes))
        branches = dict(zip(labels, map(self._compile, nodes)))
        records = [node for node in nodes if node["type"] in RECORDS]
        others = [label for label, node in zip(labels, nodes) if node["type"] not in RECORDS]
        only = (set(labels) - {"null"}).pop() if len(set(labels) - {"null"}) == 1 else None

        def check(value: Any) -> Any:
            if value is None and "null" in branches:
                return "null", None
            if type(value) is tuple and len(value) == 2 and value[0] in labels:
                if "array" not in branches or value[0] not in others:  # otherwise it may be an array of strings
                    return value[0], branches[value[0]](value[1])
            label = only
            if not label and (isinstance(value, Mapping) or is_model(type(value))):
                label = _choose_record(records, value)
            if label:
                return label, branches[label](value)
            for label in others:
                try:
                    return label, branches[label](value)
                except ValueError:
                    pass
            raise expected(" or ".join(labels), value)

        return check


def encoder(schema: AvroSchema) -> Write:
    check, wrapper = _ValueCheck(schema).check, schema.wrapper

    def encode(value: Any) -> bytes:
        out = BytesIO()
        schemaless_writer(out, wrapper, {"value": check(value)})
        return out.getvalue()

    def encode_without_length(value: Any) -> bytes:
        data = encode(value)
        return data[read_long(data, 0)[1] :]

    # Confluent's clients write a value of the schema "bytes" without its length.
    return encode_without_length if schema.root["type"] == "bytes" else encode
