#include "config/ignored_keys.h"

#include <algorithm>
#include <initializer_list>
#include <map>

#include "base/config_providers.h"
#include "base/format.h"
#include "base/text.h"
#include "config/authorizer_config.h"
#include "config/group_keys.h"
#include "config/node_config.h"
#include "config/store_keys.h"
#include "config/throttle_rates.h"

namespace klamm::broker::config {
namespace {

/// The security protocol of each listener that the node serves or connects to, by its name in lower case.
using Protocols = std::map<std::string, std::string>;

[[nodiscard]] Result<Protocols> protocolsOf(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const auto listeners, allListenersOf(config));
  std::vector<std::string> names = controllerListenerNamesOf(config);
  if (!names.empty()) names.resize(1);  // nodes connect only to the first
  for (const Listener& listener : listeners) names.push_back(listener.name);
  Protocols protocols;
  for (const std::string& name : names) {
    KLAMM_TRY_ASSIGN(protocols[lowerCase(name)], protocolOf(config, name));
  }
  return protocols;
}

[[nodiscard]] bool isSaslKey(std::string_view key) {
  return key.starts_with("sasl.") || key == "connections.max.reauth.ms";
}

/// Returns false for a key of TLS or SASL that no listener with such a protocol reads.
[[nodiscard]] bool applies(const ScopedKey& scoped, const Protocols& protocols) {
  const bool isSasl = isSaslKey(scoped.key);
  if (!isSasl && !scoped.key.starts_with("ssl.")) return true;
  return std::any_of(protocols.begin(), protocols.end(), [&](const auto& listener) {
    const auto& [name, protocol] = listener;
    if (!scoped.listener.empty() && scoped.listener != name) return false;
    if (scoped.listener.empty() && scoped.key == "ssl.client.auth") return protocol == "SSL";
    if (scoped.key == "ssl.principal.mapping.rules") return protocol == "SSL";
    return isSasl ? protocol.starts_with("SASL") : protocol.ends_with("SSL");
  });
}

[[nodiscard]] bool isReadInScope(const ScopedKey& scoped) {
  if (scoped.listener.empty()) return true;
  if (scoped.key.starts_with("sasl.mechanism.") || scoped.key == "sasl.server.max.receive.size") return false;
  if (scoped.mechanism.empty()) return isSaslKey(scoped.key) || scoped.key.starts_with("ssl.");
  return isSaslKey(scoped.key) && scoped.key != "sasl.enabled.mechanisms";
}

/// Returns true if a value asks for nothing beyond what the broker does anyway.
[[nodiscard]] bool isStandard(const ConfigRow& row, std::string_view value) {
  if (value.empty() || (row.defaultValue != nullptr && value == row.defaultValue)) return true;
  if (row.name.ends_with("manager.algorithm")) return value == "PKIX" || value == "SunX509" || value == "NewSunX509";
  return value == "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory";
}

[[nodiscard]] bool startsWithAny(std::string_view key, std::initializer_list<std::string_view> prefixes) noexcept {
  return std::ranges::any_of(prefixes, [key](std::string_view prefix) { return key.starts_with(prefix); });
}

/// Plugins and the broker's internal clients have their own keys, so these are no typos.
[[nodiscard]] bool isFreeForm(std::string_view key) noexcept {
  return startsWithAny(key, {"listener.name.", "rlmm.config.", "rsm.config."});
}

/// A controller checks the settings of topics and groups against its own file, so it reads some of their defaults.
[[nodiscard]] bool isForBrokers(std::string_view key) noexcept {
  if (startsWithAny(key, {"log.dir", "log.cleanup.policy"}) || key.ends_with(".compaction.lag.ms")) return false;
  return startsWithAny(key, {"add.partitions.", "auto.create.", "broker.rack", "compression.", "fetch.",
                             "group.coordinator.", "group.initial.", "group.max.", "group.min.", "log.", "message.",
                             "offset", "producer.", "replica", "transaction"});
}

/// Only the active controller applies these keys. A broker merely times its heartbeats by its own session timeout.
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
                             const Protocols& protocols) {
  if (value.empty() || row.support == Support::NotNeeded) return false;
  if (row.support == Support::Rejected) return !isStandard(row, value);
  return row.support == Support::NotYet || !applies(scoped, protocols) || !isReadInScope(scoped);
}

