#include "config/config_table.h"

#include <vector>

#include "base/float_text.h"
#include "base/format.h"

namespace klamm::broker::config {
namespace {

/// Clients and their test suites match on these messages, so they are the ones that Kafka sends.
std::string kafkaMessage(const ConfigRow& row, const ConfigViolation& violation) {
  using Kind = ConfigViolation::Kind;
  const ConfigRange& range = row.range;
  const std::string invalid = formatted("Invalid value {} for configuration {}", violation.text, row.name);
  switch (violation.kind) {
    case Kind::WrongType:
      if (row.type == ConfigType::Boolean) return invalid + ": Expected value to be either true or false";
      return formatted("{}: Not a number of type {}", invalid, configTypeName(row.type));
    case Kind::TooSmall:
    case Kind::TooLarge:
      if (range.orMinusOne)
        return formatted("{}: Value must be between {} and {} or equal to -1", invalid, shortestText(range.min),
                         shortestText(range.max));
      if (violation.kind == Kind::TooSmall)
        return formatted("{}: Value must be at least {}", invalid, shortestText(range.min));
      return formatted("{}: Value must be no more than {}", invalid, shortestText(range.max));
    case Kind::NotAChoice:
      return formatted("{}: String must be one of: {}", invalid, range.choices);
    case Kind::Empty:
      if (row.type != ConfigType::List) return invalid + ": String must be non-empty";
      return formatted("Configuration '{}' must not be empty. Valid values include: {}", row.name,
                       range.choices.empty() ? "any non-empty value" : formatted("[{}]", range.choices));
    case Kind::EmptyEntry:
      return formatted("Configuration '{}' values must not be empty.", row.name);
    case Kind::NotAReplica:
      return formatted(
          "Invalid value [{0}] for configuration {1}: {1} must be the literal '*' or a list of replicas in the "
          "following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...",
          violation.text, row.name);
  }
  return {};
}

}  // namespace

Status checkValue(const ConfigRow& row, std::string_view value) {
  const auto violation = findViolation(row, value);
  if (violation) return fail(ErrorCode::InvalidConfig, kafkaMessage(row, *violation));
  return {};
}

std::string_view nearestName(std::span<const ConfigRow> rows, std::string_view name) {
  std::vector<std::string_view> names;
  for (const ConfigRow& row : rows) names.push_back(row.name);
  return nearestKey(name, names);
}

}  // namespace klamm::broker::config
