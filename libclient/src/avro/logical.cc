#include "avro/logical.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <chrono>

namespace klamm::avro {
namespace {

using LogicalKind = LogicalType::Kind;

constexpr std::int64_t kSecondsPerDay = 86'400;
constexpr std::int64_t kFirstDay = -719'162;  // 0001-01-01
constexpr std::int64_t kLastDay = 2'932'896;  // 9999-12-31

std::int64_t unitsPerSecond(const LogicalType& type) {
  std::int64_t units = 1;
  for (int i = 0; i < type.fractionDigits; ++i) units *= 10;
  return units;
}

std::optional<std::string> dateText(std::int64_t day) {
  if (day < kFirstDay || day > kLastDay) return std::nullopt;
  const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(day))};
  return fmt::format("{:04}-{:02}-{:02}", int{date.year()}, unsigned{date.month()}, unsigned{date.day()});
}

/// Reads the parts of RFC 3339. After an error, the results mean nothing.
class TimeParser {
 public:
  explicit TimeParser(std::string_view text) : rest_(text) {}

  [[nodiscard]] bool isComplete() const { return isValid_ && rest_.empty(); }

  void expect(std::string_view choices) { isValid_ &= take(choices); }

  std::int64_t day() {
    const std::chrono::year year(number(4, 9999));
    expect("-");
    const std::chrono::month month(static_cast<unsigned>(number(2, 12)));
    expect("-");
    const std::chrono::year_month_day date = year / month / number(2, 31);
    isValid_ &= date.ok() && int{year} > 0;
    return isValid_ ? std::chrono::sys_days(date).time_since_epoch().count() : 0;
  }

  std::int64_t secondOfDay() {
    const std::int64_t start = hoursAndMinutes();
    expect(":");
    return start + number(2, 59);
  }

  /// Further digits must be zeros.
  std::int64_t fraction(int digits) {
    if (!take(".")) return 0;
    isValid_ &= isAtDigit();
    std::int64_t units = 0;
    for (int i = 0; i < digits; ++i) units = units * 10 + (isAtDigit() ? number(1, 9) : 0);
    while (isAtDigit()) number(1, 0);
    return units;
  }

  std::int64_t offsetSeconds() {
    if (take("Zz")) return 0;
    const bool isWest = rest_.starts_with('-');
    expect("+-");
    return isWest ? -hoursAndMinutes() : hoursAndMinutes();
  }

 private:
  [[nodiscard]] bool isAtDigit() const { return !rest_.empty() && rest_[0] >= '0' && rest_[0] <= '9'; }

  bool take(std::string_view choices) {
    if (rest_.empty() || choices.find(rest_[0]) == kNone) return false;
    rest_.remove_prefix(1);
    return true;
  }

  int number(int digits, int max) {
    int value = 0;
    for (; digits > 0 && isAtDigit(); --digits, rest_.remove_prefix(1)) value = value * 10 + (rest_[0] - '0');
    isValid_ &= digits == 0 && value <= max;
    return value;
  }

  std::int64_t hoursAndMinutes() {
    const std::int64_t hours = number(2, 23);
    expect(":");
    return (hours * 60 + number(2, 59)) * 60;
  }

  std::string_view rest_;
  bool isValid_ = true;
};

bool isUuidDash(std::size_t position) { return position == 8 || position == 13 || position == 18 || position == 23; }

}  // namespace

