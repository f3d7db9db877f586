#include "authentication/oauth.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <sstream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "authentication/key_refresher.h"
#include "base/format.h"
#include "base/read_text.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "base/url.h"
#include "security/oauth/bearer.h"
#include "security/oauth/jwt.h"
#include "security/oauth/settings.h"
#include "security/sasl_settings.h"
#include "security/token_endpoint.h"

namespace klamm::broker::authentication {
namespace {

using security::Identity;
using security::Jwt;
using security::settingOf;
using MadeValidator = Result<std::unique_ptr<security::TokenValidator>>;

constexpr std::string_view kJwksKey = "sasl.oauthbearer.jwks.endpoint.url";

std::unexpected<Error> refuseToken(std::string reason) {
  return fail(ErrorCode::SaslAuthenticationFailed, std::move(reason));
}

/// What both validators need to know about claims.
struct ClaimRules {
  std::string subject;
  std::string scope;
  std::int64_t skewMillis = 0;

  /// Checks the expiry, and the claim `start` if the token has it.
  [[nodiscard]] Result<Identity> identityAt(std::int64_t now, const Jwt& jwt, std::string_view start) const {
    KLAMM_TRY_ASSIGN(Identity identity, jwt.identity(subject));
    if (now - skewMillis >= *identity.expiresAt) return refuseToken("has expired");
    if (security::memberOf(jwt.claims, start).type != security::Json::Type::Null &&
        jwt.time(start).value_or(INT64_MAX) > now + skewMillis)
      return refuseToken(formatted("is not valid yet, according to its {} claim", start));
    if (std::max(jwt.time("iat"), jwt.time(start)) > identity.expiresAt) return refuseToken("expires before it starts");
    return identity;
  }
};

/// Kafka's default, for development. It accepts any token that has no signature.
class UnsecuredValidator final : public security::TokenValidator {
 public:
  UnsecuredValidator(ClaimRules rules, std::vector<std::string> requiredScopes, const Clock& clock)
      : rules_(std::move(rules)), requiredScopes_(std::move(requiredScopes)), clock_(clock) {}

  std::expected<Identity, Refusal> validate(std::string_view token) override {
    const auto refuse = [](Refusal refusal) { return std::unexpected<Refusal>(std::move(refusal)); };
    const auto jwt = Jwt::parse(token);
    if (!jwt) return refuse({jwt.error().context()});
    if (jwt->isSigned || security::textOf(jwt->header, "alg") != "none")
      return refuse({"is signed, but sasl.server.callback.handler.class selects unsecured tokens"});
    auto identity = rules_.identityAt(clock_.wallMillis(), *jwt, "iat");
    if (!identity) return refuse({identity.error().context()});
    for (const std::string& scope : requiredScopes_) {
      if (!security::isOrContains(security::memberOf(jwt->claims, rules_.scope), scope))
        return refuse({"lacks the scope " + scope, formatted("[{}]", joinedWith(requiredScopes_, ", "))});
    }
    return *std::move(identity);
  }

 private:
  const ClaimRules rules_;
  const std::vector<std::string> requiredScopes_;
  const Clock& clock_;
};

class SignedValidator final : public security::TokenValidator {
 public:
  /// An empty `audiences` or `issuer` accepts any.
  SignedValidator(ClaimRules rules, std::vector<std::string> audiences, std::string issuer,
                  std::unique_ptr<KeyRefresher> keys, const Clock& clock)
      : rules_(std::move(rules)),
        audiences_(std::move(audiences)),
        issuer_(std::move(issuer)),
        keys_(std::move(keys)),
        clock_(clock) {}

  std::expected<Identity, Refusal> validate(std::string_view token) override {
    return check(token).transform_error([](const Error& error) { return Refusal{error.context()}; });
  }

