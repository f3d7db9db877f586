#include "security/oauth/jwt.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "base/never_destroyed.h"
#include "base/text.h"
#include "security/crypto.h"

namespace klamm::security {

Json parseObject(std::string_view text) {
  Json value = Json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (!value.is_object()) return {};
  return value;
}

const Json& memberOf(const Json& object, std::string_view name) {
  static NeverDestroyed<Json> null;
  const auto member = object.find(std::string(name));
  return member == object.end() ? *null : *member;
}

std::string textOf(const Json& object, std::string_view name) {
  const Json& member = memberOf(object, name);
  return member.is_string() ? member.get<std::string>() : std::string();
}

bool isOrContains(const Json& value, std::string_view wanted) {
  const auto matches = [&](const Json& one) { return one.is_string() && one.get_ref<const std::string&>() == wanted; };
  return value.is_array() ? std::any_of(value.begin(), value.end(), matches) : matches(value);
}

Result<Jwt> Jwt::parse(std::string_view token) {
  // Parsed JSON can take fifty times its size, and a broker parses it before it knows the sender.
  if (token.size() > std::size_t{64} * 1024) return fail(ErrorCode::SaslAuthenticationFailed, "is larger than 64 KiB");
  if (std::count(token.begin(), token.end(), '.') != 2)
    return fail(ErrorCode::SaslAuthenticationFailed, "is not a JWT, which has three parts");
  const std::size_t first = token.find('.');
  const std::size_t second = token.rfind('.');
  const auto decoded = [](std::string_view part) { return parseObject(fromBase64Url(part).value_or("")); };
  Jwt jwt{decoded(token.substr(0, first)), decoded(token.substr(first + 1, second - first - 1)), !token.ends_with('.')};
  if (jwt.header.is_null() || jwt.claims.is_null())
    return fail(ErrorCode::SaslAuthenticationFailed, "is not a JWT, whose parts are JSON objects in base64url");
  return jwt;
}

std::optional<std::int64_t> Jwt::time(std::string_view claim) const {
  constexpr double kYear2100 = 4'102'444'800;
  const Json& seconds = memberOf(claims, claim);
  if (!seconds.is_number()) return std::nullopt;
  return std::llround(std::clamp(seconds.get<double>(), -1.0, kYear2100) * 1000);
}

Result<Identity> Jwt::identity(std::string_view subjectClaim) const {
  Identity identity{std::string(trimmed(textOf(claims, subjectClaim))), time("exp")};
  if (identity.expiresAt.value_or(-1) < 0) return fail(ErrorCode::SaslAuthenticationFailed, "has no exp claim");
  if (identity.name.empty())
    return fail(ErrorCode::SaslAuthenticationFailed, fmt::format("has no {} claim", subjectClaim));
  return identity;
}

Status Jwt::checkScopes(std::string_view scopeClaim) const {
  const Json& scopes = memberOf(claims, scopeClaim);
  if (!scopes.is_string() && !scopes.is_array()) return {};
  std::set<std::string_view> seen = {""};
  for (const Json& scope : scopes) {  // a string is its own only element
    if (!scope.is_string() || !seen.insert(trimmed(scope.get_ref<const std::string&>())).second) {
      return fail(ErrorCode::SaslAuthenticationFailed,
                  fmt::format("has an empty or repeated value in its {} claim", scopeClaim));
    }
  }
  return {};
}

std::string signedPartOf(const Json& header, const Json& claims) {
  const auto encoded = [](const Json& part) {
    return toBase64Url(part.dump(-1, ' ', false, Json::error_handler_t::replace));
  };
  return encoded(header) + '.' + encoded(claims);
}

}  // namespace klamm::security
