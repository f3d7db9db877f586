"""What the three formats share: choosing a schema, the wire forms, and deciding whether a record is bad.

    prefix form:  data = 0x00, id (4 bytes), [message indexes], payload
    header form:  data = payload;  header = 0x01, GUID (16 bytes), [message indexes]

A header may also hold an id. Only Protobuf has message indexes.
"""

import abc
import contextlib
import functools
import math
import uuid
from collections.abc import Callable, Iterator
from typing import Any, ClassVar, NoReturn, TypeAlias, TypeVar

from .._arguments import function, instance, takes_arguments
from .._error_text import describe, safe_cause
from .._serialization import Deserializer, SerializationContext, Serializer
from .._types import Config
from ..errors import (
    ConfigError,
    IllegalArgumentError,
    RegistryAccessError,
    RegistryUnavailableError,
    SchemaMismatchError,
    SerializationError,
)
from ._http import SchemaRegistryError
from ._lookups import Lookups
from ._models import is_model, name_of
from ._registry import SCHEMA_NOT_FOUND, Call, RegisteredSchema, Schema, SchemaRegistry, SchemaType
from ._settings import read_settings

T = TypeVar("T")
Write: TypeAlias = Callable[[Any], bytes]
Read: TypeAlias = Callable[[bytes, bytes | None], Any]
"""Takes the data after the id, and the rest of the header in the header form."""
ToDict: TypeAlias = Callable[[Any, SerializationContext], Any]
FromDict: TypeAlias = Callable[[Any, SerializationContext], T]

_BYTES = [bytes([number]) for number in range(256)]
_ROLES = ("value", "key")
_HEADERS = ("__value_schema_id", "__key_schema_id")


@contextlib.contextmanager
def needs_extra(name: str) -> Iterator[None]:
    try:
        yield
    except ImportError as error:
        raise ImportError(f"klamm.serdes.{name} needs an extra: pip install 'klamm[{name}]'") from error


@contextlib.contextmanager
def parsing_schema() -> Iterator[None]:
    try:
        yield
    except Exception as error:
        raise IllegalArgumentError(f"the schema is invalid: {type(error).__name__}: {describe(error)}") from error


def write_long(number: int) -> bytes:
    """Returns a number of at most 64 bits as a zigzag varint."""
    if 0 <= number < 64:
        return _BYTES[2 * number]
    number, out = (number << 1) ^ (number >> 63), b""
    while number > 127:
        out += _BYTES[number & 127 | 128]
        number >>= 7
    return out + _BYTES[number]


def read_long(data: bytes, at: int) -> tuple[int, int]:
    """Returns a zigzag varint and the position after it."""
    number = data[at]
    if number > 127:
        number &= 127
        for shift in range(7, 70, 7):
            at += 1
            number |= (data[at] & 127) << shift
            if data[at] < 128:
                break
        if data[at] > 127 or number >> 64:
            raise ValueError("a number has more than 64 bits")
    return (number >> 1) ^ -(number & 1), at + 1


def _hook(name: str, hook: T) -> T:
    takes_arguments(name, hook, "the value", "a SerializationContext")
    return function(name, hook)


def _refuse(reason: str, *_: object) -> NoReturn:
    raise ValueError(reason)


def _refuse_rules(schema: RegisteredSchema) -> None:
    if rules := schema._rules:  # ignoring one could send a secret field unencrypted
        raise SerializationError(f"schema id {schema.id} has the rule {rules[0][0]!r}, and Klamm does not run rules")


