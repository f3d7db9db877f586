#pragma once
// The settings of the authorizer.

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker::config {

/// Threading: value type.
struct AuthorizerConfig {
  std::set<std::string, std::less<>> superUsers = {};  ///< such as "User:admin"
  bool allowsIfNoAcl = false;                          ///< allow.everyone.if.no.acl.found
  std::vector<std::string> earlyListeners = {};        ///< these open before the ACLs are loaded
};

/// Returns nothing if authorizer.class.name is empty. Fails with InvalidConfig if it names a class other than Kafka's
/// StandardAuthorizer, or if one of the authorizer's settings is malformed.
[[nodiscard]] Result<std::optional<AuthorizerConfig>> authorizerOf(const BrokerConfig& config);

/// Returns true for the keys that only the authorizer knows. Like Kafka's table, config.def does not list them.
[[nodiscard]] bool isAuthorizerKey(std::string_view key) noexcept;

}  // namespace klamm::broker::config
