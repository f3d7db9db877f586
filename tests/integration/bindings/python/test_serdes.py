"""The formats of klamm.serdes, with Klamm's registry. test_serdes_registry.py has a registry that fails."""

import collections
import dataclasses
import enum
import io
import json
import math
import random
import re
import runpy
import select
import socket
import subprocess
import sys
import threading
import traceback
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Annotated, Any, Generic, Literal, TypedDict, TypeVar, Union

import fastavro
import numpy
import pydantic
import pytest
from google.protobuf import descriptor_pb2, message_factory
from klammtest.run import ROOT
from klammtest.tables import read_table
from pydantic.alias_generators import to_camel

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
enum Size { S = 0; L = 1; }  // message Comment {
message Other { string id = 1 [json_name = "}"]; }
message Order {
  map<string, Line> extras = 7;
  message Line { Size size = 1; string price = 2; }
  string id = 1; google.protobuf.Timestamp at = 2; repeated Line lines = 3; Line gift = 4;
}"""
VALIDATING = {"json.fail.invalid.schema": True}
LATEST = {"use.latest.version": True}
CAMEL = pydantic.ConfigDict(alias_generator=to_camel)
T = TypeVar("T")


@pytest.fixture(scope="module")
def cluster():
    with klamm.testing.Cluster(registry=True) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def registry(cluster):
    return SchemaRegistry({"schema.registry.url": cluster.registry_url, "schema.registry.timeout.ms": 100_000})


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
@pytest.mark.parametrize("kind", ["avro", "json"])
def test_a_nested_model_comes_back_equal(registry, carry, kind, style):
    Line = model(style, "Line", size=Size, price=Decimal)
    hints = dict(id=uuid.UUID, at=datetime, lines=list[Line], gift=Line | None, note=str | None, count=int)
    Order = model(style, "Order", **hints, extras=dict[str, Line])
    writer, reader = {
        "avro": (AvroSerializer(registry, ORDER), AvroDeserializer(registry, into=Order)),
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
    with pytest.raises(errors.SerializationError, match="fits a.Paid and a.Lost"):
        carry(writer, {"events": [{"id": 1}]}, reader)
    with pytest.raises(errors.SchemaMismatchError, match="exactly one class with the name of a.Sent"):
        carry(writer, {"events": [("a.Sent", {"id": 1})]}, reader)
    writer = AvroSerializer(registry, record("a.Lost", id="int"), config={"value.subject.name.strategy": "record"})
    assert carry(writer, {"id": 3}, AvroDeserializer(registry, into=Paid | Lost)) == Lost(id=3)
    assert registry.get_latest_schema_metadata("a.Lost").version == 1


@pytest.mark.parametrize(
    "kind, value",
    [("int", 2**31), ("long", 1.7), ("long", True), ("boolean", "false"), (array("string"), "abc"), (UUID, "abc")]
    + [(CLOCK, time(1, tzinfo=UTC)), (array("int"), 20 * [1] + [2**31]), (array("long"), 20 * [1] + [1.7])]
    + [([record("Paid", id="int"), record("Sent")], model("dataclass", "Lost", id=int)(1))]
    + [(FIXED_MONEY, Decimal("-30000000.00")), (MONEY, Decimal("3e7")), (MONEY, Decimal("NaN"))]
    + [("float", 1e60), (MONEY, Decimal("0.001")), (array("float"), numpy.array([1e60])), ("long", numpy.True_)]
    + [(TIME, datetime(2026, 1, 1)), (record("In", note=(["null", "string"], None)), {"ntoe": "x"})],
)
def test_avro_names_the_field_whose_value_does_not_fit(registry, context, kind, value):
    with pytest.raises(errors.SerializationError, match="cannot encode the value: field: "):
        AvroSerializer(registry, record("R", field=kind)).serialize({"field": value}, context)


@pytest.mark.parametrize(
    "kind, value, stored",
    [
        (TIME, datetime(2026, 5, 4, 3, 2, 1, 123999, UTC), datetime(2026, 5, 4, 3, 2, 1, 123000, UTC)),
        (TIME, datetime(1960, 5, 4, 3, 2, 1, 123999, UTC), datetime(1960, 5, 4, 3, 2, 1, 123000, UTC)),
        (CLOCK, time(3, 2, 1, 123999), time(3, 2, 1, 123000)),
        ("float", 1e-50, 0.0),
        ("float", 20000001, 20000000.0),
        (["null", "double"], Decimal("0.1"), 0.1),
        (["null", "long"], 2.0, 2),
        (array("float"), numpy.array([0.5, 0.25], "float32"), [0.5, 0.25]),
        (["null", array(array("long"))], numpy.array([[1], [2]]), [[1], [2]]),
        ("boolean", numpy.float32(0.5) > 0.3, True),
        (["null", "boolean"], numpy.False_, False),
        (array("int"), range(2), [0, 1]),
    ],
    ids=str,
)
def test_avro_stores_a_value_as_confluent_kafka_does(registry, carry, kind, value, stored):
    found = carry(AvroSerializer(registry, record("R", a=kind)), {"a": value}, AvroDeserializer(registry))
    assert repr(found["a"]) == repr(stored)


@pytest.mark.parametrize(
    "schema", [record("R", a=(["null", "double"], "x")), SIZE | {"symbols": ["a-b"]}, SIZE | {"default": "XL"}]
)
@pytest.mark.parametrize("kind", [AvroSerializer, AvroDeserializer])
def test_the_applications_avro_schema_needs_valid_defaults_and_symbols(registry, kind, schema):
    with pytest.raises(errors.IllegalArgumentError, match="is not a valid"):
        kind(registry, schema)


def test_a_union_says_why_its_matching_type_refuses_a_value(registry, context):
    writer = AvroSerializer(registry, json.dumps(["null", "string", DATE, TIME]))
    with pytest.raises(errors.SerializationError, match="time zone"):
        writer.serialize(datetime(2026, 1, 31), context)


def doubling(levels):
    return record(f"R{levels}", a=doubling(levels - 1), b=f"R{levels - 1}") if levels else record("R0")


@pytest.mark.parametrize(
    "schema, data, reason",
    [
        (array("null"), b"\xfe\xff\xff\xff\x07\0", "too many values"),
        (doubling(25), b"", "too many values"),
        (record("R", next=["null", "R"]), b"\2" * 900_000, "nested more than 100"),
        ("string", b"\xfe\xff\xff\xff\x07a", "ends too early"),
        (["null", "int"], b"\1\2", "invalid union index"),
        (SIZE, b"\1", "invalid enum index"),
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
    assert repr(carry(writer, {"a": Hat.SMALL}, reader).a) == "'S'"
    with pytest.raises(errors.SchemaMismatchError, match="Row.a has no value for the symbol S of Shoe"):
        carry(writer, {"a": Shoe.SMALL}, AvroDeserializer(registry, into=model(style, "Row", a=Shirt)))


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
    with pytest.raises(errors.SchemaMismatchError, match="the name of Sent"):
        read(JsonSerializer(registry, {"title": "Sent", "properties": {}}), JsonDeserializer)
    with pytest.raises(errors.SchemaMismatchError, match="the name of Sent"):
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
    paid = Paid(id=1, amount=5)
    union = [record("Paid", id="int", amount=("int", 0)), record("Event", id="int")]
    writer = AvroSerializer(registry, record("Log", events=array(union), last="Event"))
    assert write(pydantic.SerializeAsAny[Event]) == {"events": [{"id": 1, "amount": 5}], "last": {"id": 1}}
    with pytest.raises(errors.SerializationError, match="Paid.amount.*SerializeAsAny"):
        write(Event)


def holder_of(hint, style):
    """Returns a pydantic model that reads body.lastChange, with the annotation `hint`."""

    @dataclasses.dataclass
    class Box(Generic[T]):
        last_change: T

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


@pytest.mark.parametrize(
    "style", ["model", "dict", "bound", "dataclass", "pydantic dataclass", "own alias", "TypedDict", "generic"]
)
def test_a_union_keeps_its_class_wherever_pydantic_holds_it(registry, carry, style):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    Event = holder_of(Paid | Lost, style)
    event = Event(body={"lastChange": Lost(id=1)})
    assert carry(AvroSerializer(registry, EVENT), event, AvroDeserializer(registry, into=Event)) == event


def test_avro_refuses_a_union_below_an_alias_path(registry):
    field = pydantic.Field(validation_alias=pydantic.AliasPath("body", "lastChange"))
    union = model("pydantic", "Paid", id=int) | model("pydantic", "Lost", id=int)
    with pytest.raises(errors.SchemaMismatchError, match="use a nested model"):
        AvroDeserializer(registry, EVENT, into=pydantic.create_model("Event", change=(union, field)))


def test_a_custom_serializers_result_is_plain_data(registry, carry):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))
    writer = AvroSerializer(registry, record("Log", events=array([record(n, id="int") for n in ("Paid", "Lost")])))

    def write(serialize, **options):
        serializer = pydantic.PlainSerializer(serialize, **options)
        Log = model("pydantic", "Log", events=Annotated[list[Paid | Lost], serializer])
        return carry(writer, Log(events=[Paid(id=2), Lost(id=1)]), AvroDeserializer(registry, into=Log)).events

    with pytest.raises(errors.SerializationError, match="fits Paid and Lost"):
        write(lambda events: events[::-1])
    assert write(lambda events: [(type(e).__name__, e) for e in events[::-1]]) == [Lost(id=1), Paid(id=2)]
    assert write(str, when_used="json") == [Paid(id=2), Lost(id=1)]


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_a_typed_dict_comes_back_without_the_keys_that_it_lacked(registry, carry, style):
    Row = model(style, "Row", options=TypedDict("Options", {"seed": int, "size": Size}, total=False))
    schema = record("Row", options=record("Options", seed=["null", "long"], size=["null", SIZE]))
    row = Row(options={"size": Size.SMALL})
    assert carry(AvroSerializer(registry, schema), row, AvroDeserializer(registry, into=Row)) == row

    reader = AvroDeserializer(registry, into=model(style, "Row", options=TypedDict("Options", {"seed": int})))
    with pytest.raises(errors.SerializationError, match="seed"):
        carry(AvroSerializer(registry, schema), row, reader)


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_avro_writes_a_unions_class_among_swapped_excluded_and_computed_fields(registry, carry, style):
    Paid, Lost = (model("pydantic", name, id=int) for name in ("Paid", "Lost"))

    class Body(pydantic.BaseModel if style == "pydantic" else object):
        secret: Annotated[Paid | Lost, pydantic.Field(exclude=True)]
        a: Annotated[Paid | Lost, pydantic.Field(serialization_alias="b")]
        b: Annotated[Paid | Lost, pydantic.Field(serialization_alias="a")]

        @pydantic.computed_field(alias="c")
        def latest(self) -> int:
            return 3

    Event = pydantic.create_model("Event", body=Body if style == "pydantic" else dataclasses.dataclass(Body))
    names = ["Paid", "Lost"]
    schema = record("Event", body=record("Body", a=[record(name, id="int") for name in names], b=names, c="int"))
    reader = AvroDeserializer(registry, into=dict[str, dict[str, Paid | Lost | int]])
    event = Event(body={"secret": Paid(id=0), "a": Paid(id=1), "b": Lost(id=2)})
    body = carry(AvroSerializer(registry, schema), event, reader)["body"]
    assert body == {"b": Paid(id=1), "a": Lost(id=2), "c": 3}


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
@pytest.mark.parametrize("names", [("card_payment", "shop.BANK_TRANSFER"), ("Card", "Bank")])
def test_a_class_finds_its_record_by_its_letters_or_else_by_its_fields(registry, carry, style, names):
    Card, Bank = model(style, "CardPayment", last4=str), model(style, "BankTransfer", iban=str)
    Order = model(style, "Order", payment=Card | Bank)
    schema = record("Order", payment=[record(names[0], last4="string"), record(names[1], iban="string")])
    writer, reader = AvroSerializer(registry, schema), AvroDeserializer(registry, schema, into=Order)
    for order in (Order(payment=Card(last4="4242")), Order(payment=Bank(iban="DE02"))):
        assert carry(writer, order, reader) == order


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
@pytest.mark.parametrize("name", ["Payment", "Charge"])
def test_a_new_refund_does_not_become_a_payment(registry, carry, style, name):
    """`Charge` matches no record by its name."""
    Payment, Refund, Note = (
        model(style, name, cents=int),
        model(style, "Refund", cents=int),
        model(style, "N", text=str),
    )
    old = [record("Payment", cents="int"), record("Remark", text="string")]
    with pytest.raises(errors.SchemaMismatchError):
        writer = AvroSerializer(registry, [*old, record("Refund", cents="int")])
        carry(writer, Refund(cents=1), AvroDeserializer(registry, into=Payment | Note))

    Entry = model(style, "Entry", event=Payment | Note | Refund)
    with pytest.raises(errors.SerializationError, match="cannot tell whether Refund is Payment or Remark"):
        writer = AvroSerializer(registry, record("Entry", event=old))
        writer.serialize(Entry(event=Refund(cents=1)), SerializationContext("entries"))


def random_union(rng):
    """Returns a model, its schema and a value for each class, with the number of the class's record or None."""
    style, naming = rng.choice(["dataclass", "pydantic"]), rng.choice(["same", "letters", "tags", "other", "mixed"])
    classes, records = [], []
    for number in range(rng.randint(2, 4)):
        keys, how = rng.sample("abc", rng.randint(1, 2)), naming
        how = rng.choice(["same", "other"]) if how == "mixed" else how
        name = {"same": f"EventNo{number}", "letters": f"event_no_{number}"}.get(how, f"Other{number}")
        hints = dict.fromkeys(keys, int) | ({"kind": Literal[name]} if how == "tags" else {})
        classes.append((model(style, f"EventNo{number}", **hints), {k: name if k == "kind" else number for k in hints}))
        records.append(record(name, **{key: "string" if key == "kind" else "int" for key in hints}))
    numbers = dict(zip((part["name"] for part in records), range(4)))
    if rng.random() < 0.3:  # one side has a new type
        rng.choice([classes, records]).pop()

    union = Union[tuple(kind for kind, _ in rng.sample(classes, len(classes)))]
    branches = rng.sample(records, len(records))
    hint, part, wrap = rng.choice(
        [
            (union | None, ["null", *branches], lambda value: value),
            (list[union], array(branches), lambda value: [value]),
            (dict[str, union], {"type": "map", "values": branches}, lambda value: {"key": value}),
        ]
    )
    Row = model(rng.choice([style, "pydantic"]), "Row", event=hint)
    return Row, record("Row", event=part), [Row(event=wrap(kind(**fields))) for kind, fields in classes], numbers


