#include "security/login/token_source.h"

#include <algorithm>
#include <chrono>
#include <exception>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/float_text.h"
#include "base/format.h"
#include "base/text.h"
#include "security/aws/msk.h"
#include "security/oauth/bearer.h"
#include "security/oauth/jwt.h"
#include "security/oauth/oidc.h"
#include "security/oauth/settings.h"

namespace klamm::security {
namespace {

constexpr std::string_view kOidcHandler = "OAuthBearerLoginCallbackHandler";
constexpr std::string_view kUnsecuredHandler = "OAuthBearerUnsecuredLoginCallbackHandler";
constexpr std::string_view kMskHandler = "IAMOAuthBearerLoginCallbackHandler";

/// Returns the options whose names start with `prefix`, without it.
Extensions optionsAfter(const JaasConfig& jaas, std::string_view prefix) {
  Extensions found;
  for (const auto& [name, value] : jaas.options) {
    if (name.starts_with(prefix)) found.emplace(name.substr(prefix.size()), value);
  }
  return found;
}

class CallbackTokens final : public CredentialSource {
 public:
  CallbackTokens(OAuthBearerTokenCallback callback, Extensions extensions)
      : callback_(std::move(callback)), extensions_(std::move(extensions)) {}
  Blocking obtainBlocks() const noexcept override { return Blocking::Awaited; }

  Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>&) const override {
    OAuthBearerToken token;
    try {
      token = callback_();
    } catch (const std::exception& exception) {
      return fail(ErrorCode::NetworkException, formatted("the token callback failed: {}", exception.what()));
    } catch (...) {
      return fail(ErrorCode::NetworkException, "the token callback threw an exception");
    }
    const std::int64_t expiresAt = std::chrono::duration_cast<Millis>(token.expiresAt.time_since_epoch()).count();
    if (expiresAt <= 0) return fail(ErrorCode::SaslAuthenticationFailed, "the token callback did not set the expiry");
    token.extensions.insert(extensions_.begin(), extensions_.end());
    auto credential = bearerCredential(std::move(token.value), expiresAt, std::move(token.extensions));
    if (credential) return credential;
    return fail(credential.error().code(), "the token callback's result is invalid: " + credential.error().context());
  }

 private:
  const OAuthBearerTokenCallback callback_;
  const Extensions extensions_;
};

/// Kafka's tokens for development, which have no signature.
class UnsecuredTokens final : public CredentialSource {
 public:
  UnsecuredTokens(Json claims, std::int64_t lifetimeSeconds, Extensions extensions)
      : claims_(std::move(claims)), lifetimeSeconds_(lifetimeSeconds), extensions_(std::move(extensions)) {}

  Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>&) const override {
    const std::int64_t now = systemClock().wallMillis();
    const std::int64_t expiresAt = now + lifetimeSeconds_ * 1000;
    Json claims = claims_;
    setMember(claims, "iat", numberValue(formatted("{:.3f}", static_cast<double>(now) / 1000)));
    setMember(claims, "exp", numberValue(formatted("{:.3f}", static_cast<double>(expiresAt) / 1000)));
    return bearerCredential(signedPartOf(parseObject(R"({"alg":"none"})"), claims) + '.', expiresAt, extensions_);
  }

 private:
  const Json claims_;
  const std::int64_t lifetimeSeconds_;
  const Extensions extensions_;
};

/// The first character of `text` separates the elements: ",a,b".
Json listClaim(std::string_view text) {
  Json list{.type = Json::Type::Array};
  for (std::size_t at = 0; text.size() > 1 && at != std::string_view::npos;) {
    const std::size_t next = text.find(text[0], at + 1);
    list.items.push_back(stringValue(text.substr(at + 1, next - at - 1)));
    at = next;
  }
  return list;
}

