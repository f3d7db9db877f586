#pragma once
// Helpers for the handlers of requests that brokers forward to the controller.

#include <algorithm>
#include <utility>
#include <vector>

#include "base/peer_text.h"
#include "controller/control.h"
#include "handlers/broker_change.h"
#include "handlers/cluster_view.h"

namespace klamm::broker::handlers {

/// Removes the entries for which `check` returns an error, and returns the result of `reject` for each.
template <class Entry, class Check, class Reject>
[[nodiscard]] auto takeRejected(std::vector<Entry>& entries, Check check, Reject reject) {
  std::vector<decltype(reject(entries.front(), Error()))> results;
  std::erase_if(entries, [&](const Entry& entry) {
    const Error error = check(entry);
    if (error) results.push_back(reject(entry, error));
    return static_cast<bool>(error);
  });
  return results;
}

template <class Result>
void append(std::vector<Result>& to, std::vector<Result>&& more) {
  std::move(more.begin(), more.end(), std::back_inserter(to));
}

[[nodiscard]] inline Error checkTopicAccess(const Context& context, Operation operation, std::string_view topic) {
  return context.request.allows(operation, ResourceType::Topic, topic) ? Error()
                                                                       : Error(ErrorCode::TopicAuthorizationFailed);
}

/// Passes AlterConfigs or IncrementalAlterConfigs to a controller method.
template <class R, auto kMethod>
struct ConfigAlteration {
  using Request = R;
  using Response = typename Request::Response;

  /// A broker accepts changes to its own settings, but not to another broker's.
  static void forward(Context& context, Request request, Reply<Response> reply) {
    const std::string self = std::to_string(context.broker.nodeId);
    const Error ownError = checkBrokerChange(context, request, self);
    const Error defaultError = checkBrokerChange(context, request, "");
    auto done = rejectWhere(request, std::move(reply), [&](std::int8_t type, const std::string& name) {
      if (image::ConfigResourceType{type} != image::ConfigResourceType::Broker) return Error();
      if (name.empty() || name == self) return name.empty() ? defaultError : ownError;
      return Error(ErrorCode::InvalidRequest,
                   "Unexpected broker id, expected " + self + ", but received " + shortened(name));
    });
    forwardToController<ConfigAlteration>(context, std::move(request), std::move(done));
  }

  static void handle(Context& context, Request request, Reply<Response> reply) {
    auto done = rejectWhere(request, std::move(reply), [&](std::int8_t type, const std::string& name) {
      return Error(checkConfigAccess(context, Operation::AlterConfigs, type, name));
    });
    (context.broker.controller.*kMethod)(std::move(request), std::move(done));
  }

 private:
  /// Removes the resources that fail `check`. Returns a callback that adds their errors to the response.
  template <class Check>
  static controller::Done<Response> rejectWhere(Request& request, Reply<Response> reply, Check check) {
    auto rejected = takeRejected(
        request.resources, [&](const auto& resource) { return check(resource.resourceType, resource.resourceName); },
        [](const auto& resource, const Error& error) {
          typename Response::AlterConfigsResourceResponse result;
          controller::setError(result, error);
          result.resourceType = resource.resourceType;
          result.resourceName = resource.resourceName;
          return result;
        });
    return [reply = std::move(reply), rejected = std::move(rejected)](Response response) mutable {
      append(response.responses, std::move(rejected));
      reply(std::move(response));
    };
  }
};

/// Creates topics as if `client` had sent the request, whichever request it has actually sent.
void createTopicsFor(BrokerContext& broker, server::RequestContext client, protocol::CreateTopicsRequest request,
                     controller::Done<protocol::CreateTopicsResponse> done);

template <class Request>
[[nodiscard]] ErrorCode checkClusterId(const Context& context, const Request& request) {
  if constexpr (requires { request.clusterId; }) {
    if (request.clusterId && *request.clusterId != context.broker.clusterId) return ErrorCode::InconsistentClusterId;
  }
  return ErrorCode::None;
}

/// Checks whether a cluster-wide change is allowed. Returns the error, or None.
template <class Request>
[[nodiscard]] ErrorCode checkClusterChange(const Context& context, const Request& request) {
  return allowsOnCluster(context, Operation::Alter) ? checkClusterId(context, request)
                                                    : ErrorCode::ClusterAuthorizationFailed;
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
