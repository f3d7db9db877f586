#pragma once
// What a table or a range needs from its consumer, beyond the calls that any application has.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "base/result.h"
#include "base/uuid.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {

/// A topic as a broker has just described it. Threading: value type.
struct TopicShape {
  Uuid id = {};  ///< zero if the broker has no topic ids
  std::int32_t partitionCount = 0;
};

/// Has no state, and must not outlive the consumer. It does not check whether the consumer is closed.
/// Threading: the thread that polls the consumer.
class ReadingAccess {
 public:
  template <class T>
  using Lookup = std::shared_ptr<AwaitedResult<T>>;

  explicit ReadingAccess(NetworkConsumer& consumer) noexcept : consumer_(consumer), shared_(*consumer.shared_) {}

  [[nodiscard]] const ConsumerSettings& settings() const noexcept { return consumer_.settings_; }
  [[nodiscard]] const Log& log() const { return consumer_.link_.log(); }
  [[nodiscard]] const Clock& clock() const noexcept { return consumer_.clock_; }
  [[nodiscard]] bool isSubscribed() const;

  /// Asks a broker once. Unlike partitionsFor(), it uses no cached metadata and never creates the topic.
  [[nodiscard]] Lookup<TopicShape> describe(const std::string& topic);
  /// Tries for request.timeout.ms. A target may be kHighWatermark.
  [[nodiscard]] Lookup<FoundOffsets> listOffsets(OffsetTargets targets);
  /// Returns a lookup's result once it has arrived, and forgets the lookup.
  template <class T>
  [[nodiscard]] std::optional<Result<T>> take(Lookup<T>& lookup) {
    const MutexLock lock(shared_.mutex);
    return lookup->result ? std::move(std::exchange(lookup, nullptr)->result) : std::nullopt;
  }

  /// Calls assign(), and looks up the ends that awaitsTransaction() needs.
  [[nodiscard]] Status assign(const TopicPartitions& partitions);
  /// Returns std::nullopt while the position is unknown or in doubt.
  [[nodiscard]] std::optional<std::int64_t> position(const TopicPartition& partition) const;
  /// Returns true if an open transaction begins at the position. Call it only if the log goes on after that.
  [[nodiscard]] bool awaitsTransaction(const TopicPartition& partition) const;
  /// Returns a cause such as a missing leader, or an empty string.
  [[nodiscard]] std::string whyMissing(const TopicPartition& partition) const;
  /// Returns a timeout with this description and the last connection failure.
  [[nodiscard]] Error timeout(std::string description) const;

  /// Reserves the consumer for a range, until closeRange(), assign() or unsubscribe(). Meanwhile it refuses other polls
  /// and commits of its positions, and a reset in `topic` skips no record that the log still has.
  void openRange(const void* range, const std::string& topic);
  [[nodiscard]] bool isOpen(const void* range) const noexcept { return consumer_.openRange_ == range; }
  void closeRange() { consumer_.closeRange(); }
  /// Replaces `out` with the records that are ready. Works during a range too.
  [[nodiscard]] Status pollNow(detail::FetchedRecords& out, const detail::PollOptions& options = {});

  /// Is true while a wakeup() is pending.
  [[nodiscard]] const std::atomic<bool>& wakeupFlag() const noexcept { return shared_.wakeupRequested; }
  [[nodiscard]] Status takeWakeup() { return consumer_.link_.takeWakeup(); }
  /// Returns a count that grows with each result of a lookup or fetch.
  [[nodiscard]] std::uint64_t changes() const;
  /// Waits until that count differs from `seen`, or the deadline passes. Fails after a wakeup or a stop.
  [[nodiscard]] Status waitForChange(std::uint64_t seen, TimePoint deadline, const std::stop_token& stop = {});

 private:
  NetworkConsumer& consumer_;
  ConsumerShared& shared_;
};

}  // namespace klamm::consumer
