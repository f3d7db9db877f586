#include "share/share_partition.h"

#include <algorithm>

#include "log/segment.h"

namespace klamm::broker::share {
namespace {

/// One fetch takes no more of a producer's batch, so that the state always fits into one record.
constexpr std::int64_t kMaxBatchRecords = 10'000;

}  // namespace

std::int64_t SharePartition::endOf(Ranges::const_iterator range) const {
  return ++range == ranges_.end() ? INT64_MAX : range->first;
}

std::int64_t SharePartition::nextStart() const {
  return std::ranges::find_if(ranges_, [](const auto& one) { return !one.second.isDone(); })->first;
}

SharePartition::Ranges::iterator SharePartition::rangeAt(std::int64_t offset) {
  return std::prev(ranges_.upper_bound(std::max(offset, start())));
}

SharePartition::Ranges::iterator SharePartition::split(std::int64_t offset) {
  const auto range = rangeAt(offset);
  return range->first >= offset ? range : ranges_.emplace_hint(std::next(range), offset, range->second);
}

template <class Visit>
void SharePartition::forEachIn(std::int64_t first, std::int64_t end, Visit visit) {
  if (first >= end) return;
  for (auto range = split(first), last = split(end); range != last; ++range) visit(range->second);
}

SharePartition::SharePartition(const ShareSettings& settings, const StoredState& stored, std::int64_t startOffset)
    : settings_(settings), stateEpoch_(stored.stateEpoch), storedStart_(stored.startOffset) {
  ranges_[std::clamp<std::int64_t>(startOffset, 0, log::kMaxOffset)] = {};
  for (const auto& batch : stored.stateBatches) {
    const std::int64_t first = std::max(batch.firstOffset, start());
    const std::int64_t end = std::min(batch.lastOffset, log::kMaxOffset) + 1;
    const RecordState state{batch.deliveryState};
    const bool isSettled = state >= RecordState::Acknowledged && state <= RecordState::Archived;
    const auto count = std::clamp<std::int16_t>(batch.deliveryCount, 0, INT16_MAX - 1);
    forEachIn(first, end, [&](Range& range) {
      range = {isSettled ? state : RecordState::Available, count, first, end - first, count < settings_.deliveryLimit};
    });
  }
  if (nextStart() > storedStart_) ++lastChange_;
}

bool SharePartition::continues(const StoredState& stored) const {
  return stored.stateEpoch == stateEpoch_ && stored.startOffset >= storedStart_ && stored.startOffset <= nextStart();
}

// --- acquiring -------------------------------------------------------------------------------------------------------

std::pair<std::int64_t, std::int64_t> SharePartition::nextOffsets(std::int64_t maxRecords) {
  if (storedStart_ < 0) return {};  // the next leader would choose a later start, and skip these records
  auto range = rangeAt(firstFree_);
  while (!isFree(range->second)) ++range;
  std::int64_t end = firstFree_ = range->first;
  for (; range->first != tail() && maxRecords > 0; ++range) {
    if (!isFree(range->second)) continue;
    const std::int64_t count = std::min(maxRecords, endOf(range) - range->first);
    maxRecords -= count;
    end = std::max(range->first + count, range->second.batchFirst + range->second.batchSize);
  }
  const std::int64_t fresh = std::min(maxRecords, settings_.maxLocks - (tail() - nextStart()));
  return {firstFree_, fresh > 0 ? tail() + fresh : end};
}

void SharePartition::discard(std::int64_t first, std::int64_t end, bool endsLocks) {
  forEachIn(first, end, [&](Range& range) {
    if (range.state == RecordState::Available || (endsLocks && range.state == RecordState::Acquired))
      settle(range, kGap);
  });
}

std::vector<Acquired> SharePartition::acquire(const Demand& demand, std::span<const LogBatch> batches, Millis now) {
  const std::int64_t room = settings_.maxLocks - (tail() - nextStart());
  const std::int64_t end = std::min(batches.back().end, room > 0 ? INT64_MAX : tail());
  Demand allowed = demand;
  if (room > 0) allowed.maxRecords = std::min(demand.maxRecords, room);
  std::int64_t next = firstFree_;
  for (const LogBatch& batch : batches) {
    discard(next, std::min(batch.isAborted ? batch.end : batch.first, end));
    next = batch.end;
  }

  std::vector<Acquired> out;
  std::int64_t taken = 0;
  for (auto range = rangeAt(firstFree_); range->first < end && taken < allowed.maxRecords; ++range) {
    if (!isFree(range->second)) continue;
    if (const std::int64_t first = range->first; range->second.batchSize == 0) {  // ends it with a batch of the log
      const std::int64_t wanted =
          std::clamp<std::int64_t>(demand.isRecordLimit ? INT64_MAX : demand.batchSize, 1, allowed.maxRecords - taken);
      const LogBatch& last = *std::ranges::lower_bound(batches, std::min(first + wanted, end), {}, &LogBatch::end);
      split(std::min({last.end, endOf(range), first + kMaxBatchRecords}));
      range->second.batchSize = endOf(range) - first;
      range->second.batchFirst = first;
    }
    const std::int64_t batchEnd = std::min(end, range->second.batchFirst + range->second.batchSize);
    if (!acquireBatch(range, batchEnd, allowed, now, taken, out)) break;
  }
  return out;
}

/// A record that crashes its consumer uses up the deliveries of its neighbours too. So late deliveries halve each time,
/// and the last one has a single record.
bool SharePartition::acquireBatch(Ranges::iterator range, std::int64_t end, const Demand& demand, Millis now,
                                  std::int64_t& taken, std::vector<Acquired>& out) {
  const std::int64_t limit = settings_.deliveryLimit;
  const std::int64_t late = std::max<std::int64_t>(2, (limit + 1) / 2);
  const bool isLate = std::any_of(range, ranges_.lower_bound(end),
                                  [&](const auto& one) { return isFree(one.second) && one.second.deliveries >= late; });
  if (isLate && taken > 0) return false;
  std::int64_t most = demand.isRecordLimit ? demand.maxRecords : INT64_MAX;
  std::int64_t part = 0;  // as in Kafka, the first late record sets it, and it binds only if it is not reached yet
  for (const std::size_t earlier = out.size(); range->first < end; ++range) {
    auto& [first, records] = *range;
    if (!isFree(records)) continue;
    if (limit > 2 && records.deliveries >= limit - 1) most = 1;
    if (records.deliveries >= late && part == 0) {
      part = std::max<std::int64_t>(records.batchSize >> std::min(records.deliveries - late + 1, limit), 1);
      if (part > taken) most = std::min(most, part);
    }
    const std::int64_t count = std::min(std::min(endOf(range), end) - first, most - taken);
    if (count <= 0) break;
    split(first + count);
    kRecordStates.move(records.state, RecordState::Acquired);
    records.member = demand.member;
    ++records.deliveries;
    lock(records, now);
    if (out.size() == earlier || out.back().lastOffset + 1 != first || out.back().deliveryCount != records.deliveries)
      out.push_back({first, first, records.deliveries});
    out.back().lastOffset = first + count - 1;
    taken += count;
  }
  return !isLate;
}

void SharePartition::lock(Range& range, Millis now) {
  range.lockedUntil = now + settings_.lockDuration;
  nextExpiry_ = std::min(nextExpiry_, range.lockedUntil);
}

// --- outcomes --------------------------------------------------------------------------------------------------------

Status SharePartition::check(const std::string& member, const Acknowledgement& batch) {
  if (batch.lastOffset < start()) return {};
  if (batch.lastOffset >= tail() && start() != tail())
    return fail(ErrorCode::InvalidRequest, "The acknowledgement goes past the records that were delivered.");
  for (auto range = rangeAt(batch.firstOffset); range->first <= batch.lastOffset; ++range) {
    if (range->second.state != RecordState::Acquired || range->second.member != member)
      return fail(ErrorCode::InvalidRecordState, "The member does not hold the record's lock, which may have expired.");
  }
  if (settings_.allowsRenewal || std::ranges::count(batch.acknowledgeTypes, kRenew) == 0) return {};
  return fail(ErrorCode::InvalidRecordState, "The group has share.renew.acknowledge.enable=false.");
}

Status SharePartition::acknowledge(const std::string& member, std::span<const Acknowledgement> batches, Millis now) {
  expireLocks(now);
  std::int64_t previous = -1;
  for (const Acknowledgement& batch : batches) {
    KLAMM_TRY(check(member, batch));
    if (std::exchange(previous, batch.lastOffset) >= std::max(batch.firstOffset, start()))
      return fail(ErrorCode::InvalidRecordState, "The request acknowledges a record twice.");
  }
  for (const Acknowledgement& batch : batches) {
    const auto& codes = batch.acknowledgeTypes;
    for (auto run = codes.begin(), after = run; run != codes.end(); run = after) {
      after = std::find_if(run, codes.end(), [&](std::int8_t code) { return code != *run; });
      forEachIn(batch.firstOffset + (run - codes.begin()), batch.lastOffset + 1 - (codes.end() - after),
                [&](Range& range) { *run == kRenew ? lock(range, now) : settle(range, *run); });
    }
  }
  return {};
}

void SharePartition::settle(Range& range, std::int8_t code) {
  RecordState next = code == kGap || settings_.deadLetterTopic.empty() ? RecordState::Archived : RecordState::Archiving;
  if (code == kAccept) next = RecordState::Acknowledged;
  if (code == kRelease && range.deliveries < settings_.deliveryLimit) next = RecordState::Available;
  kRecordStates.move(range.state, next);
  range.wasRejected = code == kReject;
  range.change = ++lastChange_;
}

void SharePartition::release(const std::string& member) {
  for (auto& [first, range] : ranges_)
    if (range.state == RecordState::Acquired && range.member == member) settle(range, kRelease);
}

Millis SharePartition::expireLocks(Millis now) {
  if (now < nextExpiry_) return nextExpiry_;
  nextExpiry_ = Millis::max();
  for (auto& [first, range] : ranges_) {
    if (range.state == RecordState::Acquired && range.lockedUntil <= now) settle(range, kRelease);
    if (range.state == RecordState::Acquired) nextExpiry_ = std::min(nextExpiry_, range.lockedUntil);
  }
  return nextExpiry_;
}

std::vector<DeadLetters> SharePartition::deadLetters() const {
  std::vector<DeadLetters> due;
  for (auto range = ranges_.begin(); range != ranges_.end(); ++range)
    if (range->second.state == RecordState::Archiving && range->second.change <= lastStored_)
      due.push_back({range->first, endOf(range), range->second.deliveries, range->second.wasRejected});
  return due;
}

void SharePartition::finishArchiving(const DeadLetters& letters) {
  forEachIn(letters.first, letters.end, [this](Range& range) { settle(range, kGap); });
}

// --- storing ---------------------------------------------------------------------------------------------------------

SharePartition::Write SharePartition::pendingWrite() const {
  Write write{.stateEpoch = stateEpoch_, .startOffset = nextStart()};
  std::int64_t done = 0;
  for (auto range = ranges_.find(write.startOffset); range != ranges_.end(); ++range) {
    const auto& [first, records] = *range;
    if (records.isDone()) done += endOf(range) - first;
    if (records.change > lastStored_)
      write.stateBatches.push_back(
          {first, endOf(range) - 1, static_cast<std::int8_t>(records.state), records.deliveries});
  }
  write.deliveryCompleteCount = static_cast<std::int32_t>(std::min<std::int64_t>(done, INT32_MAX));
  return write;
}

void SharePartition::onStored(std::uint64_t change) {
  lastStored_ = change;
  while (ranges_.begin()->second.isDone() && ranges_.begin()->second.change <= change) ranges_.erase(ranges_.begin());
  firstFree_ = storedStart_ = start();
}

}  // namespace klamm::broker::share
