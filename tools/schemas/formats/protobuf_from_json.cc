#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/util/json_util.h>

#include <bit>
#include <cmath>
#include <limits>
#include <map>
#include <optional>
#include <set>

#include "avro/decimal.h"
#include "avro/logical.h"
#include "base/encoding.h"
#include "base/format.h"
#include "base/text.h"
#include "json/json.h"
#include "schemas/formats/protobuf_json.h"

namespace klamm::formats {
namespace {

[[noreturn]] void refuse(std::string_view wanted) { throw BadField{formatted("expected {}", wanted)}; }

void putVarint(std::string& out, std::uint64_t value) {
  for (; value > 0x7f; value >>= 7) out += static_cast<char>(value | 0x80);
  out += static_cast<char>(value);
}

void putField(std::string& out, std::uint64_t number, WireType type, std::string_view value) {
  putVarint(out, number << 3 | static_cast<unsigned>(type));
  if (type == WireType::Sized) putVarint(out, value.size());
  out += value;
  if (type == WireType::GroupStart) putField(out, number, WireType::GroupEnd, {});
}

/// Numbers may be in quotes.
double realOf(const Field& field, const JsonTree& json) {
  if (json.type == JsonType::Number) return json.number;
  if (json.text == "NaN") return std::numeric_limits<double>::quiet_NaN();
  if (json.text == "Infinity") return std::numeric_limits<double>::infinity();
  if (json.text == "-Infinity") return -std::numeric_limits<double>::infinity();
  const auto inner = JsonTree::parse(json.text, 1);
  if (!inner || inner->type != JsonType::Number) refuse(typeOf(field));
  return inner->number;
}

template <class Integer>
std::uint64_t integerOf(const Field& field, const JsonTree& json) {
  auto value = parseDecimal<Integer>(json.text);
  if (!value) value = parseDecimal<Integer>(avro::unscaledText(json.text, 20, 0).value_or(""));  // such as 1e3
  if (!value) refuse(typeOf(field));
  return static_cast<std::uint64_t>(*value);
}

bool takesNull(const Field& field) {
  if (field.enum_type()) return field.enum_type()->full_name() == "google.protobuf.NullValue";
  return field.message_type() && jsonFormOf(*field.message_type()) == JsonForm::Value;
}

/// Readers of a closed enum treat an undeclared number as a missing field.
bool allowsNumber(const pb::EnumDescriptor& type, std::uint64_t number) {
#if GOOGLE_PROTOBUF_VERSION < 4023000
  const bool isClosed = type.file()->syntax() != pb::FileDescriptor::SYNTAX_PROTO3;
#else
  const bool isClosed = type.is_closed();
#endif
  return !isClosed || type.FindValueByNumber(static_cast<std::int32_t>(number)) != nullptr;
}

std::uint64_t bitsOf(const Field& field, const JsonTree& json) {
  switch (field.cpp_type()) {
    case Field::CPPTYPE_ENUM:
      if (json.type == JsonType::Null && takesNull(field)) return 0;
      if (const auto* known = field.enum_type()->FindValueByName(json.text)) return known->number();
      if (!allowsNumber(*field.enum_type(), integerOf<std::int32_t>(field, json))) refuse(typeOf(field));
      [[fallthrough]];
    case Field::CPPTYPE_INT32:
      return integerOf<std::int32_t>(field, json);
    case Field::CPPTYPE_UINT32:
      return integerOf<std::uint32_t>(field, json);
    case Field::CPPTYPE_INT64:
      return integerOf<std::int64_t>(field, json);
    case Field::CPPTYPE_UINT64:
      return integerOf<std::uint64_t>(field, json);
    case Field::CPPTYPE_DOUBLE:
      return std::bit_cast<std::uint64_t>(realOf(field, json));
    case Field::CPPTYPE_FLOAT: {
      const double real = realOf(field, json);
      if (std::isfinite(real) && std::isinf(static_cast<float>(real))) refuse("float");
      return std::bit_cast<std::uint32_t>(static_cast<float>(real));
    }
    default:
      if (json.text != "true" && json.text != "false") refuse("bool");  // a map's keys are in quotes
      return json.text == "true" ? 1 : 0;
  }
}

/// Reads {"$raw": bytes}.
std::optional<std::string> rawContent(const JsonTree& json) {
  const JsonTree* raw = json.items.size() == 1 ? json.find(avro::kRawTag) : nullptr;
  return raw && raw->type == JsonType::String ? bytesOfJson(raw->text) : std::nullopt;
}

/// Reads a string that is not UTF-8, or a NaN with a payload.
std::string rawBytes(const Field& field, const JsonTree& json) {
  const auto bytes = rawContent(json);
  if (bytes && (field.type() == Field::TYPE_STRING || (field.type() == Field::TYPE_FLOAT && bytes->size() == 4) ||
                (field.type() == Field::TYPE_DOUBLE && bytes->size() == 8)))
    return *bytes;
  refuse(typeOf(field));
}

std::string scalarBytes(const Field& field, const JsonTree& json) {
  const WireType type = wireTypeOf(field);
  if (json.type == JsonType::Object) return rawBytes(field, json);
  if (type == WireType::Sized) {
    if (json.type != JsonType::String) refuse("a string");
    if (field.type() == Field::TYPE_STRING) return json.text;
    auto bytes = fromBase64(json.text);
    if (!bytes) bytes = fromBase64Url(json.text);
    if (!bytes) refuse("base64");
    return *std::move(bytes);
  }
  std::uint64_t bits = bitsOf(field, json);
  if (field.type() == Field::TYPE_SINT32 || field.type() == Field::TYPE_SINT64) bits = (bits << 1) ^ (0 - (bits >> 63));
  std::string out;
  if (type == WireType::Varint)
    putVarint(out, bits);
  else
    for (int left = type == WireType::Fixed32 ? 4 : 8; left > 0; --left, bits >>= 8) out += static_cast<char>(bits);
  return out;
}

const Field* fieldNamed(const pb::Descriptor& type, const std::string& name) {
  if (const Field* usual = type.FindFieldByCamelcaseName(name); usual && usual->json_name() == name) return usual;
  for (int i = 0; i < type.field_count(); ++i)
    if (type.field(i)->json_name() == name) return type.field(i);
  if (!name.starts_with('[') || !name.ends_with(']')) return type.FindFieldByName(name);
  const Field* extension = type.file()->pool()->FindExtensionByName(name.substr(1, name.size() - 2));
  return extension && extension->containing_type() == &type ? extension : nullptr;
}

/// Returns the field of google.protobuf.Value that holds this type.
const char* valueFieldFor(JsonType type) {
  switch (type) {
    case JsonType::Null:
      return "null_value";
    case JsonType::Boolean:
      return "bool_value";
    case JsonType::Number:
      return "number_value";
    case JsonType::String:
      return "string_value";
    case JsonType::Array:
      return "list_value";
    default:
      return "struct_value";
  }
}

class ProtoEncoder {
 public:
  explicit ProtoEncoder(const pb::Descriptor& root) : root_(root) {}

