"""Decodes Avro, and converts it from the writer's schema to the reader's.

fastavro's reader is not safe for a topic's data: it overflows the C stack on deep nesting, and believes any count of
empty items. It also fails on good records if a reader's union names a type that the writer's schema defines in place.
"""
import functools
import struct
from collections.abc import Callable
from typing import Any, NoReturn, TypeAlias

from ._avro_logical import from_logical, logical_class, to_logical
from ._avro_schema import NAMED, PACKED, RANGES, RECORDS, AvroSchema, Node, label_of
from ._base import read_long
from ._models import Choices, Convert, Loader, NamedFields, field_choices, has_literal, in_field, is_model, item_choices

Step: TypeAlias = Callable[[bytes, int, int, list[int]], tuple[Any, int]]
"""Takes the data, a position, the depth and a cell with the number of values left. Returns a value and its end."""

_MAX_DEPTH = 100
_BASE_VALUES, _VALUES_PER_BYTE = 1 << 16, 4
_UNDERLYING = {"int": int, "long": int, "string": str, "bytes": bytes, "fixed": bytes}
_PROMOTIONS: dict[tuple[str, str], Convert] = {
    **{(written, wanted): float for written in ("int", "long", "float") for wanted in ("float", "double")},
    ("int", "long"): int,
    ("string", "bytes"): str.encode,
    ("bytes", "string"): bytes.decode,
}


def _spend(count: int, depth: int, left: list[int]) -> None:
    left[0] -= count
    if left[0] < 0:
        raise ValueError("the data claims too many values for its size")
    if depth >= _MAX_DEPTH:
        raise ValueError(f"the data is nested more than {_MAX_DEPTH} levels deep")


def _failing(reason: str) -> Step:
    """A mismatch of the schemas matters only to the values that reach it."""

    def step(*_: object) -> NoReturn:
        raise ValueError(reason)

    return step


def _constant(value: object) -> Step:
    return lambda data, at, depth, left: (value, at)


def _converted(inner: Step, convert: Convert | None) -> Step:
    if convert is None:
        return inner

    def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        value, at = inner(data, at, depth, left)
        return convert(value), at

    return step


