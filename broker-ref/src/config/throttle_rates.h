#pragma once
// Broker keys that exist only as dynamic configuration, so config.def does not list them.

#include "config/broker_config.h"

namespace klamm::broker::config {

[[nodiscard]] constexpr ConfigRow rateRow(std::string_view name, Support support, std::string_view doc) {
  return {
      {.name = name, .type = ConfigType::Long, .defaultValue = nullptr, .range = config_ranges::atLeast(0), .doc = doc},
      support,
      Update::Cluster,
      {}};
}

/// Sorted by name.
inline constexpr ConfigRow kThrottleRates[] = {
    rateRow("follower.replication.throttled.rate", Support::Yes,
            "Bytes per second that throttled followers may fetch."),
    rateRow("leader.replication.throttled.rate", Support::Yes, "Bytes per second that throttled leaders may send."),
    rateRow("replica.alter.log.dirs.io.max.bytes.per.second", Support::NotYet,
            "Bytes per second for moves between log directories."),
};

/// Finds a throttle rate, or a key of config.def with or without a listener's prefix.
[[nodiscard]] inline const ConfigRow* findAnyBrokerRow(std::string_view key) {
  const ConfigRow* rate = detail::findRow(kThrottleRates, key);
  return rate != nullptr ? rate : findBrokerRow(scopeOf(key).key);
}

}  // namespace klamm::broker::config
