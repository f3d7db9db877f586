#include "security/oauth/jwt.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include "base/encoding.h"
#include "base/never_destroyed.h"
#include "base/text.h"
#include "json/json.h"

namespace klamm::security {
namespace {

bool repeatsMember(const JsonTree& json) {
  return json.repeatedItem() != nullptr || std::any_of(json.items.begin(), json.items.end(), repeatsMember);
}

/// Refuses a byte order mark, a repeated member, which parsers resolve differently, and a depth that could exhaust the
/// stack of a recursive one.
bool isStrictJson(std::string_view text) {
  const auto json = JsonTree::parse(text, /*maxDepth=*/64);
  return json && !text.starts_with('\xef') && !repeatsMember(*json);
}

/// Returns the first registered member that has a type which Kafka refuses, or null.
const char* mistypedMemberOf(const Jwt& jwt) {
  constexpr double kMaxSeconds = 9e15;  // its milliseconds fit in 64 bits
  const auto isText = [](const Json& value) { return value.is_null() || value.is_string(); };
  for (const char* name : {"kid", "cty", "x5t", "x5t#S256"})
    if (!isText(memberOf(jwt.header, name))) return name;
  for (const char* name : {"iss", "sub", "jti"})
    if (!isText(memberOf(jwt.claims, name))) return name;
  for (const char* name : {"exp", "nbf", "iat"}) {
    const Json& time = memberOf(jwt.claims, name);
    if (!time.is_null() && !(time.is_number() && std::abs(time.get<double>()) <= kMaxSeconds)) return name;
  }
  const Json& audience = memberOf(jwt.claims, "aud");
  const bool isValid = audience.is_array() ? std::all_of(audience.begin(), audience.end(), isText) : isText(audience);
  return isValid ? nullptr : "aud";
}

}  // namespace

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
  const auto matches = [&](const Json& element) {
    return element.is_string() && element.get_ref<const std::string&>() == wanted;
  };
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

Result<SignedJwt> SignedJwt::parse(std::string_view token) {
  const auto refuse = [](std::string reason) { return fail(ErrorCode::SaslAuthenticationFailed, std::move(reason)); };
  KLAMM_TRY_ASSIGN(Jwt jwt, Jwt::parse(token));
  if (!jwt.isSigned) return refuse("has no signature");
  const std::size_t first = token.find('.');
  const std::size_t second = token.rfind('.');
  const auto signature = fromBase64Url(token.substr(second + 1));
  if (!signature) return refuse("has a signature that is not base64url");
  if (token[second - 1] == '=') return refuse("has padding after its claims");
  for (const std::string_view part : {token.substr(0, first), token.substr(first + 1, second - first - 1)}) {
    if (!isStrictJson(fromBase64Url(part).value_or("")))
      return refuse("has JSON with a repeated member, stray bytes or too many levels");
  }
  if (const char* name = mistypedMemberOf(jwt)) return refuse(fmt::format("has an invalid {}", name));
  if (memberOf(jwt.header, "kid") == "") return refuse("has an invalid kid");
  if (jwt.header.contains("crit")) return refuse("requires an extension of JWS");
  if (const std::string type = lowerCase(textOf(jwt.header, "cty")); type == "jwt" || type == "application/jwt")
    return refuse("claims to contain another token");
  return SignedJwt{std::move(jwt), std::string(token), signature->size()};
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
