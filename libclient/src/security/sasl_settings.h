#pragma once
// The SASL mechanism and credentials of a client, or of a node that connects to another.

#include <klamm/oauth_bearer.h>

#include <memory>
#include <string>

#include "base/backoff.h"
#include "base/logging.h"
#include "security/jaas_config.h"
#include "security/sasl.h"

namespace klamm::security {

/// When to replace a credential that expires. Threading: value type.
struct RefreshPolicy {
  double windowFactor = 0.8;                                 ///< sasl.login.refresh.window.factor
  double windowJitter = 0.05;                                ///< sasl.login.refresh.window.jitter
  Duration minPeriod = std::chrono::minutes(1);              ///< sasl.login.refresh.min.period.seconds
  Duration buffer = std::chrono::minutes(5);                 ///< sasl.login.refresh.buffer.seconds
  ExponentialBackoff retry = {Millis(100), Millis(10'000)};  ///< sasl.login.retry.backoff.ms and .max.ms
};

/// Threading: immutable.
struct SaslSettings {
  std::string mechanism = {};  ///< the name in the handshake
  std::shared_ptr<const CredentialSource> source = {};
  RefreshPolicy refresh = {};
};

/// What the settings are made from.
struct SaslInputs {
  std::string mechanism = {};  ///< sasl.mechanism
  LookUp lookUp = {};
  OAuthBearerTokenCallback tokenCallback = {};  ///< the application's, if any
  Log log = {};
};

/// Parses sasl.jaas.config. Returns a module without name and options if it is not set.
[[nodiscard]] Result<JaasConfig> jaasOf(const LookUp& lookUp);

}  // namespace klamm::security
