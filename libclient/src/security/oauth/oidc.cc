#include "security/oauth/oidc.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/encoding.h"
#include "base/format.h"
#include "base/peer_text.h"
#include "base/read_text.h"
#include "base/text.h"
#include "base/url.h"
#include "security/oauth/assertion.h"
#include "security/oauth/jwt.h"
#include "security/oauth/settings.h"

namespace klamm::security {
namespace {

constexpr std::string_view kEndpointKey = "sasl.oauthbearer.token.endpoint.url";

/// How to ask an endpoint for a token.
struct Grant {
  HttpRequest request = {};
  std::string secret = {};                          ///< in the request's headers
  std::optional<AssertionSettings> assertion = {};  ///< a fresh one is appended to the request's body
};

struct OidcSettings {
  std::string url = {};
  std::optional<Grant> grant = {};  ///< not set for a file
  std::string subjectClaim = {};
  std::string scopeClaim = {};
  Extensions extensions = {};
};

/// Returns the error of RFC 6749, or Okta's. Omits a text that repeats the secret.
std::string refusalIn(const Json& body, std::string_view secret) {
  std::string text;
  for (const char* name : {"error", "error_description", "errorCode", "errorSummary"}) {
    const std::string part = textOf(body, name);
    if (!part.empty() && part.find(secret) == std::string::npos) text += ": " + printableText(part);
  }
  return text;
}

class OidcTokens final : public CredentialSource {
 public:
  OidcTokens(OidcSettings settings, TokenDependencies dependencies)
      : settings_(std::move(settings)), dependencies_(std::move(dependencies)) {}
  Blocking obtainBlocks() const noexcept override { return Blocking::Awaited; }

  Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>& cancelled) const override {
    KLAMM_TRY_ASSIGN(const std::string text,
                     settings_.grant ? request(*settings_.grant, cancelled)
                                     : readText(*pathOfFileUrl(settings_.url), ErrorCode::NetworkException));
    const std::string token(trimmed(text));
    const auto expiresAt = expiryOf(token);
    if (expiresAt) return bearerCredential(token, *expiresAt, settings_.extensions);
    return fail(expiresAt.error().code(),
                formatted("the token from {} {}", printableUrl(settings_.url), expiresAt.error().context()));
  }

 private:
  Result<std::string> request(Grant grant, const std::atomic<bool>& cancelled) const {
    if (grant.assertion) {
      KLAMM_TRY_ASSIGN(grant.secret,
                       makeAssertion(*grant.assertion, dependencies_.clock->wallMillis(), ErrorCode::NetworkException));
      grant.request.body += urlEncoded(grant.secret);
    }
    KLAMM_TRY_ASSIGN(IssuedToken token, requestToken(grant.request, grant.secret, dependencies_.http, cancelled));
    return std::move(token.value);
  }

  Result<std::int64_t> expiryOf(std::string_view token) const {
    KLAMM_TRY_ASSIGN(const Jwt jwt, Jwt::parse(token));
    KLAMM_TRY(jwt.checkScopes(settings_.scopeClaim));
    KLAMM_TRY_ASSIGN(const Identity identity, jwt.identity(settings_.subjectClaim));
    return *identity.expiresAt;
  }

  const OidcSettings settings_;
  const TokenDependencies dependencies_;
};

Result<HttpRequest> tokenRequest(const SaslInputs& inputs, const JaasConfig& jaas, const std::string& url) {
  KLAMM_TRY_ASSIGN(HttpRequest request, requestFor(kEndpointKey, url, jaas, inputs.log));
  const auto timeout = [&](std::string_view key, Millis fallback) {
    const std::int64_t millis = numberOf(inputs.lookUp, key, fallback.count());
    return millis > 0 ? Millis(millis) : Millis(INT32_MAX);  // as in Java, 0 is no limit
  };
  request.method = "POST";
  request.headers = {"Accept: application/json", "Cache-Control: no-cache",
                     "Content-Type: application/x-www-form-urlencoded"};
  request.connectTimeout = timeout("sasl.login.connect.timeout.ms", request.connectTimeout);
  request.readTimeout = timeout("sasl.login.read.timeout.ms", request.readTimeout);
  return request;
}

/// Chooses as Kafka does: an assertion if one is configured, and otherwise the secret.
Result<Grant> grantOf(const SaslInputs& inputs, const JaasConfig& jaas, HttpRequest request, bool isJwtBearer) {
  const auto keyOrOption = [&](std::string_view key, std::string_view option) {
    return settingOf(inputs.lookUp, key, trimmed(jaas.option(option).value_or("")));
  };
  const auto field = [](std::string_view name, const std::string& value) {
    return value.empty() ? std::string() : formatted("&{}={}", name, value);
  };
  const std::string id = keyOrOption("sasl.oauthbearer.client.credentials.client.id", "clientId");
  const std::string secret = keyOrOption("sasl.oauthbearer.client.credentials.client.secret", "clientSecret");
  const std::string scope = keyOrOption("sasl.oauthbearer.scope", "scope");
  AssertionSettings assertion = AssertionSettings::from(inputs.lookUp);
  if (isJwtBearer || !assertion.file.empty() || !assertion.issuer.empty()) {
    KLAMM_TRY(makeAssertion(assertion, 0, ErrorCode::InvalidClientConfig));
    request.body =
        isJwtBearer ? formatted("grant_type={}{}&assertion=", urlEncoded("urn:ietf:params:oauth:grant-type:jwt-bearer"),
                                field("scope", urlEncoded(scope)))
                    : formatted("grant_type=client_credentials{}{}&client_assertion_type={}&client_assertion=",
                                field("client_id", urlEncoded(id)), field("scope", urlEncoded(scope)),
                                urlEncoded("urn:ietf:params:oauth:client-assertion-type:jwt-bearer"));
    return Grant{std::move(request), {}, std::move(assertion)};
  }
  if (id.empty() || secret.empty()) {
    return fail(ErrorCode::InvalidClientConfig,
                "the token endpoint needs sasl.oauthbearer.client.credentials.client.id and .secret, or clientId and "
                "clientSecret in sasl.jaas.config");
  }
  // By default Kafka does not encode even the scope, and configurations use that to add fields.
  const bool encodes = isEnabled(inputs.lookUp, "sasl.oauthbearer.header.urlencode");
  const auto encoded = [&](const std::string& text) { return encodes ? urlEncoded(text) : text; };
  request.headers.push_back("Authorization: Basic " + toBase64(encoded(id) + ':' + encoded(secret)));
  request.body = "grant_type=client_credentials" + field("scope", encoded(scope));
  return Grant{std::move(request), secret};
}

}  // namespace

