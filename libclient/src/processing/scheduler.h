#pragma once
// Decides which record runs next, how much each partition may buffer, and which offsets are safe to commit.

#include <klamm/record.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "base/random.h"
#include "processing/assignment.h"
#include "processing/outage.h"
#include "processing/pending_record.h"
#include "processing/run_queue.h"
#include "processing/settings.h"

namespace klamm::processing {

/// What a partition may still add to the buffer. Threading: value type.
struct Capacity {
  std::int64_t records = 0;
  std::int64_t ownBytes = 0;    ///< left of its share, which the last record may exceed
  std::int64_t totalBytes = 0;  ///< left for all partitions
  bool isEmpty = false;         ///< one record of any size fits

  [[nodiscard]] bool hasBytes(std::int64_t bytes) const noexcept {
    return isEmpty || (ownBytes > 0 && bytes <= totalBytes);
  }
  [[nodiscard]] bool fits(std::int64_t bytes) const noexcept { return records > 0 && hasBytes(bytes); }
  void take(std::int64_t bytes) noexcept {
    --records;
    ownBytes -= bytes;
    totalBytes -= bytes;
    isEmpty = false;
  }
};

/// The last eighth is for fetches in flight, and for partitions that arrive while the others hold larger shares.
[[nodiscard]] inline std::int64_t sumOfShares(const Options& options) noexcept {
  return options.maxBufferedBytes / 8 * 7;
}

/// Offsets to commit, and what to note when that has succeeded. Threading: value type.
struct Commit {
  struct Progress {
    std::uint64_t assignment = 0;
    std::int64_t sequence = 0;
    std::int64_t offset = 0;
  };
  OffsetMap offsets = {};
  std::vector<Progress> progress = {};
};

/// A failed record to send on. Threading: value type.
struct FailedRecord {
  PendingRecord* pending = nullptr;
  const Stage* retry = nullptr;  ///< null for a dead letter
  Outcome outcome = {};
};

/// See ParallelConsumer::metrics(). Threading: value type.
struct SchedulerCounts {
  std::int64_t running = 0;
  std::int64_t buffered = 0;
  std::int64_t waiting = 0;
  std::int64_t bytes = 0;
  std::int64_t assigned = 0;
  std::int64_t paused = 0;
  std::int64_t processed = 0;
  std::int64_t retries = 0;
  std::int64_t retryTopicRecords = 0;
  std::int64_t deadLetters = 0;
  std::int64_t abandoned = 0;
};

/// A pure core. Threading: not synchronized.
class Scheduler {
 public:
  Scheduler(Options options, Random& random) : options_(std::move(options)), random_(random), outage_(options_) {}

  // Partitions. Calls ignore those that are not assigned.
  void assign(const TopicPartition& partition, std::shared_ptr<const Stage> stage);
  [[nodiscard]] TopicPartitions assigned() const;
  /// Starts no further record of these partitions.
  void drain(const TopicPartitions& partitions);
  /// Returns true if the draining partitions have no active records.
  [[nodiscard]] bool isDrained() const noexcept { return activeInDraining_ == 0; }
  /// Removes the draining partitions. Their running records keep their lanes until they end. The caller must stop the
  /// returned sources, which are those of the batches with such records.
  [[nodiscard]] std::vector<std::stop_source> abandon();

  // Input.
  [[nodiscard]] Capacity capacity(const TopicPartition& partition) const;
  /// Adds the records that moved the consumer's position from `from` to `to`. Returns the previous `to`, or -1.
  std::int64_t admit(const TopicPartition& partition, std::int64_t from, std::int64_t to,
                     std::list<PendingRecord> records);
  /// Returns true if a record of this size does not fit. The partition is then paused until half of it is free.
  [[nodiscard]] bool pauseIfFull(const TopicPartition& partition, std::int64_t bytes);
  [[nodiscard]] TopicPartitions takeResumed() { return std::exchange(resumed_, {}); }
  /// Returns the records that have ended, for the thread that allocated them to free. Other threads would contend with
  /// it for malloc's lock.
  [[nodiscard]] std::list<PendingRecord> takeRemoved() noexcept { return std::exchange(removed_, {}); }
  /// Makes due records ready. Returns when the next one is due.
  TimePoint advance(TimePoint now);

