// The calls that a ParallelConsumer makes into its consumer's state, on the thread that polls.
//
// A loss is *unreported* from when the I/O thread finds that the member is out of its group until poll() tells the
// listener. The partitions may have a new owner by then.

#include "consumer/application/parallel_access.h"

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

std::map<TopicPartition, std::int64_t> ParallelAccess::fetchedBytes() const {
  std::map<TopicPartition, std::int64_t> bytes;
  const MutexLock lock(shared_.mutex);
  for (const FetchBuffer::Queue& queue : shared_.fetched) {
    for (const auto& entry : queue) {
      const FetchedSource& source = entry->source();
      // An entry from before a seek or a revocation does not count, because the next poll frees it.
      if (shared_.subscriptions.partitions().find(source.partition, source.incarnation) != nullptr)
        bytes[*source.partition] += static_cast<std::int64_t>(entry->memoryInBytes());
    }
  }
  return bytes;
}

void ParallelAccess::setFetchLimit(std::int32_t partitionBytes) {
  consumer_.collector_.disableDecompressionHelper();  // the limit does not cover its memory
  {
    const MutexLock lock(shared_.mutex);
    // The driver needs a wakeup only if a limit of 0 had stopped it. Otherwise its next fetch uses the new limit.
    if (!shared_.subscriptions.setFetchLimit(partitionBytes)) return;
  }
  consumer_.link_.postRun();
}

void ParallelAccess::discardFetched(const TopicPartition& partition) {
  {
    const MutexLock lock(shared_.mutex);
    PartitionState* state = shared_.subscriptions.partitions().edit(partition);
    // A partition that is revoked, or is waiting for its position, has no offset to fetch from again.
    if (state == nullptr || !state->hasPosition()) return;
    SubscriptionState::refetch(*state);
    shared_.fetched.erase(state->name.get());
  }
  consumer_.link_.postRun();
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
