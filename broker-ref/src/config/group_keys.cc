#include "config/group_keys.h"

#include <algorithm>

#include "base/format.h"
#include "base/text.h"
#include "base/time_text.h"

namespace klamm::broker::config {
namespace {

using namespace config_ranges;
using Settings = std::map<std::string, std::string, std::less<>>;

constexpr ConfigRow kGroupRows[] = {
#define KLAMM_GROUP(name, type, defaultValue, range, support, synonym, doc) \
  {{name, ConfigType::type, defaultValue, range, doc}, Support::support, Update::Cluster, synonym},
#include "config/group_keys.def"
#undef KLAMM_GROUP
};

/// Returns the broker key that limits a group key: group.share.min.session.timeout.ms for share.session.timeout.ms and
/// "min". Returns null if there is none.
[[nodiscard]] const ConfigRow* findLimit(std::string_view key, std::string_view side) {
  const std::size_t dot = key.find('.');
  std::string_view rest = key.substr(dot + 1);
  if (rest == "num.standby.replicas") rest = "standby.replicas";
  return findBrokerRow(formatted("group.{}.{}.{}", key.substr(0, dot), side, rest));
}

/// Returns the value of an integer key in `settings`, or else `otherwise`.
[[nodiscard]] std::int64_t numberIn(const Settings& settings, std::string_view key, std::int64_t otherwise) {
  const auto found = settings.find(key);
  return found == settings.end() ? otherwise : parseDecimal<std::int64_t>(found->second).value_or(otherwise);
}

[[nodiscard]] std::int64_t numberOf(const ConfigRow& row, const BrokerConfig& file) {
  return numberIn(file.entries(), row.name, parseDecimal<std::int64_t>(row.defaultValue).value_or(0));
}

[[nodiscard]] Status checkGroupLimits(const ConfigRow& row, const Settings& own, const BrokerConfig& file) {
  const ConfigRow* max = findLimit(row.name, "max");
  if (max == nullptr || !own.contains(row.name)) return {};
  const ConfigRow* min = findLimit(row.name, "min");
  const std::int64_t value = numberIn(own, row.name, 0);
  const std::int64_t lowest = min == nullptr ? value : numberOf(*min, file);
  const std::int64_t highest = numberOf(*max, file);
  if (value >= lowest && value <= highest) return {};
  return fail(ErrorCode::InvalidConfig,
              min == nullptr ? formatted("{} must be less than or equal to {}", row.name, highest)
                             : formatted("{} must be in the range {} to {} inclusive.", row.name, lowest, highest));
}

[[nodiscard]] Status checkSession(std::string_view groupType, const Settings& own, const BrokerConfig& file) {
  const std::string session = formatted("{}.session.timeout.ms", groupType);
  const std::string heartbeat = formatted("{}.heartbeat.interval.ms", groupType);
  const auto effective = [&](const std::string& key) {
    return numberIn(own, key, numberOf(*findBrokerRow(findGroupRow(key)->synonym), file));
  };
  if ((!own.contains(session) && !own.contains(heartbeat)) || effective(session) > effective(heartbeat)) return {};
  return fail(ErrorCode::InvalidConfig, formatted("{} must be greater than {}", session, heartbeat));
}

[[nodiscard]] Status checkNames(const Settings& own, const BrokerConfig& file) {
  const auto tags = own.find("streams.rack.aware.assignment.tags");
  if (tags != own.end() && splitList(tags->second) != splitDistinct(tags->second))
    return fail(ErrorCode::InvalidConfig, tags->first + " must not contain duplicate tag keys.");
  const auto topic = own.find("errors.deadletterqueue.topic.name");
  if (topic != own.end() && trimmed(topic->second).starts_with("__"))
    return fail(ErrorCode::InvalidConfig, topic->first + ": DLQ topic name must not start with '__'");
  const auto assignor = own.find("streams.assignor.name");
  const std::vector<std::string> known = file.list("group.streams.assignors");
  if (assignor == own.end() || std::find(known.begin(), known.end(), trimmed(assignor->second)) != known.end())
    return {};
  return fail(ErrorCode::InvalidConfig,
              formatted("{} '{}' is not a registered task assignor. Registered assignors are: [{}].", assignor->first,
                        trimmed(assignor->second), joinedWith(known, ", ")));
}

}  // namespace

std::span<const ConfigRow> groupRows() noexcept { return kGroupRows; }

const ConfigRow* findGroupRow(std::string_view name) noexcept { return detail::findRow(kGroupRows, name); }

Status checkGroupConfig(std::string_view name, std::string_view value) {
  const ConfigRow* row = findGroupRow(name);
  if (row == nullptr) return fail(ErrorCode::InvalidConfig, formatted("Unknown group config name: {}", name));
  KLAMM_TRY(checkValue(*row, value));
  constexpr std::string_view kByDuration = "by_duration:";
  value = trimmed(value);
  if (name != "share.auto.offset.reset" || !value.starts_with(kByDuration)) return {};
  const auto duration = parseIsoDuration(value.substr(kByDuration.size()));
  if (duration && *duration >= Millis(0)) return {};
  return fail(ErrorCode::InvalidConfig,
              formatted("Invalid value {} for configuration {}: the duration must be 0 or more, such as P1DT2H30M",
                        value, name));
}

Status checkGroupConfigsTogether(const Settings& own, const BrokerConfig& file) {
  for (const ConfigRow& row : kGroupRows) KLAMM_TRY(checkGroupLimits(row, own, file));
  for (const std::string_view type : {"consumer", "share", "streams"}) KLAMM_TRY(checkSession(type, own, file));
  return checkNames(own, file);
}

}  // namespace klamm::broker::config
