#pragma once
// Detects lost records by comparing a log that was just opened with its checkpoints.

#include "log/directory_set.h"
#include "log/partition_log.h"

namespace klamm::broker::log {

/// Returns true if the log starts later than its checkpoints explain: its files were removed, or a power loss destroyed
/// its first segment.
[[nodiscard]] inline bool hasLostStart(const PartitionLog& log, const CheckpointedOffsets& offsets) {
  if (log.firstSegmentOffset() <= offsets.logStart.value_or(0)) return false;
  return log.sizeInBytes() == 0 || log.firstSegmentOffset() > offsets.recoveryPoint;
}

[[nodiscard]] inline bool hasLostRecords(const PartitionLog& log, const CheckpointedOffsets& offsets) {
  return hasLostStart(log, offsets) || log.logEndOffset() < offsets.recoveryPoint;
}

}  // namespace klamm::broker::log
