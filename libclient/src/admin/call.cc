#include "admin/call.h"

#include "base/check.h"
#include "client/network/direct_node.h"
#include "protocol/03_metadata.h"

namespace klamm::admin {
namespace {

/// The admin client's metadata contains only brokers, not topics.
NodeId controllerIn(const client::ClusterSnapshot& snapshot) {
  return snapshot.node(snapshot.controllerId) != nullptr ? snapshot.controllerId : client::kAnyNode;
}

}  // namespace

Result<NodeId> Router::nodeAt(const std::string& address) {
  const MutexLock lock(mutex_);
  if (const auto known = directNodes_.find(address); known != directNodes_.end()) return known->second;
  const auto endpoints = client::parseBootstrap(address);
  if (!endpoints || endpoints->size() != 1)
    return fail(ErrorCode::IllegalArgument, "the address '" + address + "' is not HOST:PORT");
  const NodeId node = client::kFirstDirectNode - static_cast<NodeId>(directNodes_.size());
  client_.network().learn({{.id = node, .host = endpoints->front().host, .port = endpoints->front().port}});
  directNodes_[address] = node;
  return node;
}

void Router::resolve(const Route& route, TimePoint deadline, std::function<void(Result<NodeId>)> found) {
  const bool toControllers = client_.settings().toControllers;
  if (toControllers && !route.isServedByControllers) {
    found(fail(ErrorCode::UnsupportedEndpointType, "controllers do not support this call: use bootstrap.servers"));
    return;
  }
  switch (route.kind) {
    case Route::Kind::AnyNode:
      if (toControllers) break;
      found(client::kAnyNode);
      return;
    case Route::Kind::Node:
      if (client_.metadata().version() > 0 || client_.network().node(route.node)) {
        found(route.node);
        return;
      }
      // The node's address comes from the metadata.
      client_.metadata().await(0, deadline,
                               [node = route.node, found = std::move(found)](Result<client::Snapshot> update) {
                                 found(update ? Result<NodeId>(node) : Result<NodeId>(fail(update.error())));
                               });
      return;
    case Route::Kind::Coordinator:
      client_.coordinators().find(route.coordinatorType, route.key, deadline, std::move(found));
      return;
    case Route::Kind::Address:
      found(nodeAt(route.key));
      return;
    case Route::Kind::Controller:
      break;
  }
  const auto snapshot = client_.metadata().snapshot();
  const std::uint64_t staleVersion = staleVersion_.load();
  if (snapshot->version > staleVersion) {
    found(controllerIn(*snapshot));
    return;
  }
  client_.metadata().await(staleVersion, deadline, [found = std::move(found)](Result<client::Snapshot> update) {
    if (update)
      found(controllerIn(**update));
    else
      found(fail(update.error()));
  });
}

void Router::scheduleRetry(TimePoint until, std::shared_ptr<PendingRetry> call) {
  if (closed_) {
    call->giveUp(closed_);
    return;
  }
  client_.loop().schedule(until, [this, weak = std::weak_ptr(call)] {
    const auto due = weak.lock();
    if (!due) return;
    KLAMM_CHECK(!closed_ || pendingRetries_.empty());  // a call that has given up must not run again
    const bool wasPending = pendingRetries_.erase(due) != 0;
    if (wasPending) due->retry();
  });
  pendingRetries_.insert(std::move(call));
}

void Router::report(const std::string& name, NodeId node, const Error& error, std::optional<TimePoint>& since) {
  const client::StallLog::Subject call(name);
  if (!error) {
    if (since) calls_.succeed(call, client_.loop().now());
    return;
  }
  const TimePoint now = client_.loop().now();
  if (!since) since = now;
  calls_.fail(call, error, now, {.node = node, .since = since});
}

void Router::shutDown(const Error& reason) {
  closed_ = reason;
  for (const auto& call : std::exchange(pendingRetries_, {})) call->giveUp(reason);
}

void Router::invalidate(const Route& route, const Error& error) {
  switch (route.kind) {
    case Route::Kind::AnyNode:
      if (!client_.settings().toControllers) return;
      [[fallthrough]];
    case Route::Kind::Controller:
      staleVersion_.store(client_.metadata().version());
      client_.metadata().requestUpdate(error.message());
      return;
    case Route::Kind::Node:
      client_.metadata().requestUpdate(error.message());
      return;
    case Route::Kind::Coordinator:
    case Route::Kind::Address:
      return;
  }
}

Millis Router::brokerTimeout(TimePoint deadline) const {
  const Duration limit = client_.settings().requestTimeout / 10 * 9;
  const auto timeout = std::chrono::ceil<Millis>(std::min(limit, deadline - client_.loop().now()));
  return std::max(timeout, Millis(1));
}

void fetchBrokers(Router& router, std::string name, Route route, TimePoint deadline,
                  std::function<void(Result<std::vector<Node>>)> done) {
  using protocol::MetadataRequest;
  CallSpec<MetadataRequest> spec{.name = std::move(name), .route = std::move(route), .deadline = deadline};
  spec.build = [](std::int16_t) -> Result<MetadataRequest> {
    MetadataRequest request;
    request.topics.emplace();
    return request;
  };
  spec.retriableError = [](const protocol::MetadataResponse& response) {
    return response.brokers.empty() ? Error(ErrorCode::NetworkException, "the cluster has no active broker") : Error();
  };
  spec.done = [&router, done = std::move(done)](Result<protocol::MetadataResponse> response) {
    if (!response) {
      done(fail(response.error()));
      return;
    }
    std::vector<Node> nodes;
    for (const auto& broker : response->brokers)
      nodes.push_back({.id = broker.nodeId, .host = broker.host, .port = broker.port, .rack = broker.rack});
    router.client().network().learn(nodes);
    done(std::move(nodes));
  };
  RoutedCall<MetadataRequest>::start(router, std::move(spec));
}

void routeToAll(Router& router, std::string name, const std::string& address, TimePoint deadline,
                std::function<void(Result<std::map<NodeId, Route>>)> done) {
  if (!address.empty()) {
    done(std::map<NodeId, Route>{{-1, Route().orAddress(address)}});
    return;
  }
  fetchBrokers(router, std::move(name), Route::anyNode(), deadline, [done = std::move(done)](const auto& brokers) {
    if (!brokers) return done(fail(brokers.error()));
    std::map<NodeId, Route> routes;
    for (const Node& broker : *brokers) routes[broker.id] = Route::to(broker.id);
    done(std::move(routes));
  });
}

}  // namespace klamm::admin
