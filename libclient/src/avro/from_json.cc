// Converts JSON to binary data. The JSON is either a user's input, in one of the two styles, or a field's default in a
// schema. Input that could mean two different values is refused, because a guess would silently store the wrong one.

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
#include "avro/logical.h"
#include "base/encoding.h"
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

/// Describes a value without quoting it.
std::string_view kindOf(const JsonTree& json) {
  if (json.type == JsonTree::Type::Number)
    return parseDecimal<std::int64_t>(json.text) ? "an integer" : "a number that is not a 64-bit integer";
  static constexpr std::string_view kNames[] = {"null", "a boolean", "", "a string", "an array", "an object"};
  return kNames[static_cast<std::size_t>(json.type)];
}

/// Returns true if a number that fits both branches belongs in the first.
bool isMorePrecise(const Node& first, const Node& second) {
  if (jsonTypeOf(first.type) != JsonTree::Type::Number || !first.logicalType.empty()) return false;
  return second.type == AvroType::Float || (second.type == AvroType::Double && first.type != AvroType::Float);
}

/// Returns the content of {"$raw": ...}, or nullptr.
const JsonTree* rawContent(const JsonTree& json) { return json.items.size() == 1 ? json.find(kRawTag) : nullptr; }

bool isRawList(const JsonTree& json) {
  return json.type == JsonTree::Type::Array && json.items.size() % 2 == 1 && json.items[0].text == kRawTag;
}

/// Encodes a user's input or a field's default. Defaults have their own rules: they never name a union's branch, never
/// use "$raw" and, as in Java, may have unknown fields.
class JsonEncoder : public BinaryOutput {
 public:
  JsonEncoder(Bytes& out, std::size_t& budget, std::optional<JsonStyle> style)
      : BinaryOutput(out), budget_(budget), isDefault_(!style), isReadable_(style == JsonStyle::Readable) {}

  bool field(const Field& each, const JsonTree& json) { return write(*each.type, json) || inField(each.name); }

  bool write(const Node& node, const JsonTree& json) {
    if (!spend(kValueCost + json.text.size())) return false;
    if (node.type == AvroType::Union) return branch(node, json);
    if (isDefault_) return plain(node, json);
    if (jsonTypeOf(node.type) == Json::Object) {
      if (isRawList(json)) return enter() && rawList(node, json) && leave();
      if (const JsonTree* item = json.repeatedItem()) return repeated(node, item->key);
    } else if (const JsonTree* content = rawContent(json)) {
      return raw(node, *content);
    }
    if (node.isDecimal() && json.type == Json::Number) return decimal(node, json.text);
    const LogicalType logical = isReadable_ ? logicalTypeOf(node) : LogicalType();
    return logical.kind == Kind::None ? plain(node, json) : readable(node, logical, json);
  }

 private:
  using Json = JsonTree::Type;
  using Kind = LogicalType::Kind;

