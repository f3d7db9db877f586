"""Makes the application's classes from plain values."""

import contextlib
import decimal
import enum
import functools
import json
import math
import typing
import uuid
from collections import abc
from types import NoneType
from typing import Any

from ..errors import SchemaMismatchError
from ._long_numbers import LongNumber, long_decimal_pattern, with_exact_decimals
from ._models import (
    DATE,
    DATETIME,
    LISTS,
    NUMBERS,
    SOURCES,
    Convert,
    Declared,
    Mismatch,
    Model,
    class_of,
    expected,
    in_field,
    is_model,
    is_typed_dict,
    model_of,
    name_of,
    parsed,
    real_class,
)
from ._unions import has_tags, tags_of


def _load_number(kind: type, value: Any, is_json: bool) -> Any:
    if kind is float:
        if math.isinf(value) and isinstance(value, decimal.Decimal):
            raise Mismatch("the number is too large for a float")
        return float(value)
    is_text = is_json or kind is decimal.Decimal  # JSON's 1e30 is 10**30, not the nearest float
    exact = decimal.Decimal(str(value) if is_text else value)
    if kind is int and exact != int(exact):
        raise expected("int", value)
    return kind(exact)


def _load_scalar(kind: Any, is_json: bool, value: Any) -> Any:
    found = float if type(value) is LongNumber else real_class(type(value))
    if found not in SOURCES[kind]:
        raise expected(kind.__name__, value)
    if found is kind and type(value) is not LongNumber:
        return value
    if kind in NUMBERS:
        return _load_number(kind, value, is_json)
    if kind in (str, uuid.UUID):
        return uuid.UUID(bytes=value) if found is bytes else parsed(kind, value, kind.__name__)
    if len(value) > 8 and value.isdigit():  # fromisoformat() would take a digit for the separator
        raise Mismatch("the value is not in the form of ISO 8601")
    return parsed(kind.fromisoformat, value, f"{kind.__name__} in the form of ISO 8601")


def _checked(value: Any, kind: type) -> Any:
    if not isinstance(value, kind):
        raise expected(kind.__name__, value)
    return value


def _load_literal(choices: tuple[Any, ...], value: Any) -> Any:
    for choice in choices:
        plain = getattr(choice, "value", choice)
        if plain == value and isinstance(plain, bool) == isinstance(value, bool):
            return choice
    raise Mismatch(f"expected one of {choices}")


def _load_enum(kind: Any, value: Any) -> Any:
    member = parsed(kind, _checked(value, kind) if isinstance(value, enum.Enum) else value, kind.__name__)
    if isinstance(value, bool) and not isinstance(member.value, bool):
        raise expected(kind.__name__, value)
    return member


def _model_chooser(models: list[Model]) -> abc.Callable[[dict[str, Any]], Model | None]:
    """Returns a function that finds the class of an object without a name. Trying each could take exponential time."""
    keys = {model: {key for field in model.fields for key in field.read_keys} for model in models}
    tags = tags_of(models, set().union(*keys.values()))

    def choose(value: dict[str, Any]) -> Model | None:
        tagged = [model for model in models if has_tags(value, tags.get(model, {}))]
        if tags and len(tagged) == 1:
            return tagged[0]

        fitting = [model for model in tagged if not model.missing(value)]
        best = [model for model in fitting if value.keys() <= keys[model]] or fitting
        if len(best) > 1 and not tags:
            raise SchemaMismatchError(f"an object fits {best[0]} and {best[1]}: give them a Literal field that differs")
        return best[0] if len(best) == 1 else None

    return choose


