#pragma once
// How long to wait before trying again.

#include <algorithm>
#include <cstdint>

#include "base/clock.h"
#include "base/random.h"

namespace klamm {

/// A delay that doubles with each failure, up to a limit. Threading: value type.
struct ExponentialBackoff {
  Duration initial = {};
  Duration limit = {};

  /// Returns the delay after `failures` consecutive failures. Both 0 and 1 give `initial`.
  [[nodiscard]] Duration after(std::int64_t failures) const noexcept {
    Duration wait = std::min(initial, limit);
    for (std::int64_t i = 1; i < failures && wait < limit && wait > Duration::zero(); ++i)
      wait += std::min(wait, limit - wait);
    return wait;
  }

  /// Adds up to 20% jitter either way, so that clients that lost the same broker do not all retry at once.
  /// The limit still holds.
  [[nodiscard]] Duration after(std::int64_t failures, Random& random) const noexcept {
    const auto perMille = static_cast<std::int64_t>(800 + random.below(401));
    return std::min(after(failures) / 1000 * perMille, limit);
  }
};

}  // namespace klamm
