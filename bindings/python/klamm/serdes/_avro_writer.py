"""Encodes Avro.

fastavro's writer turns 1.7 into the long 1, and "false" into true. Checking a value first costs more than writing it
here, except in a long array of one primitive type.
"""

import contextlib
import dataclasses
import decimal
import enum
import functools
import io
import math
import numbers
import struct
import uuid
from collections.abc import Callable, Mapping
from typing import Any, NoReturn

from ._avro_logical import check_unit, from_logical, is_logical, logical_class
from ._avro_schema import PACKED, RANGES, REALS, RECORDS, AvroSchema, Node, block, label_of, with_length
from ._base import Write, needs_extra, write_long
from ._class_names import Dumped, TimeNumber, dump
from ._models import (
    TEXT_CLASSES,
    UNDECLARED,
    Context,
    Convert,
    Declared,
    Mismatch,
    Model,
    WrongClass,
    dumper_for,
    expected,
    in_field,
    is_list,
    is_model,
    is_pydantic,
    is_root_model,
    items_of,
    model_for,
    parsed,
    real_class,
)
from ._unions import Pairs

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
_NO_SCALARS = ("null", "array", "map", *RECORDS)
_LONG_ARRAY = 16
_SHORT = [write_long(number) for number in range(128)]  # saves a call for most counts and lengths
_MAX_CLASSES = 256  # for one place in a schema; a program may create classes without end


@dataclasses.dataclass(slots=True)
class Labeled:
    """A union's value with the label of its type. Unlike a tuple, it cannot be mistaken for an array."""

    label: str
    value: Any


class _Encoded(bytes):
    """A field's default."""


def _write_text(text: str) -> bytes:
    data = text.encode()
    size = len(data)
    return (_SHORT[size] if size < 128 else write_long(size)) + data


def _write_float(value: float) -> bytes:
    try:
        return PACKED["float"].pack(value)
    except OverflowError:
        raise Mismatch("the number is out of range for a float") from None


_ENCODERS: dict[str, Write] = {"null": lambda _: b"", "string": _write_text, "bytes": with_length, "fixed": bytes}
_ENCODERS |= dict.fromkeys(RANGES, write_long) | {kind: packed.pack for kind, packed in PACKED.items()}
_ENCODERS["float"] = _write_float


def _unwrapped(value: Any, node: Node, logical: type | None) -> Any:
    """Returns the plain value that an object stands for in this type, or else the object."""
    if isinstance(value, TimeNumber) and is_logical(node):
        check_unit(value, value.time, node)
    if logical and isinstance(value, logical):
        value = from_logical(value, node)
    if isinstance(value, enum.Enum):
        return _unwrapped(value.value, node, logical)
    if isinstance(value, uuid.UUID) and (node["type"] == "string" or node.get("logicalType") == "uuid"):
        return str(value) if node["type"] == "string" else value.bytes
    is_numpy_bool = getattr(getattr(value, "dtype", None), "kind", None) == "b" and not getattr(value, "ndim", 0)
    return bool(value) if is_numpy_bool else value


def _substitute(value: Any, nodes: list[Node], declared: Declared) -> Any:
    """Converts a value of a class that none of the types takes, such as a URL, or 2.0 for a long."""
    kinds = {node["type"] for node in nodes}
    if "string" in kinds and value is not None and (text := declared.text_for(value)) is not None:
        return text
    if isinstance(value, (numbers.Real, decimal.Decimal)) and not isinstance(value, bool) and math.isfinite(value):
        if not kinds.isdisjoint(RANGES) and value == math.floor(value):
            return math.floor(value)
        if not kinds.isdisjoint(REALS):
            return float(value)
    names = [node["logicalType"] if logical_class(node) else label_of(node) for node in nodes]
    raise expected(" or ".join(names), value)


