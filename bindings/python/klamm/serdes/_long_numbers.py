"""Keeps the digits of a JSON number for a Decimal. Both json and pydantic read a fraction through a float."""

import decimal
import re
from typing import Any

from ._models import Declared, Mismatch, in_field

_LONG_NUMBER = rb"\s*+-?(?:(?=[0-9.]{16})[0-9]++[.eE]|[0-9.]++[eE]-?[0-9]{3})"  # an integer keeps its digits
_UNESCAPED_KEY = re.compile(r"[\w -]+", re.ASCII)


class LongNumber(float):
    """A JSON number that keeps its text, because a float may lose some of its digits."""

    def __init__(self, text: str) -> None:
        self._text = text

    def __str__(self) -> str:
        return self._text


def _needs_digits(place: Declared) -> bool:
    """An early validator expects a number, so it must not get a string."""
    return decimal.Decimal in place.types and float not in place.types and not place.context.has_validator


def long_decimal_pattern(declared: Declared) -> re.Pattern[bytes] | None:
    """Returns a pattern that is found in any JSON object whose Decimal would lose digits. Is None without a Decimal."""
    fields = [field for field, place in declared.walk() if _needs_digits(place)]
    if not fields:
        return None
    keys = sorted({key for field in fields if field for key in field.read_keys})
    if all(fields) and all(map(_UNESCAPED_KEY.fullmatch, keys)):
        return re.compile(rb'"(?:%s)"\s*:' % "|".join(keys).encode() + _LONG_NUMBER)
    return re.compile(rb"[:,\[]" + _LONG_NUMBER)


def _exact(number: LongNumber, places: list[Declared]) -> float | str:
    decimals = list(filter(_needs_digits, places))
    if not decimals or decimal.Decimal(str(number)) == decimal.Decimal(repr(number)):
        return number
    if any(str in place.types for place in decimals):
        raise Mismatch("pydantic would round the number: remove str from the annotation, or use a dataclass")
    return str(number)


def with_exact_decimals(value: Any, places: list[Declared]) -> Any:
    """Turns the long numbers that are meant for a Decimal into strings. `places` has each class of a union."""
    if type(value) is LongNumber:
        return _exact(value, places)
    if type(value) is list:
        return [with_exact_decimals(item, [place.items for place in places]) for item in value]
    if type(value) is not dict or not places:
        return value
    fields = [field for place in places for field in place.known_fields if not field.has_path]
    values, result = [place.values for place in places if place.mappings], {}
    for key, item in value.items():
        inner = list(dict.fromkeys(field.declared for field in fields if key in field.read_keys))
        try:
            result[key] = with_exact_decimals(item, inner + values)
        except Mismatch as error:
            raise in_field(key if inner else "*", error) from None
    return result
