#pragma once
// Decides what `storage format` writes, from its options and the node's server.properties.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/arguments.h"
#include "common/server_config.h"
#include "raft/initial_snapshot.h"

namespace klamm::tools {

/// Parses "id@host:port:directory,...". All voters use `listener`. Throws ToolError for invalid input.
[[nodiscard]] protocol::VotersRecord parseVoters(const std::string& text, const std::string& listener);

/// Which quorum a node is formatted for.
struct QuorumPlan {
  bool isDynamic = false;                             ///< kraft.version 1: the voters are stored in the metadata
  std::optional<protocol::VotersRecord> voters = {};  ///< --standalone, --initial-controllers
};
/// Throws ToolError if the options do not match the node. A standalone controller gets the id `directory`.
[[nodiscard]] QuorumPlan planQuorum(const Arguments& arguments, const config::BrokerConfig& node,
                                    const Uuid& directory);

/// Returns the level of every feature. Throws ToolError for unknown or incompatible levels.
[[nodiscard]] std::map<std::string, std::int16_t, std::less<>> planLevels(const Arguments& arguments, bool isDynamic);

/// Returns the node's directories, sorted and without duplicates.
[[nodiscard]] std::vector<std::string> directoriesOf(const config::BrokerConfig& node);

}  // namespace klamm::tools