def _scalar(node: Node) -> Step:
    kind = node["type"]
    if kind == "null":
        return _constant(None)
    if kind in PACKED:
        packed = PACKED[kind]
        return lambda data, at, depth, left: (packed.unpack_from(data, at)[0], at + packed.size)
    if kind == "long":
        return lambda data, at, depth, left: read_long(data, at)

    def read_int(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        result = read_long(data, at)
        if result[0] not in RANGES["int"]:
            raise ValueError("an int has more than 32 bits")
        return result

    def read_bytes(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        size, at = (node["size"], at) if kind == "fixed" else read_long(data, at)
        value = data[at : at + size]
        if len(value) != size:
            raise IndexError
        return value.decode() if kind == "string" else value, at + size

    return read_int if kind == "int" else read_bytes


def _choice(what: str, steps: list[Step]) -> Step:
    def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        index, at = read_long(data, at)
        if not 0 <= index < len(steps):
            raise ValueError(f"the data has the invalid {what} index {index}")
        return steps[index](data, at, depth, left)

    return step


def _blocks(item: Step, key: Step | None = None, packed: struct.Struct | None = None) -> Step:
    def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        items: Any = {} if key else []
        while True:
            count, at = read_long(data, at)
            if count == 0:
                return items, at
            if count < 0:  # the block's size follows
                count, at = -count, read_long(data, at)[1]
            _spend(count, depth, left)
            if packed:
                items += struct.unpack_from(f"<{count}{packed.format[-1]}", data, at)
                at += count * packed.size
                continue
            for _ in range(count):
                if key:
                    name, at = key(data, at, depth, left)
                    items[name], at = item(data, at, depth + 1, left)
                else:
                    value, at = item(data, at, depth + 1, left)
                    items.append(value)

    return step


def _enum(written: Node, wanted: Node) -> Step:
    known = {symbol: _constant(symbol) for symbol in wanted["symbols"]}
    default = known.get(wanted.get("default"))
    steps = [known.get(s) or default or _failing(f"the reader's enum has no symbol {s}") for s in written["symbols"]]
    return _choice("enum", steps)


def _conversion(inner: Step, written: Node, wanted: Node | None, choices: Choices) -> Step:
    if wanted is None:
        return inner
    promote = None if written["type"] == wanted["type"] else _PROMOTIONS[written["type"], wanted["type"]]
    if not (kind := logical_class(wanted)):
        return _converted(inner, promote)
    takes_underlying = _UNDERLYING[wanted["type"]] in choices
    if takes_underlying and kind not in choices:
        if logical_class(written) is kind and any(written.get(k) != wanted.get(k) for k in ("logicalType", "scale")):
            return _converted(_converted(inner, to_logical(written, True)), lambda value: from_logical(value, wanted))
        return _converted(inner, promote)
    is_required = kind in choices and not takes_underlying
    if logical_class(written):  # the writer knows the unit and the scale
        return _converted(inner, to_logical(written, is_required))
    return _converted(_converted(inner, promote), to_logical(wanted, is_required))


def _models_for(record: Node, union: list[Node], choices: Choices) -> list[Any] | None:
    """Returns the classes that a record may become, or None if they are meant for other records."""
    models = list(filter(is_model, choices))
    if named := [kind for kind in models if kind.__name__ == record["name"].rpartition(".")[2]]:
        models = named
    elif any(kind.__name__ == label_of(other).rpartition(".")[2] for kind in models for other in union):
        return None
    return models if len(models) < 2 or all(map(has_literal, models)) else None


def _sources(written: Node, wanted: Node) -> dict[str, Node]:
    """Returns the reader's field for each name of the writer's that has one. A name wins over an alias."""
    names = {field["name"] for field in written["fields"]}
    found = {field["name"]: field for field in wanted["fields"] if field["name"] in names}
    for field in wanted["fields"]:
        aliases = [alias for alias in field.get("aliases", ()) if alias in names and alias not in found]
        if aliases and field["name"] not in names:
            found[aliases[0]] = field
    return found


def _similarity(written: Node, wanted: Node) -> int:
    """Returns 0 if `wanted` cannot read `written`. In a reader's union, the first of the most similar types wins."""
    if written["type"] != wanted["type"] and not (written["type"] in RECORDS and wanted["type"] in RECORDS):
        return (written["type"], wanted["type"]) in _PROMOTIONS
    if written["type"] == "fixed" and written["size"] != wanted["size"]:
        return 0
    if written["type"] not in NAMED or written["name"] == wanted["name"]:
        return 3
    name, aliases = written["name"].rpartition(".")[2], wanted.get("aliases", ())
    return 2 if written["name"] in aliases or name in aliases else name == wanted["name"].rpartition(".")[2]


class Decoder:
    """`choices` decide between a union's classes, and between a logical type and its underlying type.

    With `for_encoder`, records keep their names and get no defaults.
    """

    def __init__(self, writer: AvroSchema, reader: AvroSchema, choices: Choices = (), for_encoder: bool = False):
        self._writer, self._reader, self._for_encoder = writer, reader, for_encoder
        self._named: dict[tuple[object, ...], Step] = {}
        self._defaults = self if reader is writer else Decoder(reader, reader)
        self._step = self._compile(writer.root, reader.root, choices)

    def decode(self, data: bytes) -> Any:
        """Ignores any bytes after the value, as Java does."""
        try:
            return self._step(data, 0, 0, [_BASE_VALUES + _VALUES_PER_BYTE * len(data)])[0]
        except (IndexError, struct.error):
            raise ValueError("the data ends too early") from None

    def _compile(self, written: Any, wanted: Any, choices: Choices) -> Step:
        """`wanted` is None for a value that the reader drops."""
        written = self._writer.node(written)
        kind = written["type"]
        if kind == "union":
            wanted = wanted if wanted is None else self._reader.node(wanted)
            return _choice("union", [self._compile(branch, wanted, choices) for branch in written["branches"]])
        union: list[Node] = []
        if wanted is not None:
            node = self._reader.node(wanted)
            union, wanted = node["branches"] if node["type"] == "union" else [node], written
            if self._reader is not self._writer:  # searching a large union takes quadratic time
                wanted = max(union, key=lambda branch: _similarity(written, branch), default=node)
            if not _similarity(written, wanted):
                return _failing(f"cannot read {label_of(written)} as {' or '.join(map(label_of, union))}")
        if kind in RECORDS:
            return self._model(written, wanted, union, choices)
        if kind == "enum":
            return self._once((id(written), id(wanted)), lambda: _enum(written, wanted or written))
        if kind == "array":
            items = self._writer.node(written["items"])
            item = self._compile(items, wanted and wanted["items"], item_choices(choices, of_map=False))
            is_same = not wanted or self._reader.node(wanted["items"])["type"] == items["type"]
            return _blocks(item, packed=PACKED.get(items["type"]) if is_same else None)
        if kind == "map":
            item = self._compile(written["values"], wanted and wanted["values"], item_choices(choices, of_map=True))
            return _blocks(item, _scalar({"type": "string"}))
        if kind == "bytes" and written is self._writer.root:  # Confluent's clients write it without its length
            return _conversion(lambda data, *_: (data, len(data)), written, wanted, choices)
        return _conversion(_scalar(written), written, wanted, choices)

    def _once(self, key: tuple[object, ...], make: Callable[[], Step]) -> Step:
        if key not in self._named:
            self._named[key] = lambda *arguments: self._named[key](*arguments)  # for a record inside itself
            self._named[key] = make()
        return self._named[key]

    def _model(self, written: Node, wanted: Node | None, union: list[Node], choices: Choices) -> Step:
        models = _models_for(wanted, union, choices) if wanted else []
        if models is None:
            return _failing(f"the record {label_of(wanted or written)} needs exactly one class of that name")
        step = self._once((id(written), id(wanted), *models), lambda: self._record(written, wanted, models or []))
        if wanted and self._for_encoder:
            return _converted(step, functools.partial(NamedFields, wanted["name"]))
        is_chosen = len(models) == 1 < sum(map(is_model, choices))
        return _converted(step, Loader(models[0]).load if is_chosen else None)

    def _default(self, field: Node, choices: Choices) -> Step:
        encoded = self._reader.default(field["type"], field["default"])
        read = self._defaults._compile(field["type"], field["type"], choices)
        return lambda data, at, depth, left: (read(encoded, 0, 0, [_BASE_VALUES])[0], at)

    def _record(self, written: Node, wanted: Node | None, models: list[Any]) -> Step:
        hints = {name: choices for kind in models for name, choices in field_choices(kind).items()}
        targets, fields = _sources(written, wanted) if wanted else {}, []
        for field in written["fields"]:
            name, kind = map(targets.get(field["name"], {}).get, ("name", "type"))
            fields.append((name, self._compile(field["type"], kind, hints.get(name or "", ()))))
        count, found = len(fields), {name for name, _ in fields}
        for field in [field for field in wanted["fields"] if field["name"] not in found] if wanted else ():
            if "default" not in field:
                return _failing(f"the reader's field {field['name']} has no default, and the writer's schema lacks it")
            if not self._for_encoder:
                fields.append((field["name"], self._default(field, hints.get(field["name"], ()))))

        def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
            _spend(count, depth, left)
            record = {}
            try:
                for name, read in fields:
                    record[name], at = read(data, at, depth + 1, left)
            except (ValueError, OverflowError) as error:
                raise in_field(name or "?", error) from None
            if None in found:  # the dropped fields
                del record[None]
            return record, at

        return step
