#pragma once
// AWS Signature Version 4, for MSK's tokens and for requests to STS. Times are milliseconds since 1970.
// Threading: any thread.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "http/client.h"

namespace klamm::security {

struct AwsCredentials {
  std::string accessKeyId = {};
  std::string secretAccessKey = {};
  std::string sessionToken = {};
  std::optional<std::int64_t> expiresAt = {};
};

/// Returns the OAUTHBEARER token for MSK: a signed URL in base64url that is valid for 15 minutes.
[[nodiscard]] std::string mskToken(const AwsCredentials& credentials, std::string_view region, std::int64_t now);

/// Adds the headers that authenticate a request to STS. Its URL must have no query.
void signStsRequest(HttpRequest& request, const AwsCredentials& credentials, std::string_view region, std::int64_t now);

}  // namespace klamm::security
