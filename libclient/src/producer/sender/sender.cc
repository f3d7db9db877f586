// Moves batches from their partitions' queues into Produce requests, and turns responses and timeouts into results. It
// corresponds to Java's Sender, and to ready() and drain() of its RecordAccumulator. SenderDriver calls it under one
// lock. To drive is to call drain() and submit its requests. Any thread may do that, so drain() completes no batch:
// callbacks must run on the I/O thread, after a response or a tick().
//
// Terms:
// - A queue is ready if its first batch is full, has lingered long enough or has ended its backoff. Otherwise it
//   lingers.
// - Unless batch.size is set, a batch keeps taking records until it is drained. If it then exceeds batch.size, it is
//   grown. Its topic or the link to its broker may not be able to take it.
// - A muted partition sends nothing until its batch in flight has a response.
// - Transactions v1 add each partition with AddPartitionsToTxn. With v2 (KIP-890), the leader adds it. `permit_` says
//   whether the transaction allows sending. Its `dropWith` is set once the transaction cannot commit.
//
// Invariants:
// - Each record gets exactly one result. A batch that expires in flight is Done, but stays in its request.
// - Each queue with batches is listed: it is in `active_` or in the accumulator's inbox. drain() visits no others.
// - Nothing polls. A queue that cannot send either has a time that drain() returns, or awaits an event that drives
//   again.
// - Any allocation may throw, so room is reserved before a batch changes its owner. Otherwise its callbacks would be
//   lost.

#include "producer/sender/sender.h"

#include <algorithm>
#include <compare>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/health_board.h"
#include "base/simulation.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "producer/sender/produce_request.h"
#include "protocol/field_versions.h"
#include "record/batch_header.h"

namespace klamm::producer {
namespace {

using protocol::ProduceResponse;

/// While a request is in flight, a batch that can still grow waits this long after it, or until linger.ms has passed.
/// Otherwise a fast application would fill the broker's slots with small batches, and then wait a whole round trip.
constexpr Millis kGrowthDelay{1};
/// Requests that follow each other within this time are a burst. In a burst, lingering batches stay and grow.
constexpr Millis kBurstGap{5};
constexpr std::int16_t kLastVersionByName = protocol::versions::produce_request::topic_data::kName.last;
/// The first Produce version that implies transactions v2.
constexpr std::int16_t kFirstVersionOfV2 = 12;

/// Returns true if a request that this queue starts also carries the broker's lingering batches, which saves requests.
/// If `first` has lingered to its end, it does so even in a burst. That happens only once in linger.ms, because no
/// other batch is then left to linger.
bool carriesLingeringBatches(const LaneState& node, const BatchQueue& first, TimePoint now) {
  const TimePoint readyAt = first.readyTime();
  const bool isFull = readyAt == TimePoint();
  return now >= node.burstEnds || (!isFull && readyAt <= now);
}

/// Treats a malformed response like a lost one. In both cases we do not know what the broker wrote.
Error transportError(const Error& error) {
  switch (error.code()) {
    case ErrorCode::MalformedResponse:
      return {ErrorCode::NetworkException, client::causeOf(error)};
    default:
      return error;
  }
}

/// Returns null unless the snapshot has the topic's partitions.
std::shared_ptr<const client::TopicMetadata> withPartitions(const client::ClusterSnapshot& snapshot,
                                                            std::string_view topic) {
  const auto* known = snapshot.topics.get(topic);
  if (known == nullptr || (*known)->error != ErrorCode::None || (*known)->partitions.empty()) return nullptr;
  return *known;
}

/// Finds a request's batches by partition. A request may have thousands, and the response may list them in any order.
class BatchIndex {
 public:
  BatchIndex(DrainedRequest& request, bool byId) {
    entries_.reserve(request.batches.size());
    for (auto& batch : request.batches) {
      const BatchQueue& queue = batch->queue;
      // A response names its topics by id from Produce version 13 on, and by name before that.
      const Key key{queue.partition, byId ? batch->topicId : Uuid(), byId ? "" : std::string_view(queue.topic.name)};
      entries_.push_back({key, &batch});
    }
    std::sort(entries_.begin(), entries_.end());
  }

  /// Returns null if the request has no such batch, or no longer has it.
  [[nodiscard]] std::unique_ptr<Batch>* find(const ProduceResponse::TopicProduceResponse& topic,
                                             std::int32_t partition) const {
    const Key key{partition, topic.name.empty() ? topic.topicId : Uuid(), topic.name};
    const auto at =
        std::partition_point(entries_.begin(), entries_.end(), [&key](const auto& entry) { return entry.key < key; });
    // A faulty broker may list a partition twice. The first entry has then taken the batch.
    return at != entries_.end() && at->key == key && *at->batch != nullptr ? at->batch : nullptr;
  }

 private:
  struct Key {
    std::int32_t partition;
    Uuid topicId;
    std::string_view topic;
    std::strong_ordering operator<=>(const Key&) const = default;
  };
  struct Entry {
    Key key;
    std::unique_ptr<Batch>* batch;
    std::strong_ordering operator<=>(const Entry&) const = default;
  };

