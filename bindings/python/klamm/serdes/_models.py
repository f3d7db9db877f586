"""Converts between plain values and the application's dataclasses and pydantic models. It never imports pydantic."""
import contextlib
import dataclasses
import datetime
import decimal
import enum
import functools
import itertools
import math
import sys
import typing
import uuid
from collections import abc
from types import NoneType, UnionType
from typing import Any, TypeAlias

Convert: TypeAlias = abc.Callable[[Any], Any]
Choices: TypeAlias = tuple[Any, ...]
"""The types that the application's class allows for a value. It is empty if the class does not say."""


def real_class(kind: Any) -> Any:
    """Returns date or datetime for the subclass that freezegun puts in its place, and any other type as it is."""
    return kind.__bases__[0] if getattr(kind, "__module__", None) == "freezegun.api" else kind


_FROM_TEXT: dict[Any, Convert] = {
    kind: kind.fromisoformat for kind in map(real_class, (datetime.datetime, datetime.date, datetime.time))
}
_FROM_TEXT |= {uuid.UUID: uuid.UUID, decimal.Decimal: decimal.Decimal}
_SCALARS = (NoneType, bool, int, float, str, bytes, datetime.timedelta, *_FROM_TEXT)


class Mismatch(ValueError):
    """A value does not fit its type. `path` collects the names of the fields around it."""

    path: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{'.'.join(self.path[-10:])}: {self.args[0]}" if self.path else str(self.args[0])


class WrongClass(Mismatch):
    """The type takes no value of this class."""


def expected(what: str, value: object) -> Mismatch:
    return WrongClass(f"expected {what}, but got {type(value).__name__}")


def in_field(name: str, error: Exception) -> Mismatch:
    mismatch = error if isinstance(error, Mismatch) else Mismatch(str(error))
    mismatch.path = (name, *mismatch.path)
    return mismatch


def is_pydantic(kind: object) -> bool:
    return hasattr(kind, "model_validate")


def is_model(kind: object) -> bool:
    return isinstance(kind, type) and (hasattr(kind, "__dataclass_fields__") or is_pydantic(kind))


def is_union(hint: object) -> bool:
    return typing.get_origin(unwrapped(hint)) in (typing.Union, UnionType)


def unwrapped(hint: Any) -> Any:
    """Removes Annotated, Final, NewType and the `type` statement."""
    if typing.get_origin(hint) in (typing.Annotated, typing.Final):
        return unwrapped(typing.get_args(hint)[0])
    inner = getattr(hint, "__supertype__", None) or getattr(hint, "__value__", None)
    return unwrapped(inner) if inner else real_class(hint)


def pydantic_fields(kind: Any) -> dict[str, Any]:
    """Completes a pydantic model or dataclass first, because a field with a forward reference lacks its settings."""
    if is_pydantic(kind):
        kind.model_rebuild(raise_errors=False)
        return dict(kind.model_fields)
    if vars(kind).get("__pydantic_complete__") is False:
        sys.modules["pydantic.dataclasses"].rebuild_dataclass(kind, raise_errors=False)
    return getattr(kind, "__pydantic_fields__", {})


def generates_alias(generator: Any, name: str) -> bool:
    return bool(generator) and (not callable(generator) or generator(name) != name)


def has_aliases(kind: Any) -> bool:
    """Says whether a pydantic dataclass renames a field. Before pydantic 2.12, its fields lack generated aliases."""
    fields, generator = pydantic_fields(kind), getattr(kind, "__pydantic_config__", {}).get("alias_generator")
    if any(field.alias is None and generates_alias(generator, name) for name, field in fields.items()):
        return True
    return any(
        alias not in (None, name) for name, f in fields.items() for alias in (f.validation_alias, f.serialization_alias)
    )


def _refuse_aliases(kind: Any) -> None:
    """We read and write a pydantic dataclass like any other, so its aliased fields would get their defaults."""
    if has_aliases(kind):
        raise TypeError(f"the pydantic dataclass {kind.__name__} has aliases: use a pydantic model")


@functools.lru_cache(1024)
def _field_names(kind: Any) -> tuple[str, ...]:
    _refuse_aliases(kind)
    if any(field.exclude for field in pydantic_fields(kind).values()):
        raise TypeError(f"the pydantic dataclass {kind.__name__} excludes a field: use a pydantic model")
    return tuple(field.name for field in dataclasses.fields(kind))