def _scalar(node: Node, encode: Write, declared: Declared | None) -> Write:
    """Without `declared`, it makes no substitute, because another type of its union may take the value itself."""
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
            value = _unwrapped(value, node, logical)
            if not isinstance(value, classes) or (isinstance(value, bool) and usual is not bool):
                if declared is None:
                    raise expected(name, value)
                value = _substitute(value, [node], declared)
            if usual is not str:  # a subclass's __str__() may return other text
                value = usual(value)

        if (allowed is not None and value not in allowed) or (size is not None and len(value) != size):
            raise Mismatch(f"the value is not a valid {name}")
        if logical is uuid.UUID:
            parsed(uuid.UUID, value, "UUID")
        return encode(value)

    if usual is int:
        least, limit = RANGES[kind].start, RANGES[kind].stop

        def write_integer(value: Any) -> bytes:
            if type(value) is not int or not least <= value < limit:
                return write(value)
            return _SHORT[value] if 0 <= value < 128 else write_long(value)

        return write_integer
    return write


def _shortcuts(schema: AvroSchema, node: Node) -> dict[type, tuple[bytes, Write]]:
    """Returns the classes whose instances need no check and no search, each with its union index and its encoder."""
    found: dict[type, tuple[bytes, Write]] = {_Encoded: (b"", bytes)}
    is_union, has_named_scalar = node["type"] == "union", False
    for index, branch in enumerate(schema.branches(node)):
        kind = branch["type"]
        has_named_scalar |= kind in ("enum", "fixed")  # it takes some of the strings or bytes
        is_free = kind in ("null", "boolean", "double") or (kind in ("string", "bytes") and not has_named_scalar)
        if is_free and not logical_class(branch):
            found[_PRIMITIVES[kind][0]] = write_long(index) if is_union else b"", _ENCODERS[kind]
    return found


def _array(node: Node, item: Write) -> Write:
    kind = node["type"]
    usual = _PRIMITIVES[kind][0] if kind in _PRIMITIVES and not logical_class(node) else None

    def write(value: Any) -> bytes:
        if type(value) is not list and not is_list(type(value)):
            raise expected("a list", value)
        items = value if type(value) is list else items_of(value)

        if usual and len(items) >= _LONG_ARRAY and set(map(type, items)) == {usual}:
            if kind in PACKED:
                with contextlib.suppress(OverflowError):  # the slow way names the number
                    data = struct.pack(f"<{len(items)}{PACKED[kind].format[-1]}", *items)
                    return write_long(len(items)) + data + b"\0"
            elif usual is not int or (min(items) in RANGES[kind] and max(items) in RANGES[kind]):
                out = io.BytesIO()
                schemaless_writer(out, {"type": "array", "items": kind}, items)
                return out.getvalue()
        return block(list(map(item, items)))

    return write


def _map(item: Write, declared: Declared) -> Write:
    write_text = _scalar({"type": "string"}, _write_text, UNDECLARED)

    def write_key(key: Any) -> bytes:
        if declared.mappings and isinstance(key, int):  # the reader parses it for the same annotation
            return _write_text(str(int(key)))
        return write_text(key)

    def write(value: Any) -> bytes:
        entries = value if isinstance(value, dict) else _dumper(value.__class__, declared)(value)
        return block([write_key(key) + item(element) for key, element in entries.items()])

    return write


def _dumper(kind: Any, declared: Declared) -> Convert:
    return functools.partial(dump, declared=declared) if is_pydantic(kind) else dumper_for(kind, "python")


def _per_class(make: Callable[[Any], Write]) -> Write:
    """Compiles a function for each class when it first appears. A dump counts as the class that it came from."""
    find = functools.lru_cache(_MAX_CLASSES)(make)
    return lambda value: find(value.kind if type(value) is Dumped else value.__class__)(value)


def _refusing_lost_classes(write: Write, nodes: list[Node], declared: Declared) -> Write:
    """A UUID or a time that is written as plain text would come back as a str, if its annotation also allows that."""
    kept = list(map(logical_class, nodes))
    lost = tuple(kind for kind in TEXT_CLASSES if kind in declared.types and kind not in kept)
    if not lost or str not in declared.types or "string" not in map(label_of, nodes):
        return write

    def checked(value: Any) -> bytes:
        if real_class(type(value)) in lost:
            advice = "add its logical type to the schema, or pass a str"
            raise Mismatch(f"a {type(value).__name__} in {declared} would come back as a str: {advice}")
        return write(value)

    return checked


