"""Finds the class of each value in a pydantic model's dump, because an Avro union chooses its record by that name."""
import contextlib
import functools
import operator
import typing
from collections import abc
from typing import Any, TypeAlias

from ._models import (
    Choices,
    Mismatch,
    arguments_of,
    fields_of,
    is_model,
    is_pydantic,
    letters,
    pydantic_fields,
    unwrapped,
)

_Path: TypeAlias = tuple[Any, ...]
"""The names, keys and indexes that lead to a value in a dump without aliases."""
_Sources: TypeAlias = dict[str, tuple[str, Any]]


class NamedFields(dict[str, Any]):
    """The dumped fields of a nested model, with the model and the annotation of the field that holds it."""

    def __init__(self, model: Any, hint: Any, fields: dict[str, Any]) -> None:
        super().__init__(fields)
        self.name = type(model).__name__
        self._model, self._hint = model, hint

    def check_omitted(self, names: set[str]) -> None:
        """Refuses to omit a subclass's fields. Restoring them could reveal what a custom serializer has hidden."""
        kind, declared = type(self._model), _types_in(self._hint)
        if kind in declared or not any(base in declared for base in filter(is_model, kind.__mro__)):
            return
        if dropped := names & fields_of(self._model).keys():
            advice = f"name {self.name} in the annotation, or use SerializeAsAny"
            raise Mismatch(f"pydantic has dropped {self.name}.{min(dropped)}: {advice}")


def _types_in(hint: Any, outer: Choices = ()) -> list[Any]:
    hint = unwrapped(hint)
    arguments = () if hint in outer else typing.get_args(hint)  # an alias may be recursive
    return [hint, *(found for argument in arguments for found in _types_in(argument, (*outer, hint)))]


def named_fields_of(value: Any) -> Any:
    return _Names(value).restore(value, fields_of(value), None, ()) if is_pydantic(value) else fields_of(value)


class _Names:
    """Restores the names of a model's nested classes, which pydantic's model_dump() drops."""

    def __init__(self, model: Any) -> None:
        self._model = model
        self._unaliased: Any = None

    def restore(self, value: Any, dumped: Any, hint: Any, path: _Path) -> Any:
        if not isinstance(dumped, (dict, list, tuple)):
            return dumped
        if getattr(value, "__pydantic_root_model__", False):
            _, root_hint = _field_sources(value.__class__)["root"]
            root = self.restore(value.root, dumped, root_hint, path)
            return NamedFields(value, hint, root) if isinstance(root, dict) else root
        if not isinstance(dumped, dict):
            if not isinstance(value, (list, tuple)) or len(value) != len(dumped):
                return dumped
            return [self.restore(item, dumped[index], hint, (*path, index)) for index, item in enumerate(value)]
        if isinstance(value, abc.Mapping):
            pairs = zip(dumped, self._names_at(path, dumped, list(value)))
            return {key: self.restore(value.get(name), dumped[key], hint, (*path, name)) for key, name in pairs}
        return NamedFields(value, hint, self._restore_fields(value, dumped, path)) if is_model(type(value)) else dumped

    def _restore_fields(self, model: Any, dumped: dict[str, Any], path: _Path) -> dict[str, Any]:
        kind = model.__class__
        sources, customized, fields = _field_sources(kind), _customized_fields(kind), {}
        if is_pydantic(model):
            origins = _origins(dumped, _usual_sources(kind), model.model_extra or {}, sources)
            extras = _extras_of(model, dumped, origins)
        else:
            extras = {}
            origins = self._names_at(path, dumped, list(model.__dataclass_fields__))
        for key, origin in zip(dumped, origins):
            if origin in extras:
                fields[key] = self.restore(extras[origin], dumped[key], None, (*path, origin))
                continue
            name, hint = sources.get(origin, (origin, None))
            value = getattr(model, name, None)
            if name in customized and isinstance(value, (list, tuple)):
                value = _in_dumped_order(value, dumped[key])
            fields[key] = self.restore(value, dumped[key], hint, (*path, name))
        return fields

    def _names_at(self, path: _Path, dumped: dict[Any, Any], own_names: list[Any]) -> list[Any]:
        """Returns the name for each key in the dump of a dataclass or a mapping."""
        if list(dumped) == own_names:
            return own_names
        return _respelled(self._unaliased_keys(path, dumped), own_names)

    def _unaliased_keys(self, path: _Path, dumped: dict[Any, Any]) -> list[Any]:
        """pydantic does not tell a dataclass's or a TypedDict's aliases. But a dump without them has the same order."""
        with contextlib.suppress(Exception):  # a custom serializer may need the aliases, or return another shape
            if self._unaliased is None:
                self._unaliased = ()  # a dump that fails is not repeated
                self._unaliased = self._model.model_dump(by_alias=False)
            plain = functools.reduce(operator.getitem, path, self._unaliased)
            moved = [(key, name) for key, name in zip(dumped, plain, strict=True) if key != name and key in plain]
            is_resorted = any(plain[key] == dumped[key] != plain[name] for key, name in moved)
            return list(dumped if is_resorted else plain)
        return list(dumped)


