#pragma once
// Times and durations as text. A time is a count since 1970 in UTC, within the years 1 to 9999.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace klamm {

inline constexpr std::int64_t kSecondsPerDay = 86'400;

/// Parses an ISO-8601 duration of days, hours, minutes and seconds, like java.time.Duration.parse.
[[nodiscard]] Result<Millis> parseIsoDuration(std::string_view text);
/// Parses a number with one of the units ms, s, m, h and d.
[[nodiscard]] std::optional<Millis> parseShortDuration(std::string_view text);

/// What the digits after a time's point mean. Kafka's tools read ".5" as 5 milliseconds.
enum class SubsecondDigits : std::uint8_t { Fraction, Milliseconds };

/// Converts YYYY-MM-DDThh:mm:ss[.sss][Z|+hh[[:]mm]] to milliseconds. The default zone is UTC.
[[nodiscard]] std::optional<std::int64_t> parseDateTime(std::string_view text,
                                                        SubsecondDigits digits = SubsecondDigits::Fraction);

/// Prints a count of days as "2026-01-31".
[[nodiscard]] std::optional<std::string> dateText(std::int64_t day);
/// Prints "2026-01-31T12:00:00.123", without a zone. `time` counts units of the last digit.
[[nodiscard]] std::optional<std::string> dateTimeText(std::int64_t time, int fractionDigits);
/// Prints "2026-01-31 12:00:00.123" in the local time zone.
[[nodiscard]] std::string localTimeText(std::int64_t millis);

/// Converts the digits after a point to units of the last of `fractionDigits`: "25" is 250 for 3. Drops further digits.
[[nodiscard]] std::int64_t fractionUnits(std::string_view digits, int fractionDigits);
[[nodiscard]] std::int64_t unitsPerSecond(int fractionDigits);

/// Reads the parts of ISO 8601. After an error, the results mean nothing. Threading: value type.
class TimeParser {
 public:
  explicit TimeParser(std::string_view text) : rest_(text) {}

  [[nodiscard]] bool isComplete() const { return isValid_ && rest_.empty(); }
  /// Reads one character if it is among `choices`.
  bool take(std::string_view choices);
  void expect(std::string_view choices) { isValid_ &= take(choices); }
  /// Reads an optional sign, and returns 1 or -1.
  int sign();
  std::string_view digits();
  std::int64_t day();
  std::int64_t secondOfDay();
  /// Reads an optional point, and returns the digits after it.
  std::string_view fraction();
  /// Reads Z or +hh:mm. A short offset lacks the colon, or the minutes too.
  std::int64_t offsetSeconds(bool mayBeShort);

 private:
  int number(int width, int max);

  std::string_view rest_;
  bool isValid_ = true;
};

}  // namespace klamm
