// The part of Sender that turns responses and timeouts into batch results.

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <tuple>

#include "base/backoff.h"
#include "base/check.h"
#include "base/simulation.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "producer/sender/produce_request.h"
#include "producer/sender/sender.h"
#include "protocol/releases.h"
#include "record/batch_header.h"

namespace klamm::producer {
namespace {

using protocol::ProduceResponse;

/// Treats a malformed response like a lost one. In both cases we do not know what the broker wrote.
Error transportError(const Error& error) {
  switch (error.code()) {
    case ErrorCode::MalformedResponse:
      return {ErrorCode::NetworkException, error.message()};
    default:
      return error;
  }
}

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

bool hasUnfinishedBatchBefore(const PartitionSendState& state, std::uint64_t order) {
  return !state.sequences.inFlight.empty() && state.sequences.inFlight.front()->order < order;
}

/// Returns null unless the snapshot has the topic's partitions.
std::shared_ptr<const client::TopicMetadata> withPartitions(const client::ClusterSnapshot& snapshot,
                                                            std::string_view topic) {
  const auto at = snapshot.topics.find(topic);
  if (at == snapshot.topics.end() || at->second->error != ErrorCode::None || at->second->partitions.empty())
    return nullptr;
  return at->second;
}

/// Finds a request's batches by partition. A request may have thousands, and the response may list them in any order.
class BatchIndex {
 public:
  BatchIndex(Sender::Request& request, bool byId) {
    entries_.reserve(request.batches.size());
    for (auto& batch : request.batches) {
      const BatchQueue& queue = batch->queue;
      entries_.emplace_back(
          Key{queue.partition, byId ? batch->topicId : Uuid(), byId ? "" : std::string_view(queue.topic.name)}, &batch);
    }
    std::sort(entries_.begin(), entries_.end());
  }

  /// Returns null if the request has no such batch, or no longer has it.
  [[nodiscard]] std::unique_ptr<Batch>* find(const ProduceResponse::TopicProduceResponse& topic,
                                             std::int32_t partition) const {
    const Key key{partition, topic.name.empty() ? topic.topicId : Uuid(), topic.name};
    const auto at =
        std::partition_point(entries_.begin(), entries_.end(), [&key](const auto& entry) { return entry.first < key; });
    return at != entries_.end() && at->first == key && *at->second != nullptr ? at->second : nullptr;
  }

