#include "base/time_text.h"

#include <chrono>
#include <ctime>
#include <utility>

#include "base/format.h"
#include "base/text.h"

namespace klamm {
namespace {

/// Reads a part of a duration, such as "-3H", if it has this unit. Returns nullopt if the part is too large.
std::optional<std::int64_t> takeDurationPart(TimeParser& parser, std::string_view unit, std::int64_t unitMillis) {
  TimeParser ahead = parser;
  const int sign = ahead.sign();
  const auto whole = parseDecimal<std::int64_t>(ahead.digits());
  std::string_view fraction;
  if (unit == "Ss" && ahead.take(".,")) fraction = ahead.digits();
  if (!whole || fraction.size() > 9 || !ahead.take(unit)) return 0;
  parser = ahead;
  std::int64_t millis = 0;
  if (__builtin_mul_overflow(*whole, unitMillis, &millis) ||
      __builtin_add_overflow(millis, fractionUnits(fraction, 3), &millis))
    return std::nullopt;
  return sign * millis;
}

}  // namespace

Result<Millis> parseIsoDuration(std::string_view text) {
  constexpr std::pair<std::string_view, std::int64_t> kUnits[] = {
      {"Dd", 86'400'000}, {"Hh", 3'600'000}, {"Mm", 60'000}, {"Ss", 1000}};
  TimeParser parser(text);
  const int sign = parser.sign();
  parser.expect("Pp");
  bool isValid = text.find_last_of("PpTt") + 1 != text.size();  // a part must follow these letters
  std::int64_t total = 0;
  for (const auto& [unit, unitMillis] : kUnits) {
    if (unit == "Hh" && !parser.take("Tt")) break;
    const auto part = takeDurationPart(parser, unit, unitMillis);
    isValid &= part && !__builtin_add_overflow(total, sign * *part, &total);
  }
  if (isValid && parser.isComplete()) return Millis(total);
  return fail(ErrorCode::InvalidClientConfig, formatted("'{}' is not an ISO-8601 duration such as P1DT2H30M", text));
}

std::optional<Millis> parseShortDuration(std::string_view text) {
  constexpr std::pair<std::string_view, std::int64_t> kUnits[] = {
      {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}};
  for (const auto& [unit, millis] : kUnits) {
    if (!text.ends_with(unit)) continue;
    if (const auto count = parseDecimal<std::uint32_t>(text.substr(0, text.size() - unit.size())))
      return Millis(*count * millis);
  }
  return std::nullopt;
}

std::optional<std::int64_t> parseDateTime(std::string_view text, SubsecondDigits digits) {
  TimeParser parser(text);
  std::int64_t seconds = parser.day() * kSecondsPerDay;
  parser.expect("T");
  seconds += parser.secondOfDay();
  const std::string_view fraction = parser.fraction();
  if (!parser.isComplete()) seconds -= parser.offsetSeconds(/*mayBeShort=*/true);
  if (!parser.isComplete()) return std::nullopt;
  if (digits == SubsecondDigits::Fraction) return seconds * 1000 + fractionUnits(fraction, 3);
  if (fraction.size() > 3) return std::nullopt;
  return seconds * 1000 + parseDecimal<int>(fraction).value_or(0);
}

std::optional<std::string> dateText(std::int64_t day) {
  constexpr std::int64_t kFirstDay = -719'162;  // 0001-01-01
  constexpr std::int64_t kLastDay = 2'932'896;  // 9999-12-31
  if (day < kFirstDay || day > kLastDay) return std::nullopt;
  const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(day))};
  return formatted("{:04}-{:02}-{:02}", int{date.year()}, unsigned{date.month()}, unsigned{date.day()});
}

std::optional<std::string> dateTimeText(std::int64_t time, int fractionDigits) {
  const std::int64_t perSecond = unitsPerSecond(fractionDigits);
  const std::int64_t perDay = perSecond * kSecondsPerDay;
  const bool borrows = time % perDay < 0;
  const auto date = dateText(time / perDay - (borrows ? 1 : 0));
  if (!date) return std::nullopt;
  const std::int64_t units = time % perDay + (borrows ? perDay : 0);
  const std::int64_t second = units / perSecond;
  return formatted("{}T{:02}:{:02}:{:02}.{:0{}}", *date, second / 3600, second / 60 % 60, second % 60,
                   units % perSecond, fractionDigits);
}

std::string localTimeText(std::int64_t millis) {
  const auto seconds = static_cast<std::time_t>(millis / 1000);
  std::tm local = {};
  ::localtime_r(&seconds, &local);
  return formatted("{}-{:02}-{:02} {:02}:{:02}:{:02}.{:03}", 1900 + local.tm_year, local.tm_mon + 1, local.tm_mday,
                   local.tm_hour, local.tm_min, local.tm_sec, millis % 1000);
}

std::int64_t fractionUnits(std::string_view digits, int fractionDigits) {
  std::int64_t units = 0;
  for (int i = 0; i < fractionDigits; ++i) units = units * 10 + (i < std::ssize(digits) ? digits[i] - '0' : 0);
  return units;
}

std::int64_t unitsPerSecond(int fractionDigits) {
  std::int64_t units = 1;
  for (int i = 0; i < fractionDigits; ++i) units *= 10;
  return units;
}

bool TimeParser::take(std::string_view choices) {
  if (rest_.empty() || choices.find(rest_[0]) == std::string_view::npos) return false;
  rest_.remove_prefix(1);
  return true;
}

int TimeParser::sign() {
  if (take("+")) return 1;
  return take("-") ? -1 : 1;
}

std::string_view TimeParser::digits() {
  const std::string_view found = rest_.substr(0, rest_.find_first_not_of("0123456789"));
  rest_.remove_prefix(found.size());
  return found;
}

std::int64_t TimeParser::day() {
  const std::chrono::year year(number(4, 9999));
  expect("-");
  const std::chrono::month month(static_cast<unsigned>(number(2, 12)));
  expect("-");
  const std::chrono::year_month_day date = year / month / number(2, 31);
  isValid_ &= date.ok() && int{year} > 0;
  return isValid_ ? std::chrono::sys_days(date).time_since_epoch().count() : 0;
}

std::int64_t TimeParser::secondOfDay() {
  const std::int64_t hours = number(2, 23);
  expect(":");
  const std::int64_t minutes = number(2, 59);
  expect(":");
  return (hours * 60 + minutes) * 60 + number(2, 59);
}

std::string_view TimeParser::fraction() {
  if (!take(".")) return {};
  const std::string_view found = digits();
  isValid_ &= !found.empty();
  return found;
}

std::int64_t TimeParser::offsetSeconds(bool mayBeShort) {
  if (take("Zz")) return 0;
  const std::int64_t direction = rest_.starts_with('-') ? -1 : 1;
  expect("+-");
  const int hours = number(2, 23);
  if (mayBeShort && rest_.empty()) return direction * hours * 3600;
  const bool hasColon = take(":");
  isValid_ &= hasColon || mayBeShort;
  return direction * (hours * 60 + number(2, 59)) * 60;
}

int TimeParser::number(int width, int max) {
  int value = 0;
  for (; width > 0 && !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9'; --width) {
    value = value * 10 + (rest_[0] - '0');
    rest_.remove_prefix(1);
  }
  isValid_ &= width == 0 && value <= max;
  return value;
}

}  // namespace klamm