Result<IssuedToken> requestToken(const HttpRequest& request, std::string_view secret, const HttpSender& http,
                                 const std::atomic<bool>& cancelled) {
  KLAMM_TRY_ASSIGN(const HttpResponse response, http(request, cancelled));
  const Json body = parseObject(response.body);
  const std::string endpoint = "the token endpoint " + printableUrl(request.url);
  if (!response.succeeded()) {
    return fail(errorCodeOf(response),
                formatted("{} responded with status {}{}", endpoint, response.status, refusalIn(body, secret)));
  }
  std::optional<std::chrono::seconds> lifetime;
  if (const auto seconds = parseDecimal<std::uint64_t>(memberOf(body, "expires_in").text))  // a number or a string
    lifetime.emplace(std::min<std::uint64_t>(*seconds, INT32_MAX));
  for (const char* name : {"access_token", "id_token"}) {
    if (std::string token = textOf(body, name); !token.empty()) return IssuedToken{std::move(token), lifetime};
  }
  return fail(ErrorCode::NetworkException, endpoint + " responded without an access_token");
}

Result<std::shared_ptr<const CredentialSource>> oidcTokens(const SaslInputs& inputs, const JaasConfig& jaas,
                                                           Extensions extensions, TokenDependencies dependencies) {
  KLAMM_TRY_ASSIGN(const std::string_view retriever,
                   builtInClass(inputs.lookUp, "sasl.oauthbearer.jwt.retriever.class",
                                {"DefaultJwtRetriever", "ClientCredentialsJwtRetriever", "JwtBearerJwtRetriever",
                                 "FileJwtRetriever"},
                                "remove it, or set a token callback"));
  KLAMM_TRY(builtInClass(inputs.lookUp, "sasl.oauthbearer.jwt.validator.class",
                         {"DefaultJwtValidator", "ClientJwtValidator", "BrokerJwtValidator"}, "remove it"));
  OidcSettings settings{.url = settingOf(inputs.lookUp, kEndpointKey),
                        .grant = std::nullopt,
                        .subjectClaim = settingOf(inputs.lookUp, "sasl.oauthbearer.sub.claim.name", "sub"),
                        .scopeClaim = settingOf(inputs.lookUp, "sasl.oauthbearer.scope.claim.name", "scope"),
                        .extensions = std::move(extensions)};
  const auto path = pathOfFileUrl(settings.url);
  const bool isDefault = retriever.empty() || retriever == "DefaultJwtRetriever";
  if (!isDefault && path.has_value() != (retriever == "FileJwtRetriever")) {
    return fail(ErrorCode::InvalidClientConfig,
                formatted("{} needs {} URL in {}", retriever, path ? "an https:" : "a file:", kEndpointKey));
  }
  if (path) {
    KLAMM_TRY(readText(*path, ErrorCode::InvalidClientConfig));
  } else {
    KLAMM_TRY_ASSIGN(HttpRequest request, tokenRequest(inputs, jaas, settings.url));
    KLAMM_TRY_ASSIGN(settings.grant, grantOf(inputs, jaas, std::move(request), retriever == "JwtBearerJwtRetriever"));
  }
  return std::make_shared<OidcTokens>(std::move(settings), std::move(dependencies));
}

}  // namespace klamm::security
