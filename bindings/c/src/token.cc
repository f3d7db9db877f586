// The application's callback for OAUTHBEARER tokens.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include "config.h"
#include "error.h"

/// Implements klamm_oauth_bearer_token_t. Threading: one thread at a time.
struct klamm_oauth_bearer_token : klamm::c::Handle<klamm::c::HandleKind::Token> {
  klamm::OAuthBearerToken token = {};
  std::optional<std::string> failure = "it did not call klamm_oauth_bearer_token_set()";
};

using namespace klamm;

int32_t klamm_config_set_oauth_bearer_token_callback(klamm_config_t* config, klamm_oauth_bearer_token_fn callback,
                                                     void* user, klamm_error_t** error) {
  return c::guarded(config, error, [&]() -> Status {
    const auto call = [callback, user] {
      klamm_oauth_bearer_token result;
      callback(&result, user);
      if (result.failure) throw std::runtime_error(*result.failure);
      return std::move(result.token);
    };
    config->config.setOAuthBearerTokenCallback(callback == nullptr ? OAuthBearerTokenCallback() : call);
    return {};
  });
}

int32_t klamm_oauth_bearer_token_set(klamm_oauth_bearer_token_t* token, const char* value, int64_t expires_at,
                                     klamm_error_t** error) {
  return c::guarded(token, error, [&]() -> Status {
    if (value == nullptr) return c::illegalArgument("value is NULL");
    if (expires_at <= 0) return c::illegalArgument("expires_at must be positive");
    constexpr Millis kLatest = std::chrono::duration_cast<Millis>(std::chrono::system_clock::duration::max());
    token->token.value = value;
    token->token.expiresAt = std::chrono::system_clock::time_point(std::min(Millis(expires_at), kLatest));
    token->failure.reset();
    return {};
  });
}

int32_t klamm_oauth_bearer_token_set_extension(klamm_oauth_bearer_token_t* token, const char* name, const char* value,
                                               klamm_error_t** error) {
  return c::guarded(token, error, [&]() -> Status {
    if (name == nullptr || value == nullptr) return c::illegalArgument("name or value is NULL");
    token->token.extensions.insert_or_assign(name, value);
    return {};
  });
}

int32_t klamm_oauth_bearer_token_set_failure(klamm_oauth_bearer_token_t* token, const char* message,
                                             klamm_error_t** error) {
  return c::guarded(token, error, [&]() -> Status {
    if (message == nullptr) return c::illegalArgument("the message is NULL");
    token->failure = message;
    return {};
  });
}
