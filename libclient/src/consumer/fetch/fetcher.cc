// Decides when to fetch each partition and from which broker, and applies the responses. It runs on the I/O thread, and
// corresponds to Java's AbstractFetch.
//
// - A partition's incarnation grows when its position jumps, as with a seek. Responses for an older one are dropped.
// - Its nextFetch is the offset after its buffered records. Records are buffered only if they continue exactly there.
// - Its fetch limit is max.partition.fetch.bytes, unless FetchGrowth has raised it (grownLimit) out of a budget that
//   the partitions share. A ParallelConsumer's FetchBudget lowers it for a backlog, or makes that wait.
// - A broker has one connection for fetches, or several on a long link: its lanes.
// - A lane has at most one request whose response has not been previewed (inFlight). A preview reads the batch
//   headers of a response that is still arriving, and predicts the next offsets. The next request then leaves early,
//   and the broker works while we receive. A prediction may be wrong.
// - Every change to a partition marks it, and plan() visits only marked partitions. A partition is idle, and loses its
//   mark, once another visit would change nothing. If it is fetchable, its broker's fetch session keeps asking for it.
// - A broker may hold a request for fetch.max.wait.ms, and a partition that was resumed or repositioned meanwhile is
//   not part of it. A second Fetcher, whose main_ points to the first, catches up on such partitions over another
//   connection. If both fetch the same offset, the later response is dropped.
// - The first successful fetch at a position, its "first read", ties it to a topic id (readFrom). A seek does not,
//   because the metadata may be older than the seek. The tie later reveals a topic that was deleted and created again.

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
/// A broker that sends nothing for this long after fetch.max.wait.ms may be frozen.
constexpr Millis kSilenceTime{2000};

/// Returns false if the broker is gone, or its replica was reassigned or is offline.
bool isOnline(const client::ClusterSnapshot& cluster, const client::PartitionMetadata& partition, client::NodeId node) {
  return cluster.node(node) != nullptr && std::ranges::count(partition.replicas, node) > 0 &&
         std::ranges::count(partition.offlineReplicas, node) == 0;
}

}  // namespace

// ---- one partition --------------------------------------------------------------------------------------------------

std::int32_t Fetcher::limitOf(const PartitionState& state) const noexcept {
  const std::int32_t limit = std::max(state.grownLimit, settings_.partitionMaxBytes);
  if (state.budget.grantedBytes == 0) return limit;

  // The broker cuts off the batch at the limit, and sends it again in the next response. So ask for whole batches, and
  // for at least one.
  const std::int64_t batch = std::max(state.batchBytes, 1);
  const std::int64_t batches = std::max<std::int64_t>(std::min(state.budget.grantedBytes, limit) / batch, 1);
  return static_cast<std::int32_t>(std::min<std::int64_t>(batches * batch + batch / 8, limit));
}

/// Returns a route with node -1 if the metadata has no leader for the partition.
Fetcher::Route Fetcher::routeOf(const PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now) {
  const client::TopicMetadata* topic = cluster.topic(state.name->topic);
  const auto index = static_cast<std::size_t>(state.name->partition);
  if (topic == nullptr || index >= topic->partitions.size() || topic->partitions[index].leader < 0) return {};
  const client::PartitionMetadata& partition = topic->partitions[index];
  // The follower that the leader has named (KIP-392) expires, so that the leader can choose again.
  const bool fromReplica = state.preferredReplica >= 0 && state.preferredUntil > now;
  return {.node = fromReplica ? state.preferredReplica : partition.leader,
          .topicId = topic->id,
          .leaderEpoch = partition.leaderEpoch,
          .fromReplica = fromReplica,
          .isReplicaOffline = fromReplica && !isOnline(cluster, partition, state.preferredReplica)};
}

