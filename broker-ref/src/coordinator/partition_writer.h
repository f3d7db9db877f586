#pragma once
// The interface between a coordinator and the log that stores its state.

#include <cstdint>
#include <functional>

#include "base/buffer.h"
#include "base/result.h"
#include "log/transaction_marker.h"
#include "record/batch.h"

namespace klamm::broker::coordinator {

/// Receives a partition's commit progress. Threading: the partition's loop.
class CommitListener {
 public:
  virtual ~CommitListener() = default;
  /// Everything below `offset` is committed. May be called before append() returns.
  virtual void onCommitted(std::int64_t offset) = 0;
  /// A transaction marker has been appended at `offset`.
  virtual void onMarker(const log::TransactionMarker& marker, std::int64_t offset) = 0;
  /// This broker lost the leadership, or the partition was deleted. Uncommitted records may be lost.
  virtual void onLost() = 0;
};

using BatchVisitor = std::function<Status(const record::RecordBatchView&)>;

/// Writes and reads the partitions of one internal topic for the coordinators that store their state there.
///
///     append(batch of 2) -> 12        in the log at [10, 12)      onCommitted(12): the high watermark has passed it
///     append(batch)      -> an error  e.g. too large: nothing is in the log
///
/// Threading: a partition is used only on the loop that owns its coordinator.
class PartitionWriter {
 public:
  virtual ~PartitionWriter() = default;

  /// Appends one batch (its base offset and leader epoch are filled in); returns the offset after it. A failure means
  /// that nothing was written. A batch needs a `guard` from the TransactionVerifier to open a transaction.
  [[nodiscard]] virtual Result<std::int64_t> append(std::int32_t partition, const Buffer& batch,
                                                    std::uint64_t guard = 0) = 0;

  /// Sets the partition's listener and reports the current commit offset to it. Null removes the listener.
  virtual void listen(std::int32_t partition, CommitListener* listener) = 0;

  /// Visits about `maxBytes` of batches, and at least one, starting with the batch that contains `offset`. Returns the
  /// next offset, which equals `offset` at the log end. Stops at the first error from `visit` and returns it.
  [[nodiscard]] virtual Result<std::int64_t> read(std::int32_t partition, std::int64_t offset, std::size_t maxBytes,
                                                  const BatchVisitor& visit) = 0;

  /// Returns the first offset that is still in the log. Loading starts there.
  [[nodiscard]] virtual Result<std::int64_t> logStartOffset(std::int32_t partition) = 0;

  /// Returns the size of the largest batch that append() accepts (max.message.bytes of the topic).
  [[nodiscard]] virtual std::size_t maxBatchBytes(std::int32_t partition) const = 0;
};

}  // namespace klamm::broker::coordinator
