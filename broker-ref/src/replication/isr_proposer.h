#pragma once
// Sends a leader's ISR proposals to the controller.

#include <cstdint>
#include <map>
#include <set>

#include "base/lifetime.h"
#include "image/topic_id_partition.h"
#include "replication/isr_request.h"
#include "work/timer.h"

namespace klamm::broker {

/// Pending proposals share one AlterPartition, which is repeated until the metadata shows their outcome.
///
/// Threading: the loop.
class IsrProposer {
 public:
  explicit IsrProposer(const IsrContext& context) : context_(context) {}

  /// Queues the partition's current proposal.
  void add(const Partition& partition);

 private:
  using Key = image::TopicIdPartition;
  using PartitionEpochs = std::map<Key, std::int32_t>;

  void propose();
  void onResponse(const PartitionEpochs& sent, const protocol::AlterPartitionResponse& response);

  IsrContext context_;
  std::set<Key> proposing_;
  bool isInFlight_ = false;
  Timer proposalTimer_{context_.loop, [this] { propose(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker
