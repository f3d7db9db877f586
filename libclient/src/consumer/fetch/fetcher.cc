#include "consumer/fetch/fetcher.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/simulation.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"

namespace klamm::consumer {
namespace {

/// A request that is unanswered for this long is probably waiting for records.
constexpr Millis kCatchUpDelay{10};
/// A preferred replica that expires before its first Fetch is never read, because the leader only names it again.
constexpr Millis kTimeToReachReplica{1000};

bool isOnline(const client::ClusterSnapshot& cluster, const client::PartitionMetadata& partition, client::NodeId node) {
  return cluster.node(node) != nullptr && std::ranges::count(partition.replicas, node) > 0 &&
         std::ranges::count(partition.offlineReplicas, node) == 0;
}

}  // namespace

// ---- one partition --------------------------------------------------------------------------------------------------

std::int32_t Fetcher::limitOf(const PartitionState& state) const noexcept {
  const std::int32_t limit = std::max(state.grownLimit, settings_.partitionMaxBytes);
  if (!fetchLimit_) return limit;
  // The broker cuts off the batch at the limit, and sends it again in the next response. So ask for whole batches.
  const std::int64_t batch = std::max(state.batchBytes, 1);
  const std::int64_t batches = std::max<std::int64_t>(std::min(*fetchLimit_, limit) / batch, 1);
  return static_cast<std::int32_t>(std::min<std::int64_t>(batches * batch + batch / 8, limit));
}

Fetcher::Route Fetcher::routeOf(const PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now) {
  const client::TopicMetadata* topic = cluster.topic(state.name->topic);
  const auto index = static_cast<std::size_t>(state.name->partition);
  if (topic == nullptr || index >= topic->partitions.size() || topic->partitions[index].leader < 0) return {};
  const client::PartitionMetadata& partition = topic->partitions[index];
  const bool fromReplica = state.preferredReplica >= 0 && state.preferredUntil > now;
  return {.node = fromReplica ? state.preferredReplica : partition.leader,
          .topicId = topic->id,
          .leaderEpoch = partition.leaderEpoch,
          .fromReplica = fromReplica,
          .isReplicaOffline = fromReplica && !isOnline(cluster, partition, state.preferredReplica)};
}

std::optional<Fetcher::Route> Fetcher::usableRoute(PartitionState& state, const client::ClusterSnapshot& cluster,
                                                   TimePoint now) {
  if (!state.fetchable()) return std::nullopt;
  const Route route = routeOf(state, cluster, now);
  if (state.retryAt > now) {
    if (route.node >= 0) brokers_[route.node].awaitsBackoff = true;
    retryBy(state.retryAt);
    return std::nullopt;
  }
  if (route.node < 0) {
    metadataMissing_ = true;
    return std::nullopt;
  }
  if (state.topicId.isZero()) {
    state.topicId = route.topicId;
    state.clusterId = cluster.clusterId;
  }
  // Positions may not have seen this metadata yet.
  if (!route.topicId.isZero() && route.topicId != state.topicId) return std::nullopt;
  if (route.isReplicaOffline) {
    // The metadata may be older than the return of this follower. The leader would only name it again.
    metadataMissing_ = true;
    state.preferredReplica = -1;
    state.retryAt = now + settings_.retryBackoff;
    retryBy(state.retryAt);
    return std::nullopt;
  }
  return route;
}

/// Returns the offset after the buffered records, or after the response that is arriving.
std::int64_t Fetcher::predictedOffset(const Broker& broker, const PartitionState& state) {
  if (!broker.arriving) return state.nextFetch;
  const auto found = broker.arriving->predictions.find(state.name.get());
  if (found == broker.arriving->predictions.end()) return state.nextFetch;
  const Prediction& prediction = found->second;
  const bool applies = prediction.incarnation == state.incarnation && prediction.from <= state.nextFetch;
  return applies ? std::max(prediction.next, state.nextFetch) : state.nextFetch;
}

RequestedPartition Fetcher::requestFor(const Broker& broker, const PartitionState& state, const Route& route) const {
  const std::int64_t offset = predictedOffset(broker, state);
  const std::int32_t epoch = state.position.leaderEpoch >= 0 ? state.position.leaderEpoch : route.leaderEpoch;
  return {.name = state.name,
          .target = {.topicId = route.topicId, .offset = offset, .maxBytes = limitOf(state), .leaderEpoch = epoch},
          .incarnation = state.incarnation,
          .fromReplica = route.fromReplica,
          .isPredicted = offset != state.nextFetch};
}

bool Fetcher::want(Broker& broker, const PartitionState& state, RequestedPartition requested) {
  KLAMM_CHECK(state.readFrom.isZero() || state.readFrom == state.topicId);
  KLAMM_CHECK(state.position.offset <= state.nextFetch);
  if (state.readFrom != state.topicId && !broker.inFlight) broker.firstReads[*state.name] = state.incarnation;
  // Keep at most two responses per partition in memory, whether or not we fetch ahead.
  const auto allowed = static_cast<std::size_t>(requested.isPredicted ? 0 : requested.target.maxBytes);
  if (state.bufferedBytes > allowed) broker.held = true;
  return broker.session.want(std::move(requested));
}

bool Fetcher::mayBeIdle(const PartitionState& state) const noexcept {
  return state.hasNoPendingWork() && state.grownLimit <= settings_.partitionMaxBytes &&
         (state.paused || !isBehind(state));
}

bool Fetcher::planPartition(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now) {
  const std::optional<Route> route = usableRoute(state, cluster, now);
  const client::NodeId before = std::exchange(state.sessionNode, route ? route->node : -1);
  if (before >= 0 && before != state.sessionNode) brokers_[before].session.drop(*state.name);
  if (!route) return !state.fetchable() && mayBeIdle(state);
  Broker& broker = brokers_[route->node];
  RequestedPartition requested = requestFor(broker, state, *route);
  const bool isPredicted = requested.isPredicted;
  const bool wasSent = want(broker, state, std::move(requested));
  if (broker.inFlight && !wasSent) leavesOutPartitions_ = true;
  const bool isIdle = wasSent && !isPredicted && state.readFrom == state.topicId && mayBeIdle(state);
  if (isIdle && route->fromReplica) replicaExpiry_ = std::min(replicaExpiry_, state.preferredUntil);
  return isIdle;
}

bool Fetcher::shouldCatchUp(client::NodeId node, const PartitionState& state, TimePoint now) {
  if (settings_.minBytes > 1) return false;  // the application prefers waiting to small responses
  if (state.bufferedBytes > 0 || state.catchUpOffset == state.nextFetch) return false;
  const auto found = main_->brokers_.find(node);
  if (found == main_->brokers_.end() || !found->second.inFlight || found->second.arriving) return false;
  const RequestedPartition* sent = found->second.session.find(state.name->topic, {}, state.name->partition);
  if (sent != nullptr && sent->incarnation == state.incarnation) return false;
  const TimePoint due = found->second.inFlight->sentAt + kCatchUpDelay;
  if (due > now) retryBy(due);
  return due <= now;
}

void Fetcher::planCatchUp(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now) {
  const std::optional<Route> route = usableRoute(state, cluster, now);
  if (!route) return;
  Broker& broker = brokers_[route->node];
  if (broker.inFlight || !shouldCatchUp(route->node, state, now)) return;
  if (broker.retryAt > now) {
    retryBy(broker.retryAt);
    return;
  }
  state.catchUpOffset = state.nextFetch;
  want(broker, state, requestFor(broker, state, *route));
}

// ---- idle partitions ------------------------------------------------------------------------------------------------

void Fetcher::checkIdlePartitions(const AssignedPartitions& partitions, const client::ClusterSnapshot& cluster,
                                  TimePoint now) const {
  std::size_t inSessions = 0;
  for (const auto& [name, state] : partitions) {
    if (state.sessionNode >= 0) ++inSessions;
    if (state.isMarked) continue;
    KLAMM_CHECK(mayBeIdle(state));
    KLAMM_CHECK(state.fetchable() == (state.sessionNode >= 0));
    if (state.sessionNode < 0) continue;
    const Route route = routeOf(state, cluster, now);
    KLAMM_CHECK(route.node == state.sessionNode && !route.isReplicaOffline && state.retryAt <= now);
    KLAMM_CHECK(state.readFrom == state.topicId && (route.topicId.isZero() || route.topicId == state.topicId));
    const Broker& broker = brokers_.at(state.sessionNode);
    const RequestedPartition* wanted = broker.session.wanted(name);
    KLAMM_CHECK(wanted != nullptr && *wanted == requestFor(broker, state, route));
    const RequestedPartition* sent = broker.session.find(name.topic, {}, name.partition);
    KLAMM_CHECK(sent != nullptr && sent->incarnation == state.incarnation);
  }
  for (const auto& [node, broker] : brokers_) inSessions -= broker.session.wantedCount();
  KLAMM_CHECK(inSessions == 0);
}

void Fetcher::markAffected(SubscriptionState& subscriptions, const client::ClusterSnapshot& cluster, TimePoint now) {
  AssignedPartitions& partitions = subscriptions.partitions();
  for (const auto& [node, broker] : brokers_) {
    if (!broker.arriving) continue;
    for (const RequestedPartition& requested : broker.arriving->previewed)
      partitions.edit(requested.name, requested.incarnation);
  }
  // An idle partition has no grown limit, so a fetch limit above partitionMaxBytes makes no difference to it.
  FetchInputs current{.clusterVersion = cluster.version, .assignmentVersion = partitions.version()};
  if (fetchLimit_) current.fetchLimit = std::min(*fetchLimit_, settings_.partitionMaxBytes);
  const bool isUpToDate = inputs_ == current && now < replicaExpiry_;
  // This precedes the periodic full scan, which would repair a missing mark.
  if (isUpToDate && Simulation::current() != nullptr) checkIdlePartitions(partitions, cluster, now);
  if (isUpToDate && now < nextFullScan_) return;
  subscriptions.markAll();
  for (auto& [node, broker] : brokers_) broker.session.dropAll();
  inputs_ = current;
  replicaExpiry_ = TimePoint::max();
  nextFullScan_ = partitions.size() == 0 ? TimePoint::max() : now + kFullScanInterval;
}

// ---- requests -------------------------------------------------------------------------------------------------------

std::vector<Fetcher::Request> Fetcher::plan(SubscriptionState& subscriptions, const client::ClusterSnapshot& cluster,
                                            TimePoint now) {
  fetchLimit_ = subscriptions.fetchLimit();
  held_ = false;
  metadataMissing_ = false;
  leavesOutPartitions_ = false;
  retryAt_ = TimePoint::max();
  if (fetchLimit_ == 0) return {};
  AssignedPartitions& partitions = subscriptions.partitions();
  std::size_t buffered = 0;
  if (main_ == nullptr) {
    markAffected(subscriptions, cluster, now);
    partitions.unmarkIf([&](PartitionState& state) { return planPartition(state, cluster, now); });
  } else {
    for (auto& [node, broker] : brokers_) broker.session.dropAll();
    for (PartitionState* state : partitions.marked()) planCatchUp(*state, cluster, now);
  }
  for (const PartitionState* state : partitions.marked()) {
    if (!state->paused) buffered += state->bufferedBytes;
  }
  return startRequests(buffered, now);
}

std::vector<Fetcher::Request> Fetcher::startRequests(std::size_t buffered, TimePoint now) {
  // When the buffer is full, pause fetching from all brokers. If they competed for the remaining space, one could
  // starve.
  const bool full = buffered > 0 && buffered >= static_cast<std::size_t>(settings_.maxBytes);
  std::vector<Request> requests;
  for (auto& [node, broker] : brokers_) {
    const bool held = std::exchange(broker.held, false);
    const bool awaitsBackoff = std::exchange(broker.awaitsBackoff, false);
    FirstReads firstReads = std::exchange(broker.firstReads, {});
    if (broker.inFlight || broker.session.wantedCount() == 0) continue;
    if (broker.retryAt > now) {
      retryBy(broker.retryAt);
    } else if (held || full) {
      held_ = true;
    } else {
      broker.inFlight = InFlight{.sentAt = now,
                                 .awaitedSince = now,
                                 .partitionCount = broker.session.wantedCount(),
                                 .firstReads = std::move(firstReads)};
      const Duration maxWait = awaitsBackoff ? std::min(settings_.maxWait, settings_.retryBackoff) : settings_.maxWait;
      requests.push_back(makeRequest(node, broker.session, maxWait));
    }
  }
  return requests;
}

Fetcher::Request Fetcher::makeRequest(client::NodeId node, FetchSession& session, Duration maxWait) const {
  Request request;
  request.node = node;
  request.body.maxWaitMs = static_cast<std::int32_t>(std::chrono::duration_cast<Millis>(maxWait).count());
  request.body.minBytes = settings_.minBytes;
  request.body.maxBytes = settings_.maxBytes;
  request.body.isolationLevel = settings_.readCommitted ? 1 : 0;
  request.body.rackId = settings_.rack;
  session.fill(request.body);
  request.topicIds = session.usesTopicIds();
  if (main_ != nullptr) {
    request.body.maxWaitMs = 0;
    request.body.sessionEpoch = -1;
  }
  return request;
}

// ---- responses ------------------------------------------------------------------------------------------------------

Fetcher::PartitionResult Fetcher::validatePartition(const RequestedPartition& requested,
                                                    protocol::FetchResponse::PartitionData& data, bool copies) const {
  PartitionResult result;
  result.name = requested.name;
  result.incarnation = requested.incarnation;
  result.fetchOffset = requested.target.offset;
  result.fromReplica = requested.fromReplica;
  result.isPredicted = requested.isPredicted;
  result.error = data.errorCode;
  result.highWatermark = data.highWatermark;
  result.lastStableOffset = data.lastStableOffset;
  result.logStartOffset = data.logStartOffset;
  result.preferredReplica = data.preferredReadReplica;
  Buffer records = data.records ? data.records->buffer() : Buffer();
  if (data.errorCode != ErrorCode::None || records.empty()) return result;
  FetchedSource source{.partition = requested.name,
                       .incarnation = requested.incarnation,
                       .fetchOffset = requested.target.offset,
                       .checkCrcs = settings_.checkCrcs,
                       .readCommitted = settings_.readCommitted,
                       .decompressionLimit = settings_.decompressionLimit,
                       .aborted = {}};
  if (data.abortedTransactions) source.aborted = std::move(*data.abortedTransactions);
  if (copies) records = Buffer::copyOf(records.view());
  result.records = FetchedPartition::fromRecords(std::move(source), std::move(records));
  return result;
}

void Fetcher::onFirstBytesArrived(client::NodeId node, TimePoint now) {
  if (auto& request = brokers_[node].inFlight) request->firstBytesAt = now;
}

bool Fetcher::onPreview(client::NodeId node, const FetchPreview& preview) {
  Broker& broker = brokers_[node];
  if (!broker.inFlight || broker.arriving) return false;
  std::vector<RequestedPartition> order;
  std::map<const TopicPartition*, Prediction> predictions;
  for (const FetchPreview::Partition& partition : preview.partitions()) {
    const RequestedPartition* requested = broker.session.find(partition.topic, partition.topicId, partition.index);
    if (requested == nullptr) return false;
    if (partition.next >= 0 && partition.next <= requested->target.offset)
      return false;  // no progress; leave it to apply()
    predictions[requested->name.get()] = {
        .incarnation = requested->incarnation, .from = requested->target.offset, .next = partition.next};
    order.push_back(*requested);
  }
  if (!broker.session.onPreview(preview.sessionId())) return false;
  broker.arriving.swap(broker.inFlight);
  broker.arriving->previewed = std::move(order);
  broker.arriving->predictions = std::move(predictions);
  return true;
}

FetchTiming Fetcher::measure(Broker& broker, const InFlight& request, TimePoint now) {
  if (broker.inFlight) broker.inFlight->awaitedSince = now;
  const TimePoint firstBytesAt = request.firstBytesAt.value_or(now);
  return {.wait = firstBytesAt - request.awaitedSince,
          .transfer = now - firstBytesAt,
          .roundTrip = broker.roundTrip.add(firstBytesAt - request.sentAt)};
}

void Fetcher::validatePartitions(protocol::FetchResponse& response, const InFlight& request, bool wasPreviewed,
                                 const FetchSession& session, ValidatedResponse& result) const {
  // With a fetch limit, records may stay buffered for long. They must not keep the whole response in memory.
  const bool copies = fetchLimit_ && request.partitionCount > 1;
  auto previewed = request.previewed.begin();
  for (auto& topic : response.responses) {
    if (result.partitions.empty()) result.partitions.reserve(topic.partitions.size());
    for (auto& data : topic.partitions) {
      const RequestedPartition* requested = nullptr;
      if (!wasPreviewed) {
        requested = session.find(topic.topic, topic.topicId, data.partitionIndex);
      } else if (previewed != request.previewed.end()) {  // the session may have different partitions by now
        if (previewed->name->partition == data.partitionIndex) requested = &*previewed;
        ++previewed;
      }
      if (requested == nullptr) continue;
      if (data.currentLeader.leaderId >= 0) {
        result.hints.push_back({.topic = requested->name->topic,
                                .partition = requested->name->partition,
                                .leader = data.currentLeader.leaderId,
                                .leaderEpoch = data.currentLeader.leaderEpoch,
                                .topicId = topic.topicId});
      }
      if (data.records) result.bytes += data.records->size();
      result.partitions.push_back(validatePartition(*requested, data, copies));
    }
  }
}

Fetcher::ValidatedResponse Fetcher::validateResponse(client::NodeId node, Result<protocol::FetchResponse> response,
                                                     TimePoint now) {
  ValidatedResponse result;
  Broker& broker = brokers_[node];
  const bool wasPreviewed = broker.arriving.has_value();
  std::optional<InFlight>& oldest = wasPreviewed ? broker.arriving : broker.inFlight;
  std::optional<InFlight> requested = std::exchange(oldest, std::nullopt);
  if (!requested) return result;
  FetchSession& session = broker.session;
  if (!response) {
    session.onFailed();
    broker.retryAt = now + settings_.retryBackoff;
    result.lostNode = node;
    result.timedOut = response.error().code() == ErrorCode::RequestTimedOut;
    return result;
  }
  broker.retryAt = {};
  result.isThrottled = response->throttleTimeMs > 0;
  result.timing = measure(broker, *requested, now);
  bool isAccepted = true;  // onPreview() has already advanced the session
  if (!wasPreviewed) isAccepted = session.onResponse(*response);
  if (!isAccepted) {
    // Replace an evicted session immediately, but back off if a full request also fails.
    if (session.isFull()) broker.retryAt = now + settings_.retryBackoff;
    result.wantsNewMetadata =
        client::reactionTo(protocol::ApiKey::Fetch, response->errorCode) == client::Reaction::RefreshMetadata;
    return result;
  }
  validatePartitions(*response, *requested, wasPreviewed, session, result);
  result.firstReads = std::move(requested->firstReads);
  for (const PartitionResult& partition : result.partitions) {
    if (partition.error != ErrorCode::None) result.firstReads.erase(*partition.name);
  }
  for (const auto& endpoint : response->nodeEndpoints)
    result.nodes.push_back(
        {.id = endpoint.nodeId, .host = endpoint.host, .port = endpoint.port, .rack = endpoint.rack});
  return result;
}

/// Returns false for a stale response. If the predicted offset was too low, the response overlaps buffered records and
/// the overlap is skipped. That is unsafe with aborted transactions, whose markers may be in the overlap.
bool Fetcher::alignWithBuffered(PartitionResult& result, const PartitionState& state) {
  if (result.fetchOffset == state.nextFetch) return true;
  if (!result.isPredicted || result.fetchOffset > state.nextFetch || !result.records) return false;
  if (result.records->nextFetch() <= state.nextFetch || !result.records->source().aborted.empty()) return false;
  result.records->beginAt(state.nextFetch);
  return true;
}

void Fetcher::applyLostResponse(const ValidatedResponse& result, AssignedPartitions& partitions) {
  for (const auto& [name, state] : partitions) {
    // Fall back from an unresponsive follower to the leader.
    if (state.preferredReplica == result.lostNode) partitions.mark(state).preferredReplica = -1;
    // Large responses may be the cause.
    if (state.grownLimit > 0) partitions.mark(state).grownLimit = result.timedOut ? 0 : state.grownLimit / 2;
  }
}

bool Fetcher::apply(ValidatedResponse result, SubscriptionState& subscriptions, FetchBuffer& buffer, TimePoint now) {
  AssignedPartitions& partitions = subscriptions.partitions();
  bool refresh = result.wantsNewMetadata;
  if (result.lostNode >= 0) applyLostResponse(result, partitions);
  if (result.isThrottled) {
    // Apache Kafka returns no records if they would exceed the quota, so a grown fetch might never succeed.
    for (PartitionState* state : partitions.marked()) state->grownLimit = 0;
  }
  for (const auto& [name, incarnation] : result.firstReads) {
    if (PartitionState* state = partitions.edit(name, incarnation)) state->tieToTopic();
  }
  const bool adapts = settings_.growthBudget > 0 && main_ == nullptr && !result.isThrottled;
  Samples samples;
  for (PartitionResult& partition : result.partitions) {
    PartitionState* state = partitions.edit(partition.name, partition.incarnation);
    if (state == nullptr) continue;  // the position has jumped
    if (!alignWithBuffered(partition, *state)) continue;
    if (partition.error != ErrorCode::None) {
      const bool needsMetadata = applyError(partition, *state, buffer, now);
      if (needsMetadata) refresh = true;
      continue;
    }
    const bool mayBeOutdated = result.sentAt < state->endLookedUpAt;  // it must not lower the lookup's end
    if (partition.highWatermark > (mayBeOutdated ? state->highWatermark : -1))
      state->highWatermark = partition.highWatermark;
    if (partition.lastStableOffset > (mayBeOutdated ? state->lastStableOffset : -1))
      state->lastStableOffset = partition.lastStableOffset;
    if (partition.logStartOffset >= 0) state->logStartOffset = partition.logStartOffset;
    if (partition.fromReplica && partition.preferredReplica == state->preferredReplica &&
        partition.preferredReplica >= 0) {
      refresh = true;  // a replica does not redirect to itself, so its address now belongs to the leader
      state->retryAt = now + settings_.retryBackoff;
    }
    if (partition.preferredReplica >= 0) {  // also the same one again, when it had expired
      state->preferredReplica = partition.preferredReplica;
      state->preferredUntil =
          now + std::max<Duration>(settings_.metadataMaxAge, settings_.maxWait + kTimeToReachReplica);
    }
    if (!partition.records) continue;
    FetchGrowth::Sample sample{.bytes = partition.records->sizeInBytes(),
                               .applicationKeepsUp = state->bufferedBytes == 0,
                               .timing = result.timing};
    applyRecords(partition, *state, buffer, now);
    sample.isBehind = isBehind(*state);
    if (adapts && (sample.isBehind || limitOf(*state) > settings_.partitionMaxBytes))
      samples.emplace_back(state, sample);
  }
  if (!samples.empty()) adaptLimits(samples, partitions, now);
  return refresh;
}

void Fetcher::applyRecords(PartitionResult& result, PartitionState& state, FetchBuffer& buffer, TimePoint now) const {
  if (result.records->nextFetch() == state.nextFetch && result.records->isIntact()) {
    state.retryAt = now + settings_.retryBackoff;  // all batches precede the fetch offset; avoid a busy loop
    return;
  }
  KLAMM_CHECK(state.nextFetch <= result.records->nextFetch());
  state.nextFetch = result.records->nextFetch();
  if (result.records->lastBatch()) state.log.lastBatch = result.records->lastBatch();
  state.bufferedBytes += result.records->sizeInBytes();
  state.batchBytes = static_cast<std::int32_t>(result.records->lastBatchBytes());
  state.blocked = !result.records->isIntact();
  buffer.push(std::move(result.records));
}

bool Fetcher::isBehind(const PartitionState& state) const noexcept {
  return state.nextFetch < state.end(settings_.readCommitted);
}

/// Unmarked partitions take no part in the budget; see mayBeIdle().
void Fetcher::adaptLimits(const Samples& samples, AssignedPartitions& partitions, TimePoint now) const {
  for (const auto& [state, sample] : samples) state->adaptedAt = now;
  std::size_t sharers = 0;
  for (PartitionState* marked : partitions.marked()) {
    PartitionState& state = *marked;
    // A paused partition keeps its share while it has records buffered. No other limit covers those.
    const bool isBusy = state.paused ? state.bufferedBytes > 0 : isBehind(state);
    if (!isBusy && now - state.adaptedAt > FetchGrowth::kIdleTime) state.grownLimit = 0;
    if (isBusy || state.grownLimit > settings_.partitionMaxBytes) ++sharers;
  }
  const FetchGrowth growth(settings_.partitionMaxBytes, std::min(settings_.growthBudget, settings_.maxBytes));
  for (const auto& [state, sample] : samples) state->grownLimit = growth.next(limitOf(*state), sample, sharers);
  const std::int32_t share = growth.share(sharers);
  for (PartitionState* state : partitions.marked()) state->grownLimit = std::min(state->grownLimit, share);
}

void Fetcher::queueError(const PartitionResult& result, PartitionState& state, FetchBuffer& buffer) const {
  FetchedSource source{.partition = result.name,
                       .incarnation = result.incarnation,
                       .fetchOffset = result.fetchOffset,
                       .checkCrcs = false,
                       .readCommitted = false,
                       .aborted = {}};
  state.blocked = true;
  Error error = client::errorAbout(
      result.error, "fetching " + result.name->toString() + " from offset " + std::to_string(result.fetchOffset));
  if (result.error == ErrorCode::OffsetOutOfRange)
    error = error.withDetails({.positions = {{*result.name, result.fetchOffset}}});
  buffer.push(FetchedPartition::fromError(std::move(source), client::withTopic(std::move(error), result.name->topic)));
}

bool Fetcher::applyError(PartitionResult& result, PartitionState& state, FetchBuffer& buffer, TimePoint now) const {
  state.retryAt = now + settings_.retryBackoff;
  switch (client::reactionTo(protocol::ApiKey::Fetch, result.error)) {
    case client::Reaction::ResetOffset:
      if (result.fromReplica) {  // the follower may lag: ask the leader before believing it
        state.preferredReplica = -1;
        state.retryAt = {};
        return false;
      }
      queueError(result, state, buffer);
      return false;
    case client::Reaction::Fail:
      queueError(result, state, buffer);
      return false;
    case client::Reaction::Retry:
      return false;
    default:
      // The leader moved, the topic was deleted or recreated, or a disk failed. New metadata will show which.
      state.preferredReplica = -1;
      return true;
  }
}

std::vector<Fetcher::Request> Fetcher::closeSessions() {
  std::vector<Request> requests;
  for (auto& [node, broker] : brokers_) {
    const FetchSession session = std::exchange(broker.session, {});
    if (session.id() == 0) continue;
    Request request;
    request.node = node;
    request.body.minBytes = 0;
    request.body.sessionId = session.id();
    request.body.sessionEpoch = -1;
    request.topicIds = session.usesTopicIds();
    requests.push_back(std::move(request));
  }
  return requests;
}

}  // namespace klamm::consumer
