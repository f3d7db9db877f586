#pragma once

#include <string>

namespace klamm {

/// Formats like Java's Double.toString: the shortest digits that round-trip, with at least one decimal. Uses an
/// exponent from 10^7 up and below 10^-3. Examples: 12.5, 3.0, 1.0E7, -2.5E-4, NaN, -Infinity.
[[nodiscard]] std::string javaDouble(double value);

}  // namespace klamm
