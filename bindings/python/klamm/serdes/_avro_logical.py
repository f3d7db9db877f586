"""Converts Avro's logical types. fastavro does most of it, but it rounds decimals and takes a month for 30 days."""

import datetime
import decimal
import math
import struct
import uuid
from typing import Any

from ._avro_schema import RANGES, Node
from ._base import needs_extra
from ._models import DATE, DATETIME, Convert, Mismatch, expected, real_class

with needs_extra("avro"):
    import fastavro
    from fastavro.read import LOGICAL_READERS
    from fastavro.write import LOGICAL_WRITERS

# Earlier versions store some decimals as other numbers.
if [int(number) for number in fastavro.__version__.split(".")[:2]] < [1, 14]:
    raise ImportError(
        f"klamm.serdes.avro needs fastavro 1.14 or later, not {fastavro.__version__}: pip install --upgrade fastavro"
    )

_CLASSES: dict[str, type] = {
    **{f"long-{local}timestamp-{unit}": datetime.datetime for local in ("", "local-") for unit in ("millis", "micros")},
    **dict.fromkeys(("int-time-millis", "long-time-micros"), datetime.time),
    **dict.fromkeys(("bytes-decimal", "fixed-decimal"), decimal.Decimal),
    "int-date": datetime.date,
    "string-uuid": uuid.UUID,
    "fixed-duration": datetime.timedelta,
}
_NANOSECOND_TYPES = ("long-timestamp-nanos", "long-local-timestamp-nanos")  # too precise for datetime
_NANOSECONDS = {"millis": 1_000_000, "micros": 1000, "nanos": 1}
_DAY = 24 * 3600
_NEVER = (-(1 << 63), (1 << 63) - 1)  # applications use these for "never", in any unit
_EXACT = decimal.Context(decimal.MAX_PREC, Emin=decimal.MIN_EMIN, Emax=decimal.MAX_EMAX)
_DURATION = struct.Struct("<III")  # months, days, milliseconds
_MAX_DECIMAL_BYTES = 1024  # converting one takes quadratic time


def _key(node: Node) -> str:
    return f"{node['type']}-{node.get('logicalType')}"


def _is_valid_decimal(node: Node) -> bool:
    precision, scale = node.get("precision"), node.get("scale", 0)
    most = math.log10(2) * (8 * node["size"] - 1) if node["type"] == "fixed" else math.inf
    return type(precision) is int and type(scale) is int and 0 <= scale <= precision and 0 < precision <= most


def logical_class(node: Node) -> type | None:
    """Ignores an invalid logical type, as the specification demands."""
    kind: type | None = real_class(_CLASSES.get(_key(node)))
    if (kind is decimal.Decimal and not _is_valid_decimal(node)) or (kind is datetime.timedelta and node["size"] != 12):
        return None
    return kind


def is_logical(node: Node) -> bool:
    return bool(logical_class(node)) or _key(node) in _NANOSECOND_TYPES


def _check_time(value: datetime.datetime | datetime.time, name: str) -> None:
    if name == "date":
        raise expected(name, value)
    if value != value:  # pandas' NaT
        raise Mismatch(f"{value} is not a time: pass None")
    if (value.tzinfo is None) == name.startswith("timestamp"):
        raise Mismatch(f"{name} needs a value {'without' if value.tzinfo else 'with'} a time zone")


def _write_decimal(value: decimal.Decimal, node: Node) -> bytes:
    if not value.is_finite():
        raise Mismatch(f"a decimal cannot be {value}")
    data: bytes = LOGICAL_WRITERS[_key(node)](value.normalize(_EXACT), node)  # 1.500 fits a scale of 2
    if node["type"] == "bytes" and data.startswith(b"\xff\x80"):  # a key's partition depends on Java's shortest form
        return data[1:]
    return data


