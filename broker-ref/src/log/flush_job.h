#pragma once
// The data that must reach the disk before a log's recovery point can advance.

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/result.h"
#include "log/disk.h"

namespace klamm::broker::log {

/// A log's right to write to its directory. After a deletion, the same path may belong to another log.
/// Threading: any thread.
class DirectoryLease {
 public:
  /// Calls `write` unless the lease has ended. `write` must not sync, because end() waits for it.
  template <class Write>
  [[nodiscard]] Status use(Write write) {
    const MutexLock lock(mutex_);
    return hasEnded_ ? Status() : write();
  }
  void end() {
    const MutexLock lock(mutex_);
    hasEnded_ = true;
  }

 private:
  Mutex mutex_;
  bool hasEnded_ KLAMM_GUARDED_BY(mutex_) = false;
};

/// A pending flush of one log. Call run() on any thread, then PartitionLog::onFlushed() on the log's thread.
/// Threading: value type.
struct FlushJob {
  Disk* disk = nullptr;
  std::shared_ptr<DirectoryLease> log = {};  ///< identifies the log, since its name may be reused
  std::string logDirectory = {};
  std::vector<std::shared_ptr<File>> held = {};  ///< segment files, kept open so that the kernel remembers write errors
  std::vector<std::string> heldPaths = {};       ///< their names
  std::vector<std::string> paths = {};           ///< indexes, snapshots
  std::optional<std::string> epochs = {};        ///< new content of leader-epoch-checkpoint
  std::uint64_t nameChanges = 0;  ///< number of file creations, renames and removals that are durable afterwards, or 0
  std::vector<std::int64_t> segments = {};  ///< base offsets of the segments that become durable
  std::int64_t upTo = 0;                    ///< everything below this offset is durable afterwards
  std::int64_t recordsUpTo = 0;   ///< records below this offset are durable afterwards; their indexes may not be
  std::uint64_t truncations = 0;  ///< the log's truncation count when the job was created

  /// Leaves out the epochs if they cannot be written, as on a full disk. The job then syncs the records, but does not
  /// advance the recovery point. Writes to the disk.
  void dropEpochsIfUnwritable();
  [[nodiscard]] Status run() const { return runAll({this, 1}); }
  /// Runs the jobs of many logs together, with as few syncs as the disk allows.
  [[nodiscard]] static Status runAll(std::span<const FlushJob> jobs);
};

}  // namespace klamm::broker::log
