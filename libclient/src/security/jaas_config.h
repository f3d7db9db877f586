#pragma once
// The value of sasl.jaas.config: `LOGIN_MODULE FLAG NAME=VALUE ... ;`

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm::security {

/// One login module with its options. Threading: value type.
struct JaasConfig {
  std::string module = {};  ///< the class name as given
  std::map<std::string, std::string, std::less<>> options = {};

  /// Accepts Java's syntax: quotes, escapes and comments. Fails with InvalidClientConfig unless there is exactly one
  /// module. The error has a position and never quotes the text, which holds secrets.
  [[nodiscard]] static Result<JaasConfig> parse(std::string_view text);

  /// Returns the class name without its package, which differs in shaded copies of Kafka: "PlainLoginModule".
  [[nodiscard]] std::string_view moduleName() const noexcept;
  [[nodiscard]] std::optional<std::string> option(std::string_view name) const;
};

/// Parses a JAAS file: `SECTION { MODULE; ... }; ...`. Returns the modules of each section as texts that
/// JaasConfig::parse() accepts.
[[nodiscard]] Result<std::map<std::string, std::vector<std::string>>> parseJaasFile(std::string_view text);

/// Returns `value` as a quoted JAAS string.
[[nodiscard]] std::string jaasQuoted(std::string_view value);

}  // namespace klamm::security
