#pragma once
// Avro in the Schema Registry's wire format. Link klamm::serdes. avro_codec.h lists the C++ type for each Avro type.
//
//     struct Order { std::string item; std::int64_t cents; std::optional<std::string> note; };
//     KLAMM_AVRO_FIELDS(Order, item, cents, note);
//
//     klamm::Producer<std::string, Order> producer(config,
//         {.valueSerializer = klamm::avroSerializer<Order>(registry, schemaText)});
//     klamm::Consumer<std::string, Order> consumer(config,
//         {.valueDeserializer = klamm::avroDeserializer<Order>(registry, schemaText)});
//
// The factories throw IllegalArgumentException if the schema is invalid or T does not match it. They block only to
// fetch a schema's references. schema_registry.h describes when their results block and what they throw.
// Only a serializer that registers its schema parses it with AvroValidation::Strict.
// Threading: the factories and their results are thread-safe.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/export.h>
#include <klamm/detail/schema_serdes.h>
#include <klamm/serdes/avro_codec.h>
#include <klamm/serdes/schema_registry.h>

#include <concepts>
#include <memory>
#include <string>
#include <string_view>

namespace klamm {

namespace detail {

[[nodiscard]] KLAMM_EXPORT std::unique_ptr<UntypedSerializer> untypedAvroSerializer(const SchemaRegistry& registry,
                                                                                    AvroShape::Describe type,
                                                                                    const Schema& schema,
                                                                                    const Config& overrides);
[[nodiscard]] KLAMM_EXPORT std::unique_ptr<UntypedDeserializer> untypedAvroDeserializer(const SchemaRegistry& registry,
                                                                                        AvroShape::Describe type,
                                                                                        const Schema* schema,
                                                                                        AvroLimits limits);

/// Threading: stateless.
struct AvroFormat {
  template <class T>
  static void write(UntypedSerializer& untyped, const SerializationContext& context, const T& value, Bytes& out) {
    untyped.serialize(context, &value, out);
  }
  template <class T>
  static T read(UntypedDeserializer& untyped, const DeserializationContext& context, BytesView bytes) {
    T value{};
    untyped.deserialize(context, bytes, &value);
    return value;
  }
};

}  // namespace detail

/// Returns a serializer that writes with `schema`. `overrides` replaces serializer keys of the registry's Config; an
/// invalid one causes ConfigException. With use.latest.version or use.schema.id, values must still match `schema`.
/// Avro's schema resolution then converts them, which is slower if the schemas differ. Times and decimals get the
/// unit and the scale of the registry's schema.
template <class T = AvroValue>
[[nodiscard]] std::shared_ptr<SchemaSerializer<T>> avroSerializer(const SchemaRegistry& registry, const Schema& schema,
                                                                  const Config& overrides = {}) {
  return std::make_shared<detail::FormatSerializer<T, detail::AvroFormat>>(
      detail::untypedAvroSerializer(registry, &detail::describeAvro<T>, schema, overrides));
}

/// Takes the text of a schema without references.
template <class T = AvroValue>
[[nodiscard]] std::shared_ptr<SchemaSerializer<T>> avroSerializer(const SchemaRegistry& registry,
                                                                  std::string_view schema,
                                                                  const Config& overrides = {}) {
  return avroSerializer<T>(registry, Schema{SchemaType::Avro, std::string(schema)}, overrides);
}

/// Returns a deserializer that converts each record from its writer's schema to `schema`, which need not be registered.
/// It throws SchemaMismatchException for a record whose name is neither that of `schema` nor one of its aliases.
template <class T = AvroValue>
[[nodiscard]] std::shared_ptr<Deserializer<T>> avroDeserializer(const SchemaRegistry& registry, const Schema& schema,
                                                                AvroLimits limits = {}) {
  return std::make_shared<detail::FormatDeserializer<T, detail::AvroFormat>>(
      detail::untypedAvroDeserializer(registry, &detail::describeAvro<T>, &schema, limits));
}

/// Takes the text of a schema without references.
template <class T = AvroValue>
[[nodiscard]] std::shared_ptr<Deserializer<T>> avroDeserializer(const SchemaRegistry& registry, std::string_view schema,
                                                                AvroLimits limits = {}) {
  return avroDeserializer<T>(registry, Schema{SchemaType::Avro, std::string(schema)}, limits);
}

/// Returns a deserializer that reads each record as it was written.
template <std::same_as<AvroValue> T = AvroValue>
[[nodiscard]] std::shared_ptr<Deserializer<T>> avroDeserializer(const SchemaRegistry& registry,
                                                                AvroLimits limits = {}) {
  return std::make_shared<detail::FormatDeserializer<T, detail::AvroFormat>>(
      detail::untypedAvroDeserializer(registry, &detail::describeAvro<T>, nullptr, limits));
}

}  // namespace klamm
