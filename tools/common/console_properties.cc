#include "common/console_properties.h"

#include <algorithm>

#include "base/format.h"
#include "base/text.h"
#include "client/config/config_table.h"
#include "common/terminal.h"

namespace klamm::tools {

std::optional<std::string> ConsoleProperties::text(std::string_view key) {
  known_.push_back(key);
  const auto found = properties_.find(key);
  return found == properties_.end() ? std::nullopt : std::optional(found->second);
}

bool ConsoleProperties::flag(std::string_view key, bool byDefault) {
  const auto value = text(key);
  return value ? lowerCase(trimmed(*value)) == "true" : byDefault;
}

void ConsoleProperties::warnAboutUnknown(std::string_view kind) const {
  for (const auto& [key, value] : properties_) {
    if (std::find(known_.begin(), known_.end(), key) != known_.end()) continue;
    std::string advice;
    if (client::findConfig(key) != nullptr)
      advice = "; pass client settings with --command-property";
    else if (const std::string_view guess = nearestKey(key, known_); !guess.empty())
      advice = formatted("; did you mean {}?", guess);
    say(formatted("Warning: unknown {} property {} is ignored{}", kind, key, advice));
  }
}

}  // namespace klamm::tools
