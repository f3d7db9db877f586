"""The registry's API."""

import dataclasses
import json
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Literal, NamedTuple, TypeAlias, TypeVar, get_args
from urllib.parse import quote

from .._arguments import instance, integer, items, wrong_type
from .._clock import monotonic
from .._types import Config
from ..errors import IllegalArgumentError, KafkaError, SerializationError
from ._http import Connection, SchemaRegistryError
from ._settings import read_settings

T = TypeVar("T")
SchemaType: TypeAlias = Literal["AVRO", "PROTOBUF", "JSON"]
SCHEMA_NOT_FOUND = 40403


class SchemaReference(NamedTuple):
    """Points to a registered schema that another one uses, like Java's SchemaReference."""

    name: str
    """An Avro type's full name, a Protobuf import's path, or the URL in a JSON "$ref"."""
    subject: str
    version: int


@dataclasses.dataclass(frozen=True)
class Schema:
    """A schema's text with its references, like confluent-kafka's Schema. It drops a byte order mark."""

    text: str
    type: SchemaType = "AVRO"
    references: Sequence[SchemaReference] = ()

    def __post_init__(self) -> None:
        object.__setattr__(self, "text", instance("text", self.text, str).removeprefix("\ufeff"))
        references = (instance("a reference", item, SchemaReference) for item in items("references", self.references))
        object.__setattr__(self, "references", tuple(references))


@dataclasses.dataclass(frozen=True)
class RegisteredSchema:
    """One version of a subject, like Java's SchemaMetadata. `guid` is None if the registry has no GUIDs."""

    id: int
    guid: uuid.UUID | None
    subject: str
    version: int
    schema: Schema
    # Each enabled rule's name, and whether readers need it. None if the response does not say.
    _rules: tuple[tuple[str, bool], ...] | None = dataclasses.field(default=None, repr=False, compare=False)


class Import(NamedTuple):
    name: str
    text: str
    origin: str  # for messages


AnySchema: TypeAlias = Schema | str | Mapping[str, Any] | list[Any]
Imports: TypeAlias = list[Import]
"""The schemas that another one needs. Each follows its own imports."""


def as_schema(schema: AnySchema, kind: SchemaType) -> Schema:
    if isinstance(schema, (Mapping, list)):
        schema = json.dumps(schema if isinstance(schema, list) else dict(schema))
    if isinstance(schema, str):
        return Schema(schema, kind)
    if not isinstance(schema, Schema):
        raise wrong_type("schema", "str, dict or Schema", schema)
    if schema.type != kind:
        raise IllegalArgumentError(f"the schema has the type {schema.type}, not {kind}")
    return schema


def _rules(rule_set: Any) -> tuple[tuple[str, bool], ...]:
    rules = []
    for kind in ("domainRules", "encodingRules"):
        for rule in rule_set.get(kind) or ():
            # The last action is the reader's. With NONE, readers without a key may see an encrypted field.
            may_fail = kind == "domainRules" and (rule.get("onFailure") or "").split(",")[-1].strip().upper() == "NONE"
            if rule.get("disabled") not in (True, "true"):
                rules.append((str(rule.get("name")), rule.get("mode") != "WRITE" and not may_fail))
    return tuple(rules)


def _reference(content: Any) -> SchemaReference:
    return SchemaReference(
        instance("name", content["name"], str),
        instance("subject", content["subject"], str),
        integer("version", content["version"], least=-1),
    )


def _schema(content: Any) -> Schema:
    kind: SchemaType = content.get("schemaType") or "AVRO"
    if kind not in get_args(SchemaType):
        raise ValueError("the schema's type is unknown")
    return Schema(content["schema"], kind, [_reference(item) for item in content.get("references") or ()])


def _guid(text: object) -> uuid.UUID | None:
    try:
        return uuid.UUID(str(text))
    except ValueError:
        return None


def _registered(content: Any, subject: str = "", schema: Schema | None = None) -> RegisteredSchema:
    """The arguments stand in for the parts that a response may omit."""
    version = content.get("version")
    return RegisteredSchema(
        integer("id", content["id"]),
        _guid(content.get("guid")),
        subject or str(content.get("subject") or ""),
        version if isinstance(version, int) else 0,
        schema or _schema(content),
        _rules(content.get("ruleSet") or {}) if content.get("schema") else None,
    )


def _path(subject: str) -> str:
    if instance("subject", subject, str) in ("", ".", ".."):
        raise IllegalArgumentError(f"{subject!r} is not a valid subject")
    return "/subjects/" + quote(subject, safe="")


def _references_in_context(schema: Schema, owner: str) -> list[SchemaReference]:
    """A subject that names no context is in the context of the subject `owner`."""
    context = owner[: owner.find(":", 2) + 1] if owner.startswith(":.") else ""
    return [
        SchemaReference(name, subject if subject.startswith(":.") else context + subject, version)
        for name, subject, version in schema.references
    ]


