#include "consumer/fetch/fetcher.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"

namespace klamm::consumer {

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
                       .aborted = {}};
  if (data.abortedTransactions) source.aborted = std::move(*data.abortedTransactions);
  if (copies) records = Buffer::copyOf(records.view());
  result.records = FetchedPartition::fromRecords(std::move(source), std::move(records));
  return result;
}

void Fetcher::firstBytesArrived(client::NodeId node, TimePoint now) {
  if (auto& request = brokers_[node].inFlight) request->firstBytesAt = now;
}

bool Fetcher::onPreview(client::NodeId node, const FetchPreview& preview) {
  Broker& broker = brokers_[node];
  if (!broker.inFlight || broker.arriving) return false;
  std::vector<RequestedPartition> order;
  std::map<const TopicPartition*, Prediction> predictions;
  for (const FetchPreview::Partition& one : preview.partitions()) {
    const RequestedPartition* requested = broker.session.find(one.topic, one.topicId, one.index);
    if (requested == nullptr) return false;
    if (one.next >= 0 && one.next <= requested->target.offset) return false;  // no progress; leave it to apply()
    predictions[requested->name.get()] = {requested->incarnation, requested->target.offset, one.next};
    order.push_back(*requested);
  }
  if (!broker.session.onPreview(preview.sessionId())) return false;
  broker.arriving.swap(broker.inFlight);
  broker.arriving->begun = std::move(order);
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

Fetcher::ValidatedResponse Fetcher::validateResponse(client::NodeId node, Result<protocol::FetchResponse> response,
                                                     TimePoint now) {
  ValidatedResponse result;
  Broker& broker = brokers_[node];
  const bool begun = broker.arriving.has_value();
  std::optional<InFlight> requested = std::exchange(begun ? broker.arriving : broker.inFlight, std::nullopt);
  if (!requested) return result;
  FetchSession& session = broker.session;
  if (!response) {
    session.failed();
    broker.retryAt = now + settings_.retryBackoff;
    result.lostNode = node;
    result.timedOut = response.error().code() == ErrorCode::RequestTimedOut;
    return result;
  }
  broker.retryAt = {};
  result.timing = measure(broker, *requested, now);
  if (!begun && !session.onResponse(*response)) {
    // Replace an evicted session immediately, but back off if a full request also fails.
    if (session.isFull()) broker.retryAt = now + settings_.retryBackoff;
    result.wantsNewMetadata =
        client::reactionTo(protocol::ApiKey::Fetch, response->errorCode) == client::Reaction::RefreshMetadata;
    return result;
  }
  // Records that wait for room must not keep the other partitions' part of the response in memory.
  const bool copies = fetchLimit_ && requested->partitionCount > 1;
  std::size_t place = 0;
  for (auto& topic : response->responses) {
    if (result.partitions.empty()) result.partitions.reserve(topic.partitions.size());
    for (auto& data : topic.partitions) {
      const RequestedPartition* of = nullptr;
      if (begun) {  // the session may have different partitions by now
        if (place < requested->begun.size()) of = &requested->begun[place++];
        if (of != nullptr && of->name->partition != data.partitionIndex) of = nullptr;
      } else {
        of = session.find(topic.topic, topic.topicId, data.partitionIndex);
      }
      if (of == nullptr) continue;
      if (data.currentLeader.leaderId >= 0) {
        result.hints.push_back({.topic = of->name->topic,
                                .partition = of->name->partition,
                                .leader = data.currentLeader.leaderId,
                                .leaderEpoch = data.currentLeader.leaderEpoch,
                                .topicId = topic.topicId});
      }
      if (data.records) result.bytes += data.records->size();
      result.partitions.push_back(validatePartition(*of, data, copies));
    }
  }
  result.firstReads = std::move(requested->firstReads);
  for (const PartitionResult& one : result.partitions) {
    if (one.error != ErrorCode::None) result.firstReads.erase(*one.name);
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

void Fetcher::applyLoss(const ValidatedResponse& result, AssignedPartitions& partitions) {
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
  if (result.lostNode >= 0) applyLoss(result, partitions);
  for (const auto& [name, incarnation] : result.firstReads) {
    if (PartitionState* state = partitions.edit(name, incarnation)) state->tieToTopic();
  }
  const bool adapts = settings_.growthBudget > 0 && main_ == nullptr;
  Samples samples;
  for (PartitionResult& one : result.partitions) {
    PartitionState* state = partitions.edit(one.name, one.incarnation);
    if (state == nullptr || !alignWithBuffered(one, *state)) continue;  // the position has jumped
    if (one.error != ErrorCode::None) {
      refresh = applyError(one, *state, buffer, now) || refresh;
      continue;
    }
    const bool mayBeOutdated = result.sentAt < state->endLookedUpAt;  // it must not lower the lookup's end
    if (one.highWatermark > (mayBeOutdated ? state->highWatermark : -1)) state->highWatermark = one.highWatermark;
    if (one.lastStableOffset > (mayBeOutdated ? state->lastStableOffset : -1))
      state->lastStableOffset = one.lastStableOffset;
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
  buffer.push_back(std::move(result.records));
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
  buffer.push_back(
      FetchedPartition::fromError(std::move(source), client::withTopic(std::move(error), result.name->topic)));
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
