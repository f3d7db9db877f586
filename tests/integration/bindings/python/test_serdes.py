"""The formats of klamm.serdes, with Klamm's registry. test_serdes_registry.py has a registry that fails."""
import collections
import contextlib
import dataclasses
import enum
import io
import json
import math
import re
import runpy
import select
import socket
import subprocess
import sys
import threading
import uuid
import weakref
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, TypeVar

import fastavro
import pydantic
import pytest
from google.protobuf import descriptor_pb2, message_factory
from klammtest.run import ROOT
from klammtest.tables import read_table
from pydantic.alias_generators import to_camel
from typing_extensions import TypedDict

import klamm.testing
from klamm import SerializationContext, errors
from klamm.serdes import Schema, SchemaReference, SchemaRegistry, SchemaRegistryError
from klamm.serdes._base import parsing_schema
from klamm.serdes._json_validator import Validator
from klamm.serdes.avro import AvroDeserializer, AvroSerializer
from klamm.serdes.json import JsonDeserializer, JsonSerializer
from klamm.serdes.protobuf import ProtobufDeserializer, ProtobufSerializer


def record(name, **fields):
    """A field is a type, or a tuple of a type and a default."""
    parts = {field: kind if isinstance(kind, tuple) else (kind,) for field, kind in fields.items()}
    fields = [{"name": field, **dict(zip(("type", "default"), part))} for field, part in parts.items()]
    return {"type": "record", "name": name, "fields": fields}


def array(items):
    return {"type": "array", "items": items}


def model(style, name, **hints):
    if style == "dataclass":
        return dataclasses.make_dataclass(name, hints.items())
    return pydantic.create_model(name, **hints) if style == "pydantic" else dict


Size = enum.Enum("Size", {"SMALL": "S", "LARGE": "L"})
SIZE = {"type": "enum", "name": "Size", "symbols": ["S", "L"]}
TIME, DATE = {"type": "long", "logicalType": "timestamp-millis"}, {"type": "int", "logicalType": "date"}
MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
FIXED_MONEY = MONEY | {"type": "fixed", "name": "Money", "size": 4}
UUID = {"type": "string", "logicalType": "uuid"}
CLOCK = {"type": "int", "logicalType": "time-millis"}
DURATION = {"type": "fixed", "name": "Duration", "size": 12, "logicalType": "duration"}
LINES = array(record("Line", size=SIZE, price=MONEY))
ORDER = record(
    "shop.Order", id=UUID, at=TIME, lines=LINES, gift=["null", "Line"], note=["null", "string"], count="long"
)
ORDER["fields"].append({"name": "extras", "type": {"type": "map", "values": "Line"}})
PROTO = """syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
import "google/protobuf/duration.proto";
enum Size { S = 0; L = 1; }  // message Comment {
message Other { string id = 1 [json_name = "}"]; }
message Order {
  map<string, Line> extras = 7;
  message Line { Size size = 1; string price = 2; }
  string id = 1; google.protobuf.Timestamp at = 2; repeated Line lines = 3; Line gift = 4;
  optional string note = 5; int64 count = 6;
}
message Note { google.protobuf.StringValue text = 1; repeated google.protobuf.Int64Value counts = 2; }
message Payment {
  oneof method { string card = 1; string iban = 2; Other other = 3; }
  repeated Payment parts = 4; map<string, Payment> named = 5; repeated string tags = 6; repeated int32 codes = 7;
  float rate = 8; double total = 9; bool paid = 10; google.protobuf.FloatValue fee = 11;
  google.protobuf.Struct extra = 12; google.protobuf.Duration delay = 13; google.protobuf.Timestamp at = 14;
}"""
VALIDATING = {"json.fail.invalid.schema": True}
LATEST = {"use.latest.version": True}
CAMEL = pydantic.ConfigDict(alias_generator=to_camel)


@pytest.fixture(scope="module")
def registry():
    with klamm.testing.Cluster(registry=True) as cluster:
        yield SchemaRegistry({"schema.registry.url": cluster.registry_url, "schema.registry.timeout.ms": 100_000})


@pytest.fixture
def context():
    return SerializationContext(uuid.uuid4().hex)


@pytest.fixture
def register(registry, context):
    """A function that adds a schema to the topic's subject, and returns the prefix of its records."""

    def add(schema, kind="AVRO"):
        text = schema if kind == "PROTOBUF" else json.dumps(schema)
        return registry.register_schema(f"{context.topic}-value", Schema(text, kind)).to_bytes(5)

    return add


@pytest.fixture
def carry(context):
    return lambda writer, value, reader: reader.deserialize(writer.serialize(value, context), context)


@pytest.fixture(scope="module")
def messages(tmp_path_factory):
    tmp_path = tmp_path_factory.mktemp("proto")
    (tmp_path / "shop.proto").write_text(PROTO)
    files = subprocess.check_output(["protoc", "--include_imports", "-o/dev/stdout", "shop.proto"], cwd=tmp_path)
    return message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(files).file)


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
@pytest.mark.parametrize("kind", ["avro", "protobuf", "json"])
def test_a_nested_model_comes_back_equal(registry, carry, messages, kind, style):
    Line = model(style, "Line", size=Size, price=Decimal)
    hints = dict(id=uuid.UUID, at=datetime, lines=list[Line], gift=Line | None, note=str | None, count=int)
    Order, message = model(style, "Order", **hints, extras=dict[str, Line]), messages["shop.Order"]
    writer, reader = {
        "avro": (AvroSerializer(registry, ORDER), AvroDeserializer(registry, into=Order)),
        "protobuf": (ProtobufSerializer(registry, message), ProtobufDeserializer(registry, message, into=Order)),
        "json": (JsonSerializer(registry, {"type": "object"}), JsonDeserializer(registry, into=Order)),
    }[kind]
    line, at = Line(size=Size.LARGE, price=Decimal("-4.50")), datetime(2026, 5, 1, 8, 0, 0, 123000, UTC)
    for gift, note in ((line, None), (None, "")):
        order = Order(id=uuid.uuid4(), at=at, lines=[line], gift=gift, note=note, count=2**63 - 1, extras={"a": line})
        assert carry(writer, order, reader) == order


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_records_with_equal_fields_keep_their_type(registry, carry, style):
    Paid, Lost = (model(style, name, id=int) for name in ("Paid", "Lost"))
    Log = model(style, "Log", events=list[Paid | Lost])
    schema = record("a.Log", events=array([record(name, id="int") for name in ("Paid", "Lost", "Sent")]))
    writer, reader = AvroSerializer(registry, schema), AvroDeserializer(registry, into=Log)
    log = Log(events=[Lost(id=1), Paid(id=2)])
    assert carry(writer, log, reader) == log
    for event, reason in (({"id": 1}, "fits a.Paid and a.Lost"), (("a.Sent", {"id": 1}), "a.Sent needs exactly one")):
        with pytest.raises(errors.SerializationError, match=reason):
            carry(writer, {"events": [event]}, reader)
    writer = AvroSerializer(registry, record("a.Lost", id="int"), config={"value.subject.name.strategy": "record"})
    assert carry(writer, {"id": 3}, AvroDeserializer(registry, into=Paid | Lost)) == Lost(id=3)
    assert registry.get_latest_schema_metadata("a.Lost").version == 1


