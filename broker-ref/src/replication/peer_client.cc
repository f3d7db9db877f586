#include "replication/peer_client.h"

#include <cerrno>
#include <system_error>

#include "base/format.h"

namespace klamm::broker {
namespace {

[[nodiscard]] client::ClientSettings settingsFor(const PeerClient::Options& options) {
  client::ClientSettings settings;
  settings.clientId = formatted("node-{}", options.nodeId);  // link faults identify a node by this id
  settings.requestTimeout = options.negotiationTimeout;
  settings.reconnectBackoff = Millis(20);
  settings.reconnectBackoffMax = Millis(20);
  settings.rebootstrap = false;
  settings.tls = options.tls;
  settings.sasl = options.sasl;
  settings.bootstrap = options.bootstrapServers;
  return settings;
}

[[nodiscard]] Log loginFailuresTo(const Log& log) {
  const auto forward = [log](LogLevel, std::string_view line) {
    if (line.starts_with("cannot log in") || line.starts_with("cannot renew")) log.warn("{}", line);
  };
  return Log(forward, LogLevel::Warn);
}

/// A failed request has the connection's error in its message.
[[nodiscard]] bool isOtherNode(const Error& error) {
  return error.message().find(errorName(ErrorCode::RebootstrapRequired)) != std::string::npos;
}

}  // namespace

bool isAbsent(const Error& error) {
  return isOtherNode(error) || error.context().find(std::generic_category().message(ECONNREFUSED)) != std::string::npos;
}

std::string describeFailure(const Error& error) {
  return isOtherNode(error) ? "its address belongs to another node, or to a node of another cluster" : error.message();
}

PeerClient::PeerClient(const Options& options)
    : settings_(settingsFor(options)),
      network_(settings_, *options.transport, *options.random, loginFailuresTo(options.log)) {
  network_.setClusterId(options.clusterId);
}

void PeerClient::learn(std::int32_t node, const net::Endpoint& address, std::int64_t epoch) {
  const auto [known, isNew] = peers_.try_emplace(node);
  Peer& peer = known->second;
  if (!isNew && peer.address == address && peer.epoch == epoch) return;
  peer = {address, epoch};
  network_.learn({{.id = node, .host = address.host, .port = address.port}});
  if (!isNew) disconnect(node);
}

void PeerClient::learnBrokers(const image::ClusterImage& image, const AddressOf& addressOf) {
  std::erase_if(peers_, [&](const auto& peer) {
    const bool isGone = !addressOf(peer.first);
    if (isGone) disconnect(peer.first);
    return isGone;
  });
  for (const auto& [id, broker] : image.brokers())
    if (const auto address = addressOf(id)) learn(id, *address, broker.epoch);
}

void PeerClient::cancelRequestsToFenced(const image::ClusterImage& image) {
  for (const auto& [id, broker] : image.brokers()) {
    if (!broker.fenced) continue;
    for (const auto channel : {client::Channel::General, client::Channel::Coordinator}) {
      const client::ConnectionStatus status = network_.status(id, channel);
      if (status.inFlight + status.waiting == 0) continue;  // BrokerWatch needs the outcome of its own attempts
      network_.disconnect(id, channel, Error(ErrorCode::Cancelled, "the broker is fenced"));
    }
  }
}

const net::Endpoint* PeerClient::addressOf(std::int32_t node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() ? nullptr : &found->second.address;
}

void PeerClient::disconnect(std::int32_t node) {
  for (const auto channel : {client::Channel::General, client::Channel::Fetch, client::Channel::Coordinator})
    network_.disconnect(node, channel, Error(ErrorCode::Cancelled, "the node has a new address or epoch"));
}

}  // namespace klamm::broker
