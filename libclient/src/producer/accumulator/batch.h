#pragma once
// One batch of one partition, from the first record to the last callback.

#include <klamm/detail/producer_backend.h>

#include <atomic>
#include <compare>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "base/state_table.h"
#include "base/uuid.h"
#include "producer/accumulator/record_callbacks.h"
#include "record/batch_builder.h"

namespace klamm::producer {

struct BatchQueue;

/// The error of records that are dropped because their transaction will not commit (KIP-654).
inline constexpr ErrorCode kDroppedRecord = ErrorCode::TransactionAborted;

/// Producer id and epoch from InitProducerId. Threading: value type.
struct ProducerIdentity {
  std::int64_t id = record::kNoProducerId;
  std::int16_t epoch = record::kNoProducerEpoch;
  [[nodiscard]] bool valid() const noexcept { return id != record::kNoProducerId; }
  friend bool operator==(const ProducerIdentity&, const ProducerIdentity&) = default;
};

/// A batch's position within its partition. The parts of a split batch keep its number. Threading: value type.
struct BatchOrder {
  std::uint64_t number = 0;
  std::int32_t firstRecord = 0;  ///< index in the original batch
  friend auto operator<=>(const BatchOrder&, const BatchOrder&) = default;
};

/// Whether a batch has a job of the BatchCompressor. It is Over once the job has begun, or the sender has taken the
/// batch.
enum class JobState : std::uint8_t { None, Waiting, Over };

enum class BatchState : std::uint8_t { Open, Compressing, Queued, InFlight, Recalled, Done };

///     Open, Queued       -> Compressing   its job borrows the builder
///     Open, Compressing  -> Queued        the batch is about to be split or is a part, or the builder is back
///     Open, Queued       -> InFlight      the sender drains it
///     InFlight           -> Recalled      an earlier batch is retried; if not yet written, this one is left out
///     InFlight, Recalled -> Queued        it returns to its queue, ahead of newer batches
///     Open, Compressing, Queued, InFlight, Recalled -> Done   it has a result; a connection may still hold its bytes
inline constexpr auto kBatchStates = [] {
  using S = BatchState;
  return StateTable<S, 6>("Batch", {{S::Open, "Open", {S::Compressing, S::Queued, S::InFlight, S::Done}},
                                    {S::Compressing, "Compressing", {S::Queued, S::Done}},
                                    {S::Queued, "Queued", {S::Compressing, S::InFlight, S::Done}},
                                    {S::InFlight, "InFlight", {S::Recalled, S::Queued, S::Done}},
                                    {S::Recalled, "Recalled", {S::Queued, S::Done}},
                                    {S::Done, "Done", {}}});
}();

/// One record that is sent in place of its batch, under the batch's first sequence. The response shows whether the
/// broker has the batch; see BatchSplitter. Threading: as for its batch.
struct Probe {
  std::int32_t index = 0;  ///< of the record. The broker has refused those before it.
  Error refusal = {};      ///< why it refused them
  BufferChain encoded = {};
};

/// Only an Open batch accepts records.
///
/// Threading: the queue's lock guards a batch until it is drained. After that, the sender's lock guards `callbacks` and
/// the sequence fields. `builder` and the encoded bytes belong to the thread that drives the sender. Any thread may
/// read the state.
struct Batch {
 private:
  std::atomic<BatchState> state_ = BatchState::Open;  // first, to share a cache line with what an append needs

 public:
  Batch(BatchQueue& inQueue, record::BatchMemory memory, TimePoint now)
      : queue(inQueue), builder(std::move(memory)), createdAt(now) {}

  BatchQueue& queue;
  record::BatchBuilder builder;
  std::size_t sizeLimit = 0;  ///< while it is open; reconsidered whenever a record does not fit
  bool isFilled = false;      ///< it has reached batch.size
  std::uint32_t waiters = 0;  ///< threads that blocked on the futures of its records while it was open
  RecordCallbacks callbacks = {};
  TimePoint createdAt;
  BatchOrder order = {};
  std::uint64_t generation = 0;  ///< for flush()

