#include "admin/cluster.h"

#include <algorithm>
#include <charconv>

#include "admin/call_helpers.h"
#include "protocol/03_metadata.h"
#include "protocol/32_describe_configs.h"
#include "protocol/44_incremental_alter_configs.h"
#include "protocol/60_describe_cluster.h"
#include "protocol/74_list_config_resources.h"
#include "protocol/field_versions.h"

namespace klamm {

std::string_view toString(ConfigSource source) noexcept {
  switch (source) {
    case ConfigSource::DynamicTopicConfig:
      return "DYNAMIC_TOPIC_CONFIG";
    case ConfigSource::DynamicBrokerConfig:
      return "DYNAMIC_BROKER_CONFIG";
    case ConfigSource::DynamicDefaultBrokerConfig:
      return "DYNAMIC_DEFAULT_BROKER_CONFIG";
    case ConfigSource::StaticBrokerConfig:
      return "STATIC_BROKER_CONFIG";
    case ConfigSource::DefaultConfig:
      return "DEFAULT_CONFIG";
    case ConfigSource::DynamicBrokerLoggerConfig:
      return "DYNAMIC_BROKER_LOGGER_CONFIG";
    case ConfigSource::DynamicClientMetricsConfig:
      return "DYNAMIC_CLIENT_METRICS_CONFIG";
    case ConfigSource::DynamicGroupConfig:
      return "DYNAMIC_GROUP_CONFIG";
    case ConfigSource::Unknown:
      break;
  }
  return "UNKNOWN";
}

namespace admin {
namespace {

using protocol::DescribeClusterRequest;
using protocol::DescribeClusterResponse;
using protocol::DescribeConfigsRequest;
using protocol::DescribeConfigsResponse;
using protocol::IncrementalAlterConfigsRequest;
using protocol::IncrementalAlterConfigsResponse;
using protocol::MetadataRequest;
using protocol::MetadataResponse;

/// The two response types use the same field names, except for the broker id and the fenced flag.
template <class Response, class IdOf>
ClusterDescription clusterOf(const Response& response, std::string clusterId, IdOf idOf) {
  ClusterDescription cluster;
  cluster.clusterId = std::move(clusterId);
  for (const auto& broker : response.brokers) {
    cluster.nodes.push_back({idOf(broker), broker.host, broker.port, broker.rack});
    if constexpr (requires { broker.isFenced; }) cluster.nodes.back().isFenced = broker.isFenced;
    if (idOf(broker) == response.controllerId) cluster.controller = cluster.nodes.back();
  }
  return cluster;
}

void describeClusterByMetadata(Router& router, CallSpec<MetadataRequest> spec,
                               OutcomeCallback<ClusterDescription> done) {
  spec.build = [](std::int16_t) -> Result<MetadataRequest> {
    MetadataRequest request;
    request.topics.emplace();
    return request;
  };
  spec.done = [done = std::move(done)](Result<MetadataResponse> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    done({Error(),
          clusterOf(*response, response->clusterId.value_or(""), [](const auto& broker) { return broker.nodeId; })});
  };
  RoutedCall<MetadataRequest>::start(router, std::move(spec));
}

/// Returns the broker that owns the resource, kAnyNode if no broker does, or nullopt if the broker id is invalid.
std::optional<NodeId> nodeForResource(const ConfigResource& resource) {
  const bool forBroker =
      resource.type == ConfigResource::Type::Broker || resource.type == ConfigResource::Type::BrokerLogger;
  if (!forBroker || resource.name.empty()) return client::kAnyNode;
  NodeId id = -1;
  const char* end = resource.name.data() + resource.name.size();
  const auto [at, error] = std::from_chars(resource.name.data(), end, id);
  if (error != std::errc() || at != end || id < 0) return std::nullopt;
  return id;
}

Route routeTo(NodeId node) {
  return (node == client::kAnyNode ? Route::anyNode() : Route::to(node)).orActiveController();
}

Error badBrokerId(const ConfigResource& resource) {
  return {ErrorCode::InvalidRequest, "'" + resource.name + "' is not a broker id"};
}

ConfigEntry entryOf(const DescribeConfigsResponse::DescribeConfigsResourceResult& from) {
  ConfigEntry entry;
  entry.name = from.name;
  entry.value = from.value;
  entry.source = static_cast<ConfigSource>(from.configSource < 0 ? 0 : from.configSource);
  entry.isReadOnly = from.readOnly;
  entry.isSensitive = from.isSensitive;
  entry.documentation = from.documentation;
  for (const auto& synonym : from.synonyms) {
    entry.synonyms.push_back({synonym.name, synonym.value, static_cast<ConfigSource>(synonym.source)});
  }
  return entry;
}

using ConfigCollector = ResultCollector<ConfigResource, std::vector<ConfigEntry>>;

DescribeConfigsRequest describeConfigsRequest(const std::vector<ConfigResource>& resources,
                                              const DescribeConfigsOptions& options, std::int16_t version) {
  DescribeConfigsRequest request;
  request.includeSynonyms = options.includeSynonyms;
  request.includeDocumentation = options.includeDocumentation &&
                                 protocol::versions::describe_configs_request::kIncludeDocumentation.contains(version);
  for (const ConfigResource& resource : resources) {
    auto& entry = request.resources.emplace_back();
    entry.resourceType = static_cast<std::int8_t>(resource.type);
    entry.resourceName = resource.name;
    entry.configurationKeys.reset();
  }
  return request;
}

void takeConfigs(ConfigCollector& collector, const std::vector<ConfigResource>& requested,
                 Result<DescribeConfigsResponse> response) {
  if (!response) {
    for (const ConfigResource& resource : requested) collector.fail(resource, response.error());
    return;
  }
  for (const auto& result : response->results) {
    const ConfigResource resource{static_cast<ConfigResource::Type>(result.resourceType), result.resourceName};
    if (Error error = errorOf(result.errorCode, result.errorMessage)) {
      collector.fail(resource, std::move(error));
      continue;
    }
    std::vector<ConfigEntry> entries;
    for (const auto& config : result.configs) entries.push_back(entryOf(config));
    collector.set(resource, std::move(entries));
  }
}

template <class Entry>
ConfigResource resourceOf(const Entry& entry) {
  return {static_cast<ConfigResource::Type>(entry.resourceType), entry.resourceName};
}

void addChanges(IncrementalAlterConfigsRequest& request, const ConfigResource& resource,
                const std::vector<AlterConfigOp>& changes) {
  auto& entry = request.resources.emplace_back();
  entry.resourceType = static_cast<std::int8_t>(resource.type);
  entry.resourceName = resource.name;
  for (const AlterConfigOp& change : changes) {
    auto& config = entry.configs.emplace_back();
    config.name = change.name;
    config.configOperation = static_cast<std::int8_t>(change.type);
    config.value = change.value;
  }
}

}  // namespace

void describeCluster(Router& router, const DescribeClusterOptions& options, OutcomeCallback<ClusterDescription> done) {
  const bool toControllers = router.client().settings().toControllers;
  if (toControllers && options.includeFencedBrokers) {
    done({Error(ErrorCode::IllegalArgument, "controllers do not list fenced brokers"), {}});
    return;
  }
  auto spec = specOf<DescribeClusterRequest>(router, "describing the cluster",
                                             Route::anyNode().orAddress(options.address).orActiveController(), options);
  DescribeClusterRequest request;
  if (toControllers) request.endpointType = client::kControllerEndpoints;
  request.includeFencedBrokers = options.includeFencedBrokers;
  spec.build = [request](std::int16_t) -> Result<DescribeClusterRequest> { return request; };
  const bool hasFallback = !toControllers && !options.includeFencedBrokers;
  spec.done = [&router, hasFallback, route = spec.route, deadline = spec.deadline,
               done = std::move(done)](Result<DescribeClusterResponse> response) {
    if (!response && response.error().code() == ErrorCode::UnsupportedVersion && hasFallback) {
      describeClusterByMetadata(router, {.name = "describing the cluster", .route = route, .deadline = deadline}, done);
      return;
    }
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (Error error = errorOf(response->errorCode, response->errorMessage)) {
      done({std::move(error), {}});
      return;
    }
    done({Error(), clusterOf(*response, response->clusterId, [](const auto& broker) { return broker.brokerId; })});
  };
  RoutedCall<DescribeClusterRequest>::start(router, std::move(spec));
}

void listConfigResources(Router& router, std::set<ConfigResource::Type> types, const AdminOptions& options,
                         OutcomeCallback<std::vector<ConfigResource>> done) {
  using Request = protocol::ListConfigResourcesRequest;
  constexpr auto kVersionsWithTypes = protocol::versions::list_config_resources_request::kResourceTypes;
  auto spec = specOf<Request>(router, "listing config resources", Route::anyNode(), options);
  // Earlier versions always list the client metrics.
  if (types != std::set{ConfigResource::Type::ClientMetrics}) spec.minVersion = kVersionsWithTypes.first;
  spec.build = [=](std::int16_t version) -> Result<Request> {
    Request request;
    if (!kVersionsWithTypes.contains(version)) return request;
    for (const ConfigResource::Type type : types) request.resourceTypes.push_back(static_cast<std::int8_t>(type));
    return request;
  };
  spec.done = [done = std::move(done)](Result<Request::Response> response) {
    if (!response) {
      done({response.error(), {}});
      return;
    }
    if (response->errorCode != ErrorCode::None) {
      done({response->errorCode, {}});
      return;
    }
    std::vector<ConfigResource> resources;
    for (const auto& entry : response->configResources) resources.push_back(resourceOf(entry));
    std::sort(resources.begin(), resources.end());
    done({Error(), std::move(resources)});
  };
  RoutedCall<Request>::start(router, std::move(spec));
}

void describeConfigs(Router& router, std::vector<ConfigResource> resources, const DescribeConfigsOptions& options,
                     OutcomesCallback<ConfigResource, std::vector<ConfigEntry>> done) {
  auto collector = std::make_shared<ConfigCollector>(std::move(done));
  collector->expectDistinct(resources);
  std::map<NodeId, std::vector<ConfigResource>> byNode;
  for (const ConfigResource& resource : resources) {
    if (const auto node = nodeForResource(resource))
      byNode[*node].push_back(resource);
    else
      collector->fail(resource, badBrokerId(resource));
  }
  for (auto& [node, requested] : byNode) {
    auto spec =
        specOf<DescribeConfigsRequest>(router, "describing configs", routeTo(node).orAddress(options.address), options);
    spec.build = [requested = requested, options](std::int16_t version) -> Result<DescribeConfigsRequest> {
      return describeConfigsRequest(requested, options, version);
    };
    spec.done = [collector, requested = std::move(requested)](Result<DescribeConfigsResponse> response) {
      takeConfigs(*collector, requested, std::move(response));
    };
    RoutedCall<DescribeConfigsRequest>::start(router, std::move(spec));
  }
}

void incrementalAlterConfigs(Router& router, std::map<ConfigResource, std::vector<AlterConfigOp>> changes,
                             const AlterOptions& options, OutcomesCallback<ConfigResource, Nothing> done) {
  using Request = IncrementalAlterConfigsRequest;
  auto collector = std::make_shared<ResultCollector<ConfigResource, Nothing>>(std::move(done));
  std::map<NodeId, Request> requests;
  for (const auto& [resource, operations] : changes) {
    collector->expect(resource);
    // A broker validates changes to its own configuration. With bootstrap.controllers, the changes go to the active
    // controller instead.
    const bool viaController =
        router.client().settings().toControllers && resource.type == ConfigResource::Type::Broker;
    if (const auto node = nodeForResource(resource))
      addChanges(requests[viaController ? client::kAnyNode : *node], resource, operations);
    else
      collector->fail(resource, badBrokerId(resource));
  }
  for (auto& [node, request] : requests) {
    request.validateOnly = options.validateOnly;
    auto spec = specOf<Request>(router, "altering configs", routeTo(node), options);
    spec.build = [built = request](std::int16_t) -> Result<Request> { return built; };
    spec.retriableError = [](const auto& response) { return wrongController(response.responses); };
    spec.done = [collector, requested = std::move(request.resources)](Result<Request::Response> response) {
      if (!response) {
        for (const auto& entry : requested) collector->fail(resourceOf(entry), response.error());
        return;
      }
      for (const auto& result : response->responses)
        collector->complete(resourceOf(result), errorOf(result.errorCode, result.errorMessage));
    };
    RoutedCall<Request>::start(router, std::move(spec));
  }
}

}  // namespace admin
}  // namespace klamm
