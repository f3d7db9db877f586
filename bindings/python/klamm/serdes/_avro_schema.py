"""Parses an Avro schema.

fastavro's parser refuses schemas that Java accepts and registries hold. It also lets one reference replace the types of
another.
"""

import contextlib
import json
import re
from collections import Counter
from collections.abc import Iterable
from struct import Struct
from typing import Any, TypeAlias

from .._arguments import instance
from ._base import parsing_schema, write_long
from ._registry import Imports, Schema
from ._unions import Branch

Node: TypeAlias = dict[str, Any]
"""A type's JSON object, with full names. A union has the type "union", and "branches"."""
Part: TypeAlias = Node | str
"""A type inside another one. A named type appears as its full name, so nodes form no cycles."""

_PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
_ITEM_KEYS = {"array": "items", "map": "values"}
_STRING_OR_COMMENT = re.compile(r'("(?:\\.|[^"\\])*"?)|//[^\r\n]*|/\*.*?\*/', re.DOTALL)
_SYMBOL = re.compile(r"(?!\d)[\w\x80-\U0010ffff]+")  # Java allows letters beyond ASCII
# The logical types that change what the stored value means.
_MEANINGFUL = re.compile(
    "int-(date|time-millis)|long-(time-micros|(local-)?timestamp-(millis|micros|nanos))"
    "|bytes-(big-)?decimal|fixed-(decimal|duration)"
)
_DEFAULT_CLASSES: dict[str, type | tuple[type, ...]] = {
    **dict.fromkeys(("int", "long"), int),
    **dict.fromkeys(("float", "double"), (int, float)),
    **dict.fromkeys(("string", "bytes", "fixed", "enum"), str),
    **dict.fromkeys(("record", "error", "map"), dict),
    "null": type(None),
    "boolean": bool,
    "array": list,
}
REALS = ("float", "double")
RECORDS = ("record", "error")
NAMED = (*RECORDS, "enum", "fixed")
PACKED = {"boolean": Struct("?"), "float": Struct("<f"), "double": Struct("<d")}
RANGES = {"int": range(-(1 << 31), 1 << 31), "long": range(-(1 << 63), 1 << 63)}


def parse_json(text: str) -> Any:
    """Allows comments, as Java does. They become spaces, so that errors keep their lines and columns."""
    return json.loads(_STRING_OR_COMMENT.sub(lambda found: found[1] or re.sub(".", " ", found[0]), text))


def with_length(data: bytes) -> bytes:
    return write_long(len(data)) + data


def block(items: list[bytes]) -> bytes:
    return write_long(len(items)) + b"".join(items) + b"\0" if items else b"\0"


def label_of(node: Node) -> str:
    return str(node["name"] if node["type"] in NAMED else node["type"])


def short_name(name: str) -> str:
    return name.rpartition(".")[2]


def _qualified(name: str, namespace: str) -> str:
    if name.rfind(".") == 0:
        return name[1:]
    return f"{namespace}.{name}" if namespace and "." not in name else name


def full_name(definition: Node, outer_namespace: str = "") -> str:
    namespace = definition.get("namespace")
    name = instance("a type's name", definition["name"], str)
    return _qualified(name, namespace if isinstance(namespace, str) else outer_namespace)


def _aliases(owner: Node, namespace: str) -> list[str]:
    aliases = instance("aliases", owner.get("aliases", []), list)
    return [_qualified(instance("an alias", alias, str), namespace) for alias in aliases]


def _check_names(noun: str, names: Iterable[str]) -> None:
    for name, count in Counter(names).items():
        instance(f"a {noun}'s name", name, str)
        if count > 1:
            raise ValueError(f"the {noun} {name!r} appears twice")


def _encoding(part: Part) -> object:
    """Returns the attributes that decide a value's bytes and their meaning."""
    if isinstance(part, str):
        return part
    kind, logical = part["type"], part.get("logicalType")
    if kind in RECORDS:
        return "record", [(field["name"], _encoding(field["type"])) for field in part["fields"]]
    if kind == "union":
        return kind, list(map(_encoding, part["branches"]))
    if kind in _ITEM_KEYS:
        return kind, _encoding(part[_ITEM_KEYS[kind]])
    if kind == "enum":
        return kind, part["symbols"]
    if not _MEANINGFUL.fullmatch(f"{kind}-{logical}"):
        logical = None
    size = part["size"] if kind == "fixed" else None
    scale = part.get("scale", 0) if logical == "decimal" else None
    return kind, size, logical, scale


def _only_appends_symbols(first: Node, second: Node) -> bool:
    are_enums = first["type"] == second["type"] == "enum"
    return are_enums and all(a == b for a, b in zip(first["symbols"], second["symbols"]))


def _check_symbols(node: Node) -> None:
    for symbol in node["symbols"]:
        if not _SYMBOL.fullmatch(symbol):
            raise ValueError(f"{symbol!r} is not a valid symbol; use letters, digits and underscores")
    if node.get("default") not in (None, *node["symbols"]):
        raise ValueError(f"the default {node['default']!r} is not a valid {node['name']}")


