#pragma once
// A node's part of `advance`. See "Passing time" in README.md.

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "faults/fault_table.h"
#include "handlers/broker_context.h"
#include "replica/partition.h"
#include "share/share_partition_driver.h"

namespace klamm::broker::faults {

/// Returns a number that changes whenever a partition gets another leader.
[[nodiscard]] std::int32_t sumOfLeaderEpochs(const image::ClusterImage& image);

/// Runs the periodic checks ahead of their timers. No call waits: each fails with a retriable error until it is done.
/// Threading: the loop.
class ExpirationRunner {
 public:
  explicit ExpirationRunner(const FaultTable& faultTable) : faultTable_(faultTable) {}

  /// Runs the checks if this node has missed an advance, or may lead a partition whose former leader has.
  void catchUp(BrokerContext& broker);
  /// Aborts the transactions that have timed out. Done when the markers of all that are ending have been written.
  [[nodiscard]] Status endTransactions(BrokerContext& broker) const;
  /// Expires records, producers, offsets and the locks of share groups, and wakes the cleaner.
  void startChecks(BrokerContext& broker);
  /// Done when the work that startChecks() has found is finished.
  [[nodiscard]] Status finishChecks(BrokerContext& broker) const;

 private:
  /// A share partition's outcomes at the time of the checks. Later ones must not prolong the wait.
  struct PendingShareWrites {
    std::weak_ptr<const share::SharePartitionDriver> partition = {};
    std::uint64_t lastChange = 0;
  };

  [[nodiscard]] NodeAvailability availabilityOf(std::int32_t nodeId) const;
  /// Fails while a partition is about to get a working leader.
  [[nodiscard]] Status checkLeaders(BrokerContext& broker) const;
  /// Returns true if a write with acks=all cannot succeed until a node returns.
  [[nodiscard]] bool waitsForNode(const BrokerContext& broker, const TopicPartition& name) const;

  const FaultTable& faultTable_;
  std::size_t checkedAdvances_ = 0;
  std::int32_t checkedEpochs_ = 0;
  std::int64_t seenImage_ = -1;
  std::set<TopicPartition> newlyLed_;                 ///< to check again when their high watermarks have risen
  std::map<TopicPartition, std::int64_t> dirtyEnds_;  ///< later records must not prolong the wait for the cleaner
  std::vector<PendingShareWrites> pendingShareWrites_;
};

}  // namespace klamm::broker::faults
