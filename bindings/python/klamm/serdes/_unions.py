"""Pairs the classes of a union with its records or enums. Writers and readers use the same pairs."""

import contextlib
import dataclasses
import itertools
from collections import abc
from types import NoneType
from typing import Any, Literal, TypeAlias, get_args

from ._models import Declared, Model, class_of

Tags: TypeAlias = dict[str, tuple[Any, ...]]
"""The values that a class allows in its Literal fields, by their keys."""
_NO_FIT, _PARTIAL_FIT, _EXACT_FIT = range(3)


@dataclasses.dataclass(eq=False)
class Branch:
    """A record or an enum, in any format."""

    name: str
    parts: abc.Mapping[str, abc.Container[Any]]
    """Its symbols, or its fields. Each field has its default, or else the symbols of its enum."""


def _letters(name: str) -> str:
    return "".join(filter(str.isalnum, name)).lower()


def _has_name(branch: Branch, name: str) -> bool:
    return _letters(name) in (_letters(branch.name), _letters(branch.name.rpartition(".")[2]))


def _is_named(kind: Any, branch: Branch) -> bool:
    names = [str(kind), str(kind).partition("[")[0], kind.title] if isinstance(kind, Model) else [kind.__name__]
    return any(_has_name(branch, name) for name in names)


def _is_tagged(kind: Any, branch: Branch, union: list[Branch]) -> bool:
    """A tag is a Literal of one string. It is the record's name, or a value that this field has only in that record."""
    others = [other for other in union if other is not branch]
    for field in kind.fields if isinstance(kind, Model) else ():
        match field.declared.literals:
            case (str(tag),) if _has_name(branch, tag):
                return True
            case (str(tag),) if others and tag in branch.parts.get(key := field.written_key or "", ()):
                if all(other.parts.get(key) and tag not in other.parts[key] for other in others):
                    return True
    return False


def members_of(kind: Any, symbols: abc.Iterable[str]) -> dict[str, Any]:
    """Returns an enum's member for each of the symbols that has one."""
    members = {}
    for symbol in symbols:
        with contextlib.suppress(ValueError):
            members[symbol] = kind(symbol)
    return members


def lacks_value(declared: Declared, value: Any) -> bool:
    """Says whether the annotation lists its values, as Literals or enums, and this one is not among them."""
    hints = [hint for hint in declared.types if hint is not NoneType and hint not in declared.enums]
    if declared.context.has_validator or any(class_of(hint) is not Literal for hint in hints):
        return False
    literals = [getattr(choice, "value", choice) for hint in hints for choice in get_args(hint)]
    return value not in literals and not any(members_of(kind, [value]) for kind in declared.enums)


def _fit(kind: Any, branch: Branch) -> int:
    found: abc.Mapping[str, Any]
    if isinstance(kind, Model):
        found, size = kind.fields_in(branch.parts), len(kind.fields)
        if any(field.is_required and field not in found.values() for field in kind.fields):
            return _NO_FIT
    else:
        found, size = members_of(kind, branch.parts), len(kind)
    if len(found) == size == len(branch.parts):
        return _EXACT_FIT
    return _PARTIAL_FIT if found else _NO_FIT


def tags_of(models: list[Model], names: abc.Container[str]) -> dict[Model, Tags]:
    """Returns the Literal fields that tell the classes apart. It is empty unless they tell any two apart."""
    literals = {
        model: {
            key: field.declared.literals for key, field in model.fields_in(names).items() if field.declared.literals
        }
        for model in models
    }
    differences = [
        {key for key in first.keys() & second.keys() if set(first[key]).isdisjoint(second[key])}
        for first, second in itertools.combinations(literals.values(), 2)
    ]
    if not differences or not all(differences):
        return {}
    keys = set().union(*differences)
    return {model: {key: tags[key] for key in keys & tags.keys()} for model, tags in literals.items()}


def has_tags(value: dict[str, Any], tags: Tags) -> bool:
    return all(key not in value or value[key] in allowed for key, allowed in tags.items())


def unknown_tag(value: dict[str, Any], tags: abc.Iterable[Tags], declared: Declared) -> str:
    keys = " and ".join(sorted({key for known in tags for key in known if key in value}))
    return f"{declared.place} is {declared}, which has no class for the tag in the record's {keys}: add one"


def no_class(name: str, declared: Declared) -> str:
    return f"{declared.place} is {declared}, which needs exactly one class with the name of {name}: add or rename one"


def hidden_union(model: Model) -> str | None:
    """We do not follow an AliasPath, so pydantic would choose among the classes at its end by their fields."""
    for field in model.fields:
        for models in (part.models for part in (field.declared, field.declared.items) if field.has_path):
            if len(models) > 1 and not tags_of(models, {key for m in models for f in m.fields for key in f.read_keys}):
                return f"{field.declared.place} has an AliasPath and a union: use a nested model"
    return None


class Pairs:
    """`classes` are models, or else enums. With `may_stay_plain`, a branch needs no class."""

    def __init__(self, classes: list[Any], union: list[Branch], may_stay_plain: bool) -> None:
        candidates = list(itertools.product(classes, union))
        pairs = [pair for pair in candidates if _is_named(*pair)]
        taken = {part for pair in pairs for part in pair}
        pairs += [pair for pair in candidates if taken.isdisjoint(pair) and _is_tagged(pair[0], pair[1], union)]
        self._is_by_name = bool(pairs)

        # If fields decided next to names, or between unequal numbers, a new Refund could become a Payment.
        if not pairs and len(candidates) == 1 and not may_stay_plain:
            pairs = candidates
        for least in (_EXACT_FIT, _PARTIAL_FIT):
            if not pairs and len(classes) == len(union):
                fitting = [pair for pair in candidates if _fit(*pair) >= least]
                is_one_to_one = len({part for pair in fitting for part in pair}) == 2 * len(fitting) == 2 * len(union)
                pairs = fitting if is_one_to_one else []

        # A record that holds the classes' tags may stand for all of them.
        if not pairs and all(isinstance(kind, Model) for kind in classes):
            pairs = [(kind, branch) for branch in union for kind in tags_of(classes, branch.parts)]
        self._pairs = pairs

    def classes_for(self, name: str) -> list[Any]:
        return [kind for kind, _ in self._best([pair for pair in self._pairs if pair[1].name == name])]

    def names_for(self, kind: Any) -> list[str]:
        return [branch.name for _, branch in self._best([pair for pair in self._pairs if pair[0] == kind])]

    def _best(self, pairs: list[tuple[Any, Branch]]) -> list[tuple[Any, Branch]]:
        """Fields decide between equal names, such as v1.Order and v2.Order."""
        if len(pairs) < 2 or not self._is_by_name:
            return pairs
        fits = [_fit(*pair) for pair in pairs]
        return [pair for pair, fit in zip(pairs, fits) if fit == max(fits)]
