#include "replication/peer_client.h"

#include <fmt/format.h>

#include <cerrno>
#include <system_error>

namespace klamm::broker {
namespace {

[[nodiscard]] client::ClientSettings settingsFor(const PeerClient::Options& options) {
  client::ClientSettings settings;
  settings.clientId = fmt::format("node-{}", options.nodeId);  // link faults identify a node by this id
  settings.requestTimeout = settings.connectionSetupTimeout = settings.connectionSetupTimeoutMax =
      options.connectTimeout;
  settings.reconnectBackoff = settings.reconnectBackoffMax = Millis(20);
  settings.rebootstrap = settings.checkCluster = false;
  settings.tls = options.tls;
  settings.bootstrap = options.bootstrapServers;
  return settings;
}

}  // namespace

bool isRefusal(const Error& error) {
  return error.context().find(std::generic_category().message(ECONNREFUSED)) != std::string::npos;
}

PeerClient::PeerClient(const Options& options)
    : settings_(settingsFor(options)), network_(settings_, *options.transport, *options.random, {}) {}

}  // namespace klamm::broker
