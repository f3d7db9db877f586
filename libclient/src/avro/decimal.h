#pragma once
// A decimal is stored as its unscaled integer, in big-endian two's complement. Failures are IllegalArgument.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "avro/schema.h"
#include "base/result.h"

namespace klamm::avro {

/// Returns true for text such as "-12.34" or "1e3".
[[nodiscard]] bool isNumberText(std::string_view text);
/// Converts a number's text to that of its unscaled integer, of up to 1000 digits. Never rounds.
[[nodiscard]] Result<std::string> unscaledText(std::string_view number, int precision, int scale);
/// Returns true if a float or a double would store a number as 0, or a whole number without an exponent as another.
/// `value` is the nearest double. A value's shortest digits, padded with zeros, stand for that value.
[[nodiscard]] bool changesAsReal(std::string_view number, double value, bool isFloat);
/// Encodes the text of an integer in `size` bytes, or in the fewest if that is 0. Takes quadratic time.
[[nodiscard]] Result<Bytes> decimalBytes(std::string_view integer, std::size_t size);
/// Prints a decimal with all digits of its scale. Returns nullopt unless that text gives the same bytes again.
[[nodiscard]] std::optional<std::string> decimalText(const Node& decimal, std::string_view bytes);
/// Returns true if the bytes are more likely a typed number: they have a decimal point, as in "12.34", or are digits
/// and too large to be a value of this type.
[[nodiscard]] bool isMistakenText(const Node& decimal, std::string_view bytes);

}  // namespace klamm::avro
