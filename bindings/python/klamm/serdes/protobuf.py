"""Protobuf with a Schema Registry. It needs the extra klamm[protobuf]."""

import base64
import dataclasses
import re
from collections.abc import Iterable, Iterator
from typing import Any, TypeAlias, TypeVar

from .._arguments import instance, items
from .._types import Config
from ..errors import SchemaMismatchError, SerializationError
from ._base import Read, SchemaDeserializer, SchemaSerializer, Write, needs_extra, read_long, write_long
from ._registry import Call, RegisteredSchema, Schema, SchemaReference, SchemaRegistry

with needs_extra("protobuf"):
    from google.protobuf import descriptor_pb2
    from google.protobuf.message import Message

__all__ = ["ProtobufDeserializer", "ProtobufSerializer"]
_T = TypeVar("_T", bound=Message)
_Path: TypeAlias = tuple[int, ...]
_BUILT_IN = ("google/protobuf/", "google/type/", "confluent/")
_MAX_NESTING = 100
_TOKEN = re.compile(r"""//[^\n]*|/\*.*?(?:\*/|\Z)|("(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?|[\w.]+|\S)""", re.DOTALL)


def _is_descriptor(text: str) -> bool:
    return bool(re.fullmatch(r"[A-Za-z0-9+/]+=*", text))


def _messages(text: str, counts_implicit: bool = False, with_package: bool = True) -> dict[_Path, str]:
    """Returns the name at each path of indexes, for a .proto file or a descriptor in base64."""

    def walk(messages: Any, path: _Path) -> Iterator[tuple[_Path, str]]:
        for index, message in enumerate(messages):
            yield (*path, index), message.name
            yield from ((at, f"{message.name}.{name}") for at, name in walk(message.nested_type, (*path, index)))

    if _is_descriptor(text):
        file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(text))
    else:
        file = _outline(text, counts_implicit)
    package = file.package if with_package else ""
    return {path: f"{package}.{name}".lstrip(".") for path, name in walk(file.message_type, ())}


def _outline(text: str, counts_implicit: bool) -> descriptor_pb2.FileDescriptorProto:
    """Reads only the package and the messages' names. The protobuf package has no parser for .proto files."""
    file = descriptor_pb2.FileDescriptorProto()
    scopes: list[Any] = [file.message_type]  # None for a block that is not a message
    words: list[str] = []
    for token in filter(None, _TOKEN.findall(text)):
        if token not in ("{", "}", ";"):
            words.append(token)
            continue
        scope = scopes[-1]
        is_group = token == "{" and "group" in words[:2] and len(words) > 3
        if counts_implicit and (is_group or words[:2] == ["map", "<"]):  # protoc makes a message for each
            owner = scopes[-2] if scope is None else scope  # a group may be in a oneof
            if owner is not None:
                owner.add()
        if token == "{":
            is_message = scope is not None and len(words) == 2 and words[0] == "message" and len(scopes) <= _MAX_NESTING
            scopes.append(scope.add(name=words[1]).nested_type if is_message else None)
        elif token == "}":
            scopes.pop()
        elif len(scopes) == 1 and words[:1] == ["package"]:
            file.package = "".join(words[1:])
        words = []
    return file


def _path_of(name: str, messages: dict[_Path, str]) -> _Path | None:
    return next((path for path, found in messages.items() if found == name), None)


def _encode_path(path: _Path) -> bytes:
    return b"\0" if path == (0,) else b"".join(map(write_long, (len(path), *path)))


def _decode_path(data: bytes) -> tuple[_Path, int]:
    try:
        (count, at), path = read_long(data, 0), []
        for _ in range(min(count, _MAX_NESTING)):
            index, at = read_long(data, at)
            path.append(index)
        if len(path) == count and min(path, default=0) >= 0:
            return tuple(path) or (0,), at
    except IndexError:
        pass
    raise ValueError("the Protobuf message indexes are invalid")


def _checked(message_type: Any) -> Any:
    if not isinstance(message_type, type) or not issubclass(message_type, Message):
        raise TypeError("message_type must be a class that protoc has generated")
    return message_type


def _schema_of(file: Any) -> Schema:
    return Schema(base64.b64encode(file.serialized_pb).decode(), "PROTOBUF")


