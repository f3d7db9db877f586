#pragma once
// The log directories of a broker: their locks, checkpoints and partition directories.

#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

#include "base/clock.h"
#include "base/inline_function.h"
#include "base/logging.h"
#include "base/random.h"
#include "base/uuid.h"
#include "log/checkpoint.h"
#include "log/directory_names.h"
#include "log/disk.h"
#include "log/partition_log.h"
#include "work/executor.h"

namespace klamm::broker::log {

/// A partition's checkpointed offsets. Threading: value type.
struct CheckpointedOffsets {
  std::int64_t recoveryPoint = 0;
  std::optional<std::int64_t> logStart = {};  ///< may be absent if the first segment's name implies it
  std::optional<std::int64_t> highWatermark = {};
};

/// A directory from log.dirs or metadata.log.dir. Each can go offline independently. Threading: as LogManager.
struct LogDirectory {
  std::string path = {};
  Uuid id = {};  ///< directory.id of meta.properties
  bool online = true;
  bool holdsPartitions = true;   ///< false for a metadata.log.dir that is not in log.dirs
  bool cleanShutdown = false;    ///< it had the clean shutdown marker when opened
  std::int64_t cleanEpoch = -1;  ///< the broker epoch in that marker
  bool powerLost = true;         ///< the machine may have rebooted since its last use
  std::unique_ptr<DirectoryLock> lock = {};
  std::map<TopicPartition, CheckpointedOffsets> partitions = {};  ///< those that have a directory here
};

/// Opens the log directories of a broker and the partitions in them.
///
///     <log.dir>/.lock  .kafka_cleanshutdown  .klamm_boot  meta.properties
///              recovery-point-offset-checkpoint  log-start-offset-checkpoint  replication-offset-checkpoint
///              orders-0/  orders-1/  payments-0.<uuid>-delete/  users-0.<uuid>-stray/
///
/// Checkpoints identify partitions by name. A removed partition's name can therefore be reused only after the
/// checkpoints have been rewritten without it.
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
    Log log = {};
    std::string bootId = {};  ///< identifies this boot of the machine; empty if unknown
    /// If true, a partition may exist in two directories; the assigned one is used. In a cluster, a replica may have
    /// been copied again while its first directory was offline.
    bool acceptsDoubles = false;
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
  [[nodiscard]] PartitionLog* find(const TopicPartition& partition) noexcept;
  /// Renames the partition's directory to its "-delete" name at once; the worker removes it.
  [[nodiscard]] Status remove(const TopicPartition& partition, Executor& worker);
  /// Sets the topics known to be deleted, whose directories discard() may remove.
  void setDeletedTopics(std::unordered_set<Uuid> topics) { deletedTopics_ = std::move(topics); }
  /// Handles a directory that is not in the metadata or has the wrong topic id. Removes it if its topic was deleted.
  /// Otherwise renames it to "NAME.<uuid>-stray", as Apache Kafka does.
  [[nodiscard]] Status discard(const TopicPartition& partition, Executor& worker);
  /// Returns open partitions that also have an earlier topic's directory in another directory, for discard().
  [[nodiscard]] std::vector<TopicPartition> doubles() const;
  /// Returns all partition directories, open or not. Startup checks them against the metadata.
  [[nodiscard]] std::vector<TopicPartition> partitionsOnDisk() const;
  /// Returns the id of the directory that holds the partition. Prefers a directory with the right topic id, then the
  /// assigned directory, or any if none is assigned. Ignores directories of an earlier topic with the same name.
  [[nodiscard]] std::optional<Uuid> findDirectory(const TopicPartition& partition, const Uuid& topicId,
                                                  const Uuid& assigned) const;
  [[nodiscard]] const std::vector<LogDirectory>& directories() const noexcept { return directories_; }
  [[nodiscard]] const LogDirectory& metadataDirectory() const noexcept { return directories_[metadataDirectory_]; }
  void setDirectoryId(const std::string& path, const Uuid& id);
  /// Returns the directory that holds the partition's log.
  [[nodiscard]] const LogDirectory* directoryOf(const TopicPartition& partition) const noexcept;
  [[nodiscard]] std::vector<Uuid> offlineDirectories() const;
  [[nodiscard]] std::vector<PartitionLog*> logs();

