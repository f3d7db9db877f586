#pragma once
// What the senders of AlterPartition requests share.

#include <cstddef>
#include <cstdint>

#include "controller/controller_client.h"
#include "replica/replica_manager.h"

namespace klamm::broker {

/// Threading: the loop.
struct IsrContext {
  std::int32_t brokerId;
  const std::int64_t& brokerEpoch;  ///< the epoch that this process was granted, or -1
  net::Loop& loop;
  ReplicaManager& replicas;
  controller::ControllerClient& controller;
};

inline constexpr std::size_t kProposalsPerRequest = 5000;

/// Adds an entry for the partition, whose ISR the caller fills in.
inline auto& addProposal(protocol::AlterPartitionRequest& request, const PartitionAssignment& assignment) {
  if (request.topics.empty() || request.topics.back().topicId != assignment.topicId)
    request.topics.push_back({assignment.topicId});
  auto& proposal = request.topics.back().partitions.emplace_back();
  proposal.partitionIndex = assignment.partition.partition;
  proposal.leaderEpoch = assignment.leaderEpoch;
  proposal.partitionEpoch = assignment.partitionEpoch;
  return proposal;
}

}  // namespace klamm::broker
