#pragma once
// Encodes messages with false lengths. The schema locates every length in a message.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/codec.h"

namespace klamm::hostile {

enum class LengthKind : std::uint8_t { Array, Text, Bytes, Records, TagCount, TagSize };

/// One length in an encoded message.
struct Length {
  std::string path = {};  ///< "topics[0].partitions"
  LengthKind kind = LengthKind::Array;
  bool compact = false;  ///< an unsigned varint of the length plus one; in tag sections, of the length itself
  bool nullable = false;
  std::int64_t honest = 0;
  std::size_t behind = 0;  ///< bytes of the message after the length
};

/// A replacement for one length. For a compact length, it may be a six-byte varint.
struct ClaimedLength {
  std::size_t length = 0;  ///< index into lengthsOf()
  std::int64_t value = 0;  ///< -1 is null
  bool endlessVarint = false;
  [[nodiscard]] std::string toString() const { return endlessVarint ? "a varint of six bytes" : std::to_string(value); }
};

/// A replacement for one number, clamped to its type.
struct NumberChange {
  std::size_t which = 0;  ///< index in wire order, not counting lengths
  std::int64_t value = 0;
};

/// The changes to apply while encoding a message.
struct Changes {
  std::optional<ClaimedLength> claim = {};
  std::optional<NumberChange> number = {};
  std::optional<std::pair<std::int64_t, std::int64_t>> port = {};  ///< old and new value for every port field
};

/// Returns every length in this version of the message, in wire order.
[[nodiscard]] std::vector<Length> lengthsOf(protocol::ConstMessage message, std::int16_t version);
/// Returns the path of every number.
[[nodiscard]] std::vector<std::string> numbersOf(protocol::ConstMessage message, std::int16_t version);
/// Clamps `value` to the range of this kind of number.
[[nodiscard]] std::int64_t limitedTo(protocol::NumberKind kind, std::int64_t value) noexcept;
/// Returns the values that a decoder must reject for this length: an illegal null, values below null, the maximum, and
/// one more than the remaining bytes.
[[nodiscard]] std::vector<ClaimedLength> liesAbout(const Length& length, std::size_t index);
/// Encodes the message with these changes. The sizes of enclosing tagged fields stay correct, so that a reader reaches
/// the false length.
[[nodiscard]] std::vector<std::byte> encodeWith(protocol::ConstMessage message, std::int16_t version,
                                                const Changes& changes = {});

}  // namespace klamm::hostile
