#pragma once
// The broker's settings for consumer groups (KIP-848) and share groups (KIP-932).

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

inline constexpr RangedKey kShareSessionTimeout{"group.share.session.timeout.ms", "group.share.min.session.timeout.ms",
                                                "group.share.max.session.timeout.ms"};
inline constexpr RangedKey kShareHeartbeatInterval{"group.share.heartbeat.interval.ms",
                                                   "group.share.min.heartbeat.interval.ms",
                                                   "group.share.max.heartbeat.interval.ms"};
inline constexpr RangedKey kShareAssignmentInterval{"group.share.assignment.interval.ms",
                                                    "group.share.min.assignment.interval.ms",
                                                    "group.share.max.assignment.interval.ms"};
inline constexpr RangedKey kShareLockDuration{"group.share.record.lock.duration.ms",
                                              "group.share.min.record.lock.duration.ms",
                                              "group.share.max.record.lock.duration.ms"};
inline constexpr RangedKey kShareDeliveryLimit{
    "group.share.delivery.count.limit", "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"};
inline constexpr RangedKey kShareMaxLocks{"group.share.partition.max.record.locks",
                                          "group.share.min.partition.max.record.locks",
                                          "group.share.max.partition.max.record.locks"};

/// Returns the key's value. Our defaults are lower than Kafka's, so an unset key yields to the limits that a file sets.
[[nodiscard]] std::int64_t valueOf(const BrokerConfig& config, const RangedKey& key);
/// Returns the short names of group.consumer.assignors, which may also list Kafka's classes.
[[nodiscard]] Result<std::vector<std::string>> consumerAssignorsOf(const BrokerConfig& config);
/// Checks that the settings agree with each other.
[[nodiscard]] Status checkConsumerGroups(const BrokerConfig& config);
/// Sets Kafka's default for each unset key whose default is shorter here. Fails as checkConsumerGroups() does.
[[nodiscard]] Status useKafkaGroupDefaults(BrokerConfig& config);

}  // namespace klamm::broker::config
