#pragma once
// JSON Web Tokens (RFC 7519), without the check of their signatures. Threading: any thread.
//
//     base64url(header) . base64url(claims) . base64url(signature)

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "json/json.h"
#include "security/sasl.h"

namespace klamm::security {

/// nlohmann::json would not do: its destructor allocates, and so aborts the process when memory is short.
using Json = JsonTree;

/// Returns null unless `text` is a JSON object.
[[nodiscard]] Json parseObject(std::string_view text);
/// Returns an object's member, or null.
[[nodiscard]] const Json& memberOf(const Json& object, std::string_view name);
/// Returns an object's member if it is a string, and otherwise "".
[[nodiscard]] std::string textOf(const Json& object, std::string_view name);
/// Returns true if `value` is the string `wanted`, or an array that contains it.
[[nodiscard]] bool isOrContains(const Json& value, std::string_view wanted);
/// Adds a member to an object, or replaces it.
void setMember(Json& object, std::string_view name, Json value);
[[nodiscard]] Json stringValue(std::string_view text);
/// Returns a number that prints as `digits`.
[[nodiscard]] Json numberValue(std::string_view digits);

/// Its errors have the code SaslAuthenticationFailed, complete the sentence "the token ...", and never quote the token.
struct Jwt {
  Json header;
  Json claims;
  bool isSigned = false;

  [[nodiscard]] static Result<Jwt> parse(std::string_view token);

  /// Returns a claim such as "exp" in milliseconds since 1970, or nullopt unless it is a number. The year is limited to
  /// 2100, so that durations cannot overflow.
  [[nodiscard]] std::optional<std::int64_t> time(std::string_view claim) const;
  /// Returns the user and the expiry. Fails if one is missing.
  [[nodiscard]] Result<Identity> identity(std::string_view subjectClaim) const;
  /// Fails if a scope is blank or repeated, as Kafka's validators do.
  [[nodiscard]] Status checkScopes(std::string_view scopeClaim) const;
};

/// A stranger's token that is safe to pass to a library, which will read it as we do. Its signature is not checked yet.
struct SignedJwt : Jwt {
  std::string text;
  std::size_t signatureBytes = 0;

  /// Also fails if the signature is missing or is not base64url, if the JSON repeats a member or is nested deeply, if a
  /// registered member has the wrong type, or if the token needs a feature that we lack.
  [[nodiscard]] static Result<SignedJwt> parse(std::string_view token);
};

/// Returns a token's first two parts, which the signature covers.
[[nodiscard]] std::string signedPartOf(const Json& header, const Json& claims);

}  // namespace klamm::security
