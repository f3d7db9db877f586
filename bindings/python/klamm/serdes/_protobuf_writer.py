"""Fills Protobuf messages from plain values and models.

A message's constructor changes wrong values. It keeps one member of a oneof, splits a string for a repeated field, and
turns a large float into infinity.
"""
import datetime
import decimal
import enum
import math
import numbers
import struct
import uuid
from collections.abc import Iterable, Mapping
from typing import Any

from ._base import needs_extra
from ._models import Mismatch, expected, fields_of, in_field, is_model

with needs_extra("protobuf"):
    from google.protobuf.message import Message

_FLOAT = struct.Struct("<f")


def is_wrapper(descriptor: Any) -> bool:
    return bool(descriptor.file.name == "google/protobuf/wrappers.proto")


def _has_fields(value: Any) -> bool:
    return isinstance(value, Mapping) or is_model(type(value))


def _is_list(value: Any) -> bool:
    is_text = isinstance(value, (str, bytes, bytearray, memoryview))
    return isinstance(value, Iterable) and not is_text and not _has_fields(value)


def _plain(value: Any) -> Any:
    if type(value) in (str, int, float) or isinstance(value, datetime.datetime):
        return value
    if isinstance(value, (uuid.UUID, decimal.Decimal, datetime.date, datetime.time)):
        return str(value)
    return value.value if isinstance(value, enum.Enum) else value


def _real(value: Any, is_single: bool) -> float:
    """Rounds a float, but not to 0 or infinity. It never rounds an integer or a Fraction."""
    if not isinstance(value, (float, numbers.Real)):
        raise expected("a float", value)
    stored: float = _FLOAT.unpack(_FLOAT.pack(value))[0] if is_single else float(value)
    exact = int(value) if isinstance(value, numbers.Integral) else value  # NumPy would compare as floats
    if stored != exact and (isinstance(exact, numbers.Rational) or stored == 0 or math.isinf(stored)):
        raise Mismatch(f"a {'float' if is_single else 'double'} cannot hold {value}")
    return stored


def _scalar(field: Any, value: Any) -> Any:
    value, kind = _plain(value), field.cpp_type
    if kind == field.CPPTYPE_BOOL:
        if value not in (False, True):
            raise expected("a bool", value)
    elif isinstance(value, bool):
        raise Mismatch("the field cannot hold a bool")
    elif kind in (field.CPPTYPE_FLOAT, field.CPPTYPE_DOUBLE):
        return _real(value, is_single=kind == field.CPPTYPE_FLOAT)
    elif kind == field.CPPTYPE_ENUM and isinstance(value, str):
        if value not in field.enum_type.values_by_name:
            raise Mismatch(f"{value!r} is not a valid {field.enum_type.name}")
        return field.enum_type.values_by_name[value].number
    return value


def _reals(field: Any, values: Any) -> list[float]:
    """Skips the slow checks for the floats that fit any field, because a vector has hundreds."""
    if hasattr(values, "tolist") and str(getattr(values, "dtype", "")) in ("float32", "float64"):  # NumPy
        values = values.tolist()
    return [
        value if type(value) is float and (1e-38 < abs(value) < 1e38 or value == 0) else _scalar(field, value)
        for value in values
    ]


def _json(value: Any) -> Any:
    """Returns a value for a Struct, in which each number is a double."""
    value = _plain(value)
    if isinstance(value, (Message, bool)):
        return value
    if _has_fields(value):
        return {key: _json(item) for key, item in fields_of(value).items()}
    if _is_list(value):
        return [_json(item) for item in value]
    return _real(value, is_single=False) if isinstance(value, numbers.Real) else value


def _fill_map(container: Any, entry: Any, value: Any) -> None:
    key_field, value_field = entry.fields
    for given_key, item in fields_of(value).items():
        key = _scalar(key_field, given_key)
        if key in container:
            raise Mismatch("two keys of a dict become the same key")
        if value_field.message_type:
            fill(container[key], item)
        else:
            container[key] = _scalar(value_field, item)


def _fill_repeated(container: Any, field: Any, value: Any) -> None:
    if isinstance(container, Mapping):
        _fill_map(container, field.message_type, value)
    elif not _is_list(value):
        raise expected("a list", value)
    elif field.message_type:
        for item in value:
            fill(container.add(), item)
    elif field.cpp_type in (field.CPPTYPE_FLOAT, field.CPPTYPE_DOUBLE):
        container.extend(_reals(field, value))
    else:
        container.extend([_scalar(field, item) for item in value])


def _set_field(message: Any, field: Any, value: Any) -> None:
    oneof = field.containing_oneof
    if oneof and (other := message.WhichOneof(oneof.name)):
        raise Mismatch(f"oneof '{oneof.name}' already has '{other}'; set the unused members to None")
    if field.is_repeated:
        _fill_repeated(getattr(message, field.name), field, value)
    elif field.message_type:
        inner = getattr(message, field.name)
        inner.SetInParent()
        fill(inner, value)
    else:
        setattr(message, field.name, _scalar(field, value))


def _set_fields(message: Any, values: dict[str, Any]) -> None:
    fields = message.DESCRIPTOR.fields_by_name
    for name, value in values.items():
        if name not in fields:
            raise Mismatch(f"{message.DESCRIPTOR.full_name} has no field {name!r}")
        if value is None:
            continue
        try:
            _set_field(message, fields[name], value)
        except (TypeError, ValueError, OverflowError) as error:
            raise in_field(name, error) from None


def fill(message: Any, value: Any) -> None:
    """Stores a value in an empty message, or raises an exception."""
    name = message.DESCRIPTOR.full_name
    if isinstance(value, Message):
        message.CopyFrom(value)
    elif name == "google.protobuf.Struct":
        message.update(_json(fields_of(value)))
    elif _has_fields(value):
        _set_fields(message, fields_of(value))
    elif name == "google.protobuf.ListValue" and _is_list(value):
        message.extend(_json(value))
    elif name == "google.protobuf.Timestamp" and isinstance(value, datetime.datetime):
        if value.utcoffset() is None:
            raise Mismatch("a Timestamp needs a datetime with a time zone")
        message.FromDatetime(value)
        message.nanos += getattr(value, "nanosecond", 0)  # of a pandas.Timestamp
    elif name == "google.protobuf.Duration" and isinstance(value, datetime.timedelta):
        microseconds = value // datetime.timedelta(microseconds=1)
        message.FromNanoseconds(1000 * microseconds + getattr(value, "nanoseconds", 0))  # of a pandas.Timedelta
    elif is_wrapper(message.DESCRIPTOR) and value is not None:
        _set_fields(message, {"value": value})
    else:
        raise expected(name, value)
