#pragma once
// The URLs and files that tokens, keys and credentials come from.

#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/logging.h"
#include "http/client.h"
#include "security/jaas_config.h"

namespace klamm::security {

/// The services that a token source uses, which tests replace. The clock must outlive the source. Threading: value
/// type.
struct TokenDependencies {
  const Clock* clock = &systemClock();
  HttpSender http = sendHttp;
};

/// Returns a GET request for `url`, the value of `key`. The ssl.* options in `jaas` apply to HTTPS. Fails with
/// InvalidClientConfig if the URL or the options are invalid, or if libcurl is missing.
[[nodiscard]] Result<HttpRequest> requestFor(std::string_view key, const std::string& url, const JaasConfig& jaas,
                                             const Log& log);

/// Returns NetworkException if a retry may succeed, and otherwise SaslAuthenticationFailed.
[[nodiscard]] ErrorCode errorCodeOf(const HttpResponse& response) noexcept;
/// Returns nullopt unless `url` starts with "file:".
[[nodiscard]] std::optional<std::string> pathOfFileUrl(std::string_view url);

}  // namespace klamm::security