std::optional<Fetcher::Route> Fetcher::usableRoute(PartitionState& state, const client::ClusterSnapshot& cluster,
                                                   TimePoint now) {
  // A fetchable partition has a valid position and poll()'s permission. It is not paused or being given up, and does
  // not wait for a check, for the commit of a reset, or for poll() to report an error.
  if (!state.fetchable()) return std::nullopt;
  const Route route = routeOf(state, cluster, now);

  // The partition is backing off after an error. Its broker's next request leaves it out; see startRequests().
  if (state.retryAt > now) {
    if (route.node >= 0) brokers_[{route.node, state.lane}].awaitsBackoff = true;
    retryBy(state.retryAt);
    return std::nullopt;
  }
  if (route.node < 0) {
    metadataMissing_ = true;
    return std::nullopt;
  }

  // A new partition takes the topic's id from the metadata.
  if (state.topicId.isZero()) {
    state.topicId = route.topicId;
    state.clusterId = cluster.clusterId;
  }
  // Another id may mean a recreated topic, in which the offset would be wrong. Wait for TopicChecks, which has not seen
  // this metadata yet. A zero id only means that the broker reports none.
  if (!route.topicId.isZero() && route.topicId != state.topicId) return std::nullopt;

  // Return to the leader. The follower may be back already, with only our metadata out of date. Without a refresh and a
  // backoff, the leader would name it again and again, and send no records.
  if (route.isReplicaOffline) {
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

  // The arriving response extends the buffered records only if the position has not jumped since its request, and it
  // starts no later than they end. `next` is -1 if it has no records for this partition.
  const Prediction& prediction = found->second;
  const bool applies = prediction.incarnation == state.incarnation && prediction.from <= state.nextFetch;
  return applies ? std::max(prediction.next, state.nextFetch) : state.nextFetch;
}

RequestedPartition Fetcher::requestFor(const Broker& broker, const PartitionState& state, const Route& route) const {
  const std::int64_t offset = predictedOffset(broker, state);
  // Send the epoch in which the position was last checked, if there is one. A newer leader then refuses the fetch until
  // the position has been checked for truncation (KIP-320).
  const std::int32_t epoch = state.position.leaderEpoch >= 0 ? state.position.leaderEpoch : route.leaderEpoch;
  return {.name = state.name,
          .target = {.topicId = route.topicId, .offset = offset, .maxBytes = limitOf(state), .leaderEpoch = epoch},
          .incarnation = state.incarnation,
          .fromReplica = route.fromReplica,
          .isPredicted = offset != state.nextFetch};
}

/// Adds the partition to the broker's next request. Returns true if the last request had it in this incarnation.
bool Fetcher::want(Broker& broker, const PartitionState& state, RequestedPartition requested) {
  KLAMM_CHECK(state.readFrom.isZero() || state.readFrom == state.topicId);
  KLAMM_CHECK(state.position.offset <= state.nextFetch);

  // If a request can start now, its success ties the position to the topic. The request must remember that, because an
  // incremental response omits a partition without news.
  if (state.readFrom != state.topicId && !broker.inFlight) broker.firstReads[*state.name] = state.incarnation;

  // Keep at most two responses per partition in memory. With a predicted offset, the arriving response and the
  // requested one are those two. The whole broker waits: fetching only its other partitions would start a long poll
  // without this one.
  const auto allowed = static_cast<std::size_t>(requested.isPredicted ? 0 : requested.target.maxBytes);
  if (state.bufferedBytes > allowed) broker.held = true;
  if (state.bufferedBytes > 0) broker.hasBuffered = true;
  return broker.session.want(std::move(requested));
}

/// adaptLimits() sees only marked partitions. So a partition keeps its mark while it uses the growth budget, or has a
/// backlog that entitles it to a share. The backlog of a paused partition does not count.
bool Fetcher::mayBeIdle(const PartitionState& state) const noexcept {
  // Pending work is a lookup, a check, a missing permission or the commit of a reset.
  if (!state.hasNoPendingWork() || state.grownLimit > settings_.partitionMaxBytes) return false;
  // A ParallelConsumer plans after every few pauses, so thousands of backlogs must not keep their marks. Its
  // FetchBudget divides the fetches among them, and counts the records of the paused ones.
  if (budget_ != nullptr) return state.paused || state.bufferedBytes == 0;
  return state.bufferedBytes == 0 && (state.paused || !isBehind(state));
}

void Fetcher::noteFailingBrokers(TimePoint now) {
  for (auto& [lane, broker] : brokers_) {
    const std::optional<InFlight>& request = broker.inFlight;
    const bool isSilent = request && !request->firstBytesAt && !broker.arriving &&
                          now - request->awaitedSince > settings_.maxWait + kSilenceTime;
    const bool isFailing = isSilent || broker.retryAt != TimePoint();
    // The broker's idle partitions must give up their grants, or ask for one again.
    if (std::exchange(broker.isFailing, isFailing) != isFailing) inputs_.reset();
  }
}

bool Fetcher::isWithinBudget(PartitionState& state, const std::optional<Route>& route) {
  // The partitions of a broker that does not respond would end up with all the grants. So they are retried without any.
  const bool wantsFetch = route && !brokers_[{route->node, route->lane}].isFailing;
  budget_->update(state, wantsFetch);
  if (!route || state.budget.grantedBytes == 0) return !state.budget.ticket;

  // A grant covers one response. Fetching ahead of it would pass the waiters.
  return !budget_->hasWaiters() || predictedOffset(brokers_[{route->node, route->lane}], state) == state.nextFetch;
}

/// Both lanes would otherwise carry the same records, over a link that is too slow already.
bool Fetcher::chooseLane(PartitionState& state, Route& route) {
  const std::size_t wanted = lanes_.laneOf(state, route.node);
  if (wanted != state.lane && !awaitsResponse({route.node, state.lane}, state)) {
    state.lane = wanted;
    // The new lane's request lacks the partition. A catch-up would fetch whole backlogs beside it, over the same link.
    state.catchUpOffset = state.nextFetch;
  }
  route.lane = state.lane;
  return state.lane == wanted;
}

/// A response for an older incarnation will be dropped, so it does not count.
bool Fetcher::awaitsResponse(FetchLane lane, const PartitionState& state) const {
  const auto found = brokers_.find(lane);
  if (found == brokers_.end()) return false;
  const Broker& broker = found->second;
  if (predictedOffset(broker, state) != state.nextFetch) return true;
  const RequestedPartition* sent = broker.session.find(state.name->topic, {}, state.name->partition);
  return broker.inFlight && sent != nullptr && sent->incarnation == state.incarnation;
}

bool Fetcher::planPartition(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now) {
  // A partition that has moved or cannot be fetched leaves its old session, or that broker would keep sending it.
  std::optional<Route> route = usableRoute(state, cluster, now);
  const FetchLane before(state.sessionNode, state.lane);
  const bool isMoving = route && !chooseLane(state, *route);
  if (budget_ != nullptr && !isWithinBudget(state, route)) route.reset();
  if (isMoving) route.reset();
  state.sessionNode = route ? route->node : -1;
  if (before.node >= 0 && before != FetchLane(state.sessionNode, state.lane))
    brokers_[before].session.drop(*state.name);

  // A fetchable partition without a route waits for a backoff, for metadata or for its former lane, so the next plan
  // must visit it again. One that waits for a grant is marked when it gets that.
  if (!route) return (!state.fetchable() || state.budget.ticket) && mayBeIdle(state);

  Broker& broker = brokers_[{route->node, route->lane}];
  RequestedPartition requested = requestFor(broker, state, *route);
  const bool isPredicted = requested.isPredicted;
  const bool wasSent = want(broker, state, std::move(requested));
  // The broker may be holding a request that lacks this position. The driver then runs the catch-up fetcher.
  if (broker.inFlight && !wasSent) leavesOutPartitions_ = true;

  // Another visit is needed if no request has had this position yet, if a wrong prediction may have to be corrected, or
  // if the next request must record a first read.
  const bool isIdle = wasSent && !isPredicted && state.readFrom == state.topicId && mayBeIdle(state);
  // Nothing marks an idle partition when its follower expires, so markAffected() watches that time.
  if (isIdle && route->fromReplica) replicaExpiry_ = std::min(replicaExpiry_, state.preferredUntil);
  return isIdle;
}

bool Fetcher::shouldCatchUp(client::NodeId node, const PartitionState& state, TimePoint now) {
  if (settings_.minBytes > 1) return false;  // the application prefers waiting to small responses

  // The application is not waiting if it has records to read. And a catch-up returns at once, so repeating one that
  // brought nothing would be a busy loop.
  if (state.bufferedBytes > 0 || state.catchUpOffset == state.nextFetch) return false;

  // Only a long poll that lacks this position delays the partition. Without a request in flight, the main fetcher's
  // next one includes it. While a response is arriving, the broker is sending and not waiting.
  const auto found = main_->brokers_.find({node, state.lane});
  if (found == main_->brokers_.end() || !found->second.inFlight || found->second.arriving) return false;
  const RequestedPartition* sent = found->second.session.find(state.name->topic, {}, state.name->partition);
  if (sent != nullptr && sent->incarnation == state.incarnation) return false;

  // A young request may be answered soon, and the catch-up would be wasted.
  const TimePoint due = found->second.inFlight->sentAt + kCatchUpDelay;
  if (due > now) retryBy(due);
  return due <= now;
}

void Fetcher::planCatchUp(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now) {
  const std::optional<Route> route = usableRoute(state, cluster, now);
  if (!route || state.budget.ticket) return;
  Broker& broker = brokers_[route->node];
  // This inFlight is an earlier catch-up. shouldCatchUp() looks at the main fetcher's request.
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
    KLAMM_CHECK((state.fetchable() && !state.budget.ticket) == (state.sessionNode >= 0));
    if (state.sessionNode < 0) continue;

    // The session must already ask for exactly what planPartition() would ask for.
    const Route route = routeOf(state, cluster, now);
    KLAMM_CHECK(route.node == state.sessionNode && !route.isReplicaOffline && state.retryAt <= now);
    KLAMM_CHECK(state.readFrom == state.topicId && (route.topicId.isZero() || route.topicId == state.topicId));
    const Broker& broker = brokers_.at({state.sessionNode, state.lane});
    const RequestedPartition* wanted = broker.session.wanted(name);
    KLAMM_CHECK(wanted != nullptr && *wanted == requestFor(broker, state, route));
    const RequestedPartition* sent = broker.session.find(name.topic, {}, name.partition);
    KLAMM_CHECK(sent != nullptr && sent->incarnation == state.incarnation);
  }

  for (const auto& [lane, broker] : brokers_) inSessions -= broker.session.wantedCount();
  KLAMM_CHECK(inSessions == 0);
}

