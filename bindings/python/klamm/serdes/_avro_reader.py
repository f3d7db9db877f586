"""Decodes Avro, and converts it from the writer's schema to the reader's.

fastavro's reader is not safe for a topic's data: it overflows the C stack on deep nesting, and believes any count of
empty items. It also fails on good records if a reader's union names a type that the writer's schema defines in place.
"""
import contextlib
import decimal
import enum
import functools
import struct
from collections.abc import Callable
from typing import Any, NoReturn, TypeAlias, get_args

from ._avro_logical import logical_class, rescaling, to_logical
from ._avro_schema import NAMED, PACKED, RANGES, REALS, RECORDS, AvroSchema, Node, label_of, short_name
from ._avro_writer import Branch
from ._base import read_long
from ._models import (
    Choices,
    Convert,
    Loader,
    MapEntries,
    field_choices,
    fits_literals,
    has_mapping,
    in_field,
    is_model,
    item_choices,
    literals_differ,
)

Step: TypeAlias = Callable[[bytes, int, int, list[int]], tuple[Any, int]]
"""Takes the data, a position, the depth and a cell with the number of values left. Returns a value and its end."""

_MAX_DEPTH = 100
_BASE_VALUES, _VALUES_PER_BYTE = 1 << 16, 4
_BAD_BOOLEAN = "a boolean must be 0 or 1"
_DROPPED_TEXT = {"type": "bytes"}  # it need not be valid UTF-8
_UNDERLYING = {"int": int, "long": int, "string": str, "bytes": bytes, "fixed": bytes}
_PROMOTIONS: dict[tuple[str, str], Convert] = {
    **{(written, wanted): float for written in ("int", "long", "float") for wanted in REALS},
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


def _read_boolean(data: bytes, at: int, depth: int, left: list[int]) -> tuple[bool, int]:
    if data[at] > 1:
        raise ValueError(_BAD_BOOLEAN)
    return data[at] == 1, at + 1


def _read_rest(data: bytes, at: int, depth: int, left: list[int]) -> tuple[bytes, int]:
    """Confluent's clients write a value of the schema "bytes" without its length."""
    return data, len(data)


def _scalar(node: Node) -> Step:
    kind = node["type"]
    if kind == "boolean":
        return _read_boolean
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
                if packed is PACKED["boolean"] and data[at : at + count].strip(b"\0\1"):
                    raise ValueError(_BAD_BOOLEAN)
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


def _enum(written: Node, wanted: Node, uses_default: bool) -> Step:
    known = {symbol: _constant(symbol) for symbol in wanted["symbols"]}
    default = known[wanted["default"]] if uses_default and wanted.get("default") in wanted["symbols"] else None
    steps = [known.get(s) or default or _failing(f"{wanted['name']} has no symbol {s}") for s in written["symbols"]]
    return _choice("enum", steps)


def _to_member(node: Node, union: list[Node], choices: Choices) -> Convert | None:
    """Chooses an enum's class, if its bare symbol could be taken for another enum or for a string."""
    classes: list[Any] = [kind for kind in choices if isinstance(kind, enum.EnumType)]
    rivals = [short_name(label_of(branch)) for branch in union if branch["type"] in ("enum", "string")]
    if not classes or len(classes) == len(rivals) == 1:
        return None
    own = [kind for kind in classes if kind.__name__ == short_name(node["name"])]
    own = own or [kind for kind in classes if kind.__name__ not in rivals]

    @functools.cache
    def convert(symbol: str) -> Any:
        members = {}
        for kind in classes:
            with contextlib.suppress(ValueError):
                members[kind] = kind(symbol)
        holders = [short_name(label_of(branch)) for branch in union if symbol in branch.get("symbols", ())]
        candidates = own or [kind for kind in classes if kind.__name__ not in holders]  # one may combine several enums
        if len(found := members.keys() & candidates) == 1:
            return members[found.pop()]
        if members and str not in choices:
            raise ValueError(f"the enum {node['name']} needs exactly one class of that name, with the value {symbol}")
        return symbol

    return convert


def _to_underlying(written: Node, wanted: Node) -> Convert | None:
    promote = None if written["type"] == wanted["type"] else _PROMOTIONS[written["type"], wanted["type"]]
    return rescaling(written, wanted) or promote


def _conversion(inner: Step, written: Node, wanted: Node, choices: Choices) -> Step:
    kind, convert = logical_class(wanted), _to_underlying(written, wanted)
    takes_underlying = _UNDERLYING.get(wanted["type"]) in choices
    if not kind or (takes_underlying and kind not in choices):
        return _converted(inner, convert)
    is_required = kind in choices and not takes_underlying
    keep = _UNDERLYING[wanted["type"]]
    if logical_class(written):  # the writer knows the unit and the scale
        return _converted(inner, to_logical(written, None if is_required else convert or keep))
    return _converted(_converted(inner, convert), to_logical(wanted, None if is_required else keep))


def _conversion_for_encoder(inner: Step, written: Node, wanted: Node) -> Step:
    if wanted["type"] in REALS:  # the encoder refuses an integer that it would round
        return inner
    are_decimals = [logical_class(node) is decimal.Decimal for node in (written, wanted)]
    if all(are_decimals):  # the encoder checks the precision
        return _converted(inner, to_logical(written))
    if any(are_decimals) and written["type"] != wanted["type"]:
        return _failing("cannot convert between a string and a decimal")
    return _converted(inner, _to_underlying(written, wanted))


def _models_for(record: Node, union: list[Node], choices: Choices) -> list[Any] | None:
    """Returns the classes that a record may become, or None if they are meant for other records."""
    models = list(filter(is_model, choices))
    if named := [kind for kind in models if kind.__name__ == short_name(record["name"])]:
        models = named
    elif any(kind.__name__ == short_name(label_of(other)) for kind in models for other in union):
        return None
    return models if literals_differ(models) else None


def _classes_in_dict(choices: Choices) -> Choices:
    """Returns the types for the fields of a record that becomes a dict. A scalar type says nothing about one field."""
    hints = item_choices(choices, of_map=True)
    return tuple(hint for hint in hints if is_model(hint) or isinstance(hint, enum.EnumType) or get_args(hint))


def _by_literals(plain: Step, steps: dict[Any, Step], undecided: Step) -> Step:
    """Reads a record twice: its literals choose the class, whose annotations then decide the fields' types."""

    def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        fields, _ = plain(data, at, depth, left.copy())
        found = [read for kind, read in steps.items() if fits_literals(kind, fields)]
        return (found[0] if len(found) == 1 else undecided)(data, at, depth, left)

    return step


def _has_rival(kind: Any, record: Node, union: list[Node], choices: Choices) -> bool:
    """Says whether a record that belongs to a class could be taken for another class, or for a map."""
    if sum(map(is_model, choices)) > 1:
        return True
    types = [branch["type"] for branch in union]
    is_only_record = sum(name in RECORDS for name in types) == 1
    return has_mapping(choices) and (kind.__name__ == short_name(record["name"]) or (is_only_record and "map" in types))


def _sources(written: Node, wanted: Node) -> dict[str, Node]:
    """Returns the reader's field for each name of the writer's that has one. A name wins over an alias."""
    names = {field["name"] for field in written["fields"]}
    found = {field["name"]: field for field in wanted["fields"] if field["name"] in names}
    for field in wanted["fields"]:
        aliases = [alias for alias in field["aliases"] if alias in names and alias not in found]
        if aliases and field["name"] not in names:
            found[aliases[0]] = field
    return found


def _similarity(written: Node, wanted: Node) -> int:
    """Returns 0 if `wanted` cannot read `written`. A closer match gets a higher number."""
    if written["type"] != wanted["type"] and not (written["type"] in RECORDS and wanted["type"] in RECORDS):
        return (written["type"], wanted["type"]) in _PROMOTIONS
    if written["type"] == "fixed" and written["size"] != wanted["size"]:
        return 0
    if written["type"] not in NAMED or written["name"] == wanted["name"]:
        return 4
    if written["name"] in wanted["aliases"]:
        return 3
    name = short_name(written["name"])
    return 2 if name == short_name(wanted["name"]) else name in map(short_name, wanted["aliases"])


def _closest(written: Node, union: list[Node]) -> Node | None:
    """Like Java, takes the last of equally similar records, and the first of other types."""
    candidates = [branch for branch in union if _similarity(written, branch)]
    if written["type"] in RECORDS:
        candidates.reverse()
    return max(candidates, key=functools.partial(_similarity, written), default=None)


class Decoder:
    """`choices` decide between a union's classes, and between a logical type and its underlying type.

    With `for_encoder`, a union's value names its branch, nothing is rounded, and no default applies.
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
        is_union = wanted is not None and self._reader.node(wanted)["type"] == "union"
        union = [] if wanted is None else self._reader.branches(self._reader.node(wanted))

        def resolve(branch: Node) -> Step:
            if wanted is None:
                return self._value(branch, None, union, choices)
            # Searching a large union takes quadratic time.
            target = branch if self._reader is self._writer else _closest(branch, union)
            if target is None:
                return _failing(f"cannot read {label_of(branch)} as {' or '.join(map(label_of, union))}")
            step = self._value(branch, target, union, choices)
            if self._for_encoder and is_union:
                return _converted(step, functools.partial(Branch, label_of(target)))
            return step

        steps = list(map(resolve, self._writer.branches(written)))
        return _choice("union", steps) if written["type"] == "union" else steps[0]

    def _value(self, written: Node, wanted: Node | None, union: list[Node], choices: Choices) -> Step:
        kind = written["type"]
        if kind in RECORDS:
            return self._model(written, wanted, union, choices)
        if kind == "enum":
            uses_default = not self._for_encoder
            step = self._once((id(written), id(wanted)), lambda: _enum(written, wanted or written, uses_default))
            return _converted(step, _to_member(wanted, union, choices) if wanted else None)
        if kind == "array":
            items = self._writer.node(written["items"])
            item = self._compile(items, wanted and wanted["items"], item_choices(choices, of_map=False))
            is_same = not wanted or self._reader.node(wanted["items"])["type"] == items["type"]
            return _blocks(item, packed=PACKED.get(items["type"]) if is_same else None)
        if kind == "map":
            item = self._compile(written["values"], wanted and wanted["values"], item_choices(choices, of_map=True))
            step = _blocks(item, _scalar({"type": "string"} if wanted else _DROPPED_TEXT))
            return _converted(step, MapEntries if has_mapping(choices) and any(map(is_model, choices)) else None)
        if wanted is None:
            return _scalar(_DROPPED_TEXT if kind == "string" else written)
        step = _read_rest if kind == "bytes" and written is self._writer.root else _scalar(written)
        if self._for_encoder:
            return _conversion_for_encoder(step, written, wanted)
        return _conversion(step, written, wanted, choices)

    def _once(self, key: tuple[object, ...], make: Callable[[], Step]) -> Step:
        if key not in self._named:
            self._named[key] = lambda *arguments: self._named[key](*arguments)  # for a record inside itself
            self._named[key] = make()
        return self._named[key]

    def _model(self, written: Node, wanted: Node | None, union: list[Node], choices: Choices) -> Step:
        models = _models_for(wanted, union, choices) if wanted else []
        if models is None:
            return _failing(f"the record {label_of(wanted or written)} needs exactly one class of that name")

        def record(*kinds: Any) -> Step:
            others = () if models else _classes_in_dict(choices)
            key = (id(written), id(wanted), kinds, *map(id, others))
            return self._once(key, lambda: self._record(written, wanted, kinds, others))

        step = record(*models)
        if len(models) > 1:
            return _by_literals(record(), {kind: record(kind) for kind in models}, step)
        is_chosen = wanted and len(models) == 1 and _has_rival(models[0], wanted, union, choices)
        return _converted(step, Loader(models[0]).load if is_chosen else None)

    def _default(self, field: Node, choices: Choices) -> Step:
        encoded = self._reader.default(field["type"], field["default"])
        read = self._defaults._compile(field["type"], field["type"], choices)
        return lambda data, at, depth, left: (read(encoded, 0, 0, [_BASE_VALUES])[0], at)

    def _record(self, written: Node, wanted: Node | None, models: Choices, others: Choices) -> Step:
        hints = {name: choices for kind in models for name, choices in field_choices(kind).items()}
        targets, fields = _sources(written, wanted) if wanted else {}, []
        for field in written["fields"]:
            name, kind = map(targets.get(field["name"], {}).get, ("name", "type"))
            fields.append((name, self._compile(field["type"], kind, hints.get(name or "", others))))
        count, found = len(fields), {name for name, _ in fields}
        for field in [field for field in wanted["fields"] if field["name"] not in found] if wanted else ():
            if "default" not in field:
                return _failing(f"the reader's field {field['name']} has no default, and the writer's schema lacks it")
            if not self._for_encoder:
                fields.append((field["name"], self._default(field, hints.get(field["name"], others))))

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