def test_each_value_of_a_random_union_is_right_or_refused(registry):
    """fastavro says which record was written."""
    outcomes = collections.Counter()
    for seed in range(1000):
        (Row, schema, values, numbers), context = random_union(random.Random(seed)), SerializationContext(f"u{seed}")
        writer, reader = AvroSerializer(registry, schema), AvroDeserializer(registry, into=Row)
        for number, value in enumerate(values):
            try:
                data = writer.serialize(value, context)
            except errors.SerializationError as error:
                assert "cannot tell whether" in str(error), seed
                outcomes["refused"] += 1
                continue
            found = repr(fastavro.schemaless_reader(io.BytesIO(data[5:]), schema, return_record_name=True))
            assert [numbers[name] for name in numbers if name in found][0] == number, seed
            assert reader.deserialize(data, context) == value, seed
            outcomes["right"] += 1
    print(outcomes)
    assert outcomes["right"] > 2 * outcomes["refused"] > 0


class Link(pydantic.BaseModel, alias_generator=to_camel):
    home_page: pydantic.HttpUrl
    last_address: pydantic.IPvAnyAddress | None
    sizes: tuple[int, int]


@pydantic.dataclasses.dataclass
class Page(Generic[T]):
    items: list[T] = pydantic.Field(alias="entries")
    cache: str = pydantic.Field("", exclude=True)