void Fetcher::markAffected(SubscriptionState& subscriptions, const client::ClusterSnapshot& cluster, TimePoint now) {
  AssignedPartitions& partitions = subscriptions.partitions();

  // A preview changes the offset to request, but not the partition's state, so nothing else marks these partitions.
  for (const auto& [lane, broker] : brokers_) {
    if (!broker.arriving) continue;
    for (const RequestedPartition& requested : broker.arriving->previewed)
      partitions.edit(requested.name, requested.incarnation);
  }

  const FetchInputs current{
      .clusterVersion = cluster.version, .assignmentVersion = partitions.version(), .laneLayout = lanes_.layout()};
  // New metadata, a new assignment, other lanes or an expired follower can change the request of any partition.
  const bool isUpToDate = inputs_ == current && now < replicaExpiry_;
  // The check visits every partition, so only simulations run it. It precedes the periodic full scan, which would
  // repair a missing mark.
  if (isUpToDate && Simulation::current() != nullptr) checkIdlePartitions(partitions, cluster, now);
  // The periodic scan is a safety net: a bug that loses a mark then delays a partition, but cannot stall it.
  if (isUpToDate && now < nextFullScan_) return;

  // Refill the sessions, which also removes the partitions that are no longer assigned.
  subscriptions.markAll();
  for (auto& [lane, broker] : brokers_) broker.session.dropAll();
  inputs_ = current;
  replicaExpiry_ = TimePoint::max();
  // A consumer without partitions needs no timer.
  nextFullScan_ = partitions.size() == 0 ? TimePoint::max() : now + kFullScanInterval;
}

