#pragma once
// The PLAIN mechanism (RFC 4616).

#include <memory>
#include <string>

#include "security/jaas_config.h"
#include "security/sasl.h"

namespace klamm::security {

[[nodiscard]] std::shared_ptr<const Credential> plainPassword(const std::string& user, const std::string& password);
/// Accepts the users that `jaas` lists as user_NAME="PASSWORD".
[[nodiscard]] std::unique_ptr<ServerMechanism> plainServer(JaasConfig jaas);

}  // namespace klamm::security