@dataclasses.dataclass
class Envelope(Generic[T]):
    body: T
    counts: dict[int, int]


@pytest.mark.parametrize("kind", ["avro", "json"])
def test_generics_aliases_and_pydantics_types_come_back_equal(registry, carry, kind):
    link = record("Link", homePage="string", lastAddress=["null", "string"], sizes=array("int"))
    schema = record("Envelope", body=record("Page", entries=array(link)), counts={"type": "map", "values": "int"})
    value = Envelope(Page(entries=[Link(homePage="https://example.com/a", lastAddress="::1", sizes=(1, 2))]), {1: 2})
    writer = AvroSerializer(registry, schema) if kind == "avro" else JsonSerializer(registry, {})
    reader = (AvroDeserializer if kind == "avro" else JsonDeserializer)(registry, into=Envelope[Page[Link]])
    assert carry(writer, value, reader) == value


def test_only_reading_needs_a_dataclasses_annotations(registry, carry):
    Row = model("dataclass", "Row", price="Unimported")
    assert carry(AvroSerializer(registry, record("Row", price="int")), Row(1), AvroDeserializer(registry)) == {
        "price": 1
    }
    with pytest.raises(errors.SchemaMismatchError, match="unknown annotation 'Unimported'"):
        AvroDeserializer(registry, into=Row)