def _rank(node: Node) -> int:
    """Orders a union's types. A logical type changes the meaning of a plain value, and floats lose digits."""
    return 3 if logical_class(node) else {"double": 1, "float": 2}.get(node["type"], 0)


def _record_chooser(
    schema: AvroSchema, records: list[Node], prefers_exact: bool, fills_nulls: bool
) -> Callable[[Any], str | None]:
    """Returns a function that finds the only record that fits a dict's keys and symbols.

    With `fills_nulls`, a dict may omit a nullable field that has no default.
    """
    shapes, lenient_shapes, symbols = [], [], {}
    for record in records:
        types = {field["name"]: schema.node(field["type"]) for field in record["fields"]}
        required = {field["name"] for field in record["fields"] if "default" not in field}
        nullable = {key for key, node in types.items() if "null" in map(label_of, schema.branches(node))}
        shapes.append((record["name"], required, set(types)))
        lenient_shapes.append((record["name"], required - nullable, set(types)))
        symbols[record["name"]] = {key: node["symbols"] for key, node in types.items() if node["type"] == "enum"}

    def has_symbols(value: Any, name: str) -> bool:
        pairs = [(value[key], allowed) for key, allowed in symbols[name].items() if key in value]
        return all(getattr(item, "value", item) in allowed for item, allowed in pairs)

    def choose(value: Any) -> str | None:
        keys = value.keys()
        found = [name for name, required, allowed in shapes if required <= keys <= allowed]
        if fills_nulls and not (found and prefers_exact):
            found = [name for name, required, allowed in lenient_shapes if required <= keys <= allowed]
        if len(found) > 1:
            found = [name for name in found if has_symbols(value, name)] or found
        if len(found) > 1 and prefers_exact:
            found = [name for name, _, allowed in shapes if keys == allowed and name in found] or found
        if len(found) > 1:
            raise Mismatch(f"the value fits {' and '.join(found)}: pass a tuple of the record's name and the value")
        return found[0] if found else None

    return choose