  /// Returns true if the checkpoints on disk may still describe a removed partition with this name.
  [[nodiscard]] bool hasStaleCheckpoint(const TopicPartition& partition) const { return stale_.contains(partition); }
  /// Writes the three checkpoints on the worker if they changed. Calls `done` on this thread, even after a failure.
  void saveCheckpoints(Executor& worker, InlineFunction<void(), 64> done);
  /// Writes the checkpoints on this thread. Slow.
  [[nodiscard]] Status saveCheckpointsNow();
  /// Runs periodic work: syncs segments on the worker, expires producers, removes deleted files and saves checkpoints.
  void housekeep(Executor& worker);
  /// Stops all I/O in the directory that contains `path`. Returns the partitions that went offline.
  std::vector<TopicPartition> takeOffline(const std::string& path, const Error& why);
  /// Returns false if the metadata directory or all data directories are offline.
  [[nodiscard]] bool canServe() const noexcept;
  /// Registers the metadata log so that its recovery point is checkpointed. The quorum opens and closes it.
  void setMetadataLog(PartitionLog* log) { metadataLog_ = log; }
  /// Returns the metadata log's checkpointed offsets.
  [[nodiscard]] CheckpointedOffsets metadataOffsets() const;
  /// Keeps the metadata directory from being marked clean, because its log failed to close.
  void markMetadataUnclean() { unclean_.insert(metadataDirectory_); }
  /// Returns the broker epoch in which all directories were closed cleanly, or -1. It becomes -1 when a log turns out
  /// to be damaged.
  [[nodiscard]] std::int64_t cleanBrokerEpoch() const;
  /// Sets the epoch to write in the clean shutdown marker.
  void setBrokerEpoch(std::int64_t epoch) noexcept { brokerEpoch_ = epoch; }
  /// Closes every log, writes the checkpoints and the clean shutdown marker, and releases the locks.
  [[nodiscard]] Status close();

 private:
  struct OpenLog {
    std::unique_ptr<PartitionLog> log;
    std::size_t directory;
  };
  struct Checkpoints;
  explicit LogManager(const Options& options);
  [[nodiscard]] Status openDirectory(const std::string& path, bool holdsPartitions);
  [[nodiscard]] Status readCheckpoints(LogDirectory& directory);
  /// Returns the index of the directory that holds the partition (see findDirectory()), or the directory count if none
  /// does.
  [[nodiscard]] std::size_t holderOf(const TopicPartition& partition, const Uuid& topicId, const Uuid& assigned) const;
  /// Returns the directory that already holds the partition, or else the assigned directory. Falls back to the emptiest
  /// one if that has failed.
  [[nodiscard]] Result<std::size_t> chooseDirectory(const TopicPartition& partition, const Uuid& topicId,
                                                    const Uuid& assigned) const;
  [[nodiscard]] Result<bool> mayBeSameTopic(const std::string& one, const std::string& other) const;
  /// Returns the index of the first directory with an unused directory for this partition, or the directory count if
  /// there is none.
  [[nodiscard]] std::size_t unusedDirectory(const TopicPartition& partition) const;
  /// Renames the partition's directory out of the way. Returns nullopt if its directory is offline.
  [[nodiscard]] Result<std::optional<std::string>> moveAway(LogDirectory& directory, const TopicPartition& partition,
                                                            const char* suffix);
  [[nodiscard]] Status removeDirectory(std::size_t directory, const TopicPartition& partition, Executor& worker);
  [[nodiscard]] Checkpoints currentCheckpoints();
  void noteSaved(const Checkpoints& checkpoints);
  void dropHidden(const Checkpoints& checkpoints);
  void removeLeftovers(Executor& worker);
  /// Flushes the logs in groups, starting at `first`.
  void flushFrom(const TopicPartition& first, Executor& worker);
  /// Flushes and closes all logs in a directory for a clean shutdown.
  [[nodiscard]] Status closeLogs(std::size_t directory);
  [[nodiscard]] Status markClean(std::size_t directory);
  [[nodiscard]] bool hasOpenedAll(const LogDirectory& directory) const;

  Options options_;
  std::vector<LogDirectory> directories_;
  std::size_t metadataDirectory_ = 0;
  PartitionLog* metadataLog_ = nullptr;
  std::map<TopicPartition, OpenLog> logs_;
  std::set<std::size_t> unclean_;  ///< directories in which a log could not be opened or written
  /// Removed partitions that the checkpoints on disk may still list. Each has a removal number, because a name can be
  /// created and removed again while the checkpoints are being written.
  std::map<TopicPartition, std::uint64_t> stale_;
  std::int64_t brokerEpoch_ = -1;
  std::uint64_t removals_ = 0;
  std::uint64_t checkpoints_ = 0;  ///< number of checkpoint sets built
  std::unordered_set<Uuid> deletedTopics_;
  std::map<std::string, OffsetCheckpoint> saved_;  ///< checkpoints by path, as they are on the disk
  std::vector<std::string> leftovers_;             ///< "-delete" directories that wait to be removed
  bool flushing_ = false;
  bool removing_ = false;  ///< the worker is removing leftover directories
  bool closed_ = false;
};

}  // namespace klamm::broker::log
