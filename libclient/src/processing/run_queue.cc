// Decides which records of a ParallelConsumer run next. Java's client has no such class.
//
// A *lane* chains the records that must run in order: those of one key, or of one partition. Its first record is
// *ready* once it is due. Partitions take turns, and each gives its lowest ready offset, so that commits advance. That
// record joins the *open* batch with as much of its lane as fits. Taking whole lanes leaves the other keys to other
// batches, which can then run at the same time. A handler of single records gets batches of one.
//
// Invariants:
// - A batch starts only if each of its records is the first of its lane, or follows another of the same batch. Lanes
//   outlast assignments, so this also holds if a partition comes back.
// - A record that has failed alone is a *loner*, and runs alone. It would otherwise make good records fail again.
// - `turns_` has each assignment with ready records once. A draining one has no entry there, and no record in
//   `loners_`, in `timers_`, or in a batch or half that waits.

#include "processing/run_queue.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <ranges>
#include <utility>

#include "base/check.h"

namespace klamm::processing {
namespace {

using RecordState = PendingRecord::State;

constexpr std::size_t kMaxSpareBatches = 64;

bool isDueLater(const PendingRecord* a, const PendingRecord* b) noexcept { return a->due > b->due; }

void joinBatch(Batch& batch, PendingRecord& pending) {
  batch.records.push_back(&pending);
  PendingRecord::kStates.move(pending.state, RecordState::Held);
  pending.batch = &batch;
}

}  // namespace

// ---- lanes ----------------------------------------------------------------------------------------------------------

void RunQueue::add(PendingRecord& pending) {
  ++arrivals_;
  pending.arrival = arrivals_;
  pending.due = std::max(pending.due, now_);
  if (pending.lane != PendingRecord::kNoLane) pending.previousInLane = std::exchange(laneEnds_[pending.lane], &pending);
  if (pending.previousInLane == nullptr) {
    release(pending);
    return;
  }
  pending.previousInLane->nextInLane = &pending;
  if (open_ != nullptr && pending.previousInLane->batch == open_ && mayFollow(pending)) joinBatch(*open_, pending);
}

void RunQueue::remove(PendingRecord& pending) {
  KLAMM_CHECK(pending.state != RecordState::Held);
  PendingRecord* const successor = leaveLane(pending);
  // A successor in another state is in the same batch, or in one of its halves.
  if (successor != nullptr && successor->state == RecordState::Blocked) release(*successor);
}

PendingRecord* RunQueue::leaveLane(const PendingRecord& pending) noexcept {
  // A record that finishes is the first of its lane, but an abandoned one may be in the middle or at the end.
  PendingRecord* const previous = pending.previousInLane;
  PendingRecord* const next = pending.nextInLane;
  if (previous != nullptr) previous->nextInLane = next;
  if (next != nullptr)
    next->previousInLane = previous;
  else if (previous != nullptr)
    laneEnds_.find(pending.lane)->second = previous;
  else
    laneEnds_.erase(pending.lane);
  return previous == nullptr ? next : nullptr;
}

/// Lets the first record of a lane run as soon as it is due.
void RunQueue::release(PendingRecord& pending) {
  // A record of a draining partition must not start. It gets no timer either, and waits to be removed.
  if (pending.due <= now_ && !pending.assignment->isDraining) {
    makeReady(pending);
    return;
  }
  PendingRecord::kStates.move(pending.state, RecordState::Waiting);
  if (pending.assignment->isDraining) return;
  timers_.push_back(&pending);
  std::ranges::push_heap(timers_, isDueLater);
}

void RunQueue::makeReady(PendingRecord& pending) {
  PendingRecord::kStates.move(pending.state, RecordState::Ready);
  if (pending.failures.total() > 0) {
    loners_.push_back(&pending);
    return;
  }
  auto& ready = pending.assignment->ready;
  ready.push_back({.sequence = pending.sequence, .pending = &pending});
  std::ranges::push_heap(ready, std::greater());
  // With more ready records, the assignment is in `turns_` already.
  if (ready.size() == 1) turns_.push_back(pending.assignment);
}

PendingRecord& RunQueue::takeReady(bool wantsOldest) {
  Assignment& assignment = *turns_.front();
  auto& ready = assignment.ready;
  // A partition with more ready records goes to the back of the queue, so that it cannot starve the others.
  if (ready.size() > 1) turns_.push_back(&assignment);
  turns_.pop_front();
  if (wantsOldest) std::ranges::pop_heap(ready, std::greater());
  PendingRecord& pending = *ready.back().pending;
  ready.pop_back();
  return pending;
}

PendingRecord& RunQueue::takeLoner(bool wantsOldest) {
  const auto at = wantsOldest ? std::ranges::min_element(loners_, {}, &PendingRecord::arrival) : loners_.begin();
  PendingRecord& pending = **at;
  loners_.erase(at);
  return pending;
}

void RunQueue::dropDraining() {
  for (Assignment* assignment : turns_) {
    if (assignment->isDraining) assignment->ready.clear();
  }
  std::erase_if(turns_, [](const Assignment* assignment) { return assignment->isDraining; });
  const auto isDraining = [](const PendingRecord* pending) { return pending->assignment->isDraining; };
  std::erase_if(loners_, isDraining);
  std::erase_if(timers_, isDraining);
  std::ranges::make_heap(timers_, isDueLater);
  dissolve();
}

std::int64_t RunQueue::countUntried(std::int64_t limit) const noexcept {
  const auto isUntried = [](const PendingRecord* pending) {
    return pending->previousInLane == nullptr && pending->failures.last == 0;
  };
  std::int64_t count = open_ != nullptr ? std::ranges::count_if(open_->records, isUntried) : 0;
  // If many of the ready records are failing, the answer no longer matters, and a full search would be slow.
  std::int64_t searched = 0;
  for (const Assignment* assignment : turns_) {
    for (const ReadyRecord& ready : assignment->ready) {
      if (searched == 2 * limit) return std::min(count, limit);
      ++searched;
      if (isUntried(ready.pending)) ++count;
    }
  }
  return std::min(count, limit);
}

std::int64_t RunQueue::countWaiting() const noexcept {
  std::int64_t count = std::ssize(timers_);
  for (const auto& [due, batch] : retries_) count += due > now_ ? std::ssize(batch->records) : 0;
  return count;
}

// ---- time -----------------------------------------------------------------------------------------------------------

void RunQueue::advance(TimePoint now) {
  now_ = std::max(now_, now);
  while (!timers_.empty() && timers_.front()->due <= now_) {
    std::ranges::pop_heap(timers_, isDueLater);
    PendingRecord& pending = *timers_.back();
    timers_.pop_back();
    makeReady(pending);
  }
}

TimePoint RunQueue::nextDue() const noexcept {
  TimePoint due = timers_.empty() ? TimePoint::max() : timers_.front()->due;
  if (const auto retry = retries_.upper_bound(now_); retry != retries_.end()) due = std::min(due, retry->first);
  if (open_ != nullptr && open_->due > now_ && !isOpenFull()) due = std::min(due, open_->due);
  return due;
}

// ---- starting a batch -----------------------------------------------------------------------------------------------

Batch& RunQueue::newBatch() {
  if (spare_.empty()) spare_.emplace_back();
  held_.splice(held_.begin(), spare_, spare_.begin());
  Batch& batch = held_.front();
  batch.self = held_.begin();
  batch.failures = 0;
  batch.due = TimePoint::max();
  batch.isProbe = false;
  return batch;
}

bool RunQueue::isOpenFull() const noexcept {
  return open_ != nullptr && std::ssize(open_->records) >= limits_.maxRecords;
}

bool RunQueue::isRetryDue() const noexcept { return !retries_.empty() && retries_.begin()->first <= now_; }

/// Returns true if a record may join the open batch, which has its predecessor.
bool RunQueue::mayFollow(const PendingRecord& pending) const noexcept {
  return !isOpenFull() && pending.state == RecordState::Blocked && pending.due <= now_ &&
         !pending.assignment->isDraining;
}

void RunQueue::gather() {
  while (!turns_.empty() && !isOpenFull() && !isRetryDue()) {
    PendingRecord& first = takeReady(/*wantsOldest=*/true);
    if (open_ == nullptr) open_ = &newBatch();
    open_->due = std::min(open_->due, first.due + limits_.maxWait);
    joinBatch(*open_, first);
    for (PendingRecord* next = first.nextInLane; next != nullptr && mayFollow(*next); next = next->nextInLane)
      joinBatch(*open_, *next);
  }
}

bool RunQueue::hasFormedBatch() const noexcept {
  return isRetryDue() || isOpenFull() || (open_ != nullptr && open_->due <= now_);
}

bool RunQueue::hasBatch() {
  gather();
  return !loners_.empty() || hasFormedBatch();
}

Batch& RunQueue::takeBatch() {
  // Loners and the others take turns. If halves came first, no record would fail twice, and an outage would go
  // unnoticed. If loners did, a few slow ones could starve all partitions.
  wasLoner_ = !loners_.empty() && !(wasLoner_ && hasFormedBatch());
  if (wasLoner_) return runAlone(takeLoner(/*wantsOldest=*/false));
  if (isRetryDue()) return run(*retries_.extract(retries_.begin()).mapped());
  Batch& batch = *std::exchange(open_, nullptr);
  if (!std::ranges::is_sorted(batch.records, {}, &PendingRecord::arrival))
    std::ranges::sort(batch.records, {}, &PendingRecord::arrival);
  return run(batch);
}

Batch& RunQueue::takeProbe(ProbeChoice choice) {
  // Bad records often come in runs, so a recent one that has not failed is the most likely to succeed.
  const bool wantsOldest = choice == ProbeChoice::Oldest;
  const bool prefersLoner = choice == ProbeChoice::OtherKind ? !wasLoner_ : wantsOldest;
  wasLoner_ = !loners_.empty() && (prefersLoner || turns_.empty());
  Batch& batch = runAlone(wasLoner_ ? takeLoner(wantsOldest) : takeReady(/*wantsOldest=*/false));
  batch.isProbe = true;
  return batch;
}

Batch& RunQueue::runAlone(PendingRecord& pending) {
  Batch& batch = newBatch();
  joinBatch(batch, pending);
  return run(batch);
}

Batch& RunQueue::run(Batch& batch) {
  running_.splice(running_.end(), held_, batch.self);
  batch.number = 0;
  for (PendingRecord* pending : batch.records) {
    KLAMM_CHECK(pending->previousInLane == nullptr || pending->previousInLane->batch == &batch);
    PendingRecord::kStates.move(pending->state, RecordState::Running);
  }
  return batch;
}

// ---- ending a batch -------------------------------------------------------------------------------------------------

void RunQueue::leaveBatch(PendingRecord& pending, TimePoint due) {
  PendingRecord::kStates.move(pending.state, RecordState::Blocked);
  pending.batch = nullptr;
  pending.due = std::max(pending.due, due);
  if (pending.previousInLane == nullptr) release(pending);
}

void RunQueue::end(Batch& batch) {
  batch.records.clear();
  while (batch.records.empty() && !batch.laterHalves.empty()) {
    // An earlier record of a key may have left the batch to be retried alone. The key's other records must wait for it,
    // but the rest of the half need not: its success shows that there is no outage.
    for (PendingRecord* pending : batch.laterHalves.back()) {
      if (pending->previousInLane == nullptr || pending->previousInLane->batch == &batch)
        batch.records.push_back(pending);
      else
        leaveBatch(*pending, {});
    }
    batch.laterHalves.pop_back();
  }

  if (!batch.records.empty())
    hold(batch, now_);
  else if (batch.isAbandoned || spare_.size() >= kMaxSpareBatches)  // a stop source cannot be used again once stopped
    running_.erase(batch.self);
  else
    spare_.splice(spare_.begin(), running_, batch.self);
}

void RunQueue::hold(Batch& batch, TimePoint due) {
  retries_.emplace(due, &batch);
  held_.splice(held_.end(), running_, batch.self);
  batch.due = due;
  for (PendingRecord* pending : batch.records) PendingRecord::kStates.move(pending->state, RecordState::Held);
}

void RunQueue::halve(Batch& batch) {
  const std::size_t half = (batch.records.size() + 1) / 2;
  batch.laterHalves.emplace_back(std::from_range, batch.records | std::views::drop(half));
  hold(batch, now_);
  batch.records.resize(half);
}

void RunQueue::disband(Batch& batch, TimePoint due) {
  for (PendingRecord* pending : batch.records) leaveBatch(*pending, due);
  end(batch);
}

void RunQueue::dissolveHalves(Batch& batch) {
  for (PendingRecord* pending : std::exchange(batch.laterHalves, {}) | std::views::join) leaveBatch(*pending, {});
}

void RunQueue::dissolve() {
  for (Batch& batch : running_) dissolveHalves(batch);
  for (Batch& batch : held_) {
    // A postponed batch must still wait for its time.
    for (PendingRecord* pending : batch.records) leaveBatch(*pending, &batch == open_ ? TimePoint() : batch.due);
    dissolveHalves(batch);
  }
  held_.clear();
  retries_.clear();
  open_ = nullptr;
}

}  // namespace klamm::processing
