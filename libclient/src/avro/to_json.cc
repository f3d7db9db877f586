// Converts binary data to Avro's JSON encoding, without building a value.

#include <cstdint>
#include <string>

#include "avro/avro.h"
#include "avro/binary.h"

namespace klamm::avro {
namespace {

class JsonDecoder : public BinaryInput {
 public:
  JsonDecoder(BytesView data, std::size_t maxBytes, std::string& out)
      : BinaryInput(data, {}), maxBytes_(maxBytes), out_(out) {}

  bool print(const Node& node) { return value(node) && fits(0); }

 private:
  bool fits(std::size_t more) {
    return out_.size() + more <= maxBytes_ || refuse("the JSON exceeds {} bytes", maxBytes_);
  }

  bool put(std::string_view part) {
    out_ += part;
    return true;
  }

  bool text(std::string_view content, bool isBytes = false) {
    if (!fits(content.size()) || !spend(content.size())) return false;
    (isBytes ? appendJsonBytes : appendJsonText)(out_, content);
    return true;
  }

  template <class T>
  bool real() {
    T number = 0;
    if (!readRaw(number)) return false;
    appendJsonReal(out_, number, sizeof number == sizeof(float));
    return true;
  }

  bool value(const Node& node) {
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
        return readInteger(node.type, number) && put(std::to_string(number));
      case AvroType::Float:
        return real<float>();
      case AvroType::Double:
        return real<double>();
      case AvroType::Bytes:
      case AvroType::String:
        return readString(bytes) && text(bytes, node.type == AvroType::Bytes);
      case AvroType::Fixed:
        return readFixed(node.size, bytes) && text(bytes, true);
      case AvroType::Enum:
        return readIndex(node.names->keys.size(), index) && text(node.names->keys[index]);
      case AvroType::Array:
      case AvroType::Map:
        return items(node);
      case AvroType::Record:
        return record(node);
      case AvroType::Union:
        break;
    }
    return readIndex(node.children.size(), index) && branch(*node.children[index]);
  }

  bool member(std::string_view key, const Node& node) { return text(key) && put(":") && print(node); }

  bool branch(const Node& node) {
    return node.type == AvroType::Null ? put("null") : put("{") && member(node.label(), node) && put("}");
  }

  bool items(const Node& node) {
    const bool isMap = node.type == AvroType::Map;
    const auto item = [&](std::size_t index, std::string_view key) {
      if (index > 0) out_ += ',';
      return isMap ? member(key, *node.children[0]) : print(*node.children[0]);
    };
    return put(isMap ? "{" : "[") && readItems(node, 0, [](std::size_t) {}, item) && put(isMap ? "}" : "]");
  }

  bool record(const Node& node) {
    if (!enter() || !spend(node.fields.size(), kValueCost)) return false;
    out_ += '{';
    for (const Field& field : node.fields) {
      if (&field != node.fields.data()) out_ += ',';
      if (!member(field.name, *field.type)) return inField(field.name);
    }
    return put("}") && leave();
  }

  std::size_t maxBytes_;
  std::string& out_;
};

}  // namespace

Result<std::string> toJson(const AvroSchema& schema, BytesView data, std::size_t maxBytes) {
  std::string out;
  JsonDecoder decoder(data, maxBytes, out);
  if (!decoder.print(Access::root(schema)) || !decoder.finish()) return decoder.failure(Access::root(schema));
  return out;
}

}  // namespace klamm::avro
