#pragma once
// Durations in the form that Kafka's settings use, such as P1DT2H30M.

#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace klamm {

/// Parses an ISO-8601 duration of days, hours, minutes and seconds, like java.time.Duration.parse.
[[nodiscard]] Result<Millis> parseIsoDuration(std::string_view text);

}  // namespace klamm
