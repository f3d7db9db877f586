#pragma once
// Turns the configured listeners into addresses to bind and TLS contexts.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/broker_config.h"
#include "net/tls/context.h"
#include "net/transport.h"
#include "server/stage.h"

namespace klamm::broker::server {

/// One listener that clients may use. Threading: value type.
struct ListenerConfig {
  std::string name = {};
  SecurityProtocol protocol = SecurityProtocol::Plaintext;
  std::vector<std::string> hosts = {};  ///< addresses to bind, all with the same port
  std::uint16_t port = 0;
  std::optional<net::Endpoint> advertised = {};     ///< without a host: the one that the client connected to
  std::shared_ptr<const net::TlsContext> tls = {};  ///< for SSL: certificate, key and client authentication
};

/// Returns the listeners for clients and brokers: those not in controller.listener.names. An empty host binds all
/// addresses. "localhost", or no `listeners` setting, binds 127.0.0.1 and ::1. "listener.name.<lowercase name>.ssl.*"
/// overrides "ssl.*". Fails if a listener is malformed or unmapped, uses SASL or has an unreadable key store.
[[nodiscard]] Result<std::vector<ListenerConfig>> listenersOf(const config::BrokerConfig& config);
/// Returns the listeners in controller.listener.names, if any.
[[nodiscard]] Result<std::vector<ListenerConfig>> controllerListenersOf(const config::BrokerConfig& config);
/// Returns the TLS context for connecting to controllers, from the first controller listener. Null for plaintext.
[[nodiscard]] Result<std::shared_ptr<const net::TlsContext>> tlsToControllers(const config::BrokerConfig& config);
/// Returns the TLS context for connecting to this listener on other nodes, or null for plaintext.
[[nodiscard]] Result<std::shared_ptr<const net::TlsContext>> tlsTo(const config::BrokerConfig& config,
                                                                   const std::string& listener);

}  // namespace klamm::broker::server
