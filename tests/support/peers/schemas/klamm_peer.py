"""Exchanges orders with klamm.serdes; see ../README.md."""

import itertools
import json
import pathlib
import sys

from google.protobuf.json_format import MessageToDict

import klamm
from klamm.serdes import SchemaRegistry
from klamm.serdes.avro import AvroDeserializer, AvroSerializer
from klamm.serdes.json import JsonDeserializer, JsonSerializer
from klamm.serdes.protobuf import ProtobufDeserializer, ProtobufSerializer

from confluent_peer import order_class

Order = order_class()


def codec(url, kind, form):
    forms = {f"{role}.schema.id.serializer": form for role in ("key", "value")}
    registry = SchemaRegistry({"schema.registry.url": url} | forms)
    if kind == "protobuf":
        return ProtobufSerializer(registry, Order), ProtobufDeserializer(registry, Order)
    if kind == "avro":
        return AvroSerializer(registry, pathlib.Path("order.avsc").read_text()), AvroDeserializer(registry)
    return JsonSerializer(registry, pathlib.Path("order.json").read_text()), JsonDeserializer(registry)


def main(action, bootstrap, url, *topics):
    config, pairs = {"bootstrap.servers": bootstrap}, list(map(json.loads, sys.stdin))
    for topic in topics:
        write, read = codec(url, *topic.split("-")[:2])
        if action == "produce":
            with klamm.Producer(config, key_serializer=write, value_serializer=write) as producer:
                for pair in pairs:
                    key, value = (part and Order(**part) for part in pair) if topic.startswith("protobuf") else pair
                    producer.send(topic, value, key=key)
            continue
        with klamm.Consumer(config, key_deserializer=read, value_deserializer=read) as consumer:
            consumer.assign([(topic, 0)])
            consumer.seek((topic, 0), 0)
            for record in itertools.islice(consumer.records(timeout=60), len(pairs)):
                print(json.dumps([record.key, record.value], default=MessageToDict))


main(*sys.argv[1:])
