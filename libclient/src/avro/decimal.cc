#include "avro/decimal.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdint>

#include "base/text.h"

namespace klamm::avro {

Result<std::string> unscaledText(const Node& decimal, std::string_view number) {
  std::int64_t zeros = decimal.scale;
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
  for (; digits.back() == '0'; ++zeros) digits.pop_back();
  const int precision = std::min(decimal.precision, 1000);
  if (zeros < 0 || std::ssize(digits) + zeros > precision)
    return fail(ErrorCode::IllegalArgument, fmt::format("{:.40} does not fit a decimal with precision {} and scale {}",
                                                        number, precision, decimal.scale));
  return fmt::format("{}{}", number[0] == '-' ? "-" : "", digits.append(static_cast<std::size_t>(zeros), '0'));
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
  const auto signOf = [](std::byte byte) { return byte >= std::byte{0x80} ? std::byte{0xFF} : std::byte{0}; };
  while (bytes.size() > 1 && bytes.back() == signOf(bytes[bytes.size() - 2])) bytes.pop_back();
  if (size > 0 && bytes.size() > size)
    return fail(ErrorCode::IllegalArgument, fmt::format("the decimal does not fit {} bytes", size));
  if (size > 0) bytes.resize(size, signOf(bytes.back()));
  return Bytes(bytes.rbegin(), bytes.rend());
}

bool isMistakenText(const Node& decimal, std::string_view bytes) {
  if (bytes.find_first_not_of("+-.,0123456789") != kNone) return false;
  double value = 0;
  for (const char byte : bytes) value = value * 256 + byte;
  return value > 1.000001 * std::pow(10.0, decimal.precision);  // allows for rounding
}

}  // namespace klamm::avro