// ---- requests -------------------------------------------------------------------------------------------------------

std::vector<Fetcher::Request> Fetcher::plan(SubscriptionState& subscriptions, const client::ClusterSnapshot& cluster,
                                            TimePoint now) {
  budget_ = subscriptions.fetchBudget();
  // A ParallelConsumer's records may stay buffered for long. As slices, they would keep the whole response in memory,
  // with the records of its other partitions.
  copiesRecords_ = budget_ != nullptr && subscriptions.assignedCount() > 1;
  held_ = false;
  metadataMissing_ = false;
  leavesOutPartitions_ = false;
  retryAt_ = TimePoint::max();

  AssignedPartitions& partitions = subscriptions.partitions();
  if (main_ == nullptr) {
    if (budget_ != nullptr) noteFailingBrokers(now);
    retryBy(lanes_.update(partitions, /*hasBudget=*/budget_ != nullptr, now));
    markAffected(subscriptions, cluster, now);
    partitions.unmarkIf([&](PartitionState& state) { return planPartition(state, cluster, now); });
    if (budget_ != nullptr) {
      while (PartitionState* granted = budget_->grantNext()) static_cast<void>(planPartition(*granted, cluster, now));
      held_ = budget_->hasWaiters();
    }
  } else {
    // The catch-up fetcher chooses its partitions afresh each time. The marks belong to the main fetcher.
    for (auto& [lane, broker] : brokers_) broker.session.dropAll();
    for (PartitionState* state : partitions.marked()) planCatchUp(*state, cluster, now);
  }

  // poll() does not drain a paused partition, so counting its records could stop all others until it is resumed.
  return startRequests(bufferedIn(partitions).readable, now);
}

std::vector<client::LaneChange> Fetcher::takeLaneChanges() {
  auto changes = lanes_.takeChanges([this](FetchLane lane) { return brokers_[lane].inFlight.has_value(); });
  // A lane that opens again must not inherit the failure that has closed it.
  for (const client::LaneChange& change : changes) brokers_.erase({change.node, change.lane});
  return changes;
}

