"""Finds the fields that pydantic drops from a subclass's JSON, because the annotation names only its base class.

Writing them instead would reveal what some applications hide this way, such as a user's password.
"""

import collections
import functools
from collections import abc
from typing import Any

from ._models import Declared, Field, Mismatch, in_field, is_root_model, model_for

_LISTS = (list, tuple, collections.deque)
_CONTAINERS = frozenset((dict, list))


@functools.lru_cache(4096)
def _fields(kind: Any, declared: Declared) -> tuple[dict[str, Field], list[str]] | None:
    """Returns a class's fields by their keys, and the keys that its declared bases lack. Is None for plain data."""
    if not (model := model_for(kind, declared)):
        return None
    fields = {field.written_key: field for field in model.fields if field.written_key}
    bases = [base for base in declared.models if issubclass(kind, base.kind)]
    inherited = {field.name for base in bases for field in base.fields}
    if not bases or declared.dumps_subclasses or model.context.has_json_serializer:
        return fields, []
    return fields, [key for key, field in fields.items() if field.name not in inherited]


def check_dump(value: Any, dumped: Any, declared: Declared) -> None:
    """Raises Mismatch if `dumped` lacks a field of a subclass inside `value`."""
    if declared.context.has_json_serializer or type(dumped) not in _CONTAINERS:
        return
    if found := _fields(kind := value.__class__, declared):
        _check_fields(value, dumped, kind, *found)
    elif isinstance(value, abc.Mapping if type(dumped) is dict else _LISTS) and len(value) == len(dumped):
        own: abc.Iterable[Any] = value
        items, inner = dumped, declared.items
        if isinstance(value, abc.Mapping):
            own, items, inner = value.values(), dumped.values(), declared.values
        if not _CONTAINERS.isdisjoint(map(type, items)):
            for instance, item in zip(own, items):
                check_dump(instance, item, inner)


def _check_fields(value: Any, dumped: Any, kind: Any, fields: dict[str, Field], added: list[str]) -> None:
    if is_root_model(kind):
        return check_dump(value.root, dumped, fields["root"].declared)
    if type(dumped) is not dict:
        return
    if added and dumped.keys().isdisjoint(added):
        advice = f"name {kind.__name__} in the annotation, use SerializeAsAny, or pass the base class"
        raise Mismatch(f"pydantic has dropped {kind.__name__}.{added[0]}: {advice}")
    for key, item in dumped.items():
        if type(item) in _CONTAINERS and (field := fields.get(key)):
            try:
                check_dump(value.get(field.name) if kind is dict else getattr(value, field.name), item, field.declared)
            except Mismatch as error:
                raise in_field(key, error) from None
