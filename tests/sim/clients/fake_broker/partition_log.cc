#include "sim/clients/fake_broker/partition_log.h"

#include <algorithm>

#include "base/buffer.h"

namespace klamm::sim {
namespace {

/// Batches remembered per producer (ProducerStateEntry.NUM_BATCHES_TO_RETAIN).
constexpr std::size_t kRemembered = 5;

}  // namespace

std::vector<const record::BatchHeader*> PartitionLog::lastOf(std::int64_t producerId) const {
  std::vector<const record::BatchHeader*> found;
  found.reserve(kRemembered);
  for (auto at = batches_.rbegin(); at != batches_.rend() && found.size() < kRemembered; ++at) {
    if (at->header.producerId == producerId) found.push_back(&at->header);
  }
  return found;
}

bool PartitionLog::followsLateCopy(const record::BatchHeader& batch) const {
  const auto isSameProducer = [&](const Batch& stored) { return stored.header.producerId == batch.producerId; };
  const auto before = std::find_if(batches_.rbegin(), batches_.rend(), isSameProducer);
  return before != batches_.rend() && before->isLateCopy && before->header.producerEpoch == batch.producerEpoch;
}

std::optional<PartitionLog::Appended> PartitionLog::checkSequence(const record::BatchHeader& batch) const {
  if (!batch.hasProducerId()) return std::nullopt;
  const auto earlier = lastOf(batch.producerId);
  if (earlier.empty()) return std::nullopt;  // an unknown producer may use any sequence
  for (const record::BatchHeader* stored : earlier) {
    if (stored->producerEpoch == batch.producerEpoch && stored->baseSequence == batch.baseSequence &&
        stored->lastSequence() == batch.lastSequence())
      return Appended{ErrorCode::None, stored->baseOffset};
  }
  const record::BatchHeader& last = *earlier.front();
  if (batch.producerEpoch < last.producerEpoch) return Appended{ErrorCode::InvalidProducerEpoch, -1};
  const std::int32_t expected =
      batch.producerEpoch > last.producerEpoch ? 0 : record::incrementSequence(last.lastSequence(), 1);
  if (batch.baseSequence != expected) return Appended{ErrorCode::OutOfOrderSequenceNumber, -1};
  return std::nullopt;
}

PartitionLog::Appended PartitionLog::append(BytesView batch, std::int32_t leaderEpoch, bool isAbandoned) {
  auto header = record::BatchHeader::parse(batch);
  if (!header || header->crc != record::computeCrc(batch)) return {ErrorCode::CorruptMessage, -1};
  if (const auto earlyResult = checkSequence(*header)) {
    if (earlyResult->error == ErrorCode::OutOfOrderSequenceNumber) outOfOrder_.insert(header->crc);
    return *earlyResult;
  }
  auto memory = allocateShared(batch.size());
  std::copy(batch.begin(), batch.end(), memory.get());
  record::stampOffsets(memory.get(), end_, leaderEpoch);
  const BytesView bytes(memory.get(), batch.size());
  header->baseOffset = end_;
  header->partitionLeaderEpoch = leaderEpoch;
  end_ = header->nextOffset();
  const bool isLateCopy = isAbandoned && (outOfOrder_.contains(header->crc) || followsLateCopy(*header));
  batches_.push_back({*header, Buffer(std::move(memory), bytes), isLateCopy});
  return {ErrorCode::None, header->baseOffset};
}

void PartitionLog::truncate() {
  while (!batches_.empty() && batches_.back().header.baseOffset >= highWatermark_) {
    lose(batches_.back().bytes);
    batches_.pop_back();
  }
  end_ = batches_.empty() ? 0 : batches_.back().header.nextOffset();
}

BufferChain PartitionLog::read(std::int64_t offset, std::int64_t limit, std::size_t maxBytes, bool atLeastOne) const {
  BufferChain chain;
  auto at = std::partition_point(batches_.begin(), batches_.end(),
                                 [offset](const Batch& stored) { return stored.header.lastOffset() < offset; });
  for (; at != batches_.end() && at->header.baseOffset < limit; ++at) {
    if (!(atLeastOne && chain.empty()) && chain.size() + at->bytes.size() > maxBytes) break;
    chain.add(ChainPart(at->bytes));
  }
  return chain;
}

PartitionLog::EpochEnd PartitionLog::endOf(std::int32_t epoch, std::int32_t currentEpoch) const {
  if (epoch > currentEpoch) return {-1, -1};
  if (epoch == currentEpoch) return {currentEpoch, end_};
  EpochEnd end;
  for (const Batch& stored : batches_) {
    if (stored.header.partitionLeaderEpoch > epoch) return {end.epoch, stored.header.baseOffset};
    end = {stored.header.partitionLeaderEpoch, stored.header.nextOffset()};
  }
  return end.epoch < 0 ? EpochEnd{epoch, end_} : EpochEnd{end.epoch, end_};
}

std::int32_t PartitionLog::epochAt(std::int64_t offset, std::int32_t otherwise) const {
  for (const Batch& stored : batches_) {
    if (stored.header.baseOffset <= offset && offset <= stored.header.lastOffset())
      return stored.header.partitionLeaderEpoch;
  }
  return otherwise;
}

}  // namespace klamm::sim
