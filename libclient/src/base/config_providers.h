#pragma once
// Kafka's config providers, which replace variables such as ${env:PASSWORD} and ${file:/etc/app.properties:password}.

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace klamm {

using ConfigEntries = std::map<std::string, std::string, std::less<>>;

/// Lists the keys in which expandVariables() has replaced something. As an entry, it follows every copy of the others.
inline constexpr std::string_view kExpandedKeys = "config.providers.expanded.keys";

/// Returns true if `value` has the form of a variable somewhere, whether or not its provider is declared.
[[nodiscard]] bool hasVariable(std::string_view value) noexcept;

/// Replaces the variables of the providers that `entries` declare. Removes the declarations, so that nothing is
/// expanded twice, nor any entry that is added later. As in Java, a variable without a value stays as it is, which adds
/// a warning. Fails with `code` and all problems. Never pass entries that came over the network.
[[nodiscard]] Status expandVariables(ConfigEntries& entries, std::vector<std::string>& warnings, ErrorCode code);

/// Returns `text` with "[hidden]" in place of each expanded value of `entries`.
[[nodiscard]] std::string hideExpanded(const ConfigEntries& entries, std::string_view text);
[[nodiscard]] Error hideExpanded(const ConfigEntries& entries, const Error& error);

}  // namespace klamm
