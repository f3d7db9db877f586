#include "share/share_partition.h"

#include <algorithm>

#include "base/check.h"
#include "log/segment.h"

namespace klamm::broker::share {
namespace {

/// One fetch takes no more of a producer's batch, so that the state always fits into one record.
constexpr std::int64_t kMaxBatchRecords = 10'000;

/// Locks are not stored, so any other number means Available.
RecordState loadedState(std::int8_t number) {
  const RecordState state{number};
  const bool hasOutcome = state >= RecordState::Acknowledged && state <= RecordState::Archived;
  return hasOutcome ? state : RecordState::Available;
}

}  // namespace

/// One call of acquire() while it runs.
struct SharePartition::Acquisition {
  const AcquireRequest& request;
  Millis now;
  std::int64_t maxRecords;  ///< what both the request and the window allow
  std::int64_t count = 0;
  std::vector<AcquiredRecords> ranges = {};

  [[nodiscard]] std::int64_t missing() const { return maxRecords - count; }
  /// Returns how many records that were never delivered should form the next batch.
  [[nodiscard]] std::int64_t nextBatchSize() const {
    if (request.isRecordLimit) return missing();
    return std::clamp<std::int64_t>(request.batchSize, 1, missing());
  }
  /// The ranges of two batches stay separate, so that a client can tell the batches apart.
  void add(OffsetRange offsets, std::int16_t deliveries, bool continuesBatch) {
    count += offsets.end - offsets.first;
    const bool extendsLast =
        continuesBatch && ranges.back().lastOffset + 1 == offsets.first && ranges.back().deliveryCount == deliveries;
    if (extendsLast)
      ranges.back().lastOffset = offsets.end - 1;
    else
      ranges.push_back({.firstOffset = offsets.first, .lastOffset = offsets.end - 1, .deliveryCount = deliveries});
  }
};

// --- ranges ----------------------------------------------------------------------------------------------------------

std::int64_t SharePartition::endOf(Ranges::const_iterator range) const {
  const auto next = std::next(range);
  return next == ranges_.end() ? INT64_MAX : next->first;
}

std::int64_t SharePartition::nextStartOffset() const {
  const auto isOpen = [](const auto& range) { return !range.second.isDone(); };
  return std::ranges::find_if(ranges_, isOpen)->first;
}

SharePartition::Ranges::iterator SharePartition::rangeAt(std::int64_t offset) {
  return std::prev(ranges_.upper_bound(std::max(offset, startOffset())));
}

SharePartition::Ranges::iterator SharePartition::split(std::int64_t offset) {
  const auto range = rangeAt(offset);
  if (range->first >= offset) return range;
  return ranges_.emplace_hint(std::next(range), offset, range->second);
}

template <class Visit>
void SharePartition::forEachIn(OffsetRange offsets, Visit visit) {
  if (offsets.empty()) return;
  const auto first = split(offsets.first);
  const auto end = split(offsets.end);
  for (auto range = first; range != end; ++range) visit(range->second);
}

void SharePartition::checkInvariants() const {
  KLAMM_CHECK(isFree(ranges_.rbegin()->second));  // the searches stop at this range
  for (const auto& [first, range] : ranges_) {
    KLAMM_CHECK(range.lastOutcome <= range.lastChange && range.lastChange <= lastChange_);
    KLAMM_CHECK(first >= firstFree_ || !isFree(range));
    if (range.state != RecordState::Acquired) continue;
    KLAMM_CHECK(range.lastChange <= lastStored_);  // or the next write would store a lock
    KLAMM_CHECK(range.deliveries > 0 && range.lockedUntil >= nextExpiry_);
    KLAMM_CHECK(range.batch.first <= first && first < range.batch.end);
  }
}

// --- loading ---------------------------------------------------------------------------------------------------------

SharePartition::SharePartition(const ShareSettings& settings, const StoredState& stored, std::int64_t firstOffset)
    : settings_(settings), stateEpoch_(stored.stateEpoch), storedStart_(stored.startOffset) {
  ranges_.emplace(std::clamp<std::int64_t>(firstOffset, 0, log::kMaxOffset), Range());
  for (const auto& batch : stored.stateBatches) {
    const OffsetRange offsets{.first = std::max(batch.firstOffset, startOffset()),
                              .end = std::min(batch.lastOffset, log::kMaxOffset) + 1};
    const auto deliveries = std::clamp<std::int16_t>(batch.deliveryCount, 0, INT16_MAX - 1);
    const Range loaded{.state = loadedState(batch.deliveryState),
                       .deliveries = deliveries,
                       .batch = offsets,
                       // The cause is not stored. Below the limit, it must have been a rejection.
                       .wasRejected = deliveries < settings_.deliveryLimit};
    forEachIn(offsets, [&](Range& range) { range = loaded; });
  }
  if (nextStartOffset() > storedStart_) ++lastChange_;
  checkInvariants();
}

bool SharePartition::continues(const StoredState& stored) const {
  return stored.stateEpoch == stateEpoch_ && stored.startOffset >= storedStart_ &&
         stored.startOffset <= nextStartOffset();
}

// --- acquiring -------------------------------------------------------------------------------------------------------

OffsetRange SharePartition::nextOffsets(std::int64_t maxRecords) {
  if (storedStart_ < 0) return {};  // the next leader would choose a later start, and skip these records
  auto range = rangeAt(firstFree_);
  while (!isFree(range->second)) ++range;
  firstFree_ = range->first;

  OffsetRange offsets{.first = firstFree_, .end = firstFree_};
  std::int64_t missing = maxRecords;
  for (; range->first != tailOffset() && missing > 0; ++range) {
    if (!isFree(range->second)) continue;
    const std::int64_t count = std::min(missing, endOf(range) - range->first);
    missing -= count;
    offsets.end = std::max(range->first + count, range->second.batch.end);
  }
  const std::int64_t newRecords = std::min(missing, windowCapacity());
  if (newRecords > 0) offsets.end = tailOffset() + newRecords;
  return offsets;
}

void SharePartition::skip(OffsetRange offsets) {
  forEachIn(offsets, [this](Range& range) {
    if (range.state == RecordState::Available) applyOutcome(range, kGap);
  });
}

void SharePartition::skipDeleted(std::int64_t logStartOffset) {
  forEachIn({.first = 0, .end = logStartOffset}, [this](Range& range) {
    if (range.state == RecordState::Available || range.state == RecordState::Acquired) applyOutcome(range, kGap);
  });
}

void SharePartition::skipGapsAndAborted(std::span<const LogBatch> batches, std::int64_t end) {
  std::int64_t previousEnd = firstFree_;
  for (const LogBatch& batch : batches) {
    const std::int64_t firstToDeliver = batch.isAborted ? batch.end : batch.first;
    skip({.first = previousEnd, .end = std::min(firstToDeliver, end)});
    previousEnd = batch.end;
  }
}

std::vector<AcquiredRecords> SharePartition::acquire(const AcquireRequest& request, std::span<const LogBatch> batches,
                                                     Millis now) {
  // A full window admits no new batch, but its own records may come again.
  const std::int64_t capacity = windowCapacity();
  const bool isWindowFull = capacity <= 0;
  const std::int64_t end = isWindowFull ? std::min(batches.back().end, tailOffset()) : batches.back().end;
  const std::int64_t maxRecords = isWindowFull ? request.maxRecords : std::min(request.maxRecords, capacity);
  skipGapsAndAborted(batches, end);

  Acquisition acquisition{.request = request, .now = now, .maxRecords = maxRecords};
  for (auto range = rangeAt(firstFree_); range->first < end && acquisition.missing() > 0; ++range) {
    if (!isFree(range->second)) continue;
    const bool isNew = range->second.batch.empty();
    if (isNew) formBatch(range, std::min(range->first + acquisition.nextBatchSize(), end), batches);
    const std::int64_t batchEnd = std::min(end, range->second.batch.end);
    if (hasThrottledRecords(range, batchEnd)) {  // such a batch is not delivered with another
      if (acquisition.count == 0) acquireBatch(range, batchEnd, acquisition);
      break;
    }
    acquireBatch(range, batchEnd, acquisition);
  }
  return std::move(acquisition.ranges);
}

void SharePartition::formBatch(Ranges::iterator range, std::int64_t wantedEnd, std::span<const LogBatch> batches) {
  const std::int64_t first = range->first;
  const LogBatch& last = *std::ranges::lower_bound(batches, wantedEnd, {}, &LogBatch::end);
  const std::int64_t end = std::min({last.end, endOf(range), first + kMaxBatchRecords});
  split(end);
  range->second.batch = {.first = first, .end = end};
}

std::int64_t SharePartition::throttleThreshold() const { return (settings_.deliveryLimit + 1) / 2; }

bool SharePartition::hasThrottledRecords(Ranges::const_iterator range, std::int64_t end) const {
  const auto isThrottled = [this](const auto& other) {
    return isFree(other.second) && other.second.deliveries >= throttleThreshold();
  };
  return std::any_of(range, ranges_.lower_bound(end), isThrottled);
}

bool SharePartition::isLastDelivery(const Range& range) const {
  return range.deliveries >= settings_.deliveryLimit - 1;
}

std::int64_t SharePartition::throttledDeliverySize(const Range& range) const {
  const std::int64_t halvings = std::min(range.deliveries - throttleThreshold() + 1, settings_.deliveryLimit);
  const std::int64_t batchSize = range.batch.end - range.batch.first;
  return std::max<std::int64_t>(batchSize >> halvings, 1);
}

/// A record that crashes its consumer uses up the deliveries of its neighbours too. So each throttled delivery
/// is half as large as the previous one, and the last delivery is the only record of its response.
void SharePartition::acquireBatch(Ranges::iterator range, std::int64_t end, Acquisition& acquisition) {
  const std::int64_t countBefore = acquisition.count;
  // The highest count that this batch may reach. Without a record limit, a batch may exceed maxRecords.
  std::int64_t limit = acquisition.request.isRecordLimit ? acquisition.maxRecords : INT64_MAX;
  bool hasSeenThrottled = false;
  for (; range->first < end; ++range) {
    const auto& [first, records] = *range;
    if (!isFree(records)) continue;
    if (isLastDelivery(records)) limit = acquisition.request.isFirst ? 1 : 0;
    if (records.deliveries >= throttleThreshold() && !hasSeenThrottled) {
      // As in Kafka, only the first throttled record sets a limit, and only one that the fetch has not reached yet.
      hasSeenThrottled = true;
      const std::int64_t size = throttledDeliverySize(records);
      if (size > acquisition.count) limit = std::min(limit, size);
    }
    const std::int64_t available = std::min(endOf(range), end) - first;
    const std::int64_t count = std::min(available, limit - acquisition.count);
    if (count <= 0) return;

    acquireRange(range, count, acquisition);
    const bool continuesBatch = acquisition.count > countBefore;
    acquisition.add({.first = first, .end = first + count}, records.deliveries, continuesBatch);
  }
}

void SharePartition::acquireRange(Ranges::iterator range, std::int64_t count, const Acquisition& acquisition) {
  auto& [first, records] = *range;
  KLAMM_CHECK(isFree(records) && first + count <= endOf(range));
  split(first + count);
  kRecordStates.move(records.state, RecordState::Acquired);
  records.member = acquisition.request.member;
  ++records.deliveries;
  lock(records, acquisition.now);
}

void SharePartition::lock(Range& range, Millis now) {
  KLAMM_CHECK(range.state == RecordState::Acquired);
  range.lockedUntil = now + settings_.lockDuration;
  nextExpiry_ = std::min(nextExpiry_, range.lockedUntil);
}

// --- outcomes --------------------------------------------------------------------------------------------------------

Status SharePartition::checkAcknowledgement(const std::string& member, const Acknowledgement& batch) {
  if (batch.lastOffset < startOffset()) return {};
  if (batch.lastOffset >= tailOffset() && startOffset() != tailOffset())
    return fail(ErrorCode::InvalidRequest, "The acknowledgement goes past the records that were delivered.");
  for (auto range = rangeAt(batch.firstOffset); range->first <= batch.lastOffset; ++range) {
    if (!range->second.isHeldBy(member))
      return fail(ErrorCode::InvalidRecordState, "The member does not hold the record's lock, which may have expired.");
  }
  if (!settings_.allowsRenewal && std::ranges::count(batch.acknowledgeTypes, kRenew) > 0)
    return fail(ErrorCode::InvalidRecordState, "The group has share.renew.acknowledge.enable=false.");
  return {};
}

Status SharePartition::acknowledge(const std::string& member, std::span<const Acknowledgement> batches, Millis now) {
  expireLocks(now);
  std::int64_t lastDecided = -1;
  for (const Acknowledgement& batch : batches) {
    KLAMM_TRY(checkAcknowledgement(member, batch));
    if (lastDecided >= std::max(batch.firstOffset, startOffset()))
      return fail(ErrorCode::InvalidRecordState, "The request acknowledges a record twice.");
    if (batch.acknowledgeTypes.back() != kRenew) lastDecided = batch.lastOffset;  // a renewed record stays acquired
  }
  for (const Acknowledgement& batch : batches)
    forEachRun(batch, [&](OffsetRange offsets, std::int8_t code) { apply(offsets, code, now); });
  return {};
}

void SharePartition::apply(OffsetRange offsets, std::int8_t code, Millis now) {
  forEachIn(offsets, [&](Range& range) {
    if (code == kRenew)
      lock(range, now);
    else
      applyOutcome(range, code);
  });
}

RecordState SharePartition::stateAfter(const Range& range, std::int8_t code) const {
  if (code == kAccept) return RecordState::Acknowledged;
  if (code == kRelease && range.deliveries < settings_.deliveryLimit) return RecordState::Available;
  const bool needsDeadLetter = code != kGap && !settings_.deadLetterTopic.empty();
  return needsDeadLetter ? RecordState::Archiving : RecordState::Archived;
}

void SharePartition::applyOutcome(Range& range, std::int8_t code) {
  changeState(range, stateAfter(range, code));
  range.lastOutcome = range.lastChange;
  range.wasRejected = code == kReject;
}

void SharePartition::changeState(Range& range, RecordState state) {
  kRecordStates.move(range.state, state);
  ++lastChange_;
  range.lastChange = lastChange_;
}

void SharePartition::release(const std::string& member) {
  for (auto& [first, range] : ranges_)
    if (range.isHeldBy(member)) applyOutcome(range, kRelease);
}

Millis SharePartition::expireLocks(Millis now) {
  if (now < nextExpiry_) return nextExpiry_;
  nextExpiry_ = Millis::max();
  for (auto& [first, range] : ranges_) {
    if (range.state != RecordState::Acquired) continue;
    if (range.lockedUntil <= now)
      applyOutcome(range, kRelease);
    else
      nextExpiry_ = std::min(nextExpiry_, range.lockedUntil);
  }
  return nextExpiry_;
}

std::vector<DeadLetters> SharePartition::deadLetters() const {
  std::vector<DeadLetters> due;
  for (auto range = ranges_.begin(); range != ranges_.end(); ++range) {
    const auto& [first, records] = *range;
    if (records.state != RecordState::Archiving || records.lastChange > lastStored_) continue;
    due.push_back(
        {.first = first, .end = endOf(range), .deliveries = records.deliveries, .wereRejected = records.wasRejected});
  }
  return due;
}

void SharePartition::finishArchiving(const DeadLetters& letters) {
  forEachIn({.first = letters.first, .end = letters.end}, [this](Range& range) {
    KLAMM_CHECK(range.state == RecordState::Archiving);
    changeState(range, RecordState::Archived);
  });
}

// --- storing ---------------------------------------------------------------------------------------------------------

SharePartition::Pending SharePartition::pendingUpTo(std::uint64_t lastOutcome) const {
  Pending pending = Pending::Nothing;
  for (const auto& [first, range] : ranges_) {
    if (range.lastOutcome > lastOutcome) continue;
    if (range.lastChange > lastStored_) return Pending::Write;
    if (range.state == RecordState::Archiving) pending = Pending::DeadLetter;
  }
  return pending;
}

SharePartition::Write SharePartition::pendingWrite() const {
  Write write{.stateEpoch = stateEpoch_, .startOffset = nextStartOffset()};
  std::int64_t done = 0;
  for (auto range = ranges_.find(write.startOffset); range != ranges_.end(); ++range) {
    const auto& [first, records] = *range;
    if (records.isDone()) done += endOf(range) - first;
    if (records.lastChange <= lastStored_) continue;
    write.stateBatches.push_back({.firstOffset = first,
                                  .lastOffset = endOf(range) - 1,
                                  .deliveryState = static_cast<std::int8_t>(records.state),
                                  .deliveryCount = records.deliveries});
  }
  write.deliveryCompleteCount = static_cast<std::int32_t>(std::min<std::int64_t>(done, INT32_MAX));
  return write;
}

void SharePartition::onStored(std::uint64_t change) {
  KLAMM_CHECK(lastStored_ <= change && change <= lastChange_);
  checkInvariants();
  lastStored_ = change;
  const auto isObsolete = [change](const Range& range) { return range.isDone() && range.lastChange <= change; };
  while (isObsolete(ranges_.begin()->second)) ranges_.erase(ranges_.begin());
  storedStart_ = startOffset();
  firstFree_ = startOffset();
}

}  // namespace klamm::broker::share
