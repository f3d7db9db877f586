#pragma once
// Drives one pass of the cleaner over one partition.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "log/cleaner.h"
#include "replica/replica_manager.h"
#include "work/timer.h"

namespace klamm::broker {

/// Alternates between the cleaner's thread, which reads, writes and syncs, and the loop, which renames.
///
///     flush -> checkpoint -> step -> ... a group is ready -> rename -> sync -> rename -> ... -> step -> finished
///
/// The partition may be truncated or deleted between any two of these. The pass then ends and removes its files, but a
/// swap that has begun is always finished. If the log start moves, the pass goes on. Threading: the loop.
class CleaningPass {
 public:
  struct Options {
    ReplicaManager& replicas;
    log::LogManager& logs;
    Executor& worker;  ///< the cleaner's thread
    net::Loop& loop;
    Log log = {};
    /// Receives the bytes that a step read and wrote, and returns when the next step may start.
    std::function<TimePoint(std::uint64_t)> throttle = {};
    std::function<void()> done = {};  ///< may destroy the pass
  };
  CleaningPass(Options options, TopicPartition partition, log::CleaningPlan plan, const log::Cleaner::Options& limits);
  void start();
  /// Ends a wait for the throttle.
  void wake();
  [[nodiscard]] const TopicPartition& partition() const noexcept { return partition_; }

 private:
  /// The state that jobs on the cleaner's thread use. It outlives the pass if the node stops.
  struct WorkerState {
    std::optional<log::Cleaner> cleaner = {};
    std::uint64_t bytes = 0;  ///< of the last step
  };

  /// Returns null if the partition is gone or its log has failed.
  [[nodiscard]] Partition* find() const;
  /// Takes the next action. `outcome` is that of the previous one.
  void resume(const Status& outcome);
  void saveCheckpoints();
  void step();
  void continueSwap(log::PartitionLog& log, const Status& synced);
  void retrySwap(const Error& reason);
  void syncDirectory();
  void fail(Partition& partition, const Error& error);
  /// Frees the cleaner's memory and files on its thread, then calls `done`.
  void end();

  Options options_;
  TopicPartition partition_;
  std::shared_ptr<WorkerState> workerState_ = std::make_shared<WorkerState>();
  std::optional<log::CleanedGroup> ready_;
  std::int64_t nextOffset_;  ///< the base offset of the first segment that the pass has not replaced yet
  std::uint64_t bytesAfter_ = 0;
  bool hasWarned_ = false;
  Status postponed_;  ///< the outcome with which the timer resumes
  Timer timer_{options_.loop, [this] { resume(std::exchange(postponed_, {})); }};
  Lifetime lifetime_;
};

}  // namespace klamm::broker
