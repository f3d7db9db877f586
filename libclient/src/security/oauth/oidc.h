#pragma once
// Tokens from sasl.oauthbearer.token.endpoint.url, as Kafka's OAuthBearerLoginCallbackHandler gets them.

#include <atomic>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "security/oauth/bearer.h"
#include "security/sasl_settings.h"
#include "security/token_endpoint.h"

namespace klamm::security {

struct IssuedToken {
  std::string value = {};
  std::optional<std::chrono::seconds> lifetime = {};
};

/// Asks a token endpoint once. Fails as CredentialSource::obtain() does, and never repeats `secret`.
[[nodiscard]] Result<IssuedToken> requestToken(const HttpRequest& request, std::string_view secret,
                                               const HttpSender& http, const std::atomic<bool>& cancelled);

/// Fails with InvalidClientConfig and a message that says what to set.
[[nodiscard]] Result<std::shared_ptr<const CredentialSource>> oidcTokens(const SaslInputs& inputs,
                                                                         const JaasConfig& jaas, Extensions extensions,
                                                                         TokenDependencies dependencies);

}  // namespace klamm::security
