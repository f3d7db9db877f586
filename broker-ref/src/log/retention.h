#pragma once
// Decides how much of a log has outlived retention.bytes and retention.ms.

#include <cstdint>
#include <functional>
#include <optional>
#include <span>

#include "log/log_config.h"
#include "log/segment.h"

namespace klamm::broker::log {

/// Returns the time of a segment's newest record, or nullopt if it cannot be read. It may read from the disk.
using NewestTimestamp = std::function<std::optional<std::int64_t>(const SegmentSummary&)>;

/// Returns the base offset of the first segment to keep, or the log end offset if all have expired. `segments` starts
/// with the one that contains the log start offset, and ends with the active one. Only a prefix of the log expires, and
/// only below the high watermark. Threading: any thread.
[[nodiscard]] std::int64_t firstRetainedOffset(std::span<const SegmentSummary> segments, const LogConfig& config,
                                               std::int64_t highWatermark, std::int64_t nowMillis,
                                               const NewestTimestamp& newest);

}  // namespace klamm::broker::log
