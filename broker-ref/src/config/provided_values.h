#pragma once
// Config providers in a node's own file. BrokerConfig::make() never expands a variable, because it also takes the
// values of AlterConfigs.

#include <string>
#include <string_view>
#include <vector>

#include "config/broker_config.h"

namespace klamm::broker::config {

/// Like BrokerConfig::make(), but first replaces the variables. Only for the entries that a node starts with.
[[nodiscard]] Result<BrokerConfig> makeExpanded(const BrokerConfig::Entries& entries,
                                                std::vector<std::string>& warnings);
[[nodiscard]] Result<BrokerConfig> makeExpanded(const BrokerConfig::Entries& entries);

/// Returns true if the value of `key` came from a provider, and therefore must not be shown.
[[nodiscard]] bool isExpanded(const BrokerConfig& config, std::string_view key);

}  // namespace klamm::broker::config