 private:
  using Key = std::tuple<std::int32_t, Uuid, std::string_view>;
  std::vector<std::pair<Key, std::unique_ptr<Batch>*>> entries_;
};

}  // namespace

void Sender::onResponse(Request& request, const Result<ProduceResponse>& result, Actions& actions) {
  if (request.unsent) return;
  measure(request, result);
  learnLimit(request, result ? ErrorCode::None : result.error().code());
  if (result) {
    request.node->backpressure.onResponse(request.bytes());
    if (request.smallInFlight > 0)
      request.node->window.onResponse(clock_.now() - request.sentAt, request.smallInFlight);
    if (transactions_ != nullptr) transactions_->onProduced(request.sentAt);
    readResponse(request, *result, actions);
  } else {
    const Error error = transportError(result.error());
    const bool mayHaveMoved = error.code() != ErrorCode::Closed;  // a timeout may also mean a new leader
    if (mayHaveMoved) actions.metadataUpdate = "a Produce request got no response";
    for (auto& batch : request.batches) {
      // An attempt that was never written is free. But retries=0 promises order, and a later batch may have passed it.
      if ((!request.isWritten && settings_.retries > 0) || client::isAuthenticationFailure(error))
        ++batch->unsentAttempts;
      endAttempt(std::move(batch), {}, error, actions);
    }
  }
  endRequest(request);
  releaseHeld(actions);
}

void Sender::measure(const Request& request, const Result<ProduceResponse>& result) {
  const TimePoint now = clock_.now();
  const auto recordBytes = [](std::size_t size) { return static_cast<double>(size - record::BatchHeader::kSize); };
  std::int32_t records = 0;
  for (const auto& batch : request.batches) {
    records += batch->count;
    SendCounts& counts = batch->queue.topic.counts;
    counts.sent += static_cast<std::uint64_t>(batch->count);
    counts.bytes += batch->size;
    metrics_.batchBytes.add(static_cast<double>(batch->size), now);
    metrics_.compressionRate.add(recordBytes(batch->size) / recordBytes(batch->plainSize), now);
    metrics_.queueTime.add(std::max(batch->drainedAt - batch->createdAt, Duration::zero()), now);
  }
  ++metrics_.requests;
  metrics_.requestRecords.add(records, now);
  metrics_.latency.add(now - request.sentAt, now);
  if (result) metrics_.throttleTime.add(result->throttleTimeMs, now);
}

SendReport Sender::metrics() const {
  SendReport report{metrics_};
  for (const Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    report.topics.emplace_back(topic->name, topic->counts);
    report.total.sent += topic->counts.sent;
    report.total.errors += topic->counts.errors;
    report.total.retries += topic->counts.retries;
  }
  return report;
}

void Sender::endRequest(const Request& request) {
  KLAMM_CHECK(request.node->inFlight > 0 && request.node->smallInFlight <= request.node->inFlight);
  --request.node->inFlight;
  request.node->waiters -= request.waiters;
  if (request.waiters > 0)
    request.node->isSlowAndShared =
        request.waiters >= Node::kManyWaiters && clock_.now() - request.sentAt > settings_.linger;
  if (request.smallInFlight > 0) --request.node->smallInFlight;
  request.node->backpressure.setFull(false);
  std::erase_if(inFlight_, [&request](const auto& one) { return one.get() == &request; });
}

void Sender::retryUnsent(Actions& actions) {
  for (std::size_t at = 0; at < inFlight_.size();) {
    const std::shared_ptr<Request> request = inFlight_[at];
    if (!request->unsent) {
      ++at;
      continue;
    }
    const Error error(ErrorCode::NetworkException, "out of memory while sending a request");
    for (auto& batch : request->batches) endAttempt(std::move(batch), {}, error, actions);
    endRequest(*request);
  }
}

void Sender::readResponse(Request& request, const ProduceResponse& response, Actions& actions) {
  if (settings_.acks == Acks::None) {
    for (auto& batch : request.batches) endAttempt(std::move(batch), {.baseOffset = -1}, {}, actions);
    return;
  }
  const BatchIndex index(request, !response.responses.empty() && response.responses.front().name.empty());
  for (const auto& topic : response.responses) {
    for (const auto& partitionResponse : topic.partitionResponses) {
      std::unique_ptr<Batch>* batch = index.find(topic, partitionResponse.index);
      if (batch == nullptr) {
        log_.warn("broker {} returned a partition that was not in the request: '{}'-{}", request.node->id, topic.name,
                  partitionResponse.index);
        continue;
      }
      const Error error = partitionResponse.errorCode == ErrorCode::None
                              ? Error()
                              : Error(partitionResponse.errorCode, partitionResponse.errorMessage.value_or(""));
      endAttempt(std::move(*batch), partitionResponse, error, actions);
    }
  }
  for (auto& batch : request.batches) {
    if (batch == nullptr) continue;
    if (batch->is(BatchState::Recalled)) {  // the batch was omitted from the request
      BatchQueue& queue = batch->queue;
      requeue(std::move(batch));
      --stateOf(queue).inFlight;
      continue;
    }
    endAttempt(std::move(batch), {}, Error(ErrorCode::NetworkException, "the partition is missing from the response"),
               actions);
  }
}

void Sender::endAttempt(std::unique_ptr<Batch>&& batch,
                        const ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                        Actions& actions) {
  BatchQueue& queue = batch->queue;
  KLAMM_CHECK(stateOf(queue).inFlight > 0);
  if (settings_.idempotent) idempotence_.onReturn(*batch, error.code());
  if (!batch->is(BatchState::Done))
    completeOrRetry(batch, partitionResponse, error,
                    actions);  // otherwise it expired in flight and was already reported
  batch.reset();
  --stateOf(queue).inFlight;
}

void Sender::completeOrRetry(std::unique_ptr<Batch>& batch,
                             const ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                             Actions& actions) {
  BatchQueue& queue = batch->queue;
  const ErrorCode code = error.code();
  const client::Reaction reaction = client::reactionTo(protocol::ApiKey::Produce, code);
  if (reaction == client::Reaction::Accept) {
    if (error) log_.debug("{}-{}: the broker already has this batch", queue.topic.name, queue.partition);
    noteAccepted(*batch, error ? -1 : partitionResponse.baseOffset);
    succeed(*batch, error ? -1 : partitionResponse.baseOffset, partitionResponse.logAppendTimeMs, actions);
    return;
  }
  if (reaction == client::Reaction::RefreshMetadata)
    actions.metadataUpdate = "Produce returned " + std::string(errorName(code));
  if (splitRejected(batch, code, actions)) return;
  if (code == ErrorCode::OutOfOrderSequenceNumber && resolveWhole(batch, error, actions)) return;
  const bool inTime = clock_.now() - batch->createdAt < settings_.deliveryTimeout;
  const bool retriable = settings_.idempotent ? idempotence_.mayRetry(stateOf(queue).sequences, *batch, code,
                                                                      partitionResponse.logStartOffset)
                                              : client::isRetriableFailure(reaction);
  const bool hasRetries = batch->attempts - batch->markerWaits - batch->unsentAttempts < settings_.retries;
  if (retriable && inTime && hasRetries && !fatal_) {
    retry(std::move(batch), error, actions);
    return;
  }
  std::vector<std::pair<std::int32_t, std::string>> recordErrors;
  for (const auto& record : partitionResponse.recordErrors)
    recordErrors.emplace_back(record.batchIndex, record.batchIndexErrorMessage.value_or("the record is not valid"));
  if (!retriable && client::storedAfter(code) == client::BatchInLog::NotThisTime)
    idempotence_.passOnSequence(stateOf(queue).sequences, *batch);
  // In a transaction that has failed, this code only means that an earlier batch has left a gap.
  const Error dropped =
      transactions_ != nullptr && code == ErrorCode::OutOfOrderSequenceNumber ? transactions_->dropError() : Error();
  failBatch(*batch, dropped ? dropped : describe(*batch, error), retriable, actions);
  actions.completions.back().recordErrors = std::move(recordErrors);
}

void Sender::noteAccepted(const Batch& batch, std::int64_t baseOffset) {
  if (!settings_.growsBatches()) return;
  PartitionSendState& state = stateOf(batch.queue);
  state.acknowledgedAt = clock_.now();
  batch.queue.topic.limit.onAccepted(batch.plainSize, state.acknowledgedAt);
  // A leader that has lost all of a producer's records accepts any sequence, so a batch that overtook proves nothing.
  if (!hasUnfinishedBatchBefore(state, batch.order))
    state.acknowledgedEnd.moveTo(baseOffset < 0 ? -1 : baseOffset + batch.count, state.leader,
                                 batch.attemptedLeaderEpoch);
  if (batch.wholeEnd) IdempotentState::forgetWhole(state.sequences, batch);
}

void Sender::succeed(Batch& batch, std::int64_t baseOffset, std::int64_t logAppendTime, Actions& actions) {
  if (!stalls_.isEmpty()) stalls_.succeed(subjectOf(batch.queue), clock_.now());
  if (settings_.idempotent) {
    idempotence_.onSuccess(stateOf(batch.queue).sequences, batch, baseOffset);
    if (batch.topicId != batch.queue.topic.id) idempotence_.onNewTopic(stateOf(batch.queue).sequences);
  }
  Completions& list = hasUnfinishedBatchBefore(stateOf(batch.queue), batch.order) ? held_ : actions.completions;
  Completion& one = list.emplace_back();
  batch.moveTo(BatchState::Done);
  one = {.queue = &batch.queue,
         .callbacks = std::move(batch.callbacks),
         .generation = batch.generation,
         .order = batch.order,
         .baseOffset = baseOffset,
         .logAppendTime = logAppendTime};
}

void Sender::releaseHeld(Actions& actions) {
  const auto released = std::partition(held_.begin(), held_.end(), [](const Completion& one) {
    return hasUnfinishedBatchBefore(stateOf(*one.queue), one.order);
  });
  std::sort(released, held_.end(), [](const Completion& a, const Completion& b) { return a.order < b.order; });
  actions.completions.insert(actions.completions.end(), std::make_move_iterator(released),
                             std::make_move_iterator(held_.end()));
  held_.erase(released, held_.end());
}

void Sender::failBatch(Batch& batch, Error error, bool maybeWritten, Actions& actions) {
  const bool endsProducer = transactions_ != nullptr && transactions_->onRecordFailed(error, batch.hasSequence());
  if (endsProducer || fatal_) error = error.asFatal();
  if (settings_.idempotent && batch.hasSequence()) {
    maybeWritten = maybeWritten || batch.maybeWritten;  // by an earlier attempt
    if (maybeWritten && !stateOf(batch.queue).sequences.unresolved) stateOf(batch.queue).disturbedAt = clock_.now();
    if (maybeWritten) idempotence_.markUnresolved(stateOf(batch.queue).sequences, batch);
    idempotence_.onFailure(stateOf(batch.queue).sequences, batch, error.code(), maybeWritten);
  }
  Completion& one = actions.completions.emplace_back();
  one = finishWith(batch, std::move(error));
  if (settings_.maxInFlight == 1) actions.pauses = isPaused_ = true;
}

Completion Sender::finishWith(Batch& batch, Error error) noexcept {
  batch.moveTo(BatchState::Done);
  std::erase(stateOf(batch.queue).sequences.inFlight, &batch);
  if (error.code() != kDroppedRecord)
    batch.queue.topic.counts.errors += static_cast<std::uint64_t>(batch.recordCount());
  return {.queue = &batch.queue,
          .callbacks = std::move(batch.callbacks),
          .generation = batch.generation,
          .records = batch.recordCount(),
          .error = std::move(error)};
}

Error Sender::describe(const Batch& batch, const Error& error) const {
  const std::string& topic = batch.queue.topic.name;
  return client::withTopic(
      client::errorAbout(withAdviceForOldBrokers(error, settings_), fmt::format("{}-{}", topic, batch.queue.partition)),
      topic);
}

Duration Sender::backoff(std::int32_t attempts) {
  const ExponentialBackoff backoff{settings_.retryBackoff, settings_.retryBackoffMax};
  return backoff.after(static_cast<std::uint32_t>(attempts), random_);
}

/// Such a batch needs no backoff (KIP-951).
bool Sender::hasNewerLeader(const Batch& batch) noexcept {
  return stateOf(batch.queue).leaderEpoch > batch.attemptedLeaderEpoch;
}

void Sender::retry(std::unique_ptr<Batch>&& batch, const Error& error, Actions& actions) {
  ++batch->attempts;
  // The topic may have been idle for metadata.max.idle.ms, and we need its metadata to find the new leader.
  actions.topicsInUse.insert(&batch->queue.topic);
  if (settings_.idempotent) idempotence_.recallLaterBatches(stateOf(batch->queue).sequences, *batch);
  batch->queue.topic.counts.retries += static_cast<std::uint64_t>(batch->count);
  batch->lastFailure = error;
  if (error.code() != ErrorCode::OutOfOrderSequenceNumber)  // that is only the result of an earlier batch's failure
    stalls_.fail(subjectOf(batch->queue), error, clock_.now(), {.node = stateOf(batch->queue).leader});
  batch->retryAt = hasNewerLeader(*batch) ? clock_.now() : clock_.now() + backoff(batch->attempts);
  // Retry quickly. ConcurrentTransactions means that the previous transaction is still ending, and the batches sent
  // after the rejected one then get OutOfOrderSequenceNumber.
  if (transactions_ != nullptr &&
      (error.code() == ErrorCode::ConcurrentTransactions || error.code() == ErrorCode::OutOfOrderSequenceNumber)) {
    const ExponentialBackoff brief{kMarkerBackoff, settings_.retryBackoff};
    batch->retryAt = clock_.now() + brief.after(static_cast<std::uint32_t>(++batch->markerWaits), random_);
    requeue(std::move(batch));
    return;
  }
  requeue(std::move(batch));
}

void Sender::requeue(std::unique_ptr<Batch>&& batch) {
  BatchQueue& queue = batch->queue;
  const SpinGuard guard(queue.lock);
  Batch& returned = *batch;
  queue.insertInOrder(std::move(batch));
  returned.moveTo(BatchState::Queued);
  accumulator_.markChanged(queue);
}

void Sender::tick(Actions& actions) {
  const TimePoint now = clock_.now();
  if (fatal_) failAll(*fatal_, actions);
  for (const auto& [batch, error] : broken_) {
    if (!batch->is(BatchState::Done)) failBatch(*batch, describe(*batch, error), false, actions);
    --stateOf(batch->queue).inFlight;
  }
  broken_.clear();
  retryUnsent(actions);
  if (now >= nextSweep_) expire(now, actions);
  if (transactions_ != nullptr) dropAborted(actions);
  releaseHeld(actions);
}

void Sender::expire(TimePoint now, Actions& actions) {
  nextSweep_ = now + settings_.deliveryTimeout;
  accumulator_.takeInbox(active_);
  for (const auto& request : inFlight_) {
    for (auto& batch : request->batches) {
      if (batch->is(BatchState::Done)) continue;
      const TimePoint expiresAt = batch->createdAt + settings_.deliveryTimeout;
      if (expiresAt > now) {
        nextSweep_ = std::min(nextSweep_, expiresAt);
        continue;
      }
      failBatch(*batch, expiredError(*batch), true, actions);
    }
  }
  for (BatchQueue* queue : active_) expireQueue(*queue, now, actions);
}

Error Sender::expiredError(const Batch& batch) const {
  std::string context =
      fmt::format("{} record(s) for {}-{} expired: delivery.timeout.ms ({}) has passed since the batch was opened",
                  batch.recordCount(), batch.queue.topic.name, batch.queue.partition,
                  std::chrono::duration_cast<Millis>(settings_.deliveryTimeout).count());
  Error cause = batch.lastFailure ? batch.lastFailure : idFailure_;
  if (const auto node = nodes_.find(stateOf(batch.queue).leader);
      node != nodes_.end() && node->second && node->second->connectFailure)
    cause = node->second->connectFailure;
  if (!cause && transactions_ != nullptr) cause = transactions_->lastFailure();
  if (stateOf(batch.queue).leader < 0) context.append("; the partition has no leader");
  if (cause) context.append("; last failure: ").append(cause.message());
  return {ErrorCode::RequestTimedOut, std::move(context)};
}

void Sender::expireQueue(BatchQueue& queue, TimePoint now, Actions& actions) {
  std::vector<std::unique_ptr<Batch>> expired;  // freed after the lock is released
  const SpinGuard guard(queue.lock);
  while (!queue.batches.empty()) {
    const TimePoint expiresAt = queue.batches.front()->createdAt + settings_.deliveryTimeout;
    if (expiresAt > now) {
      nextSweep_ = std::min(nextSweep_, expiresAt);
      break;
    }
    expired.push_back(failFirst(queue, expiredError(*queue.batches.front()), actions));
  }
}

std::unique_ptr<Batch> Sender::failFirst(BatchQueue& queue, Error error, Actions& actions) {
  failBatch(*queue.batches.front(), std::move(error), queue.batches.front()->hasSequence(), actions);
  std::unique_ptr<Batch> failed = std::move(queue.batches.front());
  queue.batches.pop_front();
  accumulator_.markChanged(queue);
  return failed;
}

void Sender::dropAborted(Actions& actions) {
  refreshActive();
  if (!permit_.dropWith) return;
  for (BatchQueue* queue : active_) {
    const SpinGuard guard(queue->lock);
    while (dropsFirst(*queue)) failFirst(*queue, permit_.dropWith, actions);
  }
}

bool Sender::dropsFirst(const BatchQueue& queue) const {
  if (!permit_.dropWith || queue.batches.empty()) return false;
  return !permit_.identity.valid() || !queue.batches.front()->hasSequence();
}

bool Sender::dropsAny() const {
  return permit_.dropWith && std::ranges::any_of(active_, [this](BatchQueue* queue) {
           const SpinGuard guard(queue->lock);
           return dropsFirst(*queue);
         });
}

void Sender::failQueued(const Error& error, Actions& actions) {
  for (BatchQueue* queue : active_) {
    const SpinGuard guard(queue->lock);
    while (!queue->batches.empty()) failFirst(*queue, error, actions);
  }
}

void Sender::failAll(const Error& error, Actions& actions) {
  std::vector<Batch*> inFlight;
  for (const auto& request : inFlight_) {
    for (auto& batch : request->batches) {
      if (batch != nullptr && !batch->is(BatchState::Done)) inFlight.push_back(batch.get());
    }
  }
  std::sort(inFlight.begin(), inFlight.end(), [](const Batch* a, const Batch* b) { return a->order < b->order; });
  for (Batch* batch : inFlight) failBatch(*batch, describe(*batch, error), true, actions);
  // Visit inactive queues too: an append that raced with close() may be adding a batch to one.
  for (const Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    for (const auto& queue : topic->queues) {
      const SpinGuard guard(queue->lock);
      while (!queue->batches.empty()) failFirst(*queue, describe(*queue->batches.front(), error), actions);
    }
  }
}

void Sender::abort(const Error& error, Actions& actions) {
  stop(error);
  failAll(error, actions);
  releaseHeld(actions);
}

std::optional<Completion> Sender::takeRemaining(const Error& error) {
  fatal_ = error;
  for (Completion& held : held_) {
    if (held.callbacks.empty()) continue;
    return std::move(held);  // the broker has these records
  }
  for (const auto& request : inFlight_) {
    for (const auto& batch : request->batches) {
      if (batch != nullptr && !batch->is(BatchState::Done)) return finishWith(*batch, error);
    }
  }
  for (const auto& [batch, cause] : broken_) {
    if (!batch->is(BatchState::Done)) return finishWith(*batch, error);
  }
  for (const Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    for (const auto& queue : topic->queues) {
      const SpinGuard guard(queue->lock);
      if (queue->batches.empty()) continue;
      Completion first = finishWith(*queue->batches.front(), error);
      queue->batches.pop_front();
      return first;
    }
  }
  return std::nullopt;
}

/// Returns the brokers whose partitions are preferred (partitioner.rack.aware).
std::set<client::NodeId> Sender::nearNodes(const client::ClusterSnapshot& snapshot) const {
  std::set<client::NodeId> near;
  if (settings_.rack.empty()) return near;
  for (const auto& [id, node] : snapshot.nodes) {
    if (node.rack == settings_.rack) near.insert(id);
  }
  return near;
}

void Sender::onMetadata(const client::ClusterSnapshot& snapshot, Actions& actions) {
  if (Simulation::current() != nullptr) checkIdleQueues();
  for (Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    const client::TopicMetadata* known = snapshot.topic(topic->name);
    if (known == nullptr && topic->hasBatches())
      actions.topicsInUse.insert(topic);  // it only looked idle, because it has needed no new batch
    else if (snapshot.version >= topic->metadataVersion && withPartitions(snapshot, topic->name) == nullptr)
      topic->withdraw(snapshot.version, /*forgetsLeaders=*/known != nullptr && isRetriable(known->error));
    if (!applyTopic(*topic, snapshot)) continue;
    for (const auto& queue : topic->queues) {  // so that a missed mark cannot stall a queue permanently
      const SpinGuard guard(queue->lock);
      for (auto at = queue->batches.begin(); at != queue->batches.end() && (*at)->inRetry(); ++at) {
        if (hasNewerLeader(**at)) (*at)->retryAt = clock_.now();
      }
      accumulator_.markChanged(*queue);
    }
  }
}

bool Sender::applyTopic(Topic& topic, const client::ClusterSnapshot& snapshot) {
  auto known = withPartitions(snapshot, topic.name);
  if (known == nullptr || snapshot.version < topic.metadataVersion) return false;
  topic.metadataVersion = snapshot.version;
  if (known == topic.applied) return false;
  if (settings_.idempotent && known->id != topic.id) {
    for (PartitionSendState& state : topic.sendStates) {
      idempotence_.onNewTopic(state.sequences);
      state.acknowledgedEnd = {};
    }
  }
  topic.apply(*known, snapshot.version, nearNodes(snapshot));
  topic.applied = std::move(known);
  topic.currentTable = topic.table.load();
  return true;
}

}  // namespace klamm::producer
