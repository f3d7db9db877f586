#include "base/config_providers.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <optional>
#include <regex>
#include <system_error>
#include <utility>

#include "base/format.h"
#include "base/problems.h"
#include "base/properties.h"
#include "base/read_text.h"
#include "base/text.h"

namespace klamm {
namespace {

/// ${provider:key} or ${provider:path:key}.
struct ConfigVariable {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::string_view provider = {};
  std::string_view path = {};
  std::string_view key = {};
};

std::optional<ConfigVariable> nextVariable(std::string_view text, std::size_t from) noexcept {
  for (std::size_t begin = text.find("${", from); begin != std::string_view::npos; begin = text.find("${", from)) {
    const std::size_t close = text.find('}', begin);
    if (close == std::string_view::npos) break;
    from = close + 1;
    const std::string_view inside = text.substr(begin + 2, close - begin - 2);
    const std::size_t first = inside.find(':');
    if (first == std::string_view::npos) continue;
    const std::size_t second = inside.find(':', first + 1);
    if (second == std::string_view::npos)
      return ConfigVariable{.begin = begin,
                            .end = from,
                            .provider = inside.substr(0, first),
                            .path = {},
                            .key = inside.substr(first + 1)};
    return ConfigVariable{.begin = begin,
                          .end = from,
                          .provider = inside.substr(0, first),
                          .path = inside.substr(first + 1, second - first - 1),
                          .key = inside.substr(second + 1)};
  }
  return std::nullopt;
}

/// One declared provider. Its errors never quote what it has read.
class ConfigProvider {
 public:
  /// Empty if the provider has no such value, or may not read it.
  using Value = std::optional<std::string>;

  static Result<ConfigProvider> make(const ConfigEntries& entries, const std::string& name) {
    const auto setting = [&](std::string_view suffix) {
      const auto found = entries.find(formatted("config.providers.{}.{}", name, suffix));
      return found == entries.end() ? std::string() : std::string(trimmed(found->second));
    };
    const auto refuse = [&](const std::string& reason) {
      return fail(ErrorCode::InvalidConfig, formatted("config.providers.{}.{}", name, reason));
    };
    const std::string package = "org.apache.kafka.common.config.provider.";
    const std::string type = setting("class");
    ConfigProvider provider;
    if (type.empty()) return provider;  // Java skips it too
    if (type == package + "EnvVarConfigProvider") {
      provider.kind_ = Kind::Environment;
      try {
        if (const std::string pattern = setting("param.allowlist.pattern"); !pattern.empty())
          provider.allowedNames_.emplace(pattern);
      } catch (const std::regex_error&) {
        return refuse("param.allowlist.pattern must be a regular expression in ECMAScript's syntax");
      }
      return provider;
    }
    if (type != package + "FileConfigProvider" && type != package + "DirectoryConfigProvider") {
      return refuse(
          formatted("class={} is not built in; use {}EnvVarConfigProvider, FileConfigProvider or "
                    "DirectoryConfigProvider",
                    type, package));
    }
    provider.kind_ = type == package + "FileConfigProvider" ? Kind::File : Kind::Directory;
    const std::string allowed = setting("param.allowed.paths");
    provider.allowsAllPaths_ = allowed.empty();
    for (const std::string& path : splitList(allowed)) {
      std::error_code error;
      provider.allowedPaths_.push_back(std::filesystem::canonical(path, error));
      if (error || !path.starts_with('/'))
        return refuse(formatted("param.allowed.paths: {} must be absolute, and must exist", path));
    }
    return provider;
  }

  [[nodiscard]] Result<Value> valueOf(const std::string& path, const std::string& key) const {
    if (kind_ == Kind::Environment) return fromEnvironment(path, key);
    if (kind_ == Kind::None || path.empty()) return Value();
    return kind_ == Kind::File ? fromFile(path, key) : fromDirectory(path, key);
  }

 private:
  enum class Kind { None, Environment, File, Directory };

  [[nodiscard]] Result<Value> fromEnvironment(const std::string& path, const std::string& name) const {
    if (!path.empty()) return fail(ErrorCode::InvalidConfig, "EnvVarConfigProvider takes no path");
    // getenv() would read another variable than the one that the pattern has matched.
    if (name.find('\0') != std::string::npos || name.find('=') != std::string::npos) return Value();
    const char* const value = std::getenv(name.c_str());
    if (value == nullptr || (allowedNames_ && !std::regex_match(name, *allowedNames_))) return Value();
    return Value(value);
  }

  [[nodiscard]] Result<Value> fromFile(const std::string& path, const std::string& key) const {
    const auto file = allowed(path);
    if (!file) return Value();
    KLAMM_TRY_ASSIGN(const Properties properties, Properties::load(*file));
    const std::string* const value = properties.find(key);
    return value == nullptr ? Value() : Value(*value);
  }

