#pragma once
// Decides which partitions of a ParallelConsumer may fetch.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "consumer/subscription/assigned_partitions.h"

namespace klamm::consumer {

/// A partition has a *backlog* if its unread records exceed its share of the ParallelConsumer's buffer. Its fetched
/// batches then have to wait in memory, one of them decompressed. So it needs a *grant* for each fetch, which reserves
/// that memory. Each backlog gets one grant in a *round*, the shortest first. Any other partition fetches at will.
///
/// Threading: part of SubscriptionState.
class FetchBudget {
 public:
  struct Settings {
    std::int64_t sumOfShares = 0;
    std::int64_t recordOverhead = 0;  ///< what a record takes of its share, besides its own bytes
    std::int64_t roundBytes = 0;      ///< the size of one fetch for each backlog, in total
    std::int32_t partitionMaxBytes = 0;
    bool readCommitted = false;
  };

  FetchBudget(const Settings& settings, AssignedPartitions& partitions) noexcept
      : settings_(settings), partitions_(partitions) {}

  /// Sets the memory for waiting batches.
  void setRoom(std::int64_t bytes) noexcept { room_ = bytes; }
  /// Returns true if the waiting batches and the grants of several partitions exceed the room. One batch may do so
  /// alone, or it would be fetched again for each share of its records.
  [[nodiscard]] bool isExceeded();
  [[nodiscard]] bool hasWaiters();
  /// Returns true if grantNext() would return a partition.
  [[nodiscard]] bool canGrant();
  /// Returns true once after the batches of a paused partition may have become stale.
  [[nodiscard]] bool takeHasStale();

  /// Follows a change of the partition. `wantsFetch` is false if it cannot be fetched now.
  void update(PartitionState& state, bool wantsFetch);
  /// Grants a fetch to the first waiter, marks it and returns it. Returns null if there is no such
  /// partition, or no room for it.
  [[nodiscard]] PartitionState* grantNext();
  /// Notes what a poll has learned from a batch, before the position moves past it.
  void onRead(PartitionState& state, const BatchSizes& batch) noexcept;
  /// Follows a change of the partition's buffered batches.
  void recount(PartitionState& state) noexcept;

 private:
  /// Forgets the partitions that are no longer assigned.
  void followAssignment();
  void stopWaiting(PartitionState& state) noexcept;
  [[nodiscard]] bool hasBacklog(const PartitionState& state) const noexcept;
  [[nodiscard]] const BatchSizes& expectedBatch(const PartitionState& state) const noexcept;
  [[nodiscard]] std::int64_t grantSize(const PartitionState& state) const noexcept;

  const Settings settings_;
  AssignedPartitions& partitions_;
  std::optional<std::uint64_t> version_;  ///< of the assignment that the members below describe
  std::map<BudgetAccount::Ticket, PartitionState*> waiters_;
  std::uint64_t lastTicket_ = 0;
  std::uint64_t round_ = 0;
  std::int64_t room_ = 0;
  std::int64_t used_ = 0;     ///< the sum of the charges
  std::int64_t charged_ = 0;  ///< the number of partitions that have a charge
  /// The last batch of any backlog. It stands in for those of a partition that has not been read yet.
  BatchSizes typical_ = {.fetched = std::int64_t{1024} * 1024, .decompressed = 0, .perRecord = 0};
  bool hasStale_ = false;
};

}  // namespace klamm::consumer
