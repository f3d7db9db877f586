// The calls for consumeTransformProduce() and ParallelConsumer.

#include <chrono>

#include "consumer/application/guard.h"
#include "consumer/application/network_consumer.h"

namespace klamm::consumer {

Millis NetworkConsumer::maxPollInterval() const noexcept {
  return std::chrono::duration_cast<Millis>(settings_.group.maxPollInterval);
}

Error NetworkConsumer::holdForTransactions(bool holds) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  const MutexLock lock(shared_->mutex);
  shared_->holdsForTransactions = holds;
  shared_->subscriptions.holdResets(holds);
  return {};
}

Error NetworkConsumer::heldResets(OffsetMap& out) {
  const Guard guard(*this);
  if (!guard.error()) out = heldResets();
  return guard.error();
}

Error NetworkConsumer::releaseResets(const OffsetMap& committed) {
  const Guard guard(*this);
  if (guard.error()) return guard.error();
  const MutexLock lock(shared_->mutex);
  shared_->subscriptions.releaseResets(committed);
  return {};
}

// ---- for the parallel consumer --------------------------------------------------------------------------------------

OffsetMap NetworkConsumer::positions() const {
  const MutexLock lock(shared_->mutex);
  return shared_->subscriptions.allConsumed();
}

void NetworkConsumer::holdResets() {
  const MutexLock lock(shared_->mutex);
  shared_->subscriptions.holdResets(true);
}

OffsetMap NetworkConsumer::heldResets() const {
  const MutexLock lock(shared_->mutex);
  return shared_->holdsForRejoin() ? OffsetMap() : shared_->subscriptions.heldResets();
}

BootTime NetworkConsumer::sessionRenewedAt() const {
  const MutexLock lock(shared_->mutex);
  return shared_->lossIsUnreported() ? BootTime::min() : shared_->sessionRenewedAt;
}

std::map<TopicPartition, std::int64_t> NetworkConsumer::fetchedBytes() const {
  std::map<TopicPartition, std::int64_t> bytes;
  const MutexLock lock(shared_->mutex);
  for (const auto& fetched : shared_->fetched) {
    const FetchedSource& source = fetched->source();
    if (shared_->subscriptions.partitions().find(source.partition, source.incarnation) != nullptr)
      bytes[*source.partition] += static_cast<std::int64_t>(fetched->memoryInBytes());
  }
  return bytes;
}

void NetworkConsumer::setFetchLimit(std::int32_t partitionBytes) {
  helper_.disable();  // the room does not cover its memory
  {
    const MutexLock lock(shared_->mutex);
    if (!shared_->subscriptions.setFetchLimit(partitionBytes)) return;
  }
  link_.postRun();
}

void NetworkConsumer::discardFetched(const TopicPartition& partition) {
  {
    const MutexLock lock(shared_->mutex);
    PartitionState* state = shared_->subscriptions.partitions().edit(partition);
    if (state == nullptr || !state->hasPosition()) return;
    SubscriptionState::refetch(*state);
    std::erase_if(shared_->fetched, [&](const auto& one) { return *one->source().partition == partition; });
  }
  link_.postRun();
}

void NetworkConsumer::alwaysResetToEarliest(const std::string& topic) {
  const MutexLock lock(shared_->mutex);
  shared_->subscriptions.alwaysResetToEarliest(topic);
}

bool NetworkConsumer::keepMembership(TimePoint now) {
  notePoll(now);
  const MutexLock lock(shared_->mutex);
  return !shared_->lossIsUnreported();
}

}  // namespace klamm::consumer
