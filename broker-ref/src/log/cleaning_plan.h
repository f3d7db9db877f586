#pragma once
// The values that pass between a log and the cleaner's thread.

#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "log/flush_job.h"
#include "log/log_config.h"
#include "log/segment.h"

namespace klamm::broker::log {

/// The part of a log that has not been compacted yet, but may be. Threading: value type.
struct DirtySection {
  std::int64_t endOffset = 0;  ///< the base offset of the first segment that must stay as it is
  double ratio = 0;            ///< its share of the bytes below endOffset
  bool isDue = false;          ///< it has exceeded min.cleanable.dirty.ratio or max.compaction.lag.ms
};

/// What compaction may have taken from a log, either here or on the leaders that it was copied from. Both offsets may
/// be too high, and may pass the log end. Threading: value type.
struct CompactionHistory {
  std::int64_t replacedBelow = 0;       ///< no record from here on has replaced an earlier one
  std::int64_t deletionsGoneBelow = 0;  ///< no tombstone or marker from here on has expired
};

/// Everything that the cleaner needs to know about a log, as of the start of a pass. Threading: value type.
struct CleaningPlan {
  /// Identifies the batch that preserves a producer's state.
  struct LastBatch {
    std::int64_t lastOffset = -1;  ///< -1 if the epoch has no data; its markers then count
    std::int16_t epoch = -1;
  };

  Disk* disk = nullptr;
  std::string directory = {};
  std::shared_ptr<DirectoryLease> lease = {};
  std::uint64_t truncations = 0;
  LogConfig config = {};
  std::int64_t nowMillis = 0;
  std::vector<SegmentSummary> segments = {};  ///< those to clean; never empty
  std::int64_t firstDirtyOffset = 0;
  std::vector<AbortedTransaction> aborted = {};
  std::unordered_map<std::int64_t, LastBatch> producers = {};
  bool removesExpired = false;  ///< tombstones and markers may be removed once their delete horizon has passed
};

/// Synced ".cleaned" files, and the consecutive segments that they replace. Threading: one thread at a time.
struct CleanedGroup {
  std::vector<std::int64_t> replaced = {};  ///< base offsets, ascending
  std::int64_t endOffset = 0;
  std::vector<std::unique_ptr<Segment>> segments = {};  ///< the first has the same base offset as the first replaced
};

}  // namespace klamm::broker::log
