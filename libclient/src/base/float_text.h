#pragma once

#include <charconv>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <string>

#include "base/format.h"
#include "base/text.h"

namespace klamm {

/// Prints the fewest digits that identify the number. Unlike std::format, which prints "1e+05", it uses an exponent
/// only below 0.0001 and from 10^16 on.
inline std::string shortestText(double value) {
  const bool isPlain = value == 0 || (std::abs(value) >= 1e-4 && std::abs(value) < 1e16);
  char buffer[32];
  const auto form = isPlain ? std::chars_format::fixed : std::chars_format::scientific;
  return {buffer, std::to_chars(buffer, std::end(buffer), value, form).ptr};
}

/// The fixed form of the float itself would print 1.5e10 as "15000000512".
inline std::string shortestText(float value) {
  char buffer[32];
  const char* end = std::to_chars(buffer, std::end(buffer), value, std::chars_format::scientific).ptr;
  return shortestText(parseDecimal<double>({buffer, end}).value_or(value));
}

/// Prints a float or a double as Java does: "100.0", "1.0E7", "NaN" and so on.
template <class T>
std::string floatText(T value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  if (value == 0 || (std::abs(value) >= T(1e-3) && std::abs(value) < T(1e7))) {
    const std::string text = shortestText(value);
    return text.find('.') == std::string::npos ? text + ".0" : text;
  }
  char buffer[32];
  std::string text(buffer, std::to_chars(buffer, std::end(buffer), value, std::chars_format::scientific).ptr);
  if (text.find('.') == std::string::npos) text = formatted("{:.1e}", value);  // Java prints at least two digits
  const std::size_t e = text.find('e');
  return formatted("{}E{}", text.substr(0, e), parseDecimal<int>(text.substr(e + 1)).value_or(0));
}

}  // namespace klamm
