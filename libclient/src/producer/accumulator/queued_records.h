#pragma once
// The records that the producer has accepted, but cannot put into a batch yet.

#include <klamm/detail/producer_backend.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/interruptible_wait.h"
#include "base/mutex.h"
#include "base/result.h"
#include "producer/accumulator/memory_pool.h"
#include "producer/accumulator/outstanding_work.h"
#include "producer/accumulator/topic.h"

namespace klamm::producer {

/// A copy of a record. Threading: once it is queued, only the I/O thread may change it.
struct QueuedRecord {
  /// Returns how many partitions its topic must have.
  [[nodiscard]] std::size_t partitionsNeeded() const noexcept {
    return static_cast<std::size_t>(record.partition.value_or(0)) + 1;
  }

  detail::BytesRecord record = {};  ///< points into the Topic and the next two members
  std::string keyAndValue = {};
  HeaderList headers = {};
  SendCallback callback = {};
  TimePoint deadline = {};
  std::uint64_t number = 0;       ///< its position among all queued records
  std::uint64_t generation = 0;   ///< see OutstandingWork
  bool hadRoom = false;           ///< it was queued with a granted reservation; constant
  std::size_t reservedBytes = 0;  ///< counts towards the queues' quarter of buffer.memory
  /// Once this is granted, the record can enter a batch even if the pool is empty.
  std::optional<MemoryPool::Reservation> reservation = {};
};

/// One queue for each topic. A record in it counts as outstanding, like a batch, so flushes, commits and close() wait
/// for it. The records hold at most a quarter of buffer.memory, or what a single one needs.
///
/// A queue holds back its topic's direct sends (Topic::queuedRecordsGoFirst), so that they do not overtake it. A record
/// for a partition that does not exist yet holds back nothing.
///
/// Threading: any thread. Only the I/O thread calls visit() and releaseRoom().
class QueuedRecords {
 public:
  QueuedRecords(MemoryPool& pool, OutstandingWork& outstanding, std::size_t bufferMemory)
      : pool_(pool), outstanding_(outstanding), bufferMemory_(bufferMemory) {}

  struct EnqueueOptions {
    std::size_t batchBytes;  ///< the size of a batch with only this record; at most buffer.memory
    TimePoint deadline;
    bool waitsForRoom;  ///< if there is no room, the record gets its place in the queue but no memory
    std::function<Status()> checkAccepted;  ///< returns why the producer accepts no records
  };
  /// Adds a copy of the record, and moves from `callback` only on success. Fails with WouldBlock if there is no room.
  [[nodiscard]] Status push(Topic& topic, const detail::BytesRecord& record, SendCallback& callback,
                            const EnqueueOptions& options) KLAMM_EXCLUDES(mutex_);
  /// Sets a hook that push() runs under the lock. It must lead to a visit(). Set it before first use.
  void onPush(std::function<void()> hook) { onPush_ = std::move(hook); }

  enum class VisitAction : std::uint8_t { Remove, Skip, Stop };
  /// Calls `visitor` without the lock for the records that are in the topic's queue now, oldest first. Before it
  /// returns Remove, the record must be in a batch, or its callback must have run.
  void visit(Topic& topic, const std::function<VisitAction(QueuedRecord&)>& visitor) KLAMM_EXCLUDES(mutex_);
  /// Gives a record's memory back before its removal.
  void releaseRoom(QueuedRecord& record) noexcept;
  enum class Scope : bool { Active, All };
  /// Iterates over the topics that have records. Null is the start and the end.
  [[nodiscard]] Topic* nextTopic(const Topic* previous, Scope scope) const KLAMM_EXCLUDES(mutex_);
  /// Takes the topic out of Scope::Active if all its records lack metadata, until push() or activate().
  void park(const Topic& topic) KLAMM_EXCLUDES(mutex_);
  void activate(const Topic& topic) KLAMM_EXCLUDES(mutex_);
  /// Blocks until the records that hold the topic back now have left. Returns false on timeout.
  [[nodiscard]] bool awaitTurn(const Topic& topic, TimePoint deadline, const detail::Interruptible* caller)
      KLAMM_EXCLUDES(mutex_);

  [[nodiscard]] bool empty() const noexcept { return removed() == pushed_; }
  /// Returns how many records have left the queues so far.
  [[nodiscard]] std::uint64_t removed() const noexcept { return removed_; }
  /// Returns the sum of the records' reservedBytes.
  [[nodiscard]] std::size_t bytes() const noexcept { return bytes_.load(std::memory_order_relaxed); }

 private:
  struct Queue {
    Topic* topic = nullptr;
    std::list<QueuedRecord> records = {};
  };
  using Queues = std::map<std::string_view, Queue>;

  /// Reserves memory for a new record, if there is room for it now.
  [[nodiscard]] bool takeRoom(const Topic& topic, QueuedRecord& record, std::size_t batchBytes) KLAMM_REQUIRES(mutex_);
  /// Returns true if a record up to number `last` holds the topic back.
  [[nodiscard]] bool hasEarlierRecord(const Topic& topic, std::uint64_t last) const KLAMM_REQUIRES(mutex_);

  MemoryPool& pool_;
  OutstandingWork& outstanding_;
  const std::size_t bufferMemory_;
  std::function<void()> onPush_;
  mutable Mutex mutex_;
  CondVar visited_;
  Queues queues_ KLAMM_GUARDED_BY(mutex_);                      ///< none is empty
  std::set<std::string_view> active_ KLAMM_GUARDED_BY(mutex_);  ///< the queues that are not parked
  std::atomic<std::uint64_t> pushed_ = 0;
  std::atomic<std::uint64_t> removed_ = 0;
  std::atomic<std::size_t> bytes_ = 0;
};

}  // namespace klamm::producer
