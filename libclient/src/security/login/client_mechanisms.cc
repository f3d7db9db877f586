#include "security/login/client_mechanisms.h"

#include <utility>

#include "base/format.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "security/kerberos.h"
#include "security/login/token_source.h"
#include "security/plain.h"
#include "security/scram.h"

namespace klamm::security {
namespace {

class FixedCredential final : public CredentialSource {
 public:
  explicit FixedCredential(std::shared_ptr<const Credential> credential) : credential_(std::move(credential)) {}
  Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>&) const override { return credential_; }

 private:
  const std::shared_ptr<const Credential> credential_;
};

RefreshPolicy refreshPolicyOf(const LookUp& lookUp) {
  const auto number = [&](std::string_view key) { return parseDecimal<double>(lookUp(key).value_or("")).value_or(0); };
  const auto millis = [&](std::string_view key, std::int64_t unit) {
    return withinLimit(Millis(parseDecimal<std::int64_t>(lookUp(key).value_or("")).value_or(0) * unit));
  };
  return {.windowFactor = number("sasl.login.refresh.window.factor"),
          .windowJitter = number("sasl.login.refresh.window.jitter"),
          .minPeriod = millis("sasl.login.refresh.min.period.seconds", 1000),
          .buffer = millis("sasl.login.refresh.buffer.seconds", 1000),
          .retry = {millis("sasl.login.retry.backoff.ms", 1), millis("sasl.login.retry.backoff.max.ms", 1)}};
}

Status configurePassword(const SaslInputs& inputs, const JaasConfig& jaas, SaslSettings& settings) {
  for (const char* key : {"sasl.login.callback.handler.class", "sasl.client.callback.handler.class"}) {
    if (const std::string name = inputs.lookUp(key).value_or(""); !trimmed(name).empty()) {
      return fail(ErrorCode::InvalidClientConfig,
                  formatted("{}={} names a Java class; put the password in sasl.jaas.config", key, name));
    }
  }
  const auto hash = scramHashOf(inputs.mechanism);
  const std::string user = jaas.option("username").value_or("");
  const std::string password = jaas.option("password").value_or("");
  if (user.empty() || password.empty()) {
    return fail(ErrorCode::InvalidClientConfig,
                formatted("{} needs a user name and a password: set sasl.jaas.config=org.apache.kafka.common."
                          "security.{}LoginModule required username=\"NAME\" password=\"SECRET\";",
                          inputs.mechanism, hash ? "scram.Scram" : "plain.Plain"));
  }
  if (lowerCase(jaas.option("tokenauth").value_or("")) == "true")
    return fail(ErrorCode::InvalidClientConfig, "sasl.jaas.config: delegation tokens are not supported");
  settings.source =
      std::make_shared<FixedCredential>(hash ? scramPassword(*hash, user, password) : plainPassword(user, password));
  return {};
}

struct ClientMechanism {
  std::string_view name;
  /// Sets the source. May change the other settings.
  Status (*configure)(const SaslInputs& inputs, const JaasConfig& jaas, SaslSettings& settings);
};

constexpr ClientMechanism kClientMechanisms[] = {
    {"PLAIN", configurePassword},          {"SCRAM-SHA-256", configurePassword},  {"SCRAM-SHA-512", configurePassword},
    {"OAUTHBEARER", configureOAuthBearer}, {"AWS_MSK_IAM", configureOAuthBearer}, {"GSSAPI", configureKerberos},
};

}  // namespace

Result<std::shared_ptr<const SaslSettings>> saslSettings(const SaslInputs& inputs) {
  KLAMM_TRY_ASSIGN(const JaasConfig jaas, jaasOf(inputs.lookUp));
  SaslSettings settings{inputs.mechanism, nullptr, refreshPolicyOf(inputs.lookUp)};
  std::string names;
  for (const ClientMechanism& mechanism : kClientMechanisms) {
    names.append(names.empty() ? "" : ", ").append(mechanism.name);
    if (mechanism.name != inputs.mechanism) continue;
    KLAMM_TRY(mechanism.configure(inputs, jaas, settings));
    return std::make_shared<const SaslSettings>(std::move(settings));
  }
  return fail(ErrorCode::InvalidClientConfig,
              formatted("the SASL mechanism {} is not supported; use one of {}", inputs.mechanism, names));
}

}  // namespace klamm::security
