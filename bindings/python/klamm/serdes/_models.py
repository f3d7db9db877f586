"""Converts between plain values and the application's dataclasses and pydantic models. It never imports pydantic."""
import contextlib
import dataclasses
import datetime
import decimal
import enum
import functools
import typing
import uuid
from collections import abc
from types import NoneType, UnionType
from typing import Any, TypeAlias

Convert: TypeAlias = abc.Callable[[Any], Any]

_FROM_TEXT: dict[Any, Convert] = {
    kind: kind.fromisoformat for kind in (datetime.datetime, datetime.date, datetime.time)
}
_FROM_TEXT |= {uuid.UUID: uuid.UUID, decimal.Decimal: decimal.Decimal}
_SCALARS = (NoneType, bool, int, float, str, bytes, datetime.timedelta, *_FROM_TEXT)


class Mismatch(ValueError):
    """A value does not fit its type. `path` collects the names of the fields around it."""

    path: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{'.'.join(self.path[-10:])}: {self.args[0]}" if self.path else str(self.args[0])


def expected(what: str, value: object) -> Mismatch:
    return Mismatch(f"expected {what}, but got {type(value).__name__}")


def in_field(name: str, error: Exception) -> Mismatch:
    mismatch = error if isinstance(error, Mismatch) else Mismatch(str(error))
    mismatch.path = (name, *mismatch.path)
    return mismatch


def is_pydantic(kind: object) -> bool:
    return hasattr(kind, "model_validate")


def is_model(kind: object) -> bool:
    return isinstance(kind, type) and (hasattr(kind, "__dataclass_fields__") or is_pydantic(kind))


def is_union(hint: object) -> bool:
    return typing.get_origin(_unwrapped(hint)) in (typing.Union, UnionType)


def _unwrapped(hint: Any) -> Any:
    """Removes Annotated, Final, NewType and the `type` statement."""
    if typing.get_origin(hint) in (typing.Annotated, typing.Final):
        return _unwrapped(typing.get_args(hint)[0])
    inner = getattr(hint, "__supertype__", None) or getattr(hint, "__value__", None)
    return _unwrapped(inner) if inner else hint


@functools.lru_cache(1024)
def _field_names(kind: Any) -> tuple[str, ...]:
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


class NamedFields(dict[str, Any]):
    """The fields of a model, with the name of its class or record."""

    def __init__(self, name: str, fields: dict[str, Any]) -> None:
        super().__init__(fields)
        self.name = name


def named_fields_of(value: Any) -> Any:
    return _with_names(value, fields_of(value)) if is_pydantic(value) else fields_of(value)


def _with_names(value: Any, dumped: Any) -> Any:
    """Restores the names of the nested classes, which pydantic's model_dump() drops."""
    if isinstance(value, (list, tuple)) and isinstance(dumped, (list, tuple)) and len(value) == len(dumped):
        return list(map(_with_names, value, dumped))
    if isinstance(dumped, dict) and isinstance(value, abc.Mapping):
        return {key: _with_names(value.get(key), item) for key, item in dumped.items()}
    if not isinstance(dumped, dict) or not is_model(type(value)):
        return dumped
    names = {field.serialization_alias: name for name, field in getattr(type(value), "model_fields", {}).items()}
    fields = {key: _with_names(getattr(value, names.get(key) or key, None), item) for key, item in dumped.items()}
    return NamedFields(type(value).__name__, fields)


def _load_scalar(kind: type, value: Any) -> Any:
    found = type(value)
    if found is kind:
        return value
    if (found is str and kind in _FROM_TEXT) or (found in (int, float) and kind is decimal.Decimal):
        return _FROM_TEXT[kind](str(value))
    if (found, kind) in ((int, float), (uuid.UUID, str)) or (found is float and kind is int and value.is_integer()):
        return kind(value)
    raise expected(kind.__name__, value)


def _checked(value: Any, kind: type) -> Any:
    if not isinstance(value, kind):
        raise expected(kind.__name__, value)
    return value


def _load_literal(choices: tuple[Any, ...], value: Any) -> Any:
    for choice in choices:
        if getattr(choice, "value", choice) == value:
            return choice
    raise Mismatch(f"expected one of {choices}")