class ProtobufSerializer(SchemaSerializer):
    """Writes messages, like Java's KafkaProtobufSerializer.

    message_type: a class from protoc. Its file is the schema. Each import becomes a reference with its path as the
        subject, except those in google/protobuf, google/type and confluent.
    config: replaces serializer keys of the registry's configuration.

    The constructor sends nothing. It raises ConfigError for a wrong key or value.
    """

    _type = "PROTOBUF"

    def __init__(self, registry: SchemaRegistry, message_type: type[Message], *, config: Config | None = None):
        self._class = _checked(message_type)
        descriptor = self._class.DESCRIPTOR
        super().__init__(registry, _schema_of(descriptor.file), descriptor.full_name, config)

    def _own_schema(self, call: Call) -> Schema:
        versions: dict[str, int] = {}

        def with_references(file: Any) -> Schema:
            imports = [imported for imported in file.dependencies if not imported.name.startswith(_BUILT_IN)]
            for imported in imports:
                if imported.name not in versions:
                    versions[imported.name] = self._version_of(call, imported.name, with_references(imported))
            references = [
                SchemaReference(imported.name, imported.name, versions[imported.name]) for imported in imports
            ]
            return dataclasses.replace(_schema_of(file), references=references)

        return with_references(self._class.DESCRIPTOR.file)

    def _version_of(self, call: Call, subject: str, schema: Schema) -> int:
        if not self._uses_own:
            return (self._find(call, subject, schema) or call.version(subject)).version
        query = (subject, schema, self._settings["normalize.schemas"])
        return call.find(*query, self._registers).version or call.find(*query).version

    def _writer(self, call: Call, chosen: RegisteredSchema) -> tuple[bytes, Write]:
        text = chosen.schema.text
        if self._class.DESCRIPTOR.containing_type:  # the registry's copy may order the nested types differently
            stored = call.by_id(chosen.id, chosen.subject, serialized=True).schema.text
            text = stored if _is_descriptor(stored) else text
        if (path := _path_of(self._name, _messages(text))) is None:
            raise SerializationError(f"schema id {chosen.id} has no message {self._name}")
        return _encode_path(path), self._write

    def _write(self, value: Any) -> bytes:
        if type(value) is not self._class:
            found = value.DESCRIPTOR.full_name if isinstance(value, Message) else type(value).__name__
            raise TypeError(f"expected the message {self._name}, but got {found}")
        return bytes(value.SerializeToString())


class ProtobufDeserializer(SchemaDeserializer[_T]):
    """Reads Protobuf, like Java's KafkaProtobufDeserializer with specific.protobuf.value.type.

    message_type: a class from protoc. A record's message must have its name, in any package. Another one raises
        SchemaMismatchError. If the writer's schema or one of its references has the class itself, a message of that
        name in another package counts as another one.
    former_names: other messages to read as this one, such as ["Order"] or ["shop.Order"].

    The constructor sends nothing.
    """

    _type = "PROTOBUF"

    def __init__(self, registry: SchemaRegistry, message_type: type[_T], *, former_names: Iterable[str] = ()):
        super().__init__(registry)
        self._class = _checked(message_type)
        self._former_names = {instance("a former name", name, str) for name in items("former_names", former_names)}

    def _paths(self, call: Call, writer: RegisteredSchema, messages: dict[_Path, str]) -> set[_Path]:
        """Returns the positions in the writer's schema that may be read."""
        descriptor, names, text = self._class.DESCRIPTOR, set(self._former_names), writer.schema.text
        # A message that wraps the expected one may have the same name in another package.
        imported = (_messages(other.text).values() for other in call.imports(writer.schema, writer.subject))
        if descriptor.full_name in messages.values() or not any(descriptor.full_name in found for found in imported):
            names.add(descriptor.full_name.removeprefix(f"{descriptor.file.package}."))

        def find(counts_implicit: bool) -> set[_Path]:
            forms = (_messages(text, counts_implicit, with_package) for with_package in (True, False))
            return {path for form in forms for path, name in form.items() if name in names}

        # A registry that folds a descriptor's map entries back into maps shifts the writer's indexes.
        return find(counts_implicit=False) | (find(counts_implicit=True) - messages.keys())

    def _reader(self, call: Call, writer: RegisteredSchema) -> Read:
        name, messages = self._class.DESCRIPTOR.full_name, _messages(writer.schema.text)
        paths = self._paths(call, writer, messages)

        def refusal(path: _Path) -> Exception:
            if path in messages:
                advice = "if that is a former name, pass it in former_names"
                return SchemaMismatchError(f"the record holds the message {messages[path]}, not {name}; {advice}")
            if not messages:
                return SchemaMismatchError(f"the record's schema has no message {name}")
            return ValueError("the record's Protobuf message indexes name no message of its schema")

        def read(data: bytes, header: bytes | None) -> Any:
            path, end = _decode_path(data if header is None else header)
            if path not in paths:
                raise refusal(path)
            message = self._class.FromString(data[end:] if header is None else data)
            if not message.IsInitialized():
                raise ValueError(f"required fields are missing: {', '.join(message.FindInitializationErrors())}")
            return message

        return read
