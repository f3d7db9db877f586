"""Tells a JSON value that the classes cannot hold from a bad one, by asking whether its schema allows it."""

import contextlib
import functools
import itertools
from collections.abc import Iterable
from types import NoneType
from typing import Any, TypeAlias

from ._models import Declared, Model
from ._unions import Branch, Pairs, has_tags, lacks_value, no_class, tags_of, unknown_tag

Part: TypeAlias = dict[str, Any]
_TYPES = {dict: "object", list: "array", str: "string", int: "integer", float: "number", bool: "boolean"}
_TYPES[NoneType] = "null"


def _listed(part: Part) -> Any:
    return [part["const"]] if "const" in part else part.get("enum")


def _describes_one_class(part: Any) -> bool:
    return isinstance(part, dict) and "properties" in part and not part.keys() & {"oneOf", "anyOf", "if"}


def branch_of(part: Any) -> Branch | None:
    """Describes a schema that has a title and properties, for pairing it with a class."""
    if _describes_one_class(part) and isinstance(part.get("title"), str):
        return Branch(part["title"], dict.fromkeys(part["properties"], ()))
    return None


class Mismatches:
    """`root` is the writer's schema. Whatever we do not understand in it allows any value."""

    def __init__(self, root: Any, declared: Declared) -> None:
        self._root, self._declared = root, declared
        self.classless = self._find_classless() if len(declared.models) > 1 and not declared.mappings else []
        """The members of the schema's union that have no class, unless tags choose the classes."""

    def of_any_value(self, value: Any) -> str | None:
        """Explains why a value that a class would take may be meant for a class that is missing."""
        members = self._fitting(value, self._root) if type(value) is dict else []
        members = [part for part in members if value.keys() <= part.get("properties", {}).keys()]
        for part in [part for part in members if len(part.get("properties", ())) == len(value)] or members:
            if part in self.classless:
                return no_class(part["title"], self._declared)
        return None

    def of_failed_value(self, value: Any) -> str | None:
        """Explains a failure if its cause is in the schema, and not in the value."""
        return self._explain(value, self._declared, self._root)

    def _find_classless(self) -> list[Part]:
        parts = {branch: part for part in self._members(self._root) if (branch := branch_of(part))}
        if len(parts) < 2 or tags_of(self._declared.models, {key for branch in parts for key in branch.parts}):
            return []
        pairs = Pairs(self._declared.models, list(parts), True)
        return [part for branch, part in parts.items() if not pairs.classes_for(branch.name)]

    def _members(self, part: Any, seen: tuple[str, ...] = ()) -> list[Part]:
        """Follows references within the document, and takes unions apart."""
        with contextlib.suppress(LookupError, TypeError, AttributeError):
            if union := part.get("anyOf") or part.get("oneOf"):
                return [member for item in union for member in self._members(item, seen)]
            if (path := part["$ref"]).startswith("#") and path not in seen:
                return self._members(functools.reduce(dict.__getitem__, path.split("/")[1:], self._root), (*seen, path))
        return [part if isinstance(part, dict) else {}]

    def _fitting(self, value: Any, part: Any) -> list[Part]:
        return [member for member in self._members(part) if self._fits(value, member)]

    def _fits(self, value: Any, part: Part) -> bool:
        """Checks the type and the listed values. Of an object, it checks only the required keys and the tags."""
        found = _TYPES[type(value)]
        allowed, listed = part.get("type", found), _listed(part)
        has_type = found in allowed or (found == "integer" and "number" in allowed)
        if not has_type or (listed is not None and value not in listed):
            return False
        if found != "object":
            return True
        known = part.get("properties", {})
        tags = [key for key in value.keys() & known if all(map(_listed, self._members(known[key])))]
        has_required = all(key in value for key in part.get("required", ()))
        return has_required and all(self._fitting(value[key], known[key]) for key in tags)

    def _explain(self, value: Any, declared: Declared, schema: Any) -> str | None:
        if value is None or not (fitting := self._fitting(value, schema)):
            return None
        part = fitting[0] if len(fitting) == 1 else {}
        if part.get("type") == _TYPES[type(value)] and not declared.takes(type(value)):
            return f"{declared.place} is {declared}, but the schema has {part['type']}: change the annotation"
        if _listed(part) and lacks_value(declared, value):
            return f"{declared.place} is {declared}, but the schema also has {value!r}: add that value"

        if type(value) is list:
            return self._first((item, declared.items, part.get("items")) for item in value)
        if type(value) is dict and not declared.models:
            known, others = part.get("properties", {}), part.get("additionalProperties")
            return self._first((item, declared.values, known.get(key, others)) for key, item in value.items())
        if type(value) is not dict or declared.mappings or declared.context.has_validator:
            return None
        tags = tags_of(declared.models, value)
        models = [model for model in declared.models if has_tags(value, tags.get(model, {}))]
        if tags and not models:
            return unknown_tag(value, tags.values(), declared)
        return self._explain_fields(value, models[0], part) if len(models) == 1 else None

    def _explain_fields(self, value: dict[str, Any], model: Model, part: Part) -> str | None:
        known = part["properties"] if _describes_one_class(part) and "allOf" not in part else {}
        if known and (reason := model.missing({*known, *value}) or model.forbidden(value.keys() & known)):
            return reason
        fields = [(key, field) for field in model.fields for key in field.read_keys if not field.has_path]
        return self._first((value[key], field.declared, known.get(key)) for key, field in fields if key in value)

    def _first(self, parts: Iterable[tuple[Any, Declared, Any]]) -> str | None:
        return next(filter(None, itertools.starmap(self._explain, parts)), None)
