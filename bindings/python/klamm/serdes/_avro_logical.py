"""Converts Avro's logical types. fastavro does most of it, but it rounds decimals and takes a month for 30 days."""
import datetime
import decimal
import struct
import uuid
from typing import Any

from ._avro_schema import Node
from ._base import needs_extra
from ._models import Convert, Mismatch, expected

with needs_extra("avro"):
    from fastavro.read import LOGICAL_READERS
    from fastavro.write import LOGICAL_WRITERS

_CLASSES: dict[str, type] = {
    **{f"long-{local}timestamp-{unit}": datetime.datetime for local in ("", "local-") for unit in ("millis", "micros")},
    **dict.fromkeys(("int-time-millis", "long-time-micros"), datetime.time),
    **dict.fromkeys(("bytes-decimal", "fixed-decimal"), decimal.Decimal),
    "int-date": datetime.date,
    "string-uuid": uuid.UUID,
    "fixed-duration": datetime.timedelta,
}
_EXACT = decimal.Context(decimal.MAX_PREC, Emin=decimal.MIN_EMIN, Emax=decimal.MAX_EMAX)
_DURATION = struct.Struct("<III")  # months, days, milliseconds
_MAX_DECIMAL_BYTES = 1024  # converting one takes quadratic time


def _key(node: Node) -> str:
    return f"{node['type']}-{node.get('logicalType')}"


def logical_class(node: Node) -> type | None:
    return _CLASSES.get(_key(node))


def from_logical(value: Any, node: Node) -> Any:
    """Returns the underlying value for an instance of the node's logical class."""
    name = node["logicalType"]
    if isinstance(value, (datetime.datetime, datetime.time)):
        if name == "date":
            raise expected(name, value)
        if (value.tzinfo is None) == name.startswith("timestamp"):
            raise Mismatch(f"{name} needs a value {'without' if value.tzinfo else 'with'} a time zone")
    elif name == "decimal":
        value = value.normalize(_EXACT)  # 1.500 fits a scale of 2
    elif name == "duration":
        if value.days < 0:
            raise Mismatch("a duration cannot be negative")
        return _DURATION.pack(0, value.days, value.seconds * 1000 + value.microseconds // 1000)
    return LOGICAL_WRITERS[_key(node)](value, node)


def _read_duration(value: bytes, *_: object) -> datetime.timedelta:
    months, days, milliseconds = _DURATION.unpack(value)
    if months:
        raise ValueError
    return datetime.timedelta(days, milliseconds=milliseconds)


def to_logical(node: Node, is_required: bool) -> Convert:
    """Unless the class is required, a value that it cannot hold stays as it is, such as a date after the year 9999."""
    name = node["logicalType"]
    read: Any = _read_duration if name == "duration" else LOGICAL_READERS[_key(node)]

    def read_decimal(value: bytes) -> decimal.Decimal:
        if len(value) > _MAX_DECIMAL_BYTES:
            raise ValueError(f"a decimal has more than {_MAX_DECIMAL_BYTES} bytes")
        return _EXACT.scaleb(int.from_bytes(value, signed=True), -node.get("scale", 0))

    def convert(value: Any) -> Any:
        try:
            if name.startswith("time-") and value < 0:  # fastavro would wrap it around
                raise ValueError
            return read(value, node, None)
        except (ValueError, OverflowError):
            if is_required:
                raise Mismatch(f"{_CLASSES[_key(node)].__name__} cannot hold the {name} {value!r}") from None
            return value

    return read_decimal if name == "decimal" else convert
