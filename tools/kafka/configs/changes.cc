#include "kafka/configs/changes.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "base/text.h"

namespace klamm::tools {
namespace {

/// The entry may hold a password, so the message cannot quote it.
UsageError invalidEntry() {
  return UsageError(
      "Invalid entity config: each entry must be key=value, or key=[value] if the value has commas or equals signs");
}

/// Removes a value and the comma after it from `text`. A value in brackets ends at the first "]" that ends an entry.
std::string_view takeValue(std::string_view& text) {
  const bool hasBrackets = trimmed(text).starts_with('[');
  for (std::size_t end = 0; end <= text.size(); ++end) {
    if (end < text.size() && text[end] != ',') continue;
    const std::string_view value = trimmed(text.substr(0, end));
    if (hasBrackets && !value.ends_with(']')) continue;
    text.remove_prefix(std::min(end + 1, text.size()));
    if (hasBrackets) return value.substr(1, value.size() - 2);
    if (value.find('=') == std::string_view::npos) return value;
    break;
  }
  throw invalidEntry();
}

bool isKeyCharacter(unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-' || c == '$'; }

PropertyMap addedConfigsOf(const Arguments& arguments) {
  if (arguments.has("add-config") && arguments.has("add-config-file"))
    throw UsageError("Only one of --add-config or --add-config-file must be specified");
  if (arguments.textOr("add-config-file", "").find("password=") != std::string::npos)
    throw UsageError("--add-config-file takes the name of a file; use --add-config for a value");
  if (const auto path = arguments.text("add-config-file")) {
    PropertyMap configs = readPropertiesFile(*path);
    if (configs.empty() && !arguments.has("delete-config")) throw UsageError(*path + " has no settings");
    return configs;
  }
  if (const auto text = arguments.text("add-config")) return parseAddedConfigs(*text);
  return {};
}

}  // namespace

PropertyMap parseAddedConfigs(std::string_view text) {
  while (text.ends_with(',')) text.remove_suffix(1);
  PropertyMap configs;
  do {
    const std::size_t equals = text.find_first_of("=,[]");
    if (equals == std::string_view::npos || text[equals] != '=') throw invalidEntry();
    const std::string key(trimmed(text.substr(0, equals)));
    text.remove_prefix(equals + 1);
    configs[key] = takeValue(text);
  } while (!text.empty());
  return configs;
}

std::vector<AlterConfigOp> configChangesOf(const Arguments& arguments) {
  if (!arguments.has("add-config") && !arguments.has("add-config-file") && !arguments.has("delete-config"))
    throw UsageError(
        "At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter");
  std::vector<AlterConfigOp> changes;
  for (const std::string& keys : arguments.all("delete-config")) {
    if (keys.find('=') != std::string::npos) throw UsageError("--delete-config takes only keys, without values");
    for (const std::string& key : splitList(keys))
      changes.push_back({.name = key, .type = AlterConfigOp::Type::Delete});
  }
  for (const auto& [key, value] : addedConfigsOf(arguments)) {
    if (!std::all_of(key.begin(), key.end(), isKeyCharacter))
      throw UsageError("Invalid character found for config key: " + key);
    changes.push_back({.name = key, .value = value});
  }
  return changes;
}

}  // namespace klamm::tools
