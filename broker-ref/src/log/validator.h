#pragma once
// Validates batches and updates their headers before they are appended.

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"
#include "base/result.h"
#include "log/log_config.h"
#include "log/transaction_marker.h"
#include "record/batch.h"

namespace klamm::broker::log {

/// The source of a batch. Client batches get the strictest checks.
enum class AppendOrigin { Client, Coordinator, RaftLeader, Replication };

/// Maximum decompressed size of a client batch. Apache Kafka has no such limit.
inline constexpr std::uint64_t kMaxDecompressedBatchBytes = std::uint64_t{1} << 30;
/// Maximum bytes to decompress on the loop. Takes a few milliseconds.
inline constexpr std::uint64_t kMaxDecompressedInPlace = std::uint64_t{4} << 20;

struct BatchValidation;

struct AppendOptions {
  AppendOrigin origin = AppendOrigin::Client;
  std::int32_t leaderEpoch = 0;
  std::int64_t nowMillis = 0;  ///< wall clock
  /// Applies to client batches; see BatchValidation::isUnfinished.
  std::uint64_t maxDecompressedBatchBytes = kMaxDecompressedBatchBytes;
  /// An earlier result of validateForAppend(), which the append consumes. If null, the append validates.
  BatchValidation* checked = nullptr;
  const record::RecordBatchView* parsed = nullptr;  ///< the result of onlyBatch(), if the caller has it
  std::uint64_t guard = 0;                          ///< lets a batch open a transaction; see Verification
  bool isV2Marker = false;                          ///< a marker that raises the producer's epoch (KIP-890)
};

/// The error for one record of a rejected batch.
struct RecordError {
  std::int32_t batchIndex = 0;
  std::string message = {};
};

/// A batch about to be appended. The received bytes stay unchanged, and `head` replaces their header:
///
///     bytes:   [ header as sent, 61 bytes ][ records ................. ]
///     written: [ head                     ][ the same bytes            ]      one gather write, nothing copied
///
struct StampedBatch {
  Buffer bytes = {};
  record::BatchHeader header = {};
  std::optional<TransactionMarker> marker = {};
  bool isV2Marker = false;  ///< known only to the leader
  bool crcChanged = false;  ///< a field covered by the CRC was changed
  std::array<std::byte, record::BatchHeader::kSize> head = {};

  /// Fills `head` from `header`; recomputes the CRC if a field that it covers has changed.
  void stamp() noexcept;
};

struct BatchValidation {
  Error error = {};
  bool isUnfinished =
      false;  ///< too slow for the loop, or stopped at options.maxDecompressedBatchBytes; `error` is also set
  std::vector<RecordError> recordErrors = {};
  std::vector<StampedBatch> batches = {};
};

/// Extracts a partition's single batch from a Produce request, checking its first 17 bytes in Kafka's order. A length
/// below the minimum or an unknown magic gives CorruptMessage. A missing, truncated or second batch, or magic 0 or 1,
/// gives InvalidRecord. Ignores fewer than 12 trailing bytes.
[[nodiscard]] Result<record::RecordBatchView> onlyBatch(const Buffer& bytes);

/// Checks batches as Kafka's broker does, in the same order and with the same error codes; see the table in
/// log/README.md. `name` identifies the partition in messages. Sets timestamps, and converts a client's batch to the
/// topic's codec; offsets are assigned later. Threading: any thread.
[[nodiscard]] BatchValidation validateForAppend(const Buffer& bytes, const AppendOptions& options,
                                                const LogConfig& config, std::string_view name);

}  // namespace klamm::broker::log
