#pragma once
// The broker's settings for consumer groups (KIP-848).

#include <string>
#include <vector>

#include "config/broker_config.h"

namespace klamm::broker::config {

/// A default that each group may override, and the keys that limit it.
struct RangedKey {
  BrokerKey value;
  BrokerKey min;
  BrokerKey max;
};

inline constexpr RangedKey kConsumerSessionTimeout{"group.consumer.session.timeout.ms",
                                                   "group.consumer.min.session.timeout.ms",
                                                   "group.consumer.max.session.timeout.ms"};
inline constexpr RangedKey kConsumerHeartbeatInterval{"group.consumer.heartbeat.interval.ms",
                                                      "group.consumer.min.heartbeat.interval.ms",
                                                      "group.consumer.max.heartbeat.interval.ms"};
inline constexpr RangedKey kConsumerAssignmentInterval{"group.consumer.assignment.interval.ms",
                                                       "group.consumer.min.assignment.interval.ms",
                                                       "group.consumer.max.assignment.interval.ms"};

/// Returns the key's value. Our defaults are lower than Kafka's, so an unset key yields to the limits that a file sets.
[[nodiscard]] std::int64_t valueOf(const BrokerConfig& config, const RangedKey& key);
/// Returns the short names of group.consumer.assignors, which may also list Kafka's classes.
[[nodiscard]] Result<std::vector<std::string>> consumerAssignorsOf(const BrokerConfig& config);
/// Checks that the settings agree with each other.
[[nodiscard]] Status checkConsumerGroups(const BrokerConfig& config);

}  // namespace klamm::broker::config
