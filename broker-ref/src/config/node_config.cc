#include "config/node_config.h"

#include <algorithm>
#include <utility>

#include "base/format.h"
#include "base/text.h"

namespace klamm::broker::config {
namespace {

constexpr BrokerKey kProtocolMap("listener.security.protocol.map");
constexpr BrokerKey kVoters("controller.quorum.voters");

[[nodiscard]] std::string upperCase(std::string_view text) {
  std::string result(text);
  for (char& c : result)
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  return result;
}

[[nodiscard]] bool hasRole(const BrokerConfig& config, std::string_view role) {
  const std::vector<std::string> roles = config.list("process.roles");
  return roles.empty() || std::find(roles.begin(), roles.end(), role) != roles.end();
}

[[nodiscard]] std::string withoutSlash(std::string directory) {
  while (directory.size() > 1 && directory.back() == '/') directory.pop_back();
  return directory;
}

[[nodiscard]] bool isHost(std::string_view host) {
  return lowerCase(host).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-%._:") == std::string::npos;
}

/// Parses "host:port". The host may be empty, and an IPv6 address may be in brackets.
[[nodiscard]] std::optional<Address> parseAddress(std::string_view text) {
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) return std::nullopt;
  std::string_view host = text.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const std::string_view digits = text.substr(colon + 1);
  const auto port = parseDecimal<std::uint16_t>(digits);
  if (!isHost(host) || !port || digits.find_first_not_of("0123456789") != std::string_view::npos) return std::nullopt;
  return Address{std::string(host), *port};
}

/// Parses the address of a controller. Kafka ignores a "NAME://" before it.
[[nodiscard]] std::optional<Address> parseController(std::string_view text) {
  if (const std::size_t scheme = text.find("://"); scheme != std::string_view::npos && isHost(text.substr(0, scheme)))
    text.remove_prefix(scheme + 3);
  std::optional<Address> address = parseAddress(text);
  if (address && address->host.empty()) address->host = "localhost";
  return address;
}

/// Splits "KEY:VALUE" at the last colon, and trims both parts. Without a colon, the value is empty.
[[nodiscard]] std::pair<std::string, std::string> splitPair(std::string_view entry) {
  const std::size_t colon = entry.rfind(':');
  if (colon == std::string_view::npos) return {std::string(entry), std::string()};
  return {std::string(trimmed(entry.substr(0, colon))), std::string(trimmed(entry.substr(colon + 1)))};
}

[[nodiscard]] bool isSecureProtocol(std::string_view name) {
  return name == "SSL" || name == "SASL_PLAINTEXT" || name == "SASL_SSL";
}

/// As in Kafka, controller listeners need no entry in the protocol map if the whole node is plaintext.
[[nodiscard]] bool isPlaintextByDefault(const BrokerConfig& config, const std::string& listener) {
  std::vector<std::string> names = controllerListenerNamesOf(config);
  if (config.isSet(kProtocolMap) || std::find(names.begin(), names.end(), listener) == names.end()) return false;
  for (const std::string& entry : config.list("listeners"))
    names.push_back(upperCase(entry.substr(0, entry.find(':'))));
  return std::none_of(names.begin(), names.end(), isSecureProtocol);
}

[[nodiscard]] Result<std::vector<Voter>> parseVoters(const BrokerConfig& config) {
  std::vector<Voter> voters;
  for (const std::string& entry : config.list(kVoters)) {
    const std::size_t at = entry.find('@');
    const std::int32_t id = parseDecimal<std::int32_t>(entry.substr(0, at)).value_or(-1);
    const auto address = at == std::string::npos ? std::nullopt : parseController(entry.substr(at + 1));
    if (id < 0 || !address)
      return invalidValue(entry, kVoters, "a voter must have the form ID@HOST:PORT, e.g. 1@localhost:9093");
    if (address->host == "0.0.0.0")
      return invalidValue(entry, kVoters, "replace 0.0.0.0 with an address that other nodes can connect to");
    std::erase_if(voters, [id](const Voter& voter) { return voter.id == id; });
    voters.push_back({id, *address});
  }
  return voters;
}

}  // namespace

std::unexpected<Error> invalidValue(std::string_view value, BrokerKey key, std::string_view reason) {
  return fail(ErrorCode::InvalidConfig,
              formatted("Invalid value {} for configuration {}: {}", value, key.row().name, reason));
}