class SchemaSerializer(Serializer[Any]):
    """Chooses a schema the first time that it writes to a topic, and keeps that choice."""

    _type: ClassVar[SchemaType]

    def __init__(
        self,
        registry: SchemaRegistry,
        schema: Schema | None,
        name: str,
        config: Config | None,
        to_dict: ToDict | None = None,
    ) -> None:
        self._to_dict = _hook("to_dict", to_dict)
        self._registry, self._schema, self._name = instance("registry", registry, SchemaRegistry), schema, name
        settings = read_settings(config or {}, type(self).__name__, registry._settings)
        self._settings = settings
        self._uses_own = not settings["use.latest.version"] and settings["use.schema.id"] < 0
        self._registers = self._uses_own and settings["auto.register.schemas"] is not False
        if self._uses_own and schema is None:
            raise ConfigError("pass a schema, or set use.latest.version or use.schema.id")
        ttl = settings["latest.cache.ttl.sec"] if settings["use.latest.version"] else -1
        self._targets = Lookups(self._target, settings["max.schemas.per.subject"], math.inf if ttl < 0 else ttl)

    def serialize(self, value: Any, context: SerializationContext, /) -> bytes:
        """Returns the value in the registry's wire format, like Java's serialize().

        The first call for a topic asks the registry, for at most schema.registry.timeout.ms. It raises WouldBlock
        instead of waiting, unless context.may_block.

        Raises SerializationError if the value does not fit, or its subclass SchemaRegistryError if the registry refuses
        the schema. Raises RegistryUnavailableError or RegistryAccessError if it cannot ask the registry. The
        exceptions of to_dict pass through.
        """
        key = (context.topic, context.is_key)
        prefix, header, write = self._targets.permanent.get(key) or self._targets.get(key, context.may_block)
        if self._to_dict:
            value = self._to_dict(value, context)
        try:
            data = prefix + write(value)
        except MemoryError:
            raise
        except Exception as error:
            raise SerializationError(f"cannot encode the {_ROLES[context.is_key]}: {describe(error)}") from safe_cause(
                error
            )
        if context.headers:  # a forwarded record's header would name the wrong schema
            context.headers[:] = [pair for pair in context.headers if pair[0] != _HEADERS[context.is_key]]
        if header:
            context.headers.append((_HEADERS[context.is_key], header))
        return data

    @abc.abstractmethod
    def _writer(self, call: Call, chosen: RegisteredSchema) -> tuple[bytes, Write]:
        """Returns the message indexes, and the function that writes with the chosen schema."""

    def _own_schema(self, call: Call) -> Schema:
        assert self._schema
        return self._schema

    def _target(self, key: tuple[str, bool]) -> tuple[bytes, bytes, Write]:
        call, role = Call(self._registry), _ROLES[key[1]]
        strategy = self._settings[f"{role}.subject.name.strategy"]
        uses_header = self._settings[f"{role}.schema.id.serializer"]
        if "{name}" in strategy and not self._name:
            raise ConfigError(f"{role}.subject.name.strategy needs a schema with a name, or a JSON schema with a title")
        subject = strategy.format(topic=key[0], role=role, name=self._name)
        chosen = self._choose(call, subject)
        try:
            indexes, write = self._writer(call, chosen)
        except (RegistryUnavailableError, RegistryAccessError, SerializationError):
            raise
        except Exception as error:
            raise SerializationError(f"cannot write with schema id {chosen.id}: {describe(error)}") from None
        if not uses_header:
            return chosen.id.to_bytes(5) + indexes, b"", write
        if not chosen.guid:  # not every response includes it
            chosen = call.find(subject, chosen.schema, self._settings["normalize.schemas"])
            _refuse_rules(chosen)
        if not chosen.guid:
            raise RegistryAccessError(f"the schema registry has no GUIDs; set {role}.schema.id.serializer to prefix")
        return b"", b"\1" + chosen.guid.bytes + indexes, write

    def _choose(self, call: Call, subject: str) -> RegisteredSchema:
        settings = self._settings
        if self._uses_own:
            return self._choose_own(call, subject)
        if settings["use.latest.version"]:
            chosen, strict = call.version(subject), "latest.compatibility.strict"
        else:
            chosen, strict = call.by_id(settings["use.schema.id"], subject), "id.compatibility.strict"
        _refuse_rules(chosen)
        if chosen.schema.type != self._type:
            raise SerializationError(f"schema id {chosen.id} has the type {chosen.schema.type}, not {self._type}")
        if settings[strict] and self._schema:
            version = (chosen.subject == subject and chosen.version) or call.find(subject, chosen.schema, False).version
            own = self._own_schema(call)
            if not self._find(call, subject, own) and (reasons := call.incompatibilities(subject, own, version)):
                raise SerializationError(
                    f"the schema is incompatible with version {version} of {subject!r} ({strict}): {reasons[0]}"
                )
        return chosen

    def _choose_own(self, call: Call, subject: str) -> RegisteredSchema:
        own = self._own_schema(call)
        chosen = call.find(subject, own, self._settings["normalize.schemas"], self._registers)
        stored = chosen
        if chosen._rules is None:
            with contextlib.suppress(SchemaRegistryError, RegistryAccessError):  # a writer may lack the right to read
                stored = call.by_id(chosen.id, subject)
        _refuse_rules(stored)
        return chosen

    def _find(self, call: Call, subject: str, schema: Schema) -> RegisteredSchema | None:
        try:
            return call.find(subject, schema, self._settings["normalize.schemas"])
        except SchemaRegistryError as error:
            if error.error_code != SCHEMA_NOT_FOUND:
                raise
        return None


