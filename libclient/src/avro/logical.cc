#include "avro/logical.h"

#include <algorithm>
#include <cstdlib>

#include "base/time_text.h"

namespace klamm::avro {
namespace {

using LogicalKind = LogicalType::Kind;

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
  const auto text = dateTimeText(value, type.fractionDigits);
  if (!text) return std::nullopt;
  constexpr std::string_view kDayZero = "1970-01-01T";
  if (type.kind != LogicalKind::Time) return type.kind == LogicalKind::Timestamp ? *text + 'Z' : *text;
  return text->starts_with(kDayZero) ? std::optional(text->substr(kDayZero.size())) : std::nullopt;
}

std::optional<std::int64_t> parseTime(const LogicalType& type, std::string_view text) {
  TimeParser parser(text);
  std::int64_t value = type.kind == LogicalKind::Time ? 0 : parser.day();
  if (type.kind != LogicalKind::Date) {
    if (type.kind != LogicalKind::Time) parser.expect("Tt ");
    std::int64_t seconds = value * kSecondsPerDay + parser.secondOfDay();
    std::int64_t fraction = fractionUnits(parser.fraction(), type.fractionDigits);
    if (type.kind == LogicalKind::Timestamp) seconds -= parser.offsetSeconds(/*mayBeShort=*/false);
    if (seconds < 0) {  // the whole seconds of the earliest time would overflow
      ++seconds;
      fraction -= unitsPerSecond(type.fractionDigits);
    }
    if (__builtin_mul_overflow(seconds, unitsPerSecond(type.fractionDigits), &value) ||
        __builtin_add_overflow(value, fraction, &value))
      return std::nullopt;
  }
  return parser.isComplete() ? std::optional(value) : std::nullopt;
}

std::optional<std::int64_t> rescaledTime(std::int64_t value, int addedDigits) {
  if (value == INT64_MIN || value == INT64_MAX) return value;
  const std::int64_t factor = unitsPerSecond(std::abs(addedDigits));
  if (addedDigits < 0) return value / factor - (value % factor < 0 ? 1 : 0);
  return __builtin_mul_overflow(value, factor, &value) ? std::nullopt : std::optional(value);
}

const Node* optionalBranch(const Node& node) {
  const auto isNull = [](const Node* branch) { return branch->type == AvroType::Null; };
  if (node.children.size() != 2 || std::ranges::none_of(node.children, isNull)) return nullptr;
  const Node* other = node.children[isNull(node.children[0]) ? 1 : 0];
  return other->label() == kRawTag ? nullptr : other;  // a lenient parser allows that name
}

}  // namespace klamm::avro