@pytest.mark.parametrize("kind", ["avro", "json"])
def test_to_dict_and_from_dict_convert_any_class(registry, carry, context, kind):
    def to_dict(number, given):
        return {"topic": given.topic, "real": number.real, "imag": number.imag}

    def from_dict(fields, given):
        return given.topic, fields.pop("topic"), complex(**fields)

    schema = record("Complex", topic="string", real="double", imag="double") if kind == "avro" else {}
    writer, reader = (AvroSerializer, AvroDeserializer) if kind == "avro" else (JsonSerializer, JsonDeserializer)
    found = carry(writer(registry, schema, to_dict), 1 + 2j, reader(registry, from_dict=from_dict))
    assert found == (context.topic, context.topic, 1 + 2j)
    with pytest.raises(errors.SerializationError, match="to_dict"):
        writer(registry, schema).serialize(1 + 2j, context)
    with pytest.raises(TypeError, match="the value and a SerializationContext"):
        writer(registry, schema, dataclasses.asdict)
    with pytest.raises(TypeError, match="into=Envelope"):
        reader(registry, from_dict=Envelope)


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
@pytest.mark.parametrize(
    "hint, kind, reason",
    [
        (int, None, "the schema has no field 'a'"),
        (int, array("int"), "Row.a is int, but the schema has array"),
        (Size, SIZE | {"symbols": ["S", "XL"]}, "no value for the symbol XL"),
    ],
)
def test_the_constructor_refuses_a_class_that_cannot_hold_its_schema(registry, style, hint, kind, reason):
    with pytest.raises(errors.SchemaMismatchError, match=reason):
        AvroDeserializer(registry, record("Row", **{"a": kind} if kind else {}), into=model(style, "Row", a=hint))


@pytest.mark.parametrize("kind", ["avro", "json"])
def test_a_mismatch_keeps_the_position_and_an_invalid_value_is_a_bad_record(cluster, registry, context, kind):
    def write(title, **fields):
        schema = record(title, **dict.fromkeys(fields, "int"))
        if kind == "json":
            schema = {"title": title, "properties": dict.fromkeys(fields, {})}
        config = {"value.subject.name.strategy": "topic_record"}
        writer = (AvroSerializer if kind == "avro" else JsonSerializer)(registry, schema, config=config)
        return writer.serialize(fields, context)

    Paid, Lost = model("pydantic", "Paid", cents=pydantic.PositiveInt), model("pydantic", "Lost", id=int)
    reader = (AvroDeserializer if kind == "avro" else JsonDeserializer)(registry, into=Paid | Lost)
    values = [write("Refund", cents=1), write("Lost", number=1), write("Paid", cents=0), write("Paid", cents=1)]
    cluster.produce(context.topic, values)
    config, partition = cluster.client_config() | {"auto.offset.reset": "earliest"}, (context.topic, 0)

    with klamm.Consumer(config, value_deserializer=reader) as consumer:
        consumer.assign([partition])
        for offset, expected in enumerate(2 * [errors.SchemaMismatchError] + [errors.RecordDeserializationError]):
            with pytest.raises(expected, match=f"at offset {offset} of") as raised:
                consumer.poll(60)
            assert consumer.position(partition) == raised.value.offset == offset
            consumer.seek(raised.value.topic_partition, offset + 1)
        assert [found.value for found in consumer.poll(60)] == [Paid(cents=1)]

    parallel = klamm.ParallelConsumer(config | {"group.id": context.topic}, value_deserializer=reader)
    with pytest.raises(errors.SchemaMismatchError):
        parallel.run([context.topic], print)


def test_a_new_type_or_symbol_is_a_mismatch_although_the_readers_schema_fits_the_classes(registry, carry):
    Row = model("pydantic", "Row", a=model("pydantic", "Paid", id=int) | Size)
    old = [record("Paid", id="int"), SIZE]
    writer = AvroSerializer(registry, record("Row", a=[old[0], record("New"), SIZE | {"symbols": ["S", "L", "XL"]}]))
    for value in (("New", {}), "XL"):
        with pytest.raises(errors.SchemaMismatchError, match="change your schema"):
            carry(writer, {"a": value}, AvroDeserializer(registry, record("Row", a=old), into=Row))


