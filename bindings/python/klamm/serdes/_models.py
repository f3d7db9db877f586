"""Describes the application's classes: what their annotations declare, and under which keys their fields go.

pydantic validates and dumps its own classes, with everything inside them. It is imported only if one appears.
"""

import contextlib
import dataclasses
import datetime
import decimal
import enum
import functools
import typing
import uuid
from collections import abc
from types import NoneType
from typing import Any, TypeAlias

from .._error_text import describe, quotes_data
from ..errors import SchemaMismatchError

Convert: TypeAlias = abc.Callable[[Any], Any]


def real_class(kind: Any) -> Any:
    """Returns date or datetime for the subclass that freezegun puts in its place, and any other type as it is."""
    return kind.__bases__[0] if getattr(kind, "__module__", None) == "freezegun.api" else kind


DATETIME, DATE = real_class(datetime.datetime), real_class(datetime.date)
NUMBERS = (int, float, decimal.Decimal)
TEXT_CLASSES = (DATETIME, DATE, datetime.time, uuid.UUID, decimal.Decimal)
LISTS = (list, tuple, set, frozenset, abc.Sequence)
SOURCES: dict[Any, tuple[type, ...]] = {
    **{kind: (kind,) for kind in (NoneType, bool, bytes, datetime.timedelta)},
    **{kind: (kind, str) for kind in (DATETIME, DATE, datetime.time)},
    int: NUMBERS,
    float: NUMBERS,
    decimal.Decimal: (*NUMBERS, str),
    str: (str, uuid.UUID),
    uuid.UUID: (uuid.UUID, str, bytes),
}
"""The classes of the values that can fill a dataclass's field of each scalar type."""
_QUALIFIERS = (typing.Final, typing.Required, typing.NotRequired, typing.ReadOnly)


class Mismatch(ValueError):
    """A value does not fit its type. `path` collects the names of the fields around it."""

    path: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{'.'.join(self.path[-10:])}: {self.args[0]}" if self.path else str(self.args[0])


class WrongClass(Mismatch):
    """The type takes no value of this class."""


def expected(what: str, value: object) -> Mismatch:
    return WrongClass(f"expected {what}, but got {type(value).__name__}")


def parsed(parse: Convert, value: object, what: str) -> Any:
    """Calls a function of the standard library, whose error would quote the value."""
    try:
        return parse(value)
    except (ValueError, ArithmeticError):
        raise Mismatch(f"the value is not a valid {what}") from None


def in_field(name: str, error: Exception) -> Mismatch:
    mismatch = error if isinstance(error, Mismatch) else Mismatch(describe(error))
    mismatch.path = (name, *mismatch.path)
    return mismatch


def class_of(hint: Any) -> Any:
    return typing.get_origin(hint) or hint


def name_of(hint: Any) -> str:
    """Returns a type as people write it, without modules: Page[Order]."""
    name, arguments = getattr(hint, "__name__", str(hint)), typing.get_args(hint)
    return f"{name}[{', '.join(map(name_of, arguments))}]" if arguments else name


def _is_subclass(kind: Any, base: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, base)


def is_pydantic(kind: Any) -> bool:
    return isinstance(kind, type) and (hasattr(kind, "model_validate") or "__pydantic_validator__" in vars(kind))


def is_model(kind: Any) -> bool:
    return isinstance(kind, type) and (dataclasses.is_dataclass(kind) or is_pydantic(kind))


def is_root_model(kind: Any) -> bool:
    return bool(getattr(kind, "__pydantic_root_model__", False))


def is_typed_dict(kind: Any) -> bool:
    return _is_subclass(kind, dict) and hasattr(kind, "__required_keys__")


def _is_only_for_json(serializer: Any) -> bool:
    return str(getattr(serializer, "when_used", "")).startswith("json")


def _leaves_input_to_pydantic(item: Any) -> bool:
    is_known = type(item).__name__ in ("AfterValidator", "SerializeAsAny")
    return is_known or isinstance(getattr(item, "discriminator", None), str)


