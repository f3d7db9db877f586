#pragma once
// Avro's binary encoding.
//
//     null            nothing                     record       its fields, in order
//     boolean         00 or 01                    enum         [long index]
//     int, long       zigzag varint               union        [long index][value]
//     float, double   little-endian IEEE 754      fixed        the bytes
//     bytes, string   [long size][bytes]          array, map   blocks, then 00
//     block           [long count][items], or [long -count][long size][items]; a map's item is [string][value]

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <utility>

#include "avro/schema.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/format.h"
#include "base/result.h"

namespace klamm::avro {

static_assert(std::endian::native == std::endian::little, "numbers are copied without swapping their bytes");

/// The deepest nesting of records, arrays and maps in a value. Its JSON may be twice as deep, because a union adds an
/// object at each level.
inline constexpr std::size_t kMaxDepth = 100;
static_assert(2 * kMaxDepth < kMaxJsonDepth);
/// The minimum that a value takes from the budget. A null or an empty record has no bytes, so without this cost a short
/// input could ask for billions of them.
inline constexpr std::size_t kValueCost = 16;

/// The longest string that copyShort() handles faster than memcpy(). Its length also takes one byte.
inline constexpr std::size_t kShortString = 63;

template <class T>
T load(const void* from) {
  T value;
  std::memcpy(&value, from, sizeof value);
  return value;
}

/// Copies in overlapping words, without a call. Returns true if all bytes are ASCII.
[[gnu::always_inline]] inline bool copyShort(std::string_view text, void* to) {
  std::uint64_t bits = 0;
  const auto copy = [&](auto word, std::size_t at) {
    word = load<decltype(word)>(text.data() + at);
    bits |= word;
    std::memcpy(static_cast<char*>(to) + at, &word, sizeof word);
  };
  if (text.size() >= 8) {
    for (std::size_t at = 0; at < text.size() - 8; at += 8) copy(std::uint64_t(), at);
    copy(std::uint64_t(), text.size() - 8);
  } else if (text.size() >= 4) {
    copy(std::uint32_t(), 0);
    copy(std::uint32_t(), text.size() - 4);
  } else {
    for (std::size_t at = 0; at < text.size(); ++at) copy(std::uint8_t(), at);
  }
  return (bits & 0x8080808080808080U) == 0;
}

/// The base of the classes that walk recursively over a value or a schema. An error must name the path of the bad
/// field, but tracking that path would slow down every success. So a failing step only calls refuse() and returns
/// false. Each caller then adds its own part of the path with inField(), inItem() or inEntry(). Errors end up in
/// logs, so they never quote a value or a map's key. Threading: one thread.
class Traversal {
 public:
  /// Returns the failure as "Order.lines[2].cents: cause".
  [[nodiscard]] std::unexpected<Error> failure(const Node& root, ErrorCode code = ErrorCode::SerializationFailed) const;

 protected:
  /// Threading: value type.
  struct Problem {
    std::string path;
    std::string cause;
  };

  template <class... Arguments>
  [[gnu::cold, gnu::noinline]] bool refuse(std::format_string<const Arguments&...> format, Arguments... arguments) {
    problem_ = {"", formatted(format, std::as_const(arguments)...)};
    return false;
  }
  [[gnu::cold, gnu::noinline]] bool expected(const Node& node, std::string_view found);
  [[gnu::cold, gnu::noinline]] bool unknown(const Node& node, std::string_view key);
  [[gnu::cold, gnu::noinline]] bool missing(const Field& field);
  [[gnu::cold, gnu::noinline]] bool inField(std::string_view name);
  [[gnu::cold, gnu::noinline]] bool inItem(std::size_t index);
  [[gnu::cold, gnu::noinline]] bool inEntry();
  [[gnu::cold, gnu::noinline]] bool inPart(const std::string& part);

  bool enter() {
    ++depth_;
    if (depth_ > kMaxDepth) return refuse("nested more than {} levels deep", kMaxDepth);
    return true;
  }
  bool leave() {
    --depth_;
    return true;
  }