class _Union:
    """Chooses a value's type among several. `writers` has a function for each label, which also writes the index."""

    def __init__(self, schema: AvroSchema, nodes: list[Node], writers: dict[str, Write], declared: Declared) -> None:
        self._schema, self._writers, self._declared = schema, writers, declared
        self._records = [node for node in nodes if node["type"] in RECORDS]
        self._enums = [node for node in nodes if node["type"] == "enum"]
        self._scalars = sorted((node for node in nodes if node["type"] not in _NO_SCALARS), key=_rank)

    def writer_for(self, kind: Any) -> Write:
        """`kind` is None for a custom serializer's dict."""
        if kind is Labeled:
            return lambda value: self._writers[value.label](value.value)
        if kind is tuple:
            return self._write_tuple
        model = kind and model_for(kind, self._declared)
        if model and self._records:
            return self._writer_for_model(model)
        if model or kind is None or issubclass(kind, Mapping):
            return self._writer_for_mapping(is_callers=kind is not None)
        if is_list(kind):
            return self._writers.get("array", self._refuse)
        if self._enums and isinstance(kind, enum.EnumType):
            return self._writer_for_enum(kind)

        nodes = [node for node in self._scalars if issubclass(kind, logical_class(node) or ())] or self._scalars
        if self._declared.enums:  # for an enum's symbol, the class would have given a member
            nodes = sorted(nodes, key=lambda node: node["type"] == "enum")
        return functools.partial(self._write_scalar, nodes)

    def _refuse(self, value: Any) -> NoReturn:
        raise expected(" or ".join(self._writers), value)

    def _write_tuple(self, value: tuple[Any, ...]) -> bytes:
        is_pair = len(value) == 2 and isinstance(value[0], str) and value[0] in self._writers
        if is_pair and ("array" not in self._writers or value[0] in map(label_of, self._records)):  # or two strings
            return self._writers[value[0]](value[1])
        if "array" not in self._writers:
            raise Mismatch(f"a tuple must have a value after one of the names {', '.join(self._writers)}")
        return self._writers["array"](value)

    def _pairs(self, classes: list[Any], nodes: list[Node], may_stay_plain: bool) -> Pairs:
        return Pairs(classes, list(map(self._schema.as_branch, nodes)), may_stay_plain)

    def _only(self, names: list[str], kind: object, nodes: list[Node]) -> Write:
        if len(names) == 1:
            return self._writers[names[0]]
        raise Mismatch(
            f"cannot tell whether {kind} is {' or '.join(names or map(label_of, nodes))}: give the class a type's name,"
            " add its type to the schema, or let to_dict return a tuple of the name and the value"
        )

    def _writer_for_model(self, model: Model) -> Write:
        models = self._declared.models
        if model not in models:  # it stands in for its base
            models = [other for other in models if not issubclass(model.kind, other.kind)] + [model]
        return self._only(self._pairs(models, self._records, False).names_for(model), model, self._records)

    def _writer_for_enum(self, kind: Any) -> Write:
        enums = list(dict.fromkeys([*self._declared.enums, kind]))
        names = self._pairs(enums, self._enums, True).names_for(kind)
        others = [node for node in self._scalars if node["type"] != "enum"]
        if others and not names:
            return functools.partial(self._write_scalar, others)
        return self._only(names, kind.__name__, self._enums)

    def _writer_for_mapping(self, is_callers: bool) -> Write:
        """A custom serializer may omit fields, so an exact fit says nothing about its dict."""
        records, declared, otherwise = self._records, self._declared, self._writers.get("map")
        if not otherwise and len(records) < 2:
            return self._writers[label_of(records[0])] if records else self._refuse

        # A dict that is written as a class's record would come back as that class.
        if is_callers and declared.mappings and declared.models:
            pairs = self._pairs(declared.models, records, True)
            records = [record for record in records if not pairs.classes_for(record["name"])]

        # If we filled in nulls next to a map, a dict that is meant for the map could become a record.
        choose = _record_chooser(self._schema, records, prefers_exact=is_callers, fills_nulls=not otherwise)

        def write(value: Any) -> bytes:
            if name := records and choose(value):
                return self._writers[name](value)
            if not otherwise:
                raise Mismatch(f"the value has the fields of none of {', '.join(map(label_of, self._records))}")
            return otherwise(value)

        return write

    def _write_scalar(self, nodes: list[Node], value: Any) -> bytes:
        reason = None
        for node in nodes:
            try:
                return self._writers[label_of(node)](value)
            except WrongClass:
                pass
            except ValueError as error:
                reason = reason or error
        if reason:
            raise reason
        if not nodes:
            self._refuse(value)

        # A substitute is text or a number for one of these types, so this recurses only once.
        nodes = [node for node in self._scalars if node["type"] != "enum"] or nodes
        return self._write_scalar(nodes, _substitute(value, nodes, self._declared))


