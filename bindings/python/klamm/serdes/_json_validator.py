"""Validates JSON with jsonschema-rs.

The library follows "$ref" on the native stack without a limit, and an overflow would end the process. To explain a
failure, it also tries every path through the schema, which can take exponential time. `_Graph` predicts both costs.
"""
import contextlib
import dataclasses
import decimal
import functools
import graphlib
import itertools
import json
import re
from collections.abc import Container, Iterator
from typing import Any, NamedTuple, NoReturn
from urllib.parse import quote, unquote, urljoin

from ._base import needs_extra

with needs_extra("json"):
    import jsonschema_rs

_ROOT = "https://schema.invalid/"  # relative names need a base
_DRAFT_7 = "http://json-schema.org/draft-07/schema#"
_MAX_SCHEMA_LEVELS = 100
_MAX_VALUE_LEVELS = 127  # the limit of the library's parser
_MAX_PATTERN_BYTES = 64 << 20
_MAX_NESTED_SCHEMAS = 400  # validating them fits a stack of 512 KiB, and loading them 4 MiB
_MAX_CHAINED_SCHEMAS = 100  # those that apply to the same part of a value
_MAX_EXPLAINED_SCHEMAS = 200  # an explanation needs larger stack frames
_MAX_EXPLAINED_BYTES = 5_000_000
_MAX_VISITS = 10_000
_DRAFT_URL = re.compile(r"https?://json-schema\.org/(draft-0[3467]|draft/2019-09|draft/2020-12)/schema#?")
_URL_PARTS = re.compile(r"(\w+://\[[\w:.]+\]|)([^#]*)(#?)(.*)", re.DOTALL)
_LONE_PERCENT = re.compile(r"%(?![0-9A-Fa-f]{2})")
_DRAFTS = {
    "draft-04": jsonschema_rs.Draft4,
    "draft-06": jsonschema_rs.Draft6,
    "draft-07": jsonschema_rs.Draft7,
    "draft/2019-09": jsonschema_rs.Draft201909,
    "draft/2020-12": jsonschema_rs.Draft202012,
}
_OLD_DRAFTS = (jsonschema_rs.Draft4, jsonschema_rs.Draft6, jsonschema_rs.Draft7)

_FOR_VALUE = {"allOf", "anyOf", "oneOf", "not", "if", "then", "else", "dependencies", "dependentSchemas"}
_FOR_ITEMS = {"items", "prefixItems", "additionalItems", "unevaluatedItems", "contains"}
_FOR_MEMBERS = {"properties", "patternProperties", "additionalProperties", "unevaluatedProperties", "propertyNames"}
_WITH_SUBSCHEMAS = _FOR_VALUE | _FOR_ITEMS | _FOR_MEMBERS
_WITH_NAMES = {"properties", "patternProperties", "dependencies", "dependentSchemas", "definitions", "$defs"}


def _checked_levels(value: Any, limit: int) -> int:
    """Returns how deep the arrays and objects nest. Raises ValueError beyond the limit."""
    values = [value]
    for levels in range(limit + 1):
        containers = [item.values() if type(item) is dict else item for item in values if type(item) in (dict, list)]
        if not containers:
            return levels
        values = [item for container in containers for item in container]
    raise ValueError(f"the JSON is more than {limit} levels deep")


def _text_at(schema: Any, keyword: str) -> str:
    value = schema.get(keyword) if isinstance(schema, dict) else None
    return value if isinstance(value, str) else ""


def _id_of(schema: Any, draft: int) -> str:
    keyword = "id" if _draft_of(schema, draft) == jsonschema_rs.Draft4 else "$id"
    return _text_at(schema, keyword).partition("#")[0]


def _draft_of(schema: Any, default: int) -> int:
    match = _DRAFT_URL.fullmatch(_text_at(schema, "$schema"))
    if not match:
        return default
    if match[1] not in _DRAFTS:
        raise ValueError("$schema must name draft 4, 6, 7, 2019-09 or 2020-12")
    return _DRAFTS[match[1]]


