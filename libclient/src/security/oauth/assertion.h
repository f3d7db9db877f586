#pragma once
// The signed JWTs with which a client proves its identity to a token endpoint (RFC 7523).

#include <cstdint>
#include <string>

#include "security/sasl.h"

namespace klamm::security {

/// The sasl.oauthbearer.assertion.* keys. Threading: value type.
struct AssertionSettings {
  std::string file = {};  ///< has a finished assertion; if set, the other fields are unused
  std::string algorithm = {};
  std::string keyFile = {};
  std::string passphrase = {};
  std::string templateFile = {};
  std::string audience = {};
  std::string issuer = {};
  std::string subject = {};
  std::int64_t lifetimeSeconds = 0;
  std::int64_t backdatedSeconds = 0;
  bool hasId = false;

  [[nodiscard]] static AssertionSettings from(const LookUp& lookUp);
};

/// Returns an assertion for the time `now`, in milliseconds since 1970. Reads the files again, so that they can be
/// replaced. Fails with `code`.
[[nodiscard]] Result<std::string> makeAssertion(const AssertionSettings& settings, std::int64_t now, ErrorCode code);

}  // namespace klamm::security
