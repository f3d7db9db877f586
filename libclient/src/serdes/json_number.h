#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace klamm::serdes {

/// The exact value of a JSON number: digits * 10^exponent. Doubles would confuse neighbouring 64-bit integers, and
/// would not find 19.99 a multiple of 0.01. Threading: value type.
struct JsonNumber {
  static constexpr std::size_t kMaxDivisorDigits = 18;

  /// `text` must be a valid JSON number.
  [[nodiscard]] static JsonNumber of(std::string_view text);

  [[nodiscard]] bool isInteger() const { return exponent >= 0; }
  /// `divisor` must not be zero, or have more than kMaxDivisorDigits.
  [[nodiscard]] bool isMultipleOf(const JsonNumber& divisor) const;
  [[nodiscard]] std::strong_ordering operator<=>(const JsonNumber& other) const;

  int sign = 0;
  std::string digits = {};  ///< without zeros at either end, so empty for 0
  std::int64_t exponent = 0;
};

/// Returns the spelling that Java's BigDecimal gives a valid JSON number. It keeps trailing zeros.
[[nodiscard]] std::string javaSpellingOf(std::string_view number);

}  // namespace klamm::serdes