std::vector<Fetcher::Request> Fetcher::startRequests(std::size_t buffered, TimePoint now) {
  // When the buffer is full, pause fetching from all brokers. If they competed for the remaining space, one could
  // starve. An empty buffer is never full, even with a fetch.max.bytes of 0.
  const bool full = buffered > 0 && buffered >= static_cast<std::size_t>(settings_.maxBytes);
  // This spares a lane with nothing buffered, or other brokers' backlogs would delay its new records.
  const bool isAhead = buffered > lanes_.bufferLimit();

  std::vector<Request> requests;
  for (auto& [lane, broker] : brokers_) {
    const bool hasBuffered = std::exchange(broker.hasBuffered, false);
    const bool held = std::exchange(broker.held, false) || (isAhead && hasBuffered);
    const bool awaitsBackoff = std::exchange(broker.awaitsBackoff, false);
    FirstReads firstReads = std::exchange(broker.firstReads, {});
    if (broker.session.wantedCount() == 0) lanes_.onIdle(lane);
    if (broker.inFlight || broker.session.wantedCount() == 0) continue;

    if (broker.retryAt > now) {
      retryBy(broker.retryAt);
    } else if (held || full) {
      // The application's thread asks for another plan when it has taken records.
      held_ = true;
    } else {
      broker.inFlight = InFlight{.sentAt = now, .awaitedSince = now, .firstReads = std::move(firstReads)};
      // A partition in its backoff is left out. A full long poll would prolong that backoff to fetch.max.wait.ms.
      const Duration maxWait = awaitsBackoff ? std::min(settings_.maxWait, settings_.retryBackoff) : settings_.maxWait;
      requests.push_back(makeRequest(lane, broker.session, maxWait));
    }
  }
  return requests;
}

Fetcher::Request Fetcher::makeRequest(FetchLane lane, FetchSession& session, Duration maxWait) {
  Request request;
  request.node = lane.node;
  request.lane = lane.lane;
  request.body.maxWaitMs = static_cast<std::int32_t>(std::chrono::duration_cast<Millis>(maxWait).count());
  request.body.minBytes = settings_.minBytes;
  request.body.isolationLevel = settings_.readCommitted ? 1 : 0;
  request.body.rackId = settings_.rack;
  session.fill(request.body);
  request.topicIds = session.usesTopicIds();
  // A partition that a catch-up left out would have to wait for the long poll after all.
  request.body.maxBytes = main_ != nullptr ? settings_.maxBytes : lanes_.nextRequestSize(lane.node, session);

  // A catch-up takes only the records that exist, and opens no session. It shares its connection with other requests,
  // which a long poll would block.
  if (main_ != nullptr) {
    request.body.maxWaitMs = 0;
    request.body.sessionEpoch = -1;
  }
  // An extra lane gets partitions with a backlog, which every request names anyway. Its session would only take one of
  // the broker's 1,000 from another client.
  if (lane.lane > 0) request.body.sessionEpoch = -1;
  return request;
}

// ---- responses ------------------------------------------------------------------------------------------------------

Fetcher::PartitionResult Fetcher::validatePartition(const RequestedPartition& requested,
                                                    protocol::FetchResponse::PartitionData& data) const {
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
                       .isCopiedOut = budget_ != nullptr,
                       .aborted = {}};
  if (data.abortedTransactions) source.aborted = std::move(*data.abortedTransactions);
  if (copiesRecords_) records = Buffer::copyOf(records.view());
  result.records = FetchedPartition::fromRecords(std::move(source), std::move(records));
  return result;
}

void Fetcher::onFirstBytesArrived(FetchLane lane, TimePoint now) {
  if (auto& request = brokers_[lane].inFlight) request->firstBytesAt = now;
}

bool Fetcher::onPreview(FetchLane lane, const FetchPreview& preview) {
  Broker& broker = brokers_[lane];
  // Only one response per lane is previewed at a time.
  // Both tests are only safeguards: a call previews once, and a connection completes a response before the next begins.
  if (!broker.inFlight || broker.arriving) return false;

  std::vector<RequestedPartition> order;
  std::map<const TopicPartition*, Prediction> predictions;
  for (const FetchPreview::Partition& partition : preview.partitions()) {
    const RequestedPartition* requested = broker.session.find(partition.topic, partition.topicId, partition.index);
    // A partition that was not requested makes the whole response invalid, which validateResponse() handles.
    if (requested == nullptr) return false;
    // The partition has batches, but all precede the fetch offset. Fetching ahead would repeat the request without the
    // backoff of applyRecords().
    if (partition.next >= 0 && partition.next <= requested->target.offset)
      return false;  // no progress; leave it to apply()
    predictions[requested->name.get()] = {
        .incarnation = requested->incarnation, .from = requested->target.offset, .next = partition.next};
    order.push_back(*requested);
  }

  // The next request needs the session's next epoch. Only an incremental response in a valid session advances it early.
  if (!broker.session.onPreview(preview.sessionId())) return false;
  broker.arriving.swap(broker.inFlight);
  broker.arriving->previewed = std::move(order);
  broker.arriving->predictions = std::move(predictions);
  return true;
}

