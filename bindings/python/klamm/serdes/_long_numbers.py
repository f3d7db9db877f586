"""Keeps the digits of a JSON number for a Decimal. Both json and pydantic read a fraction through a float."""

import contextlib
import decimal
import re
import typing
from typing import Any

from ..errors import SchemaMismatchError
from ._models import Declared, Field, Mismatch, in_field

MAY_BE_LONG = re.compile(rb"[0-9.]{16}|[0-9][eE]-?[0-9]{3}")
"""Is found in any JSON with a number of which a float loses digits."""


class LongNumber(float):
    """A JSON number that keeps its text, because a float may lose some of its digits."""

    def __init__(self, text: str) -> None:
        self._text = text

    def __str__(self) -> str:
        return self._text


def _fields(place: Declared) -> list[Field]:
    fields = []
    for model in place.models:
        with contextlib.suppress(SchemaMismatchError):  # pydantic may know a local class that we cannot find
            fields += [field for field in model.fields if not field.has_path]
    return fields


def has_decimal(declared: Declared) -> bool:
    """Says whether the annotation has a Decimal at any depth."""
    pending, seen = [declared], []
    while pending:
        place = pending.pop()
        if decimal.Decimal in place.types:
            return True
        if place.types in seen:
            continue
        seen.append(place.types)
        if any(map(typing.get_args, place.types)):
            pending += [place.items, place.values]
        pending += [field.declared for field in _fields(place)]
    return False


def _exact(number: LongNumber, places: list[Declared]) -> float | str:
    decimals = [place for place in places if decimal.Decimal in place.types and float not in place.types]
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
    fields = [field for place in places for field in _fields(place)]
    values, result = [place.values for place in places if place.mappings], {}
    for key, item in value.items():
        inner = list(dict.fromkeys(field.declared for field in fields if key in field.read_keys))
        try:
            result[key] = with_exact_decimals(item, inner + values)
        except Mismatch as error:
            raise in_field(key if inner else "*", error) from None
    return result
