#pragma once
// The time argument of coordinator calls.

#include "base/clock.h"

namespace klamm::broker::coordinator {

/// One instant on both clocks. Timeouts use the monotonic clock; records and offset retention use the wall clock.
struct Moment {
  TimePoint at = {};
  std::int64_t wallMillis = 0;
};

/// How long the coordinator may run before yielding to the loop.
inline constexpr Millis kYieldInterval{5};

}  // namespace klamm::broker::coordinator
