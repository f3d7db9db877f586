#pragma once
// Checks a node's settings as a whole, before the node starts.

#include <string>
#include <vector>

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker::config {

/// Checks the rules that span several keys. A mistake that stops Apache Kafka fails here too, unless the broker can
/// work with it. It then adds a line to `warnings`.
[[nodiscard]] Status checkConsistency(const BrokerConfig& config, std::vector<std::string>& warnings);

/// Makes the configuration that a node starts with. Runs checkConsistency() and checkSecurity(), and names the keys
/// without effect in `warnings`.
[[nodiscard]] Result<BrokerConfig> makeChecked(const BrokerConfig::Entries& entries,
                                               std::vector<std::string>& warnings);

}  // namespace klamm::broker::config
