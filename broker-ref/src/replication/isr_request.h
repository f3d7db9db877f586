#pragma once
// Builds AlterPartition requests.

#include <cstddef>

#include "protocol/56_alter_partition.h"
#include "replica/partition.h"

namespace klamm::broker {

inline constexpr std::size_t kProposalsPerRequest = 5000;

/// Adds an entry for the partition, with an empty ISR for now.
inline auto& addProposal(protocol::AlterPartitionRequest& request, const PartitionAssignment& assignment) {
  if (request.topics.empty() || request.topics.back().topicId != assignment.topicId)
    request.topics.push_back({assignment.topicId});
  auto& asked = request.topics.back().partitions.emplace_back();
  asked.partitionIndex = assignment.partition.partition;
  asked.leaderEpoch = assignment.leaderEpoch;
  asked.partitionEpoch = assignment.partitionEpoch;
  return asked;
}

}  // namespace klamm::broker
