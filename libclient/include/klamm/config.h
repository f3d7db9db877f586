#pragma once
// Client configuration. Uses Kafka's keys and values and validates them when they are set.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/config_keys.h>
#include <klamm/detail/export.h>
#include <klamm/exceptions.h>
#include <klamm/logging.h>
#include <klamm/oauth_bearer.h>
#include <klamm/version.h>

#include <chrono>
#include <concepts>
#include <initializer_list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace klamm {

/// The type of client that reads a configuration. Some defaults depend on it.
enum class ClientKind { Producer = 1, Consumer = 2, Admin = 4 };

namespace detail {
[[nodiscard]] KLAMM_EXPORT std::string configText(bool value);
[[nodiscard]] KLAMM_EXPORT std::string configText(std::int16_t value);
[[nodiscard]] KLAMM_EXPORT std::string configText(std::int32_t value);
[[nodiscard]] KLAMM_EXPORT std::string configText(std::int64_t value);
[[nodiscard]] KLAMM_EXPORT std::string configText(double value);
[[nodiscard]] KLAMM_EXPORT std::string configText(Millis value);
[[nodiscard]] KLAMM_EXPORT std::string configText(Acks value);
[[nodiscard]] KLAMM_EXPORT std::string configText(const std::string& value);
[[nodiscard]] KLAMM_EXPORT std::string configText(const std::vector<std::string>& value);
KLAMM_EXPORT void parseConfig(std::string_view text, bool& value);
KLAMM_EXPORT void parseConfig(std::string_view text, std::int16_t& value);
KLAMM_EXPORT void parseConfig(std::string_view text, std::int32_t& value);
KLAMM_EXPORT void parseConfig(std::string_view text, std::int64_t& value);
KLAMM_EXPORT void parseConfig(std::string_view text, double& value);
KLAMM_EXPORT void parseConfig(std::string_view text, Millis& value);
KLAMM_EXPORT void parseConfig(std::string_view text, Acks& value);
KLAMM_EXPORT void parseConfig(std::string_view text, std::string& value);
KLAMM_EXPORT void parseConfig(std::string_view text, std::vector<std::string>& value);
}  // namespace detail

/// The value of a key: text, a bool, a number, or a duration in whole milliseconds. Threading: value type.
class ConfigValue {
 public:
  // NOLINTBEGIN(google-explicit-constructor)
  /// A null pointer, such as std::getenv() returns for a missing variable, makes Config::set() throw ConfigException.
  template <class Text>
    requires(std::convertible_to<const Text&, std::string_view> && !std::is_null_pointer_v<Text>)
  ConfigValue(const Text& text) : text_(textOf(text)) {}
  template <class Number>
    requires(std::is_arithmetic_v<Number> && !std::same_as<Number, char>)
  ConfigValue(Number number) : text_(numberText(number)) {}
  template <class Rep, class Period>
    requires std::convertible_to<std::chrono::duration<Rep, Period>, Millis>
  ConfigValue(std::chrono::duration<Rep, Period> duration) : duration_(duration) {}
  ConfigValue(Acks acks) : text_(detail::configText(acks)) {}
  // NOLINTEND(google-explicit-constructor)

 private:
  friend class Config;
  static std::optional<std::string> textOf(const char* text);
  static std::optional<std::string> textOf(std::string_view text) { return std::string(text); }
  template <class Number>
  static std::string numberText(Number number);

  std::optional<std::string> text_;
  std::optional<Millis> duration_;
};

/// Holds Kafka's keys and values as text. Set them in code, load them from a Java .properties file, or both:
///
///     klamm::Config config{{"bootstrap.servers", "localhost:9092"}};
///     config.set("linger.ms", 5ms).set("retries", 3).set(klamm::config::acks, klamm::Acks::All);
///     klamm::Producer<std::string, std::string> producer{config};
///
/// Values are validated when they are set. Unknown keys are kept, so several programs can share one file. A client logs
/// a warning for each unknown key and suggests the closest known name. A client also takes librdkafka's keys for
/// logins, TLS and the partitioner. It replaces the variables of config.providers in its own copy, and validates those
/// values then. Threading: value type. Do not use it while another thread modifies it.
class KLAMM_EXPORT Config {
 public:
  using Map = std::map<std::string, std::string, std::less<>>;

  Config() = default;
  /// Calls set() for each property. Throws one ConfigException that lists all invalid values.
  Config(std::initializer_list<std::pair<std::string_view, ConfigValue>> properties);
  /// Does the same for a map of strings, such as a std::map or a std::unordered_map.
  template <class StringMap>
    requires(std::convertible_to<const typename StringMap::key_type&, std::string_view> &&
             std::convertible_to<const typename StringMap::mapped_type&, std::string_view>)
  Config(const StringMap& properties) {  // NOLINT(google-explicit-constructor): so that a client takes a map
    setAll(std::vector<Property>(properties.begin(), properties.end()));
  }