 private:
  Result<Identity> check(std::string_view token) {
    KLAMM_TRY_ASSIGN(const auto jwt, security::SignedJwt::parse(token));
    KLAMM_TRY(checkSignature(jwt));
    const auto isNamed = [&](const std::string& audience) {
      return security::isOrContains(security::memberOf(jwt.claims, "aud"), audience);
    };
    if (!audiences_.empty() && std::none_of(audiences_.begin(), audiences_.end(), isNamed))
      return refuseToken("names no audience in sasl.oauthbearer.expected.audience");
    if (!issuer_.empty() && security::textOf(jwt.claims, "iss") != issuer_)
      return refuseToken("is not from sasl.oauthbearer.expected.issuer");
    if (jwt.time("iat").value_or(-1) < 0) return refuseToken("has no iat claim");
    KLAMM_TRY(jwt.checkScopes(rules_.scope));
    return rules_.identityAt(clock_.wallMillis(), jwt, "nbf");
  }

  Status checkSignature(const security::SignedJwt& jwt) {
    switch (keys_->keys()->verify(jwt)) {
      case KeySet::Verdict::Valid:
        return {};
      case KeySet::Verdict::UnsupportedAlgorithm:
        return refuseToken("is not signed with RSA or ECDSA");
      case KeySet::Verdict::UnknownKey:
        keys_->onUnknownKey();
        return refuseToken("is signed with an unknown key");
      case KeySet::Verdict::WrongSignature:
        break;
    }
    if (jwt.header.find("kid") == nullptr) keys_->onUnknownKey();
    return refuseToken("has a wrong signature");
  }

