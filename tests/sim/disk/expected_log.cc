#include "sim/disk/expected_log.h"

#include <algorithm>

#include "base/format.h"
#include "record/batch_builder.h"

namespace klamm::disk_sim {
namespace {

std::string valueOf(const SentBatch& batch, std::int32_t record) {
  std::string value = formatted("batch {} record {} ", batch.number, record);
  value.append(static_cast<std::size_t>(batch.padding), static_cast<char>('a' + batch.number % 26));
  return value;
}

}  // namespace

Buffer SentBatch::encode() const {
  record::BatchBuilder builder;
  for (std::int32_t i = 0; i < records; ++i)
    (void)builder.append(timestamp + i, asBytes(std::string_view("key")), asBytes(std::string_view(valueOf(*this, i))));
  record::BatchFields fields;
  if (producerId >= 0) {
    fields.producerId = producerId;
    fields.producerEpoch = 0;
    fields.baseSequence = sequence;
  }
  return builder.close(fields).value_or(Buffer());
}

bool SentBatch::isIn(const record::RecordBatchView& stored) const {
  constexpr std::size_t kLimit = 1U << 20;
  if (!stored.checkCrc() || stored.header().producerId != producerId) return false;
  auto reader = stored.records(kLimit);
  if (!reader) return false;
  record::RecordView record;
  std::int32_t count = 0;
  while (reader->next(record)) {
    if (!record.value || asText(*record.value) != valueOf(*this, count) || record.timestamp != timestamp + count)
      return false;
    ++count;
  }
  return reader->status() && count == records;
}

void ExpectedLog::acknowledged(std::int64_t offset, const SentBatch& batch) {
  batches_.insert_or_assign(offset, batch);
  end_ = offset + batch.records;
}

void ExpectedLog::deletedBefore(std::int64_t offset) {
  start_ = std::max(start_, offset);
  latestStart_ = std::max(latestStart_, start_);
}

void ExpectedLog::processEnded() { restarted_ = true; }

void ExpectedLog::powerLost(std::int64_t recoveryPoint) {
  restarted_ = true;
  minEnd_ = std::min(minEnd_.value_or(end_), recoveryPoint);
  gapsBefore_ = std::max(gapsBefore_, latestStart_);  // only some deleted segments may reappear
}

std::optional<std::string> ExpectedLog::compare(const ReadLog& read) {
  if (auto mismatch = compareEnds(read)) return mismatch;
  if (auto mismatch = compareBatches(read)) return mismatch;
  if (minEnd_) gapsBefore_ = std::max(gapsBefore_, read.start);
  std::erase_if(batches_, [&](const auto& item) { return item.first + item.second.records > read.end; });
  start_ = read.start;
  latestStart_ = read.start;
  end_ = read.end;
  minEnd_.reset();
  if (std::exchange(restarted_, false)) uncertain_.clear();
  return std::nullopt;
}

std::optional<std::string> ExpectedLog::compareEnds(const ReadLog& read) const {
  // Losing whole leading segments looks like a deletion, so the broker keeps the rest.
  const bool hasLostFront = minEnd_ && *minEnd_ <= latestStart_;
  if (read.start > latestStart_ && !hasLostFront)
    return formatted("begins at offset {}, though only the records below {} were deleted", read.start, latestStart_);
  if (read.start < start_ && !restarted_)
    return formatted("begins at offset {} again, though the records below {} were deleted", read.start, start_);
  // The log also need not reach the recovery point if all records below it were deleted.
  const std::int64_t least = minEnd_.value_or(end_);
  if (read.end < least && !hasLostFront)
    return formatted("ends at offset {}; acknowledged{} are the records below {}", read.end,
                     minEnd_ ? " and below the recovery point on the disk" : "", least);
  if (read.end > end_ && !restarted_) return formatted("ends at offset {}, not at {}", read.end, end_);
  return std::nullopt;
}

std::optional<std::string> ExpectedLog::compareBatches(const ReadLog& read) {
  std::int64_t next = read.start;
  auto expected = batches_.upper_bound(read.start);
  if (expected != batches_.begin()) {
    const auto before = std::prev(expected);
    if (before->first + before->second.records > read.start) expected = before;
  }
  for (const auto& stored : read.batches) {
    const std::int64_t base = stored.header().baseOffset;
    while (expected != batches_.end() && expected->first < base && expected->first < gapsBefore_)
      expected = batches_.erase(expected);
    if (expected == batches_.end() && base == end_) {
      const auto found =
          std::find_if(uncertain_.begin(), uncertain_.end(), [&](const SentBatch& sent) { return sent.isIn(stored); });
      if (found == uncertain_.end()) return formatted("holds a batch at offset {} that nobody has sent", base);
      acknowledged(base, *found);
      expected = std::prev(batches_.end());
    }
    if (expected == batches_.end()) return formatted("holds a batch at offset {} that was lost before", base);
    if (expected->first != base)
      return formatted("goes on at offset {}, not at {}: records are missing", base, expected->first);
    if (!expected->second.isIn(stored)) return formatted("holds other records at offset {} than were sent", base);
    next = base + expected->second.records;
    ++expected;
  }
  if (next != read.end && !read.batches.empty())
    return formatted("ends at offset {}, but its records end at {}", read.end, next);
  if (read.batches.empty() && read.end != read.start)
    return formatted("has no records between its start {} and its end {}", read.start, read.end);
  return std::nullopt;
}

std::int64_t ExpectedLog::offsetFor(std::int64_t timestamp) const {
  for (const auto& [base, batch] : batches_) {
    for (std::int32_t i = 0; i < batch.records; ++i)
      if (base + i >= start_ && batch.timestamp + i >= timestamp) return base + i;
  }
  return -1;
}

}  // namespace klamm::disk_sim
