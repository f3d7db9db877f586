#pragma once
// Converts between decimals and text. Avro stores a decimal as an integer, in big-endian two's complement, and the
// schema's scale says where the point goes. With a scale of 2, 12.34 is stored as 1234, its "unscaled" integer.
// Failures are IllegalArgument.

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
/// Encodes the text of an integer in `size` bytes, or in the fewest if that is 0. Takes quadratic time.
[[nodiscard]] Result<Bytes> decimalBytes(std::string_view integer, std::size_t size);
/// Prints a decimal with all digits of its scale. Returns nullopt unless that text gives the same bytes again.
[[nodiscard]] std::optional<std::string> decimalText(const Node& decimal, std::string_view bytes);
/// Converts a decimal's bytes to another decimal type. Returns nullopt instead of rounding, or if they do not fit.
[[nodiscard]] std::optional<Bytes> rescaledDecimal(const Node& from, const Node& to, std::string_view bytes);
/// Returns true if a user has probably typed a number where a decimal's bytes are expected. That is the case if the
/// bytes are a number with a decimal point, as in "12.34", or are digits that would exceed the precision as bytes.
[[nodiscard]] bool isMistakenText(const Node& decimal, std::string_view bytes);

}  // namespace klamm::avro
