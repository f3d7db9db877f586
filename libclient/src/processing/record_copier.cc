#include "processing/record_copier.h"

#include <klamm/detail/record_decoding.h>

#include <algorithm>
#include <functional>
#include <iterator>
#include <string_view>

namespace klamm::processing {

Millis timeUntilDue(std::int64_t dueMillis, std::int64_t nowMillis, Millis delay) noexcept {
  return Millis(std::clamp<std::int64_t>(dueMillis, nowMillis, nowMillis + delay.count()) - nowMillis);
}

void RecordCopier::enter(const TopicPartition& partition) {
  partition_ = partition;
  const auto stage = stages_.find(partition.topic);
  stage_ = stage != stages_.end() ? stage->second.get() : nullptr;
  topicHash_ = std::hash<std::string_view>()(partition.topic);
  dispatcher_.with([&](Scheduler& scheduler) {
    capacity_ = scheduler.capacity(partition);
    return scheduler.takeRemoved();  // frees that room, outside the lock
  });
  capacity_.totalBytes -= bytes_;
}

std::uint64_t RecordCopier::laneOf(const detail::RawRecord& raw) const noexcept {
  if (ordering_ == Ordering::None || (ordering_ == Ordering::Key && raw.keySize < 0)) return PendingRecord::kNoLane;
  const std::uint64_t within = ordering_ == Ordering::Partition
                                   ? static_cast<std::uint64_t>(partition_.partition)
                                   : std::hash<std::string_view>()(asText(*detail::fieldOf(raw.key, raw.keySize)));
  return std::max<std::uint64_t>(topicHash_ + within, 1);
}

void RecordCopier::setDue(PendingRecord& pending, const detail::RawRecord& raw) const {
  const std::int64_t now = clock_.wallMillis();
  std::int64_t due = (raw.timestamp < 0 ? now : std::min(raw.timestamp, now)) + stage_->delay.count();
  if (stage_->isRetry()) {
    const ErrorHeaders retry = readRetryHeaders(detail::headersOf(raw));
    due = retry.dueMillis.value_or(due);
    pending.attempts = std::max(retry.nextAttempt.value_or(1), 1) - 1;
  }
  if (const Millis wait = timeUntilDue(due, now, stage_->delay); wait > Millis(0)) pending.due = clock_.now() + wait;
}

std::int32_t RecordCopier::decode(const TopicPartition& partition, const detail::RecordRun& run,
                                  const std::shared_ptr<const void>&, std::size_t index) {
  records_.resize(index);
  if (index == 0 || partition != partition_) enter(partition);
  const std::byte* at = run.first;
  for (std::int32_t taken = 0; taken < run.count; ++taken) {
    const detail::RawRecord raw = detail::decodeRecord(run, at);
    const std::int64_t bytes = (raw.end - at) + std::ssize(partition.topic) + PendingRecord::kOverhead;
    if (!capacity_.fits(bytes)) {
      refused_ = RefusedRecord{partition, bytes};
      return taken;
    }
    PendingRecord& pending = records_.emplace_back();
    pending.record = RecordCopy(stage_->source, run, {at, raw.end});
    pending.offset = raw.offset;
    pending.bytes = bytes;
    pending.lane = laneOf(raw);
    if (stage_->delay > Millis(0) || stage_->isRetry()) setDue(pending, raw);
    capacity_.take(bytes);
    bytes_ += bytes;
    at = raw.end;
  }
  return run.count;
}

std::optional<TopicPartition> RecordCopier::admit(const detail::FetchedRecords& fetched, const Log& log) {
  const TimePoint now = clock_.now();
  for (const detail::PartitionRun& run : fetched.partitions) {
    std::list<PendingRecord> own;
    for (std::size_t i = 0; i < run.count; ++i) own.splice(own.end(), records_, records_.begin());
    const std::int64_t expected = dispatcher_.with([&](Scheduler& scheduler) {
      scheduler.advance(now);  // a batch waits for more records from this time on
      return scheduler.admit(*run.partition, run.from, run.next.offset, std::move(own));
    });
    if (expected >= 0 && expected != run.from) {
      log.warn("{} continues at offset {} instead of {}, because records were deleted", run.partition->toString(),
               run.from, expected);
    }
  }
  const auto isFull = [this](Scheduler& scheduler) {
    return scheduler.pauseIfFull(refused_->partition, refused_->bytes);
  };
  if (refused_ && dispatcher_.with(isFull)) return refused_->partition;
  return std::nullopt;
}

}  // namespace klamm::processing
