#include "node/controller_channel.h"

#include <memory>

#include "base/format.h"
#include "protocol/field_versions.h"
#include "raft/quorum_wire.h"

namespace klamm::broker {

void ControllerChannel::learnAddress(std::int32_t controller) {
  if (const raft::VoterListener* address = raft_->addressOf(controller, options_.listener))
    for (PeerClient* client : {&peers_, &forwarding_}) client->learn(controller, {address->host, address->port});
}

void ControllerChannel::close() {
  peers_.close();
  forwarding_.close();
}

void ControllerChannel::onLeaderChanged() {
  const std::int32_t leader = raft_->core().leaderId();
  if (leader < 0 || leader == leader_) return;
  const std::int32_t before = std::exchange(leader_, leader);
  if (before < 0) return;
  for (PeerClient* client : {&peers_, &forwarding_})
    client->network().disconnect(before, client::Channel::General,
                                 Error(ErrorCode::Cancelled, "the active controller has changed"));
}

std::string ControllerChannel::failures() {
  std::string all;
  const auto add = [&](std::int32_t node, const std::string& name) {
    Error reason = peers_.network().status(node, client::Channel::Coordinator).lastFailure;
    if (!reason) reason = peers_.network().status(node, client::Channel::Fetch).lastFailure;
    if (reason) all += formatted("{}{}: {}", all.empty() ? "" : "; ", name, describeFailure(reason));
  };
  for (const raft::Voter& voter : raft_->core().voterSet().voters) add(voter.id, formatted("node {}", voter.id));
  std::int32_t bootstrapId = -1;
  for (const net::Endpoint& server : options_.peers.bootstrapServers) {
    add(bootstrapId, server.toString());
    --bootstrapId;
  }
  return all;
}

template <class Wire, class Raft>
void ControllerChannel::sendAs(std::int32_t to, client::Channel channel, const Raft& request, Done done) {
  client::CallOptions callOptions{.timeout = options_.requestTimeout};
  Wire wire = raft::toWire(request, options_.peers.clusterId, to);
  if constexpr (std::is_same_v<Wire, protocol::FetchRequest>) {
    callOptions.minVersion = protocol::versions::fetch_request::kReplicaState.first;
    wire.maxBytes = options_.fetchBytes;
  }
  if constexpr (std::is_same_v<Wire, protocol::FetchSnapshotRequest>) wire.maxBytes = options_.snapshotBytes;
  if constexpr (requires { wire.leaderEndpoints; }) raft::copyListeners(options_.ownListeners, wire.leaderEndpoints);
  const bool hasAddress = to < 0 || raft_->addressOf(to, options_.listener) != nullptr;
  send(to, channel, std::move(wire), callOptions,
       [this, hasAddress, done = std::make_unique<Done>(std::move(done))](Result<typename Wire::Response> response) {
         if (!response) {
           (*done)(NoResponse{.isRefused = !hasAddress || isAbsent(response.error())});
           return;
         }
         const auto nodes = std::move(response->nodeEndpoints);
         auto decoded = raft::fromWire(*std::move(response));
         for (const auto& node : nodes) {
           if (node.nodeId == decoded.known.leaderId)
             raft_->noteLeaderAddress(decoded.known,
                                      {{options_.listener, node.host, static_cast<std::uint16_t>(node.port)}});
         }
         (*done)(std::move(decoded));
       });
}

void ControllerChannel::send(std::int32_t to, const raft::Request& request, Done done) {
  using client::Channel;
  if (const auto* vote = std::get_if<raft::VoteRequest>(&request))
    sendAs<protocol::VoteRequest>(to, Channel::Coordinator, *vote, std::move(done));
  else if (const auto* begin = std::get_if<raft::BeginEpochRequest>(&request))
    sendAs<protocol::BeginQuorumEpochRequest>(to, Channel::Coordinator, *begin, std::move(done));
  else if (const auto* end = std::get_if<raft::EndEpochRequest>(&request))
    sendAs<protocol::EndQuorumEpochRequest>(to, Channel::Coordinator, *end, std::move(done));
  else if (const auto* snapshot = std::get_if<raft::SnapshotRequest>(&request))
    sendAs<protocol::FetchSnapshotRequest>(to, Channel::Fetch, *snapshot, std::move(done));
  else
    sendAs<protocol::FetchRequest>(to, Channel::Fetch, std::get<raft::FetchRequest>(request), std::move(done));
}

}  // namespace klamm::broker
