// A partition's queue of unsent batches, and the rule for when its first batch is *ready* to be sent. Java has that
// rule in RecordAccumulator.ready(). Any thread runs this code, under the queue's lock.
//
// The batches are in the order of their records, and only the last one accepts more. updateReady() publishes its
// results in atomics, so that the sender and the partitioner can read them without the lock.

#include "producer/accumulator/partition.h"

#include <ranges>

#include "producer/accumulator/topic.h"

namespace klamm::producer {

void BatchQueue::updateReady(const ProducerSettings& settings) {
  const float ratio = topic.ratio.load(std::memory_order_relaxed);
  std::size_t backlog = batches.size();
  std::int64_t at = kNever;
  if (!batches.empty()) {
    const Batch& first = *batches.front();
    // A batch that was sent before has its exact size.
    const std::size_t size = first.encoded.empty() ? first.builder.estimatedSize(ratio) : first.size;

    // A retry waits for its backoff. A batch need not linger if a later one or its job has closed it, or if it has
    // reached batch.size. The size is tested again because the compression ratio changes.
    if (first.inRetry())
      at = first.retryAt.time_since_epoch().count();
    else if (batches.size() > 1 || first.builder.isCompressed() || first.isFilled || size >= settings.batchSize)
      at = 0;
    else
      at = (first.createdAt + settings.linger).time_since_epoch().count();

    // The partitioner compares backlogs (KIP-794). A few grown batches would hide a slow broker, so count them in units
    // of batch.size. Assume that the batches in between are as large as the first.
    if (settings.growsBatches()) {
      backlog += (batches.size() - 1) * (size / settings.batchSize) +
                 batches.back()->builder.estimatedSize(ratio) / settings.batchSize;
    }
  }

  isAwaited.store(!batches.empty() && batches.front()->waiters > 0);
  length.store(static_cast<std::uint32_t>(backlog), std::memory_order_relaxed);
  // Sequentially consistent with BrokerBackpressure::isFull(), so a thread that fills a batch and one that frees a slot
  // cannot both miss each other.
  readyAt.store(at);
}

bool BatchQueue::addWaiter(std::uint64_t batchNumber) {
  const SpinGuard guard(lock);
  // Only the last batch can be lingering, and only while it is open. Any other is sent as soon as possible anyway.
  if (batches.empty() || batches.back()->order.number != batchNumber || !batches.back()->is(BatchState::Open))
    return false;

  // isAwaited describes the first batch. updateReady() sets it when this one gets there.
  if (batches.size() == 1) isAwaited.store(true);
  ++batches.back()->waiters;
  return batches.back()->waiters == 1;
}

Batch* BatchQueue::find(BatchOrder order) const noexcept {
  if (batches.empty() || order < batches.front()->order || order > batches.back()->order) return nullptr;
  const auto findIn = [order](auto&& range) {
    const auto at = std::ranges::find(range, order, [](const auto& batch) { return batch->order; });
    return at != range.end() ? at->get() : nullptr;
  };
  // Thousands of batches may wait for a broker that is down, so start at the nearer end.
  const bool isNearFront = order.number - batches.front()->order.number <= batches.back()->order.number - order.number;
  return isNearFront ? findIn(batches) : findIn(batches | std::views::reverse);
}

void BatchQueue::insertInOrder(std::unique_ptr<Batch>&& batch) {
  const auto at =
      std::find_if(batches.begin(), batches.end(), [&](const auto& other) { return other->order > batch->order; });
  // Allocate before the move, so that an exception does not destroy the batch and its callbacks.
  const auto slot = batches.insert(at, nullptr);
  *slot = std::move(batch);
}

bool PartitionSequences::isNext(std::int32_t sequence) const noexcept {
  // Sequences start at 0, and wrap around after INT32_MAX.
  return sequence == (lastAcked < 0 ? 0 : record::incrementSequence(lastAcked, 1));
}

}  // namespace klamm::producer