  std::size_t depth_ = 0;
  Problem problem_;
};

/// Reads untrusted data. A few bytes can claim a billion items, so the reader has a budget that grows with the size of
/// the input. It pays for memory and work with spend() before it uses them. Threading: one thread.
class BinaryInput : public Traversal {
 public:
  BinaryInput(BytesView data, AvroLimits limits)
      : at_(data.data()),
        end_(data.data() + data.size()),
        budget_(limits.baseBytes + std::uint64_t{limits.expansion} * data.size()) {}

  /// Follows a successful read. Refuses data that continues after the value.
  bool finish() {
    KLAMM_CHECK(depth_ == 0 && at_ <= end_);
    if (at_ == end_) return true;
    return refuse("{} bytes follow the value; was it written with another schema?", remaining());
  }

 protected:
  [[nodiscard]] std::size_t remaining() const { return static_cast<std::size_t>(end_ - at_); }

  bool spend(std::uint64_t count, std::uint64_t each = 1) {
    std::uint64_t cost = 0;
    if (__builtin_mul_overflow(count, each, &cost) || cost > budget_)
      return refuse("the value expands beyond the limit for data of its size");
    budget_ -= cost;
    return true;
  }

  bool readLong(std::int64_t& value) {
    std::uint64_t bits = 0;
    const std::byte* at = at_;
#pragma GCC unroll 7
    for (int shift = 0; shift < 49; shift += 7) {
      if (at == end_) break;
      const auto byte = static_cast<std::uint64_t>(*at);
      ++at;
      bits |= (byte & 0x7F) << shift;
      if (byte >= 0x80) continue;
      at_ = at;
      value = unzigzag(bits);
      return true;
    }
    return readWideLong(value);
  }
  bool readInteger(AvroType type, std::int64_t& value) {
    if (!readLong(value)) return false;
    if (type == AvroType::Long || std::in_range<std::int32_t>(value)) return true;
    return refuse("the number is out of range for an int");
  }
  bool readIndex(std::size_t count, std::size_t& index) {
    std::int64_t value = 0;
    if (!readLong(value)) return false;
    index = static_cast<std::size_t>(value);
    if (static_cast<std::uint64_t>(value) < count) return true;
    return refuse("the index is out of range; the schema has {} choices", count);
  }
  bool readFixed(std::uint64_t size, std::string_view& bytes) {
    if (size > remaining()) return refuse("the data ends too early");
    bytes = asText(BytesView(std::exchange(at_, at_ + size), size));
    return true;
  }
  bool readString(std::string_view& bytes) {
    std::int64_t size = 0;
    return readLong(size) && readFixed(static_cast<std::uint64_t>(size), bytes);
  }
  template <class T>
  bool readRaw(T& value) {
    if (sizeof value > remaining()) return refuse("the data ends too early");
    std::memcpy(&value, std::exchange(at_, at_ + sizeof value), sizeof value);
    return true;
  }
  bool readBool(bool& value) {
    std::uint8_t byte = 0;
    if (!readRaw(byte)) return false;
    value = byte != 0;
    if (byte <= 1) return true;
    return refuse("a boolean must be 0 or 1");
  }

  /// Reads an array or a map. Calls grow(total) before each block, and item(index, key) for each item, which takes
  /// `itemSize` bytes of memory.
  template <class Grow, class Item>
  bool readItems(const Node& node, std::size_t itemSize, const Grow& grow, const Item& item) {
    if (!enter()) return false;
    const bool isMap = node.type == AvroType::Map;
    std::size_t index = 0;
    std::size_t count = 0;
    while (readBlock(node, itemSize, count)) {
      if (count > 0 || index == 0) grow(index + count);
      if (count == 0) return leave();
      for (const std::size_t blockEnd = index + count; index != blockEnd; ++index) {
        std::string_view key;
        if (isMap && !readString(key)) return false;
        if (!item(index, key)) return isMap ? inEntry() : inItem(index);
      }
    }
    return false;
  }