def test_an_avro_symbol_that_a_literal_lacks_is_a_mismatch(registry, carry):
    schema = record("Row", a=SIZE)
    reader = AvroDeserializer(registry, schema, into=model("pydantic", "Row", a=Literal["S"]))
    with pytest.raises(errors.SchemaMismatchError, match="symbol L"):
        carry(AvroSerializer(registry, schema), {"a": "L"}, reader)
    with pytest.raises(errors.SchemaMismatchError, match="symbol S"):
        AvroDeserializer(registry, schema, into=model("pydantic", "Row", a=Literal["s", "l"]))


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_a_json_tag_or_symbol_is_a_mismatch_only_if_its_schema_allows_it(registry, carry, style):
    Cat, Dog, Fish = (model(style, name, kind=Literal[name]) for name in ("Cat", "Dog", "Fish"))
    schema = model("pydantic", "Home", pet=Cat | Dog | Fish, size=Literal["S", "XL"]).model_json_schema()
    writer = JsonSerializer(registry, schema)
    reader = JsonDeserializer(registry, into=model(style, "Home", pet=Cat | Dog, size=Size))
    for kind, size in (("Fish", "S"), ("Cat", "XL")):
        with pytest.raises(errors.SchemaMismatchError):
            carry(writer, {"pet": {"kind": kind}, "size": size}, reader)
    for kind, size in (("Dgo", "S"), (None, "S"), ("Cat", "?")):
        with pytest.raises(errors.SerializationError):
            carry(writer, {"pet": {"kind": kind}, "size": size}, reader)


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
def test_a_new_json_tag_is_a_mismatch_inside_a_dict_and_beside_a_wrong_type(registry, carry, style):
    Cat, Dog, Fish = (model(style, name, kind=Literal[name], price=float) for name in ("Cat", "Dog", "Fish"))
    writer = JsonSerializer(registry, model("pydantic", "Home", pets=dict[str, Cat | Dog | Fish]).model_json_schema())
    Home = model(style, "Home", pets=dict[str, Annotated[Cat | Dog, pydantic.Discriminator("kind")]])
    with pytest.raises(errors.SchemaMismatchError, match="no class for the tag"):
        carry(writer, {"pets": {"a": Fish(kind="Fish", price=Decimal(1))}}, JsonDeserializer(registry, into=Home))


def test_a_new_class_in_a_json_schemas_union_does_not_become_an_old_one(registry, carry):
    Paid, Lost = model("pydantic", "Paid", id=int), model("pydantic", "Lost", place=str)
    Refund = model("pydantic", "Refund", id=int, why=(str, ""))
    writer = JsonSerializer(registry, pydantic.TypeAdapter(Paid | Lost | Refund).json_schema())
    reader = JsonDeserializer(registry, into=Paid | Lost)
    assert carry(writer, Paid(id=1), reader) == Paid(id=1)
    with pytest.raises(errors.SchemaMismatchError, match="the name of Refund"):
        carry(writer, Refund(id=1, why=""), reader)


def test_a_dict_finds_its_record_by_its_symbols_and_without_its_nulls(registry, context):
    tags = {name: {"type": "enum", "name": f"{name}Tag", "symbols": [name]} for name in ("Cat", "Dog")}
    writer = AvroSerializer(registry, [record(name, kind=tags[name], age=["null", "int"]) for name in tags])
    assert writer.serialize({"kind": "Dog"}, context)[5:] == b"\2\0\0"

    nullable = record("Nullable", age=["null", "int"])
    for number, rival in enumerate([record("Default", age=("int", 0)), {"type": "map", "values": "int"}]):
        assert AvroSerializer(registry, [nullable, rival]).serialize({}, SerializationContext(f"e{number}"))[5] == 2


def test_pydantic_validates_the_json_of_a_unions_class(registry, carry):
    Paid = model("pydantic", "Paid", at=datetime | str, count=pydantic.StrictInt)
    writer = JsonSerializer(registry, Paid.model_json_schema())
    reader = JsonDeserializer(registry, into=Paid | model("pydantic", "Lost", reason=str))
    paid = Paid(at=datetime(2026, 5, 4, tzinfo=UTC), count=7)
    assert carry(writer, paid, reader) == paid
    with pytest.raises(errors.SerializationError, match="valid integer"):
        carry(writer, {"at": "soon", "count": "7"}, reader)


def test_json_chooses_a_class_by_the_names_that_pydantic_reads(registry, carry):
    Paid = model("pydantic", "Paid", cents=(int, pydantic.Field(validation_alias="total")))
    reader = JsonDeserializer(registry, into=Paid | model("pydantic", "Lost", why=(str, "")))
    assert carry(JsonSerializer(registry, {}), {"total": 5}, reader) == Paid(total=5)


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
        data = JsonSerializer(registry, schema | {"properties": dict.fromkeys(value, {})}).serialize(value, context)
        return JsonDeserializer(registry, into=into).deserialize(data, context)

    Paid = dataclasses.make_dataclass("OrderPaid", [("id", int), ("coupon", str, "")])
    Lost = model("pydantic", "Lost", id=int)
    for title, kind in (("shop.OrderPaid", Paid), ("Order Paid", Paid), ("Lost", Lost)):
        assert read({"title": title}, Paid | Lost, id=1) == kind(id=1)
    for schema, reason in (({"title": "Sent"}, "the name of Sent"), ({}, "fits OrderPaid and Lost")):
        with pytest.raises(errors.SchemaMismatchError, match=reason):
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


