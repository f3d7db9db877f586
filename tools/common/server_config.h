#pragma once
// Reads a node's server.properties for the tools, with the broker's own code.

#include <klamm/admin_types.h>

#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "common/client_config.h"
#include "common/tools.h"
#include "config/node_config.h"

namespace klamm::tools {

/// Sources may compile together, so every tool must write klamm::config for the clients' keys.
namespace config = broker::config;

/// Returns the value, or throws ToolError.
template <class T>
T orThrow(Result<T> result) {
  if (!result) throw ToolError(result.error().context());
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

/// Returns the trimmed value of a key, or nullopt if it is missing or empty.
[[nodiscard]] std::optional<std::string> valueOf(const PropertyMap& properties, std::string_view key);
/// Throws ToolError for an invalid value.
[[nodiscard]] config::BrokerConfig serverConfigOf(const PropertyMap& properties);
/// Returns the addresses at which other nodes reach a controller. Throws ToolError if it has no controller listener.
[[nodiscard]] std::vector<RaftVoterEndpoint> controllerEndpoints(const config::BrokerConfig& node);

}  // namespace klamm::tools
