#pragma once
// Knows which records of the last poll the application has finished.

#include <klamm/detail/poll_result.h>
#include <klamm/record.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

namespace klamm::consumer {

/// The records of a poll that count as finished.
enum class Finished : std::uint8_t {
  All,
  Reached,    ///< those that the loop has moved past, and the one in hand
  Passed,     ///< those that it has moved past
  Indexed,    ///< those that operator[] has shown, from the first without a gap
  Committed,  ///< only those that an explicit commit covers, which the values above include too
  None,
};

/// Keeps the result of the last poll, in which the application's loop leaves its marks.
/// Threading: the application's thread. Any thread may read or destroy the result.
class UnfinishedRecords {
 public:
  /// Without `followsLoop`, a result is wholly finished as soon as the application has seen it.
  explicit UnfinishedRecords(bool followsLoop) noexcept : followsLoop_(followsLoop) {}

  /// Returns an empty result for a poll to fill.
  [[nodiscard]] detail::SharedResult prepare();
  /// Remembers that result, or makes it null if it is still empty.
  void track(detail::SharedResult& result, bool isAsync) noexcept;
  void forget() noexcept;

  // These three are the rules.
  [[nodiscard]] Finished atNextPoll() const noexcept;
  /// For a share consumer's commit, after which the loop may go on.
  [[nodiscard]] Finished atAcknowledgement() const noexcept;
  /// `isInterrupted` says that the application has not ended its work in good order.
  [[nodiscard]] Finished atClose(bool isInterrupted) const noexcept;

  /// Returns the partitions of the result.
  [[nodiscard]] std::span<const detail::PartitionRun> runs() const noexcept;
  /// Returns the first unfinished record of one of runs(), unless a seek has replaced it.
  [[nodiscard]] std::optional<detail::RecordPlace> firstOf(const detail::PartitionRun& run,
                                                           Finished finished) const noexcept;
  [[nodiscard]] bool hasAny(Finished finished) const noexcept;
  /// Returns true if the result was destroyed before the application saw it.
  [[nodiscard]] bool isDropped() const noexcept;
  [[nodiscard]] bool isAsync() const noexcept { return last_ && last_->isAsync; }
  [[nodiscard]] bool isHeld() const noexcept { return last_ && !last_->hasOneHolder(); }
  [[nodiscard]] bool hasIterator() const noexcept { return last_ && last_->hasIterator(); }
  [[nodiscard]] bool followsLoop() const noexcept { return followsLoop_; }

  void noteSeek(const TopicPartition& partition) noexcept;
  void noteCommit(const OffsetMap& offsets) noexcept;

 private:
  [[nodiscard]] detail::ResultUse use() const noexcept { return last_->use.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t countReached() const noexcept;
  [[nodiscard]] bool hasInHand() const noexcept;
  [[nodiscard]] bool isFinishedByJumps() const noexcept;
  /// Implements firstOf() after an interceptor has replaced the records.
  [[nodiscard]] std::optional<detail::RecordPlace> firstIntercepted(const detail::PartitionRun& run, Finished finished,
                                                                    std::int64_t lowest) const noexcept;

  const bool followsLoop_;
  detail::SharedResult last_;
  detail::SharedResult held_;   ///< an earlier result, which the application still had at the next poll
  detail::SharedResult spare_;  ///< an empty one for prepare(), which saves each poll its allocations
};

}  // namespace klamm::consumer
