#pragma once
// Keeps large batches from failing, duplicating or reordering records.

#include <cstddef>
#include <cstdint>
#include <memory>

#include "base/logging.h"
#include "producer/sender/batch_completer.h"

namespace klamm::producer {

/// Decides when to split a batch, and runs each partition's ReplicationWait.
///
/// A grown batch is split although it may be stored, or may still arrive, in two cases: its broker has had a setback
/// (see RequestLimit), or its retry is "too large", which a broker checks before it looks for a duplicate. The parts
/// keep their sequences, so the broker stores either them or the whole. The first part tells which:
///
///     accepted       the whole was not stored, and a late copy is out of order; the other parts follow
///     out of order   the leader has the whole; once that is replicated, all parts succeed without an offset
///     invalid        the next part takes its sequence, and tells instead
///
/// "Out of order" has other explanations: an abandoned batch, an unclean election, or a broker that forgot the
/// producer. So the leader is asked for its last sequence. If doubt remains, all parts fail.
///
/// Kafka's producer would renumber the parts and write them again. We do the same for a batch that did not grow.
/// Threading: guarded by the sender's lock.
class BatchSplitter {
 public:
  BatchSplitter(RecordAccumulator& accumulator, IdempotentState& idempotence, BatchCompleter& completer,
                client::StallLog& stalls, const Clock& clock, const Log& log);

  /// Sets the sizes and the latest timestamp of a batch that has never been sent.
  void summarize(Batch& batch) const noexcept;
  [[nodiscard]] bool goesAlone(const Batch& batch, TimePoint now) const noexcept;
  /// Tells the broker's RequestLimit how the request ended. `error` is that of the connection, if any.
  void learnLimit(DrainedRequest& request, ErrorCode error);
  [[nodiscard]] bool needsSplit(const Batch& first, const BrokerState& node) const noexcept;
  /// Splits the queue's first batch to the size that its topic and its broker allow.
  void splitFirst(BatchQueue& queue, Batch& first, const BrokerState& node);
  /// Splits a rejected batch if smaller ones may be accepted. Returns true if it took the batch.
  [[nodiscard]] bool splitRejected(std::unique_ptr<Batch>& batch, ErrorCode error, SenderActions& actions);
  /// Handles OutOfOrderSequenceNumber for a part whose whole may be stored. Returns true if it did.
  [[nodiscard]] bool resolveWhole(std::unique_ptr<Batch>& part, const Error& error, SenderActions& actions);
  /// Requests the next lookup of the queue's ReplicationWait, if it is due. Returns when to call this again.
  TimePoint continueWait(BatchQueue& queue, TimePoint now, SenderActions& actions);
  void onLookup(BatchQueue& queue, const Result<protocol::ListOffsetsResponse>& result, SenderActions& actions);
  void onLookup(BatchQueue& queue, const Result<protocol::OffsetForLeaderEpochResponse>& result,
                SenderActions& actions);
  void onLookup(BatchQueue& queue, const Result<protocol::DescribeProducersResponse>& result, SenderActions& actions);

 private:
  /// Returns the size before compression up to which a grown batch is sent whole.
  [[nodiscard]] std::size_t allowedSize(const Topic& topic, const BrokerState& node) const noexcept;
  /// Queues the parts of `whole`. Returns their number, or 0 if it cannot be split.
  [[nodiscard]] std::size_t split(Batch& whole, std::size_t limit);
  void beginWait(std::unique_ptr<Batch>&& part, const Error& error, SenderActions& actions);
  /// Returns the part that the queue's ReplicationWait is for, or null if it has expired.
  [[nodiscard]] Batch* waitingPart(BatchQueue& queue);
  /// Returns true if the leader, whose last sequence is `last`, has the batch that `part` came from.
  [[nodiscard]] bool hasWhole(const Batch& part, const ReplicationWait& wait, const Result<std::int32_t>& last) const;
  void succeedParts(BatchQueue& queue, std::int32_t wholeEnd, SenderActions& actions);
  /// Fails the queued parts of a batch that may or may not be stored.
  void failParts(BatchQueue& queue, std::int32_t wholeEnd, const Error& error, SenderActions& actions);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  IdempotentState& idempotence_;
  BatchCompleter& completer_;
  client::StallLog& stalls_;
  const Clock& clock_;
  const Log& log_;
};

}  // namespace klamm::producer
