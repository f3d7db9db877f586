#pragma once
// Lets an application provide its own tokens for sasl.mechanism=OAUTHBEARER.

#include <klamm/detail/cxx23.h>

#include <klamm/callback.h>

#include <chrono>
#include <map>
#include <string>

namespace klamm {

/// Threading: value type.
struct OAuthBearerToken {
  std::string value = {};                                ///< the token as the broker expects it, usually a JWT
  std::chrono::system_clock::time_point expiresAt = {};  ///< the client asks for another token before this time
  std::map<std::string, std::string> extensions = {};    ///< SASL extensions (KIP-342), such as logicalCluster
};

/// Returns a fresh token, or throws. A client calls it before its first login and before each token expires. If it
/// throws, the client keeps its current token and calls it again after sasl.login.retry.backoff.ms.
///
/// It runs on a separate thread and may block, but close() waits for it. It must not call the client. Clients that
/// share it may call it at the same time.
using OAuthBearerTokenCallback = Callback<OAuthBearerToken()>;

}  // namespace klamm
