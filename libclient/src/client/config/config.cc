#include <klamm/config.h>

#include "base/config_providers.h"
#include "base/float_text.h"
#include "base/format.h"
#include "base/problems.h"
#include "base/properties.h"
#include "base/text.h"
#include "base/time_limit.h"
#include "client/config/config_table.h"
#include "client/config/foreign_keys.h"

namespace klamm {
namespace {

template <class T>
void parseInto(std::string_view text, T& value) noexcept {
  value = parseDecimal<T>(text).value_or(value);
}

/// Returns a duration in the unit that the key's name ends in.
std::string durationText(std::string_view name, Millis duration) {
  if (name.ends_with(".ms")) return std::to_string(duration.count());
  const bool inSeconds = name.ends_with(".seconds");
  if (inSeconds && duration.count() % 1000 == 0) return std::to_string(duration.count() / 1000);
  throwError({ErrorCode::InvalidClientConfig,
              formatted("{} {}", name, inSeconds ? "must be whole seconds" : "does not take a duration")});
}

}  // namespace

namespace detail {

std::string configText(bool value) { return value ? "true" : "false"; }
std::string configText(std::int16_t value) { return std::to_string(value); }
std::string configText(std::int32_t value) { return std::to_string(value); }
std::string configText(std::int64_t value) { return std::to_string(value); }
std::string configText(double value) { return shortestText(value); }
std::string configText(Millis value) { return std::to_string(value.count()); }
std::string configText(Acks value) { return value == Acks::All ? "all" : std::to_string(static_cast<int>(value)); }
std::string configText(const std::string& value) { return value; }
std::string configText(const std::vector<std::string>& value) {
  std::string text;
  for (const std::string& item : value) text.append(text.empty() ? "" : ",").append(item);
  return text;
}

void parseConfig(std::string_view text, bool& value) { value = lowerCase(trimmed(text)) == "true"; }
void parseConfig(std::string_view text, std::int16_t& value) { parseInto(text, value); }
void parseConfig(std::string_view text, std::int32_t& value) { parseInto(text, value); }
void parseConfig(std::string_view text, std::int64_t& value) { parseInto(text, value); }
void parseConfig(std::string_view text, double& value) { parseInto(text, value); }
void parseConfig(std::string_view text, Millis& value) {
  if (const auto count = parseDecimal<std::int64_t>(text)) value = withinLimit(Millis(*count));
}
void parseConfig(std::string_view text, Acks& value) {
  text = trimmed(text);
  if (text == "0")
    value = Acks::None;
  else if (text == "1")
    value = Acks::Leader;
  else
    value = Acks::All;
}
void parseConfig(std::string_view text, std::string& value) { value = trimmed(text); }
void parseConfig(std::string_view text, std::vector<std::string>& value) { value = splitDistinct(text); }

}  // namespace detail

Config::Config(std::initializer_list<Property> properties) { setAll(properties); }

void Config::setAll(std::span<const Property> properties) {
  Problems problems;
  for (const auto& [name, value] : properties) {
    try {
      set(name, value);
    } catch (const ConfigException& invalid) {
      problems.add(invalid.error());
    }
  }
  if (const Status valid = problems.status(); !valid) throwError(valid.error());
}

Config Config::fromFile(const std::string& path) {
  Config config;
  throwIfError(config.tryLoad(path));
  return config;
}

Config& Config::set(std::string_view name, const ConfigValue& value) & {
  if (!value.text_ && !value.duration_)
    throwError({ErrorCode::InvalidClientConfig, formatted("the value of {} is a null pointer", name)});
  throwIfError(trySet(name, value.duration_ ? durationText(trimmed(name), *value.duration_) : *value.text_));
  return *this;
}

Config& Config::merge(const Config& other) & {
  for (const auto& [name, value] : other.properties_) properties_.insert_or_assign(name, value);
  if (other.hasLogger_) setLogger(other.sink_, other.threshold_);
  if (other.tokenCallback_) tokenCallback_ = other.tokenCallback_;
  return *this;
}

Config& Config::setLogger(LogSink sink, LogLevel threshold) & {
  sink_ = std::move(sink);
  threshold_ = threshold;
  hasLogger_ = true;
  return *this;
}

Config& Config::setOAuthBearerTokenCallback(OAuthBearerTokenCallback callback) & {
  tokenCallback_ = std::move(callback);
  return *this;
}

std::optional<std::string> Config::find(std::string_view name) const {
  const auto at = properties_.find(name);
  return at == properties_.end() ? std::nullopt : std::optional(at->second);
}

Error Config::trySet(std::string_view name, std::string_view value) {
  const std::string_view key = trimmed(name);
  const std::string text = client::sharedKeyValue(key, value);
  if (key.empty() || !hasVariable(value)) {  // a client validates the others, once it has expanded them
    if (const Status valid = client::validateSetting(key, text); !valid) return valid.error();
  }
  setUnchecked(key, text);
  return {};
}

void Config::setUnchecked(std::string_view name, std::string_view value) {
  properties_.insert_or_assign(std::string(trimmed(name)), std::string(value));
}

Error Config::tryLoad(const std::string& path) {
  const auto loaded = Properties::load(path);
  if (!loaded) return {ErrorCode::InvalidClientConfig, loaded.error().context()};
  Problems problems;
  for (const Properties::Entry& entry : loaded->entries()) {
    if (const Error error = trySet(entry.key, entry.value)) {
      problems.add(formatted("{}:{}: {}", path, entry.line, error.context()));
    }
  }
  const Status valid = problems.status();
  return valid ? Error() : valid.error();
}

std::optional<std::string> Config::textOf(std::string_view name, ClientKind client) const {
  if (auto text = find(name)) return text;
  const client::ConfigRow* row = client::findConfig(name, client);
  if (row == nullptr || row->defaultValue == nullptr) return std::nullopt;
  return std::string(row->defaultValue);
}

}  // namespace klamm
