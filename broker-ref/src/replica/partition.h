#pragma once
// One replica of a partition: leadership, in-sync replicas, high watermark, and the requests that wait for them.

#include <klamm/record.h>

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/inline_function.h"
#include "base/uuid.h"
#include "log/partition_log.h"
#include "replica/in_sync_replicas.h"

namespace klamm::broker {

/// A partition's state according to the metadata. Threading: value type.
struct PartitionAssignment {
  TopicPartition partition = {};
  Uuid topicId = {};
  std::int32_t leader = -1;
  std::int32_t leaderEpoch = 0;
  std::int32_t partitionEpoch = 0;
  std::vector<std::int32_t> replicas = {};
  std::vector<std::int32_t> isr = {};
  Uuid directory = {};      ///< the log directory to which this broker's replica is assigned; zero: any
  bool isEligible = false;  ///< this broker's replica is an eligible leader replica
};

/// Receives partition events. For example, a coordinator uses it to wait until its records are committed. Threading:
/// called on the partition's loop; may append to the partition, but must not destroy it.
class PartitionListener {
 public:
  virtual ~PartitionListener() = default;
  virtual void onHighWatermarkUpdated(const TopicPartition& partition, std::int64_t offset) = 0;
  /// Called when this broker has appended a marker as the leader, before it commits.
  virtual void onMarker(const log::TransactionMarker& /*marker*/, std::int64_t /*offset*/) {}
  /// Called when the partition is deleted or this broker stops leading it.
  virtual void onResigned(const TopicPartition& partition) { (void)partition; }
};

/// The reasons to postpone a partition's compaction. Threading: value type.
struct CompactionState {
  TimePoint notBefore = {};  ///< set after a failed pass; TimePoint::max() if the log is damaged
  int failures = 0;          ///< consecutive failed passes
  bool isHeld = false;       ///< a coordinator is loading the log, so its segments must not be replaced
};

/// A partition that has a replica on this broker.
///
/// The same code handles any ISR size. The high watermark is the lowest log end offset in the ISR, and an append with
/// acks=all waits for it. With an ISR of one, the wait ends immediately.
///
///     leader:    log end 120     follower 2 (in ISR): fetched up to 100     follower 3 (not in ISR): 40
///     high watermark = min(120, 100) = 100; records 100..119 are stored, not committed, not seen by consumers
///
/// Threading: one thread, the loop that owns the partition.
class Partition {
 public:
  /// The partition is neither leader nor follower until the first apply().
  Partition(std::int32_t localBroker, TopicPartition partition, const Uuid& topicId, log::PartitionLog& log);

  [[nodiscard]] const TopicPartition& topicPartition() const noexcept { return assignment_.partition; }
  [[nodiscard]] const Uuid& topicId() const noexcept { return assignment_.topicId; }
  [[nodiscard]] const PartitionAssignment& assignment() const noexcept { return assignment_; }
  [[nodiscard]] bool isLeader() const noexcept { return assignment_.leader == localBroker_; }
  [[nodiscard]] std::int32_t leaderEpoch() const noexcept { return assignment_.leaderEpoch; }
  [[nodiscard]] log::PartitionLog& log() noexcept { return log_; }
  [[nodiscard]] const log::PartitionLog& log() const noexcept { return log_; }

  /// Applies an assignment, but only if its epochs are newer. Records a new leader epoch in the log's checkpoint, and
  /// notifies the listeners if leadership is lost.
  [[nodiscard]] Status apply(const PartitionAssignment& assignment, TimePoint now);

  /// Returns NotLeaderOrFollower if this broker is not the leader. If `epoch` is set, may also return FencedLeaderEpoch
  /// or UnknownLeaderEpoch.
  [[nodiscard]] ErrorCode checkLeader(std::optional<std::int32_t> epoch) const noexcept;

  /// Returns min.insync.replicas, capped at the number of replicas, so that a configuration copied from a larger
  /// cluster does not make the partition unusable.
  [[nodiscard]] std::size_t minInSyncReplicas() const noexcept;

  /// Appends as the leader and advances the high watermark if the ISR allows it. With `requiredAcks` -1, fails with
  /// NotEnoughReplicas if the ISR is smaller than minInSyncReplicas(). If a client batch is slow to validate, the
  /// result is unfinished: validate the batch elsewhere and call again with `options.checked`.
  [[nodiscard]] log::AppendResult append(const Buffer& batches, std::int16_t requiredAcks, log::AppendOptions options);
  /// Returns true once everything below `offset` is committed. An error also ends the wait.
  [[nodiscard]] Result<bool> isCommitted(std::int64_t offset) const;
  /// Returns true if flush.messages or more records are unsynced. This replica must not confirm them until a flush.
  [[nodiscard]] bool awaitsFlush() const noexcept {
    return log_.logEndOffset() - log_.syncedEndOffset() >= log_.config().flushMessages;
  }
  /// Returns true once flush.messages lets the leader confirm everything below `offset`. An error also ends the wait.
  [[nodiscard]] Result<bool> isStored(std::int64_t offset) const;
  /// Returns true if `broker` is another broker that has a replica.
  [[nodiscard]] bool isFollower(std::int32_t broker) const noexcept;
  /// Returns whether the metadata lists `broker` in the ISR.
  [[nodiscard]] bool isInSync(std::int32_t broker) const noexcept;
  /// Returns the followers' state, which is valid while this broker is the leader. Call updateHighWatermark() after a
  /// change.
  [[nodiscard]] InSyncReplicas& inSync() noexcept { return inSync_; }
  /// Moves the high watermark as far as the followers and flush.messages allow. Returns true if it has moved.
  bool updateHighWatermark();
  /// Hides records below `offset`; -1 means the high watermark. Returns the new log start offset.
  [[nodiscard]] Result<std::int64_t> deleteRecordsBefore(std::int64_t offset);
  [[nodiscard]] CompactionState& compaction() noexcept { return compaction_; }
  /// Returns the number that the ReplicaManager gave to the last change that a fetch can see.
  [[nodiscard]] std::uint64_t lastChange() const noexcept { return lastChange_; }
  void setLastChange(std::uint64_t number) noexcept { lastChange_ = number; }

  /// Returns the start offset of the leader's epoch. Clients get no end offset until the high watermark reaches it.
  [[nodiscard]] std::int64_t epochStartOffset() const noexcept { return epochStartOffset_; }
  [[nodiscard]] std::int64_t highWatermark() const noexcept { return log_.highWatermark(); }
  [[nodiscard]] std::int64_t lastStableOffset() const noexcept { return log_.lastStableOffset(); }
  [[nodiscard]] std::int64_t logEndOffset() const noexcept { return log_.logEndOffset(); }
  [[nodiscard]] std::int64_t logStartOffset() const noexcept { return log_.logStartOffset(); }

  void addListener(std::shared_ptr<PartitionListener> listener);
  void removeListener(const PartitionListener* listener);
  /// Notifies and removes all listeners.
  void resign();

 private:
  /// Returns the offset below which flush.messages lets this replica confirm records.
  [[nodiscard]] std::int64_t storedEnd() const noexcept {
    return awaitsFlush() ? log_.syncedEndOffset() : log_.logEndOffset();
  }

  std::int32_t localBroker_;
  PartitionAssignment assignment_;
  log::PartitionLog& log_;
  std::int64_t epochStartOffset_ = 0;
  std::uint64_t lastChange_ = 0;
  InSyncReplicas inSync_;
  CompactionState compaction_;
  std::vector<std::shared_ptr<PartitionListener>> listeners_;
};

}  // namespace klamm::broker
