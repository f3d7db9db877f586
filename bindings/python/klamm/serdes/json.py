"""JSON with a Schema Registry. It needs the extra klamm[json]."""
import datetime
import decimal
import enum
import json
import uuid
from typing import Any, TypeVar, overload
from urllib.parse import urljoin

from .._types import Config
from ._base import Read, SchemaDeserializer, SchemaSerializer, Write, needs_extra, parsing_schema
from ._models import Loader, LongNumber, fields_of, is_pydantic
from ._registry import AnySchema, Call, Imports, RegisteredSchema, Schema, SchemaRegistry, as_schema

with needs_extra("json"):
    import jsonschema
    import referencing.jsonschema

__all__ = ["JsonDeserializer", "JsonSerializer"]
_T = TypeVar("_T")


def _plain(value: Any) -> Any:
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, (uuid.UUID, decimal.Decimal)):
        return str(value)
    return list(value) if isinstance(value, (set, frozenset)) else fields_of(value, "json")


_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_plain).encode
_decode = json.JSONDecoder().decode  # takes NaN, which confluent-kafka writes
_decode_exactly = json.JSONDecoder(parse_float=lambda text: LongNumber(text) if len(text) > 16 else float(text)).decode


def _validator(schema: Schema, imports: Imports) -> Any:
    with parsing_schema():
        root = json.loads(schema.text)
        kind = jsonschema.validators.validator_for(root, jsonschema.Draft7Validator)
        kind.check_schema(root)
        draft = referencing.jsonschema.specification_with(kind.META_SCHEMA["$schema"])
        known: referencing.Registry[Any] = referencing.Registry()  # jsonschema's default would download a "$ref"
        for name, text in imports:
            resource = referencing.Resource.from_contents(json.loads(text), draft)
            known = known.with_resources([(name, resource), (urljoin(draft.id_of(root) or "", name), resource)])
        return kind(root, registry=known)


class JsonSerializer(SchemaSerializer):
    """Writes dicts, dataclasses and pydantic models as JSON, like Java's KafkaJsonSchemaSerializer.

    schema: as JSON text, as a dict, or as a Schema with references. It is optional with use.latest.version or
        use.schema.id. Values are validated only with json.fail.invalid.schema.
    config: replaces serializer keys of the registry's configuration.

    The constructor sends nothing. It raises IllegalArgumentError for an invalid schema, and ConfigError.
    """

    _type = "JSON"

    def __init__(self, registry: SchemaRegistry, schema: AnySchema | None = None, *, config: Config | None = None):
        own = None if schema is None else as_schema(schema, "JSON")
        with parsing_schema():
            root = own and json.loads(own.text)
        super().__init__(registry, own, root.get("title", "") if isinstance(root, dict) else "", config)
        if own and self._settings["json.fail.invalid.schema"]:
            _validator(own, [])

    def _writer(self, call: Call, chosen: RegisteredSchema) -> tuple[bytes, Write]:
        if not self._settings["json.fail.invalid.schema"]:
            return b"", lambda value: _encode(value).encode()
        validator = _validator(chosen.schema, call.imports(chosen.schema, chosen.subject))

        def write(value: Any) -> bytes:
            text = _encode(value)
            if error := next(validator.iter_errors(_decode(text)), None):
                raise ValueError(f"{error.json_path}: {error.message}")
            return text.encode()

        return b"", write


class JsonDeserializer(SchemaDeserializer[_T]):
    """Reads JSON, like Java's KafkaJsonSchemaDeserializer. It does not validate values against their schema.

    into: a dataclass, a pydantic model, or a union of those. By default, objects are dicts.

    The constructor sends nothing. It raises TypeError if `into` has an unsupported annotation.
    """

    _type = "JSON"

    @overload
    def __init__(self, registry: SchemaRegistry, *, into: type[_T]):
        ...

    @overload
    def __init__(self: "JsonDeserializer[Any]", registry: SchemaRegistry, *, into: object = None):
        ...

    def __init__(self, registry: SchemaRegistry, *, into: Any = None):
        super().__init__(registry)
        self._into, self._loader = into, Loader(into)

    def _reader(self, call: Call, writer: RegisteredSchema) -> Read:
        if is_pydantic(self._into):
            return lambda data, header: self._into.model_validate_json(data)
        load, decode = self._loader.load, _decode_exactly if self._loader.needs_digits else _decode
        return lambda data, header: load(decode(data.decode()))