FetchTiming Fetcher::measure(Broker& broker, const InFlight& request, TimePoint now) {
  // A request that was sent ahead had to wait for this response. The connection was not idle in that time.
  if (broker.inFlight) broker.inFlight->awaitedSince = now;
  const TimePoint firstBytesAt = request.firstBytesAt.value_or(now);
  return {.wait = firstBytesAt - request.awaitedSince,
          .transfer = now - firstBytesAt,
          .roundTrip = broker.roundTrip.add(firstBytesAt - request.sentAt)};
}

void Fetcher::validatePartitions(protocol::FetchResponse& response, const InFlight& request, bool wasPreviewed,
                                 const FetchSession& session, ValidatedResponse& result) const {
  auto previewed = request.previewed.begin();
  for (auto& topic : response.responses) {
    if (result.partitions.empty()) result.partitions.reserve(topic.partitions.size());
    for (auto& data : topic.partitions) {
      // After a preview, the next request may have changed the session's partitions. So use the list that the preview
      // saved, which is in the order of the response.
      const RequestedPartition* requested = nullptr;
      // The tests for a missing or different entry are only safeguards: the preview has read these same bytes, and
      // without one, onResponse() has rejected any partition that we did not request.
      if (!wasPreviewed) {
        requested = session.find(topic.topic, topic.topicId, data.partitionIndex);
      } else if (previewed != request.previewed.end()) {
        if (previewed->name->partition == data.partitionIndex) requested = &*previewed;
        ++previewed;
      }
      if (requested == nullptr) continue;

      // A former leader names its successor (KIP-951), which saves waiting for a Metadata response.
      if (data.currentLeader.leaderId >= 0) {
        result.hints.push_back({.topic = requested->name->topic,
                                .partition = requested->name->partition,
                                .leader = data.currentLeader.leaderId,
                                .leaderEpoch = data.currentLeader.leaderEpoch,
                                .topicId = topic.topicId});
      }
      if (data.records) result.bytes += data.records->size();
      result.partitions.push_back(validatePartition(*requested, data));
    }
  }
}

Fetcher::ValidatedResponse Fetcher::validateResponse(FetchLane lane, Result<protocol::FetchResponse> response,
                                                     TimePoint now) {
  ValidatedResponse result{.from = lane};
  Broker& broker = brokers_[lane];
  // A connection delivers responses in order, so a previewed request is the older one.
  const bool wasPreviewed = broker.arriving.has_value();
  std::optional<InFlight>& oldest = wasPreviewed ? broker.arriving : broker.inFlight;
  std::optional<InFlight> requested = std::exchange(oldest, std::nullopt);
  // Only a safeguard: every request is recorded, and completes exactly once.
  if (!requested) return result;

  FetchSession& session = broker.session;
  if (!response) {
    session.onFailed();
    broker.retryAt = now + settings_.retryBackoff;
    result.isLost = true;
    result.timedOut = response.error().code() == ErrorCode::RequestTimedOut;
    return result;
  }

  broker.retryAt = {};
  result.isThrottled = response->throttleTimeMs > 0;
  result.timing = measure(broker, *requested, now);

  // onResponse() returns false for a top-level error, or a partition that we did not request. The session then
  // restarts.
  bool isAccepted = true;  // onPreview() has already advanced the session
  if (!wasPreviewed) isAccepted = session.onResponse(*response);
  if (!isAccepted) {
    // Replace an evicted session immediately. If a full request fails too, repeating it at once would be a busy loop.
    if (session.isFull()) broker.retryAt = now + settings_.retryBackoff;
    result.wantsNewMetadata =
        client::reactionTo(protocol::ApiKey::Fetch, response->errorCode) == client::Reaction::RefreshMetadata;
    return result;
  }

  validatePartitions(*response, *requested, wasPreviewed, session, result);
  result.firstReads = std::move(requested->firstReads);
  // An error does not show that the position belongs to the topic.
  for (const PartitionResult& partition : result.partitions) {
    if (partition.error != ErrorCode::None) result.firstReads.erase(*partition.name);
  }
  for (const auto& endpoint : response->nodeEndpoints)
    result.nodes.push_back(
        {.id = endpoint.nodeId, .host = endpoint.host, .port = endpoint.port, .rack = endpoint.rack});
  return result;
}

