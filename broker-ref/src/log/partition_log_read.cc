// How a PartitionLog finds and reads its records.

#include <fmt/format.h>

#include <algorithm>

#include "log/partition_log.h"

namespace klamm::broker::log {

using record::BatchHeader;
using record::RecordBatchView;

PartitionLog::Segments::iterator PartitionLog::floorSegment(std::int64_t offset) {
  const auto next = segments_.upper_bound(offset);
  return next == segments_.begin() ? next : std::prev(next);
}

Result<ReadResult> PartitionLog::read(std::int64_t offset, std::size_t maxBytes, std::int64_t upTo, bool minOneMessage,
                                      bool listsAborted) {
  if (failure_) return fail(failure_);
  if (offset < logStartOffset_ || offset > logEndOffset_) {
    return fail(ErrorCode::OffsetOutOfRange,
                fmt::format("{}: offset {} is outside [{}, {}]", name_, offset, logStartOffset_, logEndOffset_));
  }
  ReadResult result{.logStartOffset = logStartOffset_};
  if (offset >= upTo) return result;
  if (maxBytes == 0 && !minOneMessage) {
    result.isLimited = true;
    return result;
  }
  for (auto place = floorSegment(offset); place != segments_.end(); ++place) {
    Segment& segment = *place->second;
    KLAMM_TRY_ASSIGN(const auto first, segment.find(offset));
    if (!first) continue;  // compaction left a gap at this segment's end
    std::uint64_t end = segment.size();
    const auto next = std::next(place);
    if (upTo < logEndOffset_ && (next == segments_.end() || next->first > upTo)) {
      KLAMM_TRY_ASSIGN(const auto limit, segment.find(upTo));
      if (limit) end = limit->position;
    }
    if (end <= first->position) return result;
    std::uint64_t length = end - first->position;
    result.isLimited = length > maxBytes;
    if (result.isLimited) {
      // Return nothing instead of a partial batch, which would give the consumer an error and no progress.
      if (first->size > maxBytes && !minOneMessage) return result;
      KLAMM_TRY_ASSIGN(length, segment.endWithBatch(*first, std::max<std::uint64_t>(maxBytes, first->size)));
    }
    KLAMM_TRY_ASSIGN(auto part, segment.range(first->position, length));
    result.records.add(std::move(part));
    if (listsAborted && std::any_of(place, segments_.end(), [](auto& one) { return !one.second->aborted().empty(); })) {
      KLAMM_TRY_ASSIGN(const std::int64_t after, offsetAt(place, first->position + length));
      result.aborted = abortedTransactions(offset, after);
    }
    return result;
  }
  return result;
}

Result<std::int64_t> PartitionLog::offsetAt(Segments::iterator segment, std::uint64_t position) {
  std::int64_t offset = std::next(segment) == segments_.end() ? logEndOffset_ : std::next(segment)->first;
  KLAMM_TRY(segment->second->forEachHeader(position, [&offset](const BatchHeader& header, std::uint64_t) {
    offset = header.baseOffset;
    return false;
  }));
  return offset;
}

std::vector<AbortedTransaction> PartitionLog::abortedTransactions(std::int64_t from, std::int64_t upTo) {
  std::vector<AbortedTransaction> aborted;
  for (auto place = floorSegment(from); place != segments_.end(); ++place)
    if (place->second->aborted().collect(from, upTo, aborted)) break;
  return aborted;
}

Result<ChainPart> PartitionLog::readWhile(std::int64_t offset, const std::function<bool(const BatchHeader&)>& takes) {
  if (failure_) return fail(failure_);
  for (auto place = floorSegment(offset); place != segments_.end(); ++place) {
    KLAMM_TRY_ASSIGN(const auto first, place->second->find(offset));
    if (!first) continue;
    std::uint64_t length = 0;
    KLAMM_TRY(place->second->forEachHeader(first->position, [&](const BatchHeader& header, std::uint64_t) {
      const bool isTaken = takes(header);
      if (isTaken) length += header.sizeInBytes();
      return isTaken;
    }));
    return length == 0 ? ChainPart() : place->second->range(first->position, length);
  }
  return ChainPart();
}

Status PartitionLog::forEachBatch(std::int64_t offset, const std::function<Status(const RecordBatchView&)>& visit) {
  if (failure_) return fail(failure_);
  for (auto place = floorSegment(offset); place != segments_.end(); ++place) {
    Segment& segment = *place->second;
    KLAMM_TRY_ASSIGN(const auto first, segment.find(std::max(offset, segment.baseOffset())));
    if (first) KLAMM_TRY(segment.forEachBatch(first->position, visit));
  }
  return {};
}

Result<std::optional<TimestampAndOffset>> PartitionLog::offsetForTimestamp(std::int64_t timestamp) {
  if (failure_) return fail(failure_);
  for (auto place = floorSegment(logStartOffset_); place != segments_.end(); ++place) {
    if (place->second->largestTimestamp() < timestamp) continue;
    KLAMM_TRY_ASSIGN(const auto found, place->second->findTimestamp(timestamp, logStartOffset_));
    if (found) return found;
  }
  return std::nullopt;
}

Result<std::optional<TimestampAndOffset>> PartitionLog::maxTimestampOffset() {
  if (failure_) return fail(failure_);
  Segment* newest = nullptr;
  for (auto place = floorSegment(logStartOffset_); place != segments_.end(); ++place) {
    Segment& segment = *place->second;
    if (segment.size() > 0 && (newest == nullptr || segment.largestTimestamp() > newest->largestTimestamp()))
      newest = &segment;
  }
  if (newest == nullptr) return std::nullopt;
  KLAMM_TRY_ASSIGN(const auto place, newest->find(newest->shallowOffsetOfLargestTimestamp()));
  if (!place) return std::nullopt;
  return newest->findTimestamp(newest->largestTimestamp(), place->baseOffset);
}

std::uint64_t PartitionLog::sizeInBytes() const noexcept {
  std::uint64_t sum = 0;
  for (const auto& [base, segment] : segments_) sum += segment->size();
  return sum;
}

}  // namespace klamm::broker::log