  // Handlers. A Batch and its records stay valid from start() until its result.
  void setBatchLimits(BatchLimits limits) noexcept { queue_.setLimits(limits); }
  /// Holds back all handlers, for the application. It is unrelated to the pause of a full partition.
  void suspend(bool isSuspended) noexcept { isSuspended_ = isSuspended; }
  [[nodiscard]] bool canStart();
  /// Needs canStart().
  [[nodiscard]] Batch& start();
  /// Returns true if a batch that was started some time ago may still go to its handler.
  [[nodiscard]] bool mayStillStart(const Batch& batch) const noexcept;
  void succeed(Batch& batch);
  /// Undoes start().
  void putBack(Batch& batch);
  enum class FailureAction : std::uint8_t { Ignore, Retry, Halve, DeadLetter, GiveUp };
  /// A retry is in memory or through a topic. After GiveUp, the records stay unfinished and keep their lanes.
  [[nodiscard]] FailureAction fail(Batch& batch, const Outcome& outcome, TimePoint now);
  [[nodiscard]] bool isOutage() const noexcept { return outage_.isOn(); }
  [[nodiscard]] std::int64_t processed() const noexcept { return counts_.processed; }

  // Retry and dead-letter topics. A PendingRecord stays valid from startForward() until its result.
  [[nodiscard]] bool canForward() const noexcept;
  [[nodiscard]] FailedRecord startForward();
  /// Returns GiveUp if the record was not stored and still counts.
  [[nodiscard]] FailureAction onForwarded(PendingRecord& pending, bool isDeadLetter, bool isStored);

  // Commits.
  /// Returns true if a commit should not wait for the interval.
  [[nodiscard]] bool wantsCommit() const noexcept { return wantsCommit_; }
  /// Returns true if one of these positions has no unfinished record before it.
  [[nodiscard]] bool isAnySafe(const OffsetMap& positions) const;
  /// Returns the safe offsets of the partitions in `positions`, unless they are committed already. Every record before
  /// a position must have been admitted. Also resumes those for which other partitions have made room.
  /// An offset in `resets` is returned even if it was committed before, because its topic may be a new one.
  [[nodiscard]] Commit startCommit(const OffsetMap& positions, const OffsetMap& resets = {});
  /// Makes startCommit() return unchanged offsets too, until they are committed again.
  void forgetCommittedOffsets() noexcept;
  /// Notes the progress of the partitions in `stored`.
  void onCommitted(const std::vector<Commit::Progress>& progress, const OffsetMap& stored);

  /// Returns true once if isDrained(), takeResumed(), advance() or wantsCommit() has something new.
  [[nodiscard]] bool takeNeedsPoll() noexcept;
  /// Returns the offset of each partition's oldest unfinished record if its handler is running, and otherwise -1.
  [[nodiscard]] std::vector<std::pair<TopicPartition, std::int64_t>> blockingOffsets() const;
  [[nodiscard]] SchedulerCounts counts() const noexcept;

 private:
  [[nodiscard]] Assignment* find(const TopicPartition& partition) const;
  [[nodiscard]] TimePoint nextDue() const noexcept;
  [[nodiscard]] FailureAction failBatch(Batch& batch, bool isRejected, TimePoint now);
  [[nodiscard]] FailureAction failRecord(Batch& batch, const Outcome& outcome, TimePoint now);
  /// Lets the batch run again at `due`, or its halves.
  void runAgain(Batch& batch, TimePoint due, bool halves = false);
  [[nodiscard]] Duration backoffAfter(int failures);
  void deactivate(Assignment& assignment) noexcept;
  /// Removes a record that has ended, and counts it in `total` unless it was abandoned.
  void finish(PendingRecord& pending, std::int64_t& total);
  void remove(PendingRecord& pending);
  void maybeResume(Assignment& assignment);
  void reviewPause(Assignment& assignment);

  const Options options_;
  Random& random_;
  RunQueue queue_;
  Outage outage_;
  bool isSuspended_ = false;
  TimePoint pollAt_ = TimePoint::max();  ///< when the polling thread will call advance()
  std::uint64_t lastNumber_ = 0;
  std::map<std::uint64_t, Assignment> assignments_;  ///< by number; includes abandoned ones with active records
  std::map<TopicPartition, Assignment*> current_;
  std::deque<FailedRecord> failed_;
  std::list<PendingRecord> removed_;
  std::int64_t forwardingBytes_ = 0;
  std::int64_t activeInDraining_ = 0;
  TopicPartitions resumed_;
  bool wantsCommit_ = false;
  bool needsPoll_ = false;
  SchedulerCounts counts_;
};

}  // namespace klamm::processing
