#pragma once
// The records of the last asyncPoll(), while the application may still be working on them.

#include <klamm/detail/consumer_backend.h>

#include <atomic>
#include <memory>
#include <vector>

namespace klamm::consumer {

/// A loop that stops abandons its coroutines without an exception, so close() cannot assume that they were done.
/// Asio's `||` operator may even destroy a result that the application never saw.
///
/// Threading: the application's thread. Any thread may read or destroy the result.
class UnfinishedRecords {
 public:
  /// Returns true if all records are finished.
  [[nodiscard]] bool empty() const noexcept;
  /// Remembers the result of a poll, and gives it a read state.
  void track(detail::FetchedRecords& records);
  /// Returns true if the result still exists, but the application has not looked at it.
  [[nodiscard]] bool isUnread() const noexcept { return !runs_.empty() && *readState_ == detail::ReadState::Unread; }
  /// Returns the partitions that must be read again, because the result was destroyed unread. Forgets them.
  [[nodiscard]] std::vector<detail::PartitionRun> takeDropped() noexcept;
  /// The application has chosen a position, which takeDropped() must not undo.
  void noteSeek(const TopicPartition& partition) noexcept;
  /// takeDropped() still returns finished records, because a commit may come while Asio holds the result.
  void finishAll() noexcept;
  /// Finishes the partitions whose records all precede these offsets.
  void finishUpTo(const OffsetMap& offsets);
  void forget() noexcept { runs_.clear(); }

 private:
  std::vector<detail::PartitionRun> runs_;                     ///< a finished one has a count of 0
  std::shared_ptr<std::atomic<detail::ReadState>> readState_;  ///< of the result that runs_ belongs to
};

}  // namespace klamm::consumer
