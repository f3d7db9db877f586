#include "schemas/formats/protobuf_json.h"

#include "base/format.h"

namespace klamm::formats {

WireType wireTypeOf(const Field& field) {
  switch (field.type()) {
    case Field::TYPE_DOUBLE:
    case Field::TYPE_FIXED64:
    case Field::TYPE_SFIXED64:
      return WireType::Fixed64;
    case Field::TYPE_FLOAT:
    case Field::TYPE_FIXED32:
    case Field::TYPE_SFIXED32:
      return WireType::Fixed32;
    case Field::TYPE_STRING:
    case Field::TYPE_BYTES:
    case Field::TYPE_MESSAGE:
      return WireType::Sized;
    case Field::TYPE_GROUP:
      return WireType::GroupStart;
    default:
      return WireType::Varint;
  }
}

JsonForm jsonFormOf(const pb::Descriptor& type) {
  if (!standardProto(type.file()->name())) return JsonForm::Object;
  const std::string_view name = type.name();
  if (name == "Timestamp" || name == "Duration" || name == "FieldMask") return JsonForm::Text;
  if (name == "Struct" || name == "ListValue" || type.file()->name() == "google/protobuf/wrappers.proto")
    return JsonForm::OnlyField;
  if (name == "Value") return JsonForm::Value;
  return name == "Any" ? JsonForm::Any : JsonForm::Object;
}

std::unique_ptr<pb::Message> newCompiledMessage(const pb::Descriptor& type) {
  const pb::Descriptor* compiled = standardProto(type.file()->name())->message_type(type.index());
  return std::unique_ptr<pb::Message>(pb::MessageFactory::generated_factory()->GetPrototype(compiled)->New());
}

[[nodiscard]] const pb::Descriptor* typeOfUrl(const pb::Descriptor& root, std::string_view url) {
  const std::string name(url.substr(url.rfind('/') + 1));
  if (const pb::Descriptor* type = root.file()->pool()->FindMessageTypeByName(name)) return type;
  constexpr std::size_t kMaxStandardName = 64;  // the lookup takes quadratic time
  if (name.size() > kMaxStandardName || !name.starts_with("google.protobuf.")) return nullptr;
  return pb::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
}

std::unexpected<Error> BadField::in(const pb::Descriptor& root) const {
  return invalidValue(formatted("{}{}: {}", root.name(), path, problem));
}

void checkMessageDepth(int depth) {
  constexpr int kMaxDepth = 100;  // as in Google's parsers
  if (depth > kMaxDepth) throw BadField{formatted("messages nest more than {} levels deep", kMaxDepth)};
}

}  // namespace klamm::formats
