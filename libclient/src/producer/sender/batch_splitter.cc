#include "producer/sender/batch_splitter.h"

#include <algorithm>
#include <new>
#include <utility>

#include "producer/sender/split.h"
#include "protocol/special_timestamps.h"

namespace klamm::producer {
namespace {

using WaitStep = ReplicationWait::Step;

/// After a longer pause, the broker may have forgotten the producer, and would accept a batch that overtakes another.
constexpr std::chrono::seconds kSurelyRemembered{10};
/// Apache Kafka measures that pause from the last batch's timestamp, and allows a day by default. This limit must
/// exceed the time that records wait in the buffer, or a backlog would slow itself down.
constexpr Millis kRecentTimestamp = std::chrono::hours(1);
/// The replica id with which ListOffsets returns the log end offset instead of the high watermark.
constexpr std::int32_t kDebuggingReplica = -2;
constexpr std::int32_t kConsumerReplica = -1;

bool isRecent(std::int64_t timestamp, const Clock& clock) noexcept {
  return timestamp >= clock.wallMillis() - kRecentTimestamp.count();
}

/// Returns the only offset in the response, or -1.
std::int64_t offsetIn(const Result<protocol::ListOffsetsResponse>& result) noexcept {
  if (!result || result->topics.size() != 1 || result->topics.front().partitions.size() != 1) return -1;
  const auto& partition = result->topics.front().partitions.front();
  return partition.errorCode == ErrorCode::None ? partition.offset : -1;
}

/// Returns the only partition in the response, or null if the lookup has failed.
const auto* epochEndIn(const Result<protocol::OffsetForLeaderEpochResponse>& result) noexcept {
  const bool hasOne = result && result->topics.size() == 1 && result->topics.front().partitions.size() == 1;
  const auto* partition = hasOne ? &result->topics.front().partitions.front() : nullptr;
  return partition != nullptr && partition->errorCode == ErrorCode::None ? partition : nullptr;
}

/// Returns the sequence of the producer's last record in the response's only partition.
Result<std::int32_t> lastSequenceIn(const Result<protocol::DescribeProducersResponse>& result,
                                    const ProducerIdentity& identity) {
  if (!result) return fail(result.error());
  if (result->topics.size() != 1 || result->topics.front().partitions.size() != 1)
    return fail(ErrorCode::MalformedResponse);
  const auto& partition = result->topics.front().partitions.front();
  if (partition.errorCode != ErrorCode::None) return fail(partition.errorCode);
  for (const auto& active : partition.activeProducers) {
    if (active.producerId == identity.id && active.producerEpoch == identity.epoch && active.lastSequence >= 0)
      return active.lastSequence;
  }
  return fail(ErrorCode::UnknownProducerId);
}

/// Returns true if earlier records of the same producer epoch decide whether the broker accepts the part. Without any,
/// only the whole can explain why it is out of order.
bool dependsOnHistory(const PartitionSequences& sequences) noexcept { return sequences.lastAcked >= 0; }

Error unknownOutcome() {
  return {ErrorCode::OutOfOrderSequenceNumber,
          "the broker may or may not have these records, because it lacks earlier ones or did not confirm them"};
}

}  // namespace

BatchSplitter::BatchSplitter(RecordAccumulator& accumulator, IdempotentState& idempotence, BatchCompleter& completer,
                             client::StallLog& stalls, const Clock& clock, const Log& log)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      idempotence_(idempotence),
      completer_(completer),
      stalls_(stalls),
      clock_(clock),
      log_(log) {}

void BatchSplitter::summarize(Batch& batch) const noexcept {
  batch.size = batch.builder.estimatedSize(batch.queue.topic.ratio.load(std::memory_order_relaxed));
  batch.plainSize = batch.builder.plainSize();
  batch.maxTimestamp = batch.builder.maxTimestamp();
  batch.isGrown = settings_.growsBatches() && batch.builder.count() > 1 &&
                  std::min(batch.size, batch.plainSize) > settings_.batchSize;
}

/// If a grown batch is rejected, a smaller one after it must not be accepted. Only sequences prevent that, and only
/// while the broker knows the producer. A size that is on trial goes alone too, so that it costs one rejection.
bool BatchSplitter::goesAlone(const Batch& batch, TimePoint now) const noexcept {
  if (!batch.isGrown) return false;
  const PartitionSendState& state = stateOf(batch.queue);
  const auto isOld = [this](const Batch* earlier) { return !isRecent(earlier->maxTimestamp, clock_); };
  const bool mayBeForgotten = state.acknowledgedAt < now - kSurelyRemembered ||
                              !isRecent(state.acknowledgedTimestamp, clock_) ||
                              std::ranges::any_of(state.sequences.inFlight, isOld);
  return mayBeForgotten || !batch.queue.topic.limit.isProven(batch.plainSize);
}

std::size_t BatchSplitter::split(Batch& whole, std::size_t limit) {
  PartitionSequences& sequences = stateOf(whole.queue).sequences;
  std::vector<Batch*> parts;
  try {
    // Reserve for the worst case, so that replace() cannot fail.
    if (whole.hasSequence()) makeRoom(sequences.inFlight, static_cast<std::size_t>(whole.recordCount()));
    // The first whole and this one have different records, and either could make its parts out of order.
    if (whole.shift != 0) idempotence_.markUnresolved(sequences, whole);
    parts = splitBatch(whole, limit, accumulator_);
  } catch (const std::bad_alloc&) {  // no memory for a copy of its records
  }
  if (parts.empty()) return 0;
  accumulator_.outstanding().addParts(whole.generation, parts.size() - 1);
  if (whole.hasSequence()) idempotence_.replace(sequences, whole, parts);
  return parts.size();
}

void BatchSplitter::learnLimit(DrainedRequest& request, ErrorCode error) {
  if (!settings_.growsBatches()) return;
  RequestLimit& limit = request.node->limit;
  const TimePoint now = clock_.now();
  if (error == ErrorCode::None) {
    const double share = std::chrono::duration<double>(now - request.sentAt) / settings_.requestTimeout;
    limit.onResponse(request.bytes(), share, now);
    return;
  }
  if (!request.isWritten) return;  // no connection could be made, whatever the size
  std::int32_t losses = 0;
  for (const auto& batch : request.batches) {
    if (!batch->isGrown) continue;
    ++batch->losses;
    losses = std::max(losses, batch->losses);
  }
  const bool isSetback = error == ErrorCode::RequestTimedOut || losses >= ProducerSettings::kLossesBeforeSplit;
  if (isSetback) limit.onSetback(now);
  if (losses == 0) return;
  limit.onLost(request.bytes(), now);
  if (isSetback)
    log_.info("broker {} did not respond to {} bytes; sending smaller batches", request.node->id, request.bytes());
}

std::size_t BatchSplitter::allowedSize(const Topic& topic, const BrokerState& node) const noexcept {
  if (topic.limit.ceiling() < settings_.batchSize) return topic.limit.ceiling();
  const std::size_t usual = topic.ungrownSize(settings_.batchSize);
  return std::max(std::min(topic.limit.allowed(), topic.ungrownSize(node.limit.allowed())), usual);
}

/// Only an unchanged retry gets a certain result with offsets, so a batch that was sent needs a setback to be split. A
/// new leader or an abandoned batch would make the parts' result less certain still; the whole then gets another try.
bool BatchSplitter::needsSplit(const Batch& first, const BrokerState& node) const noexcept {
  if (!first.isGrown) return false;
  if (first.encoded.empty()) return first.plainSize > allowedSize(first.queue.topic, node);
  const PartitionSendState& state = stateOf(first.queue);
  // A batch may expire in flight. The timeout of that request then comes later, but is not the result of another try.
  const bool predatesGap = state.sequences.unresolved && first.drainedAt < state.disturbedAt;
  const TimePoint since =
      std::max(first.drainedAt, state.disturbedAt + (predatesGap ? settings_.requestTimeout : Duration(1)));
  return node.limit.hadSetbackSince(since) && first.size > std::max(node.limit.allowed(), settings_.batchSize);
}

void BatchSplitter::splitFirst(BatchQueue& queue, Batch& first, const BrokerState& node) {
  if (split(first, allowedSize(queue.topic, node)) == 0) return;
  std::unique_ptr<Batch> whole;  // freed after the lock is released
  const SpinGuard guard(queue.lock);
  whole = std::move(queue.batches.front());
  queue.batches.pop_front();
  accumulator_.markChanged(queue);
}

bool BatchSplitter::splitRejected(std::unique_ptr<Batch>& batch, ErrorCode error, SenderActions& actions) {
  const bool isTooLarge =
      error == ErrorCode::MessageTooLarge || (batch->isGrown && error == ErrorCode::RecordListTooLarge);
  // One invalid record fails its whole batch, which must not cost more records than batch.size would.
  const bool isInvalid = batch->isGrown && (error == ErrorCode::InvalidRecord || error == ErrorCode::InvalidTimestamp ||
                                            error == ErrorCode::CorruptMessage);
  if ((!isTooLarge && !isInvalid) || batch->count < 2) return false;
  BatchQueue& queue = batch->queue;
  std::size_t limit = settings_.batchSize;
  // A batch that is larger than batch.size but not grown compressed worse than expected. That says nothing new.
  if (isTooLarge && settings_.growsBatches() && (batch->isGrown || batch->plainSize <= settings_.batchSize)) {
    queue.topic.limit.onRejected(batch->plainSize, clock_.now());
    limit = queue.topic.limit.allowed();
  }
  const std::size_t parts = split(*batch, limit);
  if (parts == 0 && !batch->isGrown) return false;
  if (parts == 0) {  // out of memory
    completer_.retry(std::move(batch), Error(error), actions);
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
  accumulator_.markChanged(queue);
  return true;
}

bool BatchSplitter::resolveWhole(std::unique_ptr<Batch>& part, const Error& error, SenderActions& actions) {
  BatchQueue& queue = part->queue;
  if (IdempotentState::isStoredInWhole(stateOf(queue).sequences, *part)) {
    beginWait(std::move(part), error, actions);
    return true;
  }
  if (!IdempotentState::isInDoubt(stateOf(queue).sequences, *part)) return false;
  const Error unknown = completer_.describe(*part, unknownOutcome());
  completer_.failBatch(*part, unknown, /*maybeWritten=*/true, actions);
  failParts(queue, *part->wholeEnd, unknown, actions);
  return true;
}

/// The rejection does not wait for the followers, as an acknowledgement would. So we look up the leader's log end
/// offset, and then wait for its high watermark. If the leader changes meanwhile, the part is sent again.
void BatchSplitter::beginWait(std::unique_ptr<Batch>&& part, const Error& error, SenderActions& actions) {
  PartitionSendState& state = stateOf(part->queue);
  part->maybeWritten = true;
  const AcknowledgedEnd& earlier = state.acknowledgedEnd;
  const bool hadElection = earlier.leader != state.leader || earlier.leaderEpoch != state.leaderEpoch;
  if (state.leader >= 0 && state.leader == part->attemptedLeader && state.leaderEpoch == part->attemptedLeaderEpoch) {
    state.wait = {.order = part->order, .leader = state.leader, .leaderEpoch = state.leaderEpoch};
    if (dependsOnHistory(state.sequences)) state.wait->step = hadElection ? WaitStep::Epoch : WaitStep::Sequence;
  }
  completer_.retry(std::move(part), error, actions);
}

TimePoint BatchSplitter::continueWait(BatchQueue& queue, TimePoint now, SenderActions& actions) {
  stalls_.fail(subjectOf(queue), {ErrorCode::None, "the leader must first replicate an earlier batch"}, now,
               {.node = stateOf(queue).leader});
  ReplicationWait& wait = *stateOf(queue).wait;
  if (wait.lookUpAt > now) return wait.lookUpAt;
  if (wait.step == WaitStep::Epoch) {
    protocol::OffsetForLeaderEpochRequest request{.replicaId = kConsumerReplica};
    request.topics.push_back({.topic = queue.topic.name,
                              .partitions = {{.partition = queue.partition,
                                              .currentLeaderEpoch = wait.leaderEpoch,
                                              .leaderEpoch = stateOf(queue).acknowledgedEnd.leaderEpoch}}});
    actions.lookups.push_back({&queue, wait.leader, std::move(request)});
  } else if (wait.step == WaitStep::Sequence) {
    protocol::DescribeProducersRequest request;
    request.topics.push_back({.name = queue.topic.name, .partitionIndexes = {queue.partition}});
    actions.lookups.push_back({&queue, wait.leader, std::move(request)});
  } else {
    protocol::ListOffsetsRequest request{.replicaId = wait.end < 0 ? kDebuggingReplica : kConsumerReplica};
    request.topics.push_back({.name = queue.topic.name,
                              .partitions = {{.partitionIndex = queue.partition,
                                              .currentLeaderEpoch = wait.leaderEpoch,
                                              .timestamp = protocol::kLatestTimestamp}}});
    actions.lookups.push_back({&queue, wait.leader, std::move(request)});
  }
  wait.lookUpAt = TimePoint::max();
  return TimePoint::max();  // the response will drive again
}

Batch* BatchSplitter::waitingPart(BatchQueue& queue) {
  if (stateOf(queue).sequences.isRecreated) return nullptr;  // the lookup may have reached another log
  const SpinGuard guard(queue.lock);
  Batch* const first = queue.batches.empty() ? nullptr : queue.batches.front().get();
  return first != nullptr && first->order == stateOf(queue).wait->order && first->wholeEnd ? first : nullptr;
}

/// As for a consumer, a record has survived if its leader epoch is still in the log and ends after it.
void BatchSplitter::onLookup(BatchQueue& queue, const Result<protocol::OffsetForLeaderEpochResponse>& result,
                             SenderActions& actions) {
  PartitionSendState& state = stateOf(queue);
  if (!state.wait) return;
  const Batch* const part = waitingPart(queue);
  ReplicationWait wait = *std::exchange(state.wait, std::nullopt);
  if (part == nullptr) return;
  const AcknowledgedEnd& earlier = state.acknowledgedEnd;
  const auto* const found = epochEndIn(result);
  if (found == nullptr && earlier.offset >= 0 && earlier.leaderEpoch >= 0) {
    actions.metadataUpdate = "an offset lookup failed";
    return;
  }
  const bool hasEpoch = found != nullptr && earlier.leaderEpoch >= 0 && found->leaderEpoch == earlier.leaderEpoch;
  const auto hasSurvived = [&](std::int64_t end) { return hasEpoch && end >= 0 && end <= found->endOffset; };
  wait.step = WaitStep::Sequence;
  wait.hasLastRecord = hasSurvived(earlier.offset);
  wait.hasOlderRecord = hasSurvived(earlier.firstOffset);
  wait.lookUpAt = clock_.now();
  state.wait = wait;
}

/// The lookup needs Kafka 3.0 and the permission to read the topic. Without it, the rejection counts only if nothing
/// else explains it. A leader may have lost records, or have forgotten the producer and learned it again with another
/// sequence: from an old batch, or from a transaction's marker.
bool BatchSplitter::hasWhole(const Batch& part, const ReplicationWait& wait, const Result<std::int32_t>& last) const {
  const bool hasCheckedSequences = wait.hasLastRecord || wait.hasOlderRecord;
  if (last) return *last == *part.wholeEnd || (hasCheckedSequences && comesAfter(*last, *part.wholeEnd));
  if (last.error().code() == ErrorCode::UnknownProducerId || settings_.transactionalId) return false;
  return wait.hasLastRecord && isRecent(stateOf(part.queue).acknowledgedTimestamp, clock_);
}

void BatchSplitter::onLookup(BatchQueue& queue, const Result<protocol::DescribeProducersResponse>& result,
                             SenderActions& actions) {
  PartitionSendState& state = stateOf(queue);
  if (!state.wait) return;
  const Batch* const part = waitingPart(queue);
  ReplicationWait wait = *std::exchange(state.wait, std::nullopt);
  if (part == nullptr) return;
  const Result<std::int32_t> last = lastSequenceIn(result, part->identity);
  if (!last && last.error().retriable()) {
    actions.metadataUpdate = "a sequence lookup failed";
  } else if (hasWhole(*part, wait, last)) {
    wait.step = WaitStep::Offsets;
    wait.lookUpAt = clock_.now();
    state.wait = wait;
  } else {
    failParts(queue, *part->wholeEnd, completer_.describe(*part, unknownOutcome()), actions);
    completer_.releaseHeld(actions);
  }
}

void BatchSplitter::onLookup(BatchQueue& queue, const Result<protocol::ListOffsetsResponse>& result,
                             SenderActions& actions) {
  PartitionSendState& state = stateOf(queue);
  if (!state.wait) return;
  const std::int64_t offset = offsetIn(result);
  const Batch* const part = waitingPart(queue);
  ReplicationWait wait = *std::exchange(state.wait, std::nullopt);
  if (part == nullptr) return;
  // A deposed leader may keep answering, with a high watermark that never moves.
  if (offset < 0 || (offset < wait.end && clock_.now() - part->drainedAt >= settings_.requestTimeout)) {
    actions.metadataUpdate = "an offset lookup failed";
  } else if (wait.end < 0 || offset < wait.end) {
    wait.lookUpAt = wait.end < 0 ? clock_.now() : clock_.now() + completer_.backoff(1);
    wait.end = std::max(wait.end, offset);
    state.wait = wait;
  } else {
    state.acknowledgedEnd.moveTo(wait.end, wait.leader, wait.leaderEpoch);
    succeedParts(queue, *part->wholeEnd, actions);
    completer_.releaseHeld(actions);
  }
}

void BatchSplitter::succeedParts(BatchQueue& queue, std::int32_t wholeEnd, SenderActions& actions) {
  log_.debug("{}-{}: the broker already has the batch that was split", queue.topic.name, queue.partition);
  const SpinGuard guard(queue.lock);
  for (bool isLast = false; !isLast && !queue.batches.empty() && queue.batches.front()->wholeEnd == wholeEnd;) {
    Batch& part = *queue.batches.front();
    part.baseSequence = record::incrementSequence(part.baseSequence, part.shift);
    part.shift = 0;
    isLast = part.lastSequence() == wholeEnd;
    part.encodedIdentity = part.identity;
    part.encodedSequence = part.baseSequence;
    completer_.succeed(part, -1, record::kNoTimestamp, actions);
    queue.batches.pop_front();
  }
  accumulator_.markChanged(queue);
}

void BatchSplitter::failParts(BatchQueue& queue, std::int32_t wholeEnd, const Error& error, SenderActions& actions) {
  const SpinGuard guard(queue.lock);
  while (!queue.batches.empty() && queue.batches.front()->wholeEnd == wholeEnd)
    completer_.failFirst(queue, error, actions);
}

}  // namespace klamm::producer