def _escaped(url: str) -> str:
    """Generators put names such as Page<Order> into URLs. Registries accept those, but the library does not."""
    ipv6_origin, name, separator, fragment = _URL_PARTS.findall(_LONE_PERCENT.sub("%25", url))[0]
    safe = "%/:?@!$&'()*+,;="
    return f"{ipv6_origin}{quote(name, safe)}{separator}{quote(fragment, safe)}"


def _possible_schemas(value: Any) -> Iterator[dict[str, Any]]:
    """Yields each object that a "$ref" may lead to, except the constants that values are compared with."""
    if isinstance(value, list):
        for item in value:
            yield from _possible_schemas(item)
    elif isinstance(value, dict):
        yield value
        for keyword, member in value.items():
            if keyword in _WITH_NAMES and isinstance(member, dict):
                yield from _possible_schemas(list(member.values()))
            elif keyword != "const" and not (keyword == "enum" and isinstance(member, list)):
                yield from _possible_schemas(member)


def _make_references_absolute(document: Any, bases: list[str], known_urls: Container[str]) -> None:
    """Keeps an id from hiding the name of a reference."""
    for schema in _possible_schemas(document):
        name, _, fragment = _text_at(schema, "$ref").partition("#")
        for base in bases:
            if name and urljoin(base, name) in known_urls:
                schema["$ref"] = f"{urljoin(base, name)}#{fragment}"
                break


def _parse(text: str, default_draft: str) -> Any:
    """Returns a document with a known draft and valid URLs."""
    schema = json.loads(text, parse_float=decimal.Decimal)
    if isinstance(schema, bool):
        schema = {} if schema else {"not": {}}
    if not isinstance(schema, dict):
        raise ValueError("it must be an object, true or false")
    _checked_levels(schema, _MAX_SCHEMA_LEVELS)
    if not _DRAFT_URL.fullmatch(_text_at(schema, "$schema")):
        schema["$schema"] = default_draft
    for part, keyword in itertools.product(_possible_schemas(schema), ("id", "$id", "$ref")):
        if _text_at(part, keyword):
            part[keyword] = _escaped(part[keyword])
    return schema


def _parse_all(text: str, references: dict[str, str]) -> dict[str, Any]:
    """Returns the documents by URL. A reference's name also counts as relative to the schema's id."""
    root = _parse(text, _DRAFT_7)
    base = urljoin(_ROOT, _id_of(root, jsonschema_rs.Draft7))
    imports = {_escaped(name): _parse(imported, root["$schema"]) for name, imported in references.items()}
    ids = {name: _id_of(document, jsonschema_rs.Draft7) for name, document in imports.items()}
    known_urls = {base, *ids.values(), *(urljoin(_ROOT, name) for name in imports)}
    _make_references_absolute(root, [_ROOT], known_urls)
    documents = {}
    for name, document in imports.items():
        url, alias = urljoin(_ROOT, name), urljoin(base, name)
        _make_references_absolute(document, [url, _ROOT] if ids[name] else [url, _ROOT, alias], known_urls)
        documents[url] = document
        documents.setdefault(alias, document)
    return documents | {_ROOT: root}


def _refuse_download(url: str) -> NoReturn:
    raise LookupError("the schema has no reference with that name")


def _subschemas(schema: dict[str, Any]) -> Iterator[tuple[str, Any]]:
    for keyword in schema.keys() & _WITH_SUBSCHEMAS:
        value = schema[keyword]
        if keyword in _WITH_NAMES and isinstance(value, dict):
            value = list(value.values())
        for subschema in value if isinstance(value, list) else [value]:
            yield keyword, subschema


@dataclasses.dataclass(eq=False)
class _Node:
    """A schema. Its subschemas apply to the same value, to one property each, or to any member or item."""

    same: list["_Node"] = dataclasses.field(default_factory=list)
    properties: list["_Node"] = dataclasses.field(default_factory=list)
    inner: list["_Node"] = dataclasses.field(default_factory=list)


