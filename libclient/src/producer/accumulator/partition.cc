#include "producer/accumulator/partition.h"

#include "producer/accumulator/topic.h"

namespace klamm::producer {

void BatchQueue::updateReady(const ProducerSettings& settings) {
  const float ratio = topic.ratio.load(std::memory_order_relaxed);
  std::size_t backlog = batches.size();
  std::int64_t at = kNever;
  if (!batches.empty()) {
    const Batch& first = *batches.front();
    const std::size_t size = first.encoded.empty() ? first.builder.estimatedSize(ratio) : first.size;
    if (first.inRetry())
      at = first.retryAt.time_since_epoch().count();
    else if (batches.size() > 1 || first.isFilled || size >= settings.batchSize)
      at = 0;
    else
      at = (first.createdAt + settings.linger).time_since_epoch().count();
    if (settings.growsBatches()) {  // assumes that the batches in between are as large as the first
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
  if (batches.empty() || batches.back()->order.number != batchNumber || !batches.back()->is(BatchState::Open))
    return false;
  if (batches.size() == 1) isAwaited.store(true);
  ++batches.back()->waiters;
  return batches.back()->waiters == 1;
}

void BatchQueue::insertInOrder(std::unique_ptr<Batch>&& batch) {
  const auto at =
      std::find_if(batches.begin(), batches.end(), [&](const auto& other) { return other->order > batch->order; });
  const auto slot = batches.insert(at, nullptr);
  *slot = std::move(batch);
}

bool PartitionSequences::isNext(std::int32_t sequence) const noexcept {
  return sequence == (lastAcked < 0 ? 0 : record::incrementSequence(lastAcked, 1));
}

}  // namespace klamm::producer