@pytest.mark.parametrize(
    "kind, value",
    [("int", 2**31), ("long", 1.7), ("long", True), ("boolean", "false"), (array("string"), "abc"), (UUID, "abc")]
    + [(CLOCK, time(1, tzinfo=UTC)), (array("int"), 20 * [1] + [2**31]), (array("long"), 20 * [1] + [1.7])]
    + [([record("Paid", id="int"), record("Sent")], model("dataclass", "Lost", id=int)(1))]
    + [(TIME, datetime(2026, 1, 1, 0, 0, 0, 1, UTC)), (CLOCK, time(0, 0, 0, 1)), (DURATION, timedelta(microseconds=1))]
    + [(FIXED_MONEY, Decimal("-30000000.00")), (MONEY, Decimal("3e7")), (MONEY, Decimal("NaN")), (UUID, "+" + 31 * "1")]
    + [(["long", "double"], 2**64 + 1), ("float", 1e-60)]
    + [(TIME, datetime(2026, 1, 1)), (record("In", note=(["null", "string"], None)), {"ntoe": "x"})],
)
def test_avro_refuses_a_value_that_fastavro_would_change(registry, context, kind, value):
    with pytest.raises(errors.SerializationError, match="cannot encode the value: field: "):
        AvroSerializer(registry, record("R", field=kind)).serialize({"field": value}, context)


@pytest.mark.parametrize(
    "schema", [record("R", a=(["null", "double"], "x")), SIZE | {"symbols": ["a-b"]}, SIZE | {"default": "XL"}]
)
@pytest.mark.parametrize("kind", [AvroSerializer, AvroDeserializer])
def test_the_applications_avro_schema_needs_valid_defaults_and_symbols(registry, kind, schema):
    with pytest.raises(errors.IllegalArgumentError, match="is not a valid"):
        kind(registry, schema)


def test_a_union_says_why_its_matching_type_refuses_a_value(registry, context):
    writer = AvroSerializer(registry, json.dumps(["null", "string", DATE, TIME]))
    with pytest.raises(errors.SerializationError, match="more precise than timestamp-millis: round it"):
        writer.serialize(datetime(2026, 1, 31, microsecond=1, tzinfo=UTC), context)


def doubling(levels):
    return record(f"R{levels}", a=doubling(levels - 1), b=f"R{levels - 1}") if levels else record("R0")


@pytest.mark.parametrize(
    "schema, data, reason",
    [
        (array("null"), b"\xfe\xff\xff\xff\x07\0", "too many values"),
        (doubling(25), b"", "too many values"),
        (record("R", next=["null", "R"]), b"\2" * 900_000, "nested more than 100"),
        ("string", b"\xfe\xff\xff\xff\x07a", "ends too early"),
        (["null", "int"], b"\1\2", "union index -1"),
        (SIZE, b"\1", "enum index -1"),
        ("long", b"\xff" * 30 + b"\0", "more than 64 bits"),
        (MONEY, b"\1" * 900_000, "more than 1024 bytes"),
    ],
    ids=lambda part: part if isinstance(part, str) else "",
)
def test_hostile_avro_is_a_bad_record(registry, context, register, schema, data, reason):
    with pytest.raises(errors.SerializationError, match=reason):
        AvroDeserializer(registry).deserialize(register(schema) + data, context)


def test_avro_agrees_with_fastavro_on_every_type(registry, context, register):
    kinds = ["null", "boolean", "int", "long", "double", "bytes", SIZE, "string", array("R")]
    kinds += [{"type": "map", "values": "float"}, FIXED_MONEY]
    schema = record("R", items=array(kinds), tail={"type": "fixed", "name": "F", "size": 2})
    items = [
        None,
        True,
        -(2**31),
        64,
        -(2**63),
        0.1,
        b"\xff",
        "L",
        "é" * 99,
        {"a": 1.5, "": -2.0},
        Decimal("-1.28"),
    ]
    value = {"items": [*items, [{"items": [], "tail": b"ab"}]], "tail": b"cd"}
    out = io.BytesIO()
    fastavro.schemaless_writer(out, schema, value)
    data, reader = register(schema) + out.getvalue(), AvroDeserializer(registry)
    assert AvroSerializer(registry, schema).serialize(value, context) == data
    assert repr(reader.deserialize(data, context)) == repr(value)
    assert reader.deserialize(data[:5] + b"\1\4\4\2\2\4\4\0ab", context)["items"] == [1, 2]  # a sized and a plain block
    for size in range(5, len(data)):
        with pytest.raises(errors.SerializationError, match="ends too early"):
            reader.deserialize(data[:size], context)


def untagged(value):
    """Leaves the choice of a union's type to the serializer, except among records."""
    if isinstance(value, tuple):
        return (value[0], untagged(value[1])) if "." in value[0] and isinstance(value[1], dict) else untagged(value[1])
    if isinstance(value, dict):
        return {key: untagged(item) for key, item in value.items()}
    return list(map(untagged, value)) if isinstance(value, list) else value


def test_avro_agrees_with_fastavro_on_random_schemas(registry, monkeypatch):
    """Compares the underlying types. The harness lists the cases that fastavro resolves unlike Java."""
    folder = ROOT / "tests" / "conformance" / "differential" / "avro"
    monkeypatch.syspath_prepend(folder)
    harness, resolved = runpy.run_path(folder / "run.py"), 0
    for seed in range(150):
        case, context = harness["Case"](seed, 4), SerializationContext(f"random-{seed}")
        texts = [json.dumps(record("R", a=part)).replace("logicalType", "plain") for part in (case.writer, case.reader)]
        if '"size": 0' in "".join(texts):  # fastavro 1.15 refuses it, unlike Java
            continue
        (written, wanted), writer = map(json.loads, texts), AvroSerializer(registry, texts[0])
        same, converting = AvroDeserializer(registry), AvroDeserializer(registry, wanted)
        for value in case.values:
            out = io.BytesIO()
            fastavro.schemaless_writer(out, written, {"a": value})
            ours = writer.serialize({"a": untagged(value)}, context)
            data = ours[:5] + out.getvalue()
            theirs = fastavro.schemaless_reader(io.BytesIO(data[5:]), written)
            assert repr(fastavro.schemaless_reader(io.BytesIO(ours[5:]), written)) == repr(theirs), seed
            assert repr(same.deserialize(data, context)) == repr(theirs), seed
            try:
                theirs = fastavro.schemaless_reader(io.BytesIO(data[5:]), written, wanted)
            except (fastavro.read.SchemaResolutionError, TypeError):
                continue
            for pair in harness["leaves"](converting.deserialize(data, context), theirs):
                assert harness["fastavro_difference"](*pair), seed
            resolved += 1
    assert resolved > 300


