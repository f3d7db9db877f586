#include <klamm/serdes/avro.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "avro/codec.h"
#include "base/bytes.h"
#include "serdes/serializers.h"

namespace klamm::detail {
namespace {

AvroSchema parseAvroSource(const serdes::SchemaSource& source, AvroValidation validation) {
  return serdes::orThrow(serdes::parseAvro(source, validation));
}

using WriteValue = decltype(serdes::PayloadWriter::write);

/// Turns a function that writes with the application's schema, `own`, into one that writes with the registry's,
/// `chosen`. If the two really differ, each value is encoded with `own`, read as `chosen`, and encoded again.
WriteValue converting(const WriteValue& write, const AvroSchema& own, const AvroSchema& chosen) {
  const avro::Node& from = AvroAccess::root(own);
  const avro::Node& to = AvroAccess::root(chosen);
  if (avro::isSameType(from, to)) return write;
  const std::size_t branch = to.type == AvroType::Union ? to.find(from.label()) : avro::kNone;
  if (branch != avro::kNone && avro::isSameType(from, *to.children[branch]))
    return [write, branch](const void* value, Bytes& out) {
      ByteWriter(out).writeVarint(zigzag(static_cast<std::int64_t>(branch)));
      write(value, out);
    };
  const auto plan = std::make_shared<const avro::ResolutionPlan>(own, chosen, avro::Resolution::Exact);
  if (const Status status = plan->checkLogicalTypes(); !status) throwError(status.error());
  return [write, plan, writer = AvroWriter<>(chosen)](const void* value, Bytes& out) {
    constexpr AvroLimits kOwnData = {.baseBytes = 64U << 20U, .expansion = 1024};
    Bytes data;
    write(value, data);
    AvroValue converted;
    const Status status = avro::decode(plan->root(), {.kind = AvroShape::Kind::Value}, data, kOwnData, &converted);
    if (!status) throwError({ErrorCode::SerializationFailed, status.error().context()});
    writer.write(converted, out);
  };
}

// Confluent's clients write a value of the schema "bytes" without its length.

serdes::PayloadWriter avroPayloadWriter(const WriteValue& write, const AvroSchema& schema) {
  if (schema.type() != AvroType::Bytes) return {write};
  return {[write](const void* value, Bytes& out) {
    const auto start = static_cast<std::ptrdiff_t>(out.size());
    write(value, out);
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
  const auto configured =
      serdes::WriterSettings::from(serdes::serializerConfig(registry, overrides), SerializationRole::Value);
  const bool registers = configured && configured->choice == serdes::WriterSettings::Choice::Register;
  const AvroSchema own = parseAvroSource(serdes::ownSource(registry, schema, SchemaType::Avro),
                                         registers ? AvroValidation::Strict : AvroValidation::Lenient);
  const WriteValue write = [writer = UntypedAvroWriter(type, own)](const void* value, Bytes& out) {
    writer.write(value, out);
  };
  const auto forOther = [own, write](const serdes::SchemaSource& source, const serdes::WriterSettings& settings) {
    const AvroSchema other = parseAvroSource(source, AvroValidation::Lenient);
    if (const auto reasons = other.incompatibilities(own); settings.strict && !reasons.empty())
      throwError({ErrorCode::SerializationFailed, "it cannot read the serializer's schema: " + reasons.front()});
    return avroPayloadWriter(converting(write, own, other), other);
  };
  return serdes::makeSerializer(registry, overrides,
                                {.request = {.schema = schema},
                                 .recordName = own.fullName(),
                                 .own = avroPayloadWriter(write, own),
                                 .forOther = forOther});
}

std::unique_ptr<UntypedDeserializer> untypedAvroDeserializer(const SchemaRegistry& registry, AvroShape::Describe type,
                                                             const Schema* schema, AvroLimits limits) {
  std::optional<UntypedAvroReader> own;
  if (schema != nullptr) {
    const auto source = serdes::ownSource(registry, *schema, SchemaType::Avro);
    own.emplace(type, parseAvroSource(source, AvroValidation::Lenient), limits);
  }
  return serdes::makeDeserializer(registry, SchemaType::Avro, [own, type, limits](const serdes::SchemaSource& source) {
    const AvroSchema writer = parseAvroSource(source, AvroValidation::Lenient);
    return avroPayloadReader(own ? own->forWriter(writer) : UntypedAvroReader(type, writer, limits), writer);
  });
}

}  // namespace klamm::detail
