"""Checks arguments, and converts them for the C library. Each function takes the argument's name for its errors."""

import inspect
import math
import operator
from collections.abc import Iterable, Mapping
from ctypes import Array, c_char_p
from typing import Any, TypeVar

from . import _c as c
from ._types import OffsetAndMetadata, TopicPartition

T = TypeVar("T")
_CENTURY = 100 * 365 * 86400


def wrong_type(name: str, expected: str, value: object) -> TypeError:
    return TypeError(f"{name} must be {expected}, not {type(value).__name__}")


def instance(name: str, value: object, kind: type[T]) -> T:
    if not isinstance(value, kind):
        raise wrong_type(name, kind.__name__, value)
    return value


def text(name: str, value: object) -> bytes:
    encoded = str.encode(instance(name, value, str))
    if b"\0" in encoded:
        raise ValueError(f"{name} must not contain NUL")
    return encoded


def integer(name: str, value: Any, bits: int = 32, least: int = 0) -> int:
    if isinstance(value, bool) or not hasattr(value, "__index__"):
        raise wrong_type(name, "int", value)
    number = operator.index(value)
    if not least <= number < 1 << (bits - 1):
        raise ValueError(f"{name} must be between {least} and {(1 << (bits - 1)) - 1}")
    return number


def seconds(name: str, value: object, default: float = math.inf) -> float:
    if value is None:
        return default
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        raise wrong_type(name, "a number of seconds", value)
    if not value >= 0:
        raise ValueError(f"{name} must be 0 or more")
    return float(min(value, _CENTURY))


def millis(name: str, value: object) -> int:
    """Converts seconds. None becomes KLAMM_DEFAULT_TIMEOUT."""
    return c.DEFAULT_TIMEOUT if value is None else math.ceil(seconds(name, value) * 1000)


def items(name: str, values: object) -> list[Any]:
    if isinstance(values, (str, bytes, TopicPartition)) or not isinstance(values, Iterable):
        raise wrong_type(name, "a list", values)
    return list(values)


def pairs(name: str, values: object) -> list[tuple[Any, Any]]:
    if not isinstance(values, Mapping):
        raise wrong_type(name, "a mapping", values)
    return list(values.items())


def texts(name: str, values: object) -> "Array[c_char_p]":
    encoded = [text(f"each of {name}", value) for value in items(name, values)]
    return (c_char_p * len(encoded))(*encoded)


def function(name: str, value: T, may_be_async: bool = False) -> T:
    """Also accepts None."""
    if value is not None and not callable(value):
        raise wrong_type(name, "callable", value)
    if not may_be_async and inspect.iscoroutinefunction(value):
        raise TypeError(f"{name} must be a plain function, not a coroutine function")
    return value


def takes_arguments(name: str, value: Any, *arguments: str) -> None:
    """Otherwise each call would fail, and every record would look bad."""
    try:
        signature = inspect.signature(value, follow_wrapped=False)
    except (TypeError, ValueError):  # None, or a built-in without a signature
        return
    try:
        signature.bind(*arguments)
    except TypeError:
        wanted = " and ".join(arguments) + (" as its only argument" if len(arguments) == 1 else "")
        raise TypeError(f"{name} must take {wanted}, but takes {signature}") from None


def partition(name: str, value: object) -> TopicPartition:
    if not isinstance(value, tuple) or len(value) != 2:
        raise wrong_type(name, "a TopicPartition", value)
    return TopicPartition(text(f"the topic of {name}", value[0]).decode(), integer(f"the number of {name}", value[1]))


def partitions(name: str, values: object) -> list[TopicPartition]:
    return [partition(f"each of {name}", value) for value in items(name, values)]


def offset(name: str, value: object) -> OffsetAndMetadata:
    number, metadata, epoch = value if isinstance(value, OffsetAndMetadata) else (value, "", None)
    return OffsetAndMetadata(
        integer(name, number, 64),
        str.encode(instance(f"the metadata of {name}", metadata, str)).decode(),
        None if epoch is None else integer(f"the leader_epoch of {name}", epoch),
    )


def offsets(name: str, values: object) -> dict[TopicPartition, OffsetAndMetadata]:
    return {partition(f"a key in {name}", k): offset(f"a value in {name}", v) for k, v in pairs(name, values)}
