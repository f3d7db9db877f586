#pragma once
// Code shared by CreateAcls and DeleteAcls.

#include "controller/control.h"
#include "handlers/authorization.h"

namespace klamm::broker::handlers {

/// Passes the request to a controller method if the client may alter the cluster. `kEntries` is the request's list.
template <class R, auto kEntries, auto kMethod>
struct AclChange {
  using Request = R;
  using Response = typename Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Error error;
    if (context.request.authorizer == nullptr)
      error = Error(ErrorCode::SecurityDisabled, "No Authorizer is configured.");
    else if (!allowsOnCluster(context, Operation::Alter))
      error = Error(ErrorCode::ClusterAuthorizationFailed);
    if (!error) {
      (context.broker.controller.*kMethod)(std::move(request), std::move(reply));
      co_return;
    }
    Response response;
    auto& results = controller::entriesOf(response);
    while (results.size() < (request.*kEntries).size()) {
      controller::setError(results.emplace_back(), error);
      co_yield {};
    }
    reply(std::move(response));
  }
};

}  // namespace klamm::broker::handlers
