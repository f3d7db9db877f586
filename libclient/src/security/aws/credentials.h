#pragma once
// Finds AWS credentials where AWS's own libraries look for them. Threading: any thread that may block.

#include <atomic>
#include <functional>
#include <map>
#include <string>

#include "security/aws/signer.h"
#include "security/token_endpoint.h"

namespace klamm::security {

/// Environment variables, JAAS options or the keys of a profile.
using AwsValues = std::map<std::string, std::string, std::less<>>;

/// Returns a copy of HOME and the AWS_* variables, so that other threads need not read the environment.
[[nodiscard]] AwsValues awsEnvironment();

struct AwsLogin {
  AwsCredentials credentials = {};
  std::string region = {};  ///< from the environment or the profile; may be empty
};

/// Uses the first source that is configured: awsProfileName, the access key in the environment, web identity, the
/// default profile, the container's endpoint or the instance's. With awsRoleArn, then assumes that role. If a source
/// fails, it never tries the next one, which would be another identity. Errors are as for CredentialSource::obtain().
[[nodiscard]] Result<AwsLogin> findAwsLogin(const AwsValues& options, const AwsValues& environment,
                                            const TokenDependencies& dependencies, const std::atomic<bool>& cancelled);

}  // namespace klamm::security