  std::string message(const pb::Descriptor& type, const JsonTree& json) {
    ++depth_;
    checkMessageDepth(depth_);
    std::string out;
    switch (jsonFormOf(type)) {
      case JsonForm::Text:
        out = text(type, json);
        break;
      case JsonForm::OnlyField:
        out = member(*type.field(0), json);
        break;
      case JsonForm::Value:
        out = member(*type.FindFieldByName(valueFieldFor(json.type)), json);
        break;
      case JsonForm::Any:
        out = any(type, json);
        break;
      case JsonForm::Object:
        out = object(type, json, nullptr);
    }
    --depth_;
    return out;
  }

 private:
  static std::string text(const pb::Descriptor& type, const JsonTree& json) {
    const auto compiled = newCompiledMessage(type);
    if (const auto raw = rawContent(json); raw && type.name() == "FieldMask" && compiled->ParseFromString(*raw))
      return *raw;
    std::string literal;
    std::string printed;  // only printing checks the range
    appendJsonText(literal, json.text);
    // libprotobuf would drop the digits after the nanoseconds.
    const std::string_view fraction = std::string_view(json.text).substr(json.text.find('.') + 1);
    if (type.name() != "FieldMask" && json.text.find('.') != std::string::npos &&
        fraction.substr(0, fraction.find_first_not_of("0123456789")).find_first_not_of('0', 9) != std::string::npos)
      refuse("at most 9 digits after the point");
    // libprotobuf would expand the mask "a(b,c)" to "a.b,a.c", without a limit.
    if (json.type != JsonType::String || json.text.find('(') != std::string::npos ||
        !pb::util::JsonStringToMessage(literal, compiled.get()).ok() ||
        !pb::util::MessageToJsonString(*compiled, &printed).ok()) {
      if (type.name() == "Timestamp") refuse(R"(a time such as "2026-01-31T12:00:00Z")");
      refuse(type.name() == "Duration" ? R"(a duration such as "1.5s")" : R"(paths such as "a.b,c")");
    }
    return compiled->SerializeAsString();
  }

  std::string any(const pb::Descriptor& type, const JsonTree& json) {
    if (json.type == JsonType::Object && json.items.empty()) return {};
    const JsonTree* url = json.find("@type");
    if (!url) refuse(R"(an object with "@type")");
    std::string out = member(*type.field(0), *url);
    if (const JsonTree* bytes = json.find("@bytes"); bytes && json.items.size() == 2)
      return out + member(*type.field(1), *bytes);
    const pb::Descriptor* inner = typeOfUrl(root_, url->text);
    if (!inner) refuse("a type of this schema or its imports");
    const bool isObject = jsonFormOf(*inner) == JsonForm::Object;
    const JsonTree* value = json.find("value");
    if (!isObject && (!value || json.items.size() != 2)) refuse(R"("@type" and "value")");
    const std::string bytes = isObject ? object(*inner, json, url) : message(*inner, *value);
    if (!bytes.empty()) putField(out, 2, WireType::Sized, bytes);
    return out;
  }