def _write_duration(value: datetime.timedelta) -> bytes:
    if value.days < 0:
        raise Mismatch("a duration cannot be negative")
    return _DURATION.pack(0, value.days, value.seconds * 1000 + value.microseconds // 1000)


def from_logical(value: Any, node: Node) -> Any:
    """Returns the underlying value for an instance of the node's logical class. It rounds a time down, like Java."""
    name = node["logicalType"]
    if name == "decimal":
        return _write_decimal(value, node)
    if name == "duration":
        return _write_duration(value)
    if isinstance(value, (datetime.datetime, datetime.time)):
        _check_time(value, name)
    if isinstance(value, DATETIME) and type(value) is not DATETIME:  # pendulum's subclass subtracts through floats
        value = DATETIME.combine(value, DATETIME.timetz(value))
    return LOGICAL_WRITERS[_key(node)](value, node)


def check_unit(number: Any, value: Any, node: Node) -> None:
    """Refuses the number that a custom serializer has made of a date or a time, unless it has the node's unit."""
    name = node["logicalType"]
    if isinstance(value, DATE) and "timestamp" in name:
        at = value if isinstance(value, DATETIME) else DATETIME.combine(value, datetime.time())
        seconds = number * _NANOSECONDS[name.rpartition("-")[2]] / 1e9
        is_local = at.tzinfo is None or name.startswith("local")  # the serializer chooses the time zone
        is_same = abs(seconds - at.replace(tzinfo=at.tzinfo or datetime.UTC).timestamp()) <= (_DAY if is_local else 1)
    elif isinstance(value, DATETIME) and name == "date":
        is_same = abs(number - from_logical(value.date(), node)) <= 1  # here too
    else:
        is_same = not isinstance(value, logical_class(node) or ()) or number == from_logical(value, node)
    if not is_same:
        raise Mismatch(f"the field's serializer returns a number that is not its {name}: use when_used='json'")


def _read_duration(value: bytes, *_: object) -> datetime.timedelta:
    months, days, milliseconds = _DURATION.unpack(value)
    if months:
        raise ValueError
    return datetime.timedelta(days, milliseconds=milliseconds)


def to_logical(node: Node, fallback: Convert | None = None) -> Convert:
    """`fallback` gets a value that the class cannot hold, such as a date after the year 9999."""
    name = node["logicalType"]
    read: Any = _read_duration if name == "duration" else LOGICAL_READERS[_key(node)]

    def fall_back(value: Any) -> Any:
        if fallback is None:
            raise Mismatch(f"{_CLASSES[_key(node)].__name__} cannot hold this {name}") from None
        return fallback(value)

    def read_decimal(value: bytes) -> Any:
        if len(value) > _MAX_DECIMAL_BYTES:
            raise ValueError(f"a decimal has more than {_MAX_DECIMAL_BYTES} bytes")
        if not value:
            return fall_back(value)
        return _EXACT.scaleb(int.from_bytes(value, signed=True), -node.get("scale", 0))

    def convert(value: Any) -> Any:
        try:
            if name.startswith("time-") and value < 0:  # fastavro would wrap it around
                raise ValueError
            return read(value, node, None)
        except (ValueError, OverflowError):
            return fall_back(value)

    return read_decimal if name == "decimal" else convert


def changes_meaning(written: Node, wanted: Node) -> bool:
    """Says whether both are logical types that differ in more than their unit or scale."""
    if not is_logical(written) or not is_logical(wanted):
        return False
    return bool(written["logicalType"].rsplit("-", 1)[0] != wanted["logicalType"].rsplit("-", 1)[0])


def rescaling(written: Node, wanted: Node) -> Convert | None:
    """Returns a function that gives an underlying value the wanted unit or scale, or None if it has that already."""
    if not is_logical(written) or not is_logical(wanted):
        return None
    old, new = written["logicalType"], wanted["logicalType"]
    if old == new == "decimal" and written.get("scale", 0) != wanted.get("scale", 0):
        read = to_logical(written)
        return lambda value: _write_decimal(read(value), wanted)
    old_unit, new_unit = old.rpartition("-")[2], new.rpartition("-")[2]

    def convert(value: int) -> int:
        if value in _NEVER:
            return value
        converted = value * _NANOSECONDS[old_unit] // _NANOSECONDS[new_unit]
        if converted not in RANGES[wanted["type"]]:
            raise Mismatch(f"the {old} is out of range for {new}")
        return converted

    return None if old == new else convert
