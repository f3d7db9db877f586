#pragma once
// Keeps each log directory's checkpoints of recovery points, log start offsets, high watermarks and compaction.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/inline_function.h"
#include "base/lifetime.h"
#include "log/checkpoint.h"
#include "log/open_logs.h"

namespace klamm::broker::log {

/// Checkpoints identify partitions by name. A removed partition's name can therefore be reused only after the
/// checkpoints have been rewritten without it.
///
/// Threading: as LogManager.
class Checkpointer {
 public:
  using Done = InlineFunction<void(), 64>;
  using Filter = std::function<bool(const LogDirectory&)>;

  Checkpointer(Disk& disk, DirectorySet& directories, const OpenLogs& logs, Log log);
  /// Reads the checkpoints into LogDirectory::partitions. Finds the partitions that were moved or taken away.
  [[nodiscard]] Status load();

  /// Adds the partitions that were moved or taken away to DirectorySet::lost(). The directories must have their ids.
  void noteLostPartitions();

  /// Includes the metadata log's recovery point in later checkpoints.
  void setMetadataLog(const PartitionLog* log) noexcept { metadataLog_ = log; }
  /// Returns the metadata log's checkpointed offsets, even if that log is gone.
  [[nodiscard]] CheckpointedOffsets metadataOffsets() const noexcept { return metadataOffsets_; }

  /// Marks the partition's entries as stale until the directory's next save.
  void noteRemoved(const LogDirectory& directory, const TopicPartition& partition);
  [[nodiscard]] bool isStale(const TopicPartition& partition) const;
  [[nodiscard]] bool hasStaleEntries(const LogDirectory& directory) const;

  /// Writes the changed checkpoints of the chosen directories on their workers, then drops the segments below the saved
  /// log start offsets. Calls `done` on this thread, even after a failure; see LogDirectory::checkpointFailure.
  void save(const Filter& isChosen, Done done);
  /// Like save(), for one directory. All calls that arrive during one such save share the next. `done` may be empty.
  void saveSoon(LogDirectory& directory, Done done);
  /// Returns the log start offset that this process has last saved for the partition, or 0.
  [[nodiscard]] std::int64_t savedStart(const LogDirectory& directory, const TopicPartition& partition) const;
  /// Writes the changed checkpoints of every directory on this thread. Returns the first failure.
  [[nodiscard]] Status saveNow();

 private:
  struct Contents;
  /// An entry without a partition directory.
  struct Orphan {
    const LogDirectory* directory = nullptr;
    CheckpointedOffsets offsets = {};
  };
  /// What is known about the checkpoint files of a log directory.
  struct Files {
    /// Removed partitions that the files may still list. Each has a removal number, because a name can be created and
    /// removed again while the files are being written.
    std::map<TopicPartition, std::uint64_t> stale;
    std::uint64_t collected = 0;                    ///< the number of calls to collect()
    std::map<std::string, OffsetCheckpoint> saved;  ///< by path, as they are on the disk
    OffsetCheckpoint savedStarts;                   ///< unlike `saved`, it stays during a write
    bool isSharedSaveRunning = false;               ///< see saveSoon()
    std::optional<std::vector<Done>> waiting;       ///< set if another shared save must follow
  };

  [[nodiscard]] Status read(LogDirectory& directory, std::set<TopicPartition>& listed);
  [[nodiscard]] Status readCleanerOffsets(LogDirectory& directory);
  [[nodiscard]] Status readHistories(LogDirectory& directory);
  void adopt(const TopicPartition& partition, const CheckpointedOffsets& offsets);
  [[nodiscard]] Contents collect(LogDirectory& directory);
  void collectOffsets(LogDirectory& directory, Contents& all);
  void saveDirectory(LogDirectory& directory, Done done);
  void startSharedSave(LogDirectory& directory);
  void noteSaved(const LogDirectory& directory, const Contents& contents);
  void dropHiddenSegments(const Contents& contents);

  Disk& disk_;
  DirectorySet& directories_;
  const OpenLogs& logs_;
  Log log_;
  const PartitionLog* metadataLog_ = nullptr;
  CheckpointedOffsets metadataOffsets_;
  std::map<TopicPartition, Orphan> orphans_;  ///< only exact ones, which were written at a clean shutdown
  std::map<const LogDirectory*, Files> files_;
  std::uint64_t removals_ = 0;
  Lifetime lifetime_;
};

}  // namespace klamm::broker::log