def fields_of(value: Any, mode: str = "python") -> Any:
    """Returns a mapping or a model as a dict. `mode` is pydantic's."""
    if hasattr(value, "__dataclass_fields__"):
        return {name: getattr(value, name) for name in _field_names(value.__class__)}
    if is_pydantic(value):
        return value.model_dump(mode=mode, by_alias=True)
    if isinstance(value, abc.Mapping):
        return dict(value)
    raise expected("a dict, a dataclass or a pydantic model", value)


def unique_dict(pairs: list[tuple[Any, Any]]) -> dict[Any, Any]:
    """Like dict(), but refuses to drop the value of a repeated key."""
    result = dict(pairs)
    if len(result) < len(pairs):
        raise Mismatch("two keys of a dict become the same key")
    return result


class MapEntries(dict[str, Any]):
    """An Avro map, which a union must not take for a model's fields."""


class LongNumber(float):
    """A JSON number that keeps its text, because a float may lose some of its digits."""

    def __init__(self, text: str) -> None:
        self._text = text

    def __str__(self) -> str:
        return self._text


def _load_scalar(kind: type, value: Any) -> Any:
    found = type(value)
    if found is kind:
        return value
    is_number = found in (int, float, LongNumber, decimal.Decimal)
    if found is str and len(value) > 8 and value.isdigit() and issubclass(kind, real_class(datetime.date)):
        raise Mismatch(f"{value!r} is not an ISO 8601 date")  # fromisoformat() takes a digit for the separator
    if (found is str and kind in _FROM_TEXT) or (is_number and kind is decimal.Decimal):
        return _FROM_TEXT[kind](str(value))
    if found is decimal.Decimal and kind is float and math.isinf(value):
        raise Mismatch("the number is too large for a float")
    if (is_number and kind is float) or (found is uuid.UUID and kind is str):
        return kind(value)
    if is_number and kind is int and float(value).is_integer():
        exact = decimal.Decimal(str(value) if found is LongNumber else value)
        if exact == int(exact):
            return int(exact)
    if real_class(found) is kind:
        return value
    raise expected(kind.__name__, value)


def _load_json_int(value: Any) -> Any:
    """Reads 1e30 as 10**30, not as the nearest float."""
    if type(value) is int:
        return value
    is_whole_float = type(value) is float and value.is_integer()
    return _load_scalar(int, decimal.Decimal(str(value)) if is_whole_float else value)


def _key_loader(kind: Any, load: Convert) -> Convert:
    """Parses a number first, because the keys of JSON and Avro are strings."""
    if kind in (int, float):
        return typing.cast(Convert, kind)
    if isinstance(kind, enum.EnumType) and issubclass(kind, int):
        return lambda key: load(int(key))
    return load


def _checked(value: Any, kind: type) -> Any:
    if not isinstance(value, kind):
        raise expected(kind.__name__, value)
    return value


def _stands_for(choice: Any, value: Any) -> bool:
    """Compares a literal or an enum's member with a plain value. Unlike ==, it does not take True for 1."""
    plain = getattr(choice, "value", choice)
    return bool(plain == value) and isinstance(plain, bool) == isinstance(value, bool)


def _load_enum(kind: Any, value: Any) -> Any:
    member = kind(_checked(value, kind) if isinstance(value, enum.Enum) else value)
    if member is not value and member.value == value and not _stands_for(member, value):
        raise expected(kind.__name__, value)
    return member


def _load_literal(choices: tuple[Any, ...], value: Any) -> Any:
    for choice in choices:
        if _stands_for(choice, value):
            return choice
    raise Mismatch(f"expected one of {choices}")


def _fits(kind: Any, value: dict[str, Any]) -> bool:
    """Says whether a dict has a model's required fields and literals. Trying to load it could take exponential time."""
    required = [keys for keys, (_, _, is_required) in zip(field_keys(kind), arguments_of(kind)) if is_required]
    return fits_literals(kind, value) and not any(map(value.keys().isdisjoint, required))


