#pragma once
// Logs in to Amazon MSK with IAM, through OAUTHBEARER.

#include <memory>

#include "base/logging.h"
#include "security/aws/credentials.h"
#include "security/jaas_config.h"
#include "security/sasl.h"
#include "security/token_endpoint.h"

namespace klamm::security {

/// Returns a source of AWS credentials. Each login signs a fresh token for its broker's region.
[[nodiscard]] std::shared_ptr<const CredentialSource> mskTokens(const JaasConfig& jaas, AwsValues environment,
                                                                const Log& log, TokenDependencies dependencies);

}  // namespace klamm::security