@pytest.mark.parametrize("kind, item", [("float", 0.5), ("boolean", True), ("long", -(2**63)), ("string", "é")])
def test_a_long_avro_array_comes_back_equal(registry, carry, kind, item):
    assert carry(AvroSerializer(registry, array(kind)), 70 * (item,), AvroDeserializer(registry)) == 70 * [item]


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_a_record_keeps_its_type_whatever_the_writers_union_holds(registry, carry, style):
    Paid, Lost = (model(style, name, id=int) for name in ("Paid", "Lost"))
    Entry = model(style, "Entry", event=Paid | Lost | None)
    old = record("Log", event=["null", record("Lost", id="int")], unused=[record("Paid", id="int"), record("Sent")])
    value = {"event": {"id": 1}, "unused": {}}
    for into in (Entry, Entry | None):
        assert carry(AvroSerializer(registry, old), value, AvroDeserializer(registry, into=into)).event == Lost(id=1)


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
@pytest.mark.parametrize("base", [enum.Enum, enum.StrEnum])
def test_enums_with_equal_symbols_keep_their_type(registry, carry, style, base):
    Shirt, Shoe, Hat = (base(name, {"SMALL": "S"}) for name in ("Shirt", "Shoe", "Hat"))
    Row = model(style, "Row", a=Shirt | Shoe | str)
    writer = AvroSerializer(registry, record("Row", a=["string", SIZE | {"name": "a.Shirt"}, SIZE | {"name": "Shoe"}]))
    reader = AvroDeserializer(registry, into=Row)
    for value in (Shoe.SMALL, Shirt.SMALL, "S"):
        assert repr(carry(writer, Row(a=value), reader).a) == repr(value)
    assert carry(writer, {"a": ("Shoe", "L")}, reader).a == "L"
    for value, reason in ((Hat.SMALL, "fits a.Shirt and Shoe"), (Shoe.SMALL, "Shoe needs exactly one")):
        with pytest.raises(errors.SerializationError, match=reason):
            carry(writer, {"a": value}, AvroDeserializer(registry, into=model(style, "Row", a=Shirt)))


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
@pytest.mark.parametrize("mapping", [dict, dict[str, str], collections.abc.Mapping[str, str]])
def test_a_map_and_a_record_keep_their_type(registry, carry, style, mapping):
    Home = model(style, "Home", city=str)
    schema = record("Row", a=[record("Home", city="string"), {"type": "map", "values": "string"}])
    writer = AvroSerializer(registry, schema)
    hint = Home | mapping
    if style == "pydantic" and mapping is dict:  # pydantic itself would prefer the model
        hint = Annotated[dict | Home, pydantic.Field(union_mode="left_to_right")]
    reader = AvroDeserializer(registry, into=model(style, "Row", a=hint))
    for branch in (("map", {"city": "Ulm", "zip": "1"}), ("map", {"city": "Ulm"}), ("Home", Home(city="Ulm"))):
        found = carry(writer, {"a": branch}, reader).a
        assert found == branch[1] and type(found) in (dict, Home)


def test_one_class_may_hold_the_symbols_of_two_enums(registry, carry):
    def writer(*symbols):
        return AvroSerializer(registry, [SIZE | {"symbols": ["S"]}, SIZE | {"name": "More", "symbols": list(symbols)}])

    assert carry(writer("L"), Size.LARGE, AvroDeserializer(registry, into=Size)) is Size.LARGE
    with pytest.raises(errors.SerializationError, match="not a valid Size"):
        carry(writer("L", "R"), Size.LARGE, AvroDeserializer(registry))


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_a_class_that_a_literal_chooses_gets_its_own_types(registry, carry, style):
    Shirt, Shoe = (enum.StrEnum(name, {"SMALL": "S"}) for name in ("Shirt", "Shoe"))
    On = model(style, "On", kind=Literal["on"], a=Shirt | Shoe, b=list[Shirt], day=int)
    Off = model(style, "Off", kind=Literal["off"], a=None, b=list[Shoe], day=date)
    union = ["null", SIZE | {"name": "Shirt"}, SIZE | {"name": "Shoe"}]
    writer = AvroSerializer(registry, record("Event", kind="string", a=union, b=array([SIZE, "string"]), day=DATE))
    on, off = On(kind="on", a=Shoe.SMALL, b=[Shirt.SMALL], day=1), Off(kind="off", a=None, b=[Shoe.SMALL], day=date.min)
    for value in (on, off):
        assert repr(carry(writer, value, AvroDeserializer(registry, into=On | Off))) == repr(value)


def test_a_shared_literal_does_not_choose_a_class(registry):
    def read(serializer, deserializer):
        context = SerializationContext(uuid.uuid4().hex)
        data = serializer.serialize({"unit": "EUR"}, context)
        return deserializer(registry, into=Paid | Lost).deserialize(data, context)

    Paid = model("dataclass", "Paid", unit=Literal["EUR", "USD"], amount=int)
    Lost = model("dataclass", "Lost", unit=Literal["EUR"])
    with pytest.raises(errors.SerializationError, match="Sent needs exactly one"):
        read(JsonSerializer(registry, {"title": "Sent", "properties": {}}), JsonDeserializer)
    with pytest.raises(errors.SerializationError, match="Sent needs exactly one"):
        read(AvroSerializer(registry, record("Sent", unit="string")), AvroDeserializer)
    Paid = model("dataclass", "Paid", unit=Literal["EUR"])
    assert read(JsonSerializer(registry, {"title": "Lost", "properties": {}}), JsonDeserializer) == Lost("EUR")


@pytest.mark.parametrize("holder", ["list", "root"])
def test_a_pydantic_subclass_that_names_a_record_keeps_its_fields_or_is_refused(registry, carry, holder):
    def write(item):
        hint = list[item] if holder == "list" else pydantic.RootModel[list[item]]
        Log = model("pydantic", "Log", events=hint, last=Event)
        return carry(writer, Log(events=[paid], last=paid), AvroDeserializer(registry))

    Event = model("pydantic", "Event", id=int)
    Paid = pydantic.create_model("Paid", __base__=Event, amount=int)
    paid, hide = Paid(id=1, amount=5), pydantic.PlainSerializer(lambda event: {"id": event.id})
    union = [record("Paid", id="int", amount=("int", 0)), record("Event", id="int")]
    writer = AvroSerializer(registry, record("Log", events=array(union), last="Event"))
    assert write(pydantic.SerializeAsAny[Event]) == {"events": [{"id": 1, "amount": 5}], "last": {"id": 1}}
    assert write(Annotated[Paid, hide])["events"] == [{"id": 1, "amount": 0}]
    for item in (Annotated[Event, hide], Event):
        with pytest.raises(errors.SerializationError, match="Paid.amount.*SerializeAsAny"):
            write(item)


@pytest.mark.parametrize("field", [pydantic.Field("", alias="id"), pydantic.Field("", exclude=True)])
def test_a_pydantic_dataclass_whose_aliases_or_exclusions_would_be_ignored_is_refused(registry, context, field):
    Row = pydantic.dataclasses.dataclass(dataclasses.make_dataclass("Row", [("number", str, field)]))
    with pytest.raises(errors.SerializationError, match="use a pydantic model"):
        JsonSerializer(registry, {}).serialize(Row(), context)
    with pytest.raises(TypeError, match="Row has aliases") if field.alias else contextlib.nullcontext():
        JsonDeserializer(registry, into=list[Row])


def test_a_forward_reference_does_not_hide_an_alias_from_a_deserializer(registry, monkeypatch):
    @pydantic.dataclasses.dataclass
    class Row:
        change: "Annotated[Change, pydantic.Field(alias='lastChange')]" = None  # noqa: F821

    class Body(pydantic.BaseModel):
        change: "Annotated[Change, pydantic.Field(validation_alias=pydantic.AliasPath('changes', 0))]"  # noqa: F821

    monkeypatch.setitem(globals(), "Change", model("pydantic", "Paid", id=int) | model("pydantic", "Lost", id=int))
    with pytest.raises(TypeError, match="Row has aliases"):
        JsonDeserializer(registry, into=Row)
    with pytest.raises(TypeError, match="below an AliasPath"):
        AvroDeserializer(registry, into=model("pydantic", "Event", body=Body))


