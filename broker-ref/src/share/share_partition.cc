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

std::int64_t SharePartition::nextStart() const {
  const auto isOpen = [](const auto& range) { return !range.second.isDone(); };
  return std::ranges::find_if(ranges_, isOpen)->first;
}

SharePartition::Ranges::iterator SharePartition::rangeAt(std::int64_t offset) {
  return std::prev(ranges_.upper_bound(std::max(offset, start())));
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
    KLAMM_CHECK(range.outcome <= range.change && range.change <= lastChange_);
    KLAMM_CHECK(first >= firstFree_ || !isFree(range));
    if (range.state != RecordState::Acquired) continue;
    KLAMM_CHECK(range.change <= lastStored_);  // or the next write would store a lock
    KLAMM_CHECK(range.deliveries > 0 && range.lockedUntil >= nextExpiry_);
    KLAMM_CHECK(range.batch.first <= first && first < range.batch.end);
  }
}

// --- loading ---------------------------------------------------------------------------------------------------------

SharePartition::SharePartition(const ShareSettings& settings, const StoredState& stored, std::int64_t startOffset)
    : settings_(settings), stateEpoch_(stored.stateEpoch), storedStart_(stored.startOffset) {
  ranges_.emplace(std::clamp<std::int64_t>(startOffset, 0, log::kMaxOffset), Range());
  for (const auto& batch : stored.stateBatches) {
    const OffsetRange offsets{.first = std::max(batch.firstOffset, start()),
                              .end = std::min(batch.lastOffset, log::kMaxOffset) + 1};
    const auto deliveries = std::clamp<std::int16_t>(batch.deliveryCount, 0, INT16_MAX - 1);
    const Range loaded{.state = loadedState(batch.deliveryState),
                       .deliveries = deliveries,
                       .batch = offsets,
                       // The cause is not stored. Below the limit, it must have been a rejection.
                       .wasRejected = deliveries < settings_.deliveryLimit};
    forEachIn(offsets, [&](Range& range) { range = loaded; });
  }
  if (nextStart() > storedStart_) ++lastChange_;
  checkInvariants();
}

bool SharePartition::continues(const StoredState& stored) const {
  return stored.stateEpoch == stateEpoch_ && stored.startOffset >= storedStart_ && stored.startOffset <= nextStart();
}

// --- acquiring -------------------------------------------------------------------------------------------------------

OffsetRange SharePartition::nextOffsets(std::int64_t maxRecords) {
  if (storedStart_ < 0) return {};  // the next leader would choose a later start, and skip these records
  auto range = rangeAt(firstFree_);
  while (!isFree(range->second)) ++range;
  firstFree_ = range->first;

  OffsetRange offsets{.first = firstFree_, .end = firstFree_};
  std::int64_t missing = maxRecords;
  for (; range->first != tail() && missing > 0; ++range) {
    if (!isFree(range->second)) continue;
    const std::int64_t count = std::min(missing, endOf(range) - range->first);
    missing -= count;
    offsets.end = std::max(range->first + count, range->second.batch.end);
  }
  const std::int64_t newRecords = std::min(missing, roomInWindow());
  if (newRecords > 0) offsets.end = tail() + newRecords;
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
  Acquisition acquisition{.request = request, .now = now, .maxRecords = request.maxRecords};
  std::int64_t end = batches.back().end;
  if (const std::int64_t room = roomInWindow(); room > 0)
    acquisition.maxRecords = std::min(request.maxRecords, room);
  else
    end = std::min(end, tail());  // a full window admits no new batch
  skipGapsAndAborted(batches, end);

  for (auto range = rangeAt(firstFree_); range->first < end && acquisition.count < acquisition.maxRecords; ++range) {
    if (!isFree(range->second)) continue;
    if (range->second.batch.empty()) {
      const std::int64_t missing = acquisition.maxRecords - acquisition.count;
      const std::int64_t size =
          request.isRecordLimit ? missing : std::clamp<std::int64_t>(request.batchSize, 1, missing);
      formBatch(range, std::min(range->first + size, end), batches);
    }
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

/// A record that crashes its consumer uses up the deliveries of its neighbours too. So late deliveries halve each time,
/// and the last one is the only record of its response.
void SharePartition::acquireBatch(Ranges::iterator range, std::int64_t end, Acquisition& acquisition) {
  const std::int64_t countBefore = acquisition.count;
  std::int64_t limit = acquisition.request.isRecordLimit ? acquisition.maxRecords : INT64_MAX;
  bool hasSeenThrottled = false;
  for (; range->first < end; ++range) {
    auto& [first, records] = *range;
    if (!isFree(records)) continue;
    if (isLastDelivery(records)) limit = acquisition.request.isFirst ? 1 : 0;
    if (records.deliveries >= throttleThreshold() && !hasSeenThrottled) {
      // As in Kafka, only the first late record sets a limit, and only one that the fetch has not reached yet.
      hasSeenThrottled = true;
      const std::int64_t size = throttledDeliverySize(records);
      if (size > acquisition.count) limit = std::min(limit, size);
    }
    const std::int64_t available = std::min(endOf(range), end) - first;
    const std::int64_t count = std::min(available, limit - acquisition.count);
    if (count <= 0) return;

    split(first + count);
    kRecordStates.move(records.state, RecordState::Acquired);
    records.member = acquisition.request.member;
    ++records.deliveries;
    lock(records, acquisition.now);
    const bool continuesBatch = acquisition.count > countBefore;
    acquisition.add({.first = first, .end = first + count}, records.deliveries, continuesBatch);
  }
}

void SharePartition::lock(Range& range, Millis now) {
  KLAMM_CHECK(range.state == RecordState::Acquired);
  range.lockedUntil = now + settings_.lockDuration;
  nextExpiry_ = std::min(nextExpiry_, range.lockedUntil);
}

// --- outcomes --------------------------------------------------------------------------------------------------------

Status SharePartition::check(const std::string& member, const Acknowledgement& batch) {
  if (batch.lastOffset < start()) return {};
  if (batch.lastOffset >= tail() && start() != tail())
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
    KLAMM_TRY(check(member, batch));
    if (lastDecided >= std::max(batch.firstOffset, start()))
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
  range.outcome = range.change;
  range.wasRejected = code == kReject;
}

void SharePartition::changeState(Range& range, RecordState state) {
  kRecordStates.move(range.state, state);
  ++lastChange_;
  range.change = lastChange_;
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
    if (records.state != RecordState::Archiving || records.change > lastStored_) continue;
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
    if (range.outcome > lastOutcome) continue;
    if (range.change > lastStored_) return Pending::Write;
    if (range.state == RecordState::Archiving) pending = Pending::DeadLetter;
  }
  return pending;
}

SharePartition::Write SharePartition::pendingWrite() const {
  Write write{.stateEpoch = stateEpoch_, .startOffset = nextStart()};
  std::int64_t done = 0;
  for (auto range = ranges_.find(write.startOffset); range != ranges_.end(); ++range) {
    const auto& [first, records] = *range;
    if (records.isDone()) done += endOf(range) - first;
    if (records.change <= lastStored_) continue;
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
  const auto isObsolete = [change](const Range& range) { return range.isDone() && range.change <= change; };
  while (isObsolete(ranges_.begin()->second)) ranges_.erase(ranges_.begin());
  storedStart_ = start();
  firstFree_ = start();
}

}  // namespace klamm::broker::share
