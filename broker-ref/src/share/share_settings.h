#pragma once
// The settings of one share group that the leaders of its partitions need.

#include <cstdint>
#include <string>

#include "base/clock.h"
#include "config/broker_config.h"
#include "image/cluster_image.h"

namespace klamm::broker::share {

/// Threading: value type.
struct ShareSettings {
  Millis lockDuration{30'000};
  std::int64_t deliveryLimit = 5;
  std::int64_t maxLocks = 2'000;
  bool allowsRenewal = true;
  bool readsCommitted = false;
  std::string offsetReset = "latest";
  std::string deadLetterTopic = {};  ///< empty if there is none
  bool copiesDeadLetters = false;

  /// Applies the group's own settings, within the broker's limits.
  [[nodiscard]] static ShareSettings of(const std::string& groupId, const config::BrokerConfig& config,
                                        const image::ClusterImage& image);
};

}  // namespace klamm::broker::share
