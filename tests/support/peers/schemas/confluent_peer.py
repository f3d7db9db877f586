"""Exchanges orders with confluent-kafka's serializers; see ../README.md."""

import json
import pathlib
import subprocess
import sys

from confluent_kafka import Consumer, Producer, TopicPartition, schema_registry
from confluent_kafka.schema_registry import avro, json_schema, protobuf
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

ROLES = (MessageField.KEY, MessageField.VALUE)


def order_class():
    files = subprocess.check_output(["protoc", "--include_imports", "-o/dev/stdout", "order.proto"])
    basket = message_factory.GetMessages(descriptor_pb2.FileDescriptorSet.FromString(files).file)["shop.Basket"]
    return message_factory.GetMessageClass(basket.DESCRIPTOR.nested_types_by_name["Order"])


def protobuf_codec(registry, settings):
    order = order_class()
    write = protobuf.ProtobufSerializer(order, registry, settings)
    read = protobuf.ProtobufDeserializer(order, schema_registry_client=registry)
    return (
        lambda value, context: write(value and order(**value), context),
        lambda data, context: data and json_format.MessageToDict(read(data, context)),
    )


def codec(url, kind, form):
    """Returns a serializer and a deserializer. The deserializer gets the writer's schema from the registry."""
    registry = schema_registry.SchemaRegistryClient({"url": url})
    settings = {"schema.id.serializer": getattr(schema_registry, f"{form}_schema_id_serializer")}
    if kind == "protobuf":
        return protobuf_codec(registry, settings)
    if kind == "avro":
        text = pathlib.Path("order.avsc").read_text()
        return avro.AvroSerializer(registry, text, conf=settings), avro.AvroDeserializer(registry)
    write = json_schema.JSONSerializer(pathlib.Path("order.json").read_text(), registry, conf=settings)
    return write, json_schema.JSONDeserializer(None, schema_registry_client=registry)


def produce(bootstrap, topic, write, pairs):
    producer = Producer({"bootstrap.servers": bootstrap})
    for pair in pairs:
        headers = []
        key, value = (write(order, SerializationContext(topic, role, headers)) for order, role in zip(pair, ROLES))
        producer.produce(topic, value, key, headers=headers)
    assert producer.flush(60) == 0


def consume(bootstrap, topic, read, count):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "python", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    for record in consumer.consume(count, 60):
        parts = zip((record.key(), record.value()), ROLES)
        print(json.dumps([read(data, SerializationContext(topic, role, record.headers())) for data, role in parts]))
    consumer.close()


def main(action, bootstrap, url, *topics):
    pairs = [json.loads(line) for line in sys.stdin]
    for topic in topics:
        write, read = codec(url, *topic.split("-")[:2])
        if action == "produce":
            produce(bootstrap, topic, write, pairs)
        else:
            consume(bootstrap, topic, read, len(pairs))


if __name__ == "__main__":
    main(*sys.argv[1:])