def holder_of(hint, style):
    """Returns a pydantic model that reads body.lastChange, with the annotation `hint`."""
    T = TypeVar("T")

    @dataclasses.dataclass
    class Box(Generic[T]):
        last_change: T

    if style == "path":
        field = pydantic.Field(validation_alias=pydantic.AliasPath("body", "lastChange"))
        return pydantic.create_model("Event", change=(hint, field))
    body = {
        "dataclass": model("dataclass", "Body", last_change=hint),
        "pydantic dataclass": pydantic.dataclasses.dataclass(model("dataclass", "B", last_change=hint), config=CAMEL),
        "own alias": model("dataclass", "Body", change=Annotated[hint, pydantic.Field(alias="lastChange")]),
        "TypedDict": TypedDict("Body", {"last_change": hint}),
        "generic": Box[hint],
        "model": pydantic.create_model("Body", __config__=CAMEL, last_change=hint),
        "dict": dict[str, hint],
        "bound": pydantic.create_model("Body", lastChange=TypeVar("U", bound=hint)),
    }[style]
    return pydantic.create_model("Event", __config__=CAMEL, body=body)


EVENT = record("Event", body=record("Body", lastChange=[record(name, id="int") for name in ("Paid", "Lost")]))


@pytest.mark.parametrize("style", ["model", "dict", "bound"])
def test_avro_finds_the_class_of_a_nested_union(registry, carry, style):
    Event = holder_of(model("pydantic", "Paid", id=int) | model("pydantic", "Lost", id=int), style)
    value = {"body": {"lastChange": ("Lost", {"id": 1})}}
    assert "Lost(id=1)" in repr(carry(AvroSerializer(registry, EVENT), value, AvroDeserializer(registry, into=Event)))


@pytest.mark.parametrize("style", ["dataclass", "pydantic dataclass", "own alias", "TypedDict", "generic", "path"])
def test_avro_refuses_a_union_whose_class_pydantic_would_guess(registry, style):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    Shirt, Shoe = (enum.StrEnum(name, {"SMALL": "S"}) for name in ("Shirt", "Shoe"))
    for union in (Paid | Lost, Shirt | Shoe):
        with pytest.raises(TypeError, match="cannot choose among"):
            AvroDeserializer(registry, into=holder_of(union, style))
    On, Off = (model("pydantic", name, state=Literal[name]) for name in ("On", "Off"))
    for clear in (On | Off, Paid | None):
        AvroDeserializer(registry, into=holder_of(clear, style))


@pytest.mark.parametrize("style", ["dataclass", "pydantic dataclass", "own alias", "TypedDict"])
def test_avro_writes_a_unions_class_under_an_alias(registry, carry, style):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    union = [record("Paid", id="int"), record("Lost", id="int", why=("int", 0))]
    writer = AvroSerializer(registry, record("Event", body=record("Body", lastChange=union)))
    event = holder_of(Paid | Lost, style)(body={"lastChange": Lost(id=1)})
    assert carry(writer, event, AvroDeserializer(registry)) == {"body": {"lastChange": {"id": 1, "why": 0}}}


@pytest.mark.parametrize("source", ["forward reference", "serializer"])
def test_avro_writes_a_unions_class_under_a_key_that_model_fields_lacks(registry, carry, monkeypatch, source):
    class Late(pydantic.BaseModel):  # only its parent is ever rebuilt
        change: "Annotated[Change, pydantic.Field(alias='lastChange')]"  # noqa: F821

    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    monkeypatch.setitem(globals(), "Change", Paid | Lost)

    class Respelled(pydantic.BaseModel):
        last_change: Paid | Lost

        @pydantic.model_serializer(mode="wrap")
        def dump(self, handler):
            return {to_camel(key): value for key, value in handler(self).items()}

    Body, key = (Late, "lastChange") if source == "forward reference" else (Respelled, "last_change")
    Event = model("pydantic", "Event", body=Body)
    event = Event(body={key: Lost(id=1)})
    reader = AvroDeserializer(registry, into=dict[str, dict[str, Paid | Lost]])
    assert carry(AvroSerializer(registry, EVENT), event, reader) == {"body": {"lastChange": Lost(id=1)}}


def test_avro_refuses_a_nested_model_until_it_is_fully_defined(registry, carry):
    class Body(pydantic.BaseModel):
        zz: "Annotated[Paid | Lost, pydantic.Field(alias='lastChange')]"

    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))

    class Event(pydantic.BaseModel):
        body: Body

    writer, event = AvroSerializer(registry, EVENT), Event(body={"lastChange": Lost(id=1)})
    reader = AvroDeserializer(registry, into=dict[str, dict[str, Paid | Lost]])
    with pytest.raises(errors.SerializationError, match="Body is not fully defined"):
        carry(writer, event, reader)
    Body.model_rebuild()
    assert carry(writer, event, reader) == {"body": {"lastChange": Lost(id=1)}}


@pytest.mark.parametrize("key", ["lastChange", "last_change", "copy"])
def test_avro_does_not_take_an_extra_for_an_attribute(registry, carry, key):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))

    class Body(pydantic.BaseModel, extra="allow"):
        last_change: Paid | Lost = pydantic.Field(Paid(id=1), validation_alias="previous", exclude=True)

    union = [record(name, id="int") for name in ("Paid", "Lost")]
    writer = AvroSerializer(registry, record("Event", body=record("Body", **{key: union})))
    reader = AvroDeserializer(registry, into=dict[str, dict[str, Paid | Lost]])
    event = model("pydantic", "Event", body=Body)(body={key: Lost(id=1)})
    assert carry(writer, event, reader) == {"body": {key: Lost(id=1)}}


def test_avro_does_not_guess_between_a_field_and_an_extra_with_its_key(registry, carry):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))

    class Computed(pydantic.BaseModel, extra="allow"):
        @pydantic.computed_field(alias="lastChange")
        def latest(self) -> Paid | Lost:
            return Lost(id=1)

    class Plain(pydantic.BaseModel, extra="allow"):
        change: Paid | Lost = pydantic.Field(Lost(id=1), serialization_alias="lastChange")

    class Omitting(pydantic.BaseModel, extra="allow"):
        last_change: Paid | Lost | None = None

        @pydantic.model_serializer(mode="wrap")
        def dump(self, handler):
            return {key: value for key, value in handler(self).items() if value is not None}

    computed, plain, omitting = (model("pydantic", "Event", body=Body) for Body in (Computed, Plain, Omitting))
    writer, body = AvroSerializer(registry, EVENT), {"lastChange": Paid(id=1)}
    reader = AvroDeserializer(registry, into=dict[str, dict[str, Paid | Lost]])
    assert carry(writer, computed(body=body), reader) == {"body": {"lastChange": Lost(id=1)}}
    for Event in (plain, omitting):
        with pytest.raises(errors.SerializationError, match="either a field or an extra"):
            carry(writer, Event(body=body), reader)


