#include "config/file_check.h"

#include <algorithm>
#include <utility>

#include "base/config_providers.h"
#include "base/format.h"
#include "base/text.h"
#include "config/consumer_groups.h"
#include "config/ignored_keys.h"
#include "config/node_config.h"
#include "config/provided_values.h"
#include "config/throttle_rates.h"

namespace klamm::broker::config {
namespace {

using Listeners = std::vector<Listener>;
using Warnings = std::vector<std::string>;

[[nodiscard]] const Listener* findListener(const Listeners& listeners, std::string_view name) {
  const auto found = std::find_if(listeners.begin(), listeners.end(),
                                  [name](const Listener& listener) { return listener.name == name; });
  return found == listeners.end() ? nullptr : &*found;
}

[[nodiscard]] std::string namesOf(const Listeners& listeners) {
  std::vector<std::string_view> names;
  for (const Listener& listener : listeners) names.push_back(listener.name);
  return joinedWith(names, ", ");
}

/// Only an IPv4 address and an IPv6 address may share a port.
[[nodiscard]] bool collide(const Address& a, const Address& b) {
  const auto isV4 = [](const std::string& host) {
    return !host.empty() && host.find_first_not_of("0123456789.") == std::string::npos;
  };
  const auto isV6 = [](const std::string& host) { return host.find(':') != std::string::npos; };
  return a.port != 0 && a.port == b.port && !(isV4(a.host) && isV6(b.host)) && !(isV6(a.host) && isV4(b.host));
}

[[nodiscard]] Status checkListeners(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const Listeners listeners, allListenersOf(config));
  for (const Listener& listener : listeners) {
    KLAMM_TRY(protocolOf(config, listener.name));
    for (const Listener* other = listeners.data(); other != &listener; ++other)
      if (collide(other->bound, listener.bound))
        return invalidValue(config.text("listeners"), "listeners",
                            formatted("give {} and {} different ports", other->name, listener.name));
  }
  for (const std::string& name : controllerListenerNamesOf(config)) KLAMM_TRY(protocolOf(config, name));
  return {};
}

[[nodiscard]] Status checkControllerListeners(const BrokerConfig& config, Warnings& warnings) {
  const std::vector<std::string> names = controllerListenerNamesOf(config);
  const bool needsThem = namesOtherNodes(config) || !isBroker(config);
  if (names.empty() && needsThem)
    return fail(ErrorCode::InvalidConfig,
                "a node of a cluster needs controller.listener.names: set it to the name of the controllers' listener");
  KLAMM_TRY_ASSIGN(const Listeners listeners, allListenersOf(config));
  for (const std::string& name : names) {
    const bool isListening = findListener(listeners, name) != nullptr;
    if (isListening == isController(config)) continue;
    if (isListening)
      return invalidValue(config.text("listeners"), "listeners",
                          formatted("the node has only the broker role: remove the controller listener {}", name));
    std::string message = formatted("other nodes cannot reach this controller: add {}://HOST:PORT to listeners", name);
    if (needsThem) return fail(ErrorCode::InvalidConfig, std::move(message));
    warnings.push_back(std::move(message));
  }
  if (isBroker(config) || listeners.size() == names.size()) return {};
  return invalidValue(config.text("listeners"), "listeners",
                      formatted("the node has only the controller role: keep only {}", joinedWith(names, ", ")));
}

/// Applies to a single node too, since the next node will use the same file.
[[nodiscard]] Status checkInterBrokerListener(const BrokerConfig& config) {
  const bool isNamed = config.isSet("inter.broker.listener.name");
  if (isNamed && config.isSet("security.inter.broker.protocol"))
    return fail(ErrorCode::InvalidConfig,
                "inter.broker.listener.name and security.inter.broker.protocol are both set: remove one");
  const BrokerKey key = isNamed ? BrokerKey("inter.broker.listener.name") : BrokerKey("security.inter.broker.protocol");
  const std::string name = interBrokerListenerOf(config);
  if (isBroker(config)) {
    KLAMM_TRY_ASSIGN(const Listeners listeners, brokerListenersOf(config));
    if (findListener(listeners, name) != nullptr) return {};
    return invalidValue(config.text(key), key, "the listeners for clients and brokers are " + namesOf(listeners));
  }
  if (!isNamed) return {};
  KLAMM_TRY(protocolOf(config, name));
  KLAMM_TRY_ASSIGN(const Listeners own, controllerListenersOf(config));
  if (findListener(own, name) == nullptr) return {};
  return invalidValue(config.text(key), key, "it must not be a controller listener");
}

/// Other nodes are usually configured alike, so they could not log in to this one.
[[nodiscard]] Status checkPeerMechanism(const BrokerConfig& config, const std::string& listener, BrokerKey key) {
  KLAMM_TRY_ASSIGN(const std::string protocol, protocolOf(config, listener));
  const std::vector<std::string> enabled = mechanismsOf(config, listener);
  if (!protocol.starts_with("SASL") || std::count(enabled.begin(), enabled.end(), config.text(key)) != 0) return {};
  return invalidValue(config.text(key), key,
                      formatted("it must be one of the sasl.enabled.mechanisms of the listener {}: {}", listener,
                                joinedWith(enabled, ", ")));
}

[[nodiscard]] Status checkPeerMechanisms(const BrokerConfig& config) {
  const std::vector<std::string> controllers = controllerListenerNamesOf(config);
  if (controllers.empty()) return {};  // no other node can join
  if (isController(config))
    KLAMM_TRY(checkPeerMechanism(config, controllers.front(), "sasl.mechanism.controller.protocol"));
  if (!isBroker(config)) return {};
  return checkPeerMechanism(config, interBrokerListenerOf(config), "sasl.mechanism.inter.broker.protocol");
}

/// A broker may advertise a controller listener that it does not have, so that all nodes can share the key.
[[nodiscard]] Status checkAdvertisedNames(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const Listeners listeners, brokerListenersOf(config));
  KLAMM_TRY_ASSIGN(const Listeners advertised, parseListeners(config, "advertised.listeners"));
  const std::vector<std::string> controllers = controllerListenerNamesOf(config);
  for (const Listener& entry : advertised) {
    if (findListener(listeners, entry.name) != nullptr) continue;
    if (std::find(controllers.begin(), controllers.end(), entry.name) != controllers.end()) continue;
    return invalidValue(config.text("advertised.listeners"), "advertised.listeners",
                        formatted("no listener has the name {}: add it to listeners, or remove it here", entry.name));
  }
  return {};
}