  [[gnu::noinline]] bool skip(const Node& node);

  const std::byte* at_;
  const std::byte* end_;

 private:
  [[gnu::noinline]] bool readWideLong(std::int64_t& value);
  bool readBlock(const Node& node, std::size_t itemSize, std::size_t& count);

  std::uint64_t budget_;
};

/// Appends to a vector through a small buffer, because growing a vector for each number is slow. Threading: one thread.
class BinaryOutput : public Traversal {
 public:
  explicit BinaryOutput(Bytes& out) : out_(out), start_(out.size()) {}
  BinaryOutput(const BinaryOutput&) = delete;

  /// Keeps the output after a success, and removes it after a failure.
  Status finish(bool isWritten, const Node& root) {
    flush();
    if (isWritten) {
      KLAMM_CHECK(depth_ == 0);
      return {};
    }
    out_.resize(start_);
    return failure(root);
  }

 protected:
  bool writeLong(std::int64_t value) {
    if (freeBytes() < 10) flush();
    at_ = storeVarint(at_, zigzag(value));
    return true;
  }
  bool writeCount(std::size_t value) { return writeLong(static_cast<std::int64_t>(value)); }
  bool writeFixed(std::string_view bytes) {
    if (bytes.size() > freeBytes()) return writeLarge(bytes);
    if (!bytes.empty()) std::memcpy(std::exchange(at_, at_ + bytes.size()), bytes.data(), bytes.size());
    return true;
  }
  bool writeString(std::string_view bytes) { return writeCount(bytes.size()) && writeFixed(bytes); }
  template <class T>
  bool writeRaw(T value) {
    return writeFixed({reinterpret_cast<const char*>(&value), sizeof value});
  }
  /// Writes any numeric type.
  bool writeInteger(const Node& node, std::int64_t value) {
    if (node.type == AvroType::Long || (node.type == AvroType::Int && std::in_range<std::int32_t>(value)))
      return writeLong(value);
    if (node.type == AvroType::Int) return refuse("the number is out of range for an int");
    return node.type == AvroType::Float ? writeRaw(static_cast<float>(value)) : writeRaw(static_cast<double>(value));
  }
  /// Writes a float or a double.
  bool writeReal(const Node& node, double value) {
    return node.type == AvroType::Double ? writeRaw(value) : writeFloat(value);
  }
  /// Writes a string, bytes, a fixed value or a symbol.
  bool writeText(const Node& node, std::string_view text);
  bool writeUtf8(std::string_view text);

  /// Calls fastPath(at, item) for each item. That writes up to 100 bytes and returns their end, or returns null to
  /// have slowPath(item) called. The position then stays in a register; a member would be reloaded after each byte.
  template <class Items, class Short, class Full>
  bool writeEach(const Items& items, const Short& fastPath, const Full& slowPath) {
    std::byte* at = at_;
    for (const auto& item : items) {
      if (at > buffer_ + sizeof buffer_ - 100) [[unlikely]] {
        at_ = at;
        flush();
        at = buffer_;
      }
      if (std::byte* end = fastPath(at, item)) [[likely]] {
        at = end;
        continue;
      }
      at_ = at;
      if (!slowPath(item)) return false;
      at = at_;
    }
    at_ = at;
    return true;
  }

  /// Returns a position for rewind().
  std::size_t mark() {
    flush();
    return out_.size();
  }
  void rewind(std::size_t position) {
    at_ = buffer_;
    out_.resize(position);
  }

 private:
  [[nodiscard]] std::size_t freeBytes() const { return static_cast<std::size_t>(buffer_ + sizeof buffer_ - at_); }
  void flush();
  bool writeLarge(std::string_view bytes);
  bool writeFloat(double value);

  Bytes& out_;
  std::size_t start_;
  std::byte buffer_[512];
  std::byte* at_ = buffer_;
};

}  // namespace klamm::avro