def test_avro_refuses_to_drop_a_subclasses_field_below_a_root_model_with_a_forward_reference(
    registry, context, monkeypatch
):
    class Pets(pydantic.RootModel):
        root: "list[Pet]"  # noqa: F821

    monkeypatch.setitem(globals(), "Pet", model("pydantic", "Pet", id=int))
    Dog = pydantic.create_model("Dog", __base__=globals()["Pet"], bark=int)
    union = [record("Pet", id="int"), record("Dog", id="int", bark=("int", 0))]
    home = model("pydantic", "Home", pets=Pets)(pets=[Dog(id=1, bark=5)])
    with pytest.raises(errors.SerializationError, match="pydantic has dropped Dog.bark"):
        AvroSerializer(registry, record("Home", pets=array(union))).serialize(home, context)


@pytest.mark.parametrize("style", ["similar extras", "subclass"])
def test_avro_finds_a_unions_field_whose_key_has_changed(registry, carry, style):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))

    class Respelled(pydantic.BaseModel, extra="allow"):
        last_change: Paid | Lost

        @pydantic.model_serializer(mode="wrap")
        def dump(self, handler):
            return {"lastChange": handler(self)["last_change"]}

    Base = pydantic.create_model("Base", change=(Paid | Lost, pydantic.Field(alias="lastChange")))
    Body, body = {
        "similar extras": (Respelled, {"last_change": Lost(id=1), "trace.id": 1, "span.id": 2}),
        "subclass": (Base, pydantic.create_model("Sub", __base__=Base, change=Paid | Lost)(change=Lost(id=1))),
    }[style]
    event = model("pydantic", "Event", body=Body)(body=body)
    reader = AvroDeserializer(registry, into=dict[str, dict[str, Paid | Lost]])
    assert carry(AvroSerializer(registry, EVENT), event, reader) == {"body": {"lastChange": Lost(id=1)}}


def test_avro_does_not_repeat_a_failed_dump_for_each_item(registry, context):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    Body, dumps = model("dataclass", "Body", last_change=Paid | Lost), []

    class Log(pydantic.BaseModel):
        model_config = CAMEL
        all_events: list[Body]

        @pydantic.model_serializer(mode="wrap")
        def dump(self, handler):
            dumps.append(handler(self))
            return {"allEvents": dumps[-1]["allEvents"]}  # fails without the aliases

    writer = AvroSerializer(registry, record("Log", allEvents=array(EVENT["fields"][0]["type"])))
    writer.serialize(Log(allEvents=[Body(Lost(id=1))] * 10), context)
    assert len(dumps) <= 2


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_avro_writes_a_unions_class_among_swapped_excluded_and_computed_fields(registry, carry, style):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))

    class Body(pydantic.BaseModel if style == "pydantic" else object):
        secret: Annotated[Paid | Lost, pydantic.Field(exclude=True)]
        a: Annotated[Paid | Lost, pydantic.Field(serialization_alias="b")]
        b: Annotated[Paid | Lost, pydantic.Field(serialization_alias="a")]

        @pydantic.computed_field(alias="c")
        def latest(self) -> Paid | Lost:
            return Lost(id=3)

    Event = pydantic.create_model("Event", body=Body if style == "pydantic" else dataclasses.dataclass(Body))
    names = ["Paid", "Lost"]
    schema = record("Event", body=record("Body", a=[record(name, id="int") for name in names], b=names, c=names))
    reader = AvroDeserializer(registry, into=dict[str, dict[str, Paid | Lost]])
    event = Event(body={"secret": Paid(id=0), "a": Paid(id=1), "b": Lost(id=2)})
    body = carry(AvroSerializer(registry, schema), event, reader)["body"]
    assert body == {"b": Paid(id=1), "a": Lost(id=2), "c": Lost(id=3)}


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_avro_keeps_the_classes_of_a_list_that_a_serializer_sorts(registry, carry, context, style):
    Paid, Lost = (model(style, name, id=int) for name in ("Paid", "Lost"))
    by_id = pydantic.PlainSerializer(lambda events: sorted(events, key=lambda event: event.id))
    Log = pydantic.create_model("Log", events=Annotated[list[Paid | Lost], by_id])
    events = array([record(name, id="int") for name in ("Paid", "Lost")])
    writer, reader = AvroSerializer(registry, record("Log", events=events)), AvroDeserializer(registry, into=Log)
    assert carry(writer, Log(events=[Paid(id=2), Lost(id=1)]), reader).events == [Lost(id=1), Paid(id=2)]
    with pytest.raises(errors.SerializationError, match="sort the list itself"):
        writer.serialize(Log(events=[Paid(id=2), Lost(id=2), Lost(id=1)]), context)


@pytest.mark.parametrize("change", ["keys as text", "sorted keys"])
def test_avro_keeps_the_classes_if_a_serializer_converts_or_sorts_the_keys(registry, carry, change):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    by_key = pydantic.WrapSerializer(lambda value, dump: {str(key): item for key, item in sorted(dump(value).items())})
    Pair = model("dataclass", "Pair", a=Annotated[Paid | Lost, pydantic.Field(serialization_alias="c")], b=Paid | Lost)
    hint, value, key = {
        "keys as text": (dict[int, Paid | Lost], {2: Paid(id=2), 1: Lost(id=1)}, "1"),
        "sorted keys": (Pair, Pair(Paid(id=2), Lost(id=1)), "b"),
    }[change]
    events = {"type": "map", "values": [record("Paid", id="int"), record("Lost", id="int", why=("int", 0))]}
    log = pydantic.create_model("Log", events=Annotated[hint, by_key])(events=value)
    written = carry(AvroSerializer(registry, record("Log", events=events)), log, AvroDeserializer(registry))
    assert written["events"][key] == {"id": 1, "why": 0}


def test_avro_does_not_guess_the_classes_under_keys_that_a_serializer_has_made(registry, context):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    renamed = pydantic.PlainSerializer(lambda events: {f"k{key}": events[key] for key in sorted(events)})
    Log = pydantic.create_model("Log", events=Annotated[dict[int, Paid | Lost], renamed])
    events = {"type": "map", "values": [record(name, id="int") for name in ("Paid", "Lost")]}
    writer = AvroSerializer(registry, record("Log", events=events))
    with pytest.raises(errors.SerializationError, match="fits Paid and Lost"):
        writer.serialize(Log(events={2: Paid(id=2), 1: Lost(id=1)}), context)


def test_avro_refuses_a_unions_dataclass_that_inherits_aliases(registry):
    def log_of(field):
        Paid, Lost = (dataclasses.make_dataclass(name, [(field, int, 0)]) for name in ("Paid", "Lost"))
        return pydantic.create_model("Log", __config__=CAMEL, events=list[Paid | Lost])

    AvroDeserializer(registry, into=log_of("cents"))
    with pytest.raises(TypeError, match="Paid has aliases"):
        AvroDeserializer(registry, into=log_of("total_cents"))


def test_json_chooses_a_class_by_the_names_that_pydantic_reads(registry, carry):
    Paid = model("pydantic", "Paid", cents=(int, pydantic.Field(validation_alias="total")))
    reader = JsonDeserializer(registry, into=Paid | model("pydantic", "Lost", why=(str, "")))
    assert carry(JsonSerializer(registry, {}), {"total": 5}, reader) == Paid(total=5)


