#pragma once
// JSON with a JSON Schema, in the Schema Registry's wire format. Link klamm::serdes. T is any type that JsonCodec
// accepts. schema_registry.h describes when serializers and deserializers block and what they throw.
// Threading: the factories and their results are thread-safe.

#include <klamm/detail/cxx20.h>

#include <klamm/detail/schema_serdes.h>
#include <klamm/json_codec.h>
#include <klamm/serdes/schema_registry.h>

#include <memory>
#include <string>
#include <string_view>

namespace klamm {

namespace detail {

/// Threading: stateless.
struct JsonFormat {
  template <class T>
  static void write(UntypedSerializer& untyped, const SerializationContext& context, const T& value, Bytes& out) {
    const std::string text = JsonCodec<T>::encode(value);
    untyped.serialize(context, &text, out);
  }
  template <class T>
  static T read(UntypedDeserializer& untyped, const DeserializationContext& context, BytesView bytes) {
    return JsonCodec<T>::decode(asText(untyped.deserialize(context, bytes, nullptr)));
  }
};

}  // namespace detail

/// Returns a serializer that writes with `schema`. `overrides` replaces serializer keys of the registry's Config.
/// Blocks only to fetch the schema's references.
///
/// Unless json.fail.invalid.schema is false, the serializer refuses a value that does not match, and names the field.
/// It knows the keywords of drafts 4 to 7, and does not check "format". A "$ref" holds a JSON pointer, the name of a
/// reference, or both. Validation uses about 200 KiB of stack at most, and refuses a value that needs more. That can
/// happen after dozens of levels of a recursive schema, or after hundreds of characters for a pattern that RE2 does not
/// support, such as one with a lookahead. Bounds are compared as doubles, and integers from 2^63 are rounded for all
/// checks.
///
/// Throws IllegalArgumentException if the schema is invalid or cannot be validated. Throws ConfigException for an
/// invalid setting, or if validation is on and Klamm was built without valijson.
template <class T = nlohmann::json>
[[nodiscard]] std::shared_ptr<SchemaSerializer<T>> jsonSerializer(const SchemaRegistry& registry, const Schema& schema,
                                                                  const Config& overrides = {}) {
  return std::make_shared<detail::FormatSerializer<T, detail::JsonFormat>>(
      detail::jsonTextSerializer(registry, schema, overrides));
}

/// Takes the text of a schema without references.
template <class T = nlohmann::json>
[[nodiscard]] std::shared_ptr<SchemaSerializer<T>> jsonSerializer(const SchemaRegistry& registry,
                                                                  std::string_view schema,
                                                                  const Config& overrides = {}) {
  return jsonSerializer<T>(registry, Schema{SchemaType::Json, std::string(schema)}, overrides);
}

/// Returns a deserializer for records that name any JSON schema. It does not validate them.
template <class T = nlohmann::json>
[[nodiscard]] std::shared_ptr<Deserializer<T>> jsonDeserializer(const SchemaRegistry& registry) {
  return std::make_shared<detail::FormatDeserializer<T, detail::JsonFormat>>(
      detail::payloadFinder(registry, SchemaType::Json));
}

}  // namespace klamm
