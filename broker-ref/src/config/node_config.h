#pragma once
// Reads the keys that say what a node is: its id, roles, directories, listeners and quorum. The broker and the tools
// both use these functions, so that they understand a file in the same way. All errors are InvalidConfig.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/broker_config.h"

namespace klamm::broker::config {

struct Address {
  std::string host = {};  ///< an IPv6 address has no brackets
  std::uint16_t port = 0;
};

struct Listener {
  std::string name = {};                   ///< in upper case
  Address bound = {};                      ///< an empty host means all interfaces
  std::optional<Address> advertised = {};  ///< an empty host leaves the choice to the broker
};

struct Voter {
  std::int32_t id = -1;
  Address address = {};
};

/// Returns node.id, or else broker.id, or else 1. Fails if the two keys differ.
[[nodiscard]] Result<std::int32_t> nodeIdOf(const BrokerConfig& config);
/// A node without process.roles has both roles.
[[nodiscard]] bool isBroker(const BrokerConfig& config);
[[nodiscard]] bool isController(const BrokerConfig& config);

/// Returns log.dirs, or else log.dir, without trailing slashes.
[[nodiscard]] std::vector<std::string> logDirectoriesOf(const BrokerConfig& config);
/// Returns metadata.log.dir, or else the first log directory.
[[nodiscard]] std::string metadataDirectoryOf(const BrokerConfig& config);
/// Returns true if any key names a directory.
[[nodiscard]] bool namesDirectory(const BrokerConfig& config);
/// Returns the error for a file that names none. Its node would lose all records at a restart.
[[nodiscard]] std::unexpected<Error> missingDirectory(std::string_view file);

/// Parses `listeners` or `advertised.listeners`. Fails if an entry is malformed or a name appears twice.
[[nodiscard]] Result<std::vector<Listener>> parseListeners(const BrokerConfig& config, BrokerKey key);
/// Returns controller.listener.names in upper case.
[[nodiscard]] std::vector<std::string> controllerListenerNamesOf(const BrokerConfig& config);
/// Returns all listeners. The default is PLAINTEXT://localhost:9092.
[[nodiscard]] Result<std::vector<Listener>> allListenersOf(const BrokerConfig& config);
/// Returns the listeners for clients and brokers. Fails if there is none.
[[nodiscard]] Result<std::vector<Listener>> brokerListenersOf(const BrokerConfig& config);
/// Returns the listeners in controller.listener.names, in that order.
[[nodiscard]] Result<std::vector<Listener>> controllerListenersOf(const BrokerConfig& config);
/// Returns the name of the listener that brokers use among themselves. The default is PLAINTEXT, or else the first.
[[nodiscard]] std::string interBrokerListenerOf(const BrokerConfig& config);
/// Returns PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. Fails if the protocol map is malformed or lacks the listener.
[[nodiscard]] Result<std::string> protocolOf(const BrokerConfig& config, const std::string& listener);
/// Returns the listener's sasl.enabled.mechanisms.
[[nodiscard]] std::vector<std::string> mechanismsOf(const BrokerConfig& config, const std::string& listener);
/// Returns max.connections.per.ip.overrides.
[[nodiscard]] Result<std::map<std::string, std::uint64_t>> connectionOverridesOf(const BrokerConfig& config);

/// Returns controller.quorum.voters. The last entry for an id wins. Fails if the list contradicts the node's roles.
[[nodiscard]] Result<std::vector<Voter>> votersOf(const BrokerConfig& config);
[[nodiscard]] Result<std::vector<Address>> bootstrapServersOf(const BrokerConfig& config);
[[nodiscard]] bool isLoopback(std::string_view host) noexcept;
/// Returns true if the quorum's keys name another node. A single bootstrap server on the loopback address does not
/// count, because Apache Kafka's default server.properties lists the node itself in this way.
[[nodiscard]] bool namesOtherNodes(const BrokerConfig& config);

/// Returns the error "Invalid value VALUE for configuration KEY: REASON".
[[nodiscard]] std::unexpected<Error> invalidValue(std::string_view value, BrokerKey key, std::string_view reason);

}  // namespace klamm::broker::config