def _settings_of(owner: Any) -> Any:
    return getattr(owner, "model_config", None) or getattr(owner, "__pydantic_config__", {})


def _adapter_for(hint: Any, owner: Any) -> Any:
    """Returns pydantic's TypeAdapter for a type inside the class `owner`, whose settings it inherits."""
    import pydantic

    if is_pydantic(hint):
        return pydantic.TypeAdapter(hint)
    return pydantic.TypeAdapter(typing.Optional[hint], config=_settings_of(owner))  # a bare class takes no settings


@functools.lru_cache(1024)
def dumper_for(kind: Any, mode: str) -> Convert:
    """Returns a function that turns an instance into a dict. `mode` is pydantic's."""
    if hasattr(kind, "model_validate"):
        return lambda value: value.model_dump(mode=mode, by_alias=True)
    if is_pydantic(kind):
        return functools.partial(_adapter_for(kind, kind).dump_python, mode=mode, by_alias=True)
    if dataclasses.is_dataclass(kind):
        names = [field.name for field in dataclasses.fields(kind)]
        return lambda value: {name: getattr(value, name) for name in names}
    if issubclass(kind, abc.Mapping):
        return dict
    raise WrongClass(f"expected a dict, a dataclass or a pydantic 2 model, but got {kind.__name__}: pass to_dict")


def is_list(kind: Any) -> bool:
    """Says whether the class is a list, a set, a deque, a NumPy vector or the like."""
    is_table = hasattr(kind, "columns")  # a DataFrame iterates over the names of its columns
    is_other = is_table or issubclass(kind, (str, bytes, bytearray, abc.Mapping, enum.Enum))
    return issubclass(kind, abc.Collection) and not is_other


def is_numeric(value: Any) -> bool:
    """Says whether it is one of NumPy's numbers or booleans, or a vector of them."""
    return getattr(getattr(value, "dtype", None), "kind", None) in ("b", "i", "u", "f")


def items_of(value: Any) -> list[Any]:
    return value.tolist() if is_numeric(value) else list(value)  # tolist() is faster, but turns times into integers


def text_of(value: Any) -> str | None:
    """Returns the usual text for a time, a UUID or a Decimal. Returns None for any other value."""
    if isinstance(value, (DATE, datetime.time)):
        return str(value.isoformat())
    return str(value) if isinstance(value, (uuid.UUID, decimal.Decimal)) else None


def _substituted(hint: Any, arguments: dict[Any, Any]) -> Any:
    """Replaces the type variables in an annotation."""
    if isinstance(hint, typing.TypeVar):
        return arguments.get(hint, hint)
    variables = getattr(hint, "__parameters__", ()) if arguments and typing.get_origin(hint) else ()
    return hint[tuple(arguments.get(variable, variable) for variable in variables)] if variables else hint


def _type_arguments(hint: Any) -> dict[Any, Any]:
    """Returns the types that a generic class and its bases were given."""
    kind = class_of(hint)
    arguments = dict(zip(getattr(kind, "__parameters__", ()), typing.get_args(hint)))
    for base in getattr(kind, "__orig_bases__", ()):
        if dataclasses.is_dataclass(class_of(base)):
            arguments = _type_arguments(_substituted(base, arguments)) | arguments
    return arguments


@dataclasses.dataclass(frozen=True)
class Context:
    """What the classes around a value say about it."""

    is_reading: bool = False
    """Writing can do without an annotation that cannot be resolved, such as one imported under TYPE_CHECKING."""
    owner: Any = None
    """The closest pydantic class."""
    has_validator: bool = False
    """Whether the application's code sees the value before pydantic does. Any data may then be valid."""
    has_serializer: bool = False
    """Whether the application's code makes the value's dump for Avro, which may then have any shape and order."""
    has_json_serializer: bool = False
    """The same for JSON."""

    def adding(self, has_validator: bool = False, serializers: abc.Sequence[Any] = ()) -> "Context":
        return dataclasses.replace(
            self,
            has_validator=self.has_validator or has_validator,
            has_serializer=self.has_serializer or not all(map(_is_only_for_json, serializers)),
            has_json_serializer=self.has_json_serializer or bool(serializers),
        )