  BufferChain encoded = {};
  std::int32_t count = 0;                            ///< record count; set when drained
  std::size_t size = 0;                              ///< actual or estimated size of `encoded`; set when drained
  std::size_t plainSize = 0;                         ///< size without compression; set when drained
  bool isGrown = false;                              ///< it has more records than batch.size allows; set when drained
  std::int64_t maxTimestamp = record::kNoTimestamp;  ///< set when drained
  ProducerIdentity identity = {};
  std::int32_t baseSequence = record::kNoSequence;
  std::uint64_t sequencedIndex = 0;  ///< among the partition's sequenced batches
  ProducerIdentity encodedIdentity = {};
  std::int32_t encodedSequence = record::kNoSequence;
  bool maybeWritten = false;          ///< an earlier attempt of this sequence may have been stored
  std::int32_t disconnects = 0;       ///< consecutive attempts of this grown batch at which the connection was closed
  bool mayBeTooLarge = false;         ///< it is grown, and has timed out or lost its connection repeatedly
  std::unique_ptr<Probe> probe = {};  ///< if set, attempts send only this
  bool isFoundStored = false;         ///< a probe has just shown that, so this attempt only fetches the acknowledgement
  JobState job = JobState::None;      ///< guarded by the queue's lock
  std::int32_t attempts = 0;
  std::int32_t markerWaits = 0;  ///< attempts that only waited for the previous transaction; not limited by `retries`
  std::int32_t unsentAttempts = 0;  ///< attempts that were never sent; not limited by `retries` either
  Error lastFailure = {};           ///< the reason for the last retry
  TimePoint drainedAt = {};
  TimePoint retryAt = {};
  std::int32_t attemptedLeaderEpoch = -1;  ///< always -1 before Kafka 2.4
  Uuid topicId = {};                       ///< the topic id used in the last attempt

  [[nodiscard]] bool is(BatchState state) const noexcept { return state_.load(std::memory_order_relaxed) == state; }
  void moveTo(BatchState state) noexcept { kBatchStates.check(state_.exchange(state), state); }
  [[nodiscard]] bool onWire() const noexcept { return is(BatchState::InFlight) || is(BatchState::Recalled); }
  /// Also works for an open batch. Does not touch a drained batch's builder, which another thread may be encoding.
  [[nodiscard]] std::int32_t recordCount() const noexcept { return count != 0 ? count : builder.count(); }
  [[nodiscard]] bool hasSequence() const noexcept { return baseSequence != record::kNoSequence; }
  /// Returns what an attempt adds to its request. For a probe, that is an estimate.
  [[nodiscard]] std::size_t attemptSize() const noexcept {
    return probe ? size / static_cast<std::size_t>(count) : size;
  }
  [[nodiscard]] bool inRetry() const noexcept { return attempts > 0; }
  [[nodiscard]] std::int32_t lastSequence() const noexcept {
    return record::incrementSequence(baseSequence, count - 1);
  }
};

/// A batch's result, to be passed to its callbacks with no locks held. Threading: one thread.
struct Completion {
  struct RecordError {
    std::int32_t batchIndex;
    std::string message;
  };

  const BatchQueue* queue = nullptr;
  RecordCallbacks callbacks = {};
  std::uint64_t generation = 0;
  std::int32_t records = 0;  ///< with or without a callback; set if the batch failed
  BatchOrder order = {};     ///< Batch::order, if the batch was acknowledged
  Error error = {};
  std::int64_t baseOffset = -1;
  std::int64_t logAppendTime = record::kNoTimestamp;
  /// Per-record errors (KIP-467).
  std::vector<RecordError> recordErrors = {};

  /// Runs every callback, and logs those that throw. Returns true if the batch failed and a record had no callback.
  [[nodiscard]] bool run(const Log& log) noexcept;
};

}  // namespace klamm::producer
