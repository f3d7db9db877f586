#include "node/peer_client.h"

#include <fmt/format.h>

#include <cerrno>
#include <system_error>

namespace klamm::broker {
namespace {

[[nodiscard]] client::ClientSettings settingsFor(const PeerClient::Options& options) {
  client::ClientSettings settings;
  settings.clientId = fmt::format("node-{}", options.nodeId);
  settings.requestTimeout = settings.connectionSetupTimeout = settings.connectionSetupTimeoutMax =
      options.connectTimeout;
  settings.reconnectBackoff = settings.reconnectBackoffMax = Millis(20);
  settings.rebootstrap = settings.checkCluster = false;
  settings.tls = options.tls;
  settings.bootstrap = options.bootstrapServers;
  return settings;
}

[[nodiscard]] Error cutError() { return {ErrorCode::NetworkException, "the link is cut"}; }

}  // namespace

bool isRefusal(const Error& error) {
  return error.context().find(std::generic_category().message(ECONNREFUSED)) != std::string::npos;
}

PeerClient::PeerClient(const Options& options)
    : settings_(settingsFor(options)), network_(settings_, *options.transport, *options.random, {}) {}

void PeerClient::submit(std::int32_t node, client::Channel channel, std::unique_ptr<client::Call> call) {
  if (!isCut(node)) return network_.submit(node, channel, std::move(call));
  net::Loop& loop = network_.loop();
  (void)loop.schedule(loop.now() + Millis(100), [call = std::move(call)] { call->fail(cutError()); });
}

void PeerClient::cut(std::int32_t node) {
  cut_.insert(node);
  for (std::size_t channel = 0; channel < client::kChannels; ++channel)
    network_.disconnect(node, static_cast<client::Channel>(channel), cutError());
}

}  // namespace klamm::broker