/// Klamm has defaults for some keys that Kafka requires. They suit a single node, but may be wrong in a cluster.
[[nodiscard]] Status warnAboutDefaults(const BrokerConfig& config, Warnings& warnings) {
  if (!config.isSet("node.id") && !config.isSet("broker.id"))
    warnings.emplace_back("node.id is not set, so it is 1: each node of a cluster needs a different id");
  if (!config.isSet("process.roles")) warnings.emplace_back("process.roles is not set, so the node has both roles");
  if (!isBroker(config)) return {};
  const std::string name = interBrokerListenerOf(config);
  if (!config.isSet("inter.broker.listener.name") && name != config.text("security.inter.broker.protocol"))
    warnings.push_back(formatted("inter.broker.listener.name is not set, so brokers use the listener {}", name));
  KLAMM_TRY_ASSIGN(const Listeners listeners, brokerListenersOf(config));
  const bool hasList = config.isSet("advertised.listeners");
  for (const Listener& listener : listeners)
    if (!listener.advertised && (hasList ? listener.name == name : listener.bound.host == "0.0.0.0"))
      warnings.push_back(
          formatted("advertised.listeners has no entry for {}, so the broker chooses the address", listener.name));
  return {};
}

[[nodiscard]] Status checkQuorum(const BrokerConfig& config, Warnings& warnings) {
  KLAMM_TRY_ASSIGN(const auto voters, votersOf(config));
  KLAMM_TRY(bootstrapServersOf(config));
  if (voters.size() != config.list("controller.quorum.voters").size())
    warnings.emplace_back("controller.quorum.voters lists a node twice, and only its last entry counts");
  return {};
}

constexpr std::string_view kRetentionRule = "it must be 1 or more, or -1 to keep records without a time limit";
constexpr BrokerKey kBuffer("log.cleaner.dedupe.buffer.size");
constexpr std::string_view kBufferRule = "it must exceed 1 MiB for each of log.cleaner.threads";

