// Ends a batch with a success or a failure, or returns it to its queue for a retry. It corresponds to completeBatch(),
// failBatch() and reenqueueBatch() of Java's Sender. It runs under the sender's lock, so it only collects the
// callbacks, and SenderDriver runs them.
//
// Invariants:
// - A batch gives up its callbacks exactly once, when it becomes Done. Nothing may throw after that, or they would be
//   lost.
// - With idempotence, a partition's successes are reported in record order. An acknowledgement can overtake an earlier
//   batch, as after a leader change. It is then held until that batch has a result.
// - The transaction learns of a failure before the callbacks run, so it cannot commit without that record.

#include "producer/sender/batch_completer.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "base/format.h"
#include "client/errors/cause.h"
#include "producer/sender/produce_request.h"
#include "protocol/releases.h"

namespace klamm::producer {
namespace {

/// Names the setting to change, for two errors that old brokers and old message formats cause. An error with a context
/// already explains itself.
Error withAdviceForOldBrokers(const Error& error, const ProducerSettings& settings) {
  if (error.code() == ErrorCode::UnsupportedForMessageFormat && settings.idempotent) {
    return {error.code(),
            "idempotence and transactions need message.format.version 0.11 or later; raise it for the topic, or set "
            "enable.idempotence=false"};
  }
  if (error.code() == ErrorCode::UnsupportedCompressionType && error.context().empty() &&
      settings.compression.type == compress::CompressionType::Zstd) {
    return {error.code(), "compression.type=zstd needs " +
                              protocol::releasesWith(protocol::ApiKey::Produce, kFirstVersionWithZstd) +
                              ", also in the broker's inter.broker.protocol.version"};
  }
  return error;
}

bool hasUnfinishedBatchBefore(const PartitionSendState& state, BatchOrder order) {
  return !state.sequences.inFlight.empty() && state.sequences.inFlight.front()->order < order;
}

}  // namespace

bool hasNewerLeader(const Batch& batch) noexcept {
  return stateOf(batch.queue).leaderEpoch > batch.attemptedLeaderEpoch;
}

BatchCompleter::BatchCompleter(RecordAccumulator& accumulator, IdempotentState& idempotence,
                               TransactionDriver* transactions, client::StallLog& stalls, const Clock& clock,
                               Random& random)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      idempotence_(idempotence),
      transactions_(transactions),
      stalls_(stalls),
      clock_(clock),
      random_(random) {}

void BatchCompleter::noteAccepted(const Batch& batch) {
  // This only decides how large the next batch may grow, and whether another may follow it before its response.
  if (!settings_.growsBatches()) return;
  PartitionSendState& state = stateOf(batch.queue);
  state.acknowledgedAt = clock_.now();
  state.acknowledgedTimestamp = batch.maxTimestamp;
  batch.queue.topic.limit.onAccepted(batch.plainSize, state.acknowledgedAt);
}

void BatchCompleter::succeed(Batch& batch, const PartitionResponse& response, SenderActions& actions) {
  // DUPLICATE_SEQUENCE_NUMBER comes without an offset. An offset from a faulty broker also counts as unknown if the
  // offsets of the later records would overflow.
  const bool isUnknown = response.errorCode != ErrorCode::None || response.baseOffset > INT64_MAX - batch.count;
  const std::int64_t baseOffset = isUnknown ? -1 : response.baseOffset;
  if (!stalls_.isEmpty()) stalls_.succeed(subjectOf(batch.queue), clock_.now());

  if (settings_.idempotent) {
    idempotence_.onSuccess(stateOf(batch.queue).sequences, batch, baseOffset);
    // The topic was recreated while the batch was in flight. The acknowledgement may come from the former topic, so it
    // does not show that the new log knows this producer.
    if (batch.topicId != batch.queue.topic.id) idempotence_.onNewTopic(stateOf(batch.queue).sequences);
  }

  Completions& list = hasUnfinishedBatchBefore(stateOf(batch.queue), batch.order) ? held_ : actions.completions;
  Completion& completion = list.emplace_back();  // may throw, so the batch keeps its callbacks until here
  batch.moveTo(BatchState::Done);
  completion = {.queue = &batch.queue,
                .callbacks = std::move(batch.callbacks),
                .generation = batch.generation,
                .order = batch.order,
                .baseOffset = baseOffset,
                .logAppendTime = response.logAppendTimeMs};
}

void BatchCompleter::releaseHeld(SenderActions& actions) {
  const auto released = std::partition(held_.begin(), held_.end(), [](const Completion& held) {
    return hasUnfinishedBatchBefore(stateOf(*held.queue), held.order);
  });
  std::sort(released, held_.end(), [](const Completion& a, const Completion& b) { return a.order < b.order; });
  actions.completions.insert(actions.completions.end(), std::make_move_iterator(released),
                             std::make_move_iterator(held_.end()));
  held_.erase(released, held_.end());
}

std::optional<Completion> BatchCompleter::takeHeld() {
  for (Completion& held : held_) {
    // An earlier call has taken these callbacks, or there were none.
    if (held.callbacks.empty()) continue;
    return std::move(held);  // the broker has these records
  }
  return std::nullopt;
}

void BatchCompleter::failBatch(Batch& batch, Error error, bool maybeWritten, SenderActions& actions) {
  bool endsProducer = false;
  if (transactions_ != nullptr) endsProducer = transactions_->onRecordFailed(error, batch.hasSequence());
  // Tell the application that this producer will send nothing more, whatever the error's code suggests.
  if (endsProducer || fatal_) error = error.asFatal();

  // A batch that was never drained has no sequence, and leaves no gap. If one may be stored, we do not know which
  // sequence the broker expects next, so new batches must wait until that is resolved.
  if (settings_.idempotent && batch.hasSequence()) {
    maybeWritten = maybeWritten || batch.maybeWritten;  // by an earlier attempt
    if (maybeWritten) idempotence_.markUnresolved(stateOf(batch.queue).sequences, batch);
    idempotence_.onFailure(stateOf(batch.queue).sequences, batch, error.code(), maybeWritten);
  }

  Completion& completion = actions.completions.emplace_back();
  completion = finishWith(batch, std::move(error));

  // Users choose one request in flight for strict order. Send nothing until the callbacks have run, because they may
  // close the producer so that no later record is stored after this gap.
  if (settings_.maxInFlight == 1) {
    isPaused_ = true;
    actions.needsResume = true;
  }
}

std::unique_ptr<Batch> BatchCompleter::failFirst(BatchQueue& queue, Error error, SenderActions& actions) {
  // A queued batch with a sequence was drained before, so the broker may have it.
  failBatch(*queue.batches.front(), std::move(error), queue.batches.front()->hasSequence(), actions);
  std::unique_ptr<Batch> failed = std::move(queue.batches.front());
  queue.batches.pop_front();
  accumulator_.markChanged(queue);
  return failed;
}

Completion BatchCompleter::finishWith(Batch& batch, Error error) noexcept {
  batch.moveTo(BatchState::Done);
  std::erase(stateOf(batch.queue).sequences.inFlight, &batch);
  // Records that an abort has dropped do not count as errors in the metrics.
  if (error.code() != kDroppedRecord)
    batch.queue.topic.counts.errors += static_cast<std::uint64_t>(batch.recordCount());
  return {.queue = &batch.queue,
          .callbacks = std::move(batch.callbacks),
          .generation = batch.generation,
          .records = batch.recordCount(),
          .error = std::move(error)};
}

void BatchCompleter::retry(std::unique_ptr<Batch>&& batch, const Error& error, SenderActions& actions) {
  ++batch->attempts;
  // The topic may have been idle for metadata.max.idle.ms, and we need its metadata to find the new leader.
  actions.topicsInUse.insert(&batch->queue.topic);
  if (settings_.idempotent) idempotence_.recallLaterBatches(stateOf(batch->queue).sequences, *batch);

  batch->queue.topic.counts.retries += static_cast<std::uint64_t>(batch->count);
  batch->lastFailure = error;
  if (error.code() != ErrorCode::OutOfOrderSequenceNumber)  // that is only the result of an earlier batch's failure
    stalls_.fail(subjectOf(batch->queue), error, clock_.now(), {.node = stateOf(batch->queue).leader});

  // A backoff gives the cluster time to elect a leader. If we know a newer one already, there is no need (KIP-951).
  batch->retryAt = hasNewerLeader(*batch) ? clock_.now() : clock_.now() + backoff(batch->attempts);
  // ConcurrentTransactions means that the previous transaction's markers are still being written, and the batches sent
  // after the rejected one then get OutOfOrderSequenceNumber. That is brief and can precede any transaction, so these
  // attempts have a short backoff and do not count towards `retries`.
  if (transactions_ != nullptr &&
      (error.code() == ErrorCode::ConcurrentTransactions || error.code() == ErrorCode::OutOfOrderSequenceNumber)) {
    const ExponentialBackoff brief{kMarkerBackoff, settings_.retryBackoff};
    ++batch->markerWaits;
    batch->retryAt = clock_.now() + brief.after(static_cast<std::uint32_t>(batch->markerWaits), random_);
  }
  requeue(std::move(batch));
}

void BatchCompleter::requeue(std::unique_ptr<Batch>&& batch) {
  KLAMM_CHECK(batch->onWire());
  BatchQueue& queue = batch->queue;
  const SpinGuard guard(queue.lock);
  Batch& returned = *batch;
  queue.insertInOrder(std::move(batch));
  returned.moveTo(BatchState::Queued);
  accumulator_.markChanged(queue);
}

Error BatchCompleter::describe(const Batch& batch, const Error& error) const {
  const std::string& topic = batch.queue.topic.name;
  return client::withTopic(
      client::errorAbout(withAdviceForOldBrokers(error, settings_), formatted("{}-{}", topic, batch.queue.partition)),
      topic);
}

Duration BatchCompleter::backoff(std::int32_t attempts) {
  const ExponentialBackoff backoff{settings_.retryBackoff, settings_.retryBackoffMax};
  return backoff.after(static_cast<std::uint32_t>(attempts), random_);
}

}  // namespace klamm::producer
