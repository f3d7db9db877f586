// The calls that a ParallelConsumer makes into its consumer's state, on the thread that polls.
//
// A loss is *unreported* from when the I/O thread finds that the member is out of its group until poll() tells the
// listener. The partitions may have a new owner by then.

#include "consumer/application/parallel_access.h"

#include <algorithm>
#include <utility>

namespace klamm::consumer {

OffsetMap ParallelAccess::positions() const {
  const MutexLock lock(shared_.mutex);
  return shared_.subscriptions.allConsumed();
}

Status ParallelAccess::commitAsync(OffsetMap offsets, std::shared_ptr<OffsetMap> stored, CommitCallback callback) {
  return consumer_.startAsyncCommit(std::move(offsets), std::move(stored), std::move(callback));
}

void ParallelAccess::holdResets() {
  const MutexLock lock(shared_.mutex);
  shared_.subscriptions.holdResets(/*holds=*/true);
}

OffsetMap ParallelAccess::heldResets() const {
  const MutexLock lock(shared_.mutex);
  // The caller commits these. Leave out the new partitions whose listener may not have finished.
  return consumer_.reconciler_.withoutUnconfirmed(shared_.subscriptions.heldResets());
}

BootTime ParallelAccess::sessionRenewedAt() const {
  const MutexLock lock(shared_.mutex);
  // After a loss, the session counts as expired, so that no handler starts on a partition of another member.
  return shared_.lossIsUnreported() ? BootTime::min() : shared_.sessionRenewedAt;
}

void ParallelAccess::limitFetches(FetchBudget::Settings settings) {
  const FetchSettings& fetch = consumer_.settings_.fetch;
  settings.partitionMaxBytes = std::min(fetch.partitionMaxBytes, fetch.maxBytes);
  settings.readCommitted = fetch.readCommitted;
  consumer_.collector_.followBudget();
  const MutexLock lock(shared_.mutex);
  shared_.subscriptions.limitFetches(settings);
}

ParallelAccess::BudgetStatus ParallelAccess::setRoom(std::int64_t bytes) {
  BudgetStatus status;
  bool canGrant = false;
  {
    const MutexLock lock(shared_.mutex);
    FetchBudget& budget = *shared_.subscriptions.fetchBudget();
    budget.setRoom(bytes);
    status.isExceeded = budget.isExceeded();
    canGrant = budget.canGrant();
    status.lacksRoom = budget.hasWaiters() && !canGrant;
  }
  if (canGrant) consumer_.collector_.continueFetching();
  return status;
}

void ParallelAccess::pause(const TopicPartition& partition) {
  const MutexLock lock(shared_.mutex);
  PartitionState* state = shared_.subscriptions.partitions().edit(partition);
  if (state == nullptr) return;
  // The next poll parks the partition's queue, and then lets the fetcher go on.
  state->paused = true;
  shared_.subscriptions.fetchBudget()->update(*state, /*wantsFetch=*/false);
}

void ParallelAccess::resume(const TopicPartitions& partitions) {
  if (partitions.empty()) return;
  {
    const MutexLock lock(shared_.mutex);
    for (const TopicPartition& partition : partitions) {
      PartitionState* state = shared_.subscriptions.partitions().edit(partition);
      if (state == nullptr) continue;
      state->paused = false;
      state->catchUpOffset = -1;  // after a discard, the same offset may need a catch-up again
      shared_.fetched.unpark(state->name.get());
    }
    shared_.fetcherHeld = true;  // the partitions have left their sessions
  }
  consumer_.collector_.continueFetching();
}

std::int64_t ParallelAccess::discardFetched(const TopicPartition& partition) {
  std::int64_t bytes = 0;
  {
    const MutexLock lock(shared_.mutex);
    PartitionState* state = shared_.subscriptions.partitions().edit(partition);
    // The partition may have been revoked, or its position may have jumped. refetch() would then forget its lookup.
    if (state == nullptr || !state->paused || state->bufferedBytes == 0) return 0;
    bytes = static_cast<std::int64_t>(state->bufferedBytes);
    SubscriptionState::refetch(*state);
    shared_.fetched.erase(state->name.get());
    shared_.subscriptions.fetchBudget()->recount(*state);
  }
  consumer_.collector_.continueFetching();  // no poll will find the queue
  return bytes;
}

void ParallelAccess::alwaysResetToEarliest(const std::string& topic) {
  const MutexLock lock(shared_.mutex);
  shared_.subscriptions.alwaysResetToEarliest(topic);
}

bool ParallelAccess::keepMembership(TimePoint now) {
  consumer_.notePoll(now);
  const MutexLock lock(shared_.mutex);
  return !shared_.lossIsUnreported();
}

}  // namespace klamm::consumer
