#pragma once
// The records of one partition, as its leader holds them.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/buffer.h"
#include "base/buffer_chain.h"
#include "record/batch_header.h"

namespace klamm::sim {

/// Batches up to the high watermark are on all in-sync replicas; those above it may be lost with the leader.
/// Threading: only the simulation's thread.
class PartitionLog {
 public:
  struct Batch {
    record::BatchHeader header;
    Buffer bytes;
    /// True if the batch arrived late on a closed connection. By then, a copy of this or an earlier batch had been
    /// rejected as out of order.
    bool isLateCopy = false;
  };
  struct Appended {
    ErrorCode error = ErrorCode::None;
    std::int64_t baseOffset = -1;
  };
  /// Like Kafka's ProducerStateManager, skips a duplicate of the producer's last five batches and rejects a sequence
  /// gap. `isAbandoned` means that the batch's connection is closed.
  [[nodiscard]] Appended append(BytesView batch, std::int32_t leaderEpoch, bool isAbandoned);
  void replicate(std::int64_t upTo) noexcept { highWatermark_ = std::max(highWatermark_, std::min(upTo, end_)); }
  /// Notes a batch that exceeded max.message.bytes. An earlier or later attempt may still be in the log.
  void rejectAsTooLarge(BytesView batch) { tooLarge_.insert(record::computeCrc(batch)); }
  [[nodiscard]] bool wasTooLarge(const record::BatchHeader& batch) const { return tooLarge_.contains(batch.crc); }
  [[nodiscard]] bool wasOutOfOrder(const record::BatchHeader& batch) const { return outOfOrder_.contains(batch.crc); }
  [[nodiscard]] std::size_t tooLargeBatches() const noexcept { return tooLarge_.size(); }

  /// Called before a leader is replaced. Its high watermark no longer moves.
  void endEpoch(std::int32_t epoch) { deposed_[epoch] = highWatermark_; }
  /// Returns the high watermark as the leader of this epoch sees it.
  [[nodiscard]] std::int64_t highWatermarkIn(std::int32_t epoch) const {
    const auto at = deposed_.find(epoch);
    return at == deposed_.end() ? highWatermark_ : at->second;
  }
  /// Truncates to the high watermark.
  void truncate();
  /// Notes a batch that a deposed leader accepted. It never reaches the log.
  void lose(Buffer batch) { lost_.push_back(std::move(batch)); }
  /// Returns the batches that were lost with a leader.
  [[nodiscard]] const std::vector<Buffer>& lost() const noexcept { return lost_; }

  /// Returns whole batches from the one containing `offset`, up to `limit` and `maxBytes`. With `atLeastOne`, the first
  /// batch may exceed `maxBytes`.
  [[nodiscard]] BufferChain read(std::int64_t offset, std::int64_t limit, std::size_t maxBytes, bool atLeastOne) const;
  [[nodiscard]] std::int64_t start() const noexcept { return start_; }
  /// Moves the start forward. batches() keeps the older records, for the checks.
  void deleteBefore(std::int64_t offset) noexcept { start_ = std::max(start_, offset); }
  [[nodiscard]] std::int64_t end() const noexcept { return end_; }
  [[nodiscard]] std::int64_t highWatermark() const noexcept { return highWatermark_; }
  [[nodiscard]] const std::vector<Batch>& batches() const noexcept { return batches_; }

  struct EpochEnd {
    std::int32_t epoch = -1;
    std::int64_t offset = -1;
  };
  /// Returns the largest epoch at or below `epoch`, and its end offset.
  [[nodiscard]] EpochEnd endOf(std::int32_t epoch, std::int32_t currentEpoch) const;
  /// Returns the epoch in which the record at this offset was written, or `otherwise`.
  [[nodiscard]] std::int32_t epochAt(std::int64_t offset, std::int32_t otherwise) const;

 private:
  [[nodiscard]] std::vector<const record::BatchHeader*> lastOf(std::int64_t producerId) const;
  [[nodiscard]] bool followsLateCopy(const record::BatchHeader& batch) const;
  /// Returns the result for a batch that must not be written.
  [[nodiscard]] std::optional<Appended> checkSequence(const record::BatchHeader& batch) const;

  std::vector<Batch> batches_;
  std::vector<Buffer> lost_;
  std::set<std::uint32_t> outOfOrder_;            ///< checksums of rejected batches
  std::set<std::uint32_t> tooLarge_;              ///< the same
  std::map<std::int32_t, std::int64_t> deposed_;  ///< high watermarks by leader epoch
  std::int64_t start_ = 0;
  std::int64_t end_ = 0;
  std::int64_t highWatermark_ = 0;
};

}  // namespace klamm::sim
