#include "schemas/formats/parsed_schema.h"

#include <algorithm>

#include "avro/avro.h"
#include "base/bytes.h"
#include "schemas/formats/formats.h"

namespace klamm::formats {
namespace {

class AvroFormat final : public SingleTypeSchema {
 public:
  AvroFormat(AvroSchema schema, AvroStyle style) : schema_(std::move(schema)), style_(style) {}

  [[nodiscard]] std::string text(bool normalize) const override { return avro::printSchema(schema_, normalize); }
  [[nodiscard]] std::string recordName(const MessagePath& /*message*/) const override { return schema_.fullName(); }

  [[nodiscard]] std::vector<std::string> incompatibilities(const ParsedSchema& writer) const override {
    return schema_.incompatibilities(dynamic_cast<const AvroFormat&>(writer).schema_);
  }

  [[nodiscard]] Result<std::string> toJson(BytesView payload, const MessagePath& /*message*/,
                                           std::size_t maxBytes) const override {
    if (!isRaw()) return avro::toJson(schema_, payload, maxBytes, style_);
    Bytes withLength;
    ByteWriter(withLength).writeVarint(zigzag(static_cast<std::int64_t>(payload.size())));
    ByteWriter(withLength).writeBytes(payload);
    return avro::toJson(schema_, withLength, maxBytes, style_);
  }

  [[nodiscard]] Status fromJson(std::string_view json, const MessagePath& /*message*/, Bytes& out) const override {
    const auto before = std::ssize(out);
    KLAMM_TRY(avro::fromJson(schema_, json, style_, out));
    if (isRaw()) {
      const auto length = out.begin() + before;
      out.erase(length, std::find_if(length, out.end(), [](std::byte digit) { return digit < std::byte{0x80}; }) + 1);
    }
    return {};
  }

 private:
  /// Confluent's serializers write a value of the schema "bytes" without its length.
  [[nodiscard]] bool isRaw() const { return schema_.type() == AvroType::Bytes; }

  AvroSchema schema_;
  AvroStyle style_;
};

ParseResult parseAnyFormat(const serdes::SchemaSource& source, AvroValidation validation, AvroStyle style) {
  if (source.type == SchemaType::Protobuf) return parseProtobuf(source);
  if (source.type == SchemaType::Json) return parseJsonSchema(source);
  KLAMM_TRY_ASSIGN(AvroSchema schema, serdes::parseAvro(source, validation));
  return std::make_shared<AvroFormat>(std::move(schema), style);
}

}  // namespace

#ifndef KLAMM_HAS_PROTOBUF
ParseResult parseProtobuf(const serdes::SchemaSource& /*source*/) {
  return invalidSchema(
      "this build of Klamm has no Protobuf support: install libprotobuf-dev and libprotoc-dev, and build it again");
}
#endif

ParseResult parseSchema(const serdes::SchemaSource& source) {
  return parseAnyFormat(source, AvroValidation::Strict, AvroStyle::Readable);
}

ParseResult parseRegisteredSchema(const serdes::SchemaSource& source, AvroStyle style) {
  return parseAnyFormat(source, AvroValidation::Lenient, style);
}

Result<JsonTree> parseValue(std::string_view json) {
  auto tree = JsonTree::parse(json);
  if (!tree) return invalidValue(std::string(tree.error().context()));
  return tree;
}

}  // namespace klamm::formats
