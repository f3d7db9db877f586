#pragma once
// A node without a quorum is a cluster of its own. Settings for ZooKeeper or for Bitnami's image name no quorum that
// klamm-broker reads, so several such nodes would all look healthy and share no records.

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker {

/// Fails if the node has such settings and no quorum. With `usesVariables`, the error names variables instead of keys.
[[nodiscard]] Status refuseForeignQuorum(const config::BrokerConfig& config, bool usesVariables);

}  // namespace klamm::broker
