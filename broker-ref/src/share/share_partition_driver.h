#pragma once
// Runs a SharePartition on the partition's leader: loads and stores its state, reads the log and runs the timers.

#include <deque>

#include "share/dead_letter_writer.h"
#include "share/persister.h"

namespace klamm::broker::share {

using PartitionResponse = protocol::ShareFetchResponse::PartitionData;

/// What a ShareFetch response may still take from its next partition.
struct FetchBudget {
  AcquireRequest request = {};
  std::int64_t maxBytes = 0;  ///< the response's first batch may exceed it

  [[nodiscard]] bool isUsedUp() const noexcept { return request.maxRecords <= 0 || maxBytes <= 0; }
};

/// A partition's position in the order in which fetches serve the partitions, and what it has delivered from there.
struct RoundRobinState {
  std::uint64_t position = 0;
  std::int64_t records = 0;
  std::int64_t bytes = 0;
};

/// Serves until the leader changes. It has at most one request to the share coordinator in flight, and a write carries
/// all the changes so far. Threading: the loop.
class SharePartitionDriver {
 public:
  /// Must not call the driver.
  using StoredCallback = std::function<void(const Error&)>;

  /// Posts `progress` whenever a fetch or isIdle() may get another result.
  SharePartitionDriver(Persister& persister, ShareKey key, const ShareSettings& settings, Partition& leader,
                       Deferred& progress);
  SharePartitionDriver(const SharePartitionDriver&) = delete;
  SharePartitionDriver& operator=(const SharePartitionDriver&) = delete;
  ~SharePartitionDriver();

  /// Returns the error that has stopped the driver, if any. Only whenStored() and release() may be called then.
  [[nodiscard]] const Error& failure();
  /// Delivers nothing more until the coordinator has confirmed that the state was not reset or deleted.
  void reloadState();
  [[nodiscard]] bool isLoading() const noexcept { return mustRead_ || isStarting_; }
  [[nodiscard]] bool isIdle() const noexcept { return !core_ || (core_->isStored() && !deadLetters_); }

  [[nodiscard]] std::uint64_t lastChange() const noexcept { return core_ ? core_->lastChange() : 0; }
  /// Takes an earlier result of lastChange(). Returns the partition of the state topic or of the dead-letter topic that
  /// the outcomes up to then still wait for, if any.
  [[nodiscard]] std::optional<TopicPartition> awaitedPartition(std::uint64_t change) const;
  /// Belongs to the ShareSessions, which order the group's partitions by it.
  [[nodiscard]] RoundRobinState& roundRobin() noexcept { return roundRobin_; }

  /// Returns true if a fetch has anything to read.
  [[nodiscard]] bool hasRecords() { return !failure() && !nextOffsets(1).empty(); }
  /// Returns the size of the records that a fetch could read, or INT32_MAX if waiting would not make the read larger.
  [[nodiscard]] std::int64_t availableBytes();
  /// Acquires records, and subtracts them from the budget.
  [[nodiscard]] Status fetch(FetchBudget& budget, PartitionResponse& out);
  [[nodiscard]] Status acknowledge(const std::string& member, std::span<const Acknowledgement> batches);
  void release(const std::string& member);
  /// Calls `done` once the changes so far are stored, or an attempt has failed. They may still be stored after that.
  void whenStored(StoredCallback done);
  /// Starts whatever is due.
  void drive();

 private:
  [[nodiscard]] Partition* replica() const {
    return environment_.replicas.find(key_.partition.topic, key_.partition.index);
  }
  [[nodiscard]] Millis lockTime() const;
  [[nodiscard]] std::int64_t readableEnd() const;
  [[nodiscard]] OffsetRange nextOffsets(std::int64_t maxRecords);
  /// Reads the batches that have the wanted offsets, and lists them in `batches`.
  [[nodiscard]] Result<ChainPart> read(OffsetRange wanted, const FetchBudget& budget, std::vector<LogBatch>& batches);
  void expireLocks();
  void writeDeadLetters();
  /// Sends the next request to the share coordinator, if one is due.
  void callCoordinator();
  void readState();
  void writeState();
  [[nodiscard]] Result<std::int64_t> chooseStartOffset() const;
  void onRead(const SharePartition::StoredState& stored);
  void onWritten(std::uint64_t change, ErrorCode error);
  /// Replaces the state with the stored one. Returns false if the start offset cannot be chosen yet.
  [[nodiscard]] bool restore(const SharePartition::StoredState& stored);
  /// Ends a request to the coordinator. Returns true if it succeeded.
  [[nodiscard]] bool endRequest(ErrorCode error);
  void retryLater();
  /// Calls the callbacks that wait for the changes up to `upTo`.
  void completeWaiters(std::uint64_t upTo, const Error& error);
  /// Drops the state, and fails the callbacks that wait for it.
  void dropState(const Error& error);
  /// Also sets failure().
  void stop(Error error);

  struct Waiter {
    std::uint64_t change = 0;
    StoredCallback done = {};
  };

  Persister& persister_;
  const Environment& environment_ = persister_.environment;
  ShareKey key_;
  const ShareSettings& settings_;
  std::int32_t leaderEpoch_;
  Deferred& progress_;
  std::shared_ptr<PartitionListener> listener_;
  std::optional<SharePartition> core_;
  std::optional<DeadLetterWriter> deadLetters_;
  std::deque<Waiter> waiting_;  ///< ascending
  Error failure_;
  bool mustRead_ = true;
  bool isStarting_ = false;  ///< the start offset is not stored yet
  bool isInFlight_ = false;
  RoundRobinState roundRobin_;
  TimePoint confirmedAt_ = {};
  TimePoint retryAt_ = {};
  Deferred timer_{environment_.loop, [this] { drive(); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker::share
