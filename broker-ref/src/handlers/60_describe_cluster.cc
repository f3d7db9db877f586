// DescribeCluster: v0-2
// * Returns the cluster's id and brokers
// * Controllers describe themselves only to a client with Alter on the cluster
// Version notes:
// * v1: endpoint type; only brokers (1) are described on a broker's listener
// * v2: fenced brokers on request

#include "protocol/60_describe_cluster.h"

#include <map>

#include "handlers/cluster_view.h"
#include "protocol/field_versions.h"
#include "raft/raft_driver.h"

namespace klamm::broker::handlers {
namespace {

enum EndpointType : std::int8_t { kBrokers = 1, kControllers = 2 };

struct DescribeCluster {
  using Request = protocol::DescribeClusterRequest;
  using Response = protocol::DescribeClusterResponse;

  static Response handle(Context& context, const Request& request) {
    Response response;
    const bool isController = context.broker.quorum != nullptr;
    if (isController && !allowsOnCluster(context, Operation::Alter)) {
      response.errorCode = ErrorCode::ClusterAuthorizationFailed;
      return response;
    }
    if (request.endpointType == kControllers && isController) return controllers(context, request);
    if (isController && request.endpointType == kBrokers) {
      const bool hasType = protocol::versions::describe_cluster_request::kEndpointType.contains(context.version());
      response.errorCode = hasType ? ErrorCode::MismatchedEndpointType : ErrorCode::InvalidRequest;
      response.errorMessage =
          "The request was sent to an endpoint of type CONTROLLER, but we wanted an endpoint of type BROKER";
      return response;
    }
    if (request.endpointType != kBrokers) {
      const bool known = request.endpointType == kControllers;
      response.errorCode = known ? ErrorCode::MismatchedEndpointType : ErrorCode::UnsupportedEndpointType;
      response.errorMessage =
          known ? "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
                : "Unsupported endpoint type " + std::to_string(request.endpointType);
      return response;
    }
    response.clusterId = context.broker.clusterId;
    response.controllerId = context.broker.nodeId;
    for (const auto& [id, node] : context.broker.image->brokers()) {
      const auto endpoint = endpointOf(context.broker, id, context.request);
      if (!endpoint || (node.fenced && !request.includeFencedBrokers)) continue;
      Response::DescribeClusterBroker broker;
      broker.brokerId = id;
      broker.host = endpoint->host;
      broker.port = endpoint->port;
      broker.rack = node.rack;
      broker.isFenced = node.fenced;
      response.brokers.push_back(std::move(broker));
    }
    if (request.includeClusterAuthorizedOperations) {
      response.clusterAuthorizedOperations =
          authorizedOperations(context.request, server::ResourceType::Cluster, kClusterName);
    }
    return response;
  }

  static Response controllers(const Context& context, const Request& request) {
    Response response;
    response.endpointType = kControllers;
    response.clusterId = context.broker.clusterId;
    response.controllerId = context.broker.raft.core().leaderId();
    if (request.includeClusterAuthorizedOperations)
      response.clusterAuthorizedOperations = authorizedOperations(context.request, ResourceType::Cluster, kClusterName);
    std::map<std::int32_t, net::Endpoint> addresses;
    for (const raft::Voter& voter : context.broker.raft.core().voterSet().voters)
      if (const auto* listener = voter.listener(context.request.listener))
        addresses[voter.id] = {listener->host, listener->port};
    for (const auto& [id, controller] : context.broker.image->controllers())
      for (const image::BrokerEndpoint& endpoint : controller.endpoints)
        if (endpoint.listener == context.request.listener) addresses[id] = {endpoint.host, endpoint.port};
    for (const auto& [id, endpoint] : addresses) {
      auto& controller = response.brokers.emplace_back();
      controller.brokerId = id;
      controller.host = endpoint.host;
      controller.port = endpoint.port;
    }
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeCluster)

}  // namespace klamm::broker::handlers