def test_an_absent_protobuf_field_does_not_hide_another_alias(registry, carry, messages):
    field = pydantic.Field(validation_alias=pydantic.AliasChoices("card", "iban"))
    message, Payment = messages["shop.Payment"], model("pydantic", "Payment", account=(str | None, field))
    writer, reader = ProtobufSerializer(registry, message), ProtobufDeserializer(registry, message, into=Payment)
    assert [carry(writer, value, reader).account for value in ({"iban": "DE02"}, {})] == ["DE02", None]


def test_avro_keeps_the_time_of_a_datetime_subclass(registry, carry):
    class Rounding(datetime):
        def __sub__(self, other):
            return timedelta(seconds=super().__sub__(other).total_seconds())  # as in pendulum

    value = Rounding(9999, 12, 31, 23, 59, 59, 999000, UTC)
    assert carry(AvroSerializer(registry, TIME), value, AvroDeserializer(registry)) == value


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_json_may_start_with_a_byte_order_mark(registry, context, register, style):
    data, Row = register({}, "JSON") + '{"a": 1}'.encode("utf-8-sig"), model(style, "Row", a=int)
    assert JsonDeserializer(registry, into=Row).deserialize(data, context) == Row(a=1)


def test_a_json_event_keeps_its_type(registry):
    def read(schema, into, **value):
        context = SerializationContext(uuid.uuid4().hex)
        data = JsonSerializer(registry, schema | {"properties": {}}).serialize(value, context)
        return JsonDeserializer(registry, into=into).deserialize(data, context)

    Paid = dataclasses.make_dataclass("OrderPaid", [("id", int), ("coupon", str, "")])
    Lost = model("pydantic", "Lost", id=int)
    for title, kind in (("shop.OrderPaid", Paid), ("Order Paid", Paid), ("Lost", Lost)):
        assert read({"title": title}, Paid | Lost, id=1) == kind(id=1)
    for schema, reason in (({"title": "Sent"}, "Sent needs exactly one"), ({}, "more than one")):
        with pytest.raises(errors.SerializationError, match=reason):
            read(schema, Paid | Lost, id=1)
    assert read({"title": "Sent"}, Paid | Lost | dict, id=1) == {"id": 1}
    assert read({"title": "Event", "anyOf": [{}]}, Paid | Lost, id=1, coupon="a") == Paid(1, "a")
    On, Off = (model("dataclass", name, kind=Literal[name]) for name in ("On", "Off"))
    assert read({"title": "Event"}, On | Off, kind="Off") == Off("Off")


@pytest.mark.parametrize(
    "into, value",
    [(list[datetime | date], [date(2026, 1, 2), datetime(2026, 1, 2)]), (dict[float, int], {1.5: 1})]
    + [(dict[socket.AddressFamily, int], {socket.AF_INET: 1}), (Decimal | datetime | date, Decimal(20200101))],
)
def test_json_reads_back_what_it_has_written_as_text(registry, carry, into, value):
    assert repr(carry(JsonSerializer(registry, {}), value, JsonDeserializer(registry, into=into))) == repr(value)


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_a_class_may_ask_for_the_underlying_type(registry, carry, style):
    Row = model(style, "Row", at=list[int], id=str, day=int, price=float)
    old = record("R", at=array(TIME), id=UUID, price=MONEY)
    new = record("R", at=array(TIME | {"logicalType": "timestamp-micros"}), id=UUID, price=MONEY, day=(DATE, 3))
    value = {"at": [5], "id": str(uuid.uuid4()), "price": Decimal("1.5")}
    row = carry(AvroSerializer(registry, old), value, AvroDeserializer(registry, new, into=Row))
    assert row == Row(at=[5000], id=value["id"], day=3, price=1.5)


@pytest.mark.parametrize(
    "written, value, wanted, result",
    [
        (FIXED_MONEY, Decimal("-0.00"), FIXED_MONEY, Decimal("0.00")),
        (MONEY, Decimal("-1.28"), "bytes", b"\x80"),
        ("string", type("Masked", (str,), {"__str__": lambda _: "***"})("abc"), "string", "abc"),
        (MONEY, Decimal("1.500"), MONEY, Decimal("1.50")),
        (MONEY, (123456789012).to_bytes(5), MONEY, Decimal("1234567890.12")),
        ({"type": "bytes", "logicalType": "decimal"}, b"1", MONEY | {"scale": 10}, b"1"),
        (TIME, 2**63 - 1, TIME, 2**63 - 1),
        (CLOCK, -1, CLOCK, -1),
        (DURATION, b"\1" + bytes(11), DURATION, b"\1" + bytes(11)),
        (DURATION, timedelta(45), DURATION | {"logicalType": ""}, bytes([0, 0, 0, 0, 45]) + bytes(7)),
        ([DATE, "long"], 5, [DATE, "long"], 5),
        (record("R", a=(UUID, "")), {}, record("R", a=UUID, b=(["bytes", "int"], 1)), {"a": "", "b": 1}),
    ],
)
def test_avro_keeps_the_values_of_pythons_classes(registry, carry, written, value, wanted, result):
    writer, reader = AvroSerializer(registry, json.dumps(written)), AvroDeserializer(registry, json.dumps(wanted))
    assert repr(carry(writer, value, reader)) == repr(result)


def test_avro_bytes_have_no_length(registry, context, register):
    data = register("bytes") + b"abc"
    assert AvroSerializer(registry, '"bytes"').serialize(b"abc", context) == data
    assert AvroDeserializer(registry).deserialize(data, context) == b"abc"


def test_avro_evolves_and_the_settings_choose_the_version(registry, context, register, carry):
    old, new = record("R", a="int", gone="string"), record("R", a="long", day=(DATE, 1), raw=("bytes", "\xff"))
    first, second, value = register(old), register(new), {"a": 1, "gone": ""}
    result = carry(AvroSerializer(registry, old), value, AvroDeserializer(registry, new))
    assert result == {"a": 1, "day": date(1970, 1, 2), "raw": b"\xff"}

    def write(schema, config, value=value):
        return AvroSerializer(registry, schema, config=config).serialize(value, context)

    assert write(old, LATEST) == write(None, LATEST, {"a": 1}) == second + b"\2\2\2\xff"
    assert write(None, {"use.schema.id": int.from_bytes(first)}) == first + b"\2\0"
    with pytest.raises(errors.SerializationError, match="incompatible with version 2"):
        write(record("R", b="int"), LATEST)
    for config, status in (({}, 409), ({"auto.register.schemas": False}, 404)):
        with pytest.raises(SchemaRegistryError) as refused:
            write(record("R", b="int"), config)
        assert refused.value.status == status


def test_avro_writes_one_type_of_a_union_of_references(registry, context, carry):
    names = ["b.One", "b.Two"]
    for name in names:
        registry.register_schema(name, Schema(json.dumps(record(name, id="int"))))
    union = Schema(json.dumps(names), references=[SchemaReference(name, name, 1) for name in names])
    assert carry(AvroSerializer(registry, union), ("b.One", {"id": 1}), AvroDeserializer(registry, union)) == {"id": 1}
    writer = AvroSerializer(registry, record("b.Two", id="int"), config=LATEST | {"latest.compatibility.strict": False})
    assert writer.serialize({"id": 3}, context)[5:] == b"\2\6"


