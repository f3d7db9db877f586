#pragma once
// Invariants of record batches from any source.

#include <algorithm>
#include <vector>

#include "fuzz/targets/fuzz.h"
#include "log/validator.h"
#include "record/batch.h"
#include "record/batch_builder.h"
#include "record/validate.h"

namespace klamm::fuzz {

inline constexpr std::size_t kMaxContent = std::size_t{4} << 20;

inline std::vector<record::RecordHeader> headersOf(const record::RecordView& record) {
  std::vector<record::RecordHeader> headers;
  for (const record::RecordHeader& header : record.headers) headers.push_back(header);
  return headers;
}

/// Returns true if the records match in every field that a producer sets.
inline bool isSame(const record::RecordView& a, const record::RecordView& b) {
  const auto sameBytes = [](const std::optional<BytesView>& x, const std::optional<BytesView>& y) {
    return x.has_value() == y.has_value() && (!x || std::equal(x->begin(), x->end(), y->begin(), y->end()));
  };
  const auto sameHeader = [&](const record::RecordHeader& x, const record::RecordHeader& y) {
    return x.key == y.key && sameBytes(x.value, y.value);
  };
  const auto left = headersOf(a);
  const auto right = headersOf(b);
  return a.timestamp == b.timestamp && sameBytes(a.key, b.key) && sameBytes(a.value, b.value) &&
         std::equal(left.begin(), left.end(), right.begin(), right.end(), sameHeader);
}

/// Builds a batch of these records and reads it back.
inline void rebuild(const std::vector<record::RecordView>& records, record::CompressionType codec) {
  record::BatchBuilder builder;
  for (const auto& record : records)
    demand(builder.append(record.timestamp, record.key, record.value, headersOf(record)),
           "a record that was read cannot be written");
  const auto bytes = builder.close({.compression = {codec, {}}});
  demand(bytes.has_value(), "a batch that was read cannot be written");
  const auto batch = record::RecordBatchView::parse(*bytes);
  demand(batch && batch->checkCrc() && batch->sizeInBytes() == bytes->size(), "the rebuilt batch does not parse");
  auto reader = batch->records(4 * kMaxContent);
  demand(reader.has_value(), "cannot read the records of the rebuilt batch");
  record::RecordView record;
  for (const auto& wanted : records)
    demand(reader->next(record) && isSame(record, wanted), "the rebuilt batch has different records");
  demand(!reader->next(record) && reader->status(), "the rebuilt batch has extra or damaged records");
}

inline void checkBatch(const record::RecordBatchView& batch) {
  const bool isSound = batch.checkCrc().has_value();
  const record::ValidationResult verdict = record::validateBatch(batch, {});
  const record::ValidationResult asBroker = record::validateBatch(batch, {.fromClient = false});
  if (verdict.error) demandTyped(verdict.error);
  auto reader = batch.records(kMaxContent);
  if (!reader) {
    demandTyped(reader.error());
    demand(verdict.error || reader.error().code() == ErrorCode::MessageTooLarge,
           "cannot read the records of a batch that passed validation");
    return;
  }
  demand(reader->bytes().size() <= std::max(kMaxContent, batch.sizeInBytes()),
         "the decompressed records exceed the limit");
  std::vector<record::RecordView> records;
  record::RecordView record;
  while (reader->next(record)) records.push_back(record);
  const Status status = reader->status();
  if (!status) demandTyped(status.error());
  if (verdict.error && asBroker.error) return;
  demand(isSound && status.has_value(), "a batch that passed validation is damaged");
  demand(records.size() == static_cast<std::size_t>(batch.header().count),
         "a batch that passed validation has the wrong record count");
  rebuild(records, static_cast<record::CompressionType>(batch.header().compressionId()));
}

/// Runs every batch reader on `bytes`: the consumer's, the produce validation, and the broker's log.
inline void checkBatches(const Buffer& bytes) {
  record::BatchReader reader(bytes);
  for (;;) {
    const auto batch = reader.next();
    if (!batch) {
      demandTyped(batch.error());
      break;
    }
    if (!*batch) break;
    checkBatch(**batch);
  }
  if (const auto only = broker::log::onlyBatch(bytes); !only) demandTyped(only.error());
  for (const auto origin : {broker::log::AppendOrigin::Client, broker::log::AppendOrigin::Replication}) {
    const auto validated = broker::log::validateForAppend(
        bytes, {.origin = origin, .leaderEpoch = 3, .nowMillis = 1'700'000'000'000}, {}, "fuzz-0");
    if (validated.error) demandTyped(validated.error);
  }
}

/// Corrects the magic and CRC of each complete batch. Readers stop at a wrong CRC, and the fuzzer would never guess the
/// right one.
inline Buffer repaired(BytesView bytes) {
  std::vector<std::byte> copy(bytes.begin(), bytes.end());
  std::span<std::byte> rest(copy);
  while (rest.size() >= record::BatchHeader::kSize) {
    constexpr std::size_t kLengthAt = 8;
    constexpr std::size_t kMagicAt = 16;
    const auto length = loadBigEndian<std::int32_t>(rest.data() + kLengthAt);
    const std::size_t left = rest.size() - record::BatchHeader::kLogOverhead;
    constexpr std::size_t kMin = record::BatchHeader::kSize - record::BatchHeader::kLogOverhead;
    const std::size_t body =
        length < 0 || static_cast<std::size_t>(length) > left || static_cast<std::size_t>(length) < kMin
            ? left
            : static_cast<std::size_t>(length);
    storeBigEndian(rest.data() + kLengthAt, static_cast<std::int32_t>(body));
    rest[kMagicAt] = std::byte{2};
    record::updateCrc(rest.first(record::BatchHeader::kLogOverhead + body));
    rest = rest.subspan(record::BatchHeader::kLogOverhead + body);
  }
  return Buffer::adopt(std::move(copy));
}

}  // namespace klamm::fuzz
