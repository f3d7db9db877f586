"""Decodes Avro, and converts it from the writer's schema to the reader's.

fastavro's reader is not safe for a topic's data: it overflows the C stack on deep nesting, and believes any count of
empty items. It also fails on good records if a reader's union names a type that the writer's schema defines in place.
"""

import decimal
import functools
import struct
from collections.abc import Callable, Iterable
from types import NoneType
from typing import Any, NoReturn, TypeAlias

from ..errors import SchemaMismatchError
from ._avro_logical import changes_meaning, logical_class, rescaling, to_logical
from ._avro_schema import NAMED, PACKED, RANGES, REALS, RECORDS, AvroSchema, Node, label_of, short_name
from ._avro_writer import Labeled
from ._base import read_long
from ._loader import Loader
from ._models import UNDECLARED, Convert, Declared, Model, in_field
from ._unions import Pairs, Tags, has_tags, hidden_union, lacks_value, members_of, no_class, tags_of, unknown_tag

Step: TypeAlias = Callable[[bytes, int, int, list[int]], tuple[Any, int]]
"""Takes the data, a position, the depth and a cell with the number of values left. Returns a value and its end."""

_MAX_DEPTH = 100
_BASE_VALUES, _VALUES_PER_BYTE = 1 << 16, 4
_BAD_BOOLEAN = "a boolean must be 0 or 1"
_DROPPED_TEXT = {"type": "bytes"}  # it need not be valid UTF-8
_CLASSES: dict[str, type] = {
    **dict.fromkeys(RANGES, int),
    **dict.fromkeys(REALS, float),
    **dict.fromkeys(("bytes", "fixed"), bytes),
    **dict.fromkeys(("map", *RECORDS), dict),
    **dict.fromkeys(("string", "enum"), str),
    "boolean": bool,
    "array": list,
}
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


def _failing(reason: str, kind: type[Exception] = ValueError) -> Step:
    """A mismatch matters only to the values that reach it."""

    def step(*_: object) -> NoReturn:
        raise kind(reason)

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
            raise ValueError(f"the data has an invalid {what} index")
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


def _fields(fields: list[tuple[str | None, Step]], count: int, drops: bool) -> Step:
    """`count` of the fields are in the data, and the others are defaults. A dropped field has no key."""

    def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        _spend(count, depth, left)
        record = {}
        try:
            for key, read in fields:
                record[key], at = read(data, at, depth + 1, left)
        except (ValueError, OverflowError) as error:
            raise in_field(key or "?", error) from None
        if drops:
            del record[None]
        return record, at

    return step


def _without_nulls(record: Step, places: Iterable[tuple[str, Declared]]) -> Step:
    """A key that a TypedDict lacks is written as null, which its annotation may not allow."""
    keys = {key for key, declared in places if {NoneType, Any}.isdisjoint(declared.types)}
    return _converted(record, lambda found: {k: item for k, item in found.items() if item is not None or k not in keys})


def _to_underlying(written: Node, wanted: Node) -> Convert | None:
    promote = None if written["type"] == wanted["type"] else _PROMOTIONS[written["type"], wanted["type"]]
    return rescaling(written, wanted) or promote


def _class_for(wanted: Node, declared: Declared) -> type:
    """Returns the class of a type's values: the logical one, unless the annotation has only the underlying one."""
    logical, underlying = logical_class(wanted), _CLASSES[wanted["type"]]
    return logical if logical and (logical in declared.types or underlying not in declared.types) else underlying


def _conversion(inner: Step, written: Node, wanted: Node, declared: Declared) -> Step:
    kind, convert = logical_class(wanted), _to_underlying(written, wanted)
    if not kind or _class_for(wanted, declared) is not kind:
        return _converted(inner, convert)

    underlying = _CLASSES[wanted["type"]]
    is_required = kind in declared.types and underlying not in declared.types
    if logical_class(written):  # the writer knows the unit and the scale
        return _converted(inner, to_logical(written, None if is_required else convert or underlying))
    return _converted(_converted(inner, convert), to_logical(wanted, None if is_required else underlying))


def _conversion_for_encoder(inner: Step, written: Node, wanted: Node) -> Step:
    if logical_class(written) is logical_class(wanted) is decimal.Decimal:  # the encoder checks the precision
        return _converted(inner, to_logical(written))
    return _converted(inner, _to_underlying(written, wanted))