/// Returns true if the response continues where the buffered records end, after skipping any overlap with them.
bool Fetcher::alignWithBuffered(PartitionResult& result, const PartitionState& state) {
  if (result.fetchOffset == state.nextFetch) return true;

  // Only a prediction that was too low can be repaired; one that was too high would leave a gap. Without a prediction,
  // another response has already brought this offset, usually the other fetcher's. A response without records has at
  // most an error, about an offset that we no longer need.
  if (!result.isPredicted || result.fetchOffset > state.nextFetch || !result.records) return false;
  // The response may have nothing new. With aborted transactions, it is fetched again to be safe, because their markers
  // may be in the overlap.
  if (result.records->nextFetch() <= state.nextFetch || !result.records->source().aborted.empty()) return false;
  result.records->beginAt(state.nextFetch);
  return true;
}

void Fetcher::applyLostResponse(const ValidatedResponse& result, AssignedPartitions& partitions) {
  for (const auto& [name, state] : partitions) {
    // Fall back from an unresponsive follower to the leader.
    if (state.preferredReplica == result.from.node) partitions.mark(state).preferredReplica = -1;
    // Large responses may be the cause, above all of a timeout. A retry of the same size could fail for ever.
    if (state.grownLimit > 0) partitions.mark(state).grownLimit = result.timedOut ? 0 : state.grownLimit / 2;
  }
}

void Fetcher::reportToLanes(const ValidatedResponse& result, const AssignedPartitions& partitions, TimePoint now) {
  const auto hasMore = [this](const PartitionResult& partition) {
    const std::int64_t end = settings_.readCommitted ? partition.lastStableOffset : partition.highWatermark;
    return end > (partition.records ? partition.records->nextFetch() : partition.fetchOffset);
  };
  lanes_.onResponse({.from = result.from,
                     .at = now,
                     .bytes = result.bytes,
                     .isLost = result.isLost,
                     .isThrottled = result.isThrottled,
                     .leavesBacklog = result.bytes > 0 && std::ranges::any_of(result.partitions, hasMore),
                     .timing = result.timing,
                     .linkRoundTrip = result.linkRoundTrip},
                    partitions);
}

bool Fetcher::apply(ValidatedResponse result, SubscriptionState& subscriptions, FetchBuffer& buffer, TimePoint now) {
  AssignedPartitions& partitions = subscriptions.partitions();
  bool refresh = result.wantsNewMetadata;
  if (main_ == nullptr) reportToLanes(result, partitions, now);
  if (result.isLost) applyLostResponse(result, partitions);
  if (result.isThrottled) {
    // Apache Kafka returns no records if they would exceed the quota, so a grown fetch might never succeed.
    for (PartitionState* state : partitions.marked()) state->grownLimit = 0;
  }

  for (const auto& [name, incarnation] : result.firstReads) {
    if (PartitionState* state = partitions.edit(name, incarnation)) state->tieToTopic();
  }

  // There is no budget if the user has set max.partition.fetch.bytes. The limits follow only the main fetcher's
  // responses, since a catch-up is not timed. After a throttle, they must stay reset.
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

    // An offset lookup may have found a later end while this request was in flight, and the lag must not step back.
    // Otherwise the response decides, unless it has no value (-1).
    const bool mayBeOutdated = result.sentAt < state->endLookedUpAt;
    if (partition.highWatermark > (mayBeOutdated ? state->highWatermark : -1))
      state->highWatermark = partition.highWatermark;
    if (partition.lastStableOffset > (mayBeOutdated ? state->lastStableOffset : -1))
      state->lastStableOffset = partition.lastStableOffset;
    if (partition.logStartOffset >= 0) state->logStartOffset = partition.logStartOffset;

    // Only a leader names a preferred replica. If the follower seems to name itself, its address now belongs to the
    // leader, and we would be redirected to it without end.
    // Both ids are -1 if the response names no replica, and we have returned to the leader since the request.
    if (partition.fromReplica && partition.preferredReplica == state->preferredReplica &&
        partition.preferredReplica >= 0) {
      refresh = true;
      state->retryAt = now + settings_.retryBackoff;
    }
    // This also renews a follower that has expired. It stays valid at least until its broker can have answered a held
    // request, even with a tiny metadata.max.age.ms.
    if (partition.preferredReplica >= 0) {
      state->preferredReplica = partition.preferredReplica;
      state->preferredUntil =
          now + std::max<Duration>(settings_.metadataMaxAge, settings_.maxWait + kTimeToReachReplica);
    }

    if (!partition.records) continue;
    FetchGrowth::Sample sample{.bytes = partition.records->sizeInBytes(),
                               .applicationKeepsUp = state->bufferedBytes == 0,
                               .timing = result.timing};
    const std::size_t wasBuffered = state->bufferedBytes;
    applyRecords(partition, *state, buffer, now);
    lanes_.onBuffered(state->bufferedBytes - wasBuffered);
    sample.isBehind = isBehind(*state);
    // Only a partition with a backlog can grow, and only one that has grown can shrink.
    if (adapts && (sample.isBehind || limitOf(*state) > settings_.partitionMaxBytes))
      samples.emplace_back(state, sample);
  }
  if (!samples.empty()) adaptLimits(samples, partitions, now);
  return refresh;
}

