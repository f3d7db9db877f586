#pragma once
// Reads a node's server.properties and directories for the tools.

#include <klamm/admin_types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/client_config.h"

namespace klamm::tools {

/// Listener names are compared in upper case.
[[nodiscard]] std::string upper(std::string text);
/// Returns the trimmed value of a key, or nullopt if it is missing or empty.
[[nodiscard]] std::optional<std::string> valueOf(const PropertyMap& properties, std::string_view key);
/// Returns whether process.roles contains `role`.
[[nodiscard]] bool hasRole(const PropertyMap& properties, std::string_view role);

/// Returns metadata.log.dir, or else the first entry of log.dirs. Returns an empty string if neither is set.
[[nodiscard]] std::string metadataDirectory(const PropertyMap& properties);

/// Returns the endpoints of controller.listener.names, from advertised.listeners or else from listeners. Throws
/// ToolError for a name that is in neither.
[[nodiscard]] std::vector<RaftVoterEndpoint> controllerEndpoints(const PropertyMap& properties);

}  // namespace klamm::tools
