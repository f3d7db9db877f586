#pragma once
// A listener's OAUTHBEARER mechanism, with one of Kafka's two validators.

#include <memory>

#include "authentication/mechanisms.h"

namespace klamm::broker::authentication {

/// Blocks while it fetches the keys for signed tokens. Fails if that fails, as Kafka does.
[[nodiscard]] Result<std::unique_ptr<security::ServerMechanism>> makeOAuthBearer(const MechanismInputs& inputs);

}  // namespace klamm::broker::authentication