void Fetcher::applyRecords(PartitionResult& result, PartitionState& state, FetchBuffer& buffer, TimePoint now) const {
  // All batches precede the fetch offset, so fetching again at once would be a busy loop. A damaged first batch makes
  // no progress either, but must be buffered so that poll() reports it.
  if (result.records->nextFetch() == state.nextFetch && result.records->isIntact()) {
    state.retryAt = now + settings_.retryBackoff;
    return;
  }

  KLAMM_CHECK(result.records->firstOffset() == state.nextFetch);  // or records would be skipped or repeated
  KLAMM_CHECK(state.nextFetch <= result.records->nextFetch());
  state.nextFetch = result.records->nextFetch();
  if (result.records->lastBatch()) state.log.lastBatch = result.records->lastBatch();
  state.bufferedBytes += result.records->sizeInBytes();
  state.batchBytes = static_cast<std::int32_t>(result.records->lastBatchBytes());
  // A further fetch would only bring the same damaged batch.
  state.blocked = !result.records->isIntact();
  buffer.push(std::move(result.records));
}

/// Divides the growth budget among the partitions that have a backlog or a grown limit. All of those are marked,
/// except for the backlogs under a FetchBudget, whose grants are divided instead; see mayBeIdle().
void Fetcher::adaptLimits(const Samples& samples, AssignedPartitions& partitions, TimePoint now) const {
  for (const auto& [state, sample] : samples) {
    KLAMM_CHECK(state->isMarked);  // or it would not count as a sharer
    state->adaptedAt = now;
  }

  std::size_t sharers = 0;
  for (PartitionState* marked : partitions.marked()) {
    PartitionState& state = *marked;
    // A paused partition keeps its share while it has records buffered. No other limit covers those.
    const bool isBusy = state.paused ? state.bufferedBytes > 0 : isBehind(state);
    // No response lowers the limit of a partition that gets no records, so it would keep its share for ever.
    if (!isBusy && now - state.adaptedAt > FetchGrowth::kIdleTime) state.grownLimit = 0;
    if (isBusy || state.grownLimit > settings_.partitionMaxBytes) ++sharers;
  }

  // More sharers mean smaller shares, also for the partitions that this response does not have.
  const FetchGrowth growth(settings_.partitionMaxBytes, std::min(settings_.growthBudget, settings_.maxBytes));
  for (const auto& [state, sample] : samples) state->grownLimit = growth.next(limitOf(*state), sample, sharers);
  const std::int32_t share = growth.share(sharers);
  for (PartitionState* state : partitions.marked()) state->grownLimit = std::min(state->grownLimit, share);
}

/// Buffers the error after the partition's records, so that poll() delivers those first. Fetching stops until then.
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
  // With auto.offset.reset=none, the application needs the offset to choose a new one.
  if (result.error == ErrorCode::OffsetOutOfRange)
    error = error.withDetails({.positions = {{*result.name, result.fetchOffset}}});
  buffer.push(FetchedPartition::fromError(std::move(source), client::withTopic(std::move(error), result.name->topic)));
}

/// Returns true if the metadata needs a refresh.
bool Fetcher::applyError(PartitionResult& result, PartitionState& state, FetchBuffer& buffer, TimePoint now) const {
  state.retryAt = now + settings_.retryBackoff;

  switch (client::reactionTo(protocol::ApiKey::Fetch, result.error)) {
    case client::Reaction::ResetOffset:
      // The follower may only be lagging. A reset would skip or repeat records, so ask the leader at once.
      if (result.fromReplica) {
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
  for (auto& [lane, broker] : brokers_) {
    const FetchSession session = std::exchange(broker.session, {});
    // With id 0, the broker has no session for us.
    if (session.id() == 0) continue;

    // Epoch -1 closes a session (KIP-227). It would otherwise occupy the broker's cache until it is evicted.
    Request request;
    request.node = lane.node;
    request.body.minBytes = 0;
    request.body.sessionId = session.id();
    request.body.sessionEpoch = -1;
    request.topicIds = session.usesTopicIds();
    requests.push_back(std::move(request));
  }
  return requests;
}

}  // namespace klamm::consumer