  /// Reads a Java .properties file. Throws ConfigException, naming the file and each invalid line.
  [[nodiscard]] static Config fromFile(const std::string& path);

  /// Sets or replaces one value. If it is invalid, throws a ConfigException with the key, value and allowed values.
  /// A duration is converted to the key's unit, so the key's name must end in ".ms" or ".seconds".
  Config& set(std::string_view name, const ConfigValue& value) &;
  template <class T>
  Config& set(ConfigKey<T> key, std::type_identity_t<T> value) &;
  /// Refused, because any text would convert to true.
  Config& set(ConfigKey<bool> key, const char* value) & = delete;
  /// Copies all settings from `other`, including its callbacks. Values in `other` take precedence.
  Config& merge(const Config& other) &;
  /// Sends log lines at or above `threshold` to `sink`. A null sink disables logging. By default, warnings and errors
  /// go to standard error.
  Config& setLogger(LogSink sink, LogLevel threshold = LogLevel::Info) &;
  /// Takes the tokens for sasl.mechanism=OAUTHBEARER from `callback`, instead of the sasl.oauthbearer.* keys.
  Config& setOAuthBearerTokenCallback(OAuthBearerTokenCallback callback) &;

  /// On a temporary, these return a value instead of a reference that would outlive it.
  Config set(std::string_view name, const ConfigValue& value) && { return std::move(set(name, value)); }
  template <class T>
  Config set(ConfigKey<T> key, std::type_identity_t<T> value) &&;
  Config set(ConfigKey<bool> key, const char* value) && = delete;
  Config merge(const Config& other) && { return std::move(merge(other)); }
  Config setLogger(LogSink sink, LogLevel threshold = LogLevel::Info) &&;
  Config setOAuthBearerTokenCallback(OAuthBearerTokenCallback callback) &&;

  /// Returns the text set for a key, or std::nullopt if the key is not set.
  [[nodiscard]] std::optional<std::string> find(std::string_view name) const;
  [[nodiscard]] bool has(std::string_view name) const { return properties_.find(name) != properties_.end(); }
  /// Returns a key's value, or its default for `client` if it is not set. A null default gives empty or zero.
  template <class T>
  [[nodiscard]] T get(ConfigKey<T> key, ClientKind client) const;
  [[nodiscard]] const Map& properties() const& noexcept { return properties_; }
  [[nodiscard]] Map properties() && noexcept { return std::move(properties_); }
  /// Returns true if setLogger() was called.
  [[nodiscard]] bool hasLogger() const noexcept { return hasLogger_; }
  [[nodiscard]] const LogSink& logSink() const noexcept { return sink_; }
  [[nodiscard]] LogLevel logThreshold() const noexcept { return threshold_; }
  [[nodiscard]] const OAuthBearerTokenCallback& oauthBearerTokenCallback() const noexcept { return tokenCallback_; }

  /// Like set(), but returns the error instead of throwing.
  [[nodiscard]] Error trySet(std::string_view name, std::string_view value);
  /// Sets a value without validating it. Creating a client then fails with one error that lists all problems.
  void setUnchecked(std::string_view name, std::string_view value);
  /// Reads a .properties file into this configuration. Returns the error instead of throwing.
  [[nodiscard]] Error tryLoad(const std::string& path);

 private:
  using Property = std::pair<std::string_view, ConfigValue>;

  void setAll(std::span<const Property> properties);
  [[nodiscard]] std::optional<std::string> textOf(std::string_view name, ClientKind client) const;

  Map properties_;
  OAuthBearerTokenCallback tokenCallback_;
  LogSink sink_;
  LogLevel threshold_ = LogLevel::Info;
  bool hasLogger_ = false;
};

// Implementation details follow.

inline std::optional<std::string> ConfigValue::textOf(const char* text) {
  return text == nullptr ? std::nullopt : std::optional<std::string>(text);
}

template <class Number>
std::string ConfigValue::numberText(Number number) {
  if constexpr (std::same_as<Number, bool>)
    return detail::configText(number);
  else if constexpr (std::floating_point<Number>)
    return detail::configText(static_cast<double>(number));
  else
    return std::to_string(number);
}

template <class T>
Config& Config::set(ConfigKey<T> key, std::type_identity_t<T> value) & {
  return set(key.name, detail::configText(value));
}

template <class T>
Config Config::set(ConfigKey<T> key, std::type_identity_t<T> value) && {
  return std::move(set(key, std::move(value)));
}

inline Config Config::setLogger(LogSink sink, LogLevel threshold) && {
  return std::move(setLogger(std::move(sink), threshold));
}

inline Config Config::setOAuthBearerTokenCallback(OAuthBearerTokenCallback callback) && {
  return std::move(setOAuthBearerTokenCallback(std::move(callback)));
}

template <class T>
T Config::get(ConfigKey<T> key, ClientKind client) const {
  T value{};
  if (const auto text = textOf(key.name, client)) detail::parseConfig(*text, value);
  return value;
}

}  // namespace klamm
