#include "avro/decimal.h"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <utility>

#include "base/format.h"
#include "base/text.h"

namespace klamm::avro {
namespace {

constexpr int kMaxDecimalDigits = 1000;
constexpr std::string_view kDecimalDigits = "0123456789";

/// Replaces the bytes with their two's complement.
void negateBigEndian(std::string& bytes) {
  unsigned carry = 1;
  for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte) {
    carry += static_cast<unsigned char>(~*byte);
    *byte = static_cast<char>(carry);
    carry >>= 8;
  }
}

/// Takes big-endian bytes without a sign. Returns no digits for 0.
std::string digitsOf(std::string magnitude) {
  std::string digits;
  std::size_t first = magnitude.find_first_not_of('\0');
  while (first != kNone) {
    unsigned remainder = 0;
    for (std::size_t i = first; i < magnitude.size(); ++i) {
      remainder = remainder * 256 + static_cast<unsigned char>(magnitude[i]);
      magnitude[i] = static_cast<char>(remainder / 10);
      remainder %= 10;
    }
    digits += kDecimalDigits[remainder];
    first = magnitude.find_first_not_of('\0', first);
  }
  return {digits.rbegin(), digits.rend()};
}

char signOf(char byte) { return (byte & 0x80) != 0 ? '\xFF' : '\0'; }

std::string_view withoutPadding(std::string_view bytes) {
  while (bytes.size() > 1 && bytes[0] == signOf(bytes[1])) bytes.remove_prefix(1);
  return bytes;
}

}  // namespace

bool isNumberText(std::string_view text) {
  const auto take = [&](std::string_view choices, std::size_t max) {
    const std::size_t count = std::min({text.find_first_not_of(choices), text.size(), max});
    text.remove_prefix(count);
    return count > 0;
  };
  take("-", 1);
  if (!take(kDecimalDigits, kNone) || (take(".", 1) && !take(kDecimalDigits, kNone))) return false;
  if (!take("eE", 1)) return text.empty();
  take("+-", 1);
  return take(kDecimalDigits, kNone) && text.empty();
}

Result<std::string> unscaledText(std::string_view number, int precision, int scale) {
  if (!isNumberText(number)) return fail(ErrorCode::IllegalArgument, "the text is not a number");
  std::int64_t zeros = scale;
  const std::size_t exponent = number.find_first_of("eE");
  if (exponent != kNone)
    zeros +=
        parseDecimal<std::int32_t>(number.substr(exponent + (number[exponent + 1] == '+' ? 2 : 1))).value_or(INT32_MIN);
  std::string digits(number.substr(0, exponent));
  if (const std::size_t point = digits.find('.'); point != kNone) {
    digits.erase(point, 1);
    zeros -= static_cast<std::int64_t>(digits.size() - point);
  }
  digits.erase(0, digits.find_first_not_of("-0"));
  if (digits.empty()) return "0";
  while (digits.back() == '0') {
    digits.pop_back();
    ++zeros;
  }
  precision = std::min(precision, kMaxDecimalDigits);
  if (zeros < 0 || std::ssize(digits) + zeros > precision)
    return fail(ErrorCode::IllegalArgument,
                formatted("the number does not fit a decimal with precision {} and scale {}", precision, scale));
  digits.append(static_cast<std::size_t>(zeros), '0');
  return formatted("{}{}", number[0] == '-' ? "-" : "", digits);
}

Result<Bytes> decimalBytes(std::string_view integer, std::size_t size) {
  const bool isNegative = integer.starts_with('-');
  Bytes bytes(integer.size() / 2 + 1);  // the lowest comes first
  for (const char digit : integer.substr(isNegative ? 1 : 0)) {
    int carry = isNegative ? '0' - digit : digit - '0';
    for (std::byte& byte : bytes) {
      carry += 10 * static_cast<int>(byte);
      byte = static_cast<std::byte>(carry & 0xFF);
      carry >>= 8;
    }
  }
  const auto paddingFor = [](std::byte byte) { return byte >= std::byte{0x80} ? std::byte{0xFF} : std::byte{0}; };
  while (bytes.size() > 1 && bytes.back() == paddingFor(bytes[bytes.size() - 2])) bytes.pop_back();
  if (size > 0 && bytes.size() > size)
    return fail(ErrorCode::IllegalArgument, formatted("the decimal does not fit {} bytes", size));
  if (size > 0) bytes.resize(size, paddingFor(bytes.back()));
  return Bytes(bytes.rbegin(), bytes.rend());
}

std::optional<std::string> decimalText(const Node& decimal, std::string_view bytes) {
  if (bytes.empty() || decimal.scale > kMaxDecimalDigits) return std::nullopt;
  if (decimal.type != AvroType::Fixed && withoutPadding(bytes).size() != bytes.size()) return std::nullopt;
  bytes = withoutPadding(bytes);
  if (bytes.size() > kMaxDecimalDigits / 2) return std::nullopt;
  const bool isNegative = signOf(bytes[0]) != 0;
  std::string magnitude(bytes);
  if (isNegative) negateBigEndian(magnitude);
  const std::string digits = digitsOf(std::move(magnitude));
  if (std::ssize(digits) > std::min(decimal.precision, kMaxDecimalDigits)) return std::nullopt;
  std::string text = formatted("{}{:0>{}}", isNegative ? "-" : "", digits, decimal.scale + 1);
  if (decimal.scale > 0) text.insert(text.end() - decimal.scale, '.');
  return text;
}

std::optional<Bytes> rescaledDecimal(const Node& from, const Node& to, std::string_view bytes) {
  const auto text = decimalText(from, withoutPadding(bytes));
  if (!text) return std::nullopt;
  const auto unscaled = unscaledText(*text, to.precision, to.scale);
  if (!unscaled) return std::nullopt;
  auto result = decimalBytes(*unscaled, to.size);
  return result ? std::optional(*std::move(result)) : std::nullopt;
}

bool isMistakenText(const Node& decimal, std::string_view bytes) {
  if (isNumberText(bytes) && bytes.find('.') != kNone) return true;
  if (bytes.find_first_not_of("+-.,0123456789") != kNone) return false;
  double value = 0;
  for (const char byte : bytes) value = value * 256 + byte;
  return value > 1.000001 * std::pow(10.0, decimal.precision);  // allows for rounding
}

}  // namespace klamm::avro