def _by_tags(plain: Step, steps: list[tuple[Tags, Step]], declared: Declared) -> Step:
    """Reads a record twice: its tags choose the class, whose annotations then decide the fields' types."""

    def step(data: bytes, at: int, depth: int, left: list[int]) -> tuple[Any, int]:
        fields, _ = plain(data, at, depth, left.copy())
        for tags, read in steps:
            if has_tags(fields, tags):
                return read(data, at, depth, left)
        raise SchemaMismatchError(unknown_tag(fields, [tags for tags, _ in steps], declared))

    return step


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
    """`declared` decides between a union's classes, and between a logical type and its underlying type.

    With `for_encoder`, a union's value names its branch, and no default applies.
    """

    def __init__(
        self, writer: AvroSchema, reader: AvroSchema, declared: Declared = UNDECLARED, for_encoder: bool = False
    ) -> None:
        self.mismatches: list[str] = []
        """Explains each part of the reader's schema that the classes cannot hold. Data that reaches one raises."""
        self._writer, self._reader, self._for_encoder = writer, reader, for_encoder
        self._has_classes = declared.hint is not Any
        self._field = "the value"
        """The name of the field that is being compiled."""
        self._named: dict[tuple[object, ...], Step] = {}
        self._defaults = self if reader is writer else Decoder(reader, reader)
        self._step = self._compile(writer.root, reader.root, declared)

    def decode(self, data: bytes) -> Any:
        """Ignores any bytes after the value, as Java does."""
        try:
            return self._step(data, 0, 0, [_BASE_VALUES + _VALUES_PER_BYTE * len(data)])[0]
        except (IndexError, struct.error):
            raise ValueError("the data ends too early") from None

    def _mismatch(self, reason: str) -> Step:
        self.mismatches.append(reason)
        return _failing(reason, SchemaMismatchError)

    def _unreadable(self, reason: str) -> Step:
        """The reader's schema cannot take a part of the writer's. Without classes, that is a bad record, as in Java."""
        if self._has_classes:
            return _failing(f"{reason}: change your schema and classes", SchemaMismatchError)
        return _failing(reason)

    def _compile(self, written: Any, wanted: Any, declared: Declared) -> Step:
        """`wanted` is None for a value that the reader drops."""
        written = self._writer.node(written)
        is_union = wanted is not None and self._reader.node(wanted)["type"] == "union"
        union = [] if wanted is None else self._reader.branches(self._reader.node(wanted))
        classes = self._classes(union, declared)

        def resolve(branch: Node) -> Step:
            if wanted is None:
                return self._value(branch, None, [], declared)
            # Searching a large union takes quadratic time.
            target = branch if self._reader is self._writer else _closest(branch, union)
            if target is None:
                reason = f"cannot read {label_of(branch)} as {' or '.join(map(label_of, union))}"
                if branch["type"] in NAMED:  # the record is good, but of another type
                    return _failing(f"{reason}: change your schema, or add an alias", SchemaMismatchError)
                if "logicalType" in branch:
                    return _failing(f"{self._field}: {reason}: change your schema", SchemaMismatchError)
                return self._unreadable(reason)
            step = self._value(branch, target, classes.get(label_of(target), []), declared)
            if self._for_encoder and is_union:
                return _converted(step, functools.partial(Labeled, label_of(target)))
            return step

        steps = list(map(resolve, self._writer.branches(written)))
        return _choice("union", steps) if written["type"] == "union" else steps[0]

    def _classes(self, union: list[Node], declared: Declared) -> dict[str, list[Any]]:
        """Returns the classes for each record and enum."""
        found: dict[str, list[Any]] = {}
        groups = (RECORDS, declared.models, bool(declared.mappings)), (("enum",), declared.enums, True)
        for types, classes, may_stay_plain in groups:
            branches = [self._reader.as_branch(node) for node in union if classes and node["type"] in types]
            pairs = Pairs(classes, branches, may_stay_plain)
            found |= {branch.name: pairs.classes_for(branch.name) for branch in branches}
        return found

    def _value(self, written: Node, wanted: Node | None, classes: list[Any], declared: Declared) -> Step:
        kind = written["type"]
        # A class may refuse null on purpose, so that is left to its validation.
        if wanted and kind != "null" and not classes and not declared.takes(_class_for(wanted, declared)):
            name = wanted["logicalType"] if logical_class(wanted) else label_of(wanted)
            return self._mismatch(f"{declared.place} is {declared}, but the schema has {name}: change the annotation")

        if kind in RECORDS:
            return self._model(written, wanted, classes, declared)
        if kind == "enum":
            return self._enum(written, wanted or written, classes, declared)
        if kind == "array":
            items = self._writer.node(written["items"])
            item = self._compile(items, wanted and wanted["items"], declared.items)
            is_same = not wanted or self._reader.node(wanted["items"])["type"] == items["type"]
            is_packed = is_same and items["type"] in PACKED and declared.items.takes(_CLASSES[items["type"]])
            return _blocks(item, packed=PACKED[items["type"]] if is_packed else None)
        if kind == "map":
            item = self._compile(written["values"], wanted and wanted["values"], declared.values)
            return _blocks(item, _scalar({"type": "string"} if wanted else _DROPPED_TEXT))
        if wanted is None:
            return _scalar(_DROPPED_TEXT if kind == "string" else written)
        if kind != wanted["type"] and decimal.Decimal in map(logical_class, (written, wanted)):
            return _failing("cannot convert between a string and a decimal", SchemaMismatchError)
        if changes_meaning(written, wanted):
            reason = f"{self._field}: cannot convert {written['logicalType']} to {wanted['logicalType']}"
            return _failing(reason, SchemaMismatchError)
        step = _read_rest if kind == "bytes" and written is self._writer.root else _scalar(written)
        if self._for_encoder:
            return _conversion_for_encoder(step, written, wanted)
        return _conversion(step, written, wanted, declared)

    def _once(self, key: tuple[object, ...], make: Callable[[], Step]) -> Step:
        if key not in self._named:
            self._named[key] = lambda *arguments: self._named[key](*arguments)  # for a record inside itself
            self._named[key] = make()
        return self._named[key]

    def _enum(self, written: Node, wanted: Node, classes: list[Any], declared: Declared) -> Step:
        uses_default = not self._for_encoder and wanted.get("default") in wanted["symbols"]

        def make() -> Step:
            known = self._symbols(wanted, classes, declared)
            default = known[wanted["default"]] if uses_default else None
            steps = [
                known.get(symbol) or default or self._unreadable(f"{wanted['name']} has no symbol {symbol}")
                for symbol in written["symbols"]
            ]
            return _choice("enum", steps)

        return self._once((id(written), id(wanted), declared), make)

    def _symbols(self, wanted: Node, classes: list[Any], declared: Declared) -> dict[str, Step]:
        members = members_of(classes[0], wanted["symbols"]) if len(classes) == 1 else {}
        takes_symbol = not declared.enums or declared.context.has_validator or declared.without_enums.takes(str)
        has_rival = len(declared.enums) > 1 or str in declared.types  # a bare symbol could become another class
        lacking = {symbol for symbol in wanted["symbols"] if lacks_value(declared, symbol)}

        def step(symbol: str) -> Step:
            if symbol in members:
                return _constant(members[symbol] if has_rival else symbol)
            if takes_symbol and symbol not in lacking:
                return _constant(symbol)
            advice = f"give {declared} that value" + (", in a class with the enum's name" if declared.enums else "")
            reason = f"{declared.place} has no value for the symbol {symbol} of {wanted['name']}: {advice}"
            is_tag = takes_symbol and len(lacking) < len(wanted["symbols"])  # a union's records may share an enum
            return _failing(reason, SchemaMismatchError) if is_tag else self._mismatch(reason)

        return {symbol: step(symbol) for symbol in wanted["symbols"]}

    def _model(self, written: Node, wanted: Node | None, models: list[Model], declared: Declared) -> Step:
        def record(model: Model | None, values: Declared = UNDECLARED) -> Step:
            key = (id(written), id(wanted), model, *map(id, values.members))
            return self._once(key, lambda: self._record(written, wanted, model, values))

        def instance(model: Model) -> Step:
            """Makes the instance here if the fields alone could become another class of the union."""
            has_rival = len(declared.models) > 1 or declared.mappings
            return _converted(record(model), Loader().model(model) if has_rival else None)

        if len(models) == 1:
            return instance(models[0])
        if not wanted or (not models and (declared.mappings or not declared.models)):
            return record(None, declared.values)
        if not (tags := tags_of(models, {field["name"] for field in wanted["fields"]})):
            return self._mismatch(no_class(wanted["name"], declared))

        count = len(self.mismatches)
        steps = [(tags[model], instance(model)) for model in models]
        del self.mismatches[count:]  # the record has the types of all these classes, and each needs only its own
        return _by_tags(record(None), steps, declared)

    def _default(self, field: Node, declared: Declared) -> Step:
        encoded = self._reader.default(field["type"], field["default"])
        read = self._defaults._compile(field["type"], field["type"], declared)
        return lambda data, at, depth, left: (read(encoded, 0, 0, [_BASE_VALUES])[0], at)

    def _record(self, written: Node, wanted: Node | None, model: Model | None, values: Declared) -> Step:
        """`values` applies to the fields if there is no model."""
        names = [field["name"] for field in wanted["fields"]] if wanted else []
        places = {name: (name, values) for name in names} | (model.places_for(names) if model else {})
        keys = [key for key, _ in places.values()]
        if model and (reason := model.missing(keys) or model.forbidden(keys) or hidden_union(model)):
            return self._mismatch(reason)

        targets, fields = _sources(written, wanted) if wanted else {}, []
        outer = self._field
        for field in written["fields"]:
            self._field = field["name"]
            target = targets.get(field["name"])
            key, declared = places[target["name"]] if target else (None, UNDECLARED)
            fields.append((key, self._compile(field["type"], target and target["type"], declared)))
        self._field = outer
        found, drops = {target["name"] for target in targets.values()}, len(targets) < len(fields)
        for field in [field for field in wanted["fields"] if field["name"] not in found] if wanted else ():
            if "default" not in field:
                reason = f"the reader's field {field['name']} has no default, and the writer's schema lacks it"
                return self._unreadable(reason)
            if not self._for_encoder:
                key, declared = places[field["name"]]
                fields.append((key, self._default(field, declared)))
        step = _fields(fields, len(written["fields"]), drops)
        return _without_nulls(step, places.values()) if model and model.kind is dict else step
