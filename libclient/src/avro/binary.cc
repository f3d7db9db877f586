#include "avro/binary.h"

#include <cmath>

#include "base/format.h"
#include "base/utf8.h"

namespace klamm::avro {

std::unexpected<Error> Traversal::failure(const Node& root, ErrorCode code) const {
  return fail(code,
              formatted("{}{}: {}", root.names ? shortName(root.label()) : "value", problem_.path, problem_.cause));
}

bool Traversal::expected(const Node& node, std::string_view found) {
  return refuse("expected {}, but got {}", node.describe(), found);
}

bool Traversal::unknown(const Node& node, std::string_view key) {
  return refuse("{} has no {} {}", node.describe(), node.type == AvroType::Enum ? "symbol" : "field", excerpt(key));
}

bool Traversal::missing(const Field& field) {
  refuse("the field is missing and has no default");
  return inField(field.name);
}

bool Traversal::inField(std::string_view name) { return inPart(formatted(".{}", name)); }
bool Traversal::inItem(std::size_t index) { return inPart(formatted("[{}]", index)); }
bool Traversal::inEntry() { return inPart("[*]"); }

bool Traversal::inPart(const std::string& part) {
  if (!problem_.path.starts_with("..")) problem_.path.insert(0, problem_.path.size() < 300 ? part : "..");
  return false;
}

bool BinaryInput::readWideLong(std::int64_t& value) {
  ByteReader reader({at_, end_});
  const auto bits = reader.readVarint64();
  if (!bits) return remaining() < 10 ? refuse("the data ends too early") : refuse("a number has more than 64 bits");
  at_ += reader.position();
  value = unzigzag(*bits);
  return true;
}

bool BinaryInput::readBlock(const Node& node, std::size_t itemSize, std::size_t& count) {
  std::int64_t claimed = 0;
  std::int64_t size = 0;
  if (!readLong(claimed) || (claimed < 0 && !readLong(size))) return false;
  const auto items = claimed < 0 ? 0 - static_cast<std::uint64_t>(claimed) : static_cast<std::uint64_t>(claimed);
  if (items > remaining()) {
    const AvroType item = node.children[0]->type;
    const bool mayBeEmpty = item == AvroType::Null || item == AvroType::Record || item == AvroType::Fixed;
    if (node.type == AvroType::Map || !mayBeEmpty) return refuse("the data ends too early for its items");
  }
  count = static_cast<std::size_t>(items);
  return spend(items, itemSize + kValueCost);
}

bool BinaryInput::skip(const Node& node) {
  std::int64_t number = 0;
  std::size_t index = 0;
  std::string_view bytes;
  switch (node.type) {
    case AvroType::Null:
      return true;
    case AvroType::Boolean:
      return readFixed(1, bytes);
    case AvroType::Int:
    case AvroType::Long:
    case AvroType::Enum:
      return readLong(number);
    case AvroType::Float:
      return readFixed(4, bytes);
    case AvroType::Double:
      return readFixed(8, bytes);
    case AvroType::Bytes:
    case AvroType::String:
      return readString(bytes);
    case AvroType::Fixed:
      return readFixed(node.size, bytes);
    case AvroType::Union:
      return readIndex(node.children.size(), index) && skip(*node.children[index]);
    case AvroType::Array:
    case AvroType::Map:
      return readItems(
          node, 0, [](std::size_t) {}, [&](std::size_t, std::string_view) { return skip(*node.children[0]); });
    case AvroType::Record:
      break;
  }
  if (!enter() || !spend(node.fields.size(), kValueCost)) return false;
  for (const Field& field : node.fields)
    if (!skip(*field.type)) return inField(field.name);
  return leave();
}

void BinaryOutput::flush() {
  out_.insert(out_.end(), buffer_, at_);
  at_ = buffer_;
}

bool BinaryOutput::writeLarge(std::string_view bytes) {
  flush();
  ByteWriter(out_).writeBytes(asBytes(bytes));
  return true;
}

bool BinaryOutput::writeFloat(double value) {
  const auto narrow = static_cast<float>(value);
  return std::isinf(narrow) && !std::isinf(value) ? refuse("the number is out of range for a float") : writeRaw(narrow);
}

bool BinaryOutput::writeUtf8(std::string_view text) {
  return isUtf8(text) ? writeString(text) : refuse("the string is not valid UTF-8");
}

bool BinaryOutput::writeText(const Node& node, std::string_view text) {
  if (node.type == AvroType::String) return writeUtf8(text);
  if (text.empty() && node.isDecimal()) return refuse("a decimal needs at least one byte");
  if (node.type == AvroType::Bytes) return writeString(text);
  if (node.type == AvroType::Fixed)
    return text.size() == node.size ? writeFixed(text)
                                    : refuse("expected {} bytes, but got {}", node.size, text.size());
  const std::size_t index = node.find(text);
  return index == kNone ? refuse("the text is not a symbol of {}", node.describe()) : writeCount(index);
}

}  // namespace klamm::avro
