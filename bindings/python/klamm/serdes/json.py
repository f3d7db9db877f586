"""JSON with a Schema Registry. It needs the extra klamm[json]."""

import codecs
import contextlib
import enum
import functools
import json
import math
from collections.abc import Callable, Mapping
from typing import Any, NoReturn, TypeVar, Union, overload

from .._error_text import describe, path_text, safe_cause
from .._types import Config
from ..errors import SchemaMismatchError
from ._base import FromDict, Read, SchemaDeserializer, SchemaSerializer, ToDict, Write, parsing_schema
from ._json_mismatches import Mismatches, branch_of
from ._json_subclasses import check_dump
from ._json_validator import Validator
from ._loader import Loader
from ._long_numbers import LongNumber, long_decimal_pattern
from ._models import (
    UNDECLARED,
    Declared,
    Mismatch,
    declared_by,
    dumper_for,
    is_list,
    is_model,
    is_numeric,
    is_pydantic,
    items_of,
    model_of,
    text_of,
)
from ._registry import AnySchema, Call, Imports, RegisteredSchema, Schema, SchemaRegistry, as_schema
from ._unions import Pairs, no_class

__all__ = ["JsonDeserializer", "JsonSerializer"]
_T = TypeVar("_T")


def _plain(value: Any) -> Any:
    """Returns a substitute for a value that the json module does not know."""
    kind = value.__class__
    if is_model(kind) or issubclass(kind, Mapping):
        dumped = dumper_for(kind, "json")(value)
        if is_pydantic(kind):
            check_dump(value, dumped, UNDECLARED)
        return dumped
    if isinstance(value, enum.Enum):
        return value.value
    if is_numeric(value) and not value.shape:
        return value.item()
    if is_list(kind) and not hasattr(kind, "keys"):  # a row of pandas would lose its keys
        return items_of(value)
    if (text := text_of(value)) and value == value:  # pandas' NaT is a datetime
        return text
    raise TypeError(f"JSON has no form for the class {kind.__name__}: convert it, or pass to_dict")


def _parse_float(text: str) -> float:
    number = float(text)
    if math.isinf(number):
        raise ValueError("a number is too large for a float")
    return number


def _parse_exactly(text: str) -> float:
    number = _parse_float(text)
    may_lose_digits = len(text) > 16 or (abs(number) < 1e-307 and "e" in text.lower())
    return LongNumber(text) if may_lose_digits else number


_encode_plainly = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_plain).encode
_decode = json.JSONDecoder(parse_float=_parse_float).decode  # takes NaN, which confluent-kafka writes
_decode_exactly = json.JSONDecoder(parse_float=_parse_exactly).decode


def _refuse(reason: str, *_: object) -> NoReturn:
    raise SchemaMismatchError(reason)


def _failing_path(value: Any, depth: int = 100) -> list[object]:
    """Returns the keys and indexes that lead to the part of a value that cannot be encoded."""
    with contextlib.suppress(ValueError, TypeError):
        value = value if isinstance(value, (dict, list, tuple)) else _plain(value)
    parts = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, (list, tuple)) else ()
    for key, item in parts if depth else ():
        try:
            _encode_plainly(item).encode()
        except (ValueError, TypeError):
            return [str(key) if isinstance(value, dict) else key, *_failing_path(item, depth - 1)]
    return []


def _encode(value: Any) -> bytes:
    try:
        return _encode_plainly(value).encode()
    except (ValueError, TypeError) as error:
        if path := _failing_path(value):
            raise Mismatch(f"{path_text(path)}: {describe(error)}") from None  # its notes quote the keys
        raise


def _parser(declared: Declared) -> Callable[[bytes], Any]:
    loader = Loader(is_json=True)
    load = loader.compile(declared)
    decode = _decode_exactly if loader.needs_digits else _decode

    def parse(data: bytes) -> Any:
        return load(decode(data.decode()))

    if len(declared.members) > 1 or not is_pydantic(hint := declared.members[0]):
        return parse
    validate = model_of(hint, declared.context).validator(is_json=True)  # faster than parsing it twice
    if not (pattern := long_decimal_pattern(declared)):
        return validate
    return lambda data: parse(data) if pattern.search(data) or not data.startswith((b"{", b"[")) else validate(data)


def _validator(schema: Schema, imports: Imports) -> Validator:
    with parsing_schema():
        return Validator(schema.text, {name: text for name, text, _ in imports})


