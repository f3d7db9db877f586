#include "kafka/configs/changes.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "base/text.h"

namespace klamm::tools {
namespace {

/// Splits at each separator that is not in brackets.
std::vector<std::string_view> splitOutsideBrackets(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  std::size_t begin = 0;
  for (std::size_t at = text.find(separator); at != std::string_view::npos; at = text.find(separator, at + 1)) {
    const std::size_t bracket = text.find_first_of("[]", at);
    if (bracket != std::string_view::npos && text[bracket] == ']') continue;
    parts.push_back(text.substr(begin, at - begin));
    begin = at + 1;
  }
  parts.push_back(text.substr(begin));
  return parts;
}

bool isKeyCharacter(unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-' || c == '$'; }

PropertyMap addedConfigsOf(const Arguments& arguments) {
  if (arguments.has("add-config") && arguments.has("add-config-file"))
    throw UsageError("Only one of --add-config or --add-config-file must be specified");
  if (arguments.textOr("add-config-file", "").find("password=") != std::string::npos)
    throw UsageError("--add-config-file takes the name of a file; use --add-config for a value");
  if (const auto path = arguments.text("add-config-file")) return readPropertiesFile(*path);
  if (const auto text = arguments.text("add-config")) return parseAddedConfigs(*text);
  return {};
}

}  // namespace

PropertyMap parseAddedConfigs(std::string_view text) {
  while (text.ends_with(',')) text.remove_suffix(1);
  PropertyMap configs;
  for (const std::string_view entry : splitOutsideBrackets(text, ',')) {
    const auto parts = splitOutsideBrackets(entry, '=');
    if (parts.size() != 2)  // the entry may hold a password, so the message cannot quote it
      throw UsageError(
          "Invalid entity config: each entry must be key=value, or key=[value] if the value has commas or equals "
          "signs");
    std::string value(parts[1]);
    std::erase_if(value, [](char c) { return c == '[' || c == ']'; });
    configs[std::string(trimmed(parts[0]))] = trimmed(value);
  }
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
