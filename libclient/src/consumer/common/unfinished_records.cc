// Decides which records of the last poll are finished, so that no automatic commit or implicit acknowledgement skips
// one. It runs on the application's thread. Java has no counterpart: there, a poll finishes all that it returns.
//
// The rule: a record is finished when the application's loop has moved past it. The record *in hand* is the one that
// the loop has reached, but not passed. Only the next poll finishes it, because the application has then chosen to go
// on. A *run* is one partition's part of the result.

#include "consumer/common/unfinished_records.h"

#include <algorithm>
#include <exception>
#include <utility>

namespace klamm::consumer {
namespace {

using detail::PartitionRun;
using detail::RecordPlace;
using detail::ResultUse;

/// Returns how many records at the start of a run the loop has finished.
std::size_t countOf(const PartitionRun& run, Finished finished) noexcept {
  switch (finished) {
    case Finished::All:
      return run.count;
    case Finished::Reached:
      return std::max(run.loop.reached.get(), run.loop.passed.get());
    case Finished::Passed:
      return run.loop.passed.get();
    case Finished::Indexed:
      return run.loop.indexed.get();
    case Finished::Committed:
    case Finished::None:
      break;
  }
  return 0;
}

/// Returns the first record that follows `skipped` others, and whose offset is at least `lowest`.
std::optional<RecordPlace> findRecord(std::span<const detail::RecordRun> batches, std::size_t skipped,
                                      std::int64_t lowest) noexcept {
  for (const detail::RecordRun& batch : batches) {
    const std::byte* at = batch.first;
    for (std::int32_t i = 0; i < batch.count; ++i, at = detail::recordEnd(at)) {
      if (skipped > 0)
        --skipped;
      else if (const std::int64_t offset = detail::decodeRecord(batch, at).offset; offset >= lowest)
        return RecordPlace{offset, batch.leaderEpoch};
    }
  }
  return std::nullopt;
}

}  // namespace

// ---- the result -----------------------------------------------------------------------------------------------------

detail::SharedResult UnfinishedRecords::prepare() {
  return spare_ ? std::move(spare_) : detail::SharedResult(new detail::PollResult);
}

void UnfinishedRecords::track(detail::SharedResult& result, bool isAsync) noexcept {
  if (result->fetched.partitions.empty()) {
    // An idle consumer must not keep the memory of its last records.
    held_ = {};
    result->built.reset();
    spare_ = std::move(result);
    return;
  }
  result->isAsync = isAsync;
  result->exceptionsAtPoll = std::uncaught_exceptions();
  result->use.store(isAsync ? ResultUse::InTransit : ResultUse::Seen, std::memory_order_relaxed);
  last_ = result;
}

void UnfinishedRecords::forget() noexcept {
  detail::SharedResult result = std::move(last_);
  // In `records = consumer.poll()`, the last result is still in use, but the one before it is free.
  if (result && !result->hasOneHolder()) std::swap(result, held_);
  if (!result || !result->hasOneHolder()) return;
  result->fetched.partitions.clear();
  result->fetched.runs.clear();
  result->fetched.owners.clear();
  result->fetched.count = 0;
  result->places.clear();
  result->indexed.store(0, std::memory_order_relaxed);
  result->subscripts.wasShown.clear();
  result->subscripts.addresses.clear();
  result->subscripts.isUsed.store(false, std::memory_order_relaxed);
  spare_ = std::move(result);
}

std::span<const PartitionRun> UnfinishedRecords::runs() const noexcept {
  if (!last_) return {};
  return last_->fetched.partitions;
}

bool UnfinishedRecords::isDropped() const noexcept {
  return last_ && last_->hasOneHolder() && use() == ResultUse::InTransit;
}

std::size_t UnfinishedRecords::countReached() const noexcept {
  std::size_t reached = 0;
  for (const PartitionRun& run : runs()) reached += countOf(run, Finished::Reached);
  return reached;
}

bool UnfinishedRecords::hasInHand() const noexcept {
  return std::ranges::any_of(runs(),
                             [](const PartitionRun& run) { return run.loop.reached.get() > run.loop.passed.get(); });
}

/// A program that goes on by jumps, as in chunks, would otherwise get the same records with every poll. But a glance at
/// some records, as for a log line, must not finish those that a loop has left.
bool UnfinishedRecords::isFinishedByJumps() const noexcept {
  const std::size_t indexed = last_->indexed.load(std::memory_order_relaxed);
  const std::size_t reached = countReached();
  const std::size_t covered = hasInHand() ? indexed : reached + indexed;
  return indexed > 0 && (reached == 0 || covered >= last_->fetched.count);
}

void UnfinishedRecords::noteSeek(const TopicPartition& partition) noexcept {
  if (!last_) return;
  for (PartitionRun& run : last_->fetched.partitions) run.loop.wasSought |= *run.partition == partition;
}

void UnfinishedRecords::noteCommit(const OffsetMap& offsets) noexcept {
  if (!last_) return;
  for (PartitionRun& run : last_->fetched.partitions) {
    if (const auto found = offsets.find(*run.partition); found != offsets.end())
      run.loop.committed = std::max(run.loop.committed, found->second.offset);
  }
}

// ---- the rules ------------------------------------------------------------------------------------------------------

Finished UnfinishedRecords::atNextPoll() const noexcept {
  // Not even a commit finishes these, because it may have come while Asio held the result.
  if (isDropped()) return Finished::None;
  // A loop that is still running, as on another thread, would get its remaining records twice.
  if (!last_ || !followsLoop_ || hasIterator()) return Finished::All;
  if (isFinishedByJumps()) return Finished::All;
  if (countReached() > 0) return Finished::Reached;
  if (use() == ResultUse::Thrown) return Finished::Committed;
  // A program that only counts its records, or wants none of these partitions, would get them for ever.
  return last_->subscripts.isUsed.load(std::memory_order_relaxed) ? Finished::Indexed : Finished::All;
}

Finished UnfinishedRecords::atAcknowledgement() const noexcept {
  // Asio may yet drop a result that is in transit.
  if (last_ && (hasIterator() || use() == ResultUse::InTransit)) return Finished::Reached;
  return atNextPoll();
}

Finished UnfinishedRecords::atClose(bool isInterrupted) const noexcept {
  if (isDropped()) return Finished::None;
  if (!last_ || !followsLoop_) return Finished::All;
  if (hasInHand()) return Finished::Passed;
  // A loop may only gather its records, as for one insert into a database. They must not be committed if that
  // insert fails or is abandoned.
  if (isInterrupted) return Finished::Committed;
  return isFinishedByJumps() ? Finished::All : Finished::Passed;
}

// ---- the records ----------------------------------------------------------------------------------------------------

std::optional<RecordPlace> UnfinishedRecords::firstOf(const PartitionRun& run, Finished finished) const noexcept {
  if (finished == Finished::All || run.loop.wasSought) return std::nullopt;
  const std::int64_t lowest = finished == Finished::None ? -1 : run.loop.committed;
  if (!last_->places.empty()) return firstIntercepted(run, finished, std::max(lowest, run.from));
  const std::size_t skipped = countOf(run, finished);
  if (skipped >= run.count) return std::nullopt;
  return findRecord(std::span(last_->fetched.runs).subspan(run.firstRun, run.runCount), skipped, lowest);
}

/// An interceptor may have dropped, reordered or added records. If it has given some another topic, they are in a run
/// that no position belongs to, and only their partition's number and their offsets show where they are from.
std::optional<RecordPlace> UnfinishedRecords::firstIntercepted(const PartitionRun& run, Finished finished,
                                                               std::int64_t lowest) const noexcept {
  std::optional<RecordPlace> first;
  std::span<const RecordPlace> places = last_->places;
  for (const PartitionRun& shown : runs()) {
    const bool isRenamed = shown.next.offset <= shown.from && shown.partition->partition == run.partition->partition;
    if (&shown == &run || isRenamed) {
      for (const RecordPlace& place : places.first(shown.count).subspan(countOf(shown, finished))) {
        if (place.offset >= lowest && place.offset < (first ? first->offset : run.next.offset)) first = place;
      }
    }
    places = places.subspan(shown.count);
  }
  return first;
}

bool UnfinishedRecords::hasAny(Finished finished) const noexcept {
  return std::ranges::any_of(runs(), [&](const PartitionRun& run) { return firstOf(run, finished).has_value(); });
}

}  // namespace klamm::consumer
