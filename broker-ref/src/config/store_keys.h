#pragma once
// The settings of key stores and trust stores, which can change while the broker runs.

#include <algorithm>
#include <string_view>

#include "config/broker_config.h"

namespace klamm::broker::config {

/// Ignores a listener's prefix.
[[nodiscard]] inline bool isStoreKey(std::string_view key) {
  constexpr std::string_view kKeys[] = {"ssl.key.password",        "ssl.keystore.certificate.chain",
                                        "ssl.keystore.key",        "ssl.keystore.location",
                                        "ssl.keystore.password",   "ssl.keystore.type",
                                        "ssl.truststore.location", "ssl.truststore.certificates",
                                        "ssl.truststore.password", "ssl.truststore.type"};
  const ScopedKey scoped = scopeOf(key);
  return scoped.mechanism.empty() && std::find(std::begin(kKeys), std::end(kKeys), scoped.key) != std::end(kKeys);
}

/// As in Kafka, a store can change only for one listener: "listener.name.NAME.ssl.keystore.location".
[[nodiscard]] inline bool isReloadableKey(std::string_view key) {
  return isStoreKey(key) && !scopeOf(key).listener.empty();
}

}  // namespace klamm::broker::config
