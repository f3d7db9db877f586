#pragma once
// The records of one partition, as its leader holds them.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "base/buffer.h"
#include "base/parts.h"
#include "record/batch_header.h"

namespace klamm::sim {

/// Batches up to the high watermark are on all replicas in sync; those above it may be lost with the leader.
/// Threading: the World's.
class PartitionLog {
 public:
  struct Batch {
    record::BatchHeader header;
    Buffer bytes;
    /// It came from a closed connection, after a copy of it, or of a batch before it, was refused as out of order.
    bool isLateCopy = false;
  };
  struct Appended {
    ErrorCode error = ErrorCode::None;
    std::int64_t baseOffset = -1;
  };
  /// As Kafka's ProducerStateManager: a batch among the last five of its producer is not written again, one that leaves
  /// a gap is refused. `isAbandoned`: its connection is closed.
  [[nodiscard]] Appended append(BytesView batch, std::int32_t leaderEpoch, bool isAbandoned);
  void replicate(std::int64_t upTo) noexcept { highWatermark_ = std::max(highWatermark_, std::min(upTo, end_)); }
  /// What is above the high watermark is gone.
  void truncate();
  /// A deposed leader has accepted this batch: it never reaches the log.
  void lose(Buffer batch) { lost_.push_back(std::move(batch)); }
  /// The batches that were lost with a leader.
  [[nodiscard]] const std::vector<Buffer>& lost() const noexcept { return lost_; }

  /// Whole batches from the one that holds `offset`, below `limit`, as many as fit; the first one also if it does not,
  /// when there must be one.
  [[nodiscard]] Parts read(std::int64_t offset, std::int64_t limit, std::size_t maxBytes, bool atLeastOne) const;
  [[nodiscard]] std::int64_t start() const noexcept { return 0; }
  [[nodiscard]] std::int64_t end() const noexcept { return end_; }
  [[nodiscard]] std::int64_t highWatermark() const noexcept { return highWatermark_; }
  [[nodiscard]] const std::vector<Batch>& batches() const noexcept { return batches_; }

  struct EpochEnd {
    std::int32_t epoch = -1;
    std::int64_t offset = -1;
  };
  /// The largest epoch up to `epoch` and where it ends.
  [[nodiscard]] EpochEnd endOf(std::int32_t epoch, std::int32_t currentEpoch) const;
  /// The epoch in which the record at this offset was written, or `otherwise`.
  [[nodiscard]] std::int32_t epochAt(std::int64_t offset, std::int32_t otherwise) const;

 private:
  [[nodiscard]] std::vector<const record::BatchHeader*> lastOf(std::int64_t producerId) const;
  [[nodiscard]] bool followsLateCopy(const record::BatchHeader& batch) const;
  /// The answer to a batch that is not to be written.
  [[nodiscard]] std::optional<Appended> judge(const record::BatchHeader& batch) const;

  std::vector<Batch> batches_;
  std::vector<Buffer> lost_;
  std::set<std::uint32_t> outOfOrder_;  ///< checksums of refused batches
  std::int64_t end_ = 0;
  std::int64_t highWatermark_ = 0;
};

}  // namespace klamm::sim
