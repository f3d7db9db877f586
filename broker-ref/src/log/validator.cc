#include "log/validator.h"

#include <algorithm>
#include <optional>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/format.h"
#include "log/recompression.h"
#include "record/validate.h"

namespace klamm::broker::log {

using record::BatchHeader;
using record::RecordBatchView;
using record::TimestampType;

void StampedBatch::stamp() noexcept {
  constexpr std::size_t kCrcAt = 17;
  constexpr std::size_t kCrcFrom = 21;
  header.store(head.data());
  if (!crcChanged) return;
  header.crc = crc32c(bytes.view().subspan(BatchHeader::kSize), crc32c(BytesView(head).subspan(kCrcFrom)));
  storeBigEndian(head.data() + kCrcAt, header.crc);
}

namespace {

constexpr std::size_t kMinMessageSize = 14;  // minimum length in the oldest format

/// Returns the first batch's size, or nullopt if it is missing or truncated.
Result<std::optional<std::size_t>> sizeOfFirst(BytesView bytes) {
  constexpr std::size_t kMagicAt = 16;
  if (bytes.size() < BatchHeader::kLogOverhead) return std::nullopt;
  const auto length = loadBigEndian<std::int32_t>(bytes.data() + 8);
  if (length < static_cast<std::int32_t>(kMinMessageSize))
    return fail(ErrorCode::CorruptMessage, formatted("invalid batch length of {} bytes", length));
  if (bytes.size() <= kMagicAt) return std::nullopt;
  const auto magic = static_cast<std::int8_t>(bytes[kMagicAt]);
  if (magic < 0 || magic > BatchHeader::kMagic)
    return fail(ErrorCode::CorruptMessage, formatted("invalid batch magic {}", magic));
  const std::size_t size = BatchHeader::kLogOverhead + static_cast<std::size_t>(length);
  return bytes.size() < size ? std::nullopt : std::optional<std::size_t>(size);
}

/// The header checks that Kafka applies to a client batch before reading its records.
Status checkClientBatch(const BatchHeader& header, std::string_view name) {
  if (header.isTransactional() && !header.hasProducerId())
    return fail(ErrorCode::InvalidRecord, formatted("{}: a transactional batch has no producer id", name));
  if (header.baseOffset != 0)
    return fail(ErrorCode::InvalidRecord,
                formatted("{}: a produced batch must start at offset 0, not at {}", name, header.baseOffset));
  return {};
}

/// Lists the records that violate the topic's rules, since validation stops at the first. A damaged batch has no list.
std::vector<RecordError> collectRecordErrors(const RecordBatchView& batch, const record::ValidationRules& rules,
                                             const record::ValidationResult& verdict, bool& isUnfinished) {
  std::vector<RecordError> errors;
  constexpr std::size_t kMaxListed = 1000;
  constexpr std::size_t kMaxHeldBytes = 64U << 20;
  const bool isTimestampError = verdict.error.code() == ErrorCode::InvalidTimestamp;
  if (verdict.badRecord < 0 || (!isTimestampError && !rules.requiresKey)) return errors;
  const std::size_t limit = std::min<std::uint64_t>(rules.maxDecompressedBatchBytes, kMaxHeldBytes);
  auto records = batch.records(limit);
  isUnfinished = !records && records.error().code() == ErrorCode::MessageTooLarge && limit < kMaxHeldBytes;
  if (!records) return errors;
  record::RecordView record;
  for (std::int32_t index = 0; records->next(record) && errors.size() < kMaxListed; ++index) {
    const bool tooNew = isTimestampError && record.timestamp > rules.nowMillis &&
                        record.timestamp - rules.nowMillis > rules.timestampAfterMaxMillis;
    const bool keyless = !isTimestampError && !record.key;
    if (index == verdict.badRecord && (isTimestampError || keyless))
      errors.push_back({index, verdict.error.context()});
    else if (tooNew)
      errors.push_back({index, formatted("timestamp {} is out of range", record.timestamp)});
    else if (keyless)
      errors.push_back({index, "a compacted topic requires a key in every record"});
  }
  return errors;
}

/// Sets the timestamp fields as the topic requires.
void stampTimestamps(StampedBatch& batch, const record::ValidationRules& rules, std::int64_t maxTimestamp) {
  const bool appendTime = rules.timestampType == TimestampType::LogAppendTime;
  maxTimestamp = std::max(maxTimestamp, record::kNoTimestamp);  // as in Kafka, times before 1970 count as absent
  if (batch.header.timestampType() == rules.timestampType && batch.header.maxTimestamp == maxTimestamp) return;
  batch.header.maxTimestamp = maxTimestamp;
  const auto flag = BatchHeader::kTimestampTypeFlag;
  batch.header.attributes =
      static_cast<std::int16_t>(appendTime ? batch.header.attributes | flag : batch.header.attributes & ~flag);
  batch.crcChanged = true;
}

/// Only the cleaner may set a delete horizon, or it would remove a tombstone at a time of the producer's choice. Record
/// timestamps are relative to baseTimestamp with or without the flag, so they keep their values.
void clearDeleteHorizon(StampedBatch& batch) {
  if (!batch.header.hasDeleteHorizon()) return;
  batch.header.attributes = static_cast<std::int16_t>(batch.header.attributes & ~BatchHeader::kDeleteHorizonFlag);
  batch.crcChanged = true;
}

Status checkSize(const RecordBatchView& batch, const LogConfig& config, std::string_view name) {
  if (batch.sizeInBytes() <= static_cast<std::size_t>(config.maxMessageBytes)) return {};
  return fail(ErrorCode::MessageTooLarge, formatted("{}: a batch of {} bytes exceeds max.message.bytes {}", name,
                                                    batch.sizeInBytes(), config.maxMessageBytes));
}

/// Returns a valid client batch in the topic's codec. As in Kafka, a batch that has this codec keeps its level.
Result<RecordBatchView> inTopicCodec(const RecordBatchView& batch, const AppendOptions& options,
                                     const LogConfig& config, std::string_view name, bool& isUnfinished) {
  const auto& target = config.compression;
  if (!target || static_cast<int>(target->type) == batch.header().compressionId()) return batch;
  const bool isOnLoop = options.maxDecompressedBatchBytes <= kMaxDecompressedInPlace;
  std::size_t limit = maxRewrittenBytes(config.maxMessageBytes);
  if (isOnLoop)
    limit = maxRecompressedInPlace(*target);
  else if (target->type == record::CompressionType::None)
    limit = static_cast<std::size_t>(config.maxMessageBytes);
  auto converted = recompress(batch, *target, limit);
  if (!converted) {
    isUnfinished = isOnLoop && converted.error().code() == ErrorCode::MessageTooLarge;
    return fail(converted.error().code(), formatted("{}: cannot recompress: {}", name, converted.error().context()));
  }
  KLAMM_TRY(checkSize(*converted, config, name));
  return converted;
}

Status validateOne(const RecordBatchView& batch, const AppendOptions& options, const LogConfig& config,
                   std::string_view name, BatchValidation& out) {
  const BatchHeader& header = batch.header();
  const bool fromClient = options.origin == AppendOrigin::Client;
  if (fromClient) KLAMM_TRY(checkClientBatch(header, name));
  // A topic's limits must never keep a transaction from ending.
  if (options.origin != AppendOrigin::RaftLeader && (fromClient || !isMarker(header)))
    KLAMM_TRY(checkSize(batch, config, name));
  const std::uint64_t cleanable = config.compact ? maxRewrittenBytes(config.maxMessageBytes) : UINT64_MAX;
  const record::ValidationRules rules{
      .requiresKey = config.compact && fromClient,
      .timestampType = header.isControl() ? TimestampType::CreateTime : config.messageTimestampType,
      .nowMillis = options.nowMillis,
      .timestampBeforeMaxMillis = isMarker(header) ? INT64_MAX : config.messageTimestampBeforeMaxMs,
      .timestampAfterMaxMillis = fromClient ? config.messageTimestampAfterMaxMs : INT64_MAX,
      .maxDecompressedRecordBytes = config.maxDecompressedMessageBytes,
      .fromClient = fromClient,
      .maxDecompressedBatchBytes = fromClient ? std::min(options.maxDecompressedBatchBytes, cleanable) : UINT64_MAX};
  record::ValidationResult verdict = record::validateBatch(batch, rules);
  if (verdict.error) {
    out.isUnfinished = verdict.isUnfinished;
    if (!out.isUnfinished) out.recordErrors = collectRecordErrors(batch, rules, verdict, out.isUnfinished);
    return fail(verdict.error.code(), formatted("{}: {}", name, verdict.error.context()));
  }
  StampedBatch stamped{.bytes = batch.bytes(), .header = header, .marker = TransactionMarker::of(batch)};
  if (fromClient) {
    const auto stored = inTopicCodec(batch, options, config, name, out.isUnfinished);
    if (!stored) return fail(stored.error());
    stamped.bytes = stored->bytes();
    stamped.header = stored->header();
    clearDeleteHorizon(stamped);
  }
  stampTimestamps(stamped, rules, verdict.maxTimestamp);
  out.batches.push_back(std::move(stamped));
  return {};
}

}  // namespace

Result<RecordBatchView> onlyBatch(const Buffer& bytes) {
  constexpr std::size_t kMagicAt = 16;
  KLAMM_TRY_ASSIGN(const auto first, sizeOfFirst(bytes));
  if (!first) return fail(ErrorCode::InvalidRecord, "no complete record batch");
  if (bytes.data()[kMagicAt] != std::byte{BatchHeader::kMagic})
    return fail(ErrorCode::InvalidRecord, "the record batch uses an old format");
  KLAMM_TRY_ASSIGN(const auto second, sizeOfFirst(bytes.view().subspan(*first)));
  if (second) return fail(ErrorCode::InvalidRecord, "more than one record batch");
  return RecordBatchView::parse(bytes);
}

BatchValidation validateForAppend(const Buffer& bytes, const AppendOptions& options, const LogConfig& config,
                                  std::string_view name) {
  BatchValidation out;
  if (options.parsed != nullptr) {
    out.error = validateOne(*options.parsed, options, config, name, out).error_or({});
  } else if (options.origin == AppendOrigin::Client) {
    const auto batch = onlyBatch(bytes);
    out.error = batch ? validateOne(*batch, options, config, name, out).error_or({}) : batch.error();
  } else {
    record::BatchReader reader(bytes);
    while (!out.error) {
      const auto batch = reader.next();
      if (!batch) out.error = batch.error();
      if (!batch || !*batch) break;
      out.error = validateOne(**batch, options, config, name, out).error_or({});
    }
    if (!out.error && (!reader.rest().empty() || out.batches.empty()))
      out.error = Error(ErrorCode::InvalidRecord, formatted("{}: no complete batch to append", name));
  }
  if (out.error) out.batches.clear();
  return out;
}

}  // namespace klamm::broker::log
