#include "sim/clients/fake_broker/broker.h"

#include <algorithm>
#include <span>
#include <utility>

#include "sim/clients/fake_broker/cluster.h"
#include "sim/clients/fake_broker/group_requests.h"
#include "sim/clients/fake_broker/metadata.h"
#include "sim/clients/fake_broker/offsets.h"
#include "sim/clients/fake_broker/topic_requests.h"
#include "sim/clients/fake_broker/transactions.h"

namespace klamm::sim {

using protocol::ApiKey;

void Broker::onMetadataChanged() {
  if (!isHealthy()) return;
  produceHandler_.completeReplicated();
  fetchHandler_.retryFetches();
}

void Broker::onReplicated(std::int32_t index) {
  if (!isHealthy()) return;
  produceHandler_.completeReplicated();
  fetchHandler_.retryFetches(index);
}

// ---- life -----------------------------------------------------------------------------------------------------------

void Broker::end() {
  running_ = false;
  frozen_ = false;
  channels_.clear();
  fetchHandler_.clear();
  produceHandler_.clear();
}

void Broker::thaw() {
  frozen_ = false;
  const auto channels = channels_;
  for (const ChannelPtr& channel : channels) {
    for (auto& response : std::exchange(channel->responses, {})) send(channel, std::move(response));
    readNext(channel);
  }
  onMetadataChanged();
}

// ---- requests -------------------------------------------------------------------------------------------------------

void Broker::onFrame(const std::shared_ptr<ServerEnd>& from, Buffer frame) {
  if (!running_) return;
  // The remaining requests of a closed connection are also handled in order.
  std::erase_if(channels_, [](const ChannelPtr& known) { return known->waiting.empty() && !known->end->isOpen(); });
  auto at =
      std::find_if(channels_.begin(), channels_.end(), [&](const ChannelPtr& known) { return known->end == from; });
  if (at == channels_.end()) at = channels_.insert(at, std::make_shared<Channel>(Channel{.end = from}));
  const ChannelPtr channel = *at;
  channel->waiting.push_back(std::move(frame));
  readNext(channel);
}

bool Broker::owesResponseTo(const std::string& client) const {
  return std::any_of(channels_.begin(), channels_.end(), [&](const ChannelPtr& known) {
    return known->client == client && (known->isBusy || !known->waiting.empty());
  });
}

void Broker::onWritten(const Buffer& frame) { cluster_.onWritten(frame); }

void Broker::readNext(const ChannelPtr& channel) {
  if (frozen_ || channel->isBusy || channel->waiting.empty()) return;
  if (const TimePoint now = cluster_.world().now(); channel->mutedUntil > now) {
    channel->isBusy = true;
    cluster_.world().at(channel->mutedUntil, [this, channel] {
      channel->isBusy = false;
      readNext(channel);
    });
    return;
  }
  const Buffer frame = std::move(channel->waiting.front());
  channel->waiting.pop_front();
  channel->end->markRead(frame);
  auto parsed = protocol::parseRequest(frame);
  if (!parsed || parsed->api == nullptr) {
    channel->end->reset("a request that cannot be read");
    return;
  }
  channel->isBusy = true;
  channel->client = parsed->header.clientId.value_or("");
  ++requests_;
  dispatch(std::make_shared<const Request>(
      channel->end, *std::move(parsed),
      [this, channel](Result<BufferChain> response) { send(channel, std::move(response)); }));
}

void Broker::dispatch(const RequestPtr& request) {
  if (Trace& trace = cluster_.world().trace(); trace.hasListener())
    trace.logEvent("{} to broker {}: {} v{}", request->client(), id_, protocol::apiInfo(request->api()).name,
                   request->version());
  cluster_.onRequest(*request);
  switch (request->api()) {
    case ApiKey::ApiVersions:
      handleApiVersions(*this, request);
      return;
    case ApiKey::Metadata:
      handleMetadata(*this, request);
      return;
    case ApiKey::FindCoordinator:
      handleFindCoordinator(*this, request);
      return;
    case ApiKey::InitProducerId:
      handleInitProducerId(*this, request);
      return;
    case ApiKey::Produce:
      produceHandler_.handle(request);
      return;
    case ApiKey::Fetch:
      fetchHandler_.handle(request);
      return;
    case ApiKey::ListOffsets:
      handleListOffsets(*this, request);
      return;
    case ApiKey::OffsetForLeaderEpoch:
      handleOffsetForLeaderEpoch(*this, request);
      return;
    case ApiKey::CreateTopics:
      handleCreateTopics(*this, request);
      return;
    case ApiKey::DeleteTopics:
      handleDeleteTopics(*this, request);
      return;
    case ApiKey::CreatePartitions:
      handleCreatePartitions(*this, request);
      return;
    case ApiKey::DescribeConfigs:
      handleDescribeConfigs(*this, request);
      return;
    case ApiKey::AddPartitionsToTxn:
    case ApiKey::AddOffsetsToTxn:
    case ApiKey::TxnOffsetCommit:
    case ApiKey::EndTxn:
      handleTransactionRequest(*this, request);
      return;
    default:
      handleGroupRequest(*this, request);
      return;
  }
}

// ---- responses ------------------------------------------------------------------------------------------------------

bool Broker::onceIn(std::uint32_t times) { return times != 0 && cluster_.world().scenarioRandom().below(times) == 0; }

void Broker::send(const ChannelPtr& channel, Result<BufferChain> frame) {
  if (frozen_) {
    channel->responses.push_back(std::move(frame));
    return;
  }
  if (!frame) {
    channel->end->reset("cannot encode the response: " + frame.error().message());
    return;
  }
  // A client does not wait for a response with acks=0, so it would never notice the stalled connection.
  if (!frame->empty() && onceIn(condition.silentOnceIn)) return;
  if (onceIn(condition.resetOnceIn)) {
    channel->end->reset("Connection reset by peer");
    return;
  }
  const Duration delay = onceIn(condition.lateOnceIn) ? condition.lateBy : Duration::zero();
  if (delay == Duration::zero()) {
    sendNow(channel, *frame);
    return;
  }
  cluster_.world().in(delay, [this, channel, parts = *std::move(frame)] { sendNow(channel, parts); });
}

void Broker::sendNow(const ChannelPtr& channel, const BufferChain& frame) {
  if (!frame.empty()) channel->end->respond(frame);
  if (!frame.empty() && onceIn(condition.duplicateOnceIn)) channel->end->respond(frame);
  channel->end->markHandled();
  channel->isBusy = false;
  readNext(channel);
}

/// Asks the client to pause, and delays reading its next request.
std::int32_t Broker::throttle(const Request& request) {
  if (!onceIn(condition.throttleOnceIn)) return 0;
  for (const ChannelPtr& channel : channels_) {
    if (channel->end == request.from()) channel->mutedUntil = cluster_.world().now() + condition.throttleFor;
  }
  return static_cast<std::int32_t>(condition.throttleFor.count());
}

ErrorCode Broker::injectedError(ApiKey api) {
  if (const auto denied = cluster_.denials.find(api); denied != cluster_.denials.end()) return denied->second;
  if (!onceIn(condition.errorOnceIn)) return ErrorCode::None;
  using enum ErrorCode;
  static constexpr ErrorCode kProduceErrors[] = {NotEnoughReplicas, KafkaStorageError, NotLeaderOrFollower,
                                                 RequestTimedOut, TopicAuthorizationFailed};
  static constexpr ErrorCode kFetchErrors[] = {KafkaStorageError, NotLeaderOrFollower, UnknownServerError,
                                               OffsetNotAvailable};
  static constexpr ErrorCode kOffsetErrors[] = {KafkaStorageError, NotLeaderOrFollower, OffsetNotAvailable,
                                                LeaderNotAvailable};
  static constexpr ErrorCode kCoordinatorErrors[] = {CoordinatorLoadInProgress, CoordinatorNotAvailable,
                                                     NotCoordinator};
  const auto pick = [&](std::span<const ErrorCode> from) {
    return from[cluster_.world().scenarioRandom().below(from.size())];
  };
  switch (api) {
    case ApiKey::Produce:
      return pick(kProduceErrors);
    case ApiKey::Fetch:
      return pick(kFetchErrors);
    case ApiKey::ListOffsets:
    case ApiKey::OffsetForLeaderEpoch:
      return pick(kOffsetErrors);
    case ApiKey::InitProducerId:
    case ApiKey::FindCoordinator:
      return CoordinatorNotAvailable;
    case ApiKey::CreateTopics:
    case ApiKey::DeleteTopics:
    case ApiKey::CreatePartitions:
      return NotController;
    default:
      return pick(kCoordinatorErrors);
  }
}

// ---- leadership -----------------------------------------------------------------------------------------------------

Broker::LeaderLookup Broker::lookUpLeader(const Topic* topic, std::int32_t index, std::int32_t epoch, bool byId) const {
  if (topic == nullptr) return {byId ? ErrorCode::UnknownTopicId : ErrorCode::UnknownTopicOrPartition};
  if (index < 0 || static_cast<std::size_t>(index) >= topic->partitions.size())
    return {ErrorCode::UnknownTopicOrPartition};
  const Partition& partition = topic->partitions[static_cast<std::size_t>(index)];
  if (epoch >= 0 && epoch < partition.epoch) return {ErrorCode::FencedLeaderEpoch, &partition};
  if (epoch > partition.epoch) return {ErrorCode::UnknownLeaderEpoch, &partition};
  if (partition.leader != id_) return {ErrorCode::NotLeaderOrFollower, &partition};
  return {ErrorCode::None, &partition};
}

bool Broker::isDeposed(const Uuid& topic, std::int32_t index) const {
  const Partition* now = cluster_.image().partition(topic, index);
  return now == nullptr || now->leader != id_ || now->epoch != image_->partition(topic, index)->epoch;
}

ErrorCode Broker::coordinatorError(ApiKey api) {
  if (image_->coordinator != id_ || cluster_.image().coordinator != id_) return ErrorCode::NotCoordinator;
  return injectedError(api);
}

}  // namespace klamm::sim
