#pragma once
// Helpers for requests between controllers.

#include <memory>
#include <utility>
#include <vector>

#include "handlers/authorization.h"
#include "raft/quorum_wire.h"
#include "raft/raft_driver.h"

namespace klamm::broker::handlers {

/// Rejects a request without ClusterAction, for another cluster, or for a partition other than the metadata log.
/// Returns true if it did.
template <class Request>
[[nodiscard]] bool isRejected(const Context& context, const Request& request,
                              Reply<typename Request::Response>& reply) {
  if (rejectsUnless(Operation::ClusterAction, context, reply)) return true;
  typename Request::Response response;
  if (request.clusterId && *request.clusterId != context.broker.clusterId)
    response.errorCode = ErrorCode::InconsistentClusterId;
  else if (!raft::fromWire(request))
    response.errorCode = ErrorCode::InvalidRequest;
  if (response.errorCode == ErrorCode::None) return false;
  reply(std::move(response));
  return true;
}

/// Returns a function that sends a response in wire format. In version `firstWithAddress` and later, it adds the
/// leader's address.
template <class Response, class ToWire>
[[nodiscard]] auto respondWith(const Context& context, Reply<Response> reply, std::int16_t firstWithAddress,
                               ToWire toWire) {
  return [context, held = std::make_shared<Reply<Response>>(std::move(reply)), firstWithAddress,
          toWire](const auto& response) {
    Response wire = toWire(response);
    const std::int32_t leader = response.known.leaderId;
    const raft::VoterListener* address = context.broker.raft.addressOf(leader, context.request.listener);
    if (address != nullptr && context.version() >= firstWithAddress)
      wire.nodeEndpoints.push_back({leader, address->host, address->port});
    (*held)(std::move(wire));
  };
}

/// Passes the request to this node's replica of the metadata log and sends back its response.
template <class Request, class ToWire>
void serveQuorum(const Context& context, const Request& request, Reply<typename Request::Response> reply,
                 ToWire toWire) {
  if (isRejected(context, request, reply)) return;
  const auto requested = *raft::fromWire(request);
  if constexpr (requires { request.leaderEndpoints; }) {
    std::vector<raft::VoterListener> listeners;
    raft::copyListeners(request.leaderEndpoints, listeners);
    context.broker.raft.noteLeaderAddress(requested.leadership, std::move(listeners));
  }
  context.broker.raft.serve(requested, respondWith(context, std::move(reply), 1, toWire));
}

}  // namespace klamm::broker::handlers
