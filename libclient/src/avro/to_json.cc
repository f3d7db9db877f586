// Converts binary data directly to JSON, without building a value. For a field of the type ["null", "string"]:
//
//     standard style   {"name": {"string": "Ann"}}     the JSON encoding of Avro's specification
//     readable style   {"name": "Ann"}                 also prints logical types as text; see logical.h
//
// from_json.cc must be able to restore the value. Whatever has no exact text is therefore printed with the tag "$raw".

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "avro/avro.h"
#include "avro/binary.h"
#include "avro/decimal.h"
#include "avro/logical.h"
#include "base/encoding.h"
#include "base/utf8.h"

namespace klamm::avro {
namespace {

class JsonDecoder : public BinaryInput {
 public:
  JsonDecoder(BytesView data, std::size_t maxBytes, JsonStyle style, std::string& out)
      : BinaryInput(data, {}), maxBytes_(maxBytes), isReadable_(style == JsonStyle::Readable), out_(out) {}

  /// `isBare` is true for a union's value without a wrapper.
  bool print(const Node& node, bool isBare = false) { return value(node, isBare) && fits(0); }

 private:
  using Kind = LogicalType::Kind;

  bool fits(std::size_t more) {
    if (out_.size() + more <= maxBytes_) return true;
    return refuse("the JSON exceeds {} bytes", maxBytes_);
  }

  bool put(std::string_view part) {
    out_ += part;
    return true;
  }

  bool text(std::string_view content, bool isBytes = false) {
    if (!fits(content.size()) || !spend(content.size())) return false;
    if (isBytes)
      appendJsonBytes(out_, content);
    else
      appendJsonText(out_, content);
    return true;
  }

  bool openRaw() { return put("{") && text(kRawTag) && put(":"); }
  bool raw(std::string_view bytes) { return openRaw() && text(bytes, /*isBytes=*/true) && put("}"); }
  bool string(std::string_view bytes) { return isUtf8(bytes) ? text(bytes) : raw(bytes); }

  template <class T>
  bool real() {
    std::string_view bytes;
    if (!readFixed(sizeof(T), bytes)) return false;
    const auto number = load<T>(bytes.data());
    if (isUnusualNan(number)) return raw(bytes);
    appendJsonReal(out_, number, sizeof number == sizeof(float));
    return true;
  }

  bool integer(const Node& node, std::int64_t number) {
    const LogicalType logical = isReadable_ ? logicalTypeOf(node) : LogicalType();
    if (logical.kind == Kind::None) return put(std::to_string(number));
    const auto time = timeText(logical, number);
    if (time) return text(*time);
    return openRaw() && put(std::to_string(number)) && put("}");
  }

  /// Prints a string, bytes or a fixed value.
  bool sequence(const Node& node, std::string_view bytes) {
    const bool isString = node.type == AvroType::String;
    if (!isReadable_ && node.isDecimal() && (bytes.empty() || isMistakenText(node, bytes))) return raw(bytes);
    switch (isReadable_ ? logicalTypeOf(node).kind : Kind::None) {
      case Kind::Decimal: {
        const auto number = decimalText(node, bytes);
        return number ? fits(number->size()) && put(jsonString(*number)) : raw(bytes);
      }
      case Kind::Uuid:
        if (!isString) return text(uuidText(asBytes(bytes)));
        return uuidBytes(bytes) ? text(bytes) : raw(bytes);
      case Kind::Opaque:
        return raw(bytes);
      default:
        return isString ? string(bytes) : text(bytes, /*isBytes=*/true);
    }
  }