class _Cost(NamedTuple):
    """Upper bounds for the number of nested schemas, and of visits to one part of a value."""

    depth: int
    visits: int

    def allows_explanation(self, size: int) -> bool:
        """Each visit may copy the value into an error."""
        is_quick = self.visits < _MAX_VISITS and self.visits * size <= _MAX_EXPLAINED_BYTES
        return is_quick and self.depth <= _MAX_EXPLAINED_SCHEMAS


class _Graph:
    """The schemas that a validation can reach."""

    def __init__(self, registry: jsonschema_rs.Registry) -> None:
        self._targets: dict[tuple[str, str], _Node] = {}
        self._pending: list[tuple[_Node, Any, jsonschema_rs.Resolver, int]] = []
        self._resolvers: dict[str, jsonschema_rs.Resolver] = {}
        self._dynamic_anchors: dict[str, _Node] = {}
        self._has_unevaluated = False
        self._root = self._target(registry.resolver(_ROOT), "#")
        nodes = self._explore()
        try:
            self._nodes = list(graphlib.TopologicalSorter({node: node.same for node in nodes}).static_order())
        except graphlib.CycleError:
            raise ValueError("its $ref keywords form a cycle") from None
        if any(cost.depth > _MAX_CHAINED_SCHEMAS for cost in self._costs(0).values()):
            raise ValueError(f"it applies more than {_MAX_CHAINED_SCHEMAS} nested schemas to the same value")
        # While loading, the library limits its recursion through "$ref", except for these keywords.
        if self._has_unevaluated and self._longest_path() > _MAX_NESTED_SCHEMAS:
            raise ValueError(f"it has an unevaluated* keyword and may nest more than {_MAX_NESTED_SCHEMAS} schemas")

    def _explore(self) -> list[_Node]:
        nodes = []
        while self._pending:
            node, schema, resolver, draft = self._pending.pop()
            nodes.append(node)
            self._resolvers[resolver.base_uri] = resolver
            if isinstance(schema, dict):
                self._add_edges(node, schema, resolver, draft)
            if not self._pending:
                self._link_dynamic_anchors()
        return [*nodes, *self._dynamic_anchors.values()]

    def _link_dynamic_anchors(self) -> None:
        """A dynamic reference may lead to its anchor in any resource. The anchor of "$recursiveRef" has no name."""
        for name, node in self._dynamic_anchors.items():
            owners = [resolver for resolver in self._resolvers.values() if _has_dynamic_anchor(resolver, name)]
            node.same = [self._target(resolver, f"#{name}") for resolver in owners]

    def _longest_path(self) -> int:
        """Returns an upper bound for a path that repeats no schema. It counts each schema that leads to a cycle."""
        sorter = graphlib.TopologicalSorter({node: node.same + node.properties + node.inner for node in self._nodes})
        with contextlib.suppress(graphlib.CycleError):
            sorter.prepare()
        length = len(self._nodes)
        while layer := sorter.get_ready():
            length -= len(layer) - 1  # a path has at most one schema of each layer
            sorter.done(*layer)
        return length

    def _target(self, resolver: jsonschema_rs.Resolver, reference: str) -> _Node:
        key = (resolver.base_uri, reference)
        if key not in self._targets:
            found = resolver.lookup(reference)
            self._targets[key] = _Node()
            self._pending.append((self._targets[key], found.contents, found.resolver, found.draft))
        return self._targets[key]

    def _dynamic_target(self, resolver: jsonschema_rs.Resolver, reference: str) -> _Node:
        name = unquote(reference.partition("#")[2])
        owner = resolver.lookup(reference).resolver
        if not _has_dynamic_anchor(owner, name):
            return self._target(resolver, reference)
        self._resolvers[owner.base_uri] = owner
        return self._dynamic_anchors.setdefault(name, _Node())

    def _add_edges(self, node: _Node, schema: dict[str, Any], resolver: jsonschema_rs.Resolver, draft: int) -> None:
        draft = _draft_of(schema, draft)
        if "$ref" in schema:
            node.same.append(self._target(resolver, schema["$ref"]))
        if draft not in _OLD_DRAFTS:
            self._has_unevaluated |= "unevaluatedItems" in schema or "unevaluatedProperties" in schema
            if "$dynamicRef" in schema:
                node.same.append(self._dynamic_target(resolver, schema["$dynamicRef"]))
            if "$recursiveRef" in schema:
                node.same.append(self._dynamic_target(resolver, "#"))  # the library ignores the keyword's value
        if _is_only_reference(schema, draft):
            return
        for keyword, subschema in _subschemas(schema):
            url = _id_of(subschema, draft)
            has_own_base = url and not _is_only_reference(subschema, draft)
            child = _Node()
            self._pending.append((child, subschema, resolver.lookup(url).resolver if has_own_base else resolver, draft))
            if keyword in _FOR_VALUE:
                node.same.append(child)
            elif keyword == "properties":
                node.properties.append(child)
            else:
                node.inner.append(child)

    def cost(self, levels: int) -> _Cost:
        """Returns the cost for any value with that many levels."""
        return self._costs(levels)[self._root]

    def _costs(self, levels: int) -> dict[_Node, _Cost]:
        below = dict.fromkeys(self._nodes, _Cost(0, 0))
        for _ in range(levels + 1):
            costs: dict[_Node, _Cost] = {}
            for node in self._nodes:
                always = [costs[child] for child in node.same] + [below[child] for child in node.inner]
                properties = [below[child] for child in node.properties]
                depth = max((cost.depth for cost in always + properties), default=0)
                visits = sum(cost.visits for cost in always) + max((cost.visits for cost in properties), default=0)
                costs[node] = _Cost(1 + depth, min(1 + visits, _MAX_VISITS))
            below = costs
        return below


