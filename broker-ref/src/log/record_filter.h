#pragma once
// Removes records from a batch, keeping the offsets of the others.

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "base/result.h"
#include "record/batch.h"

namespace klamm::broker::log {

enum class RecordVerdict : std::uint8_t {
  Remove,
  Keep,
  KeepUntilHorizon,  ///< a tombstone or marker that a later pass may remove
};

/// Rewrites batches for the cleaner. A rewritten batch keeps its offset range, producer, sequence and codec. Each
/// result is valid until the next call. Threading: one thread.
class RecordFilter {
 public:
  using Classifier = std::function<RecordVerdict(const record::RecordView&)>;

  /// A batch that decompresses to more than `maxBytes` fails with MessageTooLarge.
  explicit RecordFilter(std::size_t maxBytes) : maxBytes_(maxBytes) {}
  [[nodiscard]] std::size_t maxBytes() const noexcept { return maxBytes_; }

  /// Returns the batch without the removed records: its own bytes if nothing changes, and no bytes if no record is
  /// left. A batch with a record to keep until the horizon gets `deleteHorizon`, unless it has one already. The caller
  /// must have checked the CRC.
  [[nodiscard]] Result<BytesView> filter(const record::RecordBatchView& batch,
                                         std::optional<std::int64_t> deleteHorizon, const Classifier& classify);
  /// Returns a batch without records that preserves a producer's epoch and sequence.
  [[nodiscard]] BytesView emptied(record::BatchHeader header);
  /// Returns a batch without records that preserves only the offsets and the leader epoch.
  [[nodiscard]] BytesView placeholder(const record::BatchHeader& header);

 private:
  /// Makes the timestamp deltas in records_ relative to `to` instead of `from`.
  void rebase(std::int64_t from, std::int64_t to);
  /// Completes the batch in batch_, whose records follow the space for its header.
  [[nodiscard]] BytesView seal(record::BatchHeader header);

  std::size_t maxBytes_;
  std::vector<std::byte> records_;  ///< the kept records, uncompressed
  std::vector<std::byte> batch_;
};

}  // namespace klamm::broker::log
