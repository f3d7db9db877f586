#include "common/server_config.h"

#include "base/text.h"
#include "config/provided_values.h"

namespace klamm::tools {

std::optional<std::string> valueOf(const PropertyMap& properties, std::string_view key) {
  const auto found = properties.find(key);
  const std::string value(found == properties.end() ? "" : trimmed(found->second));
  return value.empty() ? std::nullopt : std::optional(value);
}

config::BrokerConfig serverConfigOf(const PropertyMap& properties) {
  return orThrow(config::makeExpanded(config::BrokerConfig::Entries(properties.begin(), properties.end())));
}

std::vector<RaftVoterEndpoint> controllerEndpoints(const config::BrokerConfig& node) {
  std::vector<RaftVoterEndpoint> endpoints;
  for (const config::Listener& listener : orThrow(config::controllerListenersOf(node))) {
    const config::Address address = listener.advertised.value_or(listener.bound);
    const bool isWildcard = address.host.empty() || address.host == "0.0.0.0" || address.host == "::";
    endpoints.push_back({listener.name, isWildcard ? "localhost" : address.host, address.port});
  }
  if (endpoints.empty())
    throw ToolError(
        "the node has no controller listener: set controller.listener.names=CONTROLLER, and add "
        "CONTROLLER://HOST:PORT to listeners");
  return endpoints;
}

}  // namespace klamm::tools
