#include "security/sasl_settings.h"

#include "base/text.h"

namespace klamm::security {

Result<JaasConfig> jaasOf(const LookUp& lookUp) {
  const std::string text = lookUp("sasl.jaas.config").value_or("");
  return trimmed(text).empty() ? JaasConfig() : JaasConfig::parse(text);
}

}  // namespace klamm::security
