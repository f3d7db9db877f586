// How a PartitionLog expires its segments, and replaces them with compacted ones.

#include <algorithm>

#include "base/check.h"
#include "log/partition_log.h"
#include "log/retention.h"

namespace klamm::broker::log {

std::vector<SegmentSummary> PartitionLog::summaries() {
  std::vector<SegmentSummary> all;
  for (auto place = floorSegment(logStartOffset_); place != segments_.end(); ++place) {
    const auto next = std::next(place);
    all.push_back({place->first, next == segments_.end() ? logEndOffset_ : next->first, place->second->size()});
  }
  return all;
}

std::int64_t PartitionLog::firstRetainedOffset(std::int64_t nowMillis) {
  if (failure_) return logStartOffset_;
  const auto newest = [this](const SegmentSummary& one) { return segments_.at(one.baseOffset)->newestTime(); };
  return std::max(logStartOffset_, log::firstRetainedOffset(summaries(), config_, highWatermark_, nowMillis, newest));
}

// --- compaction ------------------------------------------------------------------------------------------------------

DirtySection PartitionLog::dirtySection(std::int64_t nowMillis) {
  DirtySection section;
  const std::int64_t limit = std::min(lastStableOffset(), active().baseOffset());
  if (failure_ || !config_.compact || limit <= firstDirtyOffset()) return section;
  // A snapshot lists only open transactions. After loading one, the last stable offset does not wait for the markers
  // below it to be committed.
  if (producers_->restoredOffset() > highWatermark_) return section;
  std::uint64_t total = 0;
  std::uint64_t dirty = 0;
  bool isOverdue = false;
  for (const SegmentSummary& summary : summaries()) {
    if (summary.baseOffset >= limit || summary.endOffset > limit) break;
    if (summary.endOffset > firstDirtyOffset()) {
      Segment& segment = *segments_.at(summary.baseOffset);
      if (config_.minCompactionLagMs > 0 &&
          config_.ages.backdate(segment.newestTime().value_or(INT64_MAX)) > nowMillis - config_.minCompactionLagMs)
        break;
      if (config_.maxCompactionLagMs < nowMillis && !isOverdue) {
        const std::int64_t first = segment.firstTimestamp();
        isOverdue = first >= 0 && config_.ages.backdate(first) < nowMillis - config_.maxCompactionLagMs;
      }
      dirty += summary.size;
    }
    total += summary.size;
    section.endOffset = summary.endOffset;
  }
  if (dirty == 0) return section;
  section.ratio = static_cast<double>(dirty) / static_cast<double>(total);
  section.isDue = isOverdue || section.ratio > config_.minCleanableDirtyRatio;
  return section;
}

CleaningPlan PartitionLog::planCleaning(std::int64_t endOffset, bool isFullyReplicated, std::int64_t nowMillis) {
  CleaningPlan plan{.disk = &disk_,
                    .directory = directory_,
                    .lease = lease_,
                    .truncations = truncations_,
                    .config = config_,
                    .nowMillis = nowMillis,
                    .segments = summaries(),
                    .firstDirtyOffset = firstDirtyOffset(),
                    .removesExpired = isFullyReplicated};
  std::erase_if(plan.segments, [endOffset](const SegmentSummary& one) { return one.baseOffset >= endOffset; });
  history_.replacedBelow = std::max(history_.replacedBelow, endOffset);
  plan.aborted = abortedTransactions(plan.segments.front().baseOffset, endOffset);
  for (const auto& [id, entry] : producers_->all())
    plan.producers[id] = {entry.last() != nullptr ? entry.last()->lastOffset : -1, entry.epoch};
  return plan;
}

bool PartitionLog::matches(const CleaningPlan& plan) const noexcept {
  return plan.lease == lease_ && plan.truncations == truncations_ && config_.compact &&
         logStartOffset_ < plan.segments.back().endOffset;
}

Status PartitionLog::beginSwap(CleanedGroup group) {
  if (failure_) return fail(failure_);
  std::vector<std::int64_t> cleaned;
  for (const auto& segment : group.segments) {
    const std::string path = segment->paths().front();
    KLAMM_TRY_ASSIGN(const bool exists, disk_.exists(path));
    if (!exists) return fail(ErrorCode::KafkaStorageError, path + " was removed");
    cleaned.push_back(segment->baseOffset());
  }
  // The cleaned segments replace consecutive ones, whose records are committed and whose transactions have ended.
  const auto hasBase = [](const auto& segment, std::int64_t base) { return segment.first == base; };
  KLAMM_CHECK(std::equal(segments_.lower_bound(cleaned.front()), segments_.lower_bound(group.endOffset),
                         group.replaced.begin(), group.replaced.end(), hasBase));
  KLAMM_CHECK(cleaned.back() < group.endOffset && segments_.contains(group.endOffset));
  KLAMM_CHECK(group.endOffset <= lastStableOffset());
  // A snapshot may list an open transaction whose marker is cleaned away. Replaying from it would never end that one.
  for (const std::int64_t offset : std::vector(producers_->snapshotOffsets()))
    if (offset < group.endOffset) KLAMM_TRY(producers_->removeSnapshot(offset));
  auto steps = swapSteps(group.replaced, cleaned);
  swap_ = std::make_unique<Swap>(Swap{std::move(group), std::move(steps)});
  return {};
}

Status PartitionLog::advanceSwap() {
  if (failure_) return fail(failure_);
  if (swap_->steps.empty()) {
    swap_.reset();
    return {};
  }
  const SwapStep& step = swap_->steps.front();
  if (step.kind == SwapStep::Kind::Retire) {
    // Readers move to the ".swap" files now, because a Segment opens its files by name.
    for (const std::int64_t base : std::exchange(swap_->group.replaced, {})) segments_.erase(base);
    for (auto& segment : std::exchange(swap_->group.segments, {})) {
      segment->setSuffix(kSwapSuffix);
      const std::int64_t base = segment->baseOffset();
      segments_.emplace(base, std::move(segment));
    }
  }
  KLAMM_TRY(step.perform(disk_, directory_, deletedFiles_));
  if (step.kind == SwapStep::Kind::PublishLog) segments_.at(step.segments.front())->setLogSuffix("");
  if (step.kind == SwapStep::Kind::PublishIndexes) segments_.at(step.segments.front())->setSuffix("");
  swap_->steps.pop_front();
  return {};
}

Status PartitionLog::finishSwapAbove(std::int64_t offset) {
  while (swap_ && offset < swap_->group.endOffset) {
    KLAMM_TRY(disk_.sync({&directory_, 1}));
    KLAMM_TRY(advanceSwap());
  }
  return {};
}

}  // namespace klamm::broker::log
