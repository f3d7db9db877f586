#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "base/text.h"
#include "base/time_text.h"
#include "common/arguments.h"

namespace klamm::tools {

/// Returns an option such as --timeout, which is in seconds unless it has a unit. Throws UsageError.
[[nodiscard]] inline Millis durationOption(const Arguments& arguments, const std::string& option, Millis fallback) {
  const auto text = arguments.text(option);
  if (!text) return fallback;
  const auto timeout = parseShortDuration(parseDecimal<std::uint32_t>(*text) ? *text + "s" : *text);
  if (!timeout || *timeout < Millis(100) || *timeout > std::chrono::hours(24))
    throw UsageError("--" + option + " must be a duration from 100ms to 1d, such as 30s");
  return *timeout;
}

}  // namespace klamm::tools
