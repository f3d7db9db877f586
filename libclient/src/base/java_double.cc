#include "base/java_double.h"

#include <array>
#include <charconv>
#include <cmath>

namespace klamm {

std::string javaDouble(double value) {
  if (std::isnan(value)) return "NaN";
  if (std::isinf(value)) return value < 0 ? "-Infinity" : "Infinity";
  const double size = std::abs(value);
  const bool plain = value == 0 || (size >= 1e-3 && size < 1e7);
  std::array<char, 64> room;
  const auto written = std::to_chars(room.data(), room.data() + room.size(), value,
                                     plain ? std::chars_format::fixed : std::chars_format::scientific);
  std::string text(room.data(), written.ptr);
  std::string exponent;
  if (const auto e = text.find('e'); e != std::string::npos) {
    exponent = "E" + std::to_string(std::stoi(text.substr(e + 1)));
    text.resize(e);
  }
  if (text.find('.') == std::string::npos) text += ".0";
  return text + exponent;
}

}  // namespace klamm
