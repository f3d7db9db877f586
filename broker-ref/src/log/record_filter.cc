#include "log/record_filter.h"

#include <algorithm>
#include <utility>

#include "record/decode.h"
#include "record/encode.h"

namespace klamm::broker::log {

using record::BatchHeader;

Result<BytesView> RecordFilter::filter(const record::RecordBatchView& batch, std::optional<std::int64_t> deleteHorizon,
                                       const Classifier& classify) {
  KLAMM_TRY_ASSIGN(record::RecordReader reader, batch.records(maxBytes_));
  BatchHeader header = batch.header();
  header.count = 0;
  header.maxTimestamp = record::kNoTimestamp;
  bool needsHorizon = false;
  records_.clear();
  records_.reserve(reader.bytes().size());  // growing would briefly hold a third copy of a huge batch
  const std::byte* at = reader.bytes().data();
  const std::byte* uncopied = at;  // the kept records from here to `at` are copied only if the batch changes
  for (record::RecordView record; reader.next(record); at += record.sizeInBytes) {
    const RecordVerdict verdict = classify(record);
    if (verdict == RecordVerdict::Remove) {
      records_.insert(records_.end(), uncopied, at);
      uncopied = at + record.sizeInBytes;
      continue;
    }
    needsHorizon |= verdict == RecordVerdict::KeepUntilHorizon;
    header.maxTimestamp = std::max(header.maxTimestamp, record.timestamp);
    ++header.count;
  }
  KLAMM_TRY(reader.status());
  if (header.count == 0) return BytesView();
  needsHorizon &= deleteHorizon && !header.hasDeleteHorizon();
  if (!needsHorizon && header.count == batch.header().count) return batch.bytes().view();
  records_.insert(records_.end(), uncopied, at);
  reader = {};  // frees the decompressed records
  if (needsHorizon) {
    rebase(header.baseTimestamp, *deleteHorizon);
    header.baseTimestamp = *deleteHorizon;
    header.attributes |= BatchHeader::kDeleteHorizonFlag;
  }
  batch_.resize(BatchHeader::kSize);
  if (header.isCompressed())
    KLAMM_TRY(compress::compress({*compress::compressionFromId(header.compressionId())}, records_, batch_));
  else
    batch_.insert(batch_.end(), records_.begin(), records_.end());
  return seal(header);
}

void RecordFilter::rebase(std::int64_t from, std::int64_t to) {
  batch_.clear();
  batch_.reserve(2 * records_.size());
  const auto appendVarint = [this](std::int64_t value) {
    std::byte bytes[10];
    batch_.insert(batch_.end(), bytes, storeVarint(bytes, zigzag(value)));
  };
  // RecordReader has checked these bytes.
  for (record::Cursor cursor{records_.data(), records_.data() + records_.size()}; cursor.at != cursor.end;) {
    std::int32_t length = 0;
    std::int64_t delta = 0;
    (void)record::readInt32(cursor, length);
    const std::byte* const end = cursor.at + length;
    const std::byte attributes = *cursor.at++;
    (void)record::readInt64(cursor, delta);
    delta = record::difference(delta, record::difference(to, from));
    appendVarint(1 + static_cast<std::int64_t>(varintSize(zigzag(delta))) + (end - cursor.at));
    batch_.push_back(attributes);
    appendVarint(delta);
    batch_.insert(batch_.end(), cursor.at, end);
    cursor.at = end;
  }
  records_.swap(batch_);
}

BytesView RecordFilter::emptied(BatchHeader header) {
  header.attributes &= ~(BatchHeader::kCompressionMask | BatchHeader::kDeleteHorizonFlag);
  header.baseTimestamp = record::kNoTimestamp;
  header.count = 0;
  batch_.resize(BatchHeader::kSize);
  return seal(header);
}

BytesView RecordFilter::placeholder(const BatchHeader& header) {
  return emptied({.baseOffset = header.baseOffset,
                  .partitionLeaderEpoch = header.partitionLeaderEpoch,
                  .lastOffsetDelta = header.lastOffsetDelta});
}

BytesView RecordFilter::seal(BatchHeader header) {
  header.batchLength = static_cast<std::int32_t>(batch_.size() - BatchHeader::kLogOverhead);
  header.store(batch_.data());
  record::updateCrc(batch_);
  return batch_;
}

}  // namespace klamm::broker::log
