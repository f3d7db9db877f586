// FindCoordinator: v0-6
// * Returns a group's coordinator: the leader of its partition of __consumer_offsets. Creates that topic if needed and
//   waits for it for up to a second. Then it returns COORDINATOR_NOT_AVAILABLE, as Kafka does at once
// * Does the same for a transactional id, using __transaction_state
// * Without shortcuts, it does not wait
// Version notes:
// * v1: key type, error message
// * v4: several keys, each with its own outcome (KIP-699)
// * v6: a broker may ask for the share partition GROUP:TOPIC_ID:PARTITION, in __share_group_state

#include "protocol/10_find_coordinator.h"

#include "coordinator/share/share_shard.h"
#include "coordinator/transaction_coordinator.h"
#include "handlers/cluster_view.h"
#include "handlers/group_request.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

enum KeyType : std::int8_t { kGroup = 0, kTransaction = 1, kShare = 2 };

[[nodiscard]] std::string_view topicOf(std::int8_t keyType) {
  if (keyType == kShare) return coordinator::ShareShard::kTopic;
  return keyType == kGroup ? coordinator::kOffsetsTopic : coordinator::kTransactionsTopic;
}
[[nodiscard]] bool isServed(std::int8_t keyType, std::int16_t version) {
  return keyType == kGroup || keyType == kTransaction || (keyType == kShare && version >= 6);
}
[[nodiscard]] ResourceType resourceOf(std::int8_t keyType) {
  return keyType == kGroup ? ResourceType::Group : ResourceType::TransactionalId;
}

struct FindCoordinator {
  using Request = protocol::FindCoordinatorRequest;
  using Response = protocol::FindCoordinatorResponse;
  using Coordinator = Response::Coordinator;

  static void handle(Context& context, Request request, Reply<Response> reply) {
    if (!protocol::versions::find_coordinator_request::kCoordinatorKeys.contains(context.version()))
      request.coordinatorKeys = {std::move(request.key)};
    const std::string_view topic = topicOf(request.keyType);
    const auto isAllowed = [&](const std::string& key) {
      if (request.keyType == kShare)
        return holdsOnCluster(context, Operation::ClusterAction) && coordinator::ShareKey::parse(key);
      return context.request.holds(Operation::Describe, resourceOf(request.keyType), key);
    };
    const bool needsTopic = isServed(request.keyType, context.version()) &&
                            context.broker.image->topic(topic) == nullptr &&
                            std::any_of(request.coordinatorKeys.begin(), request.coordinatorKeys.end(), isAllowed);
    Steps steps = findAll(context, std::move(request), std::move(reply));
    TimeSlicer& slicer = context.broker.slicer;
    if (!needsTopic) {
      slicer.run(std::move(steps));
      return;
    }
    context.broker.topicCreator.create({std::string(topic)},
                                       [&slicer, steps = std::move(steps)]() mutable { slicer.run(std::move(steps)); });
  }

 private:
  static Steps findAll(Context context, Request request, Reply<Response> reply) {
    Response response;
    response.coordinators.reserve(request.coordinatorKeys.size());
    for (const std::string& key : request.coordinatorKeys) {
      response.coordinators.push_back(find(context.broker, context.request, request.keyType, key));
      co_yield {};
    }
    if (!protocol::versions::find_coordinator_request::kCoordinatorKeys.contains(context.version()))
      useOldForm(response);
    reply(std::move(response));
  }

  static void useOldForm(Response& response) {
    Coordinator& only = response.coordinators.front();
    response.errorCode = only.errorCode;
    response.errorMessage =
        only.errorCode == ErrorCode::None ? std::optional<std::string>("NONE") : std::move(only.errorMessage);
    response.nodeId = only.nodeId;
    response.host = std::move(only.host);
    response.port = only.port;
    response.coordinators.clear();
  }

  static Coordinator reject(const std::string& key, ErrorCode error, std::string message) {
    Coordinator rejected;
    rejected.key = key;
    rejected.nodeId = -1;
    rejected.port = -1;
    rejected.errorCode = error;
    rejected.errorMessage = std::move(message);
    return rejected;
  }

  static Coordinator find(BrokerContext& broker, const server::RequestContext& requester, std::int8_t keyType,
                          const std::string& key) {
    if (!isServed(keyType, requester.apiVersion))
      return reject(key, ErrorCode::InvalidRequest, "The key type is unknown.");
    if (keyType == kShare) {
      if (!allowsOnCluster({broker, requester}, Operation::ClusterAction))
        return reject(key, ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.");
      if (!coordinator::ShareKey::parse(key))
        return reject(key, ErrorCode::InvalidRequest, "The key must be GROUP:TOPIC_ID:PARTITION.");
    } else if (!requester.allows(Operation::Describe, resourceOf(keyType), key)) {
      const ErrorCode denied =
          keyType == kGroup ? ErrorCode::GroupAuthorizationFailed : ErrorCode::TransactionalIdAuthorizationFailed;
      return reject(key, denied, std::string(errorSentence(denied)));
    }
    const image::TopicImage* topic = broker.image->topic(topicOf(keyType));
    if (topic == nullptr || topic->partitions.empty())
      return reject(key, ErrorCode::CoordinatorNotAvailable, "The coordinator is not available.");
    const std::int32_t partition = coordinator::shardOf(key, static_cast<std::int32_t>(topic->partitions.size()));
    const std::int32_t leader = topic->partitions[static_cast<std::size_t>(partition)].leader;
    const auto endpoint = endpointOf(broker, leader, requester);
    if (!endpoint) return reject(key, ErrorCode::CoordinatorNotAvailable, "The coordinator is not available.");
    Coordinator found;
    found.key = key;
    found.nodeId = leader;
    found.host = endpoint->host;
    found.port = endpoint->port;
    found.errorMessage = "";
    return found;
  }
};

}  // namespace

KLAMM_HANDLER(FindCoordinator)

}  // namespace klamm::broker::handlers