class Declared:
    """The types that an annotation allows for one value. `place` names that annotation in errors."""

    def __init__(self, hint: Any = Any, context: Context = Context(), place: str = "into") -> None:
        self.hint, self.context, self.place = hint, context, place
        self.members: list[Any] = []
        """The members of the union, without Annotated, aliases and type variables."""
        self.dumps_subclasses = False
        """Whether pydantic dumps a value by its own class, and not by the annotation."""
        self._add(hint)

        self.types: list[Any] = []
        """The members, with the types inside each RootModel in its place."""
        for member in self.members:
            if is_root_model(member):
                root = model_of(member, self.context).fields[0].declared
                self.types, self.context = self.types + root.types, root.context
            else:
                self.types.append(member)

    def _add(self, hint: Any) -> None:
        origin, parts = typing.get_origin(hint), typing.get_args(hint)
        if origin is typing.Annotated:
            self._add_metadata(parts[1:])
            parts = parts[:1]
        elif isinstance(hint, typing.TypeVar):
            parts = hint.__constraints__ or (hint.__bound__ or Any,)
            self.dumps_subclasses |= bool(hint.__bound__) and not hint.has_default()
        elif hasattr(hint, "__supertype__"):  # NewType
            parts = (hint.__supertype__,)
        elif hasattr(hint, "__value__"):  # the `type` statement
            parts = (_substituted(hint.__value__, dict(zip(hint.__type_params__, parts))),)
        elif origin not in (typing.Union, *_QUALIFIERS):
            member, parts = NoneType if hint is None else real_class(hint), ()
            self.members += [] if member in self.members else [member]
        for part in parts:
            self._add(part)

    def _add_metadata(self, metadata: tuple[Any, ...]) -> None:
        for item in metadata:
            self.dumps_subclasses |= type(item).__name__ == "SerializeAsAny"
            if hasattr(item, "when_used"):
                self.context = self.context.adding(serializers=[item])
            elif hasattr(item, "__get_pydantic_core_schema__") and not _leaves_input_to_pydantic(item):
                self.context = self.context.adding(has_validator=True)

    def __str__(self) -> str:
        return " | ".join("None" if member is NoneType else name_of(member) for member in self.members)

    @functools.cached_property
    def models(self) -> list["Model"]:
        hints = [hint for hint in self.types if is_model(class_of(hint)) or is_typed_dict(class_of(hint))]
        return [model_of(hint, self.context) for hint in hints]

    @functools.cached_property
    def enums(self) -> list[Any]:
        return [hint for hint in self.types if isinstance(hint, enum.EnumType)]

    @functools.cached_property
    def without_enums(self) -> "Declared":
        return Declared(typing.Union[(None, *(hint for hint in self.types if hint not in self.enums))], self.context)

    @functools.cached_property
    def literals(self) -> tuple[Any, ...]:
        """The allowed values, if the annotation is a Literal. An enum's member counts as its value."""
        if any(class_of(hint) is not typing.Literal for hint in self.types):
            return ()
        return tuple(getattr(value, "value", value) for hint in self.types for value in typing.get_args(hint))

    @functools.cached_property
    def mappings(self) -> list[Any]:
        kinds = zip(self.types, map(class_of, self.types))
        return [hint for hint, kind in kinds if _is_subclass(kind, abc.Mapping) and not is_typed_dict(kind)]

    @functools.cached_property
    def items(self) -> "Declared":
        """What it declares for the items of a list."""
        lists = [hint for hint in self.types if _is_subclass(class_of(hint), abc.Iterable)]
        lists = [hint for hint in lists if typing.get_origin(hint) and hint not in self.mappings]
        return self._inner([part for hint in lists for part in typing.get_args(hint) if part is not ...])

    @functools.cached_property
    def values(self) -> "Declared":
        """What it declares for the values of a dict."""
        return self._inner([part for hint in self.mappings for part in typing.get_args(hint)[1:]])

    def _inner(self, hints: list[Any]) -> "Declared":
        is_open = not hints or any(hint in (Any, object, dict, *LISTS) for hint in self.types)
        inner = Declared(typing.Union[tuple(hints + is_open * [Any])], self.context, self.place)
        inner.dumps_subclasses |= self.dumps_subclasses
        return inner

    @functools.cached_property
    def known_fields(self) -> list["Field"]:
        """The fields of its models."""
        fields = []
        for model in self.models:
            with contextlib.suppress(SchemaMismatchError):  # pydantic may know a local class that we cannot find
                fields += model.fields
        return fields

    def walk(self) -> abc.Iterator[tuple["Field | None", "Declared"]]:
        """Yields this annotation and those at any depth inside it, each with its field if it is that of a field."""
        pending: list[tuple[Field | None, Declared]] = [(None, self)]
        seen = []
        while pending:
            field, place = pending.pop()
            yield field, place
            if (place.types, place.context) not in seen:
                seen.append((place.types, place.context))
                if any(map(typing.get_args, place.types)):
                    pending += [(None, place.items), (None, place.values)]
                pending += [(inner, inner.declared) for inner in place.known_fields]

    @functools.cached_property
    def _adapter(self) -> Any:
        return _adapter_for(self.hint, self.context.owner)

    def text_for(self, value: Any) -> str | None:
        """Returns the string that stands for a value of a declared type, such as a URL, or else None."""
        if hasattr(value, "get_secret_value"):  # pydantic would write asterisks
            raise Mismatch("the value is secret: exclude the field, or reveal it in a field_serializer")
        if not self.context.owner:
            return text_of(value) if real_class(type(value)) in self.types else None
        if isinstance(value, (int, float, bytes, dict, list)):
            return None
        text = self._adapter.dump_python(value, mode="json", warnings=False)
        return text if isinstance(text, str) else None

    def takes(self, found: type) -> bool:
        """Says whether a value of this class may be valid. It assumes so for the types that it does not know."""
        if self.context.has_validator or any(model.context.has_validator for model in self.models):
            return True
        return any(self._takes(class_of(hint), found) for hint in self.types)

    def _takes(self, kind: Any, found: type) -> bool:
        if kind in LISTS or kind in (dict, abc.Mapping) or is_model(kind):
            return found is (list if kind in LISTS else dict)
        if kind is typing.Literal or isinstance(kind, enum.EnumType):
            return found in SOURCES
        if kind not in SOURCES or found in SOURCES[kind]:
            return True

        # pydantic converts more than we do.
        if not self.context.owner or kind in (NoneType, uuid.UUID):
            return False
        if kind is str:
            return found is bytes or (found in NUMBERS and "coerce_numbers_to_str" in _settings_of(self.context.owner))
        return found in (str, bytes, bool, *NUMBERS) or {kind, found} == {DATE, DATETIME}