def _extras_of(model: Any, dumped: dict[str, Any], origins: list[str]) -> dict[str, Any]:
    """Returns a pydantic model's extras, except those with a field's key. A computed field replaces such an extra."""
    extras, sources = dict(model.model_extra or {}), _usual_sources(model.__class__)
    for key, origin in zip(dumped, origins):
        if key in extras and origin in sources:
            name, _ = sources[origin]
            if name in model.__class__.model_fields and isinstance(dumped[key], (dict, list, tuple)):
                raise Mismatch(f"{key!r} may be either a field or an extra: remove or rename the extra")
            del extras[key]
    return extras


def _origins(dumped: dict[str, Any], *candidates: abc.Collection[str]) -> list[str]:
    """Returns the original spelling of each key in a model's dump. The likeliest candidates come first."""
    origins = list(dumped)
    known: set[str] = set()
    for keys in candidates:
        known.update(keys)
        if known.issuperset(origins):
            break
        origins = _respelled(origins, list(known))
    return origins


def _respelled(keys: list[Any], names: list[Any]) -> list[Any]:
    """Undoes a custom serializer's spelling of keys: "7" for 7, or lastChange for last_change."""
    lost, new = set(names) - set(keys), set(keys) - set(names)
    by_letters = {letters(str(name)): name for name in lost}
    if len(by_letters) < len(lost):
        return keys
    return [by_letters.get(letters(str(key)), key) if key in new else key for key in keys]


def _in_dumped_order(items: abc.Sequence[Any], dumped: Any) -> abc.Sequence[Any]:
    """Reorders a list of models if its field's serializer has sorted it."""
    if not isinstance(dumped, (list, tuple)) or not any(isinstance(item, dict) for item in dumped):
        return items
    try:
        before = [repr(fields_of(item) if is_model(type(item)) else item) for item in items]
    except Exception:  # only that serializer can dump them
        return items
    after = list(map(repr, dumped))
    if before == after or sorted(before) != sorted(after):
        return items
    by_dump: dict[str, list[Any]] = {}
    for text, item in zip(reversed(before), reversed(items)):
        by_dump.setdefault(text, []).append(item)
    if any(len(set(map(type, equals))) > 1 for equals in by_dump.values()):
        raise Mismatch("a serializer has reordered values that differ only in their class: sort the list itself")
    return [by_dump[text].pop() for text in after]


@functools.lru_cache(1024)
def _customized_fields(kind: Any) -> set[str]:
    """Returns the fields of a pydantic model that have a serializer of their own."""
    if not is_pydantic(kind):
        return set()
    names = {name for method in kind.__pydantic_decorators__.field_serializers.values() for name in method.info.fields}
    fields = pydantic_fields(kind)
    return names | {name for name, f in fields.items() if any(hasattr(m, "when_used") for m in f.metadata)}


@functools.lru_cache(1024)
def _field_sources(kind: Any) -> _Sources:
    """Returns the attribute and the annotation for each key that a model's dump may have."""
    if not is_pydantic(kind):
        with contextlib.suppress(Exception):  # writing does not need annotations that can be resolved
            return {name: (name, hint) for name, hint, _ in arguments_of(kind)}
        return {}
    if kind.model_rebuild(raise_errors=False) is False:  # its fields lack their aliases and types
        raise TypeError(f"the model {kind.__name__} is not fully defined: call its model_rebuild()")
    bases = [base for base in reversed(kind.__mro__) if is_pydantic(base) and getattr(base, "model_fields", None)]
    fields = [field for base in bases for field in pydantic_fields(base).items()]  # a model may be dumped as its base
    return {f.serialization_alias or name: (name, f.annotation) for name, f in fields} | _usual_sources(kind)


@functools.lru_cache(1024)
def _usual_sources(kind: Any) -> _Sources:
    """Returns the attribute and the annotation for each key that a pydantic model dumps by itself."""
    getters = kind.__pydantic_decorators__.computed_fields  # early versions lack model_computed_fields on a class
    computed = {f.info.alias or name: (name, f.info.return_type) for name, f in getters.items()}
    fields = kind.model_fields.items()
    return {f.serialization_alias or name: (name, f.annotation) for name, f in fields if not f.exclude} | computed