def test_protobuf_checks_the_type_of_the_message(registry, context, register, messages, carry, caplog):
    prefix, Order = register(PROTO, "PROTOBUF"), messages["shop.Order"]
    Line = type(Order().gift)
    reader = ProtobufDeserializer(registry, Line)
    for config in (LATEST, {}):
        assert carry(ProtobufSerializer(registry, Line, config=config), Line(size="L"), reader) == Line(size="L")
    for data, reason in ((b"\0", "shop.Other, not shop.Order.Line"), (b"\xfe\xff\xff\x07", "indexes are invalid")):
        with pytest.raises(errors.SerializationError, match=reason):
            reader.deserialize(prefix + data, context)
    with pytest.raises(errors.SerializationError, match="expected shop.Order.Line"):
        ProtobufSerializer(registry, Line).serialize(Order(), context)
    with pytest.raises(errors.SerializationError, match="PROTOBUF, not AVRO"):
        AvroDeserializer(registry).deserialize(prefix, context)
    assert not caplog.text
    ProtobufDeserializer(registry, descriptor_pb2.FileOptions).deserialize(prefix + b"\0", context)
    assert "renamed" in caplog.text


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_a_protobuf_wrapper_fills_a_plain_field(registry, carry, messages, style):
    message, value = messages["shop.Note"], {"text": {"value": ""}, "counts": [{"value": 7}]}
    Note, writer = model(style, "Note", text=str | None, counts=list[int]), ProtobufSerializer(registry, message)
    for written in value, Note(text="", counts=[7]):
        assert carry(writer, written, ProtobufDeserializer(registry, message, into=Note)) == Note(text="", counts=[7])
        assert carry(writer, written, ProtobufDeserializer(registry, message, into=dict)) == value


def test_protobuf_indexes_may_count_groups(registry, context, register, messages):
    text = """syntax = "proto2"; package shop; message Order {
        optional group A = 1 {} oneof one { group B = 2 {} } message Line {} }"""
    Line = type(messages["shop.Order"]().gift)
    data = register(text, "PROTOBUF") + b"\4\0\4"
    assert ProtobufDeserializer(registry, Line).deserialize(data, context) == Line()


def test_an_absent_protobuf_field_gets_the_default_of_the_class(registry, carry, messages):
    message, Order = messages["shop.Order"], model("pydantic", "Order", note=(str, "none"))
    assert (
        carry(ProtobufSerializer(registry, message), {}, ProtobufDeserializer(registry, message, into=Order)) == Order()
    )


@pytest.mark.parametrize(
    "value, reason",
    [
        ({"card": "4111", "iban": "DE02"}, "iban: oneof 'method' already has 'card'"),
        (model("dataclass", "Payment", card=str, iban=str)("4111", ""), "oneof"),
        ({"parts": collections.deque([{"named": {"a": {"other": {}, "card": "4111"}}}])}, "parts.named.card: oneof"),
        ({"tags": "abc"}, "expected a list"),
        ({"tags": {"a": "b"}}, "expected a list"),
        ({"codes": b"ab"}, "expected a list"),
        ({"parts": [None]}, "expected shop.Payment"),
        ({"named": {"a": {}, b"a": {}}}, "the same key"),
        ({"rate": 1e39}, "too large"),
        ({"rate": 1e-60}, "a float cannot hold"),
        ({"fee": 2**24 + 1}, "a float cannot hold"),
        ({"total": 2**53 + 1}, "a double cannot hold"),
        ({"extra": {"ids": [2**53 + 1]}}, "a double cannot hold"),
        ({"total": True}, "cannot hold a bool"),
        ({"paid": 2}, "expected a bool"),
        ({"at": datetime(2026, 1, 1)}, "time zone"),
        ({"crad": None}, "no field 'crad'"),
    ],
)
def test_protobuf_refuses_a_value_that_it_cannot_keep(registry, context, messages, value, reason):
    with pytest.raises(errors.SerializationError, match=reason):
        ProtobufSerializer(registry, messages["shop.Payment"]).serialize(value, context)


def test_protobuf_keeps_empty_members_and_well_known_types(registry, carry, messages):
    message = messages["shop.Payment"]
    value = {"card": None, "iban": "", "rate": -math.inf, "total": 2**53, "delay": timedelta(seconds=-1.5)}
    value |= {"at": datetime.fromisoformat("1960-01-01T00:00:00.5+02:00"), "extra": {"fields": {"a": [1, None, {}]}}}
    result = carry(ProtobufSerializer(registry, message), value, ProtobufDeserializer(registry, message, into=dict))
    assert {name: result[name] for name in value} == value


@pytest.mark.parametrize(
    "style, value",
    [("dataclass", value) for value in ({1: "a", "1": "b"}, {"true": 1, True: 2}, pydantic.SecretStr("a"))]
    + [(style, value) for style in ("dataclass", "pydantic") for value in (math.nan, {math.inf}, "\ud800")],
)
def test_json_refuses_a_value_that_it_cannot_keep(registry, context, style, value):
    Row, writer = model(style, "Row", a=Any), JsonSerializer(registry, {})
    assert writer.serialize(Row(a={1: None, "2": "*"}), context)[5:] == b'{"a":{"1":null,"2":"*"}}'
    with pytest.raises(errors.SerializationError):
        writer.serialize(Row(a=[value]), context)


def test_json_refuses_nan_in_a_proxied_model(registry, context):
    row = model("pydantic", "Row", a=Any)(a=math.nan)
    with pytest.raises(errors.SerializationError, match="float"):
        JsonSerializer(registry, {}).serialize(weakref.proxy(row), context)


def test_json_follows_the_choices_of_a_pydantic_model(registry, context):
    class Custom(pydantic.BaseModel, ser_json_bytes="hex"):
        day: Annotated[datetime, pydantic.WrapSerializer(lambda value, dump: dump(value)[:10])] = datetime(2026, 1, 2)
        rate: Annotated[float, pydantic.PlainSerializer(lambda _: None, when_used="json")] = math.nan
        secret: pydantic.SecretStr = pydantic.SecretStr("a")
        raw: Any = pydantic.Field(b"a", alias="hex")

    class Lenient(pydantic.BaseModel, ser_json_inf_nan="null"):
        rate: Any = math.nan

    class Sparse(Custom):
        def model_dump(self, **options):
            return super().model_dump(exclude_unset=True, **options)

    class Proxy:
        __class__ = Custom

        def __getattr__(self, name):
            return getattr(Custom(), name)

    data = JsonSerializer(registry, {}).serialize([Custom(), Proxy(), Lenient(), Sparse()], context)
    custom = {"day": "2026-01-02", "rate": None, "secret": 10 * "*", "hex": "61"}
    assert json.loads(data[5:]) == [custom, custom, {"rate": None}, {}]


@pytest.mark.parametrize("kind", [int | float, Decimal | float, Any])
def test_json_reads_a_number_with_an_exponent_as_a_float(registry, context, register, kind):
    data = register({}, "JSON") + b'{"id": 1, "a": [1e+30, 1e-05]}'
    row = JsonDeserializer(registry, into=model("dataclass", "R", id=int, a=list[kind])).deserialize(data, context)
    assert list(map(type, row.a)) == [float, float]


