"""Decodes Avro, and converts it from the writer's schema to the reader's.

fastavro's reader is not safe for a topic's data: it overflows the C stack on deep nesting, and believes any count of
empty items. It also fails on good records if a reader's union names a type that the writer's schema defines in place.
"""
import copy
import struct
from collections.abc import Callable
from typing import Any, NoReturn, TypeAlias

from ._avro_schema import NAMED, PACKED, RANGES, RECORDS, AvroSchema, Node, label_of, logical_reader
from ._base import read_long
from ._models import Convert, in_field

Step: TypeAlias = Callable[[bytes, int, int, list[int]], tuple[Any, int]]
"""Takes the data, a position, the depth and a cell with the number of values left. Returns a value and its end."""

_MAX_DEPTH = 100
_BASE_VALUES, _VALUES_PER_BYTE = 1 << 16, 4
_MAX_DECIMAL_BYTES = 1024  # converting one takes quadratic time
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


def _blocks(item: Step, key: Step | None = None) -> Step:
    def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        items: Any = {} if key else []
        while True:
            count, at = read_long(data, at)
            if count == 0:
                return items, at
            if count < 0:  # the block's size follows
                count, at = -count, read_long(data, at)[1]
            _spend(count, depth, left)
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


def _conversion(written: Node, wanted: Node | None) -> Convert | None:
    if wanted is None:
        return None
    promote = None if written["type"] == wanted["type"] else _PROMOTIONS[written["type"], wanted["type"]]
    if not logical_reader(wanted):
        return promote
    node = written if logical_reader(written) else wanted  # the writer knows the unit and the scale
    read, is_decimal = logical_reader(node), node["logicalType"] == "decimal"

    def convert(value: Any) -> Any:
        if is_decimal and len(value) > _MAX_DECIMAL_BYTES:
            raise ValueError(f"a decimal has more than {_MAX_DECIMAL_BYTES} bytes")
        return read(promote(value) if promote and node is wanted else value, node, None)

    return convert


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
    """`makers` has a function for some of the reader's records, by name, that replaces the record's dict."""

    def __init__(self, writer: AvroSchema, reader: AvroSchema, makers: dict[str, Convert]) -> None:
        self._writer, self._reader, self._makers = writer, reader, makers
        self._named: dict[tuple[int, int], Step] = {}
        self._step = self._compile(writer.root, reader.root)

    def decode(self, data: bytes) -> Any:
        """Ignores any bytes after the value, as Java does."""
        try:
            return self._step(data, 0, 0, [_BASE_VALUES + _VALUES_PER_BYTE * len(data)])[0]
        except (IndexError, struct.error):
            raise ValueError("the data ends too early") from None

    def _compile(self, written: Any, wanted: Any) -> Step:
        """`wanted` is None for a value that the reader drops."""
        written = self._writer.node(written)
        kind = written["type"]
        if kind == "union":
            return _choice("union", [self._compile(branch, wanted) for branch in written["branches"]])
        if wanted is not None and self._reader is self._writer:  # searching a large union takes quadratic time
            wanted = written
        elif wanted is not None:
            node = self._reader.node(wanted)
            choices = node["branches"] if node["type"] == "union" else [node]
            wanted = max(choices, key=lambda choice: _similarity(written, choice), default=node)
            if not _similarity(written, wanted):
                return _failing(f"cannot read {label_of(written)} as {' or '.join(map(label_of, choices))}")
        if kind in RECORDS or kind == "enum":
            if (key := (id(written), id(wanted))) not in self._named:
                self._named[key] = lambda *arguments: self._named[key](*arguments)  # for a record inside itself
                made = _enum(written, wanted or written) if kind == "enum" else self._record(written, wanted)
                self._named[key] = made
            return self._named[key]
        if kind == "array":
            return _blocks(self._compile(written["items"], wanted and wanted["items"]))
        if kind == "map":
            return _blocks(self._compile(written["values"], wanted and wanted["values"]), _scalar({"type": "string"}))
        if kind == "bytes" and written is self._writer.root:  # Confluent's clients write it without its length
            return _converted(lambda data, *_: (data, len(data)), _conversion(written, wanted))
        return _converted(_scalar(written), _conversion(written, wanted))

    def _record(self, written: Node, wanted: Node | None) -> Step:
        sources = {field["name"] for field in written["fields"]}
        targets, defaults = {}, {}
        for field in wanted["fields"] if wanted else ():
            if source := next((name for name in (field["name"], *field.get("aliases", ())) if name in sources), None):
                targets[source] = field
                sources.remove(source)
            elif "default" in field:
                defaults[field["name"]] = self._reader.default(field["type"], field["default"])
            else:
                return _failing(f"the reader's field {field['name']} has no default, and the writer's schema lacks it")
        pairs = [(field, targets.get(field["name"], {})) for field in written["fields"]]
        fields = [(target.get("name"), self._compile(field["type"], target.get("type"))) for field, target in pairs]
        is_mutable = any(isinstance(default, (list, dict)) for default in defaults.values())

        def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
            _spend(len(fields), depth, left)
            record = {}
            try:
                for name, read in fields:
                    record[name], at = read(data, at, depth + 1, left)
            except (ValueError, OverflowError) as error:
                raise in_field(name or "?", error) from None
            if sources:  # the dropped fields
                del record[None]
            if defaults:
                record |= copy.deepcopy(defaults) if is_mutable else defaults
            return record, at

        return _converted(step, self._makers.get(wanted["name"]) if wanted else None)