def _split_header(header: bytes) -> tuple[bytes, bytes]:
    size = 17 if header[:1] == b"\1" else 5
    if len(header) < size or (size == 5 and header[:2] >= b"\0\x80"):
        raise SerializationError("the record's schema header holds neither a GUID nor an id")
    return header[:size], header[size:]


class SchemaDeserializer(Deserializer[T]):
    """Fetches a schema the first time that it sees its id in a topic. With contexts, ids depend on the topic."""

    _type: ClassVar[SchemaType]

    def __init__(self, registry: SchemaRegistry, into: object = None, from_dict: FromDict[T] | None = None) -> None:
        if into is not None and from_dict is not None:
            raise TypeError("pass either into or from_dict, not both")
        if is_model(from_dict):  # a dataclass would take the dict and the context for its first two fields
            raise TypeError(f"from_dict must be a function; for a class, pass into={name_of(from_dict)}")
        self._from_dict = _hook("from_dict", from_dict)
        self._registry = instance("registry", registry, SchemaRegistry)
        self._readers = Lookups(self._fetch, registry._settings["max.schemas.per.subject"])

    def deserialize(self, data: bytes, context: SerializationContext, /) -> T:
        """Returns the value of data in either wire form, like Java's deserialize().

        The first call for a schema asks the registry, for at most schema.registry.timeout.ms. It raises WouldBlock
        instead of waiting, unless context.may_block.

        Raises SerializationError if the data is damaged or fails validation, or if the registry says that its schema
        does not exist. After SchemaMismatchError, RegistryUnavailableError or RegistryAccessError, the record may be
        good. The exceptions of from_dict pass through.
        """
        if context.headers and (header := dict(context.headers).get(_HEADERS[context.is_key])) is not None:
            (tag, rest), payload = _split_header(header), data
        else:
            tag, rest, payload = data[:5], None, data[5:]
        key = (context.topic, context.is_key, tag)
        if (read := self._readers.permanent.get(key)) is None:
            if rest is None and (len(tag) < 5 or tag >= b"\0\x80"):
                raise SerializationError(
                    "the data does not start with a zero byte and a schema id, and the record has no schema header"
                )
            read = self._readers.get(key, context.may_block, data)
        try:
            value: T = read(payload, rest)
        except (MemoryError, SchemaMismatchError):
            raise
        except Exception as error:
            raise SerializationError(describe(error)) from safe_cause(error)
        return self._from_dict(value, context) if self._from_dict else value

    @abc.abstractmethod
    def _reader(self, call: Call, writer: RegisteredSchema) -> Read:
        """Returns the function that reads the writer's records."""

    def _fetch(self, key: tuple[str, bool, bytes]) -> Read:
        """Raises SerializationError only if the registry says that this very id does not exist."""
        (topic, is_key, tag), call = key, Call(self._registry)
        number = uuid.UUID(bytes=tag[1:]) if tag[0] else int.from_bytes(tag)
        try:
            writer = call.by_id(number, f"{topic}-{_ROLES[is_key]}")
        except SchemaRegistryError as error:
            if (error.status, error.error_code) == (404, SCHEMA_NOT_FOUND):
                raise
            raise RegistryAccessError(str(error)) from None
        if writer.schema.type != self._type:
            return functools.partial(_refuse, f"schema id {number} has the type {writer.schema.type}, not {self._type}")
        try:
            for rule, is_for_readers in writer._rules or ():
                if is_for_readers:  # ignoring it could pass off an encrypted field as the value
                    raise ValueError(f"it has the rule {rule!r}, and Klamm does not run rules")
            return self._reader(call, writer)
        except (RegistryUnavailableError, SchemaMismatchError):
            raise
        except Exception as error:
            raise RegistryAccessError(f"cannot use schema id {number}: {describe(error)}") from None
