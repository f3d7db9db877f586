#include "security/oauth/jwt.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <set>
#include <span>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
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

/// Any value but an array is its own only element.
std::span<const Json> elementsOf(const Json& value) {
  return value.type == Json::Type::Array ? std::span<const Json>(value.items) : std::span<const Json>(&value, 1);
}

/// Returns the texts of the header and the claims. One that is not base64url is empty.
Result<std::array<std::string, 2>> decodedPartsOf(std::string_view token) {
  // Parsed JSON can take fifty times its size, and a broker parses it before it knows the sender.
  if (token.size() > std::size_t{64} * 1024) return fail(ErrorCode::SaslAuthenticationFailed, "is larger than 64 KiB");
  if (std::count(token.begin(), token.end(), '.') != 2)
    return fail(ErrorCode::SaslAuthenticationFailed, "is not a JWT, which has three parts");
  const std::size_t first = token.find('.');
  const std::size_t second = token.rfind('.');
  return std::array{fromBase64Url(token.substr(0, first)).value_or(""),
                    fromBase64Url(token.substr(first + 1, second - first - 1)).value_or("")};
}

/// Returns the first registered member that has a type which Kafka refuses, or null.
const char* mistypedMemberOf(const Jwt& jwt) {
  constexpr double kMaxSeconds = 9e15;  // its milliseconds fit in 64 bits
  const auto isText = [](const Json& value) {
    return value.type == Json::Type::Null || value.type == Json::Type::String;
  };
  for (const char* name : {"kid", "cty", "x5t", "x5t#S256"})
    if (!isText(memberOf(jwt.header, name))) return name;
  for (const char* name : {"iss", "sub", "jti"})
    if (!isText(memberOf(jwt.claims, name))) return name;
  for (const char* name : {"exp", "nbf", "iat"}) {
    const Json& time = memberOf(jwt.claims, name);
    if (time.type != Json::Type::Null && !(time.type == Json::Type::Number && std::abs(time.number) <= kMaxSeconds))
      return name;
  }
  return std::ranges::all_of(elementsOf(memberOf(jwt.claims, "aud")), isText) ? nullptr : "aud";
}

}  // namespace

Json parseObject(std::string_view text) {
  Json value = Json::parse(text).value_or(Json());
  if (value.type != Json::Type::Object) return {};
  return value;
}

const Json& memberOf(const Json& object, std::string_view name) {
  static NeverDestroyed<Json> null;
  const Json* member = object.find(name);
  return member == nullptr ? *null : *member;
}

std::string textOf(const Json& object, std::string_view name) {
  const Json& member = memberOf(object, name);
  return member.type == Json::Type::String ? member.text : std::string();
}

bool isOrContains(const Json& value, std::string_view wanted) {
  const auto matches = [&](const Json& element) {
    return element.type == Json::Type::String && element.text == wanted;
  };
  return std::ranges::any_of(elementsOf(value), matches);
}

void setMember(Json& object, std::string_view name, Json value) {
  value.key = name;
  std::erase_if(object.items, [&](const Json& member) { return member.key == value.key; });
  object.items.push_back(std::move(value));
}

Json stringValue(std::string_view text) { return {.type = Json::Type::String, .text = std::string(text)}; }

Json numberValue(std::string_view digits) { return Json::parse(digits).value_or(Json{.text = "null"}); }

Result<Jwt> Jwt::parse(std::string_view token) {
  KLAMM_TRY_ASSIGN(const auto parts, decodedPartsOf(token));
  Jwt jwt{parseObject(parts[0]), parseObject(parts[1]), !token.ends_with('.')};
  if (jwt.header.type == Json::Type::Null || jwt.claims.type == Json::Type::Null)
    return fail(ErrorCode::SaslAuthenticationFailed, "is not a JWT, whose parts are JSON objects in base64url");
  return jwt;
}

Result<SignedJwt> SignedJwt::parse(std::string_view token) {
  const auto refuse = [](std::string reason) { return fail(ErrorCode::SaslAuthenticationFailed, std::move(reason)); };
  KLAMM_TRY_ASSIGN(const auto parts, decodedPartsOf(token));
  for (const std::string& part : parts) {
    if (!part.empty() && !isStrictJson(part))
      return refuse("has JSON with a repeated member, stray bytes or too many levels");
  }
  KLAMM_TRY_ASSIGN(Jwt jwt, Jwt::parse(token));
  if (!jwt.isSigned) return refuse("has no signature");
  const std::size_t second = token.rfind('.');
  const auto signature = fromBase64Url(token.substr(second + 1));
  if (!signature) return refuse("has a signature that is not base64url");
  if (token[second - 1] == '=') return refuse("has padding after its claims");
  if (const char* name = mistypedMemberOf(jwt)) return refuse(formatted("has an invalid {}", name));
  if (isOrContains(memberOf(jwt.header, "kid"), "")) return refuse("has an invalid kid");
  if (jwt.header.find("crit") != nullptr) return refuse("requires an extension of JWS");
  if (const std::string type = lowerCase(textOf(jwt.header, "cty")); type == "jwt" || type == "application/jwt")
    return refuse("claims to contain another token");
  return SignedJwt{std::move(jwt), std::string(token), signature->size()};
}

std::optional<std::int64_t> Jwt::time(std::string_view claim) const {
  constexpr double kYear2100 = 4'102'444'800;
  const Json& seconds = memberOf(claims, claim);
  if (seconds.type != Json::Type::Number) return std::nullopt;
  return std::llround(std::clamp(seconds.number, -1.0, kYear2100) * 1000);
}

Result<Identity> Jwt::identity(std::string_view subjectClaim) const {
  Identity identity{std::string(trimmed(textOf(claims, subjectClaim))), time("exp")};
  if (identity.expiresAt.value_or(-1) < 0) return fail(ErrorCode::SaslAuthenticationFailed, "has no exp claim");
  if (identity.name.empty())
    return fail(ErrorCode::SaslAuthenticationFailed, formatted("has no {} claim", subjectClaim));
  return identity;
}

Status Jwt::checkScopes(std::string_view scopeClaim) const {
  const Json& scopes = memberOf(claims, scopeClaim);
  if (scopes.type != Json::Type::String && scopes.type != Json::Type::Array) return {};
  std::set<std::string_view> seen = {""};
  for (const Json& scope : elementsOf(scopes)) {
    if (scope.type != Json::Type::String || !seen.insert(trimmed(scope.text)).second) {
      return fail(ErrorCode::SaslAuthenticationFailed,
                  formatted("has an empty or repeated value in its {} claim", scopeClaim));
    }
  }
  return {};
}

std::string signedPartOf(const Json& header, const Json& claims) {
  const auto encoded = [](const Json& part) {
    std::string text;
    part.print(text, /*sortKeys=*/true);
    return toBase64Url(text);
  };
  return encoded(header) + '.' + encoded(claims);
}

}  // namespace klamm::security