class JsonSerializer(SchemaSerializer):
    """Writes dicts, dataclasses and pydantic models as JSON, like Java's KafkaJsonSchemaSerializer.

    schema: as JSON text, as a dict, or as a Schema with references. It is optional with use.latest.version or
        use.schema.id. Values are validated only with json.fail.invalid.schema.
    to_dict: takes a value and its SerializationContext, and returns what to write instead.
    config: replaces serializer keys of the registry's configuration.

    pydantic decides how its models are written, so a SecretStr becomes asterisks. In a dict or a dataclass, a Decimal,
    a UUID and a time become strings, and NaN and infinity are refused. So is a subclass whose fields pydantic would
    drop, because the annotation names only its base class.

    The validator is jsonschema-rs. It never reads a URL or a file, but does not limit the time or memory that a schema
    takes. Unlike that of C++, it accepts unevaluated*, dynamic references, lookaround and backreferences.

    The constructor sends nothing. It raises IllegalArgumentError for an invalid schema, and ConfigError.
    """

    _type = "JSON"

    def __init__(
        self,
        registry: SchemaRegistry,
        schema: AnySchema | None = None,
        to_dict: ToDict | None = None,
        *,
        config: Config | None = None,
    ):
        own = None if schema is None else as_schema(schema, "JSON")
        with parsing_schema():
            root = own and json.loads(own.text)
        super().__init__(registry, own, root.get("title", "") if isinstance(root, dict) else "", config, to_dict)
        if own and not own.references and self._settings["json.fail.invalid.schema"]:
            _validator(own, [])

    def _writer(self, call: Call, chosen: RegisteredSchema) -> tuple[bytes, Write]:
        if not self._settings["json.fail.invalid.schema"]:
            return b"", _encode
        validator = _validator(chosen.schema, call.imports(chosen.schema, chosen.subject))

        def write(value: Any) -> bytes:
            data = _encode(value)
            validator.validate(data.decode())
            return data

        return b"", write


class JsonDeserializer(SchemaDeserializer[_T]):
    """Reads JSON, like Java's KafkaJsonSchemaDeserializer. It does not validate values against their schema.

    into: a dataclass, a pydantic model, or a union of those with the schemas' titles. By default, objects are dicts.
    from_dict: instead of `into`, takes a dict and its SerializationContext, and returns the value.

    The constructor sends nothing. It raises TypeError if `into` has an unsupported annotation.
    """

    _type = "JSON"

    @overload
    def __init__(self, registry: SchemaRegistry, *, into: type[_T]): ...

    @overload
    def __init__(self: "JsonDeserializer[Any]", registry: SchemaRegistry, *, into: object = None): ...

    @overload
    def __init__(self, registry: SchemaRegistry, *, from_dict: FromDict[_T]): ...

    def __init__(self, registry: SchemaRegistry, *, into: Any = None, from_dict: FromDict[_T] | None = None):
        super().__init__(registry, into, from_dict)
        self._declared = declared_by(into)
        self._parse = _parser(self._declared)

    def _reader(self, call: Call, writer: RegisteredSchema) -> Read:
        root, declared, parse = None, self._declared, self._parse
        with contextlib.suppress(ValueError, RecursionError):  # reading needs no valid schema
            root = json.loads(writer.schema.text)

        is_union = len(declared.models) > 1 and declared.types == declared.members  # a RootModel chooses by itself
        if is_union and (branch := branch_of(root)):
            hints = [model.hint for model in Pairs(declared.models, [branch], True).classes_for(branch.name)]
            if not hints and not declared.mappings:
                return functools.partial(_refuse, no_class(branch.name, declared))
            declared = declared_by(Union[tuple(hints or declared.mappings)])
            parse = _parser(declared)
        mismatches = Mismatches(root, declared)

        def read(data: bytes, header: bytes | None) -> Any:
            data = data.removeprefix(codecs.BOM_UTF8)
            if mismatches.classless and (reason := mismatches.of_any_value(_decode(data.decode()))):
                raise SchemaMismatchError(reason)
            try:
                return parse(data)
            except (ValueError, TypeError) as error:
                failure = error  # as the context of the next error, its text would get into tracebacks
            if reason := mismatches.of_failed_value(_decode(data.decode())):
                raise SchemaMismatchError(reason) from safe_cause(failure)
            raise failure

        return read