/// The lines of a private key, and a password that a line break has cut off, are parsed as keys too.
[[nodiscard]] bool looksLikeKey(std::string_view key) {
  return lowerCase(key).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") == std::string::npos;
}

}  // namespace

Status checkSecurity(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const Protocols protocols, protocolsOf(config));
  KLAMM_TRY(authorizerOf(config));
  for (const auto& [key, value] : config.entries()) {
    const ScopedKey scoped = scopeOf(key);
    const ConfigRow* row = findBrokerRow(scoped.key);
    if (row == nullptr || row->support != Support::Rejected || isStandard(*row, value) || !applies(scoped, protocols))
      continue;
    return fail(ErrorCode::InvalidConfig,
                formatted("{}={} is not supported yet, and would not protect the cluster. To run without this "
                          "protection, remove the setting",
                          key, row->type == ConfigType::Password ? std::string("[hidden]") : value));
  }
  return {};
}

void warnAboutIgnoredKeys(const BrokerConfig& config, std::vector<std::string>& warnings) {
  Protocols protocols = protocolsOf(config).value_or(Protocols());
  const std::string brokerListener = interBrokerListenerOf(config);  // a controller connects to it to watch brokers
  if (const auto protocol = protocolOf(config, brokerListener))
    protocols.try_emplace(lowerCase(brokerListener), *protocol);
  std::vector<std::string_view> ignored;
  for (const auto& [key, value] : config.entries()) {
    const ScopedKey scoped = scopeOf(key);
    const ConfigRow* row = findBrokerRow(scoped.key);
    if (key == kExpandedKeys) continue;
    if (!scoped.listener.empty() && !protocols.contains(scoped.listener)) {
      warnings.push_back(formatted("configuration key {} is ignored: no listener has the name {} (see listeners)", key,
                                   scoped.listener));
    } else if (isAuthorizerKey(key)) {
      if (config.text("authorizer.class.name").empty()) ignored.push_back(key);
    } else if (row == nullptr && !isFreeForm(key)) {
      const std::string_view nearest = nearestName(brokerRows(), key);
      const bool isShown = looksLikeKey(key) && (!nearest.empty() || value.find_first_not_of('=') != std::string::npos);
      warnings.push_back(formatted("unknown configuration key {} is ignored{}", isShown ? key : "[hidden]",
                                   nearest.empty() ? std::string() : formatted("; did you mean {}?", nearest)));
    } else if (row == nullptr || isIgnored(*row, scoped, value, protocols)) {
      ignored.push_back(key);
    } else if (isForControllers(key) && !isController(config)) {
      warnings.push_back(formatted("{} has no effect without the controller role: set it on the controllers", key));
    } else if (isForBrokers(key) && row->support != Support::NotNeeded && !isBroker(config)) {
      warnings.push_back(formatted("{} has no effect without the broker role: set it on the brokers", key));
    }
  }
  if (!ignored.empty()) warnings.push_back(formatted("these settings have no effect: {}", joinedWith(ignored, ", ")));
}

bool isUnsupportedProtection(std::string_view key) {
  const ConfigRow* row = findBrokerRow(scopeOf(key).key);
  return row != nullptr && row->support == Support::Rejected;
}

bool isSecurityKey(std::string_view key) {
  if (isReloadableKey(key)) return false;
  key = scopeOf(key).key;
  return isUnsupportedProtection(key) || key.starts_with("ssl.") || isSaslKey(key) ||
         key.find(".sasl.") != std::string_view::npos || key == "listeners" || key == "listener.security.protocol.map";
}

bool isIgnoredTopicKey(std::string_view key) {
  const ConfigRow* row = findTopicRow(key);
  return row == nullptr || row->support == Support::NotYet;
}

bool isIgnoredGroupKey(std::string_view key) {
  const ConfigRow* row = findGroupRow(key);
  return row == nullptr || row->support == Support::NotYet;
}

bool isIgnoredDynamicKey(std::string_view key) {
  if (isStoreKey(key)) return !isReloadableKey(key);
  const ConfigRow* row = findAnyBrokerRow(key);
  return row == nullptr || row->name != key || (row->support != Support::Yes && row->support != Support::NotNeeded);
}

}  // namespace klamm::broker::config
