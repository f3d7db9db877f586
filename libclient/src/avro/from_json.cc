#include "avro/from_json.h"

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "avro/avro.h"
#include "avro/binary.h"
#include "avro/decimal.h"
#include "base/text.h"

namespace klamm::avro {
namespace {

JsonTree::Type jsonTypeOf(AvroType type) {
  switch (type) {
    case AvroType::Null:
      return JsonTree::Type::Null;
    case AvroType::Boolean:
      return JsonTree::Type::Boolean;
    case AvroType::Int:
    case AvroType::Long:
    case AvroType::Float:
    case AvroType::Double:
      return JsonTree::Type::Number;
    case AvroType::Array:
      return JsonTree::Type::Array;
    case AvroType::Record:
    case AvroType::Map:
      return JsonTree::Type::Object;
    default:
      return JsonTree::Type::String;
  }
}

/// Encodes input or a default. A default never names a union's branch and, as in Java, may have unknown fields.
class JsonEncoder : public BinaryOutput {
 public:
  JsonEncoder(Bytes& out, std::size_t& budget, bool isDefault)
      : BinaryOutput(out), budget_(budget), isDefault_(isDefault) {}

  bool field(const Field& each, const JsonTree& json) { return write(*each.type, json) || inField(each.name); }

  bool write(const Node& node, const JsonTree& json) {
    if (!spend(kValueCost + json.text.size())) return false;
    if (node.type == AvroType::Union) return branch(node, json);
    if (node.type == AvroType::Float || node.type == AvroType::Double) return real(node, json);
    if (isDecimalNumber(node, json)) return decimal(node, json.text);
    if (json.type != jsonTypeOf(node.type)) return mismatch(node, json);
    switch (node.type) {
      case AvroType::Null:
        return true;
      case AvroType::Boolean:
        return writeRaw(json.text == "true");
      case AvroType::Int:
      case AvroType::Long: {
        const auto value = parseDecimal<std::int64_t>(json.text);
        return value ? writeInteger(node, *value) : mismatch(node, json);
      }
      case AvroType::Bytes:
      case AvroType::Fixed:
        return bytes(node, json.text);
      case AvroType::Record:
        return enter() && record(node, json) && leave();
      case AvroType::Array:
      case AvroType::Map:
        return enter() && items(node, json) && leave();
      default:
        return writeText(node, json.text);
    }
  }

 private:
  using Json = JsonTree::Type;

  bool spend(std::size_t cost) {
    budget_ -= std::min(cost, budget_);
    return budget_ > 0 || refuse("the value's defaults and unions expand beyond the limit");
  }

  bool mismatch(const Node& node, const JsonTree& json) {
    if (json.type == Json::Array || json.type == Json::Object)
      return expected(node, json.type == Json::Array ? "an array" : "an object");
    return expected(node, json.type == Json::String ? excerpt(json.text) : json.text.substr(0, 40));
  }

  bool real(const Node& node, const JsonTree& json) {
    constexpr double kInfinity = std::numeric_limits<double>::infinity();
    if (json.type == Json::Number) return writeReal(node, json.number);
    if (json.text == "NaN") return writeReal(node, std::numeric_limits<double>::quiet_NaN());
    if (json.text == "Infinity" || json.text == "-Infinity")
      return writeReal(node, json.text[0] == '-' ? -kInfinity : kInfinity);
    if (isDefault_) {  // Java accepts "0.0"
      if (const auto quoted = JsonTree::parse(json.text, 0); quoted && quoted->type == Json::Number)
        return writeReal(node, quoted->number);
    }
    return mismatch(node, json);
  }

  bool isDecimalNumber(const Node& node, const JsonTree& json) const {
    return node.isDecimal() && json.type == Json::Number && !isDefault_;
  }

  bool decimal(const Node& node, std::string_view number) {
    const auto digits = unscaledText(node, number);
    if (!digits) return refuse("{}", digits.error().context());
    if (!spend(node.size + digits->size() * digits->size() / 32)) return false;
    const auto raw = decimalBytes(*digits, node.size);
    return raw ? writeText(node, asText(*raw)) : refuse("{}", raw.error().context());
  }