class _Parser:
    """Parses a schema's imports, and then the schema. As in Java, the first definition of a name counts."""

    def __init__(self) -> None:
        self.named: dict[str, Node] = {}
        self._origins: dict[str, str] = {}  # also has the records whose fields are still being parsed
        self._undefined: set[str] = set()
        self._origin = ""

    def parse(self, text: str, origin: str) -> Part:
        self._origin = origin
        root = self._type(parse_json(text), "")
        if self._undefined:
            raise ValueError(f"unknown type {min(self._undefined)!r}; define it, or reference its schema")
        return root

    def _type(self, source: Any, namespace: str) -> Part:
        if isinstance(source, list):
            return self._union(source, namespace)
        if not isinstance(source, dict):
            return {"type": source} if source in _PRIMITIVES else self._reference(source, namespace)
        kind = instance("type", source["type"], str)
        if kind in NAMED:
            return self._definition(source, namespace)
        if key := _ITEM_KEYS.get(kind):
            return {"type": kind, key: self._type(source[key], namespace)}
        return source if kind in _PRIMITIVES else self._reference(kind, namespace)

    def _union(self, sources: list[Any], namespace: str) -> Node:
        if any(isinstance(source, list) for source in sources):
            raise ValueError("a union contains a union")
        branches = [self._type(source, namespace) for source in sources]
        _check_names("branch", (branch if isinstance(branch, str) else branch["type"] for branch in branches))
        return {"type": "union", "branches": branches}

    def _reference(self, name: str, namespace: str) -> str:
        qualified = _qualified(instance("a type", name, str), namespace)
        for candidate in (qualified, name):
            if candidate in self._origins:
                return candidate
        self._undefined.add(qualified)  # its definition may follow
        return qualified

    def _definition(self, source: Node, outer_namespace: str) -> str:
        name = full_name(source, outer_namespace)
        namespace = name.rpartition(".")[0]
        first_origin = self._origins.setdefault(name, self._origin)
        self._undefined.discard(name)
        node: Node = source | {"name": name, "aliases": _aliases(source, namespace)}
        if node["type"] in RECORDS:
            node["fields"] = [self._field(field, namespace) for field in instance("fields", source["fields"], list)]
            _check_names("field", (field["name"] for field in node["fields"]))
        elif node["type"] == "enum":
            _check_names("symbol", instance("symbols", node["symbols"], list))
        elif type(node["size"]) is not int or node["size"] < 0:
            raise ValueError(f"the size of {name} must be an integer, 0 or more")
        first = self.named.setdefault(name, node)
        is_imported = first_origin != self._origin
        if _encoding(first) != _encoding(node) and not (is_imported and _only_appends_symbols(first, node)):
            places = f", in {first_origin} and differently in {self._origin}" if is_imported else ""
            raise ValueError(f"the type {name!r} is defined twice{places}; use one definition")
        return name

    def _field(self, source: Node, namespace: str) -> Node:
        return source | {"type": self._type(source["type"], namespace), "aliases": _aliases(source, "")}


class AvroSchema:
    """Checks a default only when it is used. Registries hold schemas with invalid ones, and their data is readable."""

    def __init__(self, schema: Schema, imports: Imports) -> None:
        parser = _Parser()
        with parsing_schema():
            for imported in imports:
                parser.parse(imported.text, imported.origin)
            root = parser.parse(schema.text, "the schema itself")
        self.named = parser.named
        self.root = self.node(root)

    def check_defaults_and_symbols(self) -> None:
        """Raises IllegalArgumentError for mistakes that only a registry's schema may have."""
        with parsing_schema():
            for node in self.named.values():
                if node["type"] == "enum":
                    _check_symbols(node)
                elif node["type"] in RECORDS:
                    for field in node["fields"]:
                        self._check_default(field)

    def _check_default(self, field: Node) -> None:
        """The right JSON type is enough. Java accepts a fixed value of another size, for example."""
        classes = tuple(_DEFAULT_CLASSES[branch["type"]] for branch in self.branches(self.node(field["type"])))
        if "default" in field and not isinstance(field["default"], classes):
            self.default(field["type"], field["default"])  # raises, except for a number as text, such as "NaN"

    def node(self, part: Part) -> Node:
        return self.named[part] if isinstance(part, str) else part

    def branches(self, node: Node) -> list[Node]:
        """Returns the types of a union, or any other type alone."""
        return list(map(self.node, node["branches"])) if node["type"] == "union" else [node]

    def default(self, part: Part, value: Any) -> bytes:
        """Encodes a default from JSON. In a union, it has the first type that fits."""
        node = self.node(part)
        match node["type"], value:
            case "union", _:
                branches = list(enumerate(self.branches(node)))
                if isinstance(value, str):  # "12" is a number only if no other type takes it
                    branches.sort(key=lambda pair: pair[1]["type"] in REALS)
                for index, branch in branches:
                    with contextlib.suppress(ValueError):
                        return write_long(index) + self.default(branch, value)
            case "record" | "error", dict():
                return b"".join(self.default(f["type"], value.get(f["name"], f.get("default"))) for f in node["fields"])
            case "array", list():
                return block([self.default(node["items"], item) for item in value])
            case "map", dict():
                return block([with_length(k.encode()) + self.default(node["values"], v) for k, v in value.items()])
            case "null", None:
                return b""
            case "boolean", bool():
                return bytes([value])
            case "int" | "long", _ if type(value) is int and value in RANGES[node["type"]]:
                return write_long(value)
            case "float" | "double", _ if type(value) in (int, float, str):
                return PACKED[node["type"]].pack(float(value))
            case "enum", _ if value in node["symbols"]:
                return write_long(node["symbols"].index(value))
            case "string" | "bytes", str():
                return with_length(value.encode("utf-8" if node["type"] == "string" else "latin-1"))
            case "fixed", str() if len(value) == node["size"]:
                return bytes(value, "latin-1")
        raise ValueError(f"the default {value!r} is not a valid {label_of(node)}")

    def as_branch(self, node: Node) -> Branch:
        """Describes a record or an enum, for pairing it with a class."""
        if node["type"] == "enum":
            return Branch(node["name"], dict.fromkeys(node["symbols"], ()))
        return Branch(node["name"], {field["name"]: self._constants(field) for field in node["fields"]})

    def _constants(self, field: Node) -> list[Any]:
        return [field["default"]] if "default" in field else list(self.node(field["type"]).get("symbols", ()))
