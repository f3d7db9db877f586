#pragma once
// A logical type gives a stored number or bytes a meaning: a date, for example, is an int that counts the days since
// 1970. This file converts such values to and from the text that people read and type:
//
//     decimal             12.34                       uuid   123e4567-e89b-12d3-a456-426614174000
//     date                2026-01-31                  time   12:00:00.500
//     timestamp           2026-01-31T12:00:00.500Z    input may have an offset such as +01:00 instead of Z
//     local timestamp     2026-01-31T12:00:00.500

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "avro/schema.h"

namespace klamm::avro {

/// The tag of a value that has no exact text. Its content is the stored number, or the stored bytes.
inline constexpr std::string_view kRawTag = "$raw";

/// Threading: value type.
struct LogicalType {
  /// Opaque bytes have a structure, but no text: a duration, a big-decimal, or a decimal with invalid attributes.
  enum class Kind : std::uint8_t { None, Decimal, Uuid, Opaque, Date, Time, Timestamp, LocalTimestamp };

  Kind kind = Kind::None;
  int fractionDigits = 0;  ///< of a second
  std::string_view example = {};
};

/// Returns None for an unknown logical type, and for one that does not fit its underlying type.
[[nodiscard]] LogicalType logicalTypeOf(const Node& node);

/// Prints a date, a time or a timestamp. Returns nullopt outside the day, or outside the years 1 to 9999.
[[nodiscard]] std::optional<std::string> timeText(const LogicalType& type, std::int64_t value);
/// Drops the digits that are finer than the type's unit. Returns nullopt if the text is invalid or out of range.
[[nodiscard]] std::optional<std::int64_t> parseTime(const LogicalType& type, std::string_view text);

/// Gives a time `addedDigits` more digits of a second, or rounds it towards the past if that is negative. The least and
/// the greatest value stay, because applications use them for "never". Returns nullopt after an overflow.
[[nodiscard]] std::optional<std::int64_t> rescaledTime(std::int64_t value, int addedDigits);

/// Returns the other branch of a union of null and one type, or nullptr.
[[nodiscard]] const Node* optionalBranch(const Node& node);

}  // namespace klamm::avro
