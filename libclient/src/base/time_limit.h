#pragma once
// Checks durations from the configuration or the application, and clamps them so that they cannot overflow.

#include <klamm/error.h>

#include <algorithm>
#include <optional>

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

/// Returns an error for a negative timeout. Call it before you change any state.
[[nodiscard]] inline Error checkTimeout(std::optional<Millis> timeout) {
  if (timeout && *timeout < Millis(0)) return {ErrorCode::IllegalArgument, "the timeout must not be negative"};
  return {};
}

}  // namespace klamm
