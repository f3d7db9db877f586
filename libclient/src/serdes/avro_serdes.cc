#include <klamm/serdes/avro.h>

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "serdes/serializers.h"

namespace klamm::detail {
namespace {

AvroSchema parseAvroSource(const serdes::SchemaSource& source, AvroValidation validation) {
  std::vector<std::string_view> imports;
  for (const auto& import : source.imports) imports.emplace_back(import.text);
  return AvroSchema::parse(source.text, imports, validation);
}

// Confluent's clients write a value of the schema "bytes" without its length.

serdes::PayloadWriter avroPayloadWriter(AvroShape::Describe type, const AvroSchema& schema, AvroMatch match) {
  const UntypedAvroWriter writer(type, schema, match);
  if (schema.type() != AvroType::Bytes) return {[writer](const void* value, Bytes& out) { writer.write(value, out); }};
  return {[writer](const void* value, Bytes& out) {
    const auto start = static_cast<std::ptrdiff_t>(out.size());
    writer.write(value, out);
    auto lastOfLength = out.begin() + start;
    while (*lastOfLength >= std::byte{0x80}) ++lastOfLength;
    out.erase(out.begin() + start, lastOfLength + 1);
  }};
}

serdes::PayloadReader avroPayloadReader(const UntypedAvroReader& reader, const AvroSchema& writer) {
  if (writer.type() != AvroType::Bytes)
    return [reader](BytesView payload, void* value) { reader.read(payload, value); };
  return [reader](BytesView payload, void* value) {
    Bytes withLength;
    ByteWriter(withLength).writeVarint(zigzag(static_cast<std::int64_t>(payload.size())));
    ByteWriter(withLength).writeBytes(payload);
    reader.read(withLength, value);
  };
}

}  // namespace

std::unique_ptr<UntypedSerializer> untypedAvroSerializer(const SchemaRegistry& registry, AvroShape::Describe type,
                                                         const Schema& schema, const Config& overrides) {
  const AvroSchema own = parseAvroSource(serdes::ownSource(registry, schema, SchemaType::Avro), AvroValidation::Strict);
  const auto forOther = [own, type](const serdes::SchemaSource& source, const serdes::WriterSettings& settings) {
    const AvroSchema other = parseAvroSource(source, AvroValidation::Lenient);
    if (const auto reasons = other.incompatibilities(own); settings.strict && !reasons.empty())
      throwError({ErrorCode::SerializationFailed, "it cannot read the serializer's schema: " + reasons.front()});
    return avroPayloadWriter(type, other, AvroMatch::Evolved);
  };
  return serdes::makeSerializer(
      registry, overrides,
      {{.schema = schema}, own.fullName(), avroPayloadWriter(type, own, AvroMatch::Exact), forOther});
}

std::unique_ptr<UntypedDeserializer> untypedAvroDeserializer(const SchemaRegistry& registry, AvroShape::Describe type,
                                                             const Schema* schema, AvroLimits limits) {
  std::optional<UntypedAvroReader> own;
  if (schema != nullptr) {
    const auto source = serdes::ownSource(registry, *schema, SchemaType::Avro);
    own.emplace(type, parseAvroSource(source, AvroValidation::Strict), limits);
  }
  return serdes::makeDeserializer(registry, SchemaType::Avro, [own, type, limits](const serdes::SchemaSource& source) {
    const AvroSchema writer = parseAvroSource(source, AvroValidation::Lenient);
    return avroPayloadReader(own ? own->forWriter(writer) : UntypedAvroReader(type, writer, limits), writer);
  });
}

}  // namespace klamm::detail