UNDECLARED = Declared()


def declared_by(into: Any) -> Declared:
    return Declared(Any if into is None else into, Context(is_reading=True))


@dataclasses.dataclass(eq=False)
class Field:
    name: str
    declared: Declared
    is_required: bool
    read_keys: list[str]
    """The keys from which the class takes the value, in the order in which it tries them."""
    written_key: str | None
    """None if the field is excluded from dumps."""
    has_path: bool = False
    """Whether pydantic takes the value from somewhere below a key."""


@dataclasses.dataclass(frozen=True)
class Model:
    """A dataclass, a TypedDict or a pydantic model. `hint` includes the arguments of a generic one."""

    hint: Any
    context: Context

    def __str__(self) -> str:
        return name_of(self.hint)

    @functools.cached_property
    def kind(self) -> Any:
        """The class of its instances."""
        return dict if is_typed_dict(class_of(self.hint)) else class_of(self.hint)

    @functools.cached_property
    def title(self) -> str:
        return _settings_of(self.kind).get("title") or str(self)

    @functools.cached_property
    def computed_keys(self) -> set[str]:
        return {getter.info.alias or name for name, getter in _decorators(self.kind, "computed_fields").items()}

    @functools.cached_property
    def fields(self) -> list[Field]:
        try:
            return self._pydantic_fields() if hasattr(self.kind, "model_validate") else self._annotated_fields()
        except NameError as error:
            advice = "call its model_rebuild()" if is_pydantic(self.kind) else "define its types at the module's level"
            raise SchemaMismatchError(f"{self} has an unknown annotation {error.name!r}: {advice}") from None

    def _pydantic_fields(self) -> list[Field]:
        import pydantic

        if self.kind is pydantic.BaseModel:  # it cannot be built
            return []
        self.kind.model_rebuild(raise_errors=self.context.is_reading)  # resolves forward references
        fields = []
        for name, info in self.kind.model_fields.items():
            hint = typing.Annotated[(info.annotation, *info.metadata)] if info.metadata else info.annotation
            fields.append(self._field(name, hint, info.is_required(), [info]))
        return fields

    def _annotations(self) -> dict[str, Any]:
        try:
            hints = typing.get_type_hints(class_of(self.hint), include_extras=True)
        except NameError:
            if self.context.is_reading:
                raise
            return {}
        return {name: _substituted(hint, _type_arguments(self.hint)) for name, hint in hints.items()}

    def _requires(self, key: str, hint: Any) -> bool:
        """A TypedDict itself overlooks a NotRequired in a string annotation."""
        return key in class_of(self.hint).__required_keys__ and class_of(hint) is not typing.NotRequired

    def _annotated_fields(self) -> list[Field]:
        hints, fields = self._annotations(), []
        if self.kind is dict:
            return [self._field(name, hint, self._requires(name, hint), []) for name, hint in hints.items()]
        for field in dataclasses.fields(self.kind):
            infos = [field.default] if hasattr(field.default, "is_required") else []  # pydantic.Field() as the default
            has_default = not infos and field.default is not field.default_factory  # otherwise both are MISSING
            found = self._field(field.name, hints.get(field.name, Any), not has_default, infos)
            fields.append(found if field.init else dataclasses.replace(found, is_required=False, read_keys=[]))
        return fields

    def _field(self, name: str, hint: Any, is_required: bool, infos: list[Any]) -> Field:
        """`infos` are pydantic's FieldInfo, which has an effect only inside a pydantic class."""
        context = self.context.adding(*_customized(self.kind, name))
        declared = Declared(hint, context, f"{self}.{name}")
        if not context.owner:
            return Field(name, declared, is_required, [name], name)

        infos = infos + [item for item in getattr(hint, "__metadata__", ()) if hasattr(item, "is_required")]
        is_required = is_required and all(info.is_required() for info in infos)
        settings = _settings_of(context.owner)
        read, written = (_alias(name, side, infos, settings) for side in ("validation_alias", "serialization_alias"))
        paths = [getattr(choice, "path", [choice]) for choice in getattr(read, "choices", [read])]
        if settings.get("validate_by_alias") is False:
            paths = []
        if settings.get("populate_by_name") or settings.get("validate_by_name") or not paths:
            paths.append([name])
        written = None if any(info.exclude for info in infos) else written
        return Field(name, declared, is_required, [path[0] for path in paths], written, max(map(len, paths)) > 1)

    def validator(self, is_json: bool) -> Convert:
        """Returns pydantic's function that makes an instance from JSON text, or else from Avro's values."""
        self.fields  # an unresolved annotation must fail now, not on each record
        if hasattr(self.kind, "model_validate"):
            from_json, from_python = self.kind.model_validate_json, self.kind.model_validate
        else:
            adapter = _adapter_for(self.hint, self.context.owner)
            from_json, from_python = adapter.validate_json, adapter.validate_python
        validate: Convert = from_json if is_json else functools.partial(from_python, strict=False)  # Avro has no tuples

        def validate_with_names(value: Any) -> Any:
            try:
                return validate(value)
            except ValueError as error:
                if quotes_data(error):
                    vars(error)["_klamm_names"] = self._names
                raise

        return validate_with_names

    @functools.cached_property
    def _names(self) -> set[object]:
        """The steps in the paths of pydantic's errors that are not data: fields, and a union's classes and tags."""
        names: set[object] = set()
        for field, place in Declared(self.hint, self.context).walk():
            names.update(field.read_keys if field else (), map(name_of, place.types), place.literals)
        return names

    def fields_in(self, names: abc.Container[str], is_writing: bool = False) -> dict[str, Field]:
        """Returns the field for each of a record's names that has one. An alias wins over an attribute's name."""
        direct = [field for field in self.fields if is_writing or (field.read_keys and not field.has_path)]
        read = [(key, f) for f in self.fields for key in f.read_keys if not (is_writing and f.has_path)]
        written = [(field.written_key, field) for field in direct if field.written_key]
        aliases = written + read if is_writing else read + written

        found: dict[Field, str] = {}
        for key, field in aliases + [(field.name, field) for field in direct]:
            if key in names and field not in found and key not in found.values():
                found[field] = key
        return {key: field for field, key in found.items()}

    def places_for(self, names: abc.Container[str]) -> dict[str, tuple[str, Declared]]:
        """Returns, for each of a record's names that has a field, the key that the class reads and its annotation."""
        places = {}
        for name, field in self.fields_in(names).items():
            key = name if name in field.read_keys else field.read_keys[0]
            places[name] = key, UNDECLARED if field.has_path else field.declared
        return places

    def missing(self, names: abc.Container[str]) -> str | None:
        """Explains why no data with these keys can fill the class, or returns None."""
        for field in () if self.context.has_validator else self.fields:
            if field.is_required and not any(key in names for key in field.read_keys):
                return f"the schema has no field {field.read_keys[0]!r}: add it, or give {self}.{field.name} a default"
        return None

    def forbidden(self, names: abc.Iterable[str]) -> str | None:
        """Explains why the class refuses data with these keys, or returns None."""
        if _settings_of(self.context.owner).get("extra") != "forbid" or self.context.has_validator:
            return None
        extras = set(names).difference(*(field.read_keys for field in self.fields))
        return f"the schema has the field {min(extras)!r}, which {self} forbids: add it there" if extras else None


