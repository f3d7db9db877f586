#pragma once

#include <fmt/format.h>

#include <charconv>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <string>

#include "base/text.h"

namespace klamm {

/// Prints a float or a double as Java does: "100.0", "1.0E7", "NaN" and so on.
template <class T>
std::string floatText(T value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  if (value == 0 || (std::abs(value) >= T(1e-3) && std::abs(value) < T(1e7))) {
    const std::string text = fmt::format("{}", value);
    return text.find('.') == std::string::npos ? text + ".0" : text;
  }
  char buffer[32];
  std::string text(buffer, std::to_chars(buffer, std::end(buffer), value, std::chars_format::scientific).ptr);
  if (text.find('.') == std::string::npos) text = fmt::format("{:.1e}", value);  // Java prints at least two digits
  const std::size_t e = text.find('e');
  return fmt::format("{}E{}", text.substr(0, e), parseDecimal<int>(text.substr(e + 1)).value_or(0));
}

}  // namespace klamm