class Call:
    """The requests of one lookup, under one time limit."""

    def __init__(self, registry: "SchemaRegistry") -> None:
        self._connection = registry._connection
        self._deadline = monotonic() + registry._settings["schema.registry.timeout.ms"] / 1000

    def _request(self, action: str, path: str, parse: Callable[[Any], T], schema: Schema | None = None) -> T:
        body: dict[str, Any] | None = None
        if schema:
            body = {"schema": schema.text}
            if schema.type != "AVRO":
                body["schemaType"] = schema.type
            if schema.references:
                body["references"] = [item._asdict() for item in schema.references]
        try:
            return self._connection.request(path, body, parse, self._deadline)
        except KafkaError as error:
            error.args = (f"cannot {action}: {error}",)
            raise

    def by_id(self, number: int | uuid.UUID, subject: str = "", serialized: bool = False) -> RegisteredSchema:
        """The subject lets the registry find the id in another context."""
        action = f"fetch the schema with id {number}"
        if isinstance(number, uuid.UUID):
            return self._request(action, f"/schemas/guids/{number}", lambda found: _registered(found | {"id": 0}))
        query = ["format=serialized"] * serialized + [f"subject={quote(subject, safe='')}"] * bool(subject)
        path = f"/schemas/ids/{number}?{'&'.join(query)}"
        try:
            return self._request(action, path, lambda found: _registered(found | {"id": number}))
        except SchemaRegistryError:
            if not subject:
                raise
        return self.by_id(number, "", serialized)

    def version(self, subject: str, version: int = -1, query: str = "") -> RegisteredSchema:
        name = "latest" if version == -1 else version
        action, path = f"fetch version '{name}' of subject {subject!r}", f"{_path(subject)}/versions/{name}{query}"
        return self._request(action, path, lambda found: _registered(found, subject))

    def find(self, subject: str, schema: Schema, normalize: bool, register: bool = False) -> RegisteredSchema:
        action = f"{'register' if register else 'find'} the schema in subject {subject!r}"
        path = _path(subject) + "/versions" * register + "?normalize=true" * normalize
        return self._request(action, path, lambda found: _registered(found, subject, schema), schema)

    def incompatibilities(self, subject: str, schema: Schema, version: int) -> list[str]:
        def reasons(content: Any) -> list[str]:
            if instance("is_compatible", content["is_compatible"], bool):
                return []
            return instance("messages", content.get("messages") or ["the registry gave no reason"], list)

        path = f"/compatibility{_path(subject)}/versions/{version}?verbose=true"
        return self._request(f"test the schema against subject {subject!r}", path, reasons, schema)

    def imports(self, schema: Schema, subject: str = "") -> Imports:
        """Follows the references, depth first. If several share a name, the first one counts, as in Java.

        Except for JSON, whose bytes do not depend on the schema, the result ends with the others.
        """
        found: Imports = []
        sizes: dict[SchemaReference, int] = {}
        names: set[str] = set()
        later_versions: list[SchemaReference] = []

        def follow(reference: SchemaReference, depth: int, is_unused: bool) -> None:
            name, subject, version = reference
            if reference in sizes:
                return
            if name in names and not is_unused:
                later_versions.append(reference)
                return
            names.add(name)
            imported = self.version(subject, version, "?deleted=true").schema
            sizes[reference] = len(imported.text)
            if depth > 100 or len(sizes) > 1000 or sum(sizes.values()) > 2 << 20:
                raise SerializationError("the references exceed 100 levels, 1,000 schemas or 2 MiB")
            for inner in _references_in_context(imported, subject):
                follow(inner, depth + 1, is_unused)
            found.append(Import(name, imported.text, f"version {version} of subject {subject!r}"))

        for reference in _references_in_context(schema, subject):
            follow(reference, 1, is_unused=False)
        if schema.type != "JSON":
            for reference in later_versions:
                follow(reference, 1, is_unused=True)
        return found


class SchemaRegistry:
    """A registry's address and login, for serializers and deserializers. It is like Java's SchemaRegistryClient.

    config: schema.registry.url, the keys for logins and TLS, and defaults for the serializers. An unknown key or a
        wrong value raises ConfigError. The constructor sends nothing, and there is nothing to close.

    The keys are those of docs/config/serdes.md, except missing.*, SASL_INHERIT and config providers. TLS stores are
    PEM, and the keystore is one file with the key and its certificates. Only an https URL uses the proxy in
    https_proxy. The keys that end in compatibility.strict use the registry's test for Avro too. Turn them off to write
    one type of a union.

    The methods always ask the registry, and block for at most schema.registry.timeout.ms. They raise
    SchemaRegistryError if it refuses the request, RegistryUnavailableError if it is down or too slow, and
    RegistryAccessError if the URL, TLS or the login is wrong.
    """

    def __init__(self, config: Config) -> None:
        self._settings = read_settings(config, "SchemaRegistry")
        self._connection = Connection(self._settings)

    def register_schema(self, subject: str, schema: Schema, normalize: bool = False) -> int:
        """Adds a schema to a subject unless it is there, and returns its id, like Java's register().

        Raises SchemaRegistryError if it is invalid or incompatible.
        """
        return Call(self).find(subject, instance("schema", schema, Schema), normalize, register=True).id

    def get_schema_by_id(self, schema_id: int) -> Schema:
        """Returns a schema, like Java's getSchemaById(). Raises SchemaRegistryError if it does not exist."""
        return Call(self).by_id(integer("schema_id", schema_id)).schema

    def get_latest_schema_metadata(self, subject: str) -> RegisteredSchema:
        """Returns a subject's newest version, like Java's getLatestSchemaMetadata().

        Raises SchemaRegistryError if the subject does not exist.
        """
        return Call(self).version(subject)