Result<std::int32_t> nodeIdOf(const BrokerConfig& config) {
  const bool hasOldKey = config.isSet("broker.id");
  const std::int64_t old = hasOldKey ? config.number("broker.id") : 1;
  const std::int64_t id = config.isSet("node.id") ? config.number("node.id") : old;
  if (hasOldKey && (old != id || old < 0))
    return invalidValue(config.text("broker.id"), "broker.id", "remove this key and set only node.id");
  return static_cast<std::int32_t>(id);
}

bool isBroker(const BrokerConfig& config) { return hasRole(config, "broker"); }
bool isController(const BrokerConfig& config) { return hasRole(config, "controller"); }

std::vector<std::string> logDirectoriesOf(const BrokerConfig& config) {
  std::vector<std::string> directories = config.isSet("log.dirs") ? config.list("log.dirs") : config.list("log.dir");
  for (std::string& directory : directories) directory = withoutSlash(std::move(directory));
  return directories;
}

std::string metadataDirectoryOf(const BrokerConfig& config) {
  const std::string own = withoutSlash(std::string(config.text("metadata.log.dir")));
  return own.empty() ? logDirectoriesOf(config).front() : own;
}

bool namesDirectory(const BrokerConfig& config) {
  return config.isSet("log.dirs") || config.isSet("log.dir") || !config.text("metadata.log.dir").empty();
}

std::unexpected<Error> missingDirectory(std::string_view file) {
  return fail(ErrorCode::InvalidConfig, formatted("{} names no data directory: add log.dirs=DIRECTORY", file));
}

Result<std::vector<Listener>> parseListeners(const BrokerConfig& config, BrokerKey key) {
  std::vector<Listener> listeners;
  if (!config.isSet(key)) return listeners;
  for (const std::string& entry : config.list(key)) {
    const std::size_t scheme = entry.find("://");
    const auto address = scheme == std::string::npos ? std::nullopt : parseAddress(entry.substr(scheme + 3));
    const std::string name = upperCase(entry.substr(0, scheme));
    if (!address || name.empty() || !isHost(name))
      return invalidValue(entry, key, "a listener must have the form NAME://host:port, with a port from 0 to 65535");
    if (std::any_of(listeners.begin(), listeners.end(), [&](const Listener& other) { return other.name == name; }))
      return invalidValue(config.text(key), key, formatted("the name {} appears twice", name));
    listeners.push_back({name, *address});
  }
  return listeners;
}

std::vector<std::string> controllerListenerNamesOf(const BrokerConfig& config) {
  return splitDistinct(upperCase(config.text("controller.listener.names")));
}

Result<std::vector<Listener>> allListenersOf(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(auto listeners, parseListeners(config, "listeners"));
  if (listeners.empty())
    listeners.push_back({.name = "PLAINTEXT", .bound = {"localhost", 9092}, .advertised = Address{"", 9092}});
  KLAMM_TRY_ASSIGN(const auto advertised, parseListeners(config, "advertised.listeners"));
  for (const Listener& entry : advertised) {
    if (entry.bound.host == "0.0.0.0")
      return invalidValue(config.text("advertised.listeners"), "advertised.listeners",
                          "replace the nonroutable address 0.0.0.0 with one that clients can connect to");
    for (Listener& listener : listeners)
      if (listener.name == entry.name)
        listener.advertised = Address{entry.bound.host == "::" ? "" : entry.bound.host, entry.bound.port};
  }
  return listeners;
}

Result<std::vector<Listener>> brokerListenersOf(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(auto listeners, allListenersOf(config));
  for (const std::string& name : controllerListenerNamesOf(config))
    std::erase_if(listeners, [&](const Listener& listener) { return listener.name == name; });
  if (!listeners.empty()) return listeners;
  return fail(ErrorCode::InvalidConfig,
              "configuration listeners has no listener for clients: all of them are controller listeners");
}

Result<std::vector<Listener>> controllerListenersOf(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const auto all, allListenersOf(config));
  std::vector<Listener> listeners;
  for (const std::string& name : controllerListenerNamesOf(config))
    for (const Listener& listener : all)
      if (listener.name == name) listeners.push_back(listener);
  return listeners;
}

