#include "log/retention.h"

namespace klamm::broker::log {

std::int64_t firstRetainedOffset(std::span<const SegmentSummary> segments, const LogConfig& config,
                                 std::int64_t highWatermark, std::int64_t nowMillis, const NewestTimestamp& newest) {
  std::int64_t start = segments.front().baseOffset;
  if (!config.deletes) return start;
  std::uint64_t remaining = 0;
  for (const SegmentSummary& segment : segments) remaining += segment.size;
  const auto isSurplus = [&](const SegmentSummary& segment) {
    return config.retentionBytes >= 0 && remaining - segment.size >= static_cast<std::uint64_t>(config.retentionBytes);
  };
  const auto isTooOld = [&](const SegmentSummary& segment) {
    return config.retentionMs >= 0 &&
           config.ages.backdate(newest(segment).value_or(INT64_MAX)) < nowMillis - config.retentionMs;
  };
  for (const SegmentSummary& segment : segments) {
    if (segment.endOffset > highWatermark || segment.endOffset == segment.baseOffset) break;
    if (!isSurplus(segment) && !isTooOld(segment)) break;
    remaining -= segment.size;
    start = segment.endOffset;
  }
  return start;
}

}  // namespace klamm::broker::log
