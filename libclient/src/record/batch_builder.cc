#include "record/batch_builder.h"

#include <klamm/detail/thread_spare.h>

#include <algorithm>
#include <cstring>
#include <limits>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"

namespace klamm::record {
namespace {

constexpr std::size_t kMinMemory = 512;
constexpr float kSafetyFactor = 1.05F;  // Kafka's margin for optimistic estimates

std::int16_t attributesOf(const BatchFields& fields) noexcept {
  int attributes = static_cast<int>(fields.compression.type);
  if (fields.logAppendTime) attributes |= BatchHeader::kTimestampTypeFlag;
  if (fields.transactional) attributes |= BatchHeader::kTransactionalFlag;
  if (fields.control) attributes |= BatchHeader::kControlFlag;
  return static_cast<std::int16_t>(attributes);
}

/// Writes `header`, with the CRC of the whole batch, to `to`. The first of `batch` starts there.
void storeWithCrc(BatchHeader header, std::byte* to, const BufferChain& batch) noexcept {
  header.store(to);
  const std::vector<ChainPart>& parts = batch.parts();
  header.crc = computeCrc(*std::get_if<Buffer>(&parts.front()));
  for (std::size_t at = 1; at < parts.size(); ++at) header.crc = crc32c(*std::get_if<Buffer>(&parts[at]), header.crc);
  header.store(to);
}

}  // namespace

BatchMemory BatchMemory::allocate(std::size_t capacity) {
  auto memory = allocateShared(capacity);
  std::byte* const first = memory.get();
  return {std::shared_ptr<std::byte>(std::move(memory), first), capacity};
}

void CompressionRatio::observe(float observed) noexcept {
  constexpr float worsening = 0.05F;
  constexpr float improving = 0.005F;
  ratio_ = observed > ratio_ ? std::max(ratio_ + worsening, observed) : std::max(ratio_ - improving, observed);
}

std::size_t maxRecordSize(const std::optional<BytesView>& key, const std::optional<BytesView>& value,
                          std::span<const RecordHeader> headers) noexcept {
  constexpr std::size_t length = 5;
  constexpr std::size_t attributes = 1;
  constexpr std::size_t timestampDelta = 10;
  constexpr std::size_t offsetDelta = 5;
  return length + attributes + timestampDelta + offsetDelta + fieldSize(key) + fieldSize(value) + headersSize(headers);
}

std::byte* BatchBuilder::grow(std::size_t needed) {
  const std::size_t larger =
      std::min(std::max({needed, memory_.capacity * 2, kMinMemory}), kMaxBatchSize + BatchHeader::kLogOverhead);
  BatchMemory memory = BatchMemory::allocate(larger);
  copyRecords(memory.bytes.get());
  use(std::move(memory));
  return memory_.bytes.get() + size_;
}

void BatchBuilder::use(BatchMemory memory) noexcept {
  memory_ = std::move(memory);
  filled_.clear();
  start_ = 0;
}

void BatchBuilder::extend(BatchMemory memory) {
  if (count_ == 0) {
    use(std::move(memory));
    return;
  }
  KLAMM_CHECK(start_ <= size_ && size_ - start_ <= memory_.capacity);
  filled_.emplace_back(memory_.bytes, BytesView(memory_.bytes.get(), size_ - start_));
  memory_ = std::move(memory);
  start_ = size_;
}

void BatchBuilder::copyRecords(std::byte* batch) const noexcept {
  if (count_ == 0) return;
  std::size_t at = BatchHeader::kSize;
  const auto copyFrom = [&](BytesView bytes, bool hasHeader) {
    if (hasHeader) bytes = bytes.subspan(BatchHeader::kSize);
    std::memcpy(batch + at, bytes.data(), bytes.size());
    at += bytes.size();
  };
  for (const Buffer& bytes : filled_) copyFrom(bytes, &bytes == filled_.data());
  copyFrom({memory_.bytes.get(), size_ - start_}, filled_.empty());
}

bool BatchBuilder::appendControl(std::int64_t timestamp, ControlRecordType type, BytesView value) {
  return append(timestamp, ControlRecordKey{0, type}.encode(), value);
}

std::size_t BatchBuilder::compressedSize(float ratio) const noexcept {
  if (isCompressed()) return size_;
  const auto records = static_cast<float>(size_ - BatchHeader::kSize);
  return BatchHeader::kSize + static_cast<std::size_t>(records * ratio * kSafetyFactor);
}

Status BatchBuilder::compress(Compression compression, const MemorySource& source, CompressionScratch& scratch) {
  KLAMM_CHECK(!isCompressed());
  auto& [input, output] = scratch;
  const std::byte* batch = memory_.bytes.get();
  if (!filled_.empty()) {  // the codecs take one buffer
    if (input.size() < size_) input.resize(size_);
    copyRecords(input.data());
    batch = input.data();
  }
  output.clear();
  KLAMM_TRY(compress::compress(compression, {batch + BatchHeader::kSize, size_ - BatchHeader::kSize}, output));
  const std::size_t size = BatchHeader::kSize + output.size();
  if (source || !filled_.empty() || size > memory_.capacity) use(source ? source(size) : BatchMemory::allocate(size));
  std::memcpy(memory_.bytes.get() + BatchHeader::kSize, output.data(), output.size());
  plainSize_ = std::exchange(size_, size);
  return {};
}

Status BatchBuilder::compressToClose(const BatchFields& fields, CompressionRatio* observed) {
  static_cast<void>(reserve(0));  // an empty batch needs memory for its header
  if (fields.compression.type == CompressionType::None || count_ == 0) return {};
  if (!isCompressed()) {
    klamm::detail::ThreadSpare<CompressionScratch> scratch;
    const Status compressed = compress(fields.compression, {}, *scratch);
    if (!scratch->isWorthKeeping()) *scratch = {};
    KLAMM_TRY(compressed);
  }
  if (observed != nullptr)
    observed->observe(static_cast<float>(size_ - BatchHeader::kSize) /
                      static_cast<float>(plainSize_ - BatchHeader::kSize));
  return {};
}

BatchHeader BatchBuilder::headerFor(const BatchFields& fields) const noexcept {
  BatchHeader header;
  header.baseOffset = fields.baseOffset;
  header.batchLength = static_cast<std::int32_t>(size_ - BatchHeader::kLogOverhead);
  header.partitionLeaderEpoch = fields.partitionLeaderEpoch;
  header.attributes = attributesOf(fields);
  header.lastOffsetDelta = std::max(count_ - 1, 0);
  header.baseTimestamp = baseTimestamp_;
  header.maxTimestamp = fields.logAppendTime.value_or(maxTimestamp_);
  header.producerId = fields.producerId;
  header.producerEpoch = fields.producerEpoch;
  header.baseSequence = fields.baseSequence;
  header.count = count_;
  return header;
}

Buffer BatchBuilder::copy(CompressionType codec) const {
  BatchMemory memory = BatchMemory::allocate(size_);
  const std::span<std::byte> batch(memory.bytes.get(), size_);
  copyRecords(batch.data());
  headerFor({.compression = {isCompressed() ? codec : CompressionType::None, {}}}).store(batch.data());
  updateCrc(batch);
  return {std::move(memory.bytes), batch};
}

Result<BufferChain> BatchBuilder::closeAsChain(const BatchFields& fields, CompressionRatio* observed) {
  KLAMM_TRY(compressToClose(fields, observed));
  BufferChain parts;
  for (const Buffer& bytes : filled_) parts.add(ChainPart(bytes));
  parts.add(ChainPart(Buffer(memory_.bytes, {memory_.bytes.get(), size_ - start_})));
  // Nobody else has seen these bytes yet.
  std::byte* const first = filled_.empty() ? memory_.bytes.get() : const_cast<std::byte*>(filled_.front().data());
  storeWithCrc(headerFor(fields), first, parts);
  *this = BatchBuilder();
  return parts;
}

Result<Buffer> BatchBuilder::close(const BatchFields& fields, CompressionRatio* observed) {
  KLAMM_TRY(compressToClose(fields, observed));
  if (!filled_.empty()) static_cast<void>(grow(size_));
  const std::span<std::byte> batch(memory_.bytes.get(), size_);
  headerFor(fields).store(batch.data());
  updateCrc(batch);
  Buffer buffer(std::move(memory_.bytes), batch);
  *this = BatchBuilder();
  return buffer;
}

Buffer controlBatch(ControlRecordType type, BytesView value, std::int64_t timestamp, const BatchFields& fields) {
  BatchBuilder builder;
  // Neither step can fail: a control value is a few dozen bytes, and no codec is used.
  if (!builder.appendControl(timestamp, type, value)) return {};
  BatchFields control = fields;
  control.control = true;
  control.compression = {};
  return builder.close(control).value_or(Buffer());
}

BufferChain withProducerState(const BufferChain& batch, std::int64_t producerId, std::int16_t epoch,
                              std::int32_t baseSequence) {
  const std::vector<ChainPart>& parts = batch.parts();
  const Buffer& first = std::get<Buffer>(parts.front());
  BatchHeader header = BatchHeader::parse(first).value_or(BatchHeader());  // the batch is our own
  header.producerId = producerId;
  header.producerEpoch = epoch;
  header.baseSequence = baseSequence;
  const BatchMemory memory = BatchMemory::allocate(BatchHeader::kSize);
  BufferChain changed(Buffer(memory.bytes, {memory.bytes.get(), memory.capacity}));
  changed.add(ChainPart(first.slice(BatchHeader::kSize)));
  for (std::size_t at = 1; at < parts.size(); ++at) changed.add(parts[at]);
  storeWithCrc(header, memory.bytes.get(), changed);
  return changed;
}

Buffer joined(const BufferChain& batch) {
  if (batch.parts().size() < 2) return batch.buffer();
  std::vector<std::byte> bytes;
  bytes.reserve(batch.size());
  for (const ChainPart& part : batch.parts()) {
    const BytesView more = std::get<Buffer>(part);
    bytes.insert(bytes.end(), more.begin(), more.end());
  }
  return Buffer::adopt(std::move(bytes));
}

}  // namespace klamm::record
