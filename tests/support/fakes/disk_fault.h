#pragma once
// Disk faults that imitate a broker skipping a step.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"

namespace klamm::test {

/// No broker can compensate for these, so a test for data loss must detect each of them.
enum class DiskFault : std::uint8_t {
  None,
  // skipped syncs
  FilesAreNotSynced,
  SegmentsAreNotSynced,  ///< the recovery point passes records that are not on the disk
  DirectoriesAreNotSynced,
  RenamesAreNotSynced,  ///< creations and removals are still synced
  ReplaceDoesNotSync,   ///< a file's new content is renamed into place before it is on the disk
  // files with the wrong content
  CheckpointsAreNotSaved,  ///< replace() leaves files "...-checkpoint" as they are
  CheckpointsKeepRows,     ///< rows of removed partitions are kept
  RecoveryPointsRunAhead,  ///< recovery points are a few offsets too high
  CleanMarkStays,          ///< the clean shutdown marker is not removed at the next start
  TimeIndexesAreWrong,     ///< time indexes have wrong entries and are never rebuilt
  IndexesAreOverwritten,   ///< remove() keeps old indexes, so rebuilt ones overwrite them
  MiddleSegmentsAreCut,    ///< a restart truncates middle segments as if their ends were torn
  KillLosesPages,          ///< killing the process loses its unsynced data
  CutsDoNothing,           ///< truncate() succeeds but leaves the bytes
  // failures that are overlooked
  UnreadableSectorsAreZero,  ///< reads return zeros instead of an error
  UnreadableIsTheEnd,        ///< a failed read looks like the end of the file
  FailuresAreNotReported,    ///< the watcher is never notified
};

/// Returns the text that replaces `before` in a "...-checkpoint" file when `fault` is active.
[[nodiscard]] std::string falsifiedCheckpoint(DiskFault fault, const std::string& path, std::string_view text,
                                              const std::string& before);
/// Shifts time index entries to a minute before their records.
[[nodiscard]] std::vector<std::byte> agedTimeIndex(BytesView entries);

}  // namespace klamm::test
