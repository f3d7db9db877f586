#pragma once
// Pauses the partitions that are full, and limits the memory of their fetched batches.

#include <atomic>
#include <cstdint>
#include <map>
#include <vector>

#include "consumer/application/parallel_access.h"
#include "processing/dispatcher.h"

namespace klamm::processing {

/// Threading: the polling thread, except for discardedBytes().
class PausedPartitions {
 public:
  /// Gives the consumer its FetchBudget.
  PausedPartitions(const Settings& settings, Dispatcher& dispatcher, consumer::ParallelAccess& access);

  /// Call it when the scheduler has refused a record of the partition.
  void pause(const TopicPartition& partition, TimePoint now);
  void resume(const TopicPartitions& partitions);
  /// Tells the consumer how much memory its batches may take, and discards those that must go. Returns when to call it
  /// again.
  [[nodiscard]] TimePoint makeRoom(TimePoint now);
  [[nodiscard]] std::int64_t discardedBytes() const noexcept { return discardedBytes_; }

 private:
  /// A paused partition that still has its batches.
  struct Holder {
    TopicPartition partition = {};
    TimePoint pausedAt = {};
    std::int64_t freeBytes = 0;  ///< of its share at that time
  };

  void forget(const TopicPartition& partition);
  /// Does nothing if the pause with this number has ended.
  void discard(std::uint64_t number);
  /// Returns the numbers of the stuck holders, the oldest last.
  [[nodiscard]] std::vector<std::uint64_t> findStuck(TimePoint now) const;

  const Settings& settings_;
  Dispatcher& dispatcher_;
  consumer::ParallelAccess& access_;
  std::uint64_t lastNumber_ = 0;
  std::map<std::uint64_t, Holder> holders_;  ///< by the number of the pause
  std::map<TopicPartition, std::uint64_t> numbers_;
  std::vector<std::uint64_t> stuck_;
  TimePoint nextStuckCheck_ = {};
  std::atomic<std::int64_t> discardedBytes_ = 0;
};

}  // namespace klamm::processing