  bool plain(const Node& node, const JsonTree& json) {
    if (node.type == AvroType::Float || node.type == AvroType::Double) return real(node, json);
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
        return isDefault_ ? defaultBytes(node, json.text) : bytes(node, json.text);
      case AvroType::Record:
        return enter() && record(node, json) && leave();
      case AvroType::Array:
      case AvroType::Map:
        return enter() && items(node, json) && leave();
      default:
        return writeText(node, json.text);
    }
  }

  bool spend(std::size_t cost) {
    budget_ -= std::min(cost, budget_);
    if (budget_ > 0) return true;
    return refuse("the value's defaults and unions expand beyond the limit");
  }

  bool mismatch(const Node& node, const JsonTree& json) { return expected(node, kindOf(json)); }

  bool repeated(const Node& node, std::string_view key) {
    if (node.type == AvroType::Map) return refuse("a key appears twice");
    return refuse("the key {} appears twice", excerpt(key));
  }

  bool real(const Node& node, const JsonTree& json) {
    constexpr double kInfinity = std::numeric_limits<double>::infinity();
    if (isDefault_ && json.type == Json::Number && json.text == "-0") return writeReal(node, 0);  // as in Java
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

  bool readable(const Node& node, const LogicalType& logical, const JsonTree& json) {
    if (logical.kind == Kind::Opaque)
      return refuse(R"(this {} has no readable form; write its bytes as {{"$raw":"..."}})", node.logicalType);
    if (json.type == Json::String && logical.kind == Kind::Decimal) return decimal(node, json.text);
    if (json.type == Json::String && logical.kind == Kind::Uuid) {
      if (const auto uuid = uuidBytes(json.text)) return writeText(node, node.names ? asText(*uuid) : json.text);
    } else if (json.type == Json::String) {
      if (const auto time = parseTime(logical, json.text)) return writeLong(*time);
    }
    if (json.type == Json::Number && logical.kind != Kind::Uuid)
      return refuse(R"(a number has no unit; write a {} such as "{}", or the stored number as {{"$raw":NUMBER}})",
                    node.logicalType, logical.example);
    return refuse(R"(expected a {} such as "{}")", node.logicalType, logical.example);
  }

  /// Writes what is stored, without the checks of a logical type or of UTF-8.
  bool raw(const Node& node, const JsonTree& json) {
    const bool isReal = node.type == AvroType::Float || node.type == AvroType::Double;
    if (node.type == AvroType::Int || node.type == AvroType::Long) return plain(node, json);
    if (!isReal && (jsonTypeOf(node.type) != Json::String || node.type == AvroType::Enum))
      return expected(node, "an object");
    const auto content = json.type == Json::String ? bytesOfJson(json.text) : std::nullopt;
    if (!content) return refuse("a raw value must be a string with one character, U+0000 to U+00FF, for each byte");
    if (!spend(content->size())) return false;
    if (!isReal && node.type != AvroType::Fixed) return writeString(*content);
    const std::size_t realSize = node.type == AvroType::Float ? sizeof(float) : sizeof(double);
    const std::size_t size = isReal ? realSize : node.size;
    if (content->size() != size) return refuse("expected {} bytes, but got {}", size, content->size());
    return writeFixed(*content);
  }

  /// A map keeps its keys as they are. A record has all its fields, in their order.
  bool rawList(const Node& node, const JsonTree& json) {
    static const Node keyType = [] {
      Node string;
      string.type = AvroType::String;
      return string;
    }();
    const std::size_t count = json.items.size() / 2;
    const bool isMap = node.type == AvroType::Map;
    if (!isMap && count != node.fields.size()) return refuse("a raw record must have all its fields");
    if (isMap && count > 0) writeCount(count);
    for (std::size_t i = 0; i < count; ++i) {
      const JsonTree& key = json.items[2 * i + 1];
      const JsonTree& value = json.items[2 * i + 2];
      if (isMap && !(write(keyType, key) && write(*node.children[0], value))) return inItem(i);
      if (!isMap && key.text != node.fields[i].name) return refuse("a raw record must have its fields in order");
      if (!isMap && !field(node.fields[i], value)) return false;
    }
    if (isMap) writeCount(0);
    return true;
  }

  bool decimal(const Node& node, std::string_view number) {
    const auto digits = unscaledText(number, node.precision, node.scale);
    if (!digits) return refuse("{}", digits.error().context());
    if (!spend(node.size + digits->size() * digits->size() / 32)) return false;
    const auto content = decimalBytes(*digits, node.size);
    return content ? writeText(node, asText(*content)) : refuse("{}", content.error().context());
  }

  bool bytes(const Node& node, std::string_view utf8) {
    const auto content = bytesOfJson(utf8);
    if (!content) return refuse("each character stands for one byte, so it must be U+0000 to U+00FF");
    if (node.isDecimal() && isMistakenText(node, *content))
      return refuse("a string holds the bytes of a decimal; write the number without quotes");
    return writeText(node, *content);
  }

  /// Like Java, takes any string: wide characters become '?', and a fixed value is padded or cut.
  bool defaultBytes(const Node& node, std::string_view utf8) {
    std::string content;
    for (std::size_t i = 0; i < utf8.size(); ++i) {
      const auto first = static_cast<unsigned char>(utf8[i]);
      if ((first & 0xC0) != 0x80) content += first < 0x80 ? utf8[i] : bytesOfJson(utf8.substr(i, 2)).value_or("?")[0];
    }
    if (node.type == AvroType::Bytes) return writeString(content);
    if (!spend(node.size)) return false;
    content.resize(node.size);
    return writeFixed(content);
  }

  bool items(const Node& node, const JsonTree& json) {
    if (!json.items.empty()) writeCount(json.items.size());
    for (std::size_t i = 0; i < json.items.size(); ++i) {
      const JsonTree& item = json.items[i];
      if (node.type == AvroType::Map) writeString(item.key);
      if (!spend(item.key.size()) || !write(*node.children[0], item))
        return node.type == AvroType::Map ? inEntry() : inItem(i);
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

  bool branch(const Node& node, const JsonTree& json) {
    if (isDefault_ || json.type == Json::Null) return matchingBranch(node, json);
    const Node* optional = optionalBranch(node);
    const JsonTree* content = json.type == Json::Object && json.items.size() == 1 ? json.items.data() : nullptr;
    const std::size_t index = content != nullptr ? node.find(content->key) : kNone;
    if (optional != nullptr) {
      const bool isWrapped = index != kNone && node.children[index] == optional;
      return optionalValue(node, *optional, json, isWrapped ? content : nullptr);
    }
    if (index != kNone) return writeCount(index) && write(*node.children[index], *content);
    if (json.type != Json::Object && !isRawList(json)) return matchingBranch(node, json);
    return refuse(R"(an object in the union {} needs its branch's name, as in {{"NAME": value}})", node.describe());
  }

  /// Writes the value of a union of null and `type`. `content` is set if the value may be a wrapper.
  bool optionalValue(const Node& node, const Node& type, const JsonTree& json, const JsonTree* content) {
    if (content != nullptr && jsonTypeOf(type.type) == Json::Object) {
      const bool mayBeMember = type.type == AvroType::Map || type.find(content->key) != kNone;
      const bool mayBeWrapper = content->type == Json::Object || (!isReadable_ && isRawList(*content));
      if (isReadable_ && mayBeMember && mayBeWrapper)
        return refuse(R"({0} could be a union's wrapper or a key; leave out the wrapper, or write ["$raw",{0},...])",
                      excerpt(content->key));
      if (!mayBeWrapper) content = nullptr;
    }
    const JsonTree& value = content != nullptr ? *content : json;
    // A decimal's string holds its digits in the readable style, and its bytes in the standard style. Here the wrapper,
    // or its absence, suggests one style while the caller has named the other.
    if (type.isDecimal() && value.type == Json::String && isReadable_ == (content != nullptr))
      return refuse("the string could be a decimal's digits or its bytes; write the number without quotes");
    return writeCount(node.find(type.label())) && write(type, value);
  }

  /// A default takes the first branch that fits. Input must fit only one, except that a number takes the most precise.
  bool matchingBranch(const Node& node, const JsonTree& json) {
    if (!spend(node.children.size())) return false;
    const std::size_t position = mark();
    const std::size_t depth = depth_;
    std::optional<Problem> closest;
    std::size_t match = kNone;
    for (std::size_t i = 0; i < node.children.size(); ++i) {
      const Node& type = *node.children[i];
      const bool hasJsonType = jsonTypeOf(type.type) == json.type;
      const bool isScalar = json.type == Json::String || json.type == Json::Number;
      if (!hasJsonType && (isDefault_ || !isScalar)) continue;
      if (writeCount(i) && write(type, json)) {
        if (isDefault_ || !isScalar) return true;
        if (match == kNone || isMorePrecise(type, *node.children[match]))
          match = i;
        else if (!isMorePrecise(*node.children[match], type))
          return refuse(R"(the value fits both {0} and {1}; name the branch, as in {{"{0}": value}})",
                        node.children[match]->label(), type.label());
      } else if (budget_ == 0) {
        return false;
      } else if (hasJsonType && (!closest || problem_.path.size() > closest->path.size())) {
        closest = problem_;
      }
      rewind(position);
      depth_ = depth;
    }
    if (match != kNone) return writeCount(match) && write(*node.children[match], json);
    if (!closest) return mismatch(node, json);
    problem_ = *closest;
    return false;
  }

  std::size_t& budget_;
  bool isDefault_;
  bool isReadable_;
};

}  // namespace

Status encodeDefault(const Node& record, const Field& field, std::size_t& budget, Bytes& out) {
  JsonEncoder encoder(out, budget, std::nullopt);
  const bool isWritten = encoder.field(field, *field.defaultJson);
  return encoder.finish(isWritten, record);
}

Status fromJson(const AvroSchema& schema, std::string_view json, JsonStyle style, Bytes& out) {
  const auto tree = JsonTree::parse(json);
  if (!tree) return fail(ErrorCode::SerializationFailed, tree.error().context());
  std::size_t budget = AvroLimits().baseBytes + 64 * json.size();
  JsonEncoder encoder(out, budget, style);
  const bool isWritten = encoder.write(Access::root(schema), *tree);
  return encoder.finish(isWritten, Access::root(schema));
}

}  // namespace klamm::avro