LogicalType logicalTypeOf(const Node& node) {
  struct Entry {
    std::string_view name;
    AvroType underlying;
    LogicalType type;
  };
  constexpr std::string_view kUuid = "123e4567-e89b-12d3-a456-426614174000";
  static constexpr Entry kEntries[] = {
      {"date", AvroType::Int, {LogicalKind::Date, 0, "2026-01-31"}},
      {"time-millis", AvroType::Int, {LogicalKind::Time, 3, "12:00:00.123"}},
      {"time-micros", AvroType::Long, {LogicalKind::Time, 6, "12:00:00.123456"}},
      {"timestamp-millis", AvroType::Long, {LogicalKind::Timestamp, 3, "2026-01-31T12:00:00.123Z"}},
      {"timestamp-micros", AvroType::Long, {LogicalKind::Timestamp, 6, "2026-01-31T12:00:00.123456Z"}},
      {"timestamp-nanos", AvroType::Long, {LogicalKind::Timestamp, 9, "2026-01-31T12:00:00.123456789Z"}},
      {"local-timestamp-millis", AvroType::Long, {LogicalKind::LocalTimestamp, 3, "2026-01-31T12:00:00.123"}},
      {"local-timestamp-micros", AvroType::Long, {LogicalKind::LocalTimestamp, 6, "2026-01-31T12:00:00.123456"}},
      {"local-timestamp-nanos", AvroType::Long, {LogicalKind::LocalTimestamp, 9, "2026-01-31T12:00:00.123456789"}},
      {"uuid", AvroType::String, {LogicalKind::Uuid, 0, kUuid}},
      {"uuid", AvroType::Fixed, {LogicalKind::Uuid, 0, kUuid}},
      {"duration", AvroType::Fixed, {LogicalKind::Opaque}},
      {"big-decimal", AvroType::Bytes, {LogicalKind::Opaque}},
      {"decimal", AvroType::Bytes, {LogicalKind::Opaque}},
      {"decimal", AvroType::Fixed, {LogicalKind::Opaque}}};
  if (node.logicalType.empty()) return {};
  if (node.isDecimal()) return {LogicalKind::Decimal, 0, "12.34"};
  if (node.logicalType == "uuid" && node.type == AvroType::Fixed && node.size != 16) return {};
  for (const Entry& entry : kEntries)
    if (entry.underlying == node.type && entry.name == node.logicalType) return entry.type;
  return {};
}

std::optional<std::string> timeText(const LogicalType& type, std::int64_t value) {
  if (type.kind == LogicalKind::Date) return dateText(value);
  const std::int64_t perSecond = unitsPerSecond(type);
  const std::int64_t perDay = perSecond * kSecondsPerDay;
  const bool borrows = value % perDay < 0;
  const std::int64_t day = value / perDay - (borrows ? 1 : 0);
  const std::int64_t units = value % perDay + (borrows ? perDay : 0);
  const std::int64_t second = units / perSecond;
  const std::string time = fmt::format("{:02}:{:02}:{:02}.{:0{}}", second / 3600, second / 60 % 60, second % 60,
                                       units % perSecond, type.fractionDigits);
  if (type.kind == LogicalKind::Time) return day == 0 ? std::optional(time) : std::nullopt;
  const auto date = dateText(day);
  if (!date) return std::nullopt;
  return fmt::format("{}T{}{}", *date, time, type.kind == LogicalKind::Timestamp ? "Z" : "");
}

std::optional<std::int64_t> parseTime(const LogicalType& type, std::string_view text) {
  TimeParser parser(text);
  std::int64_t value = type.kind == LogicalKind::Time ? 0 : parser.day();
  if (type.kind != LogicalKind::Date) {
    if (type.kind != LogicalKind::Time) parser.expect("Tt ");
    std::int64_t seconds = value * kSecondsPerDay + parser.secondOfDay();
    std::int64_t fraction = parser.fraction(type.fractionDigits);
    if (type.kind == LogicalKind::Timestamp) seconds -= parser.offsetSeconds();
    if (seconds < 0) {  // the whole seconds of the earliest time would overflow
      ++seconds;
      fraction -= unitsPerSecond(type);
    }
    if (__builtin_mul_overflow(seconds, unitsPerSecond(type), &value) ||
        __builtin_add_overflow(value, fraction, &value))
      return std::nullopt;
  }
  return parser.isComplete() ? std::optional(value) : std::nullopt;
}

std::string uuidText(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    if (isUuidDash(text.size())) text += '-';
    text += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  }
  return text;
}

std::optional<std::string> uuidBytes(std::string_view text) {
  if (text.size() != 36) return std::nullopt;
  std::string bytes;
  for (std::size_t at = 0; at < text.size(); at += 2) {
    if (isUuidDash(at) && text[at++] != '-') return std::nullopt;
    unsigned char byte = 0;
    const char* end = text.data() + at + 2;
    if (std::from_chars(text.data() + at, end, byte, 16).ptr != end) return std::nullopt;
    bytes += static_cast<char>(byte);
  }
  return bytes;
}

const Node* optionalBranch(const Node& node) {
  const auto isNull = [](const Node* branch) { return branch->type == AvroType::Null; };
  if (node.children.size() != 2 || std::ranges::none_of(node.children, isNull)) return nullptr;
  const Node* other = node.children[isNull(node.children[0]) ? 1 : 0];
  return other->label() == kRawTag ? nullptr : other;  // a lenient parser allows that name
}

}  // namespace klamm::avro