  /// Like Java, takes any string as a default: wide characters become '?', and a fixed value is padded or cut.
  bool bytes(const Node& node, std::string_view utf8) {
    std::string raw;
    for (std::size_t i = 0; i < utf8.size(); ++i) {
      const auto first = static_cast<unsigned char>(utf8[i]);
      if (first > 0xC3 && !isDefault_)
        return refuse("each character stands for one byte, so it must be U+0000 to U+00FF");
      if ((first & 0xC0) == 0x80) continue;
      raw += static_cast<char>(first < 0x80 ? first : first > 0xC3 ? '?' : first << 6 | (utf8[i + 1] & 0x3F));
    }
    if (!isDefault_ && node.isDecimal() && isMistakenText(node, raw))
      return refuse("a string holds the bytes of a decimal; write {} without quotes", excerpt(raw));
    if (!isDefault_) return writeText(node, raw);
    if (node.type == AvroType::Bytes) return writeString(raw);
    if (!spend(node.size)) return false;
    raw.resize(node.size);
    return writeFixed(raw);
  }

  bool items(const Node& node, const JsonTree& json) {
    if (!json.items.empty()) writeCount(json.items.size());
    for (std::size_t i = 0; i < json.items.size(); ++i) {
      const JsonTree& item = json.items[i];
      if (node.type == AvroType::Map) writeString(item.key);
      if (!spend(item.key.size()) || !write(*node.children[0], item))
        return node.type == AvroType::Map ? inEntry(item.key) : inItem(i);
    }
    return writeCount(0);
  }

  bool record(const Node& node, const JsonTree& json) {
    if (!spend(node.fields.size())) return false;
    std::vector<const JsonTree*> values(node.fields.size());
    for (const JsonTree& item : json.items) {
      if (!spend(1 + item.key.size())) return false;
      const std::size_t index = node.find(item.key);
      if (index != kNone) values[index] = &item;
      if (index == kNone && !isDefault_) return unknown(node, item.key);
    }
    for (std::size_t i = 0; i < values.size(); ++i) {
      const Field& each = node.fields[i];
      if (values[i] == nullptr && each.defaultJson == nullptr) return missing(each);
      if (values[i] == nullptr && !isDefault_) {
        if (!spend(each.defaultBytes.size())) return false;
        writeFixed(asText(each.defaultBytes));
      } else if (!field(each, values[i] != nullptr ? *values[i] : *each.defaultJson)) {
        return false;
      }
    }
    return true;
  }

  /// Returns the round in which a plain value tries this branch, or -1. Input first tries the types that lose least.
  int roundOf(const Node& node, const JsonTree& json) const {
    if (isDecimalNumber(node, json)) return 1;
    const AvroType type = node.type;
    const bool isReal = type == AvroType::Float || type == AvroType::Double;
    if (jsonTypeOf(type) != json.type) return isReal && json.type == Json::String && !isDefault_ ? 2 : -1;
    if (isDefault_) return 0;
    if (type == AvroType::Float) return 2;
    return isReal || type == AvroType::Bytes || type == AvroType::Fixed || type == AvroType::Map ? 1 : 0;
  }

  bool branch(const Node& node, const JsonTree& json) {
    const std::size_t position = mark();
    const std::size_t depth = depth_;
    std::optional<Problem> closest;
    const auto attempt = [&](std::size_t index, const JsonTree& value) {
      if (budget_ == 0) return false;
      if (writeCount(index) && write(*node.children[index], value)) return true;
      if (!closest || budget_ == 0 || problem_.path.size() > closest->path.size()) closest = problem_;
      rewind(position);
      depth_ = depth;
      return false;
    };
    if (!isDefault_ && json.type == Json::Object && json.items.size() == 1) {
      const std::size_t index = node.find(json.items[0].key);
      if (index != kNone && attempt(index, json.items[0])) return true;
    }
    if (!spend(node.children.size())) return false;
    for (int round = 0; round < 3; ++round)
      for (std::size_t i = 0; i < node.children.size(); ++i)
        if (roundOf(*node.children[i], json) == round && attempt(i, json)) return true;
    if (!closest) return mismatch(node, json);
    problem_ = *closest;
    return false;
  }

  std::size_t& budget_;
  bool isDefault_;
};

}  // namespace

Status encodeDefault(const Node& record, const Field& field, std::size_t& budget, Bytes& out) {
  JsonEncoder encoder(out, budget, true);
  return encoder.finish(encoder.field(field, *field.defaultJson), record);
}

Status fromJson(const AvroSchema& schema, std::string_view json, Bytes& out) {
  const auto tree = JsonTree::parse(json);
  if (!tree) return fail(ErrorCode::SerializationFailed, tree.error().context());
  std::size_t budget = AvroLimits().baseBytes + 64 * json.size();
  JsonEncoder encoder(out, budget, false);
  return encoder.finish(encoder.write(Access::root(schema), *tree), Access::root(schema));
}

}  // namespace klamm::avro