std::string interBrokerListenerOf(const BrokerConfig& config) {
  if (config.isSet("inter.broker.listener.name")) return upperCase(config.text("inter.broker.listener.name"));
  const std::string byProtocol(config.text("security.inter.broker.protocol"));
  const auto own = brokerListenersOf(config);
  if (config.isSet("security.inter.broker.protocol") || !own) return byProtocol;
  const bool isOwn =
      std::any_of(own->begin(), own->end(), [&](const Listener& listener) { return listener.name == byProtocol; });
  return isOwn ? byProtocol : own->front().name;
}

Result<std::string> protocolOf(const BrokerConfig& config, const std::string& listener) {
  std::string found = isPlaintextByDefault(config, listener) ? "PLAINTEXT" : "";
  for (const std::string& entry : config.list(kProtocolMap)) {
    const auto [name, protocol] = splitPair(upperCase(entry));
    if (protocol != "PLAINTEXT" && !isSecureProtocol(protocol))
      return invalidValue(entry, kProtocolMap,
                          "entries must have the form LISTENER:PROTOCOL with one of PLAINTEXT, SSL, SASL_PLAINTEXT, "
                          "SASL_SSL");
    if (name == listener) found = protocol;
  }
  if (!found.empty()) return found;
  return fail(ErrorCode::InvalidConfig,
              formatted("listener {0} has no entry in listener.security.protocol.map, which must list every listener: "
                        "add {0}:PLAINTEXT or {0}:SSL",
                        listener));
}

std::vector<std::string> mechanismsOf(const BrokerConfig& config, const std::string& listener) {
  return splitDistinct(config.forListener(listener, {}, "sasl.enabled.mechanisms").value_or(""));
}

Result<std::map<std::string, std::uint64_t>> connectionOverridesOf(const BrokerConfig& config) {
  constexpr BrokerKey kOverrides("max.connections.per.ip.overrides");
  std::map<std::string, std::uint64_t> overrides;
  for (const std::string& entry : config.list(kOverrides)) {
    const auto [host, digits] = splitPair(entry);
    const auto count = parseDecimal<std::uint64_t>(digits);
    if (!count || !isHost(host)) return invalidValue(entry, kOverrides, "entries must have the form ADDRESS:COUNT");
    overrides.insert_or_assign(host, *count);
  }
  return overrides;
}

Result<std::vector<Voter>> votersOf(const BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const std::int32_t id, nodeIdOf(config));
  KLAMM_TRY_ASSIGN(auto voters, parseVoters(config));
  const bool isVoter = std::any_of(voters.begin(), voters.end(), [id](const Voter& voter) { return voter.id == id; });
  if (isController(config)) {
    if (isVoter || voters.empty()) return voters;
    return invalidValue(config.text(kVoters), kVoters,
                        formatted("node {} is a controller and must be in the list", id));
  }
  if (isVoter)
    return invalidValue(config.text(kVoters), kVoters,
                        formatted("node {} has only the broker role: give it a node.id that is not in the list", id));
  if (!voters.empty() || !config.list("controller.quorum.bootstrap.servers").empty()) return voters;
  return fail(ErrorCode::InvalidConfig,
              formatted("node {} has only the broker role: list all controllers in controller.quorum.voters, or some "
                        "of them in controller.quorum.bootstrap.servers",
                        id));
}

Result<std::vector<Address>> bootstrapServersOf(const BrokerConfig& config) {
  constexpr BrokerKey kServers("controller.quorum.bootstrap.servers");
  std::vector<Address> servers;
  for (const std::string& entry : config.list(kServers)) {
    const auto address = parseController(entry);
    if (!address) return invalidValue(entry, kServers, "a server must have the form HOST:PORT");
    servers.push_back(*address);
  }
  return servers;
}

bool isLoopback(std::string_view host) noexcept { return host == "localhost" || host == "127.0.0.1" || host == "::1"; }

bool namesOtherNodes(const BrokerConfig& config) {
  const auto voters = parseVoters(config).value_or(std::vector<Voter>());
  const auto servers = bootstrapServersOf(config).value_or(std::vector<Address>());
  if (!isController(config) || voters.size() > 1) return true;
  return voters.empty() && (servers.size() > 1 || (servers.size() == 1 && !isLoopback(servers.front().host)));
}

}  // namespace klamm::broker::config
