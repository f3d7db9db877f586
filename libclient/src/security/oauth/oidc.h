#pragma once
// Tokens from sasl.oauthbearer.token.endpoint.url, as Kafka's OAuthBearerLoginCallbackHandler gets them.

#include <memory>

#include "security/http.h"
#include "security/oauth/bearer.h"
#include "security/sasl_settings.h"

namespace klamm::security {

/// Fails with InvalidClientConfig and a message that says what to set.
[[nodiscard]] Result<std::shared_ptr<const CredentialSource>> oidcTokens(const SaslInputs& inputs,
                                                                         const JaasConfig& jaas, Extensions extensions,
                                                                         TokenSeams seams);

}  // namespace klamm::security
