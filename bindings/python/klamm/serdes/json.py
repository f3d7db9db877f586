"""JSON with a Schema Registry. It needs the extra klamm[json]."""
import codecs
import contextlib
import datetime
import decimal
import enum
import functools
import inspect
import json
import math
import re
import sys
import uuid
from typing import Any, NoReturn, TypeVar, Union, overload

from .._types import Config
from ._base import Read, SchemaDeserializer, SchemaSerializer, Write, parsing_schema
from ._json_validator import Validator
from ._models import (
    Convert,
    Loader,
    LongNumber,
    Mismatch,
    fields_of,
    is_pydantic,
    is_union,
    types_for_title,
    unique_dict,
)
from ._registry import AnySchema, Call, Imports, RegisteredSchema, Schema, SchemaRegistry, as_schema

__all__ = ["JsonDeserializer", "JsonSerializer"]
_T = TypeVar("_T")
_CONVERTED_KEY = re.compile(r'"(?:-?[0-9][0-9.e+-]*|true|false|null)":')


def _plain(value: Any) -> Any:
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, (uuid.UUID, decimal.Decimal)):
        return str(value)
    if isinstance(value, (set, frozenset)):
        return list(value)
    return _dump_model(value) if is_pydantic(value) else fields_of(value)


def _dump_model(model: Any) -> Any:
    model = getattr(model.model_dump, "__self__", model)  # unwraps a proxy
    kind: Any = type(model)
    return _dumper(kind, getattr(kind, "__pydantic_serializer__", None))(model)


@functools.lru_cache(1024)
def _dumper(kind: Any, serializer: object) -> Convert:
    """Returns a dump function that keeps NaN for the encoder to refuse. In an Any field, model_dump() makes it None.

    The serializer is part of the cache's key, because model_rebuild() replaces it.
    """
    pydantic = sys.modules.get("pydantic")
    if not pydantic or any(
        inspect.getattr_static(kind, name, None) is not vars(pydantic.BaseModel).get(name)
        for name in ("model_dump", "__get_pydantic_core_schema__")
    ):
        return functools.partial(fields_of, mode="json")
    config = {"ser_json_inf_nan": "constants"} | kind.model_config
    adapter = pydantic.TypeAdapter(kind | None, config=config)  # it takes no config for a bare model
    return functools.partial(adapter.dump_python, mode="json", by_alias=True)


def _parse_float(text: str) -> float:
    number = float(text)
    if math.isinf(number):
        raise ValueError("a number is too large for a float")
    return number


def _parse_exactly(text: str) -> float:
    number = _parse_float(text)
    may_lose_digits = len(text) > 16 or (abs(number) < 1e-307 and "e" in text.lower())
    return LongNumber(text) if may_lose_digits else number


_to_text = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_plain).encode
_check_keys = json.JSONDecoder(object_pairs_hook=unique_dict).decode
_decode = json.JSONDecoder(parse_float=_parse_float).decode  # takes NaN, which confluent-kafka writes
_decode_exactly = json.JSONDecoder(parse_float=_parse_exactly).decode


def _encode(value: Any) -> str:
    text = _to_text(value)
    if _CONVERTED_KEY.search(text):  # 1 and "1" are the same key in JSON
        _check_keys(text)
    return text


def _title_of_class(schema: Schema) -> str | None:
    """Returns the title of a schema that describes one class of objects."""
    with contextlib.suppress(ValueError, RecursionError):  # reading needs no valid schema
        root = json.loads(schema.text)
        if isinstance(root, dict) and "properties" in root and not root.keys() & {"oneOf", "anyOf", "if"}:
            return title if isinstance(title := root.get("title"), str) else None
    return None


def _refuse(title: str, *_: object) -> NoReturn:
    raise Mismatch(f"the schema {title} needs exactly one class of that name")


def _validator(schema: Schema, imports: Imports) -> Validator:
    with parsing_schema():
        return Validator(schema.text, {name: text for name, text, _ in imports})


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
        if own and not own.references and self._settings["json.fail.invalid.schema"]:
            _validator(own, [])

    def _writer(self, call: Call, chosen: RegisteredSchema) -> tuple[bytes, Write]:
        if not self._settings["json.fail.invalid.schema"]:
            return b"", lambda value: _encode(value).encode()
        validator = _validator(chosen.schema, call.imports(chosen.schema, chosen.subject))

        def write(value: Any) -> bytes:
            text = _encode(value)
            validator.validate(text)
            return text.encode()

        return b"", write


class JsonDeserializer(SchemaDeserializer[_T]):
    """Reads JSON, like Java's KafkaJsonSchemaDeserializer. It does not validate values against their schema.

    into: a dataclass, a pydantic model, or a union of those with the schemas' titles. By default, objects are dicts.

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
        self._into, self._loader = into, Loader(into, is_json=True)

    def _reader(self, call: Call, writer: RegisteredSchema) -> Read:
        if is_pydantic(self._into):
            return lambda data, header: self._into.model_validate_json(data.removeprefix(codecs.BOM_UTF8))
        loader = self._loader
        if is_union(self._into) and (title := _title_of_class(writer.schema)):
            types = types_for_title(self._into, title)
            if types in ([], [type(None)]):
                return functools.partial(_refuse, title)
            loader = Loader(Union[tuple(types)], is_json=True)
        load, decode = loader.load, _decode_exactly if loader.needs_digits else _decode
        return lambda data, header: load(decode(data.removeprefix(codecs.BOM_UTF8).decode()))
