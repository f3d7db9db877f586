#pragma once
// Takes fetched records out of the buffer for poll(), and advances the positions.

#include <vector>

#include "base/result.h"
#include "consumer/application/driver_link.h"
#include "consumer/fetch/decompression_helper.h"

namespace klamm::consumer {

/// A poll takes all that is buffered, up to its limit, so a slow application gets larger polls. If records are left,
/// the partitions take turns of one poll each, so that none waits for another's whole backlog.
///
/// Holds ConsumerShared::mutex to choose an entry and to advance its position, but not while it reads the records.
/// Threading: the application's thread. A deserializer may call the consumer during collect().
class FetchCollector {
 public:
  FetchCollector(const ConsumerSettings& settings, ConsumerShared& shared, DriverThread& thread, DriverLink& link);

  /// Returns true if collect() would read an entry of the buffer, or free a stale one.
  [[nodiscard]] static bool hasWork(ConsumerShared& shared) KLAMM_REQUIRES(shared.mutex);
  /// Moves buffered records to `out`. If it throws std::bad_alloc, the positions are unchanged.
  [[nodiscard]] Status collect(detail::FetchedRecords& out, const detail::PollOptions& options);
  /// Returns true during collect(). The caller is then a deserializer, which must not clear the buffer.
  [[nodiscard]] bool isCollecting() const noexcept { return isCollecting_; }
  /// Makes a record of the last poll the next one of its partition, unless the position is no longer past it.
  void rewind(const detail::PartitionRun& run, const detail::RecordPlace& to) noexcept;
  /// Returns a partition's records from `to` onwards to the front of the buffer, after the poll that took them.
  /// Returns false, and changes nothing, if they have to be fetched again.
  [[nodiscard]] bool restoreTaken(const TopicPartition& partition, const OffsetAndMetadata& to);

  /// Lets the I/O thread send the fetches that it has held back. With a FetchBudget, that may wait until later polls
  /// have taken or parked more queues, but never past the last of them.
  void continueFetching();
  /// Prepares for a FetchBudget. Decompresses only the batch that is being read, because the budget counts no other.
  void followBudget() noexcept;

 private:
  struct Round;

  /// Sets the entry to read next, and removes the stale ones on the way. Returns false if there is none.
  [[nodiscard]] bool pickEntry(Round& round);
  [[nodiscard]] Status takeEntry(Round& round);
  /// Returns false if the position has jumped meanwhile.
  [[nodiscard]] bool advancePosition(const FetchedPartition& entry) KLAMM_REQUIRES(shared_.mutex);
  /// Decides whether the turn and the poll go on. Removes the entry if it is drained.
  void advanceRound(Round& round, const FetchedPartition& entry) KLAMM_REQUIRES(shared_.mutex);
  [[nodiscard]] bool mustFinishBatch(const FetchedPartition& entry) const noexcept KLAMM_REQUIRES(shared_.mutex);
  [[nodiscard]] bool extendsTurn(const FetchedPartition& entry) noexcept;
  /// Removes the first entry of the round's queue. Returns false, and ends the turn, if it was the last.
  bool removeEntry(Round& round, bool keeps) KLAMM_REQUIRES(shared_.mutex);
  void endTurn(Round& round) noexcept;
  /// Resets or fetches the partition again if the error calls for it. Returns what poll() must throw, if anything.
  [[nodiscard]] Status handleError(const FetchedPartition& fetched, Error error);
  void putBack(const std::vector<detail::PartitionRun>& unseen, const FetchedPartition* interrupted) noexcept;

  const ConsumerSettings& settings_;
  ConsumerShared& shared_;
  DriverLink& link_;
  DecompressionHelper helper_;
  FetchBuffer::Queue drained_;     ///< by the last collect(), for restoreTaken()
  TimePoint turnEndsAt_ = kNever;  ///< see extendsTurn()
  std::size_t deferredPlans_ = 0;  ///< see continueFetching()
  bool hasBudget_ = false;
  bool isCollecting_ = false;
};

}  // namespace klamm::consumer