  /// Writes fields in the order of their numbers, so that equal keys go to the same partition.
  std::string object(const pb::Descriptor& type, const JsonTree& json, const JsonTree* skipped) {
    if (json.type != JsonType::Object) refuse("an object");
    if (const JsonTree* item = json.repeatedItem()) throw BadField{"the field appears twice", '.' + item->key};
    std::map<int, std::string> members;
    std::map<int, std::string> chosen;
    pb::UnknownFieldSet unknown;
    for (const JsonTree& item : json.items) {
      if (&item == skipped) continue;
      try {
        const Field* field = fieldNamed(type, item.key);
        if (!field && item.key == "@bytes") {
          const auto bytes = item.type == JsonType::String ? fromBase64(item.text) : std::nullopt;
          if (!bytes || !unknown.ParseFromString(*bytes)) refuse("Protobuf fields in base64");
          members[std::numeric_limits<int>::max()] = *bytes;
          continue;
        }
        if (!field) throw BadField{formatted("{} has no such field", type.full_name())};
        if (item.type == JsonType::Null && (field->is_repeated() || !takesNull(*field))) continue;
        if (!members.emplace(field->number(), member(*field, item)).second) throw BadField{"the field appears twice"};
        if (const auto* oneof = field->containing_oneof(); oneof && !chosen.emplace(oneof->index(), item.key).second)
          throw BadField{formatted("oneof '{}' already has '{}'", oneof->name(), chosen[oneof->index()])};
      } catch (BadField& bad) {
        bad.path = formatted(".{}{}", item.key, bad.path);
        throw;
      }
    }
    for (int i = 0; i < unknown.field_count(); ++i) {  // a reader would let these replace the named fields
      const int number = unknown.field(i).number();
      const Field* field = type.FindFieldByNumber(number);
      const auto* oneof = field ? field->containing_oneof() : nullptr;
      if (members.contains(number) || (oneof && chosen.contains(oneof->index())))
        throw BadField{formatted("field {} would replace a field that is given by name", number), ".@bytes"};
    }
    for (const Field* field : fieldsOf(type))
      if (field->is_required() && !members.contains(field->number()))
        throw BadField{"the required field is missing", formatted(".{}", field->name())};
    std::string out;
    for (const auto& [number, bytes] : members) out += bytes;
    return out;
  }

  /// Returns a field with its tags.
  std::string member(const Field& field, const JsonTree& json) {
    if (field.is_repeated()) return repeated(field, json);
    const std::string bytes = single(field, json);
    const WireType type = wireTypeOf(field);
    const bool isDefault = type == WireType::Sized ? bytes.empty() : bytes.find_first_not_of('\0') == std::string::npos;
    std::string out;
    if (!isDefault || field.has_presence() || field.containing_type()->options().map_entry())
      putField(out, field.number(), type, bytes);
    return out;
  }

  std::string repeated(const Field& field, const JsonTree& json) {
    if (json.type != (field.is_map() ? JsonType::Object : JsonType::Array))
      refuse(field.is_map() ? "an object" : "an array");
    std::string out;
    std::string packed;
    std::set<std::string> keys;
    for (const JsonTree& item : json.items) {
      try {
        if (field.is_map() && !keys.insert(keyOf(field, item)).second) throw BadField{"the key appears twice"};
        if (field.is_packed())
          packed += single(field, item);
        else
          putField(out, field.number(), wireTypeOf(field), single(field, item));
      } catch (BadField& bad) {
        bad.path = formatted(
            "[{}]{}", field.is_map() ? '"' + item.key + '"' : std::to_string(&item - json.items.data()), bad.path);
        throw;
      }
    }
    if (!packed.empty()) putField(out, field.number(), WireType::Sized, packed);
    return out;
  }

  std::string single(const Field& field, const JsonTree& json) {
    const pb::Descriptor* type = field.message_type();
    if (!type) return scalarBytes(field, json);
    if (!field.is_map()) return message(*type, json);
    return keyOf(field, json) + member(*type->field(1), json);
  }

  std::string keyOf(const Field& map, const JsonTree& entry) {
    return member(*map.message_type()->field(0), {.type = JsonType::String, .text = entry.key});
  }

  const pb::Descriptor& root_;
  int depth_ = 0;
};

}  // namespace

Result<std::string> protoFromJson(const pb::Descriptor& type, std::string_view json) {
  KLAMM_TRY_ASSIGN(const JsonTree tree, parseValue(json));
  try {
    return ProtoEncoder(type).message(type, tree);
  } catch (const BadField& bad) {
    return bad.in(type);
  }
}

}  // namespace klamm::formats
