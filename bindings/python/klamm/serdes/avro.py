"""Avro with a Schema Registry. It needs the extra klamm[avro]."""

from typing import Any, TypeVar, overload

from .._types import Config
from ..errors import SchemaMismatchError
from ._avro_reader import Decoder
from ._avro_schema import AvroSchema, full_name, parse_json
from ._avro_writer import encoder
from ._base import FromDict, Read, SchemaDeserializer, SchemaSerializer, ToDict, Write, parsing_schema
from ._loader import Loader
from ._models import declared_by
from ._registry import AnySchema, Call, RegisteredSchema, Schema, SchemaRegistry, as_schema

__all__ = ["AvroDeserializer", "AvroSerializer"]
_T = TypeVar("_T")


def _checked(schema: AnySchema | None) -> Schema | None:
    own = None if schema is None else as_schema(schema, "AVRO")
    if own and not own.references:
        AvroSchema(own, []).check_defaults_and_symbols()
    return own


class AvroSerializer(SchemaSerializer):
    """Writes dicts, dataclasses and pydantic models as Avro, like Java's KafkaAvroSerializer.

    schema: as JSON text, as a dict, or as a Schema with references. With use.latest.version or use.schema.id, values
        are converted from it to the registry's schema. Omit it there to write with the registry's schema directly.
    to_dict: takes a value and its SerializationContext, and returns what to write instead.
    config: replaces serializer keys of the registry's configuration.

    Logical types are datetime, date, time, timedelta, Decimal and UUID; an int is written unchanged. An absent field
    gets its default, or else null if its type allows that. A field that the schema lacks is refused, unless computed.

    In a union, a class goes to the record of its name, without regard to case and punctuation, or of its Literal tag.
    A dict goes to the record with exactly its keys, or else to the only one that it fits. To choose a record yourself,
    pass a tuple such as ("shop.Paid", value).

    The constructor sends nothing. It raises IllegalArgumentError for an invalid schema, and ConfigError.
    """

    _type = "AVRO"

    def __init__(
        self,
        registry: SchemaRegistry,
        schema: AnySchema | None = None,
        to_dict: ToDict | None = None,
        *,
        config: Config | None = None,
    ):
        own, name = _checked(schema), ""
        with parsing_schema():
            if own and isinstance(root := parse_json(own.text), dict) and "name" in root:
                name = full_name(root)
        super().__init__(registry, own, name, config, to_dict)

    def _writer(self, call: Call, chosen: RegisteredSchema) -> tuple[bytes, Write]:
        target = AvroSchema(chosen.schema, call.imports(chosen.schema, chosen.subject))
        own = AvroSchema(self._schema, call.imports(self._schema)) if self._schema and not self._uses_own else target
        encode = encoder(target)
        if (own.root, own.named) == (target.root, target.named):
            return b"", encode
        convert = Decoder(own, target, for_encoder=True).decode
        encode_own = encoder(own)
        return b"", lambda value: encode(convert(encode_own(value)))


class AvroDeserializer(SchemaDeserializer[_T]):
    """Reads Avro, like Java's KafkaAvroDeserializer.

    schema: the reader's schema, to which each value is converted. By default, values have their writer's schema.
        A record whose name is neither this schema's nor one of its aliases raises SchemaMismatchError.
    into: a dataclass, a pydantic model, or a union of those with the records' names. By default, records are dicts.
    from_dict: instead of `into`, takes a dict and its SerializationContext, and returns the value.

    A logical type stays an int, str or bytes if your class asks for that, or if Python cannot hold the value. Annotate
    a timestamp in nanoseconds as int. A record is bad if it nests more than 100 levels, or has more than 65,536 values
    plus four for each byte.

    The constructor sends nothing. It raises IllegalArgumentError for an invalid schema, and TypeError if `into` has an
    unsupported annotation. That is a SchemaMismatchError if `into` cannot hold the records of `schema`.
    """

    _type = "AVRO"

    @overload
    def __init__(self, registry: SchemaRegistry, schema: AnySchema | None = None, *, into: type[_T]): ...

    @overload
    def __init__(
        self: "AvroDeserializer[Any]", registry: SchemaRegistry, schema: AnySchema | None = None, *, into: object = None
    ): ...

    @overload
    def __init__(self, registry: SchemaRegistry, schema: AnySchema | None = None, from_dict: FromDict[_T] = ...): ...

    def __init__(
        self,
        registry: SchemaRegistry,
        schema: AnySchema | None = None,
        from_dict: FromDict[_T] | None = None,
        *,
        into: object = None,
    ):
        super().__init__(registry, into, from_dict)
        self._schema, self._declared = _checked(schema), declared_by(into)
        self._load = Loader().compile(self._declared)
        if self._schema and into is not None and not self._schema.references:
            own = AvroSchema(self._schema, [])
            if mismatches := Decoder(own, own, self._declared).mismatches:
                raise SchemaMismatchError(mismatches[0])

    def _reader(self, call: Call, writer: RegisteredSchema) -> Read:
        written = AvroSchema(writer.schema, call.imports(writer.schema, writer.subject))
        reader = AvroSchema(self._schema, call.imports(self._schema)) if self._schema else written
        decode, load = Decoder(written, reader, self._declared).decode, self._load
        return lambda data, header: load(decode(data))
