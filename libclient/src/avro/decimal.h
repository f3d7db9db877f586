#pragma once
// A decimal is stored as its unscaled integer, in big-endian two's complement. Failures are IllegalArgument.

#include <cstddef>
#include <string>
#include <string_view>

#include "avro/schema.h"
#include "base/result.h"

namespace klamm::avro {

/// Converts a valid JSON number to the text of its unscaled integer, of up to 1000 digits. Never rounds.
[[nodiscard]] Result<std::string> unscaledText(const Node& decimal, std::string_view number);
/// Encodes the text of an integer in `size` bytes, or in the fewest if that is 0. Takes quadratic time.
[[nodiscard]] Result<Bytes> decimalBytes(std::string_view integer, std::size_t size);
/// Returns true if the bytes spell a number, such as "12.34", and are too large to be a value of this type.
[[nodiscard]] bool isMistakenText(const Node& decimal, std::string_view bytes);

}  // namespace klamm::avro