def test_protobuf_checks_the_type_of_the_message(registry, context, register, messages, carry):
    prefix, Order = register(PROTO, "PROTOBUF"), messages["shop.Order"]
    Line = type(Order().gift)
    reader = ProtobufDeserializer(registry, Line)
    for config in (LATEST, {}):
        assert carry(ProtobufSerializer(registry, Line, config=config), Line(size="L"), reader) == Line(size="L")
    with pytest.raises(errors.SchemaMismatchError, match="shop.Other, not shop.Order.Line"):
        reader.deserialize(prefix + b"\0", context)
    for data, reason in ((b"\2\x20", "no message of its schema"), (b"\xfe\xff\xff\x07", "indexes are invalid")):
        with pytest.raises(errors.SerializationError, match=reason):
            reader.deserialize(prefix + data, context)
    with pytest.raises(errors.SerializationError, match="expected the message shop.Order.Line, but got dict"):
        ProtobufSerializer(registry, Line).serialize({}, context)
    with pytest.raises(errors.SerializationError, match="PROTOBUF, not AVRO"):
        AvroDeserializer(registry).deserialize(prefix, context)


def test_protobuf_reads_only_a_message_with_its_name_or_a_former_one(registry, context, register, messages):
    def read(index, **options):
        return ProtobufDeserializer(registry, Other, **options).deserialize(prefix + index + b"\n\1a", context)

    Other = messages["shop.Other"]
    text = '\ufeffsyntax = "proto3";\r\npackage old;\r\nmessage Refund {}\r\nmessage Other {}\r\n'
    prefix = register(text, "PROTOBUF")
    assert read(b"\2\2") == Other(id="a")
    for names in ([], ["new.Refund"]):
        with pytest.raises(errors.SchemaMismatchError, match="old.Refund, not shop.Other.*former_names"):
            read(b"\0", former_names=names)
    assert read(b"\0", former_names=["Refund"]) == read(b"\0", former_names=["A", "old.Refund"]) == Other(id="a")
    with pytest.raises(TypeError, match="former_names"):
        read(b"\0", former_names="Refund")


@pytest.mark.parametrize("kind", ["avro", "json"])
def test_a_schema_may_be_saved_by_windows_and_avro_may_have_comments(registry, carry, kind):
    if kind == "json":
        text = '\ufeff{"title": "Row",\r\n"type": "object"}\r\n\r\n'
        assert carry(JsonSerializer(registry, text, config=VALIDATING), {}, JsonDeserializer(registry)) == {}
        return
    fields = json.dumps(record("Row", url=("string", 'http://a/*b*/"')))[1:]
    text = f'\ufeff// "Größe\r\n{{/* a\r\n// b */{fields} // the end'
    assert carry(AvroSerializer(registry, text), {}, AvroDeserializer(registry, text)) == {"url": 'http://a/*b*/"'}
    with pytest.raises(errors.IllegalArgumentError, match="line 3 column 5"):
        AvroSerializer(registry, "/*\n\n*/ {")


def test_avro_refuses_a_uuid_that_would_come_back_as_text(registry, context):
    def carry(hint, kind, value):
        Ref, context.topic = model("pydantic", "Ref", id=hint), uuid.uuid4().hex
        data = AvroSerializer(registry, record("Ref", id=kind)).serialize(Ref(id=value), context)
        return AvroDeserializer(registry, into=Ref).deserialize(data, context).id

    key = uuid.UUID(int=7)
    for kind, value in ((["long", "string"], key), ("string", key), ("string", Decimal(1))):
        with pytest.raises(errors.SerializationError, match="id: a .* would come back as a str"):
            carry(int | str | uuid.UUID | Decimal, kind, value)
    assert carry(int | str | uuid.UUID, ["long", "string"], "text") == "text"
    assert carry(int | str | uuid.UUID, ["long", UUID], key) == key
    assert carry(int | uuid.UUID, ["long", "string"], key) == key


@pytest.mark.parametrize("is_list", [False, True])
def test_avro_takes_a_serializers_number_only_in_the_unit_of_its_field(registry, carry, is_list):
    def write(serialize):
        hint = Annotated[datetime, pydantic.PlainSerializer(serialize)]
        Event = model("pydantic", "Event", at=list[hint] if is_list else hint | None)
        return carry(writer, Event(at=value), AvroDeserializer(registry))["at"]

    at = datetime(2027, 1, 8, tzinfo=UTC)
    value = [at] if is_list else at
    writer = AvroSerializer(registry, record("Event", at=array(TIME) if is_list else ["null", TIME]))
    assert write(lambda at: int(at.timestamp() * 1000)) == value
    for serialize in (lambda at: int(at.timestamp()), lambda at: at.timestamp()):
        with pytest.raises(errors.SerializationError, match="at: .*not its timestamp-millis"):
            write(serialize)


