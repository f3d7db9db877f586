#pragma once
// JSON with a JSON Schema, in the Schema Registry's wire format. Link klamm::serdes. T is any type that JsonCodec
// accepts. schema_registry.h describes when serializers and deserializers block and what they throw.
// Threading: the factories and their results are thread-safe.

#include <klamm/detail/cxx23.h>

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
/// With json.fail.invalid.schema=true, the serializer refuses a value that does not match, and names the field. It
/// knows drafts 4 to 2020-12, by default 7, and does not check "format". It cannot validate against a schema with:
/// - unevaluatedProperties, unevaluatedItems, $dynamicRef, $recursiveRef, or a keyword of another draft.
/// - A $ref to a URL that is not one of the schema's references. Klamm never downloads one.
/// - A pattern that RE2 cannot run, such as lookahead or a backreference, or with syntax that ECMA-262 lacks.
///
/// Throws IllegalArgumentException if the schema is not JSON, or if validation is on and cannot use the schema. Throws
/// ConfigException for an invalid setting.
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
  return std::make_shared<detail::FormatDeserializer<T, detail::JsonFormat>>(detail::jsonPayloadFinder(registry));
}

}  // namespace klamm
