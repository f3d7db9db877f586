// The part of Sender that drains the queues into Produce requests.

#include "producer/sender/sender.h"

#include <algorithm>

#include "base/check.h"
#include "base/simulation.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "producer/sender/produce_request.h"
#include "protocol/field_versions.h"

namespace klamm::producer {
namespace {

/// While a request is in flight, a batch that can still grow waits this long after it, or until linger.ms has passed.
/// Otherwise a fast application would fill the broker's slots with small batches, and then wait a whole round trip.
constexpr Millis kGrowthPause{1};
/// Requests that follow each other within this time are a burst. Taking batches along in each would keep them small.
constexpr Millis kBurstGap{5};
constexpr std::int16_t kLastVersionByName = protocol::versions::produce_request::topic_data::kName.last;
/// The first Produce version that implies transactions v2.
constexpr std::int16_t kFirstVersionOfV2 = 12;

/// Returns true if a request that this queue starts takes the lingering batches along. A batch that has lingered to its
/// end does so even in a burst. That happens only once in linger.ms, because no other batch is then left to linger.
bool takesAlong(const Sender::Node& node, const BatchQueue& first, TimePoint now) {
  const TimePoint readyAt = first.readyTime();
  const bool isFull = readyAt == TimePoint();
  return now >= node.burstEnds || (!isFull && readyAt <= now);
}

}  // namespace

Sender::Sender(RecordAccumulator& accumulator, const client::NetworkClient& network, const Clock& clock, Random& random,
               Log log, TransactionDriver* transactions)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      network_(network),
      clock_(clock),
      random_(random),
      log_(std::move(log)),
      transactions_(transactions),
      idempotence_(transactions != nullptr) {}

TimePoint Sender::drain(TimePoint now, Actions& actions) {
  TimePoint next = TimePoint::max();
  for (Node* node : activeNodes_) {
    node->ready.clear();
    node->lingering.clear();
    node->turn = 0;
  }
  activeNodes_.clear();
  if (settings_.idempotent && !fatal_) idempotence_.applyEpochBumps();
  refreshActive();
  if (!fatal_ && !isPaused_) {
    if (wantsProducerId(now, next)) actions.needsProducerId = awaitsProducerId_ = true;
    const bool noLinger = accumulator_.skipsLinger();
    for (BatchQueue* queue : active_) next = std::min(next, examine(*queue, now, noLinger, actions));
    for (Node* node : activeNodes_) {
      if (!node->ready.empty()) next = std::min(next, fillRequests(*node, now, actions));
      next = std::min(next, nextReadyAt(*node, now));
    }
  }
  if (!active_.empty() || !inFlight_.empty()) next = std::min(next, nextSweep_);
  if (fatal_ ? !active_.empty() : dropsAny()) next = now;  // tick() fails the newly queued batches
  // This comes last, because waiting for the queues' locks any earlier would hide races with send().
  if (Simulation::current() != nullptr) checkIdleQueues();
  return next;
}

void Sender::refreshActive() {
  accumulator_.takeInbox(active_);
  if (std::erase_if(active_, [this](BatchQueue* queue) { return leavesActiveList(*queue); }) > 0)
    accumulator_.takeInbox(active_);
  if (transactions_ == nullptr || active_.empty()) return;
  // The transaction cannot end while we hold the lock, because its queued batches cannot complete.
  permit_ = transactions_->permit();
  idempotence_.setIdentity(permit_.identity);
}

void Sender::checkIdleQueues() {
  if (fatal_) return;  // takeRemaining() leaves no marks
  for (const Topic* topic = accumulator_.topics().newest(); topic != nullptr; topic = topic->older) {
    for (const auto& queue : topic->queues) {
      const SpinGuard guard(queue->lock);
      KLAMM_CHECK(queue->batches.empty() == (queue->readyAt.load() == BatchQueue::kNever));
      KLAMM_CHECK(queue->batches.empty() || queue->listed);
    }
  }
}

bool Sender::isInTransaction(BatchQueue& queue) {
  if (!permit_.identity.valid()) return false;
  if (permit_.v2 || stateOf(queue).transaction == permit_.transaction) return true;
  if (permit_.dropWith || !transactions_->addPartition({queue.topic.name, queue.partition})) return false;
  stateOf(queue).transaction = permit_.transaction;
  return true;
}

bool Sender::leavesActiveList(BatchQueue& queue) {
  const bool hadTurn = std::exchange(stateOf(queue).wasDrained, false);
  if (!hadTurn && queue.readyAt.load() != BatchQueue::kNever) return false;
  const SpinGuard guard(queue.lock);
  if (!queue.batches.empty()) {
    accumulator_.list(queue);
    return true;
  }
  queue.listed = false;
  queue.hints.slow.store(false, std::memory_order_relaxed);  // markSlow() sees only the queues that are ready
  return true;
}

TimePoint Sender::examine(BatchQueue& queue, TimePoint now, bool noLinger, Actions& actions) {
  if (stateOf(queue).leader < 0) {
    stalls_.fail(subjectOf(queue), ErrorCode::LeaderNotAvailable, now);
    actions.topicsInUse.insert(&queue.topic);
    actions.metadataUpdate = "a partition with records to send has no leader";
    return TimePoint::max();  // a metadata update will drive again
  }
  stateOf(queue).followLeader(now);
  if (stateOf(queue).wait) return continueWait(queue, now, actions);
  if (isMuted(queue)) return TimePoint::max();  // the response will drive again
  if (transactions_ != nullptr && !isInTransaction(queue))
    return TimePoint::max();  // the coordinator's response will drive again
  std::unique_ptr<Node>& node = nodes_[stateOf(queue).leader];
  if (node == nullptr) node = std::make_unique<Node>(stateOf(queue).leader, settings_.maxInFlight, now);
  if (queue.hints.broker.load() != &node->backpressure) queue.hints.broker.store(&node->backpressure);
  if (node->ready.empty() && node->lingering.empty()) activeNodes_.push_back(node.get());
  const bool isReady = queue.readyTime() <= now || noLinger || (queue.isAwaited.load() && node->servesWaiters());
  (isReady ? node->ready : node->lingering).push_back(&queue);
  return TimePoint::max();
}

TimePoint Sender::nextReadyAt(const Node& node, TimePoint now) const {
  TimePoint next = TimePoint::max();
  if (node.inFlight >= settings_.maxInFlight) return next;  // the next response will drive again
  for (const BatchQueue* queue : node.lingering) next = std::min(next, queue->readyTime());
  for (const BatchQueue* queue : node.ready) {  // the batch after a drained one, or one in backoff during a flush
    if (const TimePoint readyAt = queue->readyTime(); readyAt > now) next = std::min(next, readyAt);
  }
  return next;
}

bool Sender::isMuted(const BatchQueue& queue) const {
  const PartitionSendState& state = stateOf(queue);
  return state.inFlight > 0 && (settings_.maxInFlight == 1 || state.isLastAlone);
}

TimePoint Sender::connect(Node& node, const client::ConnectionStatus& status, TimePoint now, Actions& actions) {
  if (const TimePoint due = std::max(status.retryAt, node.connectAt); due > now) return due;
  actions.connects.push_back(node.id);
  return node.connectAt = TimePoint::max();
}

void Sender::onConnectEnded(client::NodeId id, const Error& error, Actions& actions) {
  Node& node = *nodes_.at(id);
  const TimePoint now = clock_.now();
  const client::ConnectionStatus status = network_.status(id, client::Channel::General);
  // An unknown broker fails at once, and has no reconnect backoff.
  node.connectAt = status.ready || status.retryAt > now ? now : now + settings_.retryBackoff;
  if (!error || error.code() == ErrorCode::Closed) return;
  node.connectFailure = error;
  actions.metadataUpdate = "a leader cannot be reached";
  for (BatchQueue* queue : node.ready) {
    actions.topicsInUse.insert(&queue->topic);
    stalls_.fail(subjectOf(*queue), error, now, {.node = id});
  }
}

std::set<client::NodeId> Sender::recentBrokers() const {
  std::set<client::NodeId> brokers;
  for (const auto& [id, node] : nodes_) {
    const bool isRecent = clock_.now() - node->lastDrained < settings_.requestTimeout;
    if (isRecent && network_.status(id, client::Channel::General).ready) brokers.insert(id);
  }
  return brokers;
}

TimePoint Sender::fillRequests(Node& node, TimePoint now, Actions& actions) {
  TimePoint next = TimePoint::max();
  const client::ConnectionStatus status = network_.status(node.id, client::Channel::General);
  if (!status.ready) next = connect(node, status, now, actions);
  if (status.ready && node.connectFailure) node.connectFailure = {};
  if (status.throttledUntil > now) next = std::min(next, status.throttledUntil);
  const std::size_t limit = status.ready && status.throttledUntil <= now ? settings_.maxInFlight : 0;
  bool sent = false;
  while (node.inFlight < limit) {
    makeRoom(inFlight_, 1);
    makeRoom(actions.requests, 1);
    auto request = nextRequest(node, now, next);
    if (request == nullptr) break;
    sent = true;
    node.lastDrained = now;
    node.burstEnds = now + kBurstGap;
    ++node.inFlight;
    node.waiters += request->waiters;
    if (request->bytes() < RequestWindow::kSmall) request->smallInFlight = ++node.smallInFlight;
    inFlight_.push_back(request);
    actions.requests.push_back(std::move(request));
  }
  node.backpressure.setFull(node.inFlight > 0 && node.inFlight >= limit);
  markSlow(node, sent, now);
  return next;
}

void Sender::markSlow(Node& node, bool sent, TimePoint now) {
  if (settings_.availabilityTimeout == Duration::zero() || !settings_.adaptivePartitioning) return;
  const bool slow = !sent && now - node.lastDrained > settings_.availabilityTimeout;
  for (BatchQueue* queue : node.ready) queue->hints.slow.store(slow, std::memory_order_relaxed);
}

std::shared_ptr<Sender::Request> Sender::nextRequest(Node& node, TimePoint now, TimePoint& next) {
  const std::size_t count = node.ready.size();
  // A queue that may not start a request joins another queue's request. Otherwise its batch keeps growing.
  for (std::size_t held = 0; !mayStartRequest(node, *node.ready[node.turn % count], now, next); ++node.turn) {
    if (++held == count) return nullptr;
  }
  auto request = std::make_shared<Request>();
  request->node = &node;
  std::span<BatchQueue* const> along;
  if (takesAlong(node, *node.ready[node.turn % count], now)) along = node.lingering;
  fill(*request, along, now);
  if (request->batches.empty()) return nullptr;
  request->sentAt = now;
  bool allHaveIds = true;
  for (const auto& batch : request->batches) allHaveIds = allHaveIds && !batch->topicId.isZero();
  request->maxVersion = allHaveIds ? protocol::ProduceRequest::kVersions.last : kLastVersionByName;
  if (settings_.compression.type == compress::CompressionType::Zstd) request->minVersion = kFirstVersionWithZstd;
  if (permit_.v2)
    request->minVersion = kFirstVersionOfV2;
  else if (transactions_ != nullptr)
    request->maxVersion = kFirstVersionOfV2 - 1;
  return request;
}

/// Adds the first batch of each ready queue, and then of each queue in `along`, while they fit.
void Sender::fill(Request& request, std::span<BatchQueue* const> along, TimePoint now) {
  Node& node = *request.node;
  const std::size_t count = node.ready.size();
  request.batches.reserve(count + along.size());
  if (settings_.idempotent) {  // nothing may throw once `request` is the only owner of a batch
    for (BatchQueue* queue : node.ready) makeRoom(stateOf(*queue).sequences.inFlight, 1);
    for (BatchQueue* queue : along) makeRoom(stateOf(*queue).sequences.inFlight, 1);
  }
  // Growth may make a request larger than batches of batch.size would only if the link has shown that it can carry it.
  const std::size_t grown = kRequestOverhead + std::max(node.limit.allowed(), count * settings_.batchSize);
  Capacity capacity{.limit = settings_.maxRequestSize, .grownLimit = std::min(settings_.maxRequestSize, grown)};
  const Linger linger = accumulator_.skipsLinger() ? Linger::Skip : Linger::Respect;
  // A batch that does not fit ends the request and starts the next. Looking further would favour the youngest batches.
  for (const std::size_t end = node.turn + count; node.turn < end; ++node.turn) {
    if (!drainFirst(*node.ready[node.turn % count], request, capacity, now, linger)) return;
  }
  if (request.batches.empty()) return;
  for (BatchQueue* queue : along) {
    if (!drainFirst(*queue, request, capacity, now, Linger::Skip)) return;
  }
}

bool Sender::Capacity::take(const Batch& batch) noexcept {
  const std::size_t allowed = batch.isGrown ? grownLimit : limit;
  if (used > kRequestOverhead && used + batch.size > allowed) return false;
  limit = allowed;
  used += batch.size;
  return true;
}

bool Sender::mayStartRequest(const Node& node, BatchQueue& queue, TimePoint now, TimePoint& next) const {
  const bool isWindowFull = node.smallInFlight >= node.window.size();
  const bool pauses = settings_.growsBatches() && node.inFlight > 0 && now < node.lastDrained + kGrowthPause;
  if ((!isWindowFull && !pauses) || accumulator_.skipsLinger()) return true;
  const SpinGuard guard(queue.lock);
  if (queue.batches.size() != 1) return !queue.batches.empty();
  const Batch& only = *queue.batches.front();
  if (!only.is(BatchState::Open) || only.inRetry()) return true;
  if (const TimePoint lingers = only.createdAt + settings_.linger; pauses && now < lingers) {
    next = std::min({next, lingers, node.lastDrained + kGrowthPause});
    return false;
  }
  return !isWindowFull || only.builder.estimatedSize(queue.topic.ratio.load(std::memory_order_relaxed)) >=
                              std::min(settings_.batchSize, RequestWindow::kSmall);
}

bool Sender::mayDrainFirst(BatchQueue& queue, TimePoint now, Linger linger) const {
  if (queue.batches.empty() || dropsFirst(queue)) return false;
  const Batch& first = *queue.batches.front();
  if (first.is(BatchState::Compressing)) return false;  // the compressing thread will drive again
  const bool lingers = linger == Linger::Respect && first.waiters == 0 && queue.readyTime() > now;
  if (first.inRetry() ? first.retryAt > now : lingers) return false;
  return !settings_.idempotent || idempotence_.mayDrain(stateOf(queue).sequences, first);
}

bool Sender::drainFirst(BatchQueue& queue, Request& request, Capacity& capacity, TimePoint now, Linger linger) {
  if (isMuted(queue)) return true;
  for (bool maySplit = settings_.growsBatches();; maySplit = false) {
    Batch* first = nullptr;
    {
      const SpinGuard guard(queue.lock);
      if (!mayDrainFirst(queue, now, linger)) return true;
      first = queue.batches.front().get();
      if (first->encoded.empty()) setSizes(*first);
      if (!maySplit || !needsSplit(*first, *request.node)) {
        if (!capacity.take(*first)) return false;
        request.batches.push_back(std::move(queue.batches.front()));
        queue.batches.pop_front();
        request.waiters += first->waiters;
        first->count = first->recordCount();
        first->moveTo(BatchState::InFlight);
        queue.lastCallbackBytes = std::max(first->callbacks.sizeInBytes(), queue.lastCallbackBytes / 2);
        queue.lastSize = first->plainSize;
        accumulator_.markChanged(queue);
        break;
      }
      if (first->is(BatchState::Open)) first->moveTo(BatchState::Queued);
    }
    splitFirst(queue, *first, *request.node);
  }
  onDrained(*request.batches.back(), now);
  return true;
}

void Sender::onDrained(Batch& batch, TimePoint now) {
  PartitionSendState& state = stateOf(batch.queue);
  KLAMM_CHECK(!state.wait && !isMuted(batch.queue));
  ++state.inFlight;
  state.wasDrained = true;
  state.isLastAlone = goesAlone(batch, now);
  if (settings_.idempotent) idempotence_.onDrain(state.sequences, batch);
  batch.drainedAt = now;
  batch.attemptedLeader = state.leader;
  batch.attemptedLeaderEpoch = state.leaderEpoch;
  batch.topicId = batch.queue.topic.id;
}

void Sender::onEncodingFailed(Request& request, std::vector<std::pair<std::size_t, Error>> failures) {
  makeRoom(broken_, failures.size());
  for (auto& [index, error] : failures) broken_.emplace_back(std::move(request.batches[index]), std::move(error));
  std::erase(request.batches, nullptr);
  if (request.batches.empty()) endRequest(request);
}

bool Sender::wantsProducerId(TimePoint now, TimePoint& next) {
  if (transactions_ != nullptr) return false;  // its coordinator assigns the id
  if (!settings_.idempotent || !idempotence_.needsProducerId() || awaitsProducerId_) return false;
  if (idFailure_ && !idFailure_.retriable() && active_.empty()) return false;  // ask again when a record needs it
  if (idRetryAt_ > now) {
    next = std::min(next, idRetryAt_);
    return false;
  }
  return true;
}

void Sender::onProducerId(const Result<protocol::InitProducerIdResponse>& result, Actions& actions) {
  if (!std::exchange(awaitsProducerId_, false)) return;
  idFailure_ = result ? Error(result->errorCode) : result.error();
  if (!idFailure_ && result->producerId < 0)
    idFailure_ = Error(ErrorCode::MalformedResponse, "the producer id is negative");
  const ErrorCode code = idFailure_.code();
  const client::StallLog::Subject subject("a producer id");
  if (!idFailure_) {
    ids_.succeed(subject, clock_.now());
    idAttempts_ = 0;
    idempotence_.setIdentity({result->producerId, result->producerEpoch});
    log_.info("producer id {} with epoch {}", result->producerId, result->producerEpoch);
    return;
  }
  if (client::isRetriableFailure(protocol::ApiKey::InitProducerId, code) || code == ErrorCode::MalformedResponse ||
      client::isAuthenticationFailure(idFailure_)) {
    ids_.fail(subject, idFailure_, clock_.now());
    idRetryAt_ = clock_.now() + backoff(++idAttempts_);
    return;
  }
  const Error error = client::errorAbout(idFailure_, "cannot get a producer id");
  if (code != ErrorCode::Closed) log_.warn("{}", error.message());
  if (!isUnauthorized(error)) {
    abort(error, actions);
    return;
  }
  // As in Java, the permission may come later (KAFKA-13668).
  idRetryAt_ = clock_.now() + settings_.retryBackoff;
  accumulator_.takeInbox(active_);
  failQueued(error, actions);
  releaseHeld(actions);
}

}  // namespace klamm::producer
