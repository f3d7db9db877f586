#include "serdes/json_number.h"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <limits>

#include "base/format.h"

namespace klamm::serdes {
namespace {

/// Keeps the trailing zeros.
JsonNumber splitNumber(std::string_view text) {
  constexpr std::int64_t kMaxExponent = 1'000'000'000'000'000;
  JsonNumber number;
  const std::size_t end = std::min(text.find_first_of("eE"), text.size());
  for (const char c : text.substr(end)) {
    if (c >= '0' && c <= '9') number.exponent = std::min(number.exponent * 10 + (c - '0'), kMaxExponent);
  }
  if (text.find('-', end) != std::string_view::npos) number.exponent = -number.exponent;
  if (const std::size_t point = text.find('.'); point < end)
    number.exponent -= static_cast<std::int64_t>(end - point - 1);
  for (const char c : text.substr(0, end)) {
    if (c > '0' || (c == '0' && !number.digits.empty())) number.digits += c;
  }
  if (!number.digits.empty()) number.sign = text[0] == '-' ? -1 : 1;
  return number;
}

}  // namespace

JsonNumber JsonNumber::of(std::string_view text) {
  JsonNumber number = splitNumber(text);
  if (number.sign == 0) return {};
  while (number.digits.back() == '0') {
    number.digits.pop_back();
    ++number.exponent;
  }
  return number;
}

bool JsonNumber::isMultipleOf(const JsonNumber& divisor) const {
  if (sign == 0 || exponent < divisor.exponent) return sign == 0;
  const std::uint64_t modulus = std::stoull(divisor.digits);
  std::uint64_t rest = 0;
  for (const char digit : digits) rest = (rest * 10 + static_cast<std::uint64_t>(digit - '0')) % modulus;
  // The modulus has fewer than 64 factors of 2 or 5, so more zeros change nothing.
  for (auto zeros = std::min<std::int64_t>(exponent - divisor.exponent, 64); zeros > 0; --zeros)
    rest = rest * 10 % modulus;
  return rest == 0;
}

std::strong_ordering JsonNumber::operator<=>(const JsonNumber& other) const {
  if (sign != other.sign) return sign <=> other.sign;
  const JsonNumber& a = sign < 0 ? other : *this;
  const JsonNumber& b = sign < 0 ? *this : other;
  const auto byLength = a.exponent + std::ssize(a.digits) <=> b.exponent + std::ssize(b.digits);
  return std::is_neq(byLength) ? byLength : a.digits.compare(b.digits) <=> 0;
}

std::string javaSpellingOf(std::string_view number) {
  if (number.find_first_of("-.eE") == std::string_view::npos) return std::string(number);
  auto [sign, digits, exponent] = splitNumber(number);
  if (std::abs(exponent) > std::numeric_limits<std::int32_t>::max()) return std::string(number);  // Java refuses it
  if (sign == 0) digits.push_back('0');
  const std::int64_t leading = exponent + std::ssize(digits) - 1;
  const bool isPlain = exponent <= 0 && leading >= -6;
  if (isPlain && leading < 0) digits.insert(0, static_cast<std::size_t>(-leading), '0');
  const std::size_t point = isPlain && leading > 0 ? static_cast<std::size_t>(leading) + 1 : 1;
  if (point < digits.size()) digits.insert(point, 1, '.');
  return (sign < 0 ? "-" : "") + digits + (isPlain ? "" : formatted("E{:+}", leading));
}

}  // namespace klamm::serdes
