#include "sim/clients/fake_broker/metadata.h"

#include "protocol/03_metadata.h"
#include "protocol/10_find_coordinator.h"
#include "protocol/18_api_versions.h"
#include "protocol/22_init_producer_id.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

void handleApiVersions(Broker& broker, const RequestPtr& request) {
  protocol::ApiVersionsResponse response;
  for (const protocol::ApiInfo& api : protocol::allApis()) {
    const protocol::Versions versions = api.announcedVersions();
    if (api.key == protocol::ApiKey::DescribeTopicPartitions) continue;  // clients use Metadata instead
    if ((api.listeners & protocol::kBrokerListener) != 0 && !versions.empty())
      response.apiKeys.push_back({static_cast<std::int16_t>(api.key), static_cast<std::int16_t>(versions.first),
                                  static_cast<std::int16_t>(versions.last)});
  }
  broker.respond(request, std::move(response));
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
    for (const int replica : partition.replicas) {
      auto& nodes = image.alive.contains(replica) ? result.isrNodes : result.offlineReplicas;
      nodes.push_back(replica);
    }
  }
  return described;
}

}  // namespace

void handleMetadata(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::MetadataRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  Response response;
  response.clusterId = "simulated";
  response.controllerId = broker.image().controller;
  for (const int id : broker.image().alive)
    response.brokers.push_back(
        {.nodeId = id,
         .host = broker.cluster().hostOf(id),
         .port = Cluster::kPort,
         .rack = broker.cluster().settings().hasRacks ? std::optional(std::to_string(id)) : std::nullopt});
  if (!body->topics) {
    for (const auto& [name, topic] : broker.image().topics) response.topics.push_back(describe(broker.image(), topic));
  } else {
    for (const auto& requested : *body->topics) {
      if (const auto denied = broker.cluster().denials.find(request->api()); denied != broker.cluster().denials.end())
        response.topics.push_back({.errorCode = denied->second, .name = requested.name});
      else if (const Topic* topic = broker.image().topic(requested.name.value_or("")))
        response.topics.push_back(describe(broker.image(), *topic));
      else
        response.topics.push_back({.errorCode = ErrorCode::UnknownTopicOrPartition, .name = requested.name});
    }
  }
  broker.respond(request, std::move(response));
}

void handleFindCoordinator(Broker& broker, const RequestPtr& request) {
  const auto body = request->body<protocol::FindCoordinatorRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  broker.cluster().onSeeksCoordinator(*request);
  protocol::FindCoordinatorResponse response;
  const ErrorCode injectedError = broker.injectedError(request->api());
  for (const std::string& key : body->coordinatorKeys) {
    auto& coordinator = response.coordinators.emplace_back();
    coordinator.key = key;
    coordinator.errorCode =
        broker.image().coordinator == kNoBroker ? ErrorCode::CoordinatorNotAvailable : injectedError;
    coordinator.nodeId = coordinator.errorCode == ErrorCode::None ? broker.image().coordinator : kNoBroker;
    if (coordinator.errorCode == ErrorCode::None) {
      coordinator.host = broker.cluster().hostOf(broker.image().coordinator);
      coordinator.port = Cluster::kPort;
    }
  }
  broker.respond(request, std::move(response));
}

void handleInitProducerId(Broker& broker, const RequestPtr& request) {
  protocol::InitProducerIdResponse response;
  response.errorCode = broker.injectedError(request->api());
  if (response.errorCode == ErrorCode::None) {
    response.producerId = broker.cluster().nextProducerId();
    response.producerEpoch = 0;
  }
  broker.respond(request, std::move(response));
}

}  // namespace klamm::sim