Result<std::shared_ptr<const CredentialSource>> unsecuredTokens(const JaasConfig& jaas) {
  const auto refuse = [](std::string_view reason) {
    return fail(ErrorCode::InvalidClientConfig, formatted("sasl.jaas.config: {}", reason));
  };
  Json claims{.type = Json::Type::Object};
  for (const auto& [name, value] : optionsAfter(jaas, "unsecuredLoginStringClaim_"))
    setMember(claims, name, stringValue(value));
  for (const auto& [name, value] : optionsAfter(jaas, "unsecuredLoginListClaim_"))
    setMember(claims, name, listClaim(value));
  for (const auto& [name, value] : optionsAfter(jaas, "unsecuredLoginNumberClaim_")) {
    const auto number = parseDecimal<double>(value);
    if (!number) return refuse(formatted("unsecuredLoginNumberClaim_{} must be a number", name));
    setMember(claims, name, numberValue(floatText(*number)));
  }
  if (claims.find("iat") != nullptr || claims.find("exp") != nullptr)
    return refuse("the claims iat and exp cannot be set");
  const LookUp option = [&](std::string_view name) { return jaas.option(name); };
  const std::string subject = settingOf(option, "unsecuredLoginPrincipalClaimName", "sub");
  if (trimmed(textOf(claims, subject)).empty()) {
    return fail(ErrorCode::InvalidClientConfig,
                formatted("OAUTHBEARER needs tokens: set sasl.oauthbearer.token.endpoint.url or a token callback; "
                          "for tests, put unsecuredLoginStringClaim_{}=\"NAME\" in sasl.jaas.config",
                          subject));
  }
  const auto lifetime = parseDecimal<std::int32_t>(settingOf(option, "unsecuredLoginLifetimeSeconds", "3600"));
  if (!lifetime) return refuse("unsecuredLoginLifetimeSeconds must be an integer");
  Extensions extensions = optionsAfter(jaas, "unsecuredLoginExtension_");
  KLAMM_TRY(checkExtensions(extensions, ErrorCode::InvalidClientConfig));
  return std::make_shared<UnsecuredTokens>(std::move(claims), *lifetime, std::move(extensions));
}

Result<std::shared_ptr<const CredentialSource>> tokenSource(const SaslInputs& inputs, const JaasConfig& jaas) {
  constexpr std::string_view kAdvice = "remove it, and set sasl.oauthbearer.token.endpoint.url or a token callback";
  KLAMM_TRY_ASSIGN(const std::string_view handler,
                   builtInClass(inputs.lookUp, "sasl.login.callback.handler.class",
                                {kOidcHandler, kUnsecuredHandler, kMskHandler}, kAdvice));
  KLAMM_TRY(builtInClass(inputs.lookUp, "sasl.client.callback.handler.class",
                         {"OAuthBearerSaslClientCallbackHandler", "IAMClientCallbackHandler", kMskHandler}, kAdvice));
  Extensions extensions = optionsAfter(jaas, "extension_");
  KLAMM_TRY(checkExtensions(extensions, ErrorCode::InvalidClientConfig));
  if (inputs.tokenCallback) return std::make_shared<CallbackTokens>(inputs.tokenCallback, std::move(extensions));
  if (inputs.mechanism == "AWS_MSK_IAM" || handler == kMskHandler)
    return mskTokens(jaas, awsEnvironment(), inputs.log, {});
  // Without a handler Kafka makes unsecured tokens, and fails if it has no options for them.
  const bool impliesOidc = handler.empty() && optionsAfter(jaas, "unsecuredLogin").empty() &&
                           !settingOf(inputs.lookUp, "sasl.oauthbearer.token.endpoint.url").empty();
  if (handler == kOidcHandler || impliesOidc) return oidcTokens(inputs, jaas, std::move(extensions), {});
  return unsecuredTokens(jaas);
}

}  // namespace

Status configureOAuthBearer(const SaslInputs& inputs, const JaasConfig& jaas, SaslSettings& settings) {
  settings.mechanism = "OAUTHBEARER";
  KLAMM_TRY_ASSIGN(settings.source, tokenSource(inputs, jaas));
  return {};
}

}  // namespace klamm::security