  [[nodiscard]] Result<Value> fromDirectory(const std::string& path, const std::string& name) const {
    const auto file = name.find('/') == std::string::npos ? allowed(path + '/' + name) : std::nullopt;
    std::error_code error;
    if (!file || !std::filesystem::is_regular_file(*file, error)) return Value();
    KLAMM_TRY_ASSIGN(std::string contents, readText(*file));
    return Value(std::move(contents));
  }

  /// Returns the path to open. Resolves ".." and links first, so that neither leads out of the allowed paths.
  [[nodiscard]] std::optional<std::string> allowed(const std::string& path) const {
    if (allowsAllPaths_) return path;
    std::error_code error;
    const std::filesystem::path real = std::filesystem::canonical(path, error);
    for (const std::filesystem::path& root : allowedPaths_) {
      if (!error && std::mismatch(root.begin(), root.end(), real.begin(), real.end()).first == root.end())
        return real.string();
    }
    return std::nullopt;
  }

  Kind kind_ = Kind::None;
  std::optional<std::regex> allowedNames_;
  bool allowsAllPaths_ = true;
  std::vector<std::filesystem::path> allowedPaths_;
};

using ConfigProviders = std::map<std::string, ConfigProvider, std::less<>>;

/// Returns true if it has replaced something.
bool expandValue(const ConfigProviders& providers, const std::string& key, std::string& value, Problems& problems,
                 std::vector<std::string>& warnings) {
  std::string expanded;
  std::size_t copied = 0;
  for (auto at = nextVariable(value, 0); at; at = nextVariable(value, at->end)) {
    const auto provider = providers.find(at->provider);
    if (provider == providers.end()) continue;
    const auto found = provider->second.valueOf(std::string(at->path), std::string(at->key));
    if (!found) {
      problems.add(formatted("{}: {}", key, found.error().context()));
    } else if (const ConfigProvider::Value& text = *found) {
      expanded.append(value, copied, at->begin - copied).append(*text);
      copied = at->end;
    } else {
      warnings.push_back(formatted("{}: {} stays as it is: the provider has no such value, or may not read it", key,
                                   value.substr(at->begin, at->end - at->begin)));
    }
  }
  value = expanded + value.substr(copied);
  return copied > 0;
}

/// Returns true if the character at `at` continues a key, a name or a number.
bool continuesWord(std::string_view text, std::size_t at) noexcept {
  if (at >= text.size()) return false;
  const char c = text[at];
  if (c == '.') return at + 1 < text.size() && text[at + 1] > ' ';
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c == '-';
}

}  // namespace

bool hasVariable(std::string_view value) noexcept { return nextVariable(value, 0).has_value(); }

Status expandVariables(ConfigEntries& entries, std::vector<std::string>& warnings, ErrorCode code) {
  Problems problems;
  ConfigProviders providers;
  if (const auto names = entries.find("config.providers"); names != entries.end()) {
    for (const std::string& name : splitDistinct(names->second))
      problems.take(ConfigProvider::make(entries, name), providers[name]);
  }
  std::erase_if(entries, [](const auto& entry) {
    return (entry.first + '.').starts_with("config.providers.") && entry.first != kExpandedKeys;
  });
  std::string keys;
  for (auto& [key, value] : entries) {
    const bool hasChanged = expandValue(providers, key, value, problems, warnings);
    if (hasChanged) keys += key + ',';
  }
  if (!keys.empty()) entries[std::string(kExpandedKeys)].insert(0, keys);
  const Status status = problems.status();
  return status ? status : fail(code, status.error().context());
}

std::string hideExpanded(const ConfigEntries& entries, std::string_view text) {
  const auto keys = entries.find(kExpandedKeys);
  if (keys == entries.end()) return std::string(text);
  std::vector<std::string> secrets;  // a message may quote one entry of a list, or change the case
  for (const std::string& key : splitList(keys->second)) {
    const auto entry = entries.find(key);
    if (entry == entries.end()) continue;
    const std::string value = lowerCase(trimmed(entry->second));
    secrets.push_back(value);
    for (std::string& item : splitList(value)) secrets.push_back(std::move(item));
  }
  const std::string lower = lowerCase(text);
  std::string shown;
  for (std::size_t at = 0; at < text.size();) {
    std::size_t longest = 0;
    for (const std::string& secret : secrets) {
      if (lower.compare(at, secret.size(), secret) != 0) continue;
      // A short value, such as 1 or ssl, is also a part of many keys and numbers.
      const bool isWord = (at == 0 || !continuesWord(text, at - 1)) && !continuesWord(text, at + secret.size());
      if (isWord || secret.size() >= 12) longest = std::max(longest, secret.size());
    }
    shown += longest > 0 ? std::string_view("[hidden]") : text.substr(at, 1);
    at += std::max<std::size_t>(longest, 1);
  }
  return shown;
}

Error hideExpanded(const ConfigEntries& entries, const Error& error) {
  return {error.code(), hideExpanded(entries, error.context())};
}

}  // namespace klamm
