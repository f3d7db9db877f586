#include "security/aws/msk.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/format.h"
#include "base/text.h"
#include "security/oauth/bearer.h"

namespace klamm::security {
namespace {

constexpr std::string_view kAwsOptions[] = {"awsProfileName",     "awsRegion",           "awsRoleArn",
                                            "awsRoleExternalId",  "awsRoleAccessKeyId",  "awsRoleSecretAccessKey",
                                            "awsRoleSessionName", "awsRoleSessionToken", "awsStsRegion"};

/// Returns "eu-west-1" for b-1.NAME.c2.kafka.eu-west-1.amazonaws.com, also with kafka-serverless, or "".
std::string regionOfHost(std::string_view name) {
  const std::string host = lowerCase(name);
  const std::size_t domain = std::min(host.rfind(".amazonaws.com"), host.rfind(".api.aws"));
  if (domain == std::string::npos || domain == 0) return {};
  const std::size_t dot = host.rfind('.', domain - 1);
  if (dot == std::string::npos || dot == 0) return {};
  const std::string_view service = std::string_view(host).substr(host.rfind('.', dot - 1) + 1);
  return service.starts_with("kafka") ? host.substr(dot + 1, domain - dot - 1) : std::string();
}

class MskCredential final : public Credential {
 public:
  MskCredential(AwsLogin login, std::string chosenRegion, const Clock& clock)
      : login_(std::move(login)), chosenRegion_(std::move(chosenRegion)), clock_(clock) {}

  Result<std::unique_ptr<SaslClient>> begin(std::string_view host) const override {
    for (const std::string& region : {chosenRegion_, regionOfHost(host), login_.region}) {
      if (!region.empty()) return bearerLogin(mskToken(login_.credentials, region, clock_.wallMillis()), {});
    }
    return fail(ErrorCode::SaslAuthenticationFailed,
                formatted("the host name {} does not show its AWS region; set AWS_REGION", host));
  }
  std::optional<std::int64_t> expiresAt() const noexcept override { return login_.credentials.expiresAt; }

 private:
  const AwsLogin login_;
  const std::string chosenRegion_;
  const Clock& clock_;
};

class MskTokens final : public CredentialSource {
 public:
  MskTokens(JaasConfig jaas, AwsValues environment, TokenDependencies dependencies)
      : jaas_(std::move(jaas)), environment_(std::move(environment)), dependencies_(std::move(dependencies)) {}
  Blocking obtainBlocks() const noexcept override { return Blocking::Awaited; }

  Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>& cancelled) const override {
    // Other programs rewrite the profiles, so keys without an expiry are read again too.
    constexpr std::int64_t kAssumedLifetimeMillis = 900'000;
    KLAMM_TRY_ASSIGN(AwsLogin login, findAwsLogin(jaas_.options, environment_, dependencies_, cancelled));
    if (!login.credentials.expiresAt)
      login.credentials.expiresAt = dependencies_.clock->wallMillis() + kAssumedLifetimeMillis;
    return std::make_shared<MskCredential>(std::move(login), jaas_.option("awsRegion").value_or(""),
                                           *dependencies_.clock);
  }

 private:
  const JaasConfig jaas_;
  const AwsValues environment_;
  const TokenDependencies dependencies_;
};

}  // namespace

std::shared_ptr<const CredentialSource> mskTokens(const JaasConfig& jaas, AwsValues environment, const Log& log,
                                                  TokenDependencies dependencies) {
  for (const auto& [name, value] : jaas.options) {
    const bool acts = std::find(std::begin(kAwsOptions), std::end(kAwsOptions), name) != std::end(kAwsOptions);
    const bool isAlwaysSo = name == "awsAddDefaultProviders" && lowerCase(value) == "false";
    if (!acts && !isAlwaysSo) log.warn("the option {} in sasl.jaas.config has no effect", name);
  }
  return std::make_shared<MskTokens>(jaas, std::move(environment), std::move(dependencies));
}

}  // namespace klamm::security
