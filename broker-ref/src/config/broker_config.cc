#include "config/broker_config.h"

#include "base/config_providers.h"
#include "base/format.h"
#include "base/text.h"
#include "config/provided_values.h"

namespace klamm::broker::config {
namespace {

constexpr std::string_view kListenerPrefix = "listener.name.";
constexpr std::string_view kRackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

constexpr std::string_view kMechanismPrefixes[] = {"gssapi", "oauthbearer", "plain", "scram-sha-256", "scram-sha-512"};

[[nodiscard]] std::string keyFor(const ScopedKey& scoped) {
  if (scoped.listener.empty()) return std::string(scoped.key);
  return formatted("{}{}.{}{}{}", kListenerPrefix, scoped.listener, scoped.mechanism,
                   scoped.mechanism.empty() ? "" : ".", scoped.key);
}

[[nodiscard]] Status checkEntry(const ConfigRow& row, const std::string& value) {
  if (row.name == "replica.selector.class" && !plainValue(row, value).empty() &&
      plainValue(row, value) != kRackAwareSelector)
    return fail(ErrorCode::InvalidConfig, formatted("{} must be empty or {}", row.name, kRackAwareSelector));
  return validateValue(row, value, ErrorCode::InvalidConfig);
}

}  // namespace

ScopedKey scopeOf(std::string_view key) {
  const std::size_t dot = key.find('.', kListenerPrefix.size());
  if (!key.starts_with(kListenerPrefix) || dot == std::string_view::npos || dot == kListenerPrefix.size())
    return {.key = key};
  ScopedKey scoped{lowerCase(key.substr(kListenerPrefix.size(), dot - kListenerPrefix.size())), key.substr(dot + 1)};
  for (const std::string_view mechanism : kMechanismPrefixes) {
    if (lowerCase(scoped.key.substr(0, mechanism.size() + 1)) != formatted("{}.", mechanism)) continue;
    return {scoped.listener, scoped.key.substr(mechanism.size() + 1), std::string(mechanism)};
  }
  return scoped;
}

Result<BrokerConfig> BrokerConfig::make(const Entries& entries) {
  BrokerConfig config;
  for (const auto& [key, value] : entries) {
    const ScopedKey scoped = scopeOf(key);
    config.entries_.insert_or_assign(keyFor(scoped), value);
  }
  for (auto& [key, value] : config.entries_) {
    const ConfigRow* row = findBrokerRow(scopeOf(key).key);
    if (row == nullptr) continue;
    KLAMM_TRY(checkEntry(*row, value));
    value = plainValue(*row, value);
  }
  return config;
}

Result<BrokerConfig> makeExpanded(const BrokerConfig::Entries& entries, std::vector<std::string>& warnings) {
  ConfigEntries values;
  for (const auto& [key, value] : entries) values.insert_or_assign(keyFor(scopeOf(key)), value);
  BrokerConfig::Entries expanded;
  if (const auto names = values.find("config.providers"); names != values.end()) expanded.emplace_back(*names);
  KLAMM_TRY(expandVariables(values, warnings, ErrorCode::InvalidConfig));
  expanded.insert(expanded.end(), values.begin(), values.end());
  auto config = BrokerConfig::make(expanded);
  if (!config) return fail(hideExpanded(values, config.error()));
  return config;
}

Result<BrokerConfig> makeExpanded(const BrokerConfig::Entries& entries) {
  std::vector<std::string> warnings;
  return makeExpanded(entries, warnings);
}

bool isExpanded(const BrokerConfig& config, std::string_view key) {
  const auto keys = config.entries().find(kExpandedKeys);
  return keys != config.entries().end() && (',' + keys->second).find(formatted(",{},", key)) != std::string::npos;
}

std::string_view BrokerConfig::text(BrokerKey key) const {
  const auto found = entries_.find(key.row().name);
  if (found != entries_.end()) return found->second;
  return key.row().defaultValue == nullptr ? std::string_view() : std::string_view(key.row().defaultValue);
}

std::int64_t BrokerConfig::number(BrokerKey key) const { return parseDecimal<std::int64_t>(text(key)).value_or(0); }
double BrokerConfig::real(BrokerKey key) const { return parseDecimal<double>(text(key)).value_or(0); }

// make() has validated the value and normalized it, so " TRUE" is stored as "true".
bool BrokerConfig::flag(BrokerKey key) const { return text(key) == "true"; }

bool BrokerConfig::contains(std::string_view key, std::string_view value) const {
  const ScopedKey scoped = scopeOf(key);
  const auto found = entries_.find(keyFor(scoped));
  const ConfigRow* row = findBrokerRow(scoped.key);
  return found != entries_.end() && found->second == (row == nullptr ? std::string(value) : plainValue(*row, value));
}

std::optional<std::string_view> BrokerConfig::listenerOverride(std::string_view listener, std::string_view key) const {
  const auto found = entries_.find(keyFor({lowerCase(listener), key}));
  if (found == entries_.end()) return std::nullopt;
  return found->second;
}

std::optional<std::string> BrokerConfig::forListener(std::string_view listener, std::string_view mechanism,
                                                     std::string_view key) const {
  const std::string name = lowerCase(listener);
  for (const ScopedKey& scoped : {ScopedKey{name, key, lowerCase(mechanism)}, ScopedKey{name, key}, ScopedKey{{}, key}})
    if (const auto found = entries_.find(keyFor(scoped)); found != entries_.end()) return found->second;
  const ConfigRow* row = findBrokerRow(key);
  if (row == nullptr || row->defaultValue == nullptr) return std::nullopt;
  return row->defaultValue;
}

std::string jaasKeyOf(std::string_view listener, std::string_view mechanism) {
  return keyFor({lowerCase(listener), "sasl.jaas.config", lowerCase(mechanism)});
}

std::vector<std::string> BrokerConfig::list(BrokerKey key) const { return splitList(text(key)); }
bool BrokerConfig::isSet(BrokerKey key) const { return entries_.contains(key.row().name); }
void BrokerConfig::set(BrokerKey key, std::string value) {
  entries_.insert_or_assign(std::string(key.row().name), std::move(value));
}

}  // namespace klamm::broker::config
