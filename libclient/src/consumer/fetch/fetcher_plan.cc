// The part of the fetcher that plans requests.

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/simulation.h"
#include "consumer/fetch/fetcher.h"

namespace klamm::consumer {
namespace {

/// A request that is unanswered for this long is probably waiting for records.
constexpr Millis kCatchUpDelay{10};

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
  if (state.retryAt > now) {
    retryBy(state.retryAt);
    return std::nullopt;
  }
  const Route route = routeOf(state, cluster, now);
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
  const Prediction& promise = found->second;
  const bool applies = promise.incarnation == state.incarnation && promise.from <= state.nextFetch;
  return applies ? std::max(promise.next, state.nextFetch) : state.nextFetch;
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
    if (!state.fetchable()) continue;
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
    for (const RequestedPartition& one : broker.arriving->begun) partitions.edit(one.name, one.incarnation);
  }
  // An idle partition has no grown limit, so more room than partitionMaxBytes makes no difference to it.
  const FetchInputs current{
      cluster.version, partitions.version(),
      fetchLimit_ ? std::optional(std::min(*fetchLimit_, settings_.partitionMaxBytes)) : std::nullopt};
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
      requests.push_back(makeRequest(node, broker.session));
    }
  }
  return requests;
}

Fetcher::Request Fetcher::makeRequest(client::NodeId node, FetchSession& session) const {
  Request request;
  request.node = node;
  request.body.maxWaitMs = static_cast<std::int32_t>(std::chrono::duration_cast<Millis>(settings_.maxWait).count());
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

}  // namespace klamm::consumer