@pytest.mark.parametrize(
    "into, text",
    [(None, "1e999"), (int, "1e-999"), (dict[int, int], '{"1": 1, "01": 2}'), (Literal[1], "true")]
    + [(enum.Enum("Level", "LOW"), "true"), (datetime, '"1710101012345"'), (date, '"1710101012"')],
)
def test_json_that_would_be_read_as_another_value_is_a_bad_record(registry, context, register, into, text):
    data = register({}, "JSON") + text.encode()
    with pytest.raises(errors.SerializationError):
        JsonDeserializer(registry, into=into).deserialize(data, context)


@pytest.mark.parametrize(
    "kind, text",
    [(Decimal, "1.000000000000000001"), (float, "NaN"), (int, f"{2**60 + 1}.0"), (int, "1e30"), (Decimal, "1e-999")],
)
def test_json_keeps_the_numbers_of_other_clients(registry, context, register, kind, text):
    data = register({}, "JSON") + f'{{"a": {text}}}'.encode()
    row = JsonDeserializer(registry, into=model("dataclass", "R", a=kind)).deserialize(data, context)
    assert repr(row.a) == repr(kind(Decimal(text)))


def json_validator(schema, references=None):
    """Returns a function that validates a value. It needs no registry, which would refuse some of the schemas."""
    texts = {name: json.dumps(imported) for name, imported in (references or {}).items()}
    with parsing_schema():
        validator = Validator(json.dumps(schema), texts)
    return lambda value: validator.validate(json.dumps(value))


@pytest.mark.parametrize("row", read_table("json_validation"), ids=lambda row: row["name"])
def test_json_validation_follows_the_shared_table(row):
    if "python" in row.get("refused_by", []):
        with pytest.raises(errors.IllegalArgumentError):
            json_validator(row["schema"], row.get("references"))
        return
    validate = json_validator(row["schema"], row.get("references"))
    for value in row.get("valid", []) + row.get("valid_only_in_python", []):
        validate(value)
    for value in row.get("invalid", []) + row.get("valid_only_in_cpp", []):
        with pytest.raises(ValueError, match=re.escape(f"does not match its JSON schema at {row.get('path', '$')}")):
            validate(value)


def test_the_json_serializer_validates_with_references(registry, context):
    registry.register_schema("price", Schema('{"multipleOf": 0.01}', "JSON"))
    schema = Schema('{"properties": {"price": {"$ref": "p.json"}}}', "JSON", [SchemaReference("p.json", "price", 1)])
    writer = JsonSerializer(registry, schema, config=VALIDATING)
    assert writer.serialize({"price": 19.99}, context)[5:] == b'{"price":19.99}'
    with pytest.raises(errors.SerializationError, match=r"at \$.price: "):
        writer.serialize({"price": 19.991}, context)
    with pytest.raises(errors.IllegalArgumentError, match="no reference with that name"):
        JsonSerializer(registry, schema.text, config=VALIDATING)


@pytest.mark.parametrize("keyword", ["$ref", "$dynamicRef", "$schema", "$id"])
def test_json_validation_reads_no_url_or_file(tmp_path, keyword):
    (tmp_path / "x").write_text("false")
    draft = {"$schema": "https://json-schema.org/draft/2020-12/schema"}
    with socket.create_server(("127.0.0.1", 0)) as server:
        for url in (f"http://127.0.0.1:{server.getsockname()[1]}/x", (tmp_path / "x").as_uri()):
            part = {keyword: url + "y", "$ref": "x"} if keyword == "$id" else {keyword: url}
            for schema in (draft | part, draft | {"allOf": [part]}):
                for arguments in ([schema], [{"$ref": "a"}, {"a": schema}]):
                    try:
                        json_validator(*arguments)(1)  # the file would make it invalid
                    except errors.IllegalArgumentError as error:
                        assert url in str(error)
        assert not select.select([server], [], [], 0)[0]


class Sum(pydantic.BaseModel):
    term: "int | Sum | Product"
    sign: Literal["+"]


class Product(pydantic.BaseModel):
    term: "int | Sum | Product"
    sign: Literal["*"]


def test_json_validation_handles_recursive_unions_up_to_the_depth_limit(registry, context):
    def write(levels, term):
        for _ in range(levels):
            term = {"term": term, "sign": "*"}
        return JsonSerializer(registry, Product.model_json_schema(), config=VALIDATING).serialize(term, context)

    usual_size = threading.stack_size(512 * 1024)
    try:
        with ThreadPoolExecutor() as pool:
            assert pool.submit(write, 127, 1).result()
            with pytest.raises(errors.SerializationError, match=r"at \$.term: "):
                pool.submit(write, 127, "one").result()
            with pytest.raises(errors.SerializationError, match="more than 127 levels"):
                pool.submit(write, 128, 1).result()
    finally:
        threading.stack_size(usual_size)


def test_json_validation_refuses_a_value_at_the_backtracking_limit():
    with pytest.raises(ValueError, match="backtracking"):
        json_validator({"not": {"pattern": "^(a|a?)+(?!b)b"}})(50 * "a")


def test_damaged_json_is_a_bad_record(registry, context, register):
    prefix = register({}, "JSON")
    for data in (prefix + b"[" * 900_000, b"", b"{}", b"\0\x80\0\0\0{}"):
        with pytest.raises(errors.SerializationError):
            JsonDeserializer(registry).deserialize(data, context)


def test_json_is_validated_with_the_first_version_of_a_reference(registry, context):
    old, new = (SchemaReference("amount.json", "amount", version) for version in (1, 2))
    for kind in ("integer", "number"):
        registry.register_schema("amount", Schema(json.dumps({"type": kind}), "JSON"))
    registry.register_schema("invoice", Schema('{"$ref": "amount.json"}', "JSON", [old]))
    schema = Schema('{"$ref": "invoice.json"}', "JSON", [SchemaReference("invoice.json", "invoice", 1), new])
    with pytest.raises(errors.SerializationError, match="cannot encode.*integer"):
        JsonSerializer(registry, schema, config={"json.fail.invalid.schema": True}).serialize(1.5, context)


def test_the_extras_are_optional():
    script = """if True:
        import sys, pytest, klamm.serdes
        extras = {"avro": "fastavro", "protobuf": "google.protobuf", "json": "jsonschema_rs"}
        assert not {"pydantic", *extras.values()} & set(sys.modules)
        for extra, module in extras.items():
            sys.modules[module] = None
            with pytest.raises(ImportError, match=f"install 'klamm.{extra}.'"):
                __import__(f"klamm.serdes.{extra}")
    """
    subprocess.run([sys.executable, "-c", script], check=True)


def test_an_old_fastavro_is_refused(monkeypatch):
    monkeypatch.setattr(fastavro, "__version__", "1.9.7")
    monkeypatch.delitem(sys.modules, "klamm.serdes._avro_logical")
    with pytest.raises(ImportError, match="needs fastavro 1.14 or later, not 1.9.7"):
        __import__("klamm.serdes._avro_logical")


def test_a_class_that_no_record_can_fill_is_refused():
    schema = {"type": "record", "name": "Empty", "fields": []}
    with pytest.raises(TypeError, match="no field 'item'"):
        registry = SchemaRegistry({"schema.registry.url": "http://127.0.0.1:1"})
        AvroDeserializer(registry, schema, into=dataclasses.make_dataclass("Empty", [("item", str)]))
