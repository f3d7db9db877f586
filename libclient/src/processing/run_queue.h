#pragma once
// Keeps the order of each key, and puts the records that may run into batches.

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory_resource>
#include <stop_token>
#include <unordered_map>
#include <vector>

#include "processing/assignment.h"
#include "processing/pending_record.h"

namespace klamm::processing {

/// The records of one call of the handler.
/// Threading: belongs to the RunQueue. While it runs, its thread may read the first three members.
struct Batch {
  std::vector<PendingRecord*> records;  ///< in the order of their arrival
  int number = 0;                       ///< the most attempts of any of them
  std::stop_source stop;

  std::vector<std::vector<PendingRecord*>> laterHalves;  ///< they run after `records`, the last entry first
  int failures = 0;
  TimePoint due;
  bool isProbe = false;
  bool isAbandoned = false;
  std::list<Batch>::iterator self;
};

/// A pure core. Threading: not synchronized.
class RunQueue {
 public:
  void setLimits(BatchLimits limits) noexcept { limits_ = limits; }

  // Records.
  void add(PendingRecord& pending);
  /// The record must not be in a batch that waits.
  void remove(PendingRecord& pending);
  /// Starts no further record of the draining assignments.
  void dropDraining();
  /// Counts the keys that could run and have not failed, up to `limit`.
  [[nodiscard]] std::int64_t countUntried(std::int64_t limit) const noexcept;
  /// Counts the records that wait for a retry or a delay.
  [[nodiscard]] std::int64_t countWaiting() const noexcept;

  // Time.
  void advance(TimePoint now);
  [[nodiscard]] TimePoint now() const noexcept { return now_; }
  /// Returns the next time after now() at which something becomes due.
  [[nodiscard]] TimePoint nextDue() const noexcept;

  // Starting a batch.
  [[nodiscard]] bool hasBatch();
  /// Needs hasBatch().
  [[nodiscard]] Batch& takeBatch();
  [[nodiscard]] bool hasProbe() const noexcept { return !turns_.empty() || !loners_.empty(); }
  /// Returns a batch of one record. The keys take turns, unless the choice is Oldest.
  [[nodiscard]] Batch& takeProbe(ProbeChoice choice);
  [[nodiscard]] std::list<Batch>& running() noexcept { return running_; }

  // One of these ends a batch's run.
  /// Its records have ended. Goes on with its next half, if it has one.
  void end(Batch& batch);
  /// Lets it run again as it is.
  void hold(Batch& batch, TimePoint due);
  void halve(Batch& batch);
  /// Lets its records run again in other batches.
  void disband(Batch& batch, TimePoint due);

  /// Takes apart all batches and halves that do not run.
  void dissolve();

 private:
  /// Returns the record that becomes the first of the lane, if any.
  [[nodiscard]] PendingRecord* leaveLane(const PendingRecord& pending) noexcept;
  void release(PendingRecord& pending);
  void makeReady(PendingRecord& pending);
  /// Takes the next partition's oldest ready record, or a recent one.
  [[nodiscard]] PendingRecord& takeReady(bool wantsOldest);
  [[nodiscard]] PendingRecord& takeLoner(bool wantsOldest);

  [[nodiscard]] Batch& newBatch();
  [[nodiscard]] bool isOpenFull() const noexcept;
  [[nodiscard]] bool isRetryDue() const noexcept;
  [[nodiscard]] bool mayFollow(const PendingRecord& pending) const noexcept;
  void gather();
  [[nodiscard]] bool hasFormedBatch() const noexcept;
  [[nodiscard]] Batch& runAlone(PendingRecord& pending);
  void leaveBatch(PendingRecord& pending, TimePoint due);
  void dissolveHalves(Batch& batch);
  [[nodiscard]] Batch& run(Batch& batch);

  BatchLimits limits_ = detail::ParallelBackend::kSingleRecords;
  TimePoint now_;
  std::int64_t arrivals_ = 0;
  std::pmr::unsynchronized_pool_resource laneMemory_;
  std::pmr::unordered_map<std::uint64_t, PendingRecord*> laneEnds_{&laneMemory_};
  std::deque<Assignment*> turns_;       ///< those that have ready records
  std::deque<PendingRecord*> loners_;   ///< the ready records that have failed alone
  bool wasLoner_ = false;               ///< the last batch
  std::vector<PendingRecord*> timers_;  ///< a heap of the waiting records

  std::list<Batch> running_;
  std::list<Batch> held_;   ///< `open_` and those in `retries_`
  std::list<Batch> spare_;  ///< so that a batch allocates nothing
  Batch* open_ = nullptr;   ///< it still takes records
  std::multimap<TimePoint, Batch*> retries_;
};

}  // namespace klamm::processing