  bool value(const Node& node, bool isBare) {
    bool flag = false;
    std::int64_t number = 0;
    std::size_t index = 0;
    std::string_view bytes;
    switch (node.type) {
      case AvroType::Null:
        return put("null");
      case AvroType::Boolean:
        return readBool(flag) && put(flag ? "true" : "false");
      case AvroType::Int:
      case AvroType::Long:
        return readInteger(node.type, number) && integer(node, number);
      case AvroType::Float:
        return real<float>();
      case AvroType::Double:
        return real<double>();
      case AvroType::Bytes:
      case AvroType::String:
        return readString(bytes) && sequence(node, bytes);
      case AvroType::Fixed:
        return readFixed(node.size, bytes) && sequence(node, bytes);
      case AvroType::Enum:
        return readIndex(node.names->keys.size(), index) && text(node.names->keys[index]);
      case AvroType::Array:
        return array(node);
      case AvroType::Map:
        return map(node, isBare);
      case AvroType::Record:
        return record(node, isBare);
      case AvroType::Union:
        break;
    }
    return readIndex(node.children.size(), index) && branch(node, *node.children[index]);
  }

  bool branch(const Node& parent, const Node& node) {
    if (node.type == AvroType::Null || (isReadable_ && optionalBranch(parent) != nullptr))
      return print(node, /*isBare=*/true);
    return put("{") && text(node.label()) && put(":") && print(node) && put("}");
  }

  bool array(const Node& node) {
    const auto item = [&](std::size_t index, std::string_view) {
      return put(index > 0 ? "," : "") && print(*node.children[0]);
    };
    return put("[") && readItems(node, 0, [](std::size_t) {}, item) && put("]");
  }

  bool map(const Node& node, bool isBare) {
    const std::size_t start = out_.size();
    std::vector<std::string_view> keys;
    std::vector<std::size_t> colons;
    const auto entry = [&](std::size_t index, std::string_view key) {
      if (!put(index > 0 ? "," : "") || !string(key)) return false;
      keys.push_back(key);
      colons.push_back(out_.size());
      return put(":") && print(*node.children[0]);
    };
    if (!put("{") || !readItems(node, 0, [](std::size_t) {}, entry)) return false;
    std::ranges::sort(keys);
    if (std::ranges::adjacent_find(keys) != keys.end() || !std::ranges::all_of(keys, isUtf8) ||
        (isBare && keys.size() == 1 && resemblesWrapper(node, keys[0], colons[0])))
      return closeAsList(start, colons);
    return put("}");
  }

  bool record(const Node& node, bool isBare) {
    if (!enter() || !spend(node.fields.size(), kValueCost)) return false;
    const std::size_t start = out_.size();
    std::size_t colon = 0;
    out_ += '{';
    for (const Field& field : node.fields) {
      if (&field != node.fields.data()) out_ += ',';
      if (!text(field.name)) return false;
      colon = out_.size();
      if (!put(":") || !print(*field.type)) return inField(field.name);
    }
    const bool isAmbiguous = isBare && node.fields.size() == 1 && resemblesWrapper(node, node.fields[0].name, colon);
    if (isAmbiguous)
      closeAsList(start, {colon});
    else
      put("}");
    return leave();
  }

  [[nodiscard]] bool resemblesWrapper(const Node& node, std::string_view onlyKey, std::size_t colon) const {
    return onlyKey == node.label() && out_[colon + 1] == '{';
  }

  /// Turns the open object at `start` into ["$raw", key, value, ...].
  bool closeAsList(std::size_t start, const std::vector<std::size_t>& colons) {
    for (const std::size_t colon : colons) out_[colon] = ',';
    out_.replace(start, 1, '[' + jsonString(kRawTag) + ',');
    return put("]");
  }

  std::size_t maxBytes_;
  bool isReadable_;
  std::string& out_;
};

}  // namespace

Result<std::string> toJson(const AvroSchema& schema, BytesView data, std::size_t maxBytes, JsonStyle style) {
  std::string out;
  JsonDecoder decoder(data, maxBytes, style, out);
  if (!decoder.print(Access::root(schema)) || !decoder.finish()) return decoder.failure(Access::root(schema));
  return out;
}

}  // namespace klamm::avro
