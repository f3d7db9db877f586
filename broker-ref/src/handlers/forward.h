#pragma once
// Helpers for handlers that forward a request to the controller.

#include <algorithm>
#include <utility>
#include <vector>

#include "handlers/cluster_view.h"
#include "work/shortened.h"

namespace klamm::broker::handlers {

/// Removes unauthorized entries from a request, and returns the result of `reject` for each.
template <class Entry, class Allowed, class Reject>
[[nodiscard]] auto takeRejected(std::vector<Entry>& entries, Allowed allowed, Reject reject) {
  std::vector<decltype(reject(entries.front()))> results;
  const auto kept = std::stable_partition(entries.begin(), entries.end(), allowed);
  for (auto entry = kept; entry != entries.end(); ++entry) results.push_back(reject(*entry));
  entries.erase(kept, entries.end());
  return results;
}

template <class Result>
void append(std::vector<Result>& to, std::vector<Result>&& more) {
  std::move(more.begin(), more.end(), std::back_inserter(to));
}

[[nodiscard]] inline bool mayAlterTopic(const Context& context, server::Operation operation, std::string_view topic) {
  return context.request.allows(operation, server::ResourceType::Topic, topic);
}

/// Returns an error if this node must reject a resource's configuration change instead of forwarding it.
[[nodiscard]] inline Error checkConfigChange(const Context& context, std::int8_t type, const std::string& name) {
  const auto denied = [](ErrorCode code) { return Error(code, std::string(errorSentence(code))); };
  if (type == static_cast<std::int8_t>(image::ConfigResourceType::Topic))
    return mayAlterTopic(context, server::Operation::AlterConfigs, name) ? Error()
                                                                         : denied(ErrorCode::TopicAuthorizationFailed);
  if (!context.request.allows(server::Operation::AlterConfigs, server::ResourceType::Cluster, kClusterName))
    return denied(ErrorCode::ClusterAuthorizationFailed);
  const bool namesBroker = type == static_cast<std::int8_t>(image::ConfigResourceType::Broker) && !name.empty();
  const std::string self = std::to_string(context.broker.nodeId);
  if (!namesBroker || name == self || context.broker.quorum != nullptr) return {};
  return {ErrorCode::InvalidRequest,
          "Unexpected broker id, expected " + self + ", but received " + std::string(shortened(name))};
}

/// Handles AlterConfigs and IncrementalAlterConfigs: forwards the resources that pass checkConfigChange().
template <class Request, class Pass>
void alterConfigs(const Context& context, Request request, Reply<typename Request::Response> reply, Pass pass) {
  using Response = typename Request::Response;
  auto rejected = takeRejected(
      request.resources,
      [&](const auto& resource) { return !checkConfigChange(context, resource.resourceType, resource.resourceName); },
      [&](const auto& resource) {
        typename Response::AlterConfigsResourceResponse result;
        const Error error = checkConfigChange(context, resource.resourceType, resource.resourceName);
        result.errorCode = error.code();
        result.errorMessage = error.context();
        result.resourceType = resource.resourceType;
        result.resourceName = resource.resourceName;
        return result;
      });
  pass(std::move(request), [reply = std::move(reply), rejected = std::move(rejected)](Response response) mutable {
    append(response.responses, std::move(rejected));
    reply(std::move(response));
  });
}

/// Checks whether a cluster-wide change is allowed. Returns the error, or None.
template <class Request>
[[nodiscard]] ErrorCode checkClusterChange(const Context& context, const Request& request) {
  if (!context.request.allows(server::Operation::Alter, server::ResourceType::Cluster, kClusterName))
    return ErrorCode::ClusterAuthorizationFailed;
  if constexpr (requires { request.clusterId; }) {
    if (request.clusterId && *request.clusterId != context.broker.clusterId) return ErrorCode::InconsistentClusterId;
  }
  return ErrorCode::None;
}

/// Passes a cluster-wide request to a controller method. A node that is not the leader responds with `kNotLeading`.
template <class R, auto kMethod, ErrorCode kNotLeading = ErrorCode::NotController>
struct ClusterChange {
  using Request = R;
  using Response = typename Request::Response;
  static void handle(Context& context, Request request, Reply<Response> reply) {
    if (const ErrorCode error = checkClusterChange(context, request); error != ErrorCode::None) {
      Response rejected;
      rejected.errorCode = error;
      rejected.errorMessage = std::string(errorSentence(error));
      return reply(std::move(rejected));
    }
    (context.broker.controller.*kMethod)(std::move(request), [reply = std::move(reply)](Response response) mutable {
      if (response.errorCode == ErrorCode::NotController) response.errorCode = kNotLeading;
      reply(std::move(response));
    });
  }
};

}  // namespace klamm::broker::handlers
