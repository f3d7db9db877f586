#pragma once
// Keeps grown batches within what their topic and their link can take.

#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/logging.h"
#include "producer/sender/batch_completer.h"

namespace klamm::producer {

/// Returns how much longer than request.timeout.ms the request may take. That is zero unless it has a batch that a
/// probe has found stored.
[[nodiscard]] Duration extraTimeFor(const DrainedRequest& request) noexcept;

/// Decides when to split a batch, and when nothing may follow it.
///
/// A broker recognizes a duplicate only by its exact first and last sequence. So an idempotent batch that may be stored
/// cannot simply be split. If it must get smaller, its first record goes ahead as a probe, under the same sequence:
///
///     probe --stored--------> the batch was not, and never can be: split it, and send the other records
///           --out of order--> the batch is stored: send it unchanged, and the broker acknowledges the duplicate
///           --refused-------> that record is too large or invalid by itself: the next one is the probe
///
/// If the broker refuses the duplicate, the topic's limit was lowered, and the batch fails although it may be stored.
/// Threading: guarded by the sender's lock.
class BatchSplitter {
 public:
  BatchSplitter(RecordAccumulator& accumulator, IdempotentState& idempotence, BatchCompleter& completer,
                const Clock& clock, const Log& log);

  /// Sets the sizes and the latest timestamp of a batch that has never been sent.
  void summarize(Batch& batch) const noexcept;
  /// Mutes a partition until the response to this request, if a later batch could otherwise overtake its batch.
  void mutePartitions(const DrainedRequest& request) const noexcept;
  /// Tells the broker's RequestLimit how the request ended. `error` is that of the connection, if any.
  void learnLimit(DrainedRequest& request, ErrorCode error);
  /// Returns true if the batch exceeds what its topic and its broker allow, and was never sent or may be too large.
  [[nodiscard]] bool needsSplit(const Batch& first, const LaneState& node) const noexcept;
  /// Splits the queue's first batch to the size that its topic and its broker allow, or gives it a probe.
  void splitFirst(BatchQueue& queue, Batch& first, const LaneState& node);
  /// Acts on the response if it is for a probe, and says whether the batch is stored. Returns true if it did.
  [[nodiscard]] bool settleProbe(std::unique_ptr<Batch>& batch, const PartitionResponse& response, const Error& error,
                                 SenderActions& actions);
  /// Splits a rejected batch, or gives it a probe, if smaller ones may be accepted. Returns true if it took the batch.
  [[nodiscard]] bool splitRejected(std::unique_ptr<Batch>& batch, ErrorCode error, SenderActions& actions);

 private:
  [[nodiscard]] bool mutesPartition(const Batch& batch, bool isSizeNewToBroker, TimePoint now) const noexcept;
  void learnFromResponse(DrainedRequest& request, TimePoint now) const noexcept;
  void learnFromLoss(DrainedRequest& request, bool isTimeout, TimePoint now) const;
  void startProbe(Batch& batch) const;
  void onProbeStored(std::unique_ptr<Batch>& batch, const PartitionResponse& response, SenderActions& actions);
  /// Returns the size before compression up to which a grown batch is sent without a split.
  [[nodiscard]] std::size_t allowedSize(const Batch& batch, const LaneState& node) const noexcept;
  /// Queues the parts of `original`. Returns their number, or 0 if it cannot be split.
  [[nodiscard]] std::size_t split(Batch& original, std::size_t limit);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  IdempotentState& idempotence_;
  BatchCompleter& completer_;
  const Clock& clock_;
  const Log& log_;
};

}  // namespace klamm::producer