  std::vector<Entry> entries_;
};

}  // namespace

Sender::Sender(RecordAccumulator& accumulator, const client::NetworkClient& network, const Clock& clock, Random& random,
               Log log, TransactionDriver* transactions)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      network_(network),
      clock_(clock),
      log_(std::move(log)),
      transactions_(transactions),
      idempotence_(transactions != nullptr),
      completer_(accumulator, idempotence_, transactions, stalls_, clock, random),
      splitter_(accumulator, idempotence_, completer_, clock, log_) {}

// ---- requests -------------------------------------------------------------------------------------------------------

TimePoint Sender::drain(TimePoint now, SenderActions& actions) {
  TimePoint next = reviewLanes(now, actions);
  for (LaneState* node : activeNodes_) {
    node->ready.clear();
    node->lingering.clear();
    node->turn = 0;
  }
  activeNodes_.clear();

  // Partitions that wait for new sequences get them first, so that they can send in this drain.
  if (settings_.idempotent && !isStopped()) idempotence_.applyEpochBumps();
  refreshActive();

  // With max.in.flight.requests.per.connection=1, a failure pauses sending until its callbacks have run. They may close
  // the producer, so that no later record is stored after the gap.
  if (!isStopped() && !completer_.isPaused()) {
    if (wantsProducerId(now, next)) {
      awaitsProducerId_ = true;
      actions.needsProducerId = true;
    }

    // Sort the queues by leader into ready and lingering ones. Then build the requests of each leader.
    const bool noLinger = accumulator_.skipsLinger();
    for (BatchQueue* queue : active_) {
      const TimePoint dueAt = examine(*queue, now, noLinger, actions);
      next = std::min(next, dueAt);
    }
    for (LaneState* node : activeNodes_) {
      if (!node->ready.empty()) {
        const TimePoint dueAt = fillRequests(*node, now, actions);
        next = std::min(next, dueAt);
      }
      next = std::min(next, nextReadyAt(*node, now));
    }
  }

  // An idle producer has no batch that could expire, and needs no timer.
  if (!active_.empty() || !inFlight_.empty()) next = std::min(next, nextSweep_);
  // send() may have queued a batch after the sender stopped or the transaction failed. Only tick() can fail it, and it
  // would otherwise wait for delivery.timeout.ms.
  const bool hasBatchesToFail = isStopped() ? !active_.empty() : dropsAny();
  if (hasBatchesToFail) next = now;

  // Only a simulation pays for this scan of all queues. It comes last, because waiting for their locks any earlier
  // would hide races with send().
  if (Simulation::current() != nullptr) checkIdleQueues();
  return next;
}

void Sender::refreshActive() {
  accumulator_.takeInbox(active_);
  const std::size_t removed = std::erase_if(active_, [this](BatchQueue* queue) { return leavesActiveList(*queue); });
  // A queue that has just sent a batch, and has more, went to the inbox. It rejoins at the end of the list.
  if (removed > 0) accumulator_.takeInbox(active_);

  // Taking a permit can start a v2 transaction, so take one only for queued batches. It stays valid while we hold the
  // lock, because the transaction cannot end before those batches complete.
  if (transactions_ == nullptr || active_.empty()) return;
  permit_ = transactions_->permit();
  idempotence_.setIdentity(permit_.identity);
}

void Sender::checkIdleQueues() {
  if (isStopped()) return;  // takeRemaining() empties queues without updating readyAt
  for (const Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    for (const auto& queue : topic->queues) {
      const SpinGuard guard(queue->lock);
      KLAMM_CHECK(queue->batches.empty() == (queue->readyAt.load() == BatchQueue::kNever));
      KLAMM_CHECK(queue->batches.empty() || queue->listed);
    }
  }
}

/// Returns true if the transaction lets the partition send now. With v1, asks the coordinator to add it if necessary.
bool Sender::isInTransaction(BatchQueue& queue) {
  // The permit has no producer id while batches must wait, for example for a new epoch.
  if (!permit_.identity.valid()) return false;
  // With v1, the coordinator must know the partition before a batch is sent, or it would write no marker there. We
  // remember its confirmation for the rest of the transaction.
  if (permit_.v2 || stateOf(queue).transaction == permit_.transaction) return true;
  // A transaction that will be aborted gets no more partitions. addPartition() is false until the confirmation.
  if (permit_.dropWith || !transactions_->addPartition({queue.topic.name, queue.partition})) return false;
  stateOf(queue).transaction = permit_.transaction;
  return true;
}

bool Sender::leavesActiveList(BatchQueue& queue) {
  // A queue that has sent a batch moves to the end of the list. Otherwise the first queues could fill every request,
  // and the last ones would expire. An empty queue leaves, so that idle partitions cost nothing.
  const bool hadTurn = std::exchange(stateOf(queue).wasDrained, false);
  if (!hadTurn && queue.readyAt.load() != BatchQueue::kNever) return false;

  // Decide under the lock, because send() may be adding a batch, and does not list a queue that is still listed.
  const SpinGuard guard(queue.lock);
  if (!queue.batches.empty()) {
    accumulator_.list(queue);
    return true;
  }
  queue.listed = false;
  // markSlow() sees only ready queues. If an empty one stayed slow, the partitioner would avoid it forever.
  queue.hints.slow.store(false, std::memory_order_relaxed);
  return true;
}

TimePoint Sender::examine(BatchQueue& queue, TimePoint now, bool noLinger, SenderActions& actions) {
  // Can this partition send at all? Without a leader it needs new metadata, and the topic must be in that request even
  // if it has looked idle for metadata.max.idle.ms.
  if (stateOf(queue).leader < 0) {
    stalls_.fail(subjectOf(queue), ErrorCode::LeaderNotAvailable, now);
    actions.topicsInUse.insert(&queue.topic);
    actions.metadataUpdate = "a partition with records to send has no leader";
    return TimePoint::max();  // a metadata update will drive again
  }
  if (isMuted(queue)) return TimePoint::max();  // the response will drive again
  if (transactions_ != nullptr && !isInTransaction(queue))
    return TimePoint::max();  // the coordinator's response will drive again

  std::unique_ptr<BrokerLanes>& lanes = nodes_[stateOf(queue).leader];
  if (lanes == nullptr) lanes = std::make_unique<BrokerLanes>(stateOf(queue).leader, settings_, network_, now);
  LaneState* const node = lanes->laneFor(stateOf(queue), now);
  if (node == nullptr) return TimePoint::max();  // the response will drive again

  // The hint tells send() whether this lane is at its in-flight limit. Application threads read it all the time, so
  // it is written only when it changes. A lane becomes active with its first queue of this drain.
  if (queue.hints.broker.load() != &node->backpressure) queue.hints.broker.store(&node->backpressure);
  if (node->ready.empty() && node->lingering.empty()) activeNodes_.push_back(node);

  // Is its batch ready? Nothing lingers during a flush, a close or a wait for memory. A thread that blocks on a
  // record's future adds no more records, so its batch stops lingering too, unless such threads should share a request.
  // servesWaiters() is false while many of them await this broker's responses, or after many shared a slow request.
  const bool isReady = queue.readyTime() <= now || noLinger || (queue.isAwaited.load() && node->servesWaiters());
  if (isReady)
    node->ready.push_back(&queue);
  else
    node->lingering.push_back(&queue);
  return TimePoint::max();
}

TimePoint Sender::nextReadyAt(const LaneState& node, TimePoint now) const {
  TimePoint next = TimePoint::max();
  if (node.inFlight >= settings_.maxInFlight) return next;  // the next response will drive again
  for (const BatchQueue* queue : node.lingering) next = std::min(next, queue->readyTime());
  // A ready queue has a later time if its first batch was just drained, or is in backoff during a flush. One whose time
  // has passed awaits an event, and a timer for it would cause a busy loop.
  for (const BatchQueue* queue : node.ready) {
    if (const TimePoint readyAt = queue->readyTime(); readyAt > now) next = std::min(next, readyAt);
  }
  return next;
}

bool Sender::isMuted(const BatchQueue& queue) const {
  const PartitionSendState& state = stateOf(queue);
  // With one request in flight, users expect order. The limit for each broker is not enough, because a new leader could
  // get the next batch while the old one has not responded (Java's guaranteeMessageOrder). BatchSplitter sets
  // isLastAlone for a batch that may be too large, so that no later batch overtakes its parts.
  return state.inFlight > 0 && (settings_.maxInFlight == 1 || state.isLastAlone);
}

TimePoint Sender::connect(LaneState& node, const client::ConnectionStatus& status, TimePoint now,
                          SenderActions& actions) {
  // An extra connection is not opened again. The next drain moves its partitions.
  if (node.lane > 0) {
    nodes_.at(node.id)->onLost(node, now);
    return now;
  }

  // Wait for the reconnect backoff. During an attempt, connectAt is the maximum, so each drain does not start another.
  if (const TimePoint due = std::max(status.retryAt, node.connectAt); due > now) return due;
  actions.connects.push_back(node.id);
  node.connectAt = TimePoint::max();
  return TimePoint::max();  // onConnectEnded() will drive again
}

void Sender::onConnectEnded(client::NodeId id, const Error& error, SenderActions& actions) {
  LaneState& node = nodes_.at(id)->first();
  const TimePoint now = clock_.now();
  const client::ConnectionStatus status = network_.status(id, client::Channel::General);

  // Usually the connection is ready now, or has its own backoff. But an unknown broker fails at once without one, and
  // we would ask for it in a busy loop.
  node.connectAt = status.ready || status.retryAt > now ? now : now + settings_.retryBackoff;
  // Closed means that the client is shutting down, which says nothing about the broker.
  if (!error || error.code() == ErrorCode::Closed) return;

  // The batches stay queued and use no retries, because the broker may return or its partitions may move.
  node.connectFailure = error;
  actions.metadataUpdate = "a leader cannot be reached";
  for (BatchQueue* queue : node.ready) {
    actions.topicsInUse.insert(&queue->topic);
    stalls_.fail(subjectOf(*queue), error, now, {.node = id});
  }
}

TimePoint Sender::reviewLanes(TimePoint now, SenderActions& actions) {
  TimePoint next = TimePoint::max();
  for (BrokerLanes* lanes : widenedNodes_) next = std::min(next, lanes->review(now, actions.laneChanges));
  std::erase_if(widenedNodes_, [](const BrokerLanes* lanes) { return !lanes->hasExtra(); });
  return next;
}

void Sender::reportToLanes(const DrainedRequest& request, const Result<ProduceResponse>& result) {
  BrokerLanes& lanes = *nodes_.at(request.node->id);
  const bool hadExtra = lanes.hasExtra();
  if (result)
    lanes.onResponse(request, result->throttleTimeMs, clock_.now());
  else
    lanes.onLost(*request.node, clock_.now());
  if (lanes.hasExtra() && !hadExtra) widenedNodes_.push_back(&lanes);
}

/// With acks=0, close() waits for these brokers, because they may not have read all records yet.
std::set<client::NodeId> Sender::recentBrokers() const {
  std::set<client::NodeId> brokers;
  for (const auto& [id, lanes] : nodes_) {
    const bool isRecent = clock_.now() - lanes->first().lastDrained < settings_.requestTimeout;
    if (isRecent && network_.status(id, client::Channel::General).ready) brokers.insert(id);
  }
  return brokers;
}

TimePoint Sender::fillRequests(LaneState& node, TimePoint now, SenderActions& actions) {
  KLAMM_CHECK(!node.ready.empty() && node.inFlight <= settings_.maxInFlight);
  TimePoint next = TimePoint::max();
  const client::ConnectionStatus status = network_.status(node.id, node.channel());
  // Drain only to a broker that is connected and does not throttle us (KIP-219). A request that waited in the
  // connection could not follow a new leader.
  if (!status.ready) next = connect(node, status, now, actions);
  if (status.ready && node.connectFailure) node.connectFailure = {};
  if (status.throttledUntil > now) next = std::min(next, status.throttledUntil);
  const std::size_t limit = status.ready && status.throttledUntil <= now ? settings_.maxInFlight : 0;

  bool sent = false;
  // A request that followed one with extra time would time out first, and close their connection.
  while (node.inFlight < limit && !node.hasLongRequest && !node.fillsLink()) {
    makeRoom(inFlight_, 1);
    makeRoom(actions.requests, 1);
    auto request = nextRequest(node, now, next);
    if (request == nullptr) break;
    sent = true;
    node.lastDrained = now;
    node.burstEnds = now + kBurstGap;
    ++node.inFlight;
    node.bytesInFlight += request->drainedBytes;
    node.waiters += request->waiters;
    node.hasLongRequest = request->extraTime > Duration::zero();
    // Small requests have a second, lower limit; see mayStartRequest().
    if (RequestWindow::isSmall(request->drainedBytes, request->batches.size())) {
      ++node.smallInFlight;
      request->smallInFlight = node.smallInFlight;
    }
    inFlight_.push_back(request);
    actions.requests.push_back(std::move(request));
  }

  // While the broker is full, send() relies on its next response to drive. With nothing in flight there is no such
  // response, even if the limit is 0.
  node.backpressure.setFull(node.inFlight > 0 && (node.inFlight >= limit || node.fillsLink()));
  markSlow(node, sent, now);
  return next;
}

/// Steers records without a key away from a broker that has taken no request for partitioner.availability.timeout.ms
/// (KIP-794). As in Java, that needs adaptive partitioning, and a timeout of 0 turns it off.
void Sender::markSlow(LaneState& node, bool sent, TimePoint now) {
  if (settings_.availabilityTimeout == Duration::zero() || !settings_.adaptivePartitioning) return;
  // The test of `sent` is redundant, because a request sets lastDrained to `now`.
  const bool slow = !sent && now - node.lastDrained > settings_.availabilityTimeout;
  for (BatchQueue* queue : node.ready) {
    queue->hints.slow.store(slow, std::memory_order_relaxed);
    // The sticky partition would otherwise change only after batch.size more bytes, which may all expire.
    if (slow) queue->topic.unstick(queue->partition);
  }
}

std::shared_ptr<DrainedRequest> Sender::nextRequest(LaneState& node, TimePoint now, TimePoint& next) {
  const std::size_t count = node.ready.size();
  // Find a queue that may start a request. The other ready queues join that request. If there is none, their batches
  // keep growing.
  std::size_t skipped = 0;
  while (!mayStartRequest(node, *node.ready[node.turn % count], now, next)) {
    ++skipped;
    if (skipped == count) return nullptr;
    ++node.turn;
  }

  auto request = std::make_shared<DrainedRequest>();
  request->node = &node;
  std::span<BatchQueue* const> lingering;
  if (carriesLingeringBatches(node, *node.ready[node.turn % count], now)) lingering = node.lingering;
  fill(*request, lingering, now);
  // The ready queues may all be drained by now, or be muted, in backoff or waiting for their sequences.
  if (request->batches.empty()) return nullptr;
  request->sentAt = now;
  request->drainedBytes = request->bytes();
  request->leavesBacklog =
      std::ranges::any_of(node.ready, [&](BatchQueue* queue) { return waitsForLink(*queue, now); });
  request->extraTime = extraTimeFor(*request);
  splitter_.mutePartitions(*request);

  // Choose the range of versions. The newest ones name topics only by id (KIP-516), which old brokers' metadata lacks.
  // A broker rejects zstd in a version before 7 (KIP-110).
  bool allHaveIds = true;
  for (const auto& batch : request->batches) allHaveIds = allHaveIds && !batch->topicId.isZero();
  request->maxVersion = allHaveIds ? protocol::ProduceRequest::kVersions.last : kLastVersionByName;
  if (settings_.compression.type == compress::CompressionType::Zstd) request->minVersion = kFirstVersionWithZstd;
  // The broker infers the transaction protocol from the request's version, so the two must match (KIP-890).
  if (permit_.v2)
    request->minVersion = kFirstVersionOfV2;
  else if (transactions_ != nullptr)
    request->maxVersion = kFirstVersionOfV2 - 1;
  return request;
}

/// A batch that still needs a worker would not leave sooner with more connections.
bool Sender::waitsForLink(BatchQueue& queue, TimePoint now) const {
  if (queue.readyTime() > now) return false;
  if (!accumulator_.compressor().isHeavy(now)) return true;
  const SpinGuard guard(queue.lock);
  if (queue.batches.empty()) return false;
  const Batch& first = *queue.batches.front();
  return first.job == JobState::Over && !first.is(BatchState::Compressing);
}

/// Adds the first batch of each ready queue, and then of each queue in `lingering`, while they fit.
void Sender::fill(DrainedRequest& request, std::span<BatchQueue* const> lingering, TimePoint now) {
  LaneState& node = *request.node;
  const std::size_t count = node.ready.size();
  request.batches.reserve(count + lingering.size());
  if (settings_.idempotent) {  // nothing may throw once `request` is the only owner of a batch
    for (BatchQueue* queue : node.ready) makeRoom(stateOf(*queue).sequences.inFlight, 1);
    for (BatchQueue* queue : lingering) makeRoom(stateOf(*queue).sequences.inFlight, 1);
  }

  // A request with grown batches must stay within what the link has shown that it can carry, or it might time out. But
  // it may always have batch.size for each ready queue, as it would without growth.
  const std::size_t grown = kRequestOverhead + std::max(node.limit.allowed(), count * settings_.batchSize);
  Capacity capacity{.limit = settings_.maxRequestSize, .grownLimit = std::min(settings_.maxGrownRequestSize(), grown)};
  const Linger linger = accumulator_.skipsLinger() ? Linger::Skip : Linger::Respect;

  // A batch that does not fit ends the request and starts the next. Looking further would favour the youngest batches.
  for (const std::size_t end = node.turn + count; node.turn < end; ++node.turn) {
    if (!drainFirst(*node.ready[node.turn % count], request, capacity, now, linger)) return;
  }

  // Lingering batches only join a request that is sent anyway. Alone, they would ignore linger.ms. If its batches
  // have gone to the workers, these go too. Otherwise each would need a timer and a request of its own.
  if (request.batches.empty() && !capacity.awaitsWorkers) return;
  for (BatchQueue* queue : lingering) {
    if (!drainFirst(*queue, request, capacity, now, Linger::Skip)) return;
  }
}

bool Sender::Capacity::take(const Batch& batch) noexcept {
  // Once the request has a grown batch, the lower limit holds for the rest of it. The first batch always fits, or one
  // above the limit would never be sent.
  const std::size_t allowed = batch.isGrown ? grownLimit : limit;
  if (used > kRequestOverhead && used + batch.attemptSize() > allowed) return false;
  limit = allowed;
  used += batch.attemptSize();
  return true;
}

bool Sender::mayStartRequest(const LaneState& node, BatchQueue& queue, TimePoint now, TimePoint& next) const {
  // There are two reasons to let a batch collect more records: more small requests would only queue at the broker, or a
  // request has just left (kGrowthDelay). Neither may delay a flush, a close or a thread that waits for memory.
  const bool isWindowFull = node.smallInFlight >= node.window.size();
  const bool isGrowthDelayed = settings_.growsBatches() && node.inFlight > 0 && now < node.lastDrained + kGrowthDelay;
  if ((!isWindowFull && !isGrowthDelayed) || accumulator_.skipsLinger()) return true;

  // Waiting helps only a batch that still takes records. A batch takes none once it is closed, retried or followed by
  // another. The inRetry() test is only a safeguard: a batch that was drained is never Open again. The queue is empty
  // if an earlier request of this drain took its last batch.
  const SpinGuard guard(queue.lock);
  if (queue.batches.size() != 1) return !queue.batches.empty();
  const Batch& only = *queue.batches.front();
  if (!only.is(BatchState::Open) || only.inRetry()) return true;

  // The growth delay never holds a batch past linger.ms.
  if (const TimePoint lingerEnds = only.createdAt + settings_.linger; isGrowthDelayed && now < lingerEnds) {
    next = std::min({next, lingerEnds, node.lastDrained + kGrowthDelay});
    return false;
  }

  // The window holds back only small batches that are not full. The next response frees a slot and drives again.
  return !isWindowFull || only.builder.estimatedSize(queue.topic.ratio.load(std::memory_order_relaxed)) >=
                              std::min(settings_.batchSize, RequestWindow::kSmall);
}

bool Sender::mayDrainFirst(BatchQueue& queue, TimePoint now, Linger linger) const {
  // dropsFirst() is true for a batch that tick() will fail, because its transaction cannot commit.
  if (queue.batches.empty() || dropsFirst(queue)) return false;
  const Batch& first = *queue.batches.front();
  if (first.is(BatchState::Compressing)) return false;  // the compressing thread will drive again

  // A retry always waits for its backoff, even in a flush. A new batch lingers, unless a thread blocks on its result.
  const bool lingers = linger == Linger::Respect && first.waiters == 0 && queue.readyTime() > now;
  if (first.inRetry() ? first.retryAt > now : lingers) return false;
  return !settings_.idempotent || idempotence_.mayDrain(stateOf(queue).sequences, first);
}

/// Moves the queue's first batch to the request, if it may be sent. Returns false only if that batch does not fit.
bool Sender::drainFirst(BatchQueue& queue, DrainedRequest& request, Capacity& capacity, TimePoint now, Linger linger) {
  // An earlier request of this drain may have muted the partition.
  if (isMuted(queue)) return true;

  // A batch that has grown past what its topic or its broker allows is split, and the second pass takes its first part
  // or its probe. There is no third pass: a split can fail for lack of memory, and the batch is then sent as it is.
  for (bool maySplit = settings_.growsBatches();; maySplit = false) {
    Batch* first = nullptr;
    {
      const SpinGuard guard(queue.lock);
      if (!mayDrainFirst(queue, now, linger)) return true;
      first = queue.batches.front().get();
      // An encoded batch is being sent again, and has its exact size already.
      if (first->encoded.empty()) splitter_.summarize(*first);
      if (!maySplit || !splitter_.needsSplit(*first, *request.node)) {
        if (accumulator_.compressor().leavesToWorkers(queue, *first, now)) {  // they will drive again
          capacity.awaitsWorkers = true;
          return true;
        }
        if (!capacity.take(*first)) return false;
        first->job = JobState::Over;
        request.batches.push_back(std::move(queue.batches.front()));
        queue.batches.pop_front();
        request.waiters += first->waiters;
        first->count = first->recordCount();
        first->moveTo(BatchState::InFlight);
        // The next batch reserves its memory by these sizes.
        queue.lastCallbackBytes = std::max(first->callbacks.sizeInBytes(), queue.lastCallbackBytes / 2);
        queue.lastSize = first->plainSize;
        accumulator_.markChanged(queue);
        break;
      }

      // The split runs without the queue's lock, so neither send() nor a job may touch this batch.
      first->job = JobState::Over;
      if (first->is(BatchState::Open)) first->moveTo(BatchState::Queued);
    }
    splitter_.splitFirst(queue, *first, *request.node);
  }

  onDrained(*request.batches.back(), now);
  return true;
}

void Sender::onDrained(Batch& batch, TimePoint now) {
  PartitionSendState& state = stateOf(batch.queue);
  KLAMM_CHECK(!isMuted(batch.queue));
  ++state.inFlight;
  state.wasDrained = true;
  if (settings_.idempotent) idempotence_.onDrain(state.sequences, batch);
  batch.drainedAt = now;
  batch.attemptedLeaderEpoch = state.leaderEpoch;
  batch.topicId = batch.queue.topic.id;
}

void Sender::onEncodingFailed(DrainedRequest& request, std::vector<std::pair<std::size_t, Error>> failures) {
  makeRoom(unencodable_, failures.size());
  for (auto& [index, error] : failures) unencodable_.emplace_back(std::move(request.batches[index]), std::move(error));
  std::erase(request.batches, nullptr);
  // An empty request is not sent, so no response would free its slot.
  if (request.batches.empty()) endRequest(request);
}

// ---- the producer id ------------------------------------------------------------------------------------------------

bool Sender::wantsProducerId(TimePoint now, TimePoint& next) {
  if (transactions_ != nullptr) return false;  // its coordinator assigns the id
  if (!settings_.idempotent || !idempotence_.needsProducerId() || awaitsProducerId_) return false;
  // After a denied permission, ask again only when a record needs the id. An idle producer would otherwise ask forever.
  if (idFailure_ && !idFailure_.retriable() && active_.empty()) return false;
  if (idRetryAt_ > now) {
    next = std::min(next, idRetryAt_);
    return false;
  }
  return true;
}

void Sender::onProducerId(const Result<protocol::InitProducerIdResponse>& result, SenderActions& actions) {
  if (!std::exchange(awaitsProducerId_, false)) return;
  idFailure_ = result ? Error(result->errorCode) : result.error();
  // A faulty broker may report success without an id. That counts as a failure, so that the next request has a backoff.
  if (!idFailure_ && result->producerId < 0)
    idFailure_ = Error(ErrorCode::MalformedResponse, "the producer id is negative");
  const ErrorCode code = idFailure_.code();
  const client::StallLog::Subject subject("a producer id");

  if (!idFailure_) {
    producerIdStalls_.succeed(subject, clock_.now());
    idAttempts_ = 0;
    idempotence_.setIdentity({result->producerId, result->producerEpoch});
    log_.info("producer id {} with epoch {}", result->producerId, result->producerEpoch);
    return;
  }

  // A malformed response counts as lost. A failed handshake or login may be temporary too, as when a certificate is
  // being replaced. The records keep waiting, until delivery.timeout.ms.
  if (client::isRetriableFailure(protocol::ApiKey::InitProducerId, code) || code == ErrorCode::MalformedResponse ||
      client::isAuthenticationFailure(idFailure_)) {
    producerIdStalls_.fail(subject, idFailure_, clock_.now());
    ++idAttempts_;
    idRetryAt_ = clock_.now() + completer_.backoff(idAttempts_);
    return;
  }

  // No batch can be sent without an id, so any other error ends the producer, except for a denied permission. Closed
  // only means that the application has closed the producer, and deserves no warning.
  const Error error = client::errorAbout(idFailure_, "cannot get a producer id");
  if (code != ErrorCode::Closed) log_.warn("{}", error.message());
  if (!isUnauthorized(error)) {
    abort(error, actions);
    return;
  }

  // As in Java, the permission may come later (KAFKA-13668). So only the records that are waiting now fail.
  idRetryAt_ = clock_.now() + settings_.retryBackoff;
  accumulator_.takeInbox(active_);
  failQueued(error, actions);
  completer_.releaseHeld(actions);
}

/// A new cluster may give our producer id to another producer. Its brokers would then take the batches of one for
/// duplicates of the other's, and acknowledge them without storing them.
void Sender::followCluster(const std::string& clusterId) {
  // An empty id means that no broker has reported one. The first id that we learn is not a change.
  if (!settings_.idempotent || clusterId.empty() || clusterId == clusterId_) return;
  const std::string former = std::exchange(clusterId_, clusterId);
  if (former.empty()) return;

  // A transactional producer fails instead, because its transaction and its fencing are gone with the former cluster.
  if (transactions_ != nullptr) {
    transactions_->onNewCluster();
    return;
  }
  log_.info("the cluster id has changed, so the producer gets a new producer id");
  idempotence_.setIdentity({});
  for (Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    for (PartitionSendState& state : topic->sendStates) idempotence_.onNewCluster(state.sequences);
  }
}

// ---- responses ------------------------------------------------------------------------------------------------------

void Sender::onResponse(DrainedRequest& request, const Result<ProduceResponse>& result, SenderActions& actions) {
  // Submitting ran out of memory, so retryUnsent() ends this request. It must not end twice.
  if (request.unsent) return;
  measure(request, result);
  reportToLanes(request, result);
  splitter_.learnLimit(request, result ? ErrorCode::None : result.error().code());

  if (result) {
    request.node->backpressure.onResponse(request.bytes());
    // The latency of a large request is mostly transfer time, and says nothing about queueing at the broker.
    if (request.smallInFlight > 0)
      request.node->window.onResponse(clock_.now() - request.sentAt, request.smallInFlight);
    if (transactions_ != nullptr) transactions_->onProduced(request.sentAt);
    readResponse(request, *result, actions);
  } else {
    const Error error = transportError(result.error());
    // A leader that has died or hangs cannot tell us that it was replaced. Without new metadata, we would retry there
    // until the batches expire. Closed only means that the client is shutting down.
    const bool mayHaveMoved = error.code() != ErrorCode::Closed;
    if (mayHaveMoved) actions.metadataUpdate = "a Produce request got no response";
    for (auto& batch : request.batches) {
      // An attempt that was never written does not count towards `retries`. But retries=0 promises order, and a later
      // batch may have passed this one. A failed handshake or login never counts: as in Java, the records wait for it
      // to succeed again.
      if ((!request.isWritten && settings_.retries > 0) || client::isAuthenticationFailure(error))
        ++batch->unsentAttempts;
      endAttempt(std::move(batch), {}, error, actions);
    }
  }

  endRequest(request);
  completer_.releaseHeld(actions);
}

void Sender::measure(const DrainedRequest& request, const Result<ProduceResponse>& result) {
  const TimePoint now = clock_.now();
  const auto recordBytes = [](std::size_t size) { return static_cast<double>(size - record::BatchHeader::kSize); };
  std::int32_t records = 0;
  for (const auto& batch : request.batches) {
    if (batch->probe) continue;  // the batch itself was not sent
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

void Sender::endRequest(const DrainedRequest& request) {
  KLAMM_CHECK(request.node->inFlight > 0 && request.node->smallInFlight <= request.node->inFlight);
  KLAMM_CHECK(request.waiters <= request.node->waiters);
  --request.node->inFlight;
  request.node->bytesInFlight -= request.drainedBytes;
  if (request.extraTime > Duration::zero()) request.node->hasLongRequest = false;
  request.node->waiters -= request.waiters;
  // Waiters are threads that block on a record's future. If many of them shared this request and it took longer than
  // linger.ms, their next batches linger. One request for all of them then ends sooner than two for half of them each.
  if (request.waiters > 0)
    request.node->isSlowAndShared =
        request.waiters >= LaneState::kManyWaiters && clock_.now() - request.sentAt > settings_.linger;
  if (request.smallInFlight > 0) --request.node->smallInFlight;
  request.node->backpressure.setFull(false);
  std::erase_if(inFlight_, [&request](const auto& other) { return other.get() == &request; });
}

void Sender::retryUnsent(SenderActions& actions) {
  for (std::size_t at = 0; at < inFlight_.size();) {
    const std::shared_ptr<DrainedRequest> request = inFlight_[at];
    if (!request->unsent) {
      ++at;
      continue;
    }
    const Error error(ErrorCode::NetworkException, "out of memory while sending a request");
    for (auto& batch : request->batches) endAttempt(std::move(batch), {}, error, actions);
    endRequest(*request);
  }
}

void Sender::readResponse(DrainedRequest& request, const ProduceResponse& response, SenderActions& actions) {
  // With acks=0 the broker does not respond. The connection reports an empty response once the kernel has the request.
  if (settings_.acks == Acks::None) {
    for (auto& batch : request.batches) endAttempt(std::move(batch), {.baseOffset = -1}, {}, actions);
    return;
  }

  // A response without topic names has topic ids.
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
      if (mayBeDisplaced(request, error.code())) ++(*batch)->unsentAttempts;
      endAttempt(std::move(*batch), partitionResponse, error, actions);
    }
  }

  // The response does not mention the remaining batches. A Recalled batch was left out of the request, so that it could
  // not overtake the retry of an earlier one, and has used no attempt. For any other, we do not know what the broker
  // did, so it is handled like a lost response.
  for (auto& batch : request.batches) {
    if (batch == nullptr) continue;
    if (batch->is(BatchState::Recalled)) {
      BatchQueue& queue = batch->queue;
      KLAMM_CHECK(stateOf(queue).inFlight > 0);
      completer_.requeue(std::move(batch));
      --stateOf(queue).inFlight;
      continue;
    }
    endAttempt(std::move(batch), {}, Error(ErrorCode::NetworkException, "the partition is missing from the response"),
               actions);
  }
}

/// Apache Kafka queues one request of a transaction for its coordinator, and refuses that one if another arrives. Only
/// our lanes cause that, so the attempt must not count towards `retries`.
bool Sender::mayBeDisplaced(const DrainedRequest& request, ErrorCode code) const {
  return transactions_ != nullptr && (code == ErrorCode::NotEnoughReplicas || code == ErrorCode::NetworkException) &&
         nodes_.at(request.node->id)->hasExtra();
}

void Sender::endAttempt(std::unique_ptr<Batch>&& batch,
                        const ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                        SenderActions& actions) {
  BatchQueue& queue = batch->queue;
  KLAMM_CHECK(stateOf(queue).inFlight > 0);
  // A batch that has expired in flight was already reported.
  if (!batch->is(BatchState::Done) && !splitter_.settleProbe(batch, partitionResponse, error, actions))
    completeOrRetry(batch, partitionResponse, error, actions);
  batch.reset();
  --stateOf(queue).inFlight;
}

void Sender::completeOrRetry(std::unique_ptr<Batch>& batch,
                             const ProduceResponse::PartitionProduceResponse& partitionResponse, const Error& error,
                             SenderActions& actions) {
  KLAMM_CHECK(batch->onWire());
  BatchQueue& queue = batch->queue;
  const ErrorCode code = error.code();
  const client::Reaction reaction = client::reactionTo(protocol::ApiKey::Produce, code);
  if (settings_.idempotent) idempotence_.onReturn(*batch, code);

  // DUPLICATE_SEQUENCE_NUMBER is a success too: an earlier attempt was stored.
  if (reaction == client::Reaction::Accept) {
    if (error) log_.debug("{}-{}: the broker already has this batch", queue.topic.name, queue.partition);
    completer_.noteAccepted(*batch);
    if (!refusals_.isEmpty()) refusals_.succeed(subjectOf(batch->queue), clock_.now());
    completer_.succeed(*batch, partitionResponse, actions);
    return;
  }

  if (reaction == client::Reaction::RefreshMetadata)
    actions.metadataUpdate = "Produce returned " + std::string(errorName(code));
  // A batch that was too large is split, and its parts take its place in the queue. So is a grown batch after
  // INVALID_RECORD, INVALID_TIMESTAMP or CORRUPT_MESSAGE, or one bad record would fail more than batch.size of others.
  if (splitter_.splitRejected(batch, code, actions)) return;
  // The next attempt may go to a leader that lacks the batch, and would never take it in one piece.
  const bool wasFoundStored = std::exchange(batch->isFoundStored, false);

  // With idempotence, a sequence error may be retriable too. Attempts that were never sent, or that only waited for the
  // previous transaction's markers, do not count towards `retries`. A stopped sender would never send the retry.
  const bool inTime = clock_.now() - batch->createdAt < settings_.deliveryTimeout;
  const bool retriable = settings_.idempotent ? idempotence_.mayRetry(stateOf(queue).sequences, *batch, code,
                                                                      partitionResponse.logStartOffset)
                                              : client::isRetriableFailure(reaction);
  const bool hasRetries = batch->attempts - batch->markerWaits - batch->unsentAttempts < settings_.retries;
  if (retriable && inTime && hasRetries && !isStopped()) {
    completer_.retry(std::move(batch), error, actions);
    return;
  }

  // The batch fails. The broker may have named the records that caused it (KIP-467).
  std::vector<Completion::RecordError> recordErrors;
  for (const auto& record : partitionResponse.recordErrors)
    recordErrors.push_back({record.batchIndex, record.batchIndexErrorMessage.value_or("the record is not valid")});
  // In a transaction that has failed, this code only means that an earlier batch has left a gap. The records get the
  // transaction's error instead, so that the application sees that it can abort.
  const Error dropped =
      transactions_ != nullptr && code == ErrorCode::OutOfOrderSequenceNumber ? transactions_->dropError() : Error();
  // Nothing is retried, so without this, a producer whose records all fail would be healthy.
  if (!retriable && !dropped) refusals_.fail(subjectOf(batch->queue), error, clock_.now());
  // After a retriable error, the batch has run out of time or retries, and the broker may have stored it.
  const Error cause = wasFoundStored ? client::errorAbout(error, "the records may have been stored") : error;
  completer_.failBatch(*batch, dropped ? dropped : completer_.describe(*batch, cause), retriable, actions);
  actions.completions.back().recordErrors = std::move(recordErrors);
}

// ---- timeouts and failures ------------------------------------------------------------------------------------------

void Sender::tick(SenderActions& actions) {
  const TimePoint now = clock_.now();
  if (isStopped()) failAll(*completer_.fatalError(), actions);

  // Encoding may run on an application's thread, which must not run callbacks, so those batches fail here. One that has
  // expired or was aborted meanwhile already has its result.
  for (const auto& [batch, error] : unencodable_) {
    if (!batch->is(BatchState::Done))
      completer_.failBatch(*batch, completer_.describe(*batch, error), /*maybeWritten=*/false, actions);
    --stateOf(batch->queue).inFlight;
  }
  unencodable_.clear();

  retryUnsent(actions);
  if (now >= nextSweep_) expire(now, actions);
  if (transactions_ != nullptr) dropAborted(actions);
  completer_.releaseHeld(actions);
}

void Sender::expire(TimePoint now, SenderActions& actions) {
  // A batch that is opened from now on expires no earlier than this. All older ones are visited, even those in the
  // inbox.
  nextSweep_ = now + settings_.deliveryTimeout;
  accumulator_.takeInbox(active_);

  // delivery.timeout.ms also holds for a batch in flight (KIP-91). It fails now, and its response will be ignored.
  for (const auto& request : inFlight_) {
    for (auto& batch : request->batches) {
      if (batch->is(BatchState::Done)) continue;
      const TimePoint expiresAt = batch->createdAt + settings_.deliveryTimeout;
      if (expiresAt > now) {
        nextSweep_ = std::min(nextSweep_, expiresAt);
        continue;
      }
      completer_.failBatch(*batch, expiredError(*batch), /*maybeWritten=*/true, actions);
    }
  }

  for (BatchQueue* queue : active_) expireQueue(*queue, now, actions);
}

Error Sender::expiredError(const Batch& batch) const {
  std::string context =
      formatted("{} record(s) for {}-{} expired: delivery.timeout.ms ({}) has passed since the batch was opened",
                batch.recordCount(), batch.queue.topic.name, batch.queue.partition,
                std::chrono::duration_cast<Millis>(settings_.deliveryTimeout).count());

  // Name the likeliest cause: an unreachable leader, the batch's last attempt, a missing producer id, or the
  // transaction coordinator, in this order. An entry of `nodes_` is null if its allocation has failed.
  Error cause = batch.lastFailure ? batch.lastFailure : idFailure_;
  if (const auto node = nodes_.find(stateOf(batch.queue).leader);
      node != nodes_.end() && node->second && node->second->first().connectFailure)
    cause = node->second->first().connectFailure;
  if (!cause && transactions_ != nullptr) cause = transactions_->lastFailure();
  if (stateOf(batch.queue).leader < 0) context.append("; the partition has no leader");
  return client::timeoutAfter(cause, std::move(context));
}

void Sender::expireQueue(BatchQueue& queue, TimePoint now, SenderActions& actions) {
  std::vector<std::unique_ptr<Batch>> expired;  // freed after the lock is released
  const SpinGuard guard(queue.lock);
  while (!queue.batches.empty()) {
    const TimePoint expiresAt = queue.batches.front()->createdAt + settings_.deliveryTimeout;
    // The queue is ordered by age, so the later batches have not expired either.
    if (expiresAt > now) {
      nextSweep_ = std::min(nextSweep_, expiresAt);
      break;
    }
    const Batch& first = *queue.batches.front();
    expired.push_back(completer_.failFirst(queue, expiredError(first), actions));
  }
}

void Sender::dropAborted(SenderActions& actions) {
  refreshActive();
  if (!permit_.dropWith) return;
  for (BatchQueue* queue : active_) {
    const SpinGuard guard(queue->lock);
    while (dropsFirst(*queue)) completer_.failFirst(*queue, permit_.dropWith, actions);
  }
}

bool Sender::dropsFirst(const BatchQueue& queue) const {
  if (!permit_.dropWith || queue.batches.empty()) return false;
  // Batches that were never sent are dropped (KIP-654). With v1, the permit keeps its producer id so that the others
  // are retried to the end. A late copy of one could otherwise arrive after the abort, and join the next transaction.
  // With v2, or after a fatal error, the permit has no producer id, and all batches are dropped.
  return !permit_.identity.valid() || !queue.batches.front()->hasSequence();
}

bool Sender::dropsAny() const {
  // The first test only saves locking each queue, because dropsFirst() repeats it.
  return permit_.dropWith && std::ranges::any_of(active_, [this](BatchQueue* queue) {
           const SpinGuard guard(queue->lock);
           return dropsFirst(*queue);
         });
}

void Sender::failQueued(const Error& error, SenderActions& actions) {
  for (BatchQueue* queue : active_) {
    const SpinGuard guard(queue->lock);
    while (!queue->batches.empty()) completer_.failFirst(*queue, error, actions);
  }
}

void Sender::failAll(const Error& error, SenderActions& actions) {
  // Fail each partition's batches in record order. The requests may have another order, because of retries. A batch
  // that has expired in flight is Done, and already has its result. A slot is null if an event threw after it had
  // ended only some of the request's batches.
  std::vector<Batch*> inFlight;
  for (const auto& request : inFlight_) {
    for (auto& batch : request->batches) {
      if (batch != nullptr && !batch->is(BatchState::Done)) inFlight.push_back(batch.get());
    }
  }
  std::sort(inFlight.begin(), inFlight.end(), [](const Batch* a, const Batch* b) { return a->order < b->order; });
  for (Batch* batch : inFlight)
    completer_.failBatch(*batch, completer_.describe(*batch, error), /*maybeWritten=*/true, actions);

  // Visit inactive queues too: an append that raced with close() may be adding a batch to one.
  for (const Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    for (const auto& queue : topic->queues) {
      const SpinGuard guard(queue->lock);
      while (!queue->batches.empty())
        completer_.failFirst(*queue, completer_.describe(*queue->batches.front(), error), actions);
    }
  }
}

void Sender::abort(const Error& error, SenderActions& actions) {
  if (error.code() != ErrorCode::Closed) reportEnd(log_, "the producer has failed: " + error.message());
  stop(error);
  failAll(error, actions);
  completer_.releaseHeld(actions);
}

std::optional<Completion> Sender::takeRemaining(const Error& error) {
  completer_.setFatalError(error);
  // Acknowledged batches that wait for an earlier one keep their success, because the broker has their records.
  if (std::optional<Completion> held = completer_.takeHeld()) return held;

  // An event that has thrown may have ended only some of a request's batches, and left null in their places. Batches
  // that have expired, or that an earlier call has returned, are Done.
  for (const auto& request : inFlight_) {
    for (const auto& batch : request->batches) {
      if (batch != nullptr && !batch->is(BatchState::Done)) return completer_.finishWith(*batch, error);
    }
  }
  for (const auto& [batch, cause] : unencodable_) {
    if (!batch->is(BatchState::Done)) return completer_.finishWith(*batch, error);
  }

  for (const Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    for (const auto& queue : topic->queues) {
      const SpinGuard guard(queue->lock);
      if (queue->batches.empty()) continue;
      Completion first = completer_.finishWith(*queue->batches.front(), error);
      queue->batches.pop_front();
      return first;
    }
  }
  return std::nullopt;
}

// ---- metadata -------------------------------------------------------------------------------------------------------

/// Returns the brokers whose partitions are preferred (partitioner.rack.aware).
std::set<client::NodeId> Sender::nearNodes(const client::ClusterSnapshot& snapshot) const {
  std::set<client::NodeId> near;
  if (settings_.rack.empty()) return near;
  for (const auto& [id, node] : snapshot.nodes) {
    if (node.rack == settings_.rack) near.insert(id);
  }
  return near;
}

void Sender::onMetadata(const client::ClusterSnapshot& snapshot, SenderActions& actions) {
  if (Simulation::current() != nullptr) checkIdleQueues();
  followCluster(snapshot.clusterId);

  if (snapshot.isPartial) {
    // Each new topic causes such an update, so visiting all topics would take quadratic time.
    for (const std::string& name : snapshot.topics.differences(lastTopics_)) {
      if (Topic* topic = accumulator_.topics().find(name)) updateTopic(*topic, snapshot, actions);
    }
  } else {
    for (Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older)
      updateTopic(*topic, snapshot, actions);
  }
  lastTopics_ = snapshot.topics;
}

void Sender::updateTopic(Topic& topic, const client::ClusterSnapshot& snapshot, SenderActions& actions) {
  const client::TopicMetadata* known = snapshot.topic(topic.name);
  // The metadata drops a topic that has needed no new batch for metadata.max.idle.ms. If it still has batches, ask
  // for it again. If the snapshot lacks the partitions of any other topic, its new records must wait, unless send()
  // has already applied a newer snapshot. After a retriable error, such as an unknown topic, the queued batches wait
  // too, instead of using up their retries at the former leaders.
  if (known == nullptr && topic.hasBatches())
    actions.topicsInUse.insert(&topic);
  else if (snapshot.version >= topic.metadataVersion && withPartitions(snapshot, topic.name) == nullptr)
    topic.withdraw(snapshot.version, /*forgetsLeaders=*/known != nullptr && isRetriable(known->error));
  if (!applyTopic(topic, snapshot)) return;

  // A retry for a new leader needs no backoff (KIP-951). Retries are at the front of their queue. Every queue is also
  // marked as changed, so that a missed mark cannot stall it permanently.
  for (const auto& queue : topic.queues) {
    const SpinGuard guard(queue->lock);
    for (auto at = queue->batches.begin(); at != queue->batches.end() && (*at)->inRetry(); ++at) {
      if (hasNewerLeader(**at)) (*at)->retryAt = clock_.now();
    }
    accumulator_.markChanged(*queue);
  }
}

/// Returns true if the snapshot has given the topic new metadata.
bool Sender::applyTopic(Topic& topic, const client::ClusterSnapshot& snapshot) {
  auto known = withPartitions(snapshot, topic.name);
  // Both send() and the I/O thread apply snapshots, so an older one can arrive after a newer one.
  if (known == nullptr || snapshot.version < topic.metadataVersion) return false;
  topic.metadataVersion = snapshot.version;
  // Snapshots share the entries of the topics that an update did not bring. Skipping those only saves work.
  if (known == topic.applied) return false;

  // A new id means that the topic was recreated. Its logs accept any first sequence, so a later batch could overtake
  // a retry. onNewTopic() makes each partition send its next batch alone. Without idempotence there are no sequences.
  if (settings_.idempotent && known->id != topic.id) {
    for (PartitionSendState& state : topic.sendStates) idempotence_.onNewTopic(state.sequences);
  }
  topic.apply(*known, snapshot.version, nearNodes(snapshot));
  topic.applied = std::move(known);
  topic.currentTable = topic.table.load();
  return true;
}

}  // namespace klamm::producer