class Loader:
    """Compiles annotations into functions. One that it does not support raises TypeError."""

    def __init__(self, is_json: bool = False) -> None:
        self._is_json = is_json
        self._models: dict[Model, Convert] = {}
        self.needs_digits = False
        """Whether a compiled annotation can hold a number more exactly than a float does."""

    def compile(self, declared: Declared) -> Convert:
        hints = [hint for hint in declared.members if hint is not NoneType]
        if len(hints) > 1:
            return self._union(declared)
        load = self._type(hints[0] if hints else NoneType, declared)
        return (lambda value: None if value is None else load(value)) if NoneType in declared.members else load

    def model(self, model: Model) -> Convert:
        if not model.context.owner:
            return self._models.get(model) or self._dataclass(model)
        validate = model.validator(self._is_json)
        if not self._is_json:
            return validate
        # pydantic's rules for JSON differ from those for Python's values.
        if not long_decimal_pattern(declared := Declared(model.hint, model.context)):
            return lambda value: validate(json.dumps(value))
        self.needs_digits = True
        return lambda value: validate(json.dumps(with_exact_decimals(value, [declared])))

    def _type(self, hint: Any, declared: Declared) -> Convert:
        kind, arguments = class_of(hint), typing.get_args(hint)
        parts = [Declared(argument, declared.context, declared.place) for argument in arguments]
        if kind in (Any, object):
            return lambda value: value
        if kind in SOURCES:
            self.needs_digits |= kind in (int, decimal.Decimal)
            convert = functools.partial(_load_scalar, kind, self._is_json)
            return lambda value: value if type(value) is kind else convert(value)
        if kind is typing.Literal:
            return functools.partial(_load_literal, arguments)
        if isinstance(kind, enum.EnumType):
            return functools.partial(_load_enum, kind)
        if is_model(kind) or is_typed_dict(kind):
            return self.model(model_of(hint, declared.context))
        if kind in (dict, abc.Mapping):
            return self._dict(*parts or 2 * [Declared()])
        if kind is tuple and arguments and arguments[-1] is not ...:
            loads = list(map(self.compile, parts))
            return lambda value: tuple(load(item) for load, item in zip(loads, _checked(value, list), strict=True))
        if kind in LISTS:
            item, make = self.compile(parts[0] if parts else Declared()), list if kind is abc.Sequence else kind
            return lambda value: make(map(item, _checked(value, list)))
        raise TypeError(
            f"{declared.place} cannot be {name_of(hint)}: pass from_dict, or use a pydantic class that validates it"
        )

    def _dict(self, keys: Declared, values: Declared) -> Convert:
        load_key, load_value = self.compile(keys), self.compile(values)
        kind = keys.members[0]
        is_number = len(keys.members) == 1 and isinstance(kind, type) and issubclass(kind, (int, float))
        to_number = functools.partial(parsed, float if kind is float else int, what="number for a key")
        parse: Convert = to_number if is_number else str  # the keys of JSON and Avro are strings
        return lambda value: {load_key(parse(key)): load_value(item) for key, item in _checked(value, dict).items()}

    def _dataclass(self, model: Model) -> Convert:
        def load(value: Any) -> Any:
            if type(value) is not dict:
                return _checked(value, model.kind)
            arguments = {}
            for name, convert in fields:
                if name in value:
                    try:
                        arguments[name] = convert(value[name])
                    except (ValueError, ArithmeticError) as error:
                        raise in_field(name, error) from None
            if model.kind is dict and (missing := required - arguments.keys()):  # dict() would not complain
                raise Mismatch(f"the field {min(missing)!r} is missing")
            return model.kind(**arguments)

        self._models[model] = load  # a field may have this type
        fields = [(field.name, self.compile(field.declared)) for field in model.fields if field.read_keys]
        required = {field.name for field in model.fields if field.is_required}
        return load

    def _union(self, declared: Declared) -> Convert:
        hints = list(declared.members)
        if DATE in hints and DATETIME in hints[: hints.index(DATE)]:  # it would take a date's text for midnight
            hints.remove(DATE)
            hints.insert(hints.index(DATETIME), DATE)
        classes = set(map(class_of, hints)) - {dict, *LISTS}
        models = {model: self.model(model) for model in declared.models if model.hint in hints}
        others = [self._type(hint, declared) for hint in hints if not any(model.hint == hint for model in models)]

        # Avro's decoder has made the classes of a union's records, so a dict that is left is meant for a mapping.
        may_choose = models and (self._is_json or not declared.mappings)
        choose = _model_chooser(list(models))

        def load(value: Any) -> Any:
            if type(value) in classes:
                return value
            if may_choose and type(value) is dict and (model := choose(value)):
                return models[model](value)
            for convert in others:
                with contextlib.suppress(ValueError, ArithmeticError):
                    return convert(value)
            raise expected(str(declared), value)

        return load