@functools.lru_cache(1024)
def field_keys(kind: Any) -> list[set[str]]:
    """Returns the keys under which each of arguments_of() may be found."""
    keys = [{name} for name, _, _ in arguments_of(kind)]
    for found, (name, field) in zip(keys, kind.model_fields.items() if is_pydantic(kind) else ()):
        aliases = getattr(field.validation_alias, "choices", [field.validation_alias or name])
        found.update(getattr(alias, "path", [alias])[0] for alias in aliases)
        if kind.model_config.get("populate_by_name") or kind.model_config.get("validate_by_name"):
            found.add(name)
    return keys


@functools.lru_cache(1024)
def _literals(kind: Any) -> dict[str, tuple[Any, ...]]:
    return {
        name: typing.get_args(hint) for name, hint, _ in arguments_of(kind) if typing.get_origin(hint) is typing.Literal
    }


def fits_literals(kind: Any, value: dict[str, Any]) -> bool:
    for name, choices in _literals(kind).items():
        if name in value and not any(_stands_for(choice, value[name]) for choice in choices):
            return False
    return True


def literals_differ(models: list[Any]) -> bool:
    """Says whether any two of the classes have a Literal field of the same name, with no value in common."""
    pairs = itertools.combinations(map(_literals, models), 2)
    return all(any(set(a[name]).isdisjoint(b[name]) for name in a.keys() & b.keys()) for a, b in pairs)


@functools.lru_cache(1024)
def arguments_of(kind: Any) -> list[tuple[str, Any, bool]]:
    """Returns the name and annotation of each of a model's arguments, and whether it is required."""
    if is_pydantic(kind):
        kind.model_rebuild()
        return [(f.alias or name, f.annotation, f.is_required()) for name, f in kind.model_fields.items()]
    hints, missing = typing.get_type_hints(kind), dataclasses.MISSING
    fields = [field for field in dataclasses.fields(kind) if field.init]
    return [(f.name, hints[f.name], f.default is missing and f.default_factory is missing) for f in fields]


def choices_of(*hints: Any) -> Choices:
    """Returns the types that the annotations allow, without unions."""
    found: list[Any] = []
    for hint in map(unwrapped, hints):
        if getattr(hint, "__pydantic_root_model__", False):
            found += choices_of(arguments_of(hint)[0][1])
        elif isinstance(hint, typing.TypeVar) and (hint.__bound__ or hint.__constraints__):
            found += choices_of(*hint.__constraints__ or [hint.__bound__])
        else:
            found += choices_of(*typing.get_args(hint)) if is_union(hint) else [hint]
    return tuple(hint for index, hint in enumerate(found) if hint not in found[:index])


def item_choices(choices: Choices, of_map: bool) -> Choices:
    """Returns the types for a list's items, or a map's values."""
    items: list[Any] = []
    for hint in choices:
        kind: Any = typing.get_origin(hint)
        if isinstance(kind, type) and issubclass(kind, abc.Mapping) == of_map:
            items += typing.get_args(hint)[1 if of_map else 0 :]
    return choices_of(*items)


@functools.lru_cache(1024)
def field_choices(kind: Any) -> dict[str, Choices]:
    """Returns the types for a model's fields, under each name that it may accept."""
    found: dict[str, Choices] = {}
    for name, field in kind.model_fields.items() if arguments_of(kind) and is_pydantic(kind) else ():
        aliases = getattr(field.validation_alias, "choices", [field.validation_alias])
        found |= {alias: choices_of(field.annotation) for alias in (name, *aliases) if isinstance(alias, str)}
    return found | {name: choices_of(hint) for name, hint, _ in arguments_of(kind)}


def has_mapping(choices: Choices) -> bool:
    kinds = [typing.get_origin(hint) or hint for hint in choices]
    return any(isinstance(kind, type) and issubclass(kind, abc.Mapping) for kind in kinds)


def letters(title: str) -> str:
    """Java's generator gives the class OrderPaid the title "Order Paid"."""
    return "".join(filter(str.isalnum, title.rpartition(".")[2])).lower()


def _has_title(kind: Any, title: str) -> bool:
    return letters(kind.__name__) == letters(title) or getattr(kind, "model_config", {}).get("title") == title


