"""Puts the classes back into a pydantic dump, because an Avro union chooses its record by their names.

GeoJSON's Point and LineString, for example, have the same fields. We follow only a model's declared fields. All else in
the dump is plain data: extras, computed fields, and whatever a custom serializer returns.
"""

import collections
import datetime
import functools
import itertools
from collections import abc
from types import NoneType
from typing import Any

from ._models import DATE, Declared, dumper_for, is_root_model, model_for

_LISTS = (list, tuple, collections.deque)
_CONTAINERS = (dict, *_LISTS)
_SCALARS = frozenset((NoneType, bool, int, float, str))
_TIMES = (DATE, datetime.time)


class Dumped(dict[str, Any]):
    """A dict that pydantic has made."""

    __slots__ = "kind", "dropped"
    kind: Any
    """The class that it came from, or None if that is unknown."""
    dropped: abc.Iterable[str]
    """The keys that pydantic has left out, because the annotation names only a base class."""


class TimeNumber:
    """The number that a custom serializer has made of a date or a time. It may have another unit than its field."""

    time: Any


_TIME_NUMBERS: dict[type, type] = {kind: type(kind.__name__, (kind, TimeNumber), {}) for kind in (int, float)}


def dump(value: Any, declared: Declared) -> Any:
    return _named(value, dumper_for(value.__class__, "python")(value), declared)


def _named(value: Any, dumped: Any, declared: Declared) -> Any:
    if type(dumped) in _TIME_NUMBERS and isinstance(value, _TIMES):
        dumped = _TIME_NUMBERS[type(dumped)](dumped)
        dumped.time = value
    if not isinstance(dumped, _CONTAINERS):
        return dumped
    if declared.context.has_serializer:
        return _unnamed(dumped)
    if name := _namer_for(value.__class__, declared):
        return name(value, dumped)

    if isinstance(dumped, dict):
        if not isinstance(value, abc.Mapping) or len(value) != len(dumped):
            return _unnamed(dumped)
        return {key: _named(own, dumped[key], declared.values) for key, own in zip(dumped, value.values())}
    is_plain = _SCALARS.issuperset(map(type, dumped)) and not declared.items.context.has_serializer
    if is_plain or not isinstance(value, _LISTS) or len(value) != len(dumped):
        return _unnamed(dumped)
    items = list(map(_named, value, dumped, itertools.repeat(declared.items)))
    return tuple(items) if type(dumped) is tuple else items  # it may be a branch's name with its value


@functools.lru_cache(4096)
def _namer_for(kind: Any, declared: Declared) -> abc.Callable[[Any, Any], Any] | None:
    """Returns a function that takes an instance and its dump. Returns None for plain data."""
    if not (model := model_for(kind, declared)):
        return None
    if is_root_model(kind):
        return lambda value, dumped: _named(value.root, dumped, model.fields[0].declared)
    fields = {field.written_key: field for field in model.fields if field.written_key}
    customized = {key for key, field in fields.items() if field.declared.context.has_serializer}
    is_subclass = bool(declared.models) and model not in declared.models

    def name(value: Any, dumped: Any) -> Any:
        if not isinstance(dumped, dict):
            return _unnamed(dumped)
        result = Dumped(dumped)
        result.kind, result.dropped = kind, fields.keys() - dumped.keys() if is_subclass else ()
        for key, item in dumped.items():
            if type(item) in _SCALARS and key not in customized:
                continue
            if field := fields.get(key):
                own = value.get(field.name) if kind is dict else getattr(value, field.name)
                result[key] = _named(own, item, field.declared)
            else:
                result[key] = _unnamed(item)
        return result

    return name


def _unnamed(dumped: Any) -> Any:
    if isinstance(dumped, dict):
        result = Dumped({key: _unnamed(item) for key, item in dumped.items()})
        result.kind, result.dropped = None, ()
        return result
    if not isinstance(dumped, _LISTS) or _SCALARS.issuperset(map(type, dumped)):
        return dumped
    return (tuple if type(dumped) is tuple else list)(map(_unnamed, dumped))