def _alias(name: str, side: str, infos: list[Any], settings: Any) -> Any:
    """Unlike a model, a dataclass or a TypedDict does not tell the aliases that pydantic has generated for it."""
    for info in infos:
        if alias := getattr(info, side) or info.alias:
            return alias
    generate = settings.get("alias_generator")
    if generate and not callable(generate):  # an AliasGenerator
        generate = getattr(generate, side) or generate.alias
    return generate(name) if generate else name


def _decorators(kind: Any, group: str) -> dict[str, Any]:
    return getattr(getattr(kind, "__pydantic_decorators__", None), group, {})


def _customized(kind: Any, field: str | None) -> tuple[bool, list[Any]]:
    """Says whether a field, or else the class itself, has an early validator, and returns its serializers."""

    def infos(*groups: str) -> list[Any]:
        found = [decorator.info for group in groups for decorator in _decorators(kind, group).values()]
        return [info for info in found if field is None or {field, "*"} & set(info.fields)]

    def has_early(*groups: str) -> bool:
        return any(info.mode != "after" for info in infos(*groups))

    if field:
        return has_early("field_validators", "validators"), infos("field_serializers")
    has_init = getattr(kind, "__pydantic_custom_init__", False)
    return has_init or has_early("model_validators", "root_validators"), infos("model_serializers")


@functools.lru_cache(4096)
def model_of(hint: Any, around: Context) -> Model:
    kind = class_of(hint)
    has_settings = is_pydantic(kind) or (around.owner and hasattr(kind, "__pydantic_config__"))
    context = dataclasses.replace(around, owner=kind) if has_settings else around
    return Model(hint, context.adding(*_customized(kind, None)))


@functools.lru_cache(4096)
def model_for(kind: Any, declared: Declared) -> Model | None:
    """Returns the model for the class of a value. Returns None for plain data."""
    found = [model for model in declared.models if model.kind is kind]
    if len(found) == 1 and not (kind is dict and declared.mappings):
        return found[0]
    return model_of(kind, declared.context) if is_model(kind) else None
