// Shares out the memory for the fetched batches that wait for room in a ParallelConsumer's buffer. Both threads call
// it, under ConsumerShared's mutex. Java's client has no such class.
//
// A partition's *charge* is the memory of its waiting batches, plus what its grant has reserved. A grant ends when
// records arrive. A *waiter* has asked for a grant, and is in no fetch session meanwhile.
//
// Invariants:
// - Once followAssignment() has run, `waiters_` has exactly the partitions with a ticket, and `used_` and `charged_`
//   cover exactly the assigned partitions.
// - Only a new assignment makes a call visit all partitions.

#include "consumer/subscription/fetch_budget.h"

#include <algorithm>

namespace klamm::consumer {
namespace {

/// Smaller fetches would cost more for their requests than for their records.
constexpr std::int64_t kMinGrantBytes = std::int64_t{16} * 1024;
/// Stands in for the size of a partition's records until one has been read. That of another partition could make a
/// quiet topic wait.
constexpr std::int64_t kAssumedRecordBytes = 1024;

}  // namespace

void FetchBudget::followAssignment() {
  if (version_ == partitions_.version()) return;
  waiters_.clear();
  used_ = 0;
  charged_ = 0;
  for (const auto& [name, state] : partitions_) {
    if (state.budget.ticket) waiters_.emplace(*state.budget.ticket, &partitions_.mark(state));
    used_ += state.budget.charge;
    if (state.budget.charge > 0) ++charged_;
  }
  hasStale_ = true;
  version_ = partitions_.version();
}

bool FetchBudget::isExceeded() {
  followAssignment();
  return used_ > room_ && charged_ > 1;
}

bool FetchBudget::hasWaiters() {
  followAssignment();
  return !waiters_.empty();
}

bool FetchBudget::takeHasStale() {
  followAssignment();
  return std::exchange(hasStale_, false);
}

/// The last record may exceed a share, so a single record is never a backlog. Neither is a log whose end is unknown.
bool FetchBudget::hasBacklog(const PartitionState& state) const noexcept {
  const std::int64_t perRecord = state.budget.batch ? state.budget.batch->perRecord : kAssumedRecordBytes;
  const std::int64_t share = settings_.sumOfShares / static_cast<std::int64_t>(partitions_.size());
  const std::int64_t end = state.end(settings_.readCommitted);
  return end > state.position.offset &&
         end - state.position.offset - 1 > share / (perRecord + settings_.recordOverhead);
}

const BatchSizes& FetchBudget::expectedBatch(const PartitionState& state) const noexcept {
  return state.budget.batch ? *state.budget.batch : typical_;
}

/// Equal parts let all backlogs advance together if their batches are small. A fetch brings at least one batch.
std::int64_t FetchBudget::grantSize(const PartitionState& state) const noexcept {
  const std::int64_t part = settings_.roundBytes / (charged_ + std::ssize(waiters_));
  const std::int64_t limit = std::max<std::int64_t>(settings_.partitionMaxBytes, state.grownLimit);
  const std::int64_t batch = expectedBatch(state).fetched;
  return std::min<std::int64_t>(std::max(std::min(std::max(part, kMinGrantBytes), limit), batch + batch / 8),
                                INT32_MAX);
}

void FetchBudget::recount(PartitionState& state) noexcept {
  // Other records are about to leave the buffer, and fetch.max.bytes limits them. A busy partition without a backlog
  // could otherwise keep a large grant waiting for ever.
  const bool waits = state.paused || hasBacklog(state);
  const std::int64_t bytes = (waits ? static_cast<std::int64_t>(state.bufferedBytes) : 0) + state.budget.grantedBytes;
  const std::int64_t charge = bytes > 0 ? bytes + expectedBatch(state).decompressed : 0;

  if (state.budget.charge > 0) --charged_;
  if (charge > 0) ++charged_;
  used_ += charge - state.budget.charge;
  state.budget.charge = charge;
}

void FetchBudget::stopWaiting(PartitionState& state) noexcept {
  if (state.budget.ticket) waiters_.erase(*state.budget.ticket);
  state.budget.ticket.reset();
}

void FetchBudget::update(PartitionState& state, bool wantsFetch) {
  followAssignment();
  BudgetAccount& account = state.budget;
  // No poll reads a paused partition, so only a jump of its position can have taken its records.
  if (state.paused && state.bufferedBytes == 0 && account.charge > 0) hasStale_ = true;

  // A quiet partition's next burst must not wait for the end of the round, which can take minutes.
  if (!hasBacklog(state)) account.nextRound = 0;
  const bool needsGrant = wantsFetch && hasBacklog(state);
  if (!needsGrant || account.grantedAt != state.nextFetch) account.grantedBytes = 0;

  if (!needsGrant) {
    stopWaiting(state);
  } else if (account.grantedBytes == 0 && !account.ticket) {
    ++lastTicket_;
    const BudgetAccount::Ticket ticket{.round = std::max(round_, account.nextRound),
                                       .records = state.end(settings_.readCommitted) - state.position.offset,
                                       .number = lastTicket_};
    waiters_.emplace(ticket, &state);
    account.ticket = ticket;
  }
  recount(state);
}

/// Grants use only half of the room. The rest is for batches that are larger than expected or come without a grant,
/// and for the room that admitted records take away.
bool FetchBudget::canGrant() {
  if (!hasWaiters()) return false;
  const PartitionState& state = *waiters_.begin()->second;
  const std::int64_t decompressed = state.budget.charge > 0 ? 0 : expectedBatch(state).decompressed;
  return used_ == 0 || used_ + grantSize(state) + decompressed <= room_ / 2;
}

PartitionState* FetchBudget::grantNext() {
  if (!canGrant()) return nullptr;
  PartitionState& state = partitions_.mark(*waiters_.begin()->second);
  state.budget.grantedAt = state.nextFetch;
  state.budget.grantedBytes = static_cast<std::int32_t>(grantSize(state));
  round_ = waiters_.begin()->first.round;
  state.budget.nextRound = round_ + 1;
  stopWaiting(state);
  recount(state);
  return &state;
}

void FetchBudget::onRead(PartitionState& state, const BatchSizes& batch) noexcept {
  state.budget.batch = batch;
  if (hasBacklog(state)) typical_ = batch;
}

}  // namespace klamm::consumer
