#include "config/ignored_keys.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "base/text.h"
#include "config/node_config.h"
#include "config/throttle_rates.h"

namespace klamm::broker::config {
namespace {

/// Says for each listener that the node serves or connects to, by its name in lower case, whether it uses TLS.
using TlsByListener = std::map<std::string, bool>;

[[nodiscard]] Result<TlsByListener> tlsByListener(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const auto listeners, allListenersOf(config));
  std::vector<std::string> names = controllerListenerNamesOf(config);
  if (!names.empty()) names.resize(1);  // nodes connect only to the first
  for (const Listener& listener : listeners) names.push_back(listener.name);
  TlsByListener tls;
  for (const std::string& name : names) {
    KLAMM_TRY_ASSIGN(tls[lowerCase(name)], usesTls(config, name));
  }
  return tls;
}

/// Returns false for an ssl.* key that no TLS listener reads.
[[nodiscard]] bool applies(const ScopedKey& scoped, const TlsByListener& tls) {
  return !scoped.key.starts_with("ssl.") || std::any_of(tls.begin(), tls.end(), [&](const auto& listener) {
    return listener.second && (scoped.listener.empty() || scoped.listener == listener.first);
  });
}

/// Returns true if a value asks for nothing beyond what the broker does anyway.
[[nodiscard]] bool isStandard(const ConfigRow& row, std::string_view value) {
  if (value.empty() || (row.defaultValue != nullptr && value == row.defaultValue)) return true;
  if (row.name.ends_with("manager.algorithm")) return value == "PKIX" || value == "SunX509" || value == "NewSunX509";
  return value == "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory";
}

/// Plugins and the broker's internal clients have their own keys, so these are no typos.
[[nodiscard]] bool isFreeForm(std::string_view key) noexcept {
  constexpr std::string_view kPrefixes[] = {"listener.name.", "config.providers.", "rlmm.config.", "rsm.config."};
  return std::any_of(std::begin(kPrefixes), std::end(kPrefixes),
                     [key](std::string_view prefix) { return key.starts_with(prefix); });
}

/// Only the active controller reads these keys from its file.
[[nodiscard]] bool isForControllers(std::string_view key) noexcept {
  constexpr std::string_view kKeys[] = {"auto.leader.rebalance.enable",
                                        "broker.session.timeout.ms",
                                        "controller.quorum.auto.join.enable",
                                        "delete.topic.enable",
                                        "leader.imbalance.check.interval.seconds",
                                        "unclean.leader.election.enable"};
  return std::find(std::begin(kKeys), std::end(kKeys), key) != std::end(kKeys);
}

[[nodiscard]] bool isIgnored(const ConfigRow& row, const ScopedKey& scoped, std::string_view value,
                             const TlsByListener& tls) {
  if (value.empty() || row.acts == Acts::NotNeeded) return false;
  if (row.acts == Acts::Rejected) return !isStandard(row, value);
  const bool isReadPerListener = row.name.starts_with("ssl.");
  return row.acts == Acts::NotYet || !applies(scoped, tls) || (!scoped.listener.empty() && !isReadPerListener);
}

}  // namespace

Status checkSecurity(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const TlsByListener tls, tlsByListener(config));
  for (const auto& [key, value] : config.entries()) {
    const ScopedKey scoped = scopeOf(key);
    const ConfigRow* row = findBrokerRow(scoped.key);
    if (row == nullptr || row->acts != Acts::Rejected || isStandard(*row, value) || !applies(scoped, tls)) continue;
    return fail(ErrorCode::InvalidConfig,
                fmt::format("{}={} is not supported yet, and would not protect the cluster. To run without this "
                            "protection, remove the setting",
                            key, row->type == ConfigType::Password ? std::string("[hidden]") : value));
  }
  return {};
}

void warnAboutIgnoredKeys(const BrokerConfig& config, std::vector<std::string>& warnings) {
  TlsByListener tls = tlsByListener(config).value_or(TlsByListener());
  const std::string brokerListener = interBrokerListenerOf(config);  // a controller connects to it to watch brokers
  if (const auto uses = usesTls(config, brokerListener)) tls.try_emplace(lowerCase(brokerListener), *uses);
  std::vector<std::string_view> ignored;
  for (const auto& [key, value] : config.entries()) {
    const ScopedKey scoped = scopeOf(key);
    const ConfigRow* row = findBrokerRow(scoped.key);
    if (!scoped.listener.empty() && !tls.contains(scoped.listener)) {
      warnings.push_back(fmt::format("configuration key {} is ignored: no listener has the name {} (see listeners)",
                                     key, scoped.listener));
    } else if (row == nullptr && !isFreeForm(key)) {
      const std::string_view nearest = nearestName(brokerRows(), key);
      warnings.push_back(fmt::format("unknown configuration key {} is ignored{}", key,
                                     nearest.empty() ? std::string() : fmt::format("; did you mean {}?", nearest)));
    } else if (row == nullptr || isIgnored(*row, scoped, value, tls)) {
      ignored.push_back(key);
    } else if (isForControllers(key) && !isController(config)) {
      warnings.push_back(fmt::format("{} has no effect without the controller role: set it on the controllers", key));
    }
  }
  if (!ignored.empty()) warnings.push_back(fmt::format("these settings have no effect: {}", fmt::join(ignored, ", ")));
}

bool isUnsupportedProtection(std::string_view key) {
  const ConfigRow* row = findBrokerRow(scopeOf(key).key);
  return row != nullptr && row->acts == Acts::Rejected;
}

bool isSecurityKey(std::string_view key) {
  key = scopeOf(key).key;
  return isUnsupportedProtection(key) || key.starts_with("ssl.") || key.starts_with("sasl.") ||
         key.find(".sasl.") != std::string_view::npos || key == "listeners" || key == "listener.security.protocol.map";
}

bool isIgnoredTopicKey(std::string_view key) {
  const ConfigRow* row = findTopicRow(key);
  return row == nullptr || row->acts == Acts::NotYet;
}

bool isIgnoredDynamicKey(std::string_view key) {
  const ConfigRow* row = findBrokerRow(key);
  if (row == nullptr) row = findThrottleRate(key);
  return row == nullptr || (row->acts != Acts::Yes && row->acts != Acts::NotNeeded);
}

}  // namespace klamm::broker::config
