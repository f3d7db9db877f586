#pragma once
// Reads a node's settings from KAFKA_* variables, by the rules of the apache/kafka container image. Only
// `klamm-broker --from-env` does this: outside a container, such variables usually belong to other programs.

#include <string>
#include <vector>

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker {

/// Appends the variables' settings and `overrides` to `entries`, and puts the image's defaults before them. `variables`
/// has the form of `environ`. Names the variables without effect in `warnings`. Fails if a file that a variable names
/// cannot be read.
[[nodiscard]] Status addEnvironment(const char* const* variables, const config::BrokerConfig::Entries& overrides,
                                    config::BrokerConfig::Entries& entries, std::vector<std::string>& warnings);

/// Returns CLUSTER_ID, or else the image's default.
[[nodiscard]] std::string clusterIdOfEnvironment();

}  // namespace klamm::broker
