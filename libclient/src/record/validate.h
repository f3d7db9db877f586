#pragma once
// Validates a producer's batch before the broker appends it.

#include <cstdint>
#include <limits>

#include "base/result.h"
#include "record/batch.h"

namespace klamm::record {

/// The topic's rules.
struct ValidationRules {
  bool requiresKey = false;  ///< true for compacted topics
  TimestampType timestampType = TimestampType::CreateTime;
  std::int64_t nowMillis = 0;
  /// message.timestamp.before.max.ms.
  std::int64_t timestampBeforeMaxMillis = std::numeric_limits<std::int64_t>::max();
  std::int64_t timestampAfterMaxMillis = std::numeric_limits<std::int64_t>::max();  ///< message.timestamp.after.max.ms
  /// Applies only to the records of a compressed batch.
  std::int64_t maxDecompressedRecordBytes = std::numeric_limits<std::int64_t>::max();
  bool fromClient = true;  ///< false for the broker's own batches: control batches are allowed
  /// Validation stops after decompressing about this many bytes. A batch of a few KB can expand to gigabytes.
  std::uint64_t maxDecompressedBatchBytes = std::numeric_limits<std::uint64_t>::max();
};

/// The result of validation. Threading: value type.
struct ValidationResult {
  Error error = {};                             ///< unset if the batch may be appended
  std::int32_t badRecord = -1;                  ///< index of the invalid record, or -1 for a batch-level error
  bool isUnfinished = false;                    ///< stopped at maxDecompressedBatchBytes; `error` is also set
  std::int64_t maxTimestamp = kNoTimestamp;     ///< the largest record timestamp for CreateTime, otherwise nowMillis
  std::int64_t offsetDeltaOfMaxTimestamp = -1;  ///< offset delta of the first record with maxTimestamp
};

/// Validates the length, magic, CRC, count, lastOffsetDelta, sequence and flags, then each record. A record must
/// decode, have the next offset delta (0, 1, 2, ...), an allowed timestamp, and a key if one is required. Skips key and
/// value bytes, and streams compressed batches instead of holding them in memory.
/// Errors match Kafka's: CorruptMessage for a wrong CRC, InvalidRecord for a bad layout or an oversized record,
/// InvalidTimestamp, and UnknownServerError for an unknown codec. Threading: any thread.
[[nodiscard]] ValidationResult validateBatch(const RecordBatchView& batch, const ValidationRules& rules);

}  // namespace klamm::record