def test_avro_checks_a_serializers_unit_between_dates_and_timestamps(registry, context):
    def write(kind, value, number):
        context.topic = uuid.uuid4().hex
        Event = model("pydantic", "Event", at=Annotated[type(value), pydantic.PlainSerializer(lambda _: number)])
        data = AvroSerializer(registry, record("Event", at=kind)).serialize(Event(at=value), context)
        return AvroDeserializer(registry).deserialize(data, context)["at"]

    at = datetime(2027, 1, 8, tzinfo=UTC)
    seconds = int(at.timestamp())
    assert write(DATE, at.replace(hour=23), seconds // 86400) == at.date()
    assert write(TIME, at.date(), seconds * 1000) == at
    for kind, value in ((DATE, at), (TIME, at.date())):
        with pytest.raises(errors.SerializationError, match="at: .*not its"):
            write(kind, value, seconds)


@pytest.mark.parametrize("hint", [None, datetime, int])
@pytest.mark.parametrize("kind", [DATE, TIME | {"logicalType": "local-timestamp-millis"}])
def test_avro_reads_no_time_with_another_meaning(registry, context, register, kind, hint):
    reader = AvroDeserializer(registry, record("Row", at=TIME), into=hint and model("dataclass", "Row", at=hint))
    with pytest.raises(errors.SchemaMismatchError, match=f"at: cannot convert {kind['logicalType']} to timestamp"):
        reader.deserialize(register(record("Row", at=kind)) + b"\2", context)


@pytest.mark.parametrize("number", ["1234567890.1234567891", "-0.10000000000000000001", "1e-400"])
def test_json_finds_a_long_number_wherever_a_decimal_is(registry, context, register, number):
    def read(into, form):
        return JsonDeserializer(registry, into=into).deserialize(prefix + (form % number).encode(), context)

    prefix, exact = register({}, "JSON"), Decimal(number)
    assert read(model("pydantic", "Row", price=Decimal), '{"price" :\n%s}').price == exact
    assert read(model("pydantic", "Row", größe=Decimal), '{"gr\\u00f6\\u00dfe": %s}').größe == exact
    assert read(model("pydantic", "Row", prices=list[Decimal]), '{"prices": [1, %s]}').prices == [1, exact]
    assert read(pydantic.RootModel[Decimal], "%s").root == exact
    Row = model("pydantic", "Row", line=pydantic.SerializeAsAny[model("pydantic", "Line", price=Decimal)])
    assert read(Row, '{"line": {"price": %s}}').line.price == exact


def test_json_parses_only_once_unless_a_decimal_is_long(registry, carry, monkeypatch):
    Row = model("pydantic", "Row", price=Decimal, id=str, micros=int, rates=list[float])
    row = Row(price="0.12345678901234567", id="550e8400-e29b", micros=1767225600000000, rates=[1 / 3])
    monkeypatch.setattr("klamm.serdes.json._decode_exactly", None)
    assert carry(JsonSerializer(registry, {}), row, JsonDeserializer(registry, into=Row)) == row


def test_json_gives_a_decimals_validator_a_number(registry, context, register):
    Row = model("pydantic", "Row", price=Annotated[Decimal, pydantic.BeforeValidator(lambda v: round(v, 2))])
    data = register({}, "JSON") + b'{"price": 19.989999999999998}'
    assert JsonDeserializer(registry, into=Row).deserialize(data, context).price == Decimal("19.99")


def test_json_keeps_all_digits_of_a_pydantic_decimal(registry, context, register):
    Line = model("pydantic", "Line", price=Decimal | None, rate=float, rest=Any)
    Order = model("pydantic", "Order", lines=list[Line], taxes=dict[str, Decimal])
    number = "1234567890.1234567891"
    text = '{"lines": [{"price": N, "rate": N, "rest": N}], "taxes": {"a": N, "b": 0.1}}'.replace("N", number)
    line = Line(price=number, rate=float(number), rest=float(number))
    prefix, order = register({}, "JSON"), Order(lines=[line], taxes={"a": number, "b": "0.1"})
    for into, form, value in ((Order, "%s", order), (list[Order], "[%s]", [order])):
        assert JsonDeserializer(registry, into=into).deserialize(prefix + (form % text).encode(), context) == value
    reader = JsonDeserializer(registry, into=model("pydantic", "Row", price=Decimal | str))
    with pytest.raises(errors.SerializationError, match="price: pydantic would round"):
        reader.deserialize(prefix + b'{"price": %s}' % number.encode(), context)


def test_json_refuses_a_subclass_whose_fields_pydantic_would_drop(registry, carry):
    def write(hint, value):
        Order = model("pydantic", "Order", payment=hint)
        return carry(JsonSerializer(registry, {}), Order(payment=value), JsonDeserializer(registry))["payment"]

    Payment = model("pydantic", "Payment", cents=int)
    Card = pydantic.create_model("Card", __base__=Payment, last4=str)
    card = Card(cents=1, last4="4242")
    holders = (Payment | None, card), (list[Payment], [card]), (pydantic.RootModel[dict[str, Payment]], {"a": card})
    for hint, value in holders:
        with pytest.raises(errors.SerializationError, match="payment: pydantic has dropped Card.last4"):
            write(hint, value)
    for hint in (pydantic.SerializeAsAny[Payment], Payment | Card, Any):
        assert write(hint, card) == {"cents": 1, "last4": "4242"}
    assert write(Payment, pydantic.create_model("Cash", __base__=Payment)(cents=1)) == {"cents": 1}


def test_json_takes_a_field_for_any_pydantic_model(registry, carry):
    Bound = TypeVar("Bound", bound=pydantic.BaseModel)

    class Envelope(pydantic.BaseModel, Generic[Bound]):
        body: Bound | None = None
        price: Decimal = Decimal(1)

    Open = model("pydantic", "Open", body=pydantic.SerializeAsAny[pydantic.BaseModel] | None, price=Decimal)
    writer, body = JsonSerializer(registry, {}), model("pydantic", "Body", id=int)(id=1)
    for kind in (Envelope, Open):
        assert carry(writer, kind(body=body, price=2), JsonDeserializer(registry)) == {"body": {"id": 1}, "price": "2"}
        assert carry(writer, kind(body=None, price=2), JsonDeserializer(registry, into=kind)).price == 2
    with pytest.raises(errors.SerializationError, match="body: pydantic has dropped Body.id"):
        carry(writer, model("pydantic", "Closed", body=pydantic.BaseModel)(body=body), JsonDeserializer(registry))


def test_json_takes_a_subclass_whose_fields_are_left_out_on_purpose(registry, carry):
    Payment = model("pydantic", "Payment", cents=int)

    class Card(Payment):
        last4: str | None = pydantic.Field(None, exclude_if=lambda value: value is None)

    class Order(pydantic.BaseModel):
        open: pydantic.SerializeAsAny[Payment]
        many: pydantic.SerializeAsAny[list[Payment]]
        annotated: Annotated[Payment, pydantic.PlainSerializer(lambda value: {"ref": 1}, when_used="json")]
        decorated: Payment

        @pydantic.field_serializer("decorated", when_used="json")
        def refer(self, value):
            return {"ref": 2}

    card = Card(cents=1)
    order = Order(open=card, many=[card], annotated=card, decorated=card)
    written = {"open": {"cents": 1}, "many": [{"cents": 1}], "annotated": {"ref": 1}, "decorated": {"ref": 2}}
    assert carry(JsonSerializer(registry, {}), order, JsonDeserializer(registry)) == written


@pytest.mark.parametrize("kind", ["avro", "json"])
def test_pydantics_error_quotes_no_key_that_looks_like_a_field(registry, carry, kind):
    Row = model("pydantic", "Row", cards=dict[str, model("pydantic", "Card", cents=pydantic.PositiveInt)])
    schema = record("Row", cards={"type": "map", "values": record("Card", cents="long")})
    writer, reader = {
        "avro": (AvroSerializer(registry, schema), AvroDeserializer(registry, into=Row)),
        "json": (JsonSerializer(registry, {}), JsonDeserializer(registry, into=Row)),
    }[kind]
    with pytest.raises(errors.SerializationError, match=re.escape("$.cards[*].cents: ")):
        carry(writer, {"cards": {"alice_smith": {"cents": -1}}}, reader)


@pytest.mark.parametrize(
    "rule",
    [{"additionalProperties": False}, {"additionalProperties": False, "patternProperties": {"^a": {}}}]
    + [{"unevaluatedProperties": False}, {"propertyNames": {"maxLength": 3}}, {"propertyNames": False}],
)
def test_a_json_schemas_error_quotes_no_key(rule):
    schema = {"$schema": "https://json-schema.org/draft/2020-12/schema", "properties": {"card": rule}}
    assert_hides_the_data(lambda: json_validator(schema)({"card": {"4242@x.org": 1}}), r"\$\.card", ValueError)


def assert_hides_the_data(call, field, kind=errors.KafkaError):
    with pytest.raises(kind, match=field) as caught:
        call()
    chain = "".join(traceback.format_exception(caught.value, limit=0))
    assert "4242" not in chain


@pytest.mark.parametrize("style", ["dataclass", "pydantic"])
@pytest.mark.parametrize("hint", [int, Size, uuid.UUID, datetime, Decimal, dict[int, int], dict[str, int]])
def test_a_deserializers_error_quotes_no_data(registry, context, register, style, hint):
    text = "4242x".ljust(32, "0")
    data = register({}, "JSON") + json.dumps({"card": {text: text} if hint.__name__ == "dict" else text}).encode()
    reader = JsonDeserializer(registry, into=model(style, "Row", card=hint))
    assert_hides_the_data(lambda: reader.deserialize(data, context), "card")
    assert_hides_the_data(lambda: reader.deserialize(data[:20], context), "(?i)string")


@pytest.mark.parametrize(
    "kind, value",
    [("int", 424242424242), ("float", 4242e60), (SIZE, "4242"), (UUID, "4242x".ljust(32)), (MONEY, Decimal("0.4242"))],
)
def test_an_avro_serializers_error_quotes_no_data(registry, context, kind, value):
    writer = AvroSerializer(registry, record("Row", card=kind))
    assert_hides_the_data(lambda: writer.serialize({"card": value}, context), "card")


@pytest.mark.parametrize("value", ["4242", {"4242": 4242}, {"4242": math.nan}, [b"4242"]])
def test_a_json_serializers_error_quotes_no_data(registry, context, value):
    schema = {"properties": {"card": {"type": "object", "additionalProperties": {"maximum": 1}}}}
    writer = JsonSerializer(registry, schema, config=VALIDATING)
    assert_hides_the_data(lambda: writer.serialize({"card": value}, context), r"\$\.card")


def test_protobuf_indexes_may_count_groups(registry, context, register, messages):
    text = """syntax = "proto2"; package shop; message Order {
        optional group A = 1 {} oneof one { group B = 2 {} } message Line {} }"""
    Line = type(messages["shop.Order"]().gift)
    data = register(text, "PROTOBUF") + b"\4\0\4"
    assert ProtobufDeserializer(registry, Line).deserialize(data, context) == Line()


class LabeledRow(collections.UserList):
    """Like a row in pandas, it iterates over its values."""

    def keys(self):
        return ["a"]


@pytest.mark.parametrize(
    "value", [pydantic.SecretStr("a"), math.nan, {math.inf}, "\ud800", numpy.datetime64(1, "ns"), LabeledRow([1])]
)
def test_json_refuses_a_value_that_it_cannot_write(registry, context, value):
    Row, writer = model("dataclass", "Row", a=Any), JsonSerializer(registry, {})
    assert writer.serialize(Row(a={1: numpy.ones(1) > 0}), context)[5:] == b'{"a":{"1":[true]}}'
    with pytest.raises(errors.SerializationError):
        writer.serialize(Row(a=[value]), context)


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
    [(None, "1e999"), (int, "1e-999"), (Literal[1], "true")]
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
            with pytest.raises(errors.SerializationError, match="recursion limit exceeded"):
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
