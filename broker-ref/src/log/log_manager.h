#pragma once
// Owns the open logs of a broker.

#include <klamm/record.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "base/random.h"
#include "base/uuid.h"
#include "log/checkpointer.h"
#include "log/directory_set.h"
#include "log/log_flusher.h"
#include "log/open_logs.h"
#include "log/partition_remover.h"
#include "work/executor.h"

namespace klamm::broker::log {

/// Opens the log directories of a broker and the partitions in them.
///
///     <log.dir>/.lock  .kafka_cleanshutdown  .klamm_boot  .klamm_lost  meta.properties
///              recovery-point-offset-checkpoint  log-start-offset-checkpoint  replication-offset-checkpoint
///              cleaner-offset-checkpoint
///              orders-0/  orders-1/  payments-0.<uuid>-delete/  users-0.<uuid>-stray/
///
/// Each other job has its own class: DirectorySet (locks, markers, placement), Checkpointer, PartitionRemover and
/// LogFlusher. housekeep() starts their periodic work.
///
/// Threading: the loop that owns the partitions, or the thread that starts or stops the broker.
class LogManager {
 public:
  struct Options {
    Disk* disk = nullptr;
    std::vector<std::string> directories = {};  ///< log.dirs
    std::string metadataDirectory = {};         ///< holds the metadata log; empty: the first of log.dirs
    const Clock* clock = nullptr;
    Random* random = nullptr;
    /// Returns LogDirectory::worker for the directory with this index.
    std::function<Executor&(std::size_t)> workerAt = {};
    Log log = {};
    std::string bootId = {};  ///< identifies this boot of the machine; empty if unknown
    /// If true, a partition may exist in two log directories; the assigned one is used. In a cluster, a replica may
    /// have been copied again while its first one was offline.
    bool acceptsDuplicates = false;
  };
  /// Creates and locks the directories and reads their checkpoints. Changes nothing else and opens no partitions. Fails
  /// if another process holds a lock.
  [[nodiscard]] static Result<std::unique_ptr<LogManager>> open(const Options& options);
  ~LogManager();
  /// Marks the directories as in use, so that the next start recovers the logs if this process dies.
  [[nodiscard]] Status beginUse();
  /// Call after startup has opened all the partitions it can. Marks fully opened directories as recovered, so that
  /// later damage is not attributed to the same power loss.
  void noteRecovery();

  /// Opens or creates a partition's log, with the checkpointed high watermark. A new log goes in the `assigned`
  /// directory or, if that is zero, the one with the fewest partitions. The manager owns the log until remove(). Fails
  /// if the directory is offline or hasStaleCheckpoint().
  [[nodiscard]] Result<PartitionLog*> openLog(const TopicPartition& partition, const Uuid& topicId,
                                              const LogConfig& config, const Uuid& assigned = {});
  [[nodiscard]] PartitionLog* find(const TopicPartition& partition) noexcept { return findLog(logs_, partition); }
  /// Renames the partition's directory to its "-delete" name at once; the worker removes it.
  [[nodiscard]] Status remove(const TopicPartition& partition);
  /// Sets the topics known to be deleted, whose partition directories discard() may remove.
  void setDeletedTopics(std::unordered_set<Uuid> topics) { remover_.setDeletedTopics(std::move(topics)); }
  /// Handles a partition directory that is not in the metadata or has the wrong topic id. Removes it if its topic was
  /// deleted. Otherwise renames it to "NAME.<uuid>-stray", as Apache Kafka does.
  [[nodiscard]] Status discard(const TopicPartition& partition);
  /// Returns open partitions that also have a partition directory in another log directory, for discard().
  [[nodiscard]] std::vector<TopicPartition> duplicatePartitions();
  /// Returns all partition directories, open or not. Startup checks them against the metadata.
  [[nodiscard]] std::vector<TopicPartition> partitionsOnDisk() const;
  /// Returns the id of the log directory that holds the partition. Prefers one with the right topic id, then the
  /// assigned one, or any if none is assigned. Ignores the partitions of an earlier topic with the same name, and
  /// an abandoned copy: one that was left behind when the replica was copied again to another log directory.
  [[nodiscard]] std::optional<Uuid> findDirectory(const TopicPartition& partition, const Uuid& topicId,
                                                  const Uuid& assigned) const;
  /// If findDirectory() ignores an abandoned copy, returns the path of the file that gives it away.
  [[nodiscard]] std::optional<std::string> markOfAbandonedCopy(const TopicPartition& partition, const Uuid& topicId,
                                                               const Uuid& assigned) const;
  /// Call when the metadata assigns an open partition to the log directory that holds it. Notes this in the partition
  /// directory, so that findDirectory() can later tell a moved replica from an abandoned copy.
  void confirmDirectory(const TopicPartition& partition, bool isReplicated);
  /// See DirectorySet::lost(). Opening, removing or discarding a partition takes it off the list.
  [[nodiscard]] const std::map<TopicPartition, Uuid>& lostPartitions() const noexcept { return directories_.lost(); }
  void forgetLostPartitions() noexcept { directories_.lost().clear(); }
  [[nodiscard]] const std::vector<LogDirectory>& directories() const noexcept { return directories_.all(); }
  [[nodiscard]] const LogDirectory& metadataDirectory() const noexcept { return directories_.metadata(); }
  void setDirectoryId(const std::string& path, const Uuid& id);
  /// Returns the log directory that holds the partition's open log, or null.
  [[nodiscard]] const LogDirectory* directoryOf(const TopicPartition& partition) const noexcept;
  [[nodiscard]] std::vector<Uuid> offlineDirectories() const;