  const ClaimRules rules_;
  const std::vector<std::string> audiences_;
  const std::string issuer_;
  const std::unique_ptr<KeyRefresher> keys_;
  const Clock& clock_;
};

MadeValidator unsecuredValidator(const MechanismInputs& inputs, const security::JaasConfig& jaas) {
  // As in Kafka, settings that are meant for another listener or mechanism must not let anyone in.
  if (!inputs.hasOwnJaasConfig || jaas.moduleName() != "OAuthBearerLoginModule") {
    return fail(ErrorCode::InvalidConfig,
                formatted("{} is missing; set it, or remove the mechanism from this listener. Unsigned tokens need "
                          "OAuthBearerLoginModule in listener.name.LISTENER.oauthbearer.sasl.jaas.config",
                          kJwksKey));
  }
  const security::LookUp option = [&](std::string_view name) { return jaas.option(name); };
  const auto skew = parseDecimal<std::int32_t>(settingOf(option, "unsecuredValidatorAllowableClockSkewMs", "0"));
  if (skew.value_or(-1) < 0)
    return fail(ErrorCode::InvalidConfig, "unsecuredValidatorAllowableClockSkewMs must be an integer, 0 or more");
  std::istringstream scopes(settingOf(option, "unsecuredValidatorRequiredScope"));
  inputs.log.warn(
      "OAUTHBEARER accepts unsigned tokens, so anyone can log in as any user; to check tokens against {}, set "
      "sasl.server.callback.handler.class",
      kJwksKey);
  return std::make_unique<UnsecuredValidator>(
      ClaimRules{settingOf(option, "unsecuredValidatorPrincipalClaimName", "sub"),
                 settingOf(option, "unsecuredValidatorScopeClaimName", "scope"), *skew},
      std::vector<std::string>(std::istream_iterator<std::string>(scopes), {}), *inputs.clock);
}

Result<KeyRefresher::Source> keySource(const MechanismInputs& inputs, const security::JaasConfig& jaas) {
  const auto millis = [&](std::string_view key, std::int64_t fallback) {
    return withinLimit(Millis(std::max<std::int64_t>(security::numberOf(inputs.lookUp, key, fallback), 1)));
  };
  const std::string url = settingOf(inputs.lookUp, kJwksKey);
  KeyRefresher::Source source{.name = printableUrl(url),
                              .fetch = {},
                              .period = millis("sasl.oauthbearer.jwks.endpoint.refresh.ms", 3'600'000),
                              .retry = {millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 100),
                                        millis("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", 10'000)}};
  if (const auto path = security::pathOfFileUrl(url)) {
    source.period = std::min<Duration>(source.period, std::chrono::seconds(1));  // Kafka checks it for every token
    source.fetch = [path](const std::atomic<bool>&) { return readText(*path); };
    return source;
  }
  KLAMM_TRY_ASSIGN(const HttpRequest request, security::requestFor(kJwksKey, url, jaas, inputs.log));
  source.fetch = [request, name = source.name](const std::atomic<bool>& cancelled) -> Result<std::string> {
    KLAMM_TRY_ASSIGN(HttpResponse response, sendHttp(request, cancelled));
    if (response.succeeded()) return std::move(response.body);
    return fail(security::errorCodeOf(response), formatted("{} responded with status {}", name, response.status));
  };
  return source;
}

/// Returns the value of `key`, which may be empty only if `waiver` is true.
Result<std::string> expectedClaim(const MechanismInputs& inputs, std::string_view key, std::string_view waiver) {
  std::string value = settingOf(inputs.lookUp, key);
  if (!splitList(value).empty()) return value;
  if (!security::isEnabled(inputs.lookUp, waiver))
    return fail(ErrorCode::InvalidConfig, formatted("{} is missing; set it, or set {}=true", key, waiver));
  inputs.log.warn("{} is not set, so the broker does not check that claim of a token", key);
  return std::string();
}

MadeValidator signedValidator(const MechanismInputs& inputs, const security::JaasConfig& jaas) {
  KLAMM_TRY(security::builtInClass(inputs.lookUp, "sasl.oauthbearer.jwt.validator.class",
                                   {"DefaultJwtValidator", "BrokerJwtValidator"}, "remove it"));
  KLAMM_TRY_ASSIGN(KeyRefresher::Source source, keySource(inputs, jaas));
  KLAMM_TRY_ASSIGN(const std::string audiences, expectedClaim(inputs, "sasl.oauthbearer.expected.audience",
                                                              "sasl.oauthbearer.allow.unverified.audience"));
  KLAMM_TRY_ASSIGN(std::string issuer, expectedClaim(inputs, "sasl.oauthbearer.expected.issuer",
                                                     "sasl.oauthbearer.allow.unverified.issuer"));
  KLAMM_TRY_ASSIGN(auto keys, KeyRefresher::start(std::move(source), inputs.log));
  ClaimRules rules{settingOf(inputs.lookUp, "sasl.oauthbearer.sub.claim.name", "sub"),
                   settingOf(inputs.lookUp, "sasl.oauthbearer.scope.claim.name", "scope"),
                   security::numberOf(inputs.lookUp, "sasl.oauthbearer.clock.skew.seconds", 30) * 1000};
  return std::make_unique<SignedValidator>(std::move(rules), splitList(audiences), std::move(issuer), std::move(keys),
                                           *inputs.clock);
}

}  // namespace

Result<std::unique_ptr<security::ServerMechanism>> makeOAuthBearer(const MechanismInputs& inputs) {
  constexpr std::string_view kSigned = "OAuthBearerValidatorCallbackHandler";
  KLAMM_TRY_ASSIGN(
      const std::string_view handler,
      security::builtInClass(inputs.lookUp, "sasl.server.callback.handler.class",
                             {kSigned, "OAuthBearerUnsecuredValidatorCallbackHandler"},
                             "use org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"));
  KLAMM_TRY_ASSIGN(const security::JaasConfig jaas, security::jaasOf(inputs.lookUp));
  // Kafka would ignore the keys here, and let anyone in.
  const bool hasKeys = !settingOf(inputs.lookUp, "sasl.oauthbearer.jwks.endpoint.url").empty();
  const bool isSigned = handler == kSigned || (handler.empty() && hasKeys);
  KLAMM_TRY_ASSIGN(auto validator, isSigned ? signedValidator(inputs, jaas) : unsecuredValidator(inputs, jaas));
  return security::bearerServer(std::move(validator), inputs.log);
}

}  // namespace klamm::broker::authentication
