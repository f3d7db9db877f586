#include "node/quorum_config.h"

#include <algorithm>

#include "config/node_config.h"

namespace klamm::broker {
namespace {

/// Returns true if the bootstrap servers include another node. Apache Kafka's default server.properties lists only the
/// node itself.
[[nodiscard]] bool knowsOthers(const QuorumConfig& quorum) {
  if (quorum.bootstrapServers.size() != 1) return !quorum.bootstrapServers.empty();
  const net::Endpoint& server = quorum.bootstrapServers.front();
  const bool isLoopback = config::isLoopback(server.host);
  if (quorum.ownListeners.empty()) return !isLoopback;
  return std::none_of(quorum.ownListeners.begin(), quorum.ownListeners.end(), [&](const auto& own) {
    return own.port == server.port && (isLoopback || own.host == server.host);
  });
}

}  // namespace

Result<QuorumConfig> QuorumConfig::read(const config::BrokerConfig& config, std::int32_t nodeId,
                                        const std::vector<image::BrokerEndpoint>& controllerEndpoints) {
  QuorumConfig quorum{.isBroker = config::isBroker(config), .isController = config::isController(config)};
  const auto names = config::controllerListenerNamesOf(config);
  quorum.listener = names.empty() ? "CONTROLLER" : names.front();
  for (const image::BrokerEndpoint& own : controllerEndpoints)
    quorum.ownListeners.push_back({own.listener, own.host, own.port});
  KLAMM_TRY_ASSIGN(const auto servers, config::bootstrapServersOf(config));
  for (const config::Address& server : servers) quorum.bootstrapServers.push_back({server.host, server.port});
  KLAMM_TRY_ASSIGN(const auto voters, config::votersOf(config));
  for (const config::Voter& voter : voters)
    quorum.voters.push_back({.id = voter.id, .listeners = {{quorum.listener, voter.address.host, voter.address.port}}});
  if (quorum.isController && quorum.voters.empty() && !knowsOthers(quorum))
    quorum.voters = {{.id = nodeId, .listeners = quorum.ownListeners}};
  // Kafka allows 0, which would make the loop spin.
  const auto time = [](std::int64_t millis) { return Millis(std::max<std::int64_t>(1, millis)); };
  quorum.core = {.self = {.id = nodeId},
                 .electionTimeout = time(config.number("controller.quorum.election.timeout.ms")),
                 .electionBackoffMax = time(config.number("controller.quorum.election.backoff.max.ms")),
                 .fetchTimeout = time(config.number("controller.quorum.fetch.timeout.ms")),
                 .retryBackoff = time(config.number("controller.quorum.retry.backoff.ms")),
                 .bootstrapServers = quorum.bootstrapServers.size(),
                 .isController = quorum.isController};
  quorum.requestTimeout = time(config.number("controller.quorum.request.timeout.ms"));
  return quorum;
}

}  // namespace klamm::broker
