"""Serializers and deserializers that use a Schema Registry. They are thread-safe, and work in a forked child.

    from klamm.serdes import SchemaRegistry
    from klamm.serdes.avro import AvroSerializer

    registry = SchemaRegistry({"schema.registry.url": "http://localhost:8081"})
    producer = klamm.Producer(config, value_serializer=AvroSerializer(registry, schema))

The modules avro, protobuf and json need the extras klamm[avro], klamm[protobuf] and klamm[json].
"""

from ._http import SchemaRegistryError
from ._registry import RegisteredSchema, Schema, SchemaReference, SchemaRegistry

__all__ = ["RegisteredSchema", "Schema", "SchemaReference", "SchemaRegistry", "SchemaRegistryError"]
