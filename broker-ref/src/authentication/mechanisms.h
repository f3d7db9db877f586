#pragma once
// Creates the SASL mechanisms of a listener from its settings.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/logging.h"
#include "security/scram.h"

namespace klamm::broker::authentication {

/// Returns a user's stored SCRAM credential. Threading: the loop.
using ScramLookUp = std::function<std::optional<security::ScramCredential>(security::Hash, const std::string& user)>;

struct MechanismInputs {
  std::string mechanism = {};
  /// Tries "listener.name.LISTENER.MECHANISM.KEY", then "listener.name.LISTENER.KEY", then KEY and its default. Valid
  /// only while the mechanism is being made.
  security::LookUp lookUp = {};
  bool hasOwnJaasConfig = false;  ///< sasl.jaas.config has both prefixes, which Kafka requires
  ScramLookUp scramUsers = {};
  const Clock* clock = nullptr;
  Log log = {};
};

/// Runs when the node starts. Fails with a message that says what to set.
[[nodiscard]] Result<std::unique_ptr<security::ServerMechanism>> makeMechanism(const MechanismInputs& inputs);

}  // namespace klamm::broker::authentication
