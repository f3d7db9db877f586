// Splits batches that are too large, and learns which sizes a topic and a broker's link can take. Any thread runs it,
// under the sender's lock. Java only splits after MESSAGE_TOO_LARGE (KIP-126), because its batches never grow.
//
// If batch.size is not set, a batch takes records until it is drained. It is grown if it then exceeds batch.size. We
// know neither the topic's max.message.bytes, nor the broker's socket.request.max.bytes, nor the speed of the link. The
// first shows as a rejection, the second as a closed connection, and the third as a timeout.
//
// Invariants:
// - A batch that may be stored is split only after a probe has shown that it is not. The broker would reject its parts
//   as out of order, and they would be stored again under a new epoch.
// - No later batch may be stored before the parts of a rejected one. Where sequences cannot ensure that, the partition
//   is muted: it sends nothing until the response.

#include "producer/sender/batch_splitter.h"

#include <algorithm>
#include <new>
#include <utility>

#include "client/errors/reaction.h"
#include "producer/sender/split.h"

namespace klamm::producer {
namespace {

/// After a longer pause, the broker may have forgotten the producer, and would accept a batch that overtakes another.
constexpr std::chrono::seconds kSurelyRemembered{10};
/// Apache Kafka measures that pause from the last batch's timestamp, and allows a day by default. This limit must
/// exceed the time that records wait in the buffer, or a backlog would slow itself down.
constexpr Millis kRecentTimestamp = std::chrono::hours(1);

bool isRecent(std::int64_t timestamp, const Clock& clock) noexcept {
  return timestamp >= clock.wallMillis() - kRecentTimestamp.count();
}

/// Returns true if the broker may have forgotten the producer by the time that `batch` arrives.
/// That is possible after an idle time. It is also possible if the last batch that the broker has stored has old
/// timestamps, be it the last acknowledged one or one still in flight.
bool mayBeForgotten(const Batch& batch, TimePoint now, const Clock& clock) noexcept {
  const PartitionSendState& state = stateOf(batch.queue);
  const auto isOld = [&](const Batch* other) { return other != &batch && !isRecent(other->maxTimestamp, clock); };
  return state.acknowledgedAt < now - kSurelyRemembered || !isRecent(state.acknowledgedTimestamp, clock) ||
         std::ranges::any_of(state.sequences.inFlight, isOld);
}

bool sendsGrown(const std::unique_ptr<Batch>& batch) noexcept { return batch->isGrown && !batch->probe; }

bool hasGrownBatch(const DrainedRequest& request) noexcept { return std::ranges::any_of(request.batches, sendsGrown); }

/// Returns true if the broker will never take the record that has caused this error.
bool refusesRecord(ErrorCode error) noexcept {
  return error == ErrorCode::MessageTooLarge || error == ErrorCode::RecordListTooLarge ||
         error == ErrorCode::InvalidRecord || error == ErrorCode::InvalidTimestamp;
}

/// Returns true if the broker may have the batch under its sequence. Without idempotence, a retry repeats it anyway.
bool needsProbe(const Batch& batch) noexcept { return batch.maybeWritten && !batch.encoded.empty(); }

}  // namespace

/// A slow link may deliver a batch after its request has timed out. Only the whole batch gets the acknowledgement, and
/// would time out again. But it has crossed the link once, so its age is enough time to do that again.
Duration extraTimeFor(const DrainedRequest& request) noexcept {
  Duration extra = Duration::zero();
  for (const auto& batch : request.batches) {
    if (batch->isFoundStored && batch->mayBeTooLarge) extra = std::max(extra, request.sentAt - batch->createdAt);
  }
  return extra;
}

BatchSplitter::BatchSplitter(RecordAccumulator& accumulator, IdempotentState& idempotence, BatchCompleter& completer,
                             const Clock& clock, const Log& log)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      idempotence_(idempotence),
      completer_(completer),
      clock_(clock),
      log_(log) {}

void BatchSplitter::summarize(Batch& batch) const noexcept {
  batch.size = batch.builder.estimatedSize(batch.queue.topic.ratio.load(std::memory_order_relaxed));
  batch.plainSize = batch.builder.plainSize();
  batch.maxTimestamp = batch.builder.maxTimestamp();
  // A single large record is the application's choice, and cannot be split. With compression, both the estimate and the
  // plain size must exceed batch.size, because the estimate has a margin.
  batch.isGrown = settings_.growsBatches() && batch.builder.count() > 1 &&
                  std::min(batch.size, batch.plainSize) > settings_.batchSize;
}

void BatchSplitter::mutePartitions(const DrainedRequest& request) const noexcept {
  if (!settings_.growsBatches()) return;
  // A request that is too large for the link gets no response, and a later batch could be stored before its retry.
  const bool isSizeNewToBroker = hasGrownBatch(request) && request.plainBytes() > request.node->largestDelivered;
  for (const auto& batch : request.batches)
    stateOf(batch->queue).isLastAlone = mutesPartition(*batch, isSizeNewToBroker, request.sentAt);
}

/// If a batch is too large, a smaller one after it must not be accepted. Only sequences prevent that, and only while
/// the broker knows the producer. With them, a new size is still sent alone, so that it costs one rejection.
bool BatchSplitter::mutesPartition(const Batch& batch, bool isSizeNewToBroker, TimePoint now) const noexcept {
  const bool isSizeNewToTopic = !batch.queue.topic.limit.isProven(batch.plainSize);
  // This includes batches that have not grown, because a topic's limit may be below batch.size. A single record that is
  // too large just fails, so it has no parts to overtake.
  if (!settings_.idempotent) return isSizeNewToBroker || (isSizeNewToTopic && batch.count > 1);
  return batch.isGrown && (isSizeNewToTopic || mayBeForgotten(batch, now, clock_));
}

std::size_t BatchSplitter::split(Batch& original, std::size_t limit) {
  PartitionSequences& sequences = stateOf(original.queue).sequences;
  std::vector<Batch*> parts;
  try {
    // Reserve for the worst case, so that replace() cannot fail.
    if (original.hasSequence()) makeRoom(sequences.inFlight, static_cast<std::size_t>(original.recordCount()));
    parts = splitBatch(original, limit, accumulator_);
  } catch (const std::bad_alloc&) {  // no memory for a copy of its records
  }

  if (parts.empty()) return 0;

  // flush() must wait for every part. If the original was sent before, the parts share its sequences.
  accumulator_.outstanding().addParts(original.generation, parts.size() - 1);
  if (original.hasSequence()) idempotence_.replace(sequences, original, parts);
  return parts.size();
}

void BatchSplitter::learnLimit(DrainedRequest& request, ErrorCode error) {
  if (!settings_.growsBatches()) return;
  if (error == ErrorCode::None)
    learnFromResponse(request, clock_.now());
  else if (request.isWritten)  // otherwise no connection could be made, whatever the size
    learnFromLoss(request, error == ErrorCode::RequestTimedOut, clock_.now());
}

void BatchSplitter::learnFromResponse(DrainedRequest& request, TimePoint now) const noexcept {
  LaneState& node = *request.node;
  const double timeoutFraction = std::chrono::duration<double>(now - request.sentAt) / settings_.requestTimeout;
  node.limit.onResponse(request.bytes(), timeoutFraction, now);
  node.largestDelivered = std::max(node.largestDelivered, request.plainBytes());
  for (const auto& batch : request.batches) batch->disconnects = 0;
}

void BatchSplitter::learnFromLoss(DrainedRequest& request, bool isTimeout, TimePoint now) const {
  LaneState& node = *request.node;
  // After a timeout we close the connection ourselves, which also fails the other requests on it. Counting those as
  // disconnects would make a slow link look like a request limit.
  if (isTimeout) node.timedOutAt = now;
  const bool isDisconnect = request.sentAt > node.timedOutAt;
  bool mayBeTooLarge = isTimeout;
  for (const auto& batch : request.batches) {
    // Only consecutive disconnects count, and only if smaller batches would be possible.
    batch->disconnects = sendsGrown(batch) && isDisconnect ? batch->disconnects + 1 : 0;
    // One disconnect may be a restart of the broker. If the same batch meets another, its size is the likely cause.
    const bool isRepeated = batch->disconnects >= ProducerSettings::kDisconnectsBeforeShrinking;
    if (batch->isGrown && (isRepeated || !isDisconnect)) batch->mayBeTooLarge = true;
    mayBeTooLarge = mayBeTooLarge || isRepeated;
  }

  if (mayBeTooLarge) {
    node.limit.resetGrowth();
    node.largestDelivered = 0;
  }
  // Without a grown batch, the request was no larger than Java's would be, so growth is not to blame.
  if (hasGrownBatch(request)) node.limit.onLost(request.bytes(), now);
}

std::size_t BatchSplitter::allowedSize(const Batch& batch, const LaneState& node) const noexcept {
  const Topic& topic = batch.queue.topic;
  // If the topic rejects even batch.size, a split to that size would only be rejected again.
  if (topic.limit.ceiling() < settings_.batchSize) return topic.limit.ceiling();

  // Otherwise the limits only restrict growth, and never make a batch smaller than batch.size. The broker's limit is in
  // bytes on the wire, which ungrownSize() converts to bytes before compression.
  const std::size_t ungrown = topic.ungrownSize(settings_.batchSize);
  // A compressed batch has its own ratio. The topic's estimate needs a hundred batches to fall that far, and they would
  // all be split and compressed again.
  const double ratio = static_cast<double>(batch.size) / static_cast<double>(batch.plainSize);
  const std::size_t forLink = batch.builder.isCompressed()
                                  ? static_cast<std::size_t>(static_cast<double>(node.limit.allowed()) / ratio)
                                  : topic.ungrownSize(node.limit.allowed());
  return std::max(std::min(topic.limit.allowed(), forLink), ungrown);
}

bool BatchSplitter::needsSplit(const Batch& first, const LaneState& node) const noexcept {
  // Other retries, as after a change of leader, go unchanged. That saves a copy, and the round trip of a probe.
  const bool isCandidate = first.encoded.empty() || (first.mayBeTooLarge && !first.probe && !first.isFoundStored);
  return first.isGrown && isCandidate && first.plainSize > allowedSize(first, node);
}

void BatchSplitter::splitFirst(BatchQueue& queue, Batch& first, const LaneState& node) {
  if (needsProbe(first)) {
    startProbe(first);
    return;
  }
  if (split(first, allowedSize(first, node)) == 0) return;

  // The parts now follow the original in the queue.
  std::unique_ptr<Batch> original;  // freed after the lock is released
  const SpinGuard guard(queue.lock);
  original = std::move(queue.batches.front());
  queue.batches.pop_front();
  accumulator_.markChanged(queue);
}

void BatchSplitter::startProbe(Batch& batch) const {
  log_.info("{}-{}: a batch of {} bytes may be too large, and may be stored; sending its first record to find out",
            batch.queue.topic.name, batch.queue.partition, batch.size);
  batch.probe = std::make_unique<Probe>();
}

bool BatchSplitter::settleProbe(std::unique_ptr<Batch>& batch, const PartitionResponse& response, const Error& error,
                                SenderActions& actions) {
  if (!batch->probe) return false;
  if (client::reactionTo(protocol::ApiKey::Produce, error.code()) == client::Reaction::Accept) {
    onProbeStored(batch, response, actions);
    return true;
  }

  if (error.code() == ErrorCode::OutOfOrderSequenceNumber) {
    // That is no acknowledgement: it has no offset, and the followers may still lack the batch. The cause may also be a
    // gap before the batch, which the batch's own response then shows.
    batch->probe.reset();
    batch->isFoundStored = true;
  } else if (refusesRecord(error.code()) && batch->probe->index + 1 < batch->count) {
    // Otherwise one bad record would fail all of a grown batch.
    ++batch->probe->index;
    batch->probe->refusal = error;
  } else {
    return false;  // the batch fails, or repeats its probe
  }
  completer_.requeue(std::move(batch));
  return true;
}

void BatchSplitter::onProbeStored(std::unique_ptr<Batch>& batch, const PartitionResponse& response,
                                  SenderActions& actions) {
  BatchQueue& queue = batch->queue;
  const std::int32_t probeRecord = batch->order.firstRecord + batch->probe->index;
  const Error refusal = batch->probe->refusal ? completer_.describe(*batch, batch->probe->refusal) : Error();
  // The parts start over at batch.size, or below if the topic has rejected that.
  const std::size_t limit = std::min(queue.topic.ungrownSize(settings_.batchSize), queue.topic.limit.ceiling());
  batch->maybeWritten = false;
  if (split(*batch, limit) == 0) {  // out of memory; the broker will acknowledge the probe again
    batch->maybeWritten = true;
    completer_.retry(std::move(batch), Error(ErrorCode::NetworkException, "out of memory while splitting"), actions);
    return;
  }
  batch.reset();

  // The parts are first in the queue. Those before the probe's have the refused records. Their failure leaves a gap in
  // the sequences, so the later parts then get new ones.
  const SpinGuard guard(queue.lock);
  for (bool isProbe = false; !isProbe; queue.batches.pop_front()) {
    Batch& part = *queue.batches.front();
    isProbe = part.order.firstRecord == probeRecord;
    if (isProbe) {
      part.encodedIdentity = part.identity;
      part.encodedSequence = part.baseSequence;
      completer_.succeed(part, response, actions);
    } else {
      completer_.failBatch(part, refusal, /*maybeWritten=*/false, actions);
    }
  }
  accumulator_.markChanged(queue);
}

bool BatchSplitter::splitRejected(std::unique_ptr<Batch>& batch, ErrorCode error, SenderActions& actions) {
  // RECORD_LIST_TOO_LARGE means that the batch exceeds the topic's segment.bytes. Java fails such a batch, so we split
  // it only if our growth is the cause.
  const bool isTooLarge =
      error == ErrorCode::MessageTooLarge || (batch->isGrown && error == ErrorCode::RecordListTooLarge);
  // One invalid record fails its entire batch, which must not cost more records than batch.size would.
  const bool isInvalid = batch->isGrown && (error == ErrorCode::InvalidRecord || error == ErrorCode::InvalidTimestamp ||
                                            error == ErrorCode::CorruptMessage);
  if ((!isTooLarge && !isInvalid) || batch->count < 2 || batch->probe) return false;

  // Choose the size of the parts, and remember the topic's limit for later batches.
  BatchQueue& queue = batch->queue;
  std::size_t limit = settings_.batchSize;
  // A batch that is larger than batch.size but not grown compressed worse than expected. That says nothing new.
  if (isTooLarge && settings_.growsBatches() && (batch->isGrown || batch->plainSize <= settings_.batchSize)) {
    queue.topic.limit.onRejected(batch->plainSize, clock_.now());
    limit = queue.topic.limit.allowed();
  }

  // The broker checks the size before it looks for a duplicate, so an earlier attempt may be stored all the same.
  if (batch->isFoundStored) return false;
  if (needsProbe(*batch)) {
    startProbe(*batch);
    completer_.requeue(std::move(batch));
    return true;
  }

  const std::size_t parts = split(*batch, limit);
  // If the split fails, an ordinary batch fails with the broker's error. A grown one is retried, because its records
  // must not fail for a size that we chose.
  if (parts == 0 && !batch->isGrown) return false;
  if (parts == 0) {  // out of memory
    completer_.retry(std::move(batch), Error(error), actions);
    return true;
  }

  // Rejections of grown batches are how we find the limit. Only the others point to a wrong setting.
  if (batch->isGrown) {
    log_.info("{}-{}: the broker rejected a batch of {} bytes ({}); splitting it into {}", queue.topic.name,
              queue.partition, batch->size, errorName(error), parts);
  } else {
    log_.warn("{}-{}: a batch of {} records ({} bytes) is too large for the broker; splitting it into {}",
              queue.topic.name, queue.partition, batch->count, batch->size, parts);
  }

  // The estimate of the compression ratio may have been too optimistic, and would make the next batch too large too.
  queue.topic.resetRatio.store(true, std::memory_order_relaxed);
  batch.reset();
  const SpinGuard guard(queue.lock);
  accumulator_.markChanged(queue);
  return true;
}

}  // namespace klamm::producer
