#pragma once
// Gives batches their results, or returns them to their queues.

#include <cstdint>
#include <memory>
#include <optional>

#include "base/random.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/sender/idempotent_state.h"
#include "producer/sender/sender_state.h"
#include "producer/transaction/transaction_driver.h"
#include "protocol/00_produce.h"

namespace klamm::producer {

using PartitionResponse = protocol::ProduceResponse::PartitionProduceResponse;

/// Returns true if the partition has had an election since the batch was sent. Its retry needs no backoff (KIP-951).
[[nodiscard]] bool hasNewerLeader(const Batch& batch) noexcept;

/// Keeps the sequences and the transaction in step with each result, and a partition's acknowledgements in order.
/// Threading: guarded by the sender's lock.
class BatchCompleter {
 public:
  BatchCompleter(RecordAccumulator& accumulator, IdempotentState& idempotence, TransactionDriver* transactions,
                 client::StallLog& stalls, const Clock& clock, Random& random);

  /// Records what an acknowledgement shows about the topic's size limit, and that the broker knows the producer.
  void noteAccepted(const Batch& batch);
  /// Ends the batch. Holds its callbacks back while an earlier batch of its partition has no result.
  void succeed(Batch& batch, const PartitionResponse& response, SenderActions& actions);
  /// Moves the held callbacks that need not wait any longer to `actions`.
  void releaseHeld(SenderActions& actions);
  /// Takes the callbacks of one held batch, whatever it waits for. Allocates nothing.
  [[nodiscard]] std::optional<Completion> takeHeld();
  void failBatch(Batch& batch, Error error, bool maybeWritten, SenderActions& actions);
  /// Fails the first batch and takes it out of the queue.
  std::unique_ptr<Batch> failFirst(BatchQueue& queue, Error error, SenderActions& actions) KLAMM_REQUIRES(queue.lock);
  /// Ends the batch and takes its callbacks.
  [[nodiscard]] Completion finishWith(Batch& batch, Error error) noexcept;
  /// Counts a failed attempt, and requeues the batch with a backoff.
  void retry(std::unique_ptr<Batch>&& batch, const Error& error, SenderActions& actions);
  void requeue(std::unique_ptr<Batch>&& batch);
  /// Adds the batch's partition to an error.
  [[nodiscard]] Error describe(const Batch& batch, const Error& error) const;
  [[nodiscard]] Duration backoff(std::int32_t attempts);

  /// Returns why the sender has stopped, if it has. All failures are fatal from then on.
  [[nodiscard]] const std::optional<Error>& fatalError() const noexcept { return fatal_; }
  void setFatalError(const Error& error) { fatal_ = error; }
  /// Returns true from a failure until resume(), if only one request may be in flight.
  [[nodiscard]] bool isPaused() const noexcept { return isPaused_; }
  void resume() noexcept { isPaused_ = false; }

 private:
  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  IdempotentState& idempotence_;
  TransactionDriver* const transactions_;  ///< null without transactional.id
  client::StallLog& stalls_;
  const Clock& clock_;
  Random& random_;

  /// Acknowledgements that overtook an earlier batch. IdempotentState::mayDrain() allows at most four per partition.
  Completions held_;
  std::optional<Error> fatal_;
  bool isPaused_ = false;
};

}  // namespace klamm::producer
