#pragma once
// The messages of OAUTHBEARER (RFC 7628). ^A is the byte 1.
//
//     client  n,[a=USER],^Aauth=Bearer TOKEN^A[NAME=VALUE^A...]^A
//     broker  nothing if it accepts the token; otherwise {"status":"invalid_token"}
//     client  ^A, to which the broker responds with an error

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/logging.h"
#include "security/sasl.h"

namespace klamm::security {

/// SASL extensions (KIP-342) by name.
using Extensions = std::map<std::string, std::string>;

/// Fails with `code` unless the extensions fit the message's syntax.
[[nodiscard]] Status checkExtensions(const Extensions& extensions, ErrorCode code);

/// Starts a login. The token and the extensions must be valid.
[[nodiscard]] std::unique_ptr<SaslClient> bearerLogin(std::string_view token, const Extensions& extensions);
/// Fails with SaslAuthenticationFailed if the token or the extensions do not fit the message's syntax.
[[nodiscard]] Result<std::shared_ptr<const Credential>> bearerCredential(std::string token, std::int64_t expiresAt,
                                                                         Extensions extensions);

/// Decides whether a broker accepts a token. Threading: the broker's loop.
class TokenValidator {
 public:
  struct Refusal {
    std::string reason = {};        ///< for the broker's log only; completes "the token ..."
    std::string missingScope = {};  ///< set if the token is valid but lacks this scope
  };
  virtual ~TokenValidator() = default;
  [[nodiscard]] virtual std::expected<Identity, Refusal> validate(std::string_view token) = 0;
};

[[nodiscard]] std::unique_ptr<ServerMechanism> bearerServer(std::unique_ptr<TokenValidator> validator, Log log);

}  // namespace klamm::security
