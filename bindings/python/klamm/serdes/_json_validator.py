"""Validates JSON with jsonschema-rs."""

import decimal
import itertools
import json
import re
from collections.abc import Container, Iterator
from typing import Any, NoReturn
from urllib.parse import quote, urljoin

from .._error_text import path_text
from ._base import needs_extra

with needs_extra("json"):
    import jsonschema_rs

_ROOT = "https://schema.invalid/"  # relative names need a base
_DRAFT_7 = "http://json-schema.org/draft-07/schema#"
_MAX_PATTERN_BYTES = 64 << 20
_DRAFT_URL = re.compile(r"https?://json-schema\.org/(draft-0[3467]|draft/2019-09|draft/2020-12)/schema#?")
_URL_PARTS = re.compile(r"(\w+://\[[\w:.]+\]|)([^#]*)(#?)(.*)", re.DOTALL)
_LONE_PERCENT = re.compile(r"%(?![0-9A-Fa-f]{2})")
_WITH_NAMES = {"properties", "patternProperties", "dependencies", "dependentSchemas", "definitions", "$defs"}


def _text_at(schema: Any, keyword: str) -> str:
    value = schema.get(keyword) if isinstance(schema, dict) else None
    return value if isinstance(value, str) else ""


def _id_of(document: Any) -> str:
    return _text_at(document, "id" if "draft-04" in document["$schema"] else "$id").partition("#")[0]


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
    if not _DRAFT_URL.fullmatch(_text_at(schema, "$schema")):
        schema["$schema"] = default_draft
    if "draft-03" in schema["$schema"]:
        raise ValueError("$schema must name draft 4, 6, 7, 2019-09 or 2020-12")
    for part, keyword in itertools.product(_possible_schemas(schema), ("id", "$id", "$ref")):
        if _text_at(part, keyword):
            part[keyword] = _escaped(part[keyword])
    return schema


def _parse_all(text: str, references: dict[str, str]) -> dict[str, Any]:
    """Returns the documents by URL. A reference's name also counts as relative to the schema's id."""
    root = _parse(text, _DRAFT_7)
    base = urljoin(_ROOT, _id_of(root))
    imports = {_escaped(name): _parse(imported, root["$schema"]) for name, imported in references.items()}
    ids = {name: _id_of(document) for name, document in imports.items()}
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


def _skip_errors_of_branches(document: Any) -> None:
    """Wraps each "$ref" in a union in a double "not", which checks the same but collects no errors.

    The library attaches the errors of all branches to a union's error. For a recursive union, that takes gigabytes at
    16 levels. We report only the union's own error.
    """
    unions = [schema.get(keyword) for schema in _possible_schemas(document) for keyword in ("anyOf", "oneOf")]
    for schema in list(_possible_schemas(unions)):
        if schema.keys() == {"$ref"}:
            schema["not"] = {"not": {"$ref": schema.pop("$ref")}}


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
        # "not" would hide from unevaluatedProperties and unevaluatedItems what a branch has evaluated.
        if not any('"unevaluated' in source for source in (text, *references.values())):
            _skip_errors_of_branches(list(documents.values()))
        registry = jsonschema_rs.Registry(list(documents.items()), retriever=_refuse_download)
        self._validator = jsonschema_rs.JsonTextValidator(
            documents[_ROOT],
            registry=registry,
            base_uri=_ROOT,
            offline=True,
            mask="the value",
            validate_formats=False,
            pattern_options=jsonschema_rs.FancyRegexOptions(size_limit=_MAX_PATTERN_BYTES),
            keywords={"contentEncoding": _IgnoredKeyword, "contentMediaType": _IgnoredKeyword},
        )

    def validate(self, text: str) -> None:
        """Raises ValueError if the JSON does not match, or has more than the 127 levels that the library parses."""
        if self._validator.is_valid(text):
            return
        try:
            self._validator.validate(text)
        except jsonschema_rs.ValidationError as error:
            path, reason = error.instance_path, error.message
            if error.kind.name in ("additionalProperties", "unevaluatedProperties"):  # the message quotes the keys
                path, reason = [*path, error.kind.as_dict()["unexpected"][0]], "the property is not allowed"
            raise ValueError(f"it does not match its JSON schema at {path_text(path)}: {reason}") from None
        raise ValueError("it does not match its JSON schema")
