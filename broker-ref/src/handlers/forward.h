#pragma once
// Helpers for the handlers of requests that brokers forward to the controller.

#include <iterator>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/peer_text.h"
#include "controller/control.h"
#include "handlers/broker_change.h"
#include "handlers/cluster_view.h"

namespace klamm::broker::handlers {

/// Checks the entries of the request's `list` in slices, and passes the accepted ones to `submit(request, done)`. If
/// `reject(entry, results)` returns true, it has reported the entry in `results`. These are added to the response
/// for `respond`, which must hold the request's Reply. The callbacks may run after this function has returned.
template <class Request, class Entry, class Reject, class Submit, class Respond>
void submitAccepted(const Context& context, Request request, std::vector<Entry> Request::* list, Reject reject,
                    Submit submit, Respond respond) {
  using Response = typename Request::Response;
  std::vector<Entry> entries = std::exchange(request.*list, {});
  (request.*list).reserve(entries.size());
  context.broker.slicer.run([request = std::move(request), entries = std::move(entries), list,
                             reject = std::move(reject), submit = std::move(submit), respond = std::move(respond),
                             rejected = Response(), next = std::size_t{0}]() mutable {
    auto& results = controller::entriesOf(rejected);
    if (next < entries.size()) {
      const bool isRejected = reject(entries[next], results);
      if (!isRejected) (request.*list).push_back(std::move(entries[next]));
      ++next;
    }
    if (next < entries.size()) return true;
    submit(std::move(request), [done = std::move(respond), more = std::move(results)](Response response) mutable {
      auto& all = controller::entriesOf(response);
      all.insert(all.end(), std::make_move_iterator(more.begin()), std::make_move_iterator(more.end()));
      done(std::move(response));
    });
    return false;
  });
}

/// Reports each denied topic once. As in Kafka, a repeated name is invalid whatever the permissions are.
/// Threading: the loop.
class DeniedTopics {
 public:
  template <class Results>
  void add(const std::string& name, const std::optional<std::string>& message, Results& results) {
    const auto [place, isNew] = places_.try_emplace(name, results.size());
    if (!isNew) {
      controller::setError(results[place->second], {ErrorCode::InvalidRequest, "Duplicate topic name."});
      return;
    }
    auto& result = results.emplace_back();
    result.name = name;
    result.errorCode = ErrorCode::TopicAuthorizationFailed;
    result.errorMessage = message;
  }

 private:
  std::map<std::string, std::size_t> places_;
};

[[nodiscard]] inline Status checkTopicAccess(const Context& context, Operation operation, std::string_view topic) {
  return context.request.allows(operation, ResourceType::Topic, topic) ? Status()
                                                                       : fail(ErrorCode::TopicAuthorizationFailed);
}

/// Passes AlterConfigs or IncrementalAlterConfigs to a controller method.
template <class R, auto kMethod>
struct ConfigAlteration {
  using Request = R;
  using Response = typename Request::Response;

  /// A broker accepts changes to its own settings, but not to another broker's.
  static void forward(Context& context, Request request, Reply<Response> reply) {
    const std::string self = std::to_string(context.broker.nodeId);
    const Error ownError = withoutSecrets(context, checkBrokerChange(context, request, self).error_or({}));
    const Error defaultError = withoutSecrets(context, checkBrokerChange(context, request, "").error_or({}));
    const auto check = [self, ownError, defaultError](std::int8_t type, const std::string& name) {
      if (image::ConfigResourceType{type} != image::ConfigResourceType::Broker) return Error();
      if (name.empty()) return defaultError;
      if (name == self) return ownError;
      return Error(ErrorCode::InvalidRequest,
                   "Unexpected broker id, expected " + self + ", but received " + shortened(name));
    };
    const auto submit = [context](Request accepted, controller::Done<Response> done) {
      forwardToController<ConfigAlteration>(context, std::move(accepted), std::move(done));
    };
    submitAccepted(context, std::move(request), &Request::resources, rejectWhere(check), submit, std::move(reply));
  }

  static void handle(Context& context, Request request, Reply<Response> reply) {
    const auto check = [context](std::int8_t type, const std::string& name) {
      return Error(checkConfigAccess(context, Operation::AlterConfigs, type, name));
    };
    const auto submit = [context](Request accepted, controller::Done<Response> done) {
      (context.broker.controller.*kMethod)(std::move(accepted), std::move(done));
    };
    submitAccepted(context, std::move(request), &Request::resources, rejectWhere(check), submit, std::move(reply));
  }

 private:
  template <class Check>
  static auto rejectWhere(const Check& check) {
    return [check](const auto& resource, auto& results) {
      const Error error = check(resource.resourceType, resource.resourceName);
      if (!error) return false;
      auto& result = results.emplace_back();
      controller::setError(result, error);
      result.resourceType = resource.resourceType;
      result.resourceName = resource.resourceName;
      return true;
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
      reply(std::move(rejected));
      return;
    }
    (context.broker.controller.*kMethod)(std::move(request), [reply = std::move(reply)](Response response) mutable {
      if (response.errorCode == ErrorCode::NotController) response.errorCode = kNotLeading;
      reply(std::move(response));
    });
  }
};

}  // namespace klamm::broker::handlers
