#pragma once
// Makes sure that no setting is ignored in silence. A setting that would protect the cluster is rejected until it
// works. Any other is named in the log.

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker::config {

/// Fails with InvalidConfig if the settings require a protection that the broker lacks. As in Kafka, ssl.* and sasl.*
/// keys mean nothing unless a listener uses that protocol.
[[nodiscard]] Status checkSecurity(const BrokerConfig& config);
/// Adds one line that names all keys without effect, and one line for each key that is unknown or needs another role.
void warnAboutIgnoredKeys(const BrokerConfig& config, std::vector<std::string>& warnings);

/// Returns true if checkSecurity() rejects values of this broker key, with or without a listener prefix.
[[nodiscard]] bool isUnsupportedProtection(std::string_view key);
/// Returns true if a broker key, with or without a listener prefix, controls authentication, authorization or
/// encryption, and the broker reads it only at startup. That excludes a listener's stores.
[[nodiscard]] bool isSecurityKey(std::string_view key);
/// Return true if the user should be told that a topic key, a group key or a dynamic broker key has no effect.
[[nodiscard]] bool isIgnoredTopicKey(std::string_view key);
[[nodiscard]] bool isIgnoredGroupKey(std::string_view key);
[[nodiscard]] bool isIgnoredDynamicKey(std::string_view key);

}  // namespace klamm::broker::config
