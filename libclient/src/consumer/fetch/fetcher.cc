#include "consumer/fetch/fetcher.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "client/cause.h"
#include "client/reaction.h"

namespace klamm::consumer {
namespace {

/// A request that is unanswered for this long is probably waiting for records.
constexpr Millis kCatchUpDelay{10};

bool isOnline(const client::ClusterSnapshot& cluster, const client::PartitionMetadata& partition, client::NodeId node) {
  const auto& offline = partition.offlineReplicas;
  return cluster.node(node) != nullptr && std::find(offline.begin(), offline.end(), node) == offline.end();
}

}  // namespace

std::int32_t Fetcher::limitOf(const PartitionState& state) const noexcept {
  const std::int32_t limit = std::max(state.grownLimit, settings_.partitionMaxBytes);
  if (!room_) return limit;
  // The broker cuts off the batch at the limit, and sends it again in the next response. So ask for whole batches.
  const std::int64_t batch = std::max(state.batchBytes, 1);
  const std::int64_t batches = std::max<std::int64_t>(std::min(*room_, limit) / batch, 1);
  return static_cast<std::int32_t>(std::min<std::int64_t>(batches * batch + batch / 8, limit));
}

void Fetcher::planPartition(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now,
                            std::map<client::NodeId, NodePlan>& plans) {
  if (!state.fetchable() || room_ == 0) return;
  if (state.retryAt > now) {
    atLatest(state.retryAt);
    return;
  }
  const client::TopicMetadata* topic = cluster.topic(state.name->topic);
  const client::PartitionMetadata* partition = cluster.partition(state.name->topic, state.name->partition);
  if (topic == nullptr || partition == nullptr || partition->leader < 0) {
    metadataMissing_ = true;
    return;
  }
  if (state.topicId.isZero()) {
    state.topicId = topic->id;
    state.clusterId = cluster.clusterId;
  }
  if (!topic->id.isZero() && topic->id != state.topicId) return;  // Positions has not seen this metadata yet
  const bool fromReplica = state.preferredReplica >= 0 && state.preferredUntil > now;
  if (fromReplica && !isOnline(cluster, *partition, state.preferredReplica)) {
    // The metadata may be older than the return of this follower. The leader would only name it again.
    metadataMissing_ = true;
    state.preferredReplica = -1;
    state.retryAt = now + settings_.retryBackoff;
    atLatest(state.retryAt);
    return;
  }
  const client::NodeId node = fromReplica ? state.preferredReplica : partition->leader;
  if (inFlight_.count(node) != 0) {
    leavesOutPartitions_ = leavesOutPartitions_ || inFlightWithout(node, state) != nullptr;
    return;
  }
  if (main_ != nullptr && !shouldCatchUp(node, state, now)) return;
  if (const auto retry = nodeRetryAt_.find(node); retry != nodeRetryAt_.end() && retry->second > now) {
    atLatest(retry->second);
    return;
  }
  if (main_ != nullptr)
    state.catchUpOffset = state.nextFetch;
  else
    state.plannedIn = plans_;
  NodePlan& plan = plans[node];
  KLAMM_CHECK(state.readFrom.isZero() || state.readFrom == state.topicId);
  KLAMM_CHECK(state.position.offset <= state.nextFetch);
  if (state.readFrom != state.topicId) plan.requested.firstReads[*state.name] = state.incarnation;
  const std::int64_t offset = promised(node, state);
  const bool ahead = offset != state.nextFetch;
  const std::int32_t limit = limitOf(state);
  // Keep at most two responses per partition in memory, whether or not we fetch ahead.
  if (state.bufferedBytes > (ahead ? 0 : static_cast<std::size_t>(limit))) plan.held = true;
  plan.targets[*state.name] = {topic->id, offset, limit,
                               state.position.leaderEpoch >= 0 ? state.position.leaderEpoch : partition->leaderEpoch};
  plan.requested.partitions[*state.name] = {state.name, state.incarnation, offset, fromReplica, ahead};
}

const Fetcher::InFlight* Fetcher::inFlightWithout(client::NodeId node, const PartitionState& state) const {
  const auto request = inFlight_.find(node);
  return request == inFlight_.end() || request->second.plannedIn == state.plannedIn ? nullptr : &request->second;
}

bool Fetcher::shouldCatchUp(client::NodeId node, const PartitionState& state, TimePoint now) {
  if (settings_.minBytes > 1) return false;  // the application prefers waiting to small responses
  if (state.bufferedBytes > 0 || state.catchUpOffset == state.nextFetch) return false;
  const InFlight* waiting = main_->inFlightWithout(node, state);
  if (waiting == nullptr || main_->arriving_.count(node) != 0) return false;
  const TimePoint due = waiting->sentAt + kCatchUpDelay;
  if (due > now) atLatest(due);
  return due <= now;
}

/// Returns the next fetch offset: after the buffered records, or after the response that is arriving.
std::int64_t Fetcher::promised(client::NodeId node, const PartitionState& state) const {
  const auto arriving = arriving_.find(node);
  if (arriving == arriving_.end()) return state.nextFetch;
  const auto requested = arriving->second.partitions.find(*state.name);
  if (requested == arriving->second.partitions.end() || requested->second.incarnation != state.incarnation)
    return state.nextFetch;
  return requested->second.offset <= state.nextFetch ? std::max(requested->second.next, state.nextFetch)
                                                     : state.nextFetch;
}

std::vector<Fetcher::Request> Fetcher::plan(SubscriptionState& subscriptions, const client::ClusterSnapshot& cluster,
                                            TimePoint now) {
  ++plans_;
  room_ = subscriptions.room();
  held_ = false;
  metadataMissing_ = false;
  leavesOutPartitions_ = false;
  retryAt_ = TimePoint::max();
  std::map<client::NodeId, NodePlan> plans;
  std::size_t buffered = 0;
  for (auto& [name, state] : subscriptions.partitions()) {
    if (!state.paused) buffered += state.bufferedBytes;
    planPartition(state, cluster, now, plans);
  }
  // When the buffer is full, pause fetching from all brokers. If they competed for the remaining space, one could
  // starve.
  const bool full = buffered > 0 && buffered >= static_cast<std::size_t>(settings_.maxBytes);
  std::vector<Request> requests;
  for (auto& [node, plan] : plans) {
    if (plan.held || full) {
      held_ = true;
      continue;
    }
    plan.requested.plannedIn = plans_;
    plan.requested.sentAt = plan.requested.awaitedSince = now;
    KLAMM_CHECK(!inFlight_.contains(node));
    inFlight_[node] = std::move(plan.requested);
    requests.push_back(makeRequest(node, plan.targets));
  }
  return requests;
}

Fetcher::Request Fetcher::makeRequest(client::NodeId node, const FetchTargets& targets) {
  Request request;
  request.node = node;
  request.body.maxWaitMs = static_cast<std::int32_t>(std::chrono::duration_cast<Millis>(settings_.maxWait).count());
  request.body.minBytes = settings_.minBytes;
  request.body.maxBytes = settings_.maxBytes;
  request.body.isolationLevel = settings_.readCommitted ? 1 : 0;
  request.body.rackId = settings_.rack;
  FetchSession& session = sessions_[node];
  session.fill(request.body, targets);
  request.topicIds = session.usesTopicIds();
  if (main_ != nullptr) {
    request.body.maxWaitMs = 0;
    request.body.sessionEpoch = -1;
  }
  return request;
}

Fetcher::PartitionResult Fetcher::digestPartition(const RequestedPartition& requested,
                                                  protocol::FetchResponse::PartitionData& data, bool copies) const {
  PartitionResult result;
  result.name = requested.name;
  result.incarnation = requested.incarnation;
  result.fetchOffset = requested.offset;
  result.fromReplica = requested.fromReplica;
  result.onPromise = requested.onPromise;
  result.error = data.errorCode;
  result.highWatermark = data.highWatermark;
  result.lastStableOffset = data.lastStableOffset;
  result.logStartOffset = data.logStartOffset;
  result.preferredReplica = data.preferredReadReplica;
  Buffer records = data.records ? data.records->buffer() : Buffer();
  if (data.errorCode != ErrorCode::None || records.empty()) return result;
  FetchedSource source{requested.name,      requested.incarnation,   requested.offset,
                       settings_.checkCrcs, settings_.readCommitted, {}};
  if (data.abortedTransactions) source.aborted = std::move(*data.abortedTransactions);
  if (copies) records = Buffer::copyOf(records.view());
  result.records = FetchedPartition::arrive(std::move(source), std::move(records));
  return result;
}

void Fetcher::firstBytesArrived(client::NodeId node, TimePoint now) {
  if (const auto request = inFlight_.find(node); request != inFlight_.end()) request->second.firstBytesAt = now;
}

bool Fetcher::begun(client::NodeId node, const FetchPreview& preview) {
  const auto fetches = inFlight_.find(node);
  if (fetches == inFlight_.end() || arriving_.count(node) != 0) return false;
  FetchSession& session = sessions_[node];
  std::vector<const RequestedPartition*> order;
  for (const FetchPreview::Partition& one : preview.partitions()) {
    const TopicPartition* name = session.find(one.topic, one.topicId, one.index);
    const auto found = name == nullptr ? fetches->second.partitions.end() : fetches->second.partitions.find(*name);
    if (found == fetches->second.partitions.end()) return false;
    if (one.next >= 0 && one.next <= found->second.offset) return false;  // no progress; leave it to apply()
    found->second.next = one.next;
    order.push_back(&found->second);
  }
  if (!session.begun(preview.sessionId())) return false;
  fetches->second.begun = std::move(order);
  arriving_.insert(inFlight_.extract(fetches));
  return true;
}

/// Removes and returns the oldest pending request to this broker, if any.
std::optional<Fetcher::InFlight> Fetcher::takeOldest(client::NodeId node) {
  for (auto* fetches : {&arriving_, &inFlight_}) {
    if (auto found = fetches->extract(node)) return std::move(found.mapped());
  }
  return std::nullopt;
}

FetchTiming Fetcher::measure(client::NodeId node, const InFlight& request, TimePoint now) {
  if (const auto next = inFlight_.find(node); next != inFlight_.end()) next->second.awaitedSince = now;
  const TimePoint firstBytesAt = request.firstBytesAt.value_or(now);
  return {.wait = firstBytesAt - request.awaitedSince,
          .transfer = now - firstBytesAt,
          .roundTrip = roundTrips_[node].add(firstBytesAt - request.sentAt)};
}

Fetcher::Digest Fetcher::digest(client::NodeId node, Result<protocol::FetchResponse> response, TimePoint now) {
  Digest result;
  const bool begun = arriving_.count(node) != 0;
  std::optional<InFlight> requested = takeOldest(node);
  if (!requested) return result;
  FetchSession& session = sessions_[node];
  if (!response) {
    session.failed();
    nodeRetryAt_[node] = now + settings_.retryBackoff;
    result.lostNode = node;
    result.timedOut = response.error().code() == ErrorCode::RequestTimedOut;
    return result;
  }
  nodeRetryAt_.erase(node);
  result.timing = measure(node, *requested, now);
  if (!begun && !session.onResponse(*response)) {
    // Replace an evicted session immediately, but back off if a full request also fails.
    if (session.isFull()) nodeRetryAt_[node] = now + settings_.retryBackoff;
    result.wantsNewMetadata =
        client::reactionTo(protocol::ApiKey::Fetch, response->errorCode) == client::Reaction::RefreshMetadata;
    return result;
  }
  // Records that wait for room must not keep the other partitions' part of the response in memory.
  const bool copies = room_ && requested->partitions.size() > 1;
  std::size_t place = 0;
  for (auto& topic : response->responses) {
    for (auto& data : topic.partitions) {
      const RequestedPartition* of = nullptr;
      if (begun) {  // the session may have different partitions by now
        if (place < requested->begun.size()) of = requested->begun[place++];
        if (of != nullptr && of->name->partition != data.partitionIndex) of = nullptr;
      } else if (const TopicPartition* name = session.find(topic.topic, topic.topicId, data.partitionIndex)) {
        if (const auto found = requested->partitions.find(*name); found != requested->partitions.end())
          of = &found->second;
      }
      if (of == nullptr) continue;
      if (data.currentLeader.leaderId >= 0) {
        result.hints.push_back({of->name->topic, of->name->partition, data.currentLeader.leaderId,
                                data.currentLeader.leaderEpoch, topic.topicId});
      }
      if (data.records) result.bytes += data.records->size();
      result.partitions.push_back(digestPartition(*of, data, copies));
    }
  }
  result.firstReads = std::move(requested->firstReads);
  for (const PartitionResult& one : result.partitions) {
    if (one.error != ErrorCode::None) result.firstReads.erase(*one.name);
  }
  for (const auto& endpoint : response->nodeEndpoints)
    result.nodes.push_back({endpoint.nodeId, endpoint.host, endpoint.port, endpoint.rack});
  return result;
}

/// Returns false for a stale response. If the predicted offset was too low, the response overlaps buffered records and
/// the overlap is skipped. That is unsafe with aborted transactions, whose markers may be in the overlap.
bool Fetcher::fits(PartitionResult& result, const PartitionState& state) {
  if (result.fetchOffset == state.nextFetch) return true;
  if (!result.onPromise || result.fetchOffset > state.nextFetch || !result.records) return false;
  if (result.records->nextFetch() <= state.nextFetch || !result.records->source().aborted.empty()) return false;
  result.records->beginAt(state.nextFetch);
  return true;
}

bool Fetcher::apply(Digest result, SubscriptionState& subscriptions, FetchBuffer& buffer, TimePoint now) {
  bool refresh = result.wantsNewMetadata;
  if (result.lostNode >= 0) {  // fall back from an unresponsive follower to the leader
    for (auto& [name, state] : subscriptions.partitions()) {
      if (state.preferredReplica == result.lostNode) state.preferredReplica = -1;
      state.grownLimit = result.timedOut ? 0 : state.grownLimit / 2;  // large responses may be the cause
    }
  }
  for (const auto& [name, incarnation] : result.firstReads) {
    if (PartitionState* state = subscriptions.find(name, incarnation)) state->tieToTopic();
  }
  const bool adapts = settings_.growthBudget > 0 && main_ == nullptr;
  Samples samples;
  for (PartitionResult& one : result.partitions) {
    PartitionState* state = subscriptions.find(*one.name, one.incarnation);
    if (state == nullptr || !fits(one, *state)) continue;  // the position has jumped
    if (one.error != ErrorCode::None) {
      refresh = applyError(one, *state, buffer, now) || refresh;
      continue;
    }
    if (one.highWatermark >= 0) state->highWatermark = one.highWatermark;
    if (one.lastStableOffset >= 0) state->lastStableOffset = one.lastStableOffset;
    if (one.logStartOffset >= 0) state->logStartOffset = one.logStartOffset;
    if (one.fromReplica && one.preferredReplica == state->preferredReplica && one.preferredReplica >= 0) {
      refresh = true;  // a replica does not redirect to itself, so its address now belongs to the leader
      state->retryAt = now + settings_.retryBackoff;
    }
    if (one.preferredReplica >= 0) {  // also the same one again, when it had expired
      state->preferredReplica = one.preferredReplica;
      state->preferredUntil = now + settings_.metadataMaxAge;
    }
    if (!one.records) continue;
    FetchGrowth::Sample sample{
        .bytes = one.records->sizeInBytes(), .applicationKeepsUp = state->bufferedBytes == 0, .timing = result.timing};
    applyRecords(one, *state, buffer, now);
    sample.isBehind = isBehind(*state);
    if (adapts && (sample.isBehind || limitOf(*state) > settings_.partitionMaxBytes))
      samples.emplace_back(state, sample);
  }
  if (!samples.empty()) adaptLimits(samples, subscriptions, now);
  return refresh;
}

void Fetcher::applyRecords(PartitionResult& result, PartitionState& state, FetchBuffer& buffer, TimePoint now) const {
  if (result.records->nextFetch() == state.nextFetch && result.records->sound()) {
    state.retryAt = now + settings_.retryBackoff;  // all batches precede the fetch offset; avoid a busy loop
    return;
  }
  KLAMM_CHECK(state.nextFetch <= result.records->nextFetch());
  state.nextFetch = result.records->nextFetch();
  if (result.records->lastBatch()) state.log.lastBatch = result.records->lastBatch();
  state.bufferedBytes += result.records->sizeInBytes();
  state.batchBytes = static_cast<std::int32_t>(result.records->lastBatchBytes());
  state.blocked = !result.records->sound();
  buffer.push_back(std::move(result.records));
}

bool Fetcher::isBehind(const PartitionState& state) const noexcept {
  return state.nextFetch < (settings_.readCommitted ? state.lastStableOffset : state.highWatermark);
}

void Fetcher::adaptLimits(const Samples& samples, SubscriptionState& subscriptions, TimePoint now) const {
  for (const auto& [state, sample] : samples) state->adaptedAt = now;
  std::size_t sharers = 0;
  for (auto& [name, state] : subscriptions.partitions()) {
    // A paused partition keeps its share while it has records buffered. No other limit covers those.
    const bool isBusy = state.paused ? state.bufferedBytes > 0 : isBehind(state);
    if (!isBusy && now - state.adaptedAt > FetchGrowth::kIdleTime) state.grownLimit = 0;
    if (isBusy || state.grownLimit > settings_.partitionMaxBytes) ++sharers;
  }
  const FetchGrowth growth(settings_.partitionMaxBytes, std::min(settings_.growthBudget, settings_.maxBytes));
  for (const auto& [state, sample] : samples) state->grownLimit = growth.next(limitOf(*state), sample, sharers);
  const std::int32_t share = growth.share(sharers);
  for (auto& [name, state] : subscriptions.partitions()) state.grownLimit = std::min(state.grownLimit, share);
}

void Fetcher::queueBroken(const PartitionResult& result, PartitionState& state, FetchBuffer& buffer) const {
  FetchedSource source{result.name, result.incarnation, result.fetchOffset, false, false, {}};
  state.blocked = true;
  buffer.push_back(FetchedPartition::broken(
      std::move(source), client::errorAbout(result.error, "fetching " + result.name->toString() + " from offset " +
                                                              std::to_string(result.fetchOffset))));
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
      queueBroken(result, state, buffer);
      return false;
    case client::Reaction::Fail:
      queueBroken(result, state, buffer);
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
  for (const auto& [node, session] : sessions_) {
    if (session.id() == 0 || inFlight_.count(node) != 0) continue;
    Request request;
    request.node = node;
    request.body.minBytes = 0;
    request.body.sessionId = session.id();
    request.body.sessionEpoch = -1;
    request.topicIds = session.usesTopicIds();
    requests.push_back(std::move(request));
  }
  sessions_.clear();
  return requests;
}

}  // namespace klamm::consumer
