// Encodes drained batches, and builds their Produce request. Neither step holds the sender's lock.
//
// A batch is compressed and encoded only once. A retry sends the same bytes, unless an epoch bump or a new producer id
// has renumbered the batch. Only its header and checksum change then.

#include "producer/sender/produce_request.h"

#include <map>

#include "producer/sender/split.h"

namespace klamm::producer {
namespace {

record::BatchFields fieldsOf(const Batch& batch, const ProducerSettings& settings) {
  return {.compression = settings.compression,
          .producerId = batch.identity.id,
          .producerEpoch = batch.identity.epoch,
          .baseSequence = batch.baseSequence,
          .transactional = settings.transactionalId.has_value()};
}

}  // namespace

Status encodeBatch(Batch& batch, RecordAccumulator& accumulator) {
  const ProducerSettings& settings = accumulator.settings();
  if (batch.probe) {
    KLAMM_TRY_ASSIGN(record::BatchBuilder builder, copyRecord(batch, batch.probe->index));
    KLAMM_TRY_ASSIGN(batch.probe->encoded, builder.closeAsChain(fieldsOf(batch, settings)));
    return {};
  }

  const bool isRenumbered = batch.encodedIdentity != batch.identity || batch.encodedSequence != batch.baseSequence;
  if (batch.encoded.empty()) {
    // The batch's job may have compressed it already.
    Topic& topic = batch.queue.topic;
    const bool compresses = settings.compression.type != compress::CompressionType::None;
    if (compresses && !batch.builder.isCompressed() && batch.count > 0)
      KLAMM_TRY(accumulator.compressor().compress(batch.builder));

    // Closing the batch updates the estimate by which send() decides when a batch is full. After a split, that estimate
    // starts over, because it may have been too optimistic.
    if (topic.resetRatio.exchange(false, std::memory_order_relaxed)) topic.compressionRatio.reset();
    KLAMM_TRY_ASSIGN(batch.encoded, batch.builder.closeAsChain(fieldsOf(batch, settings),
                                                               compresses ? &topic.compressionRatio : nullptr));
    if (compresses) topic.ratio.store(topic.compressionRatio.estimate(), std::memory_order_relaxed);
  } else if (isRenumbered) {
    batch.encoded =
        record::withProducerState(batch.encoded, batch.identity.id, batch.identity.epoch, batch.baseSequence);
  } else {
    return {};
  }

  batch.encodedIdentity = batch.identity;
  batch.encodedSequence = batch.baseSequence;
  batch.size = batch.encoded.size();
  return {};
}

protocol::ProduceRequest buildProduceRequest(std::span<const std::unique_ptr<Batch>> batches,
                                             const ProducerSettings& settings) {
  protocol::ProduceRequest produce;
  produce.transactionalId = settings.transactionalId;
  produce.acks = static_cast<std::int16_t>(settings.acks);
  produce.timeoutMs = static_cast<std::int32_t>(std::chrono::duration_cast<Millis>(settings.requestTimeout).count());

  std::map<const Topic*, std::size_t> topicIndexes;
  for (const auto& batch : batches) {
    // The request may have waited for its connection. A batch that has failed meanwhile must not be stored after its
    // callbacks have said so. A Recalled one would overtake the retry of an earlier batch.
    if (!batch->is(BatchState::InFlight)) continue;
    const Topic& topic = batch->queue.topic;
    const auto [entry, isNew] = topicIndexes.try_emplace(&topic, produce.topicData.size());
    if (isNew) {
      produce.topicData.emplace_back();
      produce.topicData.back().name = topic.name;
      produce.topicData.back().topicId = batch->topicId;
    }
    auto& partition = produce.topicData[entry->second].partitionData.emplace_back();
    partition.index = batch->queue.partition;
    partition.records = batch->probe ? batch->probe->encoded : batch->encoded;
  }
  return produce;
}

}  // namespace klamm::producer
