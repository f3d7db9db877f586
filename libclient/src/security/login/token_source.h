#pragma once
// Chooses where a client's tokens come from: the application, a token endpoint, a file, AWS, or the JAAS options.

#include "security/sasl_settings.h"

namespace klamm::security {

/// Sets the source for the mechanisms OAUTHBEARER and AWS_MSK_IAM. Reads the files that the settings name, to report
/// mistakes early, but contacts nobody.
[[nodiscard]] Status configureOAuthBearer(const SaslInputs& inputs, const JaasConfig& jaas, SaslSettings& settings);

}  // namespace klamm::security