def _has_dynamic_anchor(resolver: jsonschema_rs.Resolver, name: str) -> bool:
    try:
        schema = resolver.lookup(f"#{quote(name)}").contents
    except jsonschema_rs.ReferencingError:
        return False
    return isinstance(schema, dict) and bool(schema.get("$dynamicAnchor" if name else "$recursiveAnchor"))


def _is_only_reference(schema: dict[str, Any], draft: int) -> bool:
    """Up to draft 7, the keywords next to "$ref" have no effect."""
    return "$ref" in schema and _draft_of(schema, draft) in _OLD_DRAFTS


class _IgnoredKeyword:
    """Makes a keyword an annotation."""

    def __init__(self, parent_schema: dict[str, Any], value: Any, schema_path: list[str | int]) -> None:
        pass

    def validate(self, instance: Any) -> None:
        pass


class Validator:
    """Checks values against one schema. It reads no URL or file, and is thread-safe."""

    def __init__(self, text: str, references: dict[str, str]) -> None:
        documents = _parse_all(text, references)
        registry = jsonschema_rs.Registry(list(documents.items()), retriever=_refuse_download)
        self._cost = functools.cache(_Graph(registry).cost)
        self._validator = jsonschema_rs.JsonTextValidator(
            documents[_ROOT],
            registry=registry,
            base_uri=_ROOT,
            offline=True,
            validate_formats=False,
            pattern_options=jsonschema_rs.FancyRegexOptions(size_limit=_MAX_PATTERN_BYTES),
            keywords={"contentEncoding": _IgnoredKeyword, "contentMediaType": _IgnoredKeyword},
        )

    def validate(self, text: str) -> None:
        """Raises ValueError if the JSON does not match, or is too deep."""
        cost = self._cost(_checked_levels(json.loads(text), _MAX_VALUE_LEVELS))
        if cost.depth > _MAX_NESTED_SCHEMAS:
            raise ValueError(f"it is too deep to validate within {_MAX_NESTED_SCHEMAS} nested schemas")
        if self._validator.is_valid(text):
            return
        if cost.allows_explanation(len(text)):
            try:
                self._validator.validate(text)
            except jsonschema_rs.ValidationError as error:
                path = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in error.instance_path)
                raise ValueError(f"it does not match its JSON schema at ${path}: {error.message}") from None
        raise ValueError("it does not match its JSON schema")
