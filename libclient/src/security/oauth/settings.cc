#include "security/oauth/settings.h"

#include "base/format.h"
#include "base/text.h"

namespace klamm::security {

std::string settingOf(const LookUp& lookUp, std::string_view key, std::string_view fallback) {
  const std::string value = lookUp(key).value_or("");
  return std::string(trimmed(value).empty() ? fallback : trimmed(value));
}

std::int64_t numberOf(const LookUp& lookUp, std::string_view key, std::int64_t fallback) {
  return parseDecimal<std::int64_t>(settingOf(lookUp, key)).value_or(fallback);
}

bool isEnabled(const LookUp& lookUp, std::string_view key) { return lowerCase(settingOf(lookUp, key)) == "true"; }

Result<std::string_view> builtInClass(const LookUp& lookUp, std::string_view key,
                                      std::initializer_list<std::string_view> known, std::string_view advice) {
  const std::string name = settingOf(lookUp, key);
  if (name.empty()) return std::string_view();
  const bool isKnownPackage = name.find("org.apache.kafka.common.security.oauthbearer.") != std::string::npos ||
                              name.find("software.amazon.msk.auth.iam.") != std::string::npos;
  for (const std::string_view simpleName : known) {
    if (isKnownPackage && name.substr(name.rfind('.') + 1) == simpleName) return simpleName;
  }
  return fail(ErrorCode::InvalidClientConfig,
              formatted("{}={} names a Java class that is not built in; {}", key, name, advice));
}

}  // namespace klamm::security