def _fits(kind: Any, value: dict[str, Any]) -> bool:
    """Says whether a dict has a model's required fields and literals. Trying to load it could take exponential time."""
    for name, hint, is_required in _fields(kind):
        if name in value and typing.get_origin(hint) is typing.Literal:
            if value[name] not in [getattr(choice, "value", choice) for choice in typing.get_args(hint)]:
                return False
        elif is_required and name not in value:
            return False
    return True


@functools.lru_cache(1024)
def _fields(kind: Any) -> list[tuple[str, Any, bool]]:
    """Returns the name and annotation of each of a model's arguments, and whether it is required."""
    if is_pydantic(kind):
        kind.model_rebuild()
        return [(f.alias or name, f.annotation, f.is_required()) for name, f in kind.model_fields.items()]
    hints, missing = typing.get_type_hints(kind), dataclasses.MISSING
    fields = [field for field in dataclasses.fields(kind) if field.init]
    return [(f.name, hints[f.name], f.default is missing and f.default_factory is missing) for f in fields]


class Loader:
    """Makes instances of a type from plain values. An unsupported annotation raises TypeError in the constructor."""

    def __init__(self, into: Any) -> None:
        self._models: dict[Any, Convert] = {}
        self.load = self._compile(Any if into is None else into)
        self.classes: dict[str, list[Any]] = {}
        """The models that the type mentions, by name."""
        self._collect(into, set())

    def _collect(self, hint: Any, seen: set[int]) -> None:
        hint = _unwrapped(hint)
        if id(hint) not in seen:
            seen.add(id(hint))
            if is_model(hint):
                self.classes.setdefault(hint.__name__, []).append(hint)
            for inner in [field[1] for field in _fields(hint)] if is_model(hint) else typing.get_args(hint):
                self._collect(inner, seen)

    def by_name(self, name: str) -> Convert:
        """Returns the function that turns an Avro record into the class of its name."""

        def refuse(value: Any) -> None:
            raise Mismatch(f"the record {name} needs exactly one class of that name")

        found = self.classes.get(name.rpartition(".")[2], [])
        return Loader(found[0]).load if len(found) == 1 else refuse

    def _compile(self, hint: Any) -> Convert:
        hint = _unwrapped(hint)
        kind, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
        if kind in (Any, object):
            return lambda value: value
        if kind in _SCALARS:
            return functools.partial(_load_scalar, kind)
        if kind is typing.Literal:
            return functools.partial(_load_literal, arguments)
        if is_union(hint):
            return self._union([_unwrapped(argument) for argument in arguments])
        if isinstance(kind, enum.EnumType):
            return kind
        if is_pydantic(kind):
            return functools.partial(kind.model_validate, strict=False)
        if is_model(kind):
            return self._models.get(kind) or self._dataclass(kind)
        if kind in (dict, abc.Mapping):
            key, item = map(self._compile, arguments or (Any, Any))
            key = int if arguments[:1] == (int,) else key  # JSON's keys are strings
            return lambda value: {key(k): item(v) for k, v in _checked(value, dict).items()}
        if kind in (list, set, frozenset, abc.Sequence) or (kind is tuple and arguments[1:] == (...,)):
            item, make = self._compile(arguments[0] if arguments else Any), list if kind is abc.Sequence else kind
            return lambda value: make(map(item, _checked(value, list)))
        raise TypeError(f"cannot deserialize into {hint!r}: use a dataclass with simpler types, or a pydantic model")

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

        self._models[kind] = load  # a field may have this type
        fields = [(name, self._compile(hint)) for name, hint, _ in _fields(kind)]
        return load

    def _union(self, hints: list[Any]) -> Convert:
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
                exact = [kind for kind in fitting if value.keys() == {field[0] for field in _fields(kind)}] or fitting
                if len(exact) > 1:
                    raise Mismatch(f"the value fits more than one of {names}")
                return models[exact[0]](value)
            for convert in rest:
                with contextlib.suppress(ValueError, ArithmeticError):
                    return convert(value)
            raise expected(names, value)

        return load
