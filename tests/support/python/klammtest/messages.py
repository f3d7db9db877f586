"""Encodes any request and decodes any response, by reading libclient/schema. A message is a dict of its fields.

A field that a request's version lacks is dropped, so one dict serves every version. Tagged fields are included.
"""

import collections
import functools
import re
import struct
import sys

from .run import ROOT

sys.path.append(str(ROOT / "libclient" / "codegen"))
import kdef_parser  # noqa: E402

SCHEMA = ROOT / "libclient" / "schema"
NUMBERS = dict(bool="?", int8="b", int16="h", uint16="H", int32="i", uint32="I", int64="q", float64="d", error="h")
NO_ID = bytes(16)
Api = collections.namedtuple("Api", "key request response")


@functools.cache
def api_files():
    return {int(path.name[:2]): path for path in SCHEMA.glob("[0-9]*.kdef")}


@functools.cache
def api_keys():
    """Returns {name: key} for all APIs."""
    return {re.search(r"^api \d+ (\w+)", path.read_text(), re.M)[1]: key for key, path in api_files().items()}


@functools.cache
def api(name):
    return Api(api_keys()[name], *kdef_parser.parse_file(api_files()[api_keys()[name]]).messages)


def has(versions, version):
    return versions.first <= version <= versions.last


def varint(value):
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


class Reader:
    def __init__(self, data):
        self.data, self.at = data, 0

    def unpack(self, layout):
        values = struct.unpack_from(layout, self.data, self.at)
        self.at += struct.calcsize(layout)
        return values

    def field(self, form):
        return self.unpack(">" + form)[0]

    def bytes(self, length):
        return self.field(f"{length}s")

    def varint(self):
        byte = self.field("B")
        return byte if byte < 128 else byte & 127 | self.varint() << 7

    def tagged_fields(self):
        return [(self.varint(), self.bytes(self.varint())) for _ in range(self.varint())]


class Codec:
    """One message in one version."""

    def __init__(self, message, version):
        self.version, self.flexible = version, has(message.flexible, version)
        self.structs = {definition.name: self.split(definition.fields) for definition in message.structs()}
        self.structs[None] = self.split(message.fields)
        # A struct of only numbers is packed in one step, because benchmarks time requests with thousands of them.
        self.flat = {
            name: (
                ">" + "".join(NUMBERS[field.type] for field in fields),
                {field.name: self.default(field) for field in fields},
            )
            for name, (fields, _, _) in self.structs.items()
            if not self.flexible and all(field.type in NUMBERS and not field.array for field in fields)
        }

    def split(self, fields):
        """Returns the version's regular fields, its tagged fields by tag, and the names in any version."""
        present = [field for field in fields if has(field.versions, self.version)]
        tagged = {field.tag: field for field in present if has(field.tagged, self.version)}
        return [field for field in present if field.tag not in tagged], tagged, {field.name for field in fields}

    def default(self, field):
        if field.default == "null":
            return None
        if field.array:
            return []
        if field.type in NUMBERS:
            return field.default == "true" if field.type == "bool" else int(field.default or "0", 0)
        return {"string": "", "uuid": NO_ID, "bytes": b"", "records": b""}.get(field.type, {})

    def encode(self, values, struct_name=None):
        regular, tagged, names = self.structs[struct_name]
        assert names.issuperset(values), f"unknown fields in {values}"
        if struct_name in self.flat:
            layout, defaults = self.flat[struct_name]
            return struct.pack(layout, *map(values.get, defaults, defaults.values()))
        data = b"".join(self.encode_field(field, values.get(field.name, self.default(field))) for field in regular)
        given = {
            tag: self.encode_field(field, values[field.name]) for tag, field in tagged.items() if field.name in values
        }
        tags = b"".join(varint(tag) + varint(len(value)) + value for tag, value in sorted(given.items()))
        return data + (varint(len(given)) + tags if self.flexible else b"")

    def encode_length(self, form, value):
        length = -1 if value is None else len(value)
        return varint(length + 1) if self.flexible else struct.pack(">" + form, length)

    def encode_field(self, field, value):
        if field.array:
            return self.encode_length("i", value) + b"".join(self.encode_item(field, item) for item in value or [])
        if field.is_struct() and has(field.nullable, self.version):
            return b"\xff" if value is None else b"\x01" + self.encode_item(field, value)
        return self.encode_item(field, value)

    def encode_item(self, field, value):
        if field.type in NUMBERS:
            return struct.pack(">" + NUMBERS[field.type], value)
        if field.is_struct():
            return self.encode(value, field.type)
        if field.type == "uuid":
            return value
        data = value.encode() if isinstance(value, str) else value
        return self.encode_length("h" if field.type == "string" else "i", data) + (data or b"")

    def decode(self, reader, struct_name=None):
        if struct_name in self.flat:
            layout, defaults = self.flat[struct_name]
            return dict(zip(defaults, reader.unpack(layout)))
        regular, tagged, _ = self.structs[struct_name]
        values = {field.name: self.decode_field(field, reader) for field in regular}
        for tag, data in reader.tagged_fields() if self.flexible else []:
            if tag in tagged:
                values[tagged[tag].name] = self.decode_field(tagged[tag], Reader(data))
        return values

    def decode_length(self, form, reader):
        return reader.varint() - 1 if self.flexible else reader.field(form)

    def decode_field(self, field, reader):
        if field.array:
            count = self.decode_length("i", reader)
            return None if count < 0 else [self.decode_item(field, reader) for _ in range(count)]
        if field.is_struct() and has(field.nullable, self.version) and reader.field("b") < 0:
            return None
        return self.decode_item(field, reader)

    def decode_item(self, field, reader):
        if field.type in NUMBERS:
            return reader.field(NUMBERS[field.type])
        if field.is_struct():
            return self.decode(reader, field.type)
        length = 16 if field.type == "uuid" else self.decode_length("h" if field.type == "string" else "i", reader)
        if length < 0:
            return None
        return reader.bytes(length).decode() if field.type == "string" else reader.bytes(length)


@functools.cache
def codec_of(name, direction, version):
    return Codec(getattr(api(name), direction), version)


def request_header(key, version, correlation=0, client_id="wire"):
    """Returns the part of a header that all versions have."""
    return struct.pack(">hhih", key, version, correlation, len(client_id)) + client_id.encode()


def request_body(name, version, values):
    """Returns what follows request_header()."""
    codec = codec_of(name, "request", version)
    return b"\0" * codec.flexible + codec.encode(values)


def request_frame(name, version, values):
    """Returns a request with its header, but without its size."""
    return request_header(api(name).key, version) + request_body(name, version, values)


def parse_response(name, version, frame):
    codec, reader = codec_of(name, "response", version), Reader(frame)
    reader.field("i")  # the correlation id
    if codec.flexible and name != "ApiVersions":
        reader.tagged_fields()
    return codec.decode(reader)


def embedded(name, version, /, **values):
    """Encodes the structure of records/NAME.kdef, which travels in a field of bytes after its version."""
    (message,) = kdef_parser.parse_file(SCHEMA / "records" / f"{name}.kdef").messages
    return struct.pack(">h", version) + Codec(message, version).encode(values)
