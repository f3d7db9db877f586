// ListConfigResources: v0-1
// * Lists the resources that have settings. An empty list of types selects all types
// * A group is listed only if it has settings of its own
// * v0 covers only client metrics, which this broker does not have
// Version notes:
// * v1: other resource types

#include "protocol/74_list_config_resources.h"

#include <algorithm>

#include "handlers/cluster_view.h"
#include "protocol/field_versions.h"

namespace klamm::broker::handlers {
namespace {

struct ListConfigResources {
  using Request = protocol::ListConfigResourcesRequest;
  using Response = protocol::ListConfigResourcesResponse;
  using Type = image::ConfigResourceType;

  /// Removes duplicates, which leaves at most 256 types.
  static void prepare(Request& request) {
    auto& types = request.resourceTypes;
    std::sort(types.begin(), types.end());
    types.erase(std::unique(types.begin(), types.end()), types.end());
  }
  static Response handle(Context& context, const Request& request) {
    Response response;
    if (!allowsOnCluster(context, Operation::DescribeConfigs)) {
      response.errorCode = ErrorCode::ClusterAuthorizationFailed;
      return response;
    }
    if (!protocol::versions::list_config_resources_request::kResourceTypes.contains(context.version())) return response;
    const auto wants = [&](Type type) {
      const auto& types = request.resourceTypes;
      return types.empty() || std::find(types.begin(), types.end(), static_cast<std::int8_t>(type)) != types.end();
    };
    const auto add = [&](Type type, std::string name) {
      response.configResources.push_back(
          {.resourceName = std::move(name), .resourceType = static_cast<std::int8_t>(type)});
    };
    for (const std::int8_t type : request.resourceTypes) {
      constexpr std::int8_t kKnown[] = {2, 4, 8, 16, 32};
      if (std::find(std::begin(kKnown), std::end(kKnown), type) == std::end(kKnown))
        response.errorCode = ErrorCode::UnsupportedVersion;
    }
    if (response.errorCode != ErrorCode::None) return response;
    if (wants(Type::Topic)) {
      for (const auto& topic : context.broker.image->topics()) add(Type::Topic, topic->name);
    }
    for (const Type type : {Type::Broker, Type::BrokerLogger}) {
      if (!wants(type)) continue;
      for (const auto& [id, broker] : context.broker.image->brokers()) add(type, std::to_string(id));
    }
    if (!wants(Type::Group)) return response;
    for (const auto& [resource, configs] : context.broker.image->allConfigs())
      if (resource.type == Type::Group) add(Type::Group, resource.name);
    return response;
  }
};

}  // namespace

KLAMM_HANDLER(ListConfigResources)

}  // namespace klamm::broker::handlers
