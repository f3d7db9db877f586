#include "reading/range_filter.h"

#include <algorithm>
#include <span>
#include <utility>

namespace klamm::reading {
namespace {

/// Calls `visit(part, skipped)` for each stretch of `run` that is in the range, until it returns false. `skipped` is
/// the number of records in `run` before that stretch. Returns the first offset that is too late, or else `end`.
template <class Visit>
std::int64_t forEachPart(const RangeFilter& filter, std::int64_t end, const detail::RecordRun& run, Visit visit) {
  detail::RecordRun part = run;
  part.count = 0;
  std::int64_t firstLate = end;
  const std::byte* at = run.first;
  for (std::int32_t index = 0; index < run.count; ++index) {
    const detail::RawRecord record = detail::decodeRecord(run, at);
    if (record.timestamp > filter.lastTime) firstLate = std::min(firstLate, record.offset);
    if (record.offset < end && record.timestamp >= filter.firstTime && record.timestamp <= filter.lastTime) {
      if (part.count == 0) part.first = at;
      ++part.count;
    } else if (part.count > 0) {
      if (!visit(part, index - part.count)) return firstLate;
      part.count = 0;
    }
    at = record.end;
  }
  if (part.count > 0) visit(part, run.count - part.count);
  return firstLate;
}

}  // namespace

std::int64_t RangeFilter::endOf(const TopicPartition& partition) const {
  const auto end = ends.find(partition);
  return end == ends.end() ? 0 : end->second;
}

void RangeFilter::select(detail::FetchedRecords& polled, detail::FetchedRecords& out) {
  const bool takesAllTimes = firstTime == RangeFilter().firstTime && lastTime == RangeFilter().lastTime;
  out.partitions = polled.partitions;
  out.owners.swap(polled.owners);
  out.runs.clear();
  out.count = 0;

  for (detail::PartitionRun& partition : out.partitions) {
    const std::int64_t end = endOf(*partition.partition);
    const auto runs = std::span(polled.runs).subspan(partition.firstRun, partition.runCount);
    partition.firstRun = out.runs.size();
    partition.count = 0;
    const auto keep = [&](const detail::RecordRun& part, std::int32_t /*skipped*/) {
      out.runs.push_back(part);
      partition.count += static_cast<std::size_t>(part.count);
      return true;
    };
    std::int64_t late = end;
    for (const detail::RecordRun& run : runs) {
      if (takesAllTimes && partition.next.offset <= end)
        keep(run, 0);
      else
        late = std::min(late, forEachPart(*this, end, run, keep));
    }
    if (late < end) firstLate.try_emplace(*partition.partition, late);
    partition.runCount = out.runs.size() - partition.firstRun;
    out.count += partition.count;
    if (partition.next.offset > end) partition.next = {.offset = end};
  }
}

std::int32_t RangeDecoder::decode(const TopicPartition& partition, const detail::RecordRun& run,
                                  const std::shared_ptr<const void>& owner, std::size_t index) {
  while (!decoded_.empty() && decoded_.back() >= index) decoded_.pop_back();
  inner_->caller = caller;
  std::int32_t passed = run.count;
  forEachPart(filter_, filter_.endOf(partition), run, [&](const detail::RecordRun& part, std::int32_t skipped) {
    const std::int32_t good = inner_->decode(partition, part, owner, decoded_.size());
    for (std::int32_t i = 0; i < good; ++i) decoded_.push_back(index + static_cast<std::size_t>(skipped + i));
    if (good < part.count) passed = skipped + good;
    return good == part.count;
  });
  inner_->caller = nullptr;
  blamesRecord = inner_->blamesRecord;
  return passed;
}

}  // namespace klamm::reading
