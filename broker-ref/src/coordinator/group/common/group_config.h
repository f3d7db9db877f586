#pragma once
// The group coordinator's configuration.

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "base/clock.h"
#include "config/broker_config.h"
#include "image/cluster_image.h"
#include "work/age_calculator.h"

namespace klamm::broker::coordinator {

/// The default of a setting that each group may override, and the range of the overrides.
struct GroupSetting {
  Millis value{0};
  Millis min{0};
  Millis max{0};

  /// Returns a group's own value for `key`, within the range, or else the default.
  [[nodiscard]] Millis of(const image::ClusterImage& image, const std::string& groupId, std::string_view key) const;
};

/// Kafka's settings plus Klamm's own limits. Threading: the loop. Only the assignment intervals change after startup.
struct GroupConfig {
  Millis minSessionTimeout{6'000};                                  ///< group.min.session.timeout.ms
  Millis maxSessionTimeout{1'800'000};                              ///< group.max.session.timeout.ms
  std::int32_t maxSize = std::numeric_limits<std::int32_t>::max();  ///< group.max.size
  Millis initialRebalanceDelay{0};       ///< group.initial.rebalance.delay.ms; 0 on purpose, see docs/deviations.md
  Millis newMemberJoinTimeout{300'000};  ///< Kafka's fixed timeout for a new member, which sends no heartbeats yet
  Millis offsetsRetention{7LL * 24 * 3'600'000};  ///< offsets.retention.minutes
  Millis offsetsRetentionCheckInterval{600'000};  ///< offsets.retention.check.interval.ms
  std::int32_t offsetMetadataMaxSize = 4096;      ///< offset.metadata.max.bytes, in UTF-16 units as Kafka counts

  // Consumer groups: group.consumer.*. The intervals are shorter than Kafka's on purpose, see docs/deviations.md.
  GroupSetting consumerSessionTimeout{.value = Millis(45'000), .min = Millis(45'000), .max = Millis(60'000)};
  GroupSetting heartbeatInterval{.value = Millis(500), .min = Millis(500), .max = Millis(15'000)};
  GroupSetting assignmentInterval{.value = Millis(100), .min = Millis(0), .max = Millis(15'000)};
  std::int32_t consumerMaxSize = std::numeric_limits<std::int32_t>::max();
  std::vector<std::string> assignors = {"uniform", "range"};
  bool allowsUpgrade = true;  ///< by the migration policy
  bool allowsDowngrade = true;
  bool isConsumerProtocolEnabled = true;  ///< group.coordinator.rebalance.protocols
  bool hasShortcuts = true;               ///< see BrokerOptions

  // Share groups: group.share.*, with the same defaults.
  GroupSetting shareSessionTimeout = consumerSessionTimeout;
  GroupSetting shareHeartbeatInterval = heartbeatInterval;
  GroupSetting shareAssignmentInterval = assignmentInterval;
  std::int64_t shareMaxSize = 200;

  Millis commitTimeout{5'000};             ///< offsets.commit.timeout.ms: maximum wait for replication
  std::size_t loadChunkBytes = 5'242'880;  ///< offsets.load.buffer.size: bytes read per loading step

  // Kafka has no equivalent of these limits.
  std::size_t maxGroups = 1'000'000;       ///< per shard; further groups get COORDINATOR_NOT_AVAILABLE
  std::size_t maxPendingMembers = 10'000;  ///< per group: ids handed out by MEMBER_ID_REQUIRED that have not joined
  std::size_t maxProtocols = 1'000;        ///< per member; more gives INCONSISTENT_GROUP_PROTOCOL
  std::size_t maxNamedMembers = 50'000;    ///< per LeaveGroup or SyncGroup; more gives INVALID_REQUEST
  std::size_t maxGroupBytes = 64 * 1024 * 1024;  ///< per group: all members' protocol metadata together
  std::size_t maxHeartbeatEntries = 200'000;     ///< topics and partitions per heartbeat; more gives INVALID_REQUEST
  std::size_t maxMemberTopics = 20'000;  ///< names per member of a consumer group; more gives GROUP_MAX_SIZE_REACHED
  std::size_t maxGroupTopics = 500'000;  ///< the same for its distinct subscriptions together
  std::size_t maxAssignedOnLoop =
      20'000;                        ///< members times topics; a larger group's assignor runs on the compute thread
  std::size_t maxLoggedBytes = 255;  ///< maximum length of a group id, member id or reason in a log line

  AgeCalculator ages = {};

  [[nodiscard]] static GroupConfig from(const config::BrokerConfig& config);
};

}  // namespace klamm::broker::coordinator
