// Requests that describe the broker and the cluster.

#include "protocol/03_metadata.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/18_api_versions.h"
#include "protocol/22_init_producer_id.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

void Broker::onApiVersions(const RequestPtr& request) {
  protocol::ApiVersionsResponse response;
  for (const protocol::ApiInfo& api : protocol::allApis()) {
    const protocol::Versions versions = api.announcedVersions();
    if (api.key == protocol::ApiKey::DescribeTopicPartitions) continue;  // clients use Metadata instead
    if ((api.listeners & protocol::kBrokerListener) != 0 && !versions.empty())
      response.apiKeys.push_back({static_cast<std::int16_t>(api.key), static_cast<std::int16_t>(versions.first),
                                  static_cast<std::int16_t>(versions.last)});
  }
  respond(request, std::move(response));
}

namespace {

using Response = protocol::MetadataResponse;

Response::MetadataResponseTopic describe(const Image& image, const Topic& topic) {
  Response::MetadataResponseTopic described;
  described.name = topic.name;
  described.topicId = topic.id;
  std::int32_t index = 0;
  for (const Partition& partition : topic.partitions) {
    auto& result = described.partitions.emplace_back();
    result.partitionIndex = index++;
    result.leaderId = partition.leader;
    result.leaderEpoch = partition.epoch;
    if (partition.leader == kNoBroker) result.errorCode = ErrorCode::LeaderNotAvailable;
    result.replicaNodes.assign(partition.replicas.begin(), partition.replicas.end());
    for (const int replica : partition.replicas)
      (image.alive.contains(replica) ? result.isrNodes : result.offlineReplicas).push_back(replica);
  }
  return described;
}

}  // namespace

void Broker::onMetadata(const RequestPtr& request) {
  const auto body = request->body<protocol::MetadataRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  Response response;
  response.clusterId = "simulated";
  response.controllerId = image_->controller;
  for (const int id : image_->alive)
    response.brokers.push_back(
        {.nodeId = id,
         .host = cluster_.hostOf(id),
         .port = Cluster::kPort,
         .rack = cluster_.settings().hasRacks ? std::optional(std::to_string(id)) : std::nullopt});
  if (!body->topics) {
    for (const auto& [name, topic] : image_->topics) response.topics.push_back(describe(*image_, topic));
  } else {
    for (const auto& requested : *body->topics) {
      if (const auto denied = cluster_.denials.find(request->api()); denied != cluster_.denials.end())
        response.topics.push_back({.errorCode = denied->second, .name = requested.name});
      else if (const Topic* topic = image_->topic(requested.name.value_or("")))
        response.topics.push_back(describe(*image_, *topic));
      else
        response.topics.push_back({.errorCode = ErrorCode::UnknownTopicOrPartition, .name = requested.name});
    }
  }
  respond(request, std::move(response));
}

void Broker::onFindCoordinator(const RequestPtr& request) {
  const auto body = request->body<protocol::FindCoordinatorRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  cluster_.onSeeksCoordinator(*request);
  protocol::FindCoordinatorResponse response;
  const ErrorCode injectedError = this->injectedError(request->api());
  for (const std::string& key : body->coordinatorKeys) {
    auto& coordinator = response.coordinators.emplace_back();
    coordinator.key = key;
    coordinator.errorCode = image_->coordinator == kNoBroker ? ErrorCode::CoordinatorNotAvailable : injectedError;
    coordinator.nodeId = coordinator.errorCode == ErrorCode::None ? image_->coordinator : kNoBroker;
    if (coordinator.errorCode == ErrorCode::None)
      coordinator.host = cluster_.hostOf(image_->coordinator), coordinator.port = Cluster::kPort;
  }
  respond(request, std::move(response));
}

void Broker::onInitProducerId(const RequestPtr& request) {
  protocol::InitProducerIdResponse response;
  response.errorCode = injectedError(request->api());
  if (response.errorCode == ErrorCode::None)
    response.producerId = cluster_.nextProducerId(), response.producerEpoch = 0;
  respond(request, std::move(response));
}

}  // namespace klamm::sim
