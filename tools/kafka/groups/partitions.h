#pragma once
// Finds out which partitions exist and have a leader.

#include <klamm/admin.h>

#include <set>

namespace klamm::tools {

/// If the client may not describe a topic, its partitions are assumed to exist and have leaders.
struct FoundPartitions {
  std::set<TopicPartition> existing = {};
  std::set<TopicPartition> withLeader = {};  ///< the subset that currently has a leader
};

/// Admin::listOffsets fails for a missing topic and waits for a missing or leaderless partition, so call this first.
[[nodiscard]] FoundPartitions findPartitions(Admin& admin, const TopicPartitions& partitions,
                                             std::optional<Millis> timeout);

}  // namespace klamm::tools
