#pragma once
// Clamps durations from the configuration or the application, so that they cannot overflow.

#include <algorithm>

#include "base/clock.h"

namespace klamm {

/// Means "no limit". Java's Long.MAX_VALUE milliseconds overflows in nanoseconds. This value does not, even when added
/// several times.
inline constexpr Duration kNoLimit = std::chrono::hours(24 * 365 * 50);

/// Clamps a duration to plus or minus kNoLimit. All external durations pass through here.
[[nodiscard]] constexpr Millis withinLimit(Millis time) noexcept {
  constexpr Millis maximum = std::chrono::duration_cast<Millis>(kNoLimit);
  return std::clamp(time, -maximum, maximum);
}
[[nodiscard]] constexpr TimePoint after(TimePoint now, Millis wait) noexcept { return now + withinLimit(wait); }

}  // namespace klamm
