// The part of Sender that keeps large batches from failing, duplicating or reordering records.
//
// A broker checks a batch's size before it looks for a duplicate. So if a response is lost and max.message.bytes is
// then lowered, the retry is "too large" although the batch may be stored. Its first part tells which:
//
//     accepted       the whole was not stored; the other parts follow
//     out of order   the leader has the whole; once that is replicated, all parts succeed without an offset
//
// Kafka's producer would renumber the parts and write them again. We do the same for a batch that did not grow.

#include <algorithm>
#include <new>
#include <utility>

#include "producer/sender.h"
#include "protocol/special_timestamps.h"

namespace klamm::producer {
namespace {

/// After a longer pause, the broker may have forgotten the producer, and would accept a batch that overtakes another.
constexpr std::chrono::seconds kSurelyRemembered{10};
/// The replica id with which ListOffsets returns the log end offset instead of the high watermark.
constexpr std::int32_t kDebuggingReplica = -2;
constexpr std::int32_t kConsumerReplica = -1;

/// Returns the only offset in the response, or -1.
std::int64_t offsetIn(const Result<protocol::ListOffsetsResponse>& result) noexcept {
  if (!result || result->topics.size() != 1 || result->topics.front().partitions.size() != 1) return -1;
  const auto& partition = result->topics.front().partitions.front();
  return partition.errorCode == ErrorCode::None ? partition.offset : -1;
}

/// Returns true if a log that ends at `end` is too short for the batch. The leader has then lost earlier records.
bool lacksWhole(const PartitionSequences& sequences, const Batch& part, std::int64_t end) noexcept {
  const std::int64_t records = ((*part.wholeEnd - part.baseSequence) & INT32_MAX) + std::int64_t{1};
  return sequences.isNext(part.baseSequence) && end - records <= sequences.lastAckedOffset;
}

}  // namespace

void Sender::weigh(Batch& batch) const noexcept {
  batch.size = batch.builder.estimatedSize(batch.queue.topic.ratio.load(std::memory_order_relaxed));
  batch.plainSize = batch.builder.plainSize();
  batch.isGrown = settings_.growsBatches() && batch.builder.count() > 1 &&
                  std::min(batch.size, batch.plainSize) > settings_.batchSize;
}

/// If a grown batch is rejected, a smaller one after it must not be accepted. Only sequences prevent that, and only
/// while the broker knows the producer. A size that is on trial goes alone too, so that it costs one rejection.
bool Sender::goesAlone(const Batch& batch, TimePoint now) const noexcept {
  return batch.isGrown && (!settings_.idempotent || stateOf(batch.queue).acknowledgedAt < now - kSurelyRemembered ||
                           !batch.queue.topic.limit.isProven(batch.plainSize));
}

std::size_t Sender::split(Batch& whole, std::size_t limit) {
  PartitionSequences& sequences = stateOf(whole.queue).sequences;
  std::vector<Batch*> parts;
  try {
    // Reserve for the worst case, so that replace() cannot fail.
    if (whole.hasSequence()) makeRoom(sequences.inFlight, static_cast<std::size_t>(whole.recordCount()));
    parts = splitBatch(whole, limit, accumulator_);
  } catch (const std::bad_alloc&) {  // no memory for a copy of its records
  }
  if (parts.empty()) return 0;
  accumulator_.outstanding().addParts(whole.generation, parts.size() - 1);
  if (whole.hasSequence()) idempotence_.replace(sequences, whole, parts);
  return parts.size();
}

std::size_t Sender::allowedSize(const Topic& topic) const noexcept {
  if (topic.limit.ceiling() < settings_.batchSize) return topic.limit.ceiling();
  return std::max(topic.limit.allowed(), topic.ungrownSize(settings_.batchSize));
}

void Sender::cutFirst(OpenBatches& queue, Batch& first) {
  if (split(first, allowedSize(queue.topic)) == 0) return;
  std::unique_ptr<Batch> whole;  // freed after the lock is released
  const SpinGuard guard(queue.lock);
  whole = std::move(queue.batches.front());
  queue.batches.pop_front();
  queue.updateReady(settings_);
}

bool Sender::splitRejected(std::unique_ptr<Batch>& batch, ErrorCode error, Actions& actions) {
  const bool isTooLarge =
      error == ErrorCode::MessageTooLarge || (batch->isGrown && error == ErrorCode::RecordListTooLarge);
  // One invalid record fails its whole batch, which must not cost more records than batch.size would.
  const bool isInvalid = batch->isGrown && (error == ErrorCode::InvalidRecord || error == ErrorCode::InvalidTimestamp);
  if ((!isTooLarge && !isInvalid) || batch->count < 2) return false;
  OpenBatches& queue = batch->queue;
  std::size_t limit = settings_.batchSize;
  // A batch that is larger than batch.size but not grown compressed worse than expected. That says nothing new.
  if (isTooLarge && settings_.growsBatches() && (batch->isGrown || batch->plainSize <= settings_.batchSize)) {
    queue.topic.limit.onRejected(batch->plainSize, clock_.now());
    limit = queue.topic.limit.allowed();
  }
  const std::size_t parts = split(*batch, limit);
  if (parts == 0 && !batch->isGrown) return false;
  if (parts == 0) {  // out of memory
    retry(std::move(batch), Error(error), actions);
    return true;
  }
  if (batch->isGrown) {
    log_.info("{}-{}: the broker rejected a batch of {} bytes ({}); splitting it into {}", queue.topic.name,
              queue.partition, batch->size, errorName(error), parts);
  } else {
    log_.warn("{}-{}: a batch of {} records ({} bytes) is too large for the broker; splitting it into {}",
              queue.topic.name, queue.partition, batch->count, batch->size, parts);
  }
  queue.topic.resetRatio.store(true, std::memory_order_relaxed);
  batch.reset();
  const SpinGuard guard(queue.lock);
  noteReturned(queue);
  return true;
}

/// The rejection does not wait for the followers, as an acknowledgement would. So we look up the leader's log end
/// offset, and then wait for its high watermark. If the leader changes meanwhile, the part is sent again.
void Sender::beginWait(std::unique_ptr<Batch>&& part, const Error& error, Actions& actions) {
  PartitionSendState& state = stateOf(part->queue);
  part->maybeWritten = true;
  if (state.leader >= 0 && state.leaderEpoch == part->attemptedLeaderEpoch)
    state.wait = {.order = part->order, .leader = state.leader, .leaderEpoch = state.leaderEpoch};
  retry(std::move(part), error, actions);
}

TimePoint Sender::continueWait(OpenBatches& queue, TimePoint now, Actions& actions) {
  ReplicationWait& wait = *stateOf(queue).wait;
  if (wait.lookUpAt > now) return wait.lookUpAt;
  Lookup lookup{&queue, wait.leader};
  lookup.request.replicaId = wait.end < 0 ? kDebuggingReplica : kConsumerReplica;
  lookup.request.topics.push_back({.name = queue.topic.name,
                                   .partitions = {{.partitionIndex = queue.partition,
                                                   .currentLeaderEpoch = wait.leaderEpoch,
                                                   .timestamp = protocol::kLatestTimestamp}}});
  actions.lookups.push_back(std::move(lookup));
  return wait.lookUpAt = TimePoint::max();  // the response will drive again
}

Batch* Sender::waitingPart(OpenBatches& queue) {
  const SpinGuard guard(queue.lock);
  Batch* const first = queue.batches.empty() ? nullptr : queue.batches.front().get();
  return first != nullptr && first->order == stateOf(queue).wait->order && first->wholeEnd ? first : nullptr;
}

void Sender::onLookup(OpenBatches& queue, const Result<protocol::ListOffsetsResponse>& result, Actions& actions) {
  PartitionSendState& state = stateOf(queue);
  if (!state.wait) return;
  const std::int64_t offset = offsetIn(result);
  const Batch* const part = waitingPart(queue);
  ReplicationWait wait = *std::exchange(state.wait, std::nullopt);
  if (part == nullptr) return;
  // A deposed leader may keep answering, with a high watermark that never moves.
  if (offset < 0 || (offset < wait.end && clock_.now() - part->drainedAt >= settings_.requestTimeout)) {
    actions.metadataUpdate = "an offset lookup failed";
  } else if (wait.end < 0 && lacksWhole(state.sequences, *part, offset)) {
    IdempotentState::forgetWhole(state.sequences, *part);
  } else if (wait.end < 0 || offset < wait.end) {
    wait.lookUpAt = wait.end < 0 ? clock_.now() : clock_.now() + backoff(1);
    wait.end = std::max(wait.end, offset);
    state.wait = wait;
  } else {
    succeedParts(queue, *part->wholeEnd, actions);
    releaseHeld(actions);
  }
}

void Sender::succeedParts(OpenBatches& queue, std::int32_t wholeEnd, Actions& actions) {
  log_.debug("{}-{}: the broker already has the batch that was split", queue.topic.name, queue.partition);
  const SpinGuard guard(queue.lock);
  for (bool isLast = false; !isLast && !queue.batches.empty() && queue.batches.front()->wholeEnd;) {
    Batch& part = *queue.batches.front();
    isLast = part.lastSequence() == wholeEnd;
    part.encodedIdentity = part.identity;
    part.encodedSequence = part.baseSequence;
    succeed(part, -1, record::kNoTimestamp, actions);
    queue.batches.pop_front();
  }
  queue.updateReady(settings_);
}

}  // namespace klamm::producer
