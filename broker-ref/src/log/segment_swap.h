#pragma once
// The renames that replace old segments with cleaned ones. Apache Kafka uses the same names and recovers them too.

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "base/logging.h"
#include "log/disk.h"

namespace klamm::broker::log {

/// Renames that a power loss may keep in any combination. Sync the directory after each step.
///
///     Commit          0.log.cleaned -> 0.log.swap, ...    once no ".cleaned" file is left, a restart finishes the swap
///     Retire          0.txnindex -> .deleted, ...         first, because the new segment may have none to overwrite it
///     Retire          0.log, 812.log -> .deleted, ...
///     PublishLog      0.log.swap -> 0.log                 first: Kafka deletes the files that a ".log.swap" covers
///     PublishIndexes  0.index.swap -> 0.index, ...
///
/// Threading: value type.
struct SwapStep {
  enum class Kind : std::uint8_t { Commit, Retire, PublishLog, PublishIndexes };
  Kind kind = Kind::Commit;
  std::vector<std::int64_t> segments = {};  ///< base offsets
  std::vector<const char*> extensions = {};

  /// Renames those of the files that exist, so it can be repeated after a failure. Adds ".deleted" files to `deleted`.
  [[nodiscard]] Status perform(Disk& disk, const std::string& directory, std::vector<std::string>& deleted) const;
};

/// Returns the steps that replace segments with cleaned ones. Both lists hold ascending base offsets.
[[nodiscard]] std::deque<SwapStep> swapSteps(const std::vector<std::int64_t>& replaced,
                                             const std::vector<std::int64_t>& cleaned);

/// Finishes or undoes a swap that a crash interrupted. Returns true if it changed any file. Leaves ".cleaned" and
/// ".deleted" files for the caller to remove.
[[nodiscard]] Result<bool> recoverSwap(Disk& disk, const std::string& directory,
                                       const std::vector<DirectoryEntry>& entries, const Log& log);

}  // namespace klamm::broker::log