  /// Returns true if the log was emptied for a fresh copy, or the broker died right after a truncation. Save the
  /// checkpoints before the next append. After a crash, they would hide new records or exempt them from recovery.
  [[nodiscard]] bool checkpointsPassLogEnd(const TopicPartition& partition) const;
  /// Returns true if the checkpoints on disk may still describe a removed partition with this name.
  [[nodiscard]] bool hasStaleCheckpoint(const TopicPartition& partition) const {
    return checkpointer_.isStale(partition);
  }
  /// Writes the checkpoints on the workers if they changed. Calls `done` on this thread, even after a failure.
  void saveCheckpoints(Checkpointer::Done done);
  /// Like saveCheckpoints(), but only for this directory, which may be null.
  void saveCheckpointsOf(const LogDirectory* directory, Checkpointer::Done done);
  /// Like saveCheckpoints(), but only for the directories that make hasStaleCheckpoint() true.
  void saveStaleCheckpoints(Checkpointer::Done done);
  /// Returns the offset below which an open log's records stay deleted after a crash. It is at most the log start.
  [[nodiscard]] std::int64_t savedLogStart(const TopicPartition& partition) const;
  /// Like saveCheckpointsOf() an open log's directory, but many calls share one save. `done` may be empty.
  void saveLogStart(const TopicPartition& partition, Checkpointer::Done done);
  /// Writes the checkpoints on this thread. Slow.
  [[nodiscard]] Status saveCheckpointsNow() { return checkpointer_.saveNow(); }
  /// Runs periodic work: syncs segments on the worker, expires producers, removes deleted files and saves checkpoints.
  void housekeep();
  /// Stops all I/O in the directory that contains `path`. Returns the partitions that went offline.
  std::vector<TopicPartition> takeOffline(const std::string& path, const Error& reason);
  /// Returns false if the metadata directory or all data directories are offline.
  [[nodiscard]] bool canServe() const noexcept;
  /// Registers the metadata log so that its recovery point is checkpointed. The quorum opens and closes it.
  void setMetadataLog(PartitionLog* log);
  /// Returns the metadata log's checkpointed offsets.
  [[nodiscard]] CheckpointedOffsets metadataOffsets() const { return checkpointer_.metadataOffsets(); }
  /// Keeps the metadata directory from being marked clean, because its log failed to close.
  void markMetadataUnclean() { directories_.metadata().needsRecovery = true; }
  /// Returns the broker epoch in which all directories were closed cleanly, or -1. It becomes -1 when a log turns out
  /// to be damaged.
  [[nodiscard]] std::int64_t cleanBrokerEpoch() const { return directories_.cleanBrokerEpoch(); }
  /// Sets the epoch to write in the clean shutdown marker.
  void setBrokerEpoch(std::int64_t epoch) noexcept { brokerEpoch_ = epoch; }
  /// Closes every log, writes the checkpoints and the clean shutdown marker, and releases the locks.
  [[nodiscard]] Status close();

 private:
  LogManager(const Options& options, DirectorySet directories);
  /// Returns the first log directory that has a partition directory of this name with no open log, or null.
  [[nodiscard]] LogDirectory* holderOfUnused(const TopicPartition& partition);
  /// Returns the log directory in which the replica should be, or was before it was lost.
  [[nodiscard]] Uuid lastPlace(const TopicPartition& partition, const Uuid& assigned) const;
  [[nodiscard]] bool hasOpenedAll(const LogDirectory& directory) const;

  Options options_;
  DirectorySet directories_;
  OpenLogs logs_;
  Checkpointer checkpointer_;
  PartitionRemover remover_;
  LogFlusher flusher_;
  PartitionLog* metadataLog_ = nullptr;
  std::int64_t brokerEpoch_ = -1;
  bool isClosed_ = false;
};

}  // namespace klamm::broker::log
