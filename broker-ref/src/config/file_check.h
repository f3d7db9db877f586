#pragma once
// Checks a node's settings, whether they come from its file or from a request.

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker::config {

/// Checks one value of a broker key, which may have a listener's prefix. Accepts unknown keys, which may be a plugin's.
[[nodiscard]] Status checkBrokerValue(std::string_view key, std::string_view value);

/// Checks each value, and the rules that span several keys. A mistake that stops Apache Kafka fails here too, unless
/// the broker can work with it. It then adds a line to `warnings`.
[[nodiscard]] Status checkConsistency(const BrokerConfig& config, std::vector<std::string>& warnings);

/// Makes the configuration that a node starts with. Runs checkConsistency() and checkSecurity(), and names the keys
/// without effect in `warnings`.
[[nodiscard]] Result<BrokerConfig> makeChecked(const BrokerConfig::Entries& entries,
                                               std::vector<std::string>& warnings);

}  // namespace klamm::broker::config
