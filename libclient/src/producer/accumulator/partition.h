#pragma once
// The two halves of a partition: the batches that application threads fill, and the state that only the sender uses.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "client/network/lanes.h"
#include "producer/accumulator/batch.h"
#include "producer/accumulator/broker_backpressure.h"
#include "producer/accumulator/spin_lock.h"
#include "producer/settings.h"

namespace klamm::producer {

struct Topic;

/// Reserves space for `more` elements so that adding them cannot fail. Grows geometrically.
template <class T>
void makeRoom(std::vector<T>& vector, std::size_t more) {
  if (vector.capacity() - vector.size() < more) vector.reserve(std::max(2 * vector.capacity(), vector.size() + more));
}

/// Facts about a partition's leader that the sender publishes to application threads. Threading: any thread.
struct LeaderHints {
  std::atomic<bool> hasLeader = false;
  std::atomic<bool> isNear = false;  ///< rack awareness is on and the leader is in our rack
  std::atomic<bool> slow = false;    ///< its broker has accepted nothing for partitioner.availability.timeout.ms
  std::atomic<BrokerBackpressure*> broker = nullptr;  ///< null until the sender examines the queue
};

/// A partition's unsent batches, oldest first. The last one may be open.
///
/// Threading: `lock` guards the batches. Atomics need no lock.
struct BatchQueue {
  BatchQueue(Topic& ofTopic, std::int32_t number) : topic(ofTopic), partition(number) {}

  Topic& topic;
  const std::int32_t partition;

  SpinLock lock;
  /// A list, because even an empty deque allocates about 600 bytes, and a producer may have thousands of partitions.
  std::list<std::unique_ptr<Batch>> batches KLAMM_GUARDED_BY(lock);
  std::size_t stickyBytes KLAMM_GUARDED_BY(lock) = 0;  ///< bytes appended since this became the sticky partition
  std::uint64_t nextBatchNumber KLAMM_GUARDED_BY(lock) = 0;
  std::size_t lastCallbackBytes KLAMM_GUARDED_BY(lock) =
      0;                                            ///< size of the last batch's callbacks, as a hint for the next
  std::size_t lastSize KLAMM_GUARDED_BY(lock) = 0;  ///< size of the last batch, as a hint for the next
  bool listed KLAMM_GUARDED_BY(lock) = false;       ///< known to the sender
  BatchQueue* nextListed = nullptr;                 ///< link in the accumulator's inbox; guarded by the inbox lock

  static constexpr std::int64_t kNever = INT64_MAX;
  /// When the first batch may be sent, in steady clock nanoseconds. kNever if the queue is empty.
  std::atomic<std::int64_t> readyAt = kNever;
  std::atomic<std::uint32_t> length = 0;  ///< the backlog, in batches of batch.size
  std::atomic<bool> isAwaited = false;    ///< the first batch has waiters
  LeaderHints hints;

  [[nodiscard]] TimePoint readyTime() const noexcept { return TimePoint(Duration(readyAt.load())); }
  /// Returns true if the broker is at its in-flight limit. Its next response will drive the sender.
  [[nodiscard]] bool awaitsResponse() const noexcept {
    const BrokerBackpressure* backpressure = hints.broker.load();
    return backpressure != nullptr && backpressure->isFull();
  }
  /// Counts a thread that blocks on the batch with this number, if that is open. Returns true for its first waiter.
  [[nodiscard]] bool addWaiter(std::uint64_t batchNumber) KLAMM_EXCLUDES(lock);
  /// Recomputes readyAt, length and isAwaited.
  void updateReady(const ProducerSettings& settings) KLAMM_REQUIRES(lock);
  /// Returns null if the queue has no such batch.
  [[nodiscard]] Batch* find(BatchOrder order) const noexcept KLAMM_REQUIRES(lock);
  /// Inserts a batch by its order, so a retry precedes newer batches. If this throws, the caller keeps the batch.
  void insertInOrder(std::unique_ptr<Batch>&& batch) KLAMM_REQUIRES(lock);
};

/// The sequences of one partition.
///
///     acknowledged          in flight (sent or waiting to be sent again)      not drained yet
///     0 ... lastAcked | inFlight[0] | inFlight[1] | ...  | next
///
/// Threading: guarded by the sender's lock.
struct PartitionSequences {
  ProducerIdentity identity = {};  ///< invalid until the partition has sequences in the current cluster
  std::int32_t next = 0;
  std::int32_t lastAcked = -1;
  std::int64_t lastAckedOffset = -1;   ///< -1 before the first acknowledgement; the maximum if that had no offset
  std::vector<Batch*> inFlight = {};   ///< in sequence order
  std::uint64_t sequencedBatches = 0;  ///< number of batches that were assigned a sequence
  /// The sequence that follows an abandoned batch. No new batch is sent until we know whether the broker wrote the
  /// abandoned one.
  std::optional<std::int32_t> unresolved = {};
  std::int64_t ackedProducerId = record::kNoProducerId;  ///< producer id of the last acknowledged batch, in any epoch
  bool rewrite = false;  ///< restart the sequences; without transactions, at the next epoch

  /// Returns true if `sequence` directly follows the last acknowledged one.
  [[nodiscard]] bool isNext(std::int32_t sequence) const noexcept;
};

/// A partition's leader and its in-flight batches. Threading: guarded by the sender's lock.
struct PartitionSendState {
  client::NodeId leader = -1;
  std::int32_t leaderEpoch = -1;
  std::size_t inFlight = 0;
  std::size_t lane = 0;  ///< of the batches in flight
  client::LanePlace place = {};
  bool isLastAlone = false;  ///< no batch may follow the last one until it has a response
  bool wasDrained = false;   ///< the queue has had its turn, and goes to the end of the line
  TimePoint acknowledgedAt = TimePoint::min();
  std::int64_t acknowledgedTimestamp = -1;  ///< the latest one in that batch
  PartitionSequences sequences = {};
  std::uint64_t transaction = 0;  ///< the last v1 transaction that the partition was added to
};

}  // namespace klamm::producer
