#include "quick/filter_options.h"

#include <algorithm>

#include "base/clock.h"
#include "base/format.h"
#include "base/text.h"
#include "base/time_text.h"

namespace klamm::tools {
namespace {

std::optional<std::int64_t> timeOption(const Arguments& arguments, std::string_view option) {
  if (!arguments.has(option)) return std::nullopt;
  const std::string text = arguments.required(option);
  if (const auto age = parseShortDuration(text)) return systemClock().wallMillis() - age->count();
  if (const auto millis = parseDecimal<std::int64_t>(text); millis && *millis >= 0) {
    // Milliseconds have 13 digits from 2001 to 2286. Other numbers are seconds, or dates such as 202701041000.
    if (*millis == 0 || (*millis >= 1'000'000'000'000 && *millis < 10'000'000'000'000)) return millis;
    throw UsageError(formatted(
        "--{}: give an age a unit, as in 10m, write a time as 2026-03-01T12:00, or give a Unix time in milliseconds",
        option));
  }
  std::string time = text;
  if (text.size() == 10) time += "T00:00:00";  // only a date
  if (text.size() == 16) time += ":00";        // no seconds
  std::ranges::replace(time, ' ', 'T');
  if (const auto millis = parseDateTime(time)) return millis;
  throw UsageError(
      formatted("--{}: '{}' is not an age such as 10m, or a time such as 2026-03-01T12:00:00Z", option, text));
}

}  // namespace

inspect::Search filterOptions(const Arguments& arguments) {
  const auto since = timeOption(arguments, "since");
  const auto until = timeOption(arguments, "until");
  if (until && since > until)
    throw UsageError("--until is before --since. An age counts back from now, as in --since 2h --until 1h");
  return {.partition = arguments.int32("partition"),
          .since = since,
          .until = until,
          .key = arguments.text("key"),
          .text = arguments.textOr("grep", ""),
          .isPattern = true};
}

}  // namespace klamm::tools