class _Compiler:
    def __init__(self, schema: AvroSchema) -> None:
        self._schema = schema
        self._record_writer = functools.lru_cache(4096)(self._record)

    def compile(self, part: Any, declared: Declared) -> Write:
        node = self._schema.node(part)
        rivals = declared.models if node["type"] in RECORDS else declared.enums if node["type"] == "enum" else ()
        is_choice = node["type"] == "union" or len(rivals) > 1
        write = self._union(node, declared) if is_choice else self._type(node, declared, is_alone=True)
        write = _refusing_lost_classes(write, self._schema.branches(node), declared)
        if not any(map(is_root_model, declared.members)):
            return write
        return lambda value: write(dump(value, declared) if is_root_model(value.__class__) else value)

    def _type(self, node: Node, declared: Declared, is_alone: bool) -> Write:
        kind = node["type"]
        if kind in RECORDS:
            return self._record_of_any_class(node["name"], declared)
        if kind == "array":
            return _array(self._schema.node(node["items"]), self.compile(node["items"], declared.items))
        if kind == "map":
            return _map(self.compile(node["values"], declared.values), declared)
        if kind == "enum":
            return _scalar(node, {symbol: write_long(i) for i, symbol in enumerate(node["symbols"])}.__getitem__, None)
        return _scalar(node, _ENCODERS[kind], declared if is_alone else None)

    def _union(self, union: Node, declared: Declared) -> Write:
        def with_index(index: int, node: Node) -> Write:
            prefix, write = write_long(index), self._type(node, declared, is_alone=False)
            return (lambda value: prefix + write(value)) if union["type"] == "union" else write

        nodes = self._schema.branches(union)
        writers = {label_of(node): with_index(index, node) for index, node in enumerate(nodes)}
        choose, shortcuts = _Union(self._schema, nodes, writers, declared), _shortcuts(self._schema, union)

        def writer_for(kind: Any) -> Write:
            if kind not in shortcuts:
                return choose.writer_for(kind)
            prefix, encode = shortcuts[kind]
            return lambda value: prefix + encode(value)

        return _per_class(writer_for)

    def _record_of_any_class(self, name: str, declared: Declared) -> Write:
        @functools.lru_cache(_MAX_CLASSES)
        def writers_for(kind: Any) -> tuple[Write, Convert | None]:
            to_dict = None if kind in (None, dict) else _dumper(kind, declared)
            return self._record_writer(name, kind and model_for(kind, declared), declared.context), to_dict

        def write(value: Any) -> bytes:
            if type(value) is Dumped:
                return writers_for(value.kind)[0](value)
            write_fields, to_dict = writers_for(value.__class__)
            return write_fields(to_dict(value) if to_dict else value)

        return write

    def _record(self, record: str, model: Model | None, context: Context) -> Write:
        node = self._schema.named[record]
        own = model.fields_in({field["name"] for field in node["fields"]}, is_writing=True) if model else {}
        undeclared = Declared(Any, model.context if model else context)  # such as a computed field
        fields, defaults = [], {}
        for field in node["fields"]:
            part, found = self._schema.node(field["type"]), own.get(field["name"])
            key = (found and found.written_key) or field["name"]
            general = b"", self.compile(part, found.declared if found else undeclared)
            fields.append((key, _shortcuts(self._schema, part), general))
            # As in Java and confluent-kafka, an absent field without a default is null if its type allows that.
            with contextlib.suppress(ValueError):  # an invalid default counts as none
                defaults[key] = _Encoded(self._schema.default(part, field.get("default")))
        keys = {key for key, _, _ in fields}

        def completed(value: Any) -> Any:
            if unknown := value.keys() - keys - (model.computed_keys if model else set()):
                raise Mismatch(f"{record} has no field {unknown.pop()!r}: add it to the schema, or leave it out")
            if type(value) is Dumped and (dropped := keys.intersection(value.dropped)):
                advice = f"name {model} in the annotation, or use SerializeAsAny"
                raise Mismatch(f"pydantic has dropped {model}.{min(dropped)}: {advice}")
            if missing := keys - value.keys() - defaults.keys():
                raise Mismatch(f"the field {min(missing)!r} is missing, and has no default")
            return defaults | value

        def write(value: Any) -> bytes:
            if value.keys() != keys:
                value = completed(value)
            parts = []
            try:
                for key, shortcuts, general in fields:
                    item = value[key]
                    prefix, encode = shortcuts.get(type(item), general)
                    parts.append(prefix + encode(item))
            except (ValueError, OverflowError) as error:
                raise in_field(key, error) from None
            return b"".join(parts)

        return write


def encoder(schema: AvroSchema) -> Write:
    if schema.root["type"] == "bytes":  # Confluent's clients write it without its length
        return _scalar(schema.root, bytes, None)
    compiler = _Compiler(schema)
    return _per_class(lambda kind: compiler.compile(schema.root, Declared(kind) if is_model(kind) else UNDECLARED))
