#pragma once
// What a ParallelConsumer needs from its consumer, beyond the calls that any application has.

#include <cstdint>
#include <memory>
#include <string>

#include "base/result.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {

/// Has no state, and must not outlive the consumer. Only commitAsync() checks the calling thread, or fails if the
/// consumer is closed. Threading: the thread that polls the consumer.
class ParallelAccess {
 public:
  explicit ParallelAccess(NetworkConsumer& consumer) noexcept : consumer_(consumer), shared_(*consumer.shared_) {}

  [[nodiscard]] const std::string& clientId() const noexcept { return consumer_.settings_.client.clientId; }
  [[nodiscard]] const GroupSettings& groupSettings() const noexcept { return consumer_.settings_.group; }

  /// Returns the positions that are known.
  [[nodiscard]] OffsetMap positions() const;
  /// Like NetworkConsumer::commitAsync(). Before the callback runs, `stored` gets the offsets that were stored in spite
  /// of any error.
  [[nodiscard]] Status commitAsync(OffsetMap offsets, std::shared_ptr<OffsetMap> stored, CommitCallback callback);

  /// Holds partitions after a reset as holdForTransactions() does, but keeps reading while the member rejoins.
  void holdResets();
  [[nodiscard]] OffsetMap heldResets() const;

  /// Returns a time at which the session was surely renewed, or BootTime::min() if the partitions are lost.
  [[nodiscard]] BootTime sessionRenewedAt() const;
  /// Counts as a poll for max.poll.interval.ms. Returns false if the partitions are already lost.
  [[nodiscard]] bool keepMembership(TimePoint now);

  /// Puts the fetches under a FetchBudget, whose settings for fetches come from the consumer. The decoder of every poll
  /// must copy its records. The four calls below need this one first.
  void limitFetches(FetchBudget::Settings settings);
  struct BudgetStatus {
    bool isExceeded = false;
    bool lacksRoom = false;  ///< for the first waiter
  };
  /// See FetchBudget::setRoom().
  [[nodiscard]] BudgetStatus setRoom(std::int64_t bytes);
  /// Unlike the consumer's calls, these take no time for other partitions, and ignore those that are not assigned.
  void pause(const TopicPartition& partition);
  void resume(const TopicPartitions& partitions);
  /// Frees a paused partition's buffered records, which will be fetched again, and returns their size. Unlike a seek,
  /// it remembers the topic's id.
  [[nodiscard]] std::int64_t discardFetched(const TopicPartition& partition);

  /// Overrides auto.offset.reset for one topic.
  void alwaysResetToEarliest(const std::string& topic);

 private:
  NetworkConsumer& consumer_;
  ConsumerShared& shared_;
};

}  // namespace klamm::consumer
