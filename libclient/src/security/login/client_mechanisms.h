#pragma once
// Chooses a client's mechanism and its source of credentials from Kafka's sasl.* keys.

#include <memory>

#include "security/sasl_settings.h"

namespace klamm::security {

/// Contacts nobody. Fails with InvalidClientConfig and a message that says what to set.
[[nodiscard]] Result<std::shared_ptr<const SaslSettings>> saslSettings(const SaslInputs& inputs);

}  // namespace klamm::security
