#pragma once
// The log directories of a broker, with their locks and markers.

#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/logging.h"
#include "base/uuid.h"
#include "log/cleaning_plan.h"
#include "log/disk.h"
#include "work/executor.h"

namespace klamm::broker::log {

/// The quorum opens and closes this topic's log itself.
inline constexpr const char* kMetadataLogTopic = "__cluster_metadata";

/// A partition's checkpointed offsets. Threading: value type.
struct CheckpointedOffsets {
  std::int64_t recoveryPoint = 0;
  std::optional<std::int64_t> logStart = {};  ///< may be absent if the first segment's name implies it
  std::optional<std::int64_t> highWatermark = {};
  std::int64_t cleanedUpTo = 0;
  std::optional<CompactionHistory> history = {};  ///< absent if this log directory has not checkpointed the partition
};

/// A directory from log.dirs or metadata.log.dir. Each can go offline independently. Threading: as LogManager.
struct LogDirectory {
  std::string path = {};
  Uuid id = {};  ///< directory.id of meta.properties
  bool online = true;
  bool holdsPartitions = true;        ///< false for a metadata.log.dir that is not in log.dirs
  bool cleanShutdown = false;         ///< it had the clean shutdown marker when opened
  std::int64_t cleanEpoch = -1;       ///< the broker epoch in that marker
  bool powerLost = true;              ///< the machine may have rebooted since its last use
  bool needsRecovery = false;         ///< one of its logs could not be opened or closed
  bool hasCleanerCheckpoint = false;  ///< the file is written only once a log here has been compacted
  Error checkpointFailure = {};       ///< why the last Checkpointer::save() failed here, if it did
  /// Runs its slow I/O in order. Each directory has its own, so that a sync that hangs holds up no other's.
  Executor* worker = nullptr;
  std::unique_ptr<DirectoryLock> lock = {};
  std::vector<std::string> leftovers = {};                        ///< "-delete" directories that wait to be removed
  std::map<TopicPartition, CheckpointedOffsets> partitions = {};  ///< those that have a partition directory here

  [[nodiscard]] std::string pathOf(const TopicPartition& partition) const { return path + "/" + partition.toString(); }
  [[nodiscard]] bool contains(const std::string& file) const { return (file + "/").starts_with(path + "/"); }
};

/// Locks the log directories, reads and writes their markers, and knows which one holds a partition. The addresses of
/// the directories never change. Threading: as LogManager.
class DirectorySet {
 public:
  struct Options {
    Disk* disk = nullptr;
    Log log = {};
    std::string bootId = {};         ///< see LogManager::Options
    bool acceptsDuplicates = false;  ///< see LogManager::Options
  };
  /// Creates, locks and lists the directories. An empty `metadataPath` stands for the first of `paths`.
  [[nodiscard]] static Result<DirectorySet> open(const Options& options, const std::vector<std::string>& paths,
                                                 const std::string& metadataPath);

  [[nodiscard]] std::vector<LogDirectory>& all() noexcept { return directories_; }
  [[nodiscard]] const std::vector<LogDirectory>& all() const noexcept { return directories_; }
  [[nodiscard]] LogDirectory& metadata() noexcept { return directories_[metadata_]; }
  [[nodiscard]] const LogDirectory& metadata() const noexcept { return directories_[metadata_]; }

  // --- placement -----------------------------------------------------------------------------------------------------
  /// Returns the log directory that holds the partition, or null. See LogManager::findDirectory().
  [[nodiscard]] const LogDirectory* holderOf(const TopicPartition& partition, const Uuid& topicId,
                                             const Uuid& assigned) const;
  /// Returns the log directory that holds the partition, or else the assigned one. Falls back to the emptiest one if
  /// that has failed.
  [[nodiscard]] Result<LogDirectory*> choose(const TopicPartition& partition, const Uuid& topicId,
                                             const Uuid& assigned);

  /// Returns the partitions that left their log directory after a clean shutdown and have not been opened since, with
  /// that directory's id. saveLost() keeps them across restarts. An entry may outlive its topic, so it has no offsets.
  [[nodiscard]] std::map<TopicPartition, Uuid>& lost() noexcept { return lost_; }
  [[nodiscard]] const std::map<TopicPartition, Uuid>& lost() const noexcept { return lost_; }
  /// Writes the list on this thread, if it has changed.
  [[nodiscard]] Status saveLost();

  // --- markers -------------------------------------------------------------------------------------------------------
  /// Removes the clean shutdown markers.
  [[nodiscard]] Status markInUse();
  /// Records that the directory's logs were recovered after the machine last booted.
  void markRecovered(const LogDirectory& directory);
  [[nodiscard]] Status markClean(const LogDirectory& directory, std::int64_t brokerEpoch);
  /// Returns the broker epoch that all clean shutdown markers named, or -1.
  [[nodiscard]] std::int64_t cleanBrokerEpoch() const;
  void unlock();

 private:
  explicit DirectorySet(const Options& options) : options_(options) {}
  [[nodiscard]] Status add(const std::string& path, bool holdsPartitions);
  [[nodiscard]] Status readMarkers(LogDirectory& directory) const;
  [[nodiscard]] Status readLost();
  /// Fails if a directory that was added earlier holds the same partition of the same topic.
  [[nodiscard]] Status checkUnique(const LogDirectory& directory, const TopicPartition& partition) const;

  Options options_;
  std::vector<LogDirectory> directories_;
  std::size_t metadata_ = 0;
  std::map<TopicPartition, Uuid> lost_;
  std::string savedLost_;  ///< the list on the disk
};

}  // namespace klamm::broker::log