[[nodiscard]] Status checkLogs(const BrokerConfig& config) {
  // Only the finest unit that is set counts.
  const BrokerKey key =
      config.isSet("log.retention.minutes") ? BrokerKey("log.retention.minutes") : BrokerKey("log.retention.hours");
  if (!config.isSet("log.retention.ms") && config.number(key) == 0) return invalidValue("0", key, kRetentionRule);
  constexpr BrokerKey kMinLag("log.cleaner.min.compaction.lag.ms");
  if (config.number(kMinLag) > config.number("log.cleaner.max.compaction.lag.ms"))
    return invalidValue(config.text(kMinLag), kMinLag, "it must not exceed log.cleaner.max.compaction.lag.ms");
  if (config.number(kBuffer) / std::max<std::int64_t>(config.number("log.cleaner.threads"), 1) > 1 << 20) return {};
  return invalidValue(config.text(kBuffer), kBuffer, kBufferRule);
}

[[nodiscard]] Status checkLimits(const BrokerConfig& config, Warnings& warnings) {
  constexpr BrokerKey kFetchWait("replica.fetch.wait.max.ms");
  for (const BrokerKey key : {BrokerKey("replica.socket.timeout.ms"), BrokerKey("replica.lag.time.max.ms")})
    if (config.number(key) < config.number(kFetchWait))
      return invalidValue(
          config.text(key), key,
          formatted("it must be at least {}, which is {}", kFetchWait.row().name, config.text(kFetchWait)));
  KLAMM_TRY_ASSIGN(const auto overrides, connectionOverridesOf(config));
  if (config.number("max.connections.per.ip") == 0 && overrides.empty())
    return invalidValue("0", "max.connections.per.ip",
                        "nobody can connect unless max.connections.per.ip.overrides is set");
  if (isBroker(config) && isController(config) &&
      config.number("broker.heartbeat.interval.ms") >= config.number("broker.session.timeout.ms"))
    warnings.emplace_back(
        "broker.heartbeat.interval.ms must be less than broker.session.timeout.ms, or brokers are fenced");
  return {};
}

}  // namespace

Status checkBrokerValue(std::string_view key, std::string_view value) {
  if (const ConfigRow* row = findAnyBrokerRow(key)) KLAMM_TRY(checkValue(*row, value));
  const std::int64_t number = parseDecimal<std::int64_t>(value).value_or(0);
  if (key == "log.retention.ms" && number == 0) return invalidValue(value, "log.retention.ms", kRetentionRule);
  if (key == kBuffer.row().name && number <= 1 << 20) return invalidValue(value, kBuffer, kBufferRule);
  if (key == "log.roll.ms" && number < 1) return invalidValue(value, "log.roll.ms", "it must be 1 or more");
  if (key == "log.roll.jitter.ms" && number < 0)
    return invalidValue(value, "log.roll.jitter.ms", "it must be 0 or more");
  return {};
}

Status checkConsistency(const BrokerConfig& config, std::vector<std::string>& warnings) {
  for (const auto& [key, value] : config.entries()) KLAMM_TRY(checkBrokerValue(key, value));
  KLAMM_TRY(checkQuorum(config, warnings));
  KLAMM_TRY(checkListeners(config));
  KLAMM_TRY(checkControllerListeners(config, warnings));
  KLAMM_TRY(checkInterBrokerListener(config));
  KLAMM_TRY(checkPeerMechanisms(config));
  if (isBroker(config)) KLAMM_TRY(checkAdvertisedNames(config));
  if (namesOtherNodes(config)) KLAMM_TRY(warnAboutDefaults(config, warnings));
  KLAMM_TRY(checkLogs(config));
  KLAMM_TRY(checkConsumerGroups(config));
  return checkLimits(config, warnings);
}

Result<BrokerConfig> makeChecked(const BrokerConfig::Entries& entries, std::vector<std::string>& warnings) {
  KLAMM_TRY_ASSIGN(BrokerConfig config, makeExpanded(entries, warnings));
  const Status valid = checkConsistency(config, warnings).and_then([&] { return checkSecurity(config); });
  if (valid) warnAboutIgnoredKeys(config, warnings);
  for (std::string& warning : warnings) warning = hideExpanded(config.entries(), warning);
  if (!valid) return fail(hideExpanded(config.entries(), valid.error()));
  return config;
}

}  // namespace klamm::broker::config
