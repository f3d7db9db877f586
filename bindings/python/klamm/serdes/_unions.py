"""Refuses the annotations under which pydantic would guess the class of an Avro union's value.

A union's class comes from the name of its record or enum. That needs the annotation of the field, which we find only
through models, dataclasses and collections, and only by a plain name or alias.
"""
import contextlib
import enum
import typing
from collections import abc
from typing import Any

from ._models import (
    Choices,
    choices_of,
    field_keys,
    generates_alias,
    has_aliases,
    has_mapping,
    is_model,
    is_pydantic,
    literals_differ,
    pydantic_fields,
)


def check_unions(hint: Any) -> None:
    """Raises TypeError if a union's value could become another class, or lose its fields."""
    _Walk().visit(hint, obstacle="", generator=None)


def _has_alternatives(choices: Choices) -> bool:
    models = list(filter(is_model, choices))
    enums = [kind for kind in choices if isinstance(kind, enum.EnumType)]
    return len(models) + has_mapping(choices) > 1 or len(enums) > 1


def _is_guessed(choices: Choices) -> bool:
    """Says whether pydantic cannot tell the classes apart by their literals."""
    models = list(filter(is_model, choices))
    return _has_alternatives(choices) and (len(models) < 2 or not literals_differ(models))


def _path_starts(kind: Any) -> set[str]:
    """Returns the keys from which a model's AliasPaths start."""
    aliases = [field.validation_alias for field in pydantic_fields(kind).values()]
    return {path.path[0] for alias in aliases for path in getattr(alias, "choices", [alias]) if hasattr(path, "path")}


def _annotations(kind: Any, include_extras: bool = False) -> dict[str, Any]:
    with contextlib.suppress(Exception):  # only pydantic can resolve the names of a function's local classes
        return typing.get_type_hints(kind, include_extras=include_extras)
    return {}


def _is_renamed(kind: Any, generator: Any) -> bool:
    """Says whether a dataclass has aliases. A plain one inherits the alias generator of the model around it."""
    if not is_model(kind) or is_pydantic(kind):
        return False
    if hasattr(kind, "__pydantic_fields__"):
        return has_aliases(kind)
    generator = getattr(kind, "__pydantic_config__", {"alias_generator": generator}).get("alias_generator")
    for name, hint in _annotations(kind, include_extras=True).items():
        if generates_alias(generator, name):
            return True
        settings = (getattr(kind, name, None), *getattr(hint, "__metadata__", ()))
        if any(getattr(field, "validation_alias", None) not in (None, name) for field in settings):
            return True
    return False


class _Walk:
    def __init__(self) -> None:
        self._seen: list[tuple[Any, bool, Any]] = []  # an annotation need not be hashable

    def visit(self, hint: Any, obstacle: str, generator: Any) -> None:
        """`obstacle` names what hides this annotation, if anything does."""
        if (hint, bool(obstacle), generator) in self._seen:
            return
        self._seen.append((hint, bool(obstacle), generator))
        choices = choices_of(hint)
        if obstacle and _is_guessed(choices):
            raise TypeError(f"Avro cannot choose among {hint} below {obstacle}: use pydantic models and plain aliases")
        for kind in choices:
            if not _is_renamed(kind, generator):
                self._visit_parts(kind, obstacle, generator)
            elif _has_alternatives(choices) and not obstacle:
                raise TypeError(f"the dataclass {kind.__name__} has aliases and is in a union: use a pydantic model")
            else:
                self._visit_parts(kind, f"the dataclass {kind.__name__}, which has aliases", generator)

    def _visit_model(self, kind: Any, obstacle: str) -> None:
        starts, generator = _path_starts(kind), kind.model_config.get("alias_generator")
        for keys, field in zip(field_keys(kind), kind.model_fields.values()):
            self.visit(field.annotation, "an AliasPath" if keys & starts else obstacle, generator)

    def _visit_parts(self, hint: Any, obstacle: str, generator: Any) -> None:
        kind = typing.get_origin(hint) or hint
        if not isinstance(kind, type) or issubclass(kind, enum.Enum):
            return
        if is_pydantic(kind):
            self._visit_model(kind, obstacle)
            return
        parts = _annotations(kind)
        is_collection = issubclass(kind, abc.Iterable) and not parts
        if not is_collection and not is_model(hint):  # a TypedDict, a NamedTuple or a generic dataclass
            obstacle = kind.__name__
        for part in (*typing.get_args(hint), *parts.values()):
            self.visit(part, obstacle, generator)