def _members(hint: Any) -> list[Any]:
    hint = unwrapped(hint)
    return [found for part in typing.get_args(hint) for found in _members(part)] if is_union(hint) else [hint]


def types_for_title(into: Any, title: str) -> list[Any]:
    """Returns the types of a union that an object with this title may become."""
    hints = _members(into)
    models = list(filter(is_model, hints))
    named = [kind for kind in models if _has_title(kind, title)]
    if len(models) < 2 or (not named and literals_differ(models)):
        return hints
    return [hint for hint in hints if hint in named or hint is NoneType or not (named or hint in models)]


class Loader:
    """Makes instances of a type from plain values. An unsupported annotation raises TypeError in the constructor."""

    def __init__(self, into: Any, is_json: bool = False) -> None:
        self._is_json = is_json
        self._models: dict[Any, Convert] = {}
        self.needs_digits = False
        self.load = self._compile(Any if into is None else into)

    def _compile(self, hint: Any) -> Convert:
        hint = unwrapped(hint)
        kind, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
        if kind in (Any, object):
            return lambda value: value
        if kind in _SCALARS:
            self.needs_digits |= kind in (int, decimal.Decimal)
            return _load_json_int if kind is int and self._is_json else functools.partial(_load_scalar, kind)
        if kind is typing.Literal:
            return functools.partial(_load_literal, arguments)
        if is_union(hint):
            return self._union([unwrapped(argument) for argument in arguments])
        if isinstance(kind, enum.EnumType):
            return functools.partial(_load_enum, kind)
        if is_pydantic(kind):
            kind.model_rebuild()  # an unresolved annotation must fail now, not on each record
            return functools.partial(kind.model_validate, strict=False)
        if is_model(kind):
            return self._models.get(kind) or self._dataclass(kind)
        if kind in (dict, abc.Mapping):
            key, item = map(self._compile, arguments or (Any, Any))
            key = _key_loader(unwrapped(arguments[0]), key) if arguments else key
            return lambda value: unique_dict([(key(k), item(v)) for k, v in _checked(value, dict).items()])
        if kind in (list, set, frozenset, abc.Sequence) or (kind is tuple and arguments[1:] == (...,)):
            item, make = self._compile(arguments[0] if arguments else Any), list if kind is abc.Sequence else kind
            return lambda value: make(map(item, _checked(value, list)))
        raise TypeError(f"cannot deserialize into {hint!r}: use a pydantic model, or a dataclass with plain types")

    def _dataclass(self, kind: Any) -> Convert:
        def load(value: Any) -> Any:
            if type(value) is not dict:
                return _checked(value, kind)
            arguments = {}
            for name, convert in fields:
                if name in value:
                    try:
                        arguments[name] = convert(value[name])
                    except (ValueError, ArithmeticError) as error:
                        raise in_field(name, error) from None
            return kind(**arguments)

        _refuse_aliases(kind)
        self._models[kind] = load  # a field may have this type
        fields = [(name, self._compile(hint)) for name, hint, _ in arguments_of(kind)]
        return load

    def _union(self, hints: list[Any]) -> Convert:
        day, moment = real_class(datetime.date), real_class(datetime.datetime)
        if day in hints and moment in hints[: hints.index(day)]:  # it would take a date's text for midnight
            hints.remove(day)
            hints.insert(hints.index(moment), day)
        others = [self._compile(hint) for hint in hints if hint is not NoneType]
        models = {hint: self._compile(hint) for hint in hints if is_model(hint)}
        rest = [self._compile(hint) for hint in hints if not is_model(hint)]
        names = " or ".join(getattr(hint, "__name__", str(hint)) for hint in hints)

        def load(value: Any) -> Any:
            if type(value) in hints:
                return value
            if len(others) == 1:
                return others[0](value)
            if type(value) is dict and (fitting := [kind for kind in models if _fits(kind, value)]):
                best = [kind for kind in fitting if value.keys() <= set().union(*field_keys(kind))] or fitting
                if len(best) > 1:
                    raise Mismatch(f"the value fits more than one of {names}: add a Literal field that differs")
                return models[best[0]](value)
            for convert in rest:
                with contextlib.suppress(ValueError, ArithmeticError):
                    return convert(value)
            raise expected(names, value)

        return load
