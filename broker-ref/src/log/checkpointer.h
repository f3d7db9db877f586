#pragma once
// Keeps each log directory's checkpoints of recovery points, log start offsets, high watermarks and compaction.

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "base/inline_function.h"
#include "base/lifetime.h"
#include "log/checkpoint.h"
#include "log/open_logs.h"
#include "work/executor.h"

namespace klamm::broker::log {

/// Checkpoints identify partitions by name. A removed partition's name can therefore be reused only after the
/// checkpoints have been rewritten without it.
///
/// Threading: as LogManager.
class Checkpointer {
 public:
  using Done = InlineFunction<void(), 64>;

  /// Reads the checkpoints into LogDirectory::partitions. Finds the partitions that were moved or taken away.
  Checkpointer(Disk& disk, DirectorySet& directories, const OpenLogs& logs, Log log);

  /// Adds the partitions that were moved or taken away to DirectorySet::lost(). The directories must have their ids.
  void noteLostPartitions();

  /// Includes the metadata log's recovery point in later checkpoints.
  void setMetadataLog(const PartitionLog* log) noexcept { metadataLog_ = log; }
  /// Returns the metadata log's offsets as they were at startup, even if that log is gone.
  [[nodiscard]] CheckpointedOffsets metadataOffsets() const noexcept { return metadataOffsets_; }

  /// Marks the partition's entries as stale until the next save.
  void noteRemoved(const TopicPartition& partition) { stale_[partition] = ++removals_; }
  [[nodiscard]] bool isStale(const TopicPartition& partition) const { return stale_.contains(partition); }
  [[nodiscard]] bool hasStaleEntries() const noexcept { return !stale_.empty(); }

  /// Writes the changed checkpoints on the worker, then drops the segments below the saved log start offsets. Calls
  /// `done` on this thread, even after a failure; see LogDirectory::checkpointFailure.
  void save(Executor& worker, Done done);
  /// Writes the changed checkpoints on this thread.
  [[nodiscard]] Status saveNow();

 private:
  struct Contents;
  /// An entry without a partition directory.
  struct Orphan {
    const LogDirectory* directory = nullptr;
    CheckpointedOffsets offsets = {};
  };

  void read(LogDirectory& directory, std::set<TopicPartition>& listed);
  void readCleanerOffsets(LogDirectory& directory);
  void readHistories(LogDirectory& directory);
  void adopt(const TopicPartition& partition, const CheckpointedOffsets& offsets);
  [[nodiscard]] Contents collect();
  void collect(LogDirectory& directory, Contents& all);
  void noteSaved(const Contents& contents);
  void dropHiddenSegments(const Contents& contents);

  Disk& disk_;
  DirectorySet& directories_;
  const OpenLogs& logs_;
  Log log_;
  const PartitionLog* metadataLog_ = nullptr;
  CheckpointedOffsets metadataOffsets_;
  std::map<TopicPartition, Orphan> orphans_;  ///< only exact ones, which were written at a clean shutdown
  /// Removed partitions that the checkpoints on disk may still list. Each has a removal number, because a name can be
  /// created and removed again while the checkpoints are being written.
  std::map<TopicPartition, std::uint64_t> stale_;
  std::uint64_t removals_ = 0;
  std::uint64_t collected_ = 0;                    ///< the number of calls to collect()
  std::map<std::string, OffsetCheckpoint> saved_;  ///< checkpoints by path, as they are on the disk
  Lifetime lifetime_;
};

}  // namespace klamm::broker::log
